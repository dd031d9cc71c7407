package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/ddl"
)

const (
	busTotals   = "SELECT bus, max_by(passengers, time) AS p FROM STREAM bus GROUP BY bus"
	busReadings = "SELECT time, bus, passengers FROM STREAM bus"
)

func tableWith(name, options, query string) string {
	return fmt.Sprintf("CREATE STREAMING TABLE %s\nOPTIONS (%s) AS %s", name, options, query)
}

func planText(e *engine.Engine, text string) (*engine.Plan, error) {
	return e.Plan(ddl.Change{SQL: []ddl.File{{Name: "p.sql", Text: text}}})
}

func TestDestinationMistakesHaveTheirLine(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions())
	for options, want := range map[string]string{
		"mqtt_topic 'a/{buss}'":                  "no column `buss`",
		"mqtt_topic 'a/+'":                       "wildcards",
		"mqtt_topic 'a/{bus'":                    "single braces",
		"mqtt_topic 'a/{p}', mqtt_retain 'true'": "must be key columns (bus)",
		"mqtt_topic 'a', mqtt_late 'yes'":        "'true' or 'false'",
		"payload 'p'":                            "needs the option mqtt_topic or kafka_topic",
		"kafka_topic 'a.{bus}'":                  "no placeholders",
		"kafka_topic 'a', kafka_key 'x'":         "no column `x`",
		"cassandra_table 'totals'":               "KEYSPACE.TABLE",
		"cassandra_table 'a.b', unique 'p'":      "has the key (bus)",

		"write_from '2026-03-02'":                        "needs the option cassandra_table or kafka_topic",
		"kafka_topic 'a', write_from 'now'":              "a fixed time",
		"kafka_topic 'a', write_from '2026-03-02'":       "Current values have no period",
		"kafka_topic 'a', cassandra_nulls 'skip'":        "needs the option cassandra_table",
		"cassandra_table 'a.b', cassandra_nulls 'unset'": "'write' or 'skip'",
		"cassandra_table 'a.b', cassandra_ttl '0 days'":  "from '1 second' to '7300 days'",
	} {
		_, err := planText(e, tableWith("t", options, busTotals))
		if got := fmt.Sprint(err); !strings.Contains(got, want) || !strings.Contains(got, "p.sql:2:") {
			t.Errorf("%s: %s", options, got)
		}
	}
}

func TestDestinationsKeepStateAndStayOffAgents(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), tableWith("t", "mode 'update'", busTotals))
	id := apply(t, e, busInput(1, second, busRow{t: second, bus: "b1"})).Changes[0].IDs[0]
	if err := e.Execute(tableWith("t", "mode 'update', mqtt_topic 'a/{BUS}'", busTotals)); err != nil {
		t.Fatal(err)
	}
	c := apply(t, e, busInput(2, 2*second, busRow{t: 2 * second, bus: "b1"})).Changes[0]
	if c.IDs[0] != id || c.Revisions[0] != 2 {
		t.Errorf("row %x, revision %d", c.IDs[0], c.Revisions[0])
	}
	p, _ := planText(e, "")
	if r := p.Next.Find("t"); r.Destinations.MQTTTopic == "" || strings.Contains(r.OnBoardText(), "mqtt") {
		t.Errorf("%+v, on board: %s", r.Destinations, r.OnBoardText())
	}
}

func TestRowKeyOfDestinations(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), tableWith("totals", "mode 'update'", busTotals))
	for _, c := range [][2]string{
		{busReadings, " []"},
		{busTotals, "bus [bus]"},
		{"SELECT p, bus AS id, 'x' AS site FROM STREAM totals", "id [id site]"},
		{"SELECT count(*) AS n, 'x' AS site FROM STREAM bus GROUP BY bus", " []"},
		{busReadings + " QUALIFY row_number() OVER (PARTITION BY bus ORDER BY time DESC) = 1", "bus [bus]"},
		{`SELECT window.start AS s, window.end AS e, to_date(window.start) AS day, bus, max(time) AS last
			FROM STREAM bus GROUP BY window(time, '1 minute'), bus`, "s or e, bus [s e day bus]"},
	} {
		p, err := planText(e, tableWith("t", "cassandra_table 'a.b'", c[0]))
		if err != nil {
			t.Fatal(err)
		}
		if key := p.Next.RowKey(p.Next.Find("t")); fmt.Sprint(key, key.Fixed) != c[1] {
			t.Errorf("%s: %v %v", c[0], key, key.Fixed)
		}
	}
}

func TestWriteFromBeginsWithAWholePeriod(t *testing.T) {
	const hourly = " FROM STREAM bus GROUP BY window(time, '1 hour')"
	const daily = ", count(*) AS n FROM STREAM bus GROUP BY 1"
	micros := func(text string) int64 {
		at, err := time.Parse("2006-01-02 15:04", text)
		if err != nil {
			t.Fatal(err)
		}
		return at.UnixMicro()
	}
	e := newEngine(t, engine.DefaultOptions())
	for _, c := range []struct{ query, start, foreign, ours string }{
		{"SELECT time FROM STREAM bus", "2026-03-02 10:30", "TIMESTAMP '2026-03-02 10:29:59.999999'",
			"TIMESTAMP '2026-03-02 10:30:00'"},
		// The foreign row is one that an edit from shorter windows deletes.
		{"SELECT window.start AS t" + hourly, "2026-03-02 11:00", "TIMESTAMP '2026-03-02 10:15:00'",
			"TIMESTAMP '2026-03-02 11:00:00'"},
		{"SELECT window.end AS t" + hourly, "2026-03-02 11:00", "TIMESTAMP '2026-03-02 11:00:00'",
			"TIMESTAMP '2026-03-02 12:00:00'"},
		{"SELECT window.end AS t FROM STREAM bus GROUP BY window(time, '1 hour', '15 minutes')", "2026-03-02 10:30",
			"TIMESTAMP '2026-03-02 11:15:00'", "TIMESTAMP '2026-03-02 11:30:00'"},
		{"SELECT unix_timestamp(window.start) AS t" + hourly, "2026-03-02 11:00", "1772445600L", "1772449200L"},
		{"SELECT to_date(time) AS t" + daily, "2026-03-03 00:00", "DATE '2026-03-02'", "DATE '2026-03-03'"},
		{"SELECT to_date(from_utc_timestamp(time, 'Europe/Helsinki')) AS t" + daily, "2026-03-02 22:00",
			"DATE '2026-03-02'", "DATE '2026-03-03'"},
	} {
		p, err := planText(e, tableWith("t", "kafka_topic 'a', write_from '2026-03-02T12:30:00+02:00'", c.query))
		if err != nil {
			t.Errorf("%s: %v", c.query, err)
			continue
		}
		first := p.Next.OwnedRows(p.Next.Find("t")).First
		rows, err := e.Query(fmt.Sprintf("SELECT * FROM VALUES (%s), (%s) AS v(%s)", c.foreign, c.ours, first.Column))
		if err != nil {
			t.Fatal(err)
		}
		if includes := first.Includes(rows); first.Start != micros(c.start) || includes(0) || !includes(1) {
			t.Errorf("%s: %+v", c.query, first)
		}
	}
}

func TestDestinationsTellExpiryFromRetraction(t *testing.T) {
	const own, ttl = "cassandra_table 'a.b'", "state_ttl '1 minute', cassandra_table 'a.b'"
	e := newEngine(t, engine.DefaultOptions(),
		tableWith("busy", ttl, busTotals+" HAVING p > 5"),
		tableWith("copy", own, "SELECT * FROM STREAM busy"),
		tableWith("top", ttl, busTotals+" HAVING p > 5 ORDER BY p DESC LIMIT 10"))
	index := uint64(0)
	expect := func(at int64, want string, rows ...busRow) {
		t.Helper()
		index++
		for i := range rows {
			rows[i].t = at * second
		}
		got := map[string]string{}
		for _, c := range apply(t, e, busInput(index, at*second, rows...)).Changes {
			for i := range c.IDs {
				if c.IsDeleted(i) {
					got[c.Table] += fmt.Sprint(c.Rows.Cols[0].Datum(i).S, " expired=", c.IsExpired(i))
				}
			}
		}
		if got["busy"] != want || got["copy"] != want || got["top"] != want {
			t.Errorf("at %d s: %v, want %q", at, got, want)
		}
	}
	full := func(bus string) busRow { return busRow{bus: bus, passengers: i64(9)} }
	expect(1, "", full("silent"), full("empties"), full("sold"), full("forgotten"))
	expect(30, "empties expired=false", busRow{bus: "empties", passengers: i64(0)})
	if _, err := e.Retire("bus", map[string]string{"bus": "sold"}, ""); err != nil {
		t.Fatal(err)
	}
	expect(31, "sold expired=true")
	e.Purge(engine.Selector{Name: "bus", Key: map[string]string{"bus": "forgotten"}})
	expect(32, "forgotten expired=false")
	expect(70, "silent expired=true", full("other"))
}

func TestDestinationsDeleteARetractedRowWhileAnotherKeyExpires(t *testing.T) {
	const own, ttl = "cassandra_table 'a.b'", "state_ttl '1 minute'"
	const latest = busReadings + " QUALIFY row_number() OVER (PARTITION BY bus ORDER BY time DESC) = 1"
	for _, c := range [][2]string{
		{own, "SELECT bus, p FROM STREAM totals WHERE p > 5"},
		{own, "SELECT bus, p FROM STREAM totals ORDER BY p DESC LIMIT 2"},
		{own, "SELECT bus, passengers FROM STREAM latest ORDER BY passengers DESC LIMIT 2"},
		{own, "SELECT bus, p FROM STREAM totals JOIN (SELECT max(p) AS most FROM totals) ON p = most"},
		{own + ", " + ttl, busTotals + " ORDER BY p DESC LIMIT 2"},
		{own + ", mode 'complete', " + ttl, busTotals + " HAVING p > 5"},
	} {
		e := newEngine(t, engine.DefaultOptions(), tableWith("totals", ttl, busTotals),
			tableWith("latest", ttl, latest), tableWith("t", c[0], c[1]))
		at := func(s int64, bus string, n int64) busRow { return busRow{t: s * second, bus: bus, passengers: new(n)} }
		apply(t, e, busInput(1, second, at(1, "silent", 9), at(1, "empties", 9)))
		out := apply(t, e, busInput(2, 70*second, at(70, "empties", 0), at(70, "a", 8), at(70, "b", 8)))
		var got []string
		for _, c := range out.Changes {
			for i := range c.IDs {
				if c.Table == "t" && c.IsDeleted(i) {
					got = append(got, fmt.Sprint(c.Rows.Cols[0].Datum(i).S, " expired=", c.IsExpired(i)))
				}
			}
		}
		slices.Sort(got)
		if fmt.Sprint(slices.Compact(got)) != "[empties expired=false silent expired=true]" {
			t.Errorf("%s: %v", c, got)
		}
	}
}
