package batch

import (
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

func values(n *plan.Values) *column.Batch {
	out := column.NewBatch(n.Out, len(n.Rows))
	for _, row := range n.Rows {
		out.AppendRow(row...)
	}
	return out
}

func (x *run) filter(n *plan.Filter, in *column.Batch) *column.Batch {
	cols, in := x.eval(in, []expr.Expr{n.Cond})
	x.rows = Truths(cols[0], nil, in.Len, x.rows)
	if x.opt.Parts != nil && len(x.rows) == in.Len {
		return &column.Batch{Schema: in.Schema, Cols: in.Cols, Len: in.Len}
	}
	return x.take(in, x.rows)
}

// Truths returns the rows of sel in which cond is true, reusing the memory of out. A nil sel stands for the first n
// rows. The result is never nil.
func Truths(cond *column.Column, sel []int32, n int, out []int32) []int32 {
	out = out[:0]
	if out == nil {
		out = make([]int32, 0, 64) // As a selection, nil would mean all rows.
	}

	nulls := cond.HasNulls()
	if cond.Type.Kind == column.Void {
		return out
	}

	if sel == nil {
		for i, v := range cond.I64[:n] {
			if v != 0 && !(nulls && cond.IsNull(i)) {
				out = append(out, int32(i))
			}
		}
		return out
	}
	for _, r := range sel {
		if cond.I64[r] != 0 && !(nulls && cond.IsNull(int(r))) {
			out = append(out, r)
		}
	}
	return out
}

func (x *run) project(n *plan.Project, in *column.Batch) *column.Batch {
	cols, in := x.eval(in, n.Exprs)
	return &column.Batch{Schema: n.Out, Cols: cols, Len: in.Len}
}

func (x *run) watermark(n *plan.Watermark, in *column.Batch) *column.Batch {
	if n.Expr == nil {
		return &column.Batch{Schema: n.Out, Cols: in.Cols, Len: in.Len}
	}
	cols, in := x.eval(in, []expr.Expr{n.Expr})
	return withColumns(n.Out, in, cols[0])
}

// dedup keeps the first row of each key.
func (x *run) dedup(n *plan.Dedup, in *column.Batch) *column.Batch {
	cols := make([]*column.Column, len(n.Keys))
	for i, k := range n.Keys {
		cols[i] = in.Cols[k]
	}
	return x.take(in, x.firstRows(cols, in.Len))
}

func (x *run) distinct(in *column.Batch) *column.Batch {
	return x.take(in, x.firstRows(in.Cols, in.Len))
}

// firstRows returns the first row of each distinct key.
func (x *run) firstRows(cols []*column.Column, n int) []int32 {
	g := x.grouper()
	for i := range n {
		g.id(cols, i)
	}
	return g.first
}

func limit(n *plan.Limit, in *column.Batch) *column.Batch {
	from := min(max(n.Offset, 0), int64(in.Len))
	to := int64(in.Len)
	if n.N >= 0 && n.N < to-from {
		to = from + n.N
	}
	if from == 0 && to == int64(in.Len) {
		return in
	}
	return take(in, Ordinals(int(to))[from:])
}

// single makes a scalar sub-query's result exactly one row.
func single(in *column.Batch) *column.Batch {
	switch in.Len {
	case 1:
		return in
	case 0:
		return take(in, []int32{-1})
	}
	panic(stop{&expr.Error{Phase: expr.Runtime, Condition: "SCALAR_SUBQUERY_TOO_MANY_ROWS", SQLState: "21000",
		Message: "more than one row returned by a sub-query used as a value; aggregate it or add LIMIT 1"}})
}

func (x *run) union(n *plan.Union) *column.Batch {
	ins := make([]*column.Batch, len(n.Branches))
	for i, b := range n.Branches {
		in := x.node(b)
		ins[i] = in
	}

	total := 0
	for _, in := range ins {
		total += in.Len
	}
	x.checkRowLimit(total)
	x.guard.holdRows(total, ins[0].Cols)
	return concat(n.Out, ins)
}

// setOp computes INTERSECT or EXCEPT. With ALL, it treats the inputs as multisets.
func (x *run) setOp(n *plan.SetOp) *column.Batch {
	left := x.node(n.Left)
	right := x.node(n.Right)

	// Count the occurrences of each right row.
	g := x.grouper()
	var count []int
	for i := range right.Len {
		if id := int(g.id(right.Cols, i)); id == len(count) {
			count = append(count, 1)
		} else {
			count[id]++
		}
	}

	// With ALL, each occurrence on the right matches only one left row.
	keep := make([]int32, 0, left.Len)
	for i := range left.Len {
		id := g.find(left.Cols, i)
		found := id >= 0 && count[id] > 0
		if n.All && found {
			count[id]--
		}
		if found != n.Except {
			keep = append(keep, int32(i))
		}
	}

	out := take(left, keep)
	if !n.All {
		out = x.distinct(out)
	}
	return out
}
