// Package latest gives alert rules every version of the rows in a table of latest values.
//
// A table of latest values has one row per key, with columns such as max_by(temperature, time). It emits at most one
// row per key and log entry, and ignores a backlog that live readings have overtaken. A rule that saw only these rows
// would miss a fault that comes and goes in between.
//
// This package computes the row that the table would have had after each reading, and calls it a version. A Recorder
// collects the versions at the table's aggregate, and a View turns them into the columns that a rule reads. The package
// never changes the table.
package latest

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// View is the chain of filters and projections that leads from an aggregate of latest values to the columns that a rule
// reads.
type View struct {
	Table   string    // the table that has the aggregate
	Node    plan.Node // an Aggregate, or an Analytic that keeps the newest row
	Columns []int     // the output columns of Node that the rule needs
	Judged  []int     // those of Columns on which the conditions of the rule depend
	Filters bool      // whether some stage can leave rows out

	schema *column.Schema
	stages []stage // in order from the rule down to Node
	ctx    expr.Context
}

// stage is a filter or a projection. For a projection, columns lists the outputs that are needed.
type stage struct {
	node    plan.Node
	columns []int
}

// Find returns the view behind a scan. It returns nil unless the scan reads only keys, latest values and their time.
// judged are the columns of the scan that the rule's conditions read.
func Find(cat *ddl.Catalog, scan *plan.Scan, judged []int) *View {
	v := &View{Columns: scan.Columns, Judged: judged, schema: cat.Find(scan.Table).Schema}

	// Walk down the plan, through any tables in between, and translate the column lists at each step.
	for n := plan.Node(scan); ; {
		switch x := n.(type) {
		case *plan.Scan:
			r := cat.Find(x.Table)
			if r == nil || r.Kind != ddl.KindStreaming || r.Query.Clock != nil {
				return nil
			}
			v.Table = r.Name
			n = r.Query.Root
		case *plan.Filter:
			if onlyBoundsRowNumber(x) {
				n = x.Input
				continue
			}
			v.stages = append(v.stages, stage{node: x})
			v.Filters = true
			v.Judged = expr.Columns(slices.Clone(v.Judged), x.Cond)
			v.Columns = expr.Columns(slices.Clone(v.Columns), x.Cond)
			n = x.Input
		case *plan.Project:
			v.stages = append(v.stages, stage{x, v.Columns})
			v.Judged = inputsOf(x, v.Judged)
			v.Columns = inputsOf(x, v.Columns)
			n = x.Input
		case *plan.Aggregate:
			if !onlyLatest(x, v.Columns) {
				return nil
			}
			v.Node = x
			return v
		case *plan.Analytic:
			if !newestRow(x) || !slices.Contains(v.Columns, x.Input.Schema().Time) {
				return nil
			}
			v.Node = x
			return v
		default:
			return nil
		}
	}
}

// inputsOf returns the input columns on which some output columns of a projection depend.
func inputsOf(p *plan.Project, columns []int) (below []int) {
	for _, c := range columns {
		below = expr.Columns(below, p.Exprs[c])
	}
	return below
}

// newestRow reports whether n is row_number() OVER (PARTITION BY … ORDER BY time DESC) with a limit of one row.
func newestRow(n *plan.Analytic) bool {
	if n.Top != 1 || len(n.Partition) == 0 || len(n.Order) != 1 {
		return false
	}
	at, plain := expr.ColumnOrdinal(n.Order[0].Expr)
	return plain && at == n.Input.Schema().Time && n.Order[0].Desc
}

// onlyBoundsRowNumber reports whether a filter above a top-N tests only the row number, and passes every first row.
func onlyBoundsRowNumber(f *plan.Filter) bool {
	top, ok := f.Input.(*plan.Analytic)
	if !ok || top.Top == 0 {
		return false
	}

	// Evaluate the condition on a row whose row number is 1.
	first := column.NewBatch(top.Out, 1)
	first.Len = 1
	for _, c := range expr.Columns(nil, f.Cond) {
		if c < len(top.Input.Schema().Fields) {
			return false
		}
		first.Cols[c].AppendI64(1)
	}
	passes := f.Cond.Eval(new(expr.Context), first, nil)
	return !passes.IsNull(0) && passes.I64[0] != 0
}

// onlyLatest reports whether all the given columns of an aggregate are group keys, max(time) or max_by(x, time). One of
// them must be the time, and the aggregate must have keys but no window.
func onlyLatest(n *plan.Aggregate, columns []int) bool {
	isTime := func(e expr.Expr) bool {
		at, plain := expr.ColumnOrdinal(e)
		return plain && at == n.Input.Schema().Time
	}

	timed := false
	for _, c := range columns {
		if c < len(n.Keys) {
			continue
		}
		call := &n.Calls[c-len(n.Keys)]
		newest := call.Func.Name() == "max" || call.Func.Name() == "max_by"
		if !newest || !isTime(call.Args[len(call.Args)-1]) || !call.Func.Result().Equal(call.Args[0].Type()) {
			return false
		}
		timed = timed || isTime(call.Args[0])
	}
	return timed && n.EventKey < 0 && len(n.Keys) > 0
}

// Rows computes the columns that the rule reads from some versions. They are valid until the next call. hidden marks
// the rows that a filter leaves out, and is nil if the view has no filter.
func (v *View) Rows(in *Versions) (rows *column.Batch, hidden []bool) {
	v.ctx.Reset()
	rows = in.Rows

	for _, s := range slices.Backward(v.stages) {
		switch n := s.node.(type) {
		case *plan.Project:
			out := &column.Batch{Schema: n.Schema(), Cols: make([]*column.Column, len(n.Exprs)), Len: rows.Len}
			for _, c := range s.columns {
				out.Cols[c] = n.Exprs[c].Eval(&v.ctx, rows, nil)
			}
			rows = out
		case *plan.Filter:
			if hidden == nil {
				hidden = make([]bool, rows.Len)
			}
			cond := n.Cond.Eval(&v.ctx, rows, nil)
			for i := range hidden {
				hidden[i] = hidden[i] || cond.IsNull(i) || cond.I64[i] == 0
			}
		}
	}
	return &column.Batch{Schema: v.schema, Cols: rows.Cols, Len: rows.Len}, hidden
}
