package discover

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// Numbers that do not fit the others of their column are named or asked about.

// series are the numbers of a column, one after the other, of each device.
func (e *evidence) series(c int, by []int) [][]float64 {
	out := make([][]float64, len(by)+1)
	for row, device := range by {
		if e.codes[c][row] > 0 {
			out[device] = append(out[device], e.numbers[c][row])
		}
	}
	return out
}

// leaps names values that jump by ten, a hundred or a thousand: some of them may have another unit, or a lost decimal mark.
func (s *stream) leaps(e *evidence) (out []Finding) {
	by := e.by(s.keyPlaces())
	for i := range s.columns {
		c, n, wild, said := &s.columns[i], 0, 0, ""
		if c.Type != "DOUBLE" || !slices.Contains(s.measures(), c) {
			continue
		}
		for _, list := range e.series(i, by) {
			for j := 1; j < len(list); j++ {
				x, y := list[j-1], list[j]
				if tens := byTens(x, y); tens > 0 {
					if tens == 3 && len(list) > 3 || j > 1 && j < len(list)-1 && (movesPoint(x, y) || movesSlowly(c.Name) && min(x, y) >= 100) { // once is enough: W, then kW
						n++
					}
					n, said = n+1, fmt.Sprintf("%s.%s jumps from %s to %s: has one of them another unit, or a lost decimal mark?", s.name, c.Name, short(x), short(y))
				} else if x*y < 0 || x*y != 0 && math.Abs(math.Log10(y/x)) > 0.3 {
					wild++
				}
			}
		}
		if n > 1 && wild < 2*n { // among many other jumps these are chance
			out = append(out, Finding{Column: c.Name, Message: said})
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
func (s *stream) otherScales(e *evidence) (out []Finding) {
	keys, measures := s.keyPlaces(), s.measures()
	for i := range s.columns {
		c := &s.columns[i]
		if c.Type != "DOUBLE" || c.v.whole || oneValue.MatchString(s.what(c)) || !slices.Contains(measures, c) {
			continue
		}
		var whole, others []int // the first reading of each device
		for _, rows := range e.inOrder(keys, i) {
			first := e.numbers[i][rows[0]]
			switch {
			case first == 0, slices.Contains(noValues, first), slices.ContainsFunc(rows, func(row int) bool { return math.Abs(e.numbers[i][row]/first-1) > 0.5 }):
			case slices.ContainsFunc(rows, func(row int) bool { return e.numbers[i][row] != math.Trunc(e.numbers[i][row]) }):
				others = append(others, rows[0])
			default:
				whole = append(whole, rows[0])
			}
		}
		if len(whole) == 0 || len(others) == 0 {
			continue
		}
		bySize := func(x, y int) int {
			return cmp.Or(cmp.Compare(math.Abs(e.numbers[i][x]), math.Abs(e.numbers[i][y])), x-y)
		}
		if large, small := slices.MaxFunc(whole, bySize), slices.MaxFunc(others, bySize); tensAbove(e.numbers[i][large], e.numbers[i][small]) {
			of := func(row int) string {
				return short(e.numbers[i][row]) + " on " + clean(joined(keys, func(k int) string { return e.text(k, row) }), 60)
			}
			out = append(out, findingf("%s.%s is %s, and %s. If one has another unit or counts tenths, set it as the others are, or give it a mapping of its own with divide in %s", s.name, c.Name, of(large), of(small), edgeFile))
		}
	}
	return out
}

// tensAbove reports a number that is roughly ten, a hundred or a thousand times that of another device.
func tensAbove(large, small float64) bool {
	tens := math.Log10(large / small)
	return tens > 0.5 && tens < 3.5 && math.Abs(tens-math.Round(tens)) < 0.15*math.Round(tens)
}

// ofCounts are names of objects with a count for each kind of thing.
var ofCounts = lazy(`(^|_)(counts?|occupancy|people|persons|vehicles|objects|classes)$`)

// lacksZeros reports small counts that are never 0, and that their object sometimes lacks.
func (f *field) lacksZeros() bool {
	other := func(k *field) bool { return k.v.numbers < k.n || !k.v.whole || k.v.lo < 1 }
	lacks := func(k *field) bool { return k.n < len(f.objects) && k.v.lo <= 3 }
	inTurn := len(f.kids) > 1 && !slices.ContainsFunc(f.objects, func(o part) bool { return len(o.Members) != 1 }) // each has messages of its own
	return ofCounts.MatchString(snake(f.key)) && !inTurn && !slices.ContainsFunc(f.kids, other) && slices.ContainsFunc(f.kids, lacks)
}

// zerosLeftOut names them.
func (s *stream) zerosLeftOut(_ *evidence) []Finding {
	var names []string
	for _, c := range s.columns {
		if c.Else == "0" {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return oneFinding("%s: some messages lack counts that are never 0, and the lack was taken for 0: %s. If it means: unchanged, take else out of edge.yaml", s.name, clean(strings.Join(names, ", "), maxNamed))
}

// thousands are numbers whose mark may be a decimal one, or one between thousands.
var thousands = lazy(`^[+-]?[1-9]\d{0,2}[.,]\d{3}([^\d.,].*)?$`)

// confirmMark decides what 1,234 means when no other value of the column shows it, going by the device's other fields.
func (a *drafter) confirmMark(stream string, c *col, all []source) {
	uses := func(decimal string) bool {
		return slices.ContainsFunc(all, func(s source) bool {
			return decimal == "." && (s.v.quoted > 0 && !s.v.whole && s.v.local+s.v.units == 0 || s.v.units > 0 && s.v.decimal == "" && strings.Contains(s.v.first(), ".") && !thousands.MatchString(s.v.first())) || s.v.decimal == decimal && slices.ContainsFunc(s.v.distinct, func(v string) bool { return strings.Contains(v, ",") && !thousands.MatchString(v) })
		})
	}
	if marked := func(v string) bool { return strings.ContainsAny(v, ".,") }; c.Type == "DOUBLE" && c.v.numbers == 0 && !slices.ContainsFunc(c.v.distinct, marked) && c.From != "$" && uses(",") {
		c.Decimal = "," // 967 now, 1.204 later
		return
	}
	if c.Units != nil && !slices.ContainsFunc(c.v.distinct, c.v.mayHaveThousands) {
		return
	}
	mark, word, other := ",", "comma", "."
	if c.Decimal == "" && c.Type == "DOUBLE" && c.v.numbers == 0 && c.From != "$" && !position.MatchString(c.Name) && measureWithComma(all) || c.Decimal == "" && c.Unit != "" && (uses(",") || inThousands[c.Unit] && !uses(".")) {
		mark, word, other = ".", "point", ","
	} else if !strings.HasPrefix(c.Decimal, ",") {
		return
	}
	at := slices.IndexFunc(c.v.distinct, func(v string) bool { return strings.Contains(v, mark) })
	if at < 0 {
		return
	}
	if slices.ContainsFunc(c.v.distinct, func(v string) bool { return strings.Contains(v, mark) && !thousands.MatchString(v) }) {
		points := func(s source) bool {
			return !s.v.whole && (s.v.numbers > 0 || s.v.quoted > 0 && !thousands.MatchString(s.v.first())) && s.v.local+s.v.units == 0
		}
		if mark == "," && c.Unit == "" && !c.v.sure && slices.ContainsFunc(all, points) {
			a.note(NumberFormat, stream, "%s is %s, and was read with a decimal comma. Other numbers of the device have a point. If these are two values, take them apart with part in edge.yaml", c.Name, clean(c.v.distinct[at], 30))
		}
		return
	}
	separatesThousands := uses(other) || c.Units != nil || slices.ContainsFunc(c.v.distinct, hundreds.MatchString)
	role, opposite := "decimal", other
	if separatesThousands {
		role, opposite = "thousands", mark
	}
	a.note(NumberFormat, stream, "%s is %s, and the %s was read as a %s separator. If that is wrong: %s", c.Name, clean(c.v.distinct[at], 30), word, role, Setting{stream, c.Name, "decimal", opposite})
	if separatesThousands {
		c.Decimal, c.v.lo, c.v.hi = other, math.Inf(1), math.Inf(-1)
		for _, text := range c.v.distinct {
			if f, ok := c.v.inUnit(text, other); ok {
				c.v.lo, c.v.hi = min(c.v.lo, f), max(c.v.hi, f)
			}
		}
	} else if mark == "," && c.v.size() < 100 && !slices.ContainsFunc(c.v.distinct, func(v string) bool { return !behindComma.MatchString(v) }) {
		c.Decimal = decode.LastMark // it always has its decimals, so 12.375 will not be thousands
	}
}

// inThousands are units in which thousands are more usual than three decimals.
var inThousands = setOf("kg g W Wh l L ppm lx lux hPa mbar Pa rpm km mm")

// hundreds are numbers that need no mark yet: 992 beside 1,001.
var hundreds = lazy(`^-?[1-9]\d\d([^\d.,]|$)`)

// hasDecimals reports numbers that always have their decimals behind a comma, and not just one if they are near a thousand. When 1.452 comes, its
// sender has changed to the point.
func (s *values) hasDecimals() bool {
	return s.decimal == "," && !s.sure && !slices.ContainsFunc(s.distinct, func(text string) bool {
		m := behindComma.FindStringSubmatch(text)
		return m == nil || len(m[1]) == 3 || len(m[1]) == 1 && s.size() >= 100
	})
}

var behindComma = lazy(`^[+-]?\d+,(\d+)`)

// rareKind names a main value that is another one together with a second column, right after a reading or with another unit. One message
// of another kind is too little to find a key in.
func (s *stream) rareKind(e *evidence) []Finding {
	main := s.mainPlace()
	if main < 0 {
		return nil
	}
	devices := e.inOrder(s.keyPlaces(), main)
	for k := range s.columns {
		c := &s.columns[k]
		if k == main || c.key || c.asked || len(c.v.distinct) > maxFlagValues || c.isMeasured() || stateName.MatchString(c.Name) || c.Type == "STRING" && c.v.areStates() || !c.v.again {
			continue
		}
		for _, device := range slices.Sorted(maps.Keys(devices)) {
			rows := devices[device]
			for i, gap := range e.gaps(rows) {
				x, y, one, other := e.numbers[main][rows[i]], e.numbers[main][rows[i+1]], e.text(k, rows[i]), e.text(k, rows[i+1])
				atOnce := gap < oneBurst && s.pause > 10*gap && x*y != 0 && math.Abs(x-y) > max(math.Abs(x), math.Abs(y))/4
				if one != other && one != "" && other != "" && (atOnce || x != y && (c.Type == "BOOLEAN" && notOfNow.MatchString(c.Name) || notOfNow.MatchString(other)) || c.isUnit() && !sameQuantity(one, other)) {
					return oneFinding("%s.%s is %s while %s is %s, and %s while it is %s. The last one wins. If these are kinds of messages: %s",
						s.name, s.columns[main].Name, short(x), c.Name, clean(plainValue(one), 30), short(y), clean(plainValue(other), 30), guess{stream: s.name, key: append(s.keys(), c.Name)}.flag())
				}
			}
		}
	}
	return nil
}

// notOfNow are members and words that mark a message whose value is not the present one.
var notOfNow = lazy(`(?i)^(is_)?(ack|buffered|history|historic(al)?|replay(ed)?|backlog|forecast|set|write)$`)

// measureWithComma reports texts of which one moves and has a decimal comma, while none has a decimal point for sure.
func measureWithComma(all []source) bool {
	sure := func(s source, mark string) bool {
		return slices.ContainsFunc(s.v.distinct, func(v string) bool { return strings.Contains(v, mark) && !thousands.MatchString(v) })
	}
	return slices.ContainsFunc(all, func(s source) bool { return s.v.decimal == "," && len(s.v.distinct) > 2 && sure(s, ",") }) &&
		!slices.ContainsFunc(all, func(s source) bool { return s.v.quoted > 0 && sure(s, ".") })
}
