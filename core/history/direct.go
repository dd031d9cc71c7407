package history

import (
	"cmp"
	"fmt"
	"log/slog"

	"signalbox/engine/column"
)

// This file writes large frames directly as columnar blocks, so that they are not written as rows, read back and
// decoded again.
//
// Blocks are filled and cut as usual. A block that consists mostly of large frames is called a bulk block. Full bulk
// blocks wait in Store.pending until they form a run that fills a columnar block, and the writer then merges that run.
// Any other cut, such as that of Sync, ends the wait. A block keeps its frames, so it can always be read, and written
// as rows, like any other.

const (
	// maxRun is the number of blocks in a run at which it counts as full, whatever its size.
	maxRun = maxPending
	// maxBacklog is how many blocks may wait behind a run. With more, the run is written as rows. That takes less time,
	// so ingestion does not wait for the columnar encoding.
	maxBacklog = maxPending / 2
	// decodedRuns limits the decoded frames in memory, as a multiple of Compaction.Values. One run is being written
	// while the next one fills.
	decodedRuns = 2
)

// WriteDirectly lets the store write large frames as the columnar blocks that Compact would make of them with c. Reading
// those requires feature level 3. If c is nil, which is the initial state, all blocks are written as rows.
//
// Add may wait for a call of c.Keys, so that function must not need a lock that the caller of Add holds.
func (s *Store) WriteDirectly(c *Compaction) {
	if c != nil {
		c = &Compaction{Keys: c.Keys, Values: cmp.Or(c.Values, DefaultBlockValues)}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.direct = c
	if c == nil {
		s.changed.Broadcast()
	}
}

// decodedFrames holds the rows of a block's frames as the engine got them. Only Add uses it while the block is open,
// and only the writer afterwards.
type decodedFrames struct {
	// rows has the leading frames of the block, as many as fit into room.
	rows []*column.Batch
	// values is the number of values in all frames of the block.
	values int
	// cost is the memory of all frames in decoded form, and room the limit for rows. See Compaction.Values for the unit.
	cost, room int
	// dicts maps each dictionary of the decoder to a copy that the decoder does not change.
	dicts map[*column.Dict]*column.Dict
}

// newDecodedFrames returns the decodedFrames for a new block, or nil if it is to be written as rows. The caller holds
// s.mu.
func (s *Store) newDecodedFrames() *decodedFrames {
	if s.direct == nil || s.failure != nil {
		return nil
	}

	room := decodedRuns * s.direct.Values
	for _, b := range s.pending {
		if b.decoded != nil {
			room -= min(b.decoded.cost, b.decoded.room)
		}
	}
	return &decodedFrames{room: max(room, 0), dicts: map[*column.Dict]*column.Dict{}}
}

// add records the next frame of the block. It copies the rows, but shares their strings.
func (d *decodedFrames) add(rows *column.Batch, frameBytes int) {
	values := rows.Len * len(rows.Cols)
	d.values += values
	d.cost += max(values, frameBytes/bytesPerValue)
	if d.cost > d.room {
		return
	}

	kept := rows.Frozen()
	for i, frozen := range kept.Cols {
		kept.Cols[i] = frozen.Clone()

		// Frames that share a dictionary also share its copy, so that each string is looked up only once. A dictionary
		// only grows, so its newest values are valid for the earlier frames too.
		if original := rows.Cols[i].Dict; original != nil {
			shared := cmp.Or(d.dicts[original], frozen.Dict)
			shared.Values = frozen.Dict.Values
			d.dicts[original] = shared
			kept.Cols[i].Dict = shared
		}
	}
	d.rows = append(d.rows, kept)
}

// frame returns the rows of the block's i-th frame, or nil if they were not kept. d may be nil.
func (d *decodedFrames) frame(i int) *column.Batch {
	if d == nil || i >= len(d.rows) {
		return nil
	}
	return d.rows[i]
}

func (b *block) isBulk() bool { return b.decoded != nil && 2*len(b.frames) > b.bytes }

// pendingLimit is how many blocks may be pending. A run comes on top of maxPending, because it waits although the disk
// keeps up. The caller holds s.mu.
func (s *Store) pendingLimit() int {
	bulk := 0
	for _, b := range s.pending {
		if b.isBulk() {
			bulk++
		}
	}
	return maxPending + min(bulk, maxRun)
}

// blockRun is a number of leading pending blocks that the writer stores in one step.
type blockRun struct {
	blocks []*block
	// bytes estimates their size in the row format.
	bytes int
	// full is set if they fill a columnar block.
	full bool
	// keys is Compaction.Keys if they are to be merged into a columnar block, and nil if they are written as rows.
	keys func(stream string) []string
}

// nextRun returns what to write next. The run has no blocks if the writer must wait. The caller holds s.mu.
func (s *Store) nextRun() blockRun {
	if len(s.pending) == 0 || s.stalled != nil {
		return blockRun{}
	}
	mayMerge := s.direct != nil && s.failure == nil
	if !mayMerge || (!s.pending[0].isBulk() && !s.afterFullRun) {
		return blockRun{blocks: []*block{s.pending[0]}}
	}

	r := s.longestRun()
	backlog := len(s.pending) - len(r.blocks)
	if !r.full && backlog == 0 && s.written() >= s.due {
		return blockRun{}
	}

	// Columnar blocks are never merged, so a short run is left to compaction. The exception is the rest after a full
	// run. As rows, it would make compaction copy the whole file, after each Sync under a steady load.
	if (r.full || s.afterFullRun) && backlog <= maxBacklog {
		r.keys = s.direct.Keys
	}
	return r
}

// longestRun returns as many pending blocks as can share a columnar block. They must be consecutive, and close enough
// in time to expire together. The caller holds s.mu.
func (s *Store) longestRun() (r blockRun) {
	first := s.pending[0]
	var values, batches, entries int
	for i, b := range s.pending {
		span := b.entries[len(b.entries)-1].time - first.entries[0].time
		if i > 0 && (b.after != s.pending[i-1].last() || span > s.fileTime()) {
			break
		}

		r.blocks = append(r.blocks, b)
		r.bytes += b.bytes
		if b.decoded != nil {
			values += b.decoded.values
		}
		for _, g := range b.groups {
			values += g.rows.Len * len(g.rows.Cols)
			r.bytes += stringBytes(g.rows)
		}
		batches += len(b.batches)
		entries += len(b.entries)

		filled := len(r.blocks) == maxRun || blockCost(values, r.bytes, batches, entries) >= s.direct.Values
		if filled {
			r.full = first.isBulk()
			break
		}
	}
	return r
}

func stringBytes(rows *column.Batch) (n int) {
	for _, c := range rows.Cols {
		if c.Dict != nil {
			n += c.Dict.Bytes()
		}
	}
	return n
}

// storeRun writes the blocks of r. If they cannot be merged, it writes them as rows.
func (s *Store) storeRun(r blockRun) error {
	if r.keys != nil {
		e, err := r.columnar()
		if err == nil {
			return s.storeEncoded(e, len(r.blocks))
		}
		s.logf(slog.LevelWarn, s.opt.Dir, "readings are written as rows, because they cannot be compacted: %v", err)
	}

	for _, b := range r.blocks {
		if err := s.store(b); err != nil {
			return err
		}
	}
	return nil
}

// columnar merges the blocks of r. It turns a panic into an error, because all nodes store the same readings and would
// all crash.
func (r blockRun) columnar() (e encoded, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()

	merged := newBuilder(r.blocks[0].after)
	for _, b := range r.blocks {
		if err := merged.takePending(b); err != nil {
			return e, err
		}
	}
	return merged.columnar(r.keys, r.bytes)
}
