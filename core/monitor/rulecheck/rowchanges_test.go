package rulecheck

import (
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
	"signalbox/internal/condition"
)

func TestAMissingRowOfATableThatChangesByRowsIsAdvice(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	e, checker := engine.New(engine.DefaultOptions()), New(nil)
	p, err := e.Plan(ddl.Change{
		SQL: []ddl.File{{Text: `CREATE STREAM cold (time TIMESTAMP, id STRING, temp DOUBLE) OPTIONS (key 'id');
			CREATE TABLE limits (id STRING, most DOUBLE) OPTIONS (key 'id', editable 'true')`}},
		Rules: []ddl.File{{Text: "groups:\n- name: g\n  rules:\n" +
			"  - {alert: Warm, from: cold JOIN limits USING (id), by: [id], expr: temp > most}\n"}}})
	must(err)
	must(p.Commit())
	index := uint64(1)
	after := func(edits ...keyed.Edit) []condition.Condition {
		c, err := e.KeyedTables()[0].Edit("ann", edits)
		must(err)
		_, err = e.ChangeRows(c, index, 0)
		must(err)
		for range 60 {
			now, rows := int64(index)*60_000_000, column.NewBatch(e.Schema("cold"), 2)
			rows.AppendRow(column.I64(now), column.Str("F1"), column.F64(0))
			rows.AppendRow(column.I64(now), column.Str("F2"), column.F64(0))
			batch := engine.StreamBatch{Stream: "cold", Rows: rows, Origin: engine.Origin{Agent: "shop", Seq: index}}
			in := &engine.Input{Index: index, Time: now, Batches: []engine.StreamBatch{batch}}
			out, err := e.Apply(in)
			must(err)
			checker.Observe(p.Next, in, out)
			checker.Conditions(nil, nil, nil)
			index++
		}
		return checker.Conditions(nil, nil, nil)
	}
	limit := func(id string) []column.Datum { return []column.Datum{column.Str(id), column.F64(5)} }
	if got := after(keyed.Edit{Row: limit("F1")}, keyed.Edit{Row: limit("F2")}); len(got) > 0 {
		t.Errorf("with all rows: %+v", got)
	}
	got := after(keyed.Edit{Row: limit("F2"), Delete: true})
	if len(got) != 1 || got[0].Code != condition.DevicesUnlisted || !strings.Contains(got[0].Message, "F2") {
		t.Errorf("without a row: %+v", got)
	}
}
