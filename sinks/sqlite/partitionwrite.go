package sqlite

import (
	"maps"
	"slices"
	"sync/atomic"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// chunkWork counts what was done with compressed rows, so that tests can bound it.
type chunkWork struct{ blobsRead, chunksWritten atomic.Int64 }

// partitionWriter builds the next version of a partition. The caller goes through the chunks in their order, calling
// keep, remove and add, and then calls commit.
type partitionWriter struct {
	*chunkStore
	next  directory
	stats *column.Batch    // statistics of next.chunks
	taken map[int]bool     // chunk numbers that are in use
	blobs map[int64][]byte // blobs to write, by ID; a nil blob is deleted
}

func (c *chunkStore) newPartitionWriter(was *directory) *partitionWriter {
	w := &partitionWriter{chunkStore: c, stats: newRows(c.schema, nil, 0)}
	w.next = directory{partition: was.partition, order: was.order}
	w.next.rows = 0
	w.blobs = map[int64][]byte{}
	w.taken = map[int]bool{}
	for _, k := range was.chunks {
		w.taken[k.number] = true
	}
	return w
}

// create stores rows as a new partition. No other rows may lie in their time range.
func (c *chunkStore) create(rows *column.Batch) error {
	if rows.Len == 0 {
		return nil
	}

	times := rows.Cols[c.schema.Time].I64
	d := &directory{oldest: slices.Min(times), newest: slices.Max(times)}
	d.order = append(c.table.devicePositions(), c.schema.Time, idHigh, idLow)
	if err := c.tx.QueryRow(`SELECT coalesce(max(id), 0) + 1 FROM _signalbox_partitions`).Scan(&d.id); err != nil {
		return err
	}

	w := c.newPartitionWriter(d)
	w.add(rows)
	return w.commit()
}

// keep appends a chunk and its statistics to the directory, without touching its blobs.
func (w *partitionWriter) keep(k chunk, stats *column.Batch) {
	w.next.chunks = append(w.next.chunks, k)
	w.next.rows += k.rows
	w.stats.Extend(stats)
}

// remove deletes a chunk.
func (w *partitionWriter) remove(k chunk) {
	delete(w.taken, k.number)
	for at := range w.schema.Fields {
		w.blobs[w.next.blobID(at, k.number)] = nil
	}
}

// add sorts rows and appends them as new chunks. The last chunk takes the remainder, so it may have almost twice the
// usual size.
func (w *partitionWriter) add(rows *column.Batch) {
	w.table.convert(rows)
	for order := sortedBy(rows, w.next.order); len(order) > 0; {
		k := chunk{rows: len(order)}
		if k.rows >= 2*w.sizes.chunk {
			k.rows = w.sizes.chunk
		}
		// Use the lowest number that is free.
		for w.taken[k.number] {
			k.number++
		}
		w.taken[k.number] = true

		stats := newRows(w.schema, nil, statRows)
		for at, values := range rows.Pick(order[:k.rows]).Cols {
			appendStatistics(stats.Cols[at], values)
			// A column that is all NULL needs no blob.
			if !stats.Cols[at].IsNull(statMin) {
				w.blobs[w.next.blobID(at, k.number)] = w.codec.encode(values)
			}
		}

		w.keep(k, stats)
		w.work.chunksWritten.Add(1)
		order = order[k.rows:]
	}
}

// commit writes the blobs and the directory, or drops the partition if it has no rows left.
func (w *partitionWriter) commit() error {
	if w.next.rows == 0 {
		return w.table.dropPartition(w.tx, w.next.partition)
	}

	for _, stats := range w.stats.Cols {
		w.next.stats = append(w.next.stats, w.codec.encode(stats))
	}
	w.blobs[w.next.directoryID()] = withChecksum(codec.Appended(nil, w.next.fields))

	// Inserting in order of ID lets SQLite fill its pages.
	for _, id := range slices.Sorted(maps.Keys(w.blobs)) {
		var err error
		if blob := w.blobs[id]; blob == nil {
			_, err = w.tx.Exec(`DELETE FROM _signalbox_chunks WHERE id = ?`, id)
		} else {
			_, err = w.tx.Exec(`INSERT OR REPLACE INTO _signalbox_chunks (id, data) VALUES (?, ?)`, id, blob)
		}
		if err != nil {
			return err
		}
	}
	return w.table.savePartition(w.tx, w.next.partition)
}

// repartition replaces a partition by partitions of the usual size, without the rows that retention has hidden.
func (c *chunkStore) repartition(p partition) error {
	rows, err := c.take(p)
	if err != nil {
		return err
	}

	times := rows.Cols[c.schema.Time].I64
	for order := new(timeSorter).sort(times); len(order) > 0; {
		n := wholeTimes(times, order, c.sizes.maxPartition)
		if err := c.create(rows.Pick(order[:n])); err != nil {
			return err
		}
		order = order[n:]
	}
	return nil
}

// dropHidden deletes the rows that retention has hidden.
func (c *chunkStore) dropHidden() error {
	for _, p := range slices.Clone(c.table.partitions) {
		if p.trimmed {
			if err := c.repartition(p); err != nil {
				return err
			}
		}
	}
	return nil
}

// wholeTimes returns how many rows to take from the start of order, which is sorted by time: n, plus the following rows
// that have the same time as the last of those. It returns at most len(order).
func wholeTimes(times []int64, order []int32, n int) int {
	for n < len(order) && times[order[n]] == times[order[n-1]] {
		n++
	}
	return min(n, len(order))
}
