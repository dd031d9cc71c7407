package latest

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// A further outage may begin before the backlog of the first is complete. The live readings then come in stretches, and
// the backlog fills the gap before each. So the columns are stale again when a new stretch begins, and the backlog takes
// over the values of a stretch when it passes it.

// maxStretches bounds the ended stretches of a key. Further outages extend the open one. Each new stretch restarts the
// wait for stale columns, so this also bounds how long a flapping link delays an alert.
const maxStretches = 3

// stretch is a run of a key's live readings without an outage.
type stretch struct {
	end    int64  // the time of its last reading
	sets   uint64 // the columns that its readings have set; see Recorder.sets
	values string // laneValues.live at its end; empty while it is open
}

// stretches are those of a key that the backlog has not passed.
type stretches struct {
	ended       []stretch // oldest first; never changed in place
	open        stretch
	interrupted bool // the agent has been offline since the last reading of open
}

// passes reports whether a backlog's reading of the given time follows an ended stretch.
func (s stretches) passes(at int64) bool { return len(s.ended) > 0 && s.ended[0].end < at }

// Interrupt notes which of a table's overtaken keys have lost their agent again. It calls find at most once.
func (l *Lanes) Interrupt(table string, find func() (offline map[string]bool)) {
	var offline map[string]bool
	for key, x := range l.byKey { // unordered: each by itself
		if x.table != table || !x.overtaken || x.interrupted || len(x.ended) >= maxStretches {
			continue
		}

		if offline == nil {
			offline = find()
		}
		x.interrupted = offline[x.agent]
		l.byKey[key] = x
	}
}

// endStretch prepares for the first live reading after a further outage.
func (x *laneValues) endStretch(now int64) {
	x.open.values = x.live
	x.stretches = stretches{ended: append(slices.Clip(x.ended), x.open)}
	x.fresh = 0
	x.since = now
}

// passStretches moves the backlog of a key past the stretches that have ended before the time at. backlog has its values
// so far. They complete the withheld versions of each stretch, and are then updated with what the stretch has set.
func (r *Recorder) passStretches(x *laneValues, backlog []column.Datum, at int64) {
	for ; x.passes(at); x.ended = x.ended[1:] {
		s := &x.ended[0]
		x.withheld = slices.Clone(x.withheld)
		for i := range x.withheld {
			if v := &x.withheld[i]; v.at <= s.end {
				v.values = r.encodeValues(r.valuesOf(v, backlog))
				v.supplied = true
			}
		}

		copyColumns(backlog, r.decodeLane(s.values), s.sets)
	}
}

// encodeValues is the inverse of valuesOf.
func (r *Recorder) encodeValues(values []column.Datum) string {
	var b []byte
	for i, c := range r.columns {
		cell := column.New(r.Node.Schema().Fields[c].Type, 1)
		cell.Append(values[i])
		b = codec.AppendCell(b, cell, 0)
	}
	return string(b)
}
