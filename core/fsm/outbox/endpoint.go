package outbox

import (
	"slices"

	"signalbox/engine"
	"signalbox/engine/column/codec"
	"signalbox/sinks"
)

// MarkRecomputed makes the next Append mark the changes of a table as sinks.Batch.Recomputed, if the table has an
// endpoint.
func (o *Outbox) MarkRecomputed(table string, byForget bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.endpointOf(table) == "":
	case byForget:
		o.markTable(table, recordPurgedRows)
	default:
		o.markTable(table, recordEditedRows)
	}
}

// MarkRefilled makes the next Append mark the changes of a table as job rows, because a job has recomputed its
// aggregates.
func (o *Outbox) MarkRefilled(table string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.markTable(table, recordJobRows)
}

func (o *Outbox) markTable(table string, kind byte) {
	if o.recomputed == nil {
		o.recomputed = map[string]byte{}
	}
	o.recomputed[table] = kind
}

// endpointRecord refines the kind of a record, so that an endpoint can tell which rows to send. Of a job's output, an
// endpoint sends only the retractions of a forget.
func (o *Outbox) endpointRecord(kind byte, job JobMark, table string) byte {
	if marked, ok := o.recomputed[table]; ok && kind == recordRows {
		return marked
	}
	if kind == recordJobRows && job.Forget && o.endpointOf(table) != "" {
		return recordForgetRows
	}
	return kind
}

func hasEndpoint(t sinks.Table) bool { return t.Destinations.Endpoint.Name != "" }

// endpointOf returns the sink that is a table's endpoint now, or "".
func (o *Outbox) endpointOf(table string) string {
	if i, ok := o.current[table]; ok {
		return o.defs[i].Destinations.Endpoint.Name
	}
	return ""
}

// ignoresJobs reports whether a sink is the table's endpoint and has no use for the rows that jobs write to it. The
// endpoint of a table of commands does use them, to learn which commands are unsent.
func (o *Outbox) ignoresJobs(sink, table string) bool {
	return o.endpointOf(table) == sink && !o.defs[o.current[table]].Destinations.IsEndpointCommand()
}

// recordRepair adds the changes of a repair to a gap of the table's endpoint. Other jobs need no gap, because they warn
// the operator who starts them. Nor do commands, which are reported as unsent.
func (o *Outbox) recordRepair(index uint64, time int64, c *engine.Changes) {
	sink := o.endpointOf(c.Table)
	if _, registered := o.find(sink); !registered || !o.ignoresJobs(sink, c.Table) {
		return
	}

	g := o.extend(Gap{Sink: sink, Kind: Repaired, After: index - 1, UpTo: index, Since: time, Until: time})
	if rows := o.spanOf(c); rows.From <= rows.To {
		o.addSpan(g, rows)
	}
	if slices.Contains(c.Deleted, true) { // a sync cannot send retractions
		g.lose(c.Table)
	}
}

// coverRepaired removes the repaired rows that a sync is going to send from the gap of an endpoint.
func (o *Outbox) coverRepaired(sink string, synced []Span) {
	g := o.gapOf(sink, Repaired)
	if g == nil {
		return
	}

	for _, s := range synced {
		g.Spans = slices.DeleteFunc(g.Spans, func(rows Span) bool {
			return rows.Table == s.Table && s.From <= rows.From && rows.To <= s.To
		})
	}
}

// endpointFields encodes or decodes what feature.Endpoints adds to a snapshot.
func (o *Outbox) endpointFields(f *codec.Fields) {
	for i := range o.defs {
		e := &o.defs[i].Destinations.Endpoint
		point := &o.defs[i].Point
		f.Pass(&e.Name, (*string)(&e.Format), &e.Tags, &e.Late, (*int64)(&e.MaxAge), &point.Time, &point.Tags)
	}
}
