package semantics_test

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/core/web/semantics"
	"signalbox/engine"
)

func TestAgesFollowTheQueryNotTheNames(t *testing.T) {
	const stream = "CREATE STREAM s (time TIMESTAMP, id STRING, v DOUBLE, w DOUBLE) OPTIONS (key 'id');"
	for list, want := range map[string]string{
		"max(time) AS seen, max_by(v, time) AS v": "seen is newest",
		"max(time) AS time, round(max_by(v, time) FILTER (WHERE v > 0), 1) AS v, " +
			"max(time) FILTER (WHERE v > 0) AS measured": "time is newest, v at measured",
		"max_by(v, time) FILTER (WHERE v > 0) AS v, CASE WHEN max(time) FILTER (WHERE w > 0) < max(time) FILTER (WHERE v > 0) " +
			"THEN max(time) FILTER (WHERE w > 0) ELSE max(time) FILTER (WHERE v > 0) END AS earlier": "v at earlier",
		"max(v) AS peak, max_by(time, v) AS peak_time, min(time) AS time":                         "",
		"max_by(v, time) FILTER (WHERE v > 0) AS v, max(time) FILTER (WHERE w > 0) AS v_time":     "",
		"max_by(v, time) FILTER (WHERE v > 0) AS v, max_by(time, time) FILTER (WHERE v > 0) AS t": "v at t",
	} {
		e := engine.New(engine.DefaultOptions())
		if err := e.Execute(stream + "CREATE STREAMING TABLE a AS SELECT id, " + list + " FROM STREAM s GROUP BY id"); err != nil {
			t.Fatal(err)
		}

		var facts []string
		for _, table := range e.Tables() {
			if table.Name != "a" {
				continue
			}
			catalog := func(name string) semantics.Table {
				return map[string]semantics.Table{"a": {Plan: table.Plan}}[name]
			}
			for _, c := range semantics.OfTable("a", table.Schema, catalog) {
				if c.Newest {
					facts = append(facts, c.Name+" is newest")
				}
				if c.TimeColumn != "" {
					facts = append(facts, fmt.Sprint(c.Name, " at ", c.TimeColumn))
				}
			}
		}
		if got := strings.Join(facts, ", "); got != want {
			t.Errorf("%s: %q, want %q", list, got, want)
		}
	}
}
