package deliver

import (
	"context"
	"time"

	"signalbox/core/fsm/outbox"
	"signalbox/sinks"
)

// A sink that every node writes pauses between writes while it keeps up, so that rows share a transaction and its
// fsync. The delay is harmless: no notifications are sent from such a sink, and the rows are safe in the log.
const (
	gatherFor = 200 * time.Millisecond

	// The store rewrites whole pages with every commit, so its commits are limited by a token bucket. It gets a burst
	// of commitBurst commits, gatherFor apart, so that occasional changes show at once. Under steady load it gets one
	// every commitEvery.
	commitEvery = 5 * time.Second
	commitBurst = 20
	// A commit counts once more for every burstRows rows. Rows that are stored by hashed ID rewrite a page each, so a
	// whole burst of large commits would rewrite their table many times.
	burstRows = 1000

	// commitBytes is how much output justifies a commit at any time.
	commitBytes = 4 << 20
	// revisionBytes replaces commitBytes while much output revises rows. A commit writes only the last revision of
	// each, so a larger one saves most of the work.
	revisionBytes = 16 << 20
	// An outbox must hold commitShare commits, or else waiting rows could be dropped.
	commitShare = 16
)

// Flush makes a sink write the output up to a log entry without pausing, because a caller is waiting for it.
func (d *Delivery) Flush(sink string, upTo uint64) {
	for _, w := range d.workers {
		if w.sink.Name() == sink {
			w.store.hurry(upTo)
		}
	}
}

// hurry implements Flush. Any goroutine may call it.
func (st *storeDriver) hurry(upTo uint64) {
	st.w.withStatus(func(*Status) { st.awaited = max(st.awaited, upTo) })
	select {
	case st.flush <- struct{}{}:
	default:
	}
}

// limitsCommits reports whether the sink has a budget of commits. The file sink has none, and only pauses for
// gatherFor.
func (st *storeDriver) limitsCommits() bool { return st.sink.Historian != nil }

// commitSize is how many bytes of output one commit takes.
func (st *storeDriver) commitSize() int {
	if st.revising && st.w.outbox.MaxBytes() >= commitShare*revisionBytes {
		return revisionBytes
	}
	return commitBytes
}

// gatherBytes returns how much waiting output ends the pause: enough to fill half a commit after merging.
func (st *storeDriver) gatherBytes(ob *outbox.Outbox) int64 {
	return min(int64(float64(st.w.readBytes()/2)*max(1, st.reduction)), ob.MaxBytes()/commitShare)
}

// skipPause lets the next write follow at once.
func (st *storeDriver) skipPause() { st.drained = time.Time{} }

// caughtUp records a write that has drained the outbox, and charges it to the budget of commits. The token bucket is
// kept as a single time, burstRestoredAt. Each commit moves that time commitEvery further into the future, and the
// bucket is empty when it is commitBurst*commitEvery away.
func (st *storeDriver) caughtUp(rows uint64) {
	st.drained = time.Now()
	if st.limitsCommits() {
		commits := 1 + rows/burstRows
		owed := max(0, time.Until(st.burstRestoredAt)) + time.Duration(commits)*commitEvery
		st.burstRestoredAt = st.drained.Add(min(owed, commitBurst*commitEvery))
	}
}

// awaitNextWrite waits until the next write is due. It returns false when ctx has ended.
func (st *storeDriver) awaitNextWrite(ctx context.Context, ob *outbox.Outbox) bool {
	if st.sink.Scope() != sinks.EveryNode || st.drained.IsZero() {
		return true
	}

	// least is the smallest size of the outbox during this pause, so size-least estimates the output that has arrived
	// since.
	for least := ob.Stats().Bytes; !st.isAwaited(); {
		wait := gatherFor - time.Since(st.drained)
		size := ob.Stats().Bytes
		least = min(least, size)
		roomy := ob.MaxBytes() >= commitShare*commitBytes

		// Wait for the budget of commits only while no definition has changed and little output is waiting.
		if defs, _ := ob.Tables(); roomy && defs == st.w.prepared && size-least < st.gatherBytes(ob) {
			untilBucketFull := max(0, time.Until(st.burstRestoredAt))
			untilNextToken := untilBucketFull - (commitBurst-1)*commitEvery
			wait = max(wait, untilNextToken)
			if paced := st.w.d.opts.Paced; paced != nil && paced() {
				wait = commitEvery
			}
		}

		if wait <= 0 {
			break
		}
		select {
		case <-time.After(min(wait, gatherFor)):
		case <-st.flush:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// isAwaited reports whether a caller of Flush is waiting for output that is not written yet.
func (st *storeDriver) isAwaited() bool {
	st.w.mu.Lock()
	defer st.w.mu.Unlock()
	return st.awaited > st.w.status.UpTo
}
