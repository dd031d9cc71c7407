package check

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// A measurement that stays in a string has no mean and no limit. Whatever the text looks like, it shows in digits
// that change while the device stays.

var (
	// beyondRange is what an instrument says that cannot measure so little, or so much.
	beyondRange = vocab.Compile(`^[<>]=? ?-?\d`)
	// onlyNumbers are numbers between blanks.
	onlyNumbers = vocab.Compile(`^[-\d.]+( [-\d.]+)+$`)
	// numberAndLetters may be a number in a unit that nobody knows: 1000M.
	numberAndLetters = vocab.Compile(`^-?\d[\d.,]* ?\pL+$`)
	// memberNumber is a number in JSON.
	memberNumber = vocab.Compile(`": ?-?\d`)
	// pairBehind is a value with a name of its own behind another value: 21.5, air: 40.
	pairBehind = vocab.Compile(`, *\pL[^,;|:=]*[:=] *[^ /]`)
	// duration are times that something takes: PT86S, 0h52.
	duration = vocab.Compile(`^(-?P(\d+D)?T[\d.HM-]*\d[HMS]|\d+h ?\d+(m|min)?)$`)
)

// numbersInStrings names strings that hold measurements.
func numbersInStrings(s *model.Stream, e *model.Readings) (out []model.Finding) {
	by := e.GroupBy(s.KeyIndexes())
	var list []string
	for i := range s.Columns {
		c := &s.Columns[i]
		noText := c.Type != "STRING" || c.Key || c.InTopic || c.Split || len(c.Stats.Distinct) == 0 && !c.AsJSON
		isCode := c.Stats.Words == 0 && (vocab.AlarmTerm.MatchString(c.Name) || vocab.IsLabel.MatchString(c.Name))
		if noText || traits.ByteEncoding(c) != "" || c.Stats.InUnitOrWords() || isCode || hasValueOf(s, c) ||
			traits.IsRadioChannel(s, c) {
			continue
		}
		if c.Stats.Localized > 0 && c.Stats.CommaAmbiguous && c.Stats.Words == 0 {
			out = append(out,
				model.Findingf(`%s.%s is %s, which may be one number or two, and stays a text. If it is one: %s`,
					s.Name, c.Name, prose.Clean(c.Stats.Distinct[0], 40), s.FixFor(c.Name, "decimal", ",")))
		} else if at := slices.IndexFunc(c.Stats.Distinct, beyondRange.MatchString); at >= 0 && c.HoldsNumbers() {
			out = append(out,
				model.Findingf("%s.%s has texts such as %s, which means and limits do not see. For an alert, write a "+
					"rule with LIKE '%.1[3]s%%'", s.Name, c.Name, prose.Clean(c.Stats.Distinct[at], 40)))
		} else if text := withNumbers(s, e, i, by); text != "" {
			list = append(list, fmt.Sprintf("%s ('%s')", c.Name, prose.Clean(text, 40)))
		} else if at := slices.IndexFunc(c.Stats.Distinct, numberAndLetters.MatchString); at >= 0 &&
			vocab.QuantityWord.MatchString(vocab.LastPart(c.Name)) && !c.HoldsNumbers() { // although it has not changed
			list = append(list, fmt.Sprintf("%s ('%s')", c.Name, prose.Clean(c.Stats.Distinct[at], 40)))
		}
	}
	if len(list) == 0 {
		return out
	}
	note := model.Findingf("%s: numbers stay within the text of %s. If they are measurements, let the sender write "+
		"JSON, or take them out: %s", s.Name, prose.Clean(strings.Join(list, ", "), 240),
		s.FixFor("NAME", "from", "part("+firstListed(list)+", 'T={} *')"))
	if s.MainValue() == nil {
		note.Message += ". A time or the name of a device in that text is not used either"
	}
	return append(out, note)
}

// withZeros names short numbers that stay strings because zeros stand before them.
func withZeros(s *model.Stream, _ *model.Readings) []model.Finding {
	var list []string
	for _, c := range s.Columns {
		zeroPadded := c.Type == "STRING" && c.Stats.Padded() && c.Stats.Max > 0 && len(c.Stats.First()) < 6
		isValue := !c.Key && !c.InTopic && !c.Split && !traits.IsMetadata(&c)
		if zeroPadded && isValue && !model.NamesIt(c.Name, c.Stats) && traits.RankByName(c) != model.RankDevice &&
			traits.ByteEncoding(&c) == "" {
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, c.Stats.First()))
		}
	}
	if len(list) == 0 {
		return nil
	}
	return oneFinding("%s: %s have zeros in front, and stay texts. If they are measurements: %s",
		s.Name, prose.Clean(strings.Join(list, ", "), prose.MaxListLength), s.FixFor(firstListed(list), "type", "DOUBLE"))
}

// hasChildColumns reports JSON that is kept as text, and whose fields have columns, too.
func hasChildColumns(s *model.Stream, c *model.Column) bool {
	path := strings.TrimSuffix(strings.TrimPrefix(c.From, "json("), ")")
	return slices.ContainsFunc(s.Columns, func(o model.Column) bool { return strings.HasPrefix(o.From, path+".") })
}

// hasValueOf reports a raw text beside which the device sends its number.
func hasValueOf(s *model.Stream, c *model.Column) bool {
	return slices.ContainsFunc(s.Columns, func(o model.Column) bool { return o.Name+"_raw" == c.Name })
}

// withNumbers returns a string of a column that holds measurements, "" if none does.
func withNumbers(s *model.Stream, e *model.Readings, i int, by []int) string {
	c := &s.Columns[i]
	coded := vocab.RawWord.MatchString(c.Name) || vocab.GenericValue.MatchString(c.Name) || c.From == "$"
	for _, text := range e.Texts[i] {
		inObject := c.AsJSON && len(e.Texts[i]) > 2 && memberNumber.MatchString(text) && !hasChildColumns(s, c)
		inList := c.AsJSON && c.HoldsNumbers() && strings.HasPrefix(text, "[") && vocab.DigitsOf(text) != ""
		inPair := pairBehind.MatchString(text) && s.Drafts[0].Format.Name == "pairs"
		variesOrLong := len(e.Texts[i]) > 2 || c.From == "$" && len(text) > 40
		inSeries := vocab.SeveralDecimals.MatchString(text) && variesOrLong &&
			(coded || !vocab.Technical.MatchString(c.Name))
		inSentence := c.From == "$" && !c.Stats.Repeats && !vocab.ProductInfo.MatchString(c.Name) && hasNumber(text)
		if inObject || inList || inPair || inSeries || inSentence {
			return text
		}
	}
	if text := c.Stats.First(); c.From == "$" && len(s.Measurements()) == 0 &&
		strings.Count(vocab.DigitsOf(text), " ") > 4 && len(strings.Fields(text)) > 2 &&
		!vocab.WholeTime.MatchString(text) && (!withinText.MatchString(text) || strings.Contains(text, "\n")) { // a report
		return text
	}
	if at := slices.IndexFunc(c.Stats.Distinct, func(text string) bool {
		return duration.MatchString(text) || vocab.QuantityWord.MatchString(vocab.LastPart(c.Name)) && hasNumber(text)
	}); at >= 0 && len(c.Stats.Distinct) > 1 && !vocab.NoReading.MatchString(c.Name) {
		return c.Stats.Distinct[at]
	}
	if at := slices.IndexFunc(e.Texts[i], vocab.Hexadecimal.MatchString); at >= 0 && vocab.HasMeasurement(c.Name) &&
		!c.Stats.Mixed() && c.Stats.Quoted > 0 && !vocab.RawWord.MatchString(c.Name) && !vocab.IDWord.MatchString(c.Name) {
		return e.Texts[i][at]
	}
	if model.NamesIt(c.Name, c.Stats) || c.KeyRejected && !onlyNumbers.MatchString(c.Stats.First()) ||
		vocab.Technical.MatchString(c.Name) && !coded && (c.Stats.Words > 0 || c.Stats.LooksLikeID) {
		return ""
	}
	last, changes := map[int]string{}, 0
	for row, device := range by {
		text := e.Texts[i][e.Codes[i][row]]
		plain := vocab.NumberText.MatchString(strings.Trim(text, `"`)) && (c.HoldsNumbers() || coded && decoded(s))
		// undecoded, unless the readings have measurements beside them
		bytes := !strings.ContainsAny(text, " .,:;|") && len(text) > 7 && !vocab.OneNumber.MatchString(text)
		isTime := vocab.WholeTime.MatchString(text) || vocab.MeterTime.MatchString(text) ||
			vocab.FullTime.MatchString(text) && len(text) < 36
		isDate := len(payload.PatternsOf(text)) > 0 && vocab.DateLike.MatchString(text) &&
			(strings.Contains(text, ":") || !strings.Contains(text, " "))
		decodedElsewhere := bytes && s.MainValue() != nil && (!coded || decoded(s))
		if vocab.DigitsOf(text) == "" || plain || isTime || isDate || decodedElsewhere {
			continue
		}
		if before, ok := last[device]; ok && vocab.DigitsOf(before) != vocab.DigitsOf(text) {
			if changes++; changes > 1 {
				return text
			}
		}
		last[device] = text
	}
	return ""
}

// hasNumber reports a number among the words of a string.
func hasNumber(text string) bool {
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\n;|/()[]<>=#", r) })
	return len(words) > 1 && !vocab.DateLike.MatchString(text) && slices.ContainsFunc(words, func(w string) bool {
		return vocab.OneNumber.MatchString(strings.TrimRight(w, ",.:"))
	})
}

// mixedUnitStrings names strings that hold numbers in different units, or with and without one.
func mixedUnitStrings(s *model.Stream, _ *model.Readings) (out []model.Finding) {
	for _, c := range s.Columns {
		if c.Type != "STRING" || c.Key || c.InTopic || c.AsJSON || c.Split || c.Stats.Words == 0 || c.Stats.Unit == "" {
			continue
		}
		other, n := "", 0
		for _, v := range c.Stats.Distinct {
			if _, unit, _, ok := payload.ParseQuantity(v); ok && unit != "" {
				if n++; unit != c.Stats.Unit {
					other = v
				}
			}
		}
		if other != "" && n*2 > len(c.Stats.Distinct) {
			out = append(out,
				model.Findingf("%s.%s has different units (%s, %s), so it stays a text",
					s.Name, c.Name, prose.Clean(c.Stats.Distinct[0], 24), prose.Clean(other, 24)))
		}
	}
	return out
}
