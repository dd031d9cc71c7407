package analyze

import (
	"fmt"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// defaultMode returns the output mode of a continuous query that does not request one. That is append if every
// aggregation closes its groups by event time, or if there is none, and otherwise update.
func defaultMode(n plan.Node) plan.Mode {
	mode := plan.Append
	for _, a := range plan.Aggregates(n) {
		if a.EventKey < 0 {
			mode = plan.Update
		}
	}
	return mode
}

// checkStreaming refuses what a continuous query cannot do in Spark, and what it could only do by retracting rows that
// it has emitted. pos holds the position of each operator in the query text.
func checkStreaming(q *plan.Query, pos map[plan.Node]sql.Pos) error {
	c := &checker{q: q, pos: pos}
	for n := range plan.All(q.Root) {
		if top, ok := n.(*plan.Analytic); ok && top.Top > 0 {
			return c.checkTopN(top)
		}
	}

	if err := c.mode(); err != nil {
		return err
	}

	for n := range plan.All(q.Root) {
		if !plan.IsStreaming(n) {
			continue
		}
		if err := c.node(n); err != nil {
			return err
		}
	}

	return checkAccumulated(q, pos)
}

// checker checks the operators of a continuous query. Most of its methods check the kind of operator that they are
// named after.
type checker struct {
	q   *plan.Query
	pos map[plan.Node]sql.Pos
}

// refuse returns the error that Spark raises for unsupported streaming operations without a condition of their own.
func (c *checker) refuse(n plan.Node, format string, args ...any) error {
	return fail(c.pos[n], "_LEGACY_ERROR_TEMP_3102", "42KDE", format, args...)
}

func (c *checker) modeError(n plan.Node, format string, args ...any) error {
	return fail(c.pos[n], "STREAMING_OUTPUT_MODE.UNSUPPORTED_OPERATION", "42KDE", format, args...)
}

// twoTables is the hint that shows how to aggregate over the results of windows.
const twoTables = "write two tables: CREATE STREAMING TABLE per_window AS <the inner query>; " +
	"CREATE STREAMING TABLE monthly AS SELECT date_trunc('MONTH', start) AS month, max(x) AS peak " +
	"FROM STREAM per_window GROUP BY 1"

// mode checks that the output mode exists and suits the aggregations of the query.
func (c *checker) mode() error {
	aggs := plan.Aggregates(c.q.Root)
	switch c.q.Mode {
	case plan.Append, plan.Update:
	case plan.Complete:
		if len(aggs) == 0 {
			return c.modeError(c.q.Root,
				"mode complete needs an aggregation: without one every row ever read would be emitted again; use mode append")
		}
	default:
		return fail(sql.Pos{}, "STREAMING_OUTPUT_MODE.INVALID", "42KDE",
			"there is no output mode %q; there are append, update and complete", c.q.Mode)
	}

	if len(aggs) > 1 && c.q.Mode != plan.Append && !isTotal(c.q.Root) {
		return c.refuse(aggs[0],
			"an aggregation over an aggregation in mode %s is possible only when the inner one is keyed and has no time "+
				"window (a total over the latest values); else use mode append with a watermark, "+
				"or "+twoTables, c.q.Mode)
	}
	return nil
}

func (c *checker) node(n plan.Node) error {
	switch n := n.(type) {
	case *plan.Analytic:
		return c.analytic(n)
	case *plan.Aggregate:
		return c.aggregate(n)
	case *plan.Sort:
		if c.q.Mode != plan.Complete || len(plan.Aggregates(n)) == 0 {
			return c.refuse(n,
				"ORDER BY on a stream is possible only over an aggregation in mode complete: "+
					"rows that arrive later may belong before rows already emitted; "+
					"write ORDER BY in a query over the streaming table, "+
					"and for the first three of each window QUALIFY row_number() OVER (PARTITION BY window.start ORDER BY n DESC) <= 3")
		}
	case *plan.Limit:
		if c.q.Mode == plan.Update {
			return c.refuse(n, "LIMIT is not possible in mode update: a row that was emitted cannot be retracted")
		}
		if n.Offset > 0 {
			return c.refuse(n, "OFFSET is not possible on a stream")
		}
	case *plan.SetOp:
		return c.refuse(n, "INTERSECT and EXCEPT are not possible on a stream; use a join, or EXISTS over a table")
	case *plan.Recursive:
		return c.failed(n, "WITH RECURSIVE cannot read a stream")
	case *plan.Single:
		return c.refuse(n,
			"a sub-query used as a value cannot read a stream: its value would change; "+
				"for the largest so far write max(x) OVER (ORDER BY time), or compare in a query over a streaming table")
	case *plan.Union:
		for _, b := range n.Branches {
			if !plan.IsStreaming(b) {
				return c.refuse(n, "UNION of a stream and a table is not possible; declare both as streams")
			}
		}
	case *plan.Dedup:
		return c.dedup(n)
	case *plan.Watermark:
		return c.watermark(n)
	case *plan.Join:
		return c.join(n)
	}
	return nil
}

func (c *checker) watermark(n *plan.Watermark) error {
	if !plan.Has[*plan.Watermark](n.Input) {
		return nil
	}
	// Spark notices this only when the second micro-batch is planned.
	return c.failed(n, "the stream has a watermark already; write WATERMARK once")
}

// failed returns an error that Spark raises only while the query runs. Signalbox raises it at once, with the same
// phase.
func (c *checker) failed(n plan.Node, message string) error {
	pos := c.pos[n]
	return &expr.Error{Phase: expr.Runtime, Condition: "STREAM_FAILED", SQLState: "XXKST", Message: message, Line: pos.Line, Col: pos.Col}
}

func (c *checker) dedup(n *plan.Dedup) error {
	if c.q.Mode != plan.Append && len(plan.Aggregates(n.Input)) > 0 {
		return c.refuse(n, "DEDUP over an aggregation is possible only in mode append")
	}
	return nil
}

func (c *checker) aggregate(n *plan.Aggregate) error {
	for _, call := range n.Calls {
		if call.Distinct && !n.Revised && call.Func.Name() != "count" {
			return c.refuse(n, "%s with DISTINCT is not possible on a stream, only count is; "+
				"use collect_set, or GROUP BY the value in a sub-query", call.Func.Name())
		}
	}

	if n.Kind == plan.SessionWindow && n.Window >= 0 {
		if err := c.session(n); err != nil {
			return err
		}
	}

	if c.q.Mode == plan.Append && n.EventKey < 0 && n.Distinct {
		return c.modeError(n,
			"DISTINCT in mode append needs a column with watermarked event time among those selected; "+
				"else write DEDUP BY (columns) after the stream's name")
	}
	if c.q.Mode == plan.Append && n.EventKey < 0 && len(plan.Aggregates(n.Input)) > 0 {
		return c.modeError(n, "an aggregation in mode append needs a group that ends, and nothing ends these; "+twoTables)
	}
	if c.q.Mode == plan.Append && n.EventKey < 0 {
		return c.modeError(n,
			"an aggregation in mode append needs a group that ends: group by window(time, …) of a stream with WATERMARK "+
				"time DELAY OF INTERVAL 10 SECONDS, or use mode update")
	}
	return nil
}

func (c *checker) session(n *plan.Aggregate) error {
	if c.q.Mode == plan.Update {
		return c.refuse(n,
			"session_window is not possible in mode update: a session may merge with one already emitted; "+
				"use mode append with a watermark")
	}
	if len(n.Keys) == 1 {
		return c.failed(n, "session_window needs another key on a stream: GROUP BY session_window(time, …), device")
	}
	return nil
}

func (c *checker) join(n *plan.Join) error {
	left := plan.IsStreaming(n.Left)
	right := plan.IsStreaming(n.Right)

	if len(n.Params) > 0 && (left || right) {
		if plan.Has[*plan.Aggregate](n.Right) { // Spark notices this only when the first micro-batch is planned
			return c.failed(n, "an aggregate of a sub-query is recomputed for each row of a stream; "+
				"compare with = only, so that it becomes a join with a grouped table")
		}
		return c.refuse(n, "a sub-query that is recomputed for each row of a stream is not possible; "+
			"compare with = only, without GROUP BY or LIMIT, so that it becomes a join with a table")
	}

	if right && n.Nearest.Rank != nil {
		return c.refuse(n, "NEAREST cannot choose among the rows of a stream, because a better one may still come; "+
			"put the stream on the left, and a table on the right")
	}
	if left && right {
		return c.streamJoin(n)
	}

	side := func(what string) error {
		return c.refuse(n,
			"%s of a stream and a table is not possible: whether a row of the table has a match is never final; "+
				"put the stream on the side whose rows are kept", what)
	}
	switch {
	case n.Kind == plan.Full:
		return side("FULL JOIN")
	case right && (n.Kind == plan.Left || n.Kind == plan.LeftSingle):
		return side("LEFT JOIN with the stream on the right")
	case left && n.Kind == plan.Right:
		return side("RIGHT JOIN with the stream on the left")
	case right && (n.Kind == plan.Semi || n.Kind == plan.Anti || n.Kind == plan.Mark):
		return side("EXISTS, IN, SEMI or ANTI JOIN with the stream inside")
	}
	return nil
}

// streamJoin checks a join of two streams. An outer or semi join must be able to tell when no further match can arrive
// for a row, either from equal event times or from a bound on their distance.
func (c *checker) streamJoin(n *plan.Join) error {
	kind := n.Kind
	if n.Written != plan.Inner { // Spark checks the join as written, before filters simplify it
		kind = n.Written
	}

	inner := kind == plan.Inner || kind == plan.Cross
	if c.q.Mode == plan.Complete || (c.q.Mode == plan.Update && !inner) {
		instead := ""
		if len(plan.Aggregates(n)) > 0 {
			instead = "; for the latest value of the other stream see the recipe deploy/cookbook/latest/as-of-join"
		}
		return c.modeError(n, "a join of two streams is possible only in mode append, an INNER JOIN also in mode update%s", instead)
	}

	bound := plan.BoundOf(n)
	// The bound limits the right time minus the left time. With an upper limit, the matches of a left row are final
	// once the right watermark has passed it. A lower limit does the same for a right row.
	hasLower := bound != nil && bound.HasLo && n.LeftTime >= 0
	hasUpper := bound != nil && bound.HasHi && n.RightTime >= 0
	keyed := c.eventKeys(n)

	need := func(what string) error {
		if len(plan.Aggregates(n)) > 0 {
			return c.refuse(n,
				"%s cannot know here when a count is final: give the counts a CREATE STREAMING TABLE counts OPTIONS (mode "+
					"'update') AS …, and join: FROM STREAM counts a LEFT JOIN counts b", what)
		}
		return c.refuse(n,
			"%s of two streams needs WATERMARK on the side that may have no match and a condition that bounds the distance "+
				"of their times, like b.time BETWEEN a.time AND a.time + INTERVAL 5 MINUTES", what)
	}

	switch kind {
	case plan.Left, plan.Semi:
		if !keyed && !hasUpper {
			return need(fmt.Sprintf("%s JOIN", map[plan.JoinKind]string{plan.Left: "LEFT", plan.Semi: "LEFT SEMI"}[kind]))
		}
	case plan.Right:
		if !keyed && !hasLower {
			return need("RIGHT JOIN")
		}
	case plan.Full:
		if !keyed && !hasLower && !hasUpper { // one is enough for Spark: the rows of the other side are then kept for ever
			return need("FULL JOIN")
		}
	case plan.Anti, plan.Mark, plan.LeftSingle:
		return c.refuse(n,
			"NOT EXISTS, NOT IN and ANTI JOIN of two streams are not possible; "+
				"use LEFT JOIN with a bound on the times and filter the rows without a match")
	}

	if _, value := n.Right.(*plan.Single); len(n.LeftKeys) == 0 && !value {
		return c.failed(n, "a join of two streams needs an equality: without one every row would be compared with every row")
	}
	return nil
}

// eventKeys reports whether the streams are joined on a column with watermarked event time.
func (c *checker) eventKeys(n *plan.Join) bool {
	for i := range n.LeftKeys {
		l, lok := expr.ColumnOrdinal(n.LeftKeys[i])
		r, rok := expr.ColumnOrdinal(n.RightKeys[i])
		if (lok && l == n.LeftTime) || (rok && r == n.RightTime) {
			return true
		}
	}
	return false
}

// overCondition is Spark's error condition for a function with OVER that a stream does not support.
const overCondition = "NON_TIME_WINDOW_NOT_SUPPORTED_IN_STREAMING"

func (c *checker) analytic(n *plan.Analytic) error {
	refuse := func(format string, args ...any) error { return fail(c.pos[n], overCondition, "42KDE", format, args...) }

	if c.q.Mode != plan.Append && len(plan.Aggregates(n.Input)) > 0 {
		return refuse("functions with OVER (…) over an aggregation need its final rows: use mode append with window(time, …) and WATERMARK")
	}

	switch n.When() {
	case plan.OverWindow, plan.OverPeriod:
		return nil
	case plan.OverNever:
		if onlyRowNumber(n) {
			return c.refuseRowNumber(n)
		}
		return refuse(
			"on a stream, functions with OVER (…) need ORDER BY the event time, ascending: " +
				"lag(x) OVER (PARTITION BY key ORDER BY time); " +
				"any other order is possible with PARTITION BY window(time, '1 hour') and WATERMARK, and over GROUP BY " +
				"window(time, …) with PARTITION BY window.start")
	}

	for i := range n.Calls {
		if why := n.Calls[i].Refusal(); why != "" {
			return refuse("%s", why)
		}
	}
	return nil
}

// checkAccumulated refuses to accumulate the rows of an updating table, which emits a row again with every change. The
// exception is an aggregate in mode update that AddsUp.
func checkAccumulated(q *plan.Query, pos map[plan.Node]sql.Pos) (err error) {
	plan.Accumulated(q.Root, func(s *plan.Scan, by plan.Node) {
		if a, ok := by.(*plan.Aggregate); ok && a.AddsUp() && q.Mode == plan.Update {
			return
		}
		if _, join := by.(*plan.Join); err == nil && s.Changelog == plan.Upsert && join {
			err = fail(pos[s], "UPDATED_ROWS_COUNT_AGAIN", "0A000",
				"%s emits a row again with every change, and a join of streams would keep them all; "+
					"write %s without STREAM: each reading then sees its rows of that moment", s.Table, s.Table)
		} else if err == nil && s.Changelog == plan.Upsert {
			err = fail(pos[s], "UPDATED_ROWS_COUNT_AGAIN", "0A000",
				"%s emits a row again with every change (mode update or complete), and %s would count it each time; "+
					"read the stream that %s is made of (a total over latest values: "+
					"SELECT sum(x) FROM (SELECT key, max_by(x, time) AS x FROM STREAM … GROUP BY key)), or give %s mode "+
					"append; filters, projections and alert rules over it are possible",
				s.Table, operatorName(by), s.Table, s.Table)
		}
	})
	return err
}

func operatorName(n plan.Node) string {
	switch n.(type) {
	case *plan.Dedup:
		return "DEDUP or DISTINCT"
	case *plan.Analytic:
		return "a function with OVER"
	case *plan.Limit:
		return "LIMIT"
	case *plan.Join:
		return "a join of streams"
	}
	return "an aggregation"
}
