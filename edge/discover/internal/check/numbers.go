package check

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// Numbers that do not fit the others of their column are reported.

// asDecimal names numbers that are filled up with zeros to two or four bytes.
func asDecimal(s *model.Stream, _ *model.Readings) []model.Finding {
	var list []string
	for _, c := range s.Columns {
		if n := len(c.Stats.First()); c.Type == "DOUBLE" && c.Stats.Padded() && c.Stats.Integers && c.Settings == nil &&
			(n == 4 || n == 8) {
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, c.Stats.First()))
		}
	}
	if len(list) == 0 {
		return nil
	}
	return oneFinding("%s: %s have zeros in front, and are read as decimal numbers. If they are codes, bits or "+
		"hexadecimal: %s", s.Name, prose.Clean(strings.Join(list, ", "), prose.MaxListLength),
		s.FixFor(firstListed(list), "type", "STRING"))
}

// magnitudeJumps names values that jump by ten, a hundred or a thousand: some of them may have another unit, or a
// lost decimal mark.
func magnitudeJumps(s *model.Stream, e *model.Readings) (out []model.Finding) {
	by := e.GroupBy(s.KeyIndexes())
	for i := range s.Columns {
		c, n, wild, said := &s.Columns[i], 0, 0, ""
		if c.Type != "DOUBLE" || !slices.Contains(s.Measurements(), c) {
			continue
		}
		for _, list := range e.NumberSeries(i, by) {
			for j := 1; j < len(list); j++ {
				x, y := list[j-1], list[j]
				if tens := traits.ByTens(x, y); tens > 0 {
					if tens == 3 && len(list) > 3 ||
						j > 1 && j < len(list)-1 && (movesPoint(x, y) || vocab.MovesSlowly(c.Name) && min(x, y) >= 100) { // once is enough: W, then kW
						n++
					}
					n, said = n+1,
						fmt.Sprintf("%s.%s jumps from %s to %s: has one of them another unit, or a lost decimal mark?",
							s.Name, c.Name, prose.Number(x), prose.Number(y))
				} else if x*y < 0 || x*y != 0 && math.Abs(math.Log10(y/x)) > 0.3 {
					wild++
				}
			}
		}
		if n > 1 && wild < 2*n { // among many other jumps these are chance
			out = append(out, model.Finding{Column: c.Name, Message: said})
		}
	}
	return out
}

// movesPoint reports two numbers of which only the smaller has a fraction, as when a device begins to count tenths.
func movesPoint(x, y float64) bool {
	small, large := min(math.Abs(x), math.Abs(y)), max(math.Abs(x), math.Abs(y))
	return small != math.Trunc(small) && large == math.Trunc(large)
}

// otherScales names a device whose numbers are whole, and tens larger than those with decimals of another one.
func otherScales(s *model.Stream, e *model.Readings) (out []model.Finding) {
	keys, measures := s.KeyIndexes(), s.Measurements()
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Type != "DOUBLE" || c.Stats.Integers || vocab.GenericValue.MatchString(traits.QuantityName(s, c)) ||
			!slices.Contains(measures, c) {
			continue
		}
		var whole, others []int // the first reading of each device
		for _, rows := range e.RowsByDevice(keys, i) {
			first := e.Numbers[i][rows[0]]
			switch {
			case first == 0, slices.Contains(payload.KnownSentinels, first),
				slices.ContainsFunc(rows, func(row int) bool { return math.Abs(e.Numbers[i][row]/first-1) > 0.5 }):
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
		if large, small := slices.MaxFunc(whole, bySize),
			slices.MaxFunc(others, bySize); traits.TensAbove(e.Numbers[i][large], e.Numbers[i][small]) {
			of := func(row int) string {
				return prose.Number(e.Numbers[i][row]) + " on " +
					prose.Clean(prose.Join(keys, func(k int) string { return e.Text(k, row) }), 60)
			}
			out = append(out,
				model.Findingf("%s.%s is %s, and %s. If one has another unit or counts tenths, set it as the others "+
					"are, or give it a mapping of its own with divide in %s", s.Name, c.Name, of(large), of(small),
					model.EdgeFile))
		}
	}
	return out
}

// zerosLeftOut names them.
func zerosLeftOut(s *model.Stream, _ *model.Readings) []model.Finding {
	var names []string
	for _, c := range s.Columns {
		if c.Else == "0" {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return oneFinding("%s: some messages lack counts that are never 0, and the lack was taken for 0: %s. If it "+
		"means: unchanged, take else out of edge.yaml", s.Name, prose.Clean(strings.Join(names, ", "), prose.MaxListLength))
}

// rareKind names a main value that is another one together with a second column, right after a reading or with
// another unit. One message of another kind is too little to find a key in.
func rareKind(s *model.Stream, e *model.Readings) []model.Finding {
	main := s.MainIndex()
	if main < 0 {
		return nil
	}
	devices := e.RowsByDevice(s.KeyIndexes(), main)
	for k := range s.Columns {
		c := &s.Columns[k]
		if k == main || c.Key || c.KeyGuessed || len(c.Stats.Distinct) > model.MaxFlagValues || c.IsMeasurement() ||
			vocab.StateName.MatchString(c.Name) || c.Type == "STRING" && c.Stats.AreStates() || !c.Stats.Repeats {
			continue
		}
		for _, device := range slices.Sorted(maps.Keys(devices)) {
			rows := devices[device]
			for i, gap := range e.Gaps(rows) {
				x, y, one, other := e.Numbers[main][rows[i]], e.Numbers[main][rows[i+1]], e.Text(k, rows[i]),
					e.Text(k, rows[i+1])
				atOnce := gap < model.OneBurst && s.LongestGap > 10*gap && x*y != 0 &&
					math.Abs(x-y) > max(math.Abs(x), math.Abs(y))/4
				if one != other && one != "" && other != "" &&
					(atOnce || x != y &&
						(c.Type == "BOOLEAN" && vocab.NotOfNow.MatchString(c.Name) || vocab.NotOfNow.MatchString(other)) ||
						c.IsUnitColumn() && !sameQuantity(one, other)) {
					return oneFinding("%s.%s is %s while %s is %s, and %s while it is %s. The last one wins. If "+
						"these are kinds of messages: %s",
						s.Name, s.Columns[main].Name, prose.Number(x), c.Name, prose.Clean(model.PlainValue(one), 30),
						prose.Number(y), prose.Clean(model.PlainValue(other), 30),
						model.Guess{Stream: s.Name, Key: append(s.Keys(), c.Name)}.Flag())
				}
			}
		}
	}
	return nil
}
