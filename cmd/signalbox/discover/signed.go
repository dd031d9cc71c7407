package discover

import (
	"slices"
	"time"

	"signalbox/edge/decode"
)

// Gateways pass on a register of Modbus without its sign: a freezer at -19.5 °C says 65341.

// How many numbers a register holds, and how many of them are near 0 on each side.
const (
	inRegister = 1 << 16
	nearZero   = 3000
)

// findSign gives whole numbers their sign that are just below 65536: temperatures, and what is no counter and flows both ways or has others just above 0.
func (c *col) findSign() {
	if c.Type != "DOUBLE" || !c.v.whole || c.v.lo < 0 || c.v.hi >= inRegister || c.key || counts.MatchString(lastPart(c.Name)) || noMean.MatchString(c.Name) || noLimit.MatchString(c.Name) || neverSigned.MatchString(c.Name) {
		return
	}
	v, above := &values{}, false
	var below []float64
	for _, text := range c.v.distinct {
		f, ok := decode.Number(text)
		switch {
		case !ok, f == inRegister/2-1:
		case f >= inRegister: // a sentinel that no 16-bit register holds
			return
		case f < nearZero:
			above = true
		case f == inRegister/2, f == inRegister-1: // alone they say: no value
			text = short(f - inRegister)
		case f > inRegister-nearZero:
			below, text = append(below, f), short(f-inRegister)
		default:
			return
		}
		v.add(decode.Value{Kind: decode.Word, Text: text}, time.Time{})
	}
	counter := len(below) > 2 && slices.IsSorted(below)
	if len(below) > 0 && (degrees.MatchString(c.Name) || !counter && (above || bothWays.MatchString(c.Name))) {
		v.settle()
		v.n, v.nulls, v.again, v.times = c.v.n, c.v.nulls, c.v.again, c.v.times
		c.v, c.Signed = v, 16
	}
}

var (
	neverSigned = lazy(`energy|wh$|volume|odo|mileage|hours|lux|light|heap|rpm`)
	bothWays    = lazy(`(batt?(ery)?|grid)_(power|current)$`)
)

// signs names the columns that got one.
func (s *stream) signs(_ *evidence) []Finding {
	list := slices.DeleteFunc(slices.Clone(s.columns), func(c col) bool { return c.Signed == 0 || c.says("signed") })
	if len(list) == 0 {
		return nil
	}
	return oneFinding("%s: numbers just below 65536 were taken for those below 0, as registers have them: %s. If they are that large: %s", s.name, columnList(list), s.answer(list[0].Name, "signed", "0"))
}

var (
	south, west  = lazy(`(?i)^s(outh)?$`), lazy(`(?i)^w(est)?$`)
	ofHemisphere = lazy(`(^|_)(n_?s|e_?w)(_|$)|hemi|(lat|lo?ng?)(itude)?_?(dir|ref|ind)`)
	ofSign       = lazy(`(^|_)(sign|neg|negative|minus)$`)
)

// signsApart names signs that their numbers do not get. Only a person can turn a column: the next device may write its minus itself.
func (s *stream) signsApart(_ *evidence) (out []Finding) {
	turned := slices.ContainsFunc(s.columns, func(c col) bool { return c.Divide < 0 })
	for _, c := range s.columns {
		isSign := ofSign.MatchString(c.Name) && len(c.v.distinct) <= 2 && (c.Type == "BOOLEAN" || len(c.v.first()) == 1 || c.v.first() == "-1")
		switch {
		case s.isSouthOrWest(&c):
			out = append(out, findingf("%s.%s is south or west, and has no minus. If that is so for all devices: %s", s.name, c.Name, s.answer(c.Name, "divide", "-1")))
		case isSign && !turned && s.main() != nil:
			out = append(out, findingf("%s: %s (%s) may be the sign of a number, which does not get it. If that is always below 0: --set %[1]s.COLUMN.divide=-1. Else turn it in SQL", s.name, c.Name, c.v.examples()))
		}
	}
	return out
}

// isSouthOrWest reports a coordinate above 0 with such a letter behind it, or in a member of its own.
func (s *stream) isSouthOrWest(c *col) bool {
	_, latitude, ok := c.coordinate()
	side := west
	if latitude {
		side = south
	}
	return ok && c.v.hi > 0 && (side.MatchString(c.Unit) || c.v.lo >= 0 && slices.ContainsFunc(s.columns, func(o col) bool {
		return ofHemisphere.MatchString(o.Name) && slices.ContainsFunc(o.v.distinct, side.MatchString)
	}))
}
