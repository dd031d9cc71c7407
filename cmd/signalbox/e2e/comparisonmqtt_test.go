package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	paho "github.com/eclipse/paho.mqtt.golang"

	devservices "signalbox/deploy/dev"
)

// subscriber is a program that follows # from before the node starts, and stores rows by their id.
type subscriber struct {
	client paho.Client

	mu       sync.Mutex
	topics   map[string]bool            // see topicPattern
	rows     map[[2]string]publishedRow // the last revision, by table and id
	payloads map[string][]string        // in order, by topic; only those outside signalbox/ that are not empty
}

// publishedRow is the payload on a table's topic.
type publishedRow struct {
	Table, ID string
	Revision  int
	Row       map[string]any
}

func subscribeToAll(t *testing.T, broker *devservices.Broker) *subscriber {
	s := &subscriber{topics: map[string]bool{}, rows: map[[2]string]publishedRow{}, payloads: map[string][]string{}}
	s.follow(t, broker)
	return s
}

// follow connects, which is necessary again after a restart of the broker.
func (s *subscriber) follow(t *testing.T, broker *devservices.Broker) {
	c := paho.NewClient(paho.NewClientOptions().AddBroker(broker.URL).SetAutoReconnect(false).SetKeepAlive(0))
	await(t, c.Connect())
	t.Cleanup(func() { c.Disconnect(0) })
	await(t, c.Subscribe("#", 0, s.receive))
	s.client = c
}

func (s *subscriber) receive(_ paho.Client, m paho.Message) {
	if slices.ContainsFunc(timingAlerts, func(rule string) bool { return strings.Contains(m.Topic(), rule) }) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.topics[topicPattern(m.Topic())] = true
	if payload := strings.TrimSpace(string(m.Payload())); payload != "" && !strings.HasPrefix(m.Topic(), "signalbox/") {
		s.payloads[m.Topic()] = append(s.payloads[m.Topic()], payload)
	}

	var row publishedRow
	if decodeNumbers(m.Payload(), &row) != nil || row.Table == "" {
		return
	}
	if key := [2]string{row.Table, row.ID}; row.Revision >= s.rows[key].Revision {
		s.rows[key] = row
	}
}

// topicPattern replaces the levels that name a cluster, an alert or a device with +.
// alertsOf, builtInAlerts and retainedRows observe those.
func topicPattern(topic string) string {
	levels, kept := strings.Split(topic, "/"), 2
	if strings.HasPrefix(topic, "signalbox/table/") {
		kept = 3
	}
	for i := kept; i < len(levels); i++ {
		levels[i] = "+"
	}
	return strings.Join(levels, "/")
}

// topics observes on which topics the subscriber got a message.
func topics() observation {
	return observation{"topics", func(_ context.Context, d *deployment) (any, error) {
		d.consumer.mu.Lock()
		defer d.consumer.mu.Unlock()
		all := slices.Sorted(maps.Keys(d.consumer.topics))
		return slices.DeleteFunc(all, func(topic string) bool { return topic == endOfRetained }), nil
	}}
}

// followed observes the last revision of each row that the subscriber got, as its difference from the table: a faithful
// copy is the empty list, which acceptedPath can state at any time of day. Observe the table's rows beside it.
func followed(name, table string) observation {
	return observation{name, func(ctx context.Context, d *deployment) (any, error) {
		text, err := d.query(ctx, "SELECT * FROM "+table, "jsonl")
		surplus := d.consumer.copyOf(table)
		for _, row := range values([]byte(text)) {
			surplus[brief(row)]--
		}
		facts := []string{}
		for _, row := range slices.Sorted(maps.Keys(surplus)) {
			if surplus[row] != 0 {
				facts = append(facts, fmt.Sprintf("%+d %s", surplus[row], row))
			}
		}
		return facts, err
	}}
}

// copyOf counts the stored rows of a table, by their JSON.
func (s *subscriber) copyOf(table string) map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := map[string]int{}
	for _, row := range s.rows {
		if row.Table == table {
			counts[brief(row.Row)]++
		}
	}
	return counts
}

// retainedRows observes the retained rows of a table. It is a list, because a further topic is a difference.
func retainedRows(name, table string) observation {
	return observation{name, func(ctx context.Context, d *deployment) (any, error) {
		messages, err := d.retained(ctx, "signalbox/table/"+table+"/#")
		rows := []fields{}
		for _, topic := range slices.Sorted(maps.Keys(messages)) {
			var message publishedRow
			err = errors.Join(err, decodeNumbers(messages[topic], &message))
			rows = append(rows, fields{"topic": topic, "row": message.Row})
		}
		return rows, err
	}}
}

// endOfRetained is the topic of a message that follows the retained ones, since the broker delivers in order.
const endOfRetained = "end-of-retained"

// retained returns what a new subscriber gets, by topic.
func (d *deployment) retained(ctx context.Context, filter string) (map[string][]byte, error) {
	var mu sync.Mutex
	messages, complete := map[string][]byte{}, make(chan struct{})
	receive := func(_ paho.Client, m paho.Message) {
		mu.Lock()
		defer mu.Unlock()
		if m.Topic() == endOfRetained {
			close(complete)
		} else if m.Retained() {
			messages[m.Topic()] = m.Payload()
		}
	}
	c := paho.NewClient(paho.NewClientOptions().AddBroker(d.outputs.URL).SetAutoReconnect(false))
	defer c.Disconnect(0)
	if token := c.Connect(); token.Wait() && token.Error() != nil {
		return nil, token.Error()
	}
	filters := map[string]byte{filter: 0, endOfRetained: 0}
	if token := c.SubscribeMultiple(filters, receive); token.Wait() && token.Error() != nil {
		return nil, token.Error()
	}
	c.Publish(endOfRetained, 0, false, "")
	select {
	case <-complete:
		return messages, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("read retained messages: %w", ctx.Err())
	}
}
