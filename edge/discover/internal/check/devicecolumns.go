package check

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// What looks as if a guess went wrong, although nothing contradicts it, is named for the user to look at.

// sameColumns names columns that may be devices: they are all of one kind, or come twice with one other word in their
// names. Where there are several rows, only those count that one row has.
func sameColumns(s *model.Stream, e *model.Readings) []model.Finding {
	by := e.GroupBy(s.KeyIndexes())
	if t := s.Drafts[0]; t.Levels[len(t.Levels)-1].UserSet && t.IsSingleValue() || t.Pivot != nil {
		return nil
	}
	var list, every []*model.Column
	for i := range s.Columns {
		c := &s.Columns[i]
		constant := c.Stats.Repeats && len(c.Stats.Distinct) == 1 && len(by) > 3 && (c.Type != "BOOLEAN" || c.From != "$")
		descriptive := traits.IsMetadata(c) && !vocab.Position.MatchString(c.Name) ||
			vocab.ValueAttribute.MatchString(vocab.LastPart(c.Name)) && c.Type == "STRING"
		technical := vocab.TimeNames.MatchString(c.Name) || vocab.Technical.MatchString(c.Name) ||
			vocab.Diagnostic.MatchString(c.Name)
		if c.Key || c.InTopic || constant || vocab.OwnPlace.MatchString(c.From) || descriptive || technical {
			continue
		}
		every = append(every, c)
		if len(e.Having(i, by)) == 1 || s.Drafts[0].Name != "" { // or the wrong word of the topic was taken for the device
			list = append(list, c)
		}
	}
	var names []string
	for _, c := range list {
		names = append(names, c.Name)
	}
	all := len(every)
	same, n := vocab.InterchangeableWords(names)
	if n*3 <= 2*all &&
		(len(list) == all ||
			all > 2 && s.Drafts[0].IsSingleValue() && len(s.Keys()) > 0 &&
				!slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.Key && traits.Identifies(&c) })) {
		same = ofOneKind(every)
		n = len(same)
	}
	if (len(same) < 2 || n*3 <= 2*all) && !e.Varies(s.KeyIndexes()) {
		same, n = inSeries(names)
	}
	if n*3 <= 2*all {
		return nil
	}
	if len(same) < 2 || slices.ContainsFunc(same, vocab.FlowTerm.MatchString) {
		return nil
	}
	return oneFinding("%s: %s have columns of their own, and seem to measure the same. If they are devices, write a "+
		"mapping for each in edge.yaml, with its name as the value of a column", s.Name,
		prose.Clean(strings.Join(same, ", "), 80))
}

// ofOneKind finds columns whose names are no measurements, and whose values are alike: kitchen and cellar.
func ofOneKind(list []*model.Column) (names []string) {
	if len(list) == 0 || len(list[0].Stats.Distinct) == 0 {
		return nil
	}
	first, size := list[0], func(v *payload.Stats) float64 { return 10 + max(math.Abs(v.Min), math.Abs(v.Max)) }
	for _, c := range list {
		known := slices.ContainsFunc(strings.Split(c.Name, "_"), func(w string) bool {
			return vocab.IsKnownWord(w) && !vocab.ActuatorName.MatchString(w) || vocab.SideName.MatchString(w)
		}) || vocab.HasMeasurement(c.Name) || len(c.Name) < 3
		if !known && c.Type == first.Type && c.DisplayUnit == first.DisplayUnit &&
			(c.Type != "DOUBLE" || size(c.Stats) < 5*size(first.Stats) && size(first.Stats) < 5*size(c.Stats)) &&
			(c.Type != "STRING" || c.Stats.Mixed() && first.Stats.Mixed() ||
				slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
					return slices.Contains(first.Stats.Distinct, v) || len(v) > 20 && len(v) == len(first.Stats.Distinct[0])
				})) {
			names = append(names, c.Name)
		}
	}
	return names
}

// byChance are names that a program made of small and capital letters and digits.
var byChance = vocab.Compile(`^[A-Za-z]*\d[A-Za-z]+\d[A-Za-z\d]*$`)

// onlyNumbered are names such as reg001.
var onlyNumbered = vocab.Compile(`^\pL{1,3}[\d_]+$`)

// unnamedValues names one column that has the numbers of several rows of a device, while nothing says what they
// measure.
func unnamedValues(s *model.Stream, e *model.Readings) []model.Finding {
	if p := s.Pivoted(); p != nil && !slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return c.When != nil && (c.DisplayUnit != "" || !onlyNumbered.MatchString(c.Name))
	}) {
		return oneFinding("%s: nothing says what the measurements are, so their columns are called after %s. Give "+
			"them titles and units in page.yaml", s.Name, prose.Clean(strings.Join(p.By, " and "), 80))
	}
	bare := func(c model.Column) bool {
		return strings.HasPrefix(c.Name, "val") && vocab.GenericValue.MatchString(c.Name) &&
			(c.Type == "DOUBLE" || c.HoldsNumbers()) && c.DisplayUnit == "" && c.Stats.Magnitude() > 1
	}
	at, keys := slices.IndexFunc(s.Columns, bare), s.KeyIndexes()
	if at < 0 || len(keys) < 2 || vocab.NamesQuantity(s.Name) || traits.HasUnit(s, &s.Columns[at]) || !e.Varies(keys[1:]) {
		return nil
	}
	for i, c := range s.Columns {
		says := func(text string) bool {
			return vocab.NamesQuantity(text) ||
				i == keys[len(keys)-1] && !vocab.Numbered.MatchString(text) && !byChance.MatchString(text)
		}
		if !c.InTopic && len(c.Names) > 0 || c.Type == "STRING" && slices.ContainsFunc(c.Stats.Distinct, says) {
			return nil
		}
	}
	return oneFinding("%s: nothing says what %s measures in the rows of each %s. If these are different "+
		"measurements, write a mapping for each in edge.yaml, with its name for the column", s.Name, s.Columns[at].Name,
		prose.Clean(strings.Join(s.Keys()[1:], " and "), 80))
}

// inColumns names columns that differ only in an address or a long number: devices that should have rows of their own.
func inColumns(s *model.Stream, _ *model.Readings) []model.Finding {
	same := map[string]string{} // path without the number
	for _, c := range s.Columns {
		for _, key := range strings.FieldsFunc(c.From, func(r rune) bool { return strings.ContainsRune(".[]'", r) }) {
			if !vocab.IsHardID(key) || c.Type == "TIMESTAMP" {
				continue
			}
			path := strings.Replace(c.From, key, "", 1)
			if have := same[path]; have != "" && have != key {
				return oneFinding("%s: %s and %s seem to be devices, and have columns instead of rows. Write rows: "+
					"in edge.yaml, with the path of what holds them", s.Name, prose.Clean(have, 40), prose.Clean(key, 40))
			}
			same[path] = key
		}
	}
	return nil
}

// splitMeasurement names a measurement that some devices have in one column and the others in another, as after an
// update of some.
func splitMeasurement(s *model.Stream, e *model.Readings) []model.Finding {
	by := e.GroupBy(s.KeyIndexes())
	first := map[string]int{} // by the name of the field
	for i, c := range s.Columns {
		name := vocab.MeasureOf(cmp.Or(strings.TrimPrefix(c.From[strings.LastIndexByte(c.From, '.')+1:], "$"), c.Name))
		if plain := vocab.MeasureOf("temperature"); c.IsMain && traits.IsTemperature(s, &c) &&
			slices.ContainsFunc(s.Columns, func(o model.Column) bool { return vocab.MeasureOf(o.Name) == plain }) {
			name = plain // which does not say of what
		}
		if c.Type != "DOUBLE" || c.Key || name == "" {
			continue
		}
		other, ok := first[name]
		if !ok {
			first[name] = i
		} else if _, common := vocab.Similarity(e.Having(other, by), e.Having(i, by)); common == 0 {
			return oneFinding("%s: some devices have %s, and the others %s. If that is the same measurement, write a "+
				"mapping for each with where in edge.yaml, and one name for the column. An alert looks at one column only",
				s.Name, s.Columns[other].Name, c.Name)
		}
	}
	return nil
}

// namedTwice names fields that an object of JSON has several times, with different values. No path reads any but the
// last.
func namedTwice(s *model.Stream, _ *model.Readings) []model.Finding {
	var names []string
	var walk func(v *decode.Value)
	walk = func(v *decode.Value) {
		said := map[string]string{}
		for i, m := range v.Members {
			if before := said[m.Key]; v.Kind == decode.Object && before != "" && before != m.Text &&
				!slices.Contains(names, m.Key) {
				names = append(names, m.Key)
			}
			said[m.Key] = m.Text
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
	return oneFinding("%s: a message has %s several times, and only the last value is read. Let the sender give each "+
		"value a name of its own", s.Name, prose.Clean(strings.Join(names, ", "), prose.MaxListLength))
}

// falseHeading names a first line of CSV whose names stand among the values, too. It may be a legend, in another
// order than the values.
func falseHeading(s *model.Stream, _ *model.Readings) []model.Finding {
	if len(s.Drafts) != 1 || !s.Drafts[0].Format.Header {
		return nil
	}
	for _, c := range s.Columns {
		for _, o := range s.Columns {
			if !c.Key && c.From != o.From && slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
				return o.From == "$"+payload.PathStep(v)
			}) {
				return oneFinding("%s: the first line was taken for the names of the columns, but %s stands among "+
					"the values, too. Values may be in the wrong columns. If so, write their places in "+
					"edge.yaml: from: \"$[3]\"", s.Name, prose.Clean(o.From, 60))
			}
		}
	}
	return nil
}

// serial are names with one number in them.
var serial = vocab.Compile(`^(\D*\pL)_?(\d{1,3})(\D*)$`)

// inSeries finds the numbers that several measurements each come with, and in how many names: ph1, ph2, tds1, tds2.
func inSeries(names []string) (first []string, covered int) {
	numbers, whole := map[string][]string{}, map[string][]string{} // by the rest of the name
	for _, name := range names {
		if m := serial.FindStringSubmatch(name); m != nil && !vocab.MainsTerm.MatchString(m[1]) &&
			(!vocab.PhasesTerm.MatchString(m[1]) || !slices.Contains(names, m[1]+"3"+m[3])) {
			rest := m[1] + "*" + m[3]
			numbers[rest], whole[rest] = append(numbers[rest], m[2]), append(whole[rest], name)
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
			first, covered = whole[rest], n
		}
	}
	return first, covered
}
