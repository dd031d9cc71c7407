package traits

import (
	"cmp"
	"math"
	"slices"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/vocab"
)

// Unscaled reports numbers of which neither the message nor the user has said the unit.
func Unscaled(c *model.Column) bool {
	return (c.Type == "DOUBLE" || c.Type == "BIGINT") && !c.Key && !c.Scaled && c.DisplayUnit == "" &&
		c.Stats.Min <= c.Stats.Max && !vocab.OwnScale.MatchString(vocab.OwnWords(c.Name))
}

// QuantityName is the name that says what a column measures: that of its topic, if it has none itself.
func QuantityName(s *model.Stream, c *model.Column) string {
	has := func(name string) bool {
		return slices.ContainsFunc(s.Columns, func(o model.Column) bool { return o.Name == name && o.Type != "STRING" })
	}
	switch {
	case vocab.GenericValue.MatchString(c.Name):
		return s.Name
	case c.Name == "t" && c.Stats.Magnitude() < 1e4 && (has("h") || has("rh")):
		return "temperature"
	case c.Name == "h" && c.Stats.Min > 0 && c.Stats.Max <= 1e4 && has("t"):
		return "humidity"
	}
	return c.Name
}

// LooksScaled reports numbers that are too large for what they measure. Those with fractions must be impossible.
func LooksScaled(s *model.Stream, c *model.Column) bool {
	if !Unscaled(c) {
		return false
	}
	switch name, size := QuantityName(s, c), c.Stats.Magnitude(); {
	case !c.Stats.AreIntegral():
		return slices.ContainsFunc(vocab.PlausibleRanges, func(m vocab.PlausibleRange) bool {
			return m.Sure && c.Stats.Min > m.Most && m.Name.MatchString(name)
		})
	case vocab.TimesTen.MatchString(name):
		return true
	case vocab.Temperature.MatchString(name):
		return (c.Stats.Max >= suspiciousDegrees || c.Stats.Min <= -100 || c.Stats.Padded()) && size < 1e6 &&
			!vocab.HotWord.MatchString(s.Name) && !vocab.HotWord.MatchString(name)
	case vocab.Frequency.MatchString(name): // of the mains; a radio has another one
		mains := size / math.Pow(10, math.Floor(math.Log10(size)))
		return size > 100 && size < 1e5 && mains > 4.5 && mains < 6.5
	case InMillivolts(s, c):
		return false
	default:
		return size < 1e12 && slices.ContainsFunc(vocab.PlausibleRanges, func(m vocab.PlausibleRange) bool {
			return size > m.Most && m.Name.MatchString(name)
		})
	}
}

// InMillivolts reports what one cell has, where the name or the one voltage beside a battery says that.
func InMillivolts(s *model.Stream, c *model.Column) bool {
	beside := c.Name == "voltage" && slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		return o.Name == "battery"
	})
	return c.Stats.Min >= 1500 && c.Stats.Max <= 4400 &&
		(beside || vocab.CellTerm.MatchString(c.Name) &&
			!slices.Contains([]string{"current", "power", "energy"}, vocab.MeasureIn(c.Name)))
}

// SetDivisor says in which parts a column counts; 0 if that is not known.
func SetDivisor(c *model.Column, by float64) {
	if c.Scaled = by != 0; c.Scaled && by != 1 {
		v := *c.Stats
		v.Min, v.Max, v.Sentinel, c.Stats, c.Divide, c.Type = v.Min/by, v.Max/by, v.Sentinel/by, &v, by, "DOUBLE"
		if by < 0 {
			v.Min, v.Max = v.Max, v.Min
		}
	}
}

// SetOffset says what is added to the numbers of a column.
func SetOffset(c *model.Column, plus float64) {
	if plus != 0 {
		v, round := *c.Stats, func(f float64) float64 { return math.Round(f*1e6) / 1e6 }
		if by := cmp.Or(c.Divide, 1); v.Sentinel != 0 { // to the last digit as the agent has it
			v.Sentinel = (round(v.Sentinel*by) + float64(plus*by)) / by
		}
		v.Min, v.Max, c.Stats, c.Plus = round(v.Min+plus), round(v.Max+plus), &v, plus
	}
}

// suspiciousDegrees is a temperature from which an integer may count tenths.
const suspiciousDegrees = 130
