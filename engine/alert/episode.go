package alert

import (
	"slices"

	"signalbox/engine/codec"
)

// An episode that begins during an outage and outlasts it is found twice: in the backlog, and by the live alert. To
// record it once, its historical transitions wait until the backlog ends it or the agent has caught up.

// openEpisode holds those transitions. It is never changed in place.
type openEpisode struct {
	held  []Transition // they get their Seq when they are released
	agent string
	due   int64 // see verdict
}

func (x *openEpisode) fields(f *codec.Fields) {
	transitions(f, &x.held)
	f.Pass(&x.agent, &x.due)
}

func (r *ruleState) openEpisode(k int32) *openEpisode {
	if p := r.keys[k].past; p >= 0 {
		return r.pasts[p].open
	}
	return nil
}

// backlog evaluates a historical reading, which an outage may have delayed.
func (s *Set) backlog(r *ruleState, k int32, v *view, i int, obs *Observation) {
	if v.episodes && s.mergeLate(r, k, v, i, obs) {
		return
	}
	key, t, agent := &r.keys[k], v.time.I64[i], ""
	if obs.Delayed != nil {
		agent = obs.Delayed(i)
	}
	recorded := key.state == resolved && r.covers(k, t)
	if agent != "" && recorded && truth(v.cond, i) == yes {
		s.stats.Historical++
		return
	}
	if x := r.openEpisode(k); x != nil && agent == "" && s.episodes() {
		agent = x.agent
	}
	from := len(s.out)
	s.release(r, k)
	s.history(r, k, v, i)
	open := len(s.out)
	for open > from && (s.out[open-1].To == Pending || s.out[open-1].To == Firing) {
		open--
	}
	unfinished := key.past >= 0 && r.pasts[key.past].active() && s.episodes()
	if held := s.out[open:]; agent != "" && (len(held) > 0 || unfinished) {
		r.pasts[key.past].open = &openEpisode{slices.Clone(held), agent, obs.Tick + obs.Holds}
		s.out, key.seq = s.out[:open], key.seq-uint64(len(held))
		r.await(k)
	}
}

// release emits the held transitions of a key, if it has any.
func (s *Set) release(r *ruleState, k int32) {
	if x := r.openEpisode(k); x != nil {
		s.publish(r, k, x.held...)
		r.pastOf(k).open = nil
	}
}

// publish numbers transitions of a key and emits them.
func (s *Set) publish(r *ruleState, k int32, list ...Transition) {
	for _, t := range list {
		r.keys[k].seq++
		t.Seq = r.keys[k].seq
		s.out = append(s.out, t)
	}
}

// settleEpisode drops an open episode that the live alert has continued, and releases any other.
func (s *Set) settleEpisode(r *ruleState, k int32, now int64) {
	key, p := &r.keys[k], r.pastOf(k)
	lasted := p.state == pending || p.due >= key.episode
	continued := lasted && key.episode >= p.episode && key.preceded <= p.last
	switch {
	case continued && key.state == pending && !s.episodes(): // it may end without firing
	case continued && (key.active() || key.state == resolved):
		if s.episodes() {
			s.extendLive(r, k)
		}
		*p = past{machine: newMachine()}
	default:
		s.release(r, k)
		if s.episodes() && p.state == firing && p.due < now && !r.covers(k, p.due) {
			s.elapsePast(r, k)
		}
		if key.decided > p.last { // without an end it would swallow the episode of the next outage
			s.endPast(r, k, p.last, "it was over when the agent returned")
		}
	}
}

// extendLive is join for a live episode that may be over. Its record is then replaced.
func (s *Set) extendLive(r *ruleState, k int32) {
	key, p, tx := &r.keys[k], r.pastOf(k), r.text(k)
	recorded := tx.incident(&key.machine)
	s.join(r, k)
	if key.state != resolved || tx.incident(&key.machine) == recorded {
		return
	}
	p.machine, p.texts = key.machine, tx.clone()
	p.emitted = firing
	s.report(r, k, &p.machine, key.at, true, tx.why)
	x := s.out[len(s.out)-1].Incident
	x.Replaces, x.Late = recorded.Start, false
}
