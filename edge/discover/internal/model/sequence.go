package model

import (
	"slices"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// Devices live side by side, so their names come again and again. The states of one device follow each other, at its
// own interval.

// Sequence is how the values of columns follow each other in the readings of what other keys tell apart.
type Sequence struct {
	Pairs    int  // readings that follow another one
	Changes  int  // with another value
	Returns  int  // with one that was there before
	Stays    int  // with the same value, after more than a burst
	Quick    int  // with another value, within a burst
	Together bool // two values stand in one message
	Slow     bool // one value never comes soon after another
	Even     bool // the readings come at one interval, as those of one device do
	Regular  bool // and that holds for each device, with three readings or more
	InTurn   bool // the values go round in one order, as those of devices do that somebody asks one after the other
}

func (e *Readings) Sequence(keys []int, columns ...int) Sequence {
	devices, codes := e.RowsByDevice(keys, columns[0]), e.GroupBy(columns)
	k := Sequence{Slow: true, Regular: len(devices) > 1}
	paced, uneven, rounds, kept, lingers := 0, false, 0, 0, false
	for _, rows := range devices {
		seen, gaps, stays := map[int]bool{}, e.Gaps(rows), k.Stays
		for i, row := range rows {
			code := codes[row]
			if i > 0 {
				before := rows[i-1]
				k.Pairs++
				switch burst := gaps[i-1] < OneBurst; {
				case code == codes[before] && !burst:
					k.Stays++
				case code != codes[before] && burst:
					k.Quick++
				}
				if code != codes[before] {
					k.Changes, k.Together = k.Changes+1, k.Together ||
						e.Message(row) == e.Message(before) && gaps[i-1] < payload.OneMoment
					if k.Slow = k.Slow && gaps[i-1] > 2*payload.OneMoment; seen[code] {
						k.Returns++
					}
				}
			}
			seen[code] = true
		}
		lingers = lingers || len(seen) > 1 && k.Stays > stays
		k.Regular = k.Regular && len(gaps) > 1 && AreEven(gaps)
		if len(gaps) > 2 {
			paced, uneven = paced+len(gaps), uneven || !AreEven(gaps)
		}
		for i := len(seen); i < len(rows) && len(seen) > 1; i++ {
			if rounds++; codes[rows[i]] == codes[rows[i-len(seen)]] {
				kept++
			}
		}
	}
	k.Together = k.Together || k.Changes > 0 && e.isFieldName[columns[0]]
	k.Even, k.InTurn = paced*2 > k.Pairs && (!uneven || e.keepsBeat(devices, codes)), k.Returns > 1 && kept*5 >= rounds*4
	k.Even = k.Even || k.Regular && lingers // devices that are asked in turn never follow themselves, so three readings show it
	return k
}

func AreEven(gaps []time.Duration) bool {
	return slices.Min(gaps) >= MinInterval && slices.Max(gaps) <= slices.Min(gaps)*5/4
}

// OneBurst is how far apart messages are that one sender sends together.
const OneBurst = 2 * time.Second

// MinInterval is below which messages may be a burst of several devices.
const MinInterval = 500 * time.Millisecond

// SideBySide reports values that stand in one message, or of which each comes at a regular interval of its own.
func (e *Readings) SideBySide(k Sequence, keys []int, c int) bool {
	if k.Together || k.Even {
		return k.Together
	}
	with := slices.Concat(keys, []int{c})
	own := e.Sequence(with, c)
	return own.Even || !k.Regular && (own.Regular || k.Returns > 1 && e.ReportsThroughout(with, c))
}

// Repeats counts the readings that follow another one of the same device, and those of them that say the same of a
// column.
func (e *Readings) Repeats(c int, keys []int) (pairs, same int) {
	pairs, changed := e.Changes(c, keys)
	return pairs, pairs - changed
}

// NumberSeries are the numbers of a column, one after the other, of each device.
func (e *Readings) NumberSeries(c int, by []int) [][]float64 {
	out := make([][]float64, len(by)+1)
	for row, device := range by {
		if e.Codes[c][row] > 0 {
			out[device] = append(out[device], e.Numbers[c][row])
		}
	}
	return out
}

// TooFewMessages reports rows that have too few messages for a regular interval.
func (e *Readings) TooFewMessages(keys []int) bool {
	n, by := 0, e.GroupBy(keys)
	for row := range by {
		if row == 0 || by[row] != by[row-1] || e.Message(row) != e.Message(row-1) {
			n++
		}
	}
	return n < 4*e.GroupCount(keys)
}

// Grows reports numbers that grow with each message of a row, by a step at most.
func (e *Readings) Grows(keys []int, c int, step float64) bool {
	last := map[int]float64{}
	for row, device := range e.GroupBy(keys) {
		f, ok := decode.Number(e.Texts[c][e.Codes[c][row]])
		if before, had := last[device]; !ok || had && (f <= before || f > before+step) {
			return false
		}
		last[device] = f
	}
	return true
}

func (e *Readings) Text(c, row int) string { return e.Texts[c][e.Codes[c][row]] }

// ValuesIn collects a column in some rows.
func (e *Readings) ValuesIn(c int, rows []int) *payload.Stats {
	v := &payload.Stats{}
	for _, row := range rows {
		text, kind := e.Text(c, row), decode.Text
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
