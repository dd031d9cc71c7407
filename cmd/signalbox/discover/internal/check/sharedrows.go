package check

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/internal/wording"
)

// These checks test the readings against the rule that one row is one device, however the key was chosen.

// minRounds is the number of bursts needed to establish their size.
const minRounds = 3

// overwrittenReadings finds readings of which only one would be kept.
func overwrittenReadings(s *model.Stream, e *model.Readings, keys []int) string {
	if n := e.Collisions(keys); n > 0 {
		return mixedDevicesText(s, "one message had different values for the same timestamp ("+wording.Count(n,
			"reading")+"), of which only the last is shown", nil)
	}
	return ""
}

// missingKeyColumns finds columns that may belong to the key.
func missingKeyColumns(s *model.Stream, e *model.Readings, keys []int) string {
	var list []string
	var id *model.Column
	unsettled := traits.Unsettled(s, e, keys, func(i int) model.Rank { return traits.RankBeside(s, i) })
	actsAsKey := func(i int) bool {
		return rotatesInRow(s, e, keys, i) || rotatesInBursts(s, e, keys, i) || mayProveKeyLater(s, e, keys, i)
	}

	for i := range s.Columns {
		c := &s.Columns[i]
		if c.KeyGuessed || c.KeyRejected {
			continue
		}
		if slices.Contains(unsettled, i) || (!c.Key && actsAsKey(i)) {
			list = append(list, fmt.Sprintf("`%s` (e.g. %s)", c.Name, c.Stats.Examples()))
			id = cmp.Or(id, c)
		}
	}

	if len(list) > 0 {
		return mixedDevicesText(s, "the values of "+prose.Labelled("column", list)+" look like device IDs", id)
	}
	if c := traits.ExplainingColumn(s, e, keys, nil, false); c >= 0 {
		return mixedDevicesText(s, traits.DescribeConflict(s, e, c, keys), &s.Columns[c])
	}
	return ""
}

// rotatesInRow reports names that rotate within a row. It finds devices even when their readings are equal.
func rotatesInRow(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col := &s.Columns[c]
	r := traits.RankBeside(s, c)
	namedAsKey := r != model.RankNone && r != model.RankKind
	holdsNames := col.Type == "STRING" || r == model.RankPart
	if !namedAsKey || len(col.Stats.Distinct) < 2 || !holdsNames {
		return false
	}

	seq := e.Sequence(keys, c)
	if col.Type != "STRING" { // such as the pin numbers of a board
		irregular := seq.Changes > 0 && seq.Stays > 0 && !seq.Even
		return irregular && !strings.HasPrefix(vocab.LastPart(col.Name), "chan") &&
			len(col.Stats.Distinct) <= traits.MaxRooms
	}
	return rotates(seq) && seq.Changes > 2
}

// rotatesInBursts reports words that rotate within each burst, in messages with the same fields. They cannot be
// states, because the last would always win.
func rotatesInBursts(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	v := s.Columns[c].Stats
	repeatingWords := v.Words >= v.Count && len(v.Distinct) > 1 && v.Repeats
	if !repeatingWords || v.AreUnits() || len(s.Columns) < len(keys)+2 {
		return false
	}
	seq := e.Sequence(keys, c)
	inBursts := seq.Quick*2 >= seq.Changes && seq.Quick < seq.Changes
	return rotates(seq) && inBursts && !traits.OtherFields(s, e, c)
}

// alternatingValues finds a value that alternates between a few levels, as when several devices share a row.
func alternatingValues(s *model.Stream, e *model.Readings, by []int) string {
	for i := range s.Columns {
		c := &s.Columns[i]
		signalLevel := vocab.Diagnostic.MatchString(c.Name) && c.Stats.Min < 0
		discrete := vocab.NotAveraged.MatchString(c.Name) && !vocab.Position.MatchString(c.Name)
		if !isNumericValue(c) || signalLevel || discrete {
			continue
		}
		for _, list := range e.NumberSeries(i, by) {
			// A loose probe alternates with a sentinel.
			list = slices.DeleteFunc(list, func(f float64) bool { return slices.Contains(payload.KnownSentinels, f) })

			// Integers that differ by 1 are a switch, or noise in the last digit.
			if traits.GoesRound(list) && (!c.Stats.Integers || slices.Max(list)-slices.Min(list) > 1) {
				return mixedDevicesText(s, fmt.Sprintf("column `%s` alternates between %s and %s, as if two devices took "+
					"turns", c.Name, prose.Number(list[0]), prose.Number(list[1])), nil)
			}
		}
	}
	return ""
}

// cyclingValues finds the same pattern as alternatingValues in the main value, but by its period. That tolerates many
// devices and lost messages.
func cyclingValues(s *model.Stream, e *model.Readings) string {
	at := s.MainIndex()
	if at < 0 || (s.Columns[at].Stats.Integers && s.Columns[at].Stats.Max-s.Columns[at].Stats.Min < 2) {
		return ""
	}

	devices := e.RowsByDevice(s.KeyIndexes(), at)
	for _, device := range slices.Sorted(maps.Keys(devices)) {
		rows := slices.DeleteFunc(devices[device], func(row int) bool {
			return slices.Contains(payload.KnownSentinels, e.Numbers[at][row])
		})
		if wait := cycleTime(e, rows, at); wait > 0 {
			first := prose.Join(rows[:3], func(row int) string { return prose.Number(e.Numbers[at][row]) })
			return mixedDevicesText(s, fmt.Sprintf("column `%s` cycles through values (e.g. %s) that repeat every %s, as "+
				"if several devices took turns", s.Columns[at].Name, first, wait.Round(model.MinInterval)), nil)
		}
	}
	return ""
}

// burstValues finds a field with several different values in every burst. One device would send it once. If numbers is
// set, only numeric fields count.
func burstValues(s *model.Stream, e *model.Readings, by []int, numbers bool) string {
	for i, c := range s.Columns {
		isKey := c.Key || c.From == "key($.*)"
		wrongType := numbers && c.Type != "DOUBLE"
		if wrongType || len(s.Drafts[0].Others) > 0 || isKey {
			continue
		}

		transient := vocab.TransientName.MatchString(c.Name) && c.Type != "STRING"
		metadata := traits.IsMetadata(&c) || transient || vocab.TimeNames.MatchString(c.Name)
		diagnostic := vocab.Diagnostic.MatchString(c.Name) && c.Stats.Min > 0
		state := c.Stats.AreStates() && len(s.Keys()) > 0
		if metadata || diagnostic || state {
			continue
		}

		devices := make([][]int, len(by)+1)
		for row, device := range by {
			if e.Codes[i][row] > 0 {
				devices[device] = append(devices[device], row)
			}
		}

		for _, rows := range devices {
			n := burstSize(e, rows)
			for from := 0; n > 1 && from+n <= len(rows); from += n {
				if !slices.ContainsFunc(rows[from:from+n], func(row int) bool {
					return e.Codes[i][row] != e.Codes[i][rows[from]]
				}) {
					n = 0
				}
			}

			if n > 1 {
				sample := func(n int) string {
					return prose.Clean(model.PlainValue(e.Texts[i][e.Codes[i][rows[n]]]),
						30)
				}
				evidence := fmt.Sprintf("messages arrive in bursts of %d with different values of `%s` (`%s`, `%s`)", n,
					c.Name, sample(0), sample(1))
				return mixedDevicesText(s, evidence, &c)
			}
		}
	}
	return ""
}

// burstSize returns the number of readings between long pauses if it is constant, or 0.
func burstSize(e *model.Readings, rows []int) int {
	for n := 2; n <= payload.MaxPositions && len(rows) >= minRounds*n; n++ {
		within := time.Duration(0)
		between := time.Duration(math.MaxInt64)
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

// mayProveKeyLater reports a non-key column that changes like device names, in a capture too short to be sure.
func mayProveKeyLater(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col := &s.Columns[c]
	if !e.Brief || col.InTopic || col.KeyRejected {
		return false
	}
	rank := traits.RankByName(*col)
	if rank == model.RankPosition || col.Stats.AreStates() || col.Stats.AreUnits() {
		return false
	}

	seq := e.Sequence(keys, c)
	idLike := col.Stats.Words > 0 || col.Stats.Repeats || col.Stats.LongNumbers()
	ids := traits.Identifies(col) && idLike
	erratic := !seq.Even && !seq.Slow && seq.Changes*2 > seq.Pairs
	switch {
	case seq.Changes == 0, seq.Together:
		return false
		// Nothing else names a device, and the timing is not that of a single device.
	case !traits.KeyNamesDevices(s, e, keys) && erratic && isUnclassifiedString(col):
		return true
	case rank == model.RankNone:
		return false
	case ids && !traits.KeyNamesDevices(s, e, keys):
		return e.TooFewMessages(keys) || vocab.IsHardID(col.Stats.First())
	}

	weaklyNamedNumber := col.Type == "DOUBLE" && rank > model.RankPart
	reading := weaklyNamedNumber && (traits.KeyNamesDevices(s, e, keys) || vocab.IsKnownWord(vocab.LastPart(col.Name)))
	if e.TooFewMessages(keys) && !seq.Slow && !reading {
		return true
	}
	return seq.Changes*2 >= seq.Pairs && traits.Jumps(s, e, keys) && !vocab.SlowQuantity.MatchString(col.Name)
}

// isUnclassifiedString reports a string that is not known to be a value, time or message ID.
func isUnclassifiedString(c *model.Column) bool {
	text := (c.Stats.Words > 0 || c.Stats.LooksLikeID) && !c.Split
	if !text || c.Stats.ArePerMessage() {
		return false
	}
	return !vocab.TransientName.MatchString(vocab.Snake(c.Name)) && !vocab.GenericValue.MatchString(c.Name) &&
		c.From != "$"
}
