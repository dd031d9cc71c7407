package check

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// No list has all numbers that makers use for: no value. But such a number does not move, and it is far from those
// that do. It may be a true reading all the same, so it stays, and is listed.

// Constants lists these numbers for each column, unless another finding has them.
func Constants(s *model.Stream, e *model.Readings) (list []Observation) {
	by := e.GroupBy(s.KeyIndexes())
	measures, moves := s.Measurements(), false
	series := make([][][]float64, len(s.Columns))
	for i := range s.Columns {
		if c := &s.Columns[i]; (c.Type == "DOUBLE" || c.Type == "BIGINT") && !c.Key && !c.InTopic &&
			!c.HasNoSentinels() && !c.IsTime() {
			series[i] = slices.DeleteFunc(e.NumberSeries(i, by), func(own []float64) bool { return len(own) == 0 })
			moves = moves || slices.Contains(measures, c) && slices.ContainsFunc(series[i], hasMoved)
		}
	}
	for i, all := range series {
		c := &s.Columns[i]
		numbers := farFromReadings(c, all)
		if moves && c.Type == "DOUBLE" && slices.Contains(measures, c) {
			numbers = append(numbers, neverMoved(s, c, all)...)
		}
		if slices.Contains(measures, c) || vocab.CompassTerm.MatchString(c.Name) {
			numbers = append(numbers, afterCalm(all)...)
		}
		if slices.Contains(measures, c) && !vocab.UserSetting.MatchString(c.Name) {
			numbers = append(numbers, endsWhole(all)...)
		}
		if numbers = slices.DeleteFunc(numbers, func(f float64) bool { return hasRemarkOn(c, f) }); len(numbers) > 0 {
			slices.Sort(numbers)
			text := fmt.Sprintf("%s (%s)", c.Name, prose.Clean(prose.Join(slices.Compact(numbers), prose.Number), 60))
			list = append(list, Observation{text, s.FixFor(c.Name, "no_value", c.AsNoValue(numbers[0]))})
		}
	}
	return list
}

func hasMoved(own []float64) bool { return len(own) > 0 && slices.Min(own) < slices.Max(own) }

// hasRemarkOn reports a number that is left out, or named in another place.
func hasRemarkOn(c *model.Column, f float64) bool {
	guarded := slices.ContainsFunc(strings.Split(c.ValidWhen, " AND "), func(condition string) bool {
		return traits.SQLLeavesOut(condition, c.Name, f)
	})
	return guarded || traits.LeavesOut(c, f) || c.Else != "" && f == 0 ||
		slices.ContainsFunc(c.Sentinels, func(o model.Sentinel) bool { return o.Number == f })
}

// farFromReadings finds the least or the largest number of a device that is far from its other ones. A device that
// says nothing else is held against the other devices.
func farFromReadings(c *model.Column, all [][]float64) (out []float64) {
	lively := slices.Concat(slices.DeleteFunc(slices.Clone(all), func(own []float64) bool { return !hasMoved(own) })...)
	if len(lively) > 0 {
		lively = []float64{slices.Min(lively), slices.Max(lively)}
	}
	every := slices.Compact(slices.Sorted(slices.Values(slices.Concat(all...))))
	for _, own := range all {
		for _, f := range []float64{slices.Min(own), slices.Max(own)} {
			rest, usual := allBut(own, f), f != 0 && model.IsUsualNone(c.RawNumber(f))
			stays := len(own)-len(rest) > 1
			switch {
			case !stays && !usual, slices.Contains(out, f):
				continue
			case len(rest) > 0 && !hasMoved(rest) && !usual && math.Abs(f) < 100*max(10, math.Abs(rest[0])): // one of two states
				continue
			case len(rest) == 0 && usual:
				rest = allBut(every, f)
			case len(rest) == 0:
				rest = lively
			}
			if len(rest) > 0 && isFar(f, slices.Min(rest), slices.Max(rest)) {
				out = append(out, f)
			}
		}
	}
	return out
}

// afterCalm finds the first number with which each device leaves its readings so far, by many times what these have
// moved. It need not stay.
func afterCalm(all [][]float64) (out []float64) {
	for _, own := range all {
		lo, hi := own[0], own[0]
		for _, f := range own {
			if gap := max(lo-f, f-hi); lo < hi && gap > max(2, 20*(hi-lo), max(-lo, hi)/10) {
				out = append(out, f)
				break
			}
			lo, hi = min(lo, f), max(hi, f)
		}
	}
	return out
}

// endsWhole finds the integer at which a device stays, outside its readings before, all of which had fractions. A
// sensor hardly hits one twice.
func endsWhole(all [][]float64) (out []float64) {
	for _, own := range all {
		at := slices.IndexFunc(own, func(f float64) bool { return f == math.Trunc(f) })
		if at < 1 || at == len(own)-1 || hasMoved(own[at:]) {
			continue
		}
		if lo, hi := slices.Min(own[:at]),
			slices.Max(own[:at]); max(lo-own[at], own[at]-hi) > max(2*(hi-lo), max(-lo, hi)/10) {
			out = append(out, own[at])
		}
	}
	return out
}

func allBut(list []float64, f float64) []float64 {
	return slices.DeleteFunc(slices.Clone(list), func(g float64) bool { return g == f })
}

// isFar reports a number that is outside some readings: with another sign, twice as large, or much nearer to 0 than
// these are to each other. Small integers from 0 on may be states.
func isFar(f, lo, hi float64) bool {
	gap, size := max(lo-f, f-hi), max(-lo, hi)
	switch {
	case gap <= 0, f >= 0 && lo >= 0 && max(f, hi) < 10 && hi == math.Trunc(hi):
		return false
	case f < 0 && lo >= 0, f >= 0 && hi < 0, gap > size:
		return true
	}
	return gap > hi-lo && (math.Abs(f) < size/20 || model.IsUsualNone(f) && gap > size/4)
}

// mayBeNone reports a number that a sensor may say which is not fitted.
func mayBeNone(s *model.Stream, c *model.Column, f float64) bool {
	if vocab.Altitude.MatchString(c.Name) { // its 0 goes with that of the position
		return f < 0 || f > 1e4 ||
			f == 0 && !slices.ContainsFunc(traits.Positions(s), func(at *model.Column) bool {
				return at.Stats.Magnitude() == 0 && c.ValidWhen != ""
			})
	}
	return f <= 0 || model.IsUsualNone(f) || traits.IsTemperature(s, c) && f >= traits.PowerOn && f < 1e5
}

// neverMoved finds such numbers that a device had in each reading of a measurement. They need no other reading beside
// them.
func neverMoved(s *model.Stream, c *model.Column, all [][]float64) (out []float64) {
	same := map[float64]int{} // devices that stand at a number
	for _, own := range all {
		if f := own[0]; !hasMoved(own) &&
			(len(own) > 2 || traits.IsTemperature(s, c) && (f == 0 || f < -traits.FarDegrees)) {
			same[f]++
			if alike := same[f] > 1 && !c.Stats.Integers && f > 100 && f == c.Stats.Max && math.Mod(f, 10) != 0; alike ||
				mayBeNone(s, c, f) {
				out = append(out, f)
			}
		}
	}
	name := traits.QuantityName(s, c)
	state := c.IsFlag() ||
		c.Stats.Integers && vocab.CountOrCode.MatchString(vocab.LastPart(strings.TrimRight(name, "0123456789_"))) &&
			!vocab.HasMeasurement(name) || c.Stats.Integers && c.Stats.Min == 0 && c.Stats.Max == 1
	measured := !state && (!c.IsDiagnostic() || vocab.Altitude.MatchString(c.Name) || vocab.HasMeasurement(c.Name) ||
		strings.Contains(c.Name, "rssi") && slices.Contains(out, 0))
	atEnd := !c.IsFlag() && slices.ContainsFunc(out, func(f float64) bool { return f > 30000 || f == math.MaxUint8 })
	if !measured && !atEnd || vocab.UserSetting.MatchString(name) || vocab.ScaleName.MatchString(name) {
		return nil
	}
	return out
}
