package stream

import (
	"cmp"
	"math"
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/deadline"
)

// fadeOp runs a filter that compares event time with now(), such as time > now() - INTERVAL 5 MINUTES. It keeps the
// rows while they match, and retracts them when they age out. Such a condition depends only on the event time, so the
// oldest row always leaves first.
type fadeOp struct {
	stateLimit
	p    *Pipeline
	node *plan.Filter
	next operator

	// The condition is split into three parts.
	untimed expr.Expr   // the part that does not depend on now(); may be nil
	lasts   []expr.Expr // conditions that a row ceases to meet as it ages
	begins  []expr.Expr // conditions that a row begins to meet, such as time < now() - INTERVAL 1 MINUTE

	ctx expr.Context
	sel []int32
	bad []int32

	// rows holds the rows that have not aged out. Its matched flag means that a row meets the condition now, and its
	// deadlines are the event times.
	rows *rowStore
	// notYet has the slots of the rows that do not meet the condition yet, by event time.
	notYet deadline.Heap

	probe *column.Batch // a single row with only an event time, for matches
	order []int32       // scratch selection
	c     chunk
}

func newFadeOp(p *Pipeline, n *plan.Filter, next operator) *fadeOp {
	o := &fadeOp{p: p, node: n, next: next, rows: newRowStore(n.Schema(), func(int) bool { return true })}
	o.untimed, o.lasts, o.begins = plan.Timed(n)
	o.probe = &column.Batch{Schema: n.Schema(), Cols: make([]*column.Column, len(n.Schema().Fields)), Len: 1}
	o.probe.Cols[n.Schema().Time] = column.New(column.Of(column.Timestamp), 1)
	o.probe.Cols[n.Schema().Time].Resize(1)
	return o
}

// matches reports whether a reading of time t meets all these conditions now.
func (o *fadeOp) matches(list []expr.Expr, t int64) bool {
	o.probe.Cols[o.node.Schema().Time].I64[0] = t
	o.ctx.Reset()
	return !slices.ContainsFunc(list, func(e expr.Expr) bool {
		x := e.Eval(&o.ctx, o.probe, nil)
		return x.IsNull(0) || x.I64[0] == 0
	})
}

// agedOut reports whether a reading of time t can never match again. A reading from the future has not aged out,
// because it may match when its time comes.
func (o *fadeOp) agedOut(t int64) bool { return t <= o.p.clock.Now && !o.matches(o.lasts, t) }

func (o *fadeOp) push(c *chunk) {
	sel := c.sel
	if o.untimed != nil {
		o.ctx.Reset()
		cond := o.untimed.Eval(&o.ctx, c.b, c.sel)
		if o.p.pushedInParts(&o.ctx, c, o.push) {
			return
		}
		o.sel = batch.Truths(cond, o.p.dropFailed(&o.ctx, c, c.sel, &o.bad), c.b.Len, o.sel)
		sel = o.sel
	}

	matching := o.order[:0]
	times := c.b.Cols[o.node.Schema().Time]
	for i, n := 0, selLen(sel, c.b.Len); i < n; i++ {
		r := int(rowAt(sel, i))
		if times.IsNull(r) || o.agedOut(times.I64[r]) {
			continue
		}
		if o.full {
			o.p.refuseForLimit(c, r,
				"the readings that now() still counts take more than max_state_bytes; ask for a shorter time, or raise the limit")
			continue
		}

		t := times.I64[r]
		counts := o.matches(o.begins, t) && o.matches(o.lasts, t)
		slot := o.rows.add(c.b, r, c.id(o.p, r), noKey, counts, t)
		if counts {
			matching = append(matching, int32(r))
		} else {
			o.notYet.Push(t, slot)
		}
	}

	o.order = matching
	if len(matching) > 0 {
		o.c = *c
		o.c.sel = matching
		o.next.push(&o.c)
	}
}

func (o *fadeOp) wants() bool { return false }

// endPass retracts the rows that have aged out, and emits those that have begun to match.
func (o *fadeOp) endPass() {
	var gone, come []int32
	for w := &o.rows.deadlines; len(*w) > 0 && o.agedOut((*w)[0].At); {
		x, _ := w.Due(math.MaxInt64)
		if o.rows.matched[x.N] {
			gone = append(gone, x.N)
		} else {
			o.notYet = slices.DeleteFunc(o.notYet, func(y deadline.Deadline) bool { return y.N == x.N })
			// A sorted slice is a valid heap.
			slices.SortFunc(o.notYet, func(a, b deadline.Deadline) int { return cmp.Compare(a.At, b.At) })
			o.rows.remove(x.N)
		}
	}

	for len(o.notYet) > 0 && o.matches(o.begins, o.notYet[0].At) && o.matches(o.lasts, o.notYet[0].At) {
		x, _ := o.notYet.Due(math.MaxInt64)
		o.rows.match(x.N)
		come = append(come, x.N)
	}

	o.emit(gone, asDeletion)
	o.emit(come, asRow)
	for _, slot := range gone {
		o.rows.remove(slot)
	}
}

// emit pushes stored rows, as deletions if gone is true.
func (o *fadeOp) emit(slots []int32, gone bool) {
	if len(slots) == 0 {
		return
	}

	b := column.NewBatch(o.node.Schema(), len(slots))
	ids := make([]RowID, len(slots))
	del := make([]bool, len(slots))
	takeBatch(b, o.rows.rows, slots)
	for i, slot := range slots {
		ids[i] = o.rows.ids[slot]
		del[i] = gone
	}

	o.c = (chunk{b: b, ids: ids})
	if gone {
		o.c.del = del
	}
	if t := b.Schema.Time; t >= 0 {
		o.c.time = b.Cols[t]
	}
	o.p.hasData = true
	o.next.push(&o.c)
}

// peek emits every row that matches now, in order of arrival.
func (o *fadeOp) peek() {
	var slots []int32
	for slot, alive := range o.rows.alive {
		if alive && o.rows.matched[slot] {
			slots = append(slots, int32(slot))
		}
	}
	slices.SortFunc(slots, func(a, b int32) int { return int(int64(o.rows.seq[a]) - int64(o.rows.seq[b])) })
	o.emit(slots, asRow)
}

func (o *fadeOp) size() (keys, bytes int64) { return o.rows.live, o.rows.bytes() }

func (o *fadeOp) saveOrLoad(f *fields) {
	t := o.node.Schema().Time
	o.rows.saveOrLoad(f, 0, func(r int) int64 { return o.rows.rows.Cols[t].I64[r] })
	for slot, alive := range o.rows.alive {
		if f.R != nil && alive && !o.rows.matched[slot] {
			o.notYet.Push(o.rows.rows.Cols[t].I64[slot], int32(slot))
		}
	}
}

func (o *fadeOp) traits() traits { return withState(o, openPasses, graftUnsafe) }

func (o *fadeOp) storedName() string { return "fade" }

func (o *fadeOp) eachHeld(d *lineage.Device, visit visitor) {
	visit(o.rows.ofDevice(d, o.node), o.purge)
}

func (o *fadeOp) purge(slots []int32) {
	emitted := slices.DeleteFunc(slices.Clone(slots), func(slot int32) bool { return !o.rows.matched[slot] })
	o.emit(emitted, asDeletion)
	for _, slot := range slots {
		o.rows.remove(slot)
	}
	o.rows.deadlines = o.rows.withoutRemoved(o.rows.deadlines)
	o.notYet = o.rows.withoutRemoved(o.notYet)
}

// keyExpiry is nil: the condition decides when rows leave.
func (o *fadeOp) keyExpiry() expiring { return nil }
