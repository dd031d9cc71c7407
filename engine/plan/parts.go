package plan

import (
	"iter"
	"reflect"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

func (n *Scan) Schema() *column.Schema       { return n.Out }
func (n *Watermark) Schema() *column.Schema  { return n.Out }
func (n *Dedup) Schema() *column.Schema      { return n.Input.Schema() }
func (n *Filter) Schema() *column.Schema     { return n.Input.Schema() }
func (n *Project) Schema() *column.Schema    { return n.Out }
func (n *Explode) Schema() *column.Schema    { return n.Out }
func (n *TimeAssign) Schema() *column.Schema { return n.Out }
func (n *Aggregate) Schema() *column.Schema  { return n.Out }
func (n *Join) Schema() *column.Schema       { return n.Out }
func (n *Sort) Schema() *column.Schema       { return n.Input.Schema() }
func (n *Limit) Schema() *column.Schema      { return n.Input.Schema() }
func (n *Recompute) Schema() *column.Schema  { return n.Input.Schema() }
func (n *Single) Schema() *column.Schema     { return n.Input.Schema() }
func (n *FillGaps) Schema() *column.Schema   { return n.Input.Schema() }
func (n *Union) Schema() *column.Schema      { return n.Out }
func (n *SetOp) Schema() *column.Schema      { return n.Left.Schema() }
func (n *Analytic) Schema() *column.Schema   { return n.Out }
func (n *Recursive) Schema() *column.Schema  { return n.Out }
func (n *StepRows) Schema() *column.Schema   { return n.Out }
func (n *Values) Schema() *column.Schema     { return n.Out }

// parts is a visitor for the contents of a node. Each node's parts method passes it pointers to the node's inputs and
// expressions, so that the callbacks can replace them, and the ordinals of any other input columns that the node reads.
// Callbacks that are nil are skipped.
type parts struct {
	input  func(*Node)
	expr   func(*expr.Expr)
	column func(int)

	// cloneSlices is set if the node is a shallow copy. Its slices are then cloned before they are visited, so that
	// changes do not affect the original.
	cloneSlices bool
}

func (n *Scan) parts(*parts) rule     { return n }
func (n *StepRows) parts(*parts) rule { return n }
func (n *Values) parts(*parts) rule   { return n }

func (n *Limit) parts(p *parts) rule {
	p.node(&n.Input)
	return n
}

func (n *Single) parts(p *parts) rule {
	p.node(&n.Input)
	return n
}

func (n *FillGaps) parts(p *parts) rule {
	p.node(&n.Input)
	p.columns(n.Series...)
	p.columns(n.Bucket)
	return n
}

func (n *Recompute) parts(p *parts) rule {
	p.node(&n.Input)
	return n
}

func (n *SetOp) parts(p *parts) rule {
	p.node(&n.Left, &n.Right)
	return n
}

func (n *Recursive) parts(p *parts) rule {
	p.node(&n.Anchor, &n.Step)
	return n
}

func (n *Union) parts(p *parts) rule {
	for i := range visitedSlice(p, &n.Branches) {
		p.node(&n.Branches[i])
	}
	return n
}

func (n *Watermark) parts(p *parts) rule {
	p.node(&n.Input)
	p.exprs(&n.Expr)
	p.columns(n.Time)
	return n
}

func (n *Dedup) parts(p *parts) rule {
	p.node(&n.Input)
	p.columns(n.Keys...)
	p.columns(n.EventKey)
	return n
}

func (n *Filter) parts(p *parts) rule {
	p.node(&n.Input)
	p.exprs(&n.Cond)
	return n
}

func (n *Project) parts(p *parts) rule {
	p.node(&n.Input)
	p.list(&n.Exprs)
	return n
}

func (n *Explode) parts(p *parts) rule {
	p.node(&n.Input)
	p.exprs(&n.Array)
	return n
}

func (n *TimeAssign) parts(p *parts) rule {
	p.node(&n.Input)
	p.exprs(&n.Time, &n.Gap)
	return n
}

func (n *Aggregate) parts(p *parts) rule {
	p.node(&n.Input)
	p.list(&n.Keys)
	for i := range visitedSlice(p, &n.Calls) {
		p.list(&n.Calls[i].Args)
		p.exprs(&n.Calls[i].Filter)
		p.sort(&n.Calls[i].OrderBy)
	}
	return n
}

func (n *Join) parts(p *parts) rule {
	p.node(&n.Left, &n.Right)
	p.list(&n.LeftKeys)
	p.list(&n.RightKeys)
	p.exprs(&n.Cond, &n.Nearest.Rank)
	return n
}

func (n *Sort) parts(p *parts) rule {
	p.node(&n.Input)
	p.sort(&n.Keys)
	return n
}

func (n *Analytic) parts(p *parts) rule {
	p.node(&n.Input)
	p.list(&n.Partition)
	p.sort(&n.Order)
	for i := range visitedSlice(p, &n.Calls) {
		p.list(&n.Calls[i].Args)
	}
	return n
}

func (p *parts) node(ns ...*Node) {
	for _, n := range ns {
		if p.input != nil {
			p.input(n)
		}
	}
}

func (p *parts) exprs(es ...*expr.Expr) {
	for _, e := range es {
		if p.expr != nil && *e != nil {
			p.expr(e)
		}
	}
}

func (p *parts) columns(ordinals ...int) {
	for _, c := range ordinals {
		if p.column != nil && c >= 0 {
			p.column(c)
		}
	}
}

func (p *parts) list(es *[]expr.Expr) {
	for i := range visitedSlice(p, es) {
		p.exprs(&(*es)[i])
	}
}

func (p *parts) sort(keys *[]SortKey) {
	for i := range visitedSlice(p, keys) {
		p.exprs(&(*keys)[i].Expr)
	}
}

// visitedSlice returns a slice field of a node for visiting. If the node is a shallow copy, it first replaces the field
// by a clone.
func visitedSlice[T any](p *parts, list *[]T) []T {
	if p.cloneSlices {
		*list = slices.Clone(*list)
	}
	return *list
}

// Inputs returns the nodes whose rows n reads.
func Inputs(n Node) []Node {
	var out []Node
	n.parts(&parts{input: func(in *Node) { out = append(out, *in) }})
	return out
}

// Exprs yields the expressions that n evaluates for its rows.
func Exprs(n Node) iter.Seq[expr.Expr] {
	return func(yield func(expr.Expr) bool) {
		more := true
		n.parts(&parts{expr: func(e *expr.Expr) { more = more && yield(*e) }})
	}
}

// All walks a plan, consumers before their inputs.
func All(n Node) iter.Seq[Node] {
	return func(yield func(Node) bool) { walkAll(n, yield) }
}

func walkAll(n Node, yield func(Node) bool) bool {
	more := yield(n)
	n.parts(&parts{input: func(in *Node) { more = more && walkAll(*in, yield) }})
	return more
}

// Any reports whether the predicate holds for some operator of a plan.
func Any(n Node, is func(Node) bool) bool {
	for n := range All(n) {
		if is(n) {
			return true
		}
	}
	return false
}

// Has reports whether a plan holds an operator of one type.
func Has[T Node](n Node) bool {
	return Any(n, func(n Node) bool { _, ok := n.(T); return ok })
}

// Rebuilt returns a copy of n whose inputs and expressions are replaced by the results of input and rewrite. n itself
// is not changed.
func Rebuilt(n Node, input func(Node) Node, rewrite func(expr.Expr) expr.Expr) Node {
	was := reflect.ValueOf(n).Elem()
	fresh := reflect.New(was.Type())
	fresh.Elem().Set(was)
	c := fresh.Interface().(Node)

	c.parts(&parts{
		cloneSlices: true,
		input:       func(in *Node) { *in = input(*in) },
		expr:        func(e *expr.Expr) { *e = rewrite(*e) },
	})
	return c
}

// ChangeInputs replaces each input of n, in place, by the result of f.
func ChangeInputs(n Node, f func(Node) Node) {
	n.parts(&parts{input: func(in *Node) { *in = f(*in) }})
}

// Reads calls add with the ordinal of each input column that n itself reads.
func Reads(n Node, add func(int)) {
	n.parts(&parts{column: add, expr: func(e *expr.Expr) { EachColumn(*e, add) }})
}

// RewriteExprs changes the expressions of a whole plan in place.
func RewriteExprs(n Node, rewrite func(expr.Expr) expr.Expr) {
	for n := range All(n) {
		n.parts(&parts{expr: func(e *expr.Expr) { *e = rewrite(*e) }})
	}
}

// Scans lists the tables and streams that a plan reads.
func Scans(n Node) iter.Seq[*Scan] {
	return func(yield func(*Scan) bool) {
		for n := range All(n) {
			if s, ok := n.(*Scan); ok && !yield(s) {
				return
			}
		}
	}
}

// IsStreaming reports whether a plan reads a stream.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func IsStreaming(n Node) bool {
	return Any(n, func(n Node) bool { s, ok := n.(*Scan); return ok && s.Stream })
}

// Aggregates lists the aggregations over streams, outermost first.
func Aggregates(n Node) []*Aggregate {
	var out []*Aggregate
	for n := range All(n) {
		if a, ok := n.(*Aggregate); ok && IsStreaming(a) {
			out = append(out, a)
		}
	}
	return out
}

// WithOuter returns the plan n with the placeholders of params replaced by values. The subtrees without placeholders
// are shared with n.
func WithOuter(n Node, params []Param, values []column.Datum) Node {
	return substituted(n, func(e expr.Expr) expr.Expr {
		if !expr.IsOuter(e) {
			return e
		}
		for i, p := range params {
			if p.Var == e {
				return expr.NewLiteral(e.Type(), values[i])
			}
		}
		return e
	})
}

// substituted applies f to the expressions of a copy of the plan. Subtrees without placeholders are not copied.
func substituted(n Node, f func(expr.Expr) expr.Expr) Node {
	if !DependsOnOuter(n) {
		return n
	}
	return Rebuilt(n, func(in Node) Node { return substituted(in, f) }, func(e expr.Expr) expr.Expr { return expr.Rewrite(e, f) })
}

// DependsOnOuter reports whether a plan holds placeholders for values of an outer query's row.
func DependsOnOuter(n Node) bool {
	found := false
	for n := range All(n) {
		n.parts(&parts{expr: func(e *expr.Expr) { found = found || HoldsOuter(*e) }})
	}
	return found
}

// HoldsOuter reports whether an expression holds a placeholder for a value of an outer query's row.
func HoldsOuter(e expr.Expr) bool {
	return expr.IsOuter(e) || slices.ContainsFunc(e.Children(), HoldsOuter)
}
