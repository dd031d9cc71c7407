package stream

import (
	"cmp"
	"math"
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/feature"
)

// overOp computes the functions with OVER (… ORDER BY event time) that only look back, such as lag, rank and running
// sums. It computes a row as soon as all earlier rows of its partition must have arrived; see overRows. A row is late
// if its partition has already gone past its time.
type overOp struct {
	overRows
	parts []overPart // by partition

	// sums are the aggregate calls whose frame starts at the beginning of the partition, and accs their accumulators.
	sums *calls
	accs []agg.Accumulator

	// ttl is how long (µs) a partition is kept after its last row, or after its period has ended. 0 means for ever.
	ttl int64
	// evictedUpTo is the latest time at which a row can continue a partition that was forgotten early, for lack of room.
	// It is noMark if none was.
	evictedUpTo int64

	// period is the key of PARTITION BY that ends with event time, such as a day, or nil if there is none. lastClosed
	// returns the last value of that key that has ended at a watermark.
	period     expr.Expr
	lastClosed func(t int64) int64

	lagging  laggingSenders
	accViews groupViews // for accs

	// These belong to groupByPartition.
	order   []int32 // the rows that are being computed, sorted by partition
	present []int32 // the partitions of those rows
	places  []int32 // a counter for each partition; all 0 between calls
}

// overPart is the state of a partition that all functions share.
type overPart struct {
	last  int64 // time of its newest row
	rows  int64 // number of rows so far
	dense int64 // number of distinct values of ORDER BY so far
	first int64 // time of its first row; 0 if that came before feature.Lookbacks
}

// saveOrLoad stores rows negated to signal that first follows. States of all feature levels can so be read alike.
func (x *overPart) saveOrLoad(f *fields) {
	rows := x.rows
	if x.first != 0 {
		rows = -rows
	}

	f.Pass(&x.last, &rows, &x.dense)
	if rows < 0 {
		f.Pass(&x.first)
	}
	if f.R != nil {
		x.rows = max(rows, -rows)
	}
}

// over picks the operator for functions with OVER: a top-N, one over whole windows, one that looks ahead, or an overOp.
func (b *builder) over(n *plan.Analytic, next operator) (flow, error) {
	periods := func() *plan.Periods { return plan.PeriodsOf(n.Input, n.Partition) }
	if n.Top > 0 {
		op := newTopOp(b.p, n, next)
		op.closer = b.closer(op, op.keys, n.ClosesWhenCrowded, periods)
		return b.unary(n.Input, op)
	}

	if n.When() == plan.OverWindow {
		op := &overWindowOp{p: b.p, node: n, next: next, list: newRowList(n.Input.Schema())}
		f, err := b.unary(n.Input, op)
		for _, below := range b.p.ops {
			if o, ok := below.(*paneOp); ok {
				o.needsWholeWindows = true
			}
		}
		return f, err
	}

	if n.When() == plan.OverPeriod || n.LooksAhead() {
		return b.overAhead(n, next)
	}

	op := &overOp{overRows: newOverRows(b.p, n, next, n.Order[0].Expr), ttl: b.p.opt.Table.StateTTL}
	op.evictedUpTo = noMark
	op.closer = b.closer(op, op.keys, n.ClosesWhenCrowded, periods)
	op.period, op.lastClosed = n.Period()
	if op.period != nil {
		// An agent that was offline may still have rows of the period.
		op.ttl = waitAhead
	}
	op.ages = newAges(op.ttl)

	var sums []plan.AggCall
	for i := range n.Calls {
		x := &n.Calls[i]
		c := newOverCall(b.p, x)
		switch {
		case x.Func != nil && x.Frame.StartUnbounded:
			c.runningIndex = len(sums)
			c.acc = nil
			sums = append(sums, plan.AggCall{Func: x.Func, Args: x.Args})
		case x.Name == "lag":
			c.lagRows = x.Offset()
		}
		op.calls = append(op.calls, c)
	}
	op.sums = newCalls(sums)
	op.accs = op.sums.newAccs()

	f, err := b.unary(n.Input, op)
	if n.When() == plan.OverWatermark {
		op.m = b.markOf(n, f.mark)
	}
	// A row is in order only once the watermark is beyond its time, because more rows of that very time may come.
	op.track(b, func(mark int64) int64 { return mark - 1 })
	return f, err
}

func (o *overOp) push(c *chunk) {
	var ends *column.Column
	begin := func(sel []int32) {
		o.reserve()
		if o.period != nil {
			ends = o.period.Eval(&o.ctx, c.b, sel)
		}
	}

	// Only a reading can be too old. A row that another operator has held back comes after the watermark has moved on.
	tooOld := int64(noMark)
	if c.src != nil && c.src.Origin.Agent != "" {
		tooOld = max(o.outlivedUpTo(beforeEntry), o.evictedUpTo)
	}

	// The first row of a partition is late only if its period, or the rows before it, may have been forgotten.
	late := func(r int, g int32, when int64) string {
		switch x := &o.parts[g]; {
		case x.rows > 0:
			return overtakenIf(o.p.overtaken(when, x.last))
		case ends != nil:
			return overtakenIf(!ends.IsNull(r) && ends.I64[r] <= o.lastForgotten(o.m.late))
		case isTime(when) && when <= tooOld:
			// Without an age, the key of the empty partition would never be removed.
			o.views.before(g)
			o.ages.saw(g, when)
			return "older than state_ttl"
		}
		return ""
	}

	// Below feature level 3, record who sent each row. Consecutive rows mostly come from one agent.
	from := int32(0)
	name := ""
	added := func(r int, slot int32, agent bool) {
		if o.m != nil && agent && !o.p.tracksDevices() {
			if a := c.src.Agent(c.ordinal(r)); from == 0 || a != name {
				name, from = a, o.lagging.number(sender{a, c.scan})
			}
		}
		o.lagging.sent(slot, from)
	}

	const full = "OVER holds more than max_state_bytes of rows that wait for the watermark; see which agent is behind, or raise the limit"
	o.accept(c, o.push, full, begin, late, added)
}

// reserve grows the state that is indexed by partition to the size of the key table.
func (o *overOp) reserve() {
	n := o.keys.table.Len()
	if n <= len(o.parts) {
		return
	}
	o.parts = grown(o.parts, n)
	growAccs(o.accs, n)
	for i := range o.calls {
		o.calls[i].past = grown(o.calls[i].past, n)
	}
	o.ages.grow(n, o.ttl)
}

func (o *overOp) wants() bool {
	return (o.m != nil && o.waiting.live > 0) || (o.ttl > 0 && o.keys.table.Live() > 0)
}

// lastForgotten returns the key of the last period whose partitions are forgotten at a watermark.
func (o *overOp) lastForgotten(wm int64) int64 {
	if wm == noMark || wm == math.MaxInt64 {
		return math.MinInt64
	}
	return o.lastClosed(wm - o.ttl)
}

func (o *overOp) endPass() {
	switch {
	case o.m == nil, o.p.sampling.Prime:
		o.release(never)
	case o.m.evict != noMark:
		o.release(o.m.evict)
	}
	o.expire()
}

// release computes and emits the rows whose time is before their partition's watermark. mark is the watermark of the
// fleet.
func (o *overOp) release(mark int64) {
	o.due = append(o.due[:0], o.timers.due(mark)...)
	if !o.p.tracksDevices() {
		o.due = o.lagging.filter(o.p, o.due)
	}
	if len(o.due) == 0 {
		return
	}

	o.waiting.sortByTime(o.due)
	o.gather(o.due)
	o.compute()
	for _, slot := range o.slots {
		o.waiting.remove(slot)
	}
}

// compute evaluates the functions for the gathered rows, and pushes the results.
func (o *overOp) compute() {
	o.ctx.Reset()
	// Compare rows of the same time by the remaining keys of ORDER BY.
	peers := orderOf(&o.ctx, o.node.Order[1:], o.rows)
	var ends *column.Column
	if o.period != nil {
		ends = o.period.Eval(&o.ctx, o.rows, nil)
	}
	for i := range o.calls {
		o.calls[i].evalArgs(&o.ctx, o.rows)
	}

	o.c = chunk{b: o.rows, ids: o.ids}
	sel := o.p.dropFailed(&o.ctx, &o.c, nil, &o.bad)
	o.ctx.Errors = o.ctx.Errors[:0]

	gid := func(r int32) int32 { return o.waiting.gids[o.slots[r]] }
	o.groupByPartition(sel)
	if len(o.node.Order) > 1 {
		slices.SortFunc(o.order, func(a, b int32) int {
			if c := cmp.Or(int(gid(a)-gid(b)), cmp.Compare(o.due[a].At, o.due[b].At)); c != 0 {
				return c
			}
			return cmp.Or(peers(a, b), int(a-b))
		})
	}

	// Compute one set of peers at a time. Peers are the rows of a partition that are equal in ORDER BY.
	for from, to := 0, 0; from < len(o.order) && !o.p.overBudget(); from = to {
		first := o.order[from]
		for to = from + 1; to < len(o.order); to++ {
			r := o.order[to]
			if gid(r) != gid(first) || o.due[r].At != o.due[first].At || peers(first, r) != 0 {
				break
			}
		}
		o.restartAfterPause(gid(first), o.due[first].At)
		o.watchPeers(gid(first), o.due[first].At, o.order[from:to])
		if ends != nil && !ends.IsNull(int(first)) {
			o.ages.saw(gid(first), ends.I64[first])
		} else if o.ttl > 0 {
			o.ages.saw(gid(first), o.due[first].At)
		}
	}

	o.send(o.results(), o.rows, o.sampled(sel))
}

// groupByPartition sets o.order to the selected rows, sorted by partition. It is a counting sort, so the rows of a
// partition stay in order of time.
func (o *overOp) groupByPartition(sel []int32) {
	n := selLen(sel, o.rows.Len)
	o.places = grown(o.places, len(o.parts))
	o.present = o.present[:0]
	for i := range n {
		g := o.waiting.gids[o.slots[rowAt(sel, i)]]
		if o.places[g] == 0 {
			o.present = append(o.present, g)
		}
		o.places[g]++
	}
	slices.Sort(o.present)

	// Turn the counts into the position of each partition's first row.
	start := int32(0)
	for _, g := range o.present {
		rows := o.places[g]
		o.places[g] = start
		start += rows
	}

	o.order = grown(o.order[:0], n)
	for i := range n {
		g := o.waiting.gids[o.slots[rowAt(sel, i)]]
		o.order[o.places[g]] = rowAt(sel, i)
		o.places[g]++
	}

	for _, g := range o.present {
		o.places[g] = 0
	}
}

// computePeers computes rows of partition g that are equal in ORDER BY, and have the time when.
func (o *overOp) computePeers(g int32, when int64, rows []int32) {
	o.views.before(g)
	o.accViews.beforeOne(g)
	part := &o.parts[g]
	if part.rows == 0 && o.p.features().Has(feature.Lookbacks) {
		part.first = when
	}

	for i := range o.calls {
		c := &o.calls[i]
		switch {
		case c.runningIndex >= 0:
			c.running(&o.ctx, o.accs[c.runningIndex], g, rows)
		case c.acc != nil:
			if !c.frame(&o.ctx, &c.past[g], when, rows) {
				for _, r := range rows {
					o.ctx.Fail(r, &expr.Error{Phase: expr.Runtime, Condition: "FRAME_TOO_LARGE", SQLState: "54000",
						Message: "the frame of " + c.call.Name + " holds too many rows; use GROUP BY window(time, size, slide)"})
				}
			}
		case c.call.Name == "lag":
			c.lag(&c.past[g], when, rows)
		default:
			c.rank(part, rows)
		}
	}

	part.last = when
	part.rows = part.rows + int64(len(rows))
	part.dense = part.dense + 1
}

// expire forgets the partitions whose period has ended, or that have had no row for state_ttl.
func (o *overOp) expire() {
	mark := o.p.ttlMark()
	if o.ttl == 0 || mark == noMark || o.p.ended {
		return
	}

	switch {
	case o.period != nil:
		o.expireUpTo(o.lastForgotten(o.m.evict))
	case o.outlastsOutages():
		o.expireOutlived(mark)
	default:
		o.expireUpTo(mark - o.ttl)
	}
}

// expireOutlived forgets the partitions that no reading can continue. A reading may be state_ttl late, and continues a
// partition whose last row is another state_ttl older. If there are too many partitions, it stops waiting for late
// readings, and then for the agents that are behind mark.
func (o *overOp) expireOutlived(mark int64) {
	outlived := o.outlivedUpTo(afterEntry)
	if !isTime(outlived) {
		return
	}
	o.expireUpTo(outlived - o.ttl)

	evict := func(age int64) int {
		if o.keys.table.Live() <= o.p.maxHeldKeys() {
			return 0
		}
		return o.expireEach(age, func(last int64) { o.evictedUpTo = max(o.evictedUpTo, last+o.ttl) })
	}
	evict(outlived)
	o.p.count.HeldEvict += uint64(evict(mark - o.ttl))
}

// expireUpTo forgets the partitions whose age is at or before a time.
func (o *overOp) expireUpTo(age int64) { o.expireEach(age, func(int64) {}) }

// expireEach is like expireUpTo, but passes the age of each partition to visit, and returns their number.
func (o *overOp) expireEach(age int64, visit func(age int64)) int {
	gone := o.ages.expire(age)
	for _, g := range gone {
		visit(o.ages.last[g])
		o.restart(g)
		o.ages.forget(g)
		if o.waiting.first(g) == 0 {
			o.keys.table.Remove(g)
		}
	}
	return len(gone)
}

// restart forgets the rows that partition g has computed.
func (o *overOp) restart(g int32) {
	o.forget(g)
	o.accViews.beforeOne(g)
	o.parts[g] = overPart{}
	clearAccs(o.accs, g)
	o.p.count.Expired++
}

// endsWithPauses reports whether a partition ends where its rows pause for longer than state_ttl. The results then do not
// depend on when the partition is forgotten, provided that it is not too early.
func (o *overOp) endsWithPauses() bool {
	return o.ttl > 0 && o.period == nil && o.p.features().Has(feature.PausedPartitions)
}

// restartAfterPause starts partition g again if a pause precedes its next row, which has the time when.
func (o *overOp) restartAfterPause(g int32, when int64) {
	if part := &o.parts[g]; part.rows > 0 && when > part.last+o.ttl && o.endsWithPauses() {
		o.restart(g)
	}
}

// outlastsOutages reports whether partitions are kept for the agents that are behind, as far as the horizon.
func (o *overOp) outlastsOutages() bool { return o.endsWithPauses() && o.progress.active() }

// outlivedUpTo returns the time that the slowest agent has passed by state_ttl, or noMark unless outlastsOutages.
func (o *overOp) outlivedUpTo(when phase) int64 {
	mark := o.p.ttlMark()
	if !isTime(mark) || !o.outlastsOutages() {
		return noMark
	}
	return min(mark, o.progress.ofAgent(slowestAgent, mark, when)) - o.ttl
}

func (o *overOp) size() (keys, bytes int64) {
	keys, bytes = o.overRows.size()
	return keys, bytes + int64(bytesOf(o.accs)+24*len(o.parts)) + o.ages.bytes()
}

func (o *overOp) saveOrLoad(f *fields) {
	f.table(o.keys.table)
	if f.R != nil {
		o.reserve()
	}

	o.waiting.saveOrLoad(f, len(o.parts), o.timeOfSlot)
	o.lagging.saveOrLoad(f)
	parts := f.rows(&o.views, len(o.parts), o.partFields)
	groups := f.groups(&o.accViews, o.sums, len(o.parts), &groupState{accs: o.accs}, noRevs, noAges)
	if f.R != nil && f.fits(parts == len(o.parts) && groups == parts) && o.ttl > 0 {
		o.ages.restore(o.ages.last)
	}
}

func (o *overOp) traits() traits {
	if o.period != nil {
		return withState(o, openBlocksAbove, graftUnsafe)
	}
	return withState(o, openBlocksAbove, graftSafe)
}

func (o *overOp) storedName() string { return "*stream.overOp" }

func (o *overOp) eachHeld(d *lineage.Device, visit visitor) {
	visit(o.keys.ofDevice(d, o.node.Input), o.purge)
}

func (o *overOp) purge(groups []int32) {
	o.overRows.purge(groups)
	for _, g := range groups {
		o.accViews.beforeOne(g)
		o.parts[g] = overPart{}
		clearAccs(o.accs, g)
	}
	for i, held := range o.lagging.held {
		o.lagging.held[i] = o.waiting.withoutRemoved(held)
	}
}

func (o *overOp) isBusy(g int32) bool { return o.waiting.first(g) > 0 }

func (o *overOp) close(groups []int32) {
	for _, g := range groups {
		o.restart(g)
		o.keys.table.Remove(g)
	}
}

// keyExpiry is nil for partitions that end with event time.
func (o *overOp) keyExpiry() expiring {
	if o.period != nil {
		return nil
	}
	return o
}

func (o *overOp) setTTL(ttl, newest int64) {
	o.ttl = ttl
	o.ages = agesOf(o.keys.table, ttl, newest)
}

// keyedState has nothing for a retired device: no row of the result stands for a partition.
func (o *overOp) keyedState() (keyedState, bool) { return keyedState{}, false }

// partFields saves or loads partition g.
func (o *overOp) partFields(f *fields, g int) {
	if f.R != nil && !f.fits(g < len(o.parts)) {
		return
	}

	o.parts[g].saveOrLoad(f)
	if o.ttl > 0 {
		f.Pass(&o.ages.last[g])
	}
	for i := range o.calls {
		o.calls[i].saveOrLoad(f, &o.calls[i].past[g])
	}
}

// overWindowOp computes functions with OVER whose partitions are the time windows of an aggregate below. All rows of a
// window arrive in one pass, so it collects them and runs the batch executor at the end of the pass.
type overWindowOp struct {
	stateless
	p    *Pipeline
	node *plan.Analytic
	next operator
	list rowList
	out  column.Batch
	c    chunk
}

func (*overWindowOp) traits() traits { return withoutState(openBlocks, graftSafe, repeatsHarm) }

func (o *overWindowOp) push(c *chunk) { o.list.add(o.p, c) }

func (o *overWindowOp) endPass() {
	l := o.list
	if l.rows.Len == 0 {
		return
	}
	if l.dels > 0 {
		l = o.pushDeletions(l)
	}

	n := *o.node
	n.Input = &plan.StepRows{Out: l.rows.Schema, Rows: l.rows}
	out, err := o.p.opt.Static(&n)
	o.c = chunk{b: l.rows, ids: l.ids, completeness: l.leastComplete}
	if slices.Max(append(l.revs, 1)) > 1 {
		o.c.revs = l.revs
	}

	if err != nil {
		for r := range l.rows.Len {
			o.p.refuse(&o.c, r, "expression", err)
		}
	} else if l.rows.Len > 0 {
		o.c.b = out
		o.next.push(&o.c)
	}
	o.list = newRowList(l.rows.Schema)
}

// pushDeletions pushes the deletions in l, with NULL for the functions, and returns the other rows.
func (o *overWindowOp) pushDeletions(l rowList) (left rowList) {
	stay := dropDeleted(&chunk{b: l.rows, del: l.del}, nil, new([]int32))
	gone := filterSel(nil, l.rows.Len, new([]int32), func(r int32) bool { return l.del[r] })

	o.out = column.Batch{Schema: o.node.Out, Cols: slices.Clone(l.rows.Cols), Len: l.rows.Len}
	for _, f := range o.node.Out.Fields[len(o.out.Cols):] {
		c := column.New(f.Type, l.rows.Len)
		for range l.rows.Len {
			c.AppendNull()
		}
		o.out.Cols = append(o.out.Cols, c)
	}

	o.c = chunk{b: &o.out, sel: gone, ids: l.ids, revs: l.revs, del: l.del, completeness: l.leastComplete}
	o.next.push(&o.c)

	left = newRowList(l.rows.Schema)
	left.add(o.p, &chunk{b: l.rows, sel: stay, ids: l.ids, revs: l.revs, completeness: l.leastComplete})
	return left
}
