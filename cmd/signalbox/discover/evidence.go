package discover

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/engine/column"
	"signalbox/engine/text"
)

// evidence is what the readings of a stream say, as codes: equal values of a column have the same one, 0 is NULL.
type evidence struct {
	codes   [][]int     // by column and row
	texts   [][]string  // by column and code
	numbers [][]float64 // of columns that hold numbers
	at      []int       // rows of one message and one time have the same
	times   []time.Time
	partial bool   // it is a sample of the readings
	brief   bool   // devices need not have sent twice
	counted []bool // columns that only count the elements of a list
	members []bool // and those with the names of objects that stand side by side

	devices map[string][]int // what by returned
	telling []int            // columns whose jumps say something about devices
}

// How many readings are looked at, how many of their columns may show that devices differ, and how many are tried in pairs.
const (
	maxEvidence = 5000
	maxTelling  = 32
	maxPaired   = 12
)

// tells reports a column whose values may show that readings are of different devices.
func (c *col) tells() bool {
	return !c.topic && !c.apart && !c.isCarrier() && (!noMean.MatchString(c.Name) || position.MatchString(c.Name)) && (!passing.MatchString(snake(c.Name)) || c.Type == "DOUBLE" && !c.v.whole) && rankOf(c) != device
}

// minPerDevice is how many readings of a sampled device are kept, however many devices there are.
const minPerDevice = 50

// sampleByDevice selects batches with about limit readings. It prefers many readings of some devices to one reading
// of each, which would show neither a reporting interval nor a key that repeats.
func (s *stream) sampleByDevice(batches []*column.Batch, limit int) (selected []int, partial bool) {
	var devices []string
	byDevice, total := map[string][]int{}, 0
	for i, b := range batches {
		if b.Len == 0 || !strings.EqualFold(b.Schema.Name, s.name) {
			continue
		}
		device := s.firstDevice(b)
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
	selected, total = nil, 0
	quota := max(minPerDevice, limit/len(devices))
	for _, device := range devices {
		taken := 0
		for n, i := range byDevice[device] {
			if total > limit || taken >= quota && n >= minMessages {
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

// firstDevice identifies the sender of the first reading of a batch, by the key as far as it is known.
func (s *stream) firstDevice(b *column.Batch) (device string) {
	for i := range s.columns {
		if c := &s.columns[i]; c.key || c.tag {
			if at := b.Schema.Ordinal(c.Name); at >= 0 && !b.Cols[at].IsNull(0) {
				device += text.Of(b.Schema.Fields[at].Type, b.Cols[at].Datum(0)) + "\x00"
			}
		}
	}
	return device
}

// evidence indexes a sample of the readings of a stream.
func (s *stream) evidence(batches []*column.Batch) *evidence {
	return s.readingsUpTo(batches, maxEvidence)
}

// readingsUpTo indexes about limit readings.
func (s *stream) readingsUpTo(batches []*column.Batch, limit int) *evidence {
	e := &evidence{codes: make([][]int, len(s.columns)), numbers: make([][]float64, len(s.columns)), texts: make([][]string, len(s.columns)), devices: map[string][]int{}, brief: s.heardFor() < briefly}
	for i, c := range s.columns {
		if len(e.telling) < maxTelling && len(c.v.distinct) > 1 && c.tells() {
			e.telling = append(e.telling, i)
		}
		e.counted = append(e.counted, strings.HasPrefix(c.From, "index("))
	}
	known := make([]map[string]int, len(s.columns))
	var selected []int
	selected, e.partial = s.sampleByDevice(batches, limit)
	for _, i := range selected {
		b := batches[i]
		moments := map[int64]int{}
		for row := range b.Len {
			t := b.Cols[b.Schema.Time].Datum(row).I
			if moments[t] == 0 {
				moments[t] = i<<momentBits + len(moments) + 1
			}
			e.at, e.times = append(e.at, moments[t]), append(e.times, time.Unix(0, t))
		}
		for j, c := range s.columns {
			if known[j] == nil {
				known[j], e.texts[j] = map[string]int{}, []string{""}
			}
			at := b.Schema.Ordinal(c.Name)
			for row := range b.Len {
				code, f := 0, 0.0
				if at >= 0 && !b.Cols[at].IsNull(row) {
					d := b.Cols[at].Datum(row)
					value := text.Of(b.Schema.Fields[at].Type, d)
					if code = known[j][value]; code == 0 {
						code = len(known[j]) + 1
						known[j][value], e.texts[j] = code, append(e.texts[j], value)
					}
					f = float64(code)
					if k := b.Schema.Fields[at].Type.Kind; k == column.Double {
						f = d.F
					} else if k == column.BigInt {
						f = float64(d.I)
					}
				}
				e.codes[j], e.numbers[j] = append(e.codes[j], code), append(e.numbers[j], f)
			}
		}
	}
	for i := range s.columns {
		e.members = append(e.members, s.namesMembers(e, i))
	}
	return e
}

// momentBits is the room in at for the times of one message.
const momentBits = 20

// message numbers the message that a row is of.
func (e *evidence) message(row int) int { return e.at[row] >> momentBits }

// by numbers the devices that keys tell apart from 1 on, for each row; without keys all have 0. The result is shared: nobody changes it.
func (e *evidence) by(keys []int) []int {
	if len(keys) == 0 {
		return make([]int, len(e.at))
	}
	name := fmt.Sprint(keys)
	if out, ok := e.devices[name]; ok {
		return out
	}
	before, codes := e.by(keys[:len(keys)-1]), e.codes[keys[len(keys)-1]]
	out, known := make([]int, len(e.at)), map[int]int{}
	for row := range out {
		pair := before[row]*(len(out)+1) + codes[row]
		if out[row] = known[pair]; out[row] == 0 {
			out[row] = len(known) + 1
			known[pair] = out[row]
		}
	}
	if len(e.devices) == maxColumns {
		clear(e.devices)
	}
	e.devices[name] = out
	return out
}

// filled counts the rows that have a column.
func (e *evidence) filled(c int) (n int) {
	for _, code := range e.codes[c] {
		n += min(1, code)
	}
	return n
}

// having are the devices that have a column.
func (e *evidence) having(c int, by []int) map[int]bool {
	out := map[int]bool{}
	for row, device := range by {
		if e.codes[c][row] > 0 {
			out[device] = true
		}
	}
	return out
}

// twice counts rows that stand beside another one of the same device, message and time, and say something else: only one would be kept.
func (e *evidence) twice(keys []int) (n int) {
	said := map[[2]int][]int{}
	for row, device := range e.by(keys) {
		place, other := [2]int{device, e.at[row]}, 0
		if said[place] == nil {
			said[place] = make([]int, len(e.codes))
		}
		for c, have := range said[place] {
			if code := e.codes[c][row]; code > 0 && !e.counted[c] {
				if said[place][c] = code; have > 0 && have != code {
					other = 1
				}
			}
		}
		n += other
	}
	return n
}

// alike reports two rows of one message and time that keys do not tell apart, although they may say the same now.
func (e *evidence) alike(keys []int) bool {
	seen := map[[2]int]bool{}
	for row, device := range e.by(keys) {
		place := [2]int{device, e.at[row]}
		if seen[place] {
			return true
		}
		seen[place] = true
	}
	return false
}

// stay reports numbers that are the same in each list of a device, as names are.
func (e *evidence) stay(keys []int, c int) bool {
	longest, lists, names := map[int]int{}, map[[2]int]int{}, map[[2]int]bool{}
	for row, device := range e.by(keys) {
		list := [2]int{device, e.message(row)}
		lists[list]++
		longest[device], names[[2]int{device, e.codes[c][row]}] = max(longest[device], lists[list]), true
	}
	room := 0
	for _, n := range longest {
		room += n
	}
	return len(names) <= room
}

// changes counts how often a column follows itself in the rows of a device, and how often it is another value then.
func (e *evidence) changes(c int, keys []int) (pairs, changed int) {
	last := make([]int, len(e.at)+1)
	for row, device := range e.by(keys) {
		code := e.codes[c][row]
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

// returns reports a column of which a name comes again after another one.
func (e *evidence) returns(c int) bool {
	last, gone := 0, map[int]bool{}
	for _, code := range e.codes[c] {
		if code > 0 && code != last {
			if gone[code] {
				return true
			}
			gone[code], last = true, code
		}
	}
	return false
}

// position are degrees: a tenth of one is far for a device.
var position = lazy(`(^|_)(lat|latitude|lon|lng|long|longitude)(_i|_e7)?$`)

// jump is how far the values of a column are from the one before, on average, from 0 to 1, and in how many cases.
func (e *evidence) jump(c *col, at int, keys []int) (mean float64, n int) {
	last, degrees := make([]int, len(e.at)+1), position.MatchString(c.Name) // the row of each device, from 1 on
	for row, device := range e.by(keys) {
		if e.codes[at][row] == 0 {
			continue
		}
		if before := last[device] - 1; before >= 0 {
			x, y := e.numbers[at][before], e.numbers[at][row]
			n++
			switch {
			case e.codes[at][before] == e.codes[at][row]:
			case degrees:
				mean += min(1, 10*math.Abs(x-y))
			case c.Type == "DOUBLE" || c.Type == "BIGINT":
				mean += math.Abs(x-y) / (math.Abs(x) + math.Abs(y))
			case c.v.mixed():
				mean += distance(e.texts[at][e.codes[at][before]], e.texts[at][e.codes[at][row]])
			default:
				mean++
			}
		}
		last[device] = row + 1
	}
	return mean / float64(max(1, n)), n
}

// distance is how far two values of a column are apart that holds numbers and words: one device does not go to and fro between them.
func distance(a, b string) float64 {
	x, first := decode.Number(a)
	y, second := decode.Number(b)
	switch {
	case first != second:
		return 1
	case x == y:
		return 0
	}
	return math.Abs(x-y) / (math.Abs(x) + math.Abs(y))
}

// again reports keys whose numbers come again: measurements are others each time.
func (e *evidence) again(keys []int) bool {
	rows := map[int]int{}
	for _, device := range e.by(keys) {
		rows[device]++
	}
	once := 0
	for _, n := range rows {
		if n == 1 {
			once++
		}
	}
	return once*4 <= len(e.at)
}

// leastJump is what a column must jump before anybody looks for the reason: sensors are not exact.
const leastJump = 0.02

// ends is how many contradictions columns end when they become a part of the key.
func (e *evidence) ends(s *stream, keys []int, add ...int) (gain float64) {
	c := add[0]
	v := s.columns[c].v
	few := len(add) == 1 && s.columns[c].Type == "STRING" && len(v.distinct) > 1 && len(v.distinct) <= 2+v.n*3/4 && // names that hardly came again so far
		(rankOf(&s.columns[c]) == kind || !slices.ContainsFunc(keys, func(k int) bool { return !s.columns[k].topic })) && (len(keys) == 0 || rankOf(&s.columns[c]) < anyName)
	if _, changed := e.changes(c, keys); changed == 0 {
		few = false
	}
	again := s.columns[c].Type == "STRING" || e.again(slices.Concat(keys, add))
	for _, i := range e.telling {
		m := &s.columns[i]
		if slices.Contains(add, i) || slices.Contains(keys, i) {
			continue
		}
		before, _ := e.jump(m, i, keys)
		after, n := e.jump(m, i, slices.Concat(keys, add))
		switch {
		case before < leastJump && (n < 2 || before < leastJump/20 || after > before/10): // unless they are two values in turn, for sure
		case n > 1 && again && after <= before/3:
			gain += before - after
		case n < 2 && few:
			gain += before / 10
		}
	}
	return gain
}

// varies reports keys that tell some readings apart.
func (e *evidence) varies(keys []int) bool { return e.rows(keys) > 1 }

// rows counts what keys tell apart.
func (e *evidence) rows(keys []int) int {
	if len(e.at) == 0 {
		return 1
	}
	return max(1, slices.Max(e.by(keys)))
}

// shared reports a column of which several devices have the same value.
func (e *evidence) shared(keys []int, c int) bool {
	first := map[int]int{}
	for row, device := range e.by(keys) {
		if code := e.codes[c][row]; code > 0 && first[code] == 0 {
			first[code] = device
		} else if code > 0 && first[code] != device {
			return true
		}
	}
	return false
}

// lacks reports readings that have none of the keys, while others have this one.
func (e *evidence) lacks(c int, rest []int) bool {
	return e.filled(c) < len(e.at) && len(e.texts[c]) > 2 && !e.varies(rest)
}
