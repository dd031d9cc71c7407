package latest

import (
	"bytes"
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// This file joins the rows into which one device message was decoded. For example, the message {temp: 20, rpm: 900}
// may arrive as two rows with the same key and timestamp. The version after the first row has the new temp and the old
// rpm, which the device has never reported together. Such a version is "partial", and Messages drops it.
//
// A row "sets" a column with a FILTER if it passes that FILTER. Sets of such columns are bit masks; see Recorder.sets.

// maxLinkedKeys bounds the keys that a linker remembers from one batch to the next.
const maxLinkedKeys = 100_000

// linker finds the rows of a batch that have the same key. It is not replicated state.
type linker struct {
	table *agg.GroupTable
	// groups has the group of each row.
	groups []int32
	// latest has, for each group, the position of its last row so far, plus one. Between two batches it is all zero.
	latest []int32
	// before is the buffer for the result of link.
	before []int32
}

// link returns, for each of the rows, the position of the previous row with the same key, or -1. The result is valid
// until the next call.
func (l *linker) link(keys []*column.Column, rows []int32) []int32 {
	if l.table == nil || l.table.Len() > maxLinkedKeys {
		l.table = agg.NewGroupTable(lists.Map(keys, func(c *column.Column) column.Type { return c.Type }))
	}
	l.groups = l.table.Groups(keys, rows, l.groups)
	if more := l.table.Len() - len(l.latest); more > 0 {
		l.latest = append(l.latest, make([]int32, more)...)
	}

	l.before = l.before[:0]
	for i, g := range l.groups {
		l.before = append(l.before, l.latest[g]-1)
		l.latest[g] = int32(i) + 1
	}

	for _, g := range l.groups {
		l.latest[g] = 0
	}
	return l.before
}

// linkMessages sets v.previous and v.sets if some rows of a batch share their key and timestamp. before is the result
// of linker.link.
func (r *Recorder) linkMessages(in *stream.Tapped, rows, before []int32, v *Versions) {
	times := r.times(in)
	for i, j := range before {
		if j < 0 || times.I64[rows[i]] != times.I64[rows[j]] {
			continue
		}
		if v.previous == nil {
			v.previous = slices.Repeat([]int32{-1}, len(rows))
			v.sets = lists.Map(rows, func(row int32) uint64 { return r.sets(in, row) })
		}
		v.previous[i] = j
	}
}

// Messages returns the versions without those that show only a part of a message.
//
// A device message with several values may be decoded into several rows, one for each channel. The channels are the
// columns with a FILTER, and the columns that the caller names. The rows of one key and timestamp in a batch form one
// message, and only the version after the last of them has ever existed on the device. But a message sets each channel
// only once. Another value for a channel begins the next message, as when a fault comes and goes within a second.
//
// With feature.ChannelAttributes, and if the caller names a column with a FILTER, the other named columns may be
// attributes of each channel, such as a quality code. A change in them then begins no new message until all channels
// have arrived. See also keepPassingValues.
func (r *Recorder) Messages(v Versions, channels []int, features feature.Set, judge Judge) *Versions {
	if v.previous == nil {
		return &v
	}

	// judged has a bit for each named column with a FILTER, numbered as in Recorder.sets.
	var judged uint64
	for n, call := range r.filtered {
		if features.Has(feature.ChannelAttributes) && slices.Contains(channels, len(r.aggregate.Keys)+call) {
			judged |= 1 << (n % 64)
		}
	}

	// From here on, channels has only the named columns without a FILTER.
	ahead := v.setsAhead()
	channels = slices.DeleteFunc(slices.Clone(channels), func(c int) bool {
		return r.aggregate != nil && slices.Contains(r.filtered, c-len(r.aggregate.Keys))
	})

	// partial marks the rows whose message continues in a later row. For each row, set has the columns with a FILTER
	// that earlier rows of its message have set.
	partial := make([]bool, v.Rows.Len)
	set := make([]uint64, v.Rows.Len)
	for i, j := range v.previous {
		if j < 0 {
			continue
		}
		// Decide whether row i continues the message of row j, the previous row with its key and timestamp.
		earlier := set[j] | v.sets[j]
		overwrites := func(c int) bool { return v.overwrites(v.Rows.Cols[c], i, partial) }
		// A new value in a column without a FILTER normally begins a new message. If judged is not empty, there are
		// two exceptions: the row sets a further channel, or it sets none and stands between rows that set judged ones.
		addsChannel := judged != 0 && v.sets[i]&^earlier != 0
		betweenChannels := v.sets[i] == 0 && earlier&judged != 0 && ahead[i]&judged&^earlier != 0
		continues := addsChannel || betweenChannels || !slices.ContainsFunc(channels, overwrites)
		// A second, different value for a channel always begins a new message.
		if continues && !r.differs(&v, earlier&v.sets[i], int(j), i) {
			partial[j] = true
			set[i] = earlier
		}
	}

	if judged != 0 && features.Has(feature.PassingValues) {
		r.keepPassingValues(&v, channels, partial, judge)
	}
	if slices.Contains(partial, true) {
		v.drop(partial)
	}
	return &v
}

// setsAhead returns, for each row, the columns with a FILTER that later rows of its key and timestamp set.
func (v *Versions) setsAhead() []uint64 {
	ahead := make([]uint64, len(v.previous))
	for i, j := range slices.Backward(v.previous) {
		if j >= 0 {
			ahead[j] = ahead[i] | v.sets[i]
		}
	}
	return ahead
}

// overwrites reports whether row i changes a value in c that the message of its previous row has set. NULL sets
// nothing, so it looks back for the last value that is not NULL, but not beyond the start of that message.
func (v *Versions) overwrites(c *column.Column, i int, partial []bool) bool {
	if c.IsNull(i) {
		return false
	}

	j := v.previous[i]
	for c.IsNull(int(j)) {
		j = v.previous[j]
		if j < 0 || !partial[j] {
			return false
		}
	}
	return !sameCell(c, i, int(j))
}

func sameCell(c *column.Column, i, j int) bool {
	var a, b [32]byte
	return bytes.Equal(codec.AppendCell(a[:0], c, i), codec.AppendCell(b[:0], c, j))
}

// times returns the event times of the rows.
func (r *Recorder) times(in *stream.Tapped) *column.Column {
	if r.aggregate == nil {
		return in.Keys[plan.Inputs(r.Node)[0].Schema().Time]
	}
	args := in.Args[r.columns[len(r.columns)-1]-len(in.Keys)] // The last argument is the time; see onlyLatest.
	return args[len(args)-1]
}

// sets returns a bit for each column with a FILTER that a row sets. Beyond 64 such columns, they share bits.
func (r *Recorder) sets(in *stream.Tapped, row int32) (bits uint64) {
	for n, call := range r.filtered {
		if in.Pass[call] == nil || in.Pass[call][row] {
			bits |= 1 << (n % 64)
		}
	}
	return bits
}

// differs reports whether the versions i and j differ in one of the columns with a FILTER that bits selects.
func (r *Recorder) differs(v *Versions, bits uint64, i, j int) bool {
	for n, call := range r.filtered {
		c := v.Rows.Cols[len(r.aggregate.Keys)+call]
		if bits>>(n%64)&1 != 0 && !sameCell(c, i, j) {
			return true
		}
	}
	return false
}

// drop removes the marked rows, and keeps v.from and v.stale in step. It leaves previous and sets outdated.
func (v *Versions) drop(dropped []bool) {
	var keep, from []int32
	var stale []uint64
	for i := range int32(len(dropped)) {
		if dropped[i] {
			continue
		}
		if v.stale != nil {
			stale = append(stale, v.stale[i])
		}
		keep, from = append(keep, i), append(from, i)
		if v.from != nil {
			from[len(from)-1] = v.from[i]
		}
	}

	v.Rows = v.Rows.Pick(keep)
	v.from = from
	v.stale = stale
}
