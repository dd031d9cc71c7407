package mqtt

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/eclipse/paho.mqtt.golang/packets"

	"signalbox/internal/routine"
)

// connectError reports a failed attempt to connect.
type connectError struct {
	brokers []string
	err     error
}

func (e connectError) Error() string { return fmt.Sprintf("mqtt: connect to %v: %v", e.brokers, e.err) }
func (e connectError) Unwrap() error { return e.err }

// causeText returns the text of an error. For a connectError it returns only what the network or the broker reported,
// without the prefixes that this package and the library add.
func causeText(err error) string {
	var c connectError
	if !errors.As(err, &c) {
		return err.Error()
	}
	if both, ok := c.err.(interface{ Unwrap() []error }); ok && errors.Is(c.err, packets.ErrorNetworkError) {
		return both.Unwrap()[len(both.Unwrap())-1].Error()
	}
	return c.err.Error()
}

// Run maintains the subscription until ctx ends, and reconnects with backoff. It returns an error only for a
// configuration that can never work.
func (s *Source) Run(ctx context.Context) error {
	opts, err := s.options()
	if err != nil {
		return err
	}

	stop := make(chan struct{})
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		s.acker(stop)
	}()
	defer func() {
		close(stop)
		<-stopped
		s.saveTopics()
	}()

	backoff := routine.Backoff{First: firstBackoff, Max: s.cfg.MaxBackoff}
	for ctx.Err() == nil {
		started := time.Now()
		err := s.runConnection(ctx, *opts)
		if ctx.Err() != nil {
			break
		}

		s.mu.Lock()
		lasted := s.noteEnd(time.Since(started))
		fought := s.stats.Fought()
		hint := ""
		if fought {
			hint = s.handleIDConflict(opts)
		}
		s.stats.Cause = Cause{Said: causeText(err) + hint, Denied: Denied(err), Fought: fought}
		err = fmt.Errorf("%w%s", err, hint)
		s.stats.Connected = false
		s.stats.LastError = err.Error()
		s.mu.Unlock()
		s.report(err)

		if lasted {
			backoff.Reset()
		}
		routine.Pause(ctx, routine.Jitter(backoff.Next(), s.rand.Int64N))
	}
	return nil
}

// handleIDConflict is called when another client seems to use the same client ID. It returns the advice to append to
// the error. If the agent was using the ID of its former name (see keepID), it switches to its own. The caller holds
// mu.
func (s *Source) handleIDConflict(opts *paho.ClientOptions) (hint string) {
	hint = fmt.Sprintf(
		": the broker ended %d connections soon after they were made: does another client use the id %q? Give each agent its own name, or set mqtt.client_id. %s",
		s.stats.Fights, s.cfg.ClientID, proxyHint)

	if s.ownID != "" {
		hint += fmt.Sprintf(". This agent had another name before, and now uses the id %q", s.ownID)
		s.cfg.ClientID = s.ownID
		s.ownID = ""
		s.stats.Fights = 0
		opts.SetClientID(s.cfg.ClientID)
	}
	return hint
}

const (
	minProxyTimeout   = 10 * time.Second // a proxy is assumed not to end a connection sooner
	comparedLifetimes = 5                // number of recent connections from which Stats.Period is derived
	proxyHint         = "If a proxy ends them, set mqtt.behind_proxy"
)

// noteEnd counts a connection or an attempt that has ended, and reports whether it lasted long enough to be healthy.
// The caller holds mu.
func (s *Source) noteEnd(lifetime time.Duration) (lasted bool) {
	cutByProxy := s.cfg.BehindProxy && s.stats.Connected && lifetime >= minProxyTimeout
	if cutByProxy || lifetime > 2*s.cfg.MaxBackoff {
		s.stats.Fights = 0
		s.stats.Period = 0
		return true
	}

	if !s.stats.Connected {
		return false
	}

	s.stats.Fights++
	s.lifetimes = append(s.lifetimes, lifetime)
	s.lifetimes = s.lifetimes[len(s.lifetimes)-min(s.stats.Fights, comparedLifetimes):]

	// MQTT 3.1.1 does not say why a connection ends. Equal lifetimes suggest the timeout of a proxy: a second client
	// reconnects after its own delay, of which this source's random backoff takes a varying part. The backoff must
	// therefore keep growing, even if the lifetimes look like those of a proxy.
	shortest := slices.Min(s.lifetimes)
	longest := slices.Max(s.lifetimes)
	s.stats.Period = 0
	if shortest >= minProxyTimeout && longest-shortest <= shortest/10 {
		s.stats.Period = shortest.Round(time.Second)
	}
	return false
}

func (s *Source) report(err error) {
	if s.Watch != nil {
		s.Watch(err)
	}
}

func (s *Source) options() (*paho.ClientOptions, error) {
	client, err := s.cfg.client()
	if err != nil {
		return nil, err
	}

	o := client.Paho().SetCleanSession(false).SetAutoAckDisabled(true)
	if open := s.opener(); open != nil {
		o.SetCustomOpenConnectionFn(open)
	}
	return o, nil
}

// runConnection connects, subscribes and waits until the connection is lost or ctx ends. It never returns nil. Each
// connection gets a new paho client, because a used one is not safe to use again.
func (s *Source) runConnection(ctx context.Context, o paho.ClientOptions) error {
	if err := s.waitDrained(ctx); err != nil {
		return err
	}

	// Start a new connection number, and prepare to recognize the messages that the broker will redeliver.
	s.mu.Lock()
	s.conn++
	conn := s.conn
	// With a broker that reuses packet IDs, a message that was queued during the outage may have the ID and payload of
	// an earlier one. Forget the older acknowledged messages, so that it is not dropped as a redelivery.
	if s.sawReuse {
		before := s.now().Add(-2 * s.cfg.KeepAlive)
		maps.DeleteFunc(s.entries, func(_ uint16, e *entry) bool { return e.ackSent && e.doneBefore(before) })
	}
	s.owed = map[uint64][]*entry{}
	for _, e := range s.entries {
		if !e.ackSent {
			s.owed[e.hash] = append(s.owed[e.hash], e)
		}
	}
	s.mu.Unlock()

	lost := make(chan error, 2)
	handler := func(_ paho.Client, m paho.Message) {
		if !s.receive(conn, m) {
			select {
			case lost <- errors.New("mqtt: queue is full: the disk or the core is too slow"):
			default:
			}
		}
	}

	// Set the handler before connecting, because queued messages arrive before the subscription is repeated.
	o.SetDefaultPublishHandler(handler)
	o.SetConnectionLostHandler(func(_ paho.Client, err error) { lost <- err })

	c := paho.NewClient(&o)
	defer s.disconnect(ctx, c)
	token := c.Connect()
	select {
	case <-token.Done():
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := token.Error(); err != nil {
		return connectError{s.cfg.Redacted(), err}
	}

	present := token.(*paho.ConnectToken).SessionPresent()
	s.setClient(c)
	defer s.setClient(nil)
	if !present {
		s.forgetBefore(conn)
	}

	defer s.detach()
	if err := s.attach(ctx, c, present); err != nil {
		return err
	}

	s.mu.Lock()
	s.stats.Connected = true
	s.stats.LastError = ""
	s.stats.Cause = Cause{}
	s.connected = s.now()
	s.stats.Connects++
	s.mu.Unlock()
	s.report(nil)
	defer s.forgetArrived()

	select {
	case err := <-lost:
		return fmt.Errorf("mqtt: connection lost: %w", err)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// arrivedAfter is the number of keep-alive intervals that a connection cannot survive without delivering a packet: the
// broker gives up after one and a half, and the client notices that after as many again.
const arrivedAfter = 4

// forgetArrived forgets the messages whose acknowledgement must have reached the broker. It runs when a connection
// ends. Only time on a live connection proves that an acknowledgement has arrived; an outage of any length proves
// nothing.
func (s *Source) forgetArrived() {
	s.mu.Lock()
	defer s.mu.Unlock()

	before := s.now().Add(-arrivedAfter * s.cfg.KeepAlive)
	// On a connection this old, the broker has also finished its redeliveries.
	if s.connected.Before(before) {
		maps.DeleteFunc(s.entries, func(_ uint16, e *entry) bool { return e.doneBefore(before) })
	}
}

// doneBefore reports whether Ack was called for the message before t.
func (e *entry) doneBefore(t time.Time) bool { return !e.doneAt.IsZero() && e.doneAt.Before(t) }

const (
	// disconnectWaitMs is how long paho may take to finish its work when it disconnects.
	disconnectWaitMs = 250

	// unusedFilter is never subscribed to. Unsubscribing from it is a round trip that changes nothing.
	unusedFilter = "signalbox/none"
)

// disconnect ends a connection. A source that is stopping first delivers its acknowledgements, even if it has not
// subscribed yet: the broker sends its backlog ahead of the SUBACK.
func (s *Source) disconnect(ctx context.Context, c paho.Client) {
	if ctx.Err() != nil {
		s.flush()
		// paho passes acknowledgements between goroutines, so the DISCONNECT could overtake them. A round trip gives
		// them time to go out. Without it, the broker would redeliver messages that are already durable.
		c.Unsubscribe(unusedFilter).WaitTimeout(goodbyeTimeout)
	}
	c.Disconnect(disconnectWaitMs)
}
