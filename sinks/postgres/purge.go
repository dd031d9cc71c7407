package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/internal/pgclient"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// Purge implements sinks.Purger. The rows of a forgotten device are also deleted from the table's earlier versions,
// which were renamed to NAME$old1 and so on.
func (s *Sink) Purge(ctx context.Context, p sinks.Purge) error {
	// Use a separate connection, so that writes do not wait for the purge.
	conn, err := pgx.ConnectConfig(ctx, s.config)
	if err != nil {
		return pgclient.OneLine(err)
	}
	defer conn.Close(ctx)

	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		if p.Table == sinks.Alerts {
			return s.forgetAlerts(ctx, tx, p)
		}
		if p.Key == nil {
			return s.reset(ctx, tx, p)
		}

		rows, _ := tx.Query(ctx, `SELECT tablename FROM pg_tables
WHERE schemaname = $1 AND regexp_replace(tablename, '\$old\d+$', '') = $2`, s.schema, tableName(p.Table))
		names, err := pgx.CollectRows(rows, pgx.RowTo[string]) // also returns the error of Query
		for i := 0; i < len(names) && err == nil; i++ {
			err = s.forget(ctx, tx, names[i], p)
		}
		return err
	})
}

// ownTable is like describe, but also returns nil for a table of another application.
func (s *Sink) ownTable(ctx context.Context, tx pgx.Tx, name string) (*table, error) {
	t, err := s.describe(ctx, tx, name)
	if t == nil || s.checkOurs(t, row.ID, row.Revision, row.Index, timeColumn) != nil {
		return nil, err
	}
	return t, nil
}

// forget deletes the rows of the device p.Key from one PostgreSQL table. It does nothing if the table lacks a key
// column.
func (s *Sink) forget(ctx context.Context, tx pgx.Tx, name string, p sinks.Purge) error {
	t, err := s.ownTable(ctx, tx, name)
	if t == nil {
		return err
	}

	where := []string{"(_index <= $1 OR _time < $2)"}
	args := []any{int64(p.UpTo), fromMicros(p.Before)}
	for key, value := range p.Key {
		name := columnName(row.Escape(key))
		i := slices.IndexFunc(t.columns, func(c row.Column) bool { return c.Name == name })
		if i < 0 {
			return nil
		}

		switch t.columns[i].Type {
		case "smallint", "integer", "bigint", "real", "double precision":
			// The comparison is by text, and these types show 4711.0 as 4711.
			value = engine.Selector{Key: p.Key}.TextAs(key, column.BigInt)
		}
		args = append(args, value)
		where = append(where, fmt.Sprintf("%s::text = $%d", quote(name), len(args)))
	}

	_, err = tx.Exec(ctx, "DELETE FROM "+s.qualified(t.name)+" WHERE "+strings.Join(where, " AND "), args...)
	return err
}

// forgetAlerts deletes the states and transitions that p.Rules selects.
func (s *Sink) forgetAlerts(ctx context.Context, tx pgx.Tx, p sinks.Purge) error {
	var selected []string
	args := []any{fromMicros(p.Before)}
	for _, rule := range p.Rules {
		var key []alert.Label
		for name, value := range rule.Key {
			key = append(key, alert.Label{Name: name, Value: value})
		}
		args = append(args, sanitizeText(rule.Name), labels(key))
		selected = append(selected,
			fmt.Sprintf("(rule_group || '/' || rule = $%d AND labels @> $%d::text::jsonb)", len(args)-1, len(args)))
	}
	where := " WHERE _time <= $1 AND (" + strings.Join(selected, " OR ") + ")"

	for _, name := range []string{"alerts", "alerts_history"} {
		t, err := s.describe(ctx, tx, name)
		if err != nil {
			return err
		}
		if t == nil || s.checkOurs(t, "rule_group", "episode", timeColumn) != nil {
			continue
		}
		if _, err := tx.Exec(ctx, "DELETE FROM "+s.qualified(name)+where, args...); err != nil {
			return err
		}
	}
	return nil
}

// reset deletes the old rows of a table of current values that has started empty, except for those in p.Keep.
//
// It spares the rows that another cluster without a marker, such as one of release 0.4.0, may have written. The caller
// knows about the clusters that have markers.
func (s *Sink) reset(ctx context.Context, tx pgx.Tx, p sinks.Purge) error {
	t, err := s.ownTable(ctx, tx, tableName(p.Table))
	// A table of current values has the primary key _id alone.
	if t == nil || len(t.key) != 1 {
		return err
	}

	var keep [][16]byte
	for id := range p.Keep {
		keep = append(keep, id)
	}

	// Read s.cluster under the sink's lock, because a purge runs concurrently with other calls.
	var cluster string
	if err := s.Use(ctx, func() error { cluster = s.cluster; return nil }); err != nil {
		return err
	}

	// The keys of _signalbox begin with a cluster's ID, and only those of markers have a colon. The last condition thus
	// requires a row to be newer than the last write of every other cluster that has no marker.
	_, err = tx.Exec(ctx, `DELETE FROM `+s.qualified(t.name)+` WHERE _index <= $1
AND NOT EXISTS (SELECT FROM unnest($2::uuid[]) AS kept(id) WHERE kept.id = _id)
AND _time > ALL (SELECT max(newest) FROM `+s.qualified("_signalbox")+` WHERE split_part(cluster, '/', 1) <> $3
  GROUP BY split_part(cluster, '/', 1) HAVING bool_and(cluster NOT LIKE '%:%'))`, int64(p.UpTo), keep, cluster)
	return err
}
