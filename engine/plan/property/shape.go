package property

import (
	"reflect"
	"slices"

	"signalbox/engine/expr"
)

// TableKind says what the rows of a table stand for. It is "" for rows that do not come from a stream.
type TableKind string

// The kinds of table.
const (
	Series   TableKind = "series"   // a row is a reading or an event
	Periods  TableKind = "periods"  // a row summarizes a window or a calendar period
	Episodes TableKind = "episodes" // a row summarizes an interval that the readings delimit, such as a trip
	Latest   TableKind = "latest"   // a row is the current state of something
)

// Shape says what rows are about: what identifies them, and how they relate to time.
type Shape struct {
	Kind    TableKind
	Keys    []Key
	Columns []Meaning
}

// Value identifies the information that a column holds. Columns with the same Value determine each other, such as a
// time and that time plus one hour. Values are numbered from 1 within one derivation.
type Value int

// Key lists values whose combination is unique among the rows. An empty key means that there is at most one row.
type Key []Value

// Meaning is the part of a Shape that concerns one column.
type Meaning struct {
	Value Value
	// Edges are the values of the start and the end of a window, or 0 where unknown.
	Edges [2]Value
	// Constant is the text of the value that the column has in all rows, or "" if it is not constant.
	Constant string

	// Subject says that the column names what a row is about: a device, or a group.
	Subject bool
	// Run says that the column is a running count in time order, which numbers episodes.
	Run  bool
	Time Time
	// Rank is set for the result of row_number, rank or dense_rank.
	Rank *Rank
}

// Time says how a column follows the time of its row.
type Time struct {
	// Label computes the column from Base, which is its column 0. For a window it computes the start. It is nil if the
	// column follows no time.
	Label expr.Expr
	// Base is the time of a reading, or the start of a window.
	Base Value
	// Span is the length (µs) of the window that begins at Base. It is 0 if there is no window, or if its length
	// varies.
	Span int64
	Role TimeRole
	Edge Edge
	// Declared says that the option time_column names this column.
	Declared bool
}

// Edge says which end of an episode a time marks. It has a meaning only in a table of episodes.
type Edge uint8

// The edges of an episode.
const (
	NoEdge Edge = iota
	Start       // no reading of the row is earlier
	End         // no reading of the row is later
)

// TimeRole says how well a time column represents its row. Lower values are better.
type TimeRole uint8

// The roles of a time.
const (
	// Own is the time of the row's reading, or the time that all rows of its group have in common.
	Own TimeRole = iota
	// Inside is some time of the row, such as max(time) of a group. A revision may change it, and it may be NULL.
	Inside
	// Carried is the time of another row, such as the first of a trip.
	Carried
)

// Rank describes the rows that remain when a filter limits a rank, as in a top-N query.
type Rank struct {
	// Kind is the kind of table that the remaining rows form if better rows replace them. It is "" if they are never
	// replaced.
	Kind      TableKind
	Partition []Value
}

// MaxKeys limits the keys of a Shape, which joins would otherwise multiply.
const MaxKeys = 8

// Identifies reports whether values contains all values of some key.
func (s Shape) Identifies(values []Value) bool {
	missing := func(v Value) bool { return !slices.Contains(values, v) }
	return slices.ContainsFunc(s.Keys, func(key Key) bool { return !slices.ContainsFunc(key, missing) })
}

// KeyColumns returns the sorted column ordinals of the first key whose values all appear in columns, or nil if there is
// no such key.
func (s Shape) KeyColumns() []int {
	for _, key := range s.Keys {
		ordinals := []int{}
		for _, v := range key {
			ordinals = append(ordinals, slices.IndexFunc(s.Columns, func(c Meaning) bool { return c.Value == v }))
		}
		if !slices.Contains(ordinals, -1) {
			slices.Sort(ordinals)
			return slices.Compact(ordinals)
		}
	}
	return nil
}

// Renamed returns a copy of s in which each value is replaced by the result of rename. The value 0 is left as it is.
func (s Shape) Renamed(rename func(Value) Value) Shape {
	one := func(v Value) Value {
		if v == 0 {
			return 0
		}
		return rename(v)
	}
	all := func(values []Value) []Value {
		renamed := make([]Value, len(values))
		for i, v := range values {
			renamed[i] = one(v)
		}
		return renamed
	}

	out := Shape{Kind: s.Kind}
	for _, c := range s.Columns {
		c.Value = one(c.Value)
		c.Edges = [2]Value(all(c.Edges[:]))
		c.Time.Base = one(c.Time.Base)
		if c.Rank != nil {
			c.Rank = &Rank{Kind: c.Rank.Kind, Partition: all(c.Rank.Partition)}
		}
		out.Columns = append(out.Columns, c)
	}
	for _, key := range s.Keys {
		out.Keys = append(out.Keys, all(key))
	}
	return out
}

// equal reports whether two shapes are the same. It compares labels by their text.
func (s Shape) equal(other Shape) bool {
	sameColumn := func(a, b Meaning) bool {
		if !a.Time.SameLabel(b.Time) {
			return false
		}
		a.Time.Label = nil
		b.Time.Label = nil
		return reflect.DeepEqual(a, b)
	}
	return s.Kind == other.Kind && reflect.DeepEqual(s.Keys, other.Keys) && slices.EqualFunc(s.Columns, other.Columns, sameColumn)
}
