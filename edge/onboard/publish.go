package onboard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"signalbox/edge/source/mqtt"
	"signalbox/sinks"
	mqttsink "signalbox/sinks/mqtt"
)

const (
	publishTimeout = 3 * time.Second
	retryEvery     = time.Second
	remindEvery    = time.Minute // a broker without persistence forgets retained messages
)

// Publisher publishes alert transitions and retained alert states.
type Publisher interface {
	Write(ctx context.Context, batches []sinks.Batch, upTo uint64) error
	sinks.Reminder
	// Connection returns a number that changes when the publisher loses its connection.
	Connection() uint64
	Close() error
}

// Broker returns the core's MQTT sink, pointed at the agent's broker, or nil if there is none.
func Broker(c mqtt.Config, prefix string) (Publisher, error) {
	if len(c.Brokers) == 0 {
		return nil, nil
	}
	tls, _, err := c.Client()
	if err != nil {
		return nil, fmt.Errorf("mqtt: %w", err)
	}
	return mqttsink.Open(mqttsink.Options{Brokers: c.Brokers, Prefix: prefix, ClientID: c.ClientID + "-alerts",
		Username: c.Username, Password: c.Password, TLS: tls, ALPN: c.ALPN})
}

// publish sends the waiting transitions, or else repeats the retained states when that is due.
func (r *Runner) publish() error {
	waiting := r.state.unpublished
	switch {
	case r.opt.Publisher == nil && len(waiting) > 0:
		return errors.New("there is no broker to publish alerts to: set mqtt.brokers")
	case r.opt.Publisher == nil, time.Now().Before(r.retry):
		return nil
	case len(waiting) == 0:
		r.remind()
		return nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), publishTimeout)
	defer cancel()
	// A transition must be durable before it is published.
	r.sync()
	batch := sinks.Batch{Index: r.state.index, Table: sinks.Table{Name: sinks.Alerts}, Alerts: waiting}
	err := r.opt.Publisher.Write(ctx, []sinks.Batch{batch}, batch.Index)

	refused, restIsPublished := errors.AsType[sinks.Refusals](err)
	if err != nil && !restIsPublished {
		r.retry = time.Now().Add(retryEvery)
		return fmt.Errorf("cannot publish: %w", err)
	}

	r.update(func(s *Status) { s.Published += uint64(max(0, len(waiting)-len(refused))) })
	r.apply(&step{published: true})
	if err != nil {
		return fmt.Errorf("cannot publish: %w", refused[0].Err)
	}
	return nil
}

// remind publishes the retained states again: the active alerts every remindEvery, and also the ended ones when the
// broker may have restarted.
func (r *Runner) remind() {
	connection := r.opt.Publisher.Connection()
	restarted := r.reminded.IsZero() || connection != r.remindedOn
	if !restarted && time.Since(r.reminded) < remindEvery {
		return
	}

	states := r.state.engine.ActiveAlerts()
	if restarted {
		states = append(r.state.endedStates(), states...)
	}

	ctx, cancel := context.WithTimeout(context.Background(), publishTimeout)
	defer cancel()
	if r.opt.Publisher.Remind(ctx, states) != nil { // the agent's MQTT source already reports an unreachable broker
		r.reminded, r.retry = time.Time{}, time.Now().Add(retryEvery)
		return
	}
	r.reminded = time.Now()
	r.remindedOn = connection
}
