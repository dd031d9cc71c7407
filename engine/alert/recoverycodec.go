package alert

import "signalbox/engine/column/codec"

// A snapshot does not store the phase of a past directly. One flag says whether the past is open, that is not idle. A
// second flag, further on, says whether it is merging.

func (p *past) fields(f *codec.Fields, version byte) {
	p.Fields(f)
	p.texts.fields(f, &p.pastStatus, version)
	f.Pass(new([]byte)) // The format has room for a kept reading, which a past never has.
	if version < 3 {
		return
	}

	open := p.phase != phaseIdle
	f.Pass(&open)
	if !open {
		return
	}
	transitions(f, &p.held)
	f.Pass(&p.agent, &p.due)
	if f.R != nil {
		p.phase = phaseAlone
	}
}

// mergeFields encodes or decodes the fields that snapshot version 4 adds to a past.
func (x *recovery) mergeFields(f *codec.Fields) {
	p := x.past
	if p == nil {
		return
	}
	p.DowntimeFields(f)

	merges := x.merges()
	f.Pass(&merges)
	if !merges {
		return
	}
	f.Pass(&p.from, &p.replayed)
	codec.List(f, &p.waiting, func(e *waiting) { e.fields(f) })

	if f.R == nil {
		return
	}
	if p.phase == phaseIdle {
		f.R.Fail("a merge without an agent")
	}
	p.phase = phaseMerging
}

// laterFields encodes or decodes the fields that snapshot version 5 adds to a past.
func (x *recovery) laterFields(f *codec.Fields) {
	if p := x.past; p != nil {
		p.DoubtFields(f)
		f.Pass(&p.until)
	}
}

func (m *pastStatus) fields(f *codec.Fields) {
	f.Pass(&m.stopped, &m.superseded, &m.lastLive, &m.wasPending, &m.published, &m.continued)
}

// fieldsWith encodes or decodes the texts of a live episode together with its status.
func (s *liveStatus) fieldsWith(f *codec.Fields, tx *texts, version byte) {
	m := pastStatus{liveStatus: *s}
	tx.fields(f, &m, version)
	if f.R != nil {
		*s = m.liveStatus
	}
}

func (v *verdict) fields(f *codec.Fields, version byte) {
	f.Pass(&v.at, &v.since, &v.due, (*uint8)(&v.cond), (*uint8)(&v.resolve), &v.agent)
	v.texts.fields(f, &pastStatus{}, version)
	if version >= 6 {
		f.Pass(&v.upload, &v.age)
	}
}

func (e *waiting) fields(f *codec.Fields) {
	f.Pass((*uint8)(&e.kind), &e.at, (*uint8)(&e.cond), (*uint8)(&e.resolve))
	const textsVersion = 4 // queued texts have this layout in every snapshot version
	e.status.fieldsWith(f, &e.texts, textsVersion)
}
