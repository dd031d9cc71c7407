package engine

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
	"signalbox/internal/lists"
)

// RejectedStream is the reserved stream on which agents report readings they had to refuse.
const RejectedStream = "$rejected"

// adapter converts incoming batches to the declared schema of a stream. A batch may have any layout: its columns may be
// missing, undeclared, of other types or in another order.
type adapter struct {
	// mappings caches the most recent layouts, because readings with optional fields alternate between several.
	mappings []*mapping
	ignored  []Ignored
	// quiet suppresses the reporting of rejected rows. It is set while rows are read for a second time, as by a query.
	quiet bool
}

// mapping relates the columns of one incoming layout to the declared columns.
type mapping struct {
	from *column.Schema
	// src has, for each declared column, its ordinal in from, or -1 if the layout lacks it.
	src []int
	// extra names the columns of from that are not declared.
	extra []string
	// nulls caches an all-NULL column for each declared column that was missing.
	nulls []*column.Column
}

// maxMappings is how many layouts an adapter caches.
const maxMappings = 8

// Ignored is a column that incoming readings have but their stream does not declare. Perhaps it was renamed at the
// device.
type Ignored struct {
	Column   string `json:"column"`
	Readings uint64 `json:"readings"` // since this process started, or was restored
}

// maxIgnored bounds how many ignored columns are reported for a stream.
const maxIgnored = 64

// ignore counts rows that came with the given undeclared columns.
func (a *adapter) ignore(columns []string, rows int) {
	for _, name := range columns {
		i := slices.IndexFunc(a.ignored, func(x Ignored) bool { return x.Column == name })
		if i < 0 && len(a.ignored) < maxIgnored {
			i = len(a.ignored)
			a.ignored = append(a.ignored, Ignored{Column: name})
		}
		if i >= 0 {
			a.ignored[i].Readings += uint64(rows)
		}
	}
}

// accepted is a batch that has passed the checks of its stream and is ready for the pipelines.
type accepted struct {
	rel      *relation
	b        stream.Batch
	replayed bool
}

// adaptBatch checks one batch against its stream, converts it to the declared schema and reports the rows that it
// refuses. It returns false if there is nothing to pass on to the pipelines.
func (e *Engine) adaptBatch(in *StreamBatch) (accepted, bool) {
	n := in.Rows.Len
	e.counters.Received += uint64(n)
	if strings.EqualFold(in.Stream, RejectedStream) {
		e.agentRejected(in)
		return accepted{}, false
	}

	r := e.cat.find(in.Stream)
	refusal := ""
	switch {
	case r == nil || r.Kind != ddl.KindStream:
		refusal = "the stream " + in.Stream + " is not declared; write CREATE STREAM " + in.Stream +
			" (…), or infer it with signalbox schema infer"
	case ddl.IsSystemStream(r.Name) && in.Origin.Agent != "":
		// Otherwise a device could silence the alerts about other devices, or invent some.
		refusal = "the stream " + r.Name + " is of the cluster itself: devices send to others"
	}
	if refusal != "" {
		for i := range n {
			e.refuse(nil, in, i, "unknown_stream", refusal)
		}
		return accepted{}, false
	}

	rows, bad := e.toDeclaredLayout(r, in)
	bad = e.checkSender(r, in, rows, bad)
	r.usage.Add(rows)
	sel := e.checkTime(r, in, rows, bad)
	rows = e.correctClocks(r, in, rows, sel)
	// A batch that was sent empty is passed on, because a table in complete mode responds to it.
	if n > 0 && sel != nil && len(sel) == 0 {
		return accepted{}, false
	}

	count := n
	if sel != nil {
		count = len(sel)
	}
	e.counters.Applied += uint64(count)
	e.out.Applied += count

	if e.ranged && sel == nil {
		r.Newest = max(r.Newest, e.maxTime)
	} else if r.Schema.Time >= 0 && rows.Cols[r.Schema.Time] != nil { // replay reads only the columns that a query needs
		r.Newest = max(r.Newest, newestOf(rows.Cols[r.Schema.Time], sel, n))
	}

	b := stream.Batch{Rows: rows, Sel: sel, Origin: in.Origin, First: in.First, Parts: in.Parts}
	if sel == nil && e.ranged {
		b.MinTime = e.minTime
		b.MaxTime = e.maxTime
		b.Ranged = true
	}
	return accepted{rel: r, b: b, replayed: in.Replayed}, true
}

// Fit returns the rows of a batch that its stream accepts, in the declared columns, and the rows that it refuses, just
// as Apply would. It is for callers that answer queries from recorded readings without applying entries. The next call
// overwrites both results. rows is nil if the stream accepts no row.
func (e *Engine) Fit(in StreamBatch) (rows *column.Batch, refused []Refused) {
	e.out.Rejected = e.out.Rejected[:0]
	a, _ := e.adaptBatch(&in)
	if a.b.Sel != nil {
		a.b.Rows = a.b.Rows.Pick(a.b.Sel)
	}
	return a.b.Rows, e.out.Rejected
}

// toDeclaredLayout returns the rows in the declared columns, and marks the rows that do not fit. The marks are nil if
// all rows fit.
func (e *Engine) toDeclaredLayout(r *relation, in *StreamBatch) (*column.Batch, []bool) {
	if in.Rows.Schema == r.Schema {
		return in.Rows, nil
	}
	a := r.adapt.mapping(r.Schema, in.Rows.Schema)
	if len(a.extra) > 0 {
		e.counters.ExtraColumns += uint64(len(a.extra))
		r.adapt.ignore(a.extra, in.Rows.Len)
	}
	return e.arrange(r, a, in, e.isBranch) // a branch gets only the columns that its queries read
}

// arrange is toDeclaredLayout without counting the undeclared columns. If sparse is set, a nil input column stays nil
// instead of becoming a column of NULLs.
func (e *Engine) arrange(r *relation, a *mapping, in *StreamBatch, sparse bool) (*column.Batch, []bool) {
	out := &column.Batch{Schema: r.Schema, Cols: make([]*column.Column, len(r.Schema.Fields)), Len: in.Rows.Len}
	var bad []bool
	for i := range r.Schema.Fields {
		f := &r.Schema.Fields[i]
		j := a.src[i]
		if j >= 0 && in.Rows.Cols[j] == nil && sparse {
			continue
		}
		if j < 0 || in.Rows.Cols[j] == nil {
			out.Cols[i] = a.null(i, f.Type, out.Len)
			continue
		}

		src := in.Rows.Cols[j]
		if src.Type.Equal(f.Type) {
			out.Cols[i] = src
			continue
		}
		out.Cols[i], bad = e.convertColumn(r, in, src, *f, bad)
	}

	return out, bad
}

// mapping returns the cached mapping from a layout to the declared schema s, and creates it if necessary.
func (a *adapter) mapping(s, from *column.Schema) *mapping {
	for _, m := range a.mappings {
		if m.from == from {
			return m
		}
	}

	if len(a.mappings) == maxMappings {
		a.mappings = slices.Delete(a.mappings, 0, 1)
	}
	m := newMapping(s, from)
	a.mappings = append(a.mappings, m)
	return m
}

// newMapping matches the declared columns by name. The event time is matched even if the two schemas have different
// names for it, because a reading has only one.
func newMapping(s, from *column.Schema) *mapping {
	a := &mapping{from: from, src: make([]int, 0, len(s.Fields)), nulls: make([]*column.Column, len(s.Fields))}
	used := make([]bool, len(from.Fields))
	for _, f := range s.Fields {
		j := ddl.Ordinal(from, f.Name)
		if j >= 0 {
			used[j] = true
		}
		a.src = append(a.src, j)
	}

	if s.Time >= 0 && a.src[s.Time] < 0 && from.Time >= 0 && !used[from.Time] {
		a.src[s.Time] = from.Time
		used[from.Time] = true
	}

	for j, f := range from.Fields {
		if !used[j] {
			a.extra = append(a.extra, f.Name)
		}
	}
	return a
}

// null returns n NULLs for the declared column i. The column is shared and must not be modified.
func (a *mapping) null(i int, t column.Type, n int) *column.Column {
	if c := a.nulls[i]; c != nil && c.Len() == n {
		return c
	}
	a.nulls[i] = nullColumn(t, n)
	return a.nulls[i]
}

func nullColumn(t column.Type, n int) *column.Column {
	c := column.New(t, n)
	c.AppendNulls(n)
	return c
}

// convertColumn widens a column; rows whose value does not fit are refused with reason type.
func (e *Engine) convertColumn(r *relation, in *StreamBatch, src *column.Column, f column.Field, bad []bool) (*column.Column, []bool) {
	out := column.New(f.Type, src.Len())
	for i := range src.Len() {
		d, ok := ddl.Widen(src.Type, f.Type, src.Datum(i))
		if !ok {
			bad = e.refuseOnce(bad, r, in, i, "type", fmt.Sprintf(
				"column %s of %s is %s, the reading has %s; change the sender or declare another type",
				f.Name, r.Name, f.Type, src.Type))
		}
		out.Append(d)
	}
	return out, bad
}

// checkTime refuses the rows without an event time, and records the time range of the batch in e.minTime and e.maxTime.
// It returns the rows that are neither refused here nor marked in bad; nil means all rows.
func (e *Engine) checkTime(r *relation, in *StreamBatch, rows *column.Batch, bad []bool) []int32 {
	var t *column.Column
	if r.Schema.Time >= 0 {
		t = rows.Cols[r.Schema.Time]
	}

	e.ranged = false
	if t != nil && !t.HasNulls() && rows.Len > 0 {
		e.minTime, e.maxTime = timeRange(t.I64[:rows.Len])
		e.ranged = true
	}
	if bad == nil && (t == nil || e.ranged) {
		return nil
	}

	sel := make([]int32, 0, rows.Len)
	for i := range rows.Len {
		switch {
		case bad != nil && bad[i]:
		case t != nil && t.IsNull(i) && !e.opt.NullTimes:
			e.refuse(r, in, i, "no_time",
				"the reading has no "+r.Schema.Fields[r.Schema.Time].Name+"; send a time, or let the agent set it")
		default:
			sel = append(sel, int32(i))
		}
	}
	return sel
}

// ClockTolerance is how far (µs) the event time of a reading may lie after the time at which it was received.
//
// Nothing is measured after it was received. Beyond the tolerance, the device's clock is therefore ahead, and the time
// of receipt is used instead. Otherwise one such reading would hide all later readings of its device until their
// timestamps had passed it.
//
// An agent that knows the time has already corrected such clocks, each by its own offset. This check covers the
// readings that it received before it first reached the core.
const ClockTolerance = 10 * 1_000_000

// correctClocks replaces the event times that exceed ClockTolerance with the time of receipt. It returns a copy of the
// batch if there may be any.
func (e *Engine) correctClocks(r *relation, in *StreamBatch, rows *column.Batch, sel []int32) *column.Batch {
	received := column.FloorMicros(in.Received)
	checkable := in.Received != 0 && r.Schema.Time >= 0 && rows.Len != 0
	if !checkable || (e.ranged && e.maxTime <= received+ClockTolerance) {
		return rows
	}

	t := rows.Cols[r.Schema.Time].Clone() // the batch belongs to the caller
	var ahead []int
	for i := range rows.Len {
		if !t.IsNull(i) && t.I64[i] > received+ClockTolerance {
			ahead = append(ahead, i)
		}
	}

	// The newest row gets the time of receipt, and each earlier timestamp gets one microsecond less. Different times
	// thus stay different and in order, which DEDUP BY needs.
	lists.SortStable(ahead, func(a, b int) int { return cmp.Compare(t.I64[b], t.I64[a]) })
	for k, last := 0, int64(math.MaxInt64); k < len(ahead); k++ {
		was := t.I64[ahead[k]]
		if k > 0 && was != last {
			received--
		}
		t.I64[ahead[k]] = received
		last = was
	}
	e.counters.ClockAhead += uint64(len(ahead))

	out := *rows
	out.Cols = slices.Clone(rows.Cols)
	out.Cols[r.Schema.Time] = t
	if e.ranged && sel == nil {
		e.minTime, e.maxTime = timeRange(t.I64[:rows.Len])
	}
	return &out
}

// newestOf returns the latest time among the rows in sel, or among all n rows if sel is nil.
func newestOf(t *column.Column, sel []int32, n int) (at int64) {
	if sel == nil {
		sel = batch.Ordinals(n)
	}
	for _, r := range sel {
		if !t.IsNull(int(r)) {
			at = max(at, t.I64[r])
		}
	}
	return at
}

// timeRange returns the smallest and the largest value of v, which must not be empty.
func timeRange(v []int64) (lo, hi int64) {
	// A sorted prefix needs only one comparison per value.
	n := 1
	for n < len(v) && v[n-1] <= v[n] {
		n++
	}
	lo, hi = v[0], v[n-1]
	v = v[n:]

	// The rest is read two values at a time. In a single chain, each comparison would have to wait for the previous
	// one.
	lo2 := lo
	hi2 := hi
	for len(v) >= 2 {
		a, b := v[0], v[1]
		lo, hi = min(lo, a), max(hi, a)
		lo2 = min(lo2, b)
		hi2 = max(hi2, b)
		v = v[2:]
	}

	for _, a := range v {
		lo, hi = min(lo, a), max(hi, a)
	}
	return min(lo, lo2), max(hi, hi2)
}

// refuse reports a row that its stream did not accept. r is nil if the stream is unknown.
func (e *Engine) refuse(r *relation, in *StreamBatch, row int, reason, detail string) {
	if r != nil && r.adapt.quiet {
		return
	}

	x := Refused{Stream: in.Stream, Reason: reason, Detail: detail, Origin: in.Origin, Ordinal: row,
		Time: timeAt(in.Rows, in.Rows.Schema.Time, row)}
	x.Row = text.RowJSON(in.Rows.Schema, in.Rows.Row(row))
	if r != nil {
		x.Stream = r.Name
	}
	e.reject(r, x)
}

// refuseOnce is refuse for a row that may have several problems, of which only the first is reported. bad marks the
// rows that are already refused, and is nil if there are none. It returns the updated marks.
func (e *Engine) refuseOnce(bad []bool, r *relation, in *StreamBatch, row int, reason, detail string) []bool {
	if bad == nil {
		bad = make([]bool, in.Rows.Len)
	}
	if !bad[row] {
		bad[row] = true
		e.refuse(r, in, row, reason, detail)
	}
	return bad
}

// timeAt returns the value of a time column in µs, or 0 if the column is missing or the value is NULL.
func timeAt(b *column.Batch, col, row int) int64 {
	switch {
	case col < 0 || col >= len(b.Cols) || b.Cols[col] == nil || b.Cols[col].IsNull(row):
		return 0
	case b.Cols[col].Type.Kind == column.TimestampNS:
		return column.FloorMicros(b.Cols[col].I64[row])
	}
	return b.Cols[col].I64[row]
}

// Each rejection reason has its own counter. Agents supply some reasons themselves, so their number and length are
// bounded. A reason beyond these bounds is counted as "other".
const (
	maxReasons     = 100
	maxReasonBytes = 64
)

// reject counts a rejected row, and adds it to the entry's output and to the $rejected tables. r may be nil.
func (e *Engine) reject(r *relation, x Refused) {
	if _, known := e.counters.Rejected[x.Reason]; !known && (len(e.counters.Rejected) >= maxReasons || len(x.Reason) > maxReasonBytes) {
		x.Reason = "other"
	}

	e.counters.Rejected[x.Reason]++
	e.out.Rejected = append(e.out.Rejected, x)
	e.counters.RingEvict += e.rejected.add(x, e.tick)
	if r != nil && r.rejected != nil {
		e.counters.RingEvict += r.rejected.add(x, e.tick)
	}
}

// agentRejected records an agent's report about the readings that the agent itself has refused.
func (e *Engine) agentRejected(in *StreamBatch) {
	text := func(name string, i int) string {
		j := in.Rows.Schema.Ordinal(name)
		if j < 0 || in.Rows.Cols[j] == nil || in.Rows.Cols[j].IsNull(i) || in.Rows.Cols[j].Type.Kind != column.String {
			return ""
		}
		return in.Rows.Cols[j].Str(i)
	}

	for i := range in.Rows.Len {
		x := Refused{Stream: text("stream", i), Topic: text("topic", i), Reason: text("reason", i),
			Detail: text("detail", i), Row: text("payload", i), Origin: in.Origin, Ordinal: i}
		x.Reason = cmp.Or(x.Reason, "malformed")
		x.Time = timeAt(in.Rows, in.Rows.Schema.Ordinal("time"), i)
		r := e.cat.find(x.Stream)
		if r != nil && r.Kind != ddl.KindStream {
			r = nil
		}
		e.reject(r, x)
	}
}

// checkSender refuses the rows that their agent may not send. It takes and returns bad as refuseOnce does.
func (e *Engine) checkSender(r *relation, in *StreamBatch, rows *column.Batch, bad []bool) []bool {
	if r.Senders == nil || in.Origin.Agent == "" {
		return bad
	}
	for i := range rows.Len {
		origin, _ := in.From(i)
		if (bad != nil && bad[i]) || r.Senders.May(origin.Agent, rows, i) {
			continue
		}
		bad = e.refuseOnce(bad, r, in, i, "agent",
			"the agent "+origin.Agent+" may not send this reading: the stream takes those of agents '"+r.Senders.String()+"'")
	}
	return bad
}
