package results

import (
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/codec"
	"signalbox/engine/column"
)

// View is the rows of a Store at one moment. It may be read while the store changes.
type View struct {
	schema *column.Schema
	pages  []*resultPage
	dicts  []*column.Dict
	order  []written
}

// View captures the current rows.
func (r *Store) View() *View {
	r.round++
	v := &View{schema: r.schema, pages: slices.Clone(r.pages), order: r.order, dicts: make([]*column.Dict, len(r.dicts))}
	for i, d := range r.dicts {
		if d != nil {
			v.dicts[i] = column.DictOf(slices.Clip(d.Values))
		}
	}
	return v
}

// Lookup returns those of some rows that are here, in their order.
func (r *Store) Lookup(ids []RowID) (rows *column.Batch, found []RowID, revisions []uint32) {
	if r.Once {
		r.reindex()
	}
	var slots []int32
	for _, id := range ids {
		if slot, known := r.index.find(&id, r.id); known {
			slots, found = append(slots, slot), append(found, id)
			revisions = append(revisions, r.row(slot).rev)
		}
	}
	now := View{schema: r.schema, pages: r.pages, dicts: r.dicts} // it is read at once, so nothing has to be kept for it
	return now.batch(slots, nil), found, revisions
}

func (v *View) row(slot int32) *resultRow { return &v.pages[slot>>pageBits].rows[slot%pageRows] }

// slots lists the rows, least recently written first.
func (v *View) slots() []int32 {
	slots := make([]int32, 0, len(v.order))
	for _, x := range v.order {
		if v.row(x.slot).seq == x.at {
			slots = append(slots, x.slot)
		}
	}
	return slots
}

// List returns all rows, least recently written first.
func (v *View) List() (rows *column.Batch, ids []RowID, revisions []uint32) {
	slots := v.slots()
	ids = make([]RowID, len(slots))
	revisions = make([]uint32, len(slots))
	for i, slot := range slots {
		ids[i] = v.row(slot).id
		revisions[i] = v.row(slot).rev
	}
	return v.batch(slots, nil), ids, revisions
}

// Select returns the used columns of the rows that may lie within the ranges, in the order of List.
func (v *View) Select(used []bool, ranges []batch.Range) *column.Batch {
	slots := v.slots()
	for _, r := range ranges {
		within := r.Select(v.column(r.Column, slots), batch.AppendOrdinals(nil, len(slots)))
		for i, row := range within {
			within[i] = slots[row]
		}
		slots = within
	}
	return v.batch(slots, used)
}

// IDsBetween returns the ids of the rows whose time column is NULL or from..to, and the earliest of those times.
// With a negative ordinal it returns all ids.
func (v *View) IDsBetween(ordinal int, from, to int64) (ids map[RowID]bool, earliest int64) {
	ids = map[RowID]bool{}
	earliest = to
	for _, slot := range v.slots() {
		page, row, at := v.pages[slot>>pageBits], int(slot%pageRows), from
		if ordinal >= 0 && !page.cols[ordinal].IsNull(row) {
			at = page.cols[ordinal].I64[row]
		}
		if from <= at && at <= to {
			ids[page.rows[row].id] = true
			earliest = min(earliest, at)
		}
	}
	return ids, earliest
}

func (v *View) batch(slots []int32, used []bool) *column.Batch {
	b := &column.Batch{Schema: v.schema, Cols: make([]*column.Column, len(v.schema.Fields)), Len: len(slots)}
	for j := range b.Cols {
		if used == nil || used[j] {
			b.Cols[j] = v.column(j, slots)
		}
	}
	return b
}

// column gathers one column. It gets its own dictionary, without the strings of rows that are gone.
func (v *View) column(j int, slots []int32) *column.Column {
	out := column.New(v.schema.Fields[j].Type, len(slots))
	storage := out.Type.Kind.Storage()
	var known knownCodes
	for _, slot := range slots {
		switch c, k := v.pages[slot>>pageBits].cols[j], int(slot%pageRows); {
		case c.IsNull(k):
			out.AppendNull()
		case storage == column.StoreI64:
			out.AppendI64(c.I64[k])
		case storage == column.StoreF64:
			out.AppendF64(c.F64[k])
		case storage == column.StoreDict:
			out.Codes = append(out.Codes, known.code(v.dicts[j], out.Dict, c.Codes[k]))
			out.SetLen(out.Len() + 1)
		default:
			out.Append(c.Datum(k))
		}
	}
	return out
}

// Save writes the rows into a snapshot.
func (v *View) Save(w *codec.Writer) {
	rows, ids, revisions := v.List()
	w.Rows(rows)
	for i := range ids {
		w.Bytes(ids[i][:])
		w.Uvarint(uint64(revisions[i]))
	}
}

// Load adds the rows that Save wrote.
func (r *Store) Load(d *codec.Reader) {
	rows := d.Rows(r.schema)
	var ids []RowID
	var revisions []uint32
	for i := 0; i < rows.Len && d.Err() == nil; i++ {
		var id RowID
		copy(id[:], d.Bytes())
		ids = append(ids, id)
		revisions = append(revisions, uint32(d.Uvarint()))
	}
	if d.Err() == nil {
		r.Apply(rows, ids, revisions, nil, nil)
	}
}
