package ddl

import (
	"fmt"
	"slices"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

const (
	oneDay       = 24 * time.Hour
	daysIn4Years = 4*365 + 1
	maxMonths    = 100 * 12

	minRetention = time.Minute
	maxRetention = maxMonths / 48 * daysIn4Years * oneDay
)

// readRetention reads OPTIONS (retention '5 years').
func readRetention(o sql.Option) (time.Duration, error) {
	retention, ok := longDuration(o, minRetention)
	if !ok {
		return 0, Errorf(o.ValuePos, "INVALID_OPTION",
			"retention is a duration from '1 minute' to '100 years', such as '30 days', not '%s'", o.Value)
	}
	return retention, nil
}

// longDuration reads a duration from least to maxRetention. Unlike duration, it accepts months and years. They have
// their average length, a 48th of four years per month, and the total is rounded up to days.
func longDuration(o sql.Option, least time.Duration) (d time.Duration, ok bool) {
	micros, err := duration(o)
	if months, days, rest, bad := expr.ParseInterval(o.Value); bad == nil && months > 0 && months <= maxMonths {
		// Four years have 48 months, and adding 47 rounds the division up.
		whole := (int64(months)*daysIn4Years+47)/48 + int64(days)
		micros = whole*oneDay.Microseconds() + int64(rest)
		err = nil
	}
	ok = err == nil && micros >= least.Microseconds() && micros <= maxRetention.Microseconds()
	return time.Duration(micros) * time.Microsecond, ok
}

// RetentionText formats a retention for messages.
func RetentionText(d time.Duration) string {
	switch {
	case d > oneDay && d%oneDay == 0:
		return fmt.Sprintf("%d days", d/oneDay)
	case d == time.Hour:
		return "1 hour"
	case d > time.Hour && d%time.Hour == 0:
		return fmt.Sprintf("%d hours", d/time.Hour)
	}
	return d.String()
}

// retentionChange describes the new retention in the reason of a step.
func (r *Relation) retentionChange() string {
	if r.Options.Retention == 0 {
		return "its retention is the default"
	}
	return "its retention is " + RetentionText(r.Options.Retention)
}

// HasLongPeriods reports whether each row of a table stands for a day or longer, so that the default retention does not
// apply. Such rows are few, and bills and reports need them for years. The table's inputs must be in the catalog.
func (c *Catalog) HasLongPeriods(r *Relation) bool {
	return Derived(c, r, "long periods", func() bool { return c.deriveLongPeriods(r) })
}

func (c *Catalog) deriveLongPeriods(r *Relation) bool {
	if r.Kind != KindStreaming || c.rowSpacing(r) < oneDay {
		return false
	}
	if apart := spacing(r.Query.Root); apart > 0 && apart < oneDay.Microseconds() {
		return false // it shows only the date of shorter windows
	}
	if slices.ContainsFunc(plan.Aggregates(r.Query.Root), combinesHours) {
		return true
	}

	// Without such an aggregation, a table can have a row for each row of its inputs, even if it shows only their date.
	return !slices.ContainsFunc(r.Reads, func(name string) bool {
		input := c.Find(name)
		return input != nil && (input.Kind == KindStream || (input.Kind == KindStreaming && !c.HasLongPeriods(input)))
	})
}

// combinesHours reports whether an aggregation of a stream can put the readings of many hours into one group. That is
// not true of sessions, or of groups such as date(time), hour(time).
func combinesHours(a *plan.Aggregate) bool {
	isSession := a.Window >= 0 && a.Kind == plan.SessionWindow
	return plan.IsStreaming(a) && !isSession && !slices.ContainsFunc(a.Keys, isTimeOfDay)
}

// isTimeOfDay reports whether an expression is computed from timestamps alone, and has another value in most hours of a
// day. A key with a few values, such as a day and a night tariff, does not count.
func isTimeOfDay(key expr.Expr) bool {
	const samples, apart = 24, 61 * time.Minute // so that the minutes differ too

	if _, isColumn := expr.ColumnOrdinal(key); isColumn {
		return false // it may be a day already
	}

	values := map[string]bool{}
	for i := range int64(samples) {
		sample := expr.Rewrite(key, func(e expr.Expr) expr.Expr {
			if _, isColumn := expr.ColumnOrdinal(e); isColumn && e.Type().Kind == column.Timestamp {
				return expr.NewLiteral(e.Type(), column.I64(probeTime+i*apart.Microseconds()))
			}
			return e
		})
		if len(expr.Columns(nil, sample)) > 0 {
			return false
		}

		if value, err := expr.EvalDatum(sample); err == nil {
			values[fmt.Sprint(value)] = true
		}
	}
	return len(values) > samples/2
}

// rowSpacing returns how far apart the successive values of a table's finest time column are. It is 0 for a table
// without an event time.
func (c *Catalog) rowSpacing(r *Relation) time.Duration {
	at := c.EventTime(r)
	if at.Column == "" {
		return 0
	}

	var steps []time.Duration
	rows := c.timeCoverage(r, false)
	for i, f := range r.Schema.Fields {
		if value, until, rises := rows.Step(i); rises && timeUnit(f.Type) != 0 {
			steps = append(steps, time.Duration((rows.Value(i, until)-value)*timeUnit(f.Type))*time.Microsecond)
		}
	}
	if steps == nil {
		return at.Period // the column is one such as max(time), which lies inside the period
	}
	return slices.Min(steps)
}
