package outbox

import (
	"slices"

	"signalbox/engine"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

// EnableCorrections makes the outbox mark the rows of jobs that endpoints get, as feature.EndpointCorrections requires.
// A snapshot does not record it.
func (o *Outbox) EnableCorrections() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sendsCorrections = true
}

// MarkCorrected says that the job rows of some tables in the next Append are fit for an endpoint that takes JSON.
func (o *Outbox) MarkCorrected(tables ...string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.sendsCorrections {
		o.corrected = append(o.corrected, tables...)
	}
}

// MarkEvents says that the job rows of some tables in the next Append have not been sent before, so that those which are
// events can be sent.
func (o *Outbox) MarkEvents(tables ...string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.sendsCorrections {
		o.newEvents = append(o.newEvents, tables...)
	}
}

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

// clearTableMarks ends the marks that apply to one Append.
func (o *Outbox) clearTableMarks() {
	clear(o.recomputed)
	o.corrected = nil
	o.newEvents = nil
}

// endpointRecord refines the kind of a record, so that an endpoint can tell which rows to send.
func (o *Outbox) endpointRecord(kind byte, job JobMark, table string) byte {
	if marked, ok := o.recomputed[table]; ok && kind == recordRows {
		kind = marked
	} else if kind == recordJobRows && job.Forget && o.endpointOf(table) != "" {
		kind = recordForgetRows
	}

	if o.isCorrection(kind, table) {
		kind |= recordCorrection
	}
	return kind
}

// isCorrection reports whether a table's endpoint, or its topic of events, gets a record that is not live output. It gets
// all points, and no commands. The receiver of JSON or of events may act on a row, so it gets only what is marked for it.
// JSON also includes what a forget has changed.
func (o *Outbox) isCorrection(kind byte, table string) bool {
	if !o.sendsCorrections || kind == recordRows {
		return false
	}

	to := o.destinationsOf(table)
	return to.SendsPoints() || (isJobRecord(kind) && o.isMarked(table)) || (to.SendsJSON() && kind == recordPurgedRows)
}

// isMarked reports whether MarkCorrected or MarkEvents applies to a table.
func (o *Outbox) isMarked(table string) bool {
	to := o.destinationsOf(table)
	return (to.SendsJSON() && slices.Contains(o.corrected, table)) || (to.SendsEvents() && slices.Contains(o.newEvents, table))
}

func hasEndpoint(t sinks.Table) bool { return t.Destinations.Endpoint.Name != "" }

// destinationsOf returns the destinations that a table has now.
func (o *Outbox) destinationsOf(table string) (to ddl.Destinations) {
	if i, ok := o.current[table]; ok {
		return o.defs[i].Destinations
	}
	return to
}

// endpointOf returns the sink that is a table's endpoint now, or "".
func (o *Outbox) endpointOf(table string) string { return o.destinationsOf(table).Endpoint.Name }

// GetsAllJobRows reports whether a sink is the table's endpoint, and gets every row that jobs write to the table.
func (o *Outbox) GetsAllJobRows(sink, table string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	to := o.destinationsOf(table)
	return o.sendsCorrections && to.Endpoint.Name == sink && to.SendsPoints()
}

// ignoresJobs reports whether a sink is the table's endpoint and has no use for the table's rows in a segment of job
// rows. The endpoint of a table of commands does use them, to learn which commands are unsent.
func (o *Outbox) ignoresJobs(sink, table string) bool {
	to := o.destinationsOf(table)
	getsAll := o.sendsCorrections && to.SendsPoints()
	return to.Endpoint.Name == sink && !to.IsEndpointCommand() && !getsAll
}

// recordRepair adds the changes of a repair that the table's endpoint does not get to a gap. Other jobs need no gap,
// because they warn the operator who starts them. Nor do commands, which are reported as unsent.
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
