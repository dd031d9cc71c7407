package catalog_test

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/engine"
)

const transit = `CREATE STREAM bus (time TIMESTAMP, id BIGINT, lat DOUBLE, lon DOUBLE);
CREATE TABLE stop (id BIGINT, lat DOUBLE, lon DOUBLE);`

func stops(n int) catalog.File {
	text := "id,lat,lon\n"
	for i := range n {
		text += fmt.Sprintf("%d,60,%d\n", i, i%2)
	}
	return catalog.Text("stop.csv", text)
}

// warnings applies files, and returns what the plan warns about.
func warnings(t *testing.T, e *engine.Engine, files ...catalog.File) (all string) {
	t.Helper()
	p, err := catalog.Plan(e, files)
	if err != nil || p.Commit() != nil {
		t.Fatal(err)
	}
	for _, s := range p.Steps {
		if s.Warning != "" {
			all += s.Name + ": " + s.Warning + "\n"
		}
	}
	return all
}

func TestCostlyJoinsGetAWarning(t *testing.T) {
	const near, mark = "geo_distance(b.lat, b.lon, s.lat, s.lon) < 50", " WATERMARK time DELAY OF INTERVAL 1 SECOND AS "
	const streams = "STREAM bus" + mark + "b JOIN STREAM bus" + mark + "s ON b.id = s.id"
	for from, want := range map[string]string{
		"STREAM bus b CROSS JOIN stop s":                                      "about 400 rows of stop",
		"stop s JOIN STREAM bus b ON cos(b.lat - s.lat) > 0.9":                "about 400 rows of stop",
		"STREAM bus b JOIN stop s ON b.lon = s.lon":                           "about 200 rows",
		"STREAM bus b JOIN stop s ON b.id <> s.id WHERE " + near:              "about 400 rows",
		"STREAM bus b JOIN stop s ON b.lat > s.lat AND s.id < 101":            "about 101 rows",
		"STREAM bus b JOIN stop s ON b.lat > s.lat AND s.id < 100":            "",
		"STREAM bus b JOIN stop s ON b.id = s.id":                             "",
		"STREAM bus b JOIN stop s ON " + near:                                 "",
		"STREAM bus b, stop s WHERE " + near:                                  "",
		streams:                                                               "no time bound",
		streams + " AND b.time >= s.time":                                     "no time bound",
		streams + " AND b.time = s.time":                                      "",
		streams + " WHERE b.time BETWEEN s.time AND s.time + INTERVAL 1 HOUR": "",
	} {
		sql := catalog.Text("q.sql", transit+"CREATE STREAMING TABLE q AS SELECT b.id FROM "+from)
		got := warnings(t, engine.New(engine.Options{}), sql, stops(400))
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, want %q", from, got, want)
		}
	}
}

func TestNewRowsWarnAboutTheRulesThatJoinThem(t *testing.T) {
	e := engine.New(engine.Options{})
	rule := catalog.Text("r.yaml",
		"groups: [{name: g, rules: [{alert: North, from: 'bus b CROSS JOIN stop s', expr: b.lat > s.lat + 1}]}]")
	if got := warnings(t, e, catalog.Text("q.sql", transit), rule, stops(3)); got != "" {
		t.Errorf("with few rows: %s", got)
	}
	const want = "g/North: its join compares each reading with about 300 rows"
	if got := warnings(t, e, stops(300)); !strings.Contains(got, want) {
		t.Errorf("with many rows: %q", got)
	}
}
