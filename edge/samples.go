package edge

import (
	"slices"
	"time"

	"signalbox/edge/reduce"
	"signalbox/edge/timeline"
	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// Samples are the readings that the agent's SQL takes as input, and they are stored as entries of the reducer's journal
// (see reducer.go). A group of messages may also have readings for the core, which go to the spool. That takes two
// writes, so the entry, which is written first, is tentative until the group's last spool record confirms it. Samples
// are withheld if the core gets only the rows that the SQL computes from them.

// entryAt returns a journal entry without samples, which says how far the sources have been read at a time.
func (in *intake) entryAt(at time.Time) *reduce.Entry {
	e := &reduce.Entry{Clock: in.clock.stamp(at), Quiet: in.silence(at).Clock, Limits: make([]int64, len(in.sources))}
	// The devices of an agent that parks are off, so their silence counts without the wait for IdleAfter.
	if in.reducer.parking && e.Quiet != 0 {
		e.Quiet += int64(in.cfg.IdleAfter)
	}

	if in.broker != nil { // it is the first source
		e.Limits[0] = in.contact.limit(&in.clock)
	}
	in.progress.eachLimit(func(origin int, limit int64) {
		if e.Limits[origin] == 0 || limit < e.Limits[origin] {
			e.Limits[origin] = limit
		}
	})
	return e
}

// persistSamples makes a group durable if it has samples for the SQL, and reports whether it has any. The samples go to
// the reducer's journal first. Any other readings follow into the spool, and their record confirms the journal entry.
func (in *intake) persistSamples(g *group) bool {
	r := in.reducer
	if r == nil || !slices.ContainsFunc(g.batches, r.takes) {
		return false
	}

	if len(g.msgs) > 0 && in.configOf(&g.msgs[0]) == nil { // the messages are from the MQTT broker
		in.contact.heard(g.part.at)
	}

	e := in.entryAt(g.part.at)
	withheld := in.divide(g, e)
	e.Tentative = g.part.rows > 0
	if len(g.msgs) > 0 {
		e.Source = g.msgs[0].Origin
	}
	if len(g.msgs) > 0 && !e.Tentative {
		e.Positions = in.positions(g.msgs)
		e.Receipts = in.receipts(g.msgs)
	}

	r.samples += uint64(e.Samples)
	in.beginWrite(g)
	r.append(e, func() {
		in.sampled(withheld, e.Samples)
		if e.Tentative {
			g.tentative = e
			in.persist(g)
		} else {
			in.finishGroup(g)
		}
	})
	return true
}

// takes reports whether b has samples for the SQL.
func (r *reducer) takes(b *column.Batch) bool {
	return b.Len > 0 && b.Schema.Time >= 0 && r.program.Declares(b.Schema.Name)
}

// divide copies the samples of a group to e, and leaves in the group only the readings that the core gets. It returns
// the samples that stay on the agent.
func (in *intake) divide(g *group, e *reduce.Entry) (withheld *wire.Batch) {
	all := g.batches
	origins := g.note.Origins
	g.batches = nil
	g.note.Origins = nil

	note := timeline.Note{Basis: g.note.Basis}
	withheld = &wire.Batch{Received: g.part.received}

	for i, b := range all {
		// origins has one element for each row of the group, or none if its times are not provisional.
		own := origins[:min(b.Len, len(origins))]
		origins = origins[len(own):]
		var encoded [][]byte
		if in.reducer.takes(b) {
			encoded, _ = frames(&in.encoder, all[i:i+1]) // persist rejects a row that is too large
		}
		if encoded != nil {
			e.Frames = append(e.Frames, encoded...)
			e.Samples += b.Len
			in.reducer.unseen.Note(b)
			note.Origins = append(note.Origins, own...)
		}
		if encoded != nil && in.reducer.program.Withholds(b.Schema.Name) {
			withheld.Frames = append(withheld.Frames, encoded...)
			in.received -= uint64(b.Len)
		} else {
			g.batches = append(g.batches, b)
			g.note.Origins = append(g.note.Origins, own...)
		}
	}

	g.part.rows = rowsOf(g.batches)
	if g.part.provisional {
		e.Note = note.Encode()
	}
	return withheld
}

// confirmSamples finishes a group after the spool has accepted its other readings. If the spool's policy has dropped
// them, no record confirms the tentative entry, so an empty entry is appended to confirm it.
func (in *intake) confirmSamples(g *group) {
	in.reducer.store.Confirm(g.tentative)
	in.reducer.wakeSQL()
	if g.dropped {
		in.reducer.append(&reduce.Entry{}, func() { in.finishGroup(g) })
	} else {
		in.finishGroup(g)
	}
}

// extendBoots notes for how long the last boot ran according to the journal, so that no estimate places later samples
// before those of that boot.
func (r *reducer) extendBoots(boots []timeline.Boot) []timeline.Boot {
	if r == nil || r.newest == nil {
		return boots
	}
	if note, err := timeline.DecodeNote(r.newest.Note); err == nil {
		boots = timeline.Extend(boots, note.Basis, r.newest.Clock)
	} else if last := len(boots) - 1; last >= 0 && boots[last].Core != 0 {
		boots[last].Length = max(boots[last].Length, r.newest.Clock-boots[last].Core)
	}
	r.newest = nil
	return boots
}
