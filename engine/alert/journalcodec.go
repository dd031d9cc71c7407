package alert

import "signalbox/engine/column/codec"

// replayFields encodes or decodes what snapshot version 9 adds to a key.
func (k *key) replayFields(f *codec.Fields) {
	for i := range k.trail {
		f.Pass(&k.trail[i])
	}
	codec.Maybe(f, &k.journal, func(j *journal) { j.fields(f) })
	late := k.lateness()
	codec.Maybe(f, &late.strays, func(s *strays) {
		s.state.fields(f)
		f.Pass(&s.due)
	})
	k.setLateness(late)
}

func (j *journal) fields(f *codec.Fields) {
	j.base.fields(f)
	f.Pass(&j.floor, &j.noDataAfter, &j.stale, &j.agent, &j.upload, &j.age, &j.due, &j.holds, &j.complete, &j.resumed, &j.interval, &j.firesAt)
	codec.List(f, &j.inputs, func(e *input) { e.fields(f) })
	codec.List(f, &j.records, func(e *episode) { e.fields(f) })
	codec.List(f, &j.found, func(e *episode) { e.fields(f) })
}

func (c *checkpoint) fields(f *codec.Fields) {
	c.Fields(f)
	c.ParkingFields(f)
	c.DowntimeFields(f)
	c.DoubtFields(f)
	c.texts.fields(f, &pastStatus{}, snapshotVersion)
	f.Pass(&c.announced, &c.muted)
}

func (e *input) fields(f *codec.Fields) {
	f.Pass((*uint8)(&e.kind), &e.at, &e.from, &e.to, &e.row, (*uint8)(&e.cond), (*uint8)(&e.resolve))
	f.Pass(&e.value, &e.limit, &e.extra, &e.why, &e.announced, &e.late, &e.barred, &e.urgent, &e.muted)
	e.extremes.fields(f)
	if f.R != nil && e.kind > lastInputKind {
		f.R.Fail("an input of the kind %d", e.kind)
	}
}

func (e *episode) fields(f *codec.Fields) {
	e.Incident.fields(f)
	f.Pass(&e.id, &e.end, (*string)(&e.from), (*string)(&e.to), &e.absence, &e.announced, &e.muted)
	f.Pass(&e.shown, &e.texts.value, &e.texts.limit, &e.texts.extra, &e.texts.why)
}
