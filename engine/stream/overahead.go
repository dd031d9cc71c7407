package stream

import (
	"cmp"
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/deadline"
)

// aheadOp computes the functions with OVER that need later rows. It works in one of two ways.
//
// If PARTITION BY includes a period of event time, such as a day, the rows wait until the period has ended. The batch
// executor then computes all of them.
//
// Otherwise the functions look a fixed distance ahead, as lead does, and a row goes through three states:
//
//  1. It waits in overRows until the watermark has passed it, so that its position in the partition is certain.
//  2. It is queued (enqueueDue), and its arguments are added to the past of each function.
//  3. It is emitted once the rows that it needs are queued behind it, or state_ttl has passed (ready).
//
// For example, lead(speed) emits the row of 08:00:00 when the watermark has passed the next row, of 08:00:10.
type aheadOp struct {
	overRows
	// lastClosed returns the last time, or the last period, of which no more rows can come at a watermark.
	lastClosed func(t int64) int64
	period     bool       // the partitions are periods
	ahead      plan.Reach // how far the functions look ahead, unless period is set

	queue     [][]int32 // for each partition, the slots of its queued rows, oldest first
	queued    []bool    // for each slot, whether its row is queued
	scheduled []bool    // for each partition, whether it has a deadline in wakeups
	last      []int64   // for each partition, the time of the newest row that was queued; math.MinInt64 if none

	// wakeups has the times at which partitions with queued rows must be looked at; see schedule.
	wakeups deadline.Heap
	// newest is the time of the newest row that was queued in any partition. It is the clock if there is no watermark.
	newest int64
	// gids is scratch space for the partitions that a pass visits.
	gids []int32

	wakeupTimers *timers // fires the deadlines in wakeups
	patience     []int64 // for each partition; see patientUntil
}

// readyRow is a queued row that can be emitted.
type readyRow struct {
	slot, gid int32
	// at is the row's position in the past of each function, counted from the end, so it is negative.
	at int
}

// waitAhead is how long, in µs of event time, a row waits for later ones if the table has no state_ttl.
const waitAhead = 24 * 3600 * 1_000_000

func (b *builder) overAhead(n *plan.Analytic, next operator) (flow, error) {
	op := &aheadOp{lastClosed: func(t int64) int64 { return t - 1 }}
	time, over := n.Period()
	op.period = time != nil
	if op.period {
		op.lastClosed = over
	} else {
		time = n.Order[0].Expr
	}

	op.overRows = newOverRows(b.p, n, next, time)
	op.ages = newAges(waitAhead)
	if !op.period {
		op.ahead = n.Reach()
		for i := range n.Calls {
			op.calls = append(op.calls, newOverCall(b.p, &n.Calls[i]))
		}
	}

	f, err := b.unary(n.Input, op)
	if plan.Has[*plan.Watermark](n.Input) {
		op.m = b.markOf(n, f.mark)
	}
	op.track(b, op.dueUpTo)
	op.wakeupTimers = op.progress.newTimers(&op.wakeups, nil, func(x deadline.Deadline) (int32, bool) {
		return x.N, op.keys.table.Alive(x.N)
	})
	return f, err
}

func (o *aheadOp) ttl() int64 { return cmp.Or(o.p.opt.Table.StateTTL, waitAhead) }

func (o *aheadOp) push(c *chunk) {
	late := func(r int, g int32, when int64) string {
		if !o.period {
			o.noteArrival(g, when)
			return overtakenIf(o.p.overtaken(when, o.last[g]))
		}
		return overtakenIf(o.m.late != noMark && when <= o.dueUpTo(o.progress.lateMark(c, o.keys.cols, r)))
	}
	added := func(_ int, slot int32, _ bool) {
		o.queued = grown(o.queued, o.waiting.rows.Len)
		o.queued[slot] = false
	}

	const full = "OVER holds more than max_state_bytes of rows that wait for later ones; look less far ahead, or raise the limit"
	o.accept(c, o.push, full, func([]int32) { o.reserve() }, late, added)
}

// reserve grows the state that is indexed by partition to the size of the key table.
func (o *aheadOp) reserve() {
	for n := o.keys.table.Len(); len(o.last) < n; {
		o.last = append(o.last, math.MinInt64)
		o.queue = append(o.queue, nil)
		o.scheduled = append(o.scheduled, false)
	}
	for i := range o.calls {
		o.calls[i].past = grown(o.calls[i].past, len(o.last))
	}
	// ages.grow only tests whether its ttl is positive. This operator always tracks ages.
	o.ages.grow(len(o.last), 1)
}

// dueUpTo is like lastClosed, but also accepts the watermark that marks the end of the input.
func (o *aheadOp) dueUpTo(t int64) int64 {
	if t == math.MaxInt64 {
		return t
	}
	return o.lastClosed(t)
}

func (o *aheadOp) wants() bool { return o.waiting.live > 0 }

func (o *aheadOp) endPass() {
	mark := int64(never)
	if o.m != nil {
		mark = o.m.evict
	}
	if mark == noMark {
		return
	}

	o.due = append(o.due[:0], o.timers.due(mark)...)
	o.waiting.sortByTime(o.due)
	if o.period {
		o.finishPeriods()
		return
	}
	o.enqueueDue()

	// now is the event time by which queued rows stop waiting.
	now := mark
	if o.m == nil {
		now = o.newest
	}
	if o.p.ended {
		now = math.MaxInt64
	}

	// Visit the partitions that have new rows, and those whose deadline has come.
	for _, x := range o.wakeupTimers.due(now) {
		o.scheduled[x.N] = false
		o.gids = append(o.gids, x.N)
	}

	slices.Sort(o.gids)
	parts := slices.Compact(o.gids)
	o.emit(parts, now)
	for _, g := range parts {
		if !o.scheduled[g] || o.ahead.Micros > 0 {
			o.schedule(g, o.nowOf(g, now))
		}
	}

	o.expire(now)
}

// finishPeriods emits and removes the rows in o.due, whose periods have ended.
func (o *aheadOp) finishPeriods() {
	// If the computation fails, repeat it for each partition, so that only the rows of the failing ones are refused.
	if err := o.emitPeriods(o.due); err != nil {
		slices.SortStableFunc(o.due, func(a, b deadline.Deadline) int { return cmp.Compare(o.waiting.gids[a.N], o.waiting.gids[b.N]) })
		for from, to := 0, 0; from < len(o.due); from = to {
			g := o.waiting.gids[o.due[from].N]
			for to = from; to < len(o.due) && o.waiting.gids[o.due[to].N] == g; to++ {
			}
			o.refuse(o.due[from:to], o.emitPeriods(o.due[from:to]))
		}
	}

	o.gids = o.gids[:0]
	for _, x := range o.due {
		o.gids = append(o.gids, o.waiting.gids[x.N])
		o.waiting.remove(x.N)
	}

	for _, g := range o.gids {
		if o.waiting.first(g) == 0 && o.keys.table.Alive(g) {
			o.keys.table.Remove(g)
		}
	}
}

// nowOf returns the watermark of a partition, given that of the fleet.
func (o *aheadOp) nowOf(g int32, fleet int64) int64 {
	if len(o.queue[g]) == 0 {
		return fleet
	}
	return o.progress.ofGroup(g, fleet)
}

// schedule sets a deadline for the time at which the first queued row of a partition can become ready without any new
// row. Every node then looks at the partition in the same entry.
func (o *aheadOp) schedule(g int32, now int64) {
	o.scheduled[g] = len(o.queue[g]) > 0
	if !o.scheduled[g] {
		return
	}

	// The row is ready at the latest when it gives up. A RANGE frame can close sooner: when the watermark passes the
	// frame's end or, if that has happened, when the patience for the partition runs out (see sampling.go).
	t := o.timeOf(g, 0)
	at := o.giveUpAt(t)
	if pastFrame := t + o.ahead.Micros + 1; o.ahead.Micros > 0 && pastFrame > now {
		at = min(at, pastFrame)
	} else if until := o.patientUntil(g); until > now {
		at = min(at, until)
	}
	o.wakeups.Push(at, g)
}

// timeOf returns the time of the i-th queued row of a partition.
func (o *aheadOp) timeOf(g int32, i int) int64 {
	// The queued rows are the last ones in the past of every function, so any function can supply their times.
	h := &o.calls[0].past[g]
	return h.times[len(h.times)-len(o.queue[g])+i]
}

// enqueueDue appends the rows in o.due to the queues of their partitions, and lists those partitions in o.gids.
func (o *aheadOp) enqueueDue() {
	o.gids = o.gids[:0]
	if len(o.due) == 0 {
		return
	}

	o.orderTies()
	o.gather(o.due)
	o.ctx.Reset()
	for i := range o.calls {
		for k, a := range o.calls[i].call.Args {
			o.calls[i].args[k] = a.Eval(&o.ctx, o.rows, nil)
		}
	}
	o.p.dropFailed(&o.ctx, &chunk{b: o.rows, ids: o.ids}, nil, &o.bad)

	for r, slot := range o.slots {
		g := o.waiting.gids[slot]
		when := o.due[r].At
		if o.ctx.Failed(int32(r)) {
			o.waiting.remove(slot)
			continue
		}

		o.checkFrames(g, when, r)
		o.views.before(g)
		for i := range o.calls {
			o.calls[i].remember(&o.calls[i].past[g], when, r)
		}
		o.queue[g] = append(o.queue[g], slot)
		o.last[g] = max(o.last[g], when)
		o.queued[slot] = true
		o.gids = append(o.gids, g)
		o.newest = max(o.newest, when)
		o.ages.saw(g, when)
	}
}

// giveUpAt returns the event time at which a row of time t stops waiting. A row without a time does not wait.
func (o *aheadOp) giveUpAt(t int64) int64 {
	if t < math.MinInt64/2 {
		return t
	}
	return t + o.ttl()
}

// emit computes and pushes the rows that are ready in some partitions.
func (o *aheadOp) emit(parts []int32, now int64) {
	var ready []readyRow
	o.due = o.due[:0]
	for _, g := range parts {
		q, now := o.queue[g], o.nowOf(g, now)
		for i, slot := range q {
			if !o.ready(g, i, now) {
				break
			}
			ready = append(ready, readyRow{slot, g, i - len(q)})
			o.due = append(o.due, deadline.Deadline{N: slot})
		}
	}
	if len(ready) == 0 {
		return
	}

	o.gather(o.due)
	o.ctx.Reset()
	for i := range o.calls {
		c := &o.calls[i]
		c.out = column.New(c.call.Type, len(ready))
		c.out.Resize(len(ready))
		c.computeAhead(&o.ctx, o.rows, ready)
	}

	for _, x := range ready {
		o.queue[x.gid] = o.queue[x.gid][1:]
		o.waiting.remove(x.slot)
	}
	for _, g := range parts {
		o.views.before(g)
		for i := range o.calls {
			o.calls[i].trimPast(&o.calls[i].past[g], len(o.queue[g]))
		}
	}

	b := o.results()
	o.send(b, b, nil)
}

// ready reports whether the i-th queued row of a partition has all the rows that it needs, or has waited long enough.
func (o *aheadOp) ready(g int32, i int, now int64) bool {
	t := o.timeOf(g, i)
	hasRows := i+int(o.ahead.Rows) < len(o.queue[g])
	return o.giveUpAt(t) <= now || (hasRows && (o.ahead.Micros == 0 || o.frameClosed(g, t, now)))
}

// emitPeriods computes the rows of periods that have ended with the batch executor, and pushes them.
func (o *aheadOp) emitPeriods(due []deadline.Deadline) error {
	if len(due) == 0 {
		return nil
	}

	o.gather(due)
	n := *o.node
	n.Input = &plan.StepRows{Out: o.rows.Schema, Rows: o.rows}
	o.ctx.Reset()
	out, err := o.p.opt.Static(&n)
	if err == nil {
		o.send(out, out, nil)
	}
	return err
}

// refuse reports the rows as failed, unless err is nil.
func (o *aheadOp) refuse(due []deadline.Deadline, err error) {
	if err == nil {
		return
	}
	o.gather(due)
	for r := range due {
		o.p.refuse(&chunk{b: o.rows, ids: o.ids}, r, "expression", err)
	}
}

// expire forgets the partitions that have had no row for state_ttl.
func (o *aheadOp) expire(now int64) {
	if o.p.ended || now < math.MinInt64/2 {
		return
	}
	for _, g := range o.ages.expire(now - o.ttl()) {
		o.ages.forget(g)
		if o.waiting.first(g) == 0 {
			o.forget(g)
			o.last[g] = math.MinInt64
			o.scheduled[g] = false
			o.keys.table.Remove(g)
		} else if o.progress.active() { // its rows wait for an agent
			o.ages.saw(g, o.last[g])
		}
	}
}

func (o *aheadOp) size() (keys, bytes int64) {
	keys, bytes = o.overRows.size()
	return keys, bytes + int64(32*len(o.last))
}

func (o *aheadOp) saveOrLoad(f *fields) {
	f.table(o.keys.table)
	codec.List(&f.Fields, &o.queued, func(x *bool) { f.Pass(x) })
	if f.R != nil {
		o.reserve()
	}

	// order lists the queued slots of all partitions. It is stored only if the rows do not imply it.
	var order []int32
	if f.queues {
		order = slices.Concat(o.queue...)
		codec.List(&f.Fields, &order, func(slot *int32) { codec.As[int64](&f.Fields, slot) })
	}

	// A load rebuilds the queues and the deadlines from the rows.
	var known []int32
	o.waiting.saveOrLoad(f, len(o.last), func(r int) int64 {
		if r < len(o.queued) && o.queued[r] {
			known = append(known, int32(r))
			return never
		}
		return o.timeOfSlot(r)
	})
	if n := f.rows(&o.views, len(o.last), o.partFields); f.R == nil || !f.fits(n == len(o.last)) {
		return
	}

	if f.queues {
		slices.Sort(known)
		if !f.fits(slices.Equal(known, slices.Sorted(slices.Values(order)))) {
			return
		}
	} else {
		order = known
		slices.SortFunc(order, func(a, b int32) int {
			if x, y := o.timeOfSlot(int(a)), o.timeOfSlot(int(b)); x != y {
				return cmp.Compare(x, y)
			}
			return o.waiting.compareArrival(a, b)
		})
	}

	for _, slot := range order {
		if g := o.waiting.gids[slot]; g >= 0 {
			o.queue[g] = append(o.queue[g], slot)
		}
	}

	for g := range o.queue {
		if !o.period && len(o.queue[g]) <= len(o.calls[0].past[g].times) {
			o.schedule(int32(g), math.MinInt64)
		}
	}
}

// traits returns openPasses although the operator holds back provisional rows. Released versions answer $open with an
// empty result for it, and the engine adds a notice.
func (o *aheadOp) traits() traits { return withState(o, openPasses, graftUnsafe) }

func (o *aheadOp) storedName() string { return "*stream.aheadOp" }

func (o *aheadOp) eachHeld(d *lineage.Device, visit visitor) {
	visit(o.keys.ofDevice(d, o.node.Input), o.purge)
}

func (o *aheadOp) purge(groups []int32) {
	o.overRows.purge(groups)
	for _, g := range groups {
		o.queue[g] = nil
		o.scheduled[g] = false
		o.last[g] = math.MinInt64
	}
	o.wakeups = keepDeadlines(o.wakeups, o.keys.table.Alive)
	o.newest = max(0, slices.Max(o.last)) // the same value as after a restore
}

// keyExpiry is nil: it always stores the ages of its partitions, and reads state_ttl from the options.
func (o *aheadOp) keyExpiry() expiring { return nil }

func (o *aheadOp) oldestOpen() (row, session int64) {
	row = math.MaxInt64
	for g, queue := range o.queue {
		if len(queue) > 0 {
			row = min(row, o.timeOf(int32(g), 0))
		}
	}
	return row, math.MaxInt64
}

// partFields saves or loads partition g.
func (o *aheadOp) partFields(f *fields, g int) {
	if f.R != nil && !f.fits(g < len(o.last)) {
		return
	}

	f.Pass(&o.last[g])
	for i := range o.calls {
		o.calls[i].saveOrLoad(f, &o.calls[i].past[g])
	}

	if f.R != nil && !o.period && o.last[g] != math.MinInt64 && o.keys.table.Alive(int32(g)) {
		o.ages.saw(int32(g), o.last[g])
		o.newest = max(o.newest, o.last[g])
	}
}
