package backfilltest

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"signalbox/core/fsm"
	"signalbox/engine/ddl"
	"signalbox/sinks/sqlite"
)

func TestForgetFindsAKeyFromBeforeATypeChange(t *testing.T) {
	const rules = `groups: [{name: g, rules: [{alert: A, from: bus, expr: "bus = 'b9'", by: [passengers]}]}]`
	for _, c := range []struct {
		was, is, key string
		left         int
	}{
		{"BIGINT", "DOUBLE", "1", 0},
		{"DOUBLE", "BIGINT", "1", 0},
		{"BIGINT", "BOOLEAN", "true", 0},
		{"BOOLEAN", "BOOLEAN", "TRUE", 0},
		{"BIGINT", "DOUBLE", "2", 1},
	} {
		declared := func(key, time string) string {
			return strings.Replace(base, "passengers BIGINT", "passengers "+key, 1) +
				fmt.Sprintf("CREATE STREAMING TABLE x AS SELECT %s AS time, passengers FROM STREAM bus", time)
		}
		s := newSite(t, 1, declared(c.was, "time"))
		s.add(fsm.ChangeItem(fsm.Change{Rules: []ddl.File{{Name: "r.yaml", Text: rules}}}))
		s.send("depot0", trip("b9", "r1", 0, 1))
		s.run(20).edit(declared(c.is, "string(time)"), "") // another time type sets the table aside
		done, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"passengers": c.key}))
		s.must(err)
		s.reopen(sqlite.Options{PlainCopy: true})
		for s.db.Maintain(t.Context()) {
		}
		db, err := sql.Open("sqlite", s.path)
		s.must(err)
		var alerts, rows int
		s.must(db.QueryRow(`SELECT EXISTS (SELECT 1 FROM alerts_history),
			EXISTS (SELECT 1 FROM "x$old1" WHERE passengers = 1)`).Scan(&alerts, &rows))
		s.must(db.Close())
		if done.Alerts != 1-c.left || alerts != c.left || rows != c.left {
			t.Errorf("%+v: %d alerts were erased; results.db has alerts: %d, old rows: %d", c, done.Alerts, alerts, rows)
		}
	}
}

func TestForgetFindsAConvertedKey(t *testing.T) {
	const table = "CREATE STREAMING TABLE x AS SELECT time, bus, passengers FROM STREAM bus"
	s := newSite(t, 1, base+table)
	s.send("depot0", trip("b9", "r1", 0, 1))
	s.run(20).edit(strings.Replace(base, "passengers BIGINT", "passengers DOUBLE", 1)+table, "now")
	const stored = "(SELECT passengers FROM x$history WHERE bus = 'b9')"
	sameRows(t, "converted", s.rows(stored), s.rows("(SELECT 1D AS passengers)"))
	_, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"passengers": "1"}))
	s.must(err)
	if left := s.rows(stored); len(left) > 0 {
		t.Errorf("results.db still has %v", left)
	}
}
