package api

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/analyze"
	"signalbox/engine/plan"
)

type tableCatalog []engine.TableInfo

func (tableCatalog) Names() []string { return nil }

func (c tableCatalog) Relation(name string) (analyze.Relation, bool) {
	for _, t := range c {
		if strings.EqualFold(t.Name, name) {
			return analyze.Relation{Schema: t.Schema}, true
		}
	}
	return analyze.Relation{}, false
}

// The range must reach the scans, or the cost of a dashboard grows with the age of the cluster.
func TestTimeRangeIsPushedDown(t *testing.T) {
	e := engine.New(engine.Options{})
	err := e.Execute(`CREATE STREAM s (time TIMESTAMP, id STRING, v DOUBLE);
		CREATE STREAMING TABLE hours AS SELECT window.start AS time, id, max(v) AS v
		FROM STREAM s WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 hour'), id;
		CREATE STREAMING TABLE days OPTIONS (mode 'update') AS SELECT date_trunc('day', time) AS time, sum(v) AS v
		FROM STREAM s GROUP BY 1;
		CREATE STREAMING TABLE ends AS SELECT window.end AS time, max(v) AS v
		FROM STREAM s WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 hour');
		CREATE STREAMING TABLE high AS SELECT time, v FROM STREAM hours WHERE v > 1;
		CREATE STREAMING TABLE latest OPTIONS (mode 'update') AS SELECT id, max(time) AS time FROM STREAM s GROUP BY id;`)
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{Tables: e.Tables}
	noon := time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct{ query, table, want string }{
		{"SELECT time, v FROM s", "s", "-5h0m0s -3h0m0s"},
		{"SELECT id, avg(x.v) FROM S x WHERE v > 1 GROUP BY id ORDER BY 2 LIMIT 3", "s", "-5h0m0s -3h0m0s"},
		{"WITH s AS (TABLE s) SELECT * FROM s UNION ALL SELECT * FROM hours", "s", "-5h0m0s -3h0m0s"},
		{"SELECT hours.v FROM latest LEFT JOIN hours USING (id)", "hours", "-6h0m0s -3h0m0s"},
		{"SELECT hours.v FROM latest LEFT JOIN hours USING (id)", "latest", "all"},
		{"SELECT * FROM ends", "ends", "-5h0m0s -2h0m0s"},
		{"SELECT * FROM high", "high", "-6h0m0s -3h0m0s"},
		{"SELECT * FROM days", "days", "-29h0m0s -3h0m0s"},
		{"SELECT date_trunc('DAY', time), sum(v) FROM s GROUP BY 1", "s", "-12h0m0s 12h0m0s"},
		{"SELECT date_trunc('week', time), sum(v) FROM s GROUP BY 1", "s", "-36h0m0s 132h0m0s"},
		{"SELECT date_trunc('month', time), sum(v) FROM s GROUP BY 1", "s", "-60h0m0s 684h0m0s"},
		{"SELECT window.end, sum(v) FROM s GROUP BY window(time, '2 hours')", "s", "-6h0m0s -2h0m0s"},
		{"SELECT time_bucket(INTERVAL 3 HOURS, time), sum(v) FROM s GROUP BY 1", "s", "-6h0m0s -3h0m0s"},
		{"SELECT date_trunc('day', time), v FROM s", "s", "-5h0m0s -3h0m0s, notice"},
		{"SELECT time, sum(v) OVER (ORDER BY time) FROM s", "s", "-5h0m0s -3h0m0s, notice"},
	} {
		r, err := s.readRange(url.Values{"from": {"5h"}, "to": {"2026-03-03T09:00:00Z"}}, noon)
		if err != nil {
			t.Fatal(err)
		}
		q, err := r.restrict(engine.Dialect{}).Parse(c.query)
		if err != nil {
			t.Fatal(err)
		}
		p, err := analyze.AdHoc(q, tableCatalog(e.Tables()), analyze.Options{}, nil, nil)
		if err != nil {
			t.Fatal(c.query, err)
		}
		from, to := plan.Span(p.Root, c.table, "time")
		got := "all"
		if from > 0 {
			got = fmt.Sprint(time.UnixMicro(from).Sub(noon).Round(time.Second), time.UnixMicro(to).Sub(noon))
		}
		var a Answer
		r.warn(&a)
		got += strings.Repeat(", notice", len(a.Notices))
		if got != c.want {
			t.Errorf("%s reads %s of %s, want %s", c.query, got, c.table, c.want)
		}
	}
	for _, bad := range []url.Values{{"from": {"tuesday"}}, {"from": {"1h"}, "to": {"2h"}}} {
		if _, err := s.readRange(bad, noon); err == nil {
			t.Errorf("%v is accepted", bad)
		}
	}
}
