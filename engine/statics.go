package engine

import (
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
	"signalbox/internal/feature"
)

// StaticTable is the current content of a static table.
type StaticTable struct {
	Name    string
	Version uint64 // as given to Plan.SetRows
	Rows    *column.Batch
}

// StaticTables captures all static tables. It copies rows only for the tables that change row by row, and does so
// without holding the lock.
func (e *Engine) StaticTables() (out []StaticTable) {
	var rows []func() *column.Batch
	e.mu.Lock()
	for _, r := range e.cat.list {
		if r.Kind == ddl.KindStatic {
			out = append(out, StaticTable{Name: r.Name, Version: r.Version})
			rows = append(rows, r.CurrentRows())
		}
	}
	e.mu.Unlock()

	for i := range out {
		out[i].Rows = rows[i]()
	}
	return out
}

// captureRows returns a function that writes the current rows of a static table to a snapshot.
func (r *relation) captureRows(features feature.Set) func(*codec.Writer) {
	rows := r.CurrentRows()
	declared := *r.Relation
	return func(w *codec.Writer) {
		w.Rows(rows())
		rowChangeFields(&codec.Fields{W: w}, &declared, features)
	}
}

// decodeRows reads what captureRows has written.
func (r *relation) decodeRows(d *codec.Reader, features feature.Set) {
	rows := d.Rows(r.Schema)
	rowChangeFields(&codec.Fields{R: d}, r.Relation, features)
	if r.Keyed != nil && d.Err() == nil {
		// In a branch, the rows may be from before the key was declared, and violate it. They are then kept in Rows.
		r.Keyed, _ = keyed.New(rows, r.Definition.Key)
	}
	if r.Keyed == nil {
		r.Rows = rows
	}
}

// rowChangeFields saves or loads the extra state of a table that changes row by row.
func rowChangeFields(f *codec.Fields, r *ddl.Relation, features feature.Set) {
	if !r.Definition.ChangesByRows() {
		return
	}
	f.Pass(&r.Filled, &r.SinceCheckpoint)
	r.Failure.Fields(f)
	r.Log.Fields(f)

	if features.Has(feature.PollNotes) {
		r.Notes.Fields(f)
		codec.List(f, &r.Added, func(a *keyed.AddedColumn) { a.Fields(f) })
	}
}
