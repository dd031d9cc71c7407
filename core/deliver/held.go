package deliver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"signalbox/core/fsm/outbox"
	"signalbox/engine"
	"signalbox/internal/feature"
	"signalbox/internal/mqttclient"
	"signalbox/sinks"
)

// A table that fails (sinks.TableError) is held: the worker continues without it, and reads the outbox a second time
// for that table until it has caught up. The sink's cursor stays at the table that is furthest behind, so the outbox
// keeps that table's rows.

// retryShare limits attempts that fail slowly, as by a timeout, to about 1/retryShare of the worker's time.
const retryShare = 10

// heldTable is the delivery state of a held table.
type heldTable struct {
	upTo     uint64    // the table's rows are stored up to this entry
	since    time.Time // when the table was held
	err      error     // the error of the last attempt; nil while the table catches up
	failures int
	due      time.Time // when the next attempt may begin
	lost     uint64    // the outbox has dropped the table's rows up to this entry, and that was reported

	// emptyUpTo caches the ranges (key, value] of entries that have no rows of the table. See readAhead.
	emptyUpTo map[uint64]uint64
}

func describeTable(name string) string {
	if name == sinks.Alerts {
		return "alerts"
	}
	return "table " + name
}

// hold takes a table out of the common writes.
func (w *worker) hold(table string, err error) {
	w.database.stopResending() // the writes of a held table bypass observe
	h := &heldTable{upTo: w.upTo(), since: time.Now()}
	w.postpone(h, err, 0)
	w.withStatus(func(*Status) { w.held[table] = h })
	w.logTable(slog.LevelWarn, table, fmt.Sprintf("held back and retried while other tables continue: %v", err))
}

// postpone schedules the next attempt for a held table after a failure.
func (w *worker) postpone(h *heldTable, err error, took time.Duration) {
	if isPartial(err) { // the backlog is shrinking, so do not back off further
		h.failures = 0
		took = 0
	}

	h.failures++
	h.due = time.Now().Add(max(w.backoff(h.failures), retryShare*took))
	w.withStatus(func(s *Status) {
		s.Retries++
		h.err = err
	})
}

// completeUpTo returns the index up to which every table is stored, given that the tables that are not held have reached
// upTo. The held table except, which may be nil, is taken to have reached upTo too.
func (w *worker) completeUpTo(upTo uint64, except *heldTable) uint64 {
	for _, h := range w.held {
		if h != except {
			upTo = min(upTo, h.upTo)
		}
	}
	return w.lanes.completeUpTo(upTo)
}

// skips reports whether a table is left out of the common writes, because it is held or the sink does not take it.
func (w *worker) skips(t *sinks.Table) bool { return w.held[t.Name] != nil || !w.sink.TakesTable(t) }

// writeOrHoldTables writes the batches of the tables that are not held, and holds those that fail.
func (w *worker) writeOrHoldTables(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	batches = w.spareLogs(w.spareUserTables(batches))
	for {
		batches = slices.DeleteFunc(batches, func(b sinks.Batch) bool { return w.skips(&b.Table) || w.alreadyWritten(b) })
		err := w.writeAndAck(ctx, batches, w.completeUpTo(upTo, nil))
		table, ok := sinks.FailedTable(err)
		if !ok || ctx.Err() != nil || w.held[table] != nil {
			return err
		}
		w.hold(table, err)
	}
}

// prepareHealthy prepares the sink for the tables that are not held, and holds those that fail.
func (w *worker) prepareHealthy(ctx context.Context, tables []sinks.Table) error {
	tables = slices.DeleteFunc(tables, func(t sinks.Table) bool { return w.skips(&t) })
	for {
		err := w.sink.Prepare(ctx, tables)
		table, ok := sinks.FailedTable(err)
		i := slices.IndexFunc(tables, func(t sinks.Table) bool { return t.Name == table })
		if !ok || ctx.Err() != nil || i < 0 {
			return err
		}

		tables = slices.Delete(tables, i, i+1)
		if !w.isDropped(table) {
			w.hold(table, err)
		}
	}
}

// retryHeld gives each held table that is due one attempt. It reports whether one of them made progress.
func (w *worker) retryHeld(ctx context.Context, ob *outbox.Outbox) (progress bool, err error) {
	for _, table := range slices.Sorted(maps.Keys(w.held)) {
		h := w.held[table]
		begun := time.Now()
		if begun.Before(h.due) {
			continue
		}

		if err = w.catchUp(ctx, ob, table, h); err == nil {
			progress = true
			continue
		}

		w.postpone(h, err, time.Since(begun))
		if _, ok := sinks.FailedTable(err); !ok {
			return progress, err
		}
	}
	return progress, nil
}

// catchUp writes the next rows of a held table, and releases it when it has reached the others.
func (w *worker) catchUp(ctx context.Context, ob *outbox.Outbox, table string, h *heldTable) error {
	batches, upTo, err := w.readHeld(ob, table, h)
	if err != nil {
		return err
	}

	// Dropping a table is how an operator gets rid of rows that can never be written.
	discard := h.err != nil && time.Since(h.since) >= lastingFailure && w.isDropped(table)
	var discarded uint64
	if discard {
		discarded = countRows(batches)
		batches = nil
	}

	err = w.writeAndAck(ctx, batches, w.completeUpTo(upTo, h))
	if len(batches) > 0 && w.isAbandoned(&batches[0].Table, h, err) {
		w.abandon(batches, err)
		err = w.writeAndAck(ctx, nil, w.completeUpTo(upTo, h))
	}
	if err != nil {
		return err
	}

	w.withStatus(func(s *Status) {
		h.upTo = upTo
		s.Refused = s.Refused + discarded
		if len(batches) > 0 {
			h.err = nil
			h.failures = 0
		}
	})

	if upTo < w.upTo() {
		w.database.rejoin(ob, table, h)
		return nil
	}

	level := slog.LevelWarn
	outcome := "dropped while it failed; its waiting rows were discarded and counted as refused"
	if !discard {
		// If the definitions have changed, the table is prepared later together with the others.
		if defs, tables := ob.Tables(); defs == w.prepared {
			other := func(t sinks.Table) bool { return t.Name != table || !w.sink.TakesTable(&t) }
			tables = slices.DeleteFunc(tables, other)
			if err := w.sink.Prepare(ctx, tables); err != nil {
				return err
			}
		}
		level = slog.LevelInfo
		outcome = "caught up"
	}

	w.withStatus(func(*Status) { delete(w.held, table) })
	w.store.mirrorAgain() // the table was left out of mirroring while it was held
	w.logTable(level, table, outcome)
	return nil
}

// readHeld returns the next batches of a held table, and the entry up to which they are complete. It reads no further
// than the other tables have been written.
func (w *worker) readHeld(ob *outbox.Outbox, table string, h *heldTable) ([]sinks.Batch, uint64, error) {
	for {
		trimmed := ob.Stats().Trimmed
		gone := min(trimmed, w.upTo())
		// Report the rows that the outbox has dropped. It never drops alerts.
		if gone > h.upTo && table != sinks.Alerts && !w.database.onlyDeferred(h.upTo) {
			gap := fmt.Sprintf("table %s lacks results up to log entry %d: the outbox was full", table, gone)
			replicated := w.hasReplicatedGaps(ob) // if so, the outbox still has the table's deletions
			w.withStatus(func(s *Status) {
				if !replicated {
					h.upTo = gone
					s.gap = gap
				}
				if gone > h.lost {
					s.Skipped++
				}
			})
			first := h.lost == 0
			h.lost = gone
			if first {
				w.log(slog.LevelError, gap, "table", table)
			}
		}

		batches, upTo, err := ob.Read(h.upTo, ReadBytes, trimmed)
		if errors.Is(err, outbox.ErrGap) { // trimmed again meanwhile
			continue
		}

		upTo = min(upTo, w.upTo())
		batches = w.waitingRowsOf(table, batches, upTo)
		if err == nil && errors.Is(h.err, mqttclient.ErrEachTime) {
			batches, upTo = w.readAhead(ob, table, h, batches, upTo, trimmed)
		}
		batches, upTo = w.cutAtOutputChange(w.spareLogs(w.spareUserTables(batches)), upTo)
		batches, upTo = w.endpoint.limit(batches, upTo, w.endpoint.sends)
		return batches, upTo, err
	}
}

// waitingRowsOf keeps the batches of one table that the sink has yet to get, up to an entry.
func (w *worker) waitingRowsOf(table string, batches []sinks.Batch, upTo uint64) []sinks.Batch {
	other := func(b sinks.Batch) bool { return b.Table.Name != table || b.Index > upTo || w.alreadyWritten(b) }
	return slices.DeleteFunc(batches, func(b sinks.Batch) bool { return other(b) || !w.sink.TakesTable(&b.Table) })
}

// maxReadsAhead limits how many reads with rows of the table readAhead adds.
const maxReadsAhead = 32

// readAhead appends later batches of a table whose message keeps making the broker disconnect. Only a smaller message of
// the same table can prove that the cause is the message's size, and the output of other tables may fill many reads
// before one follows.
func (w *worker) readAhead(ob *outbox.Outbox, table string, h *heldTable, batches []sinks.Batch,
	upTo, trimmed uint64) ([]sinks.Batch, uint64) {
	known := h.emptyUpTo
	h.emptyUpTo = map[uint64]uint64{}

	emptyAfter := upTo
	for reads := 0; reads < maxReadsAhead && upTo < w.upTo(); {
		var more []sinks.Batch
		next, isEmpty := known[upTo]
		if !isEmpty {
			read, end, err := ob.Read(upTo, ReadBytes, trimmed)
			if err != nil || end <= upTo {
				break // an error is reported when the table's regular read gets there
			}
			next = min(end, w.upTo())
			more = w.waitingRowsOf(table, read, next)
		}

		upTo = next
		if len(more) == 0 {
			h.emptyUpTo[emptyAfter] = upTo
			continue
		}
		batches = append(batches, more...)
		emptyAfter = upTo
		reads++
	}
	return batches, upTo
}

// isDropped reports whether a table is no longer declared.
func (w *worker) isDropped(table string) bool {
	return table != sinks.Alerts &&
		!slices.ContainsFunc(w.d.opts.Source.Tables(), func(t engine.TableInfo) bool { return t.Name == table })
}

// alreadyWritten reports whether a batch has already been written ahead of the cursor, as while another table was held.
func (w *worker) alreadyWritten(b sinks.Batch) bool { return b.Index <= w.ahead[b.Table.Name] }

// loadAhead finds the tables that an earlier process or leader wrote beyond the cursor.
func (w *worker) loadAhead(ctx context.Context, ob *outbox.Outbox) (err error) {
	w.withStatus(func(*Status) { w.held = map[string]*heldTable{} }) // tables that still fail will be held again
	if s := w.sink.TableCursors; s != nil {
		w.ahead, err = s.Ahead(ctx)
		return err
	}
	w.ahead = ob.Ahead(w.cursor)
	w.lanes.load()
	return nil
}

// ackAhead replicates the positions of the tables that were written beyond the cursor.
func (w *worker) ackAhead(batches []sinks.Batch, cursor uint64) {
	own := w.sink.TableCursors != nil
	if own || !feature.At(w.d.opts.Source.Level()).Has(feature.TableCursors) {
		return
	}

	hasHeldLanes := w.lanes.tables()
	for _, b := range batches {
		switch {
		case b.Index <= cursor:
		case hasHeldLanes[b.Table.Name]:
			w.lanes.mark(b.Table.Name, writtenMark, b.Index)
		default:
			w.d.ack(outbox.TableCursor(w.cursor, b.Table.Name), b.Index, nil)
		}
	}
}

// isAhead reports whether the sink may have rows of entries after end.
func (w *worker) isAhead(end uint64) bool {
	if w.sink.TableCursors != nil {
		for _, upTo := range w.ahead {
			if upTo >= end { // the sink may also have a part of the next entry
				return true
			}
		}
	}
	return w.upTo() > end
}

// reportHeld adds the held tables to a copy of the status. The caller holds mu.
func (w *worker) reportHeld(s *Status) {
	s.UpTo = w.completeUpTo(s.UpTo, nil)
	for _, table := range slices.Sorted(maps.Keys(w.held)) {
		h := w.held[table]
		why := "catching up"
		if h.err != nil {
			why = h.err.Error()
		}

		if s.LastError != "" {
			s.LastError += "; "
		}
		s.LastError += fmt.Sprintf("%s held back (%s)", describeTable(table), why)
		s.Behind = max(s.Behind, time.Since(h.since))
		s.HeldTables++
	}
	w.lanes.report(s)
}

// TableUpTo returns the log index up to which a sink on this node has stored one table. Status.UpTo is the minimum over
// all tables.
func (d *Delivery) TableUpTo(sink, table string) (upTo uint64) {
	for _, w := range d.workers {
		if w.sink.Name() == sink {
			w.withStatus(func(s *Status) {
				upTo = s.UpTo
				if w.held[table] != nil {
					upTo = w.held[table].upTo
				}
				for lane, h := range w.lanes.held {
					if lane.Table == table {
						upTo = min(upTo, h.upTo)
					}
				}
			})
		}
	}
	return upTo
}
