package batch

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// Range says that only rows with certain values in a column are needed.
type Range struct {
	Column int
	*Bounds
}

// Bounds describe a set of values: the union of Intervals, and NULL if Nulls is set. The set may shrink between two
// parts.
type Bounds struct {
	Type      column.Type
	Intervals []Interval
	Nulls     bool
}

// Interval is a range of values that includes its ends, compared as ORDER BY does. A NULL end is unbounded.
type Interval struct{ Lo, Hi column.Datum }

// Ends tells storage that, among the rows that are equal in the columns Keys, two are enough: the first row, and the
// last of the rows with the latest event time. For example, SELECT device, max_by(temp, time) … GROUP BY device needs
// no other rows of a device. See endsFor.
type Ends struct{ Keys []int }

// Overlaps reports whether a value from lo to hi can be within the bounds.
func (b *Bounds) Overlaps(lo, hi column.Datum) bool {
	for i := range b.Intervals {
		x := &b.Intervals[i]
		if (x.Lo.Null || column.Compare(b.Type, x.Lo, hi) <= 0) && (x.Hi.Null || column.Compare(b.Type, lo, x.Hi) <= 0) {
			return true
		}
	}
	return false
}

// Hull returns the smallest interval that contains all intervals of b. The type of b must be stored in I64.
func (b *Bounds) Hull() (lo, hi int64) {
	return hull(b, math.MinInt64, math.MaxInt64, func(d *column.Datum) int64 { return d.I })
}

// hull is Hull for integers or floats. least and most stand in for unbounded ends.
func hull[T int64 | float64](b *Bounds, least, most T, value func(*column.Datum) T) (lo, hi T) {
	lo, hi = most, least
	for i := range b.Intervals {
		x := &b.Intervals[i]
		lo = min(lo, value(&x.Lo))
		if x.Lo.Null {
			lo = least
		}
		hi = max(hi, value(&x.Hi))
		if x.Hi.Null {
			hi = most
		}
	}
	return lo, hi
}

// Select removes the rows whose value in c is out of bounds from rows, in place. It may keep some of them.
func (b *Bounds) Select(c *column.Column, rows []int32) []int32 {
	switch c.Type.Kind.Storage() {
	case column.StoreI64:
		lo, hi := b.Hull()
		return selectBetween(c, c.I64, lo, hi, b.Nulls, rows)
	case column.StoreF64: // A NaN, as the value or as a bound, keeps the row.
		lo, hi := hull(b, math.Inf(-1), math.Inf(1), func(d *column.Datum) float64 { return d.F })
		return selectBetween(c, c.F64, lo, hi, b.Nulls, rows)
	case column.StoreDict:
		return b.selectStrings(c, rows)
	}
	return rows
}

// selectStrings is Select for strings. It compares once for each run of equal strings. Stored rows are sorted by
// device, so runs are long.
func (b *Bounds) selectStrings(c *column.Column, rows []int32) []int32 {
	hasNulls := c.HasNulls()
	last := uint32(math.MaxUint32)
	within := false
	kept := rows[:0]

	for _, r := range rows {
		if hasNulls && c.IsNull(int(r)) {
			if b.Nulls {
				kept = append(kept, r)
			}
			continue
		}

		if code := c.Codes[r]; code != last {
			last = code
			within = b.hasString(c.Dict.Values[code])
		}
		if within {
			kept = append(kept, r)
		}
	}
	return kept
}

func (b *Bounds) hasString(s string) bool {
	for i := range b.Intervals {
		x := &b.Intervals[i]
		if (x.Lo.Null || x.Lo.S <= s) && (x.Hi.Null || s <= x.Hi.S) {
			return true
		}
	}
	return false
}

// selectBetween filters rows in place. It keeps those with a value from lo to hi, and the NULL rows if nulls is set.
func selectBetween[T int64 | float64](c *column.Column, values []T, lo, hi T, nulls bool, rows []int32) []int32 {
	nulls = nulls && c.HasNulls()
	n := 0
	for _, r := range rows {
		if outside := values[r] < lo || values[r] > hi; !outside || (nulls && c.IsNull(int(r))) {
			rows[n] = r
			n++
		}
	}
	return rows[:n]
}

// forInput translates a request for the output of n into a request for its input.
func (o Order) forInput(n plan.Node) Order {
	width := len(plan.Inputs(n)[0].Schema().Fields)
	// source maps an output column of n to the input column that it copies, if there is one.
	source := func(at int) (int, bool) { return at, at < width }
	out := Order{Backwards: o.Backwards, Needed: o.Needed}

	switch n := n.(type) {
	case *plan.Project:
		source = func(at int) (int, bool) { return expr.ColumnOrdinal(n.Exprs[at]) }
		out.Top = o.Top.Mapped(source)
		if o.Ends != nil {
			out.Ends = &Ends{}
			for _, at := range o.Ends.Keys {
				out.Ends.Keys = expr.Columns(out.Ends.Keys, n.Exprs[at])
			}
		}
	case *plan.Filter:
		out.Top = o.Top
		for _, cond := range plan.SplitAnd(n.Cond) {
			if r, ok := rangeOf(cond); ok {
				out.Ranges = append(out.Ranges, r)
			}
		}
		if o.Ends != nil {
			// Rows that are also equal in the filter's columns pass or fail together, so those columns become keys too.
			out.Ends = &Ends{expr.Columns(slices.Clone(o.Ends.Keys), n.Cond)}
		}
	}

	for _, r := range o.Ranges {
		if at, ok := source(r.Column); ok {
			out.Ranges = append(out.Ranges, Range{at, r.Bounds})
		}
	}
	return out
}

// FixedColumns returns, for a query that reads nothing but table, the value that its WHERE clause demands in each column
// of the table, or NULL for a column that may have several. It returns nil for any other query.
func FixedColumns(root plan.Node, table string) []column.Datum {
	inputs := plan.Inputs(root)
	if len(inputs) != 1 {
		return nil
	}
	filter, isFilter := root.(*plan.Filter)
	scan, isScan := inputs[0].(*plan.Scan)
	if !isFilter || !isScan || !strings.EqualFold(scan.Table, table) {
		return FixedColumns(inputs[0], table)
	}

	values := slices.Repeat([]column.Datum{column.NullDatum}, len(scan.Out.Fields))
	for _, cond := range plan.SplitAnd(filter.Cond) {
		if op, _ := expr.OperatorOf(cond); op != "=" {
			continue
		}
		if r, ok := rangeOf(cond); ok && len(r.Intervals) == 1 {
			values[r.Column] = r.Intervals[0].Lo
		}
	}
	return values
}

// maxIntervals limits the length of a list of values that is pushed down, because each value is compared with each
// page.
const maxIntervals = 256

// rangeOf converts a condition to a Range, if it compares one column with constants. The comparisons may be joined by
// OR, or written with IN.
func rangeOf(cond expr.Expr) (Range, bool) {
	if value, list := expr.InList(cond); list != nil {
		return comparisonRange(value, "=", list...)
	}
	switch op, args := expr.OperatorOf(cond); op {
	case "or":
		a, aOK := rangeOf(args[0])
		b, bOK := rangeOf(args[1])
		if aOK && bOK && a.Column == b.Column {
			a.Intervals = append(a.Intervals, b.Intervals...)
			return a, len(a.Intervals) <= maxIntervals
		}
	case "=", "<", "<=", ">", ">=":
		if plan.IsConstant(args[0]) {
			return comparisonRange(args[1], plan.Flipped[op], args[0])
		}
		return comparisonRange(args[0], op, args[1])
	}
	return Range{}, false
}

// comparisonRange returns the Range in which "value op constant" can hold for any of the constants. It fails unless
// value is a column and the constants have its type. Intervals include their ends, so < and > are widened to <= and >=.
func comparisonRange(value expr.Expr, op string, constants ...expr.Expr) (Range, bool) {
	at, plain := expr.ColumnOrdinal(value)
	if !plain || len(constants) > maxIntervals {
		return Range{}, false
	}

	r := Range{at, &Bounds{Type: value.Type()}}
	for _, c := range constants {
		if !plan.IsConstant(c) || !c.Type().Equal(r.Type) {
			return r, false
		}
		d, err := expr.EvalDatum(c)
		if err != nil {
			return r, false
		}

		x := Interval{d, d}
		switch op {
		case "<", "<=":
			x.Lo = column.NullDatum
		case ">", ">=":
			x.Hi = column.NullDatum
		}
		if !d.Null {
			r.Intervals = append(r.Intervals, x)
		}
	}
	return r, true
}

// endsFor returns the Ends that suffice to answer an aggregation, or nil if it needs all rows. Ends suffice if every
// call is count(DISTINCT …), max of the event time, or max_by the event time.
func endsFor(n *plan.Aggregate) *Ends {
	e := &Ends{}
	for _, k := range n.Keys {
		e.Keys = expr.Columns(e.Keys, k)
	}

	for _, c := range n.Calls {
		name := c.Func.Name()
		switch {
		case c.Filter != nil:
			return nil
		case name == "count" && c.Distinct:
			for _, a := range c.Args {
				e.Keys = expr.Columns(e.Keys, a)
			}
		case name == "max", name == "max_by" && len(c.Args) == 2 && !c.Distinct:
			if at, plain := expr.ColumnOrdinal(c.Args[len(c.Args)-1]); !plain || !isTime(n.Input, at) {
				return nil
			}
		default:
			return nil
		}
	}
	return e
}
