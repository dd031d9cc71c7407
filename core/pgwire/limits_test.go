package pgwire_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"signalbox/core/api"
	"signalbox/core/memory"
	"signalbox/core/pgwire"
	"signalbox/deploy/dev/suite"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/panics"
)

// large holds 2 MB in memory, and is 40 MB on the wire: more than the buffers of a connection take.
const large = "SELECT a.time, b.capacity, repeat('x', 400) FROM trips a, (SELECT * FROM trips LIMIT 200) b"

func TestWaitingResults(t *testing.T) {
	t.Parallel()
	pool := &memory.Pool{Max: 12 << 20}
	n := start(t, true, nil, func(n *node, o *pgwire.Options) {
		o.Ask = api.NewQueries(n.Machine, api.QueryLimits{Concurrent: 1, Timeout: time.Minute, Pool: pool}).Ask
	})
	var stalled *pgproto3.Frontend
	for range 3 { // more than there are query slots
		stalled = must(t, n, "").PgConn().Frontend()
		stalled.Send(&pgproto3.Query{String: large})
		if err := stalled.Flush(); err != nil {
			t.Fatal(err)
		}
		m, err := stalled.Receive()
		if _, ok := m.(*pgproto3.RowDescription); !ok {
			t.Fatalf("beside stalled readers: %v, %v", m, err)
		}
	}
	idle := must(t, n, "")
	for i := 0; one(t, idle, fmt.Sprintf("DECLARE c%d CURSOR WITH HOLD FOR %s", i, large)) != "53000" && pool.Evicted() == 0; i++ {
		if i == 8 {
			t.Fatal("cursors are not charged to the pool")
		}
	}
	other := pool.Share()
	defer other.Release()
	for other.Keep(pool.Max, func() {}) != nil { // until all have stalled
		other.Release()
		time.Sleep(memory.StallTime / 10)
	}
	if got := one(t, must(t, n, ""), "SELECT count(*) FROM trips"); got != "500" {
		t.Error("a small query beside a full pool:", got)
	}
	for fetches := 0; one(t, idle, "FETCH c0") != "53200"; fetches++ {
		if fetches == 1000 {
			t.Fatal("an evicted cursor still has its rows")
		}
	}
	for {
		m, err := stalled.Receive()
		if err != nil {
			break
		}
		if _, done := m.(*pgproto3.CommandComplete); done {
			t.Fatal("an evicted reader kept its rows")
		}
	}
}

func TestOversizedStatement(t *testing.T) {
	c := must(t, start(t, true, nil), "")
	long := strings.Repeat("x", 2<<20)
	if got := one(t, c, "SELECT '"+long+"'"); got != "54000" {
		t.Error("a statement:", got)
	}
	if _, err := c.Exec(t.Context(), "SELECT $1", long); err == nil || stateOf(err) != "54000" {
		t.Error("a parameter:", err)
	}
	if got := one(t, c, "SELECT 1"); got != "1" {
		t.Error("afterwards:", got)
	}
}

func nested(format string, depth int) string {
	text := "capacity"
	for range depth {
		text = fmt.Sprintf(format, text)
	}
	return text
}

func TestPlanningEnds(t *testing.T) {
	suite.Slow(t)
	slow := "SELECT " + strings.Repeat(nested("nullif(%s, 1)", 13)+", ", 5000) + "$1 FROM trips" // minutes of planning
	c := must(t, start(t, true, nil, func(_ *node, o *pgwire.Options) { o.Timeout = time.Millisecond }), "")
	if _, err := c.Prepare(t.Context(), "slow", slow); err == nil || stateOf(err) != "57014" {
		t.Error("query_timeout while preparing:", err)
	}
	for _, q := range []struct{ query, want string }{
		{"SELECT " + nested("regexp_replace(%s::text, '6', '7')", 40) + " FROM trips LIMIT 1", "70"},
		{"SELECT count(*) FROM trips WHERE bus_id = ANY('{" + strings.Repeat("x,", 12_000) + "b01}')", "30"},
		{"SELECT " + nested("avg(%s)", 60) + " FROM trips", "54001"},
		{"SELECT " + nested("(%s BETWEEN 0 AND 1)::int", 60) + " FROM trips", "54000"},
		{"SET statement_timeout = 1; " + slow, "57014"},
	} {
		if got := one(t, c, q.query); got != q.want {
			t.Errorf("%.60s gives %s, want %s", q.query, got, q.want)
		}
	}
}

func TestPanicEndsOnlyItsStatement(t *testing.T) {
	recorder := &panics.Recorder{Log: io.Discard}
	c := must(t, start(t, true, nil, func(_ *node, o *pgwire.Options) {
		o.Panics, o.Describe = recorder, func(engine.Dialect, string) (*column.Schema, error) { panic("planted") }
	}), "")
	if _, err := c.Prepare(t.Context(), "s", "SELECT 1"); err == nil || stateOf(err) != "XX000" {
		t.Error(err)
	}
	if got := one(t, c, "SELECT 1"); got != "1" || recorder.Count() != 1 {
		t.Errorf("afterwards: %s, with %d panics counted", got, recorder.Count())
	}
}

// PostgreSQL or TimescaleDB answers most of these. This port must say that it does not.
func TestRefusals(t *testing.T) {
	c := must(t, start(t, true, nil), "")
	for query, want := range map[string]string{
		"SELECT to_char(1, 'RN')":                          "0A000",
		"SELECT to_date('1', 'J')":                         "0A000",
		"SELECT '10'::jsonb > '9'":                         "0A000",
		"SELECT now()::timetz":                             "0A000",
		"SELECT 'aa' ~ '(a)\\1'":                           "2201B",
		"SELECT 1 = ALL (SELECT 1)":                        "0A000",
		"SELECT * FROM unnest()":                           "42883",
		"COPY trips FROM STDIN":                            "25006",
		"COPY trips TO 'trips.csv'":                        "0A000",
		"COPY trips TO STDOUT (FREEZE)":                    "42601",
		"SELECT locf(max(speed)) FROM trips GROUP BY late": "0A000",

		"SELECT time_bucket_gapfill('1h', time) FROM trips WHERE time > '2026-01-01' GROUP BY 1":   "22023",
		"SELECT time_bucket_gapfill('1s', time, '2020-01-01', '2026-01-01') FROM trips GROUP BY 1": "54000",
	} {
		if got := one(t, c, query); got != want {
			t.Errorf("%s gives %s, want %s", query, got, want)
		}
	}
}
