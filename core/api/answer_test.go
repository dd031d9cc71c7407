package api

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/core/memory"
	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
	"signalbox/engine/column"
)

// The query that takes over a slot must not be refused because of its predecessor's working memory.
func TestWorkingMemoryIsReleasedBeforeTheSlot(t *testing.T) {
	const workingBytes = 2 * shortBytes
	state := asked{answer: func(_ context.Context, l engine.QueryLimits) (*column.Batch, error) {
		return numbers(1), l.Held(workingBytes)
	}}
	for name, finish := range map[string]func(*Answer) error{
		"Keep":  func(a *Answer) error { return a.Keep(true, func() {}) },
		"Close": func(a *Answer) error { a.Close(); return nil },
	} {
		bubble.Test(t, func(t *testing.T) {
			pool := &memory.Pool{Max: workingBytes + smallAnswer}
			q := NewQueries(state, QueryLimits{Concurrent: 1, Timeout: time.Minute, Pool: pool})
			a, err := q.Ask(t.Context(), engine.Dialect{}, "SELECT 1")
			if err != nil {
				t.Fatal(err)
			}
			defer a.Close()

			token := <-q.long // without its token, the answer blocks at the moment it frees the slot
			done := make(chan error)
			go func() { done <- finish(a) }()
			synctest.Wait()

			next := pool.Share()
			defer next.Release()
			if err := next.Hold(workingBytes); err != nil {
				t.Errorf("%s: the next query is refused: %v", name, err)
			}
			q.long <- token
			if err := <-done; err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
