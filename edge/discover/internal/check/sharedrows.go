package check

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// Each row is one device, and each device is one row. However a key was found, the readings are held against these
// two; where they do not bear it out, the user says what the key is.

// overwrittenReadings finds readings of which only one would be kept.
func overwrittenReadings(s *model.Stream, e *model.Readings, keys []int) string {
	if n := e.Collisions(keys); n > 0 {
		return prose.Count(n, "reading") + " of the same message and time say different things, and nothing tells " +
			"them apart. The newest values show the last one"
	}
	return ""
}

// missingKeyColumns finds columns that may belong to the key.
func missingKeyColumns(s *model.Stream, e *model.Readings, keys []int) string {
	var list []string
	unsettled := traits.Unsettled(s, e, keys, func(i int) model.Rank { return traits.RankBeside(s, i) })
	for i := range s.Columns {
		if c := &s.Columns[i]; !c.KeyGuessed && !c.KeyRejected &&
			(slices.Contains(unsettled, i) ||
				!c.Key && (takesTurns(s, e, keys, i) || fillsBursts(s, e, keys, i) || mayDiffer(s, e, keys, i))) {
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, c.Stats.Examples()))
		}
	}
	if len(list) > 0 {
		return "one row has several of " + prose.Clean(strings.Join(list, ", and of "), 160) +
			". They may be different devices or measurements"
	}
	if c := traits.ExplainingColumn(s, e, keys, nil, false); c >= 0 {
		return traits.DescribeConflict(s, e, c, keys) + ". These are in one row, and may be different devices"
	}
	return ""
}

// takesTurns reports names that go round within a row: devices may have the same readings.
func takesTurns(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col := &s.Columns[c]
	r := traits.RankBeside(s, c)
	if r == model.RankNone || r == model.RankKind || len(col.Stats.Distinct) < 2 ||
		col.Type != "STRING" && r != model.RankPart {
		return false
	}
	k := e.Sequence(keys, c)
	if col.Type != "STRING" { // the pins of a board
		return k.Changes > 0 && k.Stays > 0 && !k.Even && !strings.HasPrefix(vocab.LastPart(col.Name), "chan") &&
			len(col.Stats.Distinct) <= traits.MaxRooms
	}
	return k.InTurn && k.Changes == k.Pairs && k.Changes > 2
}

// fillsBursts reports words that go round within each burst of a row, in messages with the same fields. Whatever they
// are called, they are no states: the last one would always win.
func fillsBursts(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	if v := s.Columns[c].Stats; v.Words < v.Count || len(v.Distinct) < 2 || !v.Repeats || v.AreUnits() ||
		len(s.Columns) < len(keys)+2 {
		return false
	}
	k := e.Sequence(keys, c)
	return k.InTurn && k.Changes == k.Pairs && k.Quick*2 >= k.Changes && k.Quick < k.Changes && !traits.OtherFields(s, e, c)
}

// alternatingValues finds values that go round between a few that each come again: several devices send them, and no
// key says which.
func alternatingValues(s *model.Stream, e *model.Readings, by []int) string {
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Type != "DOUBLE" || c.Key || vocab.Diagnostic.MatchString(c.Name) && c.Stats.Min < 0 ||
			vocab.NotAveraged.MatchString(c.Name) && !vocab.Position.MatchString(c.Name) {
			continue
		}
		for _, list := range e.NumberSeries(i, by) {
			list = slices.DeleteFunc(list, func(f float64) bool { return slices.Contains(payload.KnownSentinels, f) }) // a loose probe

			// else it is off and on, or the last digit
			if traits.GoesRound(list) && (!c.Stats.Integers || slices.Max(list)-slices.Min(list) > 1) {
				return fmt.Sprintf("%s goes to and fro between %s and %s. Several devices may send it",
					c.Name, prose.Number(list[0]), prose.Number(list[1]))
			}
		}
	}
	return ""
}

// cyclingValues finds the same by the clock, in the main value. So there may be many devices, and messages may be lost.
func cyclingValues(s *model.Stream, e *model.Readings) string {
	at := s.MainIndex()
	if at < 0 || s.Columns[at].Stats.Integers && s.Columns[at].Stats.Max-s.Columns[at].Stats.Min < 2 {
		return ""
	}
	devices := e.RowsByDevice(s.KeyIndexes(), at)
	for _, device := range slices.Sorted(maps.Keys(devices)) {
		rows := slices.DeleteFunc(devices[device], func(row int) bool {
			return slices.Contains(payload.KnownSentinels, e.Numbers[at][row])
		})
		if wait := cycleTime(e, rows, at); wait > 0 {
			first := prose.Join(rows[:3], func(row int) string { return prose.Number(e.Numbers[at][row]) })
			return fmt.Sprintf("%s jumps (%s), and each number comes again after %s. Several devices may send it",
				s.Columns[at].Name, first, wait.Round(model.MinInterval))
		}
	}
	return ""
}

// burstValues finds a value that comes several times in each round, and differs then: one device says it once.
func burstValues(s *model.Stream, e *model.Readings, by []int, numbers bool) string {
	for i, c := range s.Columns {
		excluded := numbers && c.Type != "DOUBLE" || len(s.Drafts[0].Others) > 0 || c.Key || c.From == "key($.*)"
		metadata := traits.IsMetadata(&c) || vocab.TransientName.MatchString(c.Name) && c.Type != "STRING" ||
			vocab.TimeNames.MatchString(c.Name)
		diagnostic := vocab.Diagnostic.MatchString(c.Name) && c.Stats.Min > 0
		state := c.Stats.AreStates() && len(s.Keys()) > 0
		if excluded || metadata || diagnostic || state {
			continue
		}
		devices := make([][]int, len(by)+1)
		for row, device := range by {
			if e.Codes[i][row] > 0 {
				devices[device] = append(devices[device], row)
			}
		}
		for _, rows := range devices {
			n := perRound(e, rows)
			for from := 0; n > 1 && from+n <= len(rows); from += n {
				if !slices.ContainsFunc(rows[from:from+n], func(row int) bool {
					return e.Codes[i][row] != e.Codes[i][rows[from]]
				}) {
					n = 0
				}
			}
			if n > 1 {
				return fmt.Sprintf("%s comes %d times in each round, with different values (%s, %s). Several "+
					"devices may send it", c.Name, n, prose.Clean(model.PlainValue(e.Texts[i][e.Codes[i][rows[0]]]), 30),
					prose.Clean(model.PlainValue(e.Texts[i][e.Codes[i][rows[1]]]), 30))
			}
		}
	}
	return ""
}

// perRound is how many of some readings stand between two long pauses, when that is always the same, three times or
// more; else 0.
func perRound(e *model.Readings, rows []int) int {
	for n := 2; n <= payload.MaxPositions && len(rows) >= 3*n; n++ {
		within, between := time.Duration(0), time.Duration(math.MaxInt64)
		for i := 1; i < len(rows); i++ {
			if gap := e.Times[rows[i]].Sub(e.Times[rows[i-1]]); i%n == 0 {
				between = min(between, gap)
			} else if within = max(within, gap.Abs()); e.Message(rows[i]) == e.Message(rows[i-1]) {
				return 0
			}
		}
		if between > 2*within {
			return n
		}
	}
	return 0
}

// mayDiffer reports a column that is no key, and changes within a row as the names of devices might. Only a longer
// time would show it.
func mayDiffer(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col := &s.Columns[c]
	if !e.Brief || col.InTopic || col.KeyRejected || traits.RankByName(*col) == model.RankPosition ||
		col.Stats.AreStates() || col.Stats.AreUnits() {
		return false
	}
	k, ids := e.Sequence(keys, c),
		traits.Identifies(col) && (col.Stats.Words > 0 || col.Stats.Repeats || col.Stats.LongNumbers())
	switch {
	case k.Changes == 0, k.Together:
		return false
	// nothing else names a device, and no interval shows one
	case !traits.KeyNamesDevices(s, e, keys) && !k.Even && !k.Slow && k.Changes*2 > k.Pairs && isAnyText(col):
		return true
	case traits.RankByName(*col) == model.RankNone:
		return false
	case ids && !traits.KeyNamesDevices(s, e, keys): // and nothing else names a device
		return e.TooFewMessages(keys) || vocab.IsHardID(col.Stats.First())
	}
	reading := col.Type == "DOUBLE" && traits.RankByName(*col) > model.RankPart &&
		(traits.KeyNamesDevices(s, e, keys) || vocab.IsKnownWord(vocab.LastPart(col.Name)))
	return e.TooFewMessages(keys) && !k.Slow && !reading ||
		k.Changes*2 >= k.Pairs && traits.Jumps(s, e, keys) && !vocab.SlowQuantity.MatchString(col.Name)
}

// isAnyText reports a string that is not known to be a value, a time or a number of a message.
func isAnyText(c *model.Column) bool {
	return (c.Stats.Words > 0 || c.Stats.LooksLikeID) && !c.Split && !c.Stats.ArePerMessage() &&
		!vocab.TransientName.MatchString(vocab.Snake(c.Name)) && !vocab.GenericValue.MatchString(c.Name) && c.From != "$"
}
