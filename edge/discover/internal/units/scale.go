package units

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// An integer may count tenths or hundredths. Where its size shows that, the likeliest scale is taken and reported.

// isSet are temperatures that the user has chosen: often in whole degrees, beside measured ones in tenths.
var isSet = vocab.Compile(`set$`)

// topicWords are those of the first topic of a stream, without their numbers.
func topicWords(s *model.Stream) string {
	if len(s.Drafts) == 0 {
		return ""
	}
	return traits.DigitRun.ReplaceAllString(vocab.Snake(s.Drafts[0].Samples[0].Topic), "")
}

// provenDivisor is by what a column must be divided because its numbers are impossible, and only that makes them
// usual; 1 = nothing proves it.
func provenDivisor(s *model.Stream, c *model.Column) float64 {
	name := traits.QuantityName(s, c)
	switch {
	case !traits.LooksScaled(s, c),
		!c.Stats.Integers && (!traits.PassesRegisters(s, c) || vocab.Temperature.MatchString(name) && c.Stats.Min > 0): // 1605.0 may be that of a melt
	case vocab.TimesTen.MatchString(name):
		m := vocab.TimesTen.FindStringSubmatch(name)
		by, _ := decode.Number(cmp.Or(m[1], map[bool]string{true: "10", false: "100"}[m[2] != ""]))
		return by
	case vocab.Temperature.MatchString(name):
		if kelvins := c.Stats.Min > 2730 && c.Stats.Max < 3230; c.Stats.Max >= impossibleDegrees && !kelvins &&
			vocab.HotWord.MatchString(topicWords(s)) { // 2931 may be 20 °C
			return divisorFor(c.Stats, 1300)
		} else if c.Stats.Max >= impossibleDegrees && !kelvins || c.Stats.Min < -273 ||
			(vocab.CoolWord.MatchString(name) || vocab.CoolThing.MatchString(topicWords(s))) &&
				c.Stats.Magnitude() < maxAmbientTenths {
			return divisorFor(c.Stats, 100)
		}
	case vocab.Frequency.MatchString(name):
		if hz := c.Stats.Magnitude() / divisorFor(c.Stats, 100); math.Abs(hz-50) < 1 || math.Abs(hz-60) < 1 {
			return divisorFor(c.Stats, 100)
		}
	case vocab.Position.MatchString(name): // few devices are within nine degrees of the equator
		if at := slices.IndexFunc(s.Columns, func(o model.Column) bool {
			return vocab.Position.MatchString(o.Name) && strings.Contains(o.Name, "lat") && o.Stats.Magnitude() > 9e5 &&
				o.Stats.Magnitude() < 9e8
		}); at >= 0 {
			return divisorFor(s.Columns[at].Stats, 90)
		}
	case strings.HasPrefix(vocab.LastPart(name), "rs") && c.Stats.Max < -300: // of a radio
		return divisorFor(c.Stats, 150)
	default:
		if at := slices.IndexFunc(vocab.PlausibleRanges, func(m vocab.PlausibleRange) bool {
			return m.Sure && m.Name.MatchString(name)
		}); at >= 0 {
			return divisorFor(c.Stats, vocab.PlausibleRanges[at].Most)
		}
	}
	return 1
}

// divisorFor is the least power of ten that brings numbers down to a bound. It is 1 unless most are beyond it: one
// 255 among usual ones is a fault.
func divisorFor(s *payload.Stats, bound float64) float64 {
	beyond := 0
	for _, text := range s.Distinct {
		if f, _ := decode.Number(text); math.Abs(f) > bound && !slices.Contains(payload.KnownSentinels, f) {
			beyond++
		}
	}
	if beyond*2 <= len(s.Distinct)-len(s.SentinelCounts) {
		return 1
	}
	return math.Pow(10, math.Ceil(math.Log10(s.Magnitude()/bound)))
}

// movesBelow reports three different numbers below a bound. That of a fault is always the same.
func movesBelow(s *payload.Stats, bound float64) bool {
	return len(slices.DeleteFunc(slices.Clone(s.Distinct), func(text string) bool {
		f, _ := decode.Number(text)
		return f >= bound
	})) > 2
}

// likelyDivisor is by what a column is divided unless the user says otherwise. A temperature of 214 may be that of an
// oven, and the wrong 21.4 would look right. So what is possible needs a second witness: a hygrometer beside it, or
// numbers that are in parts for sure.
func likelyDivisor(s *model.Stream, c *model.Column) float64 {
	by, name, witness, finest := provenDivisor(s, c), traits.QuantityName(s, c), false, 1.0
	thermal := vocab.Temperature.MatchString(name) || vocab.SetPoint.MatchString(name) && c.Stats.Magnitude() >= 100
	notScalable := !traits.Unscaled(c) || !c.Stats.Integers && !traits.PassesRegisters(s, c) || c.Stats.Magnitude() == 0
	setpointInDegrees := isSet.MatchString(name) && c.Stats.Magnitude() < 50
	if notScalable || vocab.ScaleName.MatchString(name) || writesFractionsOf(s, c) || setpointInDegrees ||
		!traits.LooksScaled(s, c) && !thermal {
		return 1
	}
	for i := range s.Columns {
		o := &s.Columns[i]
		proved := provenDivisor(s, o)
		witness = witness || proved > 1 || o.Stats.Integers && c.Stats.Integers && vocab.Humidity.MatchString(o.Name)
		if !vocab.Frequency.MatchString(o.Name) { // which has more digits than all else
			finest = max(finest, proved)
		}
		if thermal && vocab.Temperature.MatchString(o.Name) && traits.LooksScaled(s, o) { // the thermometers of a device count alike
			by = max(by, proved)
		}
	}
	switch size := c.Stats.Magnitude(); {
	case thermal && by == 100 && hasOneFlame(s):
		return 10
	case by > 1 || !witness || !traits.LooksScaled(s, c):
		return by
	// freezers among fridges
	case vocab.Temperature.MatchString(name) && size < maxAmbientTenths && finest < 100 && movesBelow(c.Stats, -100):
		return 10
	case vocab.Temperature.MatchString(name) && size < maxAmbientTenths && finest < 100: // else it may as well be hundredths
		return divisorFor(c.Stats, 100)
	case vocab.Voltage.MatchString(name) && size/divisorFor(c.Stats, maxMainsVolts) > 205: // of the mains
		return divisorFor(c.Stats, maxMainsVolts)
	case strings.HasSuffix(name, "rsrq") || strings.HasSuffix(name, "nr"):
		return 10
	}
	return 1
}

// hasOneFlame reports thermometers of which few have more than three digits: all count tenths, and those are in a fire.
func hasOneFlame(s *model.Stream) bool {
	low, high := 0, 0
	for i := range s.Columns {
		if c := &s.Columns[i]; vocab.Temperature.MatchString(traits.QuantityName(s, c)) && traits.LooksScaled(s, c) &&
			c.Stats.Magnitude() < 1000 {
			low++
		} else if vocab.Temperature.MatchString(traits.QuantityName(s, c)) && traits.LooksScaled(s, c) {
			high++
		}
	}
	return low >= 3*high
}

// writesFractionsOf reports a temperature beside one with decimals: it is something else, such as the code of a fault.
func writesFractionsOf(s *model.Stream, c *model.Column) bool {
	return vocab.Temperature.MatchString(c.Name) && slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		return o.Type == "DOUBLE" && (!o.Stats.AreIntegral() || o.Stats.ZeroFraction && c.Stats.Integers) &&
			vocab.Temperature.MatchString(o.Name)
	})
}

// impossibleDegrees is a temperature from which a number must be scaled.
const impossibleDegrees = 1500

// maxAmbientTenths is the highest usual air temperature, in tenths of a degree.
const maxAmbientTenths = 600

// maxMainsVolts is the upper bound of a mains voltage.
const maxMainsVolts = 260
