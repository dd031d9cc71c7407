package keyed

import (
	"slices"
	"sync"

	"signalbox/engine/column"
	"signalbox/internal/errcode"
)

// Table holds the rows of a reference table by key. One goroutine changes and reads it, but any goroutine may call
// Capture.
//
// A row is never overwritten. It occupies a slot, which dies when the row is replaced or deleted, and new rows get new
// slots. Captures and indexes therefore only have to know how many slots there were, and how many had died. When too
// many slots are dead or unsorted, the table is compacted into a new batch, which renumbers the slots.
type Table struct {
	names []string // the names of the key columns
	key   key

	// mu protects the next four fields for Capture. The owning goroutine reads slots, sorted and dead without it.
	mu      sync.Mutex
	slots   *column.Batch // one row for each slot, live or dead
	sorted  int           // the number of leading slots that are in key order
	dead    []int32       // the dead slots, in the order in which they died
	capture *Rows         // the cached result of Capture; nil after a change

	isDead []bool           // indexed by slot
	recent map[string]int32 // maps the encoded key of each slot after the sorted ones to its newest slot

	// Indexes holds what joins derive from the table, by digest. The entries live as long as the table.
	Indexes map[[32]byte]any
}

// New returns a table with a copy of rows. It rejects a NULL or duplicate key, and more than MaxRows rows.
func New(rows *column.Batch, keyNames []string) (*Table, error) {
	if rows.Len > MaxRows {
		return nil, tooManyRows(rows.Len)
	}
	k, err := keyOf(rows.Schema, keyNames)
	if err != nil {
		return nil, err
	}
	order, err := k.order(rows)
	if err != nil {
		return nil, err
	}

	t := &Table{names: keyNames, key: k, Indexes: map[[32]byte]any{}}
	t.reset(Copy(rows, order))
	return t, nil
}

func tooManyRows(n int) error {
	return errcode.Errorf(errcode.Invalid, "%d rows are more than the %d of a reference table (MaxRows)",
		n, MaxRows)
}

// reset replaces all slots with a batch that is in key order.
func (t *Table) reset(sorted *column.Batch) {
	t.slots = sorted
	t.sorted = sorted.Len
	t.dead = nil
	t.isDead = make([]bool, sorted.Len)
	t.recent = map[string]int32{}
}

// Load gives an empty table the rows of a change, which are in the order of their keys.
func (t *Table) Load(c *Change) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.capture = nil
	t.reset(c.Rows)
}

// Clone returns an independent copy of the table, without its Indexes.
func (t *Table) Clone() *Table {
	c := &Table{names: t.names, key: t.key, Indexes: map[[32]byte]any{}}
	c.reset(Copy(t.slots, t.Order()))
	return c
}

// Key names the key columns.
func (t *Table) Key() []string { return t.names }

// Len is the number of rows.
func (t *Table) Len() int { return t.slots.Len - len(t.dead) }

// Slots returns the batch of all slots, and the dead slots. Both only grow, until the table replaces the batch.
func (t *Table) Slots() (slots *column.Batch, dead []int32) { return t.slots, t.dead }

// Order returns the live slots in key order.
func (t *Table) Order() []int32 { return t.key.merge(t.slots, t.sorted, t.isDead) }

// Compare orders two slots by their keys.
func (t *Table) Compare(a, b int32) int { return t.key.compare(t.slots, int(a), t.slots, int(b)) }

// find returns the live slot that has the key of row i of b, or -1.
func (t *Table) find(b *column.Batch, i int) int {
	slot, found := t.recent[t.key.encode(b, i)]
	if !found {
		var at int
		at, found = t.key.search(t.slots, t.sorted, b, i)
		slot = int32(at)
	}
	if !found || t.isDead[slot] {
		return -1
	}
	return int(slot)
}

// Apply applies a change, whose rows must have the table's columns.
func (t *Table) Apply(c *Change) { t.replace(c.Rows, 0, c.Removed, c.Removed, c.Rows.Len) }

// Undo reverses the last change.
func (t *Table) Undo(c *Change) { t.replace(c.Rows, c.Removed, c.Rows.Len, 0, c.Removed) }

// minGarbage is the number of dead or unsorted slots that never triggers a compaction, however small the table is.
const minGarbage = 1024

// replace removes the keys of rows[removeFrom:removeTo], and then upserts rows[addFrom:addTo].
func (t *Table) replace(rows *column.Batch, removeFrom, removeTo, addFrom, addTo int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.capture = nil

	// A large first load would be compacted at once. Its rows are in key order, unless the key's type has changed.
	if t.slots.Len == 0 && addTo-addFrom > minGarbage && t.key.ascends(rows, addFrom, addTo) {
		added := make([]int32, addTo-addFrom)
		for i := range added {
			added[i] = int32(addFrom + i)
		}
		slots := column.NewBatch(t.slots.Schema, len(added))
		copyRows(slots, rows, added)
		t.reset(slots)
		return
	}

	for i := removeFrom; i < removeTo; i++ {
		t.remove(rows, i)
	}
	for i := addFrom; i < addTo; i++ {
		t.remove(rows, i)
		t.recent[t.key.encode(rows, i)] = int32(t.slots.Len)
		t.isDead = append(t.isDead, false)
		copyRow(t.slots, rows, i)
	}

	// Compact only after changes in proportion to the table's size, so that the amortized cost per changed row is
	// small.
	if max(len(t.dead), t.slots.Len-t.sorted) > minGarbage+t.sorted/2 {
		t.reset(Copy(t.slots, t.Order()))
	}
}

// remove marks the slot with the key of row i as dead, if there is one.
func (t *Table) remove(rows *column.Batch, i int) {
	if slot := t.find(rows, i); slot >= 0 {
		t.isDead[slot] = true
		t.dead = append(t.dead, int32(slot))
	}
}

// merge returns the live slots in key order. It sorts the slots after the first sorted ones, and merges the two
// sequences.
func (k key) merge(slots *column.Batch, sorted int, isDead []bool) []int32 {
	var recent []int32
	for slot := sorted; slot < slots.Len; slot++ {
		if !isDead[slot] {
			recent = append(recent, int32(slot))
		}
	}
	slices.SortFunc(recent, func(a, b int32) int { return k.compare(slots, int(a), slots, int(b)) })

	order := make([]int32, 0, slots.Len)
	next := 0
	takeUpTo := func(end int) {
		for ; next < end; next++ {
			if !isDead[next] {
				order = append(order, int32(next))
			}
		}
	}

	for _, slot := range recent {
		at, _ := k.search(slots, sorted, slots, int(slot))
		takeUpTo(at)
		order = append(order, slot)
	}
	takeUpTo(sorted)
	return order
}

// Rows is a snapshot of the rows of a table. It is safe for concurrent use.
type Rows struct {
	Len   int
	batch func() *column.Batch

	// These are the fields of the Table, as they were.
	key    key
	slots  *column.Batch
	sorted int
	dead   []int32
}

// HasWholeKey reports whether no key column of a row is NULL.
func (r *Rows) HasWholeKey(row []column.Datum) bool {
	return !slices.ContainsFunc(r.key, func(at int) bool { return row[at].Null })
}

// Lookup returns a batch with the row that has the same key as row, or an empty batch. row must have a value for each
// column. Lookup takes time in proportion to the changes since the table was last compacted.
func (r *Rows) Lookup(row []column.Datum) *column.Batch {
	none := column.NewBatch(r.slots.Schema, 0)
	if !r.HasWholeKey(row) {
		return none
	}
	wanted := column.NewBatch(r.slots.Schema, 1)
	wanted.AppendRow(row...)

	// Of the slots with one key, only the newest can be live.
	slot, found := r.key.search(r.slots, r.sorted, wanted, 0)
	for recent := r.slots.Len - 1; recent >= r.sorted; recent-- {
		if r.key.compare(wanted, 0, r.slots, recent) == 0 {
			slot, found = recent, true
			break
		}
	}

	if !found || slices.Contains(r.dead, int32(slot)) {
		return none
	}
	return Copy(r.slots, []int32{int32(slot)})
}

// Batch returns the rows in key order. The first call takes time in proportion to their number.
func (r *Rows) Batch() *column.Batch { return r.batch().Frozen() }

// Capture returns a snapshot of the rows. Their values are copied only when Rows.Batch is first called.
func (t *Table) Capture() *Rows {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.capture != nil {
		return t.capture
	}

	slots := t.slots.Frozen()
	sorted := t.sorted
	dead := t.dead
	k := t.key
	for _, c := range slots.Cols {
		c.Nulls = slices.Clone(c.Nulls) // appending rows still changes the last word of the bitmap
	}

	t.capture = &Rows{Len: t.Len(), key: k, slots: slots, sorted: sorted, dead: dead}
	t.capture.batch = sync.OnceValue(func() *column.Batch {
		isDead := make([]bool, slots.Len)
		for _, slot := range dead {
			isDead[slot] = true
		}
		return slots.Pick(k.merge(slots, sorted, isDead))
	})
	return t.capture
}
