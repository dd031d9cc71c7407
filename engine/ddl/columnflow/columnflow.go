// Package columnflow traces the columns of a query back through streaming tables to streams and static tables.
package columnflow

import (
	"slices"
	"strings"

	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// Column is a column of a stream or static table, spelled as declared.
type Column struct{ Table, Name string }

// Is reports whether c is the named column. It ignores case, as SQL does.
func (c Column) Is(table, name string) bool {
	return strings.EqualFold(c.Table, table) && strings.EqualFold(c.Name, name)
}

// Sources returns the columns on which some output columns of a plan depend, including those that select, join or
// group its rows.
func Sources(catalog *ddl.Catalog, root plan.Node, outputs ...int) []Column {
	t := tracer{catalog: catalog, seen: map[place]bool{}}
	t.trace(root, rowSet)
	for _, i := range outputs {
		t.trace(root, i)
	}
	return t.found
}

// rowSet takes the place of a column ordinal. Tracing it finds the columns that decide which rows an operator outputs.
const rowSet = -1

// place is an output column of an operator, or its rowSet.
type place struct {
	node   plan.Node
	column int
}

// tracer walks a plan downwards, and collects the source columns that it reaches.
type tracer struct {
	catalog *ddl.Catalog
	seen    map[place]bool
	found   []Column
}

// traceExprs traces the columns of input that the expressions read. It skips nil expressions.
func (t *tracer) traceExprs(input plan.Node, list ...expr.Expr) {
	for _, e := range list {
		if e != nil {
			plan.EachColumn(e, func(i int) { t.trace(input, i) })
		}
	}
}

// trace adds the sources of output column i of a node to t.found. i may be rowSet.
func (t *tracer) trace(node plan.Node, i int) {
	if t.seen[place{node, i}] || i >= width(node) {
		return
	}
	t.seen[place{node, i}] = true

	if scan, ok := node.(*plan.Scan); ok {
		t.traceScan(scan, i)
	} else if i == rowSet {
		t.traceSelection(node)
	} else {
		t.traceValue(node, i)
	}
}

func width(n plan.Node) int { return len(n.Schema().Fields) }

// traceScan continues into the query of a streaming table, or records the column of a stream or static table.
func (t *tracer) traceScan(n *plan.Scan, i int) {
	switch r := t.catalog.Find(n.Table); {
	case r == nil:
	case r.Kind == ddl.KindStreaming:
		t.trace(r.Query.Root, i)
	case i != rowSet:
		if c := (Column{r.Name, n.Out.Fields[i].Name}); !slices.Contains(t.found, c) {
			t.found = append(t.found, c)
		}
	}
}

// traceSelection traces the columns by which a node and its inputs filter, group or join rows.
func (t *tracer) traceSelection(node plan.Node) {
	for _, in := range plan.Inputs(node) {
		t.trace(in, rowSet)
	}

	switch n := node.(type) {
	case *plan.Filter:
		t.traceExprs(n.Input, n.Cond)
	case *plan.Aggregate:
		t.traceExprs(n.Input, n.Keys...)
	case *plan.Join:
		t.traceExprs(n.Left, n.LeftKeys...)
		t.traceExprs(n.Right, n.RightKeys...)
		for _, e := range []expr.Expr{n.Cond, n.Nearest.Rank} {
			plan.EachColumn(e, func(i int) { t.trace(joinInput(n, i)) })
		}
	}
}

// joinInput maps an ordinal in the concatenated columns of a join's inputs to the input and the ordinal within it.
func joinInput(n *plan.Join, i int) (plan.Node, int) {
	if i < width(n.Left) {
		return n.Left, i
	}
	return n.Right, i - width(n.Left)
}

// traceValue traces the columns from which the value of output column i is computed.
func (t *tracer) traceValue(node plan.Node, i int) {
	switch n := node.(type) {
	case *plan.Project:
		t.traceExprs(n.Input, n.Exprs[i])
	case *plan.Aggregate:
		if call := i - len(n.Keys); call >= 0 && call < len(n.Calls) {
			t.traceExprs(n.Input, n.Calls[call].Args...)
			t.traceExprs(n.Input, n.Calls[call].Filter)
		}
	case *plan.Join:
		t.trace(joinInput(n, i))
	default: // the other operators pass their input on, and may append columns
		for _, in := range plan.Inputs(node) {
			if over, ok := node.(*plan.Analytic); ok && i >= width(in) {
				t.traceExprs(in, over.Calls[i-width(in)].Args...)
			} else if i >= width(in) {
				plan.Reads(node, func(read int) { t.trace(in, read) })
			} else {
				t.trace(in, i)
			}
		}
	}
}

// Copied returns the source column of which e, an expression over the output of node, is an unchanged copy. It reports
// false if e is no such copy.
func Copied(catalog *ddl.Catalog, node plan.Node, e expr.Expr) (Column, bool) {
	if i, ok := expr.ColumnOrdinal(e); ok {
		return copied(catalog, node, i)
	}
	return Column{}, false
}

// copied implements Copied for output column i of a node.
func copied(catalog *ddl.Catalog, node plan.Node, i int) (Column, bool) {
	switch n := node.(type) {
	case *plan.Scan:
		if r := catalog.Find(n.Table); r != nil && r.Kind == ddl.KindStreaming {
			return copied(catalog, r.Query.Root, i)
		} else if r != nil {
			return Column{r.Name, n.Out.Fields[i].Name}, true
		}
	case *plan.Project:
		return Copied(catalog, n.Input, n.Exprs[i])
	case *plan.Aggregate:
		if i < len(n.Keys) {
			return Copied(catalog, n.Input, n.Keys[i])
		}
	case *plan.Join:
		if in, at := joinInput(n, i); at < width(in) {
			return copied(catalog, in, at)
		}
	default:
		if in := plan.Inputs(node); len(in) == 1 && i < width(in[0]) {
			return copied(catalog, in[0], i)
		}
	}
	return Column{}, false
}
