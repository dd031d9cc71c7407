package ddl

import (
	"slices"
	"strings"
	"time"

	"signalbox/engine/civil"
	"signalbox/engine/column"
	"signalbox/engine/internal/coverage"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// EventTime is the column of a streaming table that follows the event time of its readings, and by which rows age.
type EventTime struct {
	Column string // a timestamp, date or window; "" = none, as in a table of current values
	// Period is how much later than the column's value a row's readings can be, such as a month for monthly totals.
	Period time.Duration
}

// probeTime is where periods are measured: inside a long month of a leap year, just after a whole hour.
var probeTime = civil.Days(2024, 8, 14)*civil.Day + 1

// EventTime finds the event time column of a relation whose inputs are in the catalog.
func (c *Catalog) EventTime(r *Relation) (best EventTime) {
	if r.Kind != KindStreaming {
		return best
	}
	rows := c.timeCoverage(r)
	if r.Changelog == plan.Upsert && (rows.Current || rows.Cumulative && len(r.Key) == 0) {
		return best
	}
	for i, f := range r.Schema.Fields {
		unit := timeUnit(f.Type)
		mayChange := len(r.Key) > 0 && !slices.Contains(r.Key, f.Name)
		if unit == 0 || mayChange {
			continue
		}
		value, until, rises := rows.Step(i)
		if !rises {
			continue
		}
		if f.Name == r.Time && f.Type.Kind == column.Timestamp {
			return EventTime{Column: f.Name} // such rows have always aged from this value
		}
		period := (time.Duration(max(0, until-value*unit)) * time.Microsecond).Truncate(time.Second)
		if best.Column == "" || period < best.Period {
			best = EventTime{f.Name, period}
		}
	}
	return best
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

func (c *Catalog) timeCoverage(r *Relation) coverage.Rows {
	if r.Kind != KindStreaming {
		return coverage.Source(r.Schema, probeTime)
	}
	rows := coverage.Of(r.Query.Root, probeTime, func(s *plan.Scan) coverage.Rows {
		if input := c.Find(s.Table); input != nil && plan.IsStreaming(s) {
			return c.timeCoverage(input)
		}
		return coverage.Source(s.Out, coverage.Complete)
	})
	if r.Query.Mode == plan.Complete {
		rows.Replace()
	}
	return rows
}

// Compressible reports whether each row has a TIMESTAMP that no revision changes.
func (r *Relation) Compressible(t EventTime) bool {
	i := r.Schema.Ordinal(t.Column)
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

// compressAfter reads OPTIONS (compress_after '1 hour').
func (s *State) compressAfter(o sql.Option) (time.Duration, error) {
	if !s.StoredResults {
		return 0, Errorf(o.Pos, "UNSUPPORTED_FEATURE",
			"OPTIONS (compress_after …) needs feature level 4: finish the upgrade of all nodes")
	}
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

// planStorage decides how the stored rows of a new or changed table are kept, and adds that to its step.
func (p *planner) planStorage(old, r *Relation, st sql.Statement, s *Step) error {
	if !p.StoredResults {
		return nil
	}
	after := r.Options.CompressAfter
	if after > 0 && !r.Compressible(p.next.EventTime(r)) {
		return Errorf(st.Position(), "INVALID_OPTION", "compress_after needs rows with a fixed event time: "+
			"select window.start or the reading's time as a TIMESTAMP column of %s, or remove the option", r.Name)
	}
	r.Expires = old == nil || old.Expires || old.Options.Retention != 0
	if old == nil {
		return nil
	}
	p.editColumns(old, r)
	if before := old.Options.CompressAfter; after > 0 && after != before {
		s.Because("results.db compresses rows after " + RetentionText(after) + ", and then only Signalbox can read them")
	} else if after <= 0 && before > 0 {
		s.Because("results.db restores plain rows, which take several times the space")
	}
	return nil
}
