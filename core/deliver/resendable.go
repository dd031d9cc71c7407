package deliver

import (
	"math"
	"slices"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm/outbox"
	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// A row counts as resendable only if results.db will keep it for a margin longer. The margin is a tenth of its
// retention, but at most maxResendMargin.
const maxResendMargin = int64(24 * time.Hour / time.Microsecond)

// resendable tells, by table, which rows of a backlog results.db can supply later.
type resendable map[string]storedRows

// storedRows describes the rows of one table that results.db can supply.
type storedRows struct {
	schemas []*column.Schema // the schemas whose rows are stored in the same table as the current ones
	oldest  int64            // the earliest event time, µs
}

// splitBacklog returns the part of a backlog that can be resent to a sink, and the test for its rows.
func splitBacklog(ob *outbox.Outbox, b outbox.Backlog, sink, store *sinkset.Sink) (outbox.Backlog, resendable) {
	spans := b.Spans
	b.Spans = nil
	if store == nil || store.Missing() != "" {
		return b, nil
	}

	_, now := ob.End()
	rule := resendable{}
	for _, s := range spans {
		versions, definition := ob.Versions(s)
		current := versions[len(versions)-1]
		if keepsExpired(ob, sink, &current, 0) { // more keys may expire before they are resent
			continue
		}

		// Go back through the definitions until one is incompatible with the current one.
		rows := storedRows{oldest: math.MinInt64}
		for _, t := range slices.Backward(versions) {
			sameTime := t.Time == current.Time && t.EventTime == current.EventTime
			if !sameTime || !store.KeepsTogether(t, current) || !sink.KeepsTogether(t, current) {
				rows.schemas = slices.DeleteFunc(rows.schemas, func(x *column.Schema) bool { return x == t.Schema })
				break
			}
			rows.schemas = append(rows.schemas, t.Schema)
			if keeps := store.Retention(t).Microseconds(); keeps > 0 {
				rows.oldest = max(rows.oldest, max(now, b.Until)-keeps+min(keeps/10, maxResendMargin))
			}
		}

		if outbox.TimeOrdinal(&current) >= 0 {
			s.From = max(s.From, rows.oldest)
		}
		s.Definition = definition
		if s.From <= s.To {
			rule[s.Table] = rows
			b.Spans = append(b.Spans, s)
		}
	}
	return b, rule
}

// rowFilter returns a predicate that reports whether a row of the batch can be resent. A deletion cannot, and neither
// can a row that replaces others.
func (r resendable) rowFilter(b *sinks.Batch) func(i int) bool {
	rows := r[b.Table.Name]
	if !slices.Contains(rows.schemas, b.Table.Schema) || len(b.Replaces) > 0 {
		return func(int) bool { return false }
	}
	_, timeOrdinal := outbox.TimeColumns(&b.Table)
	return func(i int) bool {
		at := eventTime(b.Rows, timeOrdinal, i)
		return !row.Deleted(b, i) && at >= rows.oldest && at < year10000
	}
}

// eventTime reads a timestamp, a date or the start of a window from a cell, in µs. It returns math.MinInt64 if there is
// no value.
func eventTime(rows *column.Batch, ordinal, i int) int64 {
	switch d := row.Cell(rows, ordinal, i); {
	case d.Null:
		return math.MinInt64
	case len(d.L) > 0:
		return d.L[0].I
	case rows.Schema.Fields[ordinal].Type.Kind == column.Date:
		return d.I * (24 * time.Hour).Microseconds()
	default:
		return d.I
	}
}

// Deferrable returns the segment of job rows that contains an entry. It reports whether all the rows that the sink
// takes from that segment can be resent later.
func Deferrable(ob *outbox.Outbox, index uint64, sink sinks.Sink, all []sinks.Sink) (_ outbox.Backlog, ok bool) {
	whole, found := ob.JobBacklog(index)
	if !found {
		return whole, false
	}

	database := sinkset.Of(sink)
	backlog, rule := splitBacklog(ob, whole, database, sinkset.Resolve(all...).Store.Resends)

	for after := whole.After; after < whole.UpTo; {
		batches, upTo, err := ob.Read(after, 1, acceptAnyLoss) // one entry at a time
		if err != nil {
			return whole, false
		}
		for _, b := range batches {
			if b.Index > whole.UpTo || !database.TakesTable(&b.Table) {
				continue
			}
			canResend := rule.rowFilter(&b)
			for i := range b.IDs {
				if !canResend(i) {
					return whole, false
				}
			}
		}
		after = upTo
	}
	return backlog, true
}
