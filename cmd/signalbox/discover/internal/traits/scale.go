package traits

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// These constants give the plausible ranges of raw values.
const (
	maxClimateValue  = 1e4 // a temperature or humidity in hundredths
	maxDurationValue = 1e4
	maxScaledValue   = 1e12
	suspiciousCold   = -100 // a temperature this low may be in tenths

	minCellMillivolts, maxCellMillivolts = 1500, 4400
	minScaledHertz, maxScaledHertz       = 100, 1e5
	minMainsDigits, maxMainsDigits       = 4.5, 6.5 // the leading digits of 50 or 60 Hz
)

// Unscaled reports whether c holds numbers whose unit is given by neither the message nor the user.
func Unscaled(c *model.Column) bool {
	number := (c.Type == "DOUBLE" || c.Type == "BIGINT") && hasNumbers(c)
	explained := c.Key || c.Scaled || c.DisplayUnit != ""
	return number && !explained && !vocab.OwnScale.MatchString(vocab.OwnWords(c.Name))
}

// QuantityName returns the name that says what a column measures. For a generic value it is the stream's name.
func QuantityName(s *model.Stream, c *model.Column) string {
	has := func(name string) bool {
		return slices.ContainsFunc(s.Columns, func(o model.Column) bool { return o.Name == name && o.Type != "STRING" })
	}
	switch {
	case vocab.GenericValue.MatchString(c.Name):
		return s.Name
	case c.Name == "t" && (has("h") || has("rh")):
		if c.Stats.Magnitude() < maxClimateValue {
			return "temperature"
		}
	case c.Name == "h" && has("t"):
		if c.Stats.Min > 0 && c.Stats.Max <= maxClimateValue {
			return "humidity"
		}
	}
	return c.Name
}

// LooksScaled reports whether the numbers in c are too large for what they measure. Numbers with fractions count only
// if they are impossible.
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
		suspicious := c.Stats.Max >= suspiciousDegrees || c.Stats.Min <= suspiciousCold || c.Stats.Padded()
		hot := vocab.HotWord.MatchString(s.Name) || vocab.HotWord.MatchString(name)
		return suspicious && size < maxReading && !hot
	case vocab.Frequency.MatchString(name): // mains only, not a radio frequency
		digits := size / math.Pow(10, math.Floor(math.Log10(size)))
		mains := digits > minMainsDigits && digits < maxMainsDigits
		return mains && size > minScaledHertz && size < maxScaledHertz
	case InMillivolts(s, c):
		return false
	default:
		return size < maxScaledValue && slices.ContainsFunc(vocab.PlausibleRanges, func(m vocab.PlausibleRange) bool {
			return size > m.Most && m.Name.MatchString(name)
		})
	}
}

// InMillivolts reports whether c is a cell voltage in mV. Either its name shows that, or it is the voltage beside a
// battery column.
func InMillivolts(s *model.Stream, c *model.Column) bool {
	besideBattery := c.Name == "voltage" && slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		return o.Name == "battery"
	})
	cell := vocab.CellTerm.MatchString(c.Name) &&
		!slices.Contains([]string{"current", "power", "energy"}, vocab.MeasureIn(c.Name))
	inRange := c.Stats.Min >= minCellMillivolts && c.Stats.Max <= maxCellMillivolts
	return inRange && (besideBattery || cell)
}

// SetDivisor sets a column's divisor and scales its statistics. A divisor of 0 means that the scale is unknown.
func SetDivisor(c *model.Column, by float64) {
	c.Scaled = by != 0
	if c.Scaled && by != 1 {
		v := *c.Stats
		v.Min = v.Min / by
		v.Max = v.Max / by
		v.Sentinel = v.Sentinel / by
		c.Stats = &v
		c.Divide = by
		c.Type = "DOUBLE"
		if by < 0 {
			v.Min, v.Max = v.Max, v.Min
		}
	}
}

// SetOffset sets the offset added to a column and shifts its statistics.
func SetOffset(c *model.Column, plus float64) {
	if plus != 0 {
		v := *c.Stats
		round := func(f float64) float64 { return math.Round(f*1e6) / 1e6 }
		if by := cmp.Or(c.Divide, 1); v.Sentinel != 0 { // this must match the agent's arithmetic exactly
			v.Sentinel = (round(v.Sentinel*by) + float64(plus*by)) / by
		}
		v.Min = round(v.Min + plus)
		v.Max = round(v.Max + plus)
		c.Stats = &v
		c.Plus = plus
	}
}

// suspiciousDegrees is a temperature from which an integer may count tenths.
const suspiciousDegrees = 130

// Applies reports whether another column of the stream uses the given one as its exponent.
func Applies(s *model.Stream, exponent *model.Column) bool {
	return slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return c.Exponent != "" && c.Exponent == exponent.From
	})
}

// ByTens returns 1, 2 or 3 if one number is about ten, a hundred or a thousand times the other, and otherwise 0.
func ByTens(x, y float64) float64 {
	tens := math.Abs(math.Log10(math.Abs(y / x)))
	const tolerance = 0.03 // in powers of ten
	if whole := math.Round(tens); whole <= 3 && math.Abs(tens-whole) < tolerance {
		return whole
	}
	return 0
}

// TensAbove reports whether large is roughly ten, a hundred or a thousand times small, which comes from another device.
func TensAbove(large, small float64) bool {
	tens := math.Log10(large / small)
	const tolerance = 0.15 // per power of ten
	return tens > 0.5 && tens < 3.5 && math.Abs(tens-math.Round(tens)) < tolerance*math.Round(tens)
}

// MeasuresWhole reports whether c is an integer measurement of unknown scale that is not a count or a time.
func MeasuresWhole(s *model.Stream, c *model.Column) bool {
	name := QuantityName(s, c)
	last := vocab.LastPart(strings.TrimRight(c.Name, "0123456789_"))
	percent := c.Stats.Magnitude() <= 100 && slices.ContainsFunc(vocab.Percents, func(m vocab.PlausibleRange) bool {
		return m.Name.MatchString(name)
	})
	timeSuffix := last == "time" && last != c.Name
	duration := timeSuffix && c.Stats.Magnitude() < maxDurationValue && len(c.Stats.Distinct) > 1
	namedAsCount := vocab.CountOrCode.MatchString(last) && !duration && !vocab.HasMeasurement(name)
	isCount := namedAsCount && !measuresDespiteName(s, c, last)

	technical := vocab.ProgramTerm.MatchString(name) || model.FirstWord(name) == "num" || c.IsCarrier()
	explained := c.Key || c.Scaled || c.Split
	counts := isCount || IsStop(s, c) || IsPassage(s, c)
	unitKnown := percent || HasUnit(s, c) || c.DisplayUnit != ""
	notMeasured := counts || technical || c.InTopic
	if notMeasured || unitKnown || explained {
		return false
	}

	// Line protocol marks its integers, as in 241i.
	lineInteger := c.Type == "BIGINT" && c.From == "" && !vocab.CountWord.MatchString(c.Name)
	number := (c.Type == "DOUBLE" || lineInteger) && hasNumbers(c)
	integral := number && (c.Stats.Integers || PassesRegisters(s, c))
	abbreviated := len(c.Name) < 3 && c.Stats.Magnitude() < maxReading
	namedAsTime := !duration && !abbreviated && vocab.TimeNames.MatchString(c.Name)
	timeOrScale := namedAsTime || vocab.ScaleName.MatchString(c.Name) || c.Stats.AreTimes()
	return integral && c.Stats.Magnitude() > 1 && !timeOrScale
}

// measuresDespiteName reports whether c is a measurement that is named like a state or a count. last is the last word
// of its name.
func measuresDespiteName(s *model.Stream, c *model.Column, last string) bool {
	const maxStateCodes = 10
	if vocab.StateName.MatchString(c.Name) {
		stateTopic := c.From == "$" && c.Name == "state" // a common topic for any value
		onlyValue := stateTopic || (len(s.Measurements()) == 1 && len(c.Stats.Distinct) > 2)
		packed := c.Stats.Max > math.MaxUint16 // its bits hold several values
		if packed || (onlyValue && c.Stats.Magnitude() >= maxStateCodes) {
			return true
		}
	}
	namedByTopic := c.From == "$" && len(s.Drafts) == 1 && s.Drafts[0].Levels[len(s.Drafts[0].Levels)-1].Variable
	return namedByTopic && vocab.Direction.MatchString(last)
}

// PassesRegisters reports whether c holds integers written as floats (215.0, 216.0, 218.0) in a stream without any
// fractions.
func PassesRegisters(s *model.Stream, c *model.Column) bool {
	return c.Stats.ZeroFraction && len(c.Stats.Distinct) > 2 &&
		!slices.ContainsFunc(s.Measurements(), func(o *model.Column) bool {
			return o.Stats.Min <= o.Stats.Max && !o.Stats.AreIntegral()
		})
}

// HasUnit reports whether the unit of c is in another field of the message.
func HasUnit(s *model.Stream, c *model.Column) bool {
	return slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		unit := o.Stats.AreUnits() && vocab.UnitName.MatchString(o.Name)
		return unit && (strings.HasPrefix(o.Name, c.Name+"_") || vocab.GenericValue.MatchString(c.Name))
	})
}
