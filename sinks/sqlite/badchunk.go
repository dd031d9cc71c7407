package sqlite

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/engine/column/text"
	"signalbox/internal/condition"
)

// This file handles chunks that fail their checksum. A node that cannot copy the database from another node
// deletes only the damaged chunks, and reports their rows as lost. Partitions, chunks and the IDs of blobs are
// explained in partition.go.

// lossNoticeFor is how long status reports rows that were lost with a chunk.
const lossNoticeFor = 7 * 24 * time.Hour

const lossTable = `
CREATE TABLE IF NOT EXISTS _signalbox_losses (
  name TEXT NOT NULL, oldest INTEGER NOT NULL, newest INTEGER NOT NULL,
  rows INTEGER NOT NULL, found INTEGER NOT NULL);`

var errChecksum = fmt.Errorf("%w: compressed rows have a wrong checksum", errDamaged)

// badBlobs is an error that lists the IDs of blobs with a wrong checksum. The damage is limited to their chunks.
type badBlobs []int64

func (ids badBlobs) Error() string { return fmt.Sprintf("%v (blob %d)", errChecksum, ids[0]) }
func (ids badBlobs) Unwrap() error { return errChecksum }

// loss describes rows of a table that were deleted because their chunk was damaged.
type loss struct {
	table          string
	oldest, newest int64 // time range of the rows, µs, inclusive
	rows           int
	found          int64 // when the damage was found, µs
}

func (l loss) notice() string {
	if l.oldest < firstTime {
		return fmt.Sprintf("results.db has lost %d rows or changes of %s, because their data was damaged. "+
			"Check the disk. If history still covers them, run: signalbox refresh %[2]s", l.rows, l.table)
	}
	return fmt.Sprintf("results.db has lost %d rows of %s from %s to %s, because their data was damaged. "+
		"Check the disk. If history still covers them, run: signalbox refresh %[2]s --from %[3]s --to %[5]s",
		l.rows, l.table, text.Timestamp(l.oldest), text.Timestamp(l.newest), text.Timestamp(l.newest+1))
}

// lossConditions reports the losses that were found within lossNoticeFor. It does not need s.mu.
func (s *Sink) lossConditions() (list []condition.Condition) {
	if losses := s.losses.Load(); losses != nil {
		for _, l := range *losses {
			if s.opt.Now().Sub(time.UnixMicro(l.found)) < lossNoticeFor {
				list = append(list, condition.New(condition.ResultsLost, "", "%s", l.notice()).At(time.UnixMicro(l.found)))
			}
		}
	}
	return list
}

func (s *Sink) loadLosses() error {
	var losses []loss
	var l loss
	const all = `SELECT name, oldest, newest, rows, found FROM _signalbox_losses`
	err := eachRow(s.db, all, []any{&l.table, &l.oldest, &l.newest, &l.rows, &l.found}, func() error {
		losses = append(losses, l)
		return nil
	})
	s.losses.Store(&losses)
	return err
}

// SetReplicated implements sinks.Replica.
func (s *Sink) SetReplicated(replicated func() bool) { s.replicated.Store(&replicated) }

// shouldDropChunks returns the damaged blobs that err names, and reports whether to drop their chunks instead of
// starting a new database. Chunks are dropped only if there is no other node, because a new database that is copied
// from another node loses nothing.
func (s *Sink) shouldDropChunks(err error) (ids badBlobs, drops bool) {
	replicated := s.replicated.Load()
	drops = errors.As(err, &ids) && (replicated == nil || !(*replicated)())
	return ids, drops
}

// dropChunks deletes the chunks with damaged blobs, and records their rows as lost.
func (s *Sink) dropChunks(ids badBlobs) error {
	if err := s.ready(); err != nil {
		return err
	}

	err := s.inTransaction(func(tx *sql.Tx) error {
		// In order of ID, a partition's directory comes before its chunks.
		for _, id := range slices.Sorted(slices.Values(ids)) {
			if err := s.dropChunk(tx, id); err != nil {
				return err
			}
		}
		return nil
	})

	if err != nil {
		return err
	}
	return s.loadLosses()
}

// dropChunk deletes the chunk that a damaged blob belongs to, and records the loss. It does nothing if the blob's
// partition or delta is already gone.
func (s *Sink) dropChunk(tx *sql.Tx, blob int64) error {
	id := blob >> partitionShift
	for _, t := range s.state.tables {
		c := s.chunksOf(tx, t)
		if i := slices.IndexFunc(t.partitions, func(p partition) bool { return p.id == id }); i >= 0 {
			left, lost, err := c.dropDamaged(t.partitions[i], blob)
			if err != nil {
				return err
			}

			// A fold that is under way may count on this partition to take the new revisions of a shared place.
			t.folding = foldProgress{}
			return errors.Join(t.savePartition(tx, left), s.recordLoss(tx, t, lost))
		}

		if i := slices.IndexFunc(t.deltas, func(d delta) bool { return d.id == id }); i >= 0 {
			d := t.deltas[i]
			left, lost, err := c.dropDamaged(d.partition, blob)
			if err != nil {
				return err
			}

			// The revisions that the lost changes have hidden are visible again.
			if d.moves {
				lost.oldest = firstPlace
			}
			d.partition = left
			return errors.Join(t.saveDelta(tx, d), s.recordLoss(tx, t, lost))
		}
	}
	return nil
}

// recordLoss stores a loss. One that has no range of times counts for the whole table.
func (s *Sink) recordLoss(tx *sql.Tx, t *table, lost loss) error {
	if lost.rows == 0 {
		return nil
	}
	if lost.oldest < firstTime {
		lost.newest = max(lost.newest, s.afterAllReadings())
	}
	_, err := tx.Exec(`INSERT INTO _signalbox_losses VALUES (?, ?, ?, ?, ?)`,
		t.name, lost.oldest, min(lost.newest, lastTime), lost.rows, s.opt.Now().UnixMicro())
	return err
}

// dropDamaged deletes the chunk that a blob belongs to, or all chunks if the directory is damaged. It returns what is
// left of the partition or delta, for the caller to save, and the rows that are lost.
func (c *chunkStore) dropDamaged(p partition, blob int64) (left partition, lost loss, err error) {
	d, err := c.directory(p)
	if errors.Is(err, errChecksum) {
		return partition{id: p.id, span: p.span}, loss{oldest: p.oldest, newest: p.newest, rows: p.rows}, nil
	} else if err != nil {
		return p, loss{}, err
	}

	// Verify the blob again, because it may have been replaced since the failed read.
	err = c.withBlob(blob, func(data []byte) error {
		_, err := verified(data)
		return err
	})
	if !errors.Is(err, errChecksum) {
		return p, loss{}, err
	}

	stats, err := c.statistics(d, nil)
	if err != nil {
		return p, loss{}, err
	}

	// Rewrite the partition without the chunk.
	w := c.newPartitionWriter(d)
	damagedNumber := blob & (1<<chunkBits - 1)
	for k, x := range d.chunks {
		if int64(x.number) != damagedNumber {
			w.keep(x, stats, k)
			continue
		}
		if err := w.remove(x); err != nil {
			return p, loss{}, err
		}
		times := c.chunkSpan(d, stats, k)
		lost = loss{oldest: max(p.oldest, times.oldest), newest: times.newest, rows: x.rows}
	}
	left, err = w.finish()
	return left, lost, err
}
