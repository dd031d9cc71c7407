package alert

import "slices"

// past is the history of a key: what would have fired.
type past struct {
	machine
	texts texts
	open  *openEpisode
	merge
}

func (p *past) clone() *past {
	c := *p
	c.texts = p.texts.clone()
	c.waiting = slices.Clone(p.waiting)
	return &c
}

// dropExtra forgets the columns that an earlier version of the rule showed.
func (p *past) dropExtra() {
	p.texts.extra = nil
	for i := range p.waiting {
		p.waiting[i].texts.extra = nil
	}
}

// pastOf returns the past of a key, and creates it if necessary.
func (r *ruleState) pastOf(k int32) *past {
	key := &r.keys[k]
	switch last := len(r.freePasts) - 1; {
	case key.past >= 0:
	case last >= 0:
		key.past = r.freePasts[last]
		r.freePasts = r.freePasts[:last]
	default:
		key.past = int32(len(r.pasts))
		r.pasts = append(r.pasts, past{machine: newMachine()})
	}
	return &r.pasts[key.past]
}

// covers reports whether a time lies in the latest live episode.
func (r *ruleState) covers(k int32, t int64) bool {
	key := &r.keys[k]
	return r.said(k).started(&key.machine) <= t && (key.active() || key.state == resolved && t < key.at)
}

// history evaluates a reading that is too old to change what is now.
func (s *Set) history(r *ruleState, k int32, v *view, i int) {
	s.stats.Historical++
	key, met := &r.keys[k], truth(v.cond, i) == yes
	switch {
	case met && key.active() && r.covers(k, v.time.I64[i]):
		if s.episodes() {
			r.text(k).extremes.add(v.number, i)
		}
	case !met && key.past < 0:
	case s.episodes() && !v.informs(i) && !r.pastOf(k).active(): // it must not look newer than the live alert
	default:
		s.replay(r, k, v, i)
	}
}

// replay lets the past of a key evaluate a reading.
func (s *Set) replay(r *ruleState, k int32, v *view, i int) {
	p, w := r.pastOf(k), r.w.past()
	t, cond := v.time.I64[i], truth(v.cond, i)
	if t < p.last {
		s.stats.Disordered++
		return
	}
	s.passPast(r, k, t)
	if s.tells(r, cond, &p.machine) {
		s.describe(&p.texts, &p.machine, v, i)
	}
	p.hear(t, 0, w)
	p.machine.read(t, cond, truth(v.resolve, i), r.c.Resolve != "", w, true)
	if w.hold > 0 {
		s.emit(r, k, &p.machine, t, true, "")
	}
	s.emit(r, k, &p.machine, t, true, p.settle(t, w))
}

// passPast lets time pass for the past of a key.
func (s *Set) passPast(r *ruleState, k int32, t int64) {
	p, off := r.pastOf(k), r.keys[k].off()
	if p.off().from != off.from {
		p.switchedOff(off.from, off.to)
		p.due = p.deadline(r.w.past())
	}
	for p.due < t {
		s.elapsePast(r, k)
	}
}

func (s *Set) elapsePast(r *ruleState, k int32) {
	p := r.pastOf(k)
	at, why := p.elapse(r.w.past())
	s.emit(r, k, &p.machine, at, true, why)
}

// endPast ends the episode of a past, if it has one, for another reason than a reading.
func (s *Set) endPast(r *ruleState, k int32, at int64, why string) {
	p := r.pastOf(k)
	switch p.state {
	case firing:
		p.state = resolved
	case pending:
		p.state = inactive
	}
	p.clearing, p.due = false, never
	s.emit(r, k, &p.machine, at, true, why)
}
