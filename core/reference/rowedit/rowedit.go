// Package rowedit turns a user's request into an edit of one row of an editable table.
//
// It checks that values fit their columns, and ensures that the edit applies only to the version of the row that it was
// compared with. It knows nothing about HTTP, roles or the Raft log.
package rowedit

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/sql"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
	"signalbox/internal/wording"
)

// Request has the fields of api.RowEdit, which documents them.
type Request struct {
	Table     string
	Key, Set  map[string]json.RawMessage
	Delete    bool
	Old       map[string]json.RawMessage
	Overwrite bool
}

// The effects of an edit.
const (
	Added     = "added"
	Changed   = "changed"
	Deleted   = "deleted"
	Unchanged = "unchanged"
)

// Edit is what a request does to the table as it is now.
type Edit struct {
	keyed.Edit
	Effect string
}

// Plan returns the edit for a request. It returns errcode.Conflict if the row is not as the request expects. To name
// the last editor in that error, it calls ask, which runs a query and returns its first value or "".
func Plan(table *keyed.State, r Request, ask func(sql string) string) (*Edit, error) {
	p, err := parse(table, r)
	if err != nil {
		return nil, err
	}

	// Look the row up by its key. If there is none, current has only the key, and the edit expects version 0, which
	// means no row.
	current := p.key.over(slices.Repeat([]column.Datum{column.NullDatum}, len(table.Schema.Fields)))
	edit := &Edit{Delete: r.Delete, Expect: new(uint64)}
	stored := table.Captured.Lookup(current)
	exists := stored.Len > 0
	if exists {
		current = stored.Row(0)
		*edit.Expect = keyed.RowVersion(stored, 0)
	}

	if why := p.conflict(current, exists); why != "" {
		return nil, errcode.Errorf(errcode.Conflict, "%s: the row with %s %s%s. Nothing was saved",
			table.Name, p.describe(p.key), why, ask(p.lastChangeQuery()))
	}

	edit.Row = p.set.over(current)
	switch {
	case r.Delete && exists:
		edit.Effect = Deleted
	case r.Delete, exists && len(p.differing(p.set, current)) == 0:
		edit.Effect = Unchanged
	case exists:
		edit.Effect = Changed
	default:
		edit.Effect = Added
	}
	return edit, nil
}

// cells holds values by the position of their column.
type cells map[int]column.Datum

func (c cells) columns() []int { return slices.Sorted(maps.Keys(c)) }

// over returns a copy of row in which these cells replace the row's own values.
func (c cells) over(row []column.Datum) []column.Datum {
	row = slices.Clone(row)
	for i, value := range c {
		row[i] = value
	}
	return row
}

// parsed is a request whose values have the types of the table's columns.
type parsed struct {
	table         *keyed.State
	key, set, old cells
	overwrite     bool
	deletes       bool
}

func invalid(table *keyed.State, format string, args ...any) error {
	return errcode.Errorf(errcode.Invalid, "%s: %w", table.Name, fmt.Errorf(format, args...))
}

func parse(table *keyed.State, r Request) (_ *parsed, err error) {
	switch {
	case !table.Editable:
		return nil, invalid(table, "its rows come from the source %s; change them there", table.Source)
	case r.Delete && len(r.Set) > 0:
		return nil, invalid(table, "an edit takes either set or delete")
	case r.Overwrite && len(r.Old) > 0:
		return nil, invalid(table, "an edit takes either old or overwrite")
	}

	p := &parsed{table: table, overwrite: r.Overwrite, deletes: r.Delete}
	if p.key, err = parseCells(table, r.Key); err != nil {
		return nil, err
	}
	if p.set, err = parseCells(table, r.Set); err != nil {
		return nil, err
	}
	if p.old, err = parseCells(table, r.Old); err != nil {
		return nil, err
	}

	for _, name := range table.Key {
		i := ordinal(table, name)
		if value, given := p.key[i]; !given || value.Null || len(p.key) != len(table.Key) {
			return nil, invalid(table, "name the row by a value for each column of its key, and for no other: %s",
				strings.Join(table.Key, ", "))
		}
		if _, changed := p.set[i]; changed {
			return nil, invalid(table, "%s is part of the key; to change it, add a new row and delete the old one", name)
		}
	}
	return p, nil
}

func ordinal(table *keyed.State, name string) int {
	return slices.IndexFunc(table.Schema.Fields, func(f column.Field) bool { return strings.EqualFold(f.Name, name) })
}

func parseCells(table *keyed.State, values map[string]json.RawMessage) (cells, error) {
	out := cells{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		i := ordinal(table, name)
		if i < 0 {
			var names []string
			for _, f := range table.Schema.Fields {
				names = append(names, f.Name)
			}
			return nil, invalid(table, "there is no column %q, only %s", name, strings.Join(names, ", "))
		}

		if _, twice := out[i]; twice {
			return nil, invalid(table, "the column %s is named twice", name)
		}

		value, err := keyed.ParseJSON(table.Schema.Fields[i], values[name])
		if err != nil {
			return nil, invalid(table, "%w", err)
		}
		out[i] = value
	}
	return out, nil
}

// differing returns the cells of row that differ from those in wanted.
func (p *parsed) differing(wanted cells, row []column.Datum) cells {
	out := cells{}
	for i, want := range wanted {
		if want.Null != row[i].Null || (!want.Null && column.Compare(p.table.Schema.Fields[i].Type, want, row[i]) != 0) {
			out[i] = row[i]
		}
	}
	return out
}

// unseen returns the values of a row that the request would replace or delete without listing them in old, so the user
// may not have seen them. It leaves out NULLs and the key.
func (p *parsed) unseen(row []column.Datum) cells {
	lost := p.differing(p.set, row)
	if p.deletes {
		for i, value := range row {
			lost[i] = value
		}
	}

	maps.DeleteFunc(lost, func(i int, value column.Datum) bool {
		_, inKey := p.key[i]
		_, seen := p.old[i]
		return inKey || seen || value.Null
	})
	return lost
}

// conflict describes how the row differs from what the request expects. It returns "" if there is no conflict.
func (p *parsed) conflict(current []column.Datum, exists bool) string {
	expectsRow := slices.ContainsFunc(p.old.columns(), func(i int) bool { return !p.old[i].Null })
	changed := p.differing(p.old, current)
	unseen := p.unseen(current)

	switch {
	case p.overwrite:
	case !exists && expectsRow:
		return "no longer exists"
	case exists && len(changed) > 0:
		return "has changed meanwhile, and now has " + p.describe(changed)
	case len(unseen) > 0:
		return "already has " + p.describe(unseen)
	}
	return ""
}

// maxQuoted is how many bytes of a value a message shows.
const maxQuoted = 100

// describe formats cells for a message, as in "a = 1, b = NULL".
func (p *parsed) describe(values cells) string {
	var parts []string
	for _, i := range values.columns() {
		f := p.table.Schema.Fields[i]
		shown := "NULL"
		if !values[i].Null {
			shown = wording.Shorten(text.Of(f.Type, values[i]), maxQuoted)
		}
		parts = append(parts, f.Name+" = "+shown)
	}
	return strings.Join(parts, ", ")
}

// lastChangeQuery returns a query for the part of a message that says who last edited the row, and when.
func (p *parsed) lastChangeQuery() string {
	var conditions []string
	for _, i := range p.key.columns() {
		f := p.table.Schema.Fields[i]
		conditions = append(conditions,
			fmt.Sprintf("%s = CAST(%s AS %s)", sql.QuoteName(f.Name), sql.QuoteString(text.Of(f.Type, p.key[i])), f.Type))
	}

	return fmt.Sprintf(`SELECT concat(' (last edited by ', _changed_by, ' at ',
		date_format(_commit_timestamp, 'yyyy-MM-dd HH:mm:ss'), ' UTC)')
		FROM %s WHERE %s ORDER BY _commit_version DESC LIMIT 1`,
		sql.QuoteName(p.table.Name+"$changes"), strings.Join(conditions, " AND "))
}
