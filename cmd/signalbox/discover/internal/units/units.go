// Package units is the stage that decides scales, unit conversions and sentinel values.
package units

import (
	"slices"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
)

// WithValidity returns a copy of a stream whose columns know which of their values are valid numbers.
func WithValidity(s *model.Stream, e *model.Readings) *model.Stream {
	s = s.Clone()
	findNumbers(s, e, s.KeyIndexes())
	findSentinels(s, e)
	setValidity(s)
	return s
}

// scaling describes how the numbers of a stream are to be converted. The maps are keyed by column name.
type scaling struct {
	converted map[string]model.Column // the replacements that convert several units into one
	dropped   []string                // the unit columns that these make redundant
	divisors  map[string]float64      // the guessed divisors
	model.Report
}

// ChooseScaling decides the unit conversions and divisors that the user has not set.
func ChooseScaling(s *model.Stream, e *model.Readings, settings model.SettingList) scaling {
	s = s.Clone()
	out := scaling{converted: map[string]model.Column{}, divisors: map[string]float64{}}
	for u := range s.Columns {
		unit := &s.Columns[u]
		isField := !unit.InTopic && unit.From != "" && unit.When == nil
		mixedUnits := isField && unit.IsUnitColumn() && len(unit.Stats.Distinct) > 1
		if len(s.Drafts) != 1 || !mixedUnits {
			continue
		}

		at := valueOfUnit(s, unit)
		if at < 0 {
			continue
		}

		c := &s.Columns[at]
		convertible := traits.Unscaled(c) && c.Stats.Sentinel == 0 && !isOverridden(settings, s, c, unit)
		if convertible && convertToOneUnit(c, e, at, u, unit) {
			out.Note(model.MixedUnits, s.Name, "stream `%s`: column `%s` arrives in several units (e.g. %s). "+
				"All values are converted to %s. No action is needed",
				s.Name, c.Name, unit.Stats.Examples(), c.Unit)
			out.converted[c.Name] = *c
			out.dropped = append(out.dropped, unit.Name)
		}
	}

	for i := range s.Columns {
		c := &s.Columns[i]
		if by := likelyDivisor(s, c); by > 1 && c.From != "" && !settings.Says(s.Name, c.Name, "divide") {
			out.divisors[c.Name] = by
		}
	}
	return out
}

// ApplyTo returns the columns of a draft with the scaling applied, and whether any has changed.
func (sc scaling) ApplyTo(list []model.Column) (out []model.Column, changed bool) {
	for _, c := range list {
		if converted, ok := sc.converted[c.Name]; ok {
			c = converted
			changed = true
		}
		if by, ok := sc.divisors[c.Name]; ok {
			traits.SetDivisor(&c, by)
			c.ScaleGuessed = true
			changed = true
		}
		if !slices.Contains(sc.dropped, c.Name) {
			out = append(out, c)
		}
	}
	return out, changed
}
