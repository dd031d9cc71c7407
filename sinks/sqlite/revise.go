package sqlite

import (
	"cmp"
	"slices"
	"sort"

	"signalbox/engine/batch"
	"signalbox/engine/column"
)

// This file applies changes to the partitions of a table, in two steps. revisePartitions updates the partitions that
// exist, and addPartitions stores the rows that lie outside them. Repeating the first step changes nothing.

// searchShare is how many rows can be searched for their IDs with the effort of writing one.
const searchShare = 32

// firstPartition precedes all partitions.
var firstPartition = partition{span: span{firstPlace, firstPlace}}

// revisePartitions removes the changed rows from the partitions that do not precede from, and adds the new revisions
// that fall into their spans. Once the effort exceeds a budget, it returns the partition at which to continue.
func (c *chunkStore) revisePartitions(changes *changeSet, from partition, budget int) (next partition, done bool, err error) {
	if len(c.table.partitions) == 0 {
		return partition{}, true, nil
	}

	reach := changes.spanOf(changes.order)
	var moved *keySet
	if changes.moves {
		reach = everywhere
		moved = c.keysOf(changes, changes.order)
	}

	// The list is a copy, because partitions may be dropped or split.
	reached := slices.Clone(c.table.partitionsIn(reach))
	first, _ := slices.BinarySearchFunc(reached, from, comparePartitions)
	var r revision
	for i := first; i < len(reached); i++ {
		p := reached[i]
		if c.effort > budget {
			return p, false, nil
		}

		own := within(changes.order, changes.places, p.span)
		switch {
		case changes.moves && c.table.mayMoveFrom(p.span):
			r = revision{changes: changes, replaced: moved, searched: everywhere}
		case len(own) == 0:
			continue
		case r.replaced == nil || r.searched != changes.spanOf(own): // the partitions of one place search for the same rows
			r = revision{changes: changes, replaced: c.keysOf(changes, own), searched: changes.spanOf(own)}
		}

		// Of the partitions that share a place, the last one gets its new revisions.
		r.own = own
		if i+1 < len(reached) {
			r.own = own[:len(own)-len(within(own, changes.places, reached[i+1].span))]
		}
		if err := c.reviseOrOverflow(p, r); err != nil {
			return partition{}, false, err
		}
	}
	return partition{}, true, nil
}

// reviseOrOverflow is revise, but if a partition of a single place is full, the new revisions start another one.
func (c *chunkStore) reviseOrOverflow(p partition, r revision) error {
	mayOverflow := c.table.columnar && p.oldest == p.newest && len(r.own) > 0
	if !mayOverflow || p.rows+len(r.own) <= c.sink.sizes.mostRows(r.changes.rows) {
		return c.revise(p, r)
	}

	added := slices.DeleteFunc(slices.Clone(r.own), r.changes.isDeletion)
	r.own = nil
	if err := c.revise(p, r); err != nil {
		return err
	}
	return c.createPartitions(r.changes, added, noExtension)
}

func (c *chunkStore) keysOf(changes *changeSet, order []int32) *keySet {
	keys := newKeySet(len(order))
	for _, i := range order {
		keys.add(c.table.identify(changes.rows, changes.places, i), 1)
	}
	return keys
}

// revision describes the changes to one partition.
type revision struct {
	changes  *changeSet
	own      []int32 // the changes whose new revisions it gets
	replaced *keySet // the rows to remove; nil if there are none
	searched span    // where those may be
}

// revise changes one partition. It rewrites only the chunks that gain or lose rows.
func (c *chunkStore) revise(p partition, r revision) error {
	d, err := c.directory(p)
	if err != nil {
		return err
	}
	stats, err := c.statistics(d, nil)
	if err != nil {
		return err
	}

	added, likely := assignChunks(d, stats, r)
	stale, err := c.locate(d, stats, r, likely)
	if err != nil || (len(added) == 0 && len(stale) == 0) {
		return err
	}

	w := c.newPartitionWriter(d)
	for k, old := range d.chunks {
		if !stale[k] && added[k] == nil {
			w.keep(old, stats, k)
		} else if err := w.rewrite(d, old, r, added[k]); err != nil {
			return err
		}
	}
	p, err = w.finish()
	if err := cmp.Or(err, c.table.savePartition(c.tx, p)); err != nil {
		return err
	}

	// Split a partition that has grown too large. One of a single place overflows instead.
	bytes, err := c.storedBytes(p)
	tooLarge := p.rows > 2*c.sink.sizes.maxPartition || bytes > 2*c.sink.sizes.maxBytes
	if err == nil && tooLarge && p.oldest < p.newest {
		return c.repartition(p, nil)
	}
	return err
}

// assignChunks finds the chunk into which each change sorts. It returns the rows to add to each chunk, and the set of
// chunks into which any change sorts, including deletions. Chunks are identified by their index in d.chunks.
func assignChunks(d *directory, stats *column.Batch, r revision) (added map[int][]int32, chunks map[int]bool) {
	added = map[int][]int32{}
	chunks = map[int]bool{}
	for _, i := range r.own {
		// A row belongs to the chunk before the first one that begins after it, or else to the last chunk.
		k := sort.Search(len(d.chunks)-1, func(k int) bool {
			return compareRows(r.changes.rows, int(i), stats, statRows*(k+1)+statFirst, d.order) < 0
		})
		chunks[k] = true
		if !r.changes.isDeletion(i) {
			added[k] = append(added[k], i)
		}
	}
	return added, chunks
}

// locate finds the chunks that hold replaced rows. It searches the likely chunks first, which is enough for revisions.
// It needs the others to be sure that a row is new, because a deletion need not name its device, and an edited query
// may give a row another device.
func (c *chunkStore) locate(d *directory, stats *column.Batch, r revision, likely map[int]bool) (map[int]bool, error) {
	if r.replaced == nil {
		return nil, nil
	}

	used := c.marks(idHigh, idLow)
	if c.table.byTime {
		used = c.marks(append(c.table.placePositions(d.span), idHigh, idLow)...)
	}

	stale := map[int]bool{}
	missing := len(r.replaced.ranks)
	var selected []int32
	for _, wantLikely := range []bool{true, false} {
		for k, old := range d.chunks {
			if likely[k] != wantLikely || missing == 0 || !c.chunkSpan(d, stats, k).overlaps(r.searched) {
				continue
			}
			rows, err := c.readChunk(d, old, used)
			if err != nil {
				return nil, err
			}
			c.effort += old.rows / searchShare

			var places []int64
			if c.table.byTime {
				places = c.table.places(rows)
			}
			selected = r.replaced.unchanged(c.table, rows, places, batch.AppendOrdinals(selected[:0], old.rows), 0)
			if found := old.rows - len(selected); found > 0 {
				stale[k] = true
				missing -= found
			}
		}
	}
	return stale, nil
}

// chunkSpan returns a span that has all rows of chunk k. stats needs the time column.
func (c *chunkStore) chunkSpan(d *directory, stats *column.Batch, k int) span {
	if c.schema.Time < 0 || !d.isTimed() {
		return d.span
	}
	times := stats.Cols[c.schema.Time].I64
	return span{max(times[statRows*k+statMin], firstTimed), max(times[statRows*k+statMax], firstTimed)}
}

// rewrite replaces a chunk by one with some added changes, and without the rows that are replaced or have expired.
func (w *partitionWriter) rewrite(d *directory, k chunk, r revision, added []int32) error {
	old, err := w.readChunk(d, k, nil)
	if err != nil {
		return err
	}
	w.table.convert(old)

	places := w.table.places(old)
	order := slices.DeleteFunc(batch.AppendOrdinals(nil, old.Len), func(i int32) bool { return d.hasExpired(places[i]) })
	if r.replaced != nil {
		order = r.replaced.unchanged(w.table, old, places, order, 0)
	}

	rows := old
	if len(added) > 0 {
		rows = newRows(w.schema, nil, old.Len+len(added))
		appendRows(rows, old)
		appendRows(rows, r.changes.rows.Pick(added))
		for i := old.Len; i < rows.Len; i++ {
			order = append(order, int32(i))
		}
		w.sorter.sort(order, sortKeys(rows, d.order)...)
	}

	if err := w.remove(k); err != nil {
		return err
	}
	return w.add(rows, order)
}

// extension says whether new rows may join the partition before them. That partition then also spans the places in
// between, so no row that is still to be stored may lie there.
type extension bool

const (
	mayExtend   extension = true
	noExtension extension = false
)

// addPartitions stores those of some changes that are no deletions, and that no partition holds.
func (c *chunkStore) addPartitions(changes *changeSet, order []int32) error {
	order = slices.DeleteFunc(slices.Clone(order), func(i int32) bool {
		_, held := c.table.partitionAt(changes.places[i])
		return held || changes.isDeletion(i)
	})
	return c.createPartitions(changes, order, mayExtend)
}

// createPartitions stores rows, which are sorted by place and ID, in partitions of the usual size.
func (c *chunkStore) createPartitions(changes *changeSet, order []int32, extend extension) error {
	if len(order) == 0 {
		return nil
	}

	most := c.sink.sizes.mostRows(changes.rows)
	target := min(c.sink.sizes.partitionRows(changes.devices().count), most)
	for len(order) > 0 {
		// Cut the rows that fit one span into partitions of equal size, so that no small one is left over.
		fitting := within(order, changes.places, c.roomFrom(changes.places[order[0]]))
		share := len(fitting) / max(1, len(fitting)/target)
		size := wholePlaces(fitting, changes.places, share)

		// Cut within a place that has too many rows. Release 0.9.0 could not read that.
		if c.table.columnar && size > 2*most {
			size = max(share, most)
		}
		next := order[:size]
		order = order[size:]

		if extend == mayExtend {
			extended, err := c.extendPrevious(changes, next, target)
			if err != nil {
				return err
			}
			if extended {
				continue
			}
		}

		p, err := c.create(changes, next)
		if err != nil {
			return err
		}
		if err := c.table.savePartition(c.tx, p); err != nil {
			return err
		}
	}
	return nil
}

// longestPartition returns the maximum time span of a partition, in µs, or 0 if there is none. Expired rows are only
// hidden until their whole partition has expired, so this limits them to an eighth of the retention.
func (c *chunkStore) longestPartition() int64 {
	return max(0, cmp.Or(c.table.retention, c.sink.opt.Retention).Microseconds()/8)
}

// longestFrom returns the longest span that a partition may have if it begins at a place. Rows without a time never
// share a partition with others, because they do not expire.
func (c *chunkStore) longestFrom(place int64) span {
	longest := c.longestPartition()
	switch {
	case place < firstTimed:
		return span{place, firstTimed - 1}
	case longest > 0 && place <= lastPlace-longest:
		return span{place, place + longest}
	}
	return span{place, lastPlace}
}

// roomFrom returns the longest span for a new partition that begins at a place.
func (c *chunkStore) roomFrom(place int64) span {
	room := c.longestFrom(place)
	all := c.table.partitions
	if next := sort.Search(len(all), func(i int) bool { return all[i].oldest > place }); next < len(all) {
		room.newest = min(room.newest, all[next].oldest-1)
	}
	return room
}

// A partition is small if it has less than 1/smallShare of its target size.
const smallShare = 4

// extendPrevious adds new rows to the partition before them, if that avoids a small partition.
func (c *chunkStore) extendPrevious(changes *changeSet, order []int32, target int) (extended bool, err error) {
	added := changes.spanOf(order)
	next, held := c.table.partitionAt(added.oldest)
	if next == 0 || held {
		return false, nil
	}
	p := c.table.partitions[next-1]

	// A small partition at the end grows later, but one between two others would not.
	fillsGap := next < len(c.table.partitions) && len(order) < c.sink.sizes.chunk
	bothSmall := p.rows < target/smallShare && len(order) < target/smallShare
	if !(fillsGap || bothSmall) || !c.longestFrom(p.oldest).covers(added) {
		return false, nil
	}
	if bytes, err := c.storedBytes(p); err != nil || bytes > c.sink.sizes.maxBytes {
		return false, err
	}

	p.newest = added.newest
	return true, c.revise(p, revision{changes: changes, own: order})
}

// take drops a partition, and returns its rows, including those that have expired.
func (c *chunkStore) take(p partition) (*changeSet, error) {
	rows := newRows(c.schema, nil, p.rows)
	if err := c.appendPartition(rows, p); err != nil {
		return nil, err
	}
	return c.table.newChangeSet(rows), c.table.dropPartition(c.tx, p)
}

// rowTest selects stored rows.
type rowTest func(rows *column.Batch, i int) bool

// repartition replaces a partition by partitions of the usual size, without the rows that have expired. If unwanted is
// not nil, it also leaves out the rows that this selects.
func (c *chunkStore) repartition(p partition, unwanted rowTest) error {
	all, err := c.take(p)
	if err != nil {
		return err
	}

	kept := slices.DeleteFunc(slices.Clone(all.order), func(i int32) bool {
		return p.hasExpired(all.places[i]) || (unwanted != nil && unwanted(all.rows, int(i)))
	})
	return c.createPartitions(all, kept, noExtension)
}
