package plan

import (
	"math/bits"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// Origin traces an expression over the output of n down to the Scan, Aggregate or Union that its columns come from. It
// returns that node and, in made, the expression rewritten over the node's columns. held reports whether an operator in
// between holds rows back until the watermark passes them.
//
// from is nil if the expression cannot be traced, because an operator in between creates its own rows or one of the
// columns.
func Origin(n Node, e expr.Expr) (from Node, made expr.Expr, held bool) {
	from, made, held = OriginOrJoin(n, e)
	if _, join := from.(*Join); join {
		return nil, nil, false
	}
	return from, made, held
}

// OriginOrJoin is like Origin, but also stops at a join of two streams and returns that join.
func OriginOrJoin(n Node, e expr.Expr) (from Node, made expr.Expr, held bool) {
	for {
		var in Node
		switch x := n.(type) {
		case *Scan, *Aggregate, *Union:
			return n, e, held
		case *TimeAssign:
			in = x.Input
		case *Analytic:
			in, held = x.Input, held || x.When() == OverWatermark
		case *Watermark:
			in = x.Input
			if x.Expr != nil {
				e = expr.Rewrite(e, func(c expr.Expr) expr.Expr {
					if i, ok := expr.ColumnOrdinal(c); ok && i == x.Time {
						return x.Expr
					}
					return c
				})
			}
		case *Project:
			e = substituteOne(e, x.Exprs)
			in = x.Input
			if e == nil {
				return nil, nil, false
			}
		case *Join:
			in = x.Left
			if !IsStreaming(x.Left) {
				in, e = x.Right, expr.Moved(e, -len(x.Left.Schema().Fields))
			} else if IsStreaming(x.Right) {
				return n, e, held
			}
		default:
			in = passThroughInput(n)
			if in == nil {
				return nil, nil, false
			}
		}

		// Give up if e reads a column that does not come from this input. The added 0 keeps Min and Max from panicking
		// if e reads no column.
		if cols := append(expr.Columns(nil, e), 0); slices.Min(cols) < 0 || slices.Max(cols) >= len(in.Schema().Fields) {
			return nil, nil, false
		}
		n = in
	}
}

// SourceTime traces the event time of a WATERMARK down to the single stream that it comes from. time is an expression
// over the columns of that stream. Both results are nil if Origin does not lead to a Scan.
func (n *Watermark) SourceTime() (from *Scan, time expr.Expr) {
	time = n.Expr
	if time == nil {
		f := n.Out.Fields[n.Time]
		time = expr.NewColumn(n.Time, f.Name, f.Type)
	}

	below, time, _ := Origin(n.Input, time)
	from, _ = below.(*Scan)
	if from == nil {
		return nil, nil
	}
	return from, time
}

// Passed returns a function that converts the watermark of the source stream into the earliest event time of n that can
// still arrive. at is nil if the event time of n is that of the stream itself. ok is false if the watermark of the
// stream implies nothing about the event time of n.
func (n *Watermark) Passed() (at func(t int64) int64, ok bool) {
	from, time := n.SourceTime()
	if from == nil {
		return nil, false
	}
	if cols := expr.Columns(nil, time); len(cols) != 1 || cols[0] != from.Out.Time {
		return nil, false
	}

	if _, plain := expr.ColumnOrdinal(time); plain {
		return nil, true
	}
	return expr.Earliest(time)
}

// passThroughInput returns the input of a Filter, Dedup or Explode, whose output starts with the unchanged columns of the
// input. It returns nil for any other node.
func passThroughInput(n Node) Node {
	switch x := n.(type) {
	case *Filter:
		return x.Input
	case *Dedup:
		return x.Input
	case *Explode:
		return x.Input
	}
	return nil
}

// OverTime rewrites an expression over the output of n as a function of the event time of a WATERMARK below n. It also
// looks through sub-queries that computed the value or grouped by it. It returns nil if the expression depends on
// anything but the event time.
func OverTime(n Node, e expr.Expr) expr.Expr {
	for {
		if e == nil {
			return nil
		}
		cols := expr.Columns(nil, e)
		if len(cols) == 0 || slices.Max(cols) >= len(n.Schema().Fields) {
			return nil
		}

		switch x := n.(type) {
		case *Watermark:
			if len(cols) > 1 || cols[0] != x.Time {
				return nil
			}
			return e
		case *Union:
			made := OverTime(x.Branches[0], e)
			for _, b := range x.Branches[1:] {
				if other := OverTime(b, e); made == nil || other == nil || !x.computesAlike(made, other) {
					return nil
				}
			}
			return made
		case *Aggregate:
			if slices.Max(cols) >= len(x.Keys) || x.EventKey < 0 {
				return nil
			}
			e = substituteOne(e, x.Keys)
			n = x.Input
		case *Project:
			e = substituteOne(e, x.Exprs)
			n = x.Input
		case *TimeAssign:
			e = x.expandWindowEdges(e)
			n = x.Input
		case *Analytic:
			n = x.Input
		case *Explode:
			e = x.withInputTime(e)
			n = x.Input
		case *Join:
			n = x.Left
			if slices.Min(cols) >= len(n.Schema().Fields) {
				n, e = x.Right, expr.Moved(e, -len(n.Schema().Fields))
			}
		default:
			n = passThroughInput(n)
			if n == nil {
				return nil
			}
		}
	}
}

// computesAlike reports whether two branches compute the same function of their event times.
func (n *Union) computesAlike(a, b expr.Expr) bool {
	anonymous := func(x expr.Expr) expr.Expr {
		if _, plain := expr.ColumnOrdinal(x); plain && n.ClosesPeriods {
			return expr.NewColumn(0, "time", x.Type())
		}
		return x
	}
	return expr.Rewrite(a, anonymous).String() == expr.Rewrite(b, anonymous).String()
}

// withInputTime replaces the start of a part in e by the time of its reading, if the parts close periods.
func (n *Explode) withInputTime(e expr.Expr) expr.Expr {
	in := n.Input.Schema().Fields
	return expr.Rewrite(e, func(x expr.Expr) expr.Expr {
		if i, plain := expr.ColumnOrdinal(x); plain && n.ClosesPeriods && i == len(in) {
			return expr.NewColumn(n.Time, in[n.Time].Name, in[n.Time].Type)
		}
		return x
	})
}

// expandWindowEdges replaces window.start and window.end in e by expressions over the time of the row. For sliding
// windows it uses the first window that contains the time.
func (n *TimeAssign) expandWindowEdges(e expr.Expr) expr.Expr {
	if n.Kind != TimeWindow || !IsTimestamp(n.Time.Type()) {
		return e
	}

	window := expr.NewColumn(len(n.Input.Schema().Fields), "window", n.Out.Fields[len(n.Out.Fields)-1].Type)
	micros := func(v int64) expr.Expr { return expr.NewLiteral(column.Of(column.IntervalDT), column.I64(v)) }
	start := expr.MustCall("time_bucket", micros(n.Slide), expr.MustCall("-", n.Time, micros(n.Size-n.Slide)),
		expr.NewLiteral(column.Of(column.Timestamp), column.I64(n.Start)))

	return expr.Rewrite(e, func(x expr.Expr) expr.Expr {
		kids := x.Children()
		if len(kids) != 1 {
			return x
		}
		if i, plain := expr.ColumnOrdinal(kids[0]); !plain || i != len(n.Input.Schema().Fields) {
			return x
		}

		switch x.String() {
		case expr.NewField(window, 0).String():
			return start
		case expr.NewField(window, 1).String():
			return expr.MustCall("+", start, micros(n.Size))
		}
		return x
	})
}

// Ending finds the time that closes a group of rows with equal keys. That is an expression which the keys determine and
// which rises with the watermarked event time, such as the day of a reading. at converts a watermark into the earliest
// value of the expression that can still arrive.
//
// Both results are nil if the groups never close, as with GROUP BY hour(time).
func Ending(n Node, keys []expr.Expr) (time expr.Expr, at func(t int64) int64) {
	for _, time := range endingCandidates(keys, func(e expr.Expr) expr.Expr { return OverTime(n, e) }) {
		if made := OverTime(n, time); made != nil {
			if at, ok := expr.Earliest(made); ok {
				return time, at
			}
		}
	}
	return nil, nil
}

// PeriodKeys returns the keys without the calendar fields that follow a missing one. For example, with year, month and
// hour, each hour recurs on the next day, so only the month can close a group.
func PeriodKeys(n Node, keys []expr.Expr) []expr.Expr {
	const dateFields = 0b111 // year, month and day
	field := func(key expr.Expr) int { return expr.TimePart(OverTime(n, key)) }

	var present uint // a bit for each of expr.timeParts
	for _, key := range keys {
		if i := field(key); i >= 0 {
			present |= 1 << i
		} else if key.Type().Kind == column.Date && OverTime(n, key) != nil {
			present |= dateFields
		}
	}

	missing := bits.TrailingZeros(^present) // the coarsest calendar field that no key has
	return slices.DeleteFunc(slices.Clone(keys), func(key expr.Expr) bool { return field(key) > missing })
}

// endingCandidates lists the timestamps that can be computed from the keys and may close a group, the best candidate first.
// overTime rewrites a key as OverTime does.
func endingCandidates(keys []expr.Expr, overTime func(expr.Expr) expr.Expr) (times []expr.Expr) {
	number := func(v int64) expr.Expr { return expr.NewLiteral(column.Of(column.Int), column.I64(v)) }

	// parts holds the arguments of make_timestamp, from the year to the second, with defaults for all but the year.
	// split is set if one of the keys is such a calendar field.
	split := false
	parts := []expr.Expr{nil, number(1), number(1), number(0), number(0), number(0)}
	var dates, numbers []expr.Expr

	for _, k := range keys {
		if _, plain := expr.ColumnOrdinal(k); len(expr.Columns(nil, k)) == 0 || (plain && IsWindow(k.Type())) {
			continue
		}
		made := overTime(k)
		if made == nil {
			continue
		}

		if part := expr.TimePart(made); part >= 0 {
			parts[part] = k
			split = true
			continue
		}

		switch kind := k.Type().Kind; {
		case kind == column.Timestamp:
			times = append(times, k)
		case kind == column.String && len(made.Children()) == 2:
			// The key is a formatted time, as from date_format(time, format), so parse it with the same format.
			times = append(times, expr.MustCall("to_timestamp", k, made.Children()[1]))
		case kind == column.Date:
			parts[0], parts[1], parts[2] = expr.MustCall("year", k), expr.MustCall("month", k), expr.MustCall("day", k)
			dates = append(dates, k)
		case kind.IsNumeric():
			numbers = append(numbers, expr.MustCall("timestamp_micros", expr.MustCall("bigint", k)))
		}
	}

	if parts[0] != nil && split {
		times = append(times, expr.MustCall("make_timestamp", parts...))
	}
	for _, d := range dates {
		times = append(times, expr.MustCall("timestamp", d))
	}
	return append(times, numbers...)
}

// Period returns the interval, in µs, at which a plan starts new groups: the slide of its time windows, or the length
// of its calendar periods, up to a month. It returns 0 if the plan has neither. It assumes that the plan has a single
// aggregation.
func Period(root Node) int64 {
	const probeTime, second, month = 1_800_000_000_000_000, 1_000_000, 28 * 24 * 3600 * 1_000_000
	for n := range All(root) {
		if w, ok := n.(*TimeAssign); ok && w.Kind == TimeWindow {
			return w.Slide
		}
		if a, ok := n.(*Aggregate); ok && a.Computed {
			// Starting from an arbitrary time, double the step until the key changes.
			at := a.Ends()
			first := at(probeTime)
			for step := int64(second); step < month; step *= 2 {
				if next := at(probeTime + step); next != first {
					return next - first
				}
			}
			return month
		}
	}
	return 0
}

// Ends returns a function that converts a watermark into the earliest value of the event key that can still arrive. It
// applies to aggregates whose event key is Computed.
func (n *Aggregate) Ends() func(t int64) int64 {
	_, at := Ending(n.Input, n.Keys[n.EventKey:n.EventKey+1])
	return at
}

// IsWindowKey reports whether the grouping key with the given ordinal is a window. The window may also come from a
// sub-query or from another table.
func (n *Aggregate) IsWindowKey(ord int) bool {
	i, plain := expr.ColumnOrdinal(n.Keys[ord])
	return ord == n.Window || (n.Window < 0 && plain && IsWindow(n.Input.Schema().Fields[i].Type))
}

// IsWindow reports whether t is the type of a window: a struct of the timestamps start and end. Like Spark, the engine
// treats every column of this type as a window.
func IsWindow(t column.Type) bool {
	return t.Kind == column.Struct && len(t.Fields) == 2 &&
		strings.EqualFold(t.Fields[0].Name, "start") && strings.EqualFold(t.Fields[1].Name, "end") &&
		IsTimestamp(t.Fields[0].Type) && IsTimestamp(t.Fields[1].Type)
}

// IsTime reports whether t is a timestamp or a date.
func IsTime(t column.Type) bool { return IsTimestamp(t) || t.Kind == column.Date }

// IsTimestamp reports whether t is TIMESTAMP or TIMESTAMP_NTZ.
func IsTimestamp(t column.Type) bool {
	return t.Kind == column.Timestamp || t.Kind == column.TimestampNTZ
}
