package deliver

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/internal/panics"
	"signalbox/sinks"
)

// Resending fills the gaps of a sink from results.db, a page at a time, and only while no live output waits. A gap
// (outbox.Gap) has a span of rows for each table. A page is the next part of a span that is read into memory, and a
// slice is the part of a page that one write sends.
//
// A page is read in its own goroutine, once results.db has everything that the sink has. Rows that live output changes
// from then on are taken out of the page. So each resent row is the newest as of the sink's position. It gets the log
// time of that position, so it replaces older writes and yields to all later ones. Resending never deletes.

// storedPoll is how often the reader of a page checks whether results.db has caught up.
const storedPoll = 5 * time.Millisecond

// resending is a page that is being read or written. It becomes invalid when the gap, the definitions or the outbox
// change, or when its table is held.
type resending struct {
	page
	// progress and definitions identify the state of the gap and the tables for which the page was started.
	progress    outbox.Progress
	definitions int

	changed   map[engine.RowID]bool // the rows that live output has changed since then
	written   int                   // how many rows of the page have been processed
	rowsSent  uint64                // how many of those the sink has stored
	route     outbox.Route
	abandoned bool // some rows were skipped because their former destination does not fit them

	endpointRows int // the current limit of rows per write to an endpoint

	cancel context.CancelFunc
	read   chan struct{} // closed when page and err may be used
	err    error
}

// resends reports whether this node fills a kind of gap of a sink. An endpoint gets only what an operator asks for.
func (d *Delivery) resends(sink *sinkset.Sink, kind outbox.GapKind) bool {
	return d.sinks.FillsGaps(sink) || (kind == outbox.Requested && d.sinks.Syncs(sink))
}

// observe must see all live output before it is written. It records which rows of the current page have changed.
func (db *databaseDriver) observe(batches []sinks.Batch) {
	for i := range batches {
		b := &batches[i]
		db.reach(b.Time)
		db.newest.observe(b)
		if r := db.resending; r != nil && b.Table.Name == r.progress.Table {
			for j, id := range b.IDs {
				if !b.Table.AppendOnly || b.Revisions[j] > 1 || b.Deleted[j] { // any other row is new, so it is not in the page
					r.changed[id] = true
				}
			}
			if len(r.changed) > maxChanged {
				db.stopResending()
			}
		}
	}
}

// maxChanged bounds the memory for a page that takes long to read. Beyond it, the page is read again.
const maxChanged = 1 << 20

// stopResending discards the current page, after waiting for its reader to stop.
func (db *databaseDriver) stopResending() {
	if r := db.resending; r != nil {
		r.cancel()
		<-r.read
		db.resending = nil
	}
	db.newest = nil
}

// pageRead returns a channel that is closed when the current page has been read, or nil if there is no page.
func (db *databaseDriver) pageRead() <-chan struct{} {
	if db.resending == nil {
		return nil
	}
	return db.resending.read
}

// resend takes one step of resending: it starts reading a page, writes a slice of it, or finishes a span. The sink must
// have all live output. It reports whether another step can follow at once.
func (db *databaseDriver) resend(ctx context.Context, ob *outbox.Outbox) (more bool) {
	if db.sink.Scope() != sinks.Leader || db.logTime == 0 || time.Now().Before(db.resendAt) {
		return false
	}

	if tried, err := db.fill(ctx, ob); tried {
		return db.noteResend(err)
	}

	gap, span, found := db.nextSpan(ob)
	definitions, _ := ob.Tables()

	// Done is set for a span that is skipped below. For a span that is resent, writePage replaces it.
	progress := outbox.Progress{Gap: gap.ID, Version: gap.Version, Table: span.Table, Next: span.From,
		Position: span.Position, Done: true}
	if r := db.resending; r != nil {
		if !found || r.progress != progress || r.definitions != definitions {
			db.stopResending()
		}
	}

	var err error
	switch {
	case !found || definitions != db.w.prepared:
		return false
	case !takesSpan(ob, db.sink, span) || span.From > span.To:
		err = db.advance(ctx, progress)
	case db.resending == nil:
		next := &resending{gap: gap, span: span, progress: progress, definitions: definitions}
		db.beginPage(ctx, ob, next)
		return false
	default:
		select {
		case <-db.resending.read:
			err = db.writePage(ctx, ob)
		default:
			return false
		}
	}

	if err != nil && !db.keepsPage(err) {
		db.stopResending()
		db.failedSpans = append(db.failedSpans, span.Table)
	}
	return db.noteResend(err)
}

// pageAttempts is how many writes of a page may fail in a row before other tables get their turn.
const pageAttempts = 3

// keepsPage reports whether the current page is continued after a write error. Over a flaky link, a large page might
// otherwise never finish. An endpoint always keeps its page, because it would treat the repeated rows as new.
func (db *databaseDriver) keepsPage(err error) bool {
	_, ofTable := sinks.FailedTable(err)
	isRead := db.resending != nil && db.resending.err == nil
	mayRetry := !ofTable && db.resendFailures < pageAttempts
	return isRead && (db.sink.Endpoint != nil || mayRetry)
}

// noteResend records the outcome of a step, and reports whether it succeeded. After an error, resending backs off, but
// live output does not.
func (db *databaseDriver) noteResend(err error) bool {
	text := ""
	if err == nil {
		db.resendFailures = 0
	} else {
		db.resendFailures++
		db.resendAt = time.Now().Add(db.w.backoff(db.resendFailures))
		text = err.Error()
	}
	db.w.withStatus(func(s *Status) { s.resendError = text })
	return err == nil
}

// nextSpan finds work: the rest of a span to resend, or a span of a table that the sink does not take. A table that has
// failed gets its next turn after the others.
func (db *databaseDriver) nextSpan(ob *outbox.Outbox) (outbox.Gap, outbox.Span, bool) {
	for _, g := range ob.Gaps() {
		resends := db.w.d.resends(db.sink, g.Kind)
		for _, s := range g.Spans {
			due := resends && db.w.held[s.Table] == nil && g.UpTo <= db.w.upTo()
			waits := g.Sink != db.w.cursor || slices.Contains(db.failedSpans, s.Table)
			if !waits && (due || !takesSpan(ob, db.sink, s)) {
				return g, s, true
			}
		}
	}

	if db.failedSpans != nil {
		db.failedSpans = nil
		return db.nextSpan(ob)
	}
	return outbox.Gap{}, outbox.Span{}, false
}

// alertHistory stands in for the table of a span of alerts. It has the same retention as past alerts.
var alertHistory = sinks.Table{Time: "at", AppendOnly: true,
	Schema: &column.Schema{Fields: []column.Field{{Name: "at", Type: column.Of(column.Timestamp)}}}}

// beginPage completes r, makes it the current page, and starts reading it in the background.
func (db *databaseDriver) beginPage(ctx context.Context, ob *outbox.Outbox, r *resending) {
	r.table = alertHistory
	_, tables := ob.Tables()
	if i := slices.IndexFunc(tables, func(t sinks.Table) bool { return t.Name == r.span.Table }); i >= 0 {
		r.table = tables[i]
	}

	if keeps := db.sink.Retention(r.table).Microseconds(); keeps > 0 {
		r.expired = db.logTime - keeps
	}
	if db.w.d.opts.Lives != nil {
		r.declaredVersion, _, _ = db.w.d.opts.Lives(0)
	}
	if ob.HasPolicy() {
		r.limit = max(db.pageRows, pageRows)
	}

	r.route = ob.Route(r.span.Table)
	r.restores = ob.Restores()
	r.changed = map[engine.RowID]bool{}
	r.endpointRows = firstEndpointRows
	r.read = make(chan struct{})
	r.err = db.prepareNewest(ctx, r)
	if r.err != nil {
		r.cancel = func() {}
		db.resending = r
		close(r.read)
		return
	}

	newest := db.newest
	ctx, r.cancel = context.WithCancel(ctx)
	db.resending = r
	stats := ob.Stats()
	upTo := min(db.w.upTo(), max(stats.Newest, stats.Trimmed)) // later entries had no output
	go func() {
		defer close(r.read)
		defer panics.From(ctx).Recover("reading rows to resend", &r.err)
		r.err = db.w.d.store.readPage(ctx, &r.page, upTo)
		if r.err == nil {
			r.err = newest.read(ctx, db.w.d.store.sink.RowStore)
		}
	}()
}

// writePage writes the next slice of the page, and replicates the progress after the last.
func (db *databaseDriver) writePage(ctx context.Context, ob *outbox.Outbox) error {
	r := db.resending
	if r.err != nil {
		return r.err
	}
	if r.written < r.len() {
		// The write may find that the database was restored, which discards the page and so changes db.resending.
		if err := db.writeSlice(ctx, r); err != nil || r.written < r.len() || db.resending != r {
			return err
		}
	}

	// The page is finished.
	progress := r.progress
	progress.Rows = r.rowsSent
	progress.Stamp = db.stamps.covering()
	progress.Lost = r.gap.Kind != outbox.Requested && r.span.Table != sinks.Alerts && db.isIncomplete(ob, &r.page)
	progress.Lost = progress.Lost || r.abandoned
	progress.Done = !r.more
	progress.Next = r.next.Time
	progress.Position = r.next.Position

	// stopResending also clears db.newest, which the next page of the same span still needs.
	newest := db.newest
	db.stopResending()
	if r.more {
		db.newest = newest
	}
	return db.advance(ctx, progress)
}

// writeSlice writes the next rows or alerts of a page, and adapts the sizes of later writes and pages.
func (db *databaseDriver) writeSlice(ctx context.Context, r *resending) error {
	var batches []sinks.Batch
	to, bytes := r.slice(r.written, db.size.limit())
	perRow := bytes / (to - r.written)
	to = db.w.endpoint.limitSlice(r, to)

	if r.span.Table != sinks.Alerts {
		batches = r.address(db.sink, r.rowBatches(r.written, to, r.changed, db.logTime))
		batches = db.newest.dropOutdated(batches)
	} else {
		batches = db.applyTombstones(r.alertBatches(r.written, to, db.alertStates(), db.logTime))
	}

	began := time.Now()
	sent, err := db.writeAside(ctx, batches)

	// Rows may be addressed to a destination that the table had before an edit. If the write fails with a mismatch,
	// give up those rows and write the others.
	former := func(b sinks.Batch) bool { return !db.w.sameOutput(&b.Table, &r.table) }
	if errors.Is(err, sinks.ErrMismatch) && slices.ContainsFunc(batches, former) {
		r.abandoned = true
		sent, err = db.writeAside(ctx, slices.DeleteFunc(batches, former))
	}

	db.size.adjust(int(sent)*perRow, time.Since(began), err)
	if err != nil {
		return err
	}
	db.pageRows = min(pageWrites*db.size.bytes/perRow, maxPageRows)
	r.endpointRows = nextWriteRows(r.endpointRows, to-r.written, time.Since(began))
	r.written = to
	r.rowsSent += sent
	return nil
}

// applyTombstones removes the resent transitions that a tombstone covers. The page may have been read before results.db
// erased them, and the sink may have been purged since.
//
// It also dates the transitions of a device that has returned after its tombstone. Past transitions are resent with
// their event time, which a backlog can put before the tombstone, where a repeated purge would delete them.
func (db *databaseDriver) applyTombstones(batches []sinks.Batch) []sinks.Batch {
	if db.w.d.opts.Forgotten == nil {
		return batches
	}

	for _, t := range db.w.d.opts.Forgotten() {
		batches = slices.DeleteFunc(batches, func(b sinks.Batch) bool { return t.Covers(&b.Alerts[0], b.Alerts[0].Index) })

		after := t.Time + time.Millisecond.Microseconds() // the resolution of HBase
		for i := range batches {
			b, a := &batches[i], &batches[i].Alerts[0]
			if b.HistoryOnly && b.Time < after && a.Index > t.Index && sinks.SelectsAlert(t.Rules, a.Group, a.Rule, a.Labels) {
				b.Time = after
			}
		}
	}
	return batches
}

func (db *databaseDriver) alertStates() []alert.Active {
	if db.w.d.opts.Alerts == nil {
		return nil
	}
	active, over, _ := db.w.d.opts.Alerts(maxResolved)
	return slices.Concat(active, over)
}

// isIncomplete reports whether results.db may lack rows of a page that the sink should have.
func (db *databaseDriver) isIncomplete(ob *outbox.Outbox, p *page) bool {
	store := db.w.d.store
	lacks := store.lacksRows() || !store.sink.KeepsTogether(ob.Definition(p.span), p.table)
	lacks = lacks || keepsExpired(ob, db.sink, &p.table, p.gap.After)

	oldest := p.span.From
	if outbox.TimeOrdinal(&p.table) < 0 || oldest == math.MinInt64 {
		oldest = p.gap.Since
	}
	keeps := store.sink.Retention(p.table).Microseconds()
	storedSince := db.logTime - keeps
	expiredInStore := keeps > 0 && oldest < storedSince

	// Rows that have expired in results.db are no loss if they have expired in the sink too.
	return lacks || (expiredInStore && !p.hasExpired(storedSince))
}

// advance replicates the progress of resending.
func (db *databaseDriver) advance(ctx context.Context, p outbox.Progress) error {
	db.stamps.due = true // a new stamp causes a report, which may say that the gap is closed
	return db.submit(ctx, fsm.GapStep{Progress: p})
}
