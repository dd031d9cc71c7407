package model

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

// Readings holds a stream's readings, dictionary-encoded: equal values of a column share a code, and 0 is NULL.
type Readings struct {
	Codes       [][]int     // the codes, by column and row
	Texts       [][]string  // the values, by column and code
	Numbers     [][]float64 // the numbers, by column and row; the code stands in where a column is not numeric
	Instants    []int       // equal for rows with the same message and time
	Times       []time.Time
	Partial     bool   // these are only a sample of the readings
	Brief       bool   // the capture is too short for every device to send twice
	IsPosition  []bool // whether each column is a list index
	isFieldName []bool // whether each column holds the names of sibling objects

	devices    map[string][]int // the cached results of GroupBy
	Indicators []int            // the columns whose jumps suggest several devices
}

// These constants limit the readings that are sampled, the indicator columns, and the columns that are tried in pairs.
const (
	MaxReadings = 5000
	MaxTelling  = 32
	MaxPaired   = 12
)

// isIndicator reports whether the column's values may show that readings come from different devices.
func (c *Column) isIndicator() bool {
	hasFractions := c.Type == "DOUBLE" && !c.Stats.Integers
	switch {
	case c.InTopic, c.Split, c.IsCarrier():
		return false
	case vocab.NotAveraged.MatchString(c.Name) && !vocab.Position.MatchString(c.Name):
		return false
	case vocab.TransientName.MatchString(vocab.Snake(c.Name)) && !hasFractions:
		return false
	}
	return RankOf(c) != RankDevice
}

// minPerDevice is how many readings of a sampled device are kept, however many devices there are.
const minPerDevice = 50

// sampleByDevice selects batches with about limit readings. It prefers many readings of some devices to one reading
// of each, which would show neither a reporting interval nor a key that repeats.
func (s *Stream) sampleByDevice(batches []*column.Batch, limit int) (selected []int, partial bool) {
	var devices []string
	byDevice := map[string][]int{}
	total := 0
	for i, b := range batches {
		if b.Len == 0 || !strings.EqualFold(b.Schema.Name, s.Name) {
			continue
		}

		device := s.firstRowDevice(b)
		if byDevice[device] == nil {
			devices = append(devices, device)
		}
		byDevice[device] = append(byDevice[device], i)
		selected = append(selected, i)
		total += b.Len
	}
	if total <= limit {
		return selected, false
	}

	selected = nil
	total = 0
	quota := max(minPerDevice, limit/len(devices))
	for _, device := range devices {
		taken := 0
		for n, i := range byDevice[device] {
			if total > limit || (taken >= quota && n >= minMessages) {
				break
			}
			selected = append(selected, i)
			taken += batches[i].Len
			total += batches[i].Len
		}
	}

	slices.Sort(selected)
	return selected, true
}

// minMessages is how many messages of a device it takes to see an interval, however many readings each has.
const minMessages = 4

// firstRowDevice identifies the sender of the first reading of a batch, by the key as far as it is known.
func (s *Stream) firstRowDevice(b *column.Batch) (device string) {
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Key || c.Tag {
			if at := b.Schema.Ordinal(c.Name); at >= 0 && !b.Cols[at].IsNull(0) {
				device += text.Of(b.Schema.Fields[at].Type, b.Cols[at].Datum(0)) + "\x00"
			}
		}
	}
	return device
}

// Readings indexes a sample of the readings of a stream.
func (s *Stream) Readings(batches []*column.Batch) *Readings {
	return s.ReadingsUpTo(batches, MaxReadings)
}

// ReadingsUpTo indexes about limit readings.
func (s *Stream) ReadingsUpTo(batches []*column.Batch, limit int) *Readings {
	e := &Readings{Codes: make([][]int, len(s.Columns)), Numbers: make([][]float64, len(s.Columns)),
		Texts: make([][]string, len(s.Columns)), devices: map[string][]int{}, Brief: s.Duration() < Briefly}
	for i, c := range s.Columns {
		if len(e.Indicators) < MaxTelling && len(c.Stats.Distinct) > 1 && c.isIndicator() {
			e.Indicators = append(e.Indicators, i)
		}
		e.IsPosition = append(e.IsPosition, strings.HasPrefix(c.From, "index("))
	}

	codeByText := make([]map[string]int, len(s.Columns))
	var selected []int
	selected, e.Partial = s.sampleByDevice(batches, limit)
	for _, i := range selected {
		b := batches[i]
		instantByTime := map[int64]int{}

		for row := range b.Len {
			t := b.Cols[b.Schema.Time].Datum(row).I
			if instantByTime[t] == 0 {
				instantByTime[t] = i<<instantBits + len(instantByTime) + 1
			}
			e.Instants = append(e.Instants, instantByTime[t])
			e.Times = append(e.Times, time.Unix(0, t))
		}

		for j, c := range s.Columns {
			if codeByText[j] == nil {
				codeByText[j] = map[string]int{}
				e.Texts[j] = []string{""}
			}

			at := b.Schema.Ordinal(c.Name)
			for row := range b.Len {
				code := 0
				f := 0.0
				if at >= 0 && !b.Cols[at].IsNull(row) {
					d := b.Cols[at].Datum(row)
					value := text.Of(b.Schema.Fields[at].Type, d)
					code = codeByText[j][value]
					if code == 0 {
						code = len(codeByText[j]) + 1
						codeByText[j][value] = code
						e.Texts[j] = append(e.Texts[j], value)
					}

					f = float64(code)
					if k := b.Schema.Fields[at].Type.Kind; k == column.Double {
						f = d.F
					} else if k == column.BigInt {
						f = float64(d.I)
					}
				}

				e.Codes[j] = append(e.Codes[j], code)
				e.Numbers[j] = append(e.Numbers[j], f)
			}
		}
	}

	for i := range s.Columns {
		e.isFieldName = append(e.isFieldName, s.holdsSiblingNames(e, i))
	}
	return e
}

// instantBits is the number of low bits in an instant that count the times within one message. The other bits identify
// the message.
const instantBits = 20

// Message returns the number of a row's message.
func (e *Readings) Message(row int) int { return e.Instants[row] >> instantBits }

// GroupBy returns the group of each row, numbered from 1; without keys all are 0. The result is cached and must not
// be modified.
func (e *Readings) GroupBy(keys []int) []int {
	if len(keys) == 0 {
		return make([]int, len(e.Instants))
	}

	cacheKey := fmt.Sprint(keys)
	if out, ok := e.devices[cacheKey]; ok {
		return out
	}

	prefixGroups := e.GroupBy(keys[:len(keys)-1])
	codes := e.Codes[keys[len(keys)-1]]
	out := make([]int, len(e.Instants))
	groupByPair := map[int]int{}
	for row := range out {
		pair := prefixGroups[row]*(len(out)+1) + codes[row]
		out[row] = groupByPair[pair]
		if out[row] == 0 {
			out[row] = len(groupByPair) + 1
			groupByPair[pair] = out[row]
		}
	}

	if len(e.devices) == vocab.MaxColumns {
		clear(e.devices)
	}
	e.devices[cacheKey] = out
	return out
}

// Filled counts the rows that have a value in column c.
func (e *Readings) Filled(c int) (n int) {
	for _, code := range e.Codes[c] {
		n += min(1, code)
	}
	return n
}

// Having returns the devices that have a value in column c. by is a result of GroupBy.
func (e *Readings) Having(c int, by []int) map[int]bool {
	out := map[int]bool{}
	for row, device := range by {
		if e.Codes[c][row] > 0 {
			out[device] = true
		}
	}
	return out
}

// Collisions counts rows that conflict with another row of the same device, message and time. Only one would be kept.
func (e *Readings) Collisions(keys []int) (n int) {
	seen := map[[2]int][]int{}
	for row, device := range e.GroupBy(keys) {
		slot := [2]int{device, e.Instants[row]}
		conflict := 0
		if seen[slot] == nil {
			seen[slot] = make([]int, len(e.Codes))
		}

		for c, previous := range seen[slot] {
			if code := e.Codes[c][row]; code > 0 && !e.IsPosition[c] {
				seen[slot][c] = code
				if previous > 0 && previous != code {
					conflict = 1
				}
			}
		}
		n += conflict
	}

	return n
}

// Changes counts the pairs of consecutive values of a column within each device, and those that differ.
func (e *Readings) Changes(c int, keys []int) (pairs, changed int) {
	last := make([]int, len(e.Instants)+1)
	for row, device := range e.GroupBy(keys) {
		code := e.Codes[c][row]
		if code == 0 {
			continue
		}

		if before := last[device]; before != 0 {
			pairs++
			if before != code {
				changed++
			}
		}
		last[device] = code
	}
	return pairs, changed
}

// Returns reports whether a value of a column recurs after a different one.
func (e *Readings) Returns(c int) bool {
	last := 0
	seen := map[int]bool{}
	for _, code := range e.Codes[c] {
		if code > 0 && code != last {
			if seen[code] {
				return true
			}
			seen[code] = true
			last = code
		}
	}
	return false
}

// Jump returns the mean distance (0 to 1) between a device's consecutive values, and the number of pairs.
func (e *Readings) Jump(c *Column, at int, keys []int) (mean float64, n int) {
	last := make([]int, len(e.Instants)+1) // each device's previous row, plus 1
	degrees := vocab.Position.MatchString(c.Name)
	for row, device := range e.GroupBy(keys) {
		if e.Codes[at][row] == 0 {
			continue
		}

		if before := last[device] - 1; before >= 0 {
			x, y := e.Numbers[at][before], e.Numbers[at][row]
			n++
			switch {
			case e.Codes[at][before] == e.Codes[at][row]:
			case degrees:
				mean += min(1, 10*math.Abs(x-y))
			case c.Type == "DOUBLE" || c.Type == "BIGINT":
				mean += math.Abs(x-y) / (math.Abs(x) + math.Abs(y))
			case c.Stats.Mixed():
				mean += Distance(e.Texts[at][e.Codes[at][before]], e.Texts[at][e.Codes[at][row]])
			default:
				mean++
			}
		}
		last[device] = row + 1
	}

	return mean / float64(max(1, n)), n
}

// Distance compares two values of a column that mixes numbers and words. A number and a word are farthest apart,
// because one device rarely alternates between them.
func Distance(a, b string) float64 {
	x, aIsNumber := decode.Number(a)
	y, bIsNumber := decode.Number(b)
	switch {
	case aIsNumber != bIsNumber:
		return 1
	case x == y:
		return 0
	}
	return math.Abs(x-y) / (math.Abs(x) + math.Abs(y))
}

// KeysRepeat reports whether key values recur, unlike measurements: at most a quarter of the rows are unique.
func (e *Readings) KeysRepeat(keys []int) bool {
	rows := map[int]int{}
	for _, device := range e.GroupBy(keys) {
		rows[device]++
	}
	once := 0
	for _, n := range rows {
		if n == 1 {
			once++
		}
	}
	return once*4 <= len(e.Instants)
}

// MinJump is the smallest jump that is not attributed to sensor noise.
const MinJump = 0.02

// Varies reports whether the keys tell some readings apart.
func (e *Readings) Varies(keys []int) bool { return e.GroupCount(keys) > 1 }

// GroupCount counts the distinct values of a key.
func (e *Readings) GroupCount(keys []int) int {
	if len(e.Instants) == 0 {
		return 1
	}
	return max(1, slices.Max(e.GroupBy(keys)))
}

// Shared reports whether several devices have the same value in column c.
func (e *Readings) Shared(keys []int, c int) bool {
	first := map[int]int{}
	for row, device := range e.GroupBy(keys) {
		if code := e.Codes[c][row]; code > 0 && first[code] == 0 {
			first[code] = device
		} else if code > 0 && first[code] != device {
			return true
		}
	}
	return false
}

// Briefly is the capture length below which a device may have sent only once.
const Briefly = 3 * time.Minute
