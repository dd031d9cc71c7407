package plan

import (
	"iter"
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan/property"
	"signalbox/engine/plan/window"
	"signalbox/internal/civil"
	"signalbox/internal/lists"
)

// This file has the time logic that the rules of Derive share. A bound is a lower limit for the values of a time column
// in all rows that are still to come. A mark is the watermark of one operator, which is computed from a bound. A gap
// records that an operator waits for a time without a reliable bound, so that the user can be warned. See "Bounds" in
// engine/plan/property/DESIGN.md.

// columnOf derives the properties of an expression from those of the columns that it reads.
func columnOf(e expr.Expr, in []property.Column) property.Column {
	if i, plain := expr.ColumnOrdinal(e); plain && i >= 0 {
		return in[i]
	}

	read := slices.DeleteFunc(expr.Columns(nil, e), func(i int) bool { return i < 0 })
	if !slices.ContainsFunc(read, func(i int) bool { return in[i].Bound != nil || in[i].Optional }) {
		return property.Column{}
	}

	if edge, ok := windowEdge(e); ok {
		w := columnOf(e.Children()[0], in)
		if edge == 0 {
			return property.Column{Bound: w.Start, Optional: w.Optional}
		}
		return property.Column{Bound: w.Bound, Optional: w.Optional}
	}

	if alternatives := expr.Alternatives(e); alternatives != nil {
		values := slices.DeleteFunc(slices.Clone(alternatives), isNull)
		c := eitherOf(lists.Map(values, func(x expr.Expr) property.Column { return columnOf(x, in) }))
		if isLaterTimeOfMatch(e, c) {
			return property.Column{}
		}

		c.Optional = false // a query uses coalesce or CASE to replace a NULL
		return c
	}

	operand := onlyOperand(e)
	if operand == nil {
		return property.Column{}
	}
	c := columnOf(operand, in)
	return property.Column{Bound: computedBound(e, operand, c.Bound), Optional: c.Optional}
}

// isLaterTimeOfMatch reports whether e is greatest(…) of times that an inner join holds back. either describes the
// arguments. The result is as recent as the reading that completed the match, so the bound of the arguments would
// needlessly delay readers by the whole range of the join.
func isLaterTimeOfMatch(e expr.Expr, either property.Column) bool {
	isHeld := either.Bound != nil && either.Bound.Lag() > 0
	return isHeld && !either.Optional && expr.CallArgs(e, "greatest") != nil
}

// windowEdge reports whether e is the start (0) or the end (1) of a window.
func windowEdge(e expr.Expr) (edge int, ok bool) {
	edge, ok = expr.FieldOrdinal(e)
	return edge, ok && IsWindow(e.Children()[0].Type())
}

func isNull(e expr.Expr) bool {
	d, constant := expr.Constant(expr.Fold(e))
	return constant && d.Null
}

// operands yields the values that an expression is a function of: columns, window edges, and choices such as coalesce
// and CASE. It does not look inside these.
func operands(e expr.Expr) iter.Seq[expr.Expr] {
	return func(yield func(expr.Expr) bool) { yieldOperands(e, yield) }
}

func yieldOperands(e expr.Expr, yield func(expr.Expr) bool) (more bool) {
	_, plain := expr.ColumnOrdinal(e)
	_, edge := windowEdge(e)
	if choice := expr.Alternatives(e) != nil && !IsConstant(e); plain || edge || choice {
		return yield(e)
	}
	return !slices.ContainsFunc(e.Children(), func(child expr.Expr) bool { return !yieldOperands(child, yield) })
}

// onlyOperand returns the operand of an expression that has exactly one, however often it occurs. Otherwise it returns
// nil.
func onlyOperand(e expr.Expr) (only expr.Expr) {
	for operand := range operands(e) {
		if only != nil && operand.String() != only.String() {
			return nil
		}
		only = operand
	}
	return only
}

// overOperand returns e with its only operand replaced by column 0.
func overOperand(e, operand expr.Expr) expr.Expr {
	text := operand.String()
	return expr.Rewrite(e, func(x expr.Expr) expr.Expr {
		if x.Type().Equal(operand.Type()) && x.String() == text {
			return expr.NewColumn(0, "time", x.Type())
		}
		return x
	})
}

// computedBound returns the bound of an expression with one operand, given the bound of the operand.
func computedBound(e, operand expr.Expr, bound *property.Bound) *property.Bound {
	if bound == nil {
		return nil
	}

	e = overOperand(e, operand)
	if _, offset, ok := OffsetOf(e); ok && operand.Type().Kind == column.Timestamp {
		return bound.Add(property.Computed, offset)
	}
	if at, ok := expr.Earliest(e); ok {
		return bound.Map(property.Computed, at)
	}
	return bound.Add(property.Opaque, 0)
}

// eitherOf describes a column that takes its value from any one of the given columns.
func eitherOf(columns []property.Column) property.Column {
	return property.Column{
		Bound:    property.LeastOf(lists.Map(columns, func(c property.Column) *property.Bound { return c.Bound })...),
		Start:    property.LeastOf(lists.Map(columns, func(c property.Column) *property.Bound { return c.Start })...),
		Optional: slices.ContainsFunc(columns, func(c property.Column) bool { return c.Optional }),
	}
}

// underlyingTime returns the bound of the event time that an expression is computed from, also in several steps.
func underlyingTime(e expr.Expr, in []property.Column) *property.Bound {
	return property.LeastOf(lists.Map(expr.Columns(nil, e), func(i int) *property.Bound { return in[i].Bound.Underlying() })...)
}

func rewriteBounds(columns []property.Column, rewrite func(*property.Bound) *property.Bound) {
	for i := range columns {
		columns[i].Bound = rewrite(columns[i].Bound)
		columns[i].Start = rewrite(columns[i].Start)
	}
}

// holdBack updates the columns of rows that an operator holds back until time has advanced. In the bounds that depend
// only on time, it replaces time by held. All other columns lose their bounds.
func holdBack(columns []property.Column, time, held *property.Bound) {
	rewriteBounds(columns, func(b *property.Bound) *property.Bound {
		if !b.Follows(time) {
			return nil
		}
		return b.Replace(time, held)
	})
}

// waits reports whether an operator over the given input is driven by the watermark. Otherwise the operator processes
// rows as they arrive, or is recomputed as a whole.
func waits(input Node, rows property.Rows) bool { return rows.Watermark != nil && !Changing(input) }

// awaitedTime describes the time that an operator waits for.
type awaitedTime struct {
	// operator and column are the names that a warning uses. operator is in SQL terms, such as "GROUP BY".
	operator string
	column   string
	// time is the bound of that column, or nil if it has none.
	time *property.Bound

	// instants is set if the operator treats the rows exactly at its mark as complete, as DEDUP does. Otherwise it
	// expects more such rows: a window that ends at the mark does not contain them.
	instants bool
	// revises is set if the operator counts a late row by revising its result.
	revises bool
	// ordersByKey is set if a row is late only when it arrives after a newer row with the same key.
	ordersByKey bool
}

// mark gives an operator its watermark, and returns it.
func (d *derivation) mark(n Node, rows property.Rows, needed awaitedTime) *property.Bound {
	offset := int64(0)
	if needed.instants {
		offset = -1
	}

	mark := d.await(rows, needed).Add(property.Mark, offset)
	d.setMark(n, mark)
	return mark
}

func (d *derivation) setMark(n Node, mark *property.Bound) {
	if mark != nil {
		d.result.Marks[Identity(n)] = mark
		d.result.Lag = max(d.result.Lag, mark.Lag())
	}
}

// await returns the bound of a time as a function of the query's watermark. If the time has no usable bound, await
// records a gap, and the operator follows the watermark that arrives with the rows.
func (d *derivation) await(rows property.Rows, needed awaitedTime) *property.Bound {
	gap := property.Gap{Operator: needed.operator, Column: needed.column}
	time := needed.time
	if !time.Usable() || time.Has(property.OpenSessions) {
		d.addGap(gap)
		return rows.Watermark.Add(property.Held, 1)
	}

	// A table that revises its results as rows arrive is only affected by rows that exceed its allowed_lateness.
	tolerant := needed.revises && d.query.Mode != Append
	if observed := time.Find((*property.Bound).Observed); observed != nil && d.observed[observed] != "" && !tolerant {
		gap.Table = d.observed[observed]
		d.addGap(gap)
	} else if time.Loose() && !needed.revises && !needed.ordersByKey && !d.reruns() {
		gap.Loose = true
		d.addGap(gap)
	}

	// A time without a WATERMARK clause gets an implied one. An operator that revises its results need not wait for it.
	return time.Rewrite(func(b *property.Bound) (*property.Bound, bool) {
		if b.Has(property.Declared) {
			return b, b.Kind == property.Declared || b.Kind == property.Mark
		}
		implied := b.Declare(d.delay)
		if !needed.revises && !d.options.WatermarkMax {
			d.result.Implied = append(d.result.Implied, implied)
		}
		return implied, true
	})
}

func (d *derivation) addGap(gap property.Gap) {
	if d.query.Mode != Complete && !slices.Contains(d.result.Gaps, gap) {
		d.result.Gaps = append(d.result.Gaps, gap)
	}
}

// reruns reports whether the query runs again when a row of its input is late.
func (d *derivation) reruns() bool {
	return Any(d.query.Root, func(n Node) bool {
		s, ok := n.(*Scan)
		return ok && s.Anew
	})
}

// firstWindow returns the start of the first time window that ends after t.
func (n *TimeAssign) firstWindow(t int64) int64 {
	return window.Spec{Size: n.Size, Slide: n.Slide, Start: n.Start}.Last(t-n.Size) + n.Slide
}

// periodStart returns a function that maps a time to the start of its period. period must return the same value for all
// times of a period, and a larger one for a later period.
func periodStart(period func(t int64) int64) func(t int64) int64 {
	// The last result is cached, because the search evaluates an expression about forty times and its result only
	// changes with the period.
	var known bool
	var knownPeriod, knownStart int64

	return func(t int64) int64 {
		current := period(t)
		if known && current == knownPeriod {
			return knownStart
		}

		// Step back until the period differs, then bisect.
		back := int64(civil.Day)
		for back < math.MaxInt64/16 && period(t-back) >= current {
			back *= 2
		}
		before := t - back
		start := t
		for start-before > 1 {
			middle := before + (start-before)/2
			if period(middle) >= current {
				start = middle
			} else {
				before = middle
			}
		}

		known = true
		knownPeriod = current
		knownStart = start
		return start
	}
}
