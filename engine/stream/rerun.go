package stream

import (
	"bytes"
	"math"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/deadline"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// rerunner lets a query read tables whose rows are revised, although its operators cannot retract a row. It wraps
// Pipeline.apply.
//
// It keeps the input rows that can still be revised, and a snapshot of the operators that covers only the older,
// settled rows. Most entries run normally. If a row is revised or arrives out of order, the rerunner restores that
// snapshot and runs the kept rows again in order of time. It then emits the differences from the earlier results.
//
// From time to time it records a settlePoint. Once the rows before such a point can no longer be revised, it runs them
// into the snapshot for good, and drops them.
type rerunner struct {
	workBudget
	p *Pipeline

	// in has, for each scan, the newest version of each row that can still be revised.
	in []rowsByID
	// out has the results that were emitted. Here seq is the row's revision, and matched means that it was retracted.
	out rowsByID

	// settled is the state of the operators after the settled rows alone.
	settled []byte
	// points lists the settle points that are not settled yet, oldest first.
	points []settlePoint

	changed bool      // a rerun is needed
	late    []Refused // the rows that turned out to be late when they were settled
	groups  rowList   // the result of settledGroups, from run until revertGroups
}

// rowsByID is a rowStore whose rows are found by their IDs, and ordered by age. The age of a row is its event time, or
// its seq if it has no time column. A lower age means an older row.
type rowsByID struct {
	*rowStore
	time        int   // column of the event time, or -1
	settledUpTo int64 // the rows up to this age are settled
	newest      int64 // the highest age so far
}

// settlePoint records how far the input had come at one moment.
type settlePoint struct {
	high int64 // Horizon.High of the input, or dueToSettle
	rows int64 // number of rows that had arrived
	// ages has, for each scan, the least age of any row that was still to come or whose window had not ended.
	ages []int64
	// These are Pipeline.watermark and Pipeline.ttlTime.
	watermark, ttlTime int64
}

// newRerunner returns nil for a query that needs no reruns. Otherwise it sets p.rerun, and takes the current state of
// the operators as settled.
func newRerunner(p *Pipeline) *rerunner {
	if !slices.ContainsFunc(p.scans, func(sc *scanOp) bool { return sc.node.Anew }) {
		return nil
	}

	o := &rerunner{p: p, credit: maxRecompute, out: newRowsByID(p.Schema(), nil)}
	for _, sc := range p.scans {
		o.in = append(o.in, newRowsByID(sc.node.Out, sc.node.Columns))
	}

	p.rerun = o
	o.settled = o.p.operatorState()
	return o
}

// newRowsByID returns a store that keeps the given columns, or all if columns is nil.
func newRowsByID(s *column.Schema, columns []int) rowsByID {
	isKept := func(i int) bool { return columns == nil || slices.Contains(columns, i) }
	m := rowsByID{rowStore: newRowStore(s, isKept), time: s.Time, settledUpTo: math.MinInt64, newest: math.MinInt64}
	m.byID = map[RowID]int32{}
	return m
}

// put stores a row, and replaces an earlier version if there is one. gone becomes its matched flag.
func (m *rowsByID) put(b *column.Batch, r int, id RowID, seq uint64, gone bool) {
	m.forget(id)
	m.seq[m.add(b, r, id, noKey, gone, never)] = seq
}

func (m *rowsByID) forget(id RowID) {
	if slot, known := m.byID[id]; known {
		m.remove(slot)
	}
}

// age returns the value by which a row is ordered. A NULL time is the oldest.
func (m *rowsByID) age(b *column.Batch, r int, seq uint64) int64 {
	switch {
	case m.time < 0:
		return int64(seq)
	case b.Cols[m.time].IsNull(r):
		return math.MinInt64
	}
	return eventInstant(b.Cols[m.time], r)
}

// older returns the slots of the rows whose age is below than, oldest first.
func (m *rowsByID) older(than int64) []int32 {
	var list []deadline.Deadline
	for slot, alive := range m.alive {
		if alive {
			if age := m.age(m.rows, slot, m.seq[slot]); age < than {
				list = append(list, deadline.Deadline{At: age, N: int32(slot)})
			}
		}
	}

	m.sortByTime(list)
	return lists.Map(list, func(x deadline.Deadline) int32 { return x.N })
}

// passesIntoRerun reports whether the rerunner keeps the rows of a scan even if no operator holds them, as in a branch
// of a union. A rerun without those rows would retract their results.
func (o *scanOp) passesIntoRerun() bool {
	return o.p.rerun != nil && o.p.features().Has(feature.RerunUnions)
}

// take stores or deletes a row from a table, and sets o.changed if that needs a rerun. first says that the row is
// neither a revision nor a deletion. It returns false if the change cannot be applied, because the earlier version is
// no longer kept.
func (o *rerunner) take(sc *scanOp, c *chunk, r int, first bool) bool {
	m := &o.in[sc.index]
	id := c.id(o.p, r)
	seq := m.count + 1
	slot, known := m.byID[id]
	if known {
		seq = m.seq[slot]
		o.changed = true
	}

	if c.deleted(r) {
		m.forget(id)
		return known
	}

	age := m.age(c.b, r, seq)
	if !first && !known && age <= m.settledUpTo {
		return false
	}

	// The operators can take a row directly only if it is new, and arrives in order.
	o.changed = o.changed || !first || age < m.newest || o.mayReopenSession(sc, c, r)
	m.newest = max(m.newest, age)
	m.put(c.b, r, id, seq, unmatched)
	return true
}

// mayReopenSession reports whether a row of a query with sessions is behind the watermark. Its own session may still be
// open, so that it is not late, although it touches an earlier session that has closed.
func (o *rerunner) mayReopenSession(sc *scanOp, c *chunk, r int) bool {
	if sc.timeColumn < 0 || !o.p.features().Has(feature.RerunSessions) {
		return false
	}

	t := c.b.Cols[sc.timeColumn]
	if t == nil || t.IsNull(r) || eventInstant(t, r) > o.p.watermark {
		return false
	}
	return slices.ContainsFunc(o.p.ops, func(op operator) bool {
		_, isSession := op.(*sessionOp)
		return isSession
	})
}

// apply runs an entry through the pipeline, and then reruns the kept rows if that is needed and the budget allows it.
func (o *rerunner) apply(en *Entry) (*Result, error) {
	o.bind(en)
	o.settle()

	p := o.p
	late := p.count.Late
	out := p.count.RowsOut
	res, err := p.apply(en)
	// A late row may be on time when the rows run in order. So it causes a rerun, and is reported only if it is still
	// late when it is settled.
	o.changed = o.changed || len(res.Late) > 0
	res.Late = append(res.Late[:0], o.late...)
	p.count.Late = late + uint64(len(o.late))
	o.late = nil

	var reverted []RowID
	if o.changed && (o.allows(p) || o.crowded()) {
		o.changed = false
		o.run(nil, settlePoint{watermark: p.watermark, ttlTime: p.ttlTime})
		reverted = o.revertGroups()
		o.keepDifferences()
	}

	o.recordOutput()
	for _, id := range reverted {
		o.out.forget(id)
	}

	p.sink.finish(res)
	p.count.RowsOut = out + uint64(len(p.sink.ids))
	o.addSettlePoint()
	o.markDue()
	return res, err
}

// run restores the settled state, pushes the kept rows that are older than ages (all rows if ages is nil), and advances
// the watermark to that of to. The results are left in the sink. It returns the rows that were late, and leaves the
// pipeline's counters and reports as they were.
func (o *rerunner) run(ages []int64, to settlePoint) (late []Refused) {
	p := o.p
	// restoreOperators builds new operators and overwrites the counters, so keep a shallow copy of what must survive.
	was := *p
	if ages == nil && o.updatesGroups() {
		o.groups = o.settledGroups()
	}

	o.p.restoreOperators(o.settled)
	p.index = was.index
	p.tick = was.tick
	p.cost = math.MinInt64 / 2 // the workBudget limits a rerun, not MaxCost
	p.hasData = true

	for i, sc := range p.scans {
		old := was.scans[i]
		sc.certified = old.certified
		sc.low = old.low
		sc.agents = old.agents
		sc.tableLow = old.tableLow
		sc.horizon = old.horizon

		m := &o.in[i]
		than := int64(never)
		if ages != nil {
			than = ages[i]
		}
		rows := m.older(than)
		o.credit -= rerunMicrosPerRow * int64(len(rows))

		for part := range slices.Chunk(rows, rowsAtOnce) {
			b := &Batch{Rows: m.rows.Pick(part), IDs: pick(new([]RowID), m.ids, part)}
			sc.c = chunk{b: b.Rows, src: b, scan: sc.index, ids: b.IDs}
			if m.time >= 0 {
				sc.c.time = b.Rows.Cols[m.time]
			}
			sc.next.push(&sc.c)
		}
	}

	p.endPassAll()
	p.hasData = false
	if to.watermark > p.watermark || to.ttlTime > p.ttlTime {
		p.watermark = max(to.watermark, p.watermark)
		p.ttlTime = max(to.ttlTime, p.ttlTime)
		p.emptyPass()
	}

	late = p.res.Late[len(was.res.Late):]
	p.count = was.count
	p.cost = was.cost
	p.ended = was.ended
	p.res = was.res
	p.firstErr = was.firstErr
	return late
}

// updatesGroups reports whether a rerun must allow for update mode, in which a group has both settled and kept rows.
func (o *rerunner) updatesGroups() bool {
	return o.p.mode == plan.Update && o.p.features().Has(feature.SettledUpdates)
}

// settledGroups returns the results that the outermost aggregate gives for the settled rows alone. The caller must
// restore the operators afterwards.
func (o *rerunner) settledGroups() rowList {
	for i, op := range slices.Backward(o.p.ops) {
		if _, total := op.(*totalOp); total {
			break
		}
		if op.traits().open.isAggregate() {
			o.p.restoreOperators(o.settled)
			o.p.ops[i].(opener).peek()
			return o.p.sink.rowList
		}
	}
	return rowList{}
}

// revertGroups adds to the results of a rerun the groups that have only settled rows left. The rerun has not touched
// those groups, so it has not emitted them. It returns their IDs.
func (o *rerunner) revertGroups() (reverted []RowID) {
	s := o.p.sink
	all := o.groups
	emitted := map[RowID]bool{}
	o.groups = (rowList{})
	if len(all.ids) == 0 {
		return nil
	}

	for _, id := range s.ids {
		emitted[id] = true
	}
	for i, id := range all.ids {
		if _, known := o.out.byID[id]; known && !emitted[id] && !all.del[i] {
			s.push(&chunk{b: all.rows, sel: []int32{int32(i)}, ids: all.ids})
			reverted = append(reverted, id)
		}
	}
	return reverted
}

const (
	rowsAtOnce        = 8192 // rows in one chunk of a rerun
	rerunMicrosPerRow = 4    // µs that the workBudget is charged for each row of a rerun
)

// keepDifferences replaces the results of a rerun in the sink by their differences from what was emitted: the new and
// changed rows, and deletions of the rows that are gone.
func (o *rerunner) keepDifferences() {
	s := o.p.sink
	// Find the last version of each row that the rerun has produced and not deleted.
	now := map[RowID]int{}
	for i, id := range s.ids {
		now[id] = i
		if s.del[i] {
			delete(now, id)
		}
	}

	var news, gone []int32
	for i, id := range s.ids {
		if last, stays := now[id]; stays && last == i && !o.out.has(id, s.rows, i) {
			news = append(news, int32(i))
		}
	}
	for slot, alive := range o.out.alive {
		if _, stays := now[o.out.ids[slot]]; alive && !stays && !o.out.matched[slot] {
			gone = append(gone, int32(slot))
		}
	}

	fresh := chunk{b: s.rows.Pick(news), ids: pick(new([]RowID), s.ids, news)}
	if o.updatesGroups() {
		fresh.revs = pick(new([]uint32), s.revs, news)
	}
	taken := chunk{b: o.out.rows.Pick(gone), ids: pick(new([]RowID), o.out.ids, gone), del: slices.Repeat([]bool{true}, len(gone))}
	taken.filteredOut = taken.del
	s.reset()
	s.push(&fresh)
	s.push(&taken)
}

// has reports whether the row with this ID is stored, is not retracted, and has the values of row r of b.
func (m *rowsByID) has(id RowID, b *column.Batch, r int) bool {
	slot, known := m.byID[id]
	if !known || m.matched[slot] {
		return false
	}

	var is, was []byte
	for i, c := range b.Cols {
		is = codec.AppendCell(is, c, r)
		was = codec.AppendCell(was, m.rows.Cols[i], int(slot))
	}
	return bytes.Equal(is, was)
}

// recordOutput stores the rows in the sink in o.out. A row that was emitted before gets the next revision.
func (o *rerunner) recordOutput() {
	s := o.p.sink
	for i, id := range s.ids {
		if slot, known := o.out.byID[id]; known {
			s.revs[i] = uint32(o.out.seq[slot]) + 1
		}
		o.out.put(s.rows, i, id, uint64(s.revs[i]), s.del[i])
	}
}

// MaxAnew is the most rows that a query keeps for reruns. Beyond that, the oldest are settled even if they could still
// be revised.
const MaxAnew = 100_000

// addSettlePoint records a settlePoint, unless the last one is recent and few rows have arrived since.
func (o *rerunner) addSettlePoint() {
	h := o.p.inputHorizon()
	n := len(o.points)
	came, _ := o.rows()
	// Settling writes the whole state, so a large state gets its points less often.
	many := int64(max(MaxAnew/16, len(o.settled)/256))
	// A point is recent until the input has advanced by a sixteenth of the time for which its rows can be revised.
	recent := n > 0 && o.points[n-1].high != dueToSettle && h.High < o.points[n-1].high+h.Lateness/16
	if h.High == math.MaxInt64 || (recent && came < o.points[n-1].rows+many) {
		return
	}

	x := settlePoint{high: h.High, rows: came, watermark: o.p.watermark, ttlTime: o.p.ttlTime}
	for i, sc := range o.p.scans {
		age := o.in[i].newest // without a certified bound, rely on windows arriving in order
		if t := o.in[i].time; t < 0 {
			age = int64(o.in[i].count) + 1
		} else if low, ok := sc.lowOf(t); ok {
			age = low
		}
		x.ages = append(x.ages, age)
	}
	o.points = append(o.points, x)
}

// dueToSettle replaces settlePoint.high once no row before that point can be revised.
const dueToSettle = math.MaxInt64

// marksDue reports whether points are marked by markDue, which is so from feature level 3 on.
func (o *rerunner) marksDue() bool { return o.p.tracksDevices() }

// expired reports whether the rows before a point can no longer be revised.
func (o *rerunner) expired(x settlePoint) bool {
	h := o.p.inputHorizon()
	return x.high == dueToSettle || x.high+h.Lateness <= h.Low
}

// markDue marks the points that the next entry settles. The horizon is not in snapshots. Below feature level 3 the next
// entry consults the horizon itself, so a restored pipeline settles one entry later than its replicas.
func (o *rerunner) markDue() {
	for i := 0; o.marksDue() && i < len(o.points) && o.expired(o.points[i]); i++ {
		o.points[i].high = dueToSettle
	}
}

// bind connects the scans to their sources before settle needs them; a restored pipeline has not seen them yet.
func (o *rerunner) bind(en *Entry) {
	for _, s := range en.Sources {
		for _, sc := range o.p.scans {
			if strings.EqualFold(sc.node.Table, s.Name) {
				sc.tableLow = s.Low
			}
		}
	}
}

// settle runs the rows that can no longer be revised into o.settled, and drops them. If too many rows are kept, it also
// settles some that could still be revised.
func (o *rerunner) settle() {
	// n counts the points to settle, from the oldest on.
	n := 0
	for n < len(o.points) && (o.points[n].high == dueToSettle || (!o.marksDue() && o.expired(o.points[n]))) {
		n++
	}

	if o.crowded() {
		came, kept := o.rows()
		// Settle further points, until about half of the kept rows remain.
		for n = max(n, 1); n < len(o.points) && came-o.points[n].rows > kept/2; n++ {
		}
		n = min(n, len(o.points))
	}

	if n == 0 || o.changed {
		return
	}
	x := o.points[n-1]
	o.points = o.points[n:]

	// Put the current state aside, and advance the settled one to the point.
	now := o.p.operatorState()
	o.late = slices.Clone(o.run(x.ages, x))
	// Settled results cannot change any more. In update mode, however, a group may also have later rows.
	for i, id := range o.p.sink.ids {
		if o.p.mode != plan.Update || (o.updatesGroups() && o.out.has(id, o.p.sink.rows, i)) {
			o.out.forget(id)
		}
	}
	o.settled = o.p.operatorState()
	o.p.restoreOperators(now)

	for i := range o.in {
		m := &o.in[i]
		for _, slot := range m.older(x.ages[i]) {
			m.forget(m.ids[slot])
		}
		if x.ages[i] > m.settledUpTo {
			m.settledUpTo = x.ages[i] - 1
		}
	}

	// Drop the records of old retractions.
	for _, slot := range o.out.older(x.ages[0]) {
		if o.out.matched[slot] {
			o.out.forget(o.out.ids[slot])
		}
	}
}

// Settle settles all rows as they are now. It prepares the state for another query that continues it, and that could
// not run those rows again.
func (p *Pipeline) Settle() {
	if o := p.rerun; o != nil {
		p.rerun = newRerunner(p)
		for i := range o.in {
			p.rerun.in[i].settledUpTo = o.in[i].newest
			p.rerun.in[i].newest = o.in[i].newest
		}
	}
}

// crowded reports whether too many rows are kept to run all of them again.
func (o *rerunner) crowded() bool {
	_, kept := o.rows()
	return kept > MaxAnew || o.bytes() > o.p.opt.MaxClosedBytes
}

// rows returns how many input rows have arrived, and how many of them are kept.
func (o *rerunner) rows() (came, kept int64) {
	for _, m := range o.in {
		came = came + int64(m.count)
		kept = kept + m.live
	}
	return came, kept
}

func (o *rerunner) bytes() (n int64) {
	if o != nil {
		n = o.out.bytes() + int64(len(o.settled))
		for i := range o.in {
			n += o.in[i].bytes()
		}
	}
	return n
}

func (o *rerunner) saveOrLoad(f *fields) {
	if o == nil || (f.R != nil && f.R.Err() != nil) {
		return
	}

	settled := string(o.settled)
	f.Pass(&o.changed, &o.credit, &o.tick, &settled)
	if f.R != nil {
		o.settled = []byte(settled)
	}

	codec.List(&f.Fields, &o.points, func(x *settlePoint) {
		f.Pass(&x.high, &x.rows, &x.watermark, &x.ttlTime)
		if f.R != nil {
			x.ages = make([]int64, len(o.in))
		}
		for i := range x.ages {
			f.Pass(&x.ages[i])
		}
	})

	for i := range o.in {
		f.Pass(&o.in[i].settledUpTo, &o.in[i].newest)
	}
	for _, m := range append([]rowsByID{o.out}, o.in...) {
		m.rowStore.saveOrLoad(f, 0, neverExpires)
	}
}

// purge removes a device from the rows that may run again, and from the state that such a run starts from.
func (o *rerunner) purge(d *lineage.Device) {
	remove := func(m *rowsByID, of plan.Node) {
		for _, slot := range m.ofDevice(d, of) {
			m.remove(slot)
		}
	}

	for i, scan := range o.p.scans {
		remove(&o.in[i], scan.node)
	}
	remove(&o.out, o.p.root)

	current := o.p.operatorState()
	o.p.restoreOperators(o.settled)
	o.p.purge(d)
	o.settled = o.p.operatorState()
	o.p.restoreOperators(current)
}
