package alert

import (
	"cmp"
	"slices"
)

// Live readings overtake the backlog of an outage, so the live alert cannot know what happened in it. Episodes are
// therefore put together from both:
//
//  1. When the agent returns, an active alert forks: its past continues the episode through the backlog.
//  2. The next live reading that meets the condition starts a provisional episode.
//  3. When the backlog is delivered, an episode that lasted to its end joins the provisional one, or else ends.
//
// This changes the record, not the live transitions. A record that was already emitted is corrected by a historical
// transition with Incident.Replaces.

// outageGap is the time (µs) between two readings of a key from which a backlog is expected without further signs.
const outageGap = 2_000_000

// followsGap reports whether readings of a key may be missing just before t.
func (s *Set) followsGap(rule int, key *key, t int64) bool {
	if t-key.last > outageGap {
		return true
	}
	agent := s.rules[rule].agents[key.agent]
	return s.Owes != nil && s.Owes(rule, agent, t) && !s.Owes(rule, agent, key.last)
}

// owesGap reports whether the backlog of a key's latest gap is incomplete.
func (s *Set) owesGap(rule int, key *key) bool {
	return key.returned != 0 && s.Owes != nil && s.Owes(rule, s.rules[rule].agents[key.agent], key.returned)
}

// noteGap remembers where a gap ends. The gaps of a slow device do not replace one that awaits its backlog.
func (s *Set) noteGap(rule int, key *key, t int64, obs *Observation) {
	if !obs.Lagging || !s.owesGap(rule, key) {
		key.returned = t
	}
}

// pastOf returns the past of a key, and creates it if necessary.
func (r *ruleState) pastOf(k int32) *past {
	key := &r.keys[k]
	if key.past < 0 {
		key.past = int32(len(r.pasts))
		r.pasts = append(r.pasts, past{machine: newMachine()})
	}
	return &r.pasts[key.past]
}

// fork starts the past of an active alert from its current state. It reports whether it did.
func (r *ruleState) fork(k int32, agent string, obs *Observation) bool {
	key := &r.keys[k]
	p, tx := r.pastOf(k), r.text(k)
	if waiting, _ := tx.checkpoints(); waiting > 0 || p.active() || tx.disproved {
		return false
	}
	*p = past{machine: key.machine, texts: tx.clone(), open: &openEpisode{agent: agent, due: obs.Tick + obs.Holds}}
	if p.state == noData {
		p.state, p.emitted = p.prior, p.prior
	}
	p.check, p.flaps = 0, 0
	p.parked, p.excused = false, 0
	p.lost, p.at = never, min(p.at, p.last)
	p.due = p.deadline(r.w.past())
	p.texts.silent = 0
	p.texts.inherited = p.state == firing
	p.texts.forkedAt = p.last
	p.texts.forked = false
	tx.forked = true
	r.await(k)
	return true
}

// overtakes prepares an active alert for a live reading after a gap. It reports whether the reading counts.
func (s *Set) overtakes(r *ruleState, k int32, cond tri, obs *Observation) bool {
	key := &r.keys[k]
	agent := r.agents[key.agent]
	if obs.Behind == nil || !obs.Behind(agent) {
		return true
	}
	if cond == null && key.state == pending {
		return false
	}
	if r.fork(k, agent, obs) && cond == no {
		s.cancelPending(r, k)
	}
	return true
}

func (s *Set) cancelPending(r *ruleState, k int32) {
	if key := &r.keys[k]; key.state == pending {
		s.end(r, k, key.last, "the backlog of its agent decides")
		r.text(k).forked = false
	}
}

// precedes prepares a key for a backlog reading.
func (s *Set) precedes(r *ruleState, k int32, t int64, agent string, obs *Observation) {
	key := &r.keys[k]
	if r.openEpisode(k) != nil {
		p := &r.pasts[key.past]
		tooEarly := t < p.last && p.last == p.texts.forkedAt                // the outage began before the fork
		skips := func(live int64) bool { return p.last < live && live < t } // this is the next outage
		if tooEarly || skips(key.returned) || skips(key.last) {
			s.settleOutage(r, k, key.returned, t)
			p.last = unset
		}
	}
	if key.active() && t > key.last && !r.said(k).forked && r.fork(k, agent, obs) {
		s.cancelPending(r, k)
	}
}

// covers reports whether the latest live episode accounts for the readings from its start up to a time.
func (r *ruleState) covers(k int32, t int64) bool {
	tx := r.said(k)
	return !tx.forked && cmp.Or(tx.start, r.keys[k].episode) <= t
}

// recordPast completes the incident of a historical transition.
func (r *ruleState) recordPast(k int32, x *Incident) {
	p, tx := r.pastOf(k), r.text(k)
	if !p.texts.inherited {
		wasPending := p.texts.forkedAt != 0 // only the outage kept the live alert from notifying
		x.Late = r.c.NotifyLate || wasPending
		return
	}
	x.Replaces = cmp.Or(p.texts.recorded, x.Start)
	if _, later := tx.checkpoints(); later == 0 && tx.forked && r.keys[k].active() {
		tx.disproved = true
	}
}

func (p *past) lastsUntil(t int64) bool { return p.state == pending || p.due >= t }

// replayAge (µs) is the age from which the readings of a key that was never live are a replay, not an outage.
const replayAge = 7 * 24 * 3600 * 1_000_000

// settleOutage ends the episode that is open at the end of a backlog, or joins it to the live one.
func (s *Set) settleOutage(r *ruleState, k int32, returned, now int64) {
	key, tx := &r.keys[k], r.text(k)
	p := &r.pasts[key.past]
	start := cmp.Or(tx.start, key.episode)
	continued := p.lastsUntil(start) && start >= p.episode && key.preceded <= p.last
	if tx.forked {
		continued = p.texts.inherited && !p.clearing || key.active() && !key.clearing
	}
	if continued && (key.active() || key.state == resolved) {
		s.join(r, k)
		return
	}
	endsByTimer := r.w.alone || p.clearing
	replayed := key.last == unset && later(p.last, replayAge) < now
	if replayed && !endsByTimer { // no reading has ended it, and more old ones may follow
		s.release(r, k)
		return
	}
	if continued && key.state == inactive && start == returned { // the live part alone was too short to fire
		returned, start = key.at, key.at
	}
	s.endOutage(r, k, returned, start, now)
}

// endOutage ends the episode that is open at the end of a gap. start is that of the live episode.
func (s *Set) endOutage(r *ruleState, k int32, returned, start, now int64) {
	key, p := &r.keys[k], r.pastOf(k)
	s.release(r, k)
	end, why := p.last, "no later reading has arrived"
	if key.decided > p.last {
		end, why = max(end, returned), "it was over when the agent returned"
		if p.state == firing {
			end = max(end, min(later(end, r.w.keep), now))
		}
		if start > p.last {
			end = min(end, start)
		}
	}
	for p.due < end || p.state == firing && p.due < now {
		at, why := p.elapse(r.w.past())
		s.emit(r, k, &p.machine, at, true, why)
	}
	if p.state == firing {
		p.state = resolved
	} else if p.state == pending {
		p.state = inactive
	}
	p.clearing, p.due = false, never
	s.emit(r, k, &p.machine, end, true, why)
}

// extendBack makes an episode the continuation of a past one.
func (t *texts) extendBack(p *past) {
	t.start = cmp.Or(p.texts.start, p.episode)
	t.extremes.merge(p.texts.extremes)
	if p.texts.inherited {
		t.fired = p.texts.fired
	}
}

// join extends the live episode back to the start of the past one.
func (s *Set) join(r *ruleState, k int32) {
	key, tx := &r.keys[k], r.text(k)
	p := &r.pasts[key.past]
	recorded := tx.incident(&key.machine)
	if tx.forked {
		tx.extremes = Extremes{}
		tx.value, tx.limit = p.texts.value, p.texts.limit
		tx.extra = slices.Clone(p.texts.extra)
	}
	tx.forked, tx.disproved = false, false
	tx.extendBack(p)
	switch {
	case key.state == pending:
		p.countDowntime(key.episode)
		key.episode = p.episode
		key.setOffTotal(p.off().total)
		s.emit(r, k, &key.machine, key.last, false, key.settle(key.last, r.w))
		r.schedule(k)
	case key.state == resolved && tx.incident(&key.machine) != recorded:
		p.machine, p.texts = key.machine, tx.clone()
		p.emitted, p.texts.inherited = firing, true
		s.report(r, k, &p.machine, key.at, true, tx.why)
		s.out[len(s.out)-1].Incident.Replaces = recorded.Start
	}
	*p = past{machine: newMachine()}
}
