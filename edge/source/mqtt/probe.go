package mqtt

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
)

// ProbeTopic is the topic to which Probe publishes.
const ProbeTopic = "signalbox/doctor"

const (
	probeMessages     = 1200 // Mosquitto queues 1,000 per client by default
	probeTimeout      = 5 * time.Second
	probeSilence      = 3 * time.Second // after this long without a message, no more are expected
	probePollInterval = 20 * time.Millisecond

	// briefDisconnectWaitMs replaces disconnectWaitMs for clients that have nothing left to send.
	briefDisconnectWaitMs = 50
)

// Probe checks that the broker lets the client subscribe to the filters, and measures how many messages it queues for a
// disconnected client: it kept that many of those that were sent. sent is 0 if Probe failed before the measurement.
// Probe uses its own client IDs, and leaves no session behind.
func Probe(ctx context.Context, cfg Config, filters []string) (kept, sent int, err error) {
	cfg.ClientID += "-doctor"
	filters = unshared(filters) // a member of a shared subscription would take messages from the agents
	s, err := New(cfg, append([]string{ProbeTopic}, filters...), time.Now, nil)
	if err != nil {
		return 0, 0, err
	}
	o, err := s.options()
	if err != nil {
		return 0, 0, err
	}

	var got atomic.Int64
	o.SetAutoAckDisabled(false).SetDefaultPublishHandler(func(_ paho.Client, m paho.Message) {
		if m.Topic() == ProbeTopic {
			got.Add(1)
		}
	})

	// Create a persistent session and disconnect from it.
	subscriber := paho.NewClient(o)
	if err := wait(subscriber.Connect()); err != nil {
		return 0, 0, fmt.Errorf("mqtt: connect to %v: %w", cfg.Redacted(), err)
	}
	err = s.subscribeAll(ctx, subscriber)
	// Only the test messages should be queued.
	for _, f := range filters {
		err = errors.Join(err, wait(subscriber.Unsubscribe(f)))
	}
	subscriber.Disconnect(disconnectWaitMs)

	// Connecting with a clean session removes the persistent one.
	defer func() {
		o.SetCleanSession(true)
		if c := paho.NewClient(o); wait(c.Connect()) == nil {
			c.Disconnect(briefDisconnectWaitMs)
		}
	}()
	if err != nil {
		return 0, 0, err
	}

	// Publish the test messages from a second client.
	w := *o
	w.SetClientID(cfg.ClientID + "-writer").SetCleanSession(true)
	writer := paho.NewClient(&w)
	if err := wait(writer.Connect()); err != nil {
		return 0, 1, err
	}
	defer writer.Disconnect(briefDisconnectWaitMs)
	for ; sent < probeMessages && ctx.Err() == nil; sent++ {
		if err := wait(writer.Publish(ProbeTopic, 1, false, "x")); err != nil {
			return 0, max(sent, 1), err
		}
	}

	// Resume the session, and count its messages until all have arrived or no more come.
	resumed := paho.NewClient(o)
	if err := wait(resumed.Connect()); err != nil {
		return 0, sent, err
	}
	defer resumed.Disconnect(disconnectWaitMs)

	for before := int64(-1); got.Load() < int64(sent) && got.Load() > before; {
		before = got.Load()
		for began := time.Now(); time.Since(began) < probeSilence && got.Load() < int64(sent) && ctx.Err() == nil; {
			time.Sleep(probePollInterval)
		}
	}
	return int(got.Load()), sent, ctx.Err()
}

func wait(t paho.Token) error {
	if !t.WaitTimeout(probeTimeout) {
		return errors.New("mqtt: no answer")
	}
	return t.Error()
}
