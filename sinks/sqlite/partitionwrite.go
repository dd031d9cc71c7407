package sqlite

import (
	"slices"
	"sync/atomic"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/sinks/row"
)

// chunkWork counts what was done with chunks, so that tests can bound it.
type chunkWork struct{ blobsRead, chunksWritten, rowsWritten atomic.Int64 }

// partitionWriter builds the next version of a partition or a delta. The caller goes through the chunks in their order,
// calling keep, remove and add, and then calls finish.
type partitionWriter struct {
	*chunkStore
	next  directory
	stats *column.Batch // statistics of next.chunks
	taken map[int]bool  // chunk numbers that are in use
}

func (c *chunkStore) newPartitionWriter(was *directory) *partitionWriter {
	w := &partitionWriter{chunkStore: c, stats: newRows(c.schema, nil, 0), taken: map[int]bool{}}
	w.next = directory{partition: was.partition, order: was.order}
	w.next.rows = 0
	for _, k := range was.chunks {
		w.taken[k.number] = true
	}
	return w
}

// unusedID returns an ID for a partition or a delta. IDs rise, so that blobs are appended to their B-tree, and wrap
// around, because each commit uses some up.
func (c *chunkStore) unusedID() (int64, error) {
	last := &c.sink.state.lastPartitionID
	for {
		*last = *last%maxPartitionID + 1
		used := false
		const query = `SELECT EXISTS (SELECT 1 FROM _signalbox_partitions WHERE id = ?1)
OR EXISTS (SELECT 1 FROM _signalbox_deltas WHERE id = ?1)`
		if err := c.tx.QueryRow(query, *last).Scan(&used); err != nil || !used {
			return *last, err
		}
	}
}

// create stores changes, which are sorted by place and ID, under a new ID. The caller registers the result as a
// partition or a delta.
func (c *chunkStore) create(changes *changeSet, order []int32) (partition, error) {
	id, err := c.unusedID()
	if err != nil {
		return partition{}, err
	}

	time := c.table.position(c.table.time)
	if time < 0 {
		time = c.table.position(row.Index)
	}
	d := &directory{id: id, span: changes.spanOf(order), order: append(c.table.devicePositions(), time, idHigh, idLow)}

	byDevice := slices.Clone(order)
	c.sorter.sort(byDevice, changes.devices().keys...)
	w := c.newPartitionWriter(d)
	if err := w.add(changes.rows, byDevice); err != nil {
		return partition{}, err
	}
	return w.finish()
}

// keep appends a chunk and its statistics to the directory, without touching its blobs.
func (w *partitionWriter) keep(k chunk, stats *column.Batch, index int) {
	w.next.chunks = append(w.next.chunks, k)
	w.next.rows += k.rows

	// Append by value, so that the dictionaries do not take over the strings of removed chunks.
	for at, values := range w.stats.Cols {
		for i := range statRows {
			values.AppendFrom(stats.Cols[at], statRows*index+i)
		}
	}
}

// remove deletes a chunk.
func (w *partitionWriter) remove(k chunk) error {
	delete(w.taken, k.number)
	ids := make([]any, len(w.schema.Fields))
	for at := range ids {
		ids[at] = w.next.blobID(at, k.number)
	}
	_, err := w.tx.Exec("DELETE FROM _signalbox_chunks WHERE id IN ("+placeholders(len(ids))+")", ids...)
	return err
}

// add appends rows, in the given order, as new chunks. The last chunk takes the remainder, so it may have almost twice
// the usual size.
func (w *partitionWriter) add(rows *column.Batch, order []int32) error {
	first := len(w.next.chunks)
	number := 0
	for left := len(order); left > 0; {
		// Use the lowest number that is free.
		for w.taken[number] {
			number++
		}
		w.taken[number] = true

		k := chunk{number: number, rows: left}
		if left >= 2*w.sink.sizes.chunk {
			k.rows = w.sink.sizes.chunk
		}
		w.next.chunks = append(w.next.chunks, k)
		left -= k.rows
	}

	w.next.rows += len(order)
	w.effort += len(order)
	w.sink.work.chunksWritten.Add(int64(len(w.next.chunks) - first))
	w.sink.work.rowsWritten.Add(int64(len(order)))

	// Go column by column. That is the order of the IDs, which lets SQLite fill its pages.
	for at, src := range rows.Cols {
		values := column.New(src.Type, 0)
		rest := order
		for _, k := range w.next.chunks[first:] {
			gather(values, src, rest[:k.rows])
			rest = rest[k.rows:]
			if err := w.putColumn(k, at, values); err != nil {
				return err
			}
		}
	}
	return nil
}

// putColumn stores one column of the next chunk, and appends its statistics. A column that is all NULL needs no blob.
func (w *partitionWriter) putColumn(k chunk, position int, values *column.Column) error {
	stats := w.stats.Cols[position]
	appendStatistics(stats, values)
	if stats.IsNull(stats.Len() - statRows + statMin) {
		return nil
	}
	return w.putBlob(w.next.blobID(position, k.number), w.codec.encode(values))
}

func (c *chunkStore) putBlob(id int64, blob []byte) (err error) {
	if c.put == nil {
		c.put, err = c.tx.Prepare(`INSERT OR REPLACE INTO _signalbox_chunks (id, data) VALUES (?, ?)`)
		if err != nil {
			return err
		}
	}
	_, err = c.put.Exec(id, blob)
	return err
}

// finish writes the directory, and returns the partition for the caller to save.
func (w *partitionWriter) finish() (partition, error) {
	for _, stats := range w.stats.Cols {
		w.next.stats = append(w.next.stats, slices.Clone(w.codec.encode(stats)))
	}
	return w.next.partition, w.putBlob(w.next.directoryID(), withChecksum(codec.Appended(nil, w.next.fields)))
}
