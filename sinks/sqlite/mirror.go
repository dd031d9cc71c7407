package sqlite

import (
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks/row"
)

// Mirror implements sinks.Mirror. It deletes the rows that tables had before they were reset, for example by a change
// of their key. Otherwise a query that sums the rows would count values twice.
func (s *Sink) Mirror(began map[string]string, shown func(table string) (ids map[engine.RowID]bool, all bool)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); err != nil {
		return err
	}

	// began has a token for each table, which changes when the table is reset. If it differs from the stored token,
	// only the rows that shown lists are kept, provided that this list is complete.
	changed := map[string]string{}
	for name, now := range began {
		before := ""
		err := s.db.QueryRow(`SELECT began FROM _signalbox_lives WHERE name = ?`, name).Scan(&before)
		if before == now {
			continue
		}
		changed[name] = now

		// Without a stored token, the table is new or was written by an older release, so nothing is deleted.
		if errors.Is(err, sql.ErrNoRows) {
			continue
		}
		err = s.handleDamage(err)
		if err == nil {
			err = s.keepShown(name, shown)
		}
		if err != nil {
			return fmt.Errorf("sqlite: table %s, which was reset: %w", name, err)
		}
	}

	return s.inTransaction(func(tx *sql.Tx) error {
		for name, now := range changed {
			if _, err := tx.Exec(`INSERT OR REPLACE INTO _signalbox_lives (name, began) VALUES (?, ?)`, name, now); err != nil {
				return err
			}
		}
		return nil
	})
}

// keepShown deletes all rows of a table except those that shown lists.
func (s *Sink) keepShown(name string, shown func(table string) (map[engine.RowID]bool, bool)) error {
	t := s.state.tables[strings.ToLower(storedName(name))]
	if t == nil || t.byTime {
		return nil
	}
	ids, all := shown(name)
	if !all {
		return nil
	}

	isStale := func(rows *column.Batch, i int) bool { return !ids[idAt(rows, i)] }
	if err := s.purge(t, []int{idHigh, idLow}, isStale); err != nil || t.plain == plainAbsent {
		return err
	}
	return s.inTransaction(func(tx *sql.Tx) error { return t.deletePlainExcept(tx, ids) })
}

func (t *table) deletePlainExcept(tx *sql.Tx, ids map[engine.RowID]bool) error {
	rows, err := tx.Query(fmt.Sprintf("SELECT %s FROM %s", row.ID, quote(t.plainName())))
	if err != nil {
		return err
	}
	defer rows.Close()

	var staleIDs [][]byte
	for rows.Next() {
		var id []byte
		if err := rows.Scan(&id); err != nil {
			return err
		}
		if len(id) != len(engine.RowID{}) || !ids[engine.RowID(id)] {
			staleIDs = append(staleIDs, id)
		}
	}
	if err := errors.Join(rows.Err(), rows.Close()); err != nil {
		return err
	}

	for _, id := range staleIDs {
		if _, err := tx.Exec(fmt.Sprintf("DELETE FROM %s WHERE %s = ?", quote(t.plainName()), row.ID), id); err != nil {
			return err
		}
	}
	return nil
}
