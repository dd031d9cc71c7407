package deliver

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// After an outage that has overflowed the outbox, a database should not wait for its whole backlog before it gets
// current data. So the output is split at an entry near the end of the outbox, and rows take one of three ways:
//
//   - Early: rows after the split are written at once, ahead of the cursor.
//   - Deferred: rows up to the split that results.db can supply are recorded as a gap, and resent later (resend.go).
//   - The rest, including all deletions, is written in log order as the cursor passes it.

const (
	// When a database comes back, the newest liveBytes of rows count as live, but at most 1/liveShare of the outbox.
	liveBytes = 256 << 10
	liveShare = 16
)

// acceptAnyLoss makes Outbox.Read return what is left instead of outbox.ErrGap.
const acceptAnyLoss = math.MaxUint64

// liveFirst lets the output after split overtake the backlog of a database, once the outbox has overflowed.
//
// The worker's position still passes every entry in order, so a new leader needs none of this state. The worker leaves
// out only the rows up to split that a replicated gap covers, and the later rows that were written early. Deletions are
// never written early: PostgreSQL keeps no trace of them, so an older row could reappear.
type liveFirst struct {
	split    uint64     // the last entry of the backlog
	deferred resendable // the rows of the backlog that are left to resending
	upTo     uint64     // the entry that the early writes have reached

	// early has, by table, the schema whose rows may be written early. Rows of another schema could make the sink
	// replace its table while older rows still wait.
	early map[string]*column.Schema
}

// deferBacklog starts liveFirst if the outbox has dropped rows that the sink lacks, or if the sink has failed and
// fallen behind again while such rows are being resent.
func (db *databaseDriver) deferBacklog(ctx context.Context, ob *outbox.Outbox) error {
	if !db.reachable || !db.sink.CanReorder() || !ob.HasPolicy() {
		return nil
	}

	live := min(liveBytes, ob.MaxBytes()/liveShare)
	reached := db.w.upTo()
	if db.live != nil {
		reached = db.live.upTo
	}
	isOpen := func(g outbox.Gap) bool { return g.Sink == db.w.cursor && g.Kind == outbox.Overflow && len(g.Spans) > 0 }
	relapsed := db.interrupted && ob.Tail(4*live) > reached && slices.ContainsFunc(ob.Gaps(), isOpen)
	db.interrupted = false
	if !relapsed && !db.hasOverflow(reached) {
		return nil
	}

	split := ob.Tail(live)
	if split <= reached {
		return nil
	}

	// A table may be written early unless its backlog has a definition that needs a different table in the sink.
	l := &liveFirst{split: split, upTo: split, early: map[string]*column.Schema{sinks.Alerts: nil}}
	_, tables := ob.Tables()
	for _, t := range tables {
		l.early[t.Name] = t.Schema
	}
	backlog := ob.Backlog(db.w.upTo())
	for _, s := range backlog.Spans {
		if versions, _ := ob.Versions(s); !db.shareTable(versions) {
			delete(l.early, s.Table)
		}
	}

	// Defer the backlog of the tables that the sink still needs and that the store can supply later.
	backlog.UpTo = split
	store := db.w.d.store
	backlog.Spans = slices.DeleteFunc(backlog.Spans, func(s outbox.Span) bool {
		skipped := db.w.held[s.Table] != nil || !takesSpan(ob, db.sink, s)
		if skipped || db.w.ahead[s.Table] >= split {
			return true
		}
		return store == nil || !store.isStoring(s.Table)
	})
	if db.wouldRestartResending(ob) {
		backlog.Spans = nil
	}
	backlog, l.deferred = splitBacklog(ob, backlog, db.sink, db.w.d.sinks.Store.Resends)

	if len(backlog.Spans) > 0 {
		if err := db.submit(ctx, fsm.GapStep{Defer: backlog}); err != nil {
			return err
		}
	}
	db.stopResending()
	db.live = l
	return nil
}

// wouldRestartResending reports whether an older gap is partly filled, and the outbox still has the whole backlog. A
// span that grows may have to start over, so on a flaky link that gap would never close if each backlog joined it.
func (db *databaseDriver) wouldRestartResending(ob *outbox.Outbox) bool {
	return slices.ContainsFunc(ob.Gaps(), func(g outbox.Gap) bool {
		isOverflow := g.Sink == db.w.cursor && g.Kind == outbox.Overflow
		return isOverflow && g.Resent > 0 && g.UpTo <= db.w.upTo()
	})
}

// shareTable reports whether the sink keeps the rows of all these definitions in one table, so that it can take them in
// any order.
func (db *databaseDriver) shareTable(versions []sinks.Table) bool {
	current := versions[len(versions)-1]
	return !slices.ContainsFunc(versions, func(t sinks.Table) bool {
		return !db.sink.KeepsTogether(t, current) || !db.sink.KeepsTogether(current, t)
	})
}

// goesEarly reports whether a batch is written ahead of the backlog, except for its deletions.
func (l *liveFirst) goesEarly(b *sinks.Batch) bool {
	schema, ok := l.early[b.Table.Name]
	sameSchema := ok && schema == b.Table.Schema
	return sameSchema && b.Index > l.split && len(b.Replaces) == 0
}

// stepLiveFirst writes the live output, and then some of the backlog.
func (db *databaseDriver) stepLiveFirst(ctx context.Context, ob *outbox.Outbox) error {
	// The outbox may have dropped further output, which the sink has neither written nor given up on (worker.lost).
	if max(db.w.upTo(), db.w.lost) < ob.Stats().Trimmed {
		if err := db.w.handleGap(ctx, ob); err != nil {
			return err
		}
	}

	if err := db.writeEarly(ctx, ob); err != nil {
		return err
	}
	batches, upTo, bytes, err := db.readRest(ob)
	if err != nil {
		return err
	}

	began := time.Now()
	err = db.w.writeOrHoldTables(ctx, batches, upTo)
	db.size.adjust(bytes, time.Since(began), err)
	if err != nil {
		return err
	}

	db.w.withStatus(func(s *Status) {
		s.UpTo = upTo
		s.LastError = ""
	})
	if upTo >= db.live.upTo {
		db.live = nil
	}
	return nil
}

// writeEarly writes the next live output ahead of the cursor, without its deletions.
func (db *databaseDriver) writeEarly(ctx context.Context, ob *outbox.Outbox) error {
	l := db.live
	batches, upTo, err := ob.Read(l.upTo, db.w.readBytes(), acceptAnyLoss) // dropped rows are in the gap
	if err != nil {
		return err
	}

	for table := range db.w.held {
		delete(l.early, table)
	}
	var early []sinks.Batch
	for _, b := range batches {
		if l.goesEarly(&b) && !db.w.skips(&b.Table) && !db.w.alreadyWritten(b) {
			b.Early = true
			early = appendRows(early, b, func(i int) bool { return !row.Deleted(&b, i) })
		}
	}

	_, err = db.writeAside(ctx, db.w.spareUserTables(early))
	if table, ok := sinks.FailedTable(err); ok {
		// From now on the table's rows are written in order, where it is held if it still fails.
		delete(l.early, table)
		return nil
	}
	if err == nil {
		l.upTo = upTo
	}
	return err
}

// readRest collects about one write of the output that is neither deferred nor written early.
func (db *databaseDriver) readRest(ob *outbox.Outbox) (rest []sinks.Batch, upTo uint64, bytes int, err error) {
	upTo = db.w.upTo()
	for began := time.Now(); upTo < db.live.upTo && bytes < db.size.limit() && time.Since(began) < db.size.skipFor(); {
		var batches []sinks.Batch
		if batches, upTo, err = ob.Read(upTo, db.size.limit(), acceptAnyLoss); err != nil {
			return nil, 0, 0, err
		}

		upTo = min(upTo, db.live.upTo)
		batches = slices.DeleteFunc(batches, func(b sinks.Batch) bool {
			return b.Index > upTo || db.w.skips(&b.Table) || db.w.alreadyWritten(b)
		})
		db.observe(batches)
		for _, b := range db.live.rest(batches) {
			rest = append(rest, b)
			bytes += batchBytes(&b)
		}
	}
	return rest, upTo, bytes, nil
}

// rest removes from batches the rows that are deferred or were written early. The batches must be whole entries.
func (l *liveFirst) rest(batches []sinks.Batch) (out []sinks.Batch) {
	// If one entry deletes a row and writes it again, the row is written with its deletion. Both have the same
	// timestamp, so a deletion that arrived later would win.
	type change struct {
		index uint64
		id    [16]byte
	}
	deleted := map[change]bool{}
	for _, b := range batches {
		for i, id := range b.IDs {
			if row.Deleted(&b, i) {
				deleted[change{b.Index, id}] = true
			}
		}
	}

	for _, b := range batches {
		early := l.goesEarly(&b)
		canResend := l.deferred.rowFilter(&b)
		if early && b.Rows == nil {
			continue
		}
		out = appendRows(out, b, func(i int) bool {
			covered := early || (b.Index <= l.split && canResend(i))
			return !covered || deleted[change{b.Index, b.IDs[i]}]
		})
	}
	return out
}

// appendRows appends a batch with only the rows that keep accepts, or nothing if there are none. A batch of alerts is
// appended whole.
func appendRows(out []sinks.Batch, b sinks.Batch, keep func(i int) bool) []sinks.Batch {
	var kept []int32
	for i := range b.IDs {
		if keep(i) {
			kept = append(kept, int32(i))
		}
	}

	switch len(kept) {
	case len(b.IDs):
		return append(out, b)
	case 0:
		return out
	}

	b.Rows = b.Rows.Pick(kept)
	b.IDs = pick(b.IDs, kept)
	b.Revisions = pick(b.Revisions, kept)
	b.Deleted = pick(b.Deleted, kept)
	b.Expired = pick(b.Expired, kept)
	b.Unchanged = pick(b.Unchanged, kept)
	b.Complete = pick(b.Complete, kept)
	b.Expected = pick(b.Expected, kept)
	return append(out, b)
}

// pick returns the values at the ordinals, or nil if values is nil.
func pick[T any](values []T, ordinals []int32) (out []T) {
	for i := 0; values != nil && i < len(ordinals); i++ {
		out = append(out, values[ordinals[i]])
	}
	return out
}

// rejoin releases a held table that works again after the outbox has overflowed, so that its live rows can go first
// too. The worker moves back to that table's position, and marks the other tables as ahead.
func (db *databaseDriver) rejoin(ob *outbox.Outbox, table string, h *heldTable) {
	recovered := h.err == nil && h.lost != 0 && len(db.w.held) == 1
	if !recovered || !db.sink.CanReorder() {
		return
	}
	if !ob.HasPolicy() || !db.hasOverflow(0) {
		return
	}

	_, tables := ob.Tables()
	for _, t := range append(tables, sinks.Table{Name: sinks.Alerts}) {
		if t.Name != table {
			db.w.ahead[t.Name] = max(db.w.ahead[t.Name], db.w.upTo())
		}
	}

	db.w.withStatus(func(s *Status) {
		s.UpTo = h.upTo
		delete(db.w.held, table)
	})
	db.live = nil
	db.interrupted = true
	db.w.prepared = notPrepared
	db.w.logTable(slog.LevelInfo, table, "written again, live rows first")
}
