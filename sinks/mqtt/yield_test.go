package mqtt

import (
	"slices"
	"strings"
	"testing"

	paho "github.com/eclipse/paho.mqtt.golang"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/sinks"
)

func TestRowsYieldToAlerts(t *testing.T) {
	suite.Part(t, "mqtt")
	broker := devservices.Mosquitto(t)
	subscriber := listen(t, broker.URL, "subscriber", "signalbox/#")
	s := openTest(t, Options{Brokers: []string{broker.URL}, Tables: []string{"t"}})
	waiting := []alert.Transition{firing("a", 2)}
	s.SetOvertake(func(after uint64, write func([]alert.Transition) error) error {
		if after != 7 {
			t.Errorf("asked for the alerts after %d", after)
		}
		defer func() { waiting = nil }()
		return write(waiting)
	})
	schema := &column.Schema{Fields: []column.Field{{Name: "n", Type: column.Of(column.BigInt)}}}
	rows := sinks.Batch{Index: 6, Table: sinks.Table{Name: "t", Schema: schema}, Rows: column.NewBatch(schema, 1),
		IDs: [][16]byte{{1}}, Revisions: []uint32{1}}
	rows.Rows.AppendRow(column.I64(1))
	batches := []sinks.Batch{rows, {Index: 7, Alerts: []alert.Transition{firing("a", 1)}}}
	if err := s.Write(t.Context(), batches, 7); err != nil {
		t.Fatal(err)
	}
	var got []string
	want := []string{"state", "event", "state", "event", "table"}
	for _, m := range subscriber.until(t, "all", func(ms []paho.Message) bool { return len(ms) >= len(want) }) {
		got = append(got, strings.Split(m.Topic(), "/")[1])
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRowsYieldToCommands(t *testing.T) {
	suite.Part(t, "mqtt")
	f, row := sharing(t, false, engine.TableInfo{Name: "on"}, engine.TableInfo{Name: "off"})
	rows := func(time byte) sinks.Batch {
		b := row("bulk", time)
		b.Table.Destinations.MQTTTopic = "to/all/rows"
		b.Table.Destinations.MQTTLate = true
		return b
	}
	f.expect("a=on all/rows=bulk", rows(1), row("on", 2))

	earlier := rows(3)
	waiting := []sinks.Batch{row("off", 4)}
	f.sink.SetOvertake(func(uint64, func([]alert.Transition) error) error { return nil })
	f.sink.SetOvertakeCommands(func(write func([]sinks.Batch) error) error {
		defer func() { waiting = nil }()
		return write(waiting)
	})
	f.expect("a=off all/rows=bulk", earlier)
}
