package units

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/sql"
)

// A number that nobody can measure, or one of full scale that is far from all readings, means: no value. To leave one
// number out costs little if that is wrong, while it spoils each mean and limit. So it stays only where it is a usual
// reading, as 0 and the end of a scale are.

// findSentinels looks for them in each measurement. Its least and its largest number are without those that are sure.
func findSentinels(s *model.Stream, e *model.Readings) {
	by, measures := e.GroupBy(s.KeyIndexes()), s.Measurements()
	for i := range s.Columns {
		c := &s.Columns[i]
		if !slices.Contains(measures, c) && !vocab.CompassTerm.MatchString(c.Name) || c.Type == "STRING" ||
			c.HasNoSentinels() || traits.QualityCondition(s, c) != "" || vocab.ScaleName.MatchString(c.Name) {
			continue
		}
		all := e.NumberSeries(i, by)
		for _, own := range all {
			for _, f := range slices.Compact(slices.Sorted(slices.Values(own))) {
				if f == c.Stats.Sentinel && f != 0 || len(c.Sentinels) == model.MaxFlagValues ||
					slices.ContainsFunc(c.Sentinels, func(o model.Sentinel) bool { return o.Number == f }) {
					continue
				}
				if odd, ok := sentinelOf(s, c, f, own, all); ok {
					odd.Sure = odd.Sure && c.NoValue == nil // the user has said which they are
					c.Sentinels = append(c.Sentinels, odd)
				}
			}
		}
		if sentinelSQL(c) != "" {
			v, rest := *c.Stats,
				ValuesOf(slices.DeleteFunc(slices.Concat(all...), func(f float64) bool { return traits.LeavesOut(c, f) }))
			v.Min, v.Max, c.Stats = rest.Min, rest.Max, &v
		}
	}
}

func ValuesOf(list []float64) *payload.Stats {
	v := &payload.Stats{Min: math.Inf(1), Max: math.Inf(-1)}
	for _, f := range list {
		v.Add(decode.Value{Kind: decode.Word, Text: prose.Number(f)}, time.Time{})
	}
	return v
}

// sentinelOf holds a number against the other readings of its device; or those of the other devices, if it has none.
func sentinelOf(s *model.Stream, c *model.Column, f float64, own []float64, all [][]float64) (odd model.Sentinel, ok bool) {
	name, sent := traits.QuantityName(s, c), c.RawNumber(f)
	unknownSignal := f == 99 && (vocab.LastPart(name) == "csq" || name == "signal" && c.Stats.Integers && c.Stats.Min <= 31)
	powerOnValue := f == traits.PowerOn && !c.Stats.Integers && (traits.IsTemperature(s, c) || !vocab.NamesQuantity(name))
	full := f != 0 && slices.Contains(model.FullScale, sent) || onDisplay.MatchString(prose.Number(sent)) ||
		unknownSignal || powerOnValue
	if f == 0 && vocab.MeterReadingTerm.MatchString(name) && !vocab.PeriodTerm.MatchString(name) && wasUnread(own) {
		return model.Sentinel{Beside: prose.Number(own[len(own)-1]), Sure: true}, true
	}
	never := cannotBe(s, c, f)
	notMeasured := c.IsDiagnostic() || c.IsFlag() || f == -1 && c.IsCode() || strings.HasPrefix(name, "is_")
	ordinary := !full && (f != 0 || !vocab.NeverZero.MatchString(name) && traits.Decimals(c) < traits.MaxDecimals)
	if !never && (notMeasured || ordinary) {
		return odd, false
	}
	is := func(g float64) bool { return g == f || slices.Contains(payload.KnownSentinels, c.RawNumber(g)) }
	others := ValuesOf(slices.DeleteFunc(slices.Clone(own), is))
	alone := others.Count == 0
	if alone {
		others = ValuesOf(slices.DeleteFunc(slices.Concat(all...), is))
	}
	odd = model.Sentinel{Number: f, Beside: others.First(), Sure: true}
	room := 5 + 2*(others.Max-others.Min) + others.Magnitude()/4
	if alone && len(own) > 2 || f == 0 { // devices are apart anyway
		room = min(room, 5+math.Abs(f)/4)
	}
	switch {
	case never:
		return odd, others.Count == 0 || f < others.Min || f > others.Max
	case f == -1 && !traits.IsTemperature(s, c):
		odd.Sure = vocab.NeverNegative.MatchString(name) || !vocab.EitherSign.MatchString(name)
		if others.Min >= 0 && others.Min < 5 && !vocab.NeverNegative.MatchString(name) { // a floor may be below the ground
			odd.Sure = false
			return odd, c.Stats.Integers && others.Max > 1 && !vocab.OftenZero.MatchString(name)
		}
		return odd, others.Min >= 0
	case f == 0:
		odd.Sure = vocab.Humidity.MatchString(name) ||
			vocab.AboveZero.MatchString(name) && !vocab.DosingTerm.MatchString(name) ||
			traits.IsTemperature(s, c) && others.Min > 15 && (!c.Stats.Integers || !alone)
	case f == math.MinInt8 && traits.IsTemperature(s, c) && !c.Stats.Integers && others.Min > -60:
	case alone, f == -1: // a device may be steady
		odd.Sure = false
	case f < 0:
		odd.Sure = f < others.Min && !vocab.EitherSign.MatchString(name)
	default:
		odd.Sure = !vocab.AtItsEnd.MatchString(name) && !vocab.OftenZero.MatchString(name) &&
			!vocab.NotAveraged.MatchString(name) && (sent < 1000 || sent > 30000)
	}
	return odd, others.Count > 0 && (f > others.Max+room || f < others.Min-room)
}

// wasUnread reports a meter that says 0 and then is where it was, as after a new start of its reader. One that was
// set back stays low.
func wasUnread(own []float64) bool {
	rest := slices.DeleteFunc(slices.Clone(own), func(f float64) bool { return f == 0 })
	last := own[len(own)-1]
	return len(rest) > 2 && slices.IsSorted(rest) && rest[0] > 100 && last > rest[0] && last < 1.01*rest[0]
}

// onDisplay is what a display shows with all its segments.
var onDisplay = vocab.Compile(`^-?888\.?8+$`)

// allBitsSet is what Modbus, CAN and Zigbee send in a register that has no value.
var allBitsSet = []float64{math.MaxInt16, math.MaxUint16, math.MaxInt32, math.MaxUint32}

// cannotBe reports a number beyond all that is measured, or one that devices send without a sensor in a column that
// has no other.
func cannotBe(s *model.Stream, c *model.Column, f float64) bool {
	name, sent, only := traits.QuantityName(s, c), c.RawNumber(f), c.Stats.Min == c.Stats.Max
	switch {
	case vocab.CompassTerm.MatchString(name):
		return f == 511 || f == 3601 && c.Stats.Max == f && !c.Stats.Integers || f == -1 && c.Stats.Min == f
	case vocab.BatteryCharge.MatchString(name) && f == math.MaxUint8 && c.Stats.Max == f && traits.IsLoRa(s): // LoRaWAN: not measured
		return true
	case vocab.Humidity.MatchString(name) && (f < 0 || only && f > 110 && slices.Contains(model.FullScale, f)):
		return true
	case vocab.Temperature.MatchString(name) &&
		(f < -273 && !c.Stats.Integers ||
			only && (sent == -128 || sent == -200 || f == 127.5 || onDisplay.MatchString(prose.Number(f)))):
		return true
	case only && slices.Contains(allBitsSet, sent) && !vocab.Temperature.MatchString(name) && !c.Scaled:
		return !vocab.MayBeFull.MatchString(name) && !vocab.UserSetting.MatchString(name) && !c.IsCode()
	}
	return only && (f < 0 || vocab.Temperature.MatchString(name) && f > 30000 || f != math.Trunc(f)) &&
		slices.Contains(payload.KnownSentinels, f)
}

// sentinelSQL is the condition that a number is none of them, "" if there are none.
func sentinelSQL(c *model.Column) string {
	var list []string
	for _, odd := range c.Sentinels {
		if odd.Sure {
			list = append(list, fmt.Sprint(odd.Number))
		}
	}
	if len(list) == 0 {
		return ""
	}
	return fmt.Sprintf("%s NOT IN (%s)", sql.QuoteName(c.Name), strings.Join(list, ", "))
}
