package engine_test

import (
	"fmt"
	"testing"

	"signalbox/engine"
)

func TestTablesKnowTheirDeviceColumns(t *testing.T) {
	for _, c := range []struct{ query, want string }{
		{"SELECT time, bus AS id FROM STREAM door WHERE n > 1", "[id]"},
		{"SELECT time, bus, lag(n) OVER (ORDER BY time) AS n FROM STREAM door", "[bus]"},
		{"SELECT bus, n FROM STREAM latest", "[bus]"},
		{"SELECT time, bus FROM STREAM axle UNION ALL SELECT time, bus FROM STREAM door", "[bus]"},
		{"SELECT time, upper(bus) AS bus FROM STREAM door", "[]"},
		{"SELECT bus FROM STREAM door QUALIFY row_number() OVER (PARTITION BY route ORDER BY n) = 1", "[]"},
	} {
		tables := newEngine(t, engine.DefaultOptions(), keyedDoors,
			"CREATE STREAM axle (time TIMESTAMP, bus STRING, axle INT) OPTIONS (key 'bus, axle')",
			"CREATE STREAMING TABLE latest AS SELECT bus, max(n) AS n FROM STREAM door GROUP BY bus",
			"CREATE STREAMING TABLE q AS "+c.query).Tables()
		if got := fmt.Sprint(tables[len(tables)-1].Device); got != c.want {
			t.Errorf("%s: %s", c.query, got)
		}
	}
}
