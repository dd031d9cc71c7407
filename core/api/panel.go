package api

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"time"

	"signalbox/core/web/semantics"
	"signalbox/core/web/timeuse"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// minOpenEnd is the largest gap after a device's last reading that a time-weighted duration may leave out without a
// notice.
const minOpenEnd = time.Minute

const openEndNotice = "Counted only up to each device's last reading. " +
	"If devices report on change, set extend_last: true"

// panel collects what a dashboard needs to know about a query besides its rows. It serves one request.
type panel struct {
	tables []engine.TableInfo
	within *timeRange // nil if the request has no range
	now    time.Time
	extend bool // extend_last=true: each device's last values hold until the end of the range

	// describe sets these fields each time the query is planned.
	semantics.Result
	// allTime is set if the query reads a time series without any range or time condition, or if the request has a
	// range that finds nothing to filter.
	allTime     bool
	scanned     []string // see scannedTables
	selects     bool     // the query has a condition on time
	readsLatest bool     // the query reads a table of latest values, and no table of totals by period

	// stopsEarly is set while the query runs, if a duration ends at a device's last reading, more than minOpenEnd
	// before the end of the range or the present.
	stopsEarly bool
}

// readPanel returns nil unless a request is for a chart, or has describe=true, extend_last=true or sheet_zone.
func readPanel(tables func() []engine.TableInfo, q url.Values, within *timeRange, now time.Time) *panel {
	p := &panel{within: within, now: now, extend: q.Get("extend_last") == "true"}
	switch {
	case !isChart(q.Get("format")) && q.Get("describe") != "true" && !p.extend && !q.Has("sheet_zone"):
		return nil
	case within != nil:
		p.tables = within.tables
	default:
		p.tables = tables()
	}
	return p
}

func isChart(format string) bool { return format == "svg" || format == "chart" }

// observe returns a dialect that fills in p while the query is planned and run. p may be nil.
func (p *panel) observe(d engine.Dialect) engine.Dialect {
	if p == nil {
		return d
	}

	end := p.now
	if p.within != nil && p.within.End().Before(end) {
		end = p.within.End()
	}
	d.OpenEnds = &plan.OpenEnds{Until: p.now.UnixMicro(), Extend: p.extend, Found: func(at int64) {
		p.stopsEarly = p.stopsEarly || end.Sub(time.UnixMicro(at)) > minOpenEnd
	}}

	restrict := d.Rewrite
	d.Rewrite = func(q *sql.Query, root plan.Node) (*sql.Query, error) {
		p.describe(root)
		if restrict == nil {
			return q, nil
		}
		return restrict(q, root)
	}
	return d
}

// describe records what the plan of the query shows.
func (p *panel) describe(root plan.Node) {
	p.Result = semantics.Describe(root, catalogOf(p.tables))
	p.stopsEarly = false
	p.scanned = scannedTables(root)

	always := unbounded(p.tables, p.now)
	readsSeries := false
	p.selects = timeuse.Selects(root, always)
	for s := range plan.Scans(root) {
		isSeries := always.ColumnOf(strings.ToLower(s.Table)).Time != ""
		readsSeries = readsSeries || isSeries
		p.readsLatest = p.readsLatest || (!isSeries && findTable(p.tables, s.Table).Kind == ddl.KindStreaming)
	}

	// Decide allTime. A range that finds no time series to filter has no effect on a streaming table. This test needs
	// readsLatest before tables of periods are excluded from it.
	if p.within != nil && !p.within.passive && !readsSeries {
		p.allTime = p.readsLatest
	}
	p.readsLatest = p.readsLatest && !p.ReadsPeriods
	if p.within == nil && readsSeries {
		p.allTime = !p.selects
	}
}

// columns describes the result. p may be nil.
func (p *panel) columns() []semantics.Column {
	if p == nil {
		return nil
	}
	return p.Columns
}

// hasUTCDays reports whether the result depends on days that begin at midnight UTC.
func (p *panel) hasUTCDays() bool {
	return p.UTCDays || (p.ReadsUTCDays && p.within != nil && p.within.applied)
}

// warn adds a notice if a duration may be too short. p may be nil.
func (p *panel) warn(a *Answer) {
	if p != nil && p.stopsEarly {
		a.Notices = append(a.Notices, openEndNotice)
	}
}

// head returns the start of the JSON response, like appendHead, but adds what is known about the query. p may be nil.
func (p *panel) head(index uint64, s *column.Schema) []byte {
	sameName := func(c semantics.Column, f column.Field) bool { return c.Name == f.Name }
	if p == nil || !slices.EqualFunc(p.Columns, s.Fields, sameName) { // the columns differ for EXPLAIN ANALYZE
		return appendHead(nil, index, s)
	}

	head, _ := json.Marshal(struct {
		Index   uint64             `json:"index"`
		Columns []semantics.Column `json:"columns"`
		AllTime bool               `json:"all_time,omitempty"`
		UTCDays bool               `json:"utc_days,omitempty"`
		Range   *timeuse.Report    `json:"range"`
	}{index, p.Columns, p.allTime, p.hasUTCDays(), p.rangeReport()})
	return append(head[:len(head)-1], `,"rows":[`...) // replaces the closing brace
}

// findTable returns the zero value for an unknown name.
func findTable(tables []engine.TableInfo, name string) engine.TableInfo {
	for i := range tables {
		if strings.EqualFold(tables[i].Name, name) {
			return tables[i]
		}
	}
	return engine.TableInfo{}
}

func catalogOf(tables []engine.TableInfo) semantics.Catalog {
	return func(name string) semantics.Table {
		t := findTable(tables, name)
		return semantics.Table{Entity: t.Entity, Key: t.Key, Plan: t.Plan}
	}
}
