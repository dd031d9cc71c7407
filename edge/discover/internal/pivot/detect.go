package pivot

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// measurandColumns finds the columns that say what is measured, and keys that only number the same. fixed says that
// the user has given the key.
func measurandColumns(s *model.Stream, e *model.Readings, fixed bool) (by, gone []int) {
	values, keys := traits.ValueIndexes(s), s.KeyIndexes()
	if len(values) == 0 {
		return nil, nil
	}
	if !fixed { // these two also change the key
		if by, gone = cutKey(s, e); by != nil {
			return by, gone
		}
		if by, gone = numberedPairs(s, e); by != nil {
			return by, gone
		}
	}
	var unsure []int
	for k := range s.Columns {
		c, rest := &s.Columns[k], traits.Without(keys, k)
		switch {
		case c.KeyFixed && slices.ContainsFunc(s.Columns, func(o model.Column) bool {
			return o.InTopic && !o.Key && o.Stats.First() != ""
		}): // the device may be in that level
		case c.UserKey, c.Key && fixed, e.IsPosition[k], slices.Contains(values, k):
		case c.Stats.Words == 0 && withoutName(s, e, []int{k}, values) != nil: // the number of a module, which some values are not of
		case !c.Key &&
			(c.Type != "STRING" || c.IsUnitColumn() || !c.Stats.Repeats || !vocab.AreMeasured(c.Stats.Distinct) ||
				e.Sequence(slices.Concat(keys, by), k).Returns == 0):
		default:
			if are, sure := traits.AreMeasurands(s, e, k, rest, values); sure {
				by = append(by, k)
			} else if are {
				unsure = append(unsure, k)
			}
		}
	}
	if by == nil && unsure != nil { // devices differ, too: they stand before what they measure
		by = unsure[len(unsure)-1:]
	}
	for n, k := range by {
		if at := traits.SharedWords(s, e, k, traits.Without(keys, k)); at >= 0 && s.Columns[k].Key {
			by[n], gone = at, append(gone, k)
		}
	}
	devices := slices.DeleteFunc(slices.Clone(keys), func(k int) bool {
		return slices.Contains(by, k) || slices.Contains(gone, k)
	})
	if len(by) == 0 || e.GroupCount(by) > model.MaxProperties ||
		e.GroupCount(slices.Concat(devices, by)) == e.GroupCount(devices) {
		return nil, nil
	}
	return by, gone
}

// numberedPairs finds a key that only numbers the pairs of a device and a measurement which two other columns name,
// and makes a key of the device. It returns the place of the measurement, and that of the old key.
func numberedPairs(s *model.Stream, e *model.Readings) (by, gone []int) {
	keys := s.KeyIndexes()
	who := slices.IndexFunc(s.Columns, func(c model.Column) bool {
		return !c.Key && c.Type == "STRING" && len(c.Stats.Distinct) > 1 && traits.NamesDevices(&c)
	})
	for _, k := range keys {
		devices := append(traits.Without(keys, k), who)
		if who < 0 || len(s.Drafts) > 1 || s.Columns[k].UserKey || traits.NamesDevices(&s.Columns[k]) ||
			e.GroupCount(devices) == e.GroupCount(traits.Without(keys, k)) {
			continue
		}
		if at := traits.SharedWords(s, e, k, devices); at >= 0 && vocab.QuantitiesIn(s.Columns[at].Stats.Distinct) > 1 &&
			len(s.Columns[at].Stats.Distinct) <= model.MaxProperties {
			s.Columns[who].Key = true
			ApplyKey(s.Drafts[0], s)
			return []int{at}, []int{k}
		}
	}
	return nil, nil
}

// wordsFor finds a column that has words for the numbers or codes of some others, -1 if there is none.
func wordsFor(s *model.Stream, e *model.Readings, by []int) int {
	if slices.ContainsFunc(by, func(k int) bool { return vocab.QuantitiesIn(e.Texts[k][1:]) > 1 }) {
		return -1
	}
	return traits.WordsLike(s, e, nil, by)
}

// ApplyKey gives the columns of the mappings the keys that were found in their readings, and reports whether that
// changes what they read.
func ApplyKey(t *model.Draft, s *model.Stream) (changed bool) {
	for i := range t.Columns { // a state in the topic stays a column
		c := &t.Columns[i]
		c.KeyRejected = c.InTopic && slices.ContainsFunc(s.Columns, func(x model.Column) bool {
			return x.KeyRejected && x.Name == c.Name
		})
	}
	t.Columns = slices.DeleteFunc(t.Columns, func(c model.Column) bool {
		drop := (strings.HasPrefix(c.From, "index(") || c.InTopic && !c.KeyFixed && c.Key && !c.KeyRejected) &&
			!slices.Contains(s.Keys(), c.Name)
		changed = changed || drop
		return drop
	})
	for i := range t.Columns {
		c := &t.Columns[i]
		c.Key = slices.Contains(s.Keys(), c.Name)
		if c.Key && c.Type == "DOUBLE" {
			c.Type, c.Signed, c.Divide, c.Plus, c.Exponent, changed = "BIGINT", 0, 0, 0, "", true
		}
		if c.Type == "STRING" && c.Settings == nil && !c.Relaxed &&
			slices.ContainsFunc(s.Columns, func(x model.Column) bool { return x.Numeric && x.Name == c.Name }) {
			c.Type, changed = "DOUBLE", true
		}
	}
	slices.SortStableFunc(t.Columns, func(x, y model.Column) int { return cmp.Compare(x.SortOrder(), y.SortOrder()) })
	return changed
}

// cutKey gives a stream two more columns if one of its keys names a device and a measurement. It returns the place of
// the measurement, and that of the old key.
func cutKey(s *model.Stream, e *model.Readings) (by, gone []int) {
	for _, k := range s.KeyIndexes() {
		whole, names := s.Columns[k], e.Texts[k][min(1, len(e.Texts[k])):]
		if len(names) < 3 || whole.UserKey || whole.From == "" || whole.IsPiece() || whole.Names != nil ||
			e.Shared(traits.Without(s.KeyIndexes(), k), k) || len(s.Drafts) > 1 {
			continue
		}
		device, what := vocab.CutNames(names)
		if device == "" {
			continue
		}
		t := s.Drafts[0]
		more := []model.Column{cutColumn(&whole, names, device, t.FreeName("device", "machine")),
			cutColumn(&whole, names, what, t.FreeName("measurement", "quantity"))}
		if more[0].Key = true; len(more[1].Stats.Distinct) <= model.MaxProperties {
			s.Columns, t.Columns = append(s.Columns, more...), append(t.Columns, more...)
			return []int{len(s.Columns) - 1}, []int{k}
		}
	}
	return nil, nil
}

// cutColumn is a column with a piece of the names of another one.
func cutColumn(whole *model.Column, names []string, pattern, name string) model.Column {
	c := model.Column{Column: decode.Column{Name: name, From: fmt.Sprintf("part(%s, '%s')", whole.From, pattern),
		Type: "STRING"}, Stats: &payload.Stats{}, InTopic: whole.InTopic}
	cutter, _ := decode.NewCutter(pattern) // it has one place for the value
	for _, name := range names {
		text, _ := cutter.Cut(name)
		c.Stats.Add(decode.Value{Kind: decode.Text, Text: text}, time.Time{})
	}
	return c
}
