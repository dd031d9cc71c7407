package hbase

import (
	"slices"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

// editedKeys writes two rows, changes the form of their keys, and then deletes one and revises the other.
func editedKeys(t *testing.T, o Options) {
	timed := sinks.Table{Name: windows.Name, Schema: windows.Schema, AppendOnly: true, Time: "start"}
	shifted := sinks.Table{Name: windows.Name, Schema: windows.Schema, AppendOnly: true}
	renamed := shifted
	renamed.Schema = &column.Schema{Fields: slices.Clone(windows.Schema.Fields)}
	renamed.Schema.Fields[0].Name = "local"
	rename := ddl.ColumnEdit{From: windows.Schema.Fields[0], To: renamed.Schema.Fields[0]}
	renamed.Edits = ddl.Edits{{Version: 1, Columns: []ddl.ColumnEdit{rename}}}
	for n, edit := range [][]sinks.Table{{timed, shifted}, {shifted, timed}, {timed, renamed}, {windows, timed}} {
		s, bus := openTest(t, o), string(rune('a'+n))
		s.SetDefinitions(func(string) []sinks.Table { return edit })
		for step, table := range edit {
			for id := range 2 {
				b := window(int64(1+1000*step), byte(2*n+id), bus, int64(step))
				b.Table = table
				b.Rows.Schema = table.Schema
				b.Deleted = []bool{step == 1 && id == 0}
				if err := s.Write(t.Context(), []sinks.Batch{b}, b.Index); err != nil {
					t.Fatal(err)
				}
			}
		}
		found, err := scan(t.Context(), s, windows.Name)
		var left []string
		for _, cells := range found {
			if cells["bus"] == bus {
				left = append(left, cells["passengers"])
			}
		}
		if err != nil || !slices.Equal(left, []string{"1"}) {
			t.Errorf("edit %d leaves the values %q, want only the revised one: %v", n, left, err)
		}
	}
}
