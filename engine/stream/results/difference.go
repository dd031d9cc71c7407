package results

import (
	"bytes"
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// Difference compares a whole query result b with the stored rows. It returns the rows that are new or changed,
// followed by deletions for the stored rows that are gone. For each of them it also returns the ID, the revision and
// whether it is a deletion; del is nil if there are none. It does not change the store.
func (r *Store) Difference(b *column.Batch, res *stream.Result, level int) (
	out *column.Batch, outIDs []RowID, revs []uint32, del []bool) {
	ids := res.IDs
	again := res.Again // marks the rows that count as changed even if their values are the same
	var is, was []byte // one encoded cell of the new row, and of the stored row
	var rows []int32
	// Each comparison begins with the column that differed last, which is usually the time.
	col := 0
	stay := make(map[int32]bool, b.Len) // the slots of the stored rows that the result still has

	for i := range b.Len {
		rev := uint32(1)
		if slot, known := r.index.find(&ids[i], r.id); known {
			stay[slot] = true
			p := r.pages[slot>>pageBits]
			k := int(slot % pageRows)
			same := again == nil || !again[i]
			for n := 0; same && n < len(b.Cols); n++ {
				is = codec.AppendCell(is[:0], b.Cols[col], i)
				was = codec.AppendCell(was[:0], p.cols[col], k)
				same = bytes.Equal(is, was)
				if same {
					col = (col + 1) % len(b.Cols)
				}
			}
			if same {
				continue
			}
			rev = p.rows[k].rev + 1
		}

		// With a Scope, only the changed keys were computed, so most rows will differ. Reserve room for all of them.
		if rows == nil && res.Scope != nil {
			rows = make([]int32, 0, b.Len)
			outIDs = make([]RowID, 0, b.Len)
			revs = make([]uint32, 0, b.Len)
		}
		rows = append(rows, int32(i))
		outIDs = append(outIDs, ids[i])
		revs = append(revs, rev)
	}

	out = b.Pick(rows)
	out.Schema = r.schema

	// A result with a Scope can have lost only the rows in that scope.
	var leaving []int32
	if res.Scope == nil && len(stay) < r.live {
		leaving = r.slotsToDelete(stay, level)
	}
	for i := range res.Scope {
		if slot, known := r.index.find(&res.Scope[i], r.id); known && !stay[slot] {
			leaving = append(leaving, slot)
		}
	}
	if leaving != nil {
		outIDs, revs, del = r.appendDeletions(leaving, out, outIDs, revs)
	}
	return out, outIDs, revs, del
}

// slotsToDelete returns the slots of the rows that are not in stay, in the order in which their deletions are emitted.
// From feature level 3 on, that is the order of the row IDs, because slots are assigned differently after a restore.
func (r *Store) slotsToDelete(stay map[int32]bool, level int) (slots []int32) {
	for slot := range int32(r.slots) {
		if r.row(slot).seq != 0 && !stay[slot] {
			slots = append(slots, slot)
		}
	}
	if feature.At(level).Has(feature.RestoreInvariance) {
		slices.SortFunc(slots, func(a, b int32) int { return bytes.Compare(r.id(a)[:], r.id(b)[:]) })
	}
	return slots
}

// appendDeletions appends the rows in slots to out as deletions. It returns the IDs, revisions and deletion marks of
// all rows in out.
func (r *Store) appendDeletions(slots []int32, out *column.Batch, ids []RowID, revs []uint32) ([]RowID, []uint32, []bool) {
	del := make([]bool, out.Len)
	for _, slot := range slots {
		p := r.pages[slot>>pageBits]
		k := int(slot % pageRows)
		for j, c := range out.Cols {
			c.Append(p.cols[j].Datum(k))
		}
		out.Len++
		ids = append(ids, p.rows[k].id)
		revs = append(revs, p.rows[k].rev+1)
		del = append(del, true)
	}
	return ids, revs, del
}

// AddRemoved is for a result that is emitted as a whole, as in complete mode. It returns the result with deletions
// added for the stored rows that it lacks.
func (r *Store) AddRemoved(b *column.Batch, ids []RowID, revs []uint32, del []bool, level int) (
	*column.Batch, []RowID, []uint32, []bool) {
	stay := make(map[int32]bool, r.live)
	for i := range ids {
		if slot, known := r.index.find(&ids[i], r.id); known {
			stay[slot] = true
		}
	}
	if len(stay) == r.live {
		return b, ids, revs, del
	}

	out := b.Pick(batch.Ordinals(b.Len))
	out.Schema = r.schema
	ids, revs, all := r.appendDeletions(r.slotsToDelete(stay, level), out, slices.Clone(ids), slices.Clone(revs))
	copy(all, del)
	return out, ids, revs, all
}
