package replay

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// conform converts past rows of a static table to its current columns. A column whose type has changed becomes NULL if
// the branch does not read it. If the values of any other column no longer fit, conform returns nil, and adds the table
// to r.retyped.
func (r *Replay) conform(schema *column.Schema, past *column.Batch) *column.Batch {
	needed := *past
	needed.Cols = slices.Clone(past.Cols)
	for i, f := range schema.Fields {
		at := ddl.Ordinal(past.Schema, f.Name)
		isRetyped := at >= 0 && !past.Schema.Fields[at].Type.Equal(f.Type)
		if isRetyped && !r.Engine.ReadsColumn(schema.Name, i) {
			needed.Cols[at] = nil
		}
	}

	rows, err := ddl.Conform(schema, &needed)
	if err != nil && !slices.Contains(r.retyped, schema.Name) {
		r.retyped = append(r.retyped, schema.Name)
	}
	return rows
}

// RetypedInputs lists the static tables that a table reads directly, and whose past rows did not fit their current
// columns.
func (r *Replay) RetypedInputs(table string) (names []string) {
	reader := r.plan.Next.Find(table)
	for _, name := range r.retyped {
		if reader != nil && slices.Contains(reader.Reads, name) {
			names = append(names, name)
		}
	}
	return names
}
