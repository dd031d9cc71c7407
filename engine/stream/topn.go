package stream

import (
	"slices"
	"sort"
	"strconv"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
)

// topOp keeps the first N rows of each partition (see plan.Analytic.Top). A result row is identified by its partition
// and row number, so a better row is emitted as a revision. Of rows that tie, the earlier arrival ranks first,
// unless the table has LastTies.
type topOp struct {
	stateLimit
	p    *Pipeline
	node *plan.Analytic
	next operator

	keys  *keys
	store *rowStore // has the input's columns, followed by the values of ORDER BY
	width int       // number of input columns
	parts []topPart // by group
	views rowViews  // for parts

	ttl  int64 // state_ttl in µs, or 0
	ages ages

	closer *closer // nil in a view

	changed []int32 // partitions to emit at the end of this pass

	// These are scratch space.
	ctx      expr.Context
	in       column.Batch // an input chunk in the layout of store
	bad, sel []int32
}

// topPart is one partition.
type topPart struct {
	slots   []int32  // its rows in the store, best first
	revs    []uint32 // revision of each row number that was emitted
	changed int      // first row number (from 1) that changed in this pass, or 0
}

// topRow is a result row: a partition and an index into its slots.
type topRow struct {
	part int32
	at   int
}

func newTopOp(p *Pipeline, n *plan.Analytic, next operator) *topOp {
	stored := &column.Schema{Fields: slices.Clone(n.Input.Schema().Fields), Time: -1}
	o := &topOp{p: p, node: n, next: next, keys: newKeys(p, n.Partition), width: len(stored.Fields)}
	for i, k := range n.Order {
		stored.Fields = append(stored.Fields, column.Field{Name: "$order" + strconv.Itoa(i), Type: k.Expr.Type()})
	}

	o.store = newRowStore(stored, func(i int) bool { return i >= o.width || n.Read[i] })
	o.in.Cols = make([]*column.Column, len(stored.Fields))
	o.ttl = p.opt.Table.StateTTL
	o.ages = newAges(p.opt.Table.StateTTL)
	return o
}

func (o *topOp) push(c *chunk) {
	o.ctx.Reset()
	o.keys.eval(&o.ctx, c.b, c.sel)
	copy(o.in.Cols[:o.width], c.b.Cols)
	for i, k := range o.node.Order {
		o.in.Cols[o.width+i] = k.Expr.Eval(&o.ctx, c.b, c.sel)
	}
	if o.p.pushedInParts(&o.ctx, c, o.push) {
		return
	}

	sel := o.p.dropFailed(&o.ctx, c, c.sel, &o.bad)
	o.tap(c, sel)
	if wm := o.p.ttlMark(); o.ttl > 0 && wm != noMark && !o.p.ended {
		sel = o.p.dropLate(c, c.time, sel, wm-o.ttl, "older than state_ttl", &o.sel)
	}
	sel = o.closer.dropLate(c, sel)
	if selLen(sel, c.b.Len) == 0 {
		return
	}

	gids, sel := o.keys.groups(c, sel, o.full)
	o.reserve()
	for i, g := range gids {
		r := int(rowAt(sel, i))
		if o.full && len(o.parts[g].slots) < o.node.Top {
			o.p.refuseForLimit(c, r, "the top rows take more than max_state_bytes; keep fewer rows, or set state_ttl")
			continue
		}

		o.views.before(g)
		o.insert(g, r)
		if o.ttl > 0 && c.time != nil && !c.time.IsNull(r) {
			o.ages.saw(g, c.eventTime(r))
		}
	}
}

func (o *topOp) reserve() {
	if n := o.keys.table.Len(); n > len(o.parts) {
		o.parts = grown(o.parts, n)
		o.ages.grow(n, o.ttl)
	}
}

// insert ranks row r of the input, and drops whichever row is then beyond the limit.
func (o *topOp) insert(g int32, r int) {
	part := &o.parts[g]
	top := o.node.Top
	stored := o.store.rows.Cols[o.width:]
	fresh := o.in.Cols[o.width:]
	beats := func(i int) bool {
		order := batch.CompareTo(o.node.Order, fresh, r, stored, int(part.slots[i]))
		return order < 0 || (order == 0 && o.p.opt.Table.LastTies)
	}

	if len(part.slots) == top && !beats(top-1) {
		o.store.skip()
		return
	}

	i := sort.Search(len(part.slots), beats)
	slot := o.store.add(&o.in, r, RowID{}, noKey, unmatched, never)
	part.slots = slices.Insert(part.slots, i, slot)
	if len(part.slots) > top {
		o.store.remove(part.slots[top])
		part.slots = part.slots[:top]
	}

	if part.changed == 0 {
		o.changed = append(o.changed, g)
	}
	if part.changed == 0 || i+1 < part.changed {
		part.changed = i + 1
	}
}

func (o *topOp) wants() bool { return o.ttl > 0 && o.store.live > 0 }

func (o *topOp) endPass() {
	o.expire()

	var rows []topRow
	for _, g := range o.changed {
		part := &o.parts[g]
		if part.changed == 0 { // it has just expired
			continue
		}
		part.revs = grown(part.revs, len(part.slots))
		rows = o.revise(rows, g, part.changed-1)
		part.changed = 0
	}

	o.p.cost += costOfRow * int64(max(0, len(rows)-len(o.changed)))
	o.changed = o.changed[:0]
	o.emit(rows, asRow)
}

// revise increments the revisions of a partition's rows from the index from on, and appends those rows to rows.
func (o *topOp) revise(rows []topRow, g int32, from int) []topRow {
	o.views.before(g)
	for revs := o.parts[g].revs; from < len(revs); from++ {
		revs[from]++
		rows = append(rows, topRow{g, from})
	}
	return rows
}

// expire deletes the partitions that had no row for state_ttl.
func (o *topOp) expire() {
	wm := o.p.ttlMark()
	if o.ttl == 0 || wm == noMark || o.p.ended {
		return
	}
	gone := o.ages.expire(wm - o.ttl)
	o.p.count.Expired += uint64(len(gone))
	o.p.res.Expired = o.p.res.Expired || len(gone) > 0
	o.remove(gone)
}

// remove retracts partitions and frees their state.
func (o *topOp) remove(gone []int32) {
	var rows []topRow
	for _, g := range gone {
		rows = o.revise(rows, g, 0)
	}
	o.emit(rows, asDeletion)
	o.close(gone)
}

func (o *topOp) isBusy(int32) bool { return false }

func (o *topOp) close(groups []int32) {
	for _, g := range groups {
		o.views.before(g)
		for _, slot := range o.parts[g].slots {
			o.store.remove(slot)
		}
		o.parts[g] = topPart{}
		o.ages.forget(g)
		o.keys.table.Remove(g)
	}
}

// peek emits every row that is held.
func (o *topOp) peek() {
	var rows []topRow
	for g := range o.parts {
		for i := range o.parts[g].revs {
			rows = append(rows, topRow{int32(g), i})
		}
	}
	o.emit(rows, asRow)
}

func (o *topOp) emit(all []topRow, deleted bool) {
	for rows := range slices.Chunk(all, emitRows) {
		c := chunk{b: column.NewBatch(o.node.Out, len(rows)), ids: o.identify(rows), revs: make([]uint32, len(rows))}
		slots := make([]int32, len(rows))
		for i, r := range rows {
			slots[i] = o.parts[r.part].slots[r.at]
			c.revs[i] = o.parts[r.part].revs[r.at]
			for _, number := range c.b.Cols[o.width:] {
				number.AppendI64(int64(r.at + 1))
			}
		}

		for i, col := range c.b.Cols[:o.width] {
			col.Take(o.store.rows.Cols[i], slots)
		}
		c.b.Len = len(rows)

		if deleted {
			c.del = slices.Repeat([]bool{true}, len(rows))
		}
		if t := o.node.Out.Time; t >= 0 {
			c.time = c.b.Cols[t]
		}
		o.next.push(&c)
	}
}

// identify returns the IDs of result rows. They depend on the partition's key and the row number.
func (o *topOp) identify(rows []topRow) []RowID {
	ids := make([]RowID, len(rows))
	parts := make([]int32, len(rows))
	for i, r := range rows {
		parts[i] = r.part
	}

	keys := column.NewBatch(&column.Schema{Fields: o.keyFields()}, len(rows)).Cols
	o.keys.table.AppendKeys(parts, keys)

	var buf []byte
	for i, r := range rows {
		buf = append(buf[:0], o.p.seed[:]...)
		for _, key := range keys {
			buf = codec.AppendCell(buf, key, i)
		}
		ids[i] = childID(hashID(buf), int64(r.at))
	}
	return ids
}

// keyFields describes PARTITION BY. Only plain columns have a name.
func (o *topOp) keyFields() []column.Field {
	out := make([]column.Field, len(o.node.Partition))
	for i, e := range o.node.Partition {
		out[i].Type = e.Type()
		if c, plain := expr.ColumnOrdinal(e); plain {
			out[i].Name = o.node.Out.Fields[c].Name
		}
	}
	return out
}

func (o *topOp) size() (keys, bytes int64) {
	rows := o.store.live*int64(56+12*len(o.store.rows.Cols)) + o.store.text
	return int64(o.keys.table.Live()), int64(o.keys.table.Bytes()+56*len(o.parts)) + rows + o.ages.bytes()
}

func (o *topOp) saveOrLoad(f *fields) {
	f.table(o.keys.table)
	if f.R != nil {
		o.reserve()
	}
	o.store.saveOrLoad(f, 0, neverExpires)
	parts := f.rows(&o.views, len(o.parts), o.partFields)
	if f.R != nil && f.fits(parts == len(o.parts)) {
		o.ages.restore(o.ages.last)
	}
}

func (o *topOp) traits() traits { return withState(o, openPasses, graftUnsafe) }

func (o *topOp) storedName() string { return "top" }

func (o *topOp) eachHeld(d *lineage.Device, visit visitor) {
	visit(o.keys.ofDevice(d, o.node.Input), o.purge)
}

func (o *topOp) purge(groups []int32) {
	o.remove(groups)
	o.ages.remove(groups)
}

func (o *topOp) keyExpiry() expiring { return o }

func (o *topOp) setTTL(ttl, newest int64) {
	o.ttl = ttl
	o.ages = agesOf(o.keys.table, ttl, newest)
}

func (o *topOp) keyedState() (keyedState, bool) {
	return keyedState{o.keys.table, o.keyFields(), o.ttl, &o.ages, o.views.before}, true
}

// partFields saves or loads partition g.
func (o *topOp) partFields(f *fields, g int) {
	if f.R != nil && !f.fits(g < len(o.parts)) {
		return
	}

	part := &o.parts[g]
	f.Pass(&part.slots)
	if f.R != nil {
		missing := func(slot int32) bool { return slot < 0 || int(slot) >= len(o.store.alive) || !o.store.alive[slot] }
		if !f.fits(len(part.slots) <= o.node.Top && !slices.ContainsFunc(part.slots, missing)) {
			return
		}
		part.revs = make([]uint32, len(part.slots))
	}

	for i := range part.revs {
		codec.As[uint64](&f.Fields, &part.revs[i])
	}
	if o.ttl > 0 {
		f.Pass(&o.ages.last[g])
	}
}
