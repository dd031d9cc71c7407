package engine_test

import (
	"strings"
	"testing"

	"signalbox/engine"
)

const keyedDoors = "CREATE STREAM door (time TIMESTAMP, bus STRING, route STRING, n BIGINT) OPTIONS (key 'bus')"

func TestQueriesThatAnOutageCanChangeAreReported(t *testing.T) {
	const from = " STREAM door WATERMARK time DELAY OF INTERVAL 1 SECOND "
	const join = "SELECT a.n FROM" + from + "AS a JOIN" + from + "AS b ON a.time = b.time AND "
	for _, c := range []struct{ query, want string }{
		{"SELECT sum(n) OVER (PARTITION BY route, bus ORDER BY time) AS n FROM" + from, ""},
		{"SELECT sum(n) OVER (PARTITION BY route ORDER BY time) AS n FROM" + from, "OVER is not partitioned"},
		{"SELECT lag(n) OVER (ORDER BY time) AS n FROM STREAM door", "OVER is not partitioned"},
		{join + "a.bus = b.bus", ""},
		{join + "a.route = b.route", "the join is not partitioned"},
		{"SELECT n FROM" + from + "DEDUP BY (n, time)", ""},
		{"SELECT count(*) AS n FROM" + from + "GROUP BY session_window(time, '1 minute'), route", ""},
		{"SELECT n FROM STREAM door LIMIT 3", "LIMIT"},
		{"SELECT count(*) AS n FROM (SELECT window AS w FROM" + from + "GROUP BY window(time, '1 minute')) GROUP BY window(w, '1 hour')", "2 aggregations"},
	} {
		e, text := newEngine(t, engine.DefaultOptions(), keyedDoors), "CREATE STREAMING TABLE q AS "+c.query
		plan, err := steps(e, text)
		if err != nil {
			t.Fatal(err)
		}
		tables := throughSnapshot(t, newEngine(t, engine.DefaultOptions(), keyedDoors, text), engine.DefaultOptions()).Tables()
		warning, note := plan[0].Warning, strings.Join(tables[len(tables)-1].Notes, "")
		if !strings.Contains(warning, c.want) || c.want == "" && warning != "" || note != warning {
			t.Errorf("%s: warning %q, note %q", c.query, warning, note)
		}
	}
}
