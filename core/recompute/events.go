package recompute

import (
	"bytes"
	"context"

	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

// Payloads that are events must all arrive, also those that only a repair finds. But their receiver acts on each, so
// none may be repeated. A repair therefore sends only the events that a comparison with results.db has shown to be new
// or changed.

// repairsEvents reports whether the writer has compared the rows of a repair, and they are events.
func (w *tableWriter) repairsEvents() bool {
	isComparedRepair := w.task.Cause == job.Repair && w.compares
	return isComparedRepair && w.stored.Destinations.SendsEvents() && feature.At(w.task.Level()).Has(feature.EndpointCorrections)
}

// hasSamePayload reports whether a stored row and a new one have a payload, and agree in it.
func (w *tableWriter) hasSamePayload(stored *column.Batch, storedRow int, rows *column.Batch, row int) bool {
	if w.stored.Destinations.Payload == "" {
		return false
	}
	i := ddl.Ordinal(w.stored.Schema, w.stored.Destinations.Payload)
	return i >= 0 && bytes.Equal(codec.AppendCell(nil, stored.Cols[i], storedRow), codec.AppendCell(nil, rows.Cols[i], row))
}

// sendEvents sends changed rows to the sinks, each in the kind of step that eventOp selects.
func (w *tableWriter) sendEvents(ctx context.Context, rows engine.Changes) error {
	completeFrom := max(w.oldest, w.task.CompleteFrom(w.stored.Name))
	for _, op := range []job.Op{job.OpRevisions, job.OpKnownEvents, job.OpRows} {
		selected := rows.Filter(func(i int) bool { return w.eventOp(rows, i, completeFrom) == op })
		if err := w.task.sendAs(ctx, op, selected); err != nil {
			return err
		}
	}
	return nil
}

// eventOp selects the step for a changed row. results.db has every row from the time completeFrom on.
func (w *tableWriter) eventOp(rows engine.Changes, row int, completeFrom int64) job.Op {
	isComparable := completeFrom == 0 || (w.time >= 0 && rows.Rows.Cols[w.time].I64[row] >= completeFrom)
	switch {
	case rows.IsDeleted(row): // it stays with the rows that replace it, and causes no message
		return job.OpRevisions
	case w.knownEvents[rows.IDs[row]]: // only its other columns have changed
		return job.OpKnownEvents
	case isComparable:
		return job.OpRevisions
	}
	return job.OpRows // it may only seem to be new, so an endpoint gets a gap instead
}
