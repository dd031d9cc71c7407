package api

import (
	"slices"
	"strings"

	"signalbox/core/web/timeuse"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

// This file reports whether the time range of a request was applied, so that a dashboard panel never shows a range that
// its query did not use.

// coversByPrecedence decides what a whole query covers: the first of these values that one of its tables has.
var coversByPrecedence = []string{
	timeuse.CoversRange, timeuse.CoversQuery, timeuse.CoversAll, timeuse.CoversLatest, timeuse.CoversStatic,
}

// presentState are the system tables of latest values.
var presentState = []string{"alerts", "agents$status"}

// scannedTables lists what a plan reads, in lower case, without the values of parameters.
func scannedTables(root plan.Node) (names []string) {
	for s := range plan.Scans(root) {
		name := strings.ToLower(s.Table)
		if !slices.Contains(names, name) && !strings.HasPrefix(name, paramTablePrefix) {
			names = append(names, name)
		}
	}
	return names
}

// rangeReport says which period the result of a query covers. Call it after the query has run.
func (p *panel) rangeReport() *timeuse.Report {
	report := &timeuse.Report{}
	for _, name := range p.scanned {
		report.Tables = append(report.Tables, p.tableReport(name))
	}

	for _, covers := range coversByPrecedence {
		if slices.ContainsFunc(report.Tables, func(t timeuse.TableReport) bool { return t.Covers == covers }) {
			report.Covers = covers
			break
		}
	}

	r := p.within
	switch {
	case r == nil:
	case r.isBound():
		report.Covers = timeuse.CoversRange
	case r.bindsFrom || r.bindsTo:
		report.Covers = timeuse.CoversQuery
	case r.applied:
		report.Caveat = strings.Join(r.caveats(), ", ") // as in the header of notices
	}
	return report
}

// tableReport says which rows of one table the query has seen.
func (p *panel) tableReport(name string) timeuse.TableReport {
	r := p.within
	table := findTable(p.tables, name)
	shape := unbounded(p.tables, p.now).ColumnOf(name)
	report := timeuse.TableReport{Name: name, Covers: timeuse.CoversAll}

	switch {
	case table.Kind == ddl.KindStatic:
		report.Covers = timeuse.CoversStatic
	case table.Shape.Kind == "latest" || slices.Contains(presentState, name):
		report.Covers = timeuse.CoversLatest
	case r != nil && r.applied && shape.Time != "":
		filtered := r.whole.ColumnOf(name)
		report.Covers = timeuse.CoversRange
		report.Column = filtered.Time
		if !r.whole.CombinesRows(name, r.buckets) {
			report.End = filtered.End
		}
	case r != nil && (r.bindsFrom || r.bindsTo):
		report.Covers = timeuse.CoversQuery
	case p.selects && (r == nil || !r.applied): // otherwise the condition may be about a table that is filtered
		report.Covers = timeuse.CoversQuery
	}
	return report
}

// chartReport is rangeReport for a chart, whose x axis may have applied the range.
func (p *panel) chartReport(axis string, cropsAxis bool) *timeuse.Report {
	report := p.rangeReport()
	if cropsAxis {
		report.Covers = timeuse.CoversRange
		report.Axis = axis
	}
	return report
}
