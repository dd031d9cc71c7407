package deliver

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/internal/panics"
	"signalbox/core/outbox"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/sinks"
)

// Resending fills the gaps of a sink from results.db, a page at a time, and only while no live output waits.
//
// A page is read beside delivery, once results.db has everything that the sink has. Rows that live output changes from
// then on are taken out of it. So each row that is written is the newest as of the sink's position, and it gets the log
// time of that position: it replaces what is older, and yields to all that follows. Nothing here deletes.

const storedPoll = 5 * time.Millisecond

// resending is a page on its way. It is void when the gap, the definitions or the outbox change, or its table is held.
type resending struct {
	page
	progress    outbox.Progress
	definitions int
	changed     map[engine.RowID]bool
	written     int // rows of the page
	rowsSent    uint64

	cancel context.CancelFunc
	read   chan struct{} // closed when page and err may be used
	err    error
}

// database returns the worker of results.db, or nil.
func (d *Delivery) database() *worker {
	for _, w := range d.workers {
		if _, ok := w.sink.(sinks.RowStore); ok {
			return w
		}
	}
	return nil
}

// Resends reports whether this node can fill the gaps of a sink.
func Resends(sink sinks.Sink, all []sinks.Sink) bool {
	return sinks.CanResend(sink) && rowStore(all) != nil
}

// rowStore returns results.db, or nil.
func rowStore(all []sinks.Sink) sinks.Sink {
	for _, s := range all {
		if _, ok := s.(sinks.RowStore); ok {
			return s
		}
	}
	return nil
}

// observe notes live output before it is written.
func (w *worker) observe(batches []sinks.Batch) {
	for i := range batches {
		b := &batches[i]
		w.logTime = max(w.logTime, b.Time)
		if r := w.resending; r != nil && b.Table.Name == r.progress.Table {
			for j, id := range b.IDs {
				if !b.Table.AppendOnly || b.Revisions[j] > 1 || b.Deleted[j] { // else it is new
					r.changed[id] = true
				}
			}
			if len(r.changed) > maxChanged {
				w.stopResending()
			}
		}
	}
}

// maxChanged bounds the memory for a page that takes long to read. Beyond it, the page is read again.
const maxChanged = 1 << 20

func (w *worker) stopResending() {
	if r := w.resending; r != nil {
		r.cancel()
		<-r.read
		w.resending = nil
	}
}

// pageRead returns a channel that is closed when a page is ready; nil = none is being read.
func (w *worker) pageRead() <-chan struct{} {
	if w.resending == nil {
		return nil
	}
	return w.resending.read
}

// resend takes one step, when the sink has all live output. It reports whether another can follow at once.
func (w *worker) resend(ctx context.Context, ob *outbox.Outbox) (more bool) {
	if w.sink.Scope() != sinks.Leader || w.logTime == 0 || time.Now().Before(w.resendAt) {
		return false
	}
	gap, span, found := w.nextSpan(ob)
	definitions, _ := ob.Tables()
	progress := outbox.Progress{Gap: gap.ID, Version: gap.Version, Table: span.Table, Next: span.From,
		Position: span.Position, Done: true}
	if r := w.resending; r != nil && (!found || r.progress != progress || r.definitions != definitions) {
		w.stopResending()
	}
	var err error
	switch {
	case !found || definitions != w.prepared:
		return false
	case !sinks.Takes(w.sink, span.Table) || span.From > span.To:
		err = w.advance(ctx, progress)
	case w.resending == nil:
		w.beginPage(ctx, ob, &resending{page: page{gap: gap, span: span}, progress: progress, definitions: definitions})
		return false
	default:
		select {
		case <-w.resending.read:
			err = w.writePage(ctx, ob)
		default:
			return false
		}
	}
	if err != nil && !w.keepsPage(err) {
		w.stopResending()
		w.failedSpans = append(w.failedSpans, span.Table)
	}
	return w.noteResend(err)
}

// pageAttempts is how many writes of a page may fail in a row before other tables get their turn.
const pageAttempts = 3

// keepsPage reports whether a page goes on after an error. Over a flaky link, a large one might otherwise never end.
func (w *worker) keepsPage(err error) bool {
	_, ofTable := sinks.FailedTable(err)
	return w.resending != nil && w.resending.err == nil && !ofTable && w.resendFailures < pageAttempts
}

// noteResend postpones resending after an error, and reports whether it goes on. Live output does not wait for that.
func (w *worker) noteResend(err error) bool {
	text := ""
	if err == nil {
		w.resendFailures = 0
	} else {
		w.resendFailures++
		w.resendAt = time.Now().Add(w.backoff(w.resendFailures))
		text = err.Error()
	}
	w.set(func(s *Status) { s.resendError = text })
	return err == nil
}

// nextSpan finds work: the rest of a span to resend, or a span of a table that the sink does not take. A table that has
// failed gets its next turn after the others.
func (w *worker) nextSpan(ob *outbox.Outbox) (outbox.Gap, outbox.Span, bool) {
	resends := Resends(w.sink, w.d.opts.Sinks)
	for _, g := range ob.Gaps() {
		for _, s := range g.Spans {
			due := resends && w.held[s.Table] == nil && g.UpTo <= w.upTo()
			waits := g.Sink != w.cursor || slices.Contains(w.failedSpans, s.Table)
			if !waits && (due || !sinks.Takes(w.sink, s.Table)) {
				return g, s, true
			}
		}
	}
	if w.failedSpans != nil {
		w.failedSpans = nil
		return w.nextSpan(ob)
	}
	return outbox.Gap{}, outbox.Span{}, false
}

// alertHistory is a table that expires as past alerts do.
var alertHistory = sinks.Table{Time: "at", AppendOnly: true,
	Schema: &column.Schema{Fields: []column.Field{{Name: "at", Type: column.Of(column.Timestamp)}}}}

func (w *worker) beginPage(ctx context.Context, ob *outbox.Outbox, r *resending) {
	r.table = alertHistory
	_, tables := ob.Tables()
	if i := slices.IndexFunc(tables, func(t sinks.Table) bool { return t.Name == r.span.Table }); i >= 0 {
		r.table = tables[i]
	}
	if keeps := retention(w.sink, r.table); keeps > 0 {
		r.expired = w.logTime - keeps
	}
	if w.d.opts.Lives != nil {
		r.lives, _, _ = w.d.opts.Lives(0)
	}
	if ob.HasPolicy() {
		r.limit = max(w.pageRows, pageRows)
	}
	r.restores = ob.Restores()
	r.changed = map[engine.RowID]bool{}
	r.read = make(chan struct{})
	ctx, r.cancel = context.WithCancel(ctx)
	w.resending = r
	stats, db := ob.Stats(), w.d.database()
	upTo := min(w.upTo(), max(stats.Newest, stats.Trimmed)) // later entries had no output
	go func() {
		defer close(r.read)
		defer panics.From(ctx).Recover("reading rows to resend", &r.err)
		r.err = db.readPage(ctx, &r.page, upTo)
	}()
}

// retention is how long a sink keeps the rows of a table, in µs; 0 = for ever.
func retention(s sinks.Sink, t sinks.Table) int64 {
	if r, ok := s.(sinks.Retainer); ok {
		return r.Retention(t).Microseconds()
	}
	return 0
}

// readPage waits until the database has the output up to an entry, and reads a page. Any goroutine may call it.
func (w *worker) readPage(ctx context.Context, p *page, upTo uint64) error {
	w.d.Flush(w.sink.Name(), upTo)
	for began := time.Now(); w.d.TableUpTo(w.sink.Name(), p.span.Table) < upTo || !w.hasMirrored(p.lives); {
		if !Pause(ctx, storedPoll) || time.Since(began) > WriteTimeout {
			return fmt.Errorf("results.db has not reached log index %d", upTo)
		}
	}
	if p.span.Table != sinks.Alerts {
		return p.readRows(ctx, w.sink.(sinks.RowStore))
	}
	if db, ok := w.sink.(sinks.AlertHistorian); ok {
		return p.readAlerts(ctx, db)
	}
	return nil
}

// hasMirrored reports whether the database has emptied the tables that were reset, up to a version of the declarations.
func (w *worker) hasMirrored(version uint64) (done bool) {
	_, mirrors := w.sink.(sinks.Mirror)
	w.set(func(s *Status) { done = s.mirrored >= version })
	return done || !mirrors
}

// writePage writes the next slice of the page, and replicates the progress after the last.
func (w *worker) writePage(ctx context.Context, ob *outbox.Outbox) error {
	r := w.resending
	if r.err != nil {
		return r.err
	}
	if r.written < r.len() {
		if err := w.writeSlice(ctx, r); err != nil || r.written < r.len() || w.resending != r {
			return err
		}
	}
	progress := r.progress
	progress.Rows = r.rowsSent
	progress.Stamp = w.stamps.covering()
	progress.Lost = r.gap.Kind != outbox.Requested && r.span.Table != sinks.Alerts && w.isIncomplete(ob, &r.page)
	progress.Done = !r.more
	progress.Next = r.next.Time
	progress.Position = r.next.Position
	w.stopResending()
	return w.advance(ctx, progress)
}

func (w *worker) writeSlice(ctx context.Context, r *resending) error {
	var batches []sinks.Batch
	to, bytes := r.slice(r.written, w.size.limit())
	if r.span.Table != sinks.Alerts {
		batches = r.rowBatches(r.written, to, r.changed, w.logTime)
	} else {
		batches = r.alertBatches(r.written, to, w.alertStates(), w.logTime)
	}
	perRow := bytes / (to - r.written)
	began := time.Now()
	sent, err := w.writeAside(ctx, batches)
	w.size.adjust(int(sent)*perRow, time.Since(began), err)
	if err != nil {
		return err
	}
	w.pageRows = min(pageWrites*w.size.bytes/perRow, maxPageRows)
	r.written = to
	r.rowsSent += sent
	return nil
}

// writeAside writes resent or early batches, which leave the cursor where it is.
func (w *worker) writeAside(ctx context.Context, batches []sinks.Batch) (sent uint64, err error) {
	cursor := w.complete(w.upTo(), nil)
	refused, err := w.try(ctx, batches, cursor)
	if err != nil {
		return 0, err
	}
	sent = countRows(batches) - uint64(len(refused))
	w.set(func(s *Status) {
		s.Rows += sent
		s.Refused += uint64(len(refused))
	})
	if len(refused) > 0 {
		w.d.ack(w.cursor, cursor, refused)
	}
	return sent, nil
}

func (w *worker) alertStates() []alert.Active {
	if w.d.opts.Alerts == nil {
		return nil
	}
	active, over, _ := w.d.opts.Alerts(MaxResolved)
	return slices.Concat(active, over)
}

// isIncomplete reports whether results.db may lack rows of a page that the sink should have.
func (w *worker) isIncomplete(ob *outbox.Outbox, p *page) (lacks bool) {
	db := w.d.database()
	db.set(func(s *Status) { lacks = s.Missing != "" || s.gap != "" })
	lacks = lacks || !staysTogether(db.sink, ob.Definition(p.span), p.table)
	oldest := p.span.From
	if outbox.TimeOrdinal(&p.table) < 0 || oldest == math.MinInt64 {
		oldest = p.gap.Since
	}
	keeps := retention(db.sink, p.table)
	return lacks || keeps > 0 && oldest < w.logTime-keeps && !p.hasExpired(w.logTime-keeps)
}

func (w *worker) advance(ctx context.Context, p outbox.Progress) error {
	w.stamps.owed = true // the next report may say that the gap is closed
	return w.submit(ctx, fsm.GapStep{Progress: p})
}

func (w *worker) submit(ctx context.Context, step fsm.GapStep) error {
	step.Sink = w.cursor
	ctx, cancel := context.WithTimeout(ctx, AckEvery*5)
	defer cancel()
	_, err := w.d.opts.Submit.Submit(ctx, fsm.GapItem(step))
	return err
}
