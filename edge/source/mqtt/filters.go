package mqtt

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"
)

// SetFilters changes the subscription without reconnecting. It unsubscribes from the old filters only after the broker
// has granted the new ones and commit has succeeded. Otherwise the old filters stay. If there is no connection, the
// next one makes the change.
func (s *Source) SetFilters(ctx context.Context, filters []string, commit func() error) (err error) {
	s.subscribing.Lock()
	defer s.subscribing.Unlock()

	old := s.filters
	c := s.subscribed
	s.useFilters(filters)
	if c == nil || slices.Equal(old, filters) {
		if err = commit(); err != nil {
			s.useFilters(old)
		}
		return err
	}

	committed := false
	err = s.resubscribe(ctx, c, true, func(refused []string) error {
		if slices.ContainsFunc(refused, func(f string) bool { return !slices.Contains(old, f) }) {
			return Refused(refused)
		}
		err := commit()
		committed = err == nil
		return err
	})
	if committed {
		return nil // If unsubscribing failed, the next connection tries again.
	}

	// Roll back to the old filters.
	s.useFilters(old)
	return errors.Join(err, s.resubscribe(ctx, c, true, nil))
}

func (s *Source) useFilters(filters []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.filters = filters
	s.copies.possible = overlap(filters)
}

const (
	// handoverGrace allows for copies that are in transit when the old filters are unsubscribed.
	handoverGrace = 2 * time.Second

	// maxHandover ends a handover under sustained load, which looks like a broker queue that never empties.
	maxHandover = 10 * time.Minute

	// fullWindow is the number of unacknowledged messages at which the broker's in-flight window is assumed to be full.
	// It is more than the agent gathers, and nearly all that Mosquitto sends at once.
	fullWindow = 16
)

// handover is the short period in which both the old and the new filters are subscribed. A broker may then send a
// message once for each. Unlike copyDetector, a handover has no time to learn whether this broker does so.
type handover struct {
	ending []string // the old filters; nil when no handover is in progress
	since  time.Time
	until  time.Time

	// These fields describe the last message, if a copy of it may follow. Otherwise hash is 0.
	hash  uint64
	at    time.Time
	entry *entry // nil with QoS 0
}

// startHandover starts a handover from the filters in ending, if there are any. It replaces one that is in progress.
func (s *Source) startHandover(ending []string, lasts time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(ending) > 0 {
		h := &s.handover
		now := s.now()
		h.ending = ending
		h.since = now
		h.until = now.Add(lasts)
	}
}

// prolongHandover extends the handover while the broker may have a backlog. A broker queues messages only while its
// in-flight window is full, and copies may be at the end of that queue. It is called with the number of messages that
// are about to be acknowledged, and with mu held.
func (s *Source) prolongHandover(acked int) {
	if h := &s.handover; h.ending != nil && acked+s.Queue.Status().Waiting >= fullWindow {
		// The broker could not send a copy of the last message before this acknowledgement, so copyWithin starts again.
		h.at = s.now()
		if h.until.Before(h.at.Add(handoverGrace)) {
			h.until = h.at.Add(handoverGrace)
		}
	}
}

// isHandoverCopy reports whether a message is a copy of the previous one, caused by a handover. If so, it counts the
// copy and arranges its acknowledgement. e is nil for QoS 0. The caller holds mu.
func (s *Source) isHandoverCopy(topic string, hash uint64, e *entry, now time.Time) bool {
	h := &s.handover
	if !now.Before(h.until) || now.Sub(h.since) >= maxHandover {
		h.ending = nil
		return false
	}

	if h.hash == hash && now.Sub(h.at) < copyWithin && (e == nil) == (h.entry == nil) {
		h.hash = 0
		if e != nil {
			s.addCopy(h.entry, e)
		} else {
			s.stats.Copies++
		}
		return true
	}

	// A copy may follow if the topic matches both an old and a new filter.
	matches := func(filter string) bool { return levelsMatch(strings.Split(filter, "/"), strings.Split(topic, "/")) }
	h.hash = 0
	if slices.ContainsFunc(h.ending, matches) && slices.ContainsFunc(s.filters, matches) {
		h.hash = hash
		h.at = now
		h.entry = e
	}
	return false
}
