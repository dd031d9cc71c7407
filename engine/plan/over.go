package plan

import (
	"fmt"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// OverOrder says when the functions with OVER can be computed on a stream, which is once no row can arrive that would
// change their result.
type OverOrder uint8

// The values of OverOrder.
const (
	// OverNever means that the result is never final.
	OverNever OverOrder = iota
	// OverWindow means that PARTITION BY includes the time window of the aggregation below. All rows of a partition
	// arrive together when that window closes.
	OverWindow
	// OverEntry is ORDER BY the event time without a WATERMARK, or ORDER BY the window of the aggregation below. The
	// rows of each log entry are processed in that order.
	OverEntry
	// OverWatermark is ORDER BY the event time with a WATERMARK. Rows are processed in that order once the watermark
	// has passed them.
	OverWatermark
	// OverPeriod means that PARTITION BY includes a time window or a calendar period of the event time. All rows of a
	// period are processed once it has ended.
	OverPeriod
)

// When determines when the functions of n can be computed on a stream.
func (n *Analytic) When() OverOrder {
	isWindowKey := func(e expr.Expr) bool {
		madeOf, is := n.windowKey(e)
		return madeOf && is
	}
	if slices.ContainsFunc(n.Partition, isWindowKey) {
		return OverWindow
	}

	byEventTime := false
	if len(n.Order) > 0 && !n.Order[0].Desc {
		if madeOf, _ := n.windowKey(n.Order[0].Expr); madeOf { // the windows of an aggregation are emitted in their order
			return OverEntry
		}
		i, plain := expr.ColumnOrdinal(n.Order[0].Expr)
		isEventTime := plain && i == n.Input.Schema().Time && n.Order[0].Expr.Type().Kind == column.Timestamp
		byEventTime = isEventTime && len(Aggregates(n.Input)) == 0
	}

	// Functions that can be computed row by row do not have to wait for the end of the period.
	if key, _ := n.Period(); key != nil && !(byEventTime && n.isRowByRow()) {
		return OverPeriod
	}

	switch {
	case !byEventTime:
		return OverNever
	case Has[*Watermark](n.Input):
		return OverWatermark
	}
	return OverEntry
}

// Period finds the expression that closes a partition as event time advances. It is either the end of a time window in
// PARTITION BY, or a key that rises with event time, such as the local day. The returned function gives the last value
// of key whose period has ended at watermark t.
//
// Both results are nil if there is no such expression, or if there is an aggregation below n.
func (n *Analytic) Period() (key expr.Expr, over func(t int64) int64) {
	time := n.Input.Schema().Time
	if time < 0 || !Has[*Watermark](n.Input) || len(Aggregates(n.Input)) > 0 {
		return nil, nil
	}

	// Look for a window over the event time. The key is its field 1, the end.
	for _, e := range n.Partition {
		cols := expr.Columns(nil, e)
		if len(cols) != 1 {
			continue
		}
		f := n.Input.Schema().Fields[cols[0]]
		if IsWindow(f.Type) && IsStreaming(n.Input) {
			from, made, _ := windowOf(n.Input, cols[0])
			if i, plain := expr.ColumnOrdinal(made); from != nil && plain && i == from.Input.Schema().Time {
				return expr.NewField(expr.NewColumn(cols[0], f.Name, f.Type), 1), func(t int64) int64 { return t }
			}
		}
	}

	// Otherwise look for a calendar period. The bare event time, an expression without children, is not one.
	keys := n.Partition
	if n.ByPeriodKeys {
		keys = PeriodKeys(n.Input, keys)
	}
	key, at := Ending(n.Input, keys)
	if key == nil || len(OverTime(n.Input, key).Children()) == 0 {
		return nil, nil
	}
	return key, func(t int64) int64 { return at(t) - 1 }
}

// isRowByRow reports whether all functions can be computed row by row, without looking at later rows.
func (n *Analytic) isRowByRow() bool {
	return !slices.ContainsFunc(n.Calls, func(c AnalyticCall) bool { return c.Refusal() != "" || c.LooksAhead() })
}

// windowOf traces a column of n down to the TimeAssign that creates it, and returns that node and its time expression.
// from is nil if no TimeAssign creates the column. ok is true only for time windows, not for sessions.
func windowOf(n Node, col int) (from *TimeAssign, time expr.Expr, ok bool) {
	for {
		switch x := n.(type) {
		case *TimeAssign:
			if in := len(x.Input.Schema().Fields); col == in {
				return x, x.Time, x.Kind == TimeWindow
			} else if col > in {
				return nil, nil, false
			}
			n = x.Input
		case *Filter:
			n = x.Input
		case *Analytic:
			n = x.Input
			if col >= len(n.Schema().Fields) {
				return nil, nil, false
			}
		case *Project:
			i, plain := expr.ColumnOrdinal(x.Exprs[col])
			if !plain {
				return nil, nil, false
			}
			n = x.Input
			col = i
		default:
			return nil, nil, false
		}
	}
}

// Reach is how far a function looks, in rows and in µs of event time.
type Reach struct{ Rows, Micros int64 }

// LooksAhead reports whether any function of n needs rows after the current one.
func (n *Analytic) LooksAhead() bool {
	return slices.ContainsFunc(n.Calls, func(c AnalyticCall) bool { return c.LooksAhead() })
}

// LooksAhead reports whether the function is lead, or an aggregate whose frame ends a bounded distance after the
// current row.
func (c *AnalyticCall) LooksAhead() bool {
	return c.Name == "lead" || (c.Func != nil && !c.Frame.EndUnbounded && c.Frame.End.I > 0)
}

// Reach returns how far the functions look ahead.
func (n *Analytic) Reach() (ahead Reach) {
	for i := range n.Calls {
		c := &n.Calls[i]
		switch f := &c.Frame; {
		case c.Name == "lead":
			ahead.Rows = max(ahead.Rows, c.Offset())
		case f.Rows:
			ahead.Rows = max(ahead.Rows, f.End.I)
		default:
			ahead.Micros = max(ahead.Micros, f.End.I)
		}
	}
	return ahead
}

// windowKey relates e to the key that closes the groups of the aggregation below. madeOf reports whether e is computed
// from that key alone. is reports whether e is the key itself, or the start or end of its window.
func (n *Analytic) windowKey(e expr.Expr) (madeOf, is bool) {
	for in := n.Input; e != nil; {
		cols := expr.Columns(nil, e)
		if len(cols) != 1 {
			return false, false
		}

		switch x := in.(type) {
		case *Filter:
			in = x.Input
		case *Analytic:
			in = x.Input
			if cols[0] >= len(in.Schema().Fields) {
				return false, false
			}
		case *Project:
			e = substituteOne(e, x.Exprs)
			in = x.Input
		case *Aggregate:
			_, is = expr.ColumnOrdinal(e)
			if is && x.isClosingKey(cols[0]) {
				return true, true
			}

			if !IsStreaming(x) || cols[0] != x.EventKey {
				return false, false
			}
			if x.Kind != TimeWindow && x.Keys[x.EventKey].Type().Kind != column.Timestamp {
				return false, false
			}

			for _, part := range e.Children() { // window.start, window.end
				_, plain := expr.ColumnOrdinal(part)
				_, edge := expr.FieldOrdinal(e)
				is = is || (plain && edge && IsWindow(part.Type()))
			}
			return true, is
		default:
			return false, false
		}
	}
	return false, false
}

// isClosingKey reports whether one key of the aggregation determines by itself when a group closes, as the date of the
// readings does.
func (n *Aggregate) isClosingKey(key int) bool {
	if !n.Computed || key >= len(n.Keys) {
		return false
	}
	time, _ := Ending(n.Input, n.Keys[key:key+1])
	return time != nil && time.String() == n.Keys[n.EventKey].String()
}

// MaxFrameRows bounds how many rows back a function with OVER may look on a stream.
const MaxFrameRows = 10_000

// MaxTopRows bounds the N of a top-N over a stream.
const MaxTopRows = 1000

// Refusal explains why a function cannot be computed in event-time order, and what to write instead. It returns "" if
// the function can be computed.
func (c *AnalyticCall) Refusal() string {
	f := &c.Frame
	tooManyRows := f.Rows && (f.Start.I < -MaxFrameRows || f.End.I > MaxFrameRows)

	switch {
	case c.Name == "row_number" || c.Name == "rank" || c.Name == "dense_rank":
	case c.Name == "lag":
		if off := c.Offset(); off < 0 || off > MaxFrameRows {
			return fmt.Sprintf("lag looks 0 to %d rows back on a stream, not %d", MaxFrameRows, off)
		}
	case c.Name == "lead":
		if off := c.Offset(); off < 0 || off > MaxFrameRows || c.IgnoreNulls {
			return fmt.Sprintf(
				"lead looks 0 to %d rows ahead on a stream, and takes no IGNORE NULLS: "+
					"write first_value(x) IGNORE NULLS OVER (… ROWS BETWEEN 1 FOLLOWING AND 100 FOLLOWING)",
				MaxFrameRows)
		}
	case c.Func == nil:
		return c.Name + " needs all rows of its partition, and a stream has no last one: " +
			"write PARTITION BY window(time, '1 hour') and others, with WATERMARK"
	case f.EndUnbounded:
		return fmt.Sprintf(
			"the frame of %s has no end, and neither has a stream: write ROWS BETWEEN CURRENT ROW AND 100 FOLLOWING (at "+
				"most %d), or RANGE BETWEEN CURRENT ROW AND INTERVAL 10 MINUTES FOLLOWING", c.Name, MaxFrameRows)
	case (f.StartUnbounded && f.End.I != 0) || tooManyRows:
		return fmt.Sprintf(
			"the frame of %s has bounds on a stream, at most %d rows away; "+
				"only one that ends at the CURRENT ROW may be UNBOUNDED PRECEDING: "+
				"write ORDER BY time ROWS BETWEEN 9 PRECEDING AND CURRENT ROW, "+
				"or RANGE BETWEEN INTERVAL 10 MINUTES PRECEDING AND CURRENT ROW", c.Name, MaxFrameRows)
	}
	return ""
}

// Offset returns how many rows lag looks back, or lead looks ahead.
func (c *AnalyticCall) Offset() int64 {
	if len(c.Args) < 2 {
		return 1
	}
	d, _ := expr.EvalDatum(c.Args[1])
	return d.I
}

// overState describes the state of an Analytic over a stream, for Explain.
func overState(n *Analytic, o Options) string {
	s := ""
	switch n.When() {
	case OverWindow:
		return "" // a window is computed when it closes
	case OverPeriod:
		return "rows until their window or day is over"
	case OverWatermark:
		s = "rows until the watermark has passed them, and "
	}

	kept := "what the functions look back at"
	if n.Top > 0 {
		kept = fmt.Sprint("the top ", n.Top)
	}
	s += kept + ", per (" + ExprTexts(n.Partition) + ")"

	if n.LooksAhead() {
		return s + "; a row waits for those after it, at most state_ttl, or 24 hours"
	}
	if key, _ := n.Period(); key != nil {
		return s + " until its window or day is over"
	}
	if n.ClosesWhenCrowded {
		return s + untilCrowded
	}
	if o.StateTTL > 0 {
		return s + " until its last event time + " + DurationText(o.StateTTL) + " <= watermark"
	}
	return s + ", for ever: set state_ttl to forget keys"
}

// WaitsForLater reports whether some rows of a query wait for a later reading, and so may arrive after their windows
// have closed. For example, only the next reading tells how long a state lasted, and lead waits for the next row.
func WaitsForLater(n Node) bool {
	for n := range All(n) {
		switch x := n.(type) {
		case *Explode:
			if x.Late {
				return true
			}
		case *Analytic:
			if x.LooksAhead() && x.When() != OverWindow {
				return true
			}
		}
	}
	return false
}
