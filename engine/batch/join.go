package batch

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/joinindex"
	"signalbox/engine/plan/joinside"
)

// pairChunk is how many candidate pairs are collected before the join condition is evaluated for them.
const pairChunk = 8192

// joiner is the state of one running hash join. The right side is indexed by its keys, and the left side probes that
// index, either all at once or part by part.
//
// A left and a right row with equal keys are a candidate pair, which is a match if it satisfies the join condition. A
// shape index (package joinindex) narrows the candidates for conditions on distances, polygons and ranges. A prepared
// side (package joinside) is an input that the caller has already computed and indexed; see JoinCache.
type joiner struct {
	x                   *run
	n                   *plan.Join
	swapped             bool // left holds the plan's right input, and right its left input
	left, right         *column.Batch
	leftKeys, rightKeys []*column.Column // the evaluated join keys of left and of right

	// These fields index the right side by its keys.
	keys      groups         // numbers the distinct keys, including those with a NULL
	byKey     rowLists       // the rows of each key number
	rightNull bool           // the key of a plain IN is NULL in some row
	prepared  *joinside.Side // if not nil, replaces rightKeys, keys and byKey

	// These fields collect the matches. A pair is a left and a right row number.
	pairs    [][2]int32 // the matches, in the order of the left rows
	pending  [][2]int32 // the candidates whose condition has not been evaluated yet
	hitLeft  []bool     // for each left row, whether it has matched
	hitRight []bool     // the same for the right rows; may be nil unless the join emits unmatched right rows
	unknown  []bool     // for each left row, whether a NULL makes IN unknown unless the row has matched

	// These fields serve the index for distance, polygon and range conditions.
	shapes     *plan.JoinIndex // nil if no such index applies to the condition
	shapeIndex *cachedIndex    // the index of right; unless it is prepared or cached, nil until probes reaches minProbes
	probes     int             // the number of left rows so far
}

// minProbes is the number of left rows from which building an index is cheaper than a nested loop.
const minProbes = 8

func (x *run) joiner(n *plan.Join) *joiner {
	j := &joiner{x: x, n: n}
	if !x.opt.NoJoinIndexes {
		j.shapes = plan.IndexOf(n)
	}
	return j
}

func (x *run) join(n *plan.Join) *column.Batch {
	if len(n.Params) > 0 {
		return x.apply(n, x.node(n.Left))
	}

	// The prepared side is the static one, which is the left input if the right one is a stream. Its index is used only
	// if it is the right input and the join is not an IN with three-valued logic. Otherwise only its rows are.
	switch side := x.opt.Joins.side(n); {
	case side == nil:
		return x.joinRows(n, x.node(n.Left), x.node(n.Right))
	case plan.IsStreaming(n.Right):
		return x.joinRows(n, side.Rows, x.node(n.Right))
	case n.NullAware:
		return x.joinRows(n, x.node(n.Left), side.Rows)
	default:
		return x.joinPrepared(n, x.node(n.Left), side)
	}
}

// joinPrepared joins left with a right side that has already been computed and indexed.
func (x *run) joinPrepared(n *plan.Join, left *column.Batch, side *joinside.Side) *column.Batch {
	j := x.joiner(n)
	j.prepared = side
	j.right = side.Rows
	if n.Kind == plan.Right || n.Kind == plan.Full {
		j.hitRight = make([]bool, j.right.Len)
	}
	if side.Index != nil {
		j.shapeIndex = &cachedIndex{index: side.Index}
	}
	return j.probe(left, true)
}

// joinRows joins two inputs.
func (x *run) joinRows(n *plan.Join, left, right *column.Batch) *column.Batch {
	j := x.joiner(n)
	j.leftKeys, j.left = x.eval(left, n.LeftKeys) // Failed rows of the left side are reported first.
	j.build(right)
	return j.joinLeft(true)
}

// isPlainIn reports whether the join is an uncorrelated IN with a single key.
func (j *joiner) isPlainIn() bool {
	return j.n.NullAware && len(j.rightKeys) == 1 && j.n.InKeys == 1 && j.n.Cond == nil
}

// build indexes the right side.
func (j *joiner) build(right *column.Batch) {
	j.rightKeys, j.right = j.x.eval(right, j.n.RightKeys)
	j.hitRight = make([]bool, j.right.Len)

	// Any other IN is indexed only by its correlation keys. correlatedIn compares the remaining keys.
	keys := j.rightKeys
	if j.n.NullAware && !j.isPlainIn() {
		keys = keys[:len(keys)-j.n.InKeys]
	}

	// A right row with a NULL key is indexed too, but no left row looks it up unless the comparison is null-safe.
	j.rightNull = j.isPlainIn() && keys[0].HasNulls()
	j.keys = j.x.groups(keys)
	j.keys.Reserve(min(j.right.Len, evalRows))
	j.byKey = j.keys.list(keys, j.right.Len)
}

// probe joins a batch of left rows. With last set, a right or full join also emits the right rows that never matched.
func (j *joiner) probe(left *column.Batch, last bool) *column.Batch {
	j.leftKeys, j.left = j.x.eval(left, j.n.LeftKeys)
	return j.joinLeft(last)
}

// joinLeft is probe for the rows in j.left, whose keys have already been evaluated.
func (j *joiner) joinLeft(last bool) *column.Batch {
	j.hitLeft = make([]bool, j.left.Len)
	j.unknown = make([]bool, j.left.Len)
	j.pairs = j.pairs[:0]
	j.x.addWork(j.left.Len, workToGroup)

	switch {
	case !j.n.NullAware:
		j.match(len(j.leftKeys))
	case j.isPlainIn():
		j.plainIn()
	default:
		// The last InKeys keys are the values that IN compares.
		j.correlatedIn(len(j.leftKeys) - j.n.InKeys)
	}
	return j.result(last)
}

// match finds the pairs of rows that satisfy the condition and are equal in the given number of leading keys.
func (j *joiner) match(keys int) {
	lk, candidates := j.leftKeys[:keys], j.candidates()
	ids := j.find(lk)

	for i, id := range ids {
		if id < 0 || NullKey(j.n.NullSafe, lk, i) {
			continue
		}
		for _, r := range candidates(i, id) {
			j.pending = append(j.pending, [2]int32{int32(i), r})
			// Normally a flush waits for the end of a left row. Only a row with very many candidates is flushed midway.
			if len(j.pending) >= 4*pairChunk {
				j.flush()
			}
		}
		if len(j.pending) >= pairChunk {
			j.flush()
		}
	}
	j.flush()
}

// find returns the number of each left row's key on the right side, or -1 if the key is absent.
func (j *joiner) find(keys []*column.Column) []int32 {
	j.x.guard.checkInterrupt()
	switch {
	case j.prepared != nil:
		return j.prepared.Table.Find(keys, Ordinals(j.left.Len), nil)
	case j.right.Len == 0:
		return slices.Repeat([]int32{-1}, j.left.Len)
	}
	return j.keys.Find(keys, Ordinals(j.left.Len), nil)
}

// rowsOf returns the right rows of a key.
func (j *joiner) rowsOf(key int32) []int32 {
	if j.prepared != nil {
		return j.prepared.Group(int(key))
	}
	return j.byKey.of(int(key))
}

// candidates returns a function that lists the right rows of a key that may match a left row. Each list is valid until
// the next call.
func (j *joiner) candidates() func(row int, key int32) []int32 {
	// Use a shape index if the cache can keep it between runs, or if enough rows have probed to make it worthwhile.
	j.probes += j.left.Len
	if j.shapes != nil && j.shapeIndex == nil && !j.swapped {
		j.shapeIndex = j.x.opt.Joins.entry(j.n, j.shapes)
	}
	if j.shapes != nil && j.shapeIndex == nil && j.probes >= minProbes {
		j.shapeIndex = &cachedIndex{}
	}

	if j.shapeIndex == nil {
		return func(_ int, key int32) []int32 { return j.rowsOf(key) }
	}

	left, right := &j.shapes.Sides[0], &j.shapes.Sides[1]
	if j.swapped {
		left, right = right, left
	}
	if j.shapeIndex.index == nil {
		j.x.guard.holdBriefly(joinindex.BytesPerRow * int64(j.right.Len))
		boxes := joinindex.Boxes(nil, j.x.context(), right, j.right, nil)
		j.shapeIndex.index = joinindex.New(boxes, j.byKey.len(), j.byKey.of)
	}

	boxes := joinindex.Boxes(nil, j.x.context(), left, j.left, nil)
	var found []int32
	return func(row int, key int32) []int32 {
		found = j.shapeIndex.index.Search(found[:0], key, boxes[row])
		return found
	}
}

// NullKey reports whether a row cannot match because one of its keys is NULL. safe marks the keys that are compared
// null-safely.
func NullKey(safe []bool, cols []*column.Column, row int) bool {
	return joinside.NullKey(safe, cols, row)
}

// flush evaluates the join condition for the pending pairs, and records those that match.
func (j *joiner) flush() {
	pairs := j.pending
	j.pending = pairs[:0] // Nothing is added to it before flush returns.
	j.x.guard.checkInterrupt()
	j.x.addWork(len(pairs), workToGroup)

	if j.n.Cond != nil && len(pairs) > 0 {
		b := j.combine(pairs)
		ctx := j.x.context()
		ok := j.n.Cond.Eval(ctx, b, nil)
		if ctx.Crowded() {
			// The evaluation took too much memory, so retry each half on its own.
			half := len(pairs) / 2
			for _, part := range [][][2]int32{pairs[:half:half], pairs[half:]} {
				j.pending = part
				j.flush()
			}
			return
		}

		// Only the report of failed pairs is needed here. The loop below leaves them out.
		j.x.refuse(ctx, b)
		kept := pairs[:0:0]
		for i, p := range pairs {
			if !ctx.Failed(int32(i)) && !ok.IsNull(i) && ok.I64[i] != 0 {
				kept = append(kept, p)
			}
		}
		pairs = kept
	}
	if j.n.Nearest.Rank != nil {
		pairs = j.nearest(pairs)
	}

	for _, p := range pairs {
		if j.n.Kind == plan.LeftSingle && j.hitLeft[p[0]] {
			check(&expr.Error{Phase: expr.Runtime, Condition: "SCALAR_SUBQUERY_TOO_MANY_ROWS", SQLState: "21000",
				Message: "more than one row returned by a sub-query used as a value; aggregate it"})
		}
		j.hitLeft[p[0]] = true
		if j.hitRight != nil {
			j.hitRight[p[1]] = true
		}
	}

	// These kinds of join need only hitLeft.
	switch j.n.Kind {
	case plan.Semi, plan.Anti, plan.Mark:
		return
	}
	j.pairs = append(j.pairs, pairs...)
	j.x.guard.hold(8 * int64(len(pairs)))
	j.x.checkRowLimit(len(j.pairs))
}

// combine returns a row for each pair, with the columns of the plan's left input first. Row number -1 stands for a row
// of NULLs.
func (j *joiner) combine(pairs [][2]int32) *column.Batch {
	l, r := make([]int32, len(pairs)), make([]int32, len(pairs))
	for i, p := range pairs {
		l[i] = p[0]
		r[i] = p[1]
	}

	out := take(j.left, l)
	right := take(j.right, r)
	if j.swapped {
		out, right = right, out
	}
	cols := append(append(make([]*column.Column, 0, len(out.Cols)+len(right.Cols)), out.Cols...), right.Cols...)
	return &column.Batch{Schema: j.n.Out, Cols: cols, Len: len(pairs)}
}

// result builds the output from the matches. See probe for last.
func (j *joiner) result(last bool) *column.Batch {
	switch j.n.Kind {
	case plan.Semi:
		return j.leftRows(func(i int) bool { return j.hitLeft[i] })
	case plan.Anti:
		return j.leftRows(func(i int) bool { return !j.hitLeft[i] && !j.unknown[i] })
	case plan.Mark:
		mark := column.New(column.Of(column.Boolean), j.left.Len)
		for i, h := range j.hitLeft {
			mark.Append(column.Datum{I: column.Bool(h).I, Null: !h && j.unknown[i]})
		}
		return withColumns(j.n.Out, j.left, mark)
	case plan.Left, plan.Full, plan.LeftSingle:
		for i, h := range j.hitLeft {
			if !h {
				j.pairs = append(j.pairs, [2]int32{int32(i), -1})
			}
		}
		slices.SortStableFunc(j.pairs, func(a, b [2]int32) int { return int(a[0]) - int(b[0]) })
	}

	if last && (j.n.Kind == plan.Right || j.n.Kind == plan.Full) {
		for i, h := range j.hitRight {
			if !h {
				j.pairs = append(j.pairs, [2]int32{-1, int32(i)})
			}
		}
	}
	j.x.guard.holdRows(len(j.pairs), j.left.Cols, j.right.Cols)
	return j.combine(j.pairs)
}

// leftRows returns the left rows that keeps accepts.
func (j *joiner) leftRows(keeps func(i int) bool) *column.Batch {
	keep := make([]int32, 0, j.left.Len)
	for i := range j.left.Len {
		if keeps(i) {
			keep = append(keep, int32(i))
		}
	}
	out := take(j.left, keep)
	out.Schema = j.n.Out
	return out
}

// plainIn evaluates an uncorrelated IN with SQL's three-valued logic. The result is true if a right row is equal.
// Otherwise it is unknown if the value or a right row is NULL, and else false. With an empty right side it is always
// false.
func (j *joiner) plainIn() {
	for i, id := range j.find(j.leftKeys) {
		if j.leftKeys[0].IsNull(i) {
			j.unknown[i] = j.right.Len > 0
			continue
		}
		j.hitLeft[i] = id >= 0
		j.unknown[i] = j.rightNull
	}
}

// correlatedIn evaluates IN against the right rows that correlate with each left row. The keys before index from are
// the correlation, and the others are the values that IN compares.
func (j *joiner) correlatedIn(from int) {
	// Find the correlated pairs with an inner join, because a semi, anti or mark join does not keep its pairs.
	kind := j.n.Kind
	inner := *j.n
	inner.Kind = plan.Inner
	j.n = &inner
	j.match(from)
	inner.Kind = kind

	clear(j.hitLeft)
	for _, p := range j.pairs {
		l := int(p[0])
		equal, known := j.compareInKeys(from, l, int(p[1]))
		j.hitLeft[l] = j.hitLeft[l] || (equal && known)
		j.unknown[l] = j.unknown[l] || (equal && !known)
	}
}

// compareInKeys compares the IN keys of left row l and right row r, ignoring the keys that are NULL on either side.
// known is false if the rows are equal but a key was ignored.
func (j *joiner) compareInKeys(from, l, r int) (equal, known bool) {
	known = true
	for k := from; k < len(j.leftKeys); k++ {
		a, b := j.leftKeys[k:k+1], j.rightKeys[k:k+1]
		switch {
		case a[0].IsNull(l) || b[0].IsNull(r):
			known = false
		case string(appendKey(nil, a, l)) != string(appendKey(nil, b, r)):
			return false, true
		}
	}
	return true, known
}
