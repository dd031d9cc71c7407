package check

import (
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/internal/lists"
)

// No list covers every vendor's sentinel values, but a sentinel is constant and far from the real readings. It may
// still be a real reading, so it is reported and kept.

const (
	stateLimit             = 10  // integers from 0 to below this may be states
	maxStateRatio          = 100 // between the two values of a two-state column
	minOutlierGap          = 2
	outlierRangeFactor     = 20 // an outlier's distance, in multiples of the range so far
	maxAltitude            = 1e4
	maxTemperatureSentinel = 1e5
	minSharedSentinel      = 100 // for a maximum that several devices are stuck at
	nearInt16Limit         = 30000
)

// Constants lists the possible sentinels of each column that no other finding covers.
func Constants(s *model.Stream, e *model.Readings) (list []Observation) {
	by := e.GroupBy(s.KeyIndexes())
	measures := s.Measurements()
	moves := false
	series := make([][][]float64, len(s.Columns))
	for i := range s.Columns {
		c := &s.Columns[i]
		numeric := (c.Type == "DOUBLE" || c.Type == "BIGINT") && isPayloadValue(c)
		if numeric && !c.HasNoSentinels() && !c.IsTime() {
			series[i] = slices.DeleteFunc(e.NumberSeries(i, by), func(own []float64) bool { return len(own) == 0 })
			moves = moves || (slices.Contains(measures, c) && slices.ContainsFunc(series[i], varies))
		}
	}

	for i, all := range series {
		c := &s.Columns[i]
		numbers := extremeOutliers(c, all)
		if moves && c.Type == "DOUBLE" && slices.Contains(measures, c) {
			numbers = append(numbers, constantSentinels(s, c, all)...)
		}
		if slices.Contains(measures, c) || vocab.CompassTerm.MatchString(c.Name) {
			numbers = append(numbers, suddenOutliers(all)...)
		}
		if slices.Contains(measures, c) && !vocab.UserSetting.MatchString(c.Name) {
			numbers = append(numbers, stuckIntegers(all)...)
		}

		numbers = slices.DeleteFunc(numbers, func(f float64) bool { return alreadyHandled(c, f) })
		if len(numbers) > 0 {
			slices.Sort(numbers)
			text := prose.Clean(prose.And(lists.Map(slices.Compact(numbers), prose.Number)), 60) + " in " +
				prose.Name(c.Name)
			list = append(list, Observation{text, s.FixFor(c.Name, "no_value", c.AsNoValue(numbers[0]))})
		}
	}

	return list
}

func varies(own []float64) bool { return len(own) > 0 && slices.Min(own) < slices.Max(own) }

// alreadyHandled reports whether f is excluded or reported elsewhere.
func alreadyHandled(c *model.Column, f float64) bool {
	guarded := slices.ContainsFunc(strings.Split(c.ValidWhen, " AND "), func(condition string) bool {
		return traits.SQLLeavesOut(condition, c.Name, f)
	})
	excluded := guarded || traits.LeavesOut(c, f)
	isDefault := c.Else != "" && f == 0
	return excluded || isDefault ||
		slices.ContainsFunc(c.Sentinels, func(o model.Sentinel) bool { return o.Number == f })
}

// extremeOutliers finds each device's minimum or maximum if it is far from its other values. A constant device is
// compared with the other devices.
func extremeOutliers(c *model.Column, all [][]float64) (out []float64) {
	span := slices.Concat(slices.DeleteFunc(slices.Clone(all), func(own []float64) bool { return !varies(own) })...)
	if len(span) > 0 {
		span = []float64{slices.Min(span), slices.Max(span)}
	}
	every := slices.Compact(slices.Sorted(slices.Values(slices.Concat(all...))))

	for _, own := range all {
		for _, f := range []float64{slices.Min(own), slices.Max(own)} {
			rest := withoutValue(own, f)
			usual := f != 0 && model.IsUsualNone(c.RawNumber(f))
			stays := len(own)-len(rest) > 1
			if (!stays && !usual) || slices.Contains(out, f) {
				continue
			}

			twoValues := len(rest) > 0 && !varies(rest)
			switch {
			// The two values may be two states.
			case twoValues && !usual && math.Abs(f) < maxStateRatio*max(stateLimit, math.Abs(rest[0])):
				continue
			case len(rest) == 0 && usual:
				rest = withoutValue(every, f)
			case len(rest) == 0:
				rest = span
			}

			if len(rest) > 0 && isFar(f, slices.Min(rest), slices.Max(rest)) {
				out = append(out, f)
			}
		}
	}
	return out
}

// suddenOutliers finds each device's first value that is far outside its range so far, even if it does not last.
func suddenOutliers(all [][]float64) (out []float64) {
	for _, own := range all {
		lo, hi := own[0], own[0]
		for _, f := range own {
			if gap := max(lo-f, f-hi); lo < hi && gap > max(minOutlierGap, outlierRangeFactor*(hi-lo), max(-lo, hi)/10) {
				out = append(out, f)
				break
			}
			lo, hi = min(lo, f), max(hi, f)
		}
	}
	return out
}

// stuckIntegers finds an integer at which a device stays, outside its earlier, fractional readings. A real sensor
// rarely hits an integer twice.
func stuckIntegers(all [][]float64) (out []float64) {
	for _, own := range all {
		at := slices.IndexFunc(own, func(f float64) bool { return f == math.Trunc(f) })
		if at < 1 || at == len(own)-1 || varies(own[at:]) {
			continue
		}
		lo, hi := slices.Min(own[:at]), slices.Max(own[:at])
		if gap := max(lo-own[at], own[at]-hi); gap > max(2*(hi-lo), max(-lo, hi)/10) {
			out = append(out, own[at])
		}
	}
	return out
}

func withoutValue(list []float64, f float64) []float64 {
	return slices.DeleteFunc(slices.Clone(list), func(g float64) bool { return g == f })
}

// isFar reports whether f is well outside [lo, hi]: of the other sign, twice as large, or much closer to 0. Small
// non-negative integers may be states.
func isFar(f, lo, hi float64) bool {
	gap := max(lo-f, f-hi)
	size := max(-lo, hi)
	small := f >= 0 && lo >= 0 && max(f, hi) < stateLimit
	onlyNegative := f < 0 && lo >= 0
	onlyPositive := f >= 0 && hi < 0

	switch {
	case gap <= 0, small && hi == math.Trunc(hi):
		return false
	case onlyNegative, onlyPositive, gap > size:
		return true
	}

	nearZero := math.Abs(f) < size/20
	commonSentinel := model.IsUsualNone(f) && gap > size/4
	return gap > hi-lo && (nearZero || commonSentinel)
}

// mayBeSentinel reports whether a missing sensor might send f.
func mayBeSentinel(s *model.Stream, c *model.Column, f float64) bool {
	if vocab.Altitude.MatchString(c.Name) { // 0 is expected when the position is 0 too
		implausible := f < 0 || f > maxAltitude
		return implausible ||
			(f == 0 && !slices.ContainsFunc(traits.Positions(s), func(at *model.Column) bool {
				return at.Stats.Magnitude() == 0 && c.ValidWhen != ""
			}))
	}
	if f <= 0 || model.IsUsualNone(f) {
		return true
	}
	return traits.IsTemperature(s, c) && f >= traits.PowerOn && f < maxTemperatureSentinel
}

// constantSentinels finds possible sentinels that a device sent in every reading.
func constantSentinels(s *model.Stream, c *model.Column, all [][]float64) (out []float64) {
	stuck := map[float64]int{} // number of devices, by value
	for _, own := range all {
		if varies(own) {
			continue
		}

		f := own[0]
		zeroOrFrigid := f == 0 || f < -traits.FarDegrees
		if len(own) > 2 || (traits.IsTemperature(s, c) && zeroOrFrigid) {
			stuck[f]++
			oddMaximum := f > minSharedSentinel && f == c.Stats.Max && math.Mod(f, 10) != 0
			if shared := stuck[f] > 1 && !c.Stats.Integers && oddMaximum; shared || mayBeSentinel(s, c, f) {
				out = append(out, f)
			}
		}
	}

	name := traits.QuantityName(s, c)
	code := c.Stats.Integers && vocab.CountOrCode.MatchString(vocab.LastPart(strings.TrimRight(name, "0123456789_"))) &&
		!vocab.HasMeasurement(name)
	binary := c.Stats.Integers && c.Stats.Min == 0 && c.Stats.Max == 1
	state := c.IsFlag() || code || binary
	physical := !c.IsDiagnostic() || vocab.Altitude.MatchString(c.Name) || vocab.HasMeasurement(c.Name)
	zeroRSSI := strings.Contains(c.Name, "rssi") && slices.Contains(out, 0)
	measured := !state && (physical || zeroRSSI)
	atLimit := !c.IsFlag() &&
		slices.ContainsFunc(out, func(f float64) bool { return f > nearInt16Limit || f == math.MaxUint8 })
	setting := vocab.UserSetting.MatchString(name) || vocab.ScaleName.MatchString(name)

	if (!measured && !atLimit) || setting {
		return nil
	}
	return out
}
