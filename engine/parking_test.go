package engine_test

import (
	"bytes"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/ddl"
)

func parkingStream(condition string) string {
	return "CREATE STREAM bus (time TIMESTAMP, `bus id` STRING, ignition BOOLEAN, lat DOUBLE, lon DOUBLE, " +
		"axles ARRAY<DECIMAL(5, 1)>, id STRING) OPTIONS (key 'id', parked_when \"" + condition + "\")"
}

func TestParkedWhenIsChecked(t *testing.T) {
	for condition, want := range map[string]string{
		"NOT ignition OR geo_within(lat, lon, 'POLYGON((0 0, 1 0, 1 1, 0 0))')": "",

		"ignition":     "",
		"NOT igniton":  "igniton",
		"lat":          "its type is",
		"max(lat) > 1": "aggregates",
		"time < now()": "now()",
		"true), (true": "must be a condition",
		"":             "must be a condition",
	} {
		err := engine.New(engine.Options{}).Execute(parkingStream(condition))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", condition, err, want)
		}
	}
	if engine.New(engine.Options{Level: 3}).Execute(parkingStream("ignition")) == nil {
		t.Error("feature level 3 accepts the option")
	}
}

func TestOlderAgentsCanRunAStreamWithParkedWhen(t *testing.T) {
	const rule = "groups: [{name: g, rules: [{alert: A, from: bus, expr: ignition, by: [id], on_board: true}]}]"
	p, err := engine.New(engine.Options{}).Plan(ddl.Change{
		SQL: []ddl.File{{Text: parkingStream("NOT ignition")}}, Rules: []ddl.File{{Text: rule}}})
	if err != nil {
		t.Fatal(err)
	}
	program, err := p.OnBoard().Encode()
	if err != nil || !bytes.Contains(program, []byte("key 'id'")) {
		t.Fatalf("%q, %v", program, err)
	}
	agent := engine.New(engine.Options{Level: 3})
	if err := agent.Install(program); err != nil || !ddl.SameSchema(agent.Schema("bus"), p.Next.Find("bus").Schema) {
		t.Errorf("%v, %v", agent.Schema("bus"), err)
	}
}
