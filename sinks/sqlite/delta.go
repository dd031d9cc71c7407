package sqlite

import (
	"cmp"
	"database/sql"
	"errors"
	"slices"
	"strings"

	"signalbox/sinks/row"
)

const deltaTable = `
CREATE TABLE IF NOT EXISTS _signalbox_deltas (
  id INTEGER PRIMARY KEY, name TEXT NOT NULL, sequence INTEGER NOT NULL, oldest INTEGER NOT NULL,
  newest INTEGER NOT NULL, rows INTEGER NOT NULL, trimmed INTEGER NOT NULL, expired_before INTEGER NOT NULL,
  since INTEGER NOT NULL, bytes INTEGER NOT NULL, devices INTEGER NOT NULL, deletes INTEGER NOT NULL, moves INTEGER NOT NULL);`

// delta holds the changes that one or more consecutive commits have made to a table, in the format of a partition.
//
// A delta has at most one change of each row. That change hides the row in all partitions, and in the deltas with a
// lower sequence, even if it is a deletion or has expired. Its span may overlap that of any other delta or partition.
type delta struct {
	partition
	sequence int64
	since    int64 // when its oldest change was written, µs

	bytes   int  // an estimate of the memory that its rows take
	devices int  // see deviceOrder.count
	deletes bool // some changes are deletions
	moves   bool // see changeSet.moves
}

// loadDeltas reads the deltas of all tables. It deletes those of tables that another program has removed.
func (s *state) loadDeltas(db *sql.DB) error {
	var orphans []delta
	var d delta
	var name string
	into := []any{&d.id, &name, &d.sequence, &d.oldest, &d.newest, &d.rows, &d.trimmed, &d.expiredBefore,
		&d.since, &d.bytes, &d.devices, &d.deletes, &d.moves}
	err := eachRow(db, `SELECT * FROM _signalbox_deltas ORDER BY sequence`, into, func() error {
		if t := s.tables[strings.ToLower(name)]; t != nil {
			t.deltas = append(t.deltas, d)
		} else {
			orphans = append(orphans, d)
		}
		return nil
	})

	for _, d := range orphans {
		err = errors.Join(err, d.delete(db.Exec))
	}
	return err
}

// saveDelta adds or updates a delta, in memory and in the database. It drops a delta without rows.
func (t *table) saveDelta(tx *sql.Tx, d delta) error {
	i, exists := slices.BinarySearchFunc(t.deltas, d, func(a, b delta) int { return cmp.Compare(a.sequence, b.sequence) })
	switch {
	case d.rows == 0:
		return t.dropDeltas(tx, i, i+1)
	case exists:
		t.deltas[i] = d
	default:
		t.deltas = slices.Insert(t.deltas, i, d)
	}

	_, err := tx.Exec(`INSERT OR REPLACE INTO _signalbox_deltas VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
		d.id, t.name, d.sequence, d.oldest, d.newest, d.rows, d.trimmed, d.expiredBefore,
		d.since, d.bytes, d.devices, d.deletes, d.moves)
	return err
}

// dropDeltas deletes t.deltas[from:to].
func (t *table) dropDeltas(tx *sql.Tx, from, to int) error {
	for _, d := range t.deltas[from:to] {
		if err := d.delete(tx.Exec); err != nil {
			return err
		}
	}
	t.deltas = slices.Delete(t.deltas, from, to)
	t.folding = foldProgress{}
	return nil
}

// expireDeltas hides the rows of deltas from before a time.
func (t *table) expireDeltas(tx *sql.Tx, before int64) error {
	for _, d := range t.deltas {
		if !d.overlaps(span{firstTimed, before - 1}) || d.hasExpired(min(d.newest, before-1)) {
			continue
		}
		d.trimmed = true
		d.expiredBefore = before
		if err := t.saveDelta(tx, d); err != nil {
			return err
		}
	}
	return nil
}

// store adds changes to the table, after all earlier ones. They become its newest delta, unless they are urgent or
// numerous enough to be folded at once.
func (c *chunkStore) store(changes *changeSet) error {
	if len(changes.order) == 0 {
		return nil
	}

	d := changes.describe(changes.order)
	if changes.urgent || c.isWorthFolding(d) {
		return c.foldAtOnce(changes)
	}

	d.since = c.sink.opt.Now().UnixMicro()
	if deltas := c.table.deltas; len(deltas) > 0 {
		d.sequence = deltas[len(deltas)-1].sequence + 1
	}
	return c.writeDelta(d, changes, changes.order)
}

// describe returns the delta that some changes would form, without an ID and a sequence.
func (c *changeSet) describe(order []int32) delta {
	return delta{span: c.spanOf(order), rows: len(order), bytes: len(order) * bytesPerRow(c.rows),
		devices: c.devices().count, deletes: slices.ContainsFunc(order, c.isDeletion), moves: c.moves}
}

func (c *chunkStore) writeDelta(d delta, changes *changeSet, order []int32) (err error) {
	d.partition, err = c.create(changes, order)
	if err != nil {
		return err
	}
	return c.table.saveDelta(c.tx, d)
}

// replaceDeltas replaces t.deltas[from:to] by one delta with some of their changes, or by none. since is the time at
// which the oldest of those changes was written.
func (c *chunkStore) replaceDeltas(from, to int, changes *changeSet, order []int32, since int64) error {
	sequence := c.table.deltas[to-1].sequence
	if err := c.table.dropDeltas(c.tx, from, to); err != nil || len(order) == 0 {
		return err
	}

	d := changes.describe(order)
	d.sequence = sequence
	d.since = since
	return c.writeDelta(d, changes, order)
}

// readDeltas returns the combined changes of consecutive deltas. Rows that have expired become deletions.
func (c *chunkStore) readDeltas(deltas []delta) (*changeSet, error) {
	sum := sumOf(deltas)
	rows := newRows(c.schema, nil, sum.rows)
	for _, d := range deltas {
		if err := c.appendPartition(rows, d.partition); err != nil {
			return nil, err
		}
	}

	changes := c.table.newChangeSet(rows)
	changes.moves = changes.moves || sum.moves

	first := 0
	for _, d := range deltas {
		for i := first; d.trimmed && i < first+d.rows; i++ {
			if d.hasExpired(changes.places[i]) {
				rows.Cols[c.table.position(row.Revision)].SetNull(i)
			}
		}
		first += d.rows
	}
	return changes, nil
}

// stored returns the span of all partitions and deltas.
func (t *table) stored() span {
	all := sumOf(t.deltas).span
	if n := len(t.partitions); n > 0 {
		all = all.hull(span{t.partitions[0].oldest, t.partitions[n-1].newest})
	}
	return all
}

// sumOf returns an upper estimate of the delta that would result from a merge.
func sumOf(deltas []delta) delta {
	sum := delta{span: nowhere}
	for _, d := range deltas {
		sum.span = sum.hull(d.span)
		sum.rows += d.rows
		sum.bytes += d.bytes
		sum.devices = max(sum.devices, d.devices)
		sum.moves = sum.moves || d.moves
	}
	return sum
}

// unplace turns all partitions into deltas of unknown span. It is needed when a table gains a time column, which changes
// the place of every row. Folding then sorts the rows into new partitions.
func (t *table) unplace(tx *sql.Tx) error {
	var all []delta
	for _, p := range t.partitions {
		all = append(all, delta{partition: p})
	}
	all = append(all, t.deltas...)

	t.partitions = nil
	t.deltas = nil
	t.folding = foldProgress{}
	t.filledTo = cursor{}
	if _, err := tx.Exec(`DELETE FROM _signalbox_partitions WHERE name = ? COLLATE NOCASE`, t.name); err != nil {
		return err
	}

	for i, d := range all {
		d.sequence = int64(i)
		d.span = everywhere
		d.moves = true
		if err := t.saveDelta(tx, d); err != nil {
			return err
		}
	}
	return nil
}
