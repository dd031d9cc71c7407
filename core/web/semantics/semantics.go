// Package semantics derives from a query's plan what its columns mean beyond their types: the period that a time labels,
// whether it is a wall time (what a local clock shows, as opposed to an instant), whether a column identifies a
// device, and which column says how old a value is.
//
// It follows columns through the plans of streaming tables down to the streams, and reads no rows. A fact that it
// cannot derive is left out.
package semantics

import (
	"slices"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/zone"
)

// Facts describe a column. The zero value means that nothing is known.
type Facts struct {
	// DeviceKey is the name of the device key column that this column is a copy of.
	DeviceKey string `json:"device_key,omitempty"`
	// ExtraKey marks a key that a table groups by in addition to the key of its stream. It may name a part of a device,
	// such as a door, or be a value, such as a setpoint.
	ExtraKey bool `json:"-"`

	// WallTime marks values that are what a clock or a calendar shows. They are written as if they were UTC.
	WallTime bool `json:"wall_time,omitempty"`
	// Zone is the time zone of a wall time. For an instant, it is the zone in which its periods are local.
	Zone string `json:"zone,omitempty"`
	// Period is the length of the bucket that a value labels, as in ISO 8601: PT900S, P1D or P3M.
	Period string `json:"period,omitempty"`
	// PeriodEnd marks values that label the end of their bucket, or its last date.
	PeriodEnd bool `json:"period_end,omitempty"`

	// Newest marks the time of the newest reading that went into a row, as max(time) gives it.
	Newest bool `json:"newest_time,omitempty"`
	// TimeColumn names the column that says when this value was measured, if not every reading has the value.
	TimeColumn string `json:"time_column,omitempty"`

	period period // the bucket that Period and PeriodEnd describe
}

// Column is a column of a result.
type Column struct {
	Name string `json:"name"`
	Type string `json:"type"`
	Facts
}

// Table is what the catalog knows of a stream or table.
type Table struct {
	Entity []string  // the columns that tell one device from another
	Key    []string  // the columns that identify a row
	Plan   plan.Node // nil unless it is a streaming table
}

// Catalog finds a stream or table. It returns the zero Table for an unknown name.
type Catalog func(name string) Table

// Result describes the result of a query.
type Result struct {
	Columns []Column
	// UTCDays is set if the query shows, groups by or compares days or longer periods that begin at midnight UTC.
	UTCDays bool
	// ReadsUTCDays is set if the query reads a table whose key has such periods. A time range selects whole rows of
	// that table.
	ReadsUTCDays bool
	// ReadsPeriods is set if the query reads a table whose key has a time or a function of a time.
	ReadsPeriods bool
}

// Describe describes the result of a plan.
func Describe(root plan.Node, tables Catalog) (r Result) {
	t := newTracer(tables)
	r.Columns = t.columns(root)

	for i := range r.Columns {
		r.UTCDays = r.UTCDays || t.column(root, i).hasUTCDays()
	}
	for n := range plan.All(root) {
		for _, e := range groupedOrCompared(n) {
			r.UTCDays = r.UTCDays || t.derive(n, e).hasUTCDays()
		}
	}

	for s := range plan.Scans(root) {
		key := t.table(s).Key
		for i, f := range s.Out.Fields {
			if slices.Contains(key, f.Name) {
				r.ReadsUTCDays = r.ReadsUTCDays || t.column(s, i).hasUTCDays()
				r.ReadsPeriods = r.ReadsPeriods || t.column(s, i).source != nil
			}
		}
	}
	return r
}

// OfTable describes the columns of a stream or table.
func OfTable(name string, s *column.Schema, tables Catalog) []Column {
	return newTracer(tables).columns(&plan.Scan{Table: name, Out: s})
}

// ZoneOfDays returns the zone at whose midnight the periods in a column of a table begin. It returns "" unless they are
// days or longer periods.
func ZoneOfDays(s *plan.Scan, name string, tables Catalog) string {
	i := slices.IndexFunc(s.Out.Fields, func(f column.Field) bool { return f.Name == name })
	if i < 0 {
		return ""
	}
	return newTracer(tables).column(s, i).zoneOfDays()
}

func (t *tracer) columns(n plan.Node) (columns []Column) {
	for i, f := range n.Schema().Fields {
		columns = append(columns, Column{f.Name, f.Type.String(), t.column(n, i).facts()})
	}
	t.describeAges(n, columns)
	return columns
}

// groupedOrCompared lists the grouping keys of a node, or the operands of its conditions.
func groupedOrCompared(n plan.Node) (list []expr.Expr) {
	switch n := n.(type) {
	case *plan.Aggregate:
		return n.Keys
	case *plan.Filter:
		for _, cond := range plan.SplitAnd(n.Cond) {
			if _, isNullTest := expr.NotNull(cond); !isNullTest {
				list = append(list, cond.Children()...)
			}
		}
	}
	return list
}

// facts converts what the tracer knows of a column to its public form.
func (v value) facts() Facts {
	f := Facts{DeviceKey: v.key, ExtraKey: v.extra}
	kind := v.expr.Type().Kind
	if !isTime(kind) {
		return f
	}

	f.DeviceKey, f.ExtraKey = "", false // a time in a key, such as the start of a trip, does not identify a device
	f.WallTime = kind != column.Timestamp || v.clock != utc
	f.period = v.period()
	f.Period = f.period.String()
	f.PeriodEnd = f.period.labelsEnd

	if f.WallTime {
		f.Zone = v.clock
	} else if f.Period != "" && v.calendar != utc {
		f.Zone = v.calendar
	}
	return f
}

// Location returns the column's time zone. If it has none, Location returns its argument.
func (f Facts) Location(otherwise *time.Location) *time.Location {
	if place, ok := zone.Find(f.Zone); ok && f.Zone != "" {
		return place
	}
	return otherwise
}

func (t *tracer) table(s *plan.Scan) Table {
	name, _, _ := strings.Cut(s.Table, "$") // as in NAME$history, whose columns are matched by name
	return t.tables(name)
}

func isTime(k column.Kind) bool {
	return k == column.Timestamp || k == column.TimestampNTZ || k == column.Date
}
