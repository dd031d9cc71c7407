package plan

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// JoinIndex gives each row of a join's inputs a geometric shape, such that the join's condition, or Join.Where, can
// only hold for two rows whose shapes overlap. For geo_distance(bus, stop) <= 50, one side has circles of 50 m and the
// other has points. Executors index the shapes of one side, and still evaluate the whole condition.
type JoinIndex struct {
	Kind  string // "distance", "polygon" or "range"
	Sides [2]Shape
	Conds []expr.Expr // the conjuncts that the index was derived from, over the left columns followed by the right
	// ForWhere is set if Conds come from Join.Where. The pairs that the index skips then do satisfy the join, and only
	// the filter above would drop them.
	ForWhere bool
}

// Shape is a point, a circle, a polygon, or one or two ranges. Its expressions read the columns of one input.
type Shape struct {
	Lat, Lon expr.Expr
	Radius   expr.Expr // nil for a point
	Metres   float64   // per unit of Radius
	Polygon  expr.Expr // WKT
	Ranges   []Range
}

// Range is an interval that includes both its ends.
type Range struct{ Lo, Hi RangeEnd }

// RangeEnd is a number or a time. A NULL matches nothing, unless NullIsOpen.
type RangeEnd struct {
	Value      expr.Expr
	NullIsOpen bool
}

// maxRanges is the largest number of dimensions of an index.
const maxRanges = 2

// IndexOf chooses the index for a join. It returns nil if no index can serve the join's condition.
func IndexOf(n *Join) *JoinIndex {
	left, right := IsStreaming(n.Left), IsStreaming(n.Right)
	if len(n.Params) > 0 || (left && right) {
		return nil
	}

	finder := indexFinder{leftWidth: len(n.Left.Schema().Fields)}
	if index := finder.find(n.Cond); index != nil {
		return index
	}

	// The ID of a streamed row depends on how many earlier pairs passed Cond, which only a nested loop knows.
	if (left || right) && n.Cond != nil {
		return nil
	}
	index := finder.find(n.Where)
	if index != nil {
		index.ForWhere = true
	}
	return index
}

// FilterInput returns the input of a filter. An inner join that an index can narrow by the filter's condition is
// returned as a copy with Join.Where.
func FilterInput(f *Filter) Node {
	j, ok := f.Input.(*Join)
	if !ok || f.Fades || j.Nearest.Rank != nil || (j.Kind != Inner && j.Kind != Cross) {
		return f.Input
	}

	narrowed := *j
	narrowed.Where = f.Cond
	if index := IndexOf(&narrowed); index == nil || !index.ForWhere {
		return j
	}
	return &narrowed
}

// ExecutedInputs is Inputs, with FilterInput for a filter.
func ExecutedInputs(n Node) []Node {
	if f, ok := n.(*Filter); ok {
		return []Node{FilterInput(f)}
	}
	return Inputs(n)
}

// These constants form a bit set of the join inputs that an expression reads.
const (
	readsNone = iota
	readsLeft
	readsRight
	readsBoth
)

// indexFinder recognizes the join conditions that an index can serve. Columns with an ordinal below leftWidth belong
// to the left input.
type indexFinder struct{ leftWidth int }

// find returns an index for cond, or nil. It prefers a distance or a polygon to ranges.
func (f indexFinder) find(cond expr.Expr) *JoinIndex {
	if cond == nil {
		return nil
	}

	conds := SplitAnd(cond)
	for _, c := range conds {
		for _, recognize := range []func(expr.Expr) *JoinIndex{f.distance, f.polygon} {
			if index := recognize(c); index != nil {
				index.Conds = []expr.Expr{c}
				return index
			}
		}
	}

	return f.ranges(conds)
}

// reads returns the set of inputs that the expressions read. An expression that cannot be computed in advance from one
// row, such as now(), counts as reading both.
func (f indexFinder) reads(list ...expr.Expr) int {
	set := readsNone
	for _, e := range list {
		if expr.AsksTime(e) || HoldsOuter(e) {
			return readsBoth
		}
		EachColumn(e, func(c int) {
			if c < f.leftWidth {
				set |= readsLeft
			} else {
				set |= readsRight
			}
		})
	}
	return set
}

// opposite reports whether one set is the left input and the other the right.
func opposite(a, b int) bool { return a*b == readsLeft*readsRight }

// local rebinds an expression that reads one input to that input's columns.
func (f indexFinder) local(e expr.Expr) expr.Expr {
	if f.reads(e) == readsRight {
		return expr.Moved(e, -f.leftWidth)
	}
	return e
}

// side returns the shape of one input. reads must be readsLeft or readsRight.
func (x *JoinIndex) side(reads int) *Shape { return &x.Sides[reads-readsLeft] }

// orderedOperands takes a comparison apart into its lower and its higher operand.
func orderedOperands(cond expr.Expr) (low, high expr.Expr, ok bool) {
	switch op, args := expr.OperatorOf(cond); op {
	case "<", "<=":
		return args[0], args[1], true
	case ">", ">=":
		return args[1], args[0], true
	}
	return nil, nil, false
}

// distance recognizes geo_distance(a point of one input, a point of the other) <= a radius of either.
func (f indexFinder) distance(cond expr.Expr) *JoinIndex {
	low, radius, ok := orderedOperands(cond)
	if !ok || radius.Type().Kind != column.Double {
		return nil
	}

	low, metres := unscaled(low)
	args := expr.CallArgs(low, "geo_distance")
	if args == nil {
		return nil
	}

	a := f.reads(args[:2]...)
	b := f.reads(args[2:]...)
	owner := f.reads(radius)
	if !opposite(a, b) || owner == readsBoth {
		return nil
	}

	index := &JoinIndex{Kind: "distance"}
	*index.side(a) = Shape{Lat: f.local(args[0]), Lon: f.local(args[1])}
	*index.side(b) = Shape{Lat: f.local(args[2]), Lon: f.local(args[3])}
	circle := index.side(max(owner, readsLeft)) // a constant radius goes to the left side
	circle.Radius = f.local(radius)
	circle.Metres = metres
	return index
}

// unscaled strips a conversion of units, as in geo_distance(…) / 1000, and returns the factor that undoes it.
func unscaled(e expr.Expr) (expr.Expr, float64) {
	op, args := expr.OperatorOf(e)
	if (op != "/" && op != "*") || args[1].Type().Kind != column.Double {
		return e, 1
	}

	k, constant := expr.Constant(args[1])
	plausible := constant && !k.Null && k.F > 0 && math.Abs(math.Logb(k.F)) < 64 // neither overflow nor underflow
	switch {
	case !plausible:
		return e, 1
	case op == "/":
		return args[0], k.F
	}
	return args[0], 1 / k.F
}

// polygon recognizes geo_within(a point of one input, a polygon of the other).
func (f indexFinder) polygon(cond expr.Expr) *JoinIndex {
	args := expr.CallArgs(cond, "geo_within")
	if args == nil {
		return nil
	}

	point := f.reads(args[:2]...)
	area := f.reads(args[2])
	if !opposite(point, area) {
		return nil
	}

	index := &JoinIndex{Kind: "polygon"}
	*index.side(point) = Shape{Lat: f.local(args[0]), Lon: f.local(args[1])}
	*index.side(area) = Shape{Polygon: f.local(args[2])}
	return index
}

// inequality is low <= high or low < high, with an operand from each input.
type inequality struct {
	cond      expr.Expr
	low, high RangeEnd
}

// ranges pairs inequalities: l1 <= r2 AND r1 <= l2 says that [l1, l2] overlaps [r1, r2].
func (f indexFinder) ranges(conds []expr.Expr) *JoinIndex {
	// Sort the inequalities by the input that their lower operand reads.
	var leftLow, rightLow []inequality
	for _, c := range conds {
		switch q, ok := f.inequality(c); {
		case !ok:
		case f.reads(q.low.Value) == readsLeft:
			leftLow = append(leftLow, q)
		default:
			rightLow = append(rightLow, q)
		}
	}

	// Pair the inequalities that share a column first, and then any two of the same type.
	index := &JoinIndex{Kind: "range"}
	for _, related := range []func(a, b inequality) bool{shareColumn, shareType} {
		for i := 0; i < len(leftLow) && len(index.Sides[0].Ranges) < maxRanges; i++ {
			a := leftLow[i]
			at := slices.IndexFunc(rightLow, func(b inequality) bool { return related(a, b) })
			if at < 0 || slices.Contains(index.Conds, a.cond) {
				continue
			}

			// a is l1 <= r2, and b is r1 <= l2. The operands of the right input must be rebound to its own ordinals.
			b := rightLow[at]
			rightLow = slices.Delete(rightLow, at, at+1)
			b.low.Value = f.local(b.low.Value)
			a.high.Value = f.local(a.high.Value)
			index.Sides[0].Ranges = append(index.Sides[0].Ranges, Range{a.low, b.high})
			index.Sides[1].Ranges = append(index.Sides[1].Ranges, Range{b.low, a.high})
			index.Conds = append(index.Conds, b.cond, a.cond)
		}
	}

	if index.Conds == nil {
		return nil
	}
	return index
}

func shareColumn(a, b inequality) bool {
	read := expr.Columns(nil, a.cond)
	return slices.ContainsFunc(expr.Columns(nil, b.cond), func(c int) bool { return slices.Contains(read, c) })
}

func shareType(a, b inequality) bool { return a.low.Value.Type().Equal(b.low.Value.Type()) }

// inequality recognizes a comparison of one input with the other. It also accepts an open end, as in "until IS NULL OR
// time < until".
func (f indexFinder) inequality(cond expr.Expr) (inequality, bool) {
	// open is the text of the operand that may be NULL, or "" if there is no such alternative.
	comparison := cond
	open := ""
	if op, args := expr.OperatorOf(cond); op == "or" {
		for i, arg := range args {
			if tested := expr.NullTested(arg); tested != nil {
				comparison, open = args[1-i], tested.String()
			}
		}
	}

	low, high, ok := orderedOperands(comparison)
	if !ok || !opposite(f.reads(low), f.reads(high)) || !isMeasure(low.Type()) || !low.Type().Equal(high.Type()) {
		return inequality{}, false
	}

	// An open end matches even a NULL of the other input, so both ends are open then.
	isOpen := open == low.String() || open == high.String()
	return inequality{cond, RangeEnd{low, isOpen}, RangeEnd{high, isOpen}}, isOpen || open == ""
}

// isMeasure reports whether a type is ordered like the numbers that store it.
func isMeasure(t column.Type) bool {
	s := t.Kind.Storage()
	return s == column.StoreI64 || s == column.StoreF64 || s == column.StoreDec
}
