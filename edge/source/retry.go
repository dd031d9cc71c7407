package source

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"signalbox/internal/panics"
	"signalbox/internal/routine"
)

// These are the pauses between attempts to connect. Jitter is added, so that the agents of one site do not reconnect at
// the same moment.
const (
	firstPause   = 250 * time.Millisecond
	hastyPause   = time.Second     // the maximum for a Hasty queue
	missingPause = 3 * time.Second // the maximum for a missing topic, which must be found soon because windows do not wait for it
	maxPause     = 30 * time.Second
)

// ErrNever marks a permanent error, which retrying cannot fix.
var ErrNever = errors.New("this cannot work")

// ErrMissing marks a topic that the server says does not exist. It has no messages, so it holds no watermark back.
var ErrMissing = errors.New("not found")

// errConnecting is the state of a source or topic before its first attempt has ended.
var errConnecting = errors.New("not connected yet")

// Later is an error with which the server asks for a delay. After is added to the pause before the next attempt.
type Later struct {
	Err   error
	After time.Duration
}

func (l *Later) Error() string { return l.Err.Error() }
func (l *Later) Unwrap() error { return l.Err }

// Keep calls connect repeatedly, with backoff, until ctx ends or connect fails with ErrNever. connect must call Up once
// messages can arrive, and return the reason when they no longer can.
func (q *Queue) Keep(ctx context.Context, log *slog.Logger, connect func(context.Context) error) error {
	err := q.retry(ctx, log, connect, func(err error) bool {
		worked := q.Status().Connected
		q.Down(err)
		return worked
	})
	if err != nil {
		return fmt.Errorf("%s: %w", q.Name, err)
	}
	return nil
}

// KeepEach is like Keep, but retries each topic separately, so that one that fails does not stop the others. KeepEach
// calls Up itself. read must call Failing(topic, nil) once it has stored its position and reported its parts.
func (q *Queue) KeepEach(ctx context.Context, log *slog.Logger, topics []string, read func(context.Context, string) error) error {
	topics = slices.Compact(slices.Sorted(slices.Values(topics)))
	for _, topic := range topics {
		q.Failing(topic, errConnecting)
	}
	q.Up()

	return together(ctx, topics, func(ctx context.Context, topic string) error {
		return q.retry(ctx, log.With("topic", topic),
			func(ctx context.Context) error { return read(ctx, topic) },
			func(err error) bool { return q.Failing(topic, err) == nil })
	})
}

// attempt calls connect, and turns a panic into an error.
func attempt(ctx context.Context, log *slog.Logger, connect func(context.Context) error) (err error) {
	defer panics.Process(log).Recover("a source", &err)
	return connect(ctx)
}

// retry is the loop behind Keep and KeepEach. failed records an error and reports whether the attempt had worked until
// then, which resets the backoff.
func (q *Queue) retry(ctx context.Context, log *slog.Logger, connect func(context.Context) error, failed func(error) bool) error {
	backoff := routine.Backoff{First: firstPause}
	lastLogged := ""
	for {
		err := attempt(ctx, log, connect)
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, ErrNever) {
			return err
		}

		if err == nil {
			err = errors.New("the other side has ended the connection")
		}

		if failed(err) {
			backoff.Reset()
			lastLogged = ""
		}
		if err.Error() != lastLogged { // A repeated error is logged only once.
			lastLogged = err.Error()
			log.Warn("no messages; the next attempt follows", "source", q.Name, "error", err)
		}

		backoff.Max = q.longestPause(err)
		wait := routine.Jitter(backoff.Next(), rand.Int64N)
		if later := (*Later)(nil); errors.As(err, &later) {
			wait += later.After
		}
		if !routine.Pause(ctx, wait) {
			return nil
		}
	}
}

// longestPause returns how long the pause before the next attempt may grow while attempts fail with err.
func (q *Queue) longestPause(err error) time.Duration {
	switch {
	case q.Hasty:
		return hastyPause
	case errors.Is(err, ErrMissing):
		return missingPause
	}
	return maxPause
}
