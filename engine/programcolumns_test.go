package engine_test

import (
	"bytes"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

func TestAgentsGetOnlyTheColumnsThatRulesRead(t *testing.T) {
	const tables = `CREATE STREAM bus (time TIMESTAMP, id STRING, n BIGINT) OPTIONS (key 'id');
CREATE TABLE buses (phone STRING, id STRING, depot STRING, seats BIGINT);
CREATE STREAMING TABLE load AS SELECT id, max(time) AS time, sum(n * seats) AS n
FROM STREAM bus JOIN buses USING (id) GROUP BY id`
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	agent := engine.New(engine.DefaultOptions())
	for i, c := range []struct{ from, expr, sent, unsent, total string }{
		{"buses", "n > 0", "seats", "phone", "10"},
		{"buses", "n > 0 AND length(depot) = 5", "North", "phone", "20"},
		{"(SELECT id, phone FROM buses)", "n > 0", "phone", "555-0100", "30"},
		{"buses", "n > 0", "seats", "North", "40"},
	} {
		rule := "groups: [{name: g, rules: [{alert: A, by: [id], on_board: true, from: 'load JOIN " + c.from +
			" USING (id)', expr: " + c.expr + "}]}]"
		plan, err := engine.New(engine.DefaultOptions()).Plan(
			ddl.Change{SQL: []ddl.File{{Text: tables}}, Rules: []ddl.File{{Text: rule}}})
		check(err)
		rows := column.NewBatch(plan.Schema("buses"), 1)
		rows.AppendRow(column.Str("555-0100"), column.Str("b1"), column.Str("North"), column.I64(10))
		_, err = plan.SetRows("buses", 1, rows)
		check(err)
		program, err := plan.OnBoard().Encode()
		check(err)
		if !bytes.Contains(program, []byte(c.sent)) || bytes.Contains(program, []byte(c.unsent)) {
			t.Errorf("%+v: %q", c, program)
		}
		check(agent.Install(program))
		now := int64(1800000000+i) * 1e6
		rows = column.NewBatch(plan.Next.Find("bus").Schema, 1)
		rows.AppendRow(column.I64(now), column.Str("b1"), column.I64(1))
		batches := []engine.StreamBatch{{Stream: "bus", Rows: rows}}
		_, err = agent.Apply(&engine.Input{Index: uint64(i + 1), Time: now, Batches: batches})
		check(err)
		if a := agent.ActiveAlerts(); len(a) != 1 || a[0].Value != c.total || a[0].Seq != 1 {
			t.Errorf("%+v: the agent lost its state: %+v", c, a)
		}
	}
}
