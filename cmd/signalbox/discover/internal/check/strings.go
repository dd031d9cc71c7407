package check

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// A measurement inside a string gets no average and no threshold. It can be recognized by digits that change within a
// device.

// These are length thresholds, in bytes.
const (
	minPaddedIDLength  = 6 // shorter zero-padded numbers may be measurements
	minEncodedLength   = 8
	maxTimestampLength = 35
	longPayload        = 40
)

var (
	// beyondRange matches an out-of-range reading, such as <0.5.
	beyondRange = vocab.Compile(`^[<>]=? ?-?\d`)
	// onlyNumbers matches numbers separated by spaces.
	onlyNumbers = vocab.Compile(`^[-\d.]+( [-\d.]+)+$`)
	// numberAndLetters matches a number with an unknown unit: 1000M.
	numberAndLetters = vocab.Compile(`^-?\d[\d.,]* ?\pL+$`)
	// jsonNumberField matches a numeric JSON field.
	jsonNumberField = vocab.Compile(`": ?-?\d`)
	// trailingPair matches a named value after another value: 21.5, air: 40.
	trailingPair = vocab.Compile(`, *\pL[^,;|:=]*[:=] *[^ /]`)
	// durationText matches PT86S and 0h52.
	durationText = vocab.Compile(`^(-?P(\d+D)?T[\d.HM-]*\d[HMS]|\d+h ?\d+(m|min)?)$`)
)

// numbersInStrings reports strings that hold measurements.
func numbersInStrings(s *model.Stream, e *model.Readings) (out []model.Finding) {
	by := e.GroupBy(s.KeyIndexes())
	var list, samples []string
	for i := range s.Columns {
		c := &s.Columns[i]
		if !isStringField(c) || (len(c.Stats.Distinct) == 0 && !c.AsJSON) {
			continue
		}
		isCode := c.Stats.Words == 0 && (vocab.AlarmTerm.MatchString(c.Name) || vocab.IsLabel.MatchString(c.Name))
		handled := traits.ByteEncoding(c) != "" || c.Stats.InUnitOrWords() || hasParsedSibling(s, c)
		if handled || isCode || traits.IsRadioChannel(s, c) {
			continue
		}

		if c.Stats.Localized > 0 && c.Stats.CommaAmbiguous && c.Stats.Words == 0 {
			out = append(out,
				model.Findingf("stream `%s`: column `%s` has values such as `%s`, which may be one number or two, so "+
					"it is stored as a string. If the comma is a decimal separator, use %s",
					s.Name, c.Name, prose.Clean(c.Stats.Distinct[0], 40), s.FixFor(c.Name, "decimal", ",")))
		} else if at := slices.IndexFunc(c.Stats.Distinct, beyondRange.MatchString); at >= 0 && c.HoldsNumbers() {
			out = append(out,
				model.Findingf("stream `%s`: besides numbers, column `%s` has out-of-range values such as `%s`. "+
					"Averages and threshold alerts ignore these. To alert on them, add a rule to rules.yaml with "+
					"expr: \"%[2]s LIKE '%.1[3]s%%'\"", s.Name, c.Name,
					prose.Clean(c.Stats.Distinct[at], 40)))
		} else if text := measurementExample(s, e, i, by); text != "" {
			list = append(list, fmt.Sprintf("`%s` (e.g. `%s`)", c.Name, prose.Clean(text, 40)))
			samples = append(samples, text)
		} else if at := slices.IndexFunc(c.Stats.Distinct, numberAndLetters.MatchString); at >= 0 &&
			vocab.QuantityWord.MatchString(vocab.LastPart(c.Name)) && !c.HoldsNumbers() {
			// A column that is named like a quantity is reported even if it has not changed.
			list = append(list, fmt.Sprintf("`%s` (e.g. `%s`)", c.Name, prose.Clean(c.Stats.Distinct[at], 40)))
			samples = append(samples, c.Stats.Distinct[at])
		}
	}

	if len(list) == 0 {
		return out
	}
	note := model.Findingf("stream `%s`: numbers inside the text of %s are not extracted, so charts and thresholds "+
		"cannot use them. To copy the first one (here %s) into a new column, use %s, replacing NAME with a name of "+
		"your choice. In that pattern, {} is the number and * is any text", s.Name, prose.Labelled("column", list),
		firstNumberIn(samples[0]),
		s.FixFor("NAME", "from", "part("+firstColumnName(list)+", '"+numberPattern(samples[0])+"')"))
	return append(out, note)
}

// firstNumber captures the first number of a string, and the text around it that a pattern can hold literally.
var firstNumber = regexp.MustCompile(`([^\d*}'\\\pC]{0,20}?)-?\d+(?:\.\d+)?([^*{'\\\pC]?)`)

// firstNumberIn returns the number that numberPattern extracts.
func firstNumberIn(sample string) string {
	at := firstNumber.FindStringSubmatchIndex(sample)
	if at == nil {
		return prose.Clean(sample, 40)
	}
	return sample[at[3]:at[4]]
}

// numberPattern returns a pattern for part() that extracts the first number of sample.
func numberPattern(sample string) string {
	at := firstNumber.FindStringSubmatchIndex(sample)
	if at == nil {
		return "{}"
	}

	before := sample[at[2]:at[3]]
	after := sample[at[4]:at[5]]
	if at[0] > 0 && before != "" {
		before = "*" + before
	}
	if at[1] < len(sample) && after != "" {
		after += "*"
	}
	return before + "{}" + after
}

// paddedStrings reports short numbers that stay strings because of leading zeros.
func paddedStrings(s *model.Stream, _ *model.Readings) []model.Finding {
	var list []string
	for _, c := range s.Columns {
		zeroPadded := c.Stats.Padded() && c.Stats.Max > 0 && len(c.Stats.First()) < minPaddedIDLength
		if !isStringField(&c) || !zeroPadded || traits.IsMetadata(&c) {
			continue
		}

		isID := model.NamesIt(c.Name, c.Stats) || traits.RankByName(c) == model.RankDevice
		if !isID && traits.ByteEncoding(&c) == "" {
			list = append(list, fmt.Sprintf("`%s` (e.g. %s)", c.Name, c.Stats.First()))
		}
	}

	if len(list) == 0 {
		return nil
	}
	return oneFinding("stream `%s`: the values of %s have leading zeros, so they are stored as strings. If they are "+
		"measurements, store them as numbers with %s%s",
		s.Name, prose.Labelled("column", list), s.FixFor(firstColumnName(list), "type", "DOUBLE"), likewiseSuffix(list))
}

// hasChildColumns reports whether c is JSON that is kept as text, and whose fields also have their own columns.
func hasChildColumns(s *model.Stream, c *model.Column) bool {
	path := strings.TrimSuffix(strings.TrimPrefix(c.From, "json("), ")")
	return slices.ContainsFunc(s.Columns, func(o model.Column) bool { return strings.HasPrefix(o.From, path+".") })
}

// hasParsedSibling reports whether c is the raw form of another column.
func hasParsedSibling(s *model.Stream, c *model.Column) bool {
	return slices.ContainsFunc(s.Columns, func(o model.Column) bool { return o.Name+"_raw" == c.Name })
}

// measurementExample returns a value of column i that contains measurements, or "".
func measurementExample(s *model.Stream, e *model.Readings, i int, by []int) string {
	c := &s.Columns[i]
	coded := vocab.RawWord.MatchString(c.Name) || vocab.GenericValue.MatchString(c.Name) || c.From == "$"
	changing := len(e.Texts[i]) > 2
	mayBeSentence := c.From == "$" && !c.Stats.Repeats && !vocab.ProductInfo.MatchString(c.Name)
	mayHoldData := coded || !vocab.Technical.MatchString(c.Name)

	for _, text := range e.Texts[i] {
		if c.AsJSON {
			inObject := changing && jsonNumberField.MatchString(text) && !hasChildColumns(s, c)
			inList := c.HoldsNumbers() && strings.HasPrefix(text, "[") && vocab.DigitsOf(text) != ""
			if inObject || inList {
				return text
			}
		}

		inPair := trailingPair.MatchString(text) && s.Drafts[0].Format.Name == "pairs"
		variesOrLong := changing || (c.From == "$" && len(text) > longPayload)
		inDecimals := vocab.SeveralDecimals.MatchString(text) && variesOrLong && mayHoldData
		inSentence := mayBeSentence && hasNumber(text)
		if inPair || inDecimals || inSentence {
			return text
		}
	}

	if text := c.Stats.First(); c.From == "$" && len(s.Measurements()) == 0 && isTextReport(text) {
		return text
	}

	if at := slices.IndexFunc(c.Stats.Distinct, func(text string) bool {
		return durationText.MatchString(text) ||
			(vocab.QuantityWord.MatchString(vocab.LastPart(c.Name)) && hasNumber(text))
	}); at >= 0 && len(c.Stats.Distinct) > 1 && !vocab.NoReading.MatchString(c.Name) {
		return c.Stats.Distinct[at]
	}

	measurement := vocab.HasMeasurement(c.Name) && !vocab.RawWord.MatchString(c.Name) &&
		!vocab.IDWord.MatchString(c.Name)
	quoted := !c.Stats.Mixed() && c.Stats.Quoted > 0
	if at := slices.IndexFunc(e.Texts[i], vocab.Hexadecimal.MatchString); at >= 0 && measurement && quoted {
		return e.Texts[i][at]
	}

	isName := model.NamesIt(c.Name, c.Stats) || (c.KeyRejected && !onlyNumbers.MatchString(c.Stats.First()))
	technical := !mayHoldData && (c.Stats.Words > 0 || c.Stats.LooksLikeID)
	if isName || technical {
		return ""
	}

	last := map[int]string{}
	changes := 0
	for row, device := range by {
		text := e.Texts[i][e.Codes[i][row]]
		if vocab.DigitsOf(text) == "" || isDateOrTime(text) || isReadElsewhere(s, c, text, coded) {
			continue
		}
		if before, ok := last[device]; ok && vocab.DigitsOf(before) != vocab.DigitsOf(text) {
			changes++
			if changes > 1 {
				return text
			}
		}
		last[device] = text
	}
	return ""
}

// isTextReport reports whether text has several words and many numbers, and is not just a time or a log line.
func isTextReport(text string) bool {
	manyNumbers := strings.Count(vocab.DigitsOf(text), " ") > 4 && len(strings.Fields(text)) > 2
	logLine := embeddedTimestamp.MatchString(text) && !strings.Contains(text, "\n")
	return manyNumbers && !vocab.WholeTime.MatchString(text) && !logLine
}

func isDateOrTime(text string) bool {
	timestamp := vocab.FullTime.MatchString(text) && len(text) <= maxTimestampLength
	if timestamp || vocab.WholeTime.MatchString(text) || vocab.MeterTime.MatchString(text) {
		return true
	}
	date := len(payload.PatternsOf(text)) > 0 && vocab.DateLike.MatchString(text)
	return date && (strings.Contains(text, ":") || !strings.Contains(text, " "))
}

// isReadElsewhere reports whether text is a plain number or encoded data whose value the stream already has. coded
// means that c looks like a raw payload.
func isReadElsewhere(s *model.Stream, c *model.Column, text string, coded bool) bool {
	if vocab.NumberText.MatchString(strings.Trim(text, `"`)) {
		if c.HoldsNumbers() || (coded && hasDecodedValues(s)) {
			return true
		}
	}
	bytes := !strings.ContainsAny(text, " .,:;|") && len(text) >= minEncodedLength && !vocab.OneNumber.MatchString(text)
	besideMeasurement := bytes && s.MainValue() != nil
	return besideMeasurement && (!coded || hasDecodedValues(s))
}

// hasNumber reports a number among the words of a string.
func hasNumber(text string) bool {
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\n;|/()[]<>=#", r) })
	return len(words) > 1 && !vocab.DateLike.MatchString(text) && slices.ContainsFunc(words, func(w string) bool {
		return vocab.OneNumber.MatchString(strings.TrimRight(w, ",.:"))
	})
}

// mixedUnitStrings reports strings that hold numbers in different units.
func mixedUnitStrings(s *model.Stream, _ *model.Readings) (out []model.Finding) {
	for _, c := range s.Columns {
		hasUnits := c.Stats.Words != 0 && c.Stats.Unit != ""
		if !isStringField(&c) || c.AsJSON || !hasUnits {
			continue
		}

		other := ""
		n := 0
		for _, v := range c.Stats.Distinct {
			if _, unit, _, ok := payload.ParseQuantity(v); ok && unit != "" {
				n++
				if unit != c.Stats.Unit {
					other = v
				}
			}
		}

		if other != "" && n*2 > len(c.Stats.Distinct) {
			out = append(out,
				model.Findingf("stream `%s`: column `%s` has values in different units (e.g. `%s` and `%s`), so it "+
					"is stored as a string. To store it as a number, give the column a unit and conversion factors "+
					"in edge.yaml. For example, this converts kW to W: {type: DOUBLE, unit: W, units: {kW: 1000}}",
					s.Name, c.Name, prose.Clean(c.Stats.Distinct[0], 24), prose.Clean(other, 24)))
		}
	}
	return out
}

// splitStrings reports strings that were split into columns.
func splitStrings(s *model.Stream, e *model.Readings) []model.Finding {
	var list []string
	for i, c := range s.Columns {
		if !c.Split || c.Explained {
			continue
		}

		var pieces []int
		for k, o := range s.Columns {
			if strings.HasPrefix(o.From, "part("+c.From+",") {
				pieces = append(pieces, k)
			}
		}
		if pieces != nil {
			list = append(list, describeSplit(s, e, i, pieces))
		}
	}

	if len(list) == 0 {
		return nil
	}
	return oneFinding("stream `%s`: numbers were extracted from strings by a guessed pattern. For example, %s. "+
		"If a number is wrong, correct its column's `from` in edge.yaml. To rename a column, use --set "+
		"%[1]s.OLD.name=NEW", s.Name, prose.Clean(strings.Join(list, "; "), prose.MaxListLength))
}

// describeSplit returns an example of a string in column whole, and of the values that the columns in pieces extract
// from it.
func describeSplit(s *model.Stream, e *model.Readings, whole int, pieces []int) string {
	const maxPieces = 6
	sample := s.Columns[whole].Stats.Richest()
	values := []string(nil)

	for row := range e.Instants {
		var found []string
		for _, k := range pieces {
			if e.Codes[k][row] > 0 {
				value := prose.Name(e.Text(k, row))
				if s.Columns[k].Type == "DOUBLE" {
					value = prose.Number(e.Numbers[k][row])
				}
				found = append(found, prose.Name(s.Columns[k].Name)+" = "+value)
			}
		}

		if len(found) > len(values) && e.Codes[whole][row] > 0 {
			sample = e.Text(whole, row)
			values = found
		}
	}

	if more := len(values) - maxPieces; more > 0 {
		values = append(values[:maxPieces], fmt.Sprint(more, " more"))
	}
	return prose.Name(sample) + " gives " + cmp.Or(prose.And(values), "no value")
}
