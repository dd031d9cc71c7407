package stream

import (
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/joinindex"
	"signalbox/engine/plan/joinside"
	"signalbox/internal/feature"
)

// A pair is one row of the stream together with one row of the table. A candidate is a pair whose keys are equal, and
// on which the rest of the condition (cond) has yet to be tested. The rows of the table that have one key are
// called a group.
//
// A join by distance, polygon or range also has an index, which narrows a group to the rows near the stream's row. The
// index may come from the WHERE above the join (forWhere). It then skips pairs that do belong to the join, and that
// only the filter would drop. Those pairs still count when the output rows are numbered, because row IDs are derived
// from these numbers (see fanOut). For example, if a group has five zones and the index finds only the fourth, the
// output row has the number 3, and not 0.

// staticJoinOp joins the rows of a stream with a static table. For each chunk it lists candidate pairs by key and
// index, tests the rest of the condition on them, and emits the result.
//
// Internally the stream is always the left side and the table the right side. inJoinOrder restores the query's order.
type staticJoinOp struct {
	stateless
	p    *Pipeline
	node *plan.Join

	swapped bool          // the query has the stream on the right
	kind    plan.JoinKind // node.Kind, as if the stream were on the left
	keys    []expr.Expr   // the equality keys of the stream
	right   *lookup       // the table's rows, grouped by key
	cond    expr.Expr     // what a pair with equal keys must meet, or nil

	clocked *clockedSide // chooses right and cond; nil unless the table is filtered by now()

	// inKey is the index of the first key that belongs to a null-aware IN. The keys before it are ordinary equalities.
	inKey int

	ctx     expr.Context // for keys
	condCtx expr.Context // for cond

	// The pairs: pair i has the stream's row fan.from[i] and the table's row match[i], or -1 for NULLs.
	fan   fanOut
	match []int32

	// These are scratch space.
	spare [3][]int32 // second buffers for fan.from, fan.kth and match
	bad   []int32
	sel   []int32
	cols  []*column.Column // the values of keys
	gids  []int32          // the table's group for each selected row, or -1

	streamWidth int // number of columns of the stream

	// revised filters the rows of a semi or anti join if they may replace earlier ones.
	revised revisionFilter

	// These serve a join by distance, polygon or range; see plan.JoinIndex.
	shape    *plan.Shape // the shape of the stream's rows; nil if no index serves the join
	forWhere bool        // the index comes from the filter above the join
	shapeCtx expr.Context
	boxes    []joinindex.Box // for each row of the chunk, the bounding box of its shape
	found    []int32         // the table's rows that the index has found for one row
	joined   []int32         // with forWhere, the number of rows that each input row would give without the index

	// In a replay, looked counts the rows of the stream, and missed those whose key the table lacks.
	looked, missed uint64
}

func (*staticJoinOp) traits() traits { return rowByRow() }

func newStaticJoin(p *Pipeline, n *plan.Join, next operator) (*staticJoinOp, error) {
	o := &staticJoinOp{p: p, node: n, kind: n.Kind, keys: n.LeftKeys, cond: n.Cond, inKey: len(n.LeftKeys)}
	o.right = newLookup(p, joinside.Of(n))

	if plan.IsStreaming(n.Right) {
		o.swapped = true
		o.keys = n.RightKeys
		switch n.Kind {
		case plan.Right:
			o.kind = plan.Left
		case plan.Inner, plan.Cross:
		default:
			return nil, refuseNode("UNSUPPORTED_STREAMING_OPERATOR",
				"this join would have to wait for rows of the stream that may never come; put the stream on the left of a LEFT, SEMI or ANTI join")
		}
	} else if n.Kind == plan.Right || n.Kind == plan.Full {
		return nil, refuseNode("UNSUPPORTED_STREAMING_OPERATOR",
			"a RIGHT or FULL join of a stream with a static table would have to wait for rows that may never come; use LEFT")
	}

	// The keys of IN come last. They stay out of the lookup, because NULL gives them a third answer; see exists.
	if n.NullAware {
		o.inKey -= n.InKeys
	}
	if index := plan.IndexOf(n); index != nil {
		o.shape = &index.Sides[0]
		o.forWhere = index.ForWhere
		if o.swapped {
			o.shape = &index.Sides[1]
		}
	}

	left, right := n.Left.Schema(), n.Right.Schema()
	if o.swapped {
		left, right = right, left
	}
	o.streamWidth = len(left.Fields)
	fields := append(append([]column.Field{}, left.Fields...), right.Fields...)
	o.fan.init(p, n, &column.Schema{Fields: fields, Time: -1}, next)
	o.fan.countOwnRows()
	o.clocked = newClockedSide(o)
	return o, nil
}

func (o *staticJoinOp) push(c *chunk) {
	if o.clocked != nil && o.p.features().Has(feature.ClockedJoins) {
		o.right, o.cond = o.clocked.choose(o, c)
	}
	o.right.refresh()
	if o.right.Err != nil {
		for i, n := 0, c.rows(); i < n; i++ {
			o.p.refuse(c, c.row(i), "expression", o.right.Err)
		}
		return
	}

	o.ctx.Reset()
	o.cols = o.cols[:0]
	for _, k := range o.keys {
		o.cols = append(o.cols, k.Eval(&o.ctx, c.b, c.sel))
	}
	sel := c.sel
	if sel == nil {
		sel = allRows(c.b.Len)
	}

	if o.chargesWholeTable() {
		for _, r := range sel {
			o.ctx.Spend(r, costOfPair*int64(o.right.Rows.Len))
		}
	}
	o.candidates(c, sel)
	if o.p.pushedInParts(&o.ctx, c, o.push) {
		return
	}

	// Past means that this is a replay, whose misses EachLookup reports.
	if o.p.opt.Past {
		o.countMisses(sel)
	}
	sel = o.p.dropFailed(&o.ctx, c, sel, &o.bad)
	passed := o.testCondition(c)
	if o.node.Nearest.Rank != nil {
		passed = o.keepNearest(c, passed)
	}
	switch o.kind {
	case plan.Semi, plan.Anti, plan.Mark:
		o.exists(c, sel, passed)
	default:
		o.emitPairs(c, sel, passed)
	}
}

// countMisses counts the rows whose key the table lacks. It reads o.gids, so it must follow candidates.
func (o *staticJoinOp) countMisses(sel []int32) {
	o.looked += uint64(len(sel))
	for i := range sel {
		if o.right.Rows.Len == 0 || o.gids[i] < 0 || len(o.right.Group(int(o.gids[i]))) == 0 {
			o.missed++
		}
	}
}

// EachLookup visits the static side of each join after a replay. It passes the number of stream rows that were looked
// up, and the number whose key the side lacked. It skips joins that test for absent rows.
func (p *Pipeline) EachLookup(visit func(side plan.Node, rows, missed uint64)) {
	for _, op := range p.ops {
		if o, ok := op.(*staticJoinOp); ok && o.kind != plan.Anti && o.kind != plan.Mark {
			visit(o.right.spec.Node, o.looked, o.missed)
		}
	}
}

// chargesWholeTable reports whether each row is charged for a comparison with the whole table, however few candidates
// it has.
func (o *staticJoinOp) chargesWholeTable() bool { return o.node.NullAware && o.right.Index == nil }

// skipsRows reports whether the index leaves out rows of the join that the filter above would drop.
func (o *staticJoinOp) skipsRows() bool { return o.forWhere && o.right.Index != nil }

// candidates lists the pairs that may match in o.fan and o.match.
func (o *staticJoinOp) candidates(c *chunk, sel []int32) {
	o.fan.begin()
	o.match = o.match[:0]
	if o.right.Rows.Len == 0 {
		return
	}

	// Look up the ordinary keys only, without those of a null-aware IN.
	cols := o.cols[:len(o.right.spec.Keys)]
	o.gids = o.right.Table.Find(cols, sel, o.gids)
	if o.right.Index != nil {
		o.boxes = joinindex.Boxes(o.boxes, &o.shapeCtx, o.shape, c.b, c.sel)
	}
	if o.skipsRows() {
		o.joined = append(o.joined[:0], make([]int32, c.b.Len)...)
	}

	for i, r := range sel {
		if o.gids[i] >= 0 && !batch.NullKey(o.right.spec.NullSafe, cols, int(r)) && !o.ctx.Failed(r) {
			o.addCandidates(c, r, o.gids[i])
		}
	}
	o.p.work.PairsCompared += int64(len(o.match))
}

// addCandidates adds the pairs of row r, whose key is group g of the table, unless they cost too much.
func (o *staticJoinOp) addCandidates(c *chunk, r, g int32) {
	group := o.right.Group(int(g))
	rows := group
	// The filter above retracts what an earlier version of a row gave, so it has to see all pairs of a revision.
	revises := c.deleted(int(r)) || c.isRevision(int(r))
	needsAllPairs := o.forWhere && revises
	if o.right.Index != nil && !needsAllPairs {
		o.found = o.right.Index.Search(o.found[:0], g, o.boxes[r])
		rows = o.found
	}

	// Charge for the comparisons. manyPairs+1 of them already exceed expr.MaxRowCost, so a row whose list is cut here
	// fails, and never gives a partial result.
	rows = rows[:min(len(rows), manyPairs+1)]
	needsCharge := len(rows) > fewRows && !o.chargesWholeTable()
	if needsCharge && !o.ctx.Spend(r, costOfPair*int64(len(rows))) {
		return
	}

	for number, row := range rows {
		if o.skipsRows() {
			number = o.right.Position(group, row)
		}
		o.fan.addRow(r, number)
	}
	o.match = append(o.match, rows...)
	if o.skipsRows() {
		o.joined[r] = int32(len(group))
	}
}

// testCondition evaluates the condition beyond the equality keys. It returns which pairs pass, or nil if there is no
// such condition.
func (o *staticJoinOp) testCondition(c *chunk) []bool {
	if o.cond == nil {
		return nil
	}
	b := o.pairBatch(c)
	passed := make([]bool, b.Len)
	o.evalPairs(c, o.cond, b, nil, func(holds *column.Column, i int32) { passed[i] = holds.I64[i] != 0 })
	return passed
}

// keepNearest returns which pairs are the best matches of their rows. passed is the result of testCondition.
func (o *staticJoinOp) keepNearest(c *chunk, passed []bool) []bool {
	b := o.pairBatch(c)
	best := make([]bool, b.Len)
	pairs := filterSel(nil, b.Len, new([]int32), func(i int32) bool { return passed == nil || passed[i] })
	if len(pairs) == 0 {
		return best
	}

	by := &o.node.Nearest
	ranks := column.New(by.Rank.Type(), b.Len)
	ranks.AppendNulls(b.Len)
	o.evalPairs(c, by.Rank, b, pairs, func(values *column.Column, i int32) { ranks.SetFrom(int(i), values, int(i)) })

	for len(pairs) > 0 {
		n := 1
		for n < len(pairs) && o.fan.from[pairs[n]] == o.fan.from[pairs[0]] {
			n++
		}
		for _, i := range batch.Nearest(by, ranks, pairs[:n]) {
			best[i] = true
		}
		pairs = pairs[n:]
	}
	return best
}

// evalPairs evaluates e for the selected pairs, and calls use for each value that is not NULL. It refuses the rows whose
// pairs fail.
func (o *staticJoinOp) evalPairs(c *chunk, e expr.Expr, pairs *column.Batch, sel []int32, use func(values *column.Column, i int32)) {
	o.condCtx.Reset()
	values := e.Eval(&o.condCtx, pairs, sel)

	if sel == nil {
		sel = allRows(pairs.Len)
	}
	// Bisect if the values take too much memory, as the long strings of detailed polygons and lines can.
	if o.condCtx.Crowded() && len(sel) > 1 && (o.right.Index != nil || o.p.features().Has(feature.NearestJoins)) {
		o.evalPairs(c, e, pairs, sel[:len(sel)/2], use)
		o.evalPairs(c, e, pairs, sel[len(sel)/2:], use)
		return
	}

	for _, i := range sel {
		if !o.condCtx.Failed(i) && !values.IsNull(int(i)) {
			use(values, i)
		}
	}
	for _, failure := range o.condCtx.Errors {
		o.p.refuse(c, int(o.fan.from[failure.Row]), "expression", failure.Err)
	}
}

// pairBatch builds the pairs in the column order of the join: left, then right.
func (o *staticJoinOp) pairBatch(c *chunk) *column.Batch {
	o.fan.takeInputColumns(c.b)
	o.fillRight()
	return o.inJoinOrder()
}

// fillRight copies the table's columns for every pair. A match of -1 gives NULLs.
func (o *staticJoinOp) fillRight() {
	for i, src := range o.right.Rows.Cols {
		col := o.fan.out.Cols[o.streamWidth+i]
		if src == nil {
			o.fan.out.Cols[o.streamWidth+i] = nil
			continue
		}
		if col == nil {
			col = &column.Column{}
			o.fan.out.Cols[o.streamWidth+i] = col
		}
		src.Gather(col, o.match)
	}
}

// inJoinOrder returns the pairs with their columns in the order of the join's output.
func (o *staticJoinOp) inJoinOrder() *column.Batch {
	if !o.swapped {
		return &column.Batch{Schema: o.node.Out, Cols: o.fan.out.Cols, Len: o.fan.out.Len}
	}
	cols := append(append([]*column.Column{}, o.fan.out.Cols[o.streamWidth:]...), o.fan.out.Cols[:o.streamWidth]...)
	return &column.Batch{Schema: o.node.Out, Cols: cols, Len: o.fan.out.Len}
}

// emitPairs pushes the pairs that passed and, in an outer join, the rows that have none. passed has an element for each
// candidate, or is nil if all of them pass.
func (o *staticJoinOp) emitPairs(c *chunk, sel []int32, passed []bool) {
	// Read the candidates from the current buffers, and build the output in the spare ones.
	from := o.fan.from
	kth := o.fan.kth
	match := o.match
	o.fan.from = o.spare[0][:0]
	o.fan.kth = o.spare[1][:0]
	o.match = o.spare[2][:0]
	o.fan.begin()
	o.spare = [...][]int32{from, kth, match}

	// The candidates are in the order of sel, so one cursor walks through those of all rows.
	pair := 0
	for _, r := range sel {
		made := 0 // the number of rows that the join gives for r
		for ; pair < len(from) && from[pair] == r; pair++ {
			if passed != nil && !passed[pair] {
				continue
			}

			// The rows that the index has skipped keep their numbers, from which the IDs are derived.
			number := made
			if o.skipsRows() {
				number = int(kth[pair])
			}
			o.fan.addRow(r, number)
			o.match = append(o.match, match[pair])
			made++
		}

		// Skipped rows are matches too, so an outer join must not emit a row with NULLs in their place.
		if o.skipsRows() {
			made = int(o.joined[r])
		}
		if made == 0 && o.kind == plan.Left {
			o.fan.addRow(r, 0)
			o.match = append(o.match, -1)
			made++
		}
		for range o.fan.addRetractions(c, r, made) {
			o.match = append(o.match, -1)
		}
	}

	o.fan.takeInputColumns(c.b)
	o.fillRight()

	// send pushes fan.out, which must then have the query's column order. Restore it afterwards, because the next chunk
	// is again built with the stream's columns first.
	streamFirst := o.fan.out
	o.fan.out = o.inJoinOrder()
	o.fan.send(c, nil)
	o.fan.out = streamFirst
}

// These are the possible answers of EXISTS and IN.
const (
	answerNo = iota
	answerYes
	answerUnknown // only for IN: no value is equal, but a NULL might be
)

// exists finishes a join that runs EXISTS or IN, and asks whether one of a row's pairs passed. A semi join keeps the
// rows whose answer is yes, and an anti join those whose answer is no. A mark join keeps all rows, and appends the
// answer as a BOOLEAN column.
//
// The keys of a null-aware IN are compared here, with three-valued logic: 1 IN (2, NULL) is unknown. So far, the pairs
// have matched only the correlation, which is the subquery's own condition on the stream's row.
func (o *staticJoinOp) exists(c *chunk, sel []int32, passed []bool) {
	o.right.ctx.Reset()
	rcols := make([]*column.Column, len(o.cols))
	for i := o.inKey; i < len(rcols); i++ {
		rcols[i] = o.node.RightKeys[i].Eval(&o.right.ctx, o.right.Rows, nil)
	}

	answers := make([]uint8, c.b.Len)
	for i, r := range o.fan.from {
		if (passed != nil && !passed[i]) || answers[r] == answerYes {
			continue
		}
		if equal, known := o.compareInKeys(rcols, int(r), int(o.match[i])); equal && known {
			answers[r] = answerYes
		} else if equal {
			answers[r] = answerUnknown
		}
	}

	out := *c
	if o.kind == plan.Mark {
		col := column.New(column.Of(column.Boolean), c.b.Len)
		col.Resize(c.b.Len)
		for _, r := range sel {
			// The mask gives 1 (true) for answerYes, and 0 for the other two answers.
			col.I64[r] = int64(answers[r] & answerYes)
			if answers[r] == answerUnknown {
				col.SetNull(int(r))
			}
		}
		out.b = &column.Batch{Schema: o.node.Out, Len: c.b.Len, Cols: append(append([]*column.Column{}, c.b.Cols...), col)}
		out.sel = sel
		o.fan.next.push(&out)
		return
	}

	passes := func(r int) bool {
		return (answers[r] == answerYes && o.kind == plan.Semi) || (answers[r] == answerNo && o.kind == plan.Anti)
	}
	// If rows can replace earlier ones, a revision that no longer passes must retract its earlier version.
	if (c.del != nil || c.revs != nil) && o.p.corrects(feature.Retractions) {
		o.revised.push(c, passes, o.fan.next)
		return
	}
	out.sel = filterSel(sel, c.b.Len, &o.sel, func(r int32) bool { return passes(int(r)) })
	if len(out.sel) > 0 {
		o.fan.next.push(&out)
	}
}

// compareInKeys compares the IN keys of the stream's row r and the table's row s. If they differ only where one is
// NULL, equal is true and known is false.
func (o *staticJoinOp) compareInKeys(rcols []*column.Column, r, s int) (equal, known bool) {
	known = true
	for i := o.inKey; i < len(o.cols); i++ {
		a, b := o.cols[i], rcols[i]
		switch {
		case a.IsNull(r) || b.IsNull(s):
			known = false
		case column.Compare(a.Type, a.Datum(r), b.Datum(s)) != 0:
			return false, true
		}
	}
	return true, known
}
