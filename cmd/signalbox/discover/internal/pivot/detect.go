package pivot

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// mayNameMeasurands reports whether c is a string column whose values are recurring names of measurements.
func mayNameMeasurands(c *model.Column) bool {
	recurringStrings := c.Type == "STRING" && !c.IsUnitColumn() && c.Stats.Repeats
	return recurringStrings && vocab.AreMeasured(c.Stats.Distinct)
}

// measurandColumns finds the columns that name what is measured (by), and the keys that they make redundant. keyFixed
// means that the user has set the key.
func measurandColumns(s *model.Stream, e *model.Readings, keyFixed bool) (by, redundant []int) {
	values := traits.ValueIndexes(s)
	keys := s.KeyIndexes()
	if len(values) == 0 {
		return nil, nil
	}

	if !keyFixed { // both of these searches also change the key
		by, redundant = splitKey(s, e)
		if by != nil {
			return by, redundant
		}
		by, redundant = numberedPairs(s, e)
		if by != nil {
			return by, redundant
		}
	}

	var uncertain []int
	for k := range s.Columns {
		c, rest := &s.Columns[k], traits.Without(keys, k)
		switch {
		case c.KeyFixed && slices.ContainsFunc(s.Columns, func(o model.Column) bool {
			return o.InTopic && !o.Key && o.Stats.First() != ""
		}): // the device may be in that level
		case c.UserKey, c.Key && keyFixed:
		case e.IsPosition[k], slices.Contains(values, k):
		case c.Stats.Words == 0 && filledWithoutName(s, e, []int{k}, values) != nil: // it is an optional module number
		case !c.Key && (!mayNameMeasurands(c) || e.Sequence(slices.Concat(keys, by), k).Returns == 0):
		default:
			if likely, certain := traits.AreMeasurands(s, e, k, rest, values); certain {
				by = append(by, k)
			} else if likely {
				uncertain = append(uncertain, k)
			}
		}
	}

	if by == nil && uncertain != nil { // take the last, since device names come before measurement names
		by = uncertain[len(uncertain)-1:]
	}

	for n, k := range by {
		if at := traits.SharedWords(s, e, k, traits.Without(keys, k)); at >= 0 && s.Columns[k].Key {
			by[n] = at
			redundant = append(redundant, k)
		}
	}

	devices := slices.DeleteFunc(slices.Clone(keys), func(k int) bool {
		return slices.Contains(by, k) || slices.Contains(redundant, k)
	})
	if len(by) == 0 || e.GroupCount(by) > model.MaxProperties ||
		e.GroupCount(slices.Concat(devices, by)) == e.GroupCount(devices) {
		return nil, nil
	}
	return by, redundant
}

// numberedPairs finds a key that only numbers the (device, measurement) pairs of two other columns, and makes the
// device column a key. It returns the indexes of the measurement column and of the old key.
func numberedPairs(s *model.Stream, e *model.Readings) (by, redundant []int) {
	keys := s.KeyIndexes()
	deviceColumn := slices.IndexFunc(s.Columns, func(c model.Column) bool {
		varyingString := !c.Key && c.Type == "STRING" && len(c.Stats.Distinct) > 1
		return varyingString && traits.NamesDevices(&c)
	})
	if deviceColumn < 0 || len(s.Drafts) > 1 {
		return nil, nil
	}

	for _, k := range keys {
		devices := append(traits.Without(keys, k), deviceColumn)
		if s.Columns[k].UserKey || traits.NamesDevices(&s.Columns[k]) ||
			e.GroupCount(devices) == e.GroupCount(traits.Without(keys, k)) {
			continue
		}

		if at := traits.SharedWords(s, e, k, devices); at >= 0 && vocab.QuantitiesIn(s.Columns[at].Stats.Distinct) > 1 &&
			len(s.Columns[at].Stats.Distinct) <= model.MaxProperties {
			s.Columns[deviceColumn].Key = true
			ApplyKey(s.Drafts[0], s)
			return []int{at}, []int{k}
		}
	}
	return nil, nil
}

// labelColumn returns the column with labels for the numbers or codes in the columns by, or -1.
func labelColumn(s *model.Stream, e *model.Readings, by []int) int {
	if slices.ContainsFunc(by, func(k int) bool { return vocab.QuantitiesIn(e.Texts[k][1:]) > 1 }) {
		return -1
	}
	return traits.WordsLike(s, e, nil, by)
}

// ApplyKey copies the key of a stream to one of its drafts, and reports whether that changes what the mapping decodes.
func ApplyKey(t *model.Draft, s *model.Stream) (changed bool) {
	for i := range t.Columns { // a state in the topic stays a column
		c := &t.Columns[i]
		c.KeyRejected = c.InTopic && slices.ContainsFunc(s.Columns, func(x model.Column) bool {
			return x.KeyRejected && x.Name == c.Name
		})
	}

	t.Columns = slices.DeleteFunc(t.Columns, func(c model.Column) bool {
		guessedKey := c.Key && !c.KeyFixed && !c.KeyRejected
		onlyForKey := strings.HasPrefix(c.From, "index(") || (c.InTopic && guessedKey)
		drop := onlyForKey && !slices.Contains(s.Keys(), c.Name)
		changed = changed || drop
		return drop
	})

	for i := range t.Columns {
		c := &t.Columns[i]
		c.Key = slices.Contains(s.Keys(), c.Name)
		if c.Key && c.Type == "DOUBLE" {
			c.Type = "BIGINT"
			c.Signed = 0
			c.Divide = 0
			c.Plus = 0
			c.Exponent = ""
			changed = true
		}

		guessedString := c.Type == "STRING" && c.Settings == nil && !c.Relaxed
		if guessedString &&
			slices.ContainsFunc(s.Columns, func(x model.Column) bool { return x.Numeric && x.Name == c.Name }) {
			c.Type = "DOUBLE"
			changed = true
		}
	}

	slices.SortStableFunc(t.Columns, func(x, y model.Column) int { return cmp.Compare(x.SortOrder(), y.SortOrder()) })
	return changed
}

// minNamesToSplit is how many key values it takes to recognize a pattern in them.
const minNamesToSplit = 3

// splitKey splits a key that names both a device and a measurement into two new columns. It returns the indexes of the
// measurement column and of the old key.
func splitKey(s *model.Stream, e *model.Readings) (by, redundant []int) {
	if len(s.Drafts) > 1 {
		return nil, nil
	}

	for _, k := range s.KeyIndexes() {
		whole := s.Columns[k]
		names := e.Texts[k][min(1, len(e.Texts[k])):]
		verbatim := whole.From != "" && !whole.IsPiece() && whole.Names == nil
		splittable := verbatim && !whole.UserKey && len(names) >= minNamesToSplit
		if !splittable || e.Shared(traits.Without(s.KeyIndexes(), k), k) {
			continue
		}

		device, measurement := vocab.CutNames(names)
		if device == "" {
			continue
		}

		t := s.Drafts[0]
		added := []model.Column{cutColumn(&whole, names, device, t.FreeName("device", "machine")),
			cutColumn(&whole, names, measurement, t.FreeName("measurement", "quantity"))}
		added[0].Key = true
		if len(added[1].Stats.Distinct) <= model.MaxProperties {
			s.Columns = append(s.Columns, added...)
			t.Columns = append(t.Columns, added...)
			return []int{len(s.Columns) - 1}, []int{k}
		}
	}
	return nil, nil
}

// cutColumn returns a column that extracts a pattern from the values of another.
func cutColumn(whole *model.Column, names []string, pattern, name string) model.Column {
	c := model.Column{Name: name, From: fmt.Sprintf("part(%s, '%s')", whole.From, pattern),
		Type: "STRING", Stats: &payload.Stats{}, InTopic: whole.InTopic}
	cutter, _ := decode.NewCutter(pattern) // the pattern is valid, since it has exactly one placeholder
	for _, name := range names {
		text, _ := cutter.Cut(name)
		c.Stats.Add(decode.Value{Kind: decode.Text, Text: text}, time.Time{})
	}
	return c
}
