package mqttclient

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"signalbox/internal/routine"
	"signalbox/internal/wording"
)

const (
	// connectEvery is a little more than the one second that hosted brokers require between connections with the same
	// client ID. A Publisher waits for it only after a failed attempt, so other brokers get their alerts at once.
	connectEvery = 1100 * time.Millisecond
	// probeWait is how long a broker that has not acknowledged a message gets to show that it is alive.
	probeWait = time.Second
)

// qosAtLeastOnce is the MQTT quality of service of all publications and subscriptions.
const qosAtLeastOnce = 1

// Message is one publication with QoS 1.
type Message struct {
	Topic   string
	Payload []byte
	Retain  bool
	Owner   string // the table or receiver that sends it; access rules usually treat one owner's messages alike

	// Confirm allows the message to be read back to confirm its delivery. See echo.go.
	Confirm bool
	// ConfirmLarge allows it to be read back only if it is unusually large.
	ConfirmLarge bool

	// The Publisher reports the outcome in Done and Refused.
	Done    bool  // the broker has acknowledged the message, in this call or an earlier one
	Refused error // the broker does not accept the message because of its size

	// control is a later, smaller message that the broker has accepted out of turn. See oversize.
	control *Message

	via  *Conn     // the connection on which the message was acknowledged
	sent time.Time // when it was sent on that connection

	preceding int // the number of messages that were sent in the second before its last attempt
}

func (m *Message) isPending() bool { return !m.Done && m.Refused == nil }

// Pace controls how a long list of messages shares the connection. The zero value sends all messages with the smallest
// window.
type Pace struct {
	Adaptive bool             // adapt the window to the link
	Yield    func() error     // if set, called between messages; it may call Publish
	Admit    func(i int) bool // if set, called before message i is sent; false skips the message
}

const retainHint = "check that the broker allows retained messages (retain_available in Mosquitto)"

// Failure is the error of Publish for the message at which it has stopped.
type Failure struct {
	*Message
	Err error
}

func (f *Failure) Error() string {
	text := fmt.Sprintf("publish %s: %v", shortened(f.Topic), f.Err)
	if f.Retain && errors.Is(f.Err, errLost) {
		text += "; if this repeats, " + retainHint
	}
	return text
}

func (f *Failure) Unwrap() error { return f.Err }

// ErrPartial is wrapped by the error of a Publish that has delivered some messages. Repeating it soon delivers more.
var ErrPartial = errors.New("some messages were delivered")

// partial adds ErrPartial to an error, and keeps its text.
type partial struct{ error }

func (p partial) Unwrap() []error { return []error{p.error, ErrPartial} }

// Publisher delivers messages at least once, and in order on each topic. It connects only during calls of its methods,
// so a former leader does not take the client ID back from the new one. Only Losses, Conditions and RateAdvice are safe
// for concurrent use.
type Publisher struct {
	options func() (*Options, error) // called for each new connection
	conn    *Conn                    // nil while there is no connection
	dialed  time.Time                // when the last connection was made
	losses  atomic.Uint64

	window   window
	oversize oversize
	echo     *echo
	rate     rate
}

// NewPublisher returns a Publisher without connecting. least and most bound the window of unacknowledged messages.
func NewPublisher(options func() (*Options, error), least, most int) *Publisher {
	return &Publisher{options: options, window: window{size: least, least: least, most: most}, oversize: newOversize(),
		echo: newEcho()}
}

// Losses counts the connections that have ended. After each, the broker may have lost its retained messages.
func (p *Publisher) Losses() uint64 { return p.losses.Load() }

// Connect returns the connection, and makes one if necessary.
func (p *Publisher) Connect(ctx context.Context) (*Conn, error) {
	if p.conn != nil && p.conn.IsConnectionOpen() {
		return p.conn, nil
	}

	p.Close()
	o, err := p.options()
	if err != nil {
		return nil, err
	}
	p.rate.configured = o.MaxRate

	ended := func() { p.losses.Add(1) }
	mayBeTooSoon := time.Since(p.dialed) < connectEvery
	p.conn, err = dial(ctx, o, ended)
	mayBeThrottled := err != nil && mayBeTooSoon && !errors.Is(err, syscall.ECONNREFUSED)
	if mayBeThrottled && routine.Pause(ctx, connectEvery) {
		p.conn, err = dial(ctx, o, ended)
	}
	if err != nil {
		return nil, err
	}

	p.dialed = time.Now()
	p.echo.connected()
	return p.conn, nil
}

// Close ends the connection, if there is one.
func (p *Publisher) Close() {
	if p.conn != nil {
		p.conn.close()
		p.conn = nil
		p.window.size = p.window.least
	}
}

// Publish sends the pending messages of a list. It returns nil once each message is Done, Refused or skipped. Any error
// closes the connection.
func (p *Publisher) Publish(ctx context.Context, list []Message, pace Pace) error {
	if len(list) == 0 {
		return nil
	}

	if pace.Adaptive {
		p.window.used = 0
	}
	if _, err := p.Connect(ctx); err != nil {
		return err
	}

	pending := countPending(list)
	samples, err := p.beginSamples(ctx, list)
	if err == nil {
		err = p.send(ctx, list, pace)
	}
	for _, s := range samples {
		p.echo.finish(s)
	}
	if err == nil {
		return nil
	}

	p.Close()
	if countPending(list) < pending {
		return partial{err}
	}
	return err
}

func countPending(list []Message) (n int) {
	for i := range list {
		if list[i].isPending() {
			n++
		}
	}
	return n
}

// ShrinkWindow caps the window for a while. Call it if a reachable broker did not accept the last adaptive list.
func (p *Publisher) ShrinkWindow() { p.window.refused() }

// flight is a message that has been sent, and whose acknowledgement is awaited.
type flight struct {
	*Message
	conn  *Conn
	token paho.Token
	sent  time.Time
}

// launch sends a message without waiting for its acknowledgement.
func (c *Conn) launch(m *Message) flight {
	return flight{Message: m, conn: c, token: c.Publish(m.Topic, qosAtLeastOnce, m.Retain, m.Payload), sent: time.Now()}
}

// isAcknowledged reports, without waiting, whether the broker has acknowledged the message. It is also reliable after
// the connection has ended, because the library then fails the tokens that are still open.
func (f flight) isAcknowledged() bool {
	select {
	case <-f.token.Done():
		return f.token.Error() == nil
	default:
		return false
	}
}

// await waits for the acknowledgement, and gives a slow broker the full timeout. For a message in a burst it gives up
// sooner if the broker responds to a later packet, because a message that a rate limit has discarded is never
// acknowledged.
func (f flight) await(ctx context.Context) error {
	// f.preceding counts the messages of the second before this one, so a high value means a burst.
	if f.conn.probeAfter > 0 && f.preceding >= minBrokerRate {
		f.conn.pause(ctx, f.conn.probeAfter, f.token.Done())
		if !f.isAcknowledged() && f.wasIgnored(ctx) {
			return fmt.Errorf("%w within %s", ErrNoAck, f.conn.probeAfter)
		}
	}
	return f.conn.Await(ctx, f.token)
}

// awaitAck waits for the acknowledgement of a flight, and marks its message as Done.
func (p *Publisher) awaitAck(ctx context.Context, f flight) error {
	if err := f.await(ctx); err != nil && !f.isAcknowledged() {
		return &Failure{f.Message, err}
	}

	f.Done = true
	f.via = f.conn
	f.Message.sent = f.sent
	p.oversize.accepted(f.Message)

	if f.control != nil && f.control.Topic == f.Topic {
		// The control has overtaken this message. Send it again, so that the topic ends with the newer message.
		f.control.Done = false
	}
	return nil
}

// send sends the pending messages of a list within the window, and awaits their acknowledgements in order. All messages
// in flight are on one connection.
func (p *Publisher) send(ctx context.Context, list []Message, pace Pace) error {
	w := &p.window
	if !pace.Adaptive {
		w = &window{size: w.least, least: w.least, most: w.least}
	}

	var inFlight []flight
	anyAcked := false
	// Each iteration either completes the oldest message in flight, or deals with list[n].
	for n := 0; n < len(list) || len(inFlight) > 0; {
		if pace.Yield != nil {
			if err := pace.Yield(); err != nil {
				return err
			}
		}

		// A message that may be too large is sent alone, so that a disconnect can be attributed to it.
		full := len(inFlight) >= w.size
		alone := n < len(list) && list[n].isPending() && p.oversize.isSuspect(&list[n])
		cannotSendNext := full || alone || n == len(list)
		if len(inFlight) > 0 && (cannotSendNext || p.shouldAwaitNow(inFlight[0])) {
			if err := p.awaitAck(ctx, inFlight[0]); err != nil {
				if errors.Is(err, ErrNoAck) {
					p.noteTimeout(ctx, inFlight[0], anyAcked)
				}
				return err
			}
			anyAcked = true
			w.acknowledged(time.Since(inFlight[0].sent), full)
			inFlight = inFlight[1:]
			continue
		}

		m := &list[n]
		if !m.isPending() || (pace.Admit != nil && !pace.Admit(n)) {
			n++
			continue
		}
		if wait := p.rate.reserve(); wait > 0 && !routine.Pause(ctx, wait) {
			return &Failure{m, ctx.Err()}
		}

		m.preceding = p.rate.noteSent(time.Now())
		if alone {
			if err := p.sendSuspect(ctx, list[n:]); err != nil {
				return err
			}
		} else {
			inFlight = append(inFlight, p.conn.launch(m))
			w.used = len(inFlight)
		}
		n++
	}
	return nil
}

// shouldAwaitNow reports whether to complete a flight before sending more. That applies to a flight on an earlier
// connection, and to an acknowledged flight under a rate limit. A rate-limited list may run out of time, and its retry
// would repeat every message that is not marked as Done.
func (p *Publisher) shouldAwaitNow(f flight) bool {
	return f.conn != p.conn || (p.rate.limit() > 0 && f.isAcknowledged())
}

// noteTimeout updates the learned rate after a flight has timed out. anyAcked means that earlier messages of the same
// attempt were acknowledged.
func (p *Publisher) noteTimeout(ctx context.Context, f flight, anyAcked bool) {
	followsOthers := anyAcked || f.preceding >= minBrokerRate // the preceding messages may belong to the previous list
	if !followsOthers {
		p.rate.forget()
		return
	}
	p.rate.stalled(f.preceding, func() bool { return f.wasIgnored(ctx) })
}

// wasIgnored reports whether the broker responds to a later packet but has not acknowledged the message. That
// distinguishes a discarded message from an outage.
func (f flight) wasIgnored(ctx context.Context) bool {
	limited, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	return f.conn.roundTrip(limited) == nil && !f.isAcknowledged()
}

// shortened truncates a long topic for use in an error or a condition.
func shortened(topic string) string { return wording.Shorten(topic, 200) }
