package dashboard

import (
	"fmt"
	"slices"
	"time"

	"signalbox/core/web/timeuse"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/quantity"
	"signalbox/internal/usertime"
)

// PartialWarnings lists the panels whose values depend on rows that their time range leaves out. table looks up a
// table, as timeuse.Range.Table does.
func (p *Page) PartialWarnings(planOf Planner, table func(string) (ddl.Shape, *column.Schema)) (warnings []string) {
	var planned plan.Node // set by the last call of compile
	compile := p.WithSamples(func(query string) (_ *column.Schema, err error) {
		if planned, err = planOf(query); err != nil {
			return nil, err
		}
		return planned.Schema(), nil
	})

	for _, q := range p.queries() {
		name := q.ownRange
		if name == "" || name == pageRange {
			name = p.Range
		}
		if name == AllTime || !q.isFiltered() {
			continue
		}
		if _, err := compile(q.text); err != nil { // Problems reports it
			continue
		}

		// In a plan that is only checked, now() is the epoch.
		now := time.Unix(0, 0)
		use := timeuse.Of(planned, timeuse.Range{From: now.Add(-longestOf(name)), Now: now, Table: table})
		// The automatic range yields to a query that has its own condition on time.
		yields := name == "" && use.Selects
		if use.Sensitive && !yields {
			warnings = append(warnings, fmt.Sprintf("%s %q is computed only from rows in the time range, so its totals and "+
				"comparisons may be partial; if it needs earlier rows, select them with :from and :to", q.kind, q.title))
		}
	}
	return warnings
}

// isFiltered reports whether the node filters the query's input by the time range. It does not if the query uses :from
// or :to itself.
func (q panelQuery) isFiltered() bool {
	params := sql.NamedParams(q.text)
	if slices.Contains(params, "from") || slices.Contains(params, "to") {
		return false
	}
	return !q.unranged || slices.Contains(params, "interval")
}

// longestOf returns how far back a range can reach. The automatic range, which has no name, counts as one day.
func longestOf(name string) time.Duration {
	const day = 24 * time.Hour
	if IsLength(name) {
		length, _ := quantity.Duration(name)
		return length
	}

	newYearsEve := time.Date(2023, 12, 31, 0, 0, 0, 0, time.UTC) // it ends a week, a month and a year
	start, _, ok := usertime.Calendar(name, newYearsEve)
	if !ok {
		return day
	}
	return newYearsEve.Add(day).Sub(start)
}
