package mqtt

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/eclipse/paho.mqtt.golang/packets"

	"signalbox/edge/decode/marker"
	"signalbox/edge/source"
)

// maxListenPayload is the payload limit of Listen, in bytes. A larger payload is truncated to one byte more than this.
const maxListenPayload = 1 << 20

// Heard is a message that Listen has received.
type Heard struct {
	source.Message
	QoS byte
}

// Listening holds the options and callbacks of Listen.
type Listening struct {
	Filters []string
	// Length is how long to listen after subscribing. If it is 0, Listen runs until its context ends.
	Length time.Duration
	// Keep asks for a persistent session, so that the broker queues messages while the connection is lost. Listen
	// removes the session when it returns.
	Keep bool

	// Hear is called for each message.
	Hear func(Heard)
	// Answer, if set, returns what to publish in response to a message. An empty topic publishes nothing.
	Answer func(Heard) (topic string, payload []byte)
	// Lost is called when the connection is lost, or when subscribing fails after a reconnect. Listen continues.
	Lost func(error)
	// Begun, if set, is called when the broker has granted the first subscription.
	Begun func()
}

// Listen passes the messages of a broker to l.Hear, except for cluster markers. It leaves no session behind at the
// broker. Only the failure of the first connection is an error; later it reconnects.
func Listen(ctx context.Context, cfg Config, l Listening) error {
	s, err := New(cfg, unshared(l.Filters), time.Now, nil)
	if err != nil {
		return err
	}
	s.MaxPayload = maxListenPayload
	o, err := s.options()
	if err != nil {
		return err
	}

	// first receives the result of the first subscription.
	first := make(chan error, 1)
	o.SetCleanSession(!l.Keep).SetAutoAckDisabled(false).SetAutoReconnect(true).SetMaxReconnectInterval(cfg.MaxBackoff)
	o.SetDefaultPublishHandler(func(c paho.Client, m paho.Message) {
		if marker.Is(m.Topic(), m.Payload()) {
			return
		}

		heard := Heard{source.Message{Topic: m.Topic(), Payload: m.Payload(), At: time.Now(), Retained: m.Retained()}, m.Qos()}
		l.Hear(heard)
		if l.Answer != nil {
			if topic, payload := l.Answer(heard); topic != "" {
				go c.Publish(topic, 0, false, payload) // Publish may wait for this handler to return.
			}
		}
	})
	o.SetConnectionLostHandler(func(_ paho.Client, err error) { l.Lost(fmt.Errorf("connection lost, trying again: %w", err)) })
	o.SetOnConnectHandler(func(c paho.Client) {
		err := s.subscribeAll(ctx, c)
		select {
		case first <- err:
		default:
			if err != nil && ctx.Err() == nil {
				l.Lost(err)
			}
		}
	})

	c := paho.NewClient(o)
	defer func() {
		c.Disconnect(disconnectWaitMs)
		if l.Keep {
			removeSession(o)
		}
	}()

	token := c.Connect()
	select {
	case <-token.Done():
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := token.Error(); err != nil {
		return fmt.Errorf("%s: %w", strings.Join(cfg.Redacted(), ", "), err)
	}

	select {
	case err := <-first:
		if err != nil {
			return err
		}
		if l.Begun != nil {
			l.Begun()
		}
	case <-ctx.Done():
	}

	if l.Length > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, l.Length)
		defer stop()
	}
	<-ctx.Done()
	return nil
}

// unshared turns shared subscriptions into plain ones, which receive their own copy of each message and take none away
// from the group.
func unshared(filters []string) (out []string) {
	for _, f := range filters {
		if rest, shared := strings.CutPrefix(f, "$share/"); shared {
			_, f, _ = strings.Cut(rest, "/")
		}
		out = append(out, strings.TrimPrefix(f, "$queue/"))
	}
	return out
}

// removeSession makes the broker drop a client's persistent session, by connecting with a clean one. If the broker is
// unreachable, the session remains.
func removeSession(o *paho.ClientOptions) {
	c := paho.NewClient(o.SetCleanSession(true).SetAutoReconnect(false).SetOnConnectHandler(nil))
	if c.Connect().WaitTimeout(o.ConnectTimeout) {
		c.Disconnect(disconnectWaitMs)
	}
}

// Denied reports whether a broker rejected the credentials, or a connection without any.
func Denied(err error) bool {
	return errors.Is(err, packets.ErrorRefusedBadUsernameOrPassword) || errors.Is(err, packets.ErrorRefusedNotAuthorised)
}
