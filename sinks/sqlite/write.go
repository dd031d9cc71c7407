package sqlite

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/sinks"
	"signalbox/sinks/row"
)

// Write stores the batches and the cursor in one transaction.
func (s *Sink) Write(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); err != nil {
		return err
	}

	// Skip the batches that an earlier Write has stored.
	ahead, err := s.ahead()
	if err != nil {
		return err
	}
	stored := func(b sinks.Batch) bool { return b.Index <= max(s.state.upTo, ahead[b.Table.Name]) }
	fresh := slices.DeleteFunc(slices.Clone(batches), stored)
	if len(fresh) == 0 && upTo <= s.state.upTo {
		return nil
	}

	write := func(tx *sql.Tx, n *native) error { return s.writeAll(ctx, tx, n, fresh, upTo) }
	if err := s.inWriteTransaction(write); err != nil {
		return err
	}
	s.state.upTo = max(s.state.upTo, upTo)
	return nil
}

// inWriteTransaction is inTransaction with native statements, and with statement journals in memory. An INSERT of
// several rows journals each page that it changes, which would otherwise go to a temporary file. SQLite chooses the
// place at BEGIN, so the setting is reset at once: a large sort, as for a new index, must still use the disk.
func (s *Sink) inWriteTransaction(f func(*sql.Tx, *native) error) error {
	const reset = "PRAGMA temp_store = DEFAULT"
	if _, err := s.db.Exec("PRAGMA temp_store = MEMORY"); err != nil {
		return s.handleDamage(err)
	}

	err := s.onConnection(func(conn *sql.Conn) error {
		return transact(conn, func(tx *sql.Tx) error {
			if _, err := tx.Exec(reset); err != nil {
				return err
			}

			n, err := openNative(conn)
			if err != nil {
				return err
			}
			defer n.close()
			return f(tx, n)
		})
	})
	if err != nil {
		_, _ = s.db.Exec(reset) // BEGIN may have failed
	}
	return err
}

// writeAll writes the batches, deletes some expired rows, and advances the cursor.
func (s *Sink) writeAll(ctx context.Context, tx *sql.Tx, n *native, batches []sinks.Batch, upTo uint64) error {
	var now int64                          // the latest log time of the batches
	pending := map[string][]*sinks.Batch{} // by table, in lower case; each has one schema
	for i := range batches {
		b := &batches[i]
		if err := ctx.Err(); err != nil {
			return err
		}

		now = max(now, b.Time)
		if b.Index > upTo {
			if err := noteAhead(tx, b); err != nil {
				return err
			}
		}

		for j := range b.Alerts {
			if err := writeAlert(tx, b.Index, &b.Alerts[j]); err != nil {
				return attributeToTable(sinks.Alerts, fmt.Errorf("alert %s: %w", b.Alerts[j].ID, err))
			}
		}

		if b.Rows == nil || b.Rows.Len == 0 {
			continue
		}
		if err := row.Check(b); err != nil {
			return err
		}

		key := strings.ToLower(b.Table.Name)
		if earlier := pending[key]; earlier != nil && earlier[0].Rows.Schema != b.Rows.Schema {
			if err := s.writeRows(tx, n, earlier); err != nil {
				return err
			}
			delete(pending, key)
		}
		pending[key] = append(pending[key], b)
	}

	for _, key := range slices.Sorted(maps.Keys(pending)) {
		if err := s.writeRows(tx, n, pending[key]); err != nil {
			return err
		}
	}

	if err := s.prune(tx, now); err != nil {
		return err
	}
	_, err := tx.Exec(`INSERT OR REPLACE INTO _signalbox_cursor (id, up_to) VALUES (1, ?)`, int64(max(s.state.upTo, upTo)))
	return err
}

// writeRows stores batches that have the same table and schema.
func (s *Sink) writeRows(tx *sql.Tx, n *native, batches []*sinks.Batch) error {
	first := batches[0]
	target := first.Table
	target.Schema = first.Rows.Schema

	t, err := s.ensureTable(tx, &target)
	if err == nil {
		err = s.writeChanges(tx, n, t, t.changesOf(batches))
	}
	if err != nil {
		return attributeToTable(target.Name, fmt.Errorf("table %s at index %d: %w", target.Name, first.Index, err))
	}
	return nil
}

// changesOf returns the changes of batches that have the same schema.
func (t *table) changesOf(batches []*sinks.Batch) *changeSet {
	changes := t.newChangeSet(t.storedRows(batches))

	// The place of a row without a time changes with each revision. A deletion may also leave out the time. A job may
	// give a row the time that it lacked when it was stored.
	onlyAppends := !slices.ContainsFunc(batches, func(b *sinks.Batch) bool { return b.OfJob || !b.Table.AppendOnly })
	retimes := t.wasRetimed() && slices.ContainsFunc(batches, func(b *sinks.Batch) bool { return b.OfJob })
	revisesTimeless := !onlyAppends && !changes.spanOf(changes.order).isTimed()
	changes.moves = changes.moves || t.timeChanges || retimes || revisesTimeless

	// A job that deletes rows may be a forget, after which no backup may have them.
	changes.urgent = slices.ContainsFunc(batches, func(b *sinks.Batch) bool { return b.OfJob && slices.Contains(b.Deleted, true) })
	return changes
}

// writeChanges applies changes to the plain table, if there is one, and to the columns.
func (s *Sink) writeChanges(tx *sql.Tx, n *native, t *table, changes *changeSet) error {
	if t.plain != plainAbsent {
		if err := t.writePlain(n, changes, s.belongsInPlain(t)); err != nil {
			return err
		}
	}

	c := s.chunksOf(tx, t)
	if t.columnar {
		return c.store(changes)
	}
	_, _, err := c.revisePartitions(changes, firstPartition, unlimited)
	return err
}
