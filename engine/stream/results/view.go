package results

import (
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// View shows the rows of a Store as they were at one moment. It may be read while the store changes.
type View struct {
	schema *column.Schema
	pages  []*resultPage
	dicts  []*column.Dict
	order  []writeRecord
	stale  bool // whether order has elements for rows that were later written again or dropped
}

// View captures the current rows.
func (r *Store) View() *View {
	r.generation++
	v := &View{schema: r.schema, pages: slices.Clone(r.pages), order: r.order, dicts: make([]*column.Dict, len(r.dicts))}
	v.stale = len(r.order) != r.live
	for i, d := range r.dicts {
		if d != nil {
			v.dicts[i] = column.DictOf(slices.Clip(d.Values))
		}
	}
	return v
}

// Lookup returns the rows with these IDs that the store has, in the order of ids.
func (r *Store) Lookup(ids []RowID) (rows *column.Batch, found []RowID, revisions []uint32) {
	if r.Once {
		r.reindex()
	}

	var slots []int32
	for _, id := range ids {
		if slot, known := r.index.find(&id, r.id); known {
			slots = append(slots, slot)
			found = append(found, id)
			revisions = append(revisions, r.row(slot).rev)
		}
	}

	// This view is read at once, so it needs no copy-on-write protection.
	now := View{schema: r.schema, pages: r.pages, dicts: r.dicts}
	return now.batch(slots, nil, now.newCodeMaps()), found, revisions
}

func (v *View) row(slot int32) *resultRow { return &v.pages[slot>>pageBits].rows[slot%pageRows] }

// appendSlots appends the slots of the rows in a part of v.order, without the stale elements.
func (v *View) appendSlots(slots []int32, order []writeRecord) []int32 {
	slots = slices.Grow(slots, len(order))
	for _, x := range order {
		if !v.stale || v.row(x.slot).seq == x.seq {
			slots = append(slots, x.slot)
		}
	}
	return slots
}

// List returns all rows, least recently written first.
func (v *View) List() (rows *column.Batch, ids []RowID, revisions []uint32) {
	slots := v.appendSlots(nil, v.order)
	ids = make([]RowID, len(slots))
	revisions = make([]uint32, len(slots))
	for i, slot := range slots {
		ids[i] = v.row(slot).id
		revisions[i] = v.row(slot).rev
	}
	return v.batch(slots, nil, v.newCodeMaps()), ids, revisions
}

// partRows is how many rows Parts examines before it passes them on. The query may narrow its ranges between two parts.
const partRows = 4 << 10

// Parts passes to use the rows that may lie within o.Ranges, with only the used columns and in the order of List.
// o.Backwards reverses the order of the parts. Parts reports whether use wants more rows.
func (v *View) Parts(used []bool, o batch.Order, use func(*column.Batch) bool) (more bool) {
	parts := slices.Collect(slices.Chunk(v.order, partRows))
	if o.Backwards {
		slices.Reverse(parts)
	}

	// Separate dictionaries keep the strings of rows that are only tested out of the parts that are passed on.
	tested := v.newCodeMaps()
	passed := v.newCodeMaps()
	var slots, within []int32
	for _, order := range parts {
		slots = v.appendSlots(slots[:0], order)
		for _, r := range o.Ranges {
			within = batch.AppendOrdinals(within[:0], len(slots))
			within = r.Select(v.column(r.Column, slots, &tested[r.Column]), within)
			for i, row := range within {
				slots[i] = slots[row]
			}
			slots = slots[:len(within)]
		}
		if len(slots) > 0 && !use(v.batch(slots, used, passed)) {
			return false
		}
	}
	return true
}

// IDsBetween returns the IDs of the rows whose time column is NULL or lies in [from, to], and the earliest of those
// times. A NULL counts as from. With a negative ordinal, it returns all IDs.
func (v *View) IDsBetween(ordinal int, from, to int64) (ids map[RowID]bool, earliest int64) {
	ids = map[RowID]bool{}
	earliest = to
	for _, page := range v.pages {
		if ordinal >= 0 && isAfter(page.cols[ordinal], to) {
			continue
		}
		for row := range page.rows {
			at := from
			if ordinal >= 0 && !page.cols[ordinal].IsNull(row) {
				at = page.cols[ordinal].I64[row]
			}
			if from <= at && at <= to && page.rows[row].seq != 0 {
				ids[page.rows[row].id] = true
				earliest = min(earliest, at)
			}
		}
	}
	return ids, earliest
}

// isAfter reports whether all rows have a time, which is later than at.
func isAfter(times *column.Column, at int64) bool {
	return len(times.I64) > 0 && !times.HasNulls() && slices.Min(times.I64) > at
}

// batch copies the used columns of the rows in slots, or all columns if used is nil. The columns get new dictionaries,
// without the strings of other rows. known has an element for each column, and batches that are given the same known
// share their dictionaries.
func (v *View) batch(slots []int32, used []bool, known []codeMap) *column.Batch {
	b := &column.Batch{Schema: v.schema, Cols: make([]*column.Column, len(v.schema.Fields)), Len: len(slots)}
	for j := range b.Cols {
		if used == nil || used[j] {
			b.Cols[j] = v.column(j, slots, &known[j])
		}
	}
	return b
}

func (v *View) newCodeMaps() []codeMap { return make([]codeMap, len(v.schema.Fields)) }

// column copies column j of the rows in slots.
func (v *View) column(j int, slots []int32, known *codeMap) *column.Column {
	out := column.New(v.schema.Fields[j].Type, len(slots))
	if known.to != nil {
		out.Dict = known.to
	}

	storage := out.Type.Kind.Storage()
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
