package sqlite

import (
	"database/sql"
	"math"
	"slices"
	"time"
)

// This file keeps the deltas of a table few and small. A merge combines the newest deltas into one. A fold applies the
// oldest deltas to the partitions, and deletes them.

const (
	// foldRatio is how many rows of partitions a fold may have to visit for each change. Deltas that reach more wait for
	// further changes, up to the size of the largest partition.
	foldRatio = 4

	// maxDeltaAge is how long deltas wait for further changes. Until they are folded, queries have to compare IDs, and
	// replaced revisions stay in the file.
	maxDeltaAge = 30 * time.Minute

	// A fold keeps the newest 1/openShare of the rows in a delta. The next commits bring rows of the same times from
	// slower devices, which would otherwise rewrite every chunk of the new partition.
	openShare = 8

	// foldSteps is the budget of one transaction of a fold, in multiples of chunkSizes.step. It is larger than that of
	// other work, because each transaction reads the deltas again.
	foldSteps = 16

	unlimited = math.MaxInt
)

// foldProgress is the state of a fold that needs several transactions. It is not stored: the deltas stay until the fold
// is complete, so starting again is harmless.
type foldProgress struct {
	deltas int       // how many of the oldest deltas are being folded; 0 if no fold has begun
	from   partition // the partitions that precede this one are revised
}

// reachOf returns the number of rows in the partitions that deltas may change.
func (t *table) reachOf(deltas []delta) (rows int) {
	sum := sumOf(deltas)
	if sum.moves && t.byTime {
		sum.span = sum.hull(span{firstPlace, firstTimed - 1})
	} else if sum.moves {
		sum.span = everywhere
	}

	for _, p := range t.partitionsIn(sum.span) {
		rows += p.rows
	}
	return rows
}

// fullness returns the size of deltas as a share of the size at which they are folded.
func (s *Sink) fullness(t *table, deltas []delta) float64 {
	sum := sumOf(deltas)
	rows := min(max(s.sizes.partitionRows(sum.devices), t.reachOf(deltas)/foldRatio), s.sizes.maxPartition)
	return max(float64(sum.rows)/float64(rows), float64(sum.bytes)/float64(s.sizes.maxBytes))
}

// isWorthFolding reports whether a commit is so large that it should be folded without being written as a delta first.
// That fold has no budget, so it must not reach far.
func (c *chunkStore) isWorthFolding(commit delta) bool {
	t := c.table
	if c.sink.fullness(t, []delta{commit}) < 1 || sumOf(t.deltas).rows >= commit.rows {
		return false
	}
	return t.reachOf(append(slices.Clip(t.deltas), commit)) <= foldRatio*commit.rows
}

// firstToMerge returns the index of the oldest delta that should be merged with all later ones, or -1. A delta is merged
// only into one several times its size, which bounds how often a row is written.
func (s *Sink) firstToMerge(t *table) int {
	from := -1
	rows := 0
	for i, d := range slices.Backward(t.deltas) {
		rows += d.rows
		if len(t.deltas)-i >= s.sizes.fanIn && 2*rows >= s.sizes.fanIn*d.rows {
			from = i
		}
	}
	return from
}

// compactionStep returns the merge or fold that a table needs next, or nil.
func (s *Sink) compactionStep(t *table) step {
	if len(t.deltas) == 0 {
		return nil
	}

	extent := keepsNewest
	if s.opt.Now().Sub(time.UnixMicro(t.deltas[0].since)).Abs() >= maxDeltaAge {
		extent = foldsAll
	}

	// Deltas that are half full are folded instead of merged, which saves writing them once.
	mergeFrom := s.firstToMerge(t)
	fullness := s.fullness(t, t.deltas)
	isFull := fullness >= 1 || (mergeFrom >= 0 && fullness >= 0.5)

	switch {
	case t.folding.deltas > 0 || extent == foldsAll || isFull:
		return func(tx *sql.Tx, _ *native) (int, error) {
			c := s.chunksOf(tx, t)
			err := c.fold(foldSteps*s.sizes.step, extent)
			return c.effort, err
		}
	case mergeFrom >= 0:
		return func(tx *sql.Tx, _ *native) (int, error) {
			c := s.chunksOf(tx, t)
			err := c.merge(mergeFrom)
			return c.effort, err
		}
	}
	return nil
}

// isOverloaded reports whether deltas accumulate faster than they are folded. Writes must then wait, because the memory
// of a query grows with the deltas.
func (s *Sink) isOverloaded(t *table) bool {
	sum := sumOf(t.deltas)
	return sum.rows > 2*s.sizes.maxPartition || sum.bytes > 2*s.sizes.maxBytes
}

// merge combines the deltas from an index on.
func (c *chunkStore) merge(from int) error {
	changes, err := c.readDeltas(c.table.deltas[from:])
	if err != nil {
		return err
	}
	return c.replaceDeltas(from, len(c.table.deltas), changes, changes.order, c.table.deltas[from].since)
}

// foldExtent says whether a fold leaves the newest rows in a delta; see openShare.
type foldExtent bool

const (
	keepsNewest foldExtent = false
	foldsAll    foldExtent = true
)

// fold begins or continues a fold.
func (c *chunkStore) fold(budget int, extent foldExtent) error {
	t := c.table
	if t.folding.deltas == 0 {
		t.folding = foldProgress{deltas: c.foldable(), from: firstPartition}
	}
	changes, err := c.readDeltas(t.deltas[:t.folding.deltas])
	if err != nil {
		return err
	}

	next, done, err := c.revisePartitions(changes, t.folding.from, budget)
	if err != nil || !done {
		t.folding.from = next
		return err
	}

	folded := len(changes.order)
	if extent == keepsNewest && !changes.moves {
		folded = t.settledRows(changes)
	}

	// Deleting the deltas first lets the new partitions reuse their pages.
	newest := t.deltas[t.folding.deltas-1]
	if err := c.replaceDeltas(0, t.folding.deltas, changes, changes.order[folded:], newest.since); err != nil {
		return err
	}
	return c.addPartitions(changes, changes.order[:folded])
}

// settledRows returns the number of changes without the newest 1/openShare. It includes all that do not follow the last
// partition, because revisePartitions has stored most of those.
func (t *table) settledRows(changes *changeSet) int {
	all := len(changes.order)
	settled := wholePlaces(changes.order, changes.places, all-all/openShare)
	if n := len(t.partitions); n > 0 {
		settled = max(settled, len(within(changes.order, changes.places, span{firstPlace, t.partitions[n-1].newest})))
	}
	return settled
}

// foldAtOnce folds all deltas, and then changes that have not been stored.
func (c *chunkStore) foldAtOnce(changes *changeSet) error {
	for len(c.table.deltas) > 0 {
		if err := c.fold(unlimited, foldsAll); err != nil {
			return err
		}
	}

	if _, _, err := c.revisePartitions(changes, firstPartition, unlimited); err != nil {
		return err
	}
	return c.addPartitions(changes, changes.order)
}

// foldable returns how many of the oldest deltas one fold takes, which bounds its memory.
func (c *chunkStore) foldable() (n int) {
	rows, bytes := 0, 0
	for _, d := range c.table.deltas {
		if rows >= c.sink.sizes.maxPartition || bytes >= c.sink.sizes.maxBytes {
			break
		}
		rows += d.rows
		bytes += d.bytes
		n++
	}
	return n
}
