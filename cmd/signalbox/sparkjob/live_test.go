package sparkjob

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"signalbox/deploy/bus"
)

func TestStreamingTranslation(t *testing.T) {
	const windows = " FROM STREAM bus WATERMARK time DELAY OF INTERVAL 2 SECONDS GROUP BY window(time, '1 hour')"
	const more = `CREATE STREAMING TABLE strict OPTIONS (allowed_lateness '0 seconds') AS
SELECT window.start, count(*) n` + windows + `;
CREATE STREAMING TABLE busy AS SELECT window.start, count(*) n` + windows + ` HAVING n > 5;
CREATE STREAMING TABLE unnamed AS SELECT window.start, count(*) n` + windows + `, route;
CREATE STREAMING TABLE routes AS SELECT window.start, count(DISTINCT route) n` + windows + `;
CREATE STREAMING TABLE hours AS SELECT route, sum(readings) n FROM STREAM route_load GROUP BY route;
CREATE STREAMING TABLE often AS SELECT route, count(*) n FROM STREAM full_bus GROUP BY 1 HAVING n > 5;
CREATE STREAMING TABLE most AS SELECT bus_id, readings FROM STREAM bus_count ORDER BY readings DESC LIMIT 3;
CREATE STREAMING TABLE named AS WITH b AS (SELECT max(seq) s FROM STREAM bus GROUP BY bus_id) SELECT sum(s) n FROM b;
CREATE STREAMING TABLE piped AS FROM STREAM bus |> AGGREGATE count(*) n GROUP BY route |> WHERE n > 1;
CREATE STREAMING TABLE recent AS SELECT route, count(*) n FROM STREAM bus
WHERE time > now() - INTERVAL 5 MINUTES GROUP BY route;
CREATE STREAMING TABLE before AS SELECT lag(seq) OVER (PARTITION BY bus_id ORDER BY time) n
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 2 SECONDS;`
	want := map[string]string{
		"route_load":  `^update \[start route\] \[route\] start 0 .*WATERMARK time DELAY OF INTERVAL 91802 SECONDS`,
		"bus_history": `^update \[start bus_id\] \[bus_id\] start 0 `,
		"strict":      `^update \[start\] \[\] start 0 .*INTERVAL 5402 SECONDS`,
		"bus_count":   `^update \[bus_id\] \[bus_id\]  0 .* FROM .bus. GROUP BY bus_id \| $`,
		"full_bus":    `^append \[\] \[bus_id\] time 0 `,
		"bus_now":     `^complete \[bus_id\] \[bus_id\]  902000000 .*max\(.time.\) AS _seen FROM .bus__arrival.`,
		"fleet_now":   `^complete \[\] \[\]  902000000 SELECT bus_id.* \| SELECT sum.* \(SELECT \* FROM _latest\)$`,
		"often":       `^complete \[route\] .*FROM .full_bus. GROUP BY 1 HAVING n > 5 \| `,
		"most":        `^complete .* \| WITH .bus_count. AS \(SELECT \* FROM _latest \) SELECT .* LIMIT 3 \)$`,
		"named":       `^complete .* \| WITH b AS \(SELECT \* FROM _latest\) SELECT sum`,
		"busy":        "^it filters, joins or aggregates windows",
		"unnamed":     "^it does not select all columns",
		"routes":      "^it has a DISTINCT aggregate",
		"hours":       "^it needs the earlier rows of route_load",
		"piped":       "^its first aggregation is not one SELECT",
		"recent":      "^it takes readings back",
		"before":      "^it has OVER",
	}
	var job Job
	if err := job.Add(bus.Pipeline + bus.History + more); err != nil || len(job.Tables) != len(want) {
		t.Fatalf("%d tables, %v", len(job.Tables), err)
	}
	for _, table := range job.Tables {
		l := table.Live
		got := fmt.Sprintf("%s %v %v %s %d %s | %s", l.Mode, l.Key, l.Partition, l.Time, l.TTL, l.SQL, l.Outer)
		got = cmp.Or(l.Skipped, strings.ReplaceAll(got, "\n", " "))
		if !regexp.MustCompile(want[table.Name]).MatchString(got) {
			t.Errorf("%s: got\n%s\nwant\n%s", table.Name, got, want[table.Name])
		}
	}
}
