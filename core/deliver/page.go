package deliver

import (
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"slices"

	"signalbox/core/fsm/outbox"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/sinks"
)

// These bound how many stored rows are read at a time. A partition of the store is read whole.
const (
	pageRows    = 8192
	maxPageRows = 1 << 16
	pageWrites  = 8 // within those bounds, a page is sized to fill this many writes
)

// page holds the next rows or alerts of a span, as results.db has them. A span is the part of a gap that concerns one
// table.
//
// Each row has a place in its span: its event time, or the first 8 bytes of its ID if the table has no time column.
type page struct {
	gap     outbox.Gap
	span    outbox.Span
	table   sinks.Table
	expired int64 // the sink no longer has the rows that were written before this log time

	restores        []sinks.Restore
	declaredVersion uint64 // the version of the declarations whose resets results.db must have mirrored before the read

	rows   engine.Changes // has sinks.StoredColumns columns of metadata after the table's own
	alerts []alert.Transition

	limit int  // how many rows to ask a sinks.RowPager for; 0 if the cluster cannot record its positions yet
	more  bool // the span continues at next
	next  sinks.PageEnd
}

// endAt ends the page at a place in its span.
func (p *page) endAt(place int64) {
	if place < p.span.To {
		p.span.To = place
		p.more = true
		p.next.Time = place + 1
	}
}

// slice returns the end and the size of the run of rows or alerts that starts at from and fills a write of limit bytes.
func (p *page) slice(from, limit int) (to, bytes int) {
	for to = from; to < p.len() && bytes < limit; to++ {
		if p.alerts != nil {
			bytes += alertBytes
		} else {
			bytes += rowBytes(p.rows.Rows.Cols[:len(p.table.Schema.Fields)], to)
		}
	}
	return to, bytes
}

func (p *page) len() int { return len(p.rows.IDs) + len(p.alerts) }

// hasExpired reports whether the sink's retention has already removed a row. It assumes that the row was first written
// at its event time, clamped to the gap.
func (p *page) hasExpired(eventTime int64) bool {
	return min(max(eventTime, p.gap.Since), p.gap.Until) < p.expired
}

// place returns the place of row i in its span. timeOrdinal is -1 if the table has no time column.
func (p *page) place(rows engine.Changes, timeOrdinal, i int) int64 {
	switch {
	case timeOrdinal < 0:
		return int64(binary.BigEndian.Uint64(rows.IDs[i][:]))
	case rows.Rows.Cols[timeOrdinal].IsNull(i):
		return math.MinInt64
	}
	return rows.Rows.Cols[timeOrdinal].I64[i]
}

// readRows fills the page. Without a pager it keeps the pageRows rows with the lowest places, which takes a full scan
// if the table has no time column.
func (p *page) readRows(ctx context.Context, store sinks.RowStore, pager sinks.RowPager) error {
	usesPager := pager != nil && p.limit > 0

	time := outbox.TimeOrdinal(&p.table)
	schema := &column.Schema{Name: p.table.Name, Time: -1, Fields: slices.Concat(p.table.Schema.Fields,
		slices.Repeat([]column.Field{{Type: column.Of(column.BigInt)}}, sinks.StoredColumns))}
	ask := engine.Past{Table: p.table.Name, Schema: p.table.Schema, Edits: p.table.Edits, Before: p.gap.UpTo + 1,
		From: math.MinInt64, To: math.MaxInt64, Interrupt: ctx.Err}
	if time >= 0 {
		ask.Time = p.table.Time
		ask.From = p.span.From
		ask.To = p.span.To
	}

	inPage := func(rows engine.Changes) engine.Changes {
		return rows.Filter(func(i int) bool {
			at := p.place(rows, time, i)
			return at >= p.span.From && at <= p.span.To
		})
	}
	ask.Use = func(part *column.Batch, ids []engine.RowID) bool {
		rows := engine.Changes{Rows: &column.Batch{Schema: schema, Cols: part.Cols, Len: part.Len}, IDs: ids,
			Revisions: make([]uint32, part.Len), Deleted: make([]bool, part.Len)}
		p.rows.Append(inPage(rows))
		if usesPager {
			return true
		}

		// Cut the page down to the lowest places, and stop the scan once it has passed the page's end.
		if len(p.rows.IDs) > pageRows {
			places := make([]int64, len(p.rows.IDs))
			for i := range places {
				places[i] = p.place(p.rows, time, i)
			}
			slices.Sort(places)
			p.endAt(places[pageRows-1])
			kept := inPage(p.rows)
			p.rows = engine.Changes{}
			p.rows.Append(kept)
		}
		return time < 0 || part.Len == 0 || !isPast(p.place(rows, time, part.Len-1), p.span.To)
	}

	return ask.Read(func(ask engine.Past) (err error) {
		if !usesPager {
			return store.StoredRows(ask, p.gap.After)
		}
		p.next, err = pager.StoredPage(ask, p.gap.After, p.span.Position, p.limit)
		p.more = p.next.Position != ""
		return err
	})
}

const year10000 = 253_402_300_800_000_000 // µs

// isPast reports whether a scan that has reached time can find no further row with a time up to end. Plain rows of
// SQLite are ordered by their text, so times after the year 9999 may come first.
func isPast(time, end int64) bool {
	return time > end && time < year10000
}

// readAlerts fills the page with about pageRows transitions. It never splits transitions that have the same time.
func (p *page) readAlerts(ctx context.Context, db sinks.AlertHistorian) error {
	return db.AlertHistory(alert.HistoryQuery{AsOf: p.gap.UpTo, From: p.span.From, To: p.span.To, Interrupt: ctx.Err,
		Use: func(t *alert.Transition) bool {
			if n := len(p.alerts); n >= pageRows && t.At > p.alerts[n-1].At {
				p.endAt(p.alerts[n-1].At)
				return false
			}
			p.alerts = append(p.alerts, *t)
			return true
		}})
}

// rowBatches returns the page's rows [from, to) as batches with the log time now, grouped by the entry that wrote them.
// It leaves out the rows that have changed or expired.
func (p *page) rowBatches(from, to int, changed map[engine.RowID]bool, now int64) (out []sinks.Batch) {
	width := len(p.table.Schema.Fields)
	time := outbox.TimeOrdinal(&p.table)
	picked := make([]int32, to-from)
	for i := range picked {
		picked[i] = int32(from + i)
	}
	picked = slices.DeleteFunc(picked, func(i int32) bool {
		written := int64(math.MaxInt64)
		if time >= 0 && !p.rows.Rows.Cols[time].IsNull(int(i)) {
			written = p.rows.Rows.Cols[time].I64[i]
		}
		return changed[p.rows.IDs[i]] || p.hasExpired(written)
	})

	meta := p.rows.Rows.Cols[width:]
	index := meta[sinks.StoredIndex].I64
	complete := meta[sinks.StoredComplete]
	slices.SortStableFunc(picked, func(i, j int32) int { return cmp.Compare(index[i], index[j]) })
	values := &column.Batch{Schema: p.table.Schema, Cols: p.rows.Rows.Cols[:width], Len: p.rows.Rows.Len}

	// Make a batch of each run of rows from the same entry. A row may record how many agents had delivered their
	// readings for it (Complete) and how many were expected. A batch has these counts for all its rows or for none, so
	// a run also ends where that differs.
	for len(picked) > 0 {
		first := picked[0]
		n := 1
		known := !complete.IsNull(int(first))
		for n < len(picked) && index[picked[n]] == index[first] && complete.IsNull(int(picked[n])) != known {
			n++
		}
		b := sinks.Batch{Index: uint64(index[first]), Time: now, Table: p.table, Rows: values.Pick(picked[:n]),
			Deleted: make([]bool, n), Resent: true}
		if i := slices.IndexFunc(p.restores, func(r sinks.Restore) bool { return b.Index <= r.Index }); i >= 0 {
			b.BackupTime = p.restores[i].BackupTime
		}

		for _, i := range picked[:n] {
			b.IDs = append(b.IDs, p.rows.IDs[i])
			b.Revisions = append(b.Revisions, uint32(meta[sinks.StoredRevision].I64[i]))
			if known {
				b.Complete = append(b.Complete, int32(complete.I64[i]))
				b.Expected = append(b.Expected, int32(meta[sinks.StoredExpected].I64[i]))
			}
		}
		out = append(out, b)
		picked = picked[n:]
	}
	return out
}

// alertBatches returns the page's transitions [from, to), one per batch. A transition becomes its alert's state in the
// sink only if it is the alert's current state, or if it ended an alert that a restored database may still show as
// active. All others are HistoryOnly.
func (p *page) alertBatches(from, to int, states []alert.Active, now int64) (out []sinks.Batch) {
	newest := map[string]*alert.Active{}
	for i := range states {
		newest[states[i].ID] = &states[i]
	}

	// A page has all transitions of one time, so it has all candidates for an alert's state.
	current := map[string]uint64{} // the Seq of that transition, by ID
	for i := range p.alerts {
		if t := &p.alerts[i]; leadsTo(t, newest[t.ID]) {
			current[t.ID] = max(current[t.ID], t.Seq)
		}
	}

	for i, t := range p.alerts[from:to] {
		b := sinks.Batch{Index: p.gap.UpTo, Time: now, Alerts: p.alerts[from+i:][:1], Resent: true}
		seq, isKnown := current[t.ID]
		shown := isKnown && seq == t.Seq
		ends := t.To == alert.Resolved || t.To == alert.Inactive
		inLostWrites := p.gap.Kind == outbox.Rewound && t.At >= p.gap.Since
		lostEnd := newest[t.ID] == nil && ends && inLostWrites
		if (!shown && !lostEnd) || t.Historical {
			b.HistoryOnly = true
			b.Time = min(now, t.At) // so that the original wins where the sink has it
		}
		if !b.HistoryOnly || !p.hasExpired(t.At) {
			out = append(out, b)
		}
	}
	return out
}

// leadsTo reports whether a transition gives an alert the state that it has now. The alert's Seq may be higher, because
// it also counts historical transitions. a may be nil.
func leadsTo(t *alert.Transition, a *alert.Active) bool {
	if a == nil || t.Historical || t.Episode != a.Episode {
		return false
	}

	isOver := t.To == alert.Inactive && a.State == alert.Resolved // as after no-data
	return t.Seq == a.Seq || (t.Seq < a.Seq && t.At == a.Since && (t.To == a.State || isOver))
}
