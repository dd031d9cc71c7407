package onboard

import (
	"context"
	"testing"
	"time"

	"signalbox/cmd/config"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/source/mqtt"
	"signalbox/engine/alert"
	"signalbox/sinks"
	sink "signalbox/sinks/mqtt"
)

// This is the only package of the agent that may import the sink, and so can check that both agree on markers.
func TestAListenerIgnoresTheSinksMarker(t *testing.T) {
	suite.Part(t, "mqtt")
	cfg := config.Defaults[mqtt.Config]()
	cfg.Brokers = []string{devservices.Mosquitto(t).URL}
	cfg.ClientID = "listener"
	s, err := sink.Open(sink.Options{Brokers: cfg.Brokers, Prefix: "site"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	publish := func() {
		if err := s.Mark(t.Context(), sinks.Marker{Cluster: "7f", Was: "6e", First: 1, Last: 2}); err != nil {
			t.Error(err)
		}
		fired := sinks.Batch{Alerts: []alert.Transition{{Group: "g", Rule: "r", ID: "a", To: alert.Firing}}}
		if err := s.Write(t.Context(), []sinks.Batch{fired}, 1); err != nil {
			t.Error(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	topics := make(chan string, 3)
	hear := func(m mqtt.Heard) {
		topics <- m.Topic
		cancel()
	}
	err = mqtt.Listen(ctx, cfg, mqtt.Listening{Filters: []string{"#"}, Length: time.Minute, Begun: publish, Hear: hear,
		Lost: func(error) {}})
	if err != nil || len(topics) == 0 {
		t.Fatalf("%d messages: %v", len(topics), err)
	}
	if first := <-topics; first != "site/state/g/r/a" {
		t.Errorf("the first message is on %s", first)
	}
}
