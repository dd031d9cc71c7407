package history

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"signalbox/engine"
)

// Compaction configures how row blocks are converted to columnar blocks.
type Compaction struct {
	// Keys names the columns that identify a device of a stream. If it returns none, the key is guessed.
	Keys func(stream string) []string
	// Values is the approximate limit on the values (rows times columns) of a columnar block; 0 means
	// DefaultBlockValues. Compaction and each reader hold one block in memory.
	Values int
}

// DefaultBlockValues is four minutes of 2,000 devices that send eight values a second.
const DefaultBlockValues = 4 << 20

// These factors convert other uses of memory to a number of values, so that Compaction.Values limits them too.
const (
	valuesPerBatch = 4
	valuesPerEntry = 16
	bytesPerValue  = 4 // applied to the encoded size, which accounts for long strings
	// sealValues is the assumed number of values per reading when deciding whether the active file can fill a columnar
	// block.
	sealValues = 10
)

// blockCost returns the size of a block in the unit of Compaction.Values. bytes is its size in the row format.
func blockCost(values, bytes, batches, entries int) int {
	return max(values, bytes/bytesPerValue, batches*valuesPerBatch, entries*valuesPerEntry)
}

// minCompactedImport is the number of imported readings from which they are compacted without waiting for more.
const minCompactedImport = 8 * pageRows

func isRowBlock(x *blockRef) bool { return x.head.contents == 0 }

// Compact converts the oldest file that has row blocks, and reports whether there was one. It seals the active file
// once that can fill a columnar block, or when an import has ended. Reading the result requires feature level 3.
//
// A crash at any point loses nothing: the new blocks are durable before the old ones are deleted, and readers skip
// entries that are stored twice.
func (s *Store) Compact(ctx context.Context, c Compaction) (found bool, err error) {
	s.rewriting.Lock()
	defer s.rewriting.Unlock()

	c.Values = cmp.Or(c.Values, DefaultBlockValues)
	s.sealIfDue(c.Values)
	v, previous, seg := s.nextToCompact()
	if seg == nil {
		return false, nil
	}

	// The view leaves out the blocks that an interrupted compaction has already converted.
	var blocks []*blockRef
	for i := v.search(seg.covers.After); i < v.len() && v.at(i).head.last <= seg.covers.UpTo; i++ {
		if x := v.at(i); x.segment == seg {
			blocks = append(blocks, x)
		}
	}

	fill := func(out *segment) error { return v.compact(ctx, blocks, c, out) }
	if previous != nil && len(blocks) > 0 && s.canAppend(previous, &head{after: blocks[0].head.after, to: seg.to}) {
		err = s.moveInto(previous, seg, v, fill)
	} else if err = s.rewrite(seg, v, fill); err == nil && seg.cutShort {
		// Retention dropped no file gradually when this file was sealed early, so catch up here. See Store.cutShort.
		s.disk.Lock()
		defer s.disk.Unlock()
		s.makeRoom(seg.to, gradualDrops)
	}

	if err != nil {
		seg.failures++
	}
	return true, err
}

// sealIfDue seals the active file if its row blocks can fill a columnar block of that many values, or if an import has
// ended.
func (s *Store) sealIfDue(values int) {
	imported := s.importEnded()
	if imported {
		s.Sync()() // its last readings are still in memory
	}

	s.disk.Lock()
	defer s.disk.Unlock()

	seg := s.active
	if seg == nil || !seg.rowBlocks {
		return
	}
	full := seg.rowReadings >= values/sealValues || seg.rowBytes >= int64(values)*bytesPerValue
	if full || imported {
		seg.cutShort = true
		s.cutShort = true
		s.seal()
	}
}

// importEnded reports, once, that many readings were imported, and none since the previous call. If the import has only
// paused, the cost is a columnar block that is smaller than it could be.
func (s *Store) importEnded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	ended := !s.importing && s.imported >= minCompactedImport
	s.importing = false
	if ended {
		s.imported = 0
	}
	return ended
}

// noteImported counts the imported readings of an entry. The caller holds s.mu.
func (s *Store) noteImported(in *engine.Input) {
	for i := range in.Batches {
		if b := &in.Batches[i]; b.Imported() {
			s.imported += b.Range().Len()
			s.importing = true
		}
	}
}

// nextToCompact returns the next file to compact, or nil, and the file before it if that one can take its blocks. A file
// whose compaction has failed waits for those with fewer failures.
func (s *Store) nextToCompact() (v *View, previous, next *segment) {
	s.disk.Lock()
	defer s.disk.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()

	for i, seg := range s.segments {
		if seg == s.active || !seg.rowBlocks || seg.damaged {
			continue
		}
		if next != nil && next.failures <= seg.failures {
			continue
		}
		previous = nil
		next = seg
		if i > 0 && s.canTake(s.segments[i-1], seg) {
			previous = s.segments[i-1]
		}
	}
	return s.view(), previous, next
}

// canTake reports whether to is a sealed columnar file with room for the blocks of from that are columnar already. The
// caller holds s.disk and s.mu.
func (s *Store) canTake(to, from *segment) bool {
	if to == s.active || to.rowBlocks || to.path == s.path(SavedAs) {
		return false
	}
	return to.size+from.size-from.rowBytes < s.fileBytes()
}

// moveInto lets fill append the replacement of the file old to the preceding file, to, and then deletes old. This keeps
// the number of files small.
func (s *Store) moveInto(to, old *segment, v *View, fill func(*segment) error) error {
	tail := &segment{file: to.file, size: to.size}
	err := fill(tail)
	if err == nil {
		err = s.fsync(to.file)
	}

	s.disk.Lock()
	defer s.disk.Unlock()
	// Retention may have dropped either file in the meantime.
	if err != nil || !slices.Contains(s.segments, to) || !slices.Contains(s.segments, old) {
		return errors.Join(err, to.file.Truncate(to.size))
	}

	swept := fingerprint(v.forgotten, to)
	s.locked(func() {
		clean := to.swept == swept
		for _, x := range tail.blocks {
			x.segment = to
			to.register(x)
		}
		if clean {
			to.markSwept(v.forgotten, swept)
		}
		s.segments = slices.DeleteFunc(s.segments, func(seg *segment) bool { return seg == old })
		s.reindex()
	})

	err = s.saveManifest()
	s.unlink(old.path)
	return err
}

// compact writes the blocks to out in the columnar format, without forgotten readings.
func (v *View) compact(ctx context.Context, blocks []*blockRef, c Compaction, out *segment) error {
	for len(blocks) > 0 {
		e, n, err := v.compactFirst(blocks, c)
		if err == nil {
			err = out.add(e)
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		blocks = blocks[n:]
	}
	return nil
}

// compactFirst converts the first n of the blocks into one columnar block. It takes consecutive row blocks until the
// size limit is reached. A block that is columnar already is returned on its own.
func (v *View) compactFirst(blocks []*blockRef, c Compaction) (e encoded, n int, err error) {
	if !isRowBlock(blocks[0]) {
		e, err = v.filtered(blocks[0], blocks[0].head.covers())
		return e, 1, err
	}

	b := newBuilder(blocks[0].head.after)
	bytes := 0
	for _, x := range blocks {
		values := blockCost(b.bytes, bytes, len(b.batches), len(b.entries))
		if n > 0 && (!isRowBlock(x) || x.head.after != b.last() || values >= c.Values) {
			break
		}

		if e, err = v.read(x); err == nil {
			err = b.take(e, x.head.covers(), v.tombstones(x))
		}
		if err != nil {
			return e, 0, err
		}
		n = n + 1
		bytes = bytes + len(e.body)
	}

	e, err = b.columnar(c.Keys, bytes)
	return e, n, err
}
