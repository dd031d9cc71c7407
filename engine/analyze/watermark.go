package analyze

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

// watermarkDelay converts the delay of a watermark to µs. A month counts as 31 days, as in Spark.
func watermarkDelay(d *sql.Interval) int64 {
	const month, most = 31 * 24 * 3600 * 1_000_000, 12_000
	us := d.Micros
	if d.YearMonth {
		if d.Months > most {
			panic(fail(d.Pos, "INVALID_DELAY", "42K0E", "the delay of a watermark is at most %d months", most))
		}
		us = d.Months * month
	}

	if us < 0 {
		// Spark raises this error at run time.
		panic(inPhase(expr.Runtime, fail(d.Pos, "INVALID_DELAY", "", "the delay of a watermark may not be negative")))
	}
	return us
}

// watermark declares the event time of a relation.
func (a *analyzer) watermark(r *rel, sc scope, w *sql.Watermark) *rel {
	delay := watermarkDelay(w.Delay)
	b := &binder{a: a, scope: sc, rel: r, clause: "WATERMARK"}
	x := b.bind(w.Expr)
	if !eventTimeType(x.Type()) {
		panic(fail(w.Expr.Position(), "EVENT_TIME_IS_NOT_ON_TIMESTAMP_TYPE", "42K09",
			"the event time must be a TIMESTAMP (or a window), not %s; write CAST(… AS TIMESTAMP)", x.Type()))
	}

	// A plain column becomes the event time itself. An expression with an alias becomes a new last column.
	out := r.with()
	out.delay = delay
	n := &plan.Watermark{Input: r.node, Delay: delay}
	i, plain := expr.ColumnOrdinal(x)
	if plain && w.Alias == "" {
		n.Time = i
	} else {
		if w.Alias == "" {
			panic(fail(w.Expr.Position(), "REQUIRES_EXPLICIT_NAME_IN_WATERMARK_CLAUSE", "42000",
				"the event time is computed: name it with AS, for example WATERMARK timestamp_seconds(v) AS time DELAY OF "+
					"INTERVAL 10 SECONDS"))
		}
		n.Expr, n.Time = x, r.width()
		table := ""
		if len(r.attrs) > 0 {
			table = r.attrs[0].table
		}
		out.attrs = append(out.attrs, attr{table: table, name: w.Alias, typ: x.Type()})
	}

	for i := range out.attrs {
		out.attrs[i].event = i == n.Time
	}

	n.Out = out.schema(n.Time)
	n.Out.Name = r.node.Schema().Name
	out.node = n
	a.mark(n, w.Pos)
	a.checkCertified(n, w)
	return out
}

// withClosingPeriods returns written, the plan of q, unless that keeps a group for every period for ever. Such a query is
// planned again so that its periods close, if necessary as if its streams had a WATERMARK without a delay. It stays in
// update mode, and so emits the same rows, provided that late readings revise them. If they would not, the plan stays as
// it is written, and closes periods only to make room.
func (a *analyzer) withClosingPeriods(q *sql.Query, written *plan.Query) *plan.Query {
	if written == nil || a.opt.Revises == nil || !a.declared().Has(feature.ImpliedWatermarks) {
		return written
	}
	if closing := a.closingByWatermark(q, written); closing != nil {
		return closing
	}
	markClosesWhenCrowded(written)
	return written
}

// closingByWatermark plans q again so that a watermark closes its periods. It returns nil if that is not necessary, or
// would change the rows.
func (a *analyzer) closingByWatermark(q *sql.Query, written *plan.Query) *plan.Query {
	if !mayKeepPeriods(written.Root) || !canClosePeriods(written) {
		return nil
	}

	again := begin(a.cat, a.opt)
	again.opt.Mode = plan.Update
	again.closesPeriods = true
	again.impliesWatermark = !hasWatermark(written.Root)
	var closing *plan.Query
	if expr.Try(func() { closing = again.analyze(q) }) != nil || plan.Any(closing.Root, isEndlessJoin) {
		return nil
	}
	if again.impliesWatermark {
		markLenient(closing.Root)
	}
	if !a.opt.Revises(closing) {
		return nil
	}

	closing.ClosesPeriods = true
	return closing
}

// markClosesWhenCrowded marks the operators that have periods which no watermark closes; see plan.Periods.
func markClosesWhenCrowded(q *plan.Query) {
	if !q.Streaming || q.Mode == plan.Complete || plan.Any(q.Root, preventsClosingWhenCrowded) {
		return
	}

	switch aggs := plan.Aggregates(q.Root); {
	case isTotal(q.Root):
		aggs[0].ClosesWhenCrowded = plan.PeriodsOfTotal(aggs[0]) != nil
		aggs[1].ClosesWhenCrowded = aggs[0].ClosesWhenCrowded
	case len(aggs) == 1 && plan.LiveRows(aggs[0]):
		aggs[0].ClosesWhenCrowded = plan.PeriodsOf(aggs[0].Input, aggs[0].Keys) != nil
	}

	for n := range plan.All(q.Root) {
		over, ok := n.(*plan.Analytic)
		if !ok || !plan.IsStreaming(over) || len(plan.Aggregates(over)) > 0 {
			continue
		}
		if over.Top > 0 || (over.When() == plan.OverEntry && !over.LooksAhead()) {
			over.ClosesWhenCrowded = plan.PeriodsOf(over.Input, over.Partition) != nil
		}
	}
}

// preventsClosingWhenCrowded reports whether an operator needs the groups of past periods again, or would fill the state
// even if they closed.
func preventsClosingWhenCrowded(n plan.Node) bool {
	switch n := n.(type) {
	case *plan.Recompute:
		return true
	case *plan.Filter:
		return n.Fades
	case *plan.Scan:
		return n.Stream && n.Changelog != plan.AppendOnly
	case *plan.Dedup:
		return plan.IsStreaming(n) && n.EventKey < 0
	}
	return isEndlessJoin(n)
}

func isStreamJoin(n *plan.Join) bool { return plan.IsStreaming(n.Left) && plan.IsStreaming(n.Right) }

// isEndlessJoin reports whether n is a join of two streams in which a row can find a match at any later time. The period
// of that row never ends.
func isEndlessJoin(n plan.Node) bool {
	join, ok := n.(*plan.Join)
	return ok && isStreamJoin(join) && !join.Evicts()
}

// markLenient lets DEDUP and joins take the rows that are behind an implied watermark, as they would without it.
func markLenient(root plan.Node) {
	for n := range plan.All(root) {
		switch n := n.(type) {
		case *plan.Dedup:
			n.Lenient = n.EventKey >= 0
			n.TakesLate = n.EventKey < 0
		case *plan.Join:
			n.Lenient = isStreamJoin(n)
		}
	}
}

// mayKeepPeriods reports whether a plan may have periods that never close. The times of the parts of spans cannot be
// traced to the stream, so any aggregation over them whose groups stay open counts.
func mayKeepPeriods(root plan.Node) bool {
	cutsSpans := func(n plan.Node) bool {
		parts, ok := n.(*plan.Explode)
		return ok && parts.Late
	}
	keepsParts := func(n *plan.Aggregate) bool { return n.EventKey < 0 && plan.Any(n, cutsSpans) }
	return plan.KeptForEver(root, 0) != "" || slices.ContainsFunc(plan.Aggregates(root), keepsParts)
}

// canClosePeriods reports whether a query in update mode aggregates streams, and needs no group again after its period
// has ended.
func canClosePeriods(q *plan.Query) bool {
	for n := range plan.All(q.Root) {
		switch n := n.(type) {
		case *plan.Recompute:
			return false
		case *plan.Filter:
			if n.Fades {
				return false
			}
		case *plan.Scan:
			if n.Stream && (n.Live || n.Out.Time < 0) {
				return false
			}
		}
	}
	return q.Mode == plan.Update && plan.IsStreaming(q.Root)
}

func impliedWatermark(n *plan.Scan, pos sql.Pos) *sql.Watermark {
	time := &sql.Ident{Pos: pos, Parts: []string{n.Out.Fields[n.Out.Time].Name}}
	return &sql.Watermark{Pos: pos, Expr: time, Delay: &sql.Interval{Pos: pos}}
}

func eventTimeType(t column.Type) bool { return t.Kind == column.Timestamp || plan.IsWindow(t) }

// checkCertified refuses an event time that does not follow from the watermarks that the stream's agents report. Its
// windows would close too early or never.
func (a *analyzer) checkCertified(n *plan.Watermark, w *sql.Watermark) {
	from, time := n.SourceTime()
	if from == nil || !from.Stream || a.opt.Observed {
		return
	}
	if _, ok := n.Passed(); ok {
		return
	}
	if r, _ := a.cat.Relation(from.Table); !r.Certified || from.Out.Time < 0 {
		return
	}

	own := from.Out.Fields[from.Out.Time].Name
	if i, plain := expr.ColumnOrdinal(time); plain {
		panic(fail(w.Expr.Position(), "EVENT_TIME_IS_NOT_CERTIFIED", "0A000",
			"agents report watermarks for the event time of %s, which is `%s`; "+
				"write WATERMARK %s, or declare the stream with OPTIONS (time '%s')",
			from.Table, own, own, from.Out.Fields[i].Name))
	}
	panic(fail(w.Expr.Position(), "EVENT_TIME_IS_NOT_CERTIFIED", "0A000",
		"agents report watermarks for the event time of %s, which is `%s`, and this expression is not derived from it; "+
			"write WATERMARK %s, or derive the event time from it with + or - INTERVAL, from_utc_timestamp(%s, "+
			"zone) or date_trunc(unit, %s)", from.Table, own, own, own, own))
}

// dedup plans DEDUP BY.
func (a *analyzer) dedup(r *rel, d *sql.Dedup) *rel {
	n := &plan.Dedup{Input: r.node, Within: d.Within, EventKey: -1, Delay: r.delay}
	if len(d.Keys) == 0 {
		for i, at := range r.attrs {
			if !at.hidden {
				n.Keys = append(n.Keys, i)
			}
		}
	}

	for _, k := range d.Keys {
		found, used := r.lookup(strings.Split(k, "."))
		if len(found) == 0 {
			found, used = r.lookup([]string{k})
		}
		if len(found) == 0 {
			panic(unresolvedColumn(d.Pos, k, r.candidates()))
		}
		if len(found) > 1 || used == 0 {
			panic(fail(d.Pos, "AMBIGUOUS_REFERENCE", "42704", "the key `%s` is ambiguous", k))
		}
		n.Keys = append(n.Keys, found[0])
	}

	event := r.eventColumn()
	if d.Within && event < 0 {
		panic(fail(d.Pos, "_LEGACY_ERROR_TEMP_3102", "42KDE",
			"DEDUP … WITHIN WATERMARK needs a watermark: write WATERMARK time DELAY OF INTERVAL 10 SECONDS before it"))
	}
	for _, k := range n.Keys {
		if r.attrs[k].event {
			n.EventKey = k
		}
	}
	if d.Within {
		n.EventKey = event
	}

	a.mark(n, d.Pos)
	return r.over(n)
}
