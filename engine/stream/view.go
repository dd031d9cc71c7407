package stream

import (
	"encoding/binary"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
)

// recomputeOp maintains a view: a query over rows that change, which no incremental operator can run. Whenever an input
// has changed, it runs the whole query with the batch executor. The owner of the pipeline compares the result with the
// previous one; see Result.Whole.
//
// It keeps no rows itself. It reads tables directly, and gets the current rows of the streaming parts of the query from
// its leaves.
type recomputeOp struct {
	p *Pipeline
	// node is the plan to run, in which each streaming part is replaced by the rows of its leaf.
	node   plan.Node
	keys   []int // the output columns that identify a row
	leaves []*leaf

	changed bool   // the result is out of date
	version uint64 // version of the tables at the last computation
	clock   int64  // value of now() at the last computation
	workBudget

	// lastError is the first error of the last computation, so that it is not reported again.
	lastError string

	buf []byte
	c   chunk

	// repeats is set if a row is emitted again whenever its group has got readings (see plan.Recompute). It lists the
	// leaf's columns that identify a group, and touched has the hashes of the groups that got readings.
	repeats []int
	touched map[RowID]bool

	// rowWise is nil if the view is always computed as a whole. base belongs to it; see viewrows.go.
	rowWise *rowWise
	base    baseline
}

// traits returns openPasses although the operator holds back provisional rows. Released versions answer $open with an
// empty result for it, and the engine adds a notice.
func (*recomputeOp) traits() traits { return withoutState(openPasses, graftSafe, repeatsPass) }

// liveRows is an operator that holds all its current rows, and emits them when peek is called.
type liveRows interface{ peek() }

// leaf receives the output of a streaming part of a view. Normally it only notes that the view has changed. Before a
// computation, it collects all current rows of that part.
type leaf struct {
	stateless
	o          *recomputeOp
	from       liveRows
	rows       *plan.StepRows // stands for that part in recomputeOp.node
	collecting bool           // from.peek is running, so push must collect the rows
}

func (*leaf) traits() traits { return rowByRow() }

func (l *leaf) push(c *chunk) {
	if l.o.incremental() {
		l.o.rowWise.pending.add(l.o.p, c)
	}
	l.o.changed = true

	if !l.collecting {
		for i, n := 0, c.rows(); l.o.repeats != nil && i < n; i++ {
			l.o.touched[l.o.groupHash(c.b, l.o.repeats, c.row(i))] = true
		}
		return
	}

	for i, n := 0, c.rows(); i < n; i++ {
		if r := c.row(i); !c.deleted(r) {
			for j, col := range l.rows.Rows.Cols {
				if src := c.b.Cols[j]; src == nil {
					col.AppendNull()
				} else {
					col.Append(src.Datum(r))
				}
			}
			l.rows.Rows.Len++
		}
	}
}

func (b *builder) recompute(n *plan.Recompute, next operator) (flow, error) {
	// It starts as changed, so that a count shows 0 before the first row arrives.
	o := &recomputeOp{p: b.p, keys: n.Keys, credit: maxRecompute, touched: map[RowID]bool{}, changed: true}
	if n.Repeats {
		o.repeats = n.Groups
	}

	b.p.view = o
	o.rowWise = newRowWise(n)
	var err error
	o.node = b.leavesOf(n.Input, o, &err)

	for s := range plan.Scans(o.node) {
		// The rows of a streaming table are read from the table itself. This scan only reports that it has changed.
		if s.Stream {
			op := &scanOp{p: b.p, node: s, index: int32(len(b.p.scans)), next: &leaf{o: o}, timeColumn: -1}
			b.p.scans = append(b.p.scans, op)
			b.add(op)
		}
	}

	b.add(o)
	return flow{}, err
}

// leavesOf builds operators for the streaming parts of a plan. It returns the plan with the rows of a leaf in place of
// each part, and stores the first error in *err.
func (b *builder) leavesOf(n plan.Node, o *recomputeOp, err *error) plan.Node {
	// A part without a stream is not copied, because the engine caches its rows by its address.
	if _, table := n.(*plan.Scan); *err != nil || table || !plan.IsStreaming(n) {
		return n
	}
	if !plan.LiveRows(n) {
		return plan.Rebuilt(n,
			func(in plan.Node) plan.Node { return b.leavesOf(in, o, err) },
			func(e expr.Expr) expr.Expr { return e })
	}

	l := &leaf{o: o, rows: &plan.StepRows{Out: n.Schema()}}
	o.leaves = append(o.leaves, l)
	switch x := n.(type) {
	case *plan.Aggregate:
		op := newKeyedOp(b.p, x, l)
		op.inner = true
		op.skip = make([]bool, len(x.Keys))
		l.from = op
		_, *err = b.unary(x.Input, op)
	case *plan.Analytic:
		op := newTopOp(b.p, x, l)
		l.from = op
		_, *err = b.unary(x.Input, op)
	case *plan.Filter:
		op := newFadeOp(b.p, x, l)
		l.from = op
		_, *err = b.unary(x.Input, op)
	}
	return l.rows
}

// maxRecompute is the most credit (µs) that a workBudget can save up.
const maxRecompute = 1_000_000

// workBudget is a token bucket that limits recomputing and reruns to about a tenth of the time. Work is estimated from
// the number of rows, and time is that of the entries, so all replicas decide alike.
type workBudget struct {
	credit int64 // µs of work that may be done now; negative while the query is in debt
	tick   int64 // the tick up to which credit was given
}

// allows adds the credit for the time that has passed, and reports whether the query may compute now.
func (r *workBudget) allows(p *Pipeline) bool {
	share := int64(10)
	// In a replay, a day of entries passes in seconds.
	if p.opt.Past {
		share = 1000
	}
	r.credit = min(maxRecompute, r.credit+(p.tick-r.tick)/share)
	r.tick = p.tick
	return r.credit >= 0 || p.ended
}

func (o *recomputeOp) push(*chunk) {}

func (o *recomputeOp) wants() bool { return o.changed }

// IsThrottled reports whether the query has postponed a recomputation, so that any later entry may bring its changes.
func (p *Pipeline) IsThrottled() bool { return p.view != nil && p.view.changed }

func (o *recomputeOp) endPass() {
	if o.incremental() && o.update() {
		return
	}

	version := o.p.opt.StaticVersion(o.node)
	nowChanged := o.p.clock != nil && o.p.clock.Now != o.clock
	o.changed = o.changed || version != o.version || nowChanged
	if !o.changed {
		return
	}

	if !o.allows(o.p) {
		clear(o.touched)
		return
	}

	o.version = version
	if o.p.clock != nil {
		o.clock = o.p.clock.Now
	}

	// Collect the current rows of each leaf. The budget is charged 1 µs for each of them, and for each result row.
	for _, l := range o.leaves {
		l.rows.Rows = column.NewBatch(l.rows.Out, 0)
		l.collecting = true
		l.from.peek()
		l.collecting = false
		o.credit -= int64(l.rows.Rows.Len)
	}

	var nanos int64
	rows := o.compute(o.node, &nanos)
	if o.p.features().Has(feature.ChargedReads) {
		o.credit -= nanos / 1000
	}
	o.changed = false
	for _, l := range o.leaves {
		l.rows.Rows = nil
	}

	if rows != nil {
		o.credit -= int64(rows.Len)
		if o.incremental() {
			o.rebase()
		}
		o.emit(rows, nil)
	}
}

// emit makes rows the whole result. Unless scope is nil, they replace only the previous rows with those IDs.
func (o *recomputeOp) emit(rows *column.Batch, scope []RowID) {
	o.p.work.RowsRecomputed += int64(rows.Len)
	o.p.sink.reset()
	o.p.res.Whole = true
	o.p.res.Scope = scope
	o.p.res.Again = o.repeatedRows(rows)
	o.c = chunk{b: rows, ids: o.identify(rows)}
	o.p.sink.push(&o.c)
}

// compute runs a plan, and returns nil if it fails as a whole. Rows that fail are left out. The first error is
// reported, unless the last computation had the same. See batch.Options for work.
func (o *recomputeOp) compute(node plan.Node, work *int64) *column.Batch {
	firstError := ""
	rows, err := o.p.opt.Recompute(node, work, func(b *column.Batch, row int, err *expr.Error) {
		if firstError == "" {
			firstError = err.Error()
			if firstError != o.lastError {
				o.p.refuse(&chunk{b: b}, row, "expression", err)
			}
		}
	})

	if err != nil && err.Error() != o.lastError {
		o.p.res.Failed = append(o.p.res.Failed, Refused{Reason: "recompute", Detail: err.Error(), Err: err, Schema: o.node.Schema()})
		o.p.count.Failed++
	}

	o.lastError = firstError
	if err != nil {
		o.lastError = err.Error()
		return nil
	}
	return rows
}

// repeatedRows returns Result.Again: it marks the rows whose groups have got readings since the last computation.
func (o *recomputeOp) repeatedRows(b *column.Batch) (out []bool) {
	if o.repeats != nil {
		out = make([]bool, b.Len)
		for r := range out {
			out[r] = o.touched[o.groupHash(b, o.keys, r)]
		}
	}
	clear(o.touched)
	return out
}

// groupHash returns a hash of some columns of row r.
func (o *recomputeOp) groupHash(b *column.Batch, keys []int, r int) RowID {
	o.buf = o.buf[:0]
	for _, k := range keys {
		o.buf = codec.AppendCell(o.buf, b.Cols[k], r)
	}
	return hashID(o.buf)
}

// identify returns the ID of each row. Rows with equal keys are numbered, so that their IDs differ.
func (o *recomputeOp) identify(b *column.Batch) []RowID {
	ids := make([]RowID, b.Len)
	seen := make(map[RowID]int, b.Len)
	for r := range ids {
		id := o.keyID(b, o.keys, r)
		seen[id]++
		ids[r] = o.copyID(id, seen[id])
		if o.base.valid {
			o.base.copies = max(o.base.copies, seen[id])
		}
	}
	return ids
}

// keyID returns the ID of the first row that has the key of row r. Without key columns, the whole row is the key.
func (o *recomputeOp) keyID(b *column.Batch, keys []int, r int) RowID {
	o.buf = append(o.buf[:0], o.p.seed[:]...)
	for _, k := range keys {
		o.buf = codec.AppendCell(o.buf, b.Cols[k], r)
	}
	for _, c := range b.Cols {
		if len(keys) == 0 {
			o.buf = codec.AppendCell(o.buf, c, r)
		}
	}
	return hashID(o.buf)
}

// copyID returns the ID of the n-th row with a key, counted from 1. It reads o.buf, so it must follow the keyID that
// returned first.
func (o *recomputeOp) copyID(first RowID, n int) RowID {
	if n == 1 {
		return first
	}
	return hashID(binary.LittleEndian.AppendUint32(append(o.buf, first[:]...), uint32(n)))
}

func (o *recomputeOp) saveOrLoad(f *fields) {
	f.Pass(&o.changed, &o.version, &o.clock, &o.credit, &o.tick, &o.lastError)
	if f.extended {
		o.base.saveOrLoad(f)
	}
}
