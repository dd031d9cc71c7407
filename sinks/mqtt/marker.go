package mqtt

import (
	"context"
	"encoding/json"
	"errors"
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

// DisableMarkers makes Mark remove the cluster's marker instead of renewing it. Call it before the sink is used.
func (s *Sink) DisableMarkers() { s.unmarked = true }

// Mark implements sinks.Shareable.
func (s *Sink) Mark(ctx context.Context, m sinks.Marker) error {
	if s.unmarked {
		return errors.Join(s.removeMarker(ctx, m.Cluster), s.removeMarker(ctx, m.Was))
	}
	payload, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return s.publishMarker(ctx, m.Cluster, payload)
}

// removeMarker publishes only if the broker has shown the marker, because the topic may be forbidden.
func (s *Sink) removeMarker(ctx context.Context, cluster string) error {
	if _, shown := s.markers.LoadAndDelete(topicOf(s.opt.Prefix, "cluster", cluster)); !shown {
		return nil
	}
	return s.publishMarker(ctx, cluster, nil)
}

func (s *Sink) publishMarker(ctx context.Context, cluster string, payload []byte) error {
	c, err := s.connected(ctx)
	if err != nil {
		return err
	}
	return s.awaitMarker(ctx, c, c.client.Publish(topicOf(s.opt.Prefix, "cluster", cluster), 1, true, payload))
}

// Markers implements sinks.Shareable. It returns those that have arrived so far.
func (s *Sink) Markers(ctx context.Context) (all []sinks.Marker, err error) {
	c, err := s.connected(ctx)
	if err != nil {
		return nil, err
	}
	hasLooked := s.unmarked && s.looked.Swap(true) // once is enough to find a marker to remove
	if !hasLooked && !c.subscribed.Swap(true) {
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
