package deliver

import (
	"context"
	"time"

	"signalbox/core/outbox"
	"signalbox/sinks"
)

// A sink that every node keeps for itself pauses between writes while it keeps up, so that rows share a transaction
// and its fsync. Nobody is alerted from there, and the rows are safe in the log meanwhile.
const (
	gatherFor = 200 * time.Millisecond

	// A database rewrites whole pages with every commit. It gets a burst of commits at the pace of gatherFor, so that
	// occasional changes show at once; under steady load it gets one every commitEvery.
	commitEvery = 5 * time.Second
	commitBurst = 20

	commitBytes = 4 << 20 // of output; so much is worth a commit at any time
	// revisionBytes replaces commitBytes while most output revises rows. A commit writes only the last revision of
	// each, so a larger one saves most of the work.
	revisionBytes = 16 << 20
	// An outbox must hold commitShare commits, or else waiting rows could be dropped.
	commitShare = 16
)

// Flush makes a sink write the output up to a log entry now, for somebody who waits for it.
func (d *Delivery) Flush(sink string, upTo uint64) {
	for _, w := range d.workers {
		if w.sink.Name() != sink {
			continue
		}
		w.set(func(*Status) { w.awaited = max(w.awaited, upTo) })
		select {
		case w.flush <- struct{}{}:
		default:
		}
	}
}

func (w *worker) isDatabase() bool {
	_, ok := w.sink.(sinks.Historian)
	return ok
}

// readBytes is how much output one write takes.
func (w *worker) readBytes() int {
	switch {
	case !w.isDatabase():
		return ReadBytes >> w.halvings
	case w.revising && w.outbox.MaxBytes() >= commitShare*revisionBytes:
		return revisionBytes
	}
	return commitBytes
}

// maxHalvings of ReadBytes, for a slow link.
const maxHalvings = 5

// fitTimeout keeps the writes to a remote database well within WriteTimeout, or a slow link would never finish one.
func (w *worker) fitTimeout(took time.Duration, err error) {
	switch {
	case took > WriteTimeout/2 && sinks.CanReorder(w.sink):
		w.halvings = min(w.halvings+2, maxHalvings)
	case took < WriteTimeout/8 && err == nil:
		w.halvings = max(w.halvings-1, 0)
	}
}

// mostlyRevisions reports whether three in four rows replace an earlier revision.
func mostlyRevisions(batches []sinks.Batch) bool {
	rows, revised := 0, 0
	for i := range batches {
		rows += len(batches[i].Revisions)
		for _, revision := range batches[i].Revisions {
			if revision > 1 {
				revised++
			}
		}
	}
	return 4*revised > 3*rows
}

// caughtUp notes a write after which nothing was left, and charges it to the budget of commits.
func (w *worker) caughtUp() {
	w.drained = time.Now()
	if w.isDatabase() {
		owed := max(0, time.Until(w.repaid)) + commitEvery
		w.repaid = w.drained.Add(min(owed, commitBurst*commitEvery))
	}
}

// gather waits until the next write is due. It returns false when ctx has ended.
func (w *worker) gather(ctx context.Context, ob *outbox.Outbox) bool {
	if w.sink.Scope() != sinks.EveryNode || w.drained.IsZero() {
		return true
	}
	for least := ob.Stats().Bytes; !w.isAwaited(); {
		wait, size := gatherFor-time.Since(w.drained), ob.Stats().Bytes
		least = min(least, size)
		roomy := ob.MaxBytes() >= commitShare*commitBytes
		if defs, _ := ob.Tables(); roomy && defs == w.prepared && size-least < int64(w.readBytes()/2) {
			wait = max(wait, max(0, time.Until(w.repaid))-(commitBurst-1)*commitEvery)
		}
		if wait <= 0 {
			break
		}
		select {
		case <-time.After(min(wait, gatherFor)):
		case <-w.flush:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func (w *worker) isAwaited() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.awaited > w.status.UpTo
}
