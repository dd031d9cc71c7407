package importer

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static"
	sinkrow "signalbox/sinks/row"
)

// read calls use for each row of a Parquet file. The arguments are the row's number, counted from 1, its values in the
// columns of s, and an error if a value does not fit its column. The row is valid only during the call.
func (a *assembler) read(file *os.File, s *column.Schema, use func(int64, []column.Datum, error) error) (notes []string, err error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	in, err := parquet.OpenFile(file, info.Size(), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	if err != nil {
		return nil, err
	}

	fields, err := a.fields(in.Schema(), s, level{})
	if err == nil {
		err = addPartitions(a.path, s, fields)
	}
	if err != nil {
		return nil, err
	}

	present := make([]bool, len(fields))
	for i, f := range fields {
		present[i] = f != nil
	}
	copy(a.present, present)
	if !present[s.Time] {
		return nil, fmt.Errorf("it has no column %s: name its time with --column %[1]s=NAME", s.Fields[s.Time].Name)
	}

	notes = absentColumns(s, present, a.constant)
	if a.ignored != nil {
		notes = append(notes, static.UndeclaredNote+strings.Join(a.ignored, ", "))
	}

	number := int64(0)
	row := make([]column.Datum, len(fields))
	for _, group := range in.RowGroups() {
		err := eachRow(group, func(values parquet.Row) error {
			values.Range(func(leaf int, list []parquet.Value) bool {
				a.leaves[leaf] = list
				return true
			})
			a.bad = nil
			number++
			readAll(fields, row)
			return use(number, row, a.bad)
		})
		if err != nil {
			return nil, err
		}
	}
	return notes, nil
}

func eachRow(group parquet.RowGroup, use func(parquet.Row) error) error {
	rows := group.Rows()
	buffer := make([]parquet.Row, 256)
	defer rows.Close()

	for {
		n, err := rows.ReadRows(buffer)
		for _, row := range buffer[:n] {
			if err := use(row); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// assembler rebuilds nested values from the leaf columns of a Parquet row. It first builds a tree of readers that
// mirrors the file's schema. For each row, these readers then consume the values in leaves.
type assembler struct {
	leaves  [][]parquet.Value // by leaf column: the unconsumed values of the current row
	bad     error             // the error for the first value in the current row that does not fit
	ignored []string          // columns of the file that are not declared

	// The caller may set these fields. The slices are indexed by column.
	path     string // the file's path, whose folder names may supply columns
	present  []bool // receives the columns that the file has
	local    []bool // receives the columns in which the current row has a time without a zone
	constant []bool // the columns that --set supplies

	column int // the top-level TIMESTAMP column whose reader is being built, or -1
}

// level holds the Parquet definition and repetition levels of a node. definition counts the optional or repeated nodes
// on the path to it, and repetition only the repeated ones.
type level struct{ definition, repetition int }

// valueReader consumes one value from the assembler's leaves and returns it.
type valueReader func() column.Datum

func readAll(fields []valueReader, into []column.Datum) []column.Datum {
	for i, f := range fields {
		into[i] = column.NullDatum
		if f != nil {
			into[i] = f()
		}
	}
	return into
}

// fields returns a reader for each field of s, by matching the children of group by name. The reader is nil if the file
// lacks the field.
func (a *assembler) fields(group parquet.Node, s *column.Schema, at level) (out []valueReader, err error) {
	out = make([]valueReader, len(s.Fields))
	_, top := group.(*parquet.Schema)
	exported := sinkrow.Names(s)
	for _, f := range group.Fields() {
		i := slices.Index(exported, f.Name())
		if i < 0 {
			i = ddl.Ordinal(s, f.Name())
		}

		a.column = -1
		if i >= 0 && top && s.Fields[i].Type.Kind == column.Timestamp {
			a.column = i
		}

		if i >= 0 {
			if out[i], err = a.value(f, s.Fields[i], at); err != nil {
				return nil, err
			}
		} else if at != (level{}) { // inside an optional or repeated value
			return nil, fmt.Errorf("column %s: its field %s is not declared", s.Name, f.Name())
		} else {
			a.ignored = append(a.ignored, f.Name())
			a.ignore(f)
		}
	}
	return out, nil
}

// ignore reserves the slots in a.leaves of an undeclared column, so that later columns keep their leaf indexes.
func (a *assembler) ignore(n parquet.Node) {
	if n.Leaf() {
		a.leaves = append(a.leaves, nil)
	}
	for _, f := range n.Fields() {
		a.ignore(f)
	}
}

// value builds the reader that converts the node n to the type of f.
func (a *assembler) value(n parquet.Node, f column.Field, at level) (read valueReader, err error) {
	if n.Optional() {
		at.definition++
	}

	first := len(a.leaves)
	kind := f.Type.Kind
	switch isList := len(n.Fields()) == 1 && n.Fields()[0].Repeated(); {
	case n.Repeated(): // a repeated node outside a list or map is not supported
	case n.Leaf():
		read = a.leaf(n, f)
	case isList && kind == column.Array:
		read, err = a.list(n.Fields()[0], f.Name, at, *f.Type.Elem)
	case isList && kind == column.Map:
		read, err = a.list(n.Fields()[0], f.Name, at, *f.Type.Key, *f.Type.Elem)
	case kind == column.Struct:
		var fields []valueReader
		fields, err = a.fields(n, &column.Schema{Name: f.Name, Fields: f.Type.Fields}, at)
		read = func() column.Datum { return column.Datum{L: readAll(fields, make([]column.Datum, len(fields)))} }
	}

	if read == nil || err != nil {
		return nil, cmp.Or(err, fmt.Errorf("column %s cannot be read as %s", f.Name, f.Type))
	}
	return a.ifDefined(first, at, read, column.NullDatum), nil
}

// ifDefined wraps read, which consumes the leaves from index first on. If the value is NULL or an empty list, each of
// these leaves has one placeholder. The wrapper then skips the placeholders and returns otherwise.
func (a *assembler) ifDefined(first int, at level, read valueReader, otherwise column.Datum) valueReader {
	end := len(a.leaves)
	return func() column.Datum {
		if a.leaves[first][0].DefinitionLevel() >= at.definition {
			return read()
		}
		for i := first; i < end; i++ {
			a.leaves[i] = a.leaves[i][1:]
		}
		return otherwise
	}
}

// list builds the reader for the elements of an array, or for the keys and values of a map. It returns nil if the node
// does not have one child for each type.
func (a *assembler) list(repeated parquet.Node, name string, at level, types ...column.Type) (_ valueReader, err error) {
	if len(repeated.Fields()) != len(types) {
		return nil, nil
	}

	at = level{at.definition + 1, at.repetition + 1}
	first := len(a.leaves)
	parts := make([]valueReader, len(types))
	for i, n := range repeated.Fields() {
		if parts[i], err = a.value(n, column.Field{Name: name, Type: types[i]}, at); err != nil {
			return nil, err
		}
	}

	return a.ifDefined(first, at, func() (d column.Datum) {
		// The list continues while the next value repeats at this list's level. A lower level begins another list.
		for more := true; more; more = len(a.leaves[first]) > 0 && a.leaves[first][0].RepetitionLevel() == at.repetition {
			for _, part := range parts {
				d.L = append(d.L, part())
			}
		}
		return d
	}, column.Datum{}), nil
}

// leaf builds the reader for a primitive value. The reader reports a conversion error in a.bad.
func (a *assembler) leaf(n parquet.Node, f column.Field) valueReader {
	ordinal := a.column
	markLocal := func() {
		if ordinal >= 0 && a.local != nil {
			a.local[ordinal] = true
		}
	}
	i := len(a.leaves)
	convert := converter(n.Type(), f.Type, markLocal)
	a.leaves = append(a.leaves, nil)

	return func() column.Datum {
		d, err := convert(a.leaves[i][0])
		a.leaves[i] = a.leaves[i][1:]
		if err != nil && a.bad == nil {
			a.bad = fmt.Errorf("column %s: %w", f.Name, err)
		}
		return d
	}
}
