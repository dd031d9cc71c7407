package outbox

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/sinks"
)

// This file records which rows a sink has missed, so that they can be resent from results.db. For example, if a
// database is down until the outbox overflows, its sink gets an Overflow gap with a Span for each table that had rows.
// Advance then shrinks the spans as their rows are resent, until the gap closes.
//
// A sync is a request to resend stored rows. A stamp (sinks.Stamp) is the position that the leader stores in a database
// after each write. The test o.policyMaxBytes != 0 asks whether there is a Policy yet.

// MaxSyncs is how many requested gaps one sink may have.
const MaxSyncs = 64

// GapKind is why a sink lacks rows. The values are stored, so append new ones and never renumber them.
type GapKind uint8

// The kinds of gap.
const (
	Overflow  GapKind = iota // the outbox dropped rows that the sink had not acknowledged
	Requested                // an operator or a refresh asks for stored rows
	NewSink                  // the sink was added when tables already existed

	// These need a Policy.

	Deferred  // a job has continued without waiting for the sink
	Rewound   // the database has lost writes that it had acknowledged
	Emptied   // the database has also lost its stamp
	NewTables // the sink has taken the tables in Lost only since UpTo

	// Repaired needs feature.Endpoints. A repair has changed rows that an endpoint gets only on request. From
	// feature.EndpointCorrections on, those are only events that it may have had before.
	Repaired
)

// Gap is output that a sink lacks and the outbox does not have.
//
// A sink has at most one gap of each kind except Requested. Every row that the sink lacks, and that no later entry has
// changed, has a log index in (After, UpTo] and lies in one of Spans, or its table is in Lost. Deletions are not part
// of a gap: the outbox keeps them separately, and Read returns them. A gap ends when Spans and Lost are empty, except
// that NewSink and Emptied gaps have neither and last until they are dismissed. For a database, the leader does that
// when it starts the sync that fills them.
type Gap struct {
	ID           uint64
	Version      uint64 // increases when the gap grows, which invalidates any Progress in flight
	Sink         string // the name of the sink's cursor
	Kind         GapKind
	After, UpTo  uint64
	Since, Until int64    // log time, µs
	Spans        []Span   // still to be resent, in this order
	Lost         []string // tables with changes that cannot be resent
	Resent       uint64   // how many rows and transitions have been resent
}

// Span is a range of a table's rows. The range is one of event times, or of the first 8 bytes of the row ID if the
// table has no TimeOrdinal. It is empty if From is greater than To.
type Span struct {
	Table      string // or sinks.Alerts
	Definition int    // the number of the oldest definition under which the rows were emitted
	From, To   int64  // inclusive
	Position   string // how far the span has been resent; see sinks.RowPager
}

// TimeColumns returns the ordinals of two columns of a table, or -1 for one that it lacks. spans is the column that
// orders the table's spans, and ages is the column by which results.db expires its rows. Resending knows nothing else
// about the kind of a table.
func TimeColumns(t *sinks.Table) (spans, ages int) {
	if i := t.Schema.Ordinal(t.Time); t.Time != "" && i >= 0 && t.Schema.Fields[i].Type.Kind == column.Timestamp {
		return i, i
	}
	if t.Expires() {
		return -1, t.Schema.Ordinal(t.EventTime.Column)
	}
	return -1, -1
}

// TimeOrdinal returns the ordinal of the column that orders the spans of a table, or -1.
func TimeOrdinal(t *sinks.Table) int {
	spans, _ := TimeColumns(t)
	return spans
}

// widen makes the span cover the whole table, and restarts its resending.
func (s *Span) widen() {
	s.From = math.MinInt64
	s.To = math.MaxInt64
	s.Position = ""
}

func (s *Span) isWhole() bool { return s.From == math.MinInt64 && s.To == math.MaxInt64 }

// include extends the span to cover another, and resets its Position.
func (s *Span) include(other Span) {
	s.Definition = min(s.Definition, other.Definition)
	s.From = min(s.From, other.From)
	s.To = max(s.To, other.To)
	s.Position = ""
}

func (s *Span) fields(f *codec.Fields) { f.Pass(&s.Table, &s.Definition, &s.From, &s.To) }

func (g *Gap) fields(f *codec.Fields) {
	f.Pass(&g.ID, &g.Version, &g.Sink, (*uint8)(&g.Kind), &g.After, &g.UpTo, &g.Since, &g.Until, &g.Lost, &g.Resent)
	codec.List(f, &g.Spans, func(s *Span) { s.fields(f) })
}

// span returns the index of a table in g.Spans, or -1.
func (g *Gap) span(table string) int {
	return slices.IndexFunc(g.Spans, func(s Span) bool { return s.Table == table })
}

// lose records that a table has changes that cannot be resent.
func (g *Gap) lose(table string) {
	if !slices.Contains(g.Lost, table) {
		g.Lost = append(g.Lost, table)
	}
}

// SinkName returns the name of a cursor without its @NODE suffix.
func SinkName(cursor string) string {
	name, _, _ := strings.Cut(cursor, "@")
	return name
}

// OfLeader reports whether the cursor belongs to a sink that only the leader writes.
func (c Cursor) OfLeader() bool {
	return !c.isReceiver() && !c.isTableCursor() && SinkName(c.Name) == c.Name
}

// canHaveGap reports whether the cursor belongs to a sink whose losses are recorded as gaps. results.db is not such a
// sink, because it gets a copy from another node instead.
func (c Cursor) canHaveGap() bool {
	return !c.isReceiver() && !c.isTableCursor() && SinkName(c.Name) != "sqlite"
}

// TrackGaps makes the outbox record gaps and keep deletions from the entry at this log time on.
func (o *Outbox) TrackGaps(time int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.tracksGaps {
		return
	}

	o.tracksGaps = true
	if o.dropped > 0 {
		o.recordLoss(o.trimmed, o.unknownContents(o.trimmed, time))
	}
	for _, s := range o.rows.segs {
		s.contents = o.unknownContents(s.last, time)
	}
}

// TracksGaps reports whether TrackGaps was called.
func (o *Outbox) TracksGaps() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.tracksGaps
}

// Gaps returns copies of the gaps, oldest first.
func (o *Outbox) Gaps() []Gap {
	o.mu.Lock()
	defer o.mu.Unlock()
	gaps := slices.Clone(o.gaps)
	for i := range gaps {
		gaps[i].Spans = slices.Clone(gaps[i].Spans)
		gaps[i].Lost = slices.Clone(gaps[i].Lost)
	}
	return gaps
}

// open adds a gap with a new ID. The returned pointer is valid until o.gaps changes.
func (o *Outbox) open(g Gap) *Gap {
	// Before there was a Policy, nodes may have opened different numbers of gaps. The log index brings their IDs back
	// in step.
	if o.policyMaxBytes != 0 {
		o.lastGap = max(o.lastGap, o.end)
	}
	o.lastGap++
	g.ID = o.lastGap
	o.gaps = append(o.gaps, g)
	return &o.gaps[len(o.gaps)-1]
}

// overflowOf extends the Overflow gap of a sink to the lost output up to an entry, and returns the gap.
func (o *Outbox) overflowOf(c Cursor, upTo uint64, lost *contents) *Gap {
	return o.extend(Gap{Sink: c.Name, After: c.UpTo, UpTo: upTo, Since: lost.since, Until: lost.until})
}

func (o *Outbox) gapOf(sink string, kind GapKind) *Gap {
	if i := slices.IndexFunc(o.gaps, func(g Gap) bool { return g.Sink == sink && g.Kind == kind }); i >= 0 {
		return &o.gaps[i]
	}
	return nil
}

// extend adds the entries of more to the sink's gap of the same kind, or opens more as a new gap. An Overflow gap
// absorbs a Deferred one, so that no row is resent for both.
func (o *Outbox) extend(more Gap) *Gap {
	if deferred := o.gapOf(more.Sink, Deferred); deferred != nil && more.Kind == Overflow {
		deferred.Kind = Overflow
	}
	if more.Kind == Deferred && o.gapOf(more.Sink, Overflow) != nil {
		more.Kind = Overflow
	}

	g := o.gapOf(more.Sink, more.Kind)
	if g == nil {
		return o.open(more)
	}
	g.Version++
	g.UpTo = max(g.UpTo, more.UpTo)
	g.Until = max(g.Until, more.Until)
	if o.policyMaxBytes != 0 {
		g.After = min(g.After, more.After)
		g.Since = min(g.Since, more.Since)
	}
	return g
}

// addSpan adds rows to a gap. If their table has changed its time column since, the span covers the whole table.
func (o *Outbox) addSpan(g *Gap, rows Span) {
	if rows.Table != sinks.Alerts && o.defs[rows.Definition].Time != o.defs[o.current[rows.Table]].Time {
		rows.widen()
	}
	if i := g.span(rows.Table); i >= 0 {
		g.Spans[i].include(rows)
	} else {
		g.Spans = append(g.Spans, rows)
	}
}

// forEachLacking calls use for each sink and table for which the sink has not acknowledged the lost rows, and needs
// them.
func (o *Outbox) forEachLacking(lost *contents, use func(Cursor, tableRows)) {
	for _, c := range o.cursors {
		for _, rows := range lost.tables {
			upTo := c.UpTo
			if i, ahead := o.find(TableCursor(c.Name, rows.Table)); ahead {
				upTo = o.cursors[i].UpTo
			}
			needless := lost.isDeferredBy(c.Name) || (lost.ofJobs && o.ignoresJobs(c.Name, rows.Table))
			if c.canHaveGap() && upTo < rows.last && !needless {
				use(c, rows)
			}
		}
	}
}

// recordLoss adds rows that leave the outbox to the gaps of the sinks that lack them.
func (o *Outbox) recordLoss(upTo uint64, lost contents) {
	o.forEachLacking(&lost, func(c Cursor, rows tableRows) {
		g := o.overflowOf(c, upTo, &lost)
		o.addSpan(g, rows.Span)
		if lost.unknown { // deletions from before TrackGaps were not kept
			g.lose(rows.Table)
		}
	})
}

// boundDeletions drops the oldest copies of deletions while they exceed the bound, but only those whose rows have left
// the outbox. The gaps then list their tables as lost.
func (o *Outbox) boundDeletions() {
	l := &o.deletions
	for l.bytes > o.maxBytes() && len(l.segs) > 1 && l.segs[0].last <= o.evicted {
		s := l.segs[0]
		o.forEachLacking(&s.contents, func(c Cursor, rows tableRows) { o.overflowOf(c, s.last, &s.contents).lose(rows.Table) })
		l.removeFirst()
	}
}

// restartSpans restarts the spans of a table whose time column has changed.
func (o *Outbox) restartSpans(table string) {
	for i := range o.gaps {
		if g := &o.gaps[i]; g.span(table) >= 0 {
			g.Spans[g.span(table)].widen()
			g.Version++
		}
	}
}

// Sync opens a Requested gap for all the rows that the spans have so far. It reports false if the sink is not
// registered, gaps are not tracked, or the sink has MaxSyncs such gaps already.
func (o *Outbox) Sync(sink string, spans []Span, time int64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()

	requested := 0
	for _, g := range o.gaps {
		if g.Sink == sink && g.Kind == Requested {
			requested++
		}
	}
	if _, registered := o.find(sink); !registered || !o.tracksGaps || requested >= MaxSyncs {
		return false
	}

	for i := 0; o.policyMaxBytes != 0 && i < len(spans); i++ {
		spans[i].Definition = o.current[spans[i].Table]
		if g := o.gapOf(sink, NewTables); g != nil && spans[i].isWhole() {
			g.Lost = slices.DeleteFunc(g.Lost, func(table string) bool { return table == spans[i].Table })
		}
	}

	o.coverRepaired(sink, spans)
	o.open(Gap{Sink: sink, Kind: Requested, UpTo: o.end, Until: time, Spans: spans})
	o.closeGaps()
	return true
}

// Progress reports how far a span has been resent.
type Progress struct {
	Gap, Version uint64
	Table        string
	Next         int64 // the span's new From
	Done         bool
	Lost         bool // some of the span's rows cannot be resent
	Rows         uint64

	// These need a Policy.

	Position string // the span's new Position
	Stamp    int64  // the time of the stamp that followed the rows
}

// Advance records progress, unless the gap has changed meanwhile.
func (o *Outbox) Advance(p Progress) {
	o.mu.Lock()
	defer o.mu.Unlock()
	at := slices.IndexFunc(o.gaps, func(g Gap) bool { return g.ID == p.Gap && g.Version == p.Version })
	if at < 0 {
		return
	}

	g := &o.gaps[at]
	g.Resent += p.Rows
	o.noteResent(g, p)
	if p.Lost {
		g.lose(p.Table)
	}

	switch i := g.span(p.Table); {
	case i < 0:
	case p.Done:
		g.Spans = slices.Delete(g.Spans, i, i+1)
	default:
		g.Spans[i].From = max(g.Spans[i].From, p.Next)
		g.Spans[i].Position = p.Position
	}
	o.closeGaps()
}

// Dismiss removes the gaps of the given kinds from a sink. For a sink that every node writes, it removes those of all
// nodes.
func (o *Outbox) Dismiss(sink string, kinds []GapKind) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.gaps = slices.DeleteFunc(o.gaps, func(g Gap) bool {
		return SinkName(g.Sink) == sink && slices.Contains(kinds, g.Kind)
	})
	o.closeGaps()
}

// DismissLost forgets which tables of a sink have changes that cannot be resent.
func (o *Outbox) DismissLost(sink string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range o.gaps {
		if SinkName(o.gaps[i].Sink) == sink {
			o.gaps[i].Lost = nil
		}
	}
	o.closeGaps()
}

// closeGaps removes the gaps that are filled, and those of sinks that are gone.
func (o *Outbox) closeGaps() {
	o.gaps = slices.DeleteFunc(o.gaps, func(g Gap) bool {
		_, registered := o.find(g.Sink)
		waits := g.Kind == NewSink || g.Kind == Emptied
		return !registered || (!waits && len(g.Spans)+len(g.Lost) == 0)
	})
}

// gapFields encodes or decodes what TrackGaps adds to a snapshot, except for the segments of deletions.
func (o *Outbox) gapFields(f *codec.Fields) {
	f.Pass(&o.evicted, &o.lastGap)
	restoreFields(f, &o.restores)
	codec.List(f, &o.gaps, func(g *Gap) { g.fields(f) })
	for _, s := range slices.Concat(o.rows.segs, o.deletions.segs) {
		s.contents.fields(f)
	}
}
