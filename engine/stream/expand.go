package stream

import (
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/window"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// fanOut builds the output of an operator that can make several rows from one input row: explode, window assignment,
// and a join with a static table. For each chunk, the operator calls begin, addRow for each output row,
// takeInputColumns, and send. It fills its own columns of out itself.
//
// The k-th row made from an input row always has the same ID. So if a revision of the input row gives fewer rows than
// before, the surplus can be retracted by number; see addRetractions.
type fanOut struct {
	p    *Pipeline
	next operator
	out  *column.Batch

	// These describe each output row.
	from []int32 // the input row that it is made from
	kth  []int32 // its number among the rows made from that input row, from 0

	// These are the memory of the output chunk c.
	ids      []RowID
	revs     []uint32
	del      []bool
	leftOut  []bool
	ordinals []int32
	time     *column.Column
	c        chunk

	// needsIDs is set if some output row has a number above 0, and so needs an ID of its own.
	needsIDs bool
	// retractions lists the output rows that retract what an earlier version of their input row may have given.
	retractions []int32

	// step goes into the IDs of the rows; see property.IDs.Expansions.
	step int
	// maxFanOut is the largest number of rows that this operator has made from one row that can be revised.
	maxFanOut int
}

func (m *fanOut) init(p *Pipeline, n plan.Node, s *column.Schema, next operator) {
	m.p, m.next, m.out = p, next, column.NewBatch(s, 0)
	m.time = column.New(column.Of(column.Timestamp), 0)
	m.step = p.properties.Steps[plan.Identity(n)]
}

// countOwnRows makes the operator retract by its own maxFanOut, instead of the largest one of the whole query.
func (m *fanOut) countOwnRows() {
	if m.p.idLevel.Has(feature.DistinctRowIDs) {
		m.p.expansions = append(m.p.expansions, m)
	}
}

// begin starts the rows of a chunk.
func (m *fanOut) begin() {
	m.from = m.from[:0]
	m.kth = m.kth[:0]
	m.retractions = m.retractions[:0]
	m.needsIDs = false
}

// addRetractions is called after k rows were made from the input row from. If that row replaces an earlier version, it
// adds the retractions of the further rows that the earlier version may have given, and returns their number. How many
// rows that version gave is not stored, so it retracts up to the most that any row has given.
func (m *fanOut) addRetractions(c *chunk, from int32, k int) (more int) {
	if c.revs == nil || c.completeness.Unchanged || !m.p.corrects(feature.Retractions) {
		return 0
	}

	m.p.maxFanOut = max(m.p.maxFanOut, k)
	m.maxFanOut = max(m.maxFanOut, k)
	if c.revs[from] <= 1 && !c.deleted(int(from)) {
		return 0
	}

	most := m.p.maxFanOut
	if m.p.countsPerExpansion() {
		most = m.maxFanOut
	}
	for ; k < most; k++ {
		m.retractions = append(m.retractions, int32(len(m.from)))
		m.addRow(from, k)
		more++
	}
	return more
}

// expansionsSuffix marks a saved state that includes expansionFields.
const expansionsSuffix = "+expansions"

// countsPerExpansion reports whether each fanOut uses its own maxFanOut. Otherwise that of the Pipeline applies.
func (p *Pipeline) countsPerExpansion() bool { return len(p.expansions) > 1 }

// expansionFields saves or loads the maxFanOut of each operator, if stored says that the state has them. An edit may
// have added or removed operators, so unless their number matches, each gets the largest count.
func (p *Pipeline) expansionFields(f *fields, stored bool) {
	var counts []int
	if stored {
		counts = lists.Map(p.expansions, func(m *fanOut) int { return m.maxFanOut })
		codec.List(&f.Fields, &counts, func(most *int) { f.Pass(most) })
	}
	if f.R == nil {
		return
	}

	for i, m := range p.expansions {
		m.maxFanOut = p.maxFanOut
		if len(counts) == len(p.expansions) {
			m.maxFanOut = counts[i]
		}
	}
}

// addRow adds the k-th output row of the input row from.
func (m *fanOut) addRow(from int32, k int) {
	m.from, m.kth = append(m.from, from), append(m.kth, int32(k))
	m.needsIDs = m.needsIDs || k > 0
}

// takeInputColumns copies the columns of the input b for the output rows that have been added.
func (m *fanOut) takeInputColumns(b *column.Batch) {
	for i, c := range b.Cols {
		if c == nil {
			m.out.Cols[i] = nil
			continue
		}
		if m.out.Cols[i] == nil {
			m.out.Cols[i] = column.New(c.Type, len(m.from))
		}
		col := m.out.Cols[i]
		col.Reset()
		take(col, c, m.from, len(m.from))
	}
	m.out.Len = len(m.from)
}

// send pushes the output rows. They inherit the origin, time, revision and deletion flags of their input rows in c.
func (m *fanOut) send(c *chunk, sel []int32) {
	n := len(m.from)
	m.p.cost += costOfRow * int64(max(0, n-c.rows()))
	if n == 0 || m.p.overBudget() {
		return
	}

	m.c = chunk{b: m.out, sel: sel, src: c.src, scan: c.scan, completeness: c.completeness}
	m.ordinals = m.ordinals[:0]
	for _, r := range m.from {
		m.ordinals = append(m.ordinals, int32(c.ordinal(int(r))))
	}
	m.c.ordinals = m.ordinals

	if c.time != nil {
		m.time.Reset()
		take(m.time, c.time, m.from, n)
		m.c.time = m.time
	}

	// The first row made from an input row keeps that row's ID, and the others get derived IDs.
	if m.needsIDs || c.ids != nil {
		m.ids = c.appendIDs(m.ids[:0], m.p, m.from)
		for i, k := range m.kth {
			if k == 0 {
				continue
			}
			step := m.step
			if m.p.keepsFormerID(c, int(m.from[i])) {
				step = 0
			}
			m.ids[i] = childID(m.ids[i], int64(step)<<32|int64(k))
		}
		m.c.ids = m.ids
	}

	m.c.revs = pick(&m.revs, c.revs, m.from)
	m.c.del = pick(&m.del, c.del, m.from)
	m.c.filteredOut = pick(&m.leftOut, c.filteredOut, m.from)
	if len(m.retractions) > 0 {
		m.markRetractions(c)
	}

	m.next.push(&m.c)
}

// markRetractions turns the rows from addRetractions into deletions. They count as filtered out, unless their input row
// is really gone.
func (m *fanOut) markRetractions(c *chunk) {
	if c.del == nil {
		m.del = clearedBools(m.del, len(m.from))
	}
	if c.filteredOut == nil {
		m.leftOut = clearedBools(m.leftOut, len(m.from))
	}

	for _, i := range m.retractions {
		from := int(m.from[i])
		m.del[i] = true
		m.leftOut[i] = !c.deleted(from) || c.leftOut(from)
	}
	m.c.del = m.del
	m.c.filteredOut = m.leftOut
}

// pick returns the elements of src at the given rows, in the memory of *buf. It returns nil if src is nil.
func pick[T any](buf *[]T, src []T, rows []int32) []T {
	if src == nil {
		return nil
	}
	*buf = (*buf)[:0]
	for _, r := range rows {
		*buf = append(*buf, src[r])
	}
	return *buf
}

// explodeOp makes one row for each element of an array or map.
type explodeOp struct {
	stateless
	p          *Pipeline
	node       *plan.Explode
	ctx        expr.Context
	arrays     *column.Column    // the arrays of the current chunk, unless spans is set
	spans      *expr.SpanColumns // nil unless the arrays are the parts of spans
	fan        fanOut
	bad        []int32
	inputWidth int // number of input columns; the columns of the element follow them
}

func (*explodeOp) traits() traits { return rowByRow() }

func newExplodeOp(p *Pipeline, n *plan.Explode, next operator) *explodeOp {
	o := &explodeOp{p: p, node: n, spans: expr.SpanColumnsOf(n.Array), inputWidth: len(n.Input.Schema().Fields)}
	o.fan.init(p, n, n.Out, next)
	o.fan.countOwnRows()
	return o
}

func (o *explodeOp) push(c *chunk) {
	o.ctx.Reset()
	if o.spans != nil {
		o.spans.Eval(&o.ctx, c.b, c.sel)
	} else {
		o.arrays = o.node.Array.Eval(&o.ctx, c.b, c.sel)
	}

	// Charge for long arrays before they are expanded.
	for i, n := 0, c.rows(); i < n; i++ {
		if length := o.lengthOf(c.row(i)); length > fewRows {
			o.ctx.Spend(int32(c.row(i)), 4*costOfPair*int64(length))
		}
	}
	if o.p.pushedInParts(&o.ctx, c, o.push) {
		return
	}

	sel := o.p.dropFailed(&o.ctx, c, c.sel, &o.bad)
	o.fan.begin()
	for _, col := range o.fan.out.Cols[o.inputWidth:] {
		col.Reset()
	}

	for i, n := 0, selLen(sel, c.b.Len); i < n; i++ {
		r := rowAt(sel, i)
		made := o.appendElements(int(r), o.fan.out.Cols[o.inputWidth:])
		for k := range made {
			o.fan.addRow(r, k)
		}
		for range o.fan.addRetractions(c, r, made) {
			for _, col := range o.fan.out.Cols[o.inputWidth:] {
				col.AppendNull()
			}
		}
	}

	o.fan.takeInputColumns(c.b)
	o.fan.send(c, nil)
}

// lengthOf returns the number of members in the array or map of a row.
func (o *explodeOp) lengthOf(r int) int {
	switch {
	case o.spans != nil:
		return o.spans.Len(r)
	case o.arrays.IsNull(r):
		return 0
	}
	return len(o.arrays.Any[r].L)
}

// appendElements appends the elements of a row to the columns that the operator adds, and returns their number.
func (o *explodeOp) appendElements(r int, cols []*column.Column) int {
	if o.spans != nil {
		return o.spans.Append(r, cols)
	}
	return batch.Elements(o.node, o.arrays.Datum(r), cols)
}

// assignOp evaluates window() or session_window() where no aggregate does that itself. It makes one row for each window
// that an input row is in, with the window as the last column.
type assignOp struct {
	stateless
	p    *Pipeline
	node *plan.TimeAssign
	spec window.Spec
	ctx  expr.Context
	fan  fanOut
	bad  []int32
	buf  []window.Span
	last [][]column.Datum // cache for windowFields: the windows of the previous row
}

func (*assignOp) traits() traits { return rowByRow() }

func newAssignOp(p *Pipeline, n *plan.TimeAssign, next operator) *assignOp {
	o := &assignOp{p: p, node: n, spec: window.Spec{Size: n.Size, Slide: n.Slide, Start: n.Start}}
	o.fan.init(p, n, n.Out, next)
	return o
}

func (o *assignOp) push(c *chunk) {
	o.ctx.Reset()
	t := o.node.Time.Eval(&o.ctx, c.b, c.sel)
	var gap *column.Column
	if o.node.Kind == plan.SessionWindow {
		gap = o.node.Gap.Eval(&o.ctx, c.b, c.sel)
	}
	if o.p.pushedInParts(&o.ctx, c, o.push) {
		return
	}

	sel := o.p.dropFailed(&o.ctx, c, c.sel, &o.bad)
	win := o.fan.out.Cols[len(o.fan.out.Cols)-1]
	win.Reset()
	o.fan.begin()

	for i, n := 0, selLen(sel, c.b.Len); i < n; i++ {
		r := rowAt(sel, i)
		if t.IsNull(int(r)) {
			continue
		}
		o.buf = o.windows(o.buf[:0], t.I64[r], gap, int(r))
		for k, w := range o.buf {
			o.fan.addRow(r, k)
			win.Any = append(win.Any, column.Datum{L: o.windowFields(k, w)})
		}
	}

	win.SetLen(len(win.Any))
	o.fan.takeInputColumns(c.b)
	o.fan.send(c, nil)
}

// windowFields returns the start and end of a row's k-th window as the fields of a struct. Consecutive rows mostly have
// the same windows, and then share the slice.
func (o *assignOp) windowFields(k int, w window.Span) []column.Datum {
	o.last = grown(o.last, k+1)
	if l := o.last[k]; l == nil || l[0].I != w.Start || l[1].I != w.End {
		o.last[k] = []column.Datum{column.I64(w.Start), column.I64(w.End)}
	}
	return o.last[k]
}

// windows appends the windows of row r, whose time is t. gap is nil except for sessions.
func (o *assignOp) windows(buf []window.Span, t int64, gap *column.Column, r int) []window.Span {
	if gap == nil {
		return o.spec.Windows(buf, t)
	}
	if gap.IsNull(r) || gap.I64[r] <= 0 {
		return buf
	}
	return append(buf, window.Span{Start: t, End: t + gap.I64[r]})
}
