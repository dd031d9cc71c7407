package api

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"signalbox/core/catalog"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/errcode"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// timeRange restricts every time series that a query reads to ?from= and ?to=.
type timeRange struct {
	from, to  time.Time // to is exclusive; zero = open
	tables    []engine.TableInfo
	fallback  bool // nobody chose it, so it gives way to a query's own time condition
	ignored   bool // it has given way
	applied   bool // the query reads a time series
	sensitive bool // see timeUse
}

// readRange returns nil if the request has no range.
func readRange(tables func() []engine.TableInfo, q url.Values, now time.Time) (r *timeRange, err error) {
	from, to := q.Get("from"), q.Get("to")
	if from == "" && to == "" {
		return nil, nil
	}
	r = &timeRange{tables: tables(), fallback: q.Get("range") == "default"}
	if q.Has("range") && !r.fallback {
		return nil, errcode.Errorf(errcode.Invalid, "range is %q: write range=default, or leave it out", q.Get("range"))
	}
	r.from, err = catalog.When(from, now)
	if err != nil || to == "" {
		return r, err
	}
	r.to, err = catalog.When(to, now)
	if err == nil && !r.to.After(r.from) {
		err = errcode.Errorf(errcode.Invalid, "the time range is empty: %q is not before %q", from, to)
	}
	return r, err
}

// restrict shadows each time series with a common table expression that filters it. The filter thus applies before
// aggregates and joins, and is pushed down to storage.
func (r *timeRange) restrict(d engine.Dialect) engine.Dialect {
	d.Rewrite = func(q *sql.Query, root plan.Node) (*sql.Query, error) {
		use := timeUse{within: r}
		use.visit(root)
		r.ignored = r.fallback && use.selects
		if r.ignored {
			return q, nil
		}
		whole := r.widened(use.buckets)
		r.sensitive = use.sensitive || shiftsTime(q) || slices.ContainsFunc(use.buckets, whole.cuts)
		outer := &sql.Query{Pos: q.Pos, Body: q}
		for _, name := range tableNames(q) {
			condition := whole.condition(name, use.buckets)
			if condition == "" {
				continue
			}
			rows, err := sql.ParseSelect("SELECT * FROM " + sql.QuoteName(name) + " WHERE " + condition)
			if err != nil {
				return nil, err
			}
			outer.With = append(outer.With, sql.CTE{Pos: q.Pos, Name: name, Query: rows})
			r.applied = true
		}
		return outer, nil
	}
	return d
}

// widened extends the range to whole buckets, so that the first and the last total of a query are complete.
func (r *timeRange) widened(buckets []bucket) *timeRange {
	whole := *r
	for _, b := range buckets {
		if start, _, ok := b.bounds(r.from); ok && start.Before(whole.from) {
			whole.from = start
		}
		if r.to.IsZero() {
			continue
		}
		if _, end, ok := b.bounds(r.to.Add(-time.Microsecond)); ok && end.After(whole.to) {
			whole.to = end
		}
	}
	return &whole
}

// cuts reports whether the range starts or ends inside a bucket, as whole months do with weeks.
func (r *timeRange) cuts(b bucket) bool {
	inside := func(at time.Time) bool { return at.Unix() > 0 && b.label(at.UnixMicro()-1) == b.label(at.UnixMicro()) }
	return inside(r.from) || inside(r.to)
}

// warn adds a notice if the range may have changed values, and not just selected them. r may be nil.
func (r *timeRange) warn(a *Answer) {
	if r != nil && r.applied && r.sensitive {
		a.Notices = append(a.Notices, "Computed only from rows in the time range: totals and comparisons may be partial")
	}
}

// rangeHeader is "ignored" if a default range has given way to the query's own time condition.
const rangeHeader = "Signalbox-Range"

// report sets rangeHeader. r may be nil.
func (r *timeRange) report(h http.Header) {
	if r != nil && r.ignored {
		h.Set(rangeHeader, "ignored")
	}
}

// rangeColumn is the column by which a range filters a table.
type rangeColumn struct {
	name    string            // "" = the table is not filtered
	table   *engine.TableInfo // nil for past alerts
	size    time.Duration     // see windowOf
	isEnd   bool
	episode bool // a row lasts until its column ended
}

func (r *timeRange) columnOf(table string) rangeColumn {
	for _, t := range r.tables {
		if !strings.EqualFold(t.Name, strings.TrimSuffix(table, "$history")) {
			continue
		}
		c := rangeColumn{name: t.Time, table: &t}
		if hasPeriods(&t) {
			c.name = t.EventTime.Column
		} else if !isTimeSeries(&t) {
			return rangeColumn{}
		}
		c.size, c.isEnd = r.windowOf(&t, c.name)
		return c
	}
	switch table {
	case "alerts$history", "alerts_history":
		return rangeColumn{name: "at"}
	case "alerts$episodes", "alerts_episodes":
		return rangeColumn{name: "started", episode: true}
	}
	return rangeColumn{}
}

// condition selects the rows in the range, and the windows and episodes that overlap it; "" = all rows.
func (r *timeRange) condition(table string, buckets []bucket) string {
	c := r.columnOf(table)
	combinesRows := func(b bucket) bool {
		start, end, ok := b.bounds(r.from)
		return ok && slices.Contains(b.tables, table) && end.Sub(start) > max(c.size, time.Microsecond)
	}
	switch {
	case c.name == "":
		return ""
	case slices.ContainsFunc(buckets, combinesRows): // a row that only overlaps would add a partial bucket
		return compareTime(c.name, ">=", r.from) + r.andBeforeEnd(c.name, 0)
	case c.episode:
		return "(ended IS NULL OR " + compareTime("ended", ">=", r.from) + ")" + r.andBeforeEnd(c.name, 0)
	case c.isEnd:
		return compareTime(c.name, ">", r.from) + r.andBeforeEnd(c.name, c.size)
	}
	return compareTime(c.name, ">", r.from.Add(-max(c.size, time.Microsecond))) + r.andBeforeEnd(c.name, 0)
}

// windowOf returns the length of the window that a time column labels, also if it was copied from another table, and
// whether the column is the window's end.
func (r *timeRange) windowOf(t *engine.TableInfo, name string) (size time.Duration, isEnd bool) {
	i := ddl.Ordinal(t.Schema, name)
	if t.Plan == nil || i < 0 {
		return 0, false
	}
	origin, e, _ := plan.Origin(t.Plan, expr.NewColumn(i, name, t.Schema.Fields[i].Type))
	switch origin := origin.(type) {
	case *plan.Aggregate:
		field, ok := expr.FieldOrdinal(e)
		isEnd = ok && field == 1
	case *plan.Scan:
		copied, ok := expr.ColumnOrdinal(e)
		for _, input := range r.tables {
			if ok && strings.EqualFold(input.Name, origin.Table) {
				return r.windowOf(&input, origin.Out.Fields[copied].Name)
			}
		}
	}
	return windowSize(t), isEnd
}

func (r *timeRange) andBeforeEnd(name string, margin time.Duration) string {
	if r.to.IsZero() {
		return ""
	}
	return " AND " + compareTime(name, "<", r.to.Add(margin))
}

func compareTime(name, op string, at time.Time) string {
	return fmt.Sprintf("%s %s TIMESTAMP '%s'", sql.QuoteName(name), op, at.UTC().Format("2006-01-02T15:04:05.000000Z"))
}

// charts reports whether a time belongs on a chart. If no input could be restricted, the x axis is.
func (r *timeRange) charts(us int64) bool {
	if r.applied || r.ignored {
		return true
	}
	return us >= r.from.UnixMicro() && (r.to.IsZero() || us < r.to.UnixMicro())
}

func tableNames(q *sql.Query) (names []string) {
	sql.Walk(q, func(n sql.Node) bool {
		switch n := n.(type) {
		case *sql.Table:
			names = append(names, strings.ToLower(n.Name))
		case *sql.TableBody:
			names = append(names, strings.ToLower(n.Name))
		}
		return true
	})
	slices.Sort(names)
	return slices.Compact(names)
}

// isTimeSeries reports whether rows accumulate over time, unlike those of a table of latest values.
func isTimeSeries(t *engine.TableInfo) bool {
	i := ddl.Ordinal(t.Schema, t.Time)
	if i < 0 || t.Schema.Fields[i].Type.Kind != column.Timestamp {
		return false
	}
	return t.Kind == ddl.KindStream || len(t.Key) == 0 || slices.Contains(t.Key, t.Time)
}

// hasPeriods reports whether a table groups by a truncated time instead of a window, as daily totals may.
func hasPeriods(t *engine.TableInfo) bool {
	at := t.EventTime
	if t.Time != "" || at.Period == 0 || !slices.Contains(t.Key, at.Column) {
		return false
	}
	kind := t.Schema.Fields[ddl.Ordinal(t.Schema, at.Column)].Type.Kind
	return kind == column.Timestamp || kind == column.Date
}

// windowSize is 0 unless a table has periods, or windows of a fixed length.
func windowSize(t *engine.TableInfo) time.Duration {
	if hasPeriods(t) {
		return t.EventTime.Period
	}
	if t.Plan == nil || !t.Windowed {
		return 0
	}
	for n := range plan.All(t.Plan) {
		if w, ok := n.(*plan.TimeAssign); ok {
			return time.Duration(w.Size) * time.Microsecond
		}
	}
	return 0
}
