package ddl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/property"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// This file turns the derived property.Shape of a table into a Shape with column names, and applies the options
// table_kind, time_column and end_column. It uses these terms of package property:
//
//   - A time rises if its column grows with the time of the row. A date does, but a weekday does not.
//   - Its label is the expression that computes it from the time of a reading or the start of a window.
//   - Its role says how well it represents the row. Own is the row's own time, and Inside is one such as max(time).
//   - Its edge says whether it is the start or the end of an episode.
//   - It is declared if time_column names it.

// Shape says what the rows of a relation are about. It is for time ranges, maps and pages.
//
// Nothing that is stored or sent may depend on it, because it improves with releases and users can override it. The
// only exception is Point, whose comment gives the consequences. Sinks, retention and rules use Keys, RowKey and
// EventTime, which are fixed. For the keys behind row IDs, see engine/plan/property/DESIGN.md.
type Shape struct {
	// Kind is series, periods, episodes or latest, see property.TableKind. It is "" for a static table. An episode is a
	// stretch of time that the readings delimit, such as a trip.
	Kind string
	// Key has columns that identify a row, and Entity those that say what it is about, such as a device.
	Key, Entity []string
	// Single says that there is never more than one row.
	Single bool

	// Time is the column by which a time range selects rows. If it is a window, its start is used. If Time is empty, a
	// range selects all rows.
	Time string
	// End is the column at which an episode ends. If it is a window, its end is used. If End is empty, a row stands for
	// its Time or Period.
	End string
	// EndLabel computes End from the time at which the episode ends, which is its column 0.
	EndLabel expr.Expr
	// StoredEdge is whichever of Time and End the episodes are stored by, provided that it is never NULL. Only a bound
	// on this column reduces the rows that are read.
	StoredEdge string
	// HasDeclaredEdge says that an option has named Time or End.
	HasDeclaredEdge bool
	// Substitutes give the time of a row whose Time is NULL, as the other side of an outer join does.
	Substitutes []string
	// Period is the length of a row's window or calendar period, or 0 if it has none.
	Period time.Duration
	// Calendar says that Period is the typical length of the periods that Label names.
	Calendar bool
	// Label computes Time from a reading's time, which is its column 0. It is set for a calendar period or a local time.
	Label expr.Expr
	// Offsets has the columns that lie a fixed time after the reading or the start of the window, unless there is a Label.
	Offsets map[string]time.Duration
}

// shapeOptions are the options that override the derived shape of a table.
type shapeOptions struct {
	kind      property.TableKind
	time, end string
}

const (
	tableKind  = "table_kind"
	timeColumn = "time_column"
	endColumn  = "end_column"
)

func isShapeOption(key string) bool { return key == tableKind || key == timeColumn || key == endColumn }

// readShapeOptions reads the options of an analysed table.
func readShapeOptions(written []sql.Option, r *Relation) error {
	kinds := []property.TableKind{property.Series, property.Periods, property.Episodes, property.Latest}
	for _, o := range written {
		switch o.Key {
		case tableKind:
			r.overrides.kind = property.TableKind(strings.ToLower(o.Value))
			if !slices.Contains(kinds, r.overrides.kind) {
				return Errorf(o.ValuePos, "INVALID_OPTION", "table_kind is series, periods, episodes or latest, not %s", o.Value)
			}
		case timeColumn, endColumn:
			i := Ordinal(r.Schema, o.Value)
			if i < 0 || !canSelectBy(r.Schema.Fields[i].Type) {
				return Errorf(o.ValuePos, "INVALID_OPTION",
					"%s must name a TIMESTAMP, DATE or window column of the result, and `%s` is none", o.Key, o.Value)
			}
			if o.Key == endColumn {
				r.overrides.end = r.Schema.Fields[i].Name
			} else {
				r.overrides.time = r.Schema.Fields[i].Name
			}
		}
	}
	return nil
}

func canSelectBy(t column.Type) bool { return plan.IsTime(t) || plan.IsWindow(t) }

// shapeWarning returns a warning if end_column or table_kind has no effect, and otherwise "".
func (r *Relation) shapeWarning() string {
	if r.overrides.end != "" && r.shape.End == "" {
		return "its end_column has no effect, because the table has no episodes with a known start; " +
			"name the start with time_column, and leave out table_kind"
	}
	if kind := r.overrides.kind; kind == "" || kind == property.Latest || r.shape.Time != "" {
		return ""
	}
	return fmt.Sprintf("its table_kind is %s, but no column is known to be its time, so a time range selects all rows; "+
		"name the column with OPTIONS (time_column '…')", r.overrides.kind)
}

// Shape describes the rows of a relation.
func (r *Relation) Shape() Shape {
	switch r.Kind {
	case KindStreaming:
		return r.shape
	case KindStream:
		isTime := func(name string) bool { return canSelectBy(r.Schema.Fields[Ordinal(r.Schema, name)].Type) }
		s := Shape{Kind: string(property.Series), Entity: slices.DeleteFunc(slices.Clone(r.Entity), isTime)}
		if r.Schema.Time >= 0 {
			s.Time = r.Schema.Fields[r.Schema.Time].Name
		}
		return s
	}
	return Shape{}
}

// declaredShape returns the shape that the readers of a stream or static table inherit.
func (r *Relation) declaredShape() (s property.Shape) {
	for i, f := range r.Schema.Fields {
		c := property.Meaning{Value: property.Value(i + 1), Subject: slices.Contains(r.Entity, f.Name)}
		if r.Kind == KindStream && i == r.Schema.Time {
			c.Time = property.NewTime(c.Value, f.Type)
		}
		s.Columns = append(s.Columns, c)
	}

	if r.Kind == KindStream {
		s.Kind = property.Series
	}
	if key := r.Definition.Key; len(key) > 0 {
		valueOf := func(name string) property.Value { return s.Columns[Ordinal(r.Schema, name)].Value }
		s.Keys = []property.Key{lists.Map(key, valueOf)}
	}
	return s
}

// settleShape applies the options of a table to its derived shape, which its readers inherit. It then sets r.shape,
// which has the same information with column names.
func (r *Relation) settleShape() {
	derived := &r.properties.Table.Shape
	derived.Columns = slices.Clone(derived.Columns)
	derived.Kind = cmp.Or(derived.Kind, property.Series)
	if r.overrides.time != "" && derived.Kind == property.Latest {
		derived.Kind = property.Episodes
	}
	if r.overrides.end != "" {
		derived.Kind = property.Episodes
	}
	derived.Kind = cmp.Or(r.overrides.kind, derived.Kind)

	r.shape = Shape{Kind: string(derived.Kind), Single: derived.Identifies(nil), Entity: r.entityColumns(*derived)}
	r.shape.Key = r.keyColumns(*derived)
	if derived.Kind == property.Latest {
		return
	}

	chosen := r.chooseTime(derived.Kind, derived.Columns)
	end := -1
	if chosen >= 0 && derived.Kind == property.Episodes {
		chosen, end = r.chooseEdges(derived.Columns, chosen)
	}
	if chosen < 0 {
		return
	}

	r.shape.setTime(r.Schema, derived.Columns, chosen)
	if end >= 0 {
		r.shape.End = r.Schema.Fields[end].Name
		r.shape.EndLabel = derived.Columns[end].Time.Label
		r.shape.HasDeclaredEdge = r.overrides.end != "" || derived.Columns[chosen].Time.Declared
		if i := r.storedTime(); (i == chosen || i == end) && !r.properties.Table.Columns[i].Optional {
			r.shape.StoredEdge = r.Schema.Fields[i].Name
		}
	}
	if derived.Kind == property.Series {
		r.shape.Substitutes = substitutesOf(r.Schema, derived.Columns, chosen)
	}

	// Demote the other times, so that the table's readers also choose the one that time_column names.
	for i := range derived.Columns {
		if c := &derived.Columns[i]; r.overrides.time != "" && i != chosen {
			c.Time.Role = max(c.Time.Role, property.Inside)
		}
	}
}

// keyColumns returns Shape.Key. It prefers the stored key, if that identifies a row. Otherwise it returns a derived key
// with the times first, as in a stored key.
func (r *Relation) keyColumns(s property.Shape) []string {
	valueOf := func(name string) property.Value { return s.Columns[Ordinal(r.Schema, name)].Value }
	if len(r.Key) > 0 && s.Identifies(lists.Map(r.Key, valueOf)) {
		return r.Key
	}

	var times, others []string
	for _, i := range s.KeyColumns() {
		if f := r.Schema.Fields[i]; canSelectBy(f.Type) {
			times = append(times, f.Name)
		} else {
			others = append(others, f.Name)
		}
	}
	return append(times, others...)
}

// entityColumns returns Shape.Entity. It leaves out times and episode numbers, because they do not name a device.
func (r *Relation) entityColumns(s property.Shape) (names []string) {
	var seen []property.Value
	for i, c := range s.Columns {
		f := r.Schema.Fields[i]
		namesEntity := c.Subject && !c.Run && !canSelectBy(f.Type)
		if namesEntity && !slices.Contains(seen, c.Value) {
			names = append(names, f.Name)
			seen = append(seen, c.Value)
		}
	}

	// Maps take the first column to be the device, so keep the stored order if the columns are the same.
	if slices.Equal(slices.Sorted(slices.Values(names)), slices.Sorted(slices.Values(r.Entity))) {
		return r.Entity
	}
	return names
}

// chooseTime returns the ordinal of the time column, or -1. It prefers the column that time_column names, then the
// row's own time by which it is stored, and then the best column by timeRank. In the first two cases it marks the
// column in columns as the row's own time.
func (r *Relation) chooseTime(kind property.TableKind, columns []property.Meaning) int {
	named := Ordinal(r.Schema, r.overrides.time)
	if i := r.storedTime(); named < 0 && i >= 0 && columns[i].Time.Role == property.Own {
		named = i
	}

	if named >= 0 {
		c := &columns[named]
		if !c.Time.Rises() {
			c.Time = ownTime(c.Value, r.Schema.Fields[named].Type)
		}
		c.Time.Role = property.Own
		c.Time.Declared = c.Time.Declared || r.overrides.time != ""
		return named
	}

	// If a string or a number such as '2024-08' names the period, a time inside it, such as max(time), cannot stand for
	// the row: the period reaches beyond that time.
	namesPeriod := func(c property.Meaning) bool {
		return c.Subject && c.Time.Role == property.Own && c.Time.Rises() && c.Time.Step() > 0
	}
	hasPeriod := kind == property.Periods && slices.ContainsFunc(columns, namesPeriod)

	var candidates []int
	for i, c := range columns {
		if isComparable(r.Schema.Fields[i].Type, c.Time) && (!hasPeriod || c.Time.Role == property.Own) {
			candidates = append(candidates, i)
		}
	}
	if len(candidates) == 0 {
		return -1
	}

	return slices.MinFunc(candidates, func(a, b int) int {
		return slices.Compare(timeRank(columns[a].Time, r.Schema.Fields[a].Type), timeRank(columns[b].Time, r.Schema.Fields[b].Type))
	})
}

// storedTime returns the ordinal of the timestamp by which the rows are stored, or -1.
func (r *Relation) storedTime() int {
	i := Ordinal(r.Schema, r.Time)
	if i < 0 || r.Schema.Fields[i].Type.Kind != column.Timestamp {
		return -1
	}
	return i
}

// chooseEdges returns the ordinals of the start and the end of episodes, given the best time column. Without both
// edges, a range cannot tell which rows overlap it, so both results are -1. The exceptions are a time that is declared,
// one that is a period, and one by which the rows are stored, such as one edge of a session. Such a time is returned as
// the start, with an end of -1.
func (r *Relation) chooseEdges(columns []property.Meaning, best int) (start, end int) {
	r.declareEnd(columns, best)
	find := func(edge property.Edge) int {
		for i, c := range columns {
			if c.Time.Edge == edge && isComparable(r.Schema.Fields[i].Type, c.Time) {
				return i
			}
		}
		return -1
	}

	at := columns[best].Time
	start, end = best, find(property.End)
	isSession := plan.IsWindow(r.Schema.Fields[best].Type) && at.Span == 0
	switch {
	case isSession && r.overrides.end == "":
		return best, best
	case at.Edge == property.Start:
	case at.Declared:
		return best, -1
	default:
		start = find(property.Start)
	}

	isPeriod := at.Role == property.Own && (at.Span > 0 || at.Step() > 0)
	stored := r.storedTime()
	switch {
	case start >= 0 && end >= 0:
		return start, end
	case at.Declared || isPeriod:
		return best, -1
	case stored >= 0 && columns[stored].Time.Rises():
		return stored, -1
	}
	return -1, -1
}

// declareEnd applies the option end_column to the columns. It makes a declared time the start.
func (r *Relation) declareEnd(columns []property.Meaning, best int) {
	named := Ordinal(r.Schema, r.overrides.end)
	if named < 0 {
		return
	}

	for i := range columns {
		if t := &columns[i].Time; t.Edge == property.End {
			t.Edge = property.NoEdge
		}
	}

	// A declared edge such as time + INTERVAL 2 HOURS is an instant of its own, and not just another way to write the
	// time.
	if c := &columns[best]; c.Time.Declared {
		if hasOffset(c.Time) {
			c.Time = ownTime(c.Value, r.Schema.Fields[best].Type)
			c.Time.Declared = true
		}
		c.Time.Edge = property.Start
	}

	c := &columns[named]
	if !c.Time.Rises() || hasOffset(c.Time) {
		c.Time = ownTime(c.Value, r.Schema.Fields[named].Type)
	}
	c.Time.Edge = property.End
	c.Time.Role = max(c.Time.Role, property.Inside)
}

// hasOffset reports whether a column lies a fixed duration before or after the time that it follows.
func hasOffset(t property.Time) bool {
	_, offset, shifted := plan.OffsetOf(t.Label)
	return shifted && offset != 0
}

// substitutesOf returns Shape.Substitutes: the other times of the same reading, if the chosen time may be NULL.
func substitutesOf(schema *column.Schema, columns []property.Meaning, chosen int) (names []string) {
	isOptional := func(i int) bool {
		t := columns[i].Time
		isInstant := t.Span <= 0 && schema.Fields[i].Type.Kind == column.Timestamp
		if t.Label == nil || t.Role != property.Inside || !isInstant {
			return false
		}
		_, isPlain := expr.ColumnOrdinal(t.Label)
		return isPlain
	}

	for i, f := range schema.Fields {
		if i != chosen && isOptional(chosen) && isOptional(i) {
			names = append(names, f.Name)
		}
	}
	return names
}

// isComparable reports whether a time range can be compared with a column. That is impossible for a local time whose
// zone is unknown.
func isComparable(of column.Type, t property.Time) bool {
	if !canSelectBy(of) || !t.Rises() {
		return false
	}
	_, _, shifted := plan.OffsetOf(t.Label)
	return !shifted || t.Label.Type().Kind == column.Timestamp
}

// ownTime describes a column that the user declares to be the time. A date stands for its day.
func ownTime(v property.Value, t column.Type) property.Time {
	own := property.NewTime(v, column.Of(column.Timestamp))
	if t.Kind == column.Date {
		own.Label, _ = expr.Cast(own.Label, t, false)
	}
	return own
}

// timeRank returns the sort key of a candidate for the time column, where lower is better. It prefers the best role,
// then the finest step, then a time that is at most shifted, then a column that is not a window, and then one without
// an offset.
func timeRank(t property.Time, of column.Type) []int64 {
	flag := func(set bool) int64 {
		if set {
			return 1
		}
		return 0
	}
	_, offset, shifted := plan.OffsetOf(t.Label)
	return []int64{int64(t.Role), t.Step(), flag(!shifted), flag(plan.IsWindow(of)), flag(offset != 0)}
}

// setTime sets Time, Period and Calendar from the chosen column, and either Label or Offsets.
func (s *Shape) setTime(schema *column.Schema, columns []property.Meaning, chosen int) {
	at := columns[chosen].Time
	s.Time = schema.Fields[chosen].Name
	s.Period = time.Duration(cmp.Or(at.Step(), at.Span)) * time.Microsecond
	s.Calendar = at.Step() > 0
	if _, _, shifted := plan.OffsetOf(at.Label); !shifted {
		s.Label = at.Label
		return
	}

	s.Offsets = map[string]time.Duration{}
	for i, c := range columns {
		if c.Time.Label == nil || c.Time.Base != at.Base {
			continue
		}
		if _, offset, shifted := plan.OffsetOf(c.Time.Label); shifted {
			s.Offsets[schema.Fields[i].Name] = time.Duration(offset) * time.Microsecond
		}
	}
}
