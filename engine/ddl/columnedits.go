package ddl

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl/stored"
	"signalbox/engine/plan"
)

// Edits are the changes to the columns of a streaming table since it was created, oldest first. A store that knows
// which of them it has applied can bring its rows up to date, even if it missed some definitions.
type Edits []Edit

// Edit lists the columns that one change added, renamed or converted. They take effect together, so names may swap.
type Edit struct {
	Version uint64 // of the declarations after the change
	Columns []ColumnEdit
}

// ColumnEdit says that the column To takes over the stored values of the column From. From has no name if To is new.
type ColumnEdit struct{ From, To column.Field }

// Version returns the version of the last edit, or 0.
func (es Edits) Version() uint64 {
	if len(es) == 0 {
		return 0
	}
	return es[len(es)-1].Version
}

// After returns the edits that are newer than a version.
func (es Edits) After(version uint64) Edits {
	for len(es) > 0 && es[0].Version <= version {
		es = es[1:]
	}
	return es
}

// Fields writes or reads the edits.
func (es *Edits) Fields(f *codec.Fields) {
	codec.List(f, (*[]Edit)(es), func(e *Edit) {
		f.Pass(&e.Version)
		codec.List(f, &e.Columns, func(c *ColumnEdit) { c.Fields(f) })
	})
}

// Fields writes or reads the edit.
func (c *ColumnEdit) Fields(f *codec.Fields) {
	if f.R == nil {
		pair := &column.Schema{Fields: []column.Field{c.From, c.To}, Time: -1}
		f.W.Append(func(dst []byte) []byte { return codec.AppendSchema(dst, pair) })
		return
	}

	pair := f.R.Schema()
	if f.R.Err() != nil || len(pair.Fields) != 2 {
		f.R.Fail("a column edit needs two fields")
		return
	}
	*c = ColumnEdit{pair.Fields[0], pair.Fields[1]}
}

// Successor returns the name that a column has after the edits, or "" if another column took its name.
func (es Edits) Successor(name string) string {
	for _, e := range es {
		moved := slices.IndexFunc(e.Columns, func(c ColumnEdit) bool { return strings.EqualFold(c.From.Name, name) })
		if moved >= 0 {
			name = e.Columns[moved].To.Name
		} else if slices.ContainsFunc(e.Columns, func(c ColumnEdit) bool { return strings.EqualFold(c.To.Name, name) }) {
			return ""
		}
	}
	return name
}

// added returns the version of the edit that added a column, or 0 if the table was created with it.
func (es Edits) added(name string) uint64 {
	for _, e := range slices.Backward(es) {
		if i := slices.IndexFunc(e.Columns, func(c ColumnEdit) bool { return c.To.Name == name }); i >= 0 {
			name = e.Columns[i].From.Name
		}
		if name == "" {
			return e.Version
		}
	}
	return 0
}

// Apply renames and converts the columns of rows from before the edits. Conform then puts them in order.
func (es Edits) Apply(rows *column.Batch) *column.Batch {
	for _, e := range es {
		out := &column.Batch{Schema: &column.Schema{Name: rows.Schema.Name, Time: -1}, Len: rows.Len}
		for i, f := range rows.Schema.Fields {
			values := rows.Cols[i]
			moved := slices.IndexFunc(e.Columns, func(c ColumnEdit) bool { return strings.EqualFold(c.From.Name, f.Name) })
			if moved >= 0 {
				f = e.Columns[moved].To
				values = e.Columns[moved].Convert(values)
			} else if (Edits{e}).Successor(f.Name) == "" {
				continue // Another column has taken its name.
			}

			out.Schema.Fields = append(out.Schema.Fields, f)
			out.Cols = append(out.Cols, values)
		}
		rows = out
	}
	return rows
}

// Convert gives past values the new type. They may be in the text form that databases store. A value that does not
// convert becomes NULL.
func (c ColumnEdit) Convert(values *column.Column) *column.Column {
	return stored.Convert(stored.Convert(values, c.From.Type), c.To.Type)
}

// Losses counts the values that Convert makes NULL, and those that it rounds or otherwise changes.
func (c ColumnEdit) Losses(values *column.Column) (nulled, changed int) {
	return stored.Losses(values, c.To.Type)
}

// Widens reports whether every past value is, unchanged, a value of the new type.
func (c ColumnEdit) Widens() bool {
	from, to := c.From.Type.Kind, c.To.Type.Kind
	if from.IsIntegral() && to.IsIntegral() {
		return from <= to
	}
	return c.From.Type.Equal(c.To.Type) || (from == column.Float && to == column.Double)
}

// editColumns appends to r.Edits the columns that the change from old to r adds, renames or converts.
func (p *planner) editColumns(old, r *Relation) {
	edit := Edit{Version: p.Version + 1}
	for i, source := range p.matchColumns(old, r) {
		c := ColumnEdit{To: r.Schema.Fields[i]}
		c.From.Type = c.To.Type
		if source >= 0 {
			c.From = old.Schema.Fields[source]
		}
		if c.From.Name != c.To.Name || !c.From.Type.Equal(c.To.Type) {
			edit.Columns = append(edit.Columns, c)
		}
	}

	if edit.Columns != nil {
		r.Edits = append(slices.Clip(r.Edits), edit)
	}
}

// matchColumns returns for each column of r its ordinal in old, or -1 if it is new. A column with the same expression
// is a better match than one with the same name.
func (p *planner) matchColumns(old, r *Relation) []int {
	// The same change may rename columns of the inputs, so the old expressions are compared under the new names.
	was := plan.Expressions(old.Query.Root, func(table, name string) string {
		if input := p.next.Find(table); input != nil {
			return input.Edits.After(p.Version).Successor(name)
		}
		return name
	})
	is := plan.Expressions(r.Query.Root, nil)

	sameExpression := func(i, j int) bool { return is[i] == was[j] }
	sameName := func(i, j int) bool { return strings.EqualFold(r.Schema.Fields[i].Name, old.Schema.Fields[j].Name) }
	unchanged := func(i, j int) bool { return sameExpression(i, j) && sameName(i, j) }

	sources := slices.Repeat([]int{-1}, len(is))
	taken := make([]bool, len(was))
	for _, matches := range []func(i, j int) bool{unchanged, sameExpression, sameName} {
		for i := range is {
			for j := 0; j < len(was) && sources[i] < 0; j++ {
				if !taken[j] && matches(i, j) {
					sources[i] = j
					taken[j] = true
				}
			}
		}
	}
	return sources
}
