package stream

import (
	"math"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/deadline"
)

// overRows is the part that overOp and aheadOp share. It holds each row until the watermark has passed it or, without a
// watermark, until the end of its entry. The rows are then taken in order of event time, whatever order they arrived
// in.
//
// A partition is a group of keys.
type overRows struct {
	stateLimit
	p    *Pipeline
	node *plan.Analytic
	next operator
	m    *mark     // nil if rows wait only for the end of their entry
	time expr.Expr // the time by which rows are ordered and released

	ctx  expr.Context
	keys *keys
	// waiting holds the rows, with their times as deadlines. Its matched flag means that an agent sent the row.
	waiting *rowStore
	calls   []overCall
	ages    ages
	views   rowViews // for the state of partitions, including the past of the calls

	progress *progress
	timers   *timers // fires the deadlines of waiting
	closer   *closer // nil in an aheadOp

	bad []int32
	due []deadline.Deadline // the rows that are being released

	// gather fills rows, slots and ids with the rows that are being computed. out adds the results.
	rows  *column.Batch
	slots []int32
	ids   []RowID
	out   column.Batch
	c     chunk
}

func newOverRows(p *Pipeline, n *plan.Analytic, next operator, time expr.Expr) overRows {
	in := n.Input.Schema()
	return overRows{p: p, node: n, next: next, time: time,
		keys: newKeys(p, n.Partition), waiting: newRowStore(in, func(i int) bool { return n.Read[i] }), rows: column.NewBatch(in, 0)}
}

// track sets up per-device watermarks for the partitions. upTo returns the time up to which rows are released at a
// watermark.
func (o *overRows) track(b *builder, upTo func(mark int64) int64) {
	o.progress = b.progress(o.m, o.keys, keyedInput{o.node.Input, o.node.Partition})
	o.progress.waitingOp = "OVER"
	o.timers = o.progress.newTimers(&o.waiting.deadlines, b.p.maxHeldRows, func(x deadline.Deadline) (int32, bool) {
		return o.waiting.gids[x.N], true
	})
	o.timers.upTo = upTo
}

// accept stores the rows of a chunk, except those that are late or exceed a limit. It is the body of the operator's
// push, which it calls again for the parts of a chunk that is too large. full is the message for exceeding
// max_state_bytes.
//
// It calls begin once the partitions exist, late for each row, and added for each row that it has stored. late returns
// why the row is late, or "".
func (o *overRows) accept(c *chunk, push func(*chunk), full string, begin func(sel []int32),
	late func(r int, g int32, when int64) string, added func(r int, slot int32, agent bool)) {
	o.ctx.Reset()
	t := o.time.Eval(&o.ctx, c.b, c.sel)
	o.keys.eval(&o.ctx, c.b, c.sel)
	if o.p.pushedInParts(&o.ctx, c, push) {
		return
	}

	sel := o.p.dropFailed(&o.ctx, c, c.sel, &o.bad)
	if o.full {
		for i, n := 0, selLen(sel, c.b.Len); i < n; i++ {
			o.p.refuseForLimit(c, int(rowAt(sel, i)), full)
		}
		return
	}

	gids, sel := o.keys.groups(c, o.closer.dropLate(c, sel), notFull)
	begin(sel)
	agent := c.src != nil && c.src.Origin != Origin{}
	for i, g := range gids {
		r := int(rowAt(sel, i))
		when := timeOf(t, r)
		if why := late(r, g, when); why != "" {
			o.p.reportLate(c, r, why)
			continue
		}
		slot := o.waiting.reserve(r, c.id(o.p, r), g, agent, when)
		o.p.noteTimelyArrival(o.waiting, slot, c.eventTime(r))
		added(r, slot, agent)
	}

	o.waiting.fill(c.b)
}

// overtakenIf returns the reason for a row that is behind its partition, or "" if it is not.
func overtakenIf(behind bool) string {
	if !behind {
		return ""
	}
	return "OVER has emitted a later row of its partition"
}

// timeOf returns the time in row r of t. NULL sorts before all times.
func timeOf(t *column.Column, r int) int64 {
	if t.IsNull(r) {
		return math.MinInt64 + 1
	}
	return t.I64[r]
}

// timeOfSlot returns the time of a waiting row. It may be used only on a store that was just loaded, because
// expressions need interned strings.
func (o *overRows) timeOfSlot(slot int) int64 { return o.timeIn(o.waiting.rows, slot) }

// timeIn evaluates the time of one row of a batch.
func (o *overRows) timeIn(b *column.Batch, row int) int64 {
	o.ctx.Reset()
	return timeOf(o.time.Eval(&o.ctx, b, []int32{int32(row)}), row)
}

// gather copies waiting rows into o.rows, o.slots and o.ids.
func (o *overRows) gather(due []deadline.Deadline) {
	o.slots = o.slots[:0]
	o.ids = o.ids[:0]
	for _, x := range due {
		o.slots = append(o.slots, x.N)
		o.ids = append(o.ids, o.waiting.ids[x.N])
	}
	o.rows.Reset()
	takeBatch(o.rows, o.waiting.rows, o.slots)
}

// results returns the gathered rows, with the result of each function appended.
func (o *overRows) results() *column.Batch {
	cols := append(o.out.Cols[:0], o.rows.Cols...)
	for i := range o.calls {
		cols = append(cols, o.calls[i].out)
	}
	o.out = column.Batch{Schema: o.node.Out, Cols: cols, Len: o.rows.Len}
	return &o.out
}

// send pushes the selected rows of b on which nothing failed. Failed rows are reported with their values in named.
func (o *overRows) send(b, named *column.Batch, sel []int32) {
	// The computation has stopped early, so some rows have no result.
	if o.p.overBudget() {
		return
	}
	o.c = chunk{b: named, ids: o.ids}
	o.c.sel = o.p.dropFailed(&o.ctx, &o.c, sel, &o.bad)
	o.c.b = b

	if o.node.Out.Time >= 0 {
		o.c.time = b.Cols[o.node.Out.Time]
		for _, slot := range o.slots {
			o.p.noteTimelyRelease(o.waiting, slot, o.waiting.rows.Cols[o.node.Out.Time].I64)
		}
	}

	if o.c.rows() > 0 {
		// Operators above must see this as a pass with data, even if no source had rows.
		o.p.hasData = true
		o.next.push(&o.c)
	}
}

// forget drops the past of a partition in all functions.
func (o *overRows) forget(g int32) {
	o.views.before(g)
	for i := range o.calls {
		o.calls[i].forget(&o.calls[i].past[g], math.MaxInt)
	}
}

func (o *overRows) size() (keys, bytes int64) {
	bytes = int64(o.keys.table.Bytes()) + o.waiting.liveBytes()
	for i := range o.calls {
		bytes += o.calls[i].pastBytes
	}
	return int64(o.keys.table.Live()), bytes
}

func (o *overRows) purge(groups []int32) {
	for _, g := range groups {
		o.forget(g)
		for o.waiting.first(g) > 0 {
			o.waiting.remove(o.waiting.first(g) - 1)
		}
		o.keys.table.Remove(g)
	}
	o.waiting.deadlines = o.waiting.withoutRemoved(o.waiting.deadlines)
	o.ages.remove(groups)
}
