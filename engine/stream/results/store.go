// Package results holds the newest rows of a streaming table in memory.
//
// The same changes give the same rows in the same order on every node, and a View never changes. The package knows
// neither queries nor the database that keeps older rows.
package results

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/stream"
	"signalbox/internal/lists"
)

// RowID identifies a row.
type RowID = stream.RowID

// Store keeps the newest revision of each row, and evicts the least recently written rows when it is full.
//
// Each row occupies a numbered slot, and the slots are grouped into pages. Pages are copy-on-write: a page that a View
// may read is copied before it is written to. Taking a View thus costs only a list of pages, and the next entry pays
// for the pages that it touches.
type Store struct {
	// Once says that no row is written a second time, so the store keeps no index. The store clears Once and builds the
	// index when a row is revised, deleted or looked up with Has or Lookup.
	Once bool
	// Evicted gets the rows that make room for newer ones. May be nil.
	Evicted func(rows *column.Batch, ids []RowID, revisions []uint32)
	// EvictedUpTo is the latest event time of an evicted row, or math.MinInt64 if there is none.
	EvictedUpTo int64

	schema *column.Schema
	max    int

	pages []*resultPage
	// dicts has a dictionary for each string column, which all pages share. A dictionary only grows, until compact
	// replaces it. If its strings rarely repeat, it stops interning them, so codes say nothing about equality.
	dicts []*column.Dict
	// dictsSince has, for each dictionary, the lastSeq at which it was made.
	dictsSince []uint64
	// slots counts the slots in the pages, including the free ones.
	slots int
	// generation rises with every View. A page of an earlier generation may be read by some View.
	generation uint64

	// live counts the rows, and index finds them by ID.
	live  int
	index rowIndex
	free  []int32
	// order logs the writes, oldest first. An element is stale if its seq is no longer that of the row in its slot.
	order []writeRecord
	// lastSeq is the sequence number of the latest write.
	lastSeq uint64

	// codes translates the dictionary codes of incoming batches, for each column.
	codes []codeMap
	// variableColumns lists the columns whose values have no fixed length.
	variableColumns []int
	// longBytes is the total size of the rows that are longer than longRow.
	longBytes int64
	// taken has, during Apply, the slot for each row of the batch, or -1 if the row's values are not stored.
	taken []int32

	// unreported lists the evicted rows that have not been passed to Evicted yet.
	unreported []evictedRow
}

type evictedRow struct {
	slot int32
	resultRow
}

// writeRecord records that a slot was written with a sequence number.
type writeRecord struct {
	seq  uint64
	slot int32
}

// codeMap caches the translation of codes from one dictionary to another. It stays valid because dictionaries only
// grow.
type codeMap struct {
	from, to *column.Dict
	codes    []uint32 // for each code of from, the code in to plus one; 0 if it is not known yet
}

const (
	pageBits = 9
	pageRows = 1 << pageBits

	// MaxBytes bounds the memory for the long result rows (over 1 KiB) of a streaming table. Beyond it, the oldest rows
	// are evicted.
	MaxBytes = 64 << 20
	longRow  = 1 << 10

	// maxNames is the largest fleet whose device names are sure to stay interned, if the store has room for its rows.
	maxNames = 1 << 16
)

// resultPage holds at most pageRows rows.
type resultPage struct {
	cols       []*column.Column
	rows       []resultRow
	generation uint64 // the Store.generation in which the page was made or copied
}

// resultRow is the metadata of the row in a slot.
type resultRow struct {
	id        RowID
	rev       uint32
	longBytes int32  // the size of the row if it is longer than longRow, and otherwise 0
	seq       uint64 // the sequence number of the row's last write; 0 marks a free slot
}

// New returns an empty store for at most max rows.
func New(s *column.Schema, max int) *Store {
	r := &Store{schema: s, max: max, EvictedUpTo: math.MinInt64,
		dicts: make([]*column.Dict, len(s.Fields)), dictsSince: make([]uint64, len(s.Fields)),
		codes: make([]codeMap, len(s.Fields))}
	for i, f := range s.Fields {
		if f.Type.Kind.Storage() == column.StoreDict {
			r.dicts[i] = column.NewDict()
		}
		if k := f.Type.Kind.Storage(); k == column.StoreDict || k == column.StoreAny {
			r.variableColumns = append(r.variableColumns, i)
		}
	}
	return r
}

// Len is the number of rows.
func (r *Store) Len() int { return r.live }

// Cap is the number of rows beyond which the oldest are evicted.
func (r *Store) Cap() int { return r.max }

// NearLimit reports whether the store is so full that it may have evicted rows.
func (r *Store) NearLimit() bool { return r.live >= r.max || r.longBytes >= MaxBytes/2 }

// Has reports whether the store has a row.
func (r *Store) Has(id RowID) bool {
	if r.Once {
		r.reindex()
	}
	return r.Revision(id) != 0
}

// IDs returns the ids of all rows.
func (r *Store) IDs() map[RowID]bool {
	ids := make(map[RowID]bool, r.live)
	for slot := range int32(r.slots) {
		if row := r.row(slot); row.seq != 0 {
			ids[row.id] = true
		}
	}
	return ids
}

// Clear removes all rows and resets Once. It keeps Evicted and EvictedUpTo. A table in complete mode needs it, because
// it emits all its rows each time.
func (r *Store) Clear() {
	onEvicted := r.Evicted
	before := r.EvictedUpTo
	*r = *New(r.schema, r.max)
	r.Evicted = onEvicted
	r.EvictedUpTo = before
}

// Apply stores the changes of one log entry, and returns how many rows it evicted. ids and revs have the ID and the
// revision of each row of b. del marks deletions, and same marks rows of which only the revision is new. Both may be
// nil.
func (r *Store) Apply(b *column.Batch, ids []RowID, revs []uint32, del, same []bool) (evicted uint64) {
	if r.max <= 0 {
		return 0
	}

	// Split a batch that is larger than the store. Otherwise a row could be evicted before its values are written.
	if most := max(1, r.max/2); b.Len > r.max {
		for from := 0; from < b.Len; from += most {
			to := min(from+most, b.Len)
			evicted += r.Apply(b.Slice(from, to), ids[from:to], revs[from:to], subslice(del, from, to), subslice(same, from, to))
		}
		return evicted
	}

	revised := func(rev uint32) bool { return rev != 1 }
	if r.Once && (slices.Contains(del, true) || slices.Contains(same, true) || slices.ContainsFunc(revs, revised)) {
		r.reindex()
	}

	// Assign all slots first, so that the values can be written one column at a time.
	r.taken = r.taken[:0]
	r.order = lists.Reserve(r.order, b.Len)
	for i := range b.Len {
		slot, pushed := r.assignSlot(ids[i], revs[i], del != nil && del[i], same != nil && same[i])
		r.taken = append(r.taken, slot)
		evicted += pushed
	}

	// Report the evicted rows before their slots are overwritten.
	r.reportEvicted()
	for j, c := range b.Cols {
		r.setColumn(j, c)
	}

	r.accountLongRows()
	for r.longBytes > MaxBytes {
		r.evict()
		evicted++
	}
	r.reportEvicted()

	r.compact()
	return evicted
}

func subslice(of []bool, from, to int) []bool {
	if of == nil {
		return nil
	}
	return of[from:to]
}

// reindex clears Once and builds the index.
func (r *Store) reindex() {
	r.Once = false
	for slot := range int32(r.slots) {
		if r.row(slot).seq != 0 {
			r.index.add(slot, r.id)
		}
	}
}

// Revision returns the revision of a row. It returns 0 if the store lacks the row, and always while Once is set.
func (r *Store) Revision(id RowID) uint32 {
	if r.Once {
		return 0
	}
	slot, known := r.index.find(&id, r.id)
	if !known {
		return 0
	}
	return r.row(slot).rev
}

// assignSlot updates the metadata for one incoming row, and evicts another row if the store is full. It returns the
// slot that gets the row's values, or -1 if there are none to write.
func (r *Store) assignSlot(id RowID, rev uint32, del, same bool) (slot int32, evicted uint64) {
	known := false
	if !r.Once {
		slot, known = r.index.find(&id, r.id)
	}

	switch {
	case del:
		if known {
			r.drop(slot)
		}
		return -1, 0
	case same:
		// The values have not changed, so the row is not worth evicting a newer one.
		if known {
			r.writablePage(slot).rows[slot%pageRows].rev = rev
		}
		return -1, 0
	case !known:
		if r.live >= r.max {
			r.evict()
			evicted = 1
		}
		slot = r.allocateSlot()
	}

	r.lastSeq++
	row := &r.writablePage(slot).rows[slot%pageRows]
	row.id = id
	row.rev = rev
	row.seq = r.lastSeq
	if !known {
		r.live++
		if !r.Once {
			r.index.add(slot, r.id)
		}
	}
	r.order = append(r.order, writeRecord{r.lastSeq, slot})
	return slot, evicted
}

func (r *Store) row(slot int32) *resultRow { return &r.pages[slot>>pageBits].rows[slot%pageRows] }

func (r *Store) id(slot int32) *RowID { return &r.row(slot).id }

// setColumn writes column j of the incoming rows to the slots in r.taken. It writes them in order, because a later row
// may have taken over the slot of an earlier one.
func (r *Store) setColumn(j int, src *column.Column) {
	kind := src.Type.Kind.Storage()
	plain := !src.HasNulls() && (kind == column.StoreI64 || kind == column.StoreF64 || kind == column.StoreDict)

	for i, slot := range r.taken {
		if slot < 0 {
			continue
		}
		c := r.pages[slot>>pageBits].cols[j]
		k := int(slot % pageRows)
		if !plain {
			c.SetFrom(k, src, i)
			continue
		}

		c.ClearNull(k)
		switch kind {
		case column.StoreI64:
			c.I64[k] = src.I64[i]
		case column.StoreF64:
			c.F64[k] = src.F64[i]
		default:
			c.Codes[k] = r.codes[j].code(src.Dict, r.dicts[j], src.Codes[i])
		}
	}
}

// code translates a code of the dictionary from to the code of the same string in to.
func (m *codeMap) code(from, to *column.Dict, code uint32) uint32 {
	if m.from != from || m.to != to {
		*m = codeMap{from: from, to: to, codes: m.codes[:0]}
	}
	if int(code) >= len(m.codes) {
		m.codes = append(m.codes, make([]uint32, from.Len()-len(m.codes))...)
	}
	if m.codes[code] == 0 {
		m.codes[code] = to.CodeOf(from, code) + 1
	}
	return m.codes[code] - 1
}

// accountLongRows measures the rows that Apply has just written, and updates the total size of the long rows.
func (r *Store) accountLongRows() {
	for _, slot := range r.taken {
		if slot < 0 || len(r.variableColumns) == 0 {
			continue
		}

		p := r.pages[slot>>pageBits]
		k := int(slot % pageRows)
		n := int64(0)
		// A later row of the same batch may have deleted this one.
		if p.rows[k].seq == 0 {
			continue
		}

		for _, i := range r.variableColumns {
			if c := p.cols[i]; c.Type.Kind.Storage() == column.StoreAny {
				n += expr.ValueBytes(c.Type, &c.Any[k])
			} else {
				n += int64(len(c.Dict.Values[c.Codes[k]]))
			}
		}

		if n <= longRow {
			n = 0
		}
		r.longBytes += n - int64(p.rows[k].longBytes)
		p.rows[k].longBytes = int32(n)
	}
}

// allocateSlot returns a free slot, or else appends a new one.
func (r *Store) allocateSlot() int32 {
	if n := len(r.free); n > 0 {
		s := r.free[n-1]
		r.free = r.free[:n-1]
		return s
	}

	if r.slots == len(r.pages)*pageRows {
		p := &resultPage{generation: r.generation, cols: make([]*column.Column, len(r.schema.Fields))}
		for i, f := range r.schema.Fields {
			p.cols[i] = column.New(f.Type, 0)
			if r.dicts[i] != nil {
				p.cols[i].Dict = r.dicts[i]
			}
		}
		r.pages = append(r.pages, p)
	}

	s := int32(r.slots)
	r.slots++
	p := r.writablePage(s)
	p.rows = append(p.rows, resultRow{})
	for _, c := range p.cols {
		c.AppendNull()
	}
	return s
}

// writablePage returns the page of a slot, after copying it if a View may read it. This differs from cow.Rows, whose
// readers need the lock. Here the writer takes the copy, so any number of queries can read the old page without a lock.
func (r *Store) writablePage(slot int32) *resultPage {
	p := r.pages[slot>>pageBits]
	if p.generation == r.generation {
		return p
	}

	n := resultPage{generation: r.generation, cols: make([]*column.Column, len(p.cols)), rows: slices.Clone(p.rows)}
	for i, c := range p.cols {
		n.cols[i] = c.Clone()
	}
	r.pages[slot>>pageBits] = &n
	return &n
}

func (r *Store) drop(slot int32) {
	r.live--
	if !r.Once {
		r.index.remove(slot, r.id)
	}

	row := &r.writablePage(slot).rows[slot%pageRows]
	r.longBytes -= int64(row.longBytes)
	row.seq = 0
	row.longBytes = 0
	r.free = append(r.free, slot)
}

// evict drops the least recently written row.
func (r *Store) evict() {
	for len(r.order) > 0 {
		slot := r.order[0].slot
		seq := r.order[0].seq
		r.order = r.order[1:]
		// Skip a stale record, whose row was later written again or dropped.
		if p := r.pages[slot>>pageBits]; p.rows[slot%pageRows].seq == seq {
			if r.Evicted != nil {
				r.unreported = append(r.unreported, evictedRow{slot, p.rows[slot%pageRows]})
			}
			if t := r.schema.Time; t >= 0 && !p.cols[t].IsNull(int(slot%pageRows)) {
				r.EvictedUpTo = max(r.EvictedUpTo, p.cols[t].I64[slot%pageRows])
			}
			r.drop(slot)
			return
		}
	}
}

// reportEvicted passes the evicted rows to Evicted, all at once. Their values must still be in their slots.
func (r *Store) reportEvicted() {
	n := len(r.unreported)
	if n == 0 {
		return
	}

	rows := column.NewBatch(r.schema, n)
	ids := make([]RowID, n)
	revisions := make([]uint32, n)
	var inPage []int32
	for i, x := range r.unreported {
		ids[i], revisions[i] = x.id, x.rev
		inPage = append(inPage, x.slot%pageRows)
		// Copy each run of rows from the same page in one step.
		if page := x.slot >> pageBits; i+1 == n || r.unreported[i+1].slot>>pageBits != page {
			for j, c := range rows.Cols {
				c.Take(r.pages[page].cols[j], inPage)
			}
			inPage = inPage[:0]
		}
	}

	rows.Len = n
	r.unreported = r.unreported[:0]
	r.Evicted(rows, ids, revisions)
}

// compact rebuilds the order and the dictionaries when they are mostly stale. A View keeps the old ones.
func (r *Store) compact() {
	if len(r.order) > 2*r.live+1024 {
		order := make([]writeRecord, 0, r.live)
		for _, x := range r.order {
			if r.row(x.slot).seq == x.seq {
				order = append(order, x)
			}
		}
		r.order = order
	}

	for i, d := range r.dicts {
		if d == nil {
			continue
		}
		tooManyValues := d.Len() > 2*r.slots+1024

		// Judge a dictionary only when it is too large to hold the names of a fleet, which repeat late.
		written := r.lastSeq - r.dictsSince[i]
		if d.Interns() && (tooManyValues || d.Len() > maxNames) && uint64(d.Len()) > written/2 {
			d.StopInterning()
		}

		// A dictionary is also rebuilt if it has far more bytes than its rows can need. A row has at most longRow
		// bytes, or else counts in longBytes. The limit is twice that total, plus MaxBytes.
		if tooManyValues || int64(d.Bytes()) > 2*r.longBytes+MaxBytes+2*longRow*int64(r.slots) {
			r.rebuildDict(i)
		}
	}
}

// rebuildDict gives a column a new dictionary with only the strings that its rows still use.
func (r *Store) rebuildDict(col int) {
	d := column.NewDict()
	// Code 0 must exist, because free slots and NULLs get it.
	d.Code("")
	if !r.dicts[col].Interns() {
		d.StopInterning()
	}

	for slot := 0; slot < len(r.pages)*pageRows; slot += pageRows {
		p := r.writablePage(int32(slot))
		c := p.cols[col]
		for k := range c.Codes {
			if p.rows[k].seq == 0 || c.IsNull(k) {
				c.Codes[k] = 0
				continue
			}
			c.Codes[k] = d.CodeOf(c.Dict, c.Codes[k])
		}
		c.Dict = d
	}
	r.dicts[col] = d
	r.dictsSince[col] = r.lastSeq
}
