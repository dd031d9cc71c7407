package mqtt

import (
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
	if got := f.sink.dropped.conditions(); len(got) > 0 {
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
