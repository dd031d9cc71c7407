package outbox

import (
	"math"
	"slices"

	"signalbox/edge/wire"
	"signalbox/sinks"
)

// A database that is restored from its own backup shows the stamp that it had at that time. It lacks the output after
// that stamp's cursor, which the journal describes. It also lacks the older rows that were resent after that stamp,
// which destination.resent describes.

const (
	maxSteps   = 128        // the most steps in a table's journal
	stepMicros = 60_000_000 // rows whose event times are closer than this share a step
	maxResent  = 8          // how many resent spans are remembered for each sink and table
)

// tableJournal summarizes a table's past output in a bounded number of steps. For any entry, the later steps give the
// range of event times and the oldest definition of the rows that were emitted after it. Merging steps only widens that
// answer.
type tableJournal struct {
	table   string
	steps   []tableRows // oldest first; each covers the entries after the previous step
	deleted uint64      // the last entry with deletions that no purge repeats
}

// journalOf returns the journal of a table, and creates it if necessary.
func (o *Outbox) journalOf(table string) *tableJournal {
	for i := range o.journal {
		if o.journal[i].table == table {
			return &o.journal[i]
		}
	}
	o.journal = append(o.journal, tableJournal{table: table})
	return &o.journal[len(o.journal)-1]
}

// beginJournal fills the journal from the output that is still in the outbox.
func (o *Outbox) beginJournal() {
	for _, s := range o.rows.segs {
		for _, rows := range s.contents.tables {
			o.journalOf(rows.Table).add(rows)
		}
	}
	for _, s := range o.deletions.segs {
		for _, rows := range s.contents.tables {
			o.journalOf(rows.Table).deleted = rows.last
		}
	}
}

// add appends a step, and merges steps to keep the journal small.
func (j *tableJournal) add(rows tableRows) {
	if rows.From > rows.To { // the record has only deletions
		return
	}

	// Merge the new step into its predecessors until it starts at least stepMicros after one, or has another
	// definition.
	j.steps = append(j.steps, rows)
	for n := len(j.steps); n > 1; n-- {
		a, b := j.steps[n-2], j.steps[n-1]
		if a.Definition != b.Definition || (b.From > a.From && uint64(b.From-a.From) >= stepMicros) {
			break
		}
		j.merge(n - 2)
	}
	if len(j.steps) <= maxSteps {
		return
	}

	// Older steps may cover more entries, so merge the adjacent pair that is shortest relative to its age.
	shortest := 1
	most := uint64(0)
	for i := 1; i+1 < len(j.steps); i++ {
		age := rows.last - j.steps[i+1].last
		length := j.steps[i+1].last - j.steps[i-1].last + 1
		if age/length > most {
			shortest = i
			most = age / length
		}
	}
	j.merge(shortest)
}

// merge joins a step to the next.
func (j *tableJournal) merge(i int) {
	j.steps[i+1].include(j.steps[i].Span)
	j.steps = slices.Delete(j.steps, i, i+1)
}

// NoteDeletions records that the last entry has deleted rows of a table, other than those of a forgotten device.
func (o *Outbox) NoteDeletions(table string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.policyMaxBytes != 0 {
		o.journalOf(table).deleted = o.end
	}
}

// resentRows is a span of a gap that was resent, wholly or in part. If the database loses those writes, Rewind adds the
// span to a gap again.
type resentRows struct {
	Span
	gap       uint64 // the gap's ID
	requested bool   // the gap's kind was Requested
	after     uint64 // the gap's After
	since     int64  // the gap's Since
	stamp     int64  // the time of the stamp that followed the span's last write
}

func (r *resentRows) absorb(older resentRows) {
	r.include(older.Span)
	r.requested = r.requested || older.requested
	r.after = min(r.after, older.after)
	r.since = min(r.since, older.since)
}

// noteResent adds the span of some progress to the sink's resent rows. Beyond maxResent, it merges the table's two
// oldest.
func (o *Outbox) noteResent(g *Gap, p Progress) {
	d := o.destination(g.Sink)
	at := g.span(p.Table)
	if d == nil || at < 0 {
		return
	}
	if p.Rows == 0 || p.Stamp == 0 {
		return
	}

	rows := resentRows{Span: g.Spans[at], gap: g.ID, requested: g.Kind == Requested, after: g.After, since: g.Since, stamp: p.Stamp}
	rows.Position = ""
	var same []int
	for i, r := range d.resent {
		if r.Table == p.Table && r.gap == g.ID {
			rows.absorb(r)
			d.resent[i] = rows
			return
		}
		if r.Table == p.Table {
			same = append(same, i)
		}
	}

	if len(same) >= maxResent {
		oldest := d.resent[same[0]]
		next := &d.resent[same[1]]
		next.absorb(oldest)
		next.stamp = max(next.stamp, oldest.stamp)
		d.resent = slices.Delete(d.resent, same[0], same[0]+1)
	}
	d.resent = append(d.resent, rows)
}

// Report is the leader's message that a database has stored a stamp.
type Report struct {
	Sink  string
	Stamp sinks.Stamp
	// NoOverflow says that the leader has no Overflow gap for the sink, and no gap that may become one. Other nodes
	// then close theirs: before there was a Policy, a follower with a smaller bound could open one of its own.
	NoOverflow bool
}

// Fields implements wire.Record.
func (r *Report) Fields(f *wire.Fields) {
	f.String(&r.Sink, &r.Stamp.Cluster)
	f.Int(&r.Stamp.Time)
	wire.Uint(f, &r.Stamp.UpTo)
	f.Bool(&r.NoOverflow)
}

// Report records a stamp that a database has stored.
func (o *Outbox) Report(r Report) {
	o.mu.Lock()
	defer o.mu.Unlock()
	d := o.destination(r.Sink)
	if d == nil || (d.stamp.Cluster == r.Stamp.Cluster && d.stamp.Time > r.Stamp.Time) {
		return
	}

	d.stamp = r.Stamp
	o.gaps = slices.DeleteFunc(o.gaps, func(g Gap) bool {
		isOverflow := g.Sink == r.Sink && g.Kind == Overflow
		return r.NoOverflow && isOverflow && g.UpTo <= r.Stamp.UpTo
	})
}

// Stamp returns the newest stamp that a sink should have, and the entry of its last Rewind.
func (o *Outbox) Stamp(sink string) (_ sinks.Stamp, rewoundAt uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if d := o.destination(sink); d != nil {
		return d.stamp, d.rewoundAt
	}
	return sinks.Stamp{}, 0
}

// Rewind opens gaps for a database that shows an old stamp, or none at all. time is the current log time.
func (o *Outbox) Rewind(sink string, found sinks.Stamp, time int64) {
	o.mu.Lock()
	defer o.mu.Unlock()

	d := o.destination(sink)
	if d == nil {
		return
	}
	d.stamp = found
	d.rewoundAt = o.end + 1

	if found.Time == 0 {
		if !slices.ContainsFunc(o.gaps, func(g Gap) bool { return g.Sink == sink && g.isNewFullSync() }) {
			o.extend(Gap{Sink: sink, Kind: Emptied, UpTo: o.end})
		}
		return
	}

	// The database lacks the output after its stamp. Deletions among that output cannot be resent.
	g := o.extend(Gap{Sink: sink, Kind: Rewound, After: found.UpTo, UpTo: o.end, Since: found.Time, Until: time})
	o.addSpan(g, Span{Table: sinks.Alerts, From: math.MinInt64, To: math.MaxInt64})
	for _, j := range o.journal {
		for _, rows := range j.steps {
			if rows.last > found.UpTo {
				o.addSpan(g, rows.Span)
			}
		}
		declared := o.route(j.table) != nil && o.defs[o.current[j.table]].Destinations.In(sink) != ""
		if j.deleted > found.UpTo && (declared || d.takes(j.table)) {
			g.lose(j.table)
		}
	}

	// It also lacks the rows that were resent after its stamp. Those of a sync go into a new Requested gap.
	var synced Gap
	for _, r := range d.resent {
		switch {
		case r.stamp <= found.Time:
		case r.requested:
			o.addSpan(&synced, r.Span)
		default:
			g.After = min(g.After, r.after)
			g.Since = min(g.Since, r.since)
			o.addSpan(g, r.Span)
		}
	}
	if len(synced.Spans) > 0 {
		o.open(Gap{Sink: sink, Kind: Requested, UpTo: o.end, Until: time, Spans: synced.Spans})
	}
}

// isNewFullSync reports whether the gap is a sync of tables and all alerts that has not resent anything yet.
func (g *Gap) isNewFullSync() bool {
	alerts := g.span(sinks.Alerts)
	isNewSync := g.Kind == Requested && g.Resent == 0
	return isNewSync && alerts > 0 && g.Spans[alerts].isWhole()
}
