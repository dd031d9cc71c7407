package plan

import (
	"cmp"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan/property"
	"signalbox/internal/lists"
)

// This file derives the property.Meaning of an expression from the meanings of the columns that it reads. The terms
// value, subject, label, base and role are the fields of property.Meaning and property.Time. Roles are ordered from
// best to worst, so max gives the worse of two.

// maxLabelNodes limits the size of a time's label, which each sub-query could otherwise double. The label is the
// expression that computes a column from the time of its row.
const maxLabelNodes = 200

func (d *derivation) meaningsOf(list []expr.Expr, in []property.Meaning) []property.Meaning {
	return lists.Map(list, func(e expr.Expr) property.Meaning { return d.meaningOf(e, in) })
}

// meaningOf describes an expression, given the meanings of the input columns.
func (d *derivation) meaningOf(e expr.Expr, in []property.Meaning) property.Meaning {
	if i, plain := expr.ColumnOrdinal(e); plain && i >= 0 {
		return in[i]
	}
	if edge, ok := windowEdge(e); ok {
		return d.edgeOf(d.meaningOf(e.Children()[0], in), edge)
	}
	if expr.AsksTime(e) || HoldsOuter(e) {
		return property.Meaning{Value: d.newValue()}
	}
	if _, constant := expr.Constant(expr.Fold(e)); constant {
		return property.Meaning{Value: d.newValue(), Constant: expr.Fold(e).String()}
	}

	if choices := expr.Alternatives(e); choices != nil {
		c := d.oneOf(slices.DeleteFunc(d.meaningsOf(choices, in), isConstant))
		c.Time.Role = max(c.Time.Role, property.Inside)
		return c
	}

	// Each operand is described once, or nested expressions would take exponential time.
	known := map[expr.Expr]property.Meaning{}
	for operand := range operands(e) {
		known[operand] = d.meaningOf(operand, in)
	}

	c := property.Meaning{Value: d.newValue(), Time: timeOf(e, known), Subject: isSubject(e, known)}
	// A time plus a constant interval has the same information as the time itself.
	if operand := onlyOperand(e); operand != nil && IsTimestamp(operand.Type()) {
		if _, _, shifted := OffsetOf(overOperand(e, operand)); shifted {
			c.Value = known[operand].Value
		}
	}
	return c
}

// isSubject reports whether an expression is an operand that names a subject, or a cast of one.
func isSubject(e expr.Expr, known map[expr.Expr]property.Meaning) bool {
	if operand, ok := known[e]; ok {
		return operand.Subject
	}
	passed := expr.PassedOn(e)
	return len(passed) == 1 && isSubject(passed[0], known)
}

// edgeOf describes the start (0) or the end (1) of a window.
func (d *derivation) edgeOf(window property.Meaning, edge int) property.Meaning {
	c := property.Meaning{Value: window.Edges[edge], Time: window.Time}
	if c.Value == 0 {
		c.Value = d.newValue()
	}

	switch {
	case c.Time.Label == nil:
	case c.Time.Span == 0 && edge == 0: // a session has no fixed length
		c.Time.Edge = property.Start
	case c.Time.Span == 0:
		c.Time = d.someTimeOf(c.Time, property.Inside)
		c.Time.Edge = property.End
	case edge == 1:
		c.Time.Label = expr.MustCall("+", c.Time.Label, expr.NewLiteral(column.Of(column.IntervalDT), column.I64(c.Time.Span)))
	}
	return c
}

// timeOf describes an expression whose operands all follow the same time. For any other expression it returns the zero
// Time.
func timeOf(e expr.Expr, known map[expr.Expr]property.Meaning) property.Time {
	var time property.Time
	labels := map[expr.Expr]expr.Expr{}
	for operand := range operands(e) {
		t := known[operand].Time
		if t.Label == nil || !t.Label.Type().Equal(operand.Type()) || (time.Label != nil && t.Base != time.Base) {
			return property.Time{}
		}
		time = t
		labels[operand] = t.Label
	}
	if time.Label == nil {
		return time
	}

	time.Label = expr.Rewrite(e, func(x expr.Expr) expr.Expr { return cmp.Or(labels[x], x) })
	if expr.Nodes(time.Label, maxLabelNodes) > maxLabelNodes {
		return property.Time{}
	}
	return time
}

// someTimeOf describes a value that is taken from the time column t of an unknown one of several rows.
func (d *derivation) someTimeOf(t property.Time, role property.TimeRole) property.Time {
	if t.Label == nil {
		return t
	}

	some := property.NewTime(d.newValue(), t.Label.Type())
	some.Role = role
	if !isShift(t) { // a date or a local time stays one
		some.Label = t.Label
	}
	return some
}

// isShift reports whether a column is its base time plus a constant offset, which may be 0.
func isShift(t property.Time) bool {
	if t.Label == nil {
		return false
	}
	_, _, ok := OffsetOf(t.Label)
	return ok
}

// oneOf describes a column that takes its value from any one of the choices.
func (d *derivation) oneOf(choices []property.Meaning) property.Meaning {
	c := property.Meaning{Value: d.newValue()}
	if len(choices) == 0 {
		return c
	}

	first := choices[0].Time
	alike := true
	shifts := true
	role := property.Own
	edge := first.Edge
	declared := true
	for _, choice := range choices {
		c.Subject = c.Subject || choice.Subject
		alike = alike && choice.Time.SameLabel(first) && choice.Time.Span == first.Span
		shifts = shifts && isShift(choice.Time)
		role = max(role, choice.Time.Role)
		declared = declared && choice.Time.Declared
		if choice.Time.Edge != edge {
			edge = property.NoEdge
		}
	}

	switch {
	case first.Label == nil:
	case alike:
		c.Time = property.Time{Label: first.Label, Base: d.newValue(), Span: first.Span, Role: role, Edge: edge, Declared: declared}
	case shifts:
		c.Time = d.someTimeOf(first, max(role, property.Inside))
	}
	return c
}
