package units

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/engine/sql"
)

// An impossible value, or a full-scale one far from all readings, is a sentinel for "no value". Excluding one value by
// mistake costs little, while a sentinel spoils every average and threshold. So such a value is kept only where it is a
// usual reading, as 0 and the end of a scale can be.

const (
	unknownCSQ, maxCSQ            = 99, 31 // values of a modem's signal quality
	unknownHeading, unknownCourse = 511, 3601

	minSentinelGap    = 5  // the smallest distance from the other readings
	minWarmDegrees    = 15 // above this, a sudden 0 is not a temperature
	minOutdoorDegrees = -60
	maxHumidity       = 110
	minRangeEnd       = 1000 // full-scale values from here to maxRangeEnd may be real readings
	maxRangeEnd       = 30000
	minMeterReading   = 100
	maxMeterGrowth    = 1.01 // the largest factor over the whole sample
)

// findSentinels finds the sentinel values of each measurement, and removes the certain ones from its Min and Max.
func findSentinels(s *model.Stream, e *model.Readings) {
	by := e.GroupBy(s.KeyIndexes())
	measures := s.Measurements()
	for i := range s.Columns {
		c := &s.Columns[i]
		measured := slices.Contains(measures, c) || vocab.CompassTerm.MatchString(c.Name)
		if !measured || c.Type == "STRING" {
			continue
		}
		if c.HasNoSentinels() || traits.QualityCondition(s, c) != "" || vocab.ScaleName.MatchString(c.Name) {
			continue
		}

		allSeries := e.NumberSeries(i, by)
		for _, series := range allSeries {
			for _, f := range slices.Compact(slices.Sorted(slices.Values(series))) {
				known := f == c.Stats.Sentinel && f != 0
				if known || len(c.Sentinels) == model.MaxFlagValues ||
					slices.ContainsFunc(c.Sentinels, func(o model.Sentinel) bool { return o.Number == f }) {
					continue
				}
				if sentinel, ok := sentinelOf(s, c, f, series, allSeries); ok {
					sentinel.Sure = sentinel.Sure && c.NoValue == nil // the user's list takes precedence
					c.Sentinels = append(c.Sentinels, sentinel)
				}
			}
		}

		if sentinelSQL(c) != "" {
			isSentinel := func(f float64) bool { return traits.LeavesOut(c, f) }
			rest := ValuesOf(slices.DeleteFunc(slices.Concat(allSeries...), isSentinel))
			v := *c.Stats
			v.Min = rest.Min
			v.Max = rest.Max
			c.Stats = &v
		}
	}
}

// ValuesOf returns the statistics of a list of numbers.
func ValuesOf(list []float64) *payload.Stats {
	v := &payload.Stats{Min: math.Inf(1), Max: math.Inf(-1)}
	for _, f := range list {
		v.Add(decode.Value{Kind: decode.Word, Text: prose.Number(f)}, time.Time{})
	}
	return v
}

// mayBeSentinel reports whether f is a possible value that devices also use as a sentinel. name is the column's
// quantity name.
func mayBeSentinel(s *model.Stream, c *model.Column, name string, f float64) bool {
	isStatus := c.IsDiagnostic() || c.IsFlag() || strings.HasPrefix(name, "is_")
	if isStatus || (f == -1 && c.IsCode()) {
		return false
	}

	sent := c.RawNumber(f)
	if (f != 0 && slices.Contains(model.FullScale, sent)) || allSegmentsLit.MatchString(prose.Number(sent)) {
		return true
	}

	switch f {
	case unknownCSQ:
		likeCSQ := name == "signal" && c.Stats.Integers && c.Stats.Min <= maxCSQ
		return vocab.LastPart(name) == "csq" || likeCSQ
	case traits.PowerOn:
		return !c.Stats.Integers && (traits.IsTemperature(s, c) || !vocab.NamesQuantity(name))
	case 0:
		return vocab.NeverZero.MatchString(name) || traits.Decimals(c) >= traits.MaxDecimals
	}
	return false
}

// sentinelOf reports whether f is a sentinel. It compares f with the other readings in its device's series, or with
// those of all devices if that has no others.
func sentinelOf(s *model.Stream, c *model.Column, f float64, series []float64,
	allSeries [][]float64) (sentinel model.Sentinel, ok bool) {
	name := traits.QuantityName(s, c)
	sent := c.RawNumber(f)
	isTotal := vocab.MeterReadingTerm.MatchString(name) && !vocab.PeriodTerm.MatchString(name)
	if f == 0 && isTotal && resumesAfterZero(series) {
		return model.Sentinel{Beside: prose.Number(series[len(series)-1]), Sure: true}, true
	}

	impossible := isImpossible(s, c, f)
	if !impossible && !mayBeSentinel(s, c, name, f) {
		return sentinel, false
	}

	isExcluded := func(g float64) bool { return g == f || slices.Contains(payload.KnownSentinels, c.RawNumber(g)) }
	others := ValuesOf(slices.DeleteFunc(slices.Clone(series), isExcluded))
	noOtherReadings := others.Count == 0
	if noOtherReadings {
		others = ValuesOf(slices.DeleteFunc(slices.Concat(allSeries...), isExcluded))
	}

	sentinel = model.Sentinel{Number: f, Beside: others.First(), Sure: true}
	minDistance := minSentinelGap + 2*(others.Max-others.Min) + others.Magnitude()/4
	if (noOtherReadings && len(series) > 2) || f == 0 { // devices differ anyway
		minDistance = min(minDistance, minSentinelGap+math.Abs(f)/4)
	}
	strayMinInt8 := f == math.MinInt8 && !c.Stats.Integers && others.Min > minOutdoorDegrees

	switch {
	case impossible:
		return sentinel, others.Count == 0 || f < others.Min || f > others.Max
	case f == -1 && !traits.IsTemperature(s, c):
		sentinel.Sure = vocab.NeverNegative.MatchString(name) || !vocab.EitherSign.MatchString(name)
		if others.Min >= 0 && others.Min < minSentinelGap && !vocab.NeverNegative.MatchString(name) { // floor -1 exists
			sentinel.Sure = false
			return sentinel, c.Stats.Integers && others.Max > 1 && !vocab.OftenZero.MatchString(name)
		}
		return sentinel, others.Min >= 0
	case f == 0:
		alwaysPositive := vocab.Humidity.MatchString(name) ||
			(vocab.AboveZero.MatchString(name) && !vocab.DosingTerm.MatchString(name))
		warm := others.Min > minWarmDegrees && (!c.Stats.Integers || !noOtherReadings)
		sentinel.Sure = alwaysPositive || (warm && traits.IsTemperature(s, c))
	case strayMinInt8 && traits.IsTemperature(s, c):
	case noOtherReadings, f == -1: // a device may be steady
		sentinel.Sure = false
	case f < 0:
		sentinel.Sure = f < others.Min && !vocab.EitherSign.MatchString(name)
	default:
		mayJump := vocab.AtItsEnd.MatchString(name) || vocab.OftenZero.MatchString(name) ||
			vocab.NotAveraged.MatchString(name)
		sentinel.Sure = !mayJump && (sent < minRangeEnd || sent > maxRangeEnd)
	}

	return sentinel, others.Count > 0 && (f > others.Max+minDistance || f < others.Min-minDistance)
}

// resumesAfterZero reports whether a meter sends 0 and then returns to its total, as after a restart of its reader. A
// meter that was reset stays low.
func resumesAfterZero(series []float64) bool {
	rest := slices.DeleteFunc(slices.Clone(series), func(f float64) bool { return f == 0 })
	last := series[len(series)-1]
	isTotal := len(rest) > 2 && slices.IsSorted(rest) && rest[0] > minMeterReading
	return isTotal && last > rest[0] && last < maxMeterGrowth*rest[0]
}

// allSegmentsLit matches what a seven-segment display shows with all segments lit.
var allSegmentsLit = vocab.Compile(`^-?888\.?8+$`)

// allBitsSet lists what Modbus, CAN and Zigbee send in a register that has no value.
var allBitsSet = []float64{math.MaxInt16, math.MaxUint16, math.MaxInt32, math.MaxUint32}

// isImpossible reports whether f is a physically impossible value, or a "no sensor" code in a column that has no other
// value.
func isImpossible(s *model.Stream, c *model.Column, f float64) bool {
	name := traits.QuantityName(s, c)
	sent := c.RawNumber(f)
	temperature := vocab.Temperature.MatchString(name)
	humidity := vocab.Humidity.MatchString(name)
	fullByte := f == math.MaxUint8 && c.Stats.Max == f
	switch {
	case vocab.CompassTerm.MatchString(name):
		noCourse := f == unknownCourse && c.Stats.Max == f && !c.Stats.Integers
		negative := f == -1 && c.Stats.Min == f
		return f == unknownHeading || noCourse || negative
	case fullByte && vocab.BatteryCharge.MatchString(name) && traits.IsLoRa(s): // in LoRaWAN, this means not measured
		return true
	case humidity && f < 0:
		return true
	case temperature && f < absoluteZero && !c.Stats.Integers:
		return true
	case c.Stats.Min != c.Stats.Max: // the remaining rules are for constant columns
		return false
	}

	noProbe := sent == -128 || sent == -200 || f == 127.5
	switch {
	case humidity && f > maxHumidity && slices.Contains(model.FullScale, f):
		return true
	case temperature && (noProbe || allSegmentsLit.MatchString(prose.Number(f))):
		return true
	case slices.Contains(allBitsSet, sent) && !temperature && !c.Scaled:
		return !vocab.MayBeFull.MatchString(name) && !vocab.UserSetting.MatchString(name) && !c.IsCode()
	}

	tooHot := temperature && f > maxRangeEnd
	unusual := f < 0 || tooHot || f != math.Trunc(f)
	return unusual && slices.Contains(payload.KnownSentinels, f)
}

// sentinelSQL returns the condition that excludes the certain sentinels of a column, or "" if it has none.
func sentinelSQL(c *model.Column) string {
	var list []string
	for _, sentinel := range c.Sentinels {
		if sentinel.Sure {
			list = append(list, fmt.Sprint(sentinel.Number))
		}
	}
	if len(list) == 0 {
		return ""
	}
	return fmt.Sprintf("%s NOT IN (%s)", sql.QuoteName(c.Name), strings.Join(list, ", "))
}
