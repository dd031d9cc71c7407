package cassandra

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocql/gocql"
	"golang.org/x/sync/errgroup"

	"signalbox/internal/panics"
)

const (
	retryPause = 100 * time.Millisecond // the pause between rounds
	idleRounds = 3                      // a write fails after this many consecutive rounds that store nothing
	maxStored  = 1 << 18                // limits the remembered changes; further ones are sent again by a repeated Write
)

// change identifies what one log entry does to one row of a Cassandra table.
type change struct {
	table string
	id    [16]byte
	time  int64
}

// ackedChanges has the changes that Cassandra has acknowledged since the last successful Write. A repeated Write
// leaves them out, so even a cluster that is too slow for a whole Write makes progress.
type ackedChanges struct {
	mu  sync.Mutex
	set map[change]bool
}

func (s *ackedChanges) add(c change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.set == nil {
		s.set = map[change]bool{}
	}
	if c.table != "" && len(s.set) < maxStored {
		s.set[c] = true
	}
}

// without removes the acknowledged statements from list. Like clear, it takes no lock, so it must not run concurrently
// with send.
func (s *ackedChanges) without(list []statement) []statement {
	return slices.DeleteFunc(list, func(st statement) bool { return s.set[st.change] })
}

func (s *ackedChanges) clear() { clear(s.set) }

// send executes statements in rounds. It repeats those that time out or meet an overloaded node, as long as some get
// through.
func (s *Sink) send(ctx context.Context, list []statement) error {
	for idle := 0; ; {
		left, err := s.round(ctx, list)
		if err == nil || !isTransient(err) {
			return err
		}

		idle++
		if len(left) < len(list) {
			idle = 0
		}
		if idle == idleRounds {
			return err
		}

		list = left
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return err
		}
	}
}

// round keeps Concurrency requests in flight, and returns the statements that are not stored. It stops early once
// Concurrency requests have failed in a row, so that it adds no load to a cluster in trouble.
func (s *Sink) round(ctx context.Context, list []statement) (left []statement, err error) {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(s.opt.Concurrency)
	var failures atomic.Int64           // consecutive transient failures
	var transient atomic.Pointer[error] // the last of those errors
	done := make([]bool, len(list))

	for _, request := range requests(list) {
		if running.Err() != nil || failures.Load() >= int64(s.opt.Concurrency) {
			break
		}
		group.Go(func() (fatal error) {
			defer panics.From(ctx).Recover("a request to Cassandra", &fatal)
			err := s.executeAll(running, list, request)
			switch {
			case err == nil:
				failures.Store(0)
				for _, i := range request {
					done[i] = true
					s.acked.add(list[i].change)
				}
			case isTransient(err):
				failures.Add(1)
				transient.Store(&err)
			default:
				return err
			}
			return nil
		})
	}

	err = group.Wait()
	if last := transient.Load(); last != nil {
		err = cmp.Or(err, *last)
	}

	for i := range list {
		if !done[i] {
			left = append(left, list[i])
		}
	}
	if len(left) == 0 {
		return nil, nil
	}
	return left, cmp.Or(err, ctx.Err())
}

// execute sends one statement, and attributes an error to its row or its table where it can.
func (s *Sink) execute(ctx context.Context, st *statement) error {
	err := s.session.Query(st.cql, st.args...).WithContext(ctx).Exec()
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), "expiration date") && !st.to.withoutTTL:
		return expiryError{err, st.to}
	case st.toUserTable:
		return attributeToTable(st.table, classifyForUserTable(fmt.Errorf("%s: %w", st.what, err)))
	}
	return attributeToTable(st.table, classify(fmt.Errorf("%s: %w", st.what, err)))
}

// isTransient reports whether a retry on the same session may succeed after err.
func isTransient(err error) bool {
	codes := []int{gocql.ErrCodeOverloaded, gocql.ErrCodeBootstrapping, gocql.ErrCodeUnavailable}
	var request gocql.RequestError
	return timedOut(err) || (errors.As(err, &request) && slices.Contains(codes, request.Code()))
}
