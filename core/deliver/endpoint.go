package deliver

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm/outbox"
	"signalbox/internal/routine"
	"signalbox/sinks"
)

// This file decides when to write to an HTTP endpoint, and how many rows. It uses these terms:
//
//   - A write is one call of Sink.Write, which may make many HTTP requests. The cursor advances only between writes.
//   - A job recomputes rows from history, as for a backfill or a forget. An endpoint is sent only some of those
//     rows; see sinks.Batch.GoesToEndpoint.
//   - A command is a payload that must never follow a newer one to the same URL, such as ON or OFF for a device.
//   - A sync is a run of `signalbox sinks sync`, which sends stored rows. They are read from results.db a page at a
//     time, and each page takes one or more writes. See resend.go.

const (
	// firstEndpointRows is the size of the first write, before anything is known about the endpoint's speed.
	firstEndpointRows = 16
	// endpointWriteFor is how long a write should take. A failover repeats the write that it interrupts.
	endpointWriteFor = time.Second
	// lingerPoll is how often rows that wait for a batch are counted.
	lingerPoll = 100 * time.Millisecond
)

// endpointDriver sizes the writes to an HTTP endpoint. Some endpoints need a request for each row, so a whole read of
// the outbox would take hours, during which the cursor could not advance. Others are best served by large batches.
//
// Every worker has an endpointDriver. For any other kind of sink, sink.Endpoint is nil and the methods have no effect.
type endpointDriver struct {
	w    *worker
	sink *sinkset.Sink

	rows         int       // the current limit of rows per write
	waitingSince time.Time // since when rows have waited to fill a batch; zero if none wait
}

// beginTerm forgets the endpoint's speed.
func (e *endpointDriver) beginTerm() {
	e.rows = firstEndpointRows
	e.waitingSince = time.Time{}
}

// takes reports whether a batch can cause requests to the endpoint.
func (e *endpointDriver) takes(b *sinks.Batch) bool {
	isLive := !b.OfJob && !b.Recomputed
	return e.sink.TakesTable(&b.Table) && (isLive || b.Correction || b.Forget)
}

// sends reports whether the endpoint takes a batch, and has not got it from an earlier leader.
func (e *endpointDriver) sends(b *sinks.Batch) bool { return e.takes(b) && !e.w.alreadyWritten(*b) }

// leftOut counts the rows that an endpoint is given but does not send.
func (e *endpointDriver) leftOut(batches []sinks.Batch) (rows uint64) {
	if e.sink.Endpoint == nil {
		return 0
	}

	for i := range batches {
		for j := range batches[i].IDs {
			if !batches[i].GoesToEndpoint(j) {
				rows++
			}
		}
	}
	return rows
}

// linger lets rows accumulate in the outbox, so that they can share a request. The sink says how long they may wait. If
// that time is not over, linger pauses briefly and returns true, and the caller must read the outbox again instead of
// writing.
func (e *endpointDriver) linger(ctx context.Context, batches []sinks.Batch) bool {
	if e.sink.Endpoint == nil {
		return false
	}
	if e.waitingSince.IsZero() {
		e.waitingSince = time.Now()
	}

	own := slices.DeleteFunc(slices.Clone(batches), func(b sinks.Batch) bool { return !e.sends(&b) || e.w.skips(&b.Table) })
	left := e.sink.Endpoint.Linger(own) - time.Since(e.waitingSince)
	if left > 0 {
		routine.Pause(ctx, min(left, lingerPoll))
	}
	return left > 0
}

// caughtUp follows a write that has drained the outbox. It restarts the wait for a batch.
//
// It also gives the sink a turn to send the unsent commands that a sync has asked for (see brokerDriver.reconcile).
// That normally happens while the worker is idle, but it may never be idle if new output keeps arriving while a slow
// endpoint answers.
func (e *endpointDriver) caughtUp(ctx context.Context, ob *outbox.Outbox) {
	if e.sink.Endpoint != nil {
		e.waitingSince = time.Time{}
		e.w.broker.reconcile(ctx, ob)
	}
}

// limit shortens batches to one write of about e.rows rows. It cuts only between log entries, because the cursor is a
// log index. It also returns the last entry that the remaining batches cover. The rows of a batch count if
// isPending is true for it.
func (e *endpointDriver) limit(batches []sinks.Batch, upTo uint64, isPending func(*sinks.Batch) bool) ([]sinks.Batch, uint64) {
	if e.sink.Endpoint == nil {
		return batches, upTo
	}

	rows := 0
	limit := e.rows
	for i := range batches {
		b := &batches[i]
		if rows >= limit && b.Index > batches[i-1].Index {
			return batches[:i], b.Index - 1
		}
		if isPending(b) {
			rows += len(b.IDs)
			// A write that is smaller than one request would be no quicker.
			limit = max(e.rows, e.sink.Endpoint.RowsPerRequest(&b.Table))
		}
	}
	return batches, upTo
}

// wrote adapts the limit of rows after a successful write. The caller must already have queued the write's cursor with
// Delivery.ack, because wrote may have it replicated at once.
func (e *endpointDriver) wrote(batches []sinks.Batch, took time.Duration) {
	if e.sink.Endpoint == nil {
		return
	}

	rows := 0
	for i := range batches {
		if e.sends(&batches[i]) {
			rows += len(batches[i].IDs)
		}
	}

	if slices.ContainsFunc(batches, func(b sinks.Batch) bool { return b.Table.Destinations.IsEndpointCommand() }) {
		e.w.d.hurryAcks() // or the next leader would send the commands again
	}

	e.rows = nextWriteRows(e.rows, rows, took)
}

// nextWriteRows returns the row limit for the next write, given how long a write of so many rows took. It aims at
// endpointWriteFor: after 100 rows in 4 s, the limit is 25. A quick write never lowers the limit, because it may simply
// have had few rows to send.
func nextWriteRows(limit, rows int, took time.Duration) int {
	scale := float64(endpointWriteFor) / float64(max(took, 1))
	fitting := int(float64(rows) * min(maxGrowth, scale))
	if rows > 0 && (took > endpointWriteFor || fitting > limit) {
		return max(fitting, 1)
	}
	return limit
}

// limitSlice shortens the next write of a sync to an endpoint, because live rows wait for it. That write would have the
// rows [r.written, to) of the current page, and limitSlice returns the new value of to.
func (e *endpointDriver) limitSlice(r *resending, to int) int {
	if e.sink.Endpoint == nil {
		return to
	}
	return min(to, r.written+max(r.endpointRows, e.sink.Endpoint.RowsPerRequest(&r.table)))
}

// syncCommands returns the CLI commands that would send the rows of a gap to an endpoint.
func syncCommands(ob *outbox.Outbox, sink *sinkset.Sink, g outbox.Gap) (list []string) {
	for _, span := range g.Spans {
		versions := ob.Definitions(span.Table)
		if len(versions) == 0 || !sink.TakesTable(&versions[len(versions)-1]) {
			continue
		}

		command := fmt.Sprintf("signalbox sinks sync %s --table %s", sink.Name(), span.Table)
		isBounded := span.From != math.MinInt64 && span.From <= span.To
		if isBounded && !versions[len(versions)-1].Destinations.IsEndpointCommand() {
			command += fmt.Sprintf(" --from %s --to %s", timeText(span.From), timeText(span.To+time.Second.Microseconds()))
		}
		list = append(list, command)
	}
	return list
}
