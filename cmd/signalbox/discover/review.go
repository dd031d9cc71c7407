package discover

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// What looks as if a guess went wrong, although nothing contradicts it, is named for a person to look at.

// sameColumns names columns that may be devices: they are all of one kind, or come twice with one other word in their names. Where there
// are several rows, only those count that one row has.
func (s *stream) sameColumns(e *evidence) []Finding {
	by := e.by(s.keyPlaces())
	if t := s.tables[0]; t.levels[len(t.levels)-1].said && t.plain() || t.pivot != nil {
		return nil
	}
	var list, every []*col
	for i := range s.columns {
		c := &s.columns[i]
		if c.key || c.topic || c.v.again && len(c.v.distinct) == 1 && len(by) > 3 && (c.Type != "BOOLEAN" || c.From != "$") || ownPlace.MatchString(c.From) || c.describes() && !position.MatchString(c.Name) || besides.MatchString(lastPart(c.Name)) && c.Type == "STRING" || timeNames.MatchString(c.Name) || technical.MatchString(c.Name) || noLimit.MatchString(c.Name) {
			continue
		}
		every = append(every, c)
		if len(e.having(i, by)) == 1 || s.tables[0].name != "" { // or the wrong word of the topic was taken for the device
			list = append(list, c)
		}
	}
	var names []string
	for _, c := range list {
		names = append(names, c.Name)
	}
	all := len(every)
	same, n := inStead(names)
	if n*3 <= 2*all && (len(list) == all || all > 2 && s.tables[0].plain() && len(s.keys()) > 0 && !slices.ContainsFunc(s.columns, func(c col) bool { return c.key && c.identifies() })) {
		same = ofOneKind(every)
		n = len(same)
	}
	if (len(same) < 2 || n*3 <= 2*all) && !e.varies(s.keyPlaces()) {
		same, n = inSeries(names)
	}
	if n*3 <= 2*all {
		return nil
	}
	if len(same) < 2 || slices.ContainsFunc(same, ofFlow.MatchString) {
		return nil
	}
	return oneFinding("%s: %s have columns of their own, and seem to measure the same. If they are devices, write a mapping for each in edge.yaml, with its name as the value of a column", s.name, clean(strings.Join(same, ", "), 80))
}

// ofOneKind finds columns whose names are no measurements, and whose values are alike: kitchen and cellar.
func ofOneKind(list []*col) (names []string) {
	if len(list) == 0 || len(list[0].v.distinct) == 0 {
		return nil
	}
	first, size := list[0], func(v *values) float64 { return 10 + max(math.Abs(v.lo), math.Abs(v.hi)) }
	for _, c := range list {
		known := slices.ContainsFunc(strings.Split(c.Name, "_"), func(w string) bool { return isWord(w) && !things.MatchString(w) || sides.MatchString(w) }) || hasMeasurement(c.Name) || len(c.Name) < 3
		if !known && c.Type == first.Type && c.unit == first.unit && (c.Type != "DOUBLE" || size(c.v) < 5*size(first.v) && size(first.v) < 5*size(c.v)) &&
			(c.Type != "STRING" || c.v.mixed() && first.v.mixed() || slices.ContainsFunc(c.v.distinct, func(v string) bool {
				return slices.Contains(first.v.distinct, v) || len(v) > 20 && len(v) == len(first.v.distinct[0])
			})) {
			names = append(names, c.Name)
		}
	}
	return names
}

// byChance are names that a program made of small and capital letters and digits.
var byChance = lazy(`^[A-Za-z]*\d[A-Za-z]+\d[A-Za-z\d]*$`)

// onlyNumbered are names such as reg001.
var onlyNumbered = lazy(`^\pL{1,3}[\d_]+$`)

// nameless names one column that has the numbers of several rows of a device, while nothing says what they measure.
func (s *stream) nameless(e *evidence) []Finding {
	if p := s.pivoted(); p != nil && !slices.ContainsFunc(s.columns, func(c col) bool { return c.When != nil && (c.unit != "" || !onlyNumbered.MatchString(c.Name)) }) {
		return oneFinding("%s: nothing says what the measurements are, so their columns are called after %s. Give them titles and units in page.yaml", s.name, clean(strings.Join(p.by, " and "), 80))
	}
	bare := func(c col) bool {
		return strings.HasPrefix(c.Name, "val") && oneValue.MatchString(c.Name) && (c.Type == "DOUBLE" || c.hasNumber()) && c.unit == "" && c.v.size() > 1
	}
	at, keys := slices.IndexFunc(s.columns, bare), s.keyPlaces()
	if at < 0 || len(keys) < 2 || saysWhat(s.name) || s.hasUnit(&s.columns[at]) || !e.varies(keys[1:]) {
		return nil
	}
	for i, c := range s.columns {
		says := func(text string) bool {
			return saysWhat(text) || i == keys[len(keys)-1] && !numbered.MatchString(text) && !byChance.MatchString(text)
		}
		if !c.topic && len(c.Names) > 0 || c.Type == "STRING" && slices.ContainsFunc(c.v.distinct, says) {
			return nil
		}
	}
	return oneFinding("%s: nothing says what %s measures in the rows of each %s. If these are different measurements, write a mapping for each in edge.yaml, with its name for the column", s.name, s.columns[at].Name, clean(strings.Join(s.keys()[1:], " and "), 80))
}

// inColumns names columns that differ only in an address or a long number: devices that should have rows of their own.
func (s *stream) inColumns(_ *evidence) []Finding {
	same := map[string]string{} // path without the number
	for _, c := range s.columns {
		for _, key := range strings.FieldsFunc(c.From, func(r rune) bool { return strings.ContainsRune(".[]'", r) }) {
			if !isHardID(key) || c.Type == "TIMESTAMP" {
				continue
			}
			path := strings.Replace(c.From, key, "", 1)
			if have := same[path]; have != "" && have != key {
				return oneFinding("%s: %s and %s seem to be devices, and have columns instead of rows. Write rows: in edge.yaml, with the path of what holds them", s.name, clean(have, 40), clean(key, 40))
			}
			same[path] = key
		}
	}
	return nil
}

func lastPart(name string) string { return name[strings.LastIndexAny(name, "./:-_ ")+1:] }

// twoPlaces names a measurement that some devices have in one column and the others in another, as after an update of some.
func (s *stream) twoPlaces(e *evidence) []Finding {
	by := e.by(s.keyPlaces())
	first := map[string]int{} // by the name of the member
	for i, c := range s.columns {
		name := measureOf(cmp.Or(strings.TrimPrefix(c.From[strings.LastIndexByte(c.From, '.')+1:], "$"), c.Name))
		if plain := measureOf("temperature"); c.leads && s.isTemperature(&c) && slices.ContainsFunc(s.columns, func(o col) bool { return measureOf(o.Name) == plain }) {
			name = plain // which does not say of what
		}
		if c.Type != "DOUBLE" || c.key || name == "" {
			continue
		}
		other, ok := first[name]
		if !ok {
			first[name] = i
		} else if _, common := likeness(e.having(other, by), e.having(i, by)); common == 0 {
			return oneFinding("%s: some devices have %s, and the others %s. If that is the same measurement, write a mapping for each with where in edge.yaml, and one name for the column. An alert looks at one column only", s.name, s.columns[other].Name, c.Name)
		}
	}
	return nil
}

// namedTwice names members that an object of JSON has several times, with different values. No path reads any but the last.
func (s *stream) namedTwice(_ *evidence) []Finding {
	var names []string
	var walk func(v *decode.Value)
	walk = func(v *decode.Value) {
		said := map[string]string{}
		for i, m := range v.Members {
			if before := said[m.Key]; v.Kind == decode.Object && before != "" && before != m.Text && !slices.Contains(names, m.Key) {
				names = append(names, m.Key)
			}
			said[m.Key] = m.Text
			walk(&v.Members[i])
		}
	}
	for _, t := range s.tables {
		for i := 0; t.form.format == "json" && t.form.packed == "" && i < len(t.samples); i++ {
			walk(&decode.Value{Kind: decode.Array, Members: t.samples[i].docs})
		}
	}
	if len(names) == 0 {
		return nil
	}
	return oneFinding("%s: a message has %s several times, and only the last value is read. Let the sender give each value a name of its own", s.name, clean(strings.Join(names, ", "), maxNamed))
}

// falseHeading names a first line of CSV whose names stand among the values, too. It may be a legend, in another order than the values.
func (s *stream) falseHeading(_ *evidence) []Finding {
	if len(s.tables) != 1 || !s.tables[0].form.names {
		return nil
	}
	for _, c := range s.columns {
		for _, o := range s.columns {
			if !c.key && c.From != o.From && slices.ContainsFunc(c.v.distinct, func(v string) bool { return o.From == "$"+step(v) }) {
				return oneFinding("%s: the first line was taken for the names of the columns, but %s stands among the values, too. Values may be in the wrong columns. If so, write their places in edge.yaml: from: \"$[3]\"", s.name, clean(o.From, 60))
			}
		}
	}
	return nil
}
