package replay

import (
	"math"
	"slices"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
)

// This file replays the streaming tables that were refreshed with --current-rows. In the refreshed range, readings join
// the rows that static tables had at the time of the refresh. Each such streaming table has timelines of its own,
// because other readers of the same static tables must still get the rows that were current when a reading arrived.
//
// The ends of the refreshed ranges divide event time into spans. Within a span, all readings of a log entry join the
// same rows. An input with readings of several spans is applied once for each.

// refreshedTable is a streaming table that was refreshed with --current-rows.
type refreshedTable struct {
	name      string
	refreshes []engine.CurrentRows // oldest first
	statics   []string             // the static tables that it reads directly
}

// findRefreshedTables sets r.readers, r.spanEnds and r.lastRefresh from the refreshes of the branch's tables.
func (r *Replay) findRefreshedTables(p *engine.Plan) {
	for _, t := range p.Next.Relations {
		refreshes := p.CurrentRows(t.Name)
		if t.Name == r.Refreshed {
			refreshes = append(refreshes, r.CurrentRows)
		}
		if len(refreshes) == 0 || !r.reads(t.Name) {
			continue
		}

		r.readers = append(r.readers, &refreshedTable{t.Name, refreshes, StaticsOf(p, t)})
		for _, x := range refreshes {
			r.spanEnds = append(r.spanEnds, x.Range.From, x.Range.To)
			r.lastRefresh = max(r.lastRefresh, x.Entry)
		}
	}

	// A bound of 0 is open, so it divides nothing.
	r.spanEnds = slices.DeleteFunc(r.spanEnds, func(end int64) bool { return end == 0 })
	slices.Sort(r.spanEnds)
	r.spanEnds = slices.Compact(r.spanEnds)
}

// StaticsOf lists the static tables that a streaming table reads directly.
func StaticsOf(p *engine.Plan, t *ddl.Relation) (names []string) {
	for _, name := range t.Reads {
		if input := p.Next.Find(name); input.Kind == ddl.KindStatic {
			names = append(names, input.Name)
		}
	}
	return names
}

// joinedEntry returns the log entry as of which a reading joins static tables, given the reading's event time and its
// own entry.
func (x *refreshedTable) joinedEntry(time int64, entry uint64) uint64 {
	for _, refresh := range slices.Backward(x.refreshes) {
		if refresh.Range.Holds(time) {
			return max(entry, refresh.Entry)
		}
	}
	return entry
}

// span returns the period between spanEnds[i-1] and spanEnds[i]. The first and the last span are open at one end.
func (r *Replay) span(i int) (p engine.Period) {
	if i > 0 {
		p.From = r.spanEnds[i-1]
	}
	if i < len(r.spanEnds) {
		p.To = r.spanEnds[i]
	}
	return p
}

// spansOf returns the spans in which an input has readings, in order. It returns nil if the readings of the entry join
// the same rows in all spans.
func (r *Replay) spansOf(in *engine.Input, entry uint64) []engine.Period {
	if len(r.spanEnds) == 0 || entry >= r.lastRefresh {
		return nil
	}

	var found []int
	last := engine.Never()
	for i := range in.Batches {
		if !r.hasTime(in.Batches[i]) {
			continue
		}
		rows, accepted := r.converter.Accept(&in.Batches[i])
		for _, row := range accepted {
			if t := rows.Cols[rows.Schema.Time].I64[row]; !last.Holds(t) {
				// Find the first end after t, which is the index of t's span. The min keeps the addition from
				// overflowing.
				at, _ := slices.BinarySearch(r.spanEnds, min(t, math.MaxInt64-1)+1)
				last = r.span(at)
				found = append(found, at)
			}
		}
	}

	slices.Sort(found)
	return lists.Map(slices.Compact(found), r.span)
}

// hasTime reports whether a batch belongs to a stream of the branch that has an event time.
func (r *Replay) hasTime(b engine.StreamBatch) bool {
	schema := r.Engine.Schema(b.Stream)
	return schema != nil && schema.Time >= 0
}

// applyInSpans applies an input once for each span in which it has readings. The readings join the rows of the given
// entry, or those of a later refresh that covers them. The watermarks of the input are applied with its last span.
func (r *Replay) applyInSpans(in *engine.Input, entry uint64) error {
	spans := r.spansOf(in, entry)
	for i, span := range spans {
		r.eventTime = span.Start()
		if len(spans) > 1 {
			r.part = span
		}
		if i == len(spans)-1 {
			break
		}

		early := &engine.Input{Index: in.Index, Time: in.Time, Clock: in.Clock, Reordered: in.Reordered}
		early.Batches = slices.DeleteFunc(slices.Clone(in.Batches), func(b engine.StreamBatch) bool { return !r.hasTime(b) })
		if err := r.applyJoining(early, entry); err != nil {
			return err
		}
	}

	err := r.applyJoining(in, entry)
	r.part = engine.Period{}
	return err
}
