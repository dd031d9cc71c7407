package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/analyze"
	"signalbox/engine/ddl"
)

// A stream with a rule for each of 1,200 columns takes more than MaxPlanSteps. Here, the budget is smaller instead.
func TestWideStreamsWithManyRulesStayEditable(t *testing.T) {
	stream := "CREATE STREAM plc (time TIMESTAMP"
	rules := "groups:\n- name: g\n  rules:\n"
	for i := range 40 {
		stream += fmt.Sprintf(", c%d DOUBLE", i)
		rules += fmt.Sprintf("  - {alert: A%d, from: plc, expr: c%[1]d > 1}\n", i)
	}

	e := engine.New(engine.DefaultOptions())
	plan := func(columns string) (*engine.Plan, error) {
		budget := &analyze.Budget{}
		budget.Spend(analyze.MaxPlanSteps - 1000)
		return e.Plan(ddl.Change{SQL: []ddl.File{{Text: stream + columns + ")"}}, Rules: []ddl.File{{Text: rules}}, Budget: budget})
	}
	if _, err := plan(""); !strings.Contains(fmt.Sprint(err), "MaxPlanSteps") {
		t.Fatalf("new rules: %v", err)
	}

	accepted, err := e.Plan(ddl.Change{SQL: []ddl.File{{Text: stream + ")"}}, Rules: []ddl.File{{Text: rules}}})
	if err == nil {
		err = accepted.Commit()
	}
	if err == nil {
		_, err = plan(", added DOUBLE")
	}
	if err != nil {
		t.Error(err)
	}
}
