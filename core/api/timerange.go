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

	"signalbox/core/web/dashboard"
	"signalbox/core/web/timeuse"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
	"signalbox/internal/lists"
	"signalbox/internal/usertime"
	"signalbox/internal/zone"
)

// timeRange restricts every time series that a query reads to ?from= and ?to=. It serves one request.
//
// ColumnOf returns the ddl.Shape of a table, which says how its rows relate to time. A row stands for an instant, for a
// period such as a window, or for an episode with its own start and end, such as a trip (see timeoverlap.go). If the
// shape has a Label, the time column is computed from the reading's time, as a local date is. The bounds of the range
// then go through the same expression (timeuse.LabelAt) before they are compared with the column.
type timeRange struct {
	timeuse.Range
	tables []engine.TableInfo
	viewer *time.Location // the zone of the request

	fallback bool // the range is only a default (range=default), so it gives way to a query's own time condition
	passive  bool // the range filters nothing, because it is all time or the query uses :from or :to
	earlier  bool // select the rows before the range instead; serveChart sets this for its extra scan

	bindsFrom, bindsTo bool // the range supplies the query's :from or :to

	// The remaining fields are set while the query is planned.
	ignored bool // the range has given way to the query's own condition
	applied bool // the range filters at least one time series of the query

	// These are copies of the fields of timeuse.Use, which describes how the query combines rows of different times.
	sensitive bool             // filtering the input may change values, and not only select rows
	limited   bool             // a LIMIT would choose other rows outside the range
	buckets   []timeuse.Bucket // the periods by which the query groups rows
	whole     timeuse.Range    // the range, extended so that its first and last buckets are complete

	margins  map[string]*margin // by table, for tables that are also read outside the range
	overlaps map[string]*margin // by table, for tables of episodes; see overlapBound

	// noPredecessor is set while the query runs, if a device has no reading before the range. See sql.TimeRange.
	noPredecessor *bool
}

// readRange parses the time range of a request. It returns nil if the request has none.
func readRange(tables func() []engine.TableInfo, q url.Values, now time.Time) (r *timeRange, err error) {
	from, to := q.Get("from"), q.Get("to")
	if from == "" && to == "" {
		return nil, nil
	}

	r = &timeRange{
		tables:        tables(),
		margins:       map[string]*margin{},
		overlaps:      map[string]*margin{},
		noPredecessor: new(bool),
		fallback:      q.Get("range") == "default",
		passive:       from == dashboard.AllTime && to == "",
	}
	r.Range = unbounded(r.tables, now)
	if q.Has("range") && !r.fallback {
		return nil, errcode.Errorf(errcode.Invalid, "range is %q: write range=default, or leave it out", q.Get("range"))
	}

	r.viewer, _ = readZone(q) // readBounds reports an unknown zone if a bound depends on it
	r.From, r.To, err = readBounds(q, now)
	if r.From.IsZero() {
		r.From = time.UnixMicro(0)
	}
	if err == nil && !r.End().After(r.From) {
		err = errcode.Errorf(errcode.Invalid, "the time range is empty: %q is not before %q", from, to)
	}
	return r, err
}

// readBounds parses the parameters from and to. An open bound is zero. If from names a calendar period and there is no
// to, the range ends with that period.
func readBounds(q url.Values, now time.Time) (from, to time.Time, err error) {
	place, zoneErr := readZone(q)

	// read also returns an end if text names a calendar period.
	read := func(text string) (start, end time.Time, err error) {
		if text == "" || text == dashboard.AllTime {
			return start, end, nil
		}
		t, err := usertime.Parse(text, now.In(place))
		if t.Local {
			err = zoneErr
		}
		return t.At, t.End, err
	}

	from, to, err = read(q.Get("from"))
	if err == nil && q.Get("to") != "" {
		to, _, err = read(q.Get("to"))
	}
	return from, to, err
}

// readZone returns the time zone of a request. It returns UTC if there is none, and also together with an error.
func readZone(q url.Values) (*time.Location, error) { return findZone(cmp.Or(q.Get("zone"), "UTC")) }

// findZone returns UTC together with an error.
func findZone(name string) (*time.Location, error) {
	if place, ok := zone.Find(name); ok {
		return place, nil
	}
	return time.UTC,
		errcode.Errorf(errcode.Invalid, "query: there is no time zone %q; write a name like Europe/Helsinki", name)
}

// bind gives :from, :to and :interval their values, unless the request has set them.
func (r *timeRange) bind(query string, params *sql.Params) {
	values := dashboard.RangeParams(r.From, cmp.Or(r.To, r.Now))
	for _, name := range sql.NamedParams(query) {
		if _, given := params.Named[name]; given || values[name] == nil {
			continue
		}
		if params.Named == nil {
			params.Named = map[string]any{}
		}
		params.Named[name] = values[name]
		r.bindsFrom = r.bindsFrom || name == "from"
		r.bindsTo = r.bindsTo || name == "to"
	}
	r.passive = r.passive || r.bindsFrom || r.bindsTo
}

// isBound reports whether the query uses each end that the range has as a parameter.
func (r *timeRange) isBound() bool { return r.bindsFrom && (r.bindsTo || r.To.IsZero()) }

// restrict shadows each time series with a common table expression that filters it. The filter thus applies before
// aggregates and joins, and is pushed down to storage. The query must be run through withMargins.
func (r *timeRange) restrict(d engine.Dialect) engine.Dialect {
	if r.passive {
		return d
	}
	d.Rewrite = func(q *sql.Query, root plan.Node) (*sql.Query, error) {
		use := timeuse.InZone(root, r.Range, r.viewer, catalogOf(r.tables))
		r.ignored = r.fallback && use.Selects
		if r.ignored {
			return q, nil
		}

		r.sensitive = use.Sensitive
		r.limited = use.Limited
		r.buckets = use.Buckets
		r.whole = use.Whole

		// Filter by the range as extended to whole buckets. The copy shares the margins with r.
		whole := *r
		whole.Range = use.Whole

		outer := &sql.Query{Pos: q.Pos, Body: q}
		for _, name := range tableNames(q) {
			if r.ColumnOf(name).Time == "" {
				continue
			}
			rows, err := whole.rowsOf(name, use)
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

// rowsOf returns the query that replaces a time series: its rows in the range. If the query also needs rows around the
// range, they are selected from a subquery that includes a margin (see timemargin.go).
func (r *timeRange) rowsOf(table string, use *timeuse.Use) (*sql.Query, error) {
	source := sql.QuoteName(table)
	selected := *r
	c := r.ColumnOf(table)
	weighted := slices.Contains(use.Weighted, table) && c.Label == nil

	if weighted || r.earlier {
		m, err := r.marginOf(table, weighted, r.earlier || slices.Contains(use.Carried, table))
		if err != nil {
			return nil, err
		}
		source = fmt.Sprintf("(SELECT * FROM %s WHERE %s)", source, m.condition())
		if r.earlier {
			selected.From, selected.To = m.start(), r.From
		}
	} else if r.needsOverlapMargin(table, use.Buckets) {
		bound, err := r.overlapBound(table)
		if err != nil {
			return nil, err
		}
		source = fmt.Sprintf("(SELECT * FROM %s WHERE %s)", source, bound)
	}

	rows, err := sql.ParseSelect("SELECT * FROM " + source + " WHERE " + selected.condition(table, use.Buckets))
	if err == nil && weighted {
		rows.Body.(*sql.Select).Range = &sql.TimeRange{Column: c.Time,
			From: selected.From.UnixMicro(), To: selected.End().UnixMicro(), NoPredecessor: r.noPredecessor}
	}
	return rows, err
}

const (
	partialRemedy = " may be partial. Use :from and :to in the query, or range: all"
	partialNotice = "Computed only from rows in the time range: totals and comparisons" + partialRemedy
)

// caveats returns the notices that only the author of the query can act on.
func (r *timeRange) caveats() (notices []string) {
	if r.sensitive {
		notices = append(notices, partialNotice)
	}
	if notice := r.overlapNotice(); notice != "" {
		notices = append(notices, notice)
	}
	return notices
}

// warn adds a notice if the range may have changed values, and not just selected them. r may be nil.
func (r *timeRange) warn(a *Answer) {
	if r == nil || !r.applied {
		return
	}

	a.Notices = append(a.Notices, r.caveats()...)
	if notice := r.marginNotice(); notice != "" && !r.sensitive {
		a.Notices = append(a.Notices, notice+partialRemedy)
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

// unbounded returns a range of all time over the given tables.
func unbounded(tables []engine.TableInfo, now time.Time) timeuse.Range {
	return timeuse.Range{Now: now, Table: func(name string) (ddl.Shape, *column.Schema) {
		t := findTable(tables, name)
		return t.Shape, t.Schema
	}}
}

// isWindowed reports whether the time column of a table is a whole window. The table must have one.
func isWindowed(t *engine.TableInfo) bool {
	return plan.IsWindow(t.Schema.Fields[ddl.Ordinal(t.Schema, t.Shape.Time)].Type)
}

// timeText returns the SQL expression for the time of a table's rows.
func (r *timeRange) timeText(table string) string {
	c := r.ColumnOf(table)
	if len(c.Substitutes) > 0 {
		names := append([]string{c.Time}, c.Substitutes...)
		return "coalesce(" + strings.Join(lists.Map(names, sql.QuoteName), ", ") + ")"
	}
	return r.edgeText(table, c.Time, "start")
}

// edgeText returns the SQL expression for a column. If the column is a window, it selects the edge "start" or "end".
func (r *timeRange) edgeText(table, name, edge string) string {
	if r.IsWindow(table, name) {
		return sql.QuoteName(name) + "." + edge
	}
	return sql.QuoteName(name)
}

// condition returns the SQL condition for the rows in the range, and for the windows and episodes that overlap it.
func (r *timeRange) condition(table string, buckets []timeuse.Bucket) string {
	c := r.ColumnOf(table)
	text := r.timeText(table)
	combinesRows := r.CombinesRows(table, buckets) // a row that only overlaps would add a partial bucket
	switch {
	case c.End != "" && !combinesRows:
		return r.overlap(table)
	case c.Label != nil:
		first := r.From
		if !c.Calendar && c.Period > 0 { // the first window that overlaps
			first = first.Add(time.Microsecond - c.Period)
		}
		return compareTime(text, ">=", timeuse.LabelAt(c.Label, first)) + " AND " +
			compareTime(text, "<=", timeuse.LabelAt(c.Label, r.End().Add(-time.Microsecond)))
	case combinesRows:
		return compareTime(text, ">=", r.From) + r.andBeforeEnd(text, 0)
	}

	// A row overlaps the range if it starts less than its period before r.From. For an instant the period counts as
	// 1 µs, which makes this time >= r.From. offset is how long after the row's start its time column lies.
	offset := c.Offsets[c.Time]
	return compareTime(text, ">", r.From.Add(offset-max(c.Period, time.Microsecond))) + r.andBeforeEnd(text, offset)
}

// andBeforeEnd returns the SQL to append for the end of the range, shifted by offset. It returns "" for an open end.
func (r *timeRange) andBeforeEnd(column string, offset time.Duration) string {
	if r.To.IsZero() {
		return ""
	}
	return " AND " + compareTime(column, "<", r.To.Add(offset))
}

// compareTime returns the SQL that compares a column with a time. column must already be quoted.
func compareTime(column, op string, at time.Time) string {
	return fmt.Sprintf("%s %s TIMESTAMP '%s'", column, op, at.UTC().Format("2006-01-02T15:04:05.000000Z"))
}

// cropsAxis reports whether the range must be applied to the x axis of a chart, because it could not filter any input.
func (r *timeRange) cropsAxis() bool { return !r.applied && !r.ignored && !r.passive }

// isCharted reports whether a time belongs on a chart.
func (r *timeRange) isCharted(us int64) bool {
	if !r.cropsAxis() {
		return true
	}
	return us >= r.From.UnixMicro() && (r.To.IsZero() || us < r.To.UnixMicro())
}

// start returns the time at which a chart of steps or states begins, in µs.
func (r *timeRange) start() int64 {
	if r.ignored {
		return math.MinInt64
	}
	return r.From.UnixMicro()
}

// tableNames returns the distinct tables that a query names, sorted and in lower case.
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
