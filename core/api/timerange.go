package api

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/internal/dashboard"
	"signalbox/core/internal/lineage"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/errcode"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/engine/zone"
)

// timeRange restricts every time series that a query reads to ?from= and ?to=. It serves one request.
type timeRange struct {
	from, to time.Time // to is exclusive; zero = open
	now      time.Time
	tables   []engine.TableInfo
	fallback bool // nobody chose it, so it gives way to a query's own time condition
	passive  bool // it filters nothing: it is all time, or the query uses :from or :to
	earlier  bool // select the rows before the range instead

	// Set while the query is planned.
	ignored   bool               // it has given way
	applied   bool               // the query reads a time series
	sensitive bool               // see timeUse
	limited   bool               // see timeUse
	margins   map[string]*margin // of the tables that are also read outside the range

	noPredecessor *bool // see sql.TimeRange
}

// endOfTime stands for an open end.
var endOfTime = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// readRange returns nil if the request has no range.
func readRange(tables func() []engine.TableInfo, q url.Values, now time.Time) (r *timeRange, err error) {
	from, to := q.Get("from"), q.Get("to")
	if from == "" && to == "" {
		return nil, nil
	}
	r = &timeRange{tables: tables(), now: now, margins: map[string]*margin{}, noPredecessor: new(bool),
		fallback: q.Get("range") == "default", passive: from == dashboard.AllTime && to == ""}
	if q.Has("range") && !r.fallback {
		return nil, errcode.Errorf(errcode.Invalid, "range is %q: write range=default, or leave it out", q.Get("range"))
	}
	r.from, r.to, err = readBounds(q, now)
	if r.from.IsZero() {
		r.from = time.UnixMicro(0)
	}
	if err == nil && !r.end().After(r.from) {
		err = errcode.Errorf(errcode.Invalid, "the time range is empty: %q is not before %q", from, to)
	}
	return r, err
}

// wallLayouts are the times without an offset, to which zone applies.
var wallLayouts = []string{time.DateOnly, time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04", "2006-01-02T15:04:05"}

// readBounds reads from and to. An open bound is zero.
func readBounds(q url.Values, now time.Time) (from, to time.Time, err error) {
	place, zoneErr := readZone(q)
	read := func(text string) (start, end time.Time, err error) {
		if text == "" || text == dashboard.AllTime {
			return start, end, nil
		}
		if start, end, ok := dashboard.Calendar(text, now.In(place)); ok {
			return start, end, zoneErr
		}
		if at, err := time.Parse("2006-01-02T15:04Z07:00", text); err == nil {
			return at, end, zoneErr
		}
		for _, layout := range wallLayouts {
			if wall, err := time.Parse(layout, text); err == nil {
				return time.UnixMicro(lineage.FromWall(wall.UnixMicro(), place)), end, zoneErr
			}
		}
		start, err = catalog.When(text, now)
		return start, end, err
	}
	from, to, err = read(q.Get("from"))
	if err == nil && q.Get("to") != "" {
		to, _, err = read(q.Get("to"))
	}
	return from, to, err
}

// readZone returns UTC by default, and with an error.
func readZone(q url.Values) (*time.Location, error) {
	name := cmp.Or(q.Get("zone"), "UTC")
	if place, ok := zone.Find(name); ok {
		return place, nil
	}
	return time.UTC,
		errcode.Errorf(errcode.Invalid, "query: there is no time zone %q; write a name like Europe/Helsinki", name)
}

func (r *timeRange) end() time.Time { return cmp.Or(r.to, endOfTime) }

// bind gives :from, :to and :interval their values, unless the caller has.
func (r *timeRange) bind(query string, params *sql.Params) {
	values := dashboard.RangeParams(r.from, cmp.Or(r.to, r.now))
	for _, name := range sql.NamedParams(query) {
		if _, given := params.Named[name]; given || values[name] == nil {
			continue
		}
		if params.Named == nil {
			params.Named = map[string]any{}
		}
		params.Named[name] = values[name]
		r.passive = r.passive || name != "interval"
	}
}

// restrict shadows each time series with a common table expression that filters it. The filter thus applies before
// aggregates and joins, and is pushed down to storage. The query must be run through withMargins.
func (r *timeRange) restrict(d engine.Dialect) engine.Dialect {
	if r.passive {
		return d
	}
	d.Rewrite = func(q *sql.Query, root plan.Node) (*sql.Query, error) {
		use := timeUse{within: r}
		use.visit(root)
		r.ignored = r.fallback && use.selects
		if r.ignored {
			return q, nil
		}
		whole := r.widened(use.buckets)
		r.sensitive = use.sensitive || slices.ContainsFunc(slices.Concat(use.buckets, use.partitions), whole.cuts)
		r.limited = use.limited
		outer := &sql.Query{Pos: q.Pos, Body: q}
		for _, name := range tableNames(q) {
			if r.columnOf(name).Time == "" {
				continue
			}
			rows, err := whole.rowsOf(name, &use)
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

// rowsOf returns the query that stands for a time series.
func (r *timeRange) rowsOf(table string, use *timeUse) (*sql.Query, error) {
	source, selected := sql.QuoteName(table), *r
	c := r.columnOf(table)
	weighted := slices.Contains(use.weighted, table) && c.Label == nil
	if weighted || r.earlier {
		m, err := r.marginOf(table, weighted, r.earlier || slices.Contains(use.carried, table))
		if err != nil {
			return nil, err
		}
		source = fmt.Sprintf("(SELECT * FROM %s WHERE %s)", source, m.condition())
		if r.earlier {
			selected.from, selected.to = m.start(), r.from
		}
	}
	rows, err := sql.ParseSelect("SELECT * FROM " + source + " WHERE " + selected.condition(table, use.buckets))
	if err == nil && weighted {
		rows.Body.(*sql.Select).Range = &sql.TimeRange{Column: c.Time,
			From: selected.from.UnixMicro(), To: selected.end().UnixMicro(), NoPredecessor: r.noPredecessor}
	}
	return rows, err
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
	if r == nil || !r.applied {
		return
	}
	const remedy = " may be partial. Use :from and :to in the query, or range: all"
	if r.sensitive {
		a.Notices = append(a.Notices, "Computed only from rows in the time range: totals and comparisons"+remedy)
	} else if notice := r.marginNotice(); notice != "" {
		a.Notices = append(a.Notices, notice+remedy)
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
	ddl.Shape        // its Time is "" if the table is not filtered
	text      string // the column in SQL
	episode   bool   // a row lasts until its column ended
}

func (r *timeRange) columnOf(table string) rangeColumn {
	name, isHistory := strings.CutSuffix(table, "$history")
	if t := findTable(r.tables, name); t.Shape.Time != "" {
		c := rangeColumn{Shape: t.Shape, text: sql.QuoteName(t.Shape.Time)}
		switch {
		case !isWindowed(&t):
		case isHistory: // it has the window as a JSON string
			return rangeColumn{}
		default:
			c.text += ".start"
		}
		return c
	}

	switch table {
	case "alerts$history", "alerts_history":
		return rangeColumn{Shape: ddl.Shape{Time: "at"}, text: "`at`"}
	case "alerts$episodes", "alerts_episodes":
		return rangeColumn{Shape: ddl.Shape{Time: "started"}, text: "started", episode: true}
	}
	return rangeColumn{}
}

// isWindowed reports whether the time column of a table is a whole window. The table must have one.
func isWindowed(t *engine.TableInfo) bool {
	return plan.IsWindow(t.Schema.Fields[ddl.Ordinal(t.Schema, t.Shape.Time)].Type)
}

// labelAt is the column's value in the period that has a time.
func (c rangeColumn) labelAt(at time.Time) time.Time {
	label, ok := constantTime(expr.Rewrite(c.Label, func(e expr.Expr) expr.Expr {
		if _, isColumn := expr.ColumnOrdinal(e); isColumn {
			return expr.NewLiteral(e.Type(), column.I64(at.UnixMicro()))
		}
		return e
	}))
	if !ok {
		return at
	}
	return label
}

// condition selects the rows in the range, and the windows and episodes that overlap it.
func (r *timeRange) condition(table string, buckets []bucket) string {
	c := r.columnOf(table)
	combinesRows := func(b bucket) bool {
		start, end, ok := b.bounds(r.from)
		return ok && slices.Contains(b.tables, table) && end.Sub(start) > max(c.Period, time.Microsecond)
	}
	switch {
	case c.Label != nil:
		first := r.from
		if !c.Calendar && c.Period > 0 { // the first window that overlaps
			first = first.Add(time.Microsecond - c.Period)
		}
		return compareTime(c.text, ">=", c.labelAt(first)) + " AND " +
			compareTime(c.text, "<=", c.labelAt(r.end().Add(-time.Microsecond)))
	case slices.ContainsFunc(buckets, combinesRows): // a row that only overlaps would add a partial bucket
		return compareTime(c.text, ">=", r.from) + r.andBeforeEnd(c.text, 0)
	case c.episode:
		return "(ended IS NULL OR " + compareTime("ended", ">=", r.from) + ")" + r.andBeforeEnd(c.text, 0)
	}

	offset := c.Offsets[c.Time]
	return compareTime(c.text, ">", r.from.Add(offset-max(c.Period, time.Microsecond))) + r.andBeforeEnd(c.text, offset)
}

func (r *timeRange) andBeforeEnd(column string, margin time.Duration) string {
	if r.to.IsZero() {
		return ""
	}
	return " AND " + compareTime(column, "<", r.to.Add(margin))
}

// compareTime takes a column as it is written in SQL.
func compareTime(column, op string, at time.Time) string {
	return fmt.Sprintf("%s %s TIMESTAMP '%s'", column, op, at.UTC().Format("2006-01-02T15:04:05.000000Z"))
}

// charts reports whether a time belongs on a chart. If no input could be restricted, the x axis is.
func (r *timeRange) charts(us int64) bool {
	if r.applied || r.ignored || r.passive {
		return true
	}
	return us >= r.from.UnixMicro() && (r.to.IsZero() || us < r.to.UnixMicro())
}

// start is where a chart of steps or states begins, in µs.
func (r *timeRange) start() int64 {
	if r.ignored {
		return math.MinInt64
	}
	return r.from.UnixMicro()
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
