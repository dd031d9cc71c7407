package stream

import (
	"slices"
	"sync"

	"signalbox/engine/agg"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/cow"
)

// ReadView is the state of a Pipeline at one moment, for writing a snapshot while entries go on. It works by
// copy-on-write, so taking it is cheap. The state of the groups stays in place, and is read when the view is written.
// Before an operator changes a group, it saves the block of groups around it, once. So an entry that touches k groups
// saves at most k blocks, whatever the size of the state.
//
// Write may run while the pipeline continues. It holds the lock that was passed to Pipeline.ReadView for one slice of
// groups at a time. Whoever changes the pipeline must hold the same lock.
type ReadView struct {
	lock  sync.Locker
	parts []func(e *codec.Writer) // write the state, in order
	undo  []func()                // detach the view from the operators
}

// A block is the unit of copy-on-write. A slice is a run of blocks, and the unit in which groups are written.
const (
	blockGroups = agg.BlockGroups // groups that are saved together before a change
	sliceBlocks = 16              // blocks written under one lock
	sliceGroups = blockGroups * sliceBlocks
)

// ReadView captures the current state. The caller must hold the lock.
func (p *Pipeline) ReadView(lock sync.Locker) *ReadView {
	return newReadView(lock, p.saveOrLoad, p.rerun.saveOrLoad)
}

// newReadView captures what the functions in list save.
func newReadView(lock sync.Locker, list ...func(f *fields)) *ReadView {
	c := &ReadView{lock: lock}
	f := &fields{W: new(codec.Writer), view: c}
	for _, pass := range list {
		pass(f)
	}

	// Add the bytes that follow the last deferred part.
	f.later(func(*codec.Writer) {})
	return c
}

// later defers a part until the read view is written. The part follows all fields that have been passed so far.
func (f *fields) later(write func(e *codec.Writer)) {
	b := f.W.Take()
	f.view.parts = append(f.view.parts, func(e *codec.Writer) {
		e.Write(b)
		write(e)
	})
}

// Write writes the state. It may be called only once.
func (c *ReadView) Write(e *codec.Writer) {
	for _, part := range c.parts {
		part(e)
	}
}

// Release ends the read view; the caller holds the lock.
func (c *ReadView) Release() {
	for _, f := range c.undo {
		f()
	}
	c.undo = nil
	c.parts = nil
}

// table saves or loads a table of keys.
func (f *fields) table(t *agg.GroupTable) {
	if f.R != nil {
		t.Decode(f.R)
		return
	}

	x := t.Capture()
	f.view.undo = append(f.view.undo, x.Release)
	f.W.Append(x.AppendHead)
	f.blocks(x.Blocks, sliceBlocks)
}

// blocks defers the writing of x. The parameter each says how many blocks are encoded under one lock.
func (f *fields) blocks(x *agg.Blocks, each int) {
	lock := f.view.lock
	f.later(func(e *codec.Writer) {
		var buf []byte
		for i := 0; i < x.Count() && e.Err() == nil; {
			buf = buf[:0]
			locked(lock, func() {
				for to := min(x.Count(), i+each); i < to; i++ {
					buf = x.AppendBlock(buf, i)
				}
			})
			e.Write(buf)
		}
	})
}

// locked calls f under the lock, and releases the lock even if f panics: a bug in a reader must not block the pipeline.
func locked(lock sync.Locker, f func()) {
	lock.Lock()
	defer lock.Unlock()
	f()
}

// groupState is what an operator keeps per group, apart from the key.
type groupState struct {
	accs []agg.Accumulator
	revs []uint32 // nil or one per group
	ages []int64  // nil or one per group
}

// groupView is the copy-on-write view of an operator's groupState within a ReadView.
type groupView struct {
	// groupState refers to the operator's own state. It is valid for the groups that have not changed since.
	groupState
	calls *calls
	// rows has the saved copies of the blocks that have changed.
	rows cow.Rows[groupState]
	err  error // the first error of a copy
}

// groupViews lists the views of an operator that have not been released. Usually there are none.
type groupViews []*groupView

// These arguments of fields.groups say whether the stored state has revisions and ages.
const (
	withRevs = true
	noRevs   = false
	withAges = true
	noAges   = false
)

// groups saves or loads the state of an operator's groups, and returns their number. To save, it adds a view of the n
// groups of s to list. To load, it fills s; revs and ages then say which parts were stored.
func (f *fields) groups(list *groupViews, k *calls, n int, s *groupState, revs, ages bool) int {
	if f.R != nil {
		return loadGroups(f.R, k, s, revs, ages)
	}

	c := f.view
	g := &groupView{groupState: *s, calls: k}
	g.rows = cow.New(n, blockGroups, func() groupState { return g.blank(cow.ChunkRows) })
	g.accs = slices.Clone(s.accs)
	if len(s.revs) == 0 {
		g.revs = nil
	}
	if len(s.ages) == 0 {
		g.ages = nil
	}

	*list = append(*list, g)
	c.undo = append(c.undo, func() { list.remove(g) })
	f.later(func(e *codec.Writer) { g.write(e, c.lock) })
	return n
}

func (l *groupViews) remove(g *groupView) {
	*l = slices.DeleteFunc(*l, func(x *groupView) bool { return x == g })
	if len(*l) == 0 {
		*l = nil
	}
}

// before must be called with the groups that are about to change.
func (l groupViews) before(gids []int32) {
	for _, c := range l {
		for _, g := range gids {
			c.save(g)
		}
	}
}

// beforeOne is before for one group.
func (l groupViews) beforeOne(g int32) {
	for _, c := range l {
		c.save(g)
	}
}

// save copies the block of group g, unless that is no longer necessary.
func (c *groupView) save(g int32) {
	if c.rows.Unsaved(g) {
		chunk, at, from, n := c.rows.Save(g)
		c.copy(&chunk, at, &c.groupState, from, n)
	}
}

// blank returns an empty state of n groups, with the same parts as the view.
func (c *groupView) blank(n int) groupState {
	s := groupState{}
	if c.accs != nil {
		s.accs = c.calls.newAccs()
		growAccs(s.accs, n)
	}
	if c.revs != nil {
		s.revs = make([]uint32, n)
	}
	if c.ages != nil {
		s.ages = make([]int64, n)
	}
	return s
}

// copy copies n groups, from group from of src to group at of dst.
func (c *groupView) copy(dst *groupState, at int, src *groupState, from, n int) {
	for i, a := range dst.accs {
		if err := agg.CopyGroups(a, at, src.accs[i], from, n); err != nil && c.err == nil {
			c.err = err
		}
	}
	if dst.revs != nil {
		copy(dst.revs[at:at+n], src.revs[from:from+n])
	}
	if dst.ages != nil {
		copy(dst.ages[at:at+n], src.ages[from:from+n])
	}
}

// slice returns a copy of n groups, starting at from, as they were when the view was taken. The caller must hold the
// lock.
func (c *groupView) slice(from, n int) groupState {
	out := c.blank(n)
	for at := 0; at < n; at += blockGroups {
		k := min(blockGroups, n-at)
		if chunk, i, ok := c.rows.Saved(from + at); ok {
			c.copy(&out, at, &chunk, i, k)
		} else {
			c.copy(&out, at, &c.groupState, from+at, k)
		}
	}
	c.rows.Done(from + n)
	return out
}

// write writes the groups in slices.
func (c *groupView) write(e *codec.Writer, lock sync.Locker) {
	e.Int(c.rows.Len())
	for from := 0; from < c.rows.Len() && e.Err() == nil; from += sliceGroups {
		n := min(sliceGroups, c.rows.Len()-from)
		var s groupState
		locked(lock, func() { s = c.slice(from, n) })

		if c.err != nil {
			e.Fail(c.err)
			return
		}

		for _, r := range s.revs {
			e.Uvarint(uint64(r))
		}
		for _, t := range s.ages {
			e.Varint(t)
		}
		for _, a := range s.accs {
			e.Append(func(b []byte) []byte { return a.Encode(b, n) })
		}
	}
}

// loadGroups reads the output of groupView.write into s, whose accumulators must have no groups yet. It returns the
// number of groups.
func loadGroups(d *codec.Reader, k *calls, s *groupState, revs, ages bool) (n int) {
	n = d.Int()
	if d.Err() != nil {
		return 0
	}

	for from := 0; from < n && d.Err() == nil; from += sliceGroups {
		size := min(sliceGroups, n-from)
		for i := 0; i < size && revs && d.Err() == nil; i++ {
			s.revs = append(s.revs, uint32(d.Uvarint()))
		}
		for i := 0; i < size && ages && d.Err() == nil; i++ {
			s.ages = append(s.ages, d.Varint())
		}
		if s.accs == nil {
			continue
		}

		part := k.savedAccs()
		for _, a := range part {
			a.Decode(d, size)
		}
		if d.Err() != nil {
			return 0
		}

		growAccs(s.accs, from+size)
		if err := k.copySaved(s.accs, from, part, size); err != nil {
			d.Fail("%v", err)
		}
	}
	return n
}

// rowBlock is the number of rows that are saved at once before one of them changes.
const rowBlock = 8

// rowViews is like groupViews, for state other than accumulators, such as the rows of a join or the inner keys of a
// total.
type rowViews []*agg.Blocks

// rows saves or loads n items by calling row for each, and returns their number. To save, it adds a view to list, which
// calls row later, but always before the item changes. To load, row must create the item.
func (f *fields) rows(list *rowViews, n int, row func(f *fields, i int)) int {
	f.Pass(&n)
	if f.R != nil {
		for i := 0; i < n && f.R.Err() == nil; i++ {
			row(f, i)
		}
		return n
	}

	level3 := f.level3
	x := agg.NewBlocks(n, rowBlock, func(dst []byte, from, to int) []byte {
		return codec.Appended(dst, func(f *codec.Fields) {
			one := &fields{Fields: *f, level3: level3}
			for i := from; i < to; i++ {
				row(one, i)
			}
		})
	})

	*list = append(*list, x)
	f.view.undo = append(f.view.undo, func() { *list = slices.DeleteFunc(*list, func(y *agg.Blocks) bool { return y == x }) })
	f.blocks(x, sliceGroups/rowBlock)
	return n
}

// before must be called with the index of an item that is about to change.
func (l rowViews) before(row int32) {
	for _, x := range l {
		x.Save(row)
	}
}
