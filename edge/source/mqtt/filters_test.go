package mqtt

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/cmd/config"
)

func TestARefusedFilterKeepsTheOldSubscription(t *testing.T) {
	addr, _ := broker(t)
	s, _ := start(t, addr, "old")
	committed := false
	err := s.SetFilters(t.Context(), []string{"new", "$share/no-topic"}, func() error { committed = true; return nil })
	if _, refused := errors.AsType[Refused](err); !refused || committed {
		t.Fatalf("committed %v: %v", committed, err)
	}
	publisher(t, addr)("old", "still read")
	if got := string(take(t, s, 1)[0].Payload); got != "still read" || len(s.Stats().Refused) > 0 {
		t.Errorf("%q, %+v", got, s.Stats())
	}
}

func TestTheHandoverEndsUnderSustainedLoad(t *testing.T) {
	b := newScript(t)
	cfg := config.Defaults[Config]()
	cfg.Brokers, cfg.ClientID = []string{"tcp://" + b.ln.Addr().String()}, "a"
	s, err := newSource(cfg, "a")
	if err != nil {
		t.Fatal(err)
	}
	var minutes atomic.Int64
	s.now = func() time.Time { return time.Unix(60*minutes.Load(), 0) }
	run(t, s)
	s.startHandover([]string{"#"}, handoverGrace)

	var id uint16
	send := func(payload string) { id++; b.send(id, payload, flags{qos: 1}) }
	for range 10 {
		for i := range fullWindow {
			send(fmt.Sprint(i))
		}
		group := take(t, s, fullWindow)
		minutes.Add(1)
		s.Ack(group)
	}
	send("pulse")
	send("pulse")
	send("end")
	if got := texts(take(t, s, 2)); got != "a=pulse a=pulse" {
		t.Errorf("10 minutes after the switch: %s, want both pulses", got)
	}
}
