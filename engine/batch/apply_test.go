package batch_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"signalbox/engine/batch"
	"signalbox/engine/expr"
)

// A sub-query that is computed anew for each row stops at its bound and says what to do.
func TestNestedWorkIsBounded(t *testing.T) {
	tables := hardTables(t)
	const text = "SELECT count(*) AS c FROM range(10000) a WHERE a.id > (SELECT count(*) FROM range(10000) b WHERE b.id < a.id)"
	_, err := tables.run(text, batch.Options{Strict: true})
	var e *expr.Error
	if !errors.As(err, &e) || e.Condition != "QUERY_TOO_LARGE" || !strings.Contains(e.Message, "10000 rows") {
		t.Fatal(err)
	}
	b, err := tables.run(strings.ReplaceAll(text, "10000", "100"), batch.Options{Strict: true})
	if err != nil || b.Len != 1 || b.Cols[0].I64[0] != 0 {
		t.Fatal(b, err)
	}
}

// A recursion without end stops after its steps, or when a LIMIT has what it needs.
func TestRecursionEnds(t *testing.T) {
	tables := hardTables(t)
	const text = "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT n FROM r"
	_, err := tables.run(text, batch.Options{Strict: true})
	var e *expr.Error
	if !errors.As(err, &e) || e.Condition != "RECURSION_LEVEL_LIMIT_EXCEEDED" {
		t.Fatal(err)
	}
	if b, err := tables.run(text+" LIMIT 7", batch.Options{Strict: true}); err != nil || b.Len != 7 {
		t.Fatal(b, err)
	}
	double := strings.Replace(text, "FROM r)", "FROM r, range(2))", 1)
	if _, err := tables.run(double, batch.Options{Strict: true, MaxRows: 1000}); !errors.As(err, &e) || e.Condition != "QUERY_TOO_LARGE" {
		t.Fatal(err)
	}
}

// A correlated equality is looked up by key. Written as two inequalities it is not, which is the reference.
func TestLateralLookup(t *testing.T) {
	tables := hardTables(t)
	sum := func(devices, rows int, match, tail string) int64 {
		t.Helper()
		b, err := tables.run(fmt.Sprintf(`SELECT sum(coalesce(x.v, -1) * (d.id + 1)) FROM range(%d) d LEFT JOIN LATERAL (
			SELECT v FROM (SELECT nullif(id %% %d, 3) k, id v FROM range(%d) LIMIT 1000000) WHERE %s %s) x ON true`,
			devices, devices-1, rows, match, tail), batch.Options{Strict: true})
		if err != nil {
			t.Fatal(err)
		}
		return b.Cols[0].I64[0]
	}
	for _, tail := range []string{"ORDER BY v DESC LIMIT 1", "AND v < 90 ORDER BY v LIMIT 2 OFFSET 1", "AND v > d.id * 9 LIMIT 3"} {
		if got, want := sum(20, 300, "k = d.id", tail), sum(20, 300, "k >= d.id AND k <= d.id", tail); got != want {
			t.Errorf("%s: got %d, want %d", tail, got, want)
		}
	}
	sum(2000, 30_000, "k = d.id", "ORDER BY v DESC LIMIT 1") // beyond maxNested without the lookup
}
