package mqtt

import (
	"context"
	"testing"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/sinks/commands"
	"signalbox/sinks/topics"
)

// listingNode keeps the list of unsent commands.
type listingNode struct {
	topics.NoNode
	tables []engine.TableInfo
	unsent map[string]commands.Unsent
}

func (n listingNode) Tables() []engine.TableInfo { return n.tables }

func (n listingNode) Unsent() map[string]commands.Unsent { return n.unsent }

func (n listingNode) RecordUnsent(_ context.Context, added []commands.Unsent, ended []string) error {
	for _, name := range ended {
		delete(n.unsent, name)
	}
	for _, u := range added {
		n.unsent[u.Topic] = u
	}
	return nil
}

func TestAnUnsentCommandIsListedUntilItIsSentOrForgotten(t *testing.T) {
	suite.Part(t, "mqtt")
	url := devservices.Mosquitto(t).URL
	f := &fans{T: t, url: url, options: ddl.Destinations{MQTTTopic: "to/{room}", Payload: "command"},
		heard: listen(t, url, "fan", "to/#")}
	f.failOver()
	f.ofJob(1, "a", "ON")
	requested := func(topic string) commands.Unsent {
		return commands.Unsent{Topic: topic, Table: "fans", Template: f.options.MQTTTopic, Requested: true}
	}
	node := listingNode{
		unsent: map[string]commands.Unsent{"to/a": requested("to/a"), "to/b": requested("to/b")},
		tables: []engine.TableInfo{{Name: "fans", Kind: ddl.KindStreaming, Schema: commandSchema, Time: "time",
			Destinations: f.options}}}
	f.sink.SetNode(node)
	if err := f.sink.Reconcile(t.Context(), func(string) bool { return true }); err != nil {
		t.Fatal(err)
	}
	f.expect("a=ON")
	if len(node.unsent) != 1 || node.unsent["to/b"].Table != "fans" || node.unsent["to/b"].Requested {
		t.Errorf("unsent: %v", node.unsent)
	}
	forgotten := f.deletion(2, "b")
	forgotten.OfJob = false
	f.expect("", forgotten)
	if len(node.unsent) > 0 {
		t.Errorf("after forget: %v", node.unsent)
	}
}
