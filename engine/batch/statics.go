package batch

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/joinside"
)

// StaticCache keeps the results of the parts of one plan that read only static tables, from one run to the next. It
// changes neither a result, nor the first failure that is reported, nor Options.Work.
//
// A part may contain filters with now(), such as the day of a calendar. Those are evaluated in every run, and the rest
// of the part only if they have selected other rows.
type StaticCache struct {
	// Root is the plan. Its parts are recognized by the addresses of their nodes.
	Root plan.Node
	// IsStatic reports whether a table is static.
	IsStatic func(table string) bool
	// Version returns a number that changes whenever the rows of the tables below a node do.
	Version func(n plan.Node) uint64

	parts map[plan.Node]*staticPart // nil until the first run
}

// staticPart is a part of the plan, with its last result.
type staticPart struct {
	filters []plan.Node // its topmost filters with now()

	// rows is nil, or was computed from this version of the tables and from these results of filters.
	rows     *column.Batch
	version  uint64
	selected []joinside.Digest

	// refuse reports the first row that has failed in that computation. It is nil if none has.
	refuse func(to func(*column.Batch, int, *expr.Error))
}

// part returns the part whose top is n, or nil. c may be nil.
func (c *StaticCache) part(n plan.Node) *staticPart {
	if c == nil {
		return nil
	}
	if c.parts == nil {
		c.parts = map[plan.Node]*staticPart{}
		c.findParts(c.Root)
	}
	return c.parts[n]
}

// findParts adds the largest parts at or below n.
func (c *StaticCache) findParts(n plan.Node) {
	if _, isScan := n.(*plan.Scan); isScan {
		return
	}

	var filters []plan.Node
	inputs := plan.ExecutedInputs(n)
	if join, ok := n.(*plan.Join); ok && len(join.Params) > 0 {
		inputs = inputs[:1] // the right side is computed for each row
	}
	if !plan.AsksTime(n) && c.isConstant(n, &filters) {
		c.parts[n] = &staticPart{filters: filters}
		inputs = filters
	}

	for _, in := range inputs {
		c.findParts(in)
	}
}

// isConstant reports whether the rows of n depend only on static tables and on the results of filters, which it lists.
func (c *StaticCache) isConstant(n plan.Node, filters *[]plan.Node) bool {
	switch n := n.(type) {
	case *plan.Scan:
		return !n.Stream && c.IsStatic(n.Table)
	case *plan.StepRows:
		return false
	case *plan.Join:
		// The first is a copy that a filter has narrowed. Filters below the second cannot be evaluated on their own.
		if n.Where != nil || (len(n.Params) > 0 && plan.Any(n.Right, plan.AsksTime)) {
			return false
		}
	case *plan.Filter:
		if plan.AsksTime(n) {
			*filters = append(*filters, n)
			return c.isConstant(n.Input, new([]plan.Node))
		}
	}
	return !plan.AsksTime(n) && !slices.ContainsFunc(plan.Inputs(n), func(in plan.Node) bool { return !c.isConstant(in, filters) })
}

// static returns the rows of a part, and computes them if they may have changed.
func (x *run) static(n plan.Node, p *staticPart) *column.Batch {
	// The filters count as work, because every run evaluates them. Their failures are reported with those of the part.
	report := x.opt.Refused
	failed := false
	x.opt.Refused = func(*column.Batch, int, *expr.Error) { failed = true }
	var selected []joinside.Digest
	for _, f := range p.filters {
		selected = append(selected, digest(x.node(f)))
	}

	version := x.opt.Statics.Version(n)
	if p.rows == nil || p.version != version || !slices.Equal(p.selected, selected) || failed {
		x.computeStatic(n, p)
		p.version = version
		p.selected = selected
		if failed {
			p.selected = nil // the next run must not repeat a failure that may be over
		}
	}

	x.opt.Refused = report
	if p.refuse != nil && report != nil {
		p.refuse(report)
	}
	return p.rows
}

// digest hashes the columns of a batch that are read.
func digest(b *column.Batch) joinside.Digest {
	read := slices.DeleteFunc(slices.Clone(b.Cols), func(c *column.Column) bool { return c == nil })
	return joinside.DigestRows(&column.Batch{Cols: read, Len: b.Len})
}

func (x *run) computeStatic(n plan.Node, p *staticPart) {
	defer func(work *int64) { x.opt.Work = work }(x.opt.Work)
	x.opt.Work = nil

	p.rows = nil
	p.refuse = nil
	x.opt.Refused = func(rows *column.Batch, row int, err *expr.Error) {
		if p.refuse == nil {
			one := take(rows, []int32{int32(row)})
			p.refuse = func(to func(*column.Batch, int, *expr.Error)) { to(one, 0, err) }
		}
	}
	p.rows = x.operator(n)
}

// These are the nanoseconds that Options.Work counts for a row.
const (
	workToScan  = 20  // a filter or a projection reads it
	workToGroup = 100 // any other operator reads it, or a join compares it with another
)

func (x *run) addWork(rows int, each int64) {
	if x.opt.Work != nil {
		*x.opt.Work += int64(rows) * each
	}
}
