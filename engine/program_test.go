package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

const onBoardRelations = `
CREATE STREAM bus (time TIMESTAMP, id STRING, route STRING, n BIGINT) OPTIONS (key 'id');
CREATE STREAM door (time TIMESTAMP, id STRING, door STRING, n BIGINT) OPTIONS (key 'id, door', agents 'bus-{id}');
CREATE STREAM keyless (time TIMESTAMP, id STRING, n BIGINT);
CREATE TABLE routes (route STRING, seats BIGINT);
CREATE STREAMING TABLE totals AS SELECT route, sum(n) AS total FROM STREAM bus GROUP BY route;
`

func planOnBoard(e *engine.Engine, query, from, by string) (*engine.Plan, error) {
	query = strings.ReplaceAll(query, "~", "WATERMARK time DELAY OF INTERVAL 1 SECOND")
	rule := fmt.Sprintf("groups: [{name: g, rules: [{alert: A, from: %s, by: [%s], expr: n > 1, on_board: true}]}]", from, by)
	return e.Plan(ddl.Change{
		SQL:   []ddl.File{{Text: onBoardRelations + "CREATE STREAMING TABLE q AS " + query}},
		Rules: []ddl.File{{Name: "rules.yaml", Text: rule}},
	})
}

func TestWhichRulesRunOnBoard(t *testing.T) {
	const (
		all  = "SELECT * FROM STREAM bus"
		join = "SELECT b.* FROM STREAM bus ~ AS b JOIN STREAM door ~ AS d ON d.time BETWEEN b.time AND b.time + INTERVAL 1 SECOND"
	)
	for _, c := range []struct{ query, from, by, refusal string }{
		{all, "bus", "route, id", ""},
		{all, "q LEFT JOIN routes USING (route)", "id", ""},
		{"SELECT id AS v, max(time) AS time, sum(n) AS n FROM STREAM door GROUP BY id", "q", "v", ""},
		{"SELECT id, window.end AS time, sum(n) AS n FROM STREAM bus ~ GROUP BY window(time, '1 minute'), id", "q", "id", ""},
		{"SELECT id, window.end AS time, state_duration(n > 1, time) AS d, count(*) AS n FROM STREAM bus ~ " +
			"GROUP BY window(time, '1 minute'), id", "q", "id", ""},
		{"SELECT time, id, sum(n) OVER (PARTITION BY id ORDER BY time) AS n FROM STREAM bus ~ DEDUP BY (id, time)", "q", "id", ""},
		{all + " WHERE n > (SELECT max(seats) FROM routes)", "q", "id", ""},
		{join + " AND b.id = d.id", "q", "id", ""},

		{all, "bus", "route", "rules.yaml:1:1: alert g/A cannot run on board: one alert would cover"},
		{all, "bus", "", "add id to by"},
		{all, "keyless", "id", "declare OPTIONS (key"},
		{"SELECT time, route AS id, n FROM STREAM bus", "q", "id", "several agents"},
		{"SELECT max(id) AS id, max(time) AS time, sum(n) AS n FROM STREAM bus GROUP BY route", "q", "id", "table q aggregates"},
		{"SELECT time, id, sum(n) OVER (PARTITION BY route ORDER BY time) AS n FROM STREAM bus ~", "q", "id", "OVER across"},
		{all + " ~ DEDUP BY (route, time)", "q", "id", "deduplicates"},
		{all + " LIMIT 5", "q", "id", "LIMIT"},
		{all + " JOIN totals USING (route)", "q", "id", "table totals aggregates"},
		{join + " AND b.n = d.n", "q", "id", "joins different devices"},
	} {
		p, err := planOnBoard(engine.New(engine.DefaultOptions()), c.query, c.from, c.by)
		if err == nil {
			var program []byte
			if program, err = p.OnBoard().Encode(); err == nil {
				err = engine.New(engine.Options{}).Install(program)
			}
		}
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestEditsBelowAnOnBoardRuleAreChecked(t *testing.T) {
	e := engine.New(engine.DefaultOptions())
	p, err := planOnBoard(e, "SELECT * FROM STREAM bus", "q JOIN routes USING (route)", "id")
	if err != nil || p.Commit() != nil {
		t.Fatal(err)
	}
	err = e.Execute("CREATE STREAMING TABLE q AS SELECT * FROM STREAM bus LIMIT 5")
	if !strings.Contains(fmt.Sprint(err), "on-board alert g/A would not work") {
		t.Errorf("an edit across devices: %v", err)
	}

	agent := engine.New(engine.Options{})
	program, _ := e.OnBoard().Encode()
	if err := agent.Execute("CREATE TABLE q (x BIGINT)"); err != nil {
		t.Fatal(err)
	}
	if err := agent.Install(program); err != nil || len(agent.Tables()) != 3 {
		t.Errorf("over a q of another kind: %v, %d relations", err, len(agent.Tables()))
	}

	rows := column.NewBatch(p.Schema("routes"), 0)
	for i := range int64(100_000) {
		rows.AppendRow(column.Str(fmt.Sprint("a long name of route ", i)), column.I64(i))
	}
	if p, err = e.Plan(ddl.Change{Tables: []string{"routes"}}); err == nil {
		_, err = p.SetRows("routes", 1, rows)
	}
	if _, large := p.OnBoard().Encode(); err != nil || !strings.Contains(fmt.Sprint(large), "shrink the table routes") {
		t.Errorf("a large table: %v, %v", err, large)
	}
}

// Agents of earlier releases refuse keys that they do not know.
func TestAgentsDoNotGetTheKeysOfTheCore(t *testing.T) {
	program := func(keys string) string {
		rule := "groups: [{name: g, rules: [{alert: A, from: bus, by: [id], expr: n > 1, on_board: true" + keys + "}]}]"
		p, err := engine.New(engine.DefaultOptions()).Plan(ddl.Change{
			SQL: []ddl.File{{Text: onBoardRelations}}, Rules: []ddl.File{{Name: "rules.yaml", Text: rule}}})
		if err != nil {
			t.Fatal(err)
		}
		encoded, err := p.OnBoard().Encode()
		if err != nil {
			t.Fatal(err)
		}
		return string(encoded)
	}
	if got, want := program(", absent_for: 1m, include_overdue: true, offline: wait, notify_late: true"), program(", absent_for: 1m"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
