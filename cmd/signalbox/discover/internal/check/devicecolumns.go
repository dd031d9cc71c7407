package check

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// These checks report layouts that look wrong although no reading contradicts them.

const (
	maxMagnitudeRatio = 5  // between columns of the same measurement
	magnitudeOffset   = 10 // keeps that ratio stable near 0
	minMeaningfulName = 3  // shorter names are abbreviations
	longString        = 20 // longer strings are similar if their lengths are equal
)

// deviceLikeColumns reports columns that may be devices: their values are similar, or their names differ in one word.
// With several rows, only columns that a single row fills count.
func deviceLikeColumns(s *model.Stream, e *model.Readings) []model.Finding {
	by := e.GroupBy(s.KeyIndexes())
	if t := s.Drafts[0]; (t.Levels[len(t.Levels)-1].UserSet && t.IsSingleValue()) || t.Pivot != nil {
		return nil
	}

	var list, every []*model.Column
	for i := range s.Columns {
		c := &s.Columns[i]
		repeated := c.Stats.Repeats && len(c.Stats.Distinct) == 1 && len(by) > 3
		constant := repeated && (c.Type != "BOOLEAN" || c.From != "$")
		attribute := vocab.ValueAttribute.MatchString(vocab.LastPart(c.Name)) && c.Type == "STRING"
		descriptive := (traits.IsMetadata(c) && !vocab.Position.MatchString(c.Name)) || attribute
		technical := vocab.TimeNames.MatchString(c.Name) || vocab.Technical.MatchString(c.Name) ||
			vocab.Diagnostic.MatchString(c.Name)
		metadata := vocab.OwnPlace.MatchString(c.From) || descriptive || technical
		if !isPayloadValue(c) || constant || metadata {
			continue
		}

		every = append(every, c)
		// A device name cut from a topic level may be the wrong part of it, so then all columns count.
		if len(e.Having(i, by)) == 1 || s.Drafts[0].Name != "" {
			list = append(list, c)
		}
	}

	var names []string
	for _, c := range list {
		names = append(names, c.Name)
	}

	all := len(every)
	same, n := vocab.InterchangeableWords(names)
	tooFew := func(n int) bool { return n*3 <= 2*all }
	keyedTopics := all > 2 && s.Drafts[0].IsSingleValue() && len(s.Keys()) > 0
	weakKey := keyedTopics &&
		!slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.Key && traits.Identifies(&c) })
	if tooFew(n) && (len(list) == all || weakKey) {
		same = similarColumns(every)
		n = len(same)
	}
	if (len(same) < 2 || tooFew(n)) && !e.Varies(s.KeyIndexes()) {
		same, n = numberedSeries(names)
	}

	if tooFew(n) || len(same) < 2 || slices.ContainsFunc(same, vocab.FlowTerm.MatchString) {
		return nil
	}
	return oneFinding("stream `%s`: %s have similar names or values, so they may be separate devices. "+
		"They are stored as measurements of one device. If that is right, no action is needed. If each is a separate "+
		"device, copy the stream's mapping in edge.yaml for each, keep only that device's value, and add its name as "+
		"a constant column, e.g. {name: sensor, value: %s}", s.Name,
		prose.FirstNames(same, 3), prose.QuoteIf(prose.Clean(same[0], 40)))
}

// similarColumns finds columns with similar values whose names are not measurements, such as kitchen and cellar.
func similarColumns(list []*model.Column) (names []string) {
	if len(list) == 0 || len(list[0].Stats.Distinct) == 0 {
		return nil
	}
	for _, c := range list {
		known := slices.ContainsFunc(strings.Split(c.Name, "_"), func(w string) bool {
			return (vocab.IsKnownWord(w) && !vocab.ActuatorName.MatchString(w)) || vocab.SideName.MatchString(w)
		}) || vocab.HasMeasurement(c.Name) || len(c.Name) < minMeaningfulName
		if !known && haveSimilarValues(c, list[0]) {
			names = append(names, c.Name)
		}
	}
	return names
}

// haveSimilarValues compares type, unit and values. first must have a value.
func haveSimilarValues(c, first *model.Column) bool {
	size := func(v *payload.Stats) float64 { return magnitudeOffset + max(math.Abs(v.Min), math.Abs(v.Max)) }
	switch {
	case c.Type != first.Type, c.DisplayUnit != first.DisplayUnit:
		return false
	case c.Type == "DOUBLE":
		x, y := size(c.Stats), size(first.Stats)
		return x < maxMagnitudeRatio*y && y < maxMagnitudeRatio*x
	case c.Type != "STRING", c.Stats.Mixed() && first.Stats.Mixed():
		return true
	}
	return slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
		return slices.Contains(first.Stats.Distinct, v) || (len(v) > longString && len(v) == len(first.Stats.Distinct[0]))
	})
}

// randomName matches generated names of mixed letters and digits.
var randomName = vocab.Compile(`^[A-Za-z]*\d[A-Za-z]+\d[A-Za-z\d]*$`)

// onlyNumbered matches names such as reg001.
var onlyNumbered = vocab.Compile(`^\pL{1,3}[\d_]+$`)

// withExamples returns the name of a column with some of its values. A list position has no examples.
func withExamples(c *model.Column) string {
	if len(c.Stats.Distinct) == 0 {
		return prose.Name(c.Name)
	}
	return fmt.Sprintf("`%s` (e.g. %s)", c.Name, c.Stats.Examples())
}

func isPivoted(c model.Column) bool { return c.When != nil }

// unnamedValues reports a generic value column that several rows of a device use, when nothing says what they measure.
func unnamedValues(s *model.Stream, e *model.Readings) []model.Finding {
	if p := s.Pivoted(); p != nil && !slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return c.When != nil && (c.DisplayUnit != "" || !onlyNumbered.MatchString(c.Name))
	}) {
		return oneFinding("stream `%s`: the columns are named after the values of field %s, which are only numbered "+
			"labels, such as `%s`. To rename one, use --set %[1]s.%[3]s.name=NEW", s.Name, prose.Names(p.By),
			s.Columns[max(0, slices.IndexFunc(s.Columns, isPivoted))].Name)
	}

	bare := func(c model.Column) bool {
		generic := strings.HasPrefix(c.Name, "val") && vocab.GenericValue.MatchString(c.Name)
		genericNumber := generic && (c.Type == "DOUBLE" || c.HoldsNumbers())
		return genericNumber && c.DisplayUnit == "" && c.Stats.Magnitude() > 1
	}
	at := slices.IndexFunc(s.Columns, bare)
	keys := s.KeyIndexes()
	if at < 0 || len(keys) < 2 {
		return nil
	}
	if vocab.NamesQuantity(s.Name) || traits.HasUnit(s, &s.Columns[at]) || !e.Varies(keys[1:]) {
		return nil
	}

	for i, c := range s.Columns {
		describes := func(text string) bool {
			readableKey := i == keys[len(keys)-1] && !vocab.Numbered.MatchString(text) && !randomName.MatchString(text)
			return vocab.NamesQuantity(text) || readableKey
		}
		hasLabels := !c.InTopic && len(c.Names) > 0
		if hasLabels || (c.Type == "STRING" && slices.ContainsFunc(c.Stats.Distinct, describes)) {
			return nil
		}
	}

	last := &s.Columns[keys[len(keys)-1]]
	remedy := "add a table to pipeline.sql that selects a column for each"
	if traits.MayPivot(s) {
		remedy = "give each its own column with " +
			model.ColumnsOverride("--pivot", s.Name, []string{last.Name}).String()
	}
	return oneFinding("stream `%s`: all readings go into one column, `%s`, with a row for each name in column %s. "+
		"If those names are different quantities, such as a temperature and a pressure, %s",
		s.Name, s.Columns[at].Name, withExamples(last), remedy)
}

// addressedColumns reports columns that differ only in an address or long number. These devices should have rows.
func addressedColumns(s *model.Stream, _ *model.Readings) []model.Finding {
	same := map[string]string{} // the last ID seen, by the path without it
	for _, c := range s.Columns {
		for _, key := range strings.FieldsFunc(c.From, func(r rune) bool { return strings.ContainsRune(".[]'", r) }) {
			if !vocab.IsHardID(key) || c.Type == "TIMESTAMP" {
				continue
			}

			path := strings.Replace(c.From, key, "", 1)
			if have := same[path]; have != "" && have != key {
				return oneFinding("stream `%s`: the field names `%s` and `%s` look like device IDs, but became "+
					"columns. A new device would therefore not be stored. To get a row per device, edit the mapping "+
					"in edge.yaml: set `rows` to the path of the device objects, such as \"$.*\", and read the ID "+
					"with from: \"key(@)\" (see docs/mapping.md)", s.Name,
					prose.Clean(have, 40),
					prose.Clean(key, 40))
			}
			same[path] = key
		}
	}
	return nil
}

// splitMeasurement reports a measurement whose column differs between devices, as after a partial firmware update.
func splitMeasurement(s *model.Stream, e *model.Readings) []model.Finding {
	by := e.GroupBy(s.KeyIndexes())
	first := map[string]int{} // the first column, by measurement
	for i, c := range s.Columns {
		name := vocab.MeasureOf(cmp.Or(strings.TrimPrefix(c.From[strings.LastIndexByte(c.From, '.')+1:], "$"), c.Name))
		if plain := vocab.MeasureOf("temperature"); c.IsMain && traits.IsTemperature(s, &c) &&
			slices.ContainsFunc(s.Columns, func(o model.Column) bool { return vocab.MeasureOf(o.Name) == plain }) {
			name = plain // a bare "temperature" may be the same probe
		}

		if c.Type != "DOUBLE" || c.Key || name == "" {
			continue
		}

		other, ok := first[name]
		if !ok {
			first[name] = i
		} else if _, common := vocab.Similarity(e.Having(other, by), e.Having(i, by)); common == 0 {
			return oneFinding("stream `%s`: some devices send field `%s` and others `%s`. They are stored in "+
				"separate columns, so an alert on one misses the other devices. If both are the same measurement, "+
				"let one column in edge.yaml read both, with from: \"first(%s, %s)\"",
				s.Name, s.Columns[other].Name, c.Name,
				s.Columns[other].From, c.From)
		}
	}
	return nil
}

// duplicateFields reports duplicate JSON fields with different values. A path can read only the last.
func duplicateFields(s *model.Stream, _ *model.Readings) []model.Finding {
	var names []string
	var walk func(v *decode.Value)
	walk = func(v *decode.Value) {
		seen := map[string]string{}
		for i, m := range v.Members {
			conflicts := v.Kind == decode.Object && seen[m.Key] != "" && seen[m.Key] != m.Text
			if conflicts && !slices.Contains(names, m.Key) {
				names = append(names, m.Key)
			}
			seen[m.Key] = m.Text
			walk(&v.Members[i])
		}
	}

	for _, t := range s.Drafts {
		for i := 0; t.Format.Name == "json" && t.Format.Packed == "" && i < len(t.Samples); i++ {
			walk(&decode.Value{Kind: decode.Array, Members: t.Samples[i].Docs})
		}
	}

	if len(names) == 0 {
		return nil
	}
	return oneFinding("stream `%s`: a message repeats the field %s, and only the last value is read. Make the device "+
		"use unique field names", s.Name, prose.Names(names))
}

// falseHeader reports a CSV header whose names also occur as values. It may be a legend in another order.
func falseHeader(s *model.Stream, _ *model.Readings) []model.Finding {
	if len(s.Drafts) != 1 || !s.Drafts[0].Format.Header {
		return nil
	}

	for _, c := range s.Columns {
		for _, o := range s.Columns {
			if !c.Key && c.From != o.From && slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
				return o.From == "$"+payload.PathStep(v)
			}) {
				return oneFinding("stream `%s`: the first line of each message is used as a CSV header, but may be "+
					"data: the name in `%s` also appears as a value in a later line. If there is no header, the "+
					"column names are wrong. In that case, select the values by position in edge.yaml, such as from: "+
					"\"$[3]\"", s.Name,
					prose.Clean(o.From, 60))
			}
		}
	}
	return nil
}

// numberedName matches names that contain one number.
var numberedName = vocab.Compile(`^(\D*\pL)_?(\d{1,3})(\D*)$`)

// numberedSeries finds measurements that share a numbering, such as ph1, ph2, tds1 and tds2. It returns one series, and
// the number of names in all series with that numbering.
func numberedSeries(names []string) (first []string, covered int) {
	numbers, whole := map[string][]string{}, map[string][]string{} // both indexed by the name without its number
	for _, name := range names {
		m := numberedName.FindStringSubmatch(name)
		if m == nil || vocab.MainsTerm.MatchString(m[1]) {
			continue
		}

		if threePhase := vocab.PhasesTerm.MatchString(m[1]) && slices.Contains(names, m[1]+"3"+m[3]); !threePhase {
			rest := m[1] + "*" + m[3]
			numbers[rest] = append(numbers[rest], m[2])
			whole[rest] = append(whole[rest], name)
			slices.Sort(numbers[rest])
		}
	}

	for _, rest := range slices.Sorted(maps.Keys(numbers)) {
		n := 0
		for _, other := range numbers {
			if slices.Equal(other, numbers[rest]) {
				n += len(other)
			}
		}

		if len(numbers[rest]) > 1 && n > len(numbers[rest]) && n > covered {
			first = whole[rest]
			covered = n
		}
	}

	return first, covered
}
