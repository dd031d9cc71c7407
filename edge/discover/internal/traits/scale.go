package traits

import (
	"cmp"
	"math"
	"slices"
	"strings"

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

// Applies reports a column that is the exponent of another one.
func Applies(s *model.Stream, exponent *model.Column) bool {
	return slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return c.Exponent != "" && c.Exponent == exponent.From
	})
}

// ByTens is 1, 2 or 3 for numbers of which one is about ten, a hundred or a thousand times the other, else 0.
func ByTens(x, y float64) float64 {
	tens := math.Abs(math.Log10(math.Abs(y / x)))
	if whole := math.Round(tens); whole <= 3 && math.Abs(tens-whole) < 0.03 {
		return whole
	}
	return 0
}

// TensAbove reports a number that is roughly ten, a hundred or a thousand times that of another device.
func TensAbove(large, small float64) bool {
	tens := math.Log10(large / small)
	return tens > 0.5 && tens < 3.5 && math.Abs(tens-math.Round(tens)) < 0.15*math.Round(tens)
}

// MeasuresWhole reports an integer that is no count, no time, and not known to be in its unit.
func MeasuresWhole(s *model.Stream, c *model.Column) bool {
	name, last := QuantityName(s, c), vocab.LastPart(strings.TrimRight(c.Name, "0123456789_"))
	percent := c.Stats.Magnitude() <= 100 && slices.ContainsFunc(vocab.Percents, func(m vocab.PlausibleRange) bool {
		return m.Name.MatchString(name)
	})
	lasts := last == "time" && last != c.Name && c.Stats.Magnitude() < 1e4 && len(c.Stats.Distinct) > 1 // how long something takes
	only := vocab.StateName.MatchString(c.Name) && c.Stats.Magnitude() >= 10 &&
		(c.From == "$" && c.Name == "state" || len(s.Measurements()) == 1 && len(c.Stats.Distinct) > 2) // any value may be called so
	only = only || c.From == "$" && len(s.Drafts) == 1 && s.Drafts[0].Levels[len(s.Drafts[0].Levels)-1].Variable &&
		vocab.Direction.MatchString(last) // of the topics
	only = only || vocab.StateName.MatchString(c.Name) && c.Stats.Max > math.MaxUint16 // several values in its bits
	isCount := vocab.CountOrCode.MatchString(last) && !lasts && !vocab.HasMeasurement(name) && !only
	technical := vocab.ProgramTerm.MatchString(name) || model.FirstWord(name) == "num" || c.IsCarrier()
	explained := c.Key || c.Scaled || c.Split
	ofCounter := IsStop(s, c) || IsPassage(s, c)
	known := isCount || technical || percent || HasUnit(s, c) || explained || ofCounter || c.DisplayUnit != ""
	number := c.Type == "DOUBLE" || c.Type == "BIGINT" && c.From == "" && !vocab.CountWord.MatchString(c.Name) // 241i of line protocol
	integral := number && (c.Stats.Integers || PassesRegisters(s, c)) && c.Stats.Min <= c.Stats.Max &&
		c.Stats.Magnitude() > 1
	notTimeName := lasts || len(c.Name) < 3 && c.Stats.Magnitude() < 1e6 || !vocab.TimeNames.MatchString(c.Name)
	return integral && !c.InTopic && !known && notTimeName && !vocab.ScaleName.MatchString(c.Name) && !c.Stats.AreTimes()
}

// PassesRegisters reports a number that moves as 215.0, 216.0 and 218.0 do, while no other of its stream has a
// fraction either.
func PassesRegisters(s *model.Stream, c *model.Column) bool {
	return c.Stats.ZeroFraction && len(c.Stats.Distinct) > 2 &&
		!slices.ContainsFunc(s.Measurements(), func(o *model.Column) bool {
			return o.Stats.Min <= o.Stats.Max && !o.Stats.AreIntegral()
		})
}

// HasUnit reports a column beside which the message says a unit.
func HasUnit(s *model.Stream, c *model.Column) bool {
	return slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		return o.Stats.AreUnits() && vocab.UnitName.MatchString(o.Name) &&
			(strings.HasPrefix(o.Name, c.Name+"_") || vocab.GenericValue.MatchString(c.Name))
	})
}
