package mqtt

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	paho "github.com/eclipse/paho.mqtt.golang"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

// fansBehindALimit has a broker that disconnects on packets of more than 200 bytes.
func fansBehindALimit(t *testing.T) *fans {
	suite.Part(t, "mqtt")
	broker := devservices.Mosquitto(t)
	broker.Stop()
	if err := os.WriteFile(filepath.Join(broker.Dir, "more.conf"), []byte("max_packet_size 200\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	broker.Start()
	f := &fans{T: t, url: broker.URL, options: ddl.Destinations{MQTTTopic: "to/{room}", Payload: "command"},
		heard: listen(t, broker.URL, "fan", "to/#")}
	f.failOver()
	return f
}

func TestAHeldTableRepeatsNoCommand(t *testing.T) {
	f := fansBehindALimit(t)
	batches := []sinks.Batch{f.row(1, "a", "ON"), f.row(2, "a", "OFF"), f.row(3, "b", string(make([]byte, 300)))}
	batches[2].Table.Name = "other" // it shares the topics, and the broker has accepted nothing of it
	for range 2 {
		if _, isHeld := sinks.FailedTable(f.sink.Write(t.Context(), batches, 1)); !isHeld {
			t.Fatal("no table is held")
		}
		all := func(string) bool { return false }
		if err := errors.Join(f.sink.Write(t.Context(), nil, 1), f.sink.Reconcile(t.Context(), all)); err != nil {
			t.Fatal(err)
		}
	}
	f.expect("a=ON a=OFF")
}

func TestAnOversizedFirstAlertBlocksNoCommand(t *testing.T) {
	f := fansBehindALimit(t)
	large := firing("a", 1)
	large.Annotations = []alert.Label{{Name: "summary", Value: string(make([]byte, 300))}}
	alerts := sinks.Batch{Index: 1, Table: sinks.Table{Name: sinks.Alerts}, Alerts: []alert.Transition{large}}
	err := f.sink.Write(t.Context(), []sinks.Batch{alerts}, 1)
	if table, _ := sinks.FailedTable(err); table != sinks.Alerts {
		t.Errorf("the whole sink fails: %v", err)
	}
	state := alert.Active{ID: "a", State: alert.Firing, Annotations: large.Annotations}
	if err := f.sink.Remind(t.Context(), []alert.Active{state}); err != nil {
		t.Errorf("the whole sink fails: %v", err)
	}
	f.expect("a=ON", f.row(1, "a", "ON"))
}

func TestAReminderRepeatsNoHeldAlert(t *testing.T) {
	suite.Part(t, "mqtt")
	broker := devservices.Mosquitto(t)
	broker.Stop()
	if err := os.WriteFile(filepath.Join(broker.Dir, "more.conf"), []byte("max_packet_size 2000\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	broker.Start()
	s, heard := openTest(t, Options{Brokers: []string{broker.URL}}), listen(t, broker.URL, "events", "signalbox/event/#")

	large := firing("b", 1)
	large.Annotations = []alert.Label{{Name: "summary", Value: strings.Repeat("x", 3000)}}
	alerts := sinks.Batch{Index: 1, Table: sinks.Table{Name: sinks.Alerts}, Alerts: []alert.Transition{firing("a", 1), large}}
	for range 2 {
		if _, isHeld := sinks.FailedTable(s.Write(t.Context(), []sinks.Batch{alerts}, 1)); !isHeld {
			t.Fatal("the alerts are not held")
		}
		if err := s.Remind(t.Context(), []alert.Active{{ID: "a", State: alert.Firing}}); err != nil {
			t.Fatal(err)
		}
	}

	const end = "signalbox/event/end"
	await(t, heard.client.Publish(end, 1, false, ""))
	got := heard.until(t, "the end", func(m []paho.Message) bool { return len(m) > 0 && m[len(m)-1].Topic() == end })
	if events := len(got) - 1; events != 1 {
		t.Errorf("the first alert has had %d events", events)
	}
}
