package sqlite

import (
	"database/sql"
	"slices"
)

// This file removes rows from the columns at once, for forget and resets. Each step is a transaction of its own, so the
// write-ahead log stays small, and repeating the steps after a crash is harmless. The caller holds s.mu.

// foldAll folds all deltas of a table.
func (s *Sink) foldAll(t *table) (err error) {
	for err == nil && len(t.deltas) > 0 {
		err = s.inTransaction(func(tx *sql.Tx) error { return s.chunksOf(tx, t).fold(foldSteps*s.sizes.step, foldsAll) })
	}
	return err
}

// purge removes the rows that deltas or retention hide. If unwanted is not nil, it also removes the rows that this
// selects by the columns at some positions.
func (s *Sink) purge(t *table, positions []int, unwanted rowTest) error {
	if err := s.foldAll(t); err != nil {
		return err
	}

	for _, p := range slices.Clone(t.partitions) {
		if !p.trimmed && unwanted == nil {
			continue
		}

		err := s.inTransaction(func(tx *sql.Tx) error {
			c := s.chunksOf(tx, t)
			if !p.trimmed {
				if found, err := c.contains(p, positions, unwanted); err != nil || !found {
					return err
				}
			}
			return c.repartition(p, unwanted)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// contains reports whether a test selects any row of a partition.
func (c *chunkStore) contains(p partition, positions []int, test rowTest) (bool, error) {
	d, err := c.directory(p)
	if err != nil {
		return false, err
	}

	used := c.marks(positions...)
	c.table.withSources(used)
	for _, k := range d.chunks {
		rows, err := c.readChunk(d, k, used)
		if err != nil {
			return false, err
		}
		c.table.convert(rows)
		for i := range rows.Len {
			if test(rows, i) {
				return true, nil
			}
		}
	}
	return false, nil
}
