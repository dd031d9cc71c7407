package stream

import (
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/civil"
)

// stateless provides empty methods for operators that keep no rows between entries.
type stateless struct{}

func (stateless) endPass()           {}
func (stateless) wants() bool        { return false }
func (stateless) saveOrLoad(*fields) {}

// scanOp feeds the rows of a stream, or of another streaming table, into the pipeline. It also holds the certified time
// of that source: the time up to which its agents have sent everything.
type scanOp struct {
	stateless
	p     *Pipeline
	node  *plan.Scan
	index int32 // index in Pipeline.scans
	next  operator

	certified bool    // low is valid, and replaces observed event times
	low       int64   // the certified time, µs
	lead      int64   // µs that low has gained by not waiting for agents that are far behind
	agents    *Agents // the agents that low comes from; each entry passes them in
	slack     int64   // see Pipeline.setSlack

	// tableLow is Pipeline.Low of the table that is read, or nil for a stream.
	tableLow func(col int) (int64, bool)
	// timeColumn is the column of that table whose Low becomes the certified time, or -1.
	timeColumn int
	// toEventTime converts the event time of the source to that of the query; see watermarkOp.
	toEventTime func(t int64) int64

	// accumulated is set if an operator above aggregates or stores the rows.
	accumulated bool
	// firstVersionOnly is set if that operator cannot apply revisions, and must get only the first version of each row.
	firstVersionOnly bool

	// These are Source.Horizon and Source.Timely of the table that is read.
	horizon Horizon
	timely  func(at int64) bool

	// Pipeline.Bind sets these two.
	streams  []*Agents // the agents of all streams that the rows come from
	windowed bool      // the rows come from time windows, whose revisions are paced already

	// These are scratch space.
	firsts []int32
	c      chunk
	salted []RowID
}

func (*scanOp) traits() traits { return rowByRow() }

func (o *scanOp) push(c *chunk) { o.next.push(c) }

// pushBatch pushes a source batch. The rows of a streaming table keep their completeness, so each run of equal
// completeness becomes a chunk of its own.
func (o *scanOp) pushBatch(b *Batch) {
	if len(b.Completeness) == 0 {
		o.pushRows(b, b.Sel, Completeness{})
		return
	}

	from := 0
	for i := range b.Completeness {
		r := &b.Completeness[i]
		sel := make([]int32, 0, r.To-from)
		for row := from; row < r.To; row++ {
			sel = append(sel, int32(row))
		}
		from = r.To

		// Rows that are only repeated as final must not be counted a second time.
		wouldCountTwice := r.Unchanged && (o.accumulated || o.passesIntoRerun())
		if !wouldCountTwice {
			o.pushRows(b, sel, r.Completeness)
		}
	}
}

func (o *scanOp) pushRows(b *Batch, sel []int32, completeness Completeness) {
	o.c = chunk{b: b.Rows, sel: sel, src: b, scan: o.index, ids: o.idsOf(b), revs: b.Revisions,
		del: b.Deleted, filteredOut: b.LeftOut, completeness: completeness}
	if t := o.node.Out.Time; t >= 0 && t < len(b.Rows.Cols) {
		o.c.time = b.Rows.Cols[t]
		o.c.origTime = o.c.time
	}

	o.p.count.RowsIn += uint64(o.c.rows())
	if (o.firstVersionOnly || o.passesIntoRerun()) && b.Revisions != nil && !o.firstsOnly() {
		return
	}
	o.next.push(&o.c)
}

// firstsOnly narrows o.c to the rows that their table emits for the first time, and reports whether any are left. The
// operators above would count a revision as one more row, so it goes to the rerunner, or is reported.
func (o *scanOp) firstsOnly() bool {
	c := &o.c
	firsts := filterSel(c.sel, c.b.Len, &o.firsts, func(r int32) bool {
		first := c.revs[r] <= 1 && !c.deleted(int(r))
		counts := first
		if o.p.rerun != nil {
			counts = o.p.rerun.take(o, c, int(r), first)
		}
		if !counts {
			o.p.reportRevision(c, int(r))
		}
		return first && counts
	})

	if len(firsts) < c.rows() {
		c.sel = firsts
	}
	c.revs = nil
	c.del = nil
	c.filteredOut = nil
	return len(firsts) > 0
}

func (o *scanOp) saveOrLoad(f *fields) { f.Pass(&o.certified, &o.low) }

// watermarkOp runs a WATERMARK clause: it declares the event time of the rows, and observes its maximum. With a nil
// node, it is the implicit clock for state_ttl.
type watermarkOp struct {
	stateless
	p     *Pipeline
	node  *plan.Watermark
	next  operator
	scan  *scanOp // the only source below; nil if there are several
	delay int64   // µs, in whole milliseconds as in Spark

	// toEventTime is set if the clause's time is computed from the event time of the source, for example as a local
	// time. The operator then observes the source's time, and toEventTime converts it to the earliest computed time
	// that can still come, even across clock changes.
	toEventTime func(t int64) int64
	// below returns the certified time of the input. It is nil if scan provides that; see Pipeline.lowBelow.
	below lowFunc

	max  int64 // the largest observed time, ms; valid if seen
	seen bool

	// These are scratch space.
	ctx expr.Context
	out column.Batch
	sel []int32
	c   chunk
}

func (*watermarkOp) traits() traits { return rowByRow() }

// value returns the watermark (µs) that this clause alone would give. It prefers a certified time to the observed one.
// With a nonzero earlier, it returns the value as if the certified time were that many µs earlier.
func (o *watermarkOp) value(earlier int64) int64 {
	if o.below != nil {
		if t, ok := o.below(o.delay + earlier); ok {
			return civil.FloorDiv(t, 1000) * 1000
		}
	}

	t := o.max*1000 - o.delay
	switch {
	case o.scan != nil && o.scan.certified:
		t = civil.FloorDiv(o.scan.low-earlier, 1000)*1000 - o.delay
	case !o.seen:
		return 0
	}
	if o.toEventTime != nil {
		t = o.toEventTime(t)
	}
	return t
}

func (o *watermarkOp) observe(t *column.Column, sel []int32, n int) {
	hi := int64(noMark)
	if t.I64 != nil && !t.HasNulls() {
		_, hi = timeSpan(t.I64, sel, n)
	} else {
		for i, k := 0, selLen(sel, n); i < k; i++ {
			if r := int(rowAt(sel, i)); !t.IsNull(r) {
				hi = max(hi, eventInstant(t, r))
			}
		}
	}
	if hi != noMark {
		o.saw(hi)
	}
}

func (o *watermarkOp) saw(t int64) {
	if ms := civil.FloorDiv(t, 1000); !o.seen || ms > o.max {
		o.max = ms
		o.seen = true
	}
}

func (o *watermarkOp) push(c *chunk) {
	o.c = *c
	if o.node != nil && o.node.Expr != nil {
		o.ctx.Reset()
		col := o.node.Expr.Eval(&o.ctx, c.b, c.sel)
		if o.p.pushedInParts(&o.ctx, c, o.push) {
			return
		}
		o.c.sel = o.p.dropFailed(&o.ctx, c, c.sel, &o.sel)
		o.out = column.Batch{Schema: o.node.Out, Len: c.b.Len, Cols: append(o.out.Cols[:0], c.b.Cols...)}
		// The computed time is either a new last column, or replaces a column of the input.
		if len(o.out.Cols) < len(o.node.Out.Fields) {
			o.out.Cols = append(o.out.Cols, col)
		} else {
			o.out.Cols[o.node.Time] = col
		}
		o.c.b = &o.out
	}

	// Observe the clause's own time or, with toEventTime, still that of the source.
	if o.node != nil && o.toEventTime == nil {
		o.c.time = o.c.b.Cols[o.node.Time]
	}
	if o.c.time != nil {
		if _, hi, ok := o.c.timeRange(o.c.time); ok {
			o.saw(hi)
		} else {
			o.observe(o.c.time, o.c.sel, o.c.b.Len)
		}
	}

	// Operators above go by the clause's time in either case.
	if o.toEventTime != nil {
		o.c.time = o.c.b.Cols[o.node.Time]
	}
	if o.next != nil {
		o.next.push(&o.c)
	}
}

func (o *watermarkOp) saveOrLoad(f *fields) { f.Pass(&o.seen, &o.max) }

// filterOp runs WHERE and HAVING, by narrowing the selection.
type filterOp struct {
	stateless
	p    *Pipeline
	cond expr.Expr
	next operator
	ctx  expr.Context
	sel  []int32
	bad  []int32
	c    chunk

	revised revisionFilter
}

func (*filterOp) traits() traits { return rowByRow() }

func (o *filterOp) push(c *chunk) {
	o.ctx.Reset()
	cond := o.cond.Eval(&o.ctx, c.b, c.sel)
	if o.p.pushedInParts(&o.ctx, c, o.push) {
		return
	}

	if c.del != nil || c.revs != nil {
		o.pushRevised(c, cond)
		return
	}

	o.c = *c
	in := o.p.dropFailed(&o.ctx, c, c.sel, &o.bad)
	o.sel = batch.Truths(cond, in, c.b.Len, o.sel)
	o.c.sel = o.sel
	if len(o.sel) > 0 {
		o.next.push(&o.c)
	}
}

// pushRevised filters a chunk whose rows may replace or delete earlier ones.
func (o *filterOp) pushRevised(c *chunk, cond *column.Column) {
	o.p.refuseFailed(&o.ctx, c)
	passes := func(r int) bool { return !cond.IsNull(r) && cond.I64[r] != 0 && !o.ctx.Failed(int32(r)) }
	o.revised.push(c, passes, o.next)
}

// revisionFilter filters rows that may replace earlier ones. Deletions always continue. A revision that fails the
// filter continues as a deletion, because its earlier version may have passed.
type revisionFilter struct {
	sel               []int32
	gone, filteredOut []bool // become chunk.del and chunk.filteredOut
	c                 chunk
}

func (o *revisionFilter) push(c *chunk, passes func(r int) bool, next operator) {
	o.c = *c
	o.sel = emptySel(o.sel)
	o.gone = clearedBools(o.gone, c.b.Len)
	o.filteredOut = clearedBools(o.filteredOut, c.b.Len)

	for i, n := 0, c.rows(); i < n; i++ {
		r := c.row(i)
		pass := passes(r)
		o.gone[r] = c.deleted(r) || !pass
		// A row is only filtered out if it still exists in its table: this filter or an earlier one has removed it.
		o.filteredOut[r] = o.gone[r] && (!c.deleted(r) || c.leftOut(r))

		// A failing row that is only repeated as final has failed before too, so there is nothing to retract.
		if pass || c.deleted(r) || (c.isRevision(r) && !c.completeness.Unchanged) {
			o.sel = append(o.sel, int32(r))
		}
	}

	o.c.sel = o.sel
	o.c.del = o.gone
	o.c.filteredOut = o.filteredOut
	if len(o.sel) > 0 {
		next.push(&o.c)
	}
}

// clearedBools returns n false values, in the memory of s if that is large enough.
func clearedBools(s []bool, n int) []bool {
	if cap(s) < n {
		return make([]bool, n)
	}
	s = s[:n]
	clear(s)
	return s
}

// projectOp computes the columns of a SELECT list.
type projectOp struct {
	stateless
	p    *Pipeline
	node *plan.Project
	next operator
	ctx  expr.Context
	out  column.Batch
	sel  []int32
	c    chunk
}

func (*projectOp) traits() traits { return rowByRow() }

func (o *projectOp) push(c *chunk) {
	o.ctx.Reset()
	o.c = *c
	cols := o.out.Cols[:0]
	for _, x := range o.node.Exprs {
		if ord, ok := expr.ColumnOrdinal(x); ok {
			cols = append(cols, c.b.Cols[ord])
			continue
		}
		cols = append(cols, x.Eval(&o.ctx, c.b, c.sel))
	}

	if o.p.pushedInParts(&o.ctx, c, o.push) {
		return
	}

	o.out = column.Batch{Schema: o.node.Out, Cols: cols, Len: c.b.Len}
	o.c.b = &o.out
	if c.del == nil {
		o.c.sel = o.p.dropFailed(&o.ctx, c, c.sel, &o.sel)
	} else if len(o.ctx.Errors) > 0 {
		// A deletion continues even if an expression has failed on it.
		o.p.refuseFailed(&o.ctx, c)
		o.c.sel = filterSel(c.sel, c.b.Len, &o.sel, func(r int32) bool { return !o.ctx.Failed(r) || c.deleted(int(r)) })
	}

	if o.c.rows() > 0 {
		o.next.push(&o.c)
	}
}

// rowList collects copies of rows, with their IDs and the flags that chunk describes.
type rowList struct {
	rows        *column.Batch
	ids         []RowID
	revs        []uint32
	del         []bool
	filteredOut []bool

	dels          int          // number of deletions
	leastComplete Completeness // that of the least complete row
}

func newRowList(s *column.Schema) rowList { return rowList{rows: column.NewBatch(s, 0)} }

// chunk returns the collected rows as a chunk.
func (l *rowList) chunk() chunk {
	c := chunk{b: l.rows, ids: l.ids, revs: l.revs, completeness: l.leastComplete}
	if l.dels > 0 {
		c.del = l.del
		c.filteredOut = l.filteredOut
	}
	return c
}

func (l *rowList) add(p *Pipeline, c *chunk) {
	l.addValues(c)
	l.ids = c.appendIDs(l.ids, p, c.sel)
	for i, n := 0, c.rows(); i < n; i++ {
		r := c.row(i)
		rev := uint32(1)
		if c.revs != nil {
			rev = c.revs[r]
		}
		l.revs = append(l.revs, rev)
	}
}

// addValues is like add, but leaves out the IDs and revisions.
func (l *rowList) addValues(c *chunk) {
	if l.rows.Len == 0 || c.completeness.missing() > l.leastComplete.missing() {
		l.leastComplete = c.completeness
	}
	takeBatch(l.rows, c.b, c.sel)

	if c.del == nil && c.filteredOut == nil {
		l.del = append(l.del, make([]bool, c.rows())...)
		l.filteredOut = append(l.filteredOut, make([]bool, c.rows())...)
		return
	}
	for i, n := 0, c.rows(); i < n; i++ {
		r := c.row(i)
		l.del, l.filteredOut = append(l.del, c.deleted(r)), append(l.filteredOut, c.leftOut(r))
		if c.deleted(r) {
			l.dels++
		}
	}
}

// sink collects the rows that reach the end of the pipeline, which are the entry's Result.
type sink struct {
	stateless
	rowList
	p *Pipeline

	completeness []CompletenessRun
	from         []int32 // becomes Result.From

	// own has the sink's own dictionary for each column. A column may borrow that of its input until the next reset.
	own []*column.Dict

	// These belong to dropTooLong.
	long  []int // the columns of strings and nested values
	short chunk
	sel   []int32
}

func (*sink) traits() traits { return rowByRow() }

func newSink(p *Pipeline, s *column.Schema) *sink {
	o := &sink{p: p, rowList: newRowList(s), long: longColumns(s)}
	for _, c := range o.rows.Cols {
		o.own = append(o.own, c.Dict)
	}
	return o
}

func (o *sink) reset() {
	for i, c := range o.rows.Cols {
		c.Reset()
		if c.Dict != nil {
			o.own[i] = reusableDict(o.own[i])
			c.Dict = o.own[i]
		}
	}

	o.rows.Len = 0
	o.dels = 0
	o.ids = o.ids[:0]
	o.revs = o.revs[:0]
	o.del = o.del[:0]
	o.filteredOut = o.filteredOut[:0]
	o.completeness = o.completeness[:0]
	o.from = o.from[:0]
}

// reusableDict returns d, or a new dictionary if d is full.
func reusableDict(d *column.Dict) *column.Dict {
	if d.Full() {
		return column.NewDict()
	}
	return d
}

func (o *sink) push(c *chunk) {
	c = o.dropTooLong(c)
	if o.p.opt.OmitIDs {
		o.addValues(c)
	} else {
		o.add(o.p, c)
	}
	for i, n := 0, c.rows(); o.p.opt.ListFrom && i < n; i++ {
		o.from = append(o.from, int32(c.ordinal(c.row(i))))
	}

	o.completeness = appendCompleteness(o.completeness, c.rows(), c.completeness)
	o.p.count.RowsOut += uint64(c.rows())
}

// finish points res at the collected rows.
func (o *sink) finish(res *Result) {
	res.Rows = o.rows
	res.IDs = o.ids
	res.Revisions = o.revs
	res.Deleted = nil
	res.LeftOut = nil
	res.From = o.from
	if o.dels > 0 {
		res.Deleted = o.del
		res.LeftOut = o.filteredOut
	}

	res.Completeness = nil
	if len(o.completeness) > 1 || (len(o.completeness) == 1 && o.completeness[0].Known) {
		res.Completeness = o.completeness
	}
}
