package check

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// These checks report numbers that do not fit the rest of their column.

const (
	kiloExponent       = 3
	largeJumpLog10     = 0.3 // about a factor of two
	minScaledSlowValue = 100 // from here on, a slow quantity cannot really jump tenfold
	maxSteadyDeviation = 0.5 // relative to a device's first reading
)

// paddedDecimals reports numbers that are zero-padded to the width of two or four hexadecimal bytes.
func paddedDecimals(s *model.Stream, _ *model.Readings) []model.Finding {
	var list []string
	for _, c := range s.Columns {
		padded := c.Type == "DOUBLE" && c.Stats.Padded() && c.Stats.Integers
		hexWidth := len(c.Stats.First()) == 4 || len(c.Stats.First()) == 8
		if padded && c.Settings == nil && hexWidth {
			list = append(list, fmt.Sprintf("`%s` (e.g. %s)", c.Name, c.Stats.First()))
		}
	}

	if len(list) == 0 {
		return nil
	}
	return oneFinding("stream `%s`: the values of %s have leading zeros, and are read as decimal numbers. "+
		"If they are codes, bit masks or hexadecimal, keep them as strings with %s%s", s.Name,
		prose.Labelled("column", list), s.FixFor(firstColumnName(list), "type", "STRING"), likewiseSuffix(list))
}

// magnitudeJumps reports jumps by a factor of 10, 100 or 1000, which suggest another unit or a lost decimal mark.
func magnitudeJumps(s *model.Stream, e *model.Readings) (out []model.Finding) {
	by := e.GroupBy(s.KeyIndexes())
	for i := range s.Columns {
		c := &s.Columns[i]
		n := 0
		otherJumps := 0
		message := ""
		if c.Type != "DOUBLE" || !slices.Contains(s.Measurements(), c) {
			continue
		}

		for _, list := range e.NumberSeries(i, by) {
			for j := 1; j < len(list); j++ {
				x, y := list[j-1], list[j]
				if tens := traits.ByTens(x, y); tens > 0 {
					kilo := tens == kiloExponent && len(list) > 3
					interior := j > 1 && j < len(list)-1
					rescaled := losesFraction(x, y) || (min(x, y) >= minScaledSlowValue && vocab.MovesSlowly(c.Name))
					// These jumps count twice, because one is enough for a finding, as from W to kW.
					if kilo || (interior && rescaled) {
						n++
					}
					n++
					message = fmt.Sprintf("stream `%s`: column `%s` jumps from %s to %s. Both values are stored as sent. "+
						"Check whether the device changed its unit or dropped a decimal separator",
						s.Name, c.Name, prose.Number(x), prose.Number(y))
				} else if x*y < 0 || (x*y != 0 && math.Abs(math.Log10(y/x)) > largeJumpLog10) {
					otherJumps++
				}
			}
		}

		// Among many other jumps, these may be coincidence.
		if n > 1 && otherJumps < 2*n {
			out = append(out, model.Finding{Column: c.Name, Message: message})
		}
	}
	return out
}

// losesFraction reports two numbers of which only the smaller has a fraction, as when a device starts to send tenths.
func losesFraction(x, y float64) bool {
	small := min(math.Abs(x), math.Abs(y))
	large := max(math.Abs(x), math.Abs(y))
	return small != math.Trunc(small) && large == math.Trunc(large)
}

// deviceScaleMismatch reports a device whose integers are powers of ten above another device's decimals.
func deviceScaleMismatch(s *model.Stream, e *model.Readings) (out []model.Finding) {
	keys := s.KeyIndexes()
	measures := s.Measurements()
	for i := range s.Columns {
		c := &s.Columns[i]
		fractional := c.Type == "DOUBLE" && !c.Stats.Integers
		if !fractional || vocab.GenericValue.MatchString(traits.QuantityName(s, c)) || !slices.Contains(measures, c) {
			continue
		}

		// These hold the first row of each steady device: whole for those that send only integers, others for the rest.
		var whole, others []int
		for _, rows := range e.RowsByDevice(keys, i) {
			first := e.Numbers[i][rows[0]]
			deviates := func(row int) bool { return math.Abs(e.Numbers[i][row]/first-1) > maxSteadyDeviation }
			switch {
			case first == 0, slices.Contains(payload.KnownSentinels, first), slices.ContainsFunc(rows, deviates):
			case slices.ContainsFunc(rows, func(row int) bool {
				return e.Numbers[i][row] != math.Trunc(e.Numbers[i][row])
			}):
				others = append(others, rows[0])
			default:
				whole = append(whole, rows[0])
			}
		}
		if len(whole) == 0 || len(others) == 0 {
			continue
		}

		bySize := func(x, y int) int {
			return cmp.Or(cmp.Compare(math.Abs(e.Numbers[i][x]), math.Abs(e.Numbers[i][y])), x-y)
		}
		large := slices.MaxFunc(whole, bySize)
		small := slices.MaxFunc(others, bySize)
		if traits.TensAbove(e.Numbers[i][large], e.Numbers[i][small]) {
			of := func(row int) string {
				return prose.Number(e.Numbers[i][row]) + " on device " +
					prose.Name(prose.Join(keys, func(k int) string { return e.Text(k, row) }))
			}
			out = append(out,
				model.Findingf("stream `%s`: column `%s` is %s, but %s. The devices may use different units, and "+
					"both values are stored as sent. If the units differ, configure both devices to send the same "+
					"one, or give one device its own mapping in %s, with a divisor (`divide`) on the column", s.Name,
					c.Name, of(large), of(small),
					model.EdgeFile))
		}
	}
	return out
}

// omittedZeros reports counts whose absence was interpreted as 0.
func omittedZeros(s *model.Stream, _ *model.Readings) []model.Finding {
	var names []string
	for _, c := range s.Columns {
		if c.Else == "0" {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return oneFinding("stream `%s`: devices seem to omit a count when it is zero, so 0 is stored whenever a message "+
		"has no value for %s. If an omitted count means unchanged instead, delete `else: 0` there in edge.yaml", s.Name,
		prose.Columns(names))
}

// rareMessageType reports a main value that changes together with another column, within a burst or with a new unit. A
// single message of another type is too little to infer a key from.
func rareMessageType(s *model.Stream, e *model.Readings) []model.Finding {
	main := s.MainIndex()
	if main < 0 {
		return nil
	}

	devices := e.RowsByDevice(s.KeyIndexes(), main)
	for k := range s.Columns {
		c := &s.Columns[k]
		if k == main || !mayBeMessageType(c) {
			continue
		}

		for _, device := range slices.Sorted(maps.Keys(devices)) {
			rows := devices[device]
			for i, gap := range e.Gaps(rows) {
				x := e.Numbers[main][rows[i]]
				y := e.Numbers[main][rows[i+1]]
				one := e.Text(k, rows[i])
				other := e.Text(k, rows[i+1])
				if one == other || one == "" || other == "" {
					continue
				}

				inBurst := gap < model.OneBurst && s.LongestGap > 10*gap
				jumpsAtOnce := inBurst && x*y != 0 && math.Abs(x-y) > max(math.Abs(x), math.Abs(y))/4
				notCurrent := x != y && marksNotCurrent(c, other)
				otherQuantity := c.IsUnitColumn() && !sameQuantity(one, other)
				if jumpsAtOnce || notCurrent || otherQuantity {
					return oneFinding("stream `%s`: readings with different `%[4]s` (`%[5]s` and `%[7]s`) overwrite "+
						"each other's latest `%[2]s` (%[3]s, then %[6]s). If `%[4]s` distinguishes sensors or "+
						"message types, keep a latest value for each with %[8]s",
						s.Name, s.Columns[main].Name, prose.Number(x), c.Name, prose.Clean(model.PlainValue(one), 30),
						prose.Number(y), prose.Clean(model.PlainValue(other), 30),
						model.Guess{Stream: s.Name, Key: append(s.Keys(), c.Name)}.Flag())
				}
			}
		}
	}
	return nil
}

// mayBeMessageType reports whether c has a few repeating values and is not a key, measurement or state.
func mayBeMessageType(c *model.Column) bool {
	fewValues := len(c.Stats.Distinct) <= model.MaxFlagValues && c.Stats.Repeats
	if c.Key || c.KeyGuessed || !fewValues {
		return false
	}
	state := vocab.StateName.MatchString(c.Name) || (c.Type == "STRING" && c.Stats.AreStates())
	return !c.IsMeasurement() && !state
}

// marksNotCurrent reports whether a flag's name, or a value, says that a reading is not a live one.
func marksNotCurrent(c *model.Column, value string) bool {
	return (c.Type == "BOOLEAN" && vocab.NotOfNow.MatchString(c.Name)) || vocab.NotOfNow.MatchString(value)
}
