package discover

import "slices"

// withValidity returns a copy of a stream whose columns know which of their values are valid numbers.
func withValidity(s *stream, e *evidence) *stream {
	s = s.clone()
	s.findNumbers(e, s.keyPlaces())
	s.findStrays(e)
	s.guard()
	return s
}

// scaling is how the numbers of a stream are to be converted. The maps are by column name.
type scaling struct {
	converted map[string]col     // replacements that convert several units into one
	dropped   []string           // unit columns that these make redundant
	divisors  map[string]float64 // guessed
	report
}

// chooseScaling decides the unit conversions and divisors that the user has not set.
func chooseScaling(s *stream, e *evidence, settings settingList) scaling {
	s = s.clone()
	out := scaling{converted: map[string]col{}, divisors: map[string]float64{}}
	for u := range s.columns {
		unit := &s.columns[u]
		isField := !unit.topic && unit.From != "" && unit.When == nil
		if len(s.tables) != 1 || !isField || !unit.isUnit() || len(unit.v.distinct) < 2 {
			continue
		}
		at := s.valueOfUnit(unit)
		if at < 0 {
			continue
		}
		c := &s.columns[at]
		convertible := c.unscaled() && c.v.wrong == 0 && !settings.readsOtherwise(s, c, unit)
		if convertible && c.convert(e, at, u, unit) {
			out.note(MixedUnits, s.name, "%s.%s comes in %s. All its numbers are converted to %s", s.name, c.Name, unit.v.examples(), c.Unit)
			out.converted[c.Name], out.dropped = *c, append(out.dropped, unit.Name)
		}
	}
	for i := range s.columns {
		c := &s.columns[i]
		if by := s.likely(c); by > 1 && c.From != "" && !settings.says(s.name, c.Name, "divide") {
			out.divisors[c.Name] = by
		}
	}
	return out
}

// applyTo returns the columns of a draft with the scaling applied, and whether any has changed.
func (sc scaling) applyTo(list []col) (out []col, changed bool) {
	for _, c := range list {
		if converted, ok := sc.converted[c.Name]; ok {
			c, changed = converted, true
		}
		if by, ok := sc.divisors[c.Name]; ok {
			c.divide(by)
			c.guessed, changed = true, true
		}
		if !slices.Contains(sc.dropped, c.Name) {
			out = append(out, c)
		}
	}
	return out, changed
}
