package reducesql

import (
	"strings"
	"testing"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/ddl"
)

func TestLateSamplesAreKeptOnlyIfTheirRowsAreMerged(t *testing.T) {
	const samples = "CREATE STREAM s (time TIMESTAMP, id STRING, v BIGINT) OPTIONS (key 'id');"
	const fromSamples = " FROM STREAM s WATERMARK time DELAY OF INTERVAL 1 SECOND "
	summary := func(columns string) string {
		return "window.start AS time, id, " + columns + fromSamples + "GROUP BY window(time, '1 minute'), id"
	}
	merged := func(columns, where string) string {
		return "SELECT window.start AS start, id, " + columns + " FROM STREAM t WATERMARK at DELAY OF INTERVAL 0 SECONDS " +
			where + " GROUP BY window(at, '1 hour'), id"
	}
	plain := summary("count(*) AS n, max(v) AS x")
	average := summary("count(v) AS n, avg(v) AS x")
	const unmerged = "without merging"

	for _, c := range []struct{ agent, core, ruleOn, obstacle string }{
		{"time, v" + fromSamples + "WHERE v > 1", "SELECT * FROM STREAM t", "t", ""},
		{"time, lag(v) OVER (PARTITION BY id ORDER BY time) AS x FROM STREAM s", "", "t", ""},
		{plain, "", "", ""},
		{plain, merged("sum(n) AS n, max(x) AS x, min(at) AS first", "WHERE id <> 'test'") + " HAVING sum(n) > 1", "m", ""},
		{average, merged("sum(x * n) / sum(n) AS x", ""), "", ""},
		{average, merged("sum(n * x) / sum(n) AS x, count(DISTINCT at) AS minutes", ""), "", ""},

		{plain, "", "t", unmerged},
		{plain, "SELECT * FROM STREAM t", "", unmerged},
		{plain, merged("count(*) AS n", ""), "", unmerged},
		{plain, merged("avg(x) AS x", ""), "", unmerged},
		{plain, merged("sum(n + 1) AS n", ""), "", unmerged},
		{plain, merged("max(n) AS n", ""), "", "t.n"},
		{plain, merged("sum(x) AS x", ""), "", "t.x"},
		{plain, merged("sum(x * n) AS x", ""), "", "t.x"},
		{plain, merged("sum(n) AS n", "WHERE x > 90"), "", "t.x"},
		{plain, merged("sum(n) FILTER (WHERE x > 90) AS n", ""), "", "t.x"},
		{average, merged("max(x) AS x", ""), "", "t.x"},

		{plain + " HAVING count(*) > 1", "", "", "HAVING"},
		{summary("count(*) AS n, avg(v) AS x"), "", "", "lacks a count"},
		{summary("count(DISTINCT v) AS n"), "", "", "t.n is no plain"},
		{summary("max(v) - min(v) AS x"), "", "", "t.x is no plain"},
		{strings.ReplaceAll(plain, "window", "session_window"), "", "", "session"},
		{"time" + fromSamples + "DEDUP BY (id, time)", "", "", "DEDUP"},
	} {
		sql := "CREATE STREAM t (at TIMESTAMP, id STRING, n BIGINT, x DOUBLE) OPTIONS (key 'id');"
		if c.core != "" {
			sql += "CREATE STREAMING TABLE m AS " + c.core
		}
		change := ddl.Change{SQL: []ddl.File{{Text: sql}}}
		if c.ruleOn != "" {
			rule := "groups: [{name: g, rules: [{alert: Few, from: " + c.ruleOn + ", by: [id], expr: n < 5}]}]"
			change.Rules = []ddl.File{{Text: rule}}
		}
		core, err := engine.New(engine.DefaultOptions()).Plan(change)
		if err != nil {
			t.Fatal(c.core, err)
		}
		p, err := Compile(wire.Reduce{SQL: samples + "CREATE STREAMING TABLE t AS SELECT " + c.agent})
		if err != nil {
			t.Fatal(c.agent, err)
		}

		sent, err := wire.DecodeMessage(wire.AppendMessage(nil, CoreMerges(core.Next)))
		if err != nil {
			t.Fatal(err)
		}
		policy, why := p.LatePolicy(sent.(*wire.Merges))
		if (policy == LateKeep) != (c.obstacle == "") || !strings.Contains(why, c.obstacle) {
			t.Errorf("%+v: %s, because %q", c, policy, why)
		}
	}
}
