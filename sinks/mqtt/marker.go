package mqtt

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"signalbox/sinks"
)

// Markers use the connection of Write, because some brokers allow a user only one. They wait for the broker without
// holding it. A broker may refuse by disconnecting, so everything but a failure to connect counts as a refusal.

// Destination implements sinks.Shareable.
func (s *Sink) Destination() (what, setting string) {
	return "the MQTT prefix " + s.opt.Prefix, "mqtt.prefix"
}

// Mark implements sinks.Shareable.
func (s *Sink) Mark(ctx context.Context, m sinks.Marker) error {
	payload, err := json.Marshal(m)
	if err != nil {
		return err
	}
	c, err := s.connected(ctx)
	if err != nil {
		return err
	}
	return s.awaitMarker(ctx, c, c.client.Publish(topicOf(s.opt.Prefix, "cluster", m.Cluster), 1, true, payload))
}

// Markers implements sinks.Shareable. It returns those that have arrived so far.
func (s *Sink) Markers(ctx context.Context) (all []sinks.Marker, err error) {
	c, err := s.connected(ctx)
	if err != nil {
		return nil, err
	}
	if !c.subscribed.Swap(true) {
		token := c.client.Subscribe(topicOf(s.opt.Prefix, "cluster")+"/+", 0, s.receiveMarker)
		err = s.awaitMarker(ctx, c, token)
		c.subscribed.Store(err == nil) // else the next call tries again
	}
	for _, m := range s.markers.Range {
		all = append(all, m.(sinks.Marker))
	}
	return all, err
}

func (s *Sink) receiveMarker(_ paho.Client, message paho.Message) {
	var m sinks.Marker
	if json.Unmarshal(message.Payload(), &m) == nil && m.Cluster != "" {
		s.markers.Store(message.Topic(), m)
	} else {
		s.markers.Delete(message.Topic())
	}
}

func (s *Sink) connected(ctx context.Context) (c *connection, err error) {
	err = s.Use(ctx, func() error {
		err := s.ensureConnected(ctx)
		c = s.conn
		return err
	})
	return c, err
}

func (s *Sink) awaitMarker(ctx context.Context, c *connection, token paho.Token) error {
	select {
	case <-token.Done():
		if err := token.Error(); err != nil {
			return fmt.Errorf("%w: %w", sinks.ErrPermanent, err)
		}
		return nil
	case <-c.lost:
		return fmt.Errorf("%w: the broker disconnected: %w", sinks.ErrPermanent, c.why)
	case <-time.After(s.opt.AckTimeout):
		return fmt.Errorf("%w: no acknowledgement within %s", sinks.ErrPermanent, s.opt.AckTimeout)
	case <-ctx.Done():
		return ctx.Err()
	}
}
