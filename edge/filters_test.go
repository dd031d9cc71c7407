package edge

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/source/mqtt"
)

func TestSwitchingBehindALongQueueCountsOnce(t *testing.T) {
	suite.Part(t, "mqtt")
	addr, _ := mosquitto(t, devservices.FreePort(t), "allow_duplicate_messages true")
	cfg := testConfig(t, addr).MQTT
	cfg.ClientID = "agent"
	var seconds atomic.Int64
	s, err := mqtt.New(cfg, []string{"bus/+"}, func() time.Time { return time.Unix(seconds.Load(), 0) }, newRand())
	if err == nil {
		err = s.Remember(filepath.Join(t.TempDir(), "receipts"), mqtt.ReceiptStore{})
	}
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = s.Run(ctx) }) // a failure shows as no connection
	defer wg.Wait()
	defer stop()
	until(t, "subscribed", func() bool { return s.Stats().Connected })

	var sent, got []string
	publish := publisher(t, addr)
	send := func(payloads ...string) {
		for _, p := range payloads {
			publish("bus/1", p)
		}
		sent = append(sent, payloads...)
	}
	take := func(n int) {
		until(t, "messages", func() bool { return s.Stats().Queued >= n })
		msgs := s.Take(nil, n, 1<<20)
		for _, m := range msgs {
			got = append(got, string(m.Payload))
		}
		if n > 1 {
			seconds.Add(60) // a slow disk
		}
		s.Ack(msgs)
	}
	takeAll := func(last string) {
		for send(last); got[len(got)-1] != last; {
			take(1)
		}
	}
	const window, rounds = 20, 3 // mosquitto's default
	for i := range window * rounds {
		send(fmt.Sprint(i))
	}
	if err := s.SetFilters(ctx, []string{"bus/#"}, func() error { send("both 1", "both 2"); return nil }); err != nil {
		t.Fatal(err)
	}
	for range rounds {
		take(window)
	}
	takeAll("caught up")
	seconds.Add(3)
	send("pulse", "pulse") // equal messages count again
	if takeAll("end"); !slices.Equal(got, sent) {
		t.Errorf("after the queue: %q", got[window*rounds:])
	}
}
