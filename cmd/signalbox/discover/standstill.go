package discover

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// No list has all numbers that makers use for: no value. But such a number does not move, and it is far from those that do. It may be
// a true reading all the same, so it stays, and is listed.

// standstills lists these numbers for each column, unless another remark has them.
func (s *stream) standstills(e *evidence) (list []observation) {
	by := e.by(s.keyPlaces())
	measures, moves := s.measures(), false
	series := make([][][]float64, len(s.columns))
	for i := range s.columns {
		if c := &s.columns[i]; (c.Type == "DOUBLE" || c.Type == "BIGINT") && !c.key && !c.topic && !c.allCount() && !c.isTime() {
			series[i] = slices.DeleteFunc(e.series(i, by), func(own []float64) bool { return len(own) == 0 })
			moves = moves || slices.Contains(measures, c) && slices.ContainsFunc(series[i], hasMoved)
		}
	}
	for i, all := range series {
		c := &s.columns[i]
		numbers := c.farFromReadings(all)
		if moves && c.Type == "DOUBLE" && slices.Contains(measures, c) {
			numbers = append(numbers, s.neverMoved(c, all)...)
		}
		if slices.Contains(measures, c) || ofCompass.MatchString(c.Name) {
			numbers = append(numbers, afterCalm(all)...)
		}
		if slices.Contains(measures, c) && !chosenNumber.MatchString(c.Name) {
			numbers = append(numbers, endsWhole(all)...)
		}
		if numbers = slices.DeleteFunc(numbers, c.hasRemarkOn); len(numbers) > 0 {
			slices.Sort(numbers)
			text := fmt.Sprintf("%s (%s)", c.Name, clean(joined(slices.Compact(numbers), short), 60))
			list = append(list, observation{text, s.answer(c.Name, "no_value", c.asNoValue(numbers[0]))})
		}
	}
	return list
}

func hasMoved(own []float64) bool { return len(own) > 0 && slices.Min(own) < slices.Max(own) }

// hasRemarkOn reports a number that is left out, or named in another place.
func (c *col) hasRemarkOn(f float64) bool {
	guarded := slices.ContainsFunc(strings.Split(c.when, " AND "), func(condition string) bool { return sqlLeavesOut(condition, c.Name, f) })
	return guarded || c.leavesOut(f) || c.Else != "" && f == 0 ||
		slices.ContainsFunc(c.strays, func(o stray) bool { return o.number == f })
}

// farFromReadings finds the least or the largest number of a device that is far from its other ones. A device that says nothing else is
// held against the other devices.
func (c *col) farFromReadings(all [][]float64) (out []float64) {
	lively := slices.Concat(slices.DeleteFunc(slices.Clone(all), func(own []float64) bool { return !hasMoved(own) })...)
	if len(lively) > 0 {
		lively = []float64{slices.Min(lively), slices.Max(lively)}
	}
	every := slices.Compact(slices.Sorted(slices.Values(slices.Concat(all...))))
	for _, own := range all {
		for _, f := range []float64{slices.Min(own), slices.Max(own)} {
			rest, usual := allBut(own, f), f != 0 && isUsualNone(c.asSent(f))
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

// afterCalm finds the first number with which each device leaves its readings so far, by many times what these have moved. It need not stay.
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

// endsWhole finds the whole number at which a device stays, outside its readings before, all of which had fractions. A sensor
// hardly hits one twice.
func endsWhole(all [][]float64) (out []float64) {
	for _, own := range all {
		at := slices.IndexFunc(own, func(f float64) bool { return f == math.Trunc(f) })
		if at < 1 || at == len(own)-1 || hasMoved(own[at:]) {
			continue
		}
		if lo, hi := slices.Min(own[:at]), slices.Max(own[:at]); max(lo-own[at], own[at]-hi) > max(2*(hi-lo), max(-lo, hi)/10) {
			out = append(out, own[at])
		}
	}
	return out
}

func allBut(list []float64, f float64) []float64 {
	return slices.DeleteFunc(slices.Clone(list), func(g float64) bool { return g == f })
}

// isUsualNone reports a number that many devices say without a sensor, or one at the end of a register, also in tenths or hundredths.
func isUsualNone(f float64) bool {
	for _, end := range []float64{1 << 15, 1 << 16, 1 << 24, 1 << 31, 1 << 32} {
		for _, parts := range []float64{1, 10, 100} {
			if below := end - math.Round(math.Abs(f)*parts); below >= 0 && below <= 3 {
				return true
			}
		}
	}
	return slices.Contains(noValues, f) || slices.Contains(fullScale, f)
}

// isFar reports a number that is outside some readings: with another sign, twice as large, or much nearer to 0 than these are to each
// other. Small whole numbers from 0 on may be states.
func isFar(f, lo, hi float64) bool {
	gap, size := max(lo-f, f-hi), max(-lo, hi)
	switch {
	case gap <= 0, f >= 0 && lo >= 0 && max(f, hi) < 10 && hi == math.Trunc(hi):
		return false
	case f < 0 && lo >= 0, f >= 0 && hi < 0, gap > size:
		return true
	}
	return gap > hi-lo && (math.Abs(f) < size/20 || isUsualNone(f) && gap > size/4)
}

// chosenNumber are names of what people set.
var chosenNumber = lazy(`set|target$|^target|limit|thresh|offset|soll|consign|config|open|(^|_)(min|max|sp)(_|$)|alarm|alert|warn|enable|active$|(^|_)(on|is|has|relay|switch|di|do)\d*(_|$)`)

var altitude = lazy(`(^|_)alt(itude)?(_value)?$`)

// mayBeNone reports a number that a sensor may say which is not fitted.
func (s *stream) mayBeNone(c *col, f float64) bool {
	if altitude.MatchString(c.Name) { // its 0 goes with that of the position
		return f < 0 || f > 1e4 || f == 0 && !slices.ContainsFunc(s.positions(), func(at *col) bool { return at.v.size() == 0 && c.when != "" })
	}
	return f <= 0 || isUsualNone(f) || s.isTemperature(c) && f >= powerOn && f < 1e5
}

// neverMoved finds such numbers that a device had in each reading of a measurement. They need no other reading beside them.
func (s *stream) neverMoved(c *col, all [][]float64) (out []float64) {
	same := map[float64]int{} // devices that stand at a number
	for _, own := range all {
		if f := own[0]; !hasMoved(own) && (len(own) > 2 || s.isTemperature(c) && (f == 0 || f < -farDegrees)) {
			same[f]++
			if alike := same[f] > 1 && !c.v.whole && f > 100 && f == c.v.hi && math.Mod(f, 10) != 0; alike || s.mayBeNone(c, f) {
				out = append(out, f)
			}
		}
	}
	name := s.what(c)
	state := c.isFlag() || c.v.whole && counts.MatchString(lastPart(strings.TrimRight(name, "0123456789_"))) && !hasMeasurement(name) || c.v.whole && c.v.lo == 0 && c.v.hi == 1
	measured := !state && (!c.isAside() || altitude.MatchString(c.Name) || hasMeasurement(c.Name) || strings.Contains(c.Name, "rssi") && slices.Contains(out, 0))
	atEnd := !c.isFlag() && slices.ContainsFunc(out, func(f float64) bool { return f > 30000 || f == math.MaxUint8 })
	if !measured && !atEnd || chosenNumber.MatchString(name) || scaleName.MatchString(name) {
		return nil
	}
	return out
}
