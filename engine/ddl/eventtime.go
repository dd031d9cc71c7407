package ddl

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/plan"
	"signalbox/engine/plan/coverage"
	"signalbox/engine/sql"
	"signalbox/internal/civil"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// EventTime is the column of a streaming table that follows the event time of its readings, and by which rows age.
type EventTime struct {
	Column string // a timestamp, date or window; empty if there is none, as in a table of current values
	// Period is how much later than the column's value a row's readings can be, such as a month for monthly totals.
	Period time.Duration
}

// probeTime is the event time at which the lengths of periods are measured: inside a long month of a leap year, just
// after a whole hour.
var probeTime = civil.Days(2024, 8, 14)*civil.Day + 1

// EventTime finds the event time column of a relation whose inputs are in the catalog. It prefers a column that no
// revision changes to one such as max(time) of a window.
func (c *Catalog) EventTime(r *Relation) EventTime {
	if fixed := c.eventTime(r, false); fixed.Column != "" {
		return fixed
	}
	return c.eventTime(r, true)
}

// eventTime returns the column that follows event time with the shortest period. If approximate is set, columns that a
// revision may change count too, and the first in the stable order of timeCandidates wins.
func (c *Catalog) eventTime(r *Relation, approximate bool) (best EventTime) {
	if r.Kind != KindStreaming {
		return best
	}

	rows := c.timeCoverage(r, approximate)
	if r.Changelog == plan.Upsert {
		// Current values and running totals do not age.
		isRunningTotal := rows.Cumulative && (approximate || len(r.Key) == 0)
		if rows.Current || isRunningTotal {
			return best
		}
	}

	for _, i := range r.timeCandidates(approximate) {
		f := r.Schema.Fields[i]
		unit := timeUnit(f.Type)
		mayChange := len(r.Key) > 0 && !slices.Contains(r.Key, f.Name)
		if unit == 0 || (mayChange && !approximate) {
			continue
		}

		// At probeTime the column has value, in its own unit. It keeps that value up to the event time until.
		value, until, rises := rows.Step(i)
		if !rises {
			continue
		}
		if !approximate && f.Name == r.Time && f.Type.Kind == column.Timestamp {
			return EventTime{Column: f.Name} // For compatibility, such rows age from this value, without a period.
		}

		period := (time.Duration(max(0, until-value*unit)) * time.Microsecond).Truncate(time.Second)
		if best.Column == "" || (period < best.Period && !approximate) {
			best = EventTime{f.Name, period}
		}
	}
	return best
}

// timeCandidates returns the ordinals of all columns. If stable is set, their order survives edits that add, rename or
// reorder columns. That matters because another time column starts a new table in results.db.
func (r *Relation) timeCandidates(stable bool) (order []int) {
	for i := range r.Schema.Fields {
		order = append(order, i)
	}
	if stable {
		expressions := plan.Expressions(r.Query.Root, nil)
		added := func(i int) uint64 { return r.Edits.added(r.Schema.Fields[i].Name) }
		lists.SortStable(order, func(i, j int) int {
			return cmp.Or(cmp.Compare(added(i), added(j)), cmp.Compare(expressions[i], expressions[j]))
		})
	}
	return order
}

// timeUnit is the unit of a type's values in µs, or 0 if they are not times.
func timeUnit(t column.Type) int64 {
	switch {
	case t.Kind == column.Timestamp, t.Kind == column.TimestampNTZ, plan.IsWindow(t):
		return 1
	case t.Kind == column.Date:
		return civil.Day
	}
	return 0
}

// timeCoverage is coverageFrom at probeTime.
func (c *Catalog) timeCoverage(r *Relation, approximate bool) coverage.Rows {
	return c.coverageFrom(probeTime, r, approximate)
}

// coverageFrom describes how the rows of a relation follow event time, if its streams are complete from start on. It
// follows the inputs through other streaming tables.
func (c *Catalog) coverageFrom(start int64, r *Relation, approximate bool) coverage.Rows {
	type question struct {
		start       int64
		approximate bool
	}
	return Derived(c, r, question{start, approximate}, func() coverage.Rows { return c.deriveCoverage(start, r, approximate) })
}

func (c *Catalog) deriveCoverage(start int64, r *Relation, approximate bool) coverage.Rows {
	if r.Kind != KindStreaming {
		rows := coverage.Source(r.Schema, start)
		rows.Approximate = approximate
		return rows
	}

	rows := coverage.Of(r.Query.Root, start, func(s *plan.Scan) coverage.Rows {
		if input := c.Find(s.Table); input != nil && plan.IsStreaming(s) {
			return c.coverageFrom(start, input, approximate)
		}
		return coverage.Source(s.Out, coverage.Complete)
	})

	if r.Query.Mode == plan.Complete {
		rows.Replace()
	}
	return rows
}

// Compressible reports whether each row has a TIMESTAMP that no revision changes.
func (c *Catalog) Compressible(r *Relation) bool {
	i := r.Schema.Ordinal(c.eventTime(r, false).Column)
	if i < 0 || r.Schema.Fields[i].Type.Kind != column.Timestamp {
		return false
	}

	j := r.Schema.Ordinal(r.Time)
	storedByAnother := j >= 0 && j != i && r.Schema.Fields[j].Type.Kind == column.Timestamp
	mayChange := len(r.Key) == 0 && plan.Any(r.Query.Root, isTopN)
	return !storedByAnother && !mayChange
}

const (
	compressAfter    = "compress_after"
	minCompressAfter = time.Second
)

// readCompressAfter reads OPTIONS (compress_after '1 hour'). It returns a negative duration for 'never'.
func readCompressAfter(o sql.Option) (time.Duration, error) {
	if strings.EqualFold(o.Value, "never") {
		return -1, nil
	}
	age, ok := longDuration(o, minCompressAfter)
	if !ok {
		return 0, Errorf(o.ValuePos, "INVALID_OPTION",
			"compress_after is 'never' or a duration from '1 second' to '100 years', such as '1 hour', not '%s'", o.Value)
	}
	return age, nil
}

// planStorage checks compress_after, sets r.Expires and r.Edits, and notes a change of the plain copy in the step. old is
// nil for a new table.
func (p *planner) planStorage(old, r *Relation, st sql.Statement, s *Step) error {
	if !p.features().Has(feature.StoredResults) {
		return nil
	}

	after := r.Options.CompressAfter
	if after > 0 && !p.next.Compressible(r) {
		return Errorf(st.Position(), "INVALID_OPTION", "compress_after needs rows with a fixed event time: "+
			"select window.start or the reading's time as a TIMESTAMP column of %s, or remove the option", r.Name)
	}

	r.Expires = old == nil || old.Expires || old.Options.Retention != 0
	if old == nil {
		return nil
	}

	p.editColumns(old, r)
	switch {
	case after == old.Options.CompressAfter:
	case after > 0:
		s.Because("programs that open results.db see only its rows of the last " + RetentionText(after))
	case after < 0:
		s.Because("results.db keeps a plain copy of its rows, which takes several times their space")
	default:
		s.Because("programs that open results.db no longer see it, unless sqlite.plain_copy is set")
	}
	return nil
}
