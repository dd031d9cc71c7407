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
	holder, name := splitPath(unit)
	of := strings.TrimSuffix(strings.TrimSuffix(vocab.Snake(name), vocab.LastPart(vocab.Snake(name))), "_") // power of power_unit
	at := -1
	quantity := traits.DimensionOf(unit.Stats.First())
	for i := range s.Columns {
		c := &s.Columns[i]
		own, member := splitPath(c)
		numeric := c.Type == "DOUBLE" || c.Type == "BIGINT"
		if c.Key || !numeric || !strings.HasPrefix(own, holder) {
			continue
		}

		member = vocab.Snake(member)
		measures := vocab.QuantityOf(member)
		implied := of == "" && (vocab.GenericValue.MatchString(member) || measures == quantity)
		described := strings.TrimSuffix(member, "_value") == of || implied
		sibling := c.Type == "DOUBLE" && own == holder
		mayShareUnit := of == "" && (measures == "" || measures == quantity)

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
	return slices.ContainsFunc(l, func(said model.Setting) bool {
		own := said.Column == value.Name || (said.Column != model.TimeColumn && !s.Drafts[0].HasColumn(said.Column))
		setsValue := own && slices.Contains([]string{"unit", "from", "type"}, said.Key)
		return said.Stream == s.Name && (said.Column == unit.Name || setsValue)
	})
}

// convert converts a column in mixed units, such as W and kW, to the one with the shortest name, whatever the order
// of arrival. It reports false if a value has no unit or an incompatible one.
func convert(c *model.Column, e *model.Readings, at, u int, unit *model.Column) bool {
	own := slices.MinFunc(unit.Stats.Distinct, func(x, y string) int { return cmp.Or(len(x)-len(y), cmp.Compare(x, y)) })
	others := map[string]float64{}
	var numbers []float64
	for row, code := range e.Codes[at] {
		if code == 0 {
			continue
		}

		many := 1.0
		if said := e.Text(u, row); said != own {
			many = vocab.Multiple(said, own)
			if many == 0 {
				return false
			}
			others[said] = many
		}
		numbers = append(numbers, catalog.Rounded(e.Numbers[at][row]*many))
	}

	c.Unit, c.Units, c.UnitFrom, c.DisplayUnit, c.Stats, c.Scaled = own, others, unit.From, own, ValuesOf(numbers), true
	return true
}
