package purge

import (
	"maps"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

// withFormerNames returns p, followed by one purge for each earlier set of names of its key columns. An external
// database keeps the rows from before a rename under the old column. A set is left out if one of its names has also
// belonged to another column, since a match there could be another device's row.
func withFormerNames(p sinks.Purge, table engine.TableInfo) []sinks.Purge {
	all := []sinks.Purge{p}

	// Undo the edits, newest first. A naming maps the current name of each key column to the name that it had then, or
	// to "" if it did not exist yet.
	names := map[string]string{} // the naming after the edit that is being undone
	for name := range p.Key {
		names[name] = name
	}
	var namings []map[string]string
	owner := map[*ddl.ColumnEdit]string{} // the key column that a column edit belongs to
	for _, edit := range slices.Backward(table.Edits) {
		before := maps.Clone(names)
		for key, name := range names {
			for i := range edit.Columns {
				if c := &edit.Columns[i]; name != "" && strings.EqualFold(c.To.Name, name) {
					owner[c] = key
					before[key] = c.From.Name
				}
			}
		}
		if !maps.Equal(before, names) {
			namings = append(namings, before)
		}
		names = before
	}

	// isShared reports whether a name belongs, or has belonged, to a column other than the key column key.
	isShared := func(key, name string) bool {
		for _, edit := range table.Edits {
			for i := range edit.Columns {
				c := &edit.Columns[i]
				if owner[c] != key && (strings.EqualFold(c.From.Name, name) || strings.EqualFold(c.To.Name, name)) {
					return true
				}
			}
		}
		return ddl.Ordinal(table.Schema, name) >= 0
	}

	for _, naming := range namings {
		former := p
		former.Key = map[string]string{}
		former.Schema = &column.Schema{Time: -1}
		for key, name := range naming {
			if name == "" || (!strings.EqualFold(name, key) && isShared(key, name)) {
				continue
			}
			former.Key[name] = p.Key[key]
			if i := ddl.Ordinal(table.Schema, key); i >= 0 {
				field := column.Field{Name: name, Type: table.Schema.Fields[i].Type}
				former.Schema.Fields = append(former.Schema.Fields, field)
			}
		}

		if len(former.Key) == len(p.Key) { // a part of the key would select other devices too
			all = append(all, former)
		}
	}
	return all
}
