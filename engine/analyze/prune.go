package analyze

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// prune records in every Scan which columns the query uses, and replaces unused expressions by NULL. A source then
// decodes only what is needed, and an unused expression cannot fail, as in Spark.
func prune(root plan.Node) {
	p := &pruner{needs: map[plan.Node][]bool{}}
	p.need(root, allColumns(root))
	for _, n := range p.order {
		p.apply(n)
	}
}

// pruner propagates the columns that are read from the root of a plan down to its scans.
type pruner struct {
	needs map[plan.Node][]bool // for each output column of a node, whether it is read
	order []plan.Node          // the keys of needs, in the order of their first visit
}

func allColumns(n plan.Node) []bool {
	out := make([]bool, len(n.Schema().Fields))
	for i := range out {
		out[i] = true
	}
	return out
}

// need marks output columns of n as read, and propagates that to its inputs.
func (p *pruner) need(n plan.Node, cols []bool) {
	have, seen := p.needs[n]
	if !seen {
		have = make([]bool, len(n.Schema().Fields))
		p.order = append(p.order, n)
	}

	grown := !seen
	for i, c := range cols[:min(len(cols), len(have))] {
		if c && !have[i] {
			have[i] = true
			grown = true
		}
	}
	p.needs[n] = have

	if !grown {
		return
	}

	// The event time of a stream is always kept.
	if plan.IsStreaming(n) {
		if t := n.Schema().Time; t >= 0 && t < len(have) {
			have[t] = true
		}
	}

	p.inputs(n, have)
}

// inputs marks the input columns that n needs to produce the output columns in have.
func (p *pruner) inputs(n plan.Node, have []bool) {
	switch n := n.(type) {
	case *plan.Join:
		p.join(n, have)
	case *plan.Union:
		for _, b := range n.Branches {
			p.need(b, have)
		}
	case *plan.SetOp, *plan.Recursive:
		for _, in := range plan.Inputs(n) {
			p.need(in, allColumns(in))
		}
	case *plan.Project:
		p.need(n.Input, readBelow(n, have))
	case *plan.Aggregate:
		want := make([]bool, len(n.Input.Schema().Fields))
		if t := n.Input.Schema().Time; t >= 0 && plan.IsStreaming(n) {
			want[t] = true // state_ttl reads it
		}
		p.needFromInput(n, want)
	default: // the input's columns come first in the output
		for _, in := range plan.Inputs(n) {
			want := make([]bool, len(in.Schema().Fields))
			copy(want, have)
			p.needFromInput(n, want)
		}
	}
}

// readBelow returns the input columns that a projection needs to compute the output columns in read.
func readBelow(n *plan.Project, read []bool) []bool {
	below := make([]bool, len(n.Input.Schema().Fields))
	for i, e := range n.Exprs {
		if read[i] {
			plan.EachColumn(e, func(c int) { below[c] = true })
		}
	}
	return below
}

// needFromInput marks columns of the only input of n: those in want, and those that n itself reads.
func (p *pruner) needFromInput(n plan.Node, want []bool) {
	add := func(c int) {
		if c < len(want) {
			want[c] = true
		}
	}
	plan.Reads(n, add)
	p.need(plan.Inputs(n)[0], want)
}

// join marks the columns of both inputs that the join itself reads, and those that are read above it.
func (p *pruner) join(n *plan.Join, have []bool) {
	lw, rw := len(n.Left.Schema().Fields), len(n.Right.Schema().Fields)
	both := make([]bool, lw+rw)
	add := func(i int) { both[i] = true }

	plan.EachColumn(n.Cond, add)
	plan.EachColumn(n.Nearest.Rank, add)
	for i := range n.LeftKeys {
		plan.EachColumn(n.LeftKeys[i], add)
		plan.EachColumn(n.RightKeys[i], func(c int) { both[lw+c] = true })
	}
	for _, param := range n.Params {
		add(param.Column)
	}
	if n.LeftTime >= 0 {
		add(n.LeftTime)
	}
	if n.RightTime >= 0 {
		add(lw + n.RightTime)
	}

	rightOut := n.Kind != plan.Semi && n.Kind != plan.Anti && n.Kind != plan.Mark
	for i, h := range have {
		if h && (i < lw || rightOut) {
			add(i)
		}
	}

	p.need(n.Left, both[:lw])
	p.need(n.Right, both[lw:])
}

// apply stores the result of the propagation in n.
func (p *pruner) apply(n plan.Node) {
	have := p.needs[n]
	switch n := n.(type) {
	case *plan.Scan:
		n.Columns = nil
		for i, h := range have {
			if h {
				n.Columns = append(n.Columns, i)
			}
		}
	case *plan.Join:
		n.Read = slices.Concat(p.needs[n.Left], p.needs[n.Right])
	case *plan.Analytic:
		n.Read = p.needs[n.Input]
	case *plan.Project:
		for i := range n.Exprs {
			if _, plain := expr.ColumnOrdinal(n.Exprs[i]); !have[i] && !plain {
				n.Exprs[i] = expr.NewLiteral(n.Exprs[i].Type(), column.NullDatum)
			}
		}
	}
}

// markTakesLate sets Dedup.TakesLate on a DEDUP whose event time is never read. It only looks below projections and
// filters.
func markTakesLate(root plan.Node) {
	read := allColumns(root)
	for n := root; ; {
		switch x := n.(type) {
		case *plan.Filter:
			plan.EachColumn(x.Cond, func(c int) { read[c] = true })
			n = x.Input
		case *plan.Project:
			read = readBelow(x, read)
			n = x.Input
		case *plan.Dedup:
			t := x.Input.Schema().Time
			expiresKeys := x.Within || x.EventKey >= 0
			timeUnused := t >= 0 && !read[t] && !slices.Contains(x.Keys, t)
			x.TakesLate = !expiresKeys && timeUnused
			return
		default:
			return
		}
	}
}
