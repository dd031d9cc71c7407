package sparkjob

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// Period relates the rows of a table to the times of their readings, so that the job can tell closed rows from open
// ones. The expressions are Spark SQL. They number the periods in order of time, usually by their start in µs.
type Period struct {
	OfRow       string // the period of a row, from its key columns or its time
	First, Last string // the first and last period that a reading counts in, from its TIMESTAMP _time
	Lateness    int64  // how long a period accepts backlogs, µs
	WholeDays   bool   // a period lasts a day or more
	ByDate      bool   // _time is the time by which the archive is partitioned
	Evicted     bool   // Spark drops the state of a period after Lateness
}

// rowPeriod returns the Period of a table with one row per reading, or nil if the table has no time column.
func rowPeriod(t Table, timeColumn string) *Period {
	if timeColumn == "" {
		return nil
	}
	const reading = "unix_micros(_time)"
	return &Period{OfRow: micros(quote(timeColumn)), First: reading, Last: reading, ByDate: t.Unbounded == ""}
}

// groupPeriod returns the Period of a table with one row per group of an aggregation, or nil if its rows never close.
func (j *Job) groupPeriod(info engine.TableInfo, a *plan.Aggregate) *Period {
	if a.EventKey < 0 {
		return nil
	}

	p := &Period{
		Lateness:  info.Options.AllowedLateness + delayOf(a) + archiveSkew.Microseconds(),
		WholeDays: plan.Period(a) >= (23 * time.Hour).Microseconds(),
		Evicted:   !a.Computed,
	}

	if !a.IsWindowKey(a.EventKey) {
		p.OfRow = computedStart(info, a)
		p.First, p.ByDate = j.overTime(a.Input, a.Keys[a.EventKey])
		p.Last = p.First
	} else if w := firstWindow(a); w != nil {
		p.OfRow = windowStart(info, w)
		var at string
		at, p.ByDate = j.overTime(w.Input, w.Time)
		if at != "" {
			// start rounds a time down to the start of a window, given the windows' offset and slide. Sliding windows
			// overlap, so the first window of a reading is found by going back Size-Slide before rounding.
			const start = "%[1]s - pmod(%[1]s - (%[2]d), %[3]d)"
			p.First = fmt.Sprintf(start, fmt.Sprintf("%s - %d", at, w.Size-w.Slide), w.Start, w.Slide)
			p.Last = fmt.Sprintf(start, at, w.Start, w.Slide)
		}
	}

	if p.OfRow == "" || p.First == "" {
		return nil
	}
	return p
}

func firstWindow(root plan.Node) *plan.TimeAssign {
	for n := range plan.All(root) {
		if w, ok := n.(*plan.TimeAssign); ok {
			return w
		}
	}
	return nil
}

// overGroups returns the named result column as an expression over the aggregation's output.
func overGroups(info engine.TableInfo, name string) expr.Expr {
	i := info.Schema.Ordinal(name)
	_, made, _ := plan.Origin(info.Plan, expr.NewColumn(i, name, info.Schema.Fields[i].Type))
	return made
}

// windowStart returns Spark SQL for the start of a row's window in µs, or "" if the table has no time column. That
// column may hold the window itself, its start (field 0) or its end (field 1).
func windowStart(info engine.TableInfo, w *plan.TimeAssign) string {
	if info.Time == "" {
		return ""
	}
	switch field, isEdge := expr.FieldOrdinal(overGroups(info, info.Time)); {
	case !isEdge:
		return micros(quote(info.Time) + ".start")
	case field == 1:
		return fmt.Sprintf("%s - %d", micros(quote(info.Time)), w.Size)
	}
	return micros(quote(info.Time))
}

// computedStart returns Spark SQL for the aggregation's event time key in µs, in terms of the result's key columns. It
// is for a key that an expression computes, such as date_trunc('DAY', time), rather than a window.
func computedStart(info engine.TableInfo, a *plan.Aggregate) string {
	names := map[string]string{}
	for _, name := range info.Key {
		if key, plain := expr.ColumnOrdinal(overGroups(info, name)); plain {
			names[a.Keys[key].String()] = name
		}
	}

	start := expr.Rewrite(a.Keys[a.EventKey], func(e expr.Expr) expr.Expr {
		if name, isKey := names[e.String()]; isKey {
			return verbatim(e, quote(name))
		}
		return e
	})
	return micros(sparkSQL(start))
}

// overTime translates e, an expression over the rows of n, to Spark SQL over _time with a result in µs. text is "" if
// that is not possible. byDate is the value for Period.ByDate.
func (j *Job) overTime(n plan.Node, e expr.Expr) (text string, byDate bool) {
	from, made, _ := plan.Origin(n, e)
	scan, isScan := from.(*plan.Scan)
	if isScan && slices.Equal(expr.Columns(nil, made), []int{scan.Out.Time}) {
		_, byDate = expr.Earliest(made)
	}
	if !byDate {
		made = plan.OverTime(n, e)
		byDate = !plan.Any(n, func(n plan.Node) bool { return whyUnbounded(n) != "" })
	}

	if made == nil {
		return "", false
	}

	for s := range plan.Scans(n) {
		if t := j.table(s.Table); t != nil && t.Unbounded != "" {
			byDate = false
		}
	}

	made = expr.Rewrite(made, func(e expr.Expr) expr.Expr {
		if _, isColumn := expr.ColumnOrdinal(e); isColumn {
			return verbatim(e, "_time")
		}
		return e
	})
	return micros(sparkSQL(made)), byDate
}

func micros(time string) string { return "unix_micros(timestamp(" + time + "))" }

// verbatim returns a placeholder that has the type of e and prints as text.
func verbatim(e expr.Expr, text string) expr.Expr { return expr.NewColumn(-1, text, e.Type()) }

// sparkSQL prints an expression of the functions that expr.Earliest accepts.
func sparkSQL(root expr.Expr) string {
	return expr.Rewrite(root, func(e expr.Expr) expr.Expr {
		kind := e.Type().Kind
		if value, constant := expr.Constant(e); constant && (kind == column.IntervalDT || kind == column.IntervalYM) {
			return verbatim(e, expr.Text(e.Type(), value))
		}
		if expr.TimePart(e) >= 0 {
			return verbatim(e, strings.TrimPrefix(e.String(), "extract_"))
		}
		return e
	}).String()
}
