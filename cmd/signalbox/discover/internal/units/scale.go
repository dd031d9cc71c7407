package units

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// An integer may count tenths or hundredths. Where its size shows that, the likeliest scale is applied and reported.

// These temperatures are in °C, unless the name gives another unit.
const (
	absoluteZero       = -273
	maxUsualDegrees    = 100
	maxFurnaceDegrees  = 1300
	impossibleDegrees  = 1500 // from here on a value must be scaled
	maxSetpointDegrees = 50
	maxAmbientTenths   = 600
	minFlameTenths     = 1000

	minKelvinTenths, maxKelvinTenths = 2730, 3230 // 2931 may be 20 °C
)

const (
	minMainsVolts, maxMainsVolts         = 205, 260
	minScaledLatitude, maxScaledLatitude = 9e5, 9e8

	maxLatitude         = 90
	maxMainsHertz       = 100
	weakestSignalDBm    = -150
	impossibleSignalDBm = -300
)

// setpointSuffix matches setpoints, which are often in whole degrees beside measurements in tenths.
var setpointSuffix = vocab.Compile(`set$`)

// topicWords returns the first topic of a stream in snake case, without digits.
func topicWords(s *model.Stream) string {
	if len(s.Drafts) == 0 {
		return ""
	}
	return traits.DigitRun.ReplaceAllString(vocab.Snake(s.Drafts[0].Samples[0].Topic), "")
}

// provenDivisor returns the divisor that turns impossible values into usual ones, or 1 if nothing proves one.
func provenDivisor(s *model.Stream, c *model.Column) float64 {
	name := traits.QuantityName(s, c)
	mayBeMelt := vocab.Temperature.MatchString(name) && c.Stats.Min > 0 // molten metal may really have 1605.0 degrees
	switch {
	case !traits.LooksScaled(s, c):
	case !c.Stats.Integers && (!traits.PassesRegisters(s, c) || mayBeMelt):
	case vocab.TimesTen.MatchString(name):
		m := vocab.TimesTen.FindStringSubmatch(name)
		by, _ := decode.Number(cmp.Or(m[1], map[bool]string{true: "10", false: "100"}[m[2] != ""]))
		return by
	case vocab.Temperature.MatchString(name):
		return temperatureDivisor(c.Stats, name, topicWords(s))
	case vocab.Frequency.MatchString(name):
		by := divisorFor(c.Stats, maxMainsHertz)
		if hz := c.Stats.Magnitude() / by; math.Abs(hz-50) < 1 || math.Abs(hz-60) < 1 {
			return by
		}
	case vocab.Position.MatchString(name): // few devices are within nine degrees of the equator
		if at := slices.IndexFunc(s.Columns, func(o model.Column) bool {
			isLatitude := vocab.Position.MatchString(o.Name) && strings.Contains(o.Name, "lat")
			return isLatitude && o.Stats.Magnitude() > minScaledLatitude && o.Stats.Magnitude() < maxScaledLatitude
		}); at >= 0 {
			return divisorFor(s.Columns[at].Stats, maxLatitude)
		}
	case strings.HasPrefix(vocab.LastPart(name), "rs") && c.Stats.Max < impossibleSignalDBm: // it is an RSSI or RSRP
		return divisorFor(c.Stats, -weakestSignalDBm)
	default:
		if at := slices.IndexFunc(vocab.PlausibleRanges, func(m vocab.PlausibleRange) bool {
			return m.Sure && m.Name.MatchString(name)
		}); at >= 0 {
			return divisorFor(c.Stats, vocab.PlausibleRanges[at].Most)
		}
	}
	return 1
}

// temperatureDivisor is provenDivisor for a temperature.
func temperatureDivisor(v *payload.Stats, name, topic string) float64 {
	kelvins := v.Min > minKelvinTenths && v.Max < maxKelvinTenths
	tooHot := v.Max >= impossibleDegrees && !kelvins
	cool := vocab.CoolWord.MatchString(name) || vocab.CoolThing.MatchString(topic)
	ambient := cool && v.Magnitude() < maxAmbientTenths
	switch {
	case tooHot && vocab.HotWord.MatchString(topic):
		return divisorFor(v, maxFurnaceDegrees)
	case tooHot || v.Min < absoluteZero || ambient:
		return divisorFor(v, maxUsualDegrees)
	}
	return 1
}

// divisorFor returns the smallest power of ten that brings the values within a bound. It returns 1 unless most exceed
// the bound, because a single 255 among usual values is an error code.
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

// variesBelow reports whether at least three different values are below a bound. An error code would be constant.
func variesBelow(s *payload.Stats, bound float64) bool {
	return len(slices.DeleteFunc(slices.Clone(s.Distinct), func(text string) bool {
		f, _ := decode.Number(text)
		return f >= bound
	})) > 2
}

// likelyDivisor returns the default divisor of a column. A temperature of 214 may be an oven's, and a wrong 21.4 would
// look right. So possible values need more evidence: an integer humidity, or another column with a proven scale.
func likelyDivisor(s *model.Stream, c *model.Column) float64 {
	by := provenDivisor(s, c)
	name := traits.QuantityName(s, c)
	hasEvidence := false
	maxProven := 1.0
	thermal := vocab.Temperature.MatchString(name) ||
		(vocab.SetPoint.MatchString(name) && c.Stats.Magnitude() >= maxUsualDegrees)

	scalable := traits.Unscaled(c) && (c.Stats.Integers || traits.PassesRegisters(s, c))
	if !scalable || c.Stats.Magnitude() == 0 || vocab.ScaleName.MatchString(name) {
		return 1
	}
	setpointInDegrees := setpointSuffix.MatchString(name) && c.Stats.Magnitude() < maxSetpointDegrees
	candidate := thermal || traits.LooksScaled(s, c)
	if !candidate || setpointInDegrees || hasDecimalSibling(s, c) {
		return 1
	}

	for i := range s.Columns {
		o := &s.Columns[i]
		proved := provenDivisor(s, o)
		integerHumidity := o.Stats.Integers && c.Stats.Integers && vocab.Humidity.MatchString(o.Name)
		hasEvidence = hasEvidence || proved > 1 || integerHumidity
		if !vocab.Frequency.MatchString(o.Name) { // a frequency has more decimals than other values
			maxProven = max(maxProven, proved)
		}
		// The temperatures of a device share one scale.
		if thermal && vocab.Temperature.MatchString(o.Name) && traits.LooksScaled(s, o) {
			by = max(by, proved)
		}
	}

	size := c.Stats.Magnitude()
	mayBeHundredths := maxProven >= 100
	ambientTenths := vocab.Temperature.MatchString(name) && size < maxAmbientTenths && !mayBeHundredths
	switch {
	case thermal && by == 100 && hasFewHotTemperatures(s):
		return 10
	case by > 1 || !hasEvidence || !traits.LooksScaled(s, c):
		return by
	case ambientTenths && variesBelow(c.Stats, -maxUsualDegrees): // there are freezers among the fridges
		return 10
	case ambientTenths:
		return divisorFor(c.Stats, maxUsualDegrees)
	case vocab.Voltage.MatchString(name) && size/divisorFor(c.Stats, maxMainsVolts) > minMainsVolts:
		return divisorFor(c.Stats, maxMainsVolts)
	case strings.HasSuffix(name, "rsrq") || strings.HasSuffix(name, "nr"):
		return 10
	}
	return 1
}

// hasFewHotTemperatures reports whether at most a quarter of the scaled temperatures exceed three digits. Then all are
// in tenths, and those few are measured in a fire.
func hasFewHotTemperatures(s *model.Stream) bool {
	low, high := 0, 0
	for i := range s.Columns {
		if c := &s.Columns[i]; vocab.Temperature.MatchString(traits.QuantityName(s, c)) && traits.LooksScaled(s, c) &&
			c.Stats.Magnitude() < minFlameTenths {
			low++
		} else if vocab.Temperature.MatchString(traits.QuantityName(s, c)) && traits.LooksScaled(s, c) {
			high++
		}
	}
	return low >= 3*high
}

// hasDecimalSibling reports whether c is named like a temperature, beside one with decimals. It is then something else,
// such as an error code.
func hasDecimalSibling(s *model.Stream, c *model.Column) bool {
	return vocab.Temperature.MatchString(c.Name) && slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		if o.Type != "DOUBLE" || !vocab.Temperature.MatchString(o.Name) {
			return false
		}
		return !o.Stats.AreIntegral() || (o.Stats.ZeroFraction && c.Stats.Integers)
	})
}
