package deliver

import (
	"context"
	"slices"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/sinks"
)

// databaseDriver brings an external database back in line with the store. Stamps detect lost writes (stamp.go), live
// rows overtake a backlog (livefirst.go), and gaps are resent (resend.go).
//
// None of its state has to survive a term, because the cursor, the gaps and the last stamp are replicated. A page of
// rows to resend is valid only while observe sees every change to its table. Code that writes or skips output without
// calling observe must therefore call stopResending.
type databaseDriver struct {
	w    *worker
	sink *sinkset.Sink

	// logTime is the log time up to which all tables that are not held are written, in µs. It is 0 while unknown.
	logTime int64
	stamps  stamping
	live    *liveFirst // nil while all output is written in order

	// The connection.
	reachable   bool // the sink has answered since the last failure
	interrupted bool // the sink has failed since deferBacklog last checked
	halvings    int  // how often ReadBytes is halved; see fitTimeout
	size        writeSize

	// Resending.
	resending      *resending  // the page that is being read or written, or nil
	newest         *newestRows // belongs to the span that is being resent; may be nil
	pageRows       int         // size of the next page, if that exceeds the constant pageRows
	resendAt       time.Time   // resending pauses until then after an error
	resendFailures int         // consecutive errors
	failedSpans    []string    // tables that have failed, and wait until the others have had their turn
}

// start resets the driver to the replicated state, in a new term or after a snapshot was restored.
func (db *databaseDriver) start(ob *outbox.Outbox) {
	db.logTime = 0
	db.live = nil
	db.stamps = stamping{due: true}
	db.stamps.expected, _ = ob.Stamp(db.w.cursor)
	db.interrupt()
	db.stopResending()
}

// interrupt notes that the database may be unreachable, and may have fallen behind.
func (db *databaseDriver) interrupt() {
	db.reachable = false
	db.interrupted = true
}

// reach notes that the worker has read the output up to a log time.
func (db *databaseDriver) reach(logTime int64) { db.logTime = max(db.logTime, logTime) }

func (db *databaseDriver) isLiveFirst() bool { return db.live != nil }

// maxHalvings is how often ReadBytes may be halved for a slow link.
const maxHalvings = 5

// linkBytes returns how much output one write may send over the link to the sink.
func (db *databaseDriver) linkBytes() int { return ReadBytes >> db.halvings }

// fitTimeout keeps the writes to a remote database well within WriteTimeout, or a slow link would never finish one.
func (db *databaseDriver) fitTimeout(took time.Duration, err error) {
	switch {
	case took > WriteTimeout/2 && db.sink.CanReorder():
		db.halvings = min(db.halvings+2, maxHalvings)
	case took < WriteTimeout/8 && err == nil:
		db.halvings = max(db.halvings-1, 0)
	}
}

// hasOverflow reports whether the sink has an Overflow gap that reaches beyond an entry.
func (db *databaseDriver) hasOverflow(after uint64) bool {
	return slices.ContainsFunc(db.w.outbox.Gaps(), func(g outbox.Gap) bool {
		return g.Sink == db.w.cursor && g.Kind == outbox.Overflow && g.UpTo > after
	})
}

// onlyDeferred reports whether the sink's rows after an entry have left the outbox only because a job continued without
// the sink, and not because of an overflow.
func (db *databaseDriver) onlyDeferred(after uint64) bool {
	return db.sink.CanReorder() && db.w.outbox.HasPolicy() && !db.hasOverflow(after)
}

// spareOtherClusters clears Batch.Replaces if another cluster writes to the same destination. The sink would mistake
// that cluster's rows for rows that a restore has lost, and delete them.
func (db *databaseDriver) spareOtherClusters(ctx context.Context, batches []sinks.Batch) []sinks.Batch {
	replaces := slices.ContainsFunc(batches, func(b sinks.Batch) bool { return len(b.Replaces) > 0 })
	if !replaces || db.w.d.opts.MayReplace == nil || db.w.d.opts.MayReplace(ctx, db.sink.Sink) {
		return batches
	}

	batches = slices.Clone(batches)
	for i := range batches {
		batches[i].Replaces = nil
	}
	return batches
}

// writeAside writes resent or early batches, which leave the cursor where it is.
func (db *databaseDriver) writeAside(ctx context.Context, batches []sinks.Batch) (sent uint64, err error) {
	cursor := db.w.completeUpTo(db.w.upTo(), nil)
	sent, refused, err := db.w.writeOwnedPeriods(ctx, batches, cursor)
	if err != nil {
		return 0, err
	}
	if len(refused) > 0 {
		db.w.d.ack(db.w.cursor, cursor, refused)
	}
	return sent, nil
}

// submit replicates a change to the gaps of this sink.
func (db *databaseDriver) submit(ctx context.Context, step fsm.GapStep) error {
	step.Sink = db.w.cursor
	ctx, cancel := context.WithTimeout(ctx, AckEvery*5)
	defer cancel()
	_, err := db.w.d.opts.Submit.Submit(ctx, fsm.GapItem(step))
	return err
}
