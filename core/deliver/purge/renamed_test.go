package purge

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

func TestForgetFollowsRenamedColumns(t *testing.T) {
	for _, c := range []struct{ name, edits, columns, key, want string }{
		{"no edit", "", "dev", "dev", "dev"},
		{"renamed twice", "a>b; b>c", "c", "c", "c; b; a"},
		{"a part of the key", "a>b", "b site", "b site", "b site; a site"},
		{"only converted", "a>a", "a", "a", "a"},
		{"swapped", "a>b b>a", "a b", "b", "b"},
		{"the old name is in use again", "a>b; >a", "a b", "b", "b"},
		{"the old name was in use again", "a>b; >a; a>x", "b x", "b", "b"},
		{"the old name was another column's before", "a>x; k>a; a>b", "b x", "b", "b; k"},
		{"a part of the key was added", "a>b; >site", "b site", "b site", "b site"},
	} {
		table := engine.TableInfo{Schema: &column.Schema{}}
		for name := range strings.FieldsSeq(c.columns) {
			table.Schema.Fields = append(table.Schema.Fields, column.Field{Name: name})
		}
		for text := range strings.SplitSeq(c.edits, ";") {
			var edit ddl.Edit
			for pair := range strings.FieldsSeq(text) {
				from, to, _ := strings.Cut(pair, ">")
				edit.Columns = append(edit.Columns,
					ddl.ColumnEdit{From: column.Field{Name: from}, To: column.Field{Name: to}})
			}
			table.Edits = append(table.Edits, edit)
		}
		key := map[string]string{}
		for name := range strings.FieldsSeq(c.key) {
			key[name] = "7"
		}
		var got []string
		for _, p := range withFormerNames(sinks.Purge{Key: key}, table) {
			got = append(got, strings.Join(slices.Sorted(maps.Keys(p.Key)), " "))
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%s: purged by %q, want %s", c.name, got, c.want)
		}
	}
}
