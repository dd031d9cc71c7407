package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"sort"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// A partition holds the rows of a table within a span of places (see place.go), sorted by device and cut into chunks.
// Each row is in at most one partition. The spans of a table's partitions do not overlap, except that one may begin at
// the place where the one before it ends, if that place has had too many rows for one. Deltas have the same format; see
// delta.go.
//
// Each column of a chunk is a blob of its own. A partition's directory lists its chunks with their statistics.
const partitionTables = `
CREATE TABLE IF NOT EXISTS _signalbox_partitions (
  id INTEGER PRIMARY KEY, name TEXT NOT NULL, oldest INTEGER NOT NULL, newest INTEGER NOT NULL,
  rows INTEGER NOT NULL, trimmed INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS _signalbox_chunks (id INTEGER PRIMARY KEY, data BLOB NOT NULL);`

// From its high bits to its low bits, the ID of a blob consists of the partition's ID, the column's position plus one,
// and the chunk's number. The directory has 0 in the last two parts.
const (
	chunkBits      = 20
	positionBits   = 12
	partitionShift = chunkBits + positionBits
	maxPartitionID = 1<<(63-partitionShift) - 2 // the blobs of the next ID must fit too
)

// chunkSizes are the target sizes of chunks and partitions, in rows. Revisions may grow either to twice its size before
// it is split.
type chunkSizes struct {
	chunk int
	// perDevice is the number of rows per device in a partition. A day of one device is therefore spread over the same
	// number of chunks, whatever the size of the fleet.
	perDevice                  int
	minPartition, maxPartition int
	// maxBytes bounds partitions and merges of wide rows.
	maxBytes int

	fanIn int // how many deltas are merged at a time
	// step is the effort after which a transaction of the background work ends, in rows.
	step int
}

var defaultSizes = chunkSizes{chunk: 4096, perDevice: 120, minPartition: 1 << 14, maxPartition: 1 << 19,
	maxBytes: 64 << 20, fanIn: 16, step: 1 << 17}

// partitionRows returns the target size of a partition with some number of devices.
func (s chunkSizes) partitionRows(devices int) int {
	return min(max(s.minPartition, s.perDevice*devices), s.maxPartition)
}

// mostRows returns the largest target size of a partition with rows like these.
func (s chunkSizes) mostRows(rows *column.Batch) int {
	return max(1, min(s.maxPartition, s.maxBytes/bytesPerRow(rows)))
}

// partition is a row of _signalbox_partitions, or the part of a delta that has the same meaning.
type partition struct {
	id int64
	span
	rows int // includes the rows that have expired
	// If trimmed is set, the rows with a time before expiredBefore have expired, and readers skip them.
	trimmed       bool
	expiredBefore int64
}

// comparePartitions is the order of table.partitions.
func comparePartitions(a, b partition) int {
	return cmp.Or(cmp.Compare(a.oldest, b.oldest), cmp.Compare(a.newest, b.newest), cmp.Compare(a.id, b.id))
}

func (p *partition) hasExpired(place int64) bool {
	return p.trimmed && place >= firstTimed && place < p.expiredBefore
}

func (p *partition) directoryID() int64 { return p.id << partitionShift }

func (p *partition) blobID(position, chunk int) int64 {
	return p.directoryID() | int64(position+1)<<chunkBits | int64(chunk)
}

// directory describes the chunks of a partition.
type directory struct {
	partition
	order  []int   // positions of the columns that sort the rows
	chunks []chunk // sorted by those columns

	// stats has the encoded statistics of each column, by position, with statRows values per chunk.
	// Columns beyond its end were added later, and are all NULL.
	stats [][]byte
}

// device returns the positions of the device columns. They are d.order without the time and the two halves of the ID.
func (d *directory) device() []int { return d.order[:len(d.order)-3] }

// chunk is an entry of a directory. Its number is part of the IDs of its blobs, and says nothing about its order.
type chunk struct{ number, rows int }

func (d *directory) fields(f *codec.Fields) {
	codec.List(f, &d.order, func(at *int) { f.Pass(at) })
	codec.List(f, &d.chunks, func(c *chunk) { f.Pass(&c.number, &c.rows) })
	codec.List(f, &d.stats, func(blob *[]byte) { f.Pass(blob) })
}

// loadPartitions reads the partitions of all tables. It deletes the partitions of tables that another program has
// dropped.
func (s *state) loadPartitions(db *sql.DB) error {
	var orphans []partition
	var p partition
	var name string
	const all = `SELECT id, name, oldest, newest, rows, trimmed FROM _signalbox_partitions ORDER BY oldest, newest, id`
	err := eachRow(db, all, []any{&p.id, &name, &p.oldest, &p.newest, &p.rows, &p.trimmed}, func() error {
		p.expiredBefore = p.oldest
		if t := s.tables[strings.ToLower(name)]; t != nil {
			t.partitions = append(t.partitions, p)
		} else {
			orphans = append(orphans, p)
		}
		return nil
	})

	for _, p := range orphans {
		err = errors.Join(err, p.delete(db.Exec))
	}
	return err
}

// delete deletes a partition or a delta with its blobs.
func (p *partition) delete(exec func(string, ...any) (sql.Result, error)) error {
	_, err := exec(`DELETE FROM _signalbox_chunks WHERE id >= ?1 AND id < ?2;
DELETE FROM _signalbox_partitions WHERE id = ?3; DELETE FROM _signalbox_deltas WHERE id = ?3`,
		p.directoryID(), (p.id+1)<<partitionShift, p.id)
	return err
}

// partitionAt returns the index of the first partition that ends at or after a place, and whether it holds that place.
func (t *table) partitionAt(place int64) (i int, holds bool) {
	i = sort.Search(len(t.partitions), func(i int) bool { return t.partitions[i].newest >= place })
	return i, i < len(t.partitions) && t.partitions[i].oldest <= place
}

// partitionsIn returns the partitions that overlap a span.
func (t *table) partitionsIn(s span) []partition {
	first, _ := t.partitionAt(s.oldest)
	rest := t.partitions[first:]
	return rest[:sort.Search(len(rest), func(i int) bool { return !rest[i].overlaps(s) })]
}

// sharesPlace reports whether another partition may have rows of the first or last place of p.
func (t *table) sharesPlace(p partition) bool { return len(t.partitionsIn(p.span)) > 1 }

// unlist removes a partition from t.partitions, if it is there.
func (t *table) unlist(p partition) {
	first, _ := t.partitionAt(p.oldest)
	if i := slices.IndexFunc(t.partitions[first:], func(q partition) bool { return q.id == p.id }); i >= 0 {
		t.partitions = slices.Delete(t.partitions, first+i, first+i+1)
	}
}

func (t *table) dropPartition(tx *sql.Tx, p partition) error {
	t.unlist(p)
	return p.delete(tx.Exec)
}

// savePartition adds or updates a partition, in memory and in the database. It drops a partition without rows.
func (t *table) savePartition(tx *sql.Tx, p partition) error {
	if p.rows == 0 {
		return t.dropPartition(tx, p)
	}

	t.unlist(p)
	i, _ := slices.BinarySearchFunc(t.partitions, p, comparePartitions)
	t.partitions = slices.Insert(t.partitions, i, p)

	_, err := tx.Exec(`INSERT OR REPLACE INTO _signalbox_partitions VALUES (?, ?, ?, ?, ?, ?)`,
		p.id, t.name, p.oldest, p.newest, p.rows, p.trimmed)
	return err
}

// expirePartitions drops a limited number of partitions that end before a time, and hides the older rows of the
// partition that contains that time. It reports whether more may be left to drop.
func (t *table) expirePartitions(tx *sql.Tx, before int64) (more bool, err error) {
	const atOnce = 32
	for range atOnce {
		expiring := t.partitionsIn(span{firstTimed, before - 1})
		if len(expiring) == 0 {
			return false, nil
		}

		p := expiring[0]
		if p.newest >= before {
			p.oldest = before
			p.trimmed = true
			p.expiredBefore = before
			return false, t.savePartition(tx, p)
		}
		if err := t.dropPartition(tx, p); err != nil {
			return false, err
		}
	}
	return true, nil
}

// chunkStore reads and writes the chunks of one table in one transaction.
type chunkStore struct {
	sink   *Sink // a reader may use only its sizes and work
	tx     *sql.Tx
	table  *table
	schema *column.Schema

	codec  columnCodec
	sorter sorter
	get    *sql.Stmt // reads a blob; prepared at its first use
	put    *sql.Stmt // writes a blob; likewise
	effort int       // the rows that were written, and a share of those that were searched
}

func (s *Sink) chunksOf(tx *sql.Tx, t *table) *chunkStore {
	return &chunkStore{sink: s, tx: tx, table: t, schema: t.schema()}
}

// marks returns a list by position in which some positions are set.
func (c *chunkStore) marks(positions ...int) []bool {
	used := make([]bool, len(c.schema.Fields))
	for _, at := range positions {
		used[at] = true
	}
	return used
}

// withBlob passes a blob to use, or nil if it does not exist. The bytes are valid only during the call. A checksum
// error from use is returned as badBlobs.
func (c *chunkStore) withBlob(id int64, use func([]byte) error) (err error) {
	if c.get == nil {
		c.get, err = c.tx.Prepare(`SELECT data FROM _signalbox_chunks WHERE id = ?`)
		if err != nil {
			return err
		}
	}

	c.sink.work.blobsRead.Add(1)
	rows, err := c.get.Query(id)
	if err != nil {
		return err
	}
	defer rows.Close()

	var blob sql.RawBytes
	if rows.Next() {
		err = rows.Scan(&blob)
	}
	if err := errors.Join(err, rows.Err()); err != nil {
		return err
	}

	if err = use(blob); errors.Is(err, errChecksum) {
		return badBlobs{id}
	}
	return err
}

func (c *chunkStore) directory(p partition) (*directory, error) {
	d := &directory{partition: p}
	return d, c.withBlob(p.directoryID(), func(blob []byte) error {
		data, err := verified(blob)
		if err != nil {
			return err
		}
		r := codec.NewReader(slices.Clone(data), "partition directory")
		d.fields(&codec.Fields{R: r})
		return r.End()
	})
}

// statistics decodes a partition's statistics for the used columns, or for all columns if used is nil.
func (c *chunkStore) statistics(d *directory, used []bool) (*column.Batch, error) {
	stats := newRows(c.schema, used, 0)
	stats.Len = statRows * len(d.chunks)
	for at, values := range stats.Cols {
		if values == nil {
			continue
		}
		var blob []byte
		if at < len(d.stats) {
			blob = d.stats[at]
		}
		if err := c.codec.decode(blob, values, stats.Len); err != nil {
			return nil, err
		}
	}
	return stats, nil
}

// readColumn replaces the values of into by those that a chunk has at a position.
func (c *chunkStore) readColumn(d *directory, k chunk, position int, into *column.Column) error {
	return c.withBlob(d.blobID(position, k.number), func(blob []byte) error { return c.codec.decode(blob, into, k.rows) })
}

// readChunk reads the used columns of a chunk, or all columns if used is nil. It includes the rows that have expired.
func (c *chunkStore) readChunk(d *directory, k chunk, used []bool) (*column.Batch, error) {
	rows := newRows(c.schema, used, 0)
	rows.Len = k.rows
	for at, values := range rows.Cols {
		if values == nil {
			continue
		}
		if err := c.readColumn(d, k, at, values); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// appendPartition appends all rows of a partition or a delta to rows, without interning their strings.
func (c *chunkStore) appendPartition(rows *column.Batch, p partition) error {
	d, err := c.directory(p)
	if err != nil {
		return err
	}

	buffer := column.New(column.Of(column.BigInt), 0)
	for at, to := range rows.Cols {
		*buffer = column.Column{Type: to.Type}
		for _, k := range d.chunks {
			if err := c.readColumn(d, k, at, buffer); err != nil {
				return err
			}
			appendUninterned(to, buffer)
		}
	}
	rows.Len += p.rows
	return nil
}

// storedBytes returns the size of a partition's blobs.
func (c *chunkStore) storedBytes(p partition) (bytes int, err error) {
	const query = `SELECT coalesce(sum(length(data)), 0) FROM _signalbox_chunks WHERE id >= ? AND id < ?`
	err = c.tx.QueryRow(query, p.directoryID(), (p.id+1)<<partitionShift).Scan(&bytes)
	return bytes, err
}

// checkChunks verifies the checksums of all blobs, which SQLite's own check does not see.
func checkChunks(ctx context.Context, db rowQuerier) error {
	exists := false
	err := db.QueryRowContext(ctx, `SELECT count(*) > 0 FROM sqlite_schema WHERE name = '_signalbox_chunks'`).Scan(&exists)
	if err != nil || !exists {
		return err
	}

	var id int64
	var blob sql.RawBytes
	var bad badBlobs
	err = eachRow(db, `SELECT id, data FROM _signalbox_chunks`, []any{&id, &blob}, func() error {
		if _, err := verified(blob); err != nil {
			bad = append(bad, id)
		}
		return ctx.Err()
	})
	if err == nil && bad != nil {
		return bad
	}
	return err
}
