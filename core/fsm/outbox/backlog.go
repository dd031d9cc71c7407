package outbox

import (
	"cmp"
	"math"
	"slices"

	"signalbox/edge/wire"
	"signalbox/sinks"
)

// This file lets a sink skip rows that are still in the outbox, and get them later from results.db. The skipped rows
// are its backlog. Defer adds them to a gap, the record of what a sink lacks, which has one span (a range of rows) for
// each table; see gap.go. A job is a backfill, import, refresh, forget or repair. It need not wait for a slow sink if
// that sink defers its rows.

// Backlog describes the rows of the entries in (After, UpTo], by table and time range.
type Backlog struct {
	After, UpTo  uint64
	Since, Until int64 // log time, µs
	Spans        []Span
	OfJob        bool // the backlog is one whole segment of job rows
}

// Fields implements wire.Record.
func (b *Backlog) Fields(f *wire.Fields) {
	wire.Uint(f, &b.After, &b.UpTo)
	f.Int(&b.Since, &b.Until)
	f.Bool(&b.OfJob)
	wire.List(f, &b.Spans, math.MaxInt, "tables", func(s *Span) {
		f.String(&s.Table)
		wire.Uint(f, &s.Definition)
		f.Int(&s.From, &s.To)
	})
}

// Backlog describes the rows and deletions that the outbox has after an entry. A segment records only one range for
// each table, so the spans may also cover rows from that entry or earlier ones.
func (o *Outbox) Backlog(after uint64) Backlog {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.backlog(after, o.end, slices.Concat(o.rows.segs, o.deletions.segs))
}

// backlog merges the contents of segs after an entry. It uses a temporary Gap to collect the spans.
func (o *Outbox) backlog(after, upTo uint64, segs []*segment) Backlog {
	var g Gap
	for _, s := range segs {
		for _, rows := range s.contents.tables {
			if rows.last <= after {
				continue
			}
			// Rows from before TrackGaps may have been emitted under any definition, so assume the table's oldest.
			if s.contents.unknown {
				rows.Definition = slices.IndexFunc(o.defs, func(t sinks.Table) bool { return t.Name == rows.Table })
			}
			o.addSpan(&g, rows.Span)
			g.Since = cmp.Or(g.Since, s.contents.since)
			g.Until = max(g.Until, s.contents.until)
		}
	}
	return Backlog{After: after, UpTo: upTo, Since: g.Since, Until: g.Until, Spans: g.Spans}
}

// JobBacklog describes the segment of job rows that contains an entry. It reports false if there is none.
func (o *Outbox) JobBacklog(index uint64) (b Backlog, found bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range o.rows.segs {
		if s.contents.ofJobs && s.first <= index && index <= s.last {
			b = o.backlog(s.first-1, s.last, []*segment{s})
			b.OfJob = true
			return b, true
		}
	}
	return b, false
}

// Versions returns the definitions of a span's table, from the span's definition on, and the number of the current one.
func (o *Outbox) Versions(s Span) (all []sinks.Table, current int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, t := range o.defs[s.Definition:] {
		if t.Name == s.Table {
			all = append(all, t)
		}
	}
	return all, o.current[s.Table]
}

// Tail returns the entry after which the outbox has at most the given number of bytes of rows.
func (o *Outbox) Tail(bytes int64) uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range slices.Backward(o.rows.segs) {
		bytes -= int64(s.size)
		if bytes < 0 {
			// bytes has gone negative: the first -bytes bytes of this segment do not fit the limit. Return the first
			// entry that ends at or after that offset, because everything after it fits.
			return s.marks[slices.IndexFunc(s.marks, func(m mark) bool { return int64(m.end) >= -bytes })].index
		}
	}
	return o.evicted
}

// Defer adds a backlog to a gap of a sink, so that the sink may skip those rows. The rows of a job open a Deferred gap,
// and leave the outbox once no other sink needs them.
func (o *Outbox) Defer(sink string, b Backlog) {
	o.mu.Lock()
	defer o.mu.Unlock()

	// Every fsm.GapStep calls Defer, with a zero Backlog if it defers nothing. b comes from a log entry, so also ignore
	// it if it refers to a definition that does not exist: addSpan would panic.
	if b.UpTo == 0 || slices.ContainsFunc(b.Spans, func(s Span) bool { return s.Definition >= len(o.defs) }) {
		return
	}

	kind := Overflow
	if b.OfJob {
		kind = Deferred
	}
	g := o.extend(Gap{Sink: sink, Kind: kind, After: b.After, UpTo: b.UpTo, Since: b.Since, Until: b.Until})
	for _, s := range b.Spans {
		o.addSpan(g, s)
	}

	// Record that the sink will not read the job's segments, so that trimDeferred can remove them.
	for _, s := range o.rows.segs {
		covered := s.first > b.After && s.last <= b.UpTo
		if b.OfJob && covered && !s.contents.isDeferredBy(sink) {
			s.contents.deferredBy = append(s.contents.deferredBy, sink)
		}
	}

	o.closeGaps()
	o.trimDeferred()
}

func (c *contents) isDeferredBy(sink string) bool { return slices.Contains(c.deferredBy, sink) }

// isNeededBy reports whether a sink has yet to read the segment.
func (s *segment) isNeededBy(c Cursor) bool {
	isSink := !c.isReceiver() && !c.isTableCursor()
	return isSink && c.UpTo < s.last && !s.contents.isDeferredBy(c.Name)
}

// trimDeferred removes the deferred segments that no sink still has to read. It never removes the last segment. The one
// before it would become the last, and whether that can take more records depends on whether this node has spilled it,
// so replicas would diverge.
func (o *Outbox) trimDeferred() {
	for i := len(o.rows.segs) - 2; i >= 0; i-- {
		if s := o.rows.segs[i]; len(s.contents.deferredBy) > 0 && !slices.ContainsFunc(o.cursors, s.isNeededBy) {
			o.trimmed = max(o.trimmed, s.last)
			o.rows.remove(i)
		}
	}
}
