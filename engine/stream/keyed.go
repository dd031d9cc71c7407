package stream

import (
	"cmp"
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/civil"
	"signalbox/internal/feature"
)

// keyedOp aggregates by keys without an event time. A group lives for ever, or until state_ttl of event time has passed
// since its last row. At the end of a pass it emits the groups that changed, or all groups in complete mode.
type keyedOp struct {
	grouping
	node *plan.Aggregate

	// inner is set if a totalOp or a view of the same query consumes the output. Rows then carry the number of their
	// group instead of an ID.
	inner bool
	total *totalOp // the operator that consumes the output, or nil

	closer *closer // nil in a view

	// These are indexed by group.
	accs    []agg.Accumulator
	revs    []uint32 // how often the group was emitted
	touched []uint64 // bitset of the groups that changed in this pass

	changed bool  // a group was touched in this pass
	ttl     int64 // state_ttl in µs, or 0
	ages    ages

	out    emitter
	skip   []bool // if inner, the key columns that nothing above reads
	keyPos []int  // the output columns of the keys: 0, 1, …

	views groupViews
	list  []int32 // scratch space for emitBulk

	// bulk has those of accs that can give the results of many groups at once. It is used only if all of them can.
	bulk []agg.Values
	// revisable is nil unless the input can replace its rows.
	revisable *revisableGroups
}

func newKeyedOp(p *Pipeline, n *plan.Aggregate, next operator) *keyedOp {
	o := &keyedOp{grouping: newGrouping(p, n, n.Keys), node: n, ttl: p.opt.Table.StateTTL, ages: newAges(p.opt.Table.StateTTL)}
	o.accs = o.calls.newAccs()
	o.out.init(p, n.Out, next)

	for i := range n.Keys {
		o.keyPos = append(o.keyPos, i)
	}
	for _, a := range o.accs {
		if v, ok := a.(agg.Values); ok {
			o.bulk = append(o.bulk, v)
		}
	}
	o.initRevisable(n)
	return o
}

func (o *keyedOp) push(c *chunk) {
	o.ctx.Reset()
	sel, done := o.eval(c, o.push)
	if done {
		return
	}

	o.tap(c, sel)
	// Refuse rows that are so old that their key would expire at once.
	if wm := o.p.ttlMark(); o.ttl > 0 && wm != noMark && !o.p.ended {
		sel = o.p.dropLate(c, c.time, sel, wm-o.ttl, "older than state_ttl", &o.rows)
	}
	sel = o.closer.dropLate(c, sel)
	if o.revisable != nil {
		for _, x := range o.revisable.retract(c) {
			o.resetToSettled(x.g)
		}
		sel = o.revisable.dropUnknownRevisions(c, sel)
	}
	if selLen(sel, c.b.Len) == 0 {
		return
	}

	gids, sel := o.keys.groups(c, sel, o.full)
	if len(gids) == 0 {
		return
	}

	o.reserve()
	if o.views != nil {
		o.views.before(gids)
	}
	// admit refuses rows that would overflow a sum. If it had to check them one by one, added is true, and the calls
	// that can overflow already have the rows; see overflow.go.
	gids, sel, added := o.calls.admit(o.p, &o.ctx, c, o.accs, gids, sel)
	if len(gids) == 0 {
		return
	}

	for _, g := range gids {
		o.touched[g>>6] |= 1 << (g & 63)
	}
	o.changed = true
	if o.ttl > 0 && c.time != nil {
		nulls := c.time.HasNulls()
		for i, g := range gids {
			if r := int(rowAt(sel, i)); !nulls || !c.time.IsNull(r) {
				o.ages.saw(g, eventInstant(c.time, r))
			}
		}
	}

	o.calls.add(&o.ctx, o.accs, gids, sel, added)
	if o.revisable != nil {
		o.revisable.add(c, noSpan, gids, sel)
	}
	o.p.refuseFailed(&o.ctx, c)
}

// reserve grows the state that is indexed by group to the size of the key table.
func (o *keyedOp) reserve() {
	n := o.keys.table.Len()
	if n <= len(o.revs) {
		return
	}

	growAccs(o.accs, n)
	if o.revisable != nil {
		growAccs(o.revisable.settled, n)
	}
	o.revs = grown(o.revs, n)
	o.touched = grown(o.touched, (n+63)/64)
	o.ages.grow(n, o.ttl)
}

func (o *keyedOp) wants() bool { return (o.ttl > 0 && o.keys.table.Live() > 0) || o.emitsEachBatch() }

// emitsEachBatch reports whether the single group of an aggregate without keys is emitted whenever the watermark moves.
// Spark runs a batch without data then, and in update mode emits that group in every batch. A certified watermark moves
// several times a second without any news, so it causes no emission.
func (o *keyedOp) emitsEachBatch() bool {
	globalUpdate := len(o.node.Keys) == 0 && !o.inner && o.p.mode == plan.Update
	return globalUpdate && len(o.p.watermarkOps) > 0 && !o.p.certified()
}

func (o *keyedOp) endPass() {
	if o.revisable != nil {
		o.rebuildGroups()
		o.settle()
	}

	totalIsDue := o.touchGlobalGroup()
	expired := o.expire()
	refilled := o.takeRefilled()
	if o.p.mode == plan.Complete && !o.inner {
		if o.p.hasData || expired || refilled || totalIsDue {
			o.emitAll()
		}
	} else if o.changed {
		o.emitTouched()
	}

	o.changed = false
	clear(o.touched)
	o.out.flush()
}

// touchGlobalGroup marks the single group of an aggregate without keys for emission, and reports whether it did. As in
// Spark, that row is emitted for every entry that brings rows, even if a filter drops all of them.
func (o *keyedOp) touchGlobalGroup() (due bool) {
	if len(o.node.Keys) > 0 || o.inner {
		return false
	}

	isBatch := o.p.hasData || (o.p.inEmptyPass && o.emitsEachBatch())
	isFirst := len(o.revs) == 0 && o.p.totalsEmptyTables()
	if !isBatch && !isFirst {
		return false
	}

	o.keys.gids = o.keys.table.GroupRows(1, o.keys.gids)
	o.reserve()
	o.touched[0] |= 1
	o.changed = true
	return true
}

// totalsEmptyTables reports whether an aggregate without keys has its row before its first input. Unlike a stream,
// a table that has no rows sends no batch, however many readings arrive.
func (p *Pipeline) totalsEmptyTables() bool {
	readsTable := slices.ContainsFunc(p.scans, func(s *scanOp) bool { return s.tableLow != nil })
	return readsTable && p.corrects(feature.TotalsOfEmptyTables)
}

// emitBulk emits all touched groups of an inner aggregate, column by column.
func (o *keyedOp) emitBulk() {
	o.list = o.list[:0]
	eachBit(o.touched, func(g int32) { o.list = append(o.list, g) })
	if o.views != nil {
		o.views.before(o.list)
	}
	// Push any rows that were built one by one, because the loop below needs an empty emitter.
	o.out.flush()

	for list := o.list; len(list) > 0; {
		part := list[:min(len(list), emitRows)]
		list = list[len(part):]
		e := &o.out
		// A nil column costs nothing to fill, and nothing above reads it.
		for i, skip := range o.skip {
			if skip {
				e.out.Cols[i] = nil
			}
		}

		if o.p.features().Has(feature.CompoundKeys) {
			o.keys.table.AppendKeys(part, e.out.Cols[:len(o.keyPos)])
		} else {
			// The first release repeats the first key in every key column. All nodes must do so until the feature is on.
			for i := range o.keyPos {
				o.keys.table.AppendKeys(part, e.out.Cols[i:i+1])
			}
		}

		for i, a := range o.bulk {
			a.Values(part, e.out.Cols[len(o.keyPos)+i])
		}
		e.ordinals = append(e.ordinals, part...)
		e.out.Len = len(part)
		for _, g := range part {
			o.revs[g]++
		}
		for _, g := range part[:o.revisionsNeeded(len(part))] {
			e.revs = append(e.revs, o.revs[g])
		}
		e.flush()
	}
}

// revisionsNeeded returns how many of n emitted rows need a revision. That is 0 if they go to a totalOp, directly or
// through a projection. Otherwise it is n, because a filter must know whether a row replaces an earlier one.
func (o *keyedOp) revisionsNeeded(n int) int {
	next := o.out.next
	if p, ok := next.(*projectOp); ok {
		next = p.next
	}
	if _, total := next.(*totalOp); total {
		return 0
	}
	return n
}

func (o *keyedOp) emitTouched() {
	if o.inner && len(o.bulk) == len(o.accs) {
		o.emitBulk()
		return
	}
	eachBit(o.touched, func(g int32) { o.emit(g, asRow) })
}

// emitAll emits every live group, except keyed groups whose rows were all retracted.
func (o *keyedOp) emitAll() {
	for g := range o.revs {
		if o.keys.table.Alive(int32(g)) && (o.revisable == nil || len(o.keyPos) == 0 || !isEmpty(o.accs, int32(g))) {
			o.emit(int32(g), asRow)
		}
	}
}

// peek emits every group that is held.
func (o *keyedOp) peek() {
	o.emitAll()
	o.out.flush()
}

// emit builds the next revision of a group's row, as a deletion if del is true.
func (o *keyedOp) emit(g int32, del bool) {
	e := &o.out
	accs := o.accs
	if o.revisable != nil {
		// A keyed group that has lost all its rows is deleted, if it was ever emitted.
		del = del || (len(o.keyPos) > 0 && isEmpty(accs, g))
		if del && o.revs[g] == 0 {
			return
		}
		accs = accs[:len(accs)-1] // without the hidden count
	}

	o.views.beforeOne(g)
	o.revs[g]++
	for i, skip := range o.skip {
		if skip {
			e.out.Cols[i] = nil
		}
	}
	e.keyCells(o.keys.table, g, o.keyPos)

	if del {
		for i := range accs {
			e.out.Cols[len(o.keyPos)+i].AppendNull()
		}
	} else {
		e.values(accs, g, len(o.keyPos))
	}

	if o.inner {
		e.finishInner(g, o.revs[g], del)
		return
	}
	e.finish(len(o.keyPos), 0, 0, o.revs[g], del)
}

// expire removes the keys whose last event time is state_ttl behind the watermark, and reports whether there were any.
func (o *keyedOp) expire() bool {
	if o.ttl == 0 || o.p.ended {
		return false
	}
	wm := o.p.ttlMark()
	if wm == noMark {
		return false
	}

	gone := o.ages.expire(wm - o.ttl)
	o.p.count.Expired += uint64(len(gone))
	o.p.res.Expired = o.p.res.Expired || len(gone) > 0
	o.remove(gone)
	return len(gone) > 0
}

// remove retracts groups and frees their state.
func (o *keyedOp) remove(gone []int32) {
	for _, g := range gone {
		o.views.beforeOne(g)
		o.emit(g, asDeletion)
	}
	o.out.flush()
	o.free(gone)
}

func (o *keyedOp) isBusy(int32) bool { return false }

func (o *keyedOp) close(groups []int32) {
	if o.total != nil {
		o.total.close(groups)
	}
	o.free(groups)
}

// free clears the state of groups, so that their numbers can be used again.
func (o *keyedOp) free(groups []int32) {
	for _, g := range groups {
		o.views.beforeOne(g)
		o.revs[g] = 0
		o.touched[g>>6] &^= 1 << (g & 63)
		clearAccs(o.accs, g)
		if o.revisable != nil {
			o.revisable.forget(cell{noSpan, g})
			o.revisable.views.beforeOne(g)
			clearAccs(o.revisable.settled, g)
		}
		o.ages.forget(g)
		o.keys.table.Remove(g)
	}
}

func (o *keyedOp) size() (keys, bytes int64) {
	live := int64(o.keys.table.Live())
	return live, int64(o.keys.table.Bytes()+bytesOf(o.accs)+4*len(o.revs)+8*len(o.touched)) + o.ages.bytes() + o.revisable.bytes()
}

func (o *keyedOp) saveOrLoad(f *fields) {
	f.table(o.keys.table)
	s := groupState{accs: o.accs, revs: o.revs, ages: o.ages.last}
	// A load appends the revisions and ages to s, so they must start empty.
	if f.R != nil {
		s = groupState{accs: o.accs}
	}
	n := f.groups(&o.views, o.calls, len(o.revs), &s, withRevs, o.ttl > 0)

	if f.R != nil {
		if !f.fits(n == o.keys.table.Len()) {
			return
		}
		o.revs = s.revs
		o.touched = make([]uint64, (n+63)/64)
		o.ages.restore(s.ages)
	}
	o.revisable.saveOrLoad(f, o.calls, n)
}

func (o *keyedOp) traits() traits { return withState(o, openGroups, graftUnsafe) }

func (o *keyedOp) storedName() string {
	if o.revisable != nil {
		return "keyed, newest rows"
	}
	return "*stream.keyedOp"
}

// eachHeld passes the groups of a device to visit, so that the forget command can remove them with purge.
func (o *keyedOp) eachHeld(d *lineage.Device, visit visitor) {
	visit(o.keys.ofDevice(d, o.node.Input), o.purge)
}

func (o *keyedOp) purge(groups []int32) {
	o.remove(groups)
	o.ages.remove(groups)
}

func (o *keyedOp) keyExpiry() expiring { return o }

func (o *keyedOp) setTTL(ttl, newest int64) {
	o.ttl = ttl
	o.ages = agesOf(o.keys.table, ttl, newest)
}

func (o *keyedOp) keyedState() (keyedState, bool) {
	return keyedState{o.keys.table, o.node.Out.Fields[:len(o.keyPos)], o.ttl, &o.ages, o.views.beforeOne}, true
}

// adopt tells the operator which functions its saved state has, if it runs the aggregate n; see Pipeline.Adopt.
func (o *keyedOp) adopt(n *plan.Aggregate, saved []Saved) { o.calls.adopt(o.node == n, saved) }

// ages tracks the last event time of each group for state_ttl, and finds the expired groups without looking at all of
// them. Each group waits in one coarse bucket, and stays there when it gets newer rows. When the bucket is due, groups
// that have been seen since move to a later one. A heap would take less code, but would make each reading of a frequent
// key cost a quarter more.
type ages struct {
	step    int64       // width of a bucket, µs
	last    []int64     // last event time of each group, or unseen
	buckets []ageBucket // ascending

	// gone and moved are scratch space for expire.
	gone  []int32
	moved []int32
}

// ageBucket holds the groups that were filed with a time in [at, at+step).
type ageBucket struct {
	at   int64
	gids []int32
}

// unseen is the value of ages.last for a group that is in no bucket.
const unseen = -1 << 63

func newAges(ttl int64) ages { return ages{step: max(1, ttl/64)} }

func (a *ages) grow(n int, ttl int64) {
	for from := len(a.last); ttl > 0 && from < n; from++ {
		a.last = append(a.last, unseen)
	}
}

// saw records a row of group g with the event time t.
func (a *ages) saw(g int32, t int64) {
	if a.last[g] == unseen {
		a.file(g, t)
	}
	a.last[g] = max(a.last[g], t)
}

// file puts a group into the bucket of time t.
func (a *ages) file(g int32, t int64) {
	at := civil.FloorDiv(t, a.step) * a.step
	i, found := slices.BinarySearchFunc(a.buckets, at, func(b ageBucket, t int64) int { return cmp.Compare(b.at, t) })
	if !found {
		a.buckets = slices.Insert(a.buckets, i, ageBucket{at: at})
	}
	a.buckets[i].gids = append(a.buckets[i].gids, g)
}

// expire returns the groups that were last seen at or before mark, in ascending order. The caller must forget them.
func (a *ages) expire(mark int64) []int32 {
	a.gone = a.gone[:0]
	a.moved = a.moved[:0]

	n := 0
	for ; n < len(a.buckets) && a.buckets[n].at <= mark; n++ {
		for _, g := range a.buckets[n].gids {
			if a.last[g] <= mark {
				a.gone = append(a.gone, g)
			} else {
				a.moved = append(a.moved, g)
			}
		}
	}

	a.buckets = slices.Delete(a.buckets, 0, n)
	for _, g := range a.moved {
		a.file(g, a.last[g])
	}
	slices.Sort(a.gone)
	return a.gone
}

func (a *ages) forget(g int32) {
	if len(a.last) > 0 { // without state_ttl there are no ages
		a.last[g] = unseen
	}
}

func (a *ages) bytes() int64 { return int64(len(a.last)) * 13 }

// restore sets the last event times of all groups, and files them in buckets.
func (a *ages) restore(last []int64) {
	a.last = last
	for g, t := range last {
		if t != unseen {
			a.file(int32(g), t)
		}
	}
}
