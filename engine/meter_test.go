package engine_test

import (
	"fmt"
	"slices"
	"testing"

	"signalbox/engine"
	"signalbox/engine/ddl"
)

type meterLog []string

func (m *meterLog) Begin() { *m = nil }

func (m *meterLog) Ran(kind ddl.Kind, name string, rowsIn, rowsOut int) {
	*m = append(*m, fmt.Sprintln(kind, name, rowsIn, rowsOut))
}

func TestEachTableAndRuleIsMetered(t *testing.T) {
	e := scripted(t, engine.DefaultOptions(), placeSchema+
		"CREATE STREAMING TABLE Few AS SELECT time, id FROM STREAM bus WHERE id < 4;"+
		"CREATE STREAMING TABLE total AS SELECT id % 2 AS odd, count(*) AS n FROM STREAM few GROUP BY id % 2")
	rule := "groups: [{name: g, rules: [{alert: High, from: bus, by: [id], expr: id > 6}]}]"
	p, err := e.Plan(ddl.Change{Rules: []ddl.File{{Text: rule}}})
	if err != nil || p.Commit() != nil {
		t.Fatal(err)
	}
	var got meterLog
	e.SetMeter(&got)
	apply(t, e, readings(1, grid(e.Schema("bus"), 10, 3)))
	want := []string{"streaming Few 10 4\n", "streaming total 4 2\n", "alert g/High 10 3\n"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	var described []string
	for _, q := range e.Queries() {
		described = append(described, fmt.Sprint(q.Name, q.Reads, q.Keys, q.StateBytes > 0))
	}
	if want := []string{"Few[bus] 0 false", "total[Few] 2 true", "g/High[bus] 10 true"}; !slices.Equal(described, want) {
		t.Errorf("%q, want %q", described, want)
	}
}
