package engine

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan/key"
	"signalbox/internal/errcode"
)

// Selector identifies the rows of one device in a stream or table, or its alerts in a rule.
type Selector struct {
	Name string            // the name of the relation, or GROUP/RULE
	Key  map[string]string // the values as canonical text, by column or label
}

// Parse converts the values of a user's key to canonical text, according to the declared types of the columns. The
// schema must have all these columns.
func (s Selector) Parse(declared *column.Schema) (Selector, error) {
	out := Selector{Name: s.Name, Key: map[string]string{}}
	for _, name := range s.names() {
		f := declared.Fields[ddl.Ordinal(declared, name)]
		value, ok := key.Parse(f.Type, s.Key[name])
		if !ok {
			return s, errcode.Errorf(errcode.Invalid, "%q is not a valid %s, the type of %s", s.Key[name], f.Type, f.Name)
		}
		out.Key[name] = value
	}
	return out, nil
}

// Matching returns the selected rows of a batch. Its columns may have the types in which a device sent them.
func (s Selector) Matching(b *column.Batch) []int32 {
	columns, values := s.resolve(b.Schema)
	for i, c := range columns {
		values[i] = key.Sent(values[i], b.Schema.Fields[c].Type.Kind)
	}
	return key.Match(b, columns, values)
}

// TextAs returns the value of a key column as the text that it has when it is stored in another type.
func (s Selector) TextAs(name string, stored column.Kind) string {
	return key.Sent(s.Key[name], stored)
}

// names returns the sorted names of the key's columns.
func (s Selector) names() (names []string) {
	for name := range s.Key { // unordered: sorted below
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// resolve returns the ordinals and values of the key's columns, sorted by name. It returns nil if the schema lacks one.
func (s Selector) resolve(schema *column.Schema) (columns []int, values []string) {
	for _, name := range s.names() {
		columns = append(columns, ddl.Ordinal(schema, name))
		values = append(values, s.Key[name])
	}
	if slices.Contains(columns, -1) {
		return nil, nil
	}
	return columns, values
}

// Groups selects the rows in which a STRING column has one of some values. Without Column it selects all rows.
type Groups struct {
	Column string
	Values []string // sorted
}

// Selects returns a test for the rows of a batch.
func (g Groups) Selects(b *column.Batch) func(row int) bool {
	if g.Column == "" {
		return func(int) bool { return true }
	}
	return g.selects(b.Cols[ddl.Ordinal(b.Schema, g.Column)])
}

func (g Groups) selects(c *column.Column) func(row int) bool {
	return func(row int) bool {
		if c.IsNull(row) {
			return false
		}
		_, found := slices.BinarySearch(g.Values, c.Str(row))
		return found
	}
}
