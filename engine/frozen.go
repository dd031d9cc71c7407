package engine

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
	"signalbox/engine/stream/results"
)

// frozenRowBytes is a generous estimate of the memory of a frozen row. It bounds their number by MaxClosedBytes.
const frozenRowBytes = 256

// frozenValues are the rows that the ended windows of a table had when an edit replaced an aggregate function. A late
// reading still revises such a row, but the replaced columns keep these values, so that a closed bill stays closed.
// They are dropped with the last of those windows.
type frozenValues struct {
	columns []string
	until   int64 // all the windows end at or before this event time
	rows    *results.Store
}

// freeze saves the given columns of the rows that the former query has produced. It reports false if it cannot keep all
// rows.
func (m *handover) freeze(ended stream.EndedWindows, columns []string) bool {
	if len(ended.IDs) == 0 || len(columns) == 0 {
		return true
	}

	f := frozenValues{columns: columns, until: ended.Until, rows: results.New(m.from.Schema, len(ended.IDs))}
	evicted := f.rows.Apply(ended.Rows, ended.IDs, slices.Repeat([]uint32{1}, len(ended.IDs)), nil, nil)

	// After an earlier edit or a refresh, the stored row can differ from what the state gives.
	stored, ids, revisions := m.from.results.Lookup(ended.IDs)
	evicted += f.rows.Apply(stored, ids, revisions, nil, nil)

	converted := f.convert(m.to.Schema, m.to.editsSince(m.from))
	if converted {
		m.to.frozen = append(m.to.frozen, f)
	}
	return converted && evicted == 0
}

// convert converts the frozen rows to the schema of an edited table. It reports false if their values do not fit.
func (f *frozenValues) convert(schema *column.Schema, edits ddl.Edits) bool {
	old, ids, revisions := f.rows.View().List()
	rows, err := ddl.Conform(schema, edits.Apply(old))
	if err != nil {
		return false
	}
	f.rows = results.New(schema, max(1, rows.Len))
	return f.rows.Apply(rows, ids, revisions, nil, nil) == 0
}

// inheritFrozen takes over the frozen values of the table that r continues.
func (r *relation) inheritFrozen(was *relation) {
	edits := r.editsSince(was)
	r.frozen = nil

	for _, f := range was.frozen {
		former := f.columns
		f.columns = nil
		for _, name := range former {
			if i := ddl.Ordinal(r.Schema, edits.Successor(name)); i >= 0 {
				f.columns = append(f.columns, r.Schema.Fields[i].Name)
			}
		}

		if f.columns != nil && f.convert(r.Schema, edits) {
			r.frozen = append(r.frozen, f)
		}
	}
}

// restoreFrozen overwrites the replaced columns in rows that the table emits with their frozen values. The values of
// the earliest edit take precedence. It also drops the frozen values whose windows have left the state.
func (r *relation) restoreFrozen(rows *column.Batch, ids []RowID) {
	for _, f := range slices.Backward(r.frozen) {
		kept, found, _ := f.rows.Lookup(ids)
		if len(found) == 0 {
			continue
		}

		// The pipeline reuses its slice of columns.
		rows.Cols = slices.Clone(rows.Cols)
		for _, name := range f.columns {
			c := ddl.Ordinal(r.Schema, name)
			values := column.New(r.Schema.Fields[c].Type, rows.Len)
			next := 0 // position in kept, whose rows are in the order of ids
			for i, id := range ids {
				if next < len(found) && found[next] == id {
					values.Append(kept.Cols[c].Datum(next))
					next++
				} else {
					values.Append(rows.Cols[c].Datum(i))
				}
			}
			rows.Cols[c] = values
		}
	}

	r.frozen = slices.DeleteFunc(r.frozen, func(f frozenValues) bool { return !r.pipe.HoldsWindowsUntil(f.until) })
}

// rewriteFrozen updates the frozen rows after a job has replaced stored rows without replacing the state.
func (r *relation) rewriteFrozen(c Changes) {
	for _, f := range r.frozen {
		known := c.Filter(func(i int) bool { return f.rows.Has(c.IDs[i]) })
		f.rows.Apply(known.Rows, known.IDs, known.Revisions, known.Deleted, nil)
	}
}

// releaseFrozen removes the frozen rows that a function selects.
func (r *relation) releaseFrozen(selected func(all Changes) Changes) {
	for _, f := range r.frozen {
		rows, ids, revisions := f.rows.View().List()
		gone := selected(Changes{Table: r.Name, Rows: rows, IDs: ids, Revisions: revisions}).asDeletions()
		f.rows.Apply(gone.Rows, gone.IDs, gone.Revisions, gone.Deleted, nil)
	}
}

// captureFrozen returns a function that writes the frozen values as they are now.
func (r *relation) captureFrozen() func(*codec.Writer) {
	list := slices.Clone(r.frozen)
	views := make([]*results.View, len(list))
	limits := make([]int, len(list))
	for i, f := range list {
		views[i] = f.rows.View()
		limits[i] = f.rows.Cap()
	}

	return func(w *codec.Writer) {
		w.Uvarint(uint64(len(list)))
		for i := range list {
			list[i].saveOrLoad(&codec.Fields{W: w}, &limits[i])
			views[i].Save(w)
		}
	}
}

// decodeFrozen reads what captureFrozen has written.
func (r *relation) decodeFrozen(d *codec.Reader) {
	for n := d.Uvarint(); n > 0 && d.Err() == nil; n-- {
		var f frozenValues
		var limit int
		f.saveOrLoad(&codec.Fields{R: d}, &limit)
		if slices.ContainsFunc(f.columns, func(name string) bool { return ddl.Ordinal(r.Schema, name) < 0 }) {
			d.Fail("the frozen columns %v are not those of %s", f.columns, r.Name)
		}

		f.rows = results.New(r.Schema, limit)
		f.rows.Load(d)
		r.frozen = append(r.frozen, f)
	}
}

func (f *frozenValues) saveOrLoad(c *codec.Fields, limit *int) {
	codec.List(c, &f.columns, func(name *string) { c.Pass(name) })
	c.Pass(&f.until, limit)
}
