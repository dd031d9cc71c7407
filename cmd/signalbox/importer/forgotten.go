package importer

import (
	"maps"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
)

// maxUnchecked is how many distinct values are collected before they are compared with the tombstones.
const maxUnchecked = 1 << 16

// forgottenFinder finds devices and persons that appear in the files although signalbox forget has deleted them. Each
// deletion has left a tombstone, which maps column names to the deleted values.
type forgottenFinder struct {
	schema *column.Schema
	device []string // the declared key
	groups []*tombstoneGroup
	names  map[string]bool // the forgotten devices found so far
	value  []byte          // scratch buffer
}

// tombstoneGroup holds the tombstones that name the same columns, and the distinct values of the files in these
// columns.
type tombstoneGroup struct {
	columns []int
	keys    []map[string]string // the tombstones
	values  *column.Batch       // distinct values that await the next check
	seen    map[string]bool     // the same values, encoded
}

func newForgottenFinder(stream engine.TableInfo, keys []map[string]string) *forgottenFinder {
	f := &forgottenFinder{schema: stream.Schema, device: stream.Entity, names: map[string]bool{}}
	for _, key := range keys {
		columns := lists.Map(slices.Sorted(maps.Keys(key)), func(name string) int { return ddl.Ordinal(f.schema, name) })
		if len(columns) == 0 || slices.Contains(columns, -1) { // a time range, or a column that was removed since
			continue
		}

		slices.Sort(columns)
		at := slices.IndexFunc(f.groups, func(g *tombstoneGroup) bool { return slices.Equal(g.columns, columns) })
		if at < 0 {
			fields := lists.Map(columns, func(i int) column.Field { return f.schema.Fields[i] })
			values := column.NewBatch(&column.Schema{Fields: fields, Time: -1}, 0)
			at = len(f.groups)
			f.groups = append(f.groups, &tombstoneGroup{columns: columns, values: values, seen: map[string]bool{}})
		}
		f.groups[at].keys = append(f.groups[at].keys, key)
	}
	return f
}

// add collects the values of a row for comparison with the tombstones.
func (f *forgottenFinder) add(row []column.Datum) {
	for _, g := range f.groups {
		f.value = f.value[:0]
		for _, i := range g.columns {
			f.value = codec.AppendValue(f.value, f.schema.Fields[i].Type, row[i])
		}
		if g.seen[string(f.value)] {
			continue
		}

		g.seen[string(f.value)] = true
		g.values.AppendRow(lists.Map(g.columns, func(i int) column.Datum { return row[i] })...)
		if g.values.Len == maxUnchecked {
			f.check(g)
		}
	}
}

// check compares the values that a group has collected with its tombstones, and then discards the values.
func (f *forgottenFinder) check(g *tombstoneGroup) {
	for _, key := range g.keys {
		if len((engine.Selector{Key: key}).Matching(g.values)) > 0 {
			f.names[f.name(g, key)] = true
		}
	}

	g.values = column.NewBatch(g.values.Schema, 0)
	clear(g.seen)
}

// name formats a tombstone for the user. A key column appears as its value, and any other column as COLUMN=VALUE.
func (f *forgottenFinder) name(g *tombstoneGroup, key map[string]string) string {
	var parts []string
	for _, field := range g.values.Schema.Fields {
		for name, value := range key {
			switch {
			case !strings.EqualFold(name, field.Name):
			case slices.Contains(f.device, field.Name):
				parts = append(parts, value)
			default:
				parts = append(parts, field.Name+"="+value)
			}
		}
	}
	return strings.Join(parts, "/")
}

// found returns the sorted names of the forgotten devices that the rows so far would bring back.
func (f *forgottenFinder) found() []string {
	for _, g := range f.groups {
		f.check(g)
	}
	return slices.Sorted(maps.Keys(f.names))
}
