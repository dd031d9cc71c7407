package discover

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

// Each row is one device, and each device is one row. However a key was found, the readings are held against these two; where they
// do not bear it out, a person says what the key is.

// hidden finds readings of which only one would be kept.
func (s *stream) hidden(e *evidence, keys []int) string {
	if n := e.twice(keys); n > 0 {
		return count(n, "reading") + " of the same message and time say different things, and nothing tells them apart. The newest values show the last one"
	}
	return ""
}

// missing finds columns that may belong to the key.
func (s *stream) missing(e *evidence, keys []int) string {
	var list []string
	unsettled := s.unsettled(e, keys, s.rankBeside)
	for i := range s.columns {
		if c := &s.columns[i]; !c.asked && !c.passed && (slices.Contains(unsettled, i) || !c.key && (s.takesTurns(e, keys, i) || s.fillsBursts(e, keys, i) || s.mayDiffer(e, keys, i))) {
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, c.v.examples()))
		}
	}
	if len(list) > 0 {
		return "one row has several of " + clean(strings.Join(list, ", and of "), 160) + ". They may be different devices or measurements"
	}
	if c := s.explains(e, keys, nil, false); c >= 0 {
		return s.clash(e, c, keys) + ". These are in one row, and may be different devices"
	}
	return ""
}

// takesTurns reports names that go round within a row: devices may have the same readings.
func (s *stream) takesTurns(e *evidence, keys []int, c int) bool {
	col := &s.columns[c]
	r := s.rankBeside(c)
	if r == noKey || r == kind || len(col.v.distinct) < 2 || col.Type != "STRING" && r != place {
		return false
	}
	k := e.course(keys, c)
	if col.Type != "STRING" { // the pins of a board
		return k.changes > 0 && k.stays > 0 && !k.even && !strings.HasPrefix(lastPart(col.Name), "chan") && len(col.v.distinct) <= maxRooms
	}
	return k.inTurn && k.changes == k.pairs && k.changes > 2
}

// fillsBursts reports words that go round within each burst of a row, in messages with the same members. Whatever they are called,
// they are no states: the last one would always win.
func (s *stream) fillsBursts(e *evidence, keys []int, c int) bool {
	if v := s.columns[c].v; v.words < v.n || len(v.distinct) < 2 || !v.again || v.areUnits() || len(s.columns) < len(keys)+2 {
		return false
	}
	k := e.course(keys, c)
	return k.inTurn && k.changes == k.pairs && k.quick*2 >= k.changes && k.quick < k.changes && !s.otherMembers(e, c)
}

// swings finds values that go round between a few that each come again: several devices send them, and no key says which.
func (s *stream) swings(e *evidence, by []int) string {
	for i := range s.columns {
		c := &s.columns[i]
		if c.Type != "DOUBLE" || c.key || noLimit.MatchString(c.Name) && c.v.lo < 0 || noMean.MatchString(c.Name) && !position.MatchString(c.Name) {
			continue
		}
		for _, list := range e.series(i, by) {
			list = slices.DeleteFunc(list, func(f float64) bool { return slices.Contains(noValues, f) }) // a loose probe

			if goesRound(list) && (!c.v.whole || slices.Max(list)-slices.Min(list) > 1) { // else it is off and on, or the last digit
				return fmt.Sprintf("%s goes to and fro between %s and %s. Several devices may send it", c.Name, short(list[0]), short(list[1]))
			}
		}
	}
	return ""
}

// comesRound finds the same by the clock, in the main value. So there may be many devices, and messages may be lost.
func (s *stream) comesRound(e *evidence) string {
	at := s.mainPlace()
	if at < 0 || s.columns[at].v.whole && s.columns[at].v.hi-s.columns[at].v.lo < 2 {
		return ""
	}
	devices := e.inOrder(s.keyPlaces(), at)
	for _, device := range slices.Sorted(maps.Keys(devices)) {
		rows := slices.DeleteFunc(devices[device], func(row int) bool { return slices.Contains(noValues, e.numbers[at][row]) })
		if wait := e.round(rows, at); wait > 0 {
			first := joined(rows[:3], func(row int) string { return short(e.numbers[at][row]) })
			return fmt.Sprintf("%s jumps (%s), and each number comes again after %s. Several devices may send it", s.columns[at].Name, first, wait.Round(leastPace))
		}
	}
	return ""
}

// goesRound reports numbers that are far from the one before, and near the one two, three or four before.
func goesRound(list []float64) bool {
	apart := func(n int) (least, most float64) {
		least = math.Inf(1)
		for i := n; i < len(list); i++ {
			d := math.Abs(list[i] - list[i-n])
			least, most = min(least, d), max(most, d)
		}
		return least, most
	}
	least, _ := apart(1)
	for n := 2; n <= 4 && len(list) >= 3*n; n++ {
		if _, most := apart(n); least > 4*most && least > leastJump*math.Abs(list[0]) && least > 0 {
			return true
		}
	}
	return false
}

// bursts finds a value that comes several times in each round, and differs then: one device says it once.
func (s *stream) bursts(e *evidence, by []int, numbers bool) string {
	for i, c := range s.columns {
		if numbers && c.Type != "DOUBLE" || len(s.tables[0].others) > 0 || c.key || c.From == "key($.*)" || c.describes() || passing.MatchString(c.Name) && c.Type != "STRING" || timeNames.MatchString(c.Name) || noLimit.MatchString(c.Name) && c.v.lo > 0 || c.v.areStates() && len(s.keys()) > 0 {
			continue
		}
		devices := make([][]int, len(by)+1)
		for row, device := range by {
			if e.codes[i][row] > 0 {
				devices[device] = append(devices[device], row)
			}
		}
		for _, rows := range devices {
			n := e.perRound(rows)
			for from := 0; n > 1 && from+n <= len(rows); from += n {
				if !slices.ContainsFunc(rows[from:from+n], func(row int) bool { return e.codes[i][row] != e.codes[i][rows[from]] }) {
					n = 0
				}
			}
			if n > 1 {
				return fmt.Sprintf("%s comes %d times in each round, with different values (%s, %s). Several devices may send it", c.Name, n, clean(plainValue(e.texts[i][e.codes[i][rows[0]]]), 30), clean(plainValue(e.texts[i][e.codes[i][rows[1]]]), 30))
			}
		}
	}
	return ""
}

// perRound is how many of some readings stand between two long pauses, when that is always the same, three times or more; else 0.
func (e *evidence) perRound(rows []int) int {
	for n := 2; n <= maxPlaces && len(rows) >= 3*n; n++ {
		within, between := time.Duration(0), time.Duration(math.MaxInt64)
		for i := 1; i < len(rows); i++ {
			if gap := e.times[rows[i]].Sub(e.times[rows[i-1]]); i%n == 0 {
				between = min(between, gap)
			} else if within = max(within, gap.Abs()); e.message(rows[i]) == e.message(rows[i-1]) {
				return 0
			}
		}
		if between > 2*within {
			return n
		}
	}
	return 0
}
