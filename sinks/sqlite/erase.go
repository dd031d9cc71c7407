package sqlite

import (
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// This file implements the sink's part of forgetting a device. A tombstone selects the rows and alerts to delete. A
// table that was set aside is an earlier version of a result table, which was renamed to NAME$old1 or the like when its
// definition changed; see Sink.Change.

// Erase deletes the alerts of forgotten devices, and their rows in tables that were set aside. Then it empties the
// write-ahead log, which has older images of the pages. The database remembers the last tombstone that it has applied.
func (s *Sink) Erase(tombstones []sinks.Tombstone) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); err != nil {
		return err
	}

	var done uint64
	if err := s.db.QueryRow(`SELECT coalesce(max(up_to), 0) FROM _signalbox_erased`).Scan(&done); err != nil {
		return err
	}

	for _, t := range tombstones {
		if t.Index <= done {
			continue
		}
		err := s.eraseRows(t)
		if err == nil {
			err = s.inTransaction(func(tx *sql.Tx) error { return eraseAlerts(tx, t) })
		}
		if err != nil {
			return fmt.Errorf("sqlite: forget at log index %d: %w", t.Index, err)
		}
		if _, err := s.db.Exec(`PRAGMA wal_checkpoint(TRUNCATE)`); err != nil {
			return err
		}
	}
	return nil
}

// eraseAlerts deletes the alerts of a tombstone, and records that it is applied.
func eraseAlerts(tx *sql.Tx, t sinks.Tombstone) error {
	for _, rule := range t.Rules {
		where := `_index <= ? AND rule_group || '/' || rule = ?`
		args := []any{int64(t.Index), rule.Name}
		for label, value := range rule.Key {
			where += ` AND EXISTS (SELECT 1 FROM json_each(labels) l WHERE l.key = ? AND l.value = ?)`
			args = append(args, label, value)
		}
		for _, table := range []string{"alerts", "alerts_history"} {
			if _, err := tx.Exec("DELETE FROM "+table+" WHERE "+where, args...); err != nil {
				return err
			}
		}
	}

	_, err := tx.Exec(`INSERT OR REPLACE INTO _signalbox_erased (id, up_to) VALUES (1, ?)`, int64(t.Index))
	return err
}

// eraseRows removes the rows of a tombstone from the file. The running tables have got ordinary deletions, which only
// hide rows. The versions that were set aside have got none.
func (s *Sink) eraseRows(tombstone sinks.Tombstone) error {
	// Totals that included the device were revised, and their tables are not named.
	for _, t := range s.state.tables {
		if err := s.foldAll(t); err != nil {
			return err
		}
	}

	for _, rows := range tombstone.Tables {
		current := strings.ToLower(storedName(rows.Name))
		for name, t := range s.state.tables {
			var err error
			if name == current {
				err = s.purge(t, nil, nil)
			} else if strings.HasPrefix(name, current+"$old") {
				err = s.eraseOld(t, rows, tombstone.Index)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// eraseOld deletes the selected rows that were written up to a log index. It does nothing if the table lacks a column of
// the key.
func (s *Sink) eraseOld(t *table, rows engine.Selector, upTo uint64) error {
	schema := s.declared[strings.ToLower(storedName(rows.Name))].Schema
	plain := plainQuery{where: row.Index + " <= ?", args: []any{int64(upTo)}}
	key := map[int]any{} // the values that SQLite stores, by position
	for name := range rows.Key {
		at := t.position(row.Escape(name))
		if at < 0 {
			return nil
		}
		key[at] = storedKey(rows, name, t.columnAt(at).Type, row.KindOf(schema, name))
		if key[at] == nil {
			return nil
		}
		plain.and(quote(row.Escape(name))+" = ?", key[at])
	}

	if t.plain != plainAbsent {
		if _, err := s.db.Exec("DELETE FROM "+quote(t.plainName())+" WHERE "+plain.where, plain.args...); err != nil {
			return s.handleDamage(err)
		}
	}

	index := t.position(row.Index)
	return s.purge(t, append(slices.Collect(maps.Keys(key)), index), func(rows *column.Batch, i int) bool {
		for at, value := range key {
			if sqlValue(rows.Cols[at].Type, rows.Cols[at].Datum(i)) != value {
				return false
			}
		}
		return uint64(rows.Cols[index].I64[i]) <= upTo
	})
}

// storedKey returns the value that a key column has in a column of an SQL type, or nil if none can match. declared is
// the type of the key column in the query.
func storedKey(rows engine.Selector, name, sqlType string, declared column.Kind) any {
	switch sqlType {
	case "INTEGER":
		// A device named 007 is not the number 7.
		text := rows.TextAs(name, column.BigInt)
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && strconv.FormatInt(n, 10) == text {
			return n
		}
		return nil
	case "REAL":
		// A FLOAT is widened when it is stored: 0.1 becomes 0.10000000149011612.
		bits := 64
		if declared == column.Float {
			bits = 32
		}
		if f, err := strconv.ParseFloat(rows.Key[name], bits); err == nil {
			return sqlValue(column.Of(column.Double), column.F64(f))
		}
		return nil
	}
	return rows.Key[name]
}

// Leftovers implements sinks.LeftoverLister.
func (s *Sink) Leftovers(running []sinks.Table, erased []engine.Selector) (names []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); err != nil {
		return nil, err
	}

	for name, t := range s.state.tables {
		runs := func(x sinks.Table) bool { return name == strings.ToLower(storedName(x.Name)) }
		isErased := func(rows engine.Selector) bool {
			hasKey := strings.HasPrefix(name, strings.ToLower(storedName(rows.Name))+"$old")
			for key := range rows.Key {
				hasKey = hasKey && t.typeOf(row.Escape(key)) != ""
			}
			return hasKey
		}
		if slices.ContainsFunc(running, runs) || slices.ContainsFunc(erased, isErased) {
			continue
		}

		hasRows := !t.stored().isEmpty()
		if !hasRows && t.plain != plainAbsent {
			if err := s.db.QueryRow("SELECT EXISTS (SELECT 1 FROM " + quote(t.plainName()) + ")").Scan(&hasRows); err != nil {
				return nil, fmt.Errorf("sqlite: %s: %w", t.name, err)
			}
		}
		if hasRows {
			names = append(names, t.name)
		}
	}

	slices.Sort(names)
	return names, nil
}
