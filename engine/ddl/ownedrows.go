package ddl

import (
	"slices"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/coverage"
	"signalbox/engine/sql"
	"signalbox/internal/civil"
)

// OwnedRows tells which rows of a declared Cassandra table or Kafka topic belong to a streaming table. It follows from
// the plans of the table and of its inputs. Other tables have the zero value, as all do below feature.OwnedRows.
type OwnedRows struct {
	First FirstPeriod // set for a table with write_from

	// The remaining fields are set for a table with cassandra_table.

	// Key extends the table's RowKey by other representations of a window, such as its Unix time. It is zero if the
	// table selects none.
	Key      RowKey
	Grouped  bool     // the rows come from a GROUP BY
	Device   []string // columns that copy the key of a stream
	SubDaily []string // timestamp columns that can have several values in a day
}

// FirstPeriod is the earliest period that starts at or after write_from.
type FirstPeriod struct {
	// Column rises with the periods, and no revision changes it. It is empty if the table has no such column.
	Column string
	// Least is the lowest value of Column in this period. If Column is a window, Least applies to its start.
	Least int64
	// Start is the event time (µs) at which the period starts.
	Start int64
}

// Includes returns a test for the rows that belong to the period or a later one.
func (p FirstPeriod) Includes(rows *column.Batch) func(row int) bool {
	at := rows.Schema.Ordinal(p.Column)
	return func(row int) bool {
		if at < 0 || rows.Cols[at] == nil {
			return false
		}
		d := rows.Cols[at].Datum(row)
		if len(d.L) > 0 { // A window is compared by its start.
			d = d.L[0]
		}
		return !d.Null && d.I >= p.Least
	}
}

// Equal reports whether all fields are equal.
func (o OwnedRows) Equal(other OwnedRows) bool {
	sameColumns := slices.Equal(o.Device, other.Device) && slices.Equal(o.SubDaily, other.SubDaily)
	return sameColumns && o.First == other.First && o.Grouped == other.Grouped && o.Key.Equal(other.Key)
}

// Fields writes or reads the value.
func (o *OwnedRows) Fields(f *codec.Fields) {
	f.Pass(&o.First.Column, &o.First.Least, &o.First.Start, &o.Grouped, &o.Device, &o.SubDaily, &o.Key.Fixed)
	codec.List(f, &o.Key.Parts, func(part *[]string) { f.Pass(part) })
}

// OwnedRows analyses a table whose inputs are in the catalog. It leaves Device to the engine.
func (c *Catalog) OwnedRows(r *Relation) (o OwnedRows) {
	if r.Destinations.WriteFrom != 0 {
		o.First = c.FirstPeriod(r, r.Destinations.WriteFrom)
	}
	if r.Destinations.CassandraTable == "" {
		return o
	}

	o.Key = c.extendedKey(r)
	o.Grouped = c.isGrouped(r)

	clocks := c.clocks(r.Query.Root)
	for i, f := range r.Schema.Fields {
		if plan.IsTimestamp(f.Type) && stepOf(clocks, i) < civil.Day {
			o.SubDaily = append(o.SubDaily, f.Name)
		}
	}
	return o
}

func (c *Catalog) isGrouped(r *Relation) bool {
	return c.anyTable(r, "grouped", func(x *Relation) bool { return len(plan.Aggregates(x.Query.Root)) > 0 })
}

// FirstPeriod finds the first period of a table that starts at or after an event time (µs).
func (c *Catalog) FirstPeriod(r *Relation, from int64) (first FirstPeriod) {
	key := c.rowKey(r)
	clocks := c.clocks(r.Query.Root)
	clocks.Start = from
	for i, f := range r.Schema.Fields {
		if len(key.Parts) > 0 && !slices.Contains(key.Fixed, f.Name) {
			continue
		}
		if _, start, rises := clocks.Step(i); rises && (first.Column == "" || start < first.Start) {
			first = FirstPeriod{Column: f.Name, Least: clocks.FirstCovered(i), Start: start}
		}
	}
	return first
}

// clocks describes how the columns of a node follow event time, in any output mode. A column follows event time, or
// rises, if later readings give it later values, as window.start and to_date(time) do. See package coverage.
func (c *Catalog) clocks(n plan.Node) coverage.Rows {
	return coverage.Of(n, probeTime, func(s *plan.Scan) coverage.Rows {
		input := c.Find(s.Table)
		switch {
		case input == nil || !plan.IsStreaming(s):
			return coverage.Source(s.Out, coverage.Complete)
		case input.Kind == KindStreaming:
			return Derived(c, input, "clocks", func() coverage.Rows { return c.clocks(input.Query.Root) })
		}
		rows := coverage.Source(input.Schema, probeTime)
		rows.Spans = true
		return rows
	})
}

// stepOf returns the difference between successive values of a column, or 0 if it does not follow event time.
func stepOf(clocks coverage.Rows, ordinal int) int64 {
	before, next, rises := clocks.Step(ordinal)
	if !rises {
		return 0
	}
	return clocks.Value(ordinal, next) - before
}

// extendedKey returns OwnedRows.Key. A window that only a date and an hour identify together becomes two parts. For
// example, with hourly windows, the part (start) becomes (start or day) and (start or hour). A destination then has the
// key if it has start, or both day and hour.
func (c *Catalog) extendedKey(r *Relation) RowKey {
	if r.Destinations.Unique != "" {
		return RowKey{}
	}

	roles, parts := c.keyRoles(r.Query.Root)
	key := keyOf(r, roles, parts)

	extended := false
	for part := range parts {
		// Sort the columns that are computed from this part by whether they identify it alone, or only its date or its
		// hour.
		var whole, dates, hours []string
		for i, role := range roles {
			if role.derived == nil || role.derived.part != part+1 {
				continue
			}
			name, step := r.Schema.Fields[i].Name, stepOf(c.clocks(role.derived.groups), part)
			switch isDate := role.derived.isCast(column.Date); {
			case step == 0:
			case step%civil.Second == 0 && role.derived.isUnixTime(), step%civil.Day == 0 && isDate:
				whole = append(whole, name)
			case step%civil.Hour == 0 && isDate:
				dates = append(dates, name)
			case step%civil.Hour == 0 && role.derived.isCall("hour"):
				hours = append(hours, name)
			}
		}

		key.Parts[part] = append(key.Parts[part], whole...)
		extended = extended || whole != nil
		if dates != nil && hours != nil {
			key.Parts = append(key.Parts, slices.Concat(key.Parts[part], hours))
			key.Parts[part] = append(key.Parts[part], dates...)
			extended = true
		}
	}

	if !extended || !key.Within(key.Fixed) {
		return RowKey{}
	}
	return key
}

// derivation is an expression over one timestamp that stands for a part of the key, such as hour(window.start).
type derivation struct {
	whole, time expr.Expr       // the entire expression, and the timestamp in it
	part        int             // see keyRole.part
	groups      *plan.Aggregate // the aggregation that has the key
}

// derivationOf returns the derivation of e, or nil unless e is a chain of single-argument functions over a timestamp in
// the key. input has the roles of the columns that e can refer to.
func derivationOf(e expr.Expr, input []keyRole) *derivation {
	if len(e.Children()) != 1 {
		return nil
	}

	inner := e.Children()[0]
	switch of := roleOf(inner, input); {
	case of.groups != nil && plan.IsTimestamp(inner.Type()):
		return &derivation{whole: e, time: inner, part: of.part, groups: of.groups}
	case of.derived != nil && plainColumn(inner) < 0:
		outer := *of.derived
		outer.whole = e
		return &outer
	}
	return nil
}

// equals reports whether the derivation equals the expression e. It takes both results of a constructor such as expr.Call.
func (d *derivation) equals(e expr.Expr, err error) bool {
	return err == nil && e.String() == d.whole.String()
}

func (d *derivation) isCall(name string) bool { return d.equals(expr.Call(name, d.time)) }

func (d *derivation) isCast(to column.Kind) bool {
	byFunction := to == column.Date && (d.isCall("to_date") || d.isCall("date"))
	return byFunction || d.equals(expr.Cast(d.time, column.Of(to), false))
}

func (d *derivation) isUnixTime() bool {
	functions := []string{"unix_timestamp", "to_unix_timestamp", "unix_seconds", "unix_millis", "unix_micros"}
	return slices.ContainsFunc(functions, d.isCall) || d.isCast(column.BigInt)
}

const writeFrom = "write_from"

func readWriteFrom(o sql.Option, r *Relation) error {
	for _, layout := range []string{time.RFC3339, time.DateTime + "Z07:00", time.DateTime, time.DateOnly} {
		if t, err := time.ParseInLocation(layout, o.Value, time.UTC); err == nil && t.Unix() > 0 {
			r.Destinations.WriteFrom = t.UnixMicro()
			return nil
		}
	}
	return Errorf(o.ValuePos, "INVALID_OPTION", "write_from is a fixed time after 1970, such as "+
		"'2026-03-02T00:00:00+02:00', or '2026-03-02' for midnight in UTC, not '%s'", o.Value)
}

// checkWriteFrom refuses write_from if no column tells the period of a row.
func (c *Catalog) checkWriteFrom(r *Relation, written []sql.Option) error {
	i := slices.IndexFunc(written, func(o sql.Option) bool { return o.Key == writeFrom })
	if i < 0 || c.FirstPeriod(r, r.Destinations.WriteFrom).Column != "" {
		return nil
	}
	return Errorf(written[i].Pos, "INVALID_OPTION", "write_from needs a column that tells when the period of each row "+
		"starts, and %s has none: select window.start, the date that it groups by, or the time of the reading. "+
		"Current values have no period, so remove the option from such a table", r.Name)
}
