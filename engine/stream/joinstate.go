package stream

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/internal/deadline"
	"signalbox/internal/lists"
)

// rowStore holds whole rows for an operator: one side of a stream join, the rows that wait for OVER, and others. Each
// row has a slot, which indexes rows and the slices below. The slots of removed rows are reused.
//
// The rows of each key form a linked list in order of arrival. Links hold slot+1, so that 0 ends a list:
//
//	for x := s.first(g); x > 0; x = s.next[x-1] { slot := x - 1 }
type rowStore struct {
	// rows has the values. See Column.LimitDict for how it may be read.
	rows *column.Batch
	// kept lists the columns that are stored, sorted by name. The others are NULL.
	kept []int

	// These are indexed by slot.
	ids  []RowID
	gids []int32  // the group of the row's key, or noKey
	seq  []uint64 // order of arrival, from 1
	// matched is a flag whose meaning depends on the owner:
	//   - in a join, the row has found a match;
	//   - in OVER, an agent sent the row, so that its ID orders it among rows of the same time;
	//   - in fadeOp, the row meets the condition now;
	//   - in the output of a rerunner, the row was retracted.
	matched []bool
	timely  []bool  // the row arrived in time to alert; see Pipeline.noteTimelyArrival
	alive   []bool  // the slot is in use
	next    []int32 // link to the next row of the same key

	// head and tail link to the first and the last row of each group.
	head []int32
	tail []int32

	free  []int32 // slots that can be reused
	count uint64  // rows ever stored, which is the last seq
	live  int64   // rows stored now
	text  int64   // bytes of their strings and nested values

	// deadlines says when slots expire. remove leaves its entries there, so the owner must recognize obsolete ones.
	deadlines deadline.Heap
	views     rowViews
	// byID finds the slot of a row. It is nil unless the owner creates it.
	byID map[RowID]int32
	// long lists the columns of strings and nested values.
	long []int

	// reserved lists the slots that wait for fill, and sources the input row that each of them gets.
	reserved, sources []int32
}

// These are arguments for rowStore.add.
const (
	// noKey is the group of a row that is in no list. In a join, that is a row with a NULL key, which matches nothing.
	noKey = -1
	// unmatched leaves rowStore.matched unset.
	unmatched = false
)

// neverExpires is the argument of rowStore.saveOrLoad for rows without a deadline.
func neverExpires(int) int64 { return never }

// newRowStore returns a store that keeps the columns for which read is true. A snapshot holds them in the order of
// their names, so that an edit can add or remove other columns.
func newRowStore(s *column.Schema, read func(column int) bool) *rowStore {
	r := &rowStore{rows: column.NewBatch(s, 0), long: longColumns(s)}
	for i := range s.Fields {
		if read(i) {
			r.kept = append(r.kept, i)
		}
	}
	lists.SortStable(r.kept, func(a, b int) int { return strings.Compare(s.Fields[a].Name, s.Fields[b].Name) })
	return r
}

// add stores row r of b and returns its slot. at is its deadline, or never.
func (s *rowStore) add(b *column.Batch, r int, id RowID, gid int32, matched bool, at int64) int32 {
	slot := s.place(id, gid, matched, at)
	for _, i := range s.kept {
		s.rows.Cols[i].SetFrom(int(slot), b.Cols[i], r)
	}
	s.countText(slot)
	return slot
}

// reserve is like add, but leaves the copying of the values to fill. Until then, nothing else may read or change the
// rows.
func (s *rowStore) reserve(r int, id RowID, gid int32, matched bool, at int64) int32 {
	slot := s.place(id, gid, matched, at)
	s.reserved = append(s.reserved, slot)
	s.sources = append(s.sources, int32(r))
	return slot
}

// fill copies the reserved rows of b, column by column.
func (s *rowStore) fill(b *column.Batch) {
	for _, i := range s.kept {
		s.rows.Cols[i].SetRows(s.reserved, b.Cols[i], s.sources)
	}
	s.countText(s.reserved...)
	s.reserved = s.reserved[:0]
	s.sources = s.sources[:0]
}

// countText accounts for the strings and nested values of new rows.
func (s *rowStore) countText(slots ...int32) {
	for _, i := range s.long {
		c := s.rows.Cols[i]
		for _, slot := range slots {
			s.text += cellBytes(c, int(slot))
		}
		// This also applies to a column that is not kept, because an operator that borrows its dictionary may add to
		// it.
		c.LimitDict()
	}
}

// place gives a new row a slot, and sets everything but its values.
func (s *rowStore) place(id RowID, gid int32, matched bool, at int64) int32 {
	slot := s.allocSlot()
	s.views.before(slot)

	s.count++
	s.ids[slot] = id
	s.gids[slot] = gid
	s.seq[slot] = s.count
	s.matched[slot] = matched
	s.alive[slot] = true
	s.timely[slot] = false
	s.live++

	s.link(slot, gid)
	if s.byID != nil {
		s.byID[id] = slot
	}
	if at != never {
		s.deadlines.Push(at, slot)
	}
	return slot
}

// skip has the same effect on the state as adding a row and removing it again, but copies nothing.
func (s *rowStore) skip() {
	if len(s.free) == 0 {
		s.free = append(s.free, s.allocSlot())
	}
	s.count++
}

// sortByTime sorts deadlines by time, and those of the same time by compareArrival.
func (s *rowStore) sortByTime(rows []deadline.Deadline) {
	slices.SortFunc(rows, func(a, b deadline.Deadline) int {
		if a.At != b.At {
			return cmp.Compare(a.At, b.At)
		}
		return s.compareArrival(a.N, b.N)
	})
}

// compareArrival orders two slots whose rows have the same time. In OVER, where matched means that an agent sent the
// row, such rows are ordered by their IDs: by agent and epoch, sequence number and position. Other rows keep their
// order of arrival.
func (s *rowStore) compareArrival(a, b int32) int {
	if s.matched[a] && s.matched[b] {
		return bytes.Compare(s.ids[a][:], s.ids[b][:])
	}
	return cmp.Compare(int64(s.seq[a]), int64(s.seq[b]))
}

// allocSlot returns a free slot, and grows the store if there is none.
func (s *rowStore) allocSlot() int32 {
	if n := len(s.free); n > 0 {
		x := s.free[n-1]
		s.free = s.free[:n-1]
		return x
	}

	for _, c := range s.rows.Cols {
		c.AppendNull()
	}
	s.rows.Len++

	s.ids = append(s.ids, RowID{})
	s.gids = append(s.gids, -1)
	s.seq = append(s.seq, 0)
	s.matched = append(s.matched, false)
	s.alive = append(s.alive, false)
	s.next = append(s.next, 0)
	s.timely = append(s.timely, false)
	return int32(s.rows.Len - 1)
}

// link appends a row to the chain of its key.
func (s *rowStore) link(slot, gid int32) {
	s.next[slot] = 0
	if gid < 0 {
		return
	}

	for len(s.head) <= int(gid) {
		s.head, s.tail = append(s.head, 0), append(s.tail, 0)
	}

	if s.tail[gid] == 0 {
		s.head[gid] = slot + 1
	} else {
		s.next[s.tail[gid]-1] = slot + 1
	}
	s.tail[gid] = slot + 1
}

// first returns the link to the first row of a group: its slot+1, or 0 if the group has no rows.
func (s *rowStore) first(gid int32) int32 {
	if gid < 0 || int(gid) >= len(s.head) {
		return 0
	}
	return s.head[gid]
}

// remove unlinks a row and frees its slot.
func (s *rowStore) remove(slot int32) {
	if g := s.gids[slot]; g >= 0 {
		prev := int32(0)
		for x := s.head[g]; x != slot+1; x = s.next[x-1] {
			prev = x
		}
		if prev == 0 {
			s.head[g] = s.next[slot]
		} else {
			s.next[prev-1] = s.next[slot]
		}
		if s.tail[g] == slot+1 {
			s.tail[g] = prev
		}
	}

	s.views.before(slot)
	if s.byID != nil {
		delete(s.byID, s.ids[slot])
	}
	s.alive[slot] = false
	s.live--
	for _, i := range s.long {
		s.text -= cellBytes(s.rows.Cols[i], int(slot))
	}
	s.free = append(s.free, slot)
}

func (s *rowStore) bytes() int64 {
	return int64(s.rows.Len)*int64(48+12*len(s.rows.Cols)) + s.text
}

// liveBytes is like bytes, but leaves out the free slots.
func (s *rowStore) liveBytes() int64 { return s.live*int64(48+12*len(s.rows.Cols)) + s.text }

// match sets the matched flag of a row.
func (s *rowStore) match(slot int32) {
	if !s.matched[slot] {
		s.views.before(slot)
		s.matched[slot] = true
	}
}

// saveOrLoad saves or loads the rows. keys is the number of groups. Lists and deadlines are not stored: a load rebuilds
// them, and calls expire for the deadline of each slot.
func (s *rowStore) saveOrLoad(f *fields, keys int, expire func(r int) int64) {
	f.Pass(&s.count)
	f.rows(&s.views, s.rows.Len, s.rowFields)
	f.Pass(&s.free)
	if f.R == nil {
		return
	}

	var order []int32
	for r, alive := range s.alive {
		if alive {
			order = append(order, int32(r))
			f.fits(s.gids[r] < int32(keys))
		}
	}
	if !f.fits(!slices.ContainsFunc(s.free, func(x int32) bool { return int(x) >= len(s.alive) || s.alive[x] })) {
		return
	}

	slices.SortFunc(order, func(a, b int32) int { return cmp.Compare(int64(s.seq[a]), int64(s.seq[b])) })
	for _, r := range order {
		s.live++
		for _, i := range s.kept {
			s.text += cellBytes(s.rows.Cols[i], int(r))
		}
		s.link(r, s.gids[r])
		if s.byID != nil {
			s.byID[s.ids[r]] = r
		}
		if at := expire(int(r)); at != never {
			s.deadlines.Push(at, r)
		}
	}
}

// rowFields saves or loads the slot r.
func (s *rowStore) rowFields(f *fields, r int) {
	if f.R != nil {
		s.allocSlot()
	}
	f.Pass(&s.alive[r])
	if !s.alive[r] {
		return
	}

	f.Pass((*[16]byte)(&s.ids[r]))
	codec.As[int64](&f.Fields, &s.gids[r])
	f.Pass(&s.seq[r], &s.matched[r])
	if f.level3 {
		f.Pass(&s.timely[r])
	}
	for _, i := range s.kept {
		f.cell(s.rows.Cols[i], r)
	}
}
