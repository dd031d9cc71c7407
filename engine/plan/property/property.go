// Package property describes what is known about the rows of a continuous query: where their IDs come from, what
// they are about, and how far their times have advanced.
//
// plan.Derive derives these properties bottom-up, with one rule per operator. The catalog keeps those of each table, so
// that a query over the table inherits them. DESIGN.md explains the rules.
package property

import (
	"reflect"
	"slices"
)

// Context is what the derivation knows about a query in addition to its plan.
type Context struct {
	// Table is the lower-case name of the table that the query fills.
	Table string
	// Level is the feature level whose rules give the rows their IDs.
	Level int
	// Inputs has the relations that the query reads, by lower-case name. A relation that is missing is treated as a
	// stream.
	Inputs map[string]Table
	// CountedJoins is Plan.CountedJoins from the table's previous derivation. It applies if the number of joins is
	// unchanged.
	CountedJoins []bool
}

// Table has the properties that the readers of a relation inherit.
type Table struct {
	IDs     IDs
	Shape   Shape
	Columns []TableColumn // nil if nothing is known about the columns
}

// Equal reports whether readers would derive the same properties from both tables.
func (t Table) Equal(other Table) bool {
	return reflect.DeepEqual(t.IDs, other.IDs) && slices.Equal(t.Columns, other.Columns) && t.Shape.equal(other.Shape)
}

// TableColumn summarizes a Column for the readers of its table. They ask the running table for the bound's value.
type TableColumn struct {
	Bounded  bool  // the column has a Bound that follows the agents
	Reached  bool  // see Bound.Reached
	Loose    bool  // see Bound.Loose
	Lag      int64 // see Bound.Lag
	Optional bool  // see Column.Optional
}

// Rows has the properties of the output of one operator.
type Rows struct {
	IDs     IDs
	Shape   Shape
	Columns []Column
	// Watermark stands in for the bound of a time that has none. It is nil if no WATERMARK lies below.
	Watermark *Bound
}

// Column has the properties of one column.
type Column struct {
	// Bound is nil for a column that is not known to follow event time. For a window, it bounds the end.
	Bound *Bound
	// Start bounds the start of a window, if that is known.
	Start *Bound
	// Optional says that an outer join makes the column NULL in rows without a match.
	Optional bool
}

// Plan is the result of a derivation. Its maps are keyed by plan.Identity.
type Plan struct {
	// Table is what the readers of the query inherit.
	Table Table
	// Lows has, for each output column, the bound that is reported to readers, or nil.
	Lows []*Bound

	// Marks has the watermark of each operator that waits for one.
	Marks map[any]*Bound
	// Watermarks has the bound that each WATERMARK clause declares.
	Watermarks map[any]*Bound
	// Implied are further bounds that the watermark of the query has to wait for, as if they had a WATERMARK clause.
	Implied []*Bound

	// Steps has the number of each expansion, see IDs.Expansions.
	Steps map[any]int
	// CountedJoins says for each join of the query whether it counts as an expansion.
	CountedJoins []bool
	// Branches has a number for each branch of a union, which goes into the IDs of its rows. With 0, the IDs pass
	// unchanged.
	Branches map[any][]int

	// Flaws are the reasons why the query can lose rows or count them wrongly under the rules of its Context.Level.
	Flaws Flaws
	// Gaps are the operators that lack a bound.
	Gaps []Gap
	// Lag is the longest time (µs) for which an operator waits for joins below it, also in other tables.
	Lag int64
}

// Gap is an operator that waits for a time without a reliable bound.
type Gap struct {
	Operator string // named as in SQL
	Column   string
	// Table is set if the time is a column of that table, and has a WATERMARK that only new rows advance.
	Table string
	// Loose is set if the time has a bound, but rows may arrive behind it.
	Loose bool
}
