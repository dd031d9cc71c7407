package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/text"
)

// This file moves rows between their two forms: plain rows, which are ordinary SQLite rows, and partitions, each of
// which holds the compressed rows of a time range. See partition.go.

// maxGather is the longest that rows which are due for compression wait for further rows, so that partitions are not
// tiny.
const maxGather = 30 * time.Minute

// compresses reports whether old rows of the table are to be compressed.
func (t *table) compresses() bool {
	return t.compressAfter > 0 && t.typeOf(t.time) == timestampText
}

// compressionDue returns the time range (µs) of the plain rows that are old enough to be compressed, and whether that
// range is long enough to compress them now.
func (s *Sink) compressionDue(t *table) (from, to int64, due bool, err error) {
	var oldest sql.NullString
	query := fmt.Sprintf("SELECT min(%s) FROM %s WHERE %[1]s >= ? AND %[3]s", quote(t.time), quote(t.name), ownRows)
	if err := s.db.QueryRow(query, text.Timestamp(firstTime)).Scan(&oldest); err != nil || !oldest.Valid {
		return 0, 0, false, err
	}

	from = parseTimestamp(oldest.String).I
	to = s.opt.Now().Add(-t.compressAfter).UnixMicro()
	return from, to, to-from >= min(t.compressAfter, maxGather).Microseconds(), nil
}

// longestPartition returns the maximum time span of a partition, in µs. Expired rows are only hidden until their whole
// partition has expired, so this limits them to an eighth of the retention.
func (s *Sink) longestPartition(t *table) int64 {
	if retention := cmp.Or(t.retention, s.opt.Retention); retention > 0 {
		return retention.Microseconds() / 8
	}
	return lastTime - firstTime
}

// partitionEnd returns the latest time that a new partition may hold if it begins at from.
func (s *Sink) partitionEnd(t *table, from int64) int64 {
	end := from + s.longestPartition(t)
	if next, _ := t.partitionAt(from); next < len(t.partitions) {
		end = min(end, t.partitions[next].oldest-1)
	}
	return end
}

// compress moves the first plain rows of a time range into a partition, and returns how many it moved. It never
// separates rows of the same time, because a partition must hold all rows of its range.
func (s *Sink) compress(ctx context.Context, tx *sql.Tx, t *table, from, to int64) (int, error) {
	to = min(to, s.partitionEnd(t, from))
	between := quote(t.time) + " BETWEEN ? AND ?"
	q := plainQuery{where: between, args: []any{text.Timestamp(from), text.Timestamp(to)}}
	q.order = quote(t.time)
	q.wholeTimes = true
	rows, err := t.firstPlain(ctx, tx, q, s.sizes.fillsPartition(t.devicePositions()))
	if err != nil {
		return 0, err
	}

	moved := rows.Len
	times := rows.Cols[rows.Schema.Time]
	if moved == 0 || times.HasNulls() || !slices.IsSorted(times.I64) {
		return 0, errors.New("its oldest plain rows include some that another program wrote: delete those")
	}

	newest := times.I64[moved-1]
	remove := fmt.Sprintf("DELETE FROM %s WHERE %s AND %s", quote(t.name), between, ownRows)
	if _, err := tx.Exec(remove, text.Timestamp(from), text.Timestamp(newest)); err != nil {
		return 0, err
	}
	return moved, s.compressRows(s.chunksOf(tx, t), rows)
}

// compressRows stores rows, which are in order of time, as a partition. It merges the previous partition into the new
// one if the previous one is small.
func (s *Sink) compressRows(chunks *chunkStore, rows *column.Batch) error {
	t := chunks.table
	times := rows.Cols[rows.Schema.Time].I64
	newest := times[rows.Len-1]

	if next, _ := t.partitionAt(times[0]); next > 0 {
		previous := t.partitions[next-1]
		if previous.rows < s.sizes.minPartition && newest-previous.oldest <= s.longestPartition(t) {
			older, err := chunks.take(previous)
			if err != nil {
				return err
			}
			rows.Extend(older)
		}
	}
	return chunks.create(rows)
}

// fillsPartition returns a function that reports whether a growing batch has enough rows for a partition. The target
// size depends on the number of distinct values in the device columns, whose positions are given.
func (s chunkSizes) fillsPartition(device []int) func(*column.Batch) bool {
	devices := map[string]bool{}
	counted := 0
	var key []byte
	return func(rows *column.Batch) bool {
		for ; counted < rows.Len; counted++ {
			key = key[:0]
			for _, at := range device {
				key = codec.AppendCell(key, rows.Cols[at], counted)
			}
			if !devices[string(key)] {
				devices[string(key)] = true
			}
		}

		target := max(s.minPartition, s.perDevice*len(devices))
		return rows.Len >= min(target, s.maxPartition)
	}
}

// decompress turns the oldest partition back into plain rows, and returns their number.
func (s *Sink) decompress(tx *sql.Tx, t *table) (int, error) {
	rows, err := s.chunksOf(tx, t).take(t.partitions[0])
	if err != nil {
		return 0, err
	}
	t.convert(rows)
	return rows.Len, t.insertPlain(tx, rows.Pick(sortedBy(rows, []int{rows.Schema.Time, idHigh, idLow})))
}
