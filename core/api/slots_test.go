package api

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/core/auth"
	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
	"signalbox/engine/column"
)

// stalledExports is a state whose exports last until they are cancelled, and whose queries are long but instant.
type stalledExports struct{ asked }

func (stalledExports) Each(ctx context.Context, _ string, _ engine.QueryLimits, _ func(*column.Batch) error) error {
	<-ctx.Done()
	return ctx.Err()
}

var longQueries = asked{answer: func(_ context.Context, l engine.QueryLimits) (*column.Batch, error) {
	return numbers(1), l.Held(2 * shortBytes)
}}

func TestTheExportsOfAScopeValueLeaveHalfOfTheSlots(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := NewQueries(stalledExports{longQueries}, QueryLimits{Concurrent: 4, Waiting: 1, Timeout: time.Minute})
		north := restrictedQueries{q, RestrictionOf("scope:depot=north")}
		south := restrictedQueries{q, RestrictionOf("scope:depot=south")}
		downloads, hangUp := context.WithCancel(t.Context())
		for _, depot := range []restrictedQueries{north, north, north, south} {
			go func() { _ = depot.each(downloads, "", nil) }()
			synctest.Wait()
		}
		if c := q.Counts(); c.Running != 3 || c.Waiting != 1 {
			t.Errorf("%+v", c)
		}
		if err := north.each(downloads, "", nil); !strings.Contains(fmt.Sprint(err), "2 of the 4 slots for exports") {
			t.Errorf("an export beyond the queue: %v", err)
		}

		for _, depot := range []restrictedQueries{north, south} {
			a, err := depot.ask(t.Context(), engine.Dialect{}, "")
			if err != nil {
				t.Fatal(err)
			}
			a.Close()
		}

		hangUp()
		synctest.Wait()
		if left := len(q.quotaOf(north.restriction.Grant).exports); left != 0 {
			t.Errorf("%d slots for exports are left over", left)
		}
	})
}

func TestAScopeValueLeavesOneLongSlot(t *testing.T) {
	state := stalledExports{longQueries}
	for slots, share := range map[int]int64{1: 1, 2: 1, 4: 3, 5: 4} {
		bubble.Test(t, func(t *testing.T) {
			q := NewQueries(state, QueryLimits{Concurrent: slots, Waiting: 2, Timeout: time.Minute})
			const north, south auth.Role = "scope:depot=north", "scope:depot=south"
			downloads, hangUp := context.WithCancel(t.Context())
			occupy := func(role auth.Role, count int64) {
				for range count {
					go func() {
						if p := q.newSlot(q.long, RestrictionOf(role)); p.enter(downloads) == nil {
							<-downloads.Done()
							p.leave()
						}
					}()
					synctest.Wait()
				}
			}
			expect := func(role auth.Role, want error, part string) {
				t.Helper()
				a, err := restrictedQueries{q, RestrictionOf(role)}.ask(t.Context(), engine.Dialect{}, "")
				if err == nil {
					a.Close()
				}
				if !errors.Is(err, want) || !strings.Contains(fmt.Sprint(err), part) {
					t.Errorf("%d slots, %s: %v, want %v with %q", slots, role, err, want, part)
				}
			}
			occupy(north, share+1)
			if c := q.Counts(); c.Running != share || c.Waiting != 1 {
				t.Errorf("%d slots: %+v", slots, c)
			}
			limit := fmt.Sprintf("depot=north may use %d of the %d slots", share, slots)
			expect(north, errTimeout, limit)
			occupy(north, 1)
			expect(north, errBusy, limit)
			if slots > 1 {
				expect(south, nil, "")
			}

			occupy(auth.Read, int64(slots)-share) // a caller without a scope may take all the rest
			expect(south, errTimeout, "query_timeout")
			hangUp()
			synctest.Wait()
			expect(north, nil, "")
			expect(south, nil, "")
			if c := q.Counts(); c.Running+c.Waiting != 0 || len(q.long) != 0 {
				t.Errorf("%d slots: left over: %+v", slots, c)
			}
		})
	}
}
