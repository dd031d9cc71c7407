package sqlite

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column/text"
	"signalbox/sinks/row"
)

// TestHistory: what the engine has forgotten comes back from the database as it was, whatever its type, and only the span
// that the query asks for is read.
func TestHistory(t *testing.T) {
	const all = "SELECT * FROM odd%s WHERE time >= TIMESTAMP '1970-01-01 00:00:20Z' AND time < TIMESTAMP '1970-01-01 00:00:40Z' ORDER BY time"
	p := &pipeline{t: t, sink: openTest(t, Options{Path: filepath.Join(t.TempDir(), "r.db")})}
	opt := engine.DefaultOptions()
	var asked engine.Past
	opt.Past = func(q engine.Past) error {
		asked = q
		return p.sink.History(q)
	}
	p.eng = engine.New(opt)
	p.execute(busStream + `CREATE STREAMING TABLE odd AS SELECT time, bus, passengers, CAST(passengers AS DOUBLE) / 7 AS part, passengers > 30 AS many,
		CAST(passengers AS DECIMAL(12,2)) AS exact, CAST(time AS DATE) AS day, array(passengers, 1) AS list, nullif(passengers, 25) AS gap,
		CASE WHEN passengers = 26 THEN CAST('NaN' AS DOUBLE) ELSE 1.5D END AS nan, INTERVAL '3' SECOND AS span, encode(bus, 'utf-8') AS raw FROM STREAM bus;`)
	for i := range int64(60) {
		p.read(i, fmt.Sprintf("bus %d's", i), i)
	}
	answer := func(query string) string {
		t.Helper()
		rows, err := p.eng.Query(query)
		if err != nil {
			t.Fatal(err)
		}
		var b strings.Builder
		for i := range rows.Len {
			for c, f := range rows.Schema.Fields {
				b.WriteString(f.Name + "=" + text.Of(f.Type, row.Cell(rows, c, i)) + " ")
			}
			b.WriteString("\n")
		}
		return b.String()
	}
	want := answer(fmt.Sprintf(all, ""))
	got := answer(fmt.Sprintf(all, "$history"))
	if strings.Count(want, "\n") != 20 || got != want {
		t.Errorf("from the database:\n%s\nfrom the engine:\n%s", got, want)
	}
	if asked.From != 20e6 || asked.To != 40e6 {
		t.Errorf("asked for %d to %d µs", asked.From, asked.To)
	}
	if n := answer("SELECT count(*) AS n FROM odd$history"); n != "n=60 \n" {
		t.Errorf("without a condition: %s", n)
	}
	if _, err := p.eng.Query("SELECT 1 FROM odd$history WHERE day = DATE '1970-01-01'"); err != nil {
		t.Error(err)
	}
}

// A table that has more rows than the engine keeps answers with all of them, each once and as it is now.
func TestATableIsAllItsRows(t *testing.T) {
	p := &pipeline{t: t, sink: openTest(t, Options{Path: filepath.Join(t.TempDir(), "r.db")})}
	opt := engine.DefaultOptions()
	opt.ResultRows = 10
	opt.Past = p.sink.History
	p.eng = engine.New(opt)
	p.execute(busStream + `CREATE STREAMING TABLE latest OPTIONS (mode 'update') AS
		SELECT window.start AS start, count(*) AS n FROM STREAM bus GROUP BY window(time, '2 seconds');`)
	for i := range int64(60) {
		p.read(i, "b", i)
	}
	for _, c := range []struct{ query, want string }{
		{"SELECT count(*), sum(n), count(DISTINCT start) FROM latest", "[{30} {60} {30}]"},
		{"SELECT count(*), sum(n), 0 FROM latest WHERE start < TIMESTAMP '1970-01-01 00:00:20Z'", "[{10} {20} {0}]"},
		{"SELECT count(*), 0, 0 FROM (SELECT start FROM latest LIMIT 2147483647 OFFSET 5)", "[{25} {0} {0}]"},
		{"SELECT count(*), 0, 0 FROM (SELECT start FROM latest ORDER BY start DESC LIMIT 2147483647 OFFSET 5)", "[{25} {0} {0}]"},
		{"SELECT count(*), min(unix_seconds(start)), max(unix_seconds(start)) FROM (SELECT start FROM latest ORDER BY start DESC LIMIT 15)", "[{15} {30} {58}]"},
		{"SELECT count(*), min(unix_seconds(start)), max(unix_seconds(start)) FROM (SELECT start FROM latest ORDER BY start LIMIT 15)", "[{15} {0} {28}]"},
	} {
		rows, err := p.eng.Query(c.query)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, d := range rows.Row(0) {
			got = append(got, fmt.Sprintf("{%d}", d.I))
		}
		if s := fmt.Sprint(got); s != c.want {
			t.Errorf("%s: %s, want %s", c.query, s, c.want)
		}
	}
}
