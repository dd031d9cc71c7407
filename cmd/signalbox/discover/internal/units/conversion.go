package units

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// valueOfUnit returns the index of the numeric column that a unit column describes, or -1 if that is ambiguous.
func valueOfUnit(s *model.Stream, unit *model.Column) int {
	parent, name := splitPath(unit)
	// For a column called power_unit, valueName is power.
	valueName := strings.TrimSuffix(strings.TrimSuffix(vocab.Snake(name), vocab.LastPart(vocab.Snake(name))), "_")
	at := -1
	quantity := traits.DimensionOf(unit.Stats.First())
	for i := range s.Columns {
		c := &s.Columns[i]
		columnParent, field := splitPath(c)
		numeric := c.Type == "DOUBLE" || c.Type == "BIGINT"
		if c.Key || !numeric || !strings.HasPrefix(columnParent, parent) {
			continue
		}

		field = vocab.Snake(field)
		columnQuantity := vocab.QuantityOf(field)
		implied := valueName == "" && (vocab.GenericValue.MatchString(field) || columnQuantity == quantity)
		described := strings.TrimSuffix(field, "_value") == valueName || implied
		sibling := c.Type == "DOUBLE" && columnParent == parent
		mayShareUnit := valueName == "" && (columnQuantity == "" || columnQuantity == quantity)

		switch {
		case at < 0 && sibling && described:
			at = i
		case mayShareUnit && !c.IsTime():
			return -1
		}
	}
	return at
}

// isOverridden reports whether the user has set how a value or its unit is read. The setting may refer to the
// column by a new name.
func isOverridden(l model.SettingList, s *model.Stream, value, unit *model.Column) bool {
	return slices.ContainsFunc(l, func(setting model.Setting) bool {
		own := setting.Column == value.Name ||
			(setting.Column != model.TimeColumn && !s.Drafts[0].HasColumn(setting.Column))
		setsValue := own && slices.Contains([]string{"unit", "from", "type"}, setting.Key)
		return setting.Stream == s.Name && (setting.Column == unit.Name || setsValue)
	})
}

// convertToOneUnit converts a column in mixed units, such as W and kW, to the one with the shortest name, whatever the
// order of arrival. It reports false if a value has no unit or an incompatible one.
func convertToOneUnit(c *model.Column, e *model.Readings, valueIndex, unitIndex int, unit *model.Column) bool {
	shortestFirst := func(x, y string) int { return cmp.Or(len(x)-len(y), cmp.Compare(x, y)) }
	target := slices.MinFunc(unit.Stats.Distinct, shortestFirst)
	factors := map[string]float64{}
	var numbers []float64
	for row, code := range e.Codes[valueIndex] {
		if code == 0 {
			continue
		}

		factor := 1.0
		if sentUnit := e.Text(unitIndex, row); sentUnit != target {
			factor = vocab.Multiple(sentUnit, target)
			if factor == 0 {
				return false
			}
			factors[sentUnit] = factor
		}
		numbers = append(numbers, catalog.Rounded(e.Numbers[valueIndex][row]*factor))
	}

	c.Unit = target
	c.Units = factors
	c.UnitFrom = unit.From
	c.DisplayUnit = target
	c.Stats = ValuesOf(numbers)
	c.Scaled = true
	return true
}
