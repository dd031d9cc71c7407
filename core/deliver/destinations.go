package deliver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/sinks"
)

// A table's options can name its destination in a sink. Each batch carries the definition under which it was emitted,
// so waiting rows go to the destination that applied at that time.
// A "user's table" is a database table that such an option names, and that other applications write too.

// Destination says where a sink writes a table.
type Destination struct {
	Table    string `json:"table"`
	Sink     string `json:"sink"`
	To       string `json:"to"`                 // a table or topic
	Declared bool   `json:"declared,omitempty"` // an option of the table names the destination

	// WriteFrom is the start of the first period that the option write_from lets through, in RFC 3339.
	WriteFrom string `json:"write_from,omitempty"`
	// Withheld counts the rows and deletions of earlier periods that this node has left out since it started.
	Withheld uint64 `json:"withheld,omitempty"`
	// Stale and TooOld count the rows that this node has not sent to MQTT or an endpoint since it started. A stale
	// row's topic already had a newer row, and a row that is too old has exceeded its maximum age.
	Stale  uint64 `json:"stale,omitempty"`
	TooOld uint64 `json:"too_old,omitempty"`
}

// Destinations lists where the sinks of this node write the running tables.
func (d *Delivery) Destinations() (all []Destination) {
	for _, t := range d.running() {
		for _, w := range d.workers {
			if w.sink.TakesTable(&t) {
				all = append(all, w.destination(&t))
			}
		}
	}
	return all
}

func (w *worker) destination(t *sinks.Table) Destination {
	d := Destination{Table: t.Name, Sink: w.sink.Name(), To: w.sink.Locate(*t), Declared: w.sink.Declared(t) != ""}
	if t.Destinations.Withholds(d.Sink) {
		d.WriteFrom = text.Timestamp(t.Owned.First.Start)
		w.withStatus(func(*Status) { d.Withheld = w.withheld[t.Name] })
	}
	if w.sink.Commands != nil {
		dropped := w.sink.Commands.Dropped(t.Name)
		d.Stale = dropped.Stale
		d.TooOld = dropped.TooOld
	}
	return d
}

// running returns the currently declared tables.
func (d *Delivery) running() []sinks.Table { return sinks.Tables(d.opts.Source.Tables()) }

// takesSpan reports whether a sink takes the table of a span under any definition since the span began.
func takesSpan(ob *outbox.Outbox, sink *sinkset.Sink, span outbox.Span) bool {
	if sink.Takes(span.Table) {
		return true
	}
	versions, _ := ob.Versions(span)
	return slices.ContainsFunc(versions, func(t sinks.Table) bool { return sink.TakesTable(&t) })
}

// spareLogs leaves out the rows that a sink has received before under other IDs, unless it replaces stored rows.
func (w *worker) spareLogs(batches []sinks.Batch) []sinks.Batch {
	if w.sink.TakesResent() || w.sink.Historian != nil {
		return batches
	}
	return slices.DeleteFunc(batches, func(b sinks.Batch) bool { return b.Renumbered })
}

// spareUserTables leaves out what must not reach a user's own table: a first backfill, deletions by expiry, and the
// rows that an edit does not change.
func (w *worker) spareUserTables(batches []sinks.Batch) []sinks.Batch {
	affected := func(b sinks.Batch) bool {
		return (b.Earlier || b.Expired != nil || b.Unchanged != nil) && w.sink.WritesUserTable(&b.Table)
	}
	if !slices.ContainsFunc(batches, affected) {
		return batches
	}

	var out []sinks.Batch
	for _, b := range batches {
		if !affected(b) {
			out = append(out, b)
		} else if !b.Earlier {
			// An unchanged row may be one that the table lacks so far, and that resending will no longer find.
			mayLack := b.Unchanged != nil && (b.Early || w.outbox.HasUserTableGap(b.Table.Name))
			out = appendRows(out, b, func(i int) bool {
				needless := b.Unchanged != nil && b.Unchanged[i] && (b.Deleted[i] || !mayLack)
				return !needless && (b.Expired == nil || !b.Expired[i])
			})
		}
	}
	return out
}

// writeOwnedPeriods is writeIsolatingRefusals without the rows that write_from withholds. Live, early, held and resent
// rows all pass through it. It updates the counters in the status, and returns the number of stored rows and the
// refusals.
func (w *worker) writeOwnedPeriods(ctx context.Context, batches []sinks.Batch, upTo uint64) (uint64, []fsm.SinkRefusal, error) {
	batches, withheld := w.withoutEarlierPeriods(batches)

	refused, err := w.writeIsolatingRefusals(ctx, w.withCurrentTTL(batches), upTo)
	if err != nil {
		return 0, nil, err
	}

	stored := countRows(batches) - w.endpoint.leftOut(batches)
	stored -= min(stored, uint64(len(refused)))
	w.withStatus(func(s *Status) {
		s.Rows += stored
		s.Refused += uint64(len(refused))
		for table, rows := range withheld {
			w.withheld[table] += rows
		}
	})
	return stored, refused, nil
}

// withoutEarlierPeriods applies the table option write_from, which keeps the rows of periods before a given time away
// from the destination. It counts by table what it leaves out. A row that has waited must also pass the current option,
// if its destination is still the same.
func (w *worker) withoutEarlierPeriods(batches []sinks.Batch) (owned []sinks.Batch, withheld map[string]uint64) {
	if !slices.ContainsFunc(batches, func(b sinks.Batch) bool { return w.sink.Declared(&b.Table) != "" }) {
		return batches, nil
	}

	_, current := w.outbox.Tables()
	current = slices.DeleteFunc(current, func(t sinks.Table) bool { return !t.Destinations.Withholds(w.sink.Name()) })
	withheld = map[string]uint64{}
	for _, b := range batches {
		// Collect the tests that a row must pass: that of its own definition, and that of the current one.
		var periods []func(row int) bool
		if b.Table.Destinations.Withholds(w.sink.Name()) {
			periods = append(periods, b.Table.Owned.First.Includes(b.Rows))
		}
		for _, t := range current {
			sameDestination := t.Name == b.Table.Name && w.sink.Declared(&t) == w.sink.Declared(&b.Table)
			if first, known := firstPeriodAsOf(&t, b.Table.Edits.Version()); sameDestination && known {
				periods = append(periods, first.Includes(b.Rows))
			}
		}

		owned = appendRows(owned, b, func(i int) bool {
			isEarlier := slices.ContainsFunc(periods, func(includes func(int) bool) bool { return !includes(i) })
			if isEarlier {
				withheld[b.Table.Name]++
			}
			return !isEarlier
		})
	}
	return owned, withheld
}

// firstPeriodAsOf returns a table's first period, with the name that its column had at an earlier version of the table.
// It returns false if the column has been added or has changed its type since.
func firstPeriodAsOf(t *sinks.Table, version uint64) (ddl.FirstPeriod, bool) {
	first := t.Owned.First
	for _, edit := range slices.Backward(t.Edits) {
		i := slices.IndexFunc(edit.Columns, func(c ddl.ColumnEdit) bool { return c.To.Name == first.Column })
		if edit.Version <= version || i < 0 {
			continue
		}
		c := edit.Columns[i]
		if c.From.Name == "" || !c.From.Type.Equal(c.To.Type) {
			return first, false
		}
		first.Column = c.From.Name
	}
	return first, true
}

// withCurrentTTL gives rows that have waited the newest cassandra_ttl, since the server may refuse the former one.
func (w *worker) withCurrentTTL(batches []sinks.Batch) []sinks.Batch {
	if !slices.ContainsFunc(batches, func(b sinks.Batch) bool { return w.sink.WritesUserTable(&b.Table) }) {
		return batches
	}

	_, current := w.outbox.Tables()
	batches = slices.Clone(batches)
	for _, t := range current {
		for i := range batches {
			to := &batches[i].Table.Destinations
			if t.Name == batches[i].Table.Name && to.CassandraTable == t.Destinations.CassandraTable {
				to.CassandraTTL = t.Destinations.CassandraTTL
			}
		}
	}
	return batches
}

// keepsExpired reports whether keys of a table have expired after an entry, and the sink keeps their rows. results.db
// has deleted those rows, so they cannot be resent.
func keepsExpired(ob *outbox.Outbox, sink *sinkset.Sink, t *sinks.Table, after uint64) bool {
	route := ob.Route(t.Name)
	return sink.WritesUserTable(t) && route.ExpiredAfter(after)
}

// address sets the destination of resent rows, and leaves out the rows that have none. Rows that were asked for, as
// with `signalbox sinks sync`, go to the table's current destination. Those of any other gap go to the destination that
// applied when they were emitted.
func (r *resending) address(sink *sinkset.Sink, batches []sinks.Batch) (out []sinks.Batch) {
	isSync := r.gap.Kind == outbox.Requested
	_, time := outbox.TimeColumns(&r.table)
	for _, b := range batches {
		if !isSync {
			b.Table = r.route.At(b.Index, b.Table)
		}
		switch {
		case !sink.TakesTable(&b.Table):
		case !sink.WritesUserTable(&b.Table):
			out = append(out, b)
		case isSync:
			out = appendRows(out, b, func(i int) bool { return !r.route.Withholds(b.Index, eventTime(b.Rows, time, i)) })
		case !r.route.IsBackfill(b.Index):
			out = append(out, b)
		}
	}
	return out
}

// sameOutput reports whether two definitions of a table write the same columns to the same place.
func (w *worker) sameOutput(a, b *sinks.Table) bool {
	if w.sink.Declared(a) == "" && w.sink.Declared(b) == "" {
		return true
	}

	// Ignore write_from and cassandra_nulls, which make no write fail, and cassandra_ttl, which withCurrentTTL
	// replaces.
	to := b.Destinations
	to.WriteFrom = a.Destinations.WriteFrom
	to.SkipNulls = a.Destinations.SkipNulls
	to.CassandraTTL = a.Destinations.CassandraTTL
	return a.Destinations == to && a.UserKey().Equal(b.UserKey()) && ddl.SameSchema(a.Schema, b.Schema)
}

// cutAtOutputChange cuts the batches of one table before the first entry whose columns or destination differ, so that a
// write error concerns a single definition. It also returns the last entry that the remaining batches cover.
func (w *worker) cutAtOutputChange(batches []sinks.Batch, upTo uint64) ([]sinks.Batch, uint64) {
	for i := range batches {
		if !w.sameOutput(&batches[0].Table, &batches[i].Table) && batches[i].Index > batches[i-1].Index {
			return batches[:i], batches[i].Index - 1
		}
	}
	return batches, upTo
}

// isAbandoned reports whether rows fail under a definition that the user has since corrected, as after a typo in an
// option. Such rows would hold back the table forever.
func (w *worker) isAbandoned(t *sinks.Table, h *heldTable, err error) bool {
	if _, ofTable := sinks.FailedTable(err); !ofTable || t.Name == sinks.Alerts {
		return false
	}

	versions := w.outbox.Definitions(t.Name)
	current := &versions[len(versions)-1]
	if errors.Is(err, sinks.ErrMismatch) {
		return !w.sameOutput(t, current)
	}
	return w.sink.Declared(t) != w.sink.Declared(current) && time.Since(h.since) >= lastingFailure
}

// abandon counts the rows of one table as refused, and lists the first in $rejected.
func (w *worker) abandon(batches []sinks.Batch, cause error) {
	n := countRows(batches)
	table := batches[0].Table.Name
	why := fmt.Errorf(condition.Discarded+", because the table was edited after this error: %w", n, cause)
	if w.sink.TakesResent() {
		why = fmt.Errorf("%w. To send them, run: signalbox sinks sync %s --table %s", why, w.sink.Name(), table)
	}

	refused := []fsm.SinkRefusal{refusal(w.sink.Name(), batches, why)}
	w.withStatus(func(s *Status) { s.Refused += n })
	w.d.ack(w.cursor, w.completeUpTo(w.upTo(), nil), refused)
	w.logTable(slog.LevelError, table, why.Error())
}
