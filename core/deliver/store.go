package deliver

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/internal/routine"
	"signalbox/sinks"
)

// storeDriver does what the node's store needs: group commit (groupcommit.go), mirroring resets, renewal, copies from
// other nodes (copy.go) and maintenance. It also reads the pages that the drivers of databases resend.
type storeDriver struct {
	w    *worker
	sink *sinkset.Sink

	// Group commit.
	drained         time.Time     // when the last write ended, or zero if the next write is not to pause
	revising        bool          // oftenRevises held for the last write
	reduction       float64       // rows read per row written in the last write, after merging
	burstRestoredAt time.Time     // when the whole burst of commits is available again
	awaited         uint64        // the entry that callers of Flush wait for; any goroutine changes it under w.mu
	flush           chan struct{} // signals that awaited has changed

	// Mirroring, which deletes the stored rows of tables that were reset. The first three are the last answer of
	// Options.Lives.
	declared uint64            // the version of the declarations; 0 forces another call
	since    uint64            // the entry that the sink must reach before it mirrors
	began    map[string]string // nil once the sink has been told
	mirrored atomic.Uint64     // the version of the declarations that the sink has mirrored
}

// checkLog renews a sink that is ahead of the log, because another cluster filled it or the log was restored.
// Otherwise it would skip the entries up to its cursor.
func (st *storeDriver) checkLog() error {
	renewer := st.sink.Renewer
	opts := &st.w.d.opts
	// Check Current first, because Applied is too low while the log is being replayed.
	if renewer == nil || opts.Applied == nil || !opts.Current() {
		return nil
	}

	if at := opts.Applied(); st.w.upTo() > at {
		why := fmt.Sprintf("it had entry %d of another log (this one is at %d)", st.w.upTo(), at)
		return cmp.Or(renewer.Renew(why), sinks.ErrRenewed)
	}
	return nil
}

// mirror tells the sink which tables were reset, once it has all the rows from before the reset.
func (st *storeDriver) mirror() error {
	m := st.sink.Mirror
	if m == nil || st.w.d.opts.Lives == nil {
		return nil
	}

	if version, index, began := st.w.d.opts.Lives(st.declared); version != st.declared {
		st.declared = version
		st.since = index
		st.began = began
	}

	if st.began == nil || st.w.upTo() < st.since {
		return nil
	}
	for table := range st.w.held {
		delete(st.began, table)
	}
	if err := m.Mirror(st.began, st.w.d.opts.Shown); err != nil {
		return fmt.Errorf("mirroring reset tables: %w", err)
	}

	st.began = nil
	st.mirrored.Store(st.declared)
	return nil
}

// mirrorAgain makes the next step mirror all tables, whether or not the declarations have changed.
func (st *storeDriver) mirrorAgain() { st.declared = 0 }

// maintain lets the sink do some of its background work, and reports whether more is due.
func (st *storeDriver) maintain(ctx context.Context) (more bool) {
	return st.sink.Maintain(ctx)
}

// readPage waits until the store has the output up to an entry, and reads a page. Any goroutine may call it.
func (st *storeDriver) readPage(ctx context.Context, p *page, upTo uint64) error {
	st.hurry(upTo)
	for began := time.Now(); st.w.d.TableUpTo(st.sink.Name(), p.span.Table) < upTo || !st.hasMirrored(p.declaredVersion); {
		if !routine.Pause(ctx, storedPoll) || time.Since(began) > WriteTimeout {
			return fmt.Errorf("results.db has not reached log index %d", upTo)
		}
	}

	if p.span.Table != sinks.Alerts {
		return p.readRows(ctx, st.sink.RowStore, st.sink.RowPager)
	}
	if st.sink.AlertHistorian != nil {
		return p.readAlerts(ctx, st.sink.AlertHistorian)
	}
	return nil
}

// hasMirrored reports whether the store has emptied the tables that were reset, up to a version of the declarations.
func (st *storeDriver) hasMirrored(version uint64) bool {
	return st.sink.Mirror == nil || st.mirrored.Load() >= version
}

// isStoring reports whether the store is taking the rows of a table. Any goroutine may call it.
func (st *storeDriver) isStoring(table string) (ok bool) {
	st.w.withStatus(func(s *Status) { ok = s.LastError == "" && s.gap == "" && st.w.held[table] == nil })
	return ok
}

// lacksRows reports whether the store is known to have lost or missed rows. Any goroutine may call it.
func (st *storeDriver) lacksRows() (lacks bool) {
	st.w.withStatus(func(s *Status) { lacks = s.Missing != "" || s.gap != "" })
	return lacks
}
