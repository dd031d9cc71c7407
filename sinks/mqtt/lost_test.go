package mqtt

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/sinks/commands"
)

func TestALostCommandIsRepeatedOnlyIfItIsAStateOrStillValid(t *testing.T) {
	suite.Part(t, "mqtt")
	sinceRows := time.Since(time.UnixMicro(0))
	for _, c := range []struct {
		name             string
		key              ddl.RowKey
		maxAge           time.Duration
		constant, shared bool
		restored, unsent string
		advice           bool
	}{
		{name: "a row per topic", key: ddl.RowKey{Parts: [][]string{{"room"}}}, restored: "a=600"},
		{name: "within mqtt_max_age", maxAge: sinceRows + time.Hour, restored: "a=600"},
		{name: "beyond mqtt_max_age", maxAge: time.Hour},
		{name: "a payload that can change", restored: "a=600", advice: true},
		{name: "a constant", constant: true, unsent: "to/a"},
		{name: "a constant within mqtt_max_age", constant: true, maxAge: sinceRows + time.Hour, restored: "a=600"},
		{name: "a constant that another table can replace", constant: true, shared: true, restored: "a=600", advice: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			url := devservices.Mosquitto(t).URL
			options := ddl.Destinations{MQTTTopic: "to/{room}", Payload: "command", MQTTRetain: true, MQTTMaxAge: c.maxAge}
			f := &fans{T: t, url: url, options: options, heard: listen(t, url, "valve", "to/#")}
			f.failOver()
			node := catalogNode{listingNode{unsent: map[string]commands.Unsent{}}, []engine.TableInfo{{Name: "fans",
				Kind: ddl.KindStreaming, Schema: commandSchema, Time: "time", Destinations: options, RowKey: c.key,
				ConstantPayload: c.constant}}}
			if c.shared {
				node.tables = append(node.tables, node.tables[0])
				node.tables[1].Name = "off"
			}
			f.sink.SetNode(node)
			f.sink.SetRows(func(table string) engine.Changes { return map[string]engine.Changes{"fans": f.memory}[table] })

			// The broker has lost the row of a, and has got a message for b since.
			f.row(1, "a", "600")
			f.row(2, "b", "600")
			await(t, f.heard.client.Publish("to/b", 1, true, "theirs"))
			f.expect("b=theirs")

			f.sink.lost = lostRows{tables: map[string]bool{"fans": true}, byTopic: map[string]lostRow{}}
			for range 2 {
				if err := f.sink.Reconcile(t.Context(), func(string) bool { return true }); err != nil {
					t.Fatal(err)
				}
			}
			f.expect(c.restored)
			if got := strings.Join(slices.Sorted(maps.Keys(node.unsent)), " "); got != c.unsent {
				t.Errorf("unsent: %q, want %q", got, c.unsent)
			}

			advice := strings.Join(condition.Messages(f.sink.Conditions()), "\n")
			if strings.Contains(advice, "set mqtt_max_age") != c.advice {
				t.Errorf("advice: %q", advice)
			}

			if c.unsent != "" {
				f.expect("a=600", f.row(3, "a", "600"))
				if len(node.unsent) > 0 {
					t.Errorf("unsent after the next command: %v", node.unsent)
				}
			}
		})
	}
}
