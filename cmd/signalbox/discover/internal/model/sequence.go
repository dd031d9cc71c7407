package model

import (
	"slices"
	"time"

	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// Devices report concurrently, so their names recur. The states of one device succeed each other at its interval.

// Sequence describes the order of the values of some columns within each group of readings.
type Sequence struct {
	Pairs    int  // the readings that follow another one of their group
	Changes  int  // the pairs in which the value changes
	Returns  int  // the changes to a value that has occurred before
	Stays    int  // the pairs that keep their value over a gap longer than a burst
	Quick    int  // the changes within a burst
	Together bool // two values occur in one message
	Slow     bool // the value never changes quickly
	Even     bool // the readings come at one interval, as those of one device do
	Regular  bool // each device has a steady interval, over three readings or more
	InTurn   bool // the values cycle in a fixed order, like polled devices
}

// Sequence analyzes the order of the values of columns, within each group of readings that have the same keys.
func (e *Readings) Sequence(keys []int, columns ...int) Sequence {
	devices := e.RowsByDevice(keys, columns[0])
	codes := e.GroupBy(columns)
	seq := Sequence{Slow: true, Regular: len(devices) > 1}
	intervalGaps := 0
	uneven := false
	cycleChecks := 0
	cycleMatches := 0
	valuePersists := false

	for _, rows := range devices {
		seen := map[int]bool{}
		gaps := e.Gaps(rows)
		staysBefore := seq.Stays

		for i, row := range rows {
			code := codes[row]
			if i > 0 {
				before := rows[i-1]
				seq.Pairs++
				switch burst := gaps[i-1] < OneBurst; {
				case code == codes[before] && !burst:
					seq.Stays++
				case code != codes[before] && burst:
					seq.Quick++
				}

				if code != codes[before] {
					seq.Changes = seq.Changes + 1
					seq.Together = seq.Together ||
						(e.Message(row) == e.Message(before) && gaps[i-1] < payload.OneMoment)
					seq.Slow = seq.Slow && gaps[i-1] > 2*payload.OneMoment
					if seen[code] {
						seq.Returns++
					}
				}
			}
			seen[code] = true
		}

		valuePersists = valuePersists || (len(seen) > 1 && seq.Stays > staysBefore)
		seq.Regular = seq.Regular && len(gaps) > 1 && AreEven(gaps)
		if len(gaps) > 2 {
			intervalGaps = intervalGaps + len(gaps)
			uneven = uneven || !AreEven(gaps)
		}

		for i := len(seen); i < len(rows) && len(seen) > 1; i++ {
			cycleChecks++
			if codes[rows[i]] == codes[rows[i-len(seen)]] {
				cycleMatches++
			}
		}
	}

	seq.Together = seq.Together || (seq.Changes > 0 && e.isFieldName[columns[0]])
	seq.InTurn = seq.Returns > 1 && cycleMatches*5 >= cycleChecks*4
	seq.Even = intervalGaps*2 > seq.Pairs && (!uneven || e.repeatsOnSchedule(devices, codes))
	// A polled device never follows itself, so three readings suffice.
	seq.Even = seq.Even || (seq.Regular && valuePersists)
	return seq
}

// AreEven reports whether the gaps are at least MinInterval, and the longest exceeds the shortest by at most a quarter.
func AreEven(gaps []time.Duration) bool {
	return slices.Min(gaps) >= MinInterval && slices.Max(gaps) <= slices.Min(gaps)*5/4
}

// OneBurst is the longest gap between messages that are sent together.
const OneBurst = 2 * time.Second

// MinInterval is the shortest reporting interval. Faster messages may be a burst from several devices.
const MinInterval = 500 * time.Millisecond

// SideBySide reports whether the values of column c occur in one message, or each have their own steady interval.
func (e *Readings) SideBySide(seq Sequence, keys []int, c int) bool {
	if seq.Together || seq.Even {
		return seq.Together
	}
	extendedKeys := slices.Concat(keys, []int{c})
	perValue := e.Sequence(extendedKeys, c)
	if perValue.Even || seq.Regular {
		return perValue.Even
	}
	return perValue.Regular || (seq.Returns > 1 && e.ReportsThroughout(extendedKeys, c))
}

// Repeats counts the pairs of consecutive values of a column within each device, and those that are equal.
func (e *Readings) Repeats(c int, keys []int) (pairs, same int) {
	pairs, changed := e.Changes(c, keys)
	return pairs, pairs - changed
}

// NumberSeries returns the numbers of a column in order, by device.
func (e *Readings) NumberSeries(c int, by []int) [][]float64 {
	out := make([][]float64, len(by)+1)
	for row, device := range by {
		if e.Codes[c][row] > 0 {
			out[device] = append(out[device], e.Numbers[c][row])
		}
	}
	return out
}

// TooFewMessages reports whether the devices have too few messages on average to show a regular interval.
func (e *Readings) TooFewMessages(keys []int) bool {
	n := 0
	by := e.GroupBy(keys)
	for row := range by {
		if row == 0 || by[row] != by[row-1] || e.Message(row) != e.Message(row-1) {
			n++
		}
	}
	return n < minMessages*e.GroupCount(keys)
}

// Grows reports whether a column strictly increases within each device, by at most step.
func (e *Readings) Grows(keys []int, c int, step float64) bool {
	last := map[int]float64{}
	for row, device := range e.GroupBy(keys) {
		f, ok := decode.Number(e.Texts[c][e.Codes[c][row]])
		before, had := last[device]
		outOfStep := had && (f <= before || f > before+step)
		if !ok || outOfStep {
			return false
		}
		last[device] = f
	}
	return true
}

func (e *Readings) Text(c, row int) string { return e.Texts[c][e.Codes[c][row]] }

// ValuesIn returns the statistics of a column over some rows.
func (e *Readings) ValuesIn(c int, rows []int) *payload.Stats {
	v := &payload.Stats{}
	for _, row := range rows {
		text := e.Text(c, row)
		kind := decode.Text
		switch {
		case e.Codes[c][row] == 0:
			continue
		case text == "true" || text == "false":
			kind = decode.Boolean
		case vocab.AsInJSON.MatchString(text):
			kind = decode.Word
		}

		v.Add(decode.Value{Kind: kind, Text: text}, e.Times[row])
	}
	return v
}
