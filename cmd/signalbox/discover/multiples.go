package discover

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// Values in W and in kW are of one measurement, and nothing about them is a guess.

// prefixed are units with their prefix.
var prefixed = lazy(`^([mkMG]?)(W|Wh|VAh?|varh?|V|A|Hz|Pa|bar|g|J)$`)

// multiple is how many of one unit another one is; 0 = they are the same, or differ in more than a prefix.
func multiple(unit, of string) float64 {
	x, y := prefixed.FindStringSubmatch(unit), prefixed.FindStringSubmatch(of)
	if x == nil || y == nil || x[2] != y[2] || unit == of {
		return 0
	}
	tens := map[string]int{"m": -3, "k": 3, "M": 6, "G": 9}
	return math.Pow10(tens[x[1]] - tens[y[1]])
}

// inUnit reads one of the texts with some decimal mark, in the unit of them all.
func (s *values) inUnit(text, decimal string) (float64, bool) {
	_, unit, _, _ := measured(text)
	many, other := s.multiples[unit]
	if !other {
		unit, many = s.unit, 1
	}
	f, ok := decode.LocalNumber(strings.TrimSpace(strings.TrimSuffix(text, unit)), decimal)
	return f * many, ok
}

// mayHaveThousands reports a text such as 1.020 W in the smallest unit. 1.020 kW beside 993 W has none.
func (s *values) mayHaveThousands(text string) bool {
	_, unit, _, _ := measured(text)
	return thousands.MatchString(text) && cmp.Or(s.multiples[unit], 1) <= min(1, slices.Min(slices.Collect(maps.Values(s.multiples))))
}

// unitsYAML writes the units of a column.
func unitsYAML(units map[string]float64) string {
	return "{" + joined(slices.Sorted(maps.Keys(units)), func(unit string) string { return quoteIf(unit) + ": " + short(units[unit]) }) + "}"
}

// valueOfUnit is the place of the number whose unit a member says, -1 = that is not clear.
func (s *stream) valueOfUnit(unit *col) int {
	holder, name := unit.member()
	of := strings.TrimSuffix(strings.TrimSuffix(snake(name), lastPart(snake(name))), "_") // power of power_unit
	at, quantity := -1, dimensionOf(unit.v.first())
	for i := range s.columns {
		c := &s.columns[i]
		own, member := c.member()
		switch member = snake(member); {
		case c.key || c.Type != "DOUBLE" && c.Type != "BIGINT" || !strings.HasPrefix(own, holder):
		case at < 0 && c.Type == "DOUBLE" && own == holder && (strings.TrimSuffix(member, "_value") == of || of == "" && (oneValue.MatchString(member) || quantityOf(member) == quantity)):
			at = i
		case of == "" && !c.isTime() && (quantityOf(member) == "" || quantityOf(member) == quantity): // it may have that unit, too
			return -1
		}
	}
	return at
}

// readsOtherwise reports that a person has said how a number or its unit is read. Such a column may have a new name by then.
func (l settingList) readsOtherwise(s *stream, value, unit *col) bool {
	return slices.ContainsFunc(l, func(said Setting) bool {
		own := said.column == value.Name || said.column != timeColumn && !s.tables[0].hasColumn(said.column)
		return said.stream == s.name && (said.column == unit.Name || own && slices.Contains([]string{"unit", "from", "type"}, said.key))
	})
}

// unconverted is a number for no value as it was sent, in whichever unit of its column. Another number stays.
func (c *col) unconverted(f float64) float64 {
	for _, many := range slices.Sorted(maps.Values(c.Units)) {
		if sent := rounded(f / many); (sent < 0 || sent > 30000) && slices.Contains(noValues, sent) {
			return sent
		}
	}
	return f
}

// convert gives a column the shortest of its units, whichever came first. It reports false if a number has none, or one that is no multiple of it.
func (c *col) convert(e *evidence, at, u int, unit *col) bool {
	own := slices.MinFunc(unit.v.distinct, func(x, y string) int { return cmp.Or(len(x)-len(y), cmp.Compare(x, y)) })
	others := map[string]float64{}
	var numbers []float64
	for row, code := range e.codes[at] {
		if code == 0 {
			continue
		}
		many := 1.0
		if said := e.text(u, row); said != own {
			if many = multiple(said, own); many == 0 {
				return false
			}
			others[said] = many
		}
		numbers = append(numbers, rounded(e.numbers[at][row]*many))
	}
	c.Unit, c.Units, c.UnitFrom, c.unit, c.v, c.scaled = own, others, unit.From, own, valuesOf(numbers), true
	return true
}

// inSeveralUnits names the members that are left with several units of one quantity, as °C and °F.
func (s *stream) inSeveralUnits(_ *evidence) (out []Finding) {
	for _, c := range s.columns {
		other := func(unit string) bool { return !sameQuantity(unit, c.v.first()) }
		differs := func(unit string) bool { return strings.TrimPrefix(unit, "°") != strings.TrimPrefix(c.v.first(), "°") }
		if c.isUnit() && slices.ContainsFunc(c.v.distinct, differs) && !slices.ContainsFunc(c.v.distinct, other) {
			out = append(out, findingf("%s.%s is %s, and the numbers are not converted. A limit fits only one of them. Set the devices to one unit, or convert in SQL", s.name, c.Name, c.v.examples()))
		}
	}
	return out
}

func sameQuantity(unit, other string) bool {
	return dimensionOf(unit) == dimensionOf(other) || ofDegrees.MatchString(unit) && ofDegrees.MatchString(other)
}
