package mqtt

import (
	"slices"
	"strings"
	"testing"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/sinks"
)

// catalogNode is a node with some tables.
type catalogNode struct {
	listingNode
	tables []engine.TableInfo
}

func (n catalogNode) Tables() []engine.TableInfo { return n.tables }

func TestACommandIsStaleOnlyAfterOneOfATableThatWaitsAlike(t *testing.T) {
	suite.Part(t, "mqtt")
	url := devservices.Mosquitto(t).URL
	options := ddl.Destinations{MQTTTopic: "to/{room}", Payload: "command"}
	f := &fans{T: t, url: url, options: options, heard: listen(t, url, "thermostat", "to/#")}
	f.sink = openTest(t, Options{Brokers: []string{url}})

	var node catalogNode
	for name, wait := range map[string]string{"on": "", "off": "", "delayed": "a watermark"} {
		node.tables = append(node.tables, engine.TableInfo{Name: name, Kind: ddl.KindStreaming, Schema: commandSchema,
			Time: "time", Destinations: options, Dating: ddl.Dating{Streams: "air", Column: "time", Wait: wait}})
	}
	f.sink.SetNode(node)
	row := func(table string, time byte, room string) sinks.Batch {
		b := f.row(time, room, table)
		b.Table.Name = table
		return b
	}

	f.expect("a=on", row("on", 20, "a"))
	f.expect("a=delayed b=delayed", row("delayed", 10, "a"), row("delayed", 11, "b"))
	if got := f.sink.topics.Conditions(); len(got) != 1 || got[0].Code != condition.CommandOvertaken {
		t.Errorf("nothing was dropped, but: %v", got)
	}

	f.expect("", row("off", 15, "a"), row("delayed", 5, "b"))
	got := strings.Join(condition.Messages(f.sink.Conditions()), "\n")
	for _, want := range []string{"1 commands of off", "on to/a (after a command of on).", "of delayed", "on to/b."} {
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}

// sharing returns a sink with tables on the same topics, and a function that emits a table's name as its command.
func sharing(t *testing.T, retain bool, tables ...engine.TableInfo) (*fans, func(table string, time byte) sinks.Batch) {
	url := devservices.Mosquitto(t).URL
	options := ddl.Destinations{MQTTTopic: "to/{room}", Payload: "command", MQTTRetain: retain}
	f := &fans{T: t, url: url, options: options, heard: listen(t, url, "fan", "to/#")}
	f.sink = openTest(t, Options{Brokers: []string{url}})

	for i, info := range tables {
		tables[i] = engine.TableInfo{Name: info.Name, Kind: ddl.KindStreaming, Schema: commandSchema, Time: "time",
			Destinations: options, ConstantPayload: info.ConstantPayload,
			Dating: ddl.Dating{Streams: "air", Column: "time", Wait: info.Dating.Wait, Controls: info.Dating.Controls}}
	}
	f.sink.SetNode(catalogNode{tables: tables})

	memory := map[string]engine.Changes{}
	f.sink.SetRows(func(table string) engine.Changes { return memory[table] })
	var index uint64
	return f, func(table string, time byte) sinks.Batch {
		f.memory = memory[table]
		b := f.row(time, "a", table)
		memory[table] = f.memory

		index++
		b.Index = index
		b.Table.Name = table
		return b
	}
}

func TestAnOlderCommandFollowsNoNewerAlternative(t *testing.T) {
	suite.Part(t, "mqtt")
	f, row := sharing(t, false,
		engine.TableInfo{Name: "on", ConstantPayload: true},
		engine.TableInfo{Name: "celsius"},
		engine.TableInfo{Name: "off", ConstantPayload: true, Dating: ddl.Dating{Wait: "a watermark"}},
		engine.TableInfo{Name: "left", ConstantPayload: true, Dating: ddl.Dating{Wait: "table left"}})

	f.expect("a=on", row("on", 20))
	f.expect("", row("off", 19))
	f.expect("a=left", row("left", 5)) // dated by the start of its session

	f.expect("a=off", row("off", 30))
	f.expect("", row("on", 25)) // a late reading

	f.expect("a=celsius", row("celsius", 40))
	f.expect("a=off", row("off", 35))
}

func TestTablesSayWhetherTheyControlTheSameThing(t *testing.T) {
	suite.Part(t, "mqtt")
	for _, c := range []struct{ speed, off, want string }{{"pump", "pump", ""}, {"display", "pump", "a=off"}, {"", "", "a=off"}} {
		f, row := sharing(t, false, engine.TableInfo{Name: "speed", Dating: ddl.Dating{Controls: c.speed}},
			engine.TableInfo{Name: "off", Dating: ddl.Dating{Wait: "a watermark", Controls: c.off}})
		f.expect("a=speed", row("speed", 20))
		f.expect(c.want, row("off", 19))

		isOvertaken := func(x condition.Condition) bool { return x.Code == condition.CommandOvertaken }
		if slices.ContainsFunc(f.sink.Conditions(), isOvertaken) != (c.off == "") {
			t.Errorf("%+v: %v", c, f.sink.Conditions())
		}
	}
}

func TestAnOlderComputedPayloadReplacesNoNewerRetainedOne(t *testing.T) {
	suite.Part(t, "mqtt")
	f, row := sharing(t, true,
		engine.TableInfo{Name: "on"}, engine.TableInfo{Name: "off", Dating: ddl.Dating{Wait: "a watermark"}})

	f.expect("a=on", row("on", 20))
	f.expect("", row("off", 19))
	f.expect("a=off", row("off", 30))
}

func TestTheLastPublishedOfTwoTablesIsRestored(t *testing.T) {
	suite.Part(t, "mqtt")
	f, row := sharing(t, true,
		engine.TableInfo{Name: "left", Dating: ddl.Dating{Wait: "table left"}}, engine.TableInfo{Name: "on"})
	f.expect("a=on", row("on", 20))
	f.expect("a=left", row("left", 5))
	await(t, f.heard.client.Publish("to/a", 1, true, ""))
	f.expect("a=")

	f.sink.lost = lostRows{tables: map[string]bool{"left": true, "on": true}, byTopic: map[string]lostRow{}}
	if err := f.sink.Reconcile(t.Context(), func(string) bool { return true }); err != nil {
		t.Fatal(err)
	}
	f.expect("a=left")
}
