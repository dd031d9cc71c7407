// Package lineage follows the key columns of a stream through a plan, to find what belongs to one device.
//
// A column carries a key only if it is an unchanged copy, so a row that matches the key never belongs to another
// device. The analysis looks only at plans.
package lineage

import (
	"slices"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// Rows describes how the output of an operator depends on one device of a stream.
type Rows struct {
	// Copies has, for each key column, the output columns that equal it. For the key (id), SELECT id, temp, id AS bus
	// has the copies {{0, 2}}. It is nil if the stream is not read.
	Copies [][]int
	// Mixed means that rows or state combine the device with others, so deleting by key does not remove its
	// contribution.
	Mixed bool
	// Retracts means that the rows correct themselves once the device is removed from the state of the operators below.
	Retracts bool
}

// Reads reports whether the rows depend on the stream.
func (r Rows) Reads() bool { return r.Copies != nil }

// Key returns one output column for each key column, or nil if some key column has no copy.
func (r Rows) Key() (columns []int) {
	for _, copies := range r.Copies {
		if len(copies) == 0 {
			return nil
		}
		columns = append(columns, copies[0])
	}
	return columns
}

// Separable reports whether deleting by key removes every trace of the device.
func (r Rows) Separable() bool {
	if !r.Reads() {
		return true
	}
	return !r.Mixed && (r.Retracts || r.Key() != nil)
}

// Select describes the result of projecting the rows onto a list of expressions.
func (r Rows) Select(list []expr.Expr) Rows {
	return r.mapCopies(func(_ int, copies []int) (out []int) {
		for i, e := range list {
			if c, plain := expr.ColumnOrdinal(e); plain && slices.Contains(copies, c) {
				out = append(out, i)
			}
		}
		return out
	})
}

// mapCopies returns r with the copies of each key column replaced by the result of f. part is the index of the key
// column. f may modify its argument.
func (r Rows) mapCopies(f func(part int, copies []int) []int) Rows {
	r.Copies = slices.Clone(r.Copies)
	for i, copies := range r.Copies {
		r.Copies[i] = f(i, slices.Clone(copies))
	}
	return r
}

// filterCopies returns r with only the copies for which keep reports true.
func (r Rows) filterCopies(keep func(part, column int) bool) Rows {
	return r.mapCopies(func(part int, copies []int) []int {
		return slices.DeleteFunc(copies, func(c int) bool { return !keep(part, c) })
	})
}

// Of analyses a plan. scan describes the relations that it reads.
func Of(n plan.Node, scan func(*plan.Scan) Rows) Rows {
	switch n := n.(type) {
	case *plan.Scan:
		return scan(n).filterCopies(func(_, c int) bool { return slices.Contains(n.Columns, c) })
	case *plan.Join:
		return join(n, Of(n.Left, scan), Of(n.Right, scan))
	}

	var r Rows
	for i, input := range plan.Inputs(n) {
		if in := Of(input, scan); i == 0 {
			r = in
		} else {
			r = union(r, in)
		}
	}

	switch n := n.(type) {
	case *plan.Project:
		return r.Select(n.Exprs)
	case *plan.Aggregate:
		r = r.Select(n.Keys)
		return r.stateful(n, r.Key() != nil)
	case *plan.Analytic:
		return r.stateful(n, r.Select(n.Partition).Key() != nil)
	case *plan.Filter:
		if n.Fades {
			return r.stateful(n, r.Key() != nil)
		}
	case *plan.Limit:
		return r.stateful(n, false)
	}
	return r
}

// stateful accounts for an operator that keeps state. perDevice says whether each entry of that state belongs to one
// device. If the input already retracts the device's rows, the operator corrects its state by itself, and nothing
// changes.
func (r Rows) stateful(n plan.Node, perDevice bool) Rows {
	if r.Reads() && !r.Retracts {
		r.Mixed = r.Mixed || !perDevice
		r.Retracts = perDevice && plan.LiveRows(n)
	}
	return r
}

// merged combines the flags of two inputs.
func merged(a, b Rows) Rows {
	if !a.Reads() {
		a, b = b, a
	}
	a.Mixed = a.Mixed || b.Mixed
	a.Retracts = a.Retracts && (b.Retracts || !b.Reads())
	return a
}

// union keeps a column only if it carries the key in both branches, because another stream may use the same value.
func union(a, b Rows) Rows {
	return merged(a, b).filterCopies(func(part, c int) bool {
		return a.Reads() && b.Reads() && slices.Contains(b.Copies[part], c)
	})
}

// joinSide describes one input of a join.
type joinSide struct {
	rows     Rows
	offset   int         // the ordinal of its first column in the output of the join
	keyExprs []expr.Expr // its join keys
	keys     Rows        // says which of the join keys carry the device's key
}

// join describes the output of a join, given the descriptions of its inputs.
func join(n *plan.Join, left, right Rows) Rows {
	r := merged(left, right)
	width := len(n.Left.Schema().Fields)
	if !r.Reads() {
		return r
	}

	appendsOnly := func(side plan.Node) bool { return plan.IsStreaming(side) && !plan.Changing(side) }
	r.Retracts = r.Retracts && !appendsOnly(n.Left) && !appendsOnly(n.Right)

	leftSide := joinSide{rows: left, offset: 0, keyExprs: n.LeftKeys, keys: left.Select(n.LeftKeys)}
	rightSide := joinSide{rows: right, offset: width, keyExprs: n.RightKeys, keys: right.Select(n.RightKeys)}

	// A join of two append-only streams that does not match on the device can mix it with others. It does not if only
	// one side reads the stream, and the join is an inner join or is driven by that side.
	inner := n.Kind == plan.Inner || n.Kind == plan.Semi
	sameDevice := union(leftSide.keys, rightSide.keys).Key() != nil
	if appendsOnly(n.Left) && appendsOnly(n.Right) && !sameDevice {
		bothRead := left.Reads() && right.Reads()
		leftDrives := !right.Reads() && n.Kind == plan.Left
		rightDrives := !left.Reads() && n.Kind == plan.Right
		drives := leftDrives || rightDrives
		r.Mixed = r.Mixed || bothRead || (!inner && !drives)
	}

	// One side identifies the device. An inner join copies its key to the equal columns of the other side.
	identifying, other := leftSide, rightSide
	if !left.Reads() || (left.Key() == nil && right.Reads()) {
		identifying, other = rightSide, leftSide
	}
	r = r.mapCopies(func(part int, _ []int) (out []int) {
		for _, c := range identifying.rows.Copies[part] {
			out = append(out, identifying.offset+c)
		}
		for _, k := range identifying.keys.Copies[part] {
			if c, plain := expr.ColumnOrdinal(other.keyExprs[k]); plain && inner {
				out = append(out, other.offset+c)
			}
		}
		return out
	})

	// These joins do not output the columns of the right side.
	leftOnly := n.Kind == plan.Semi || n.Kind == plan.Anti || n.Kind == plan.Mark
	return r.filterCopies(func(_, c int) bool { return c < width || !leftOnly })
}
