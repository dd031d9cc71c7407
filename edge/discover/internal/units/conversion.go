package units

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/catalog"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// Values in W and in kW are of one measurement, and nothing about them is a guess.

// valueOfUnit is the place of the number whose unit a field says, -1 if that is not clear.
func valueOfUnit(s *model.Stream, unit *model.Column) int {
	holder, name := splitPath(unit)
	of := strings.TrimSuffix(strings.TrimSuffix(vocab.Snake(name), vocab.LastPart(vocab.Snake(name))), "_") // power of power_unit
	at, quantity := -1, traits.DimensionOf(unit.Stats.First())
	for i := range s.Columns {
		c := &s.Columns[i]
		own, member := splitPath(c)
		switch member = vocab.Snake(member); {
		case c.Key || c.Type != "DOUBLE" && c.Type != "BIGINT" || !strings.HasPrefix(own, holder):
		case at < 0 && c.Type == "DOUBLE" && own == holder &&
			(strings.TrimSuffix(member, "_value") == of ||
				of == "" && (vocab.GenericValue.MatchString(member) || vocab.QuantityOf(member) == quantity)):
			at = i
		// it may have that unit, too
		case of == "" && !c.IsTime() && (vocab.QuantityOf(member) == "" || vocab.QuantityOf(member) == quantity):
			return -1
		}
	}
	return at
}

// readsOtherwise reports that the user has said how a number or its unit is read. Such a column may have a new name
// by then.
func readsOtherwise(l model.SettingList, s *model.Stream, value, unit *model.Column) bool {
	return slices.ContainsFunc(l, func(said model.Setting) bool {
		own := said.Column == value.Name || said.Column != model.TimeColumn && !s.Drafts[0].HasColumn(said.Column)
		return said.Stream == s.Name &&
			(said.Column == unit.Name || own && slices.Contains([]string{"unit", "from", "type"}, said.Key))
	})
}

// convert gives a column the shortest of its units, whichever came first. It reports false if a number has none, or
// one that is no multiple of it.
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
			if many = vocab.Multiple(said, own); many == 0 {
				return false
			}
			others[said] = many
		}
		numbers = append(numbers, catalog.Rounded(e.Numbers[at][row]*many))
	}
	c.Unit, c.Units, c.UnitFrom, c.DisplayUnit, c.Stats, c.Scaled = own, others, unit.From, own, ValuesOf(numbers), true
	return true
}
