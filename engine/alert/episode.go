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
	key, t, agent := &r.keys[k], v.time.I64[i], ""
	if obs.Delayed != nil {
		agent = obs.Delayed(i)
	}
	if agent != "" && s.episodes() && truth(v.cond, i) != null {
		s.precedes(r, k, t, agent, obs)
	}
	recorded := key.state == resolved && r.covers(k, t) && t < key.at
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
	x, key := r.openEpisode(k), &r.keys[k]
	if x == nil {
		return
	}
	for _, t := range x.held {
		key.seq++
		t.Seq = key.seq
		s.out = append(s.out, t)
	}
	r.pasts[key.past].open = nil
}

// settleEpisode drops an open episode that the live alert has continued, and releases any other.
func (s *Set) settleEpisode(r *ruleState, k int32, now int64) {
	if s.episodes() {
		s.settleOutage(r, k, r.keys[k].returned, now)
		return
	}
	key := &r.keys[k]
	p := &r.pasts[key.past]
	lasted := p.state == pending || p.due >= key.episode
	continued := lasted && key.episode >= p.episode && key.preceded <= p.last
	switch {
	case continued && key.state == pending: // it may end without firing
	case continued && (key.active() || key.state == resolved):
		*p = past{machine: newMachine()}
	case key.decided > p.last: // without an end it would swallow the episode of the next outage
		s.release(r, k)
		end := inactive
		if p.state == firing {
			end = resolved
		}
		p.state, p.clearing, p.due = end, false, never
		s.emit(r, k, &p.machine, p.last, true, "it was over when the agent returned")
	default:
		s.release(r, k)
	}
}
