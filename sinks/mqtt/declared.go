package mqtt

import (
	"cmp"
	"context"
	"fmt"

	"signalbox/engine/ddl"
	"signalbox/internal/lists"
	"signalbox/internal/mqttclient"
	"signalbox/internal/topic"
	"signalbox/sinks"
	"signalbox/sinks/commands"
	"signalbox/sinks/row"
	"signalbox/sinks/topics"
)

// terms are the words that package topics uses in its messages about this sink.
var terms = topics.Terms{Sink: "mqtt", Protocol: "MQTT", Topic: "topic",
	MaxAgeOption: "mqtt_max_age", LateOption: "mqtt_late"}

// SetNode implements commands.Sender.
func (s *Sink) SetNode(node commands.Node) { s.Anew(func() { s.topics.Node = node }) }

// SetHistory implements sinks.HistoryReader.
func (s *Sink) SetHistory(store sinks.Historian) { s.Anew(func() { s.topics.SetHistory(store) }) }

// Dropped implements commands.Sender.
func (s *Sink) Dropped(table string) commands.Dropped { return s.topics.Dropped(table) }

// Locate implements sinks.Locator.
func (s *Sink) Locate(t sinks.Table) string {
	usual := topicOf(s.opt.Prefix, "table", t.Name)
	for _, name := range t.Entity {
		usual += "/{" + name + "}"
	}
	return cmp.Or(t.Destinations.MQTTTopic, usual)
}

// transport implements topics.Transport for the tables with mqtt_topic.
type transport struct{ *Sink }

func (transport) Options(t *sinks.Table) topics.Options {
	to := &t.Destinations
	return topics.Options{Template: to.MQTTTopic, Payload: to.Payload, Retain: to.MQTTRetain, IsCommand: to.IsCommand(),
		MaxAge: to.MQTTMaxAge}
}

func (transport) Parse(text string) (topics.Template, error) {
	template, err := topic.Parse(text)
	if err != nil {
		return topics.Template{}, fmt.Errorf("%w: mqtt_topic: %w", sinks.ErrPermanent, err)
	}

	topicOfRow := func(b *sinks.Batch, i int) (string, error) {
		values := make([]string, len(template.Names))
		for k, name := range template.Names {
			values[k], _ = row.Text(b.Rows, ddl.Ordinal(b.Rows.Schema, name), i)
			if values[k] == "" {
				return "", fmt.Errorf("mqtt_topic %s: %s is NULL or empty", text, name)
			}
		}
		name := template.Expand(values)
		if len(name) > topic.MaxBytes {
			return "", fmt.Errorf("mqtt_topic %s: the topic has over %d bytes", text, topic.MaxBytes)
		}
		return name, nil
	}
	return topics.Template{Columns: template.Names, Topic: topicOfRow}, nil
}

func (transport) CanCoincide(a, b string) bool { return topic.CanCoincide(a, b) }

// WasLeftWaiting is false, because the topics of a table wait together.
func (transport) WasLeftWaiting(_, _ string) bool { return false }

func (t transport) IsSettled(m *topics.Message) bool { return t.publication(*m).Done }

func (t transport) Deliver(ctx context.Context, list []topics.Message) error {
	return t.deliver(ctx, lists.Map(list, t.publication))
}

// publication converts a message of package topics. It marks a row of the current Write as done if an earlier attempt
// has published it.
func (s *Sink) publication(from topics.Message) message {
	m := message{batch: from.Batch, expires: from.Expires, change: from.Change,
		Message: mqttclient.Message{Topic: from.Topic, Payload: from.Payload, Retain: from.Retain, Owner: from.Table,
			Confirm: true}}
	m.Done = m.change != "" && s.acked[m.key()]
	if from.IsWritten() {
		m.source = sinks.Refusal{Batch: from.Batch, Row: from.Row}
	}
	return m
}
