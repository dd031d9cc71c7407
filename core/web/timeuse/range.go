package timeuse

import (
	"cmp"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// EndOfTime stands for an open end.
var EndOfTime = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// Range is a time range over the tables of a catalog.
type Range struct {
	From, To time.Time // To is exclusive; a zero time leaves that side open
	Now      time.Time
	// Table returns the shape and the columns of a stream or table, or zero values for an unknown name.
	Table func(name string) (ddl.Shape, *column.Schema)
}

// End returns To, or EndOfTime if the range has an open end.
func (r Range) End() time.Time { return cmp.Or(r.To, EndOfTime) }

// ColumnOf returns the shape of a table, which names the columns by which the range filters it. The table's name must
// be in lower case.
func (r Range) ColumnOf(table string) ddl.Shape {
	switch table {
	case "alerts$history", "alerts_history":
		return ddl.Shape{Time: "at"}
	case "alerts$episodes", "alerts_episodes":
		return ddl.Shape{Time: "started", End: "ended"}
	}

	name, isHistory := strings.CutSuffix(table, "$history")
	shape, _ := r.Table(name)
	// The history of a table stores windows as JSON strings, which the range cannot filter.
	if isHistory && (r.IsWindow(name, shape.Time) || r.IsWindow(name, shape.End)) {
		return ddl.Shape{}
	}
	return shape
}

// IsWindow reports whether a column of a table holds a whole window, with its start and end.
func (r Range) IsWindow(table, name string) bool {
	_, schema := r.Table(table)
	return schema != nil && name != "" && plan.IsWindow(schema.Fields[ddl.Ordinal(schema, name)].Type)
}

// LabelAt evaluates label, which is the Label or EndLabel of a ddl.Shape, at a time. If label is nil or cannot be
// evaluated, it returns the time itself.
func LabelAt(label expr.Expr, at time.Time) time.Time {
	if label == nil {
		return at
	}

	value, ok := constantTime(expr.Rewrite(label, func(e expr.Expr) expr.Expr {
		if _, isColumn := expr.ColumnOrdinal(e); isColumn {
			return expr.NewLiteral(e.Type(), column.I64(at.UnixMicro()))
		}
		return e
	}))
	if !ok {
		return at
	}
	return value
}

// widened extends the range to whole buckets.
func (r Range) widened(buckets []Bucket) Range {
	whole := r
	for _, b := range buckets {
		if start, _, ok := b.Bounds(r.From); ok && start.Before(whole.From) {
			whole.From = start
		}
		if r.To.IsZero() {
			continue
		}
		if _, end, ok := b.Bounds(r.To.Add(-time.Microsecond)); ok && end.After(whole.To) {
			whole.To = end
		}
	}
	return whole
}

// splitsBucket reports whether the range starts or ends inside a bucket, as whole months do with weeks.
func (r Range) splitsBucket(b Bucket) bool {
	inside := func(at time.Time) bool { return at.Unix() > 0 && b.label(at.UnixMicro()-1) == b.label(at.UnixMicro()) }
	return inside(r.From) || inside(r.To)
}
