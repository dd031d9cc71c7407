package stream

import (
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/deadline"
	"signalbox/internal/lists"
)

// dedupOp runs DEDUP: it lets only the first row of each key pass. A key is forgotten when the watermark reaches its
// event time. If node.Within is set, that is the event time of its first row plus the delay. Without an event time, a
// key is never forgotten.
type dedupOp struct {
	stateLimit
	p    *Pipeline
	node *plan.Dedup
	next operator

	// m is the mark that expires keys. It is nil if they never expire.
	m *mark
	// judge is the mark by which rows are late. It applies even if the event time is not among the keys.
	judge *mark
	// time is the column that is compared with judge, or -1 if no row is late.
	time   int
	leeway leeway

	keys *keys
	ctx  expr.Context

	// until has, for each group, the watermark at which its key is forgotten. It may also be absent or never.
	until []int64
	views groupViews
	// wait holds the deadlines from until. One that no longer equals until is obsolete.
	wait deadline.Heap

	// These are scratch space for push.
	sel  []int32
	late []int32
	del  []int32
	c    chunk

	progress *progress
	timers   *timers // fires the deadlines in wait
	expiring int     // number of keys that have a deadline
}

func (b *builder) dedup(n *plan.Dedup, next operator) (flow, error) {
	s := n.Input.Schema()
	exprs := lists.Map(n.Keys, func(k int) expr.Expr { return expr.NewColumn(k, s.Fields[k].Name, s.Fields[k].Type) })
	op := &dedupOp{p: b.p, node: n, next: next, keys: newKeys(b.p, exprs), leeway: b.p.newLeeway(n.Lenient)}
	f, err := b.build(n.Input, op)

	m := b.markOf(n, f.mark)
	if n.EventKey >= 0 {
		op.m = m
	}
	op.judge = m

	op.time = n.EventKey
	if op.time < 0 {
		op.time = s.Time
	}
	// A row whose time is a window is never late.
	if op.time >= 0 && s.Fields[op.time].Type.Kind == column.Struct {
		op.time = -1
	}

	op.progress = b.progress(m, op.keys)
	if m != nil {
		op.progress.inputs = []keyedInput{{n.Input, exprs}}
	}
	op.timers = op.progress.newTimers(&op.wait, b.p.maxHeldKeys, func(x deadline.Deadline) (int32, bool) {
		return x.N, op.until[x.N] == x.At
	})
	op.timers.upTo = op.leeway.upTo

	b.add(op)
	return f, err
}

func (o *dedupOp) push(c *chunk) {
	o.ctx.Reset()
	o.c = *c
	sel := dropDeleted(c, c.sel, &o.del)
	// The keys are plain columns, so this cannot fail and allocates nothing.
	o.keys.eval(&o.ctx, c.b, sel)

	takesLate := o.node.TakesLate || (o.p.sampling.KeepLate && !o.node.Within)
	if o.judge != nil && o.time >= 0 && !takesLate {
		sel = o.progress.dropLate(c, o.keys, c.b.Cols[o.time], sel, o.leeway.micros, &o.late)
	}
	o.c.sel = sel
	if selLen(sel, c.b.Len) == 0 || o.p.pushedInParts(&o.ctx, &o.c, o.push) {
		return
	}

	gids, sel := o.keys.groups(c, sel, o.full)
	o.sel = emptySel(o.sel)
	for i, g := range gids {
		r := rowAt(sel, i)
		for int(g) >= len(o.until) {
			o.until = append(o.until, absent)
		}
		if o.until[g] != absent && !o.reused(g, c.b, int(r)) {
			continue
		}
		o.keepUntil(g, o.expiry(c.b, int(r)))
		o.sel = append(o.sel, r)
	}

	o.c.sel = o.sel
	if len(o.sel) > 0 {
		o.next.push(&o.c)
	}
}

// reused reports whether a row of a known key counts as new. That is so if it is too far from the first row in event
// time to be a duplicate, and only an outage can have kept the key for so long.
func (o *dedupOp) reused(g int32, b *column.Batch, r int) bool {
	if !o.node.Within || !o.progress.active() {
		return false
	}
	stored := o.until[g]
	incoming := o.expiry(b, r)
	later, earlier := max(stored, incoming), min(stored, incoming)
	return later != never && later-earlier > 2*o.node.Delay
}

// keepUntil sets the time at which the key of group g is forgotten.
func (o *dedupOp) keepUntil(g int32, at int64) {
	o.views.beforeOne(g)
	if was := o.until[g]; was != absent && was != never {
		o.expiring--
	}

	o.until[g] = at
	if at != absent && at != never {
		o.expiring++
		o.wait.Push(at, g)
	}
}

const (
	// absent is the value of dedupOp.until for a group that has no key.
	absent = -1 << 63
	// never is later than any event time. A deadline with this value is never due.
	never = 1<<63 - 1
)

// expiry returns the watermark at which the key of row r is forgotten.
func (o *dedupOp) expiry(b *column.Batch, r int) int64 {
	if o.m == nil {
		return never
	}
	t := b.Cols[o.node.EventKey]
	if t.IsNull(r) {
		return never
	}

	at := eventInstant(t, r)
	if o.node.Within {
		at += o.node.Delay
	}
	return max(at, absent+1)
}

func (o *dedupOp) wants() bool { return o.m != nil && o.keys.table.Live() > 0 }

func (o *dedupOp) endPass() {
	if o.m == nil || o.m.evict == noMark {
		return
	}

	o.evict()
	for o.keys.table.Live() > o.p.maxHeldKeys() && o.leeway.shrink(o.progress) {
		o.evict()
	}
}

// evict forgets the keys that are due.
func (o *dedupOp) evict() {
	for _, x := range o.timers.due(o.m.evict) {
		if o.until[x.N] == x.At {
			o.keepUntil(x.N, absent)
			o.keys.table.Remove(x.N)
		}
	}
}

func (o *dedupOp) size() (keys, bytes int64) {
	return int64(o.keys.table.Live()), int64(o.keys.table.Bytes() + 8*len(o.until) + 16*o.expiring)
}

func (o *dedupOp) saveOrLoad(f *fields) {
	o.leeway.saveOrLoad(f)
	f.table(o.keys.table)
	s := groupState{ages: o.until}
	f.groups(&o.views, nil, len(o.until), &s, noRevs, withAges)
	if f.R == nil || !f.fits(len(s.ages) <= o.keys.table.Len()) {
		return
	}

	o.until = s.ages
	for g, u := range o.until {
		if u != absent && u != never {
			o.expiring++
			o.wait.Push(u, int32(g))
		}
	}
}

func (o *dedupOp) traits() traits { return withState(o, openBlocks, graftSafe) }

func (o *dedupOp) storedName() string { return "*stream.dedupOp" }

func (o *dedupOp) eachHeld(d *lineage.Device, visit visitor) {
	visit(o.keys.ofDevice(d, o.node.Input), o.purge)
}

func (o *dedupOp) purge(groups []int32) {
	for _, g := range groups {
		o.keepUntil(g, absent)
		o.keys.table.Remove(g)
	}
	o.wait = keepDeadlines(o.wait, o.keys.table.Alive)
}

// keyExpiry is nil: only the watermark evicts its keys.
func (o *dedupOp) keyExpiry() expiring { return nil }
