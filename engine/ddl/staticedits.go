package ddl

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/sql"
	"signalbox/engine/static/keyed"
	"signalbox/internal/feature"
)

// This file decides what a static table keeps when it is declared again. Its rows have one owner. If that is a source,
// which is polled, or users, who edit rows, it is a reference table and has its rows in Relation.Keyed. If a file owns
// it, Keyed is nil and the rows are in Relation.Rows.
// PolledTable is a table whose source was polled with its edited declaration. Its rows come with the change.
type PolledTable struct {
	Name  string
	Notes keyed.Notes
}

// keepRows gives a redeclared static table the rows of the old one, unless a file or a poll replaces them in the same
// change.
func (p *planner) keepRows(old, r *Relation, pos sql.Pos, step *Step) error {
	p.keepState(old, r)
	describeLostChanges(old, r, step)
	if containsFold(p.change.Tables, r.Name) && r.TakesFile() {
		return nil
	}

	if p.takesPoll(old, r) {
		step.Because("its source is polled first")
		describeLostEntries(old, r, step)
		return nil
	}

	p.describeKeptRows(old, r, step)
	describeLostEntries(old, r, step)
	if r.Keyed != nil && r.Keyed == old.Keyed {
		return nil
	}
	return convertRows(old, r, pos)
}

// keepState carries over the state that a static table has besides its rows. A reference table keeps its rows too, if
// its columns and key are unchanged.
func (p *planner) keepState(old, r *Relation) {
	was := old.Definition
	is := r.Definition
	r.Filled = old.RowCount() > 0 || (old.Filled && was.Editable == is.Editable)
	r.Filled = r.Filled && is.ChangesByRows()

	if was.Source == is.Source && was.Query == is.Query {
		r.Failure = old.Failure
	}
	if was.Source == is.Source {
		r.Notes = old.Notes
		r.Notes.SetAsideBytes = 0
	}

	widen := keyed.Widen(Widen)
	if p.features().Has(feature.PollNotes) {
		r.Added = addedColumns(old, r)
		widen = keyed.Recasting(Widen)
	}

	if old.Keyed == nil || r.Keyed == nil {
		return
	}
	r.Log = old.Log
	if r.Schema != old.Schema {
		r.Log = old.Log.Converted(old.Schema, r.Schema, widen)
	} else if sameKey(was, is) {
		r.Keyed = old.Keyed
		r.SinceCheckpoint = old.SinceCheckpoint
	}
}

func sameKey(a, b keyed.Definition) bool { return slices.EqualFunc(a.Key, b.Key, strings.EqualFold) }

// missingColumns lists the columns that the first schema has and the second lacks.
func missingColumns(of, in *column.Schema) (names []string) {
	for _, f := range of.Fields {
		if Ordinal(in, f.Name) < 0 {
			names = append(names, f.Name)
		}
	}
	return names
}

// addedColumns returns Relation.Added after an edit.
func addedColumns(old, r *Relation) (added []keyed.AddedColumn) {
	isPolled := r.Definition.Source != ""
	for _, a := range old.Added {
		isOrWasPolled := isPolled || a.Polled != 0
		if Ordinal(r.Schema, a.Name) >= 0 && r.Definition.ChangesByRows() && isOrWasPolled {
			added = append(added, a)
		}
	}

	if isPolled && r.Filled {
		for _, name := range missingColumns(r.Schema, old.Schema) {
			added = append(added, keyed.AddedColumn{Name: name, After: old.Version})
		}
	}
	return added
}

// needsPoll reports whether the existing rows of a polled table cannot follow an edit, because it changes the key or a
// type, or may rename a column.
func needsPoll(old, r *Relation) bool {
	isRetyped := func(f column.Field) bool {
		at := Ordinal(old.Schema, f.Name)
		return at >= 0 && !old.Schema.Fields[at].Type.Equal(f.Type)
	}
	mayRename := missingColumns(old.Schema, r.Schema) != nil && missingColumns(r.Schema, old.Schema) != nil
	differs := !sameKey(old.Definition, r.Definition) || slices.ContainsFunc(r.Schema.Fields, isRetyped) || mayRename
	return r.Definition.Source != "" && old.RowCount() > 0 && differs
}

// takesPoll reports whether a table gets the rows of a poll with the change. If so, it adds the table to Plan.Polled
// and leaves it empty.
func (p *planner) takesPoll(old, r *Relation) bool {
	if !p.features().Has(feature.PollNotes) || r.Keyed == nil || r.Keyed == old.Keyed {
		return false
	}

	i := slices.IndexFunc(p.change.Polled, func(t PolledTable) bool { return strings.EqualFold(t.Name, r.Name) })
	switch {
	case i >= 0:
		r.Notes = p.change.Polled[i].Notes
		r.Failure = keyed.Failure{}
	case !p.change.FindsPolls || !needsPoll(old, r):
		return false
	}
	p.plan.Polled = append(p.plan.Polled, r.Name)
	return true
}

// convertRows converts the rows of old to the columns of r, and stores them in r.
func convertRows(old, r *Relation, pos sql.Pos) error {
	remedy := fmt.Sprintf("give new rows in the same change (%s=FILE.csv)", r.Name)
	if r.Definition.ChangesByRows() {
		remedy = "correct those rows first, or declare a table with another name"
	}

	rows, err := Conform(r.Schema, old.CurrentRows()())
	if err != nil {
		return Errorf(pos, "CANNOT_CAST_ROWS", "the rows that %s has do not fit its new columns: %v; %s", r.Name, err, remedy)
	}

	if r.Keyed != nil {
		r.Keyed, err = keyed.New(rows, r.Definition.Key)
	} else {
		r.Rows = rows
		err = keyed.CheckKey(rows, r.Definition.Key)
	}
	if err != nil {
		return Errorf(pos, "CANNOT_CAST_ROWS", "the rows that %s has do not fit its key: %v; %s", r.Name, err, remedy)
	}
	return nil
}

// describeKeptRows notes in the step what becomes of rows that no file or poll replaces.
func (p *planner) describeKeptRows(old, r *Relation, step *Step) {
	was := old.Definition
	is := r.Definition
	if old.RowCount() == 0 {
		return
	}
	if was.Owner() != is.Owner() && !(was.Editable && is.Source != "") {
		step.Because("it keeps its rows")
	}

	added := missingColumns(r.Schema, old.Schema)
	if is.Source == "" || added == nil {
		return
	}
	later := "also in a backfill"
	if p.features().Has(feature.PollNotes) {
		later = "until a refresh after that poll gives them its values"
	}
	step.warn("readings from before the next poll join NULL in " + strings.Join(added, ", ") + ", " + later)
}

// describeLostEntries notes in the step which rows or values that users have entered are lost.
func describeLostEntries(old, r *Relation, step *Step) {
	if !old.Definition.Editable || old.RowCount() == 0 {
		return
	}
	if r.Definition.Source != "" {
		step.Lose("the rows that people have entered, which its first poll replaces (signalbox export " + r.Name +
			" saves them)")
		return
	}

	for _, name := range missingColumns(old.Schema, r.Schema) {
		// Extremes finds no row if all values are NULL, and then nothing is lost.
		if least, _ := old.CurrentRows()().Cols[Ordinal(old.Schema, name)].Extremes(); least >= 0 {
			step.Lose("the values that people have entered in " + name)
		}
	}
}

// describeLostChanges notes in the step the loss of TABLE$changes, which a table owned by a file does not have.
func describeLostChanges(old, r *Relation, step *Step) {
	if r.Keyed == nil && old.Log.Len() > 0 {
		step.Lose("the list of its changes, " + r.Name + "$changes")
	}
}
