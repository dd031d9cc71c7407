package alert

import (
	"cmp"
	"slices"

	"signalbox/engine/codec"
)

// Live readings overtake the backlog of an outage, so the live alert cannot know what happened in it. Its past finds
// out by merging both:
//
//  1. When the agent returns, the past starts as a copy of the live alert.
//  2. It evaluates the backlog and the live readings in event-time order, as a perfect network would have delivered
//     them. The live ones wait for their turn; see waiting.go.
//  3. An episode that it ends is published, or corrects the record of the live alert; see reconcile.go.
//  4. The merge ends when the agent has caught up and both are in the same state.
//
// This needs to know that a reading overtakes others. Where nobody does, as for the rows of a window, the past
// evaluates the backlog alone; see episode.go.

// maxMerges bounds the keys of a rule that merge at one time. The others evaluate their backlog alone.
const maxMerges = 20_000

// merge is that state of a past. While merging, past.open is not nil.
type merge struct {
	merging  bool
	from     int64     // event time of the last reading before it began
	replayed int64     // event time of the last backlog reading of an episode; unset = none
	waiting  []waiting // by event time
}

func (m *merge) mergeFields(f *codec.Fields) {
	if f.Pass(&m.merging); m.merging {
		f.Pass(&m.from, &m.replayed)
		codec.List(f, &m.waiting, func(x *waiting) { x.fields(f) })
	}
}

// mergeOf returns the past of a key if it is merging.
func (r *ruleState) mergeOf(k int32) *past {
	if p := r.keys[k].past; p >= 0 && r.pasts[p].merging {
		return &r.pasts[p]
	}
	return nil
}

// beginMerge reports whether it has begun one.
func (s *Set) beginMerge(r *ruleState, k int32, agent string, obs *Observation) bool {
	if r.mergeOf(k) != nil || r.merges >= maxMerges {
		return false
	}
	key, p := &r.keys[k], r.pastOf(k)
	open, replayed := &openEpisode{agent: agent, due: obs.Tick + obs.Holds}, p.last
	switch upToDate := p.last > key.lastKnown(r.said(k)) && !key.active(); {
	case upToDate && p.open != nil:
		open.held = p.open.held
	case upToDate:
		p.texts.published = p.active()
	case p.open != nil:
		return false
	default:
		s.endPast(r, k, p.last, noLaterReading)
		p.copyLive(key, r.said(k), r.w)
	}
	p.open = open
	p.merge = merge{merging: true, from: p.last, replayed: replayed, waiting: p.waiting}
	r.merges++
	r.await(k)
	return true
}

// lastKnown is the time of the last reading. Of a retired device only the last one of its episode is known.
func (k *key) lastKnown(tx *texts) int64 {
	if k.last == unset && tx.stopped != 0 {
		return k.seen
	}
	return k.last
}

// copyLive gives a past the state that the live alert had after its last reading.
func (p *past) copyLive(key *key, tx *texts, w timing) {
	*p = past{machine: key.machine, texts: tx.clone()}
	p.state, p.last = key.phase(), key.lastKnown(tx)
	p.texts.silent = 0
	p.texts.lastLive = max(key.seen, tx.started(&key.machine))
	p.texts.wasPending = p.state == pending
	if tx.stoppedSince(p.last) {
		p.reopen(tx)
	}
	if p.active() { // a re-evaluation can have started it after the last reading
		p.last = max(p.last, p.texts.started(&p.machine))
	}
	if key.keptUnconfirmed(w) && !tx.superseded {
		p.state, p.clearing = firing, true
		p.texts.continueFrom(key.at)
	}
	p.emitted = p.state
	p.check, p.flaps = 0, 0
	p.parked, p.excused = false, 0
	p.lost, p.at = never, min(p.at, p.last)
	p.due = p.deadline(w.past())
}

// keptUnconfirmed reports that keep_firing_for ran out after the last reading. A backlog may show that it did not.
func (m *machine) keptUnconfirmed(w timing) bool {
	return m.state == resolved && m.at > m.last && m.last != unset && m.at == later(m.cleared, w.keep)
}

// overtake prepares a key for a live reading at t whose agent has a backlog.
func (s *Set) overtake(r *ruleState, k int32, t int64, cond tri, obs *Observation) {
	key := &r.keys[k]
	if !s.beginMerge(r, k, r.agents[key.agent], obs) || key.phase() != pending {
		return
	}
	if cond == no {
		s.cancelPending(r, k)
	}
	// The outage counts towards for only when the backlog has shown no break; see join.
	key.episode = t
	key.setOffTotal(0)
	key.due = key.deadline(r.w)
	r.text(k).start, r.text(k).extremes = 0, Extremes{}
}

func (s *Set) cancelPending(r *ruleState, k int32) {
	if key := &r.keys[k]; key.state == pending {
		key.state = inactive
		s.emit(r, k, &key.machine, key.last, false, "the backlog of its agent decides")
		r.schedule(k)
	}
}

// mergeLate passes an old reading to the merge of its key, which it may begin. It reports whether it did.
func (s *Set) mergeLate(r *ruleState, k int32, v *view, i int, obs *Observation) bool {
	key, t, cond := &r.keys[k], v.time.I64[i], truth(v.cond, i)
	agent, resent := "", !obs.Replayed && obs.Overtakes != nil && obs.Overtakes(obs.Agent(i))
	if resent { // it was in flight when a second outage interrupted the backlog
		agent = obs.Agent(i)
	} else if obs.Delayed != nil {
		agent = obs.Delayed(i)
	}
	matters := resent || cond == yes || key.active() || key.keptUnconfirmed(r.w) || r.said(k).stoppedSince(t)
	if agent != "" && t > key.last && matters && v.informs(i) {
		s.beginMerge(r, k, agent, obs)
	}
	if p := r.mergeOf(k); p != nil && t < p.from && t >= p.replayed && cond == yes && !r.covers(k, t) {
		s.abandonMerge(r, k) // it began too late for this episode
	}
	p := r.mergeOf(k)
	if p == nil {
		return false
	}
	s.stats.Historical++
	if due := obs.Tick + obs.Holds; agent != "" && due != p.open.due {
		p.open = &openEpisode{p.open.held, agent, due}
	}
	if agent != "" && cond != null && t > key.decided {
		s.cancelPending(r, k)
	}
	if resent {
		s.enqueueReading(r, k, v, i, t, resentReading)
		return true
	}
	s.drain(r, k, func(at int64) bool { return at <= t })
	if p.active() || cond == yes {
		p.replayed = max(p.replayed, t)
	}
	s.replay(r, k, v, i)
	r.await(k)
	return true
}

// agrees reports whether the live alert can go on alone.
func (p *past) agrees(key *key, w timing) bool {
	switch key.phase() {
	case pending:
		return true
	case firing:
		if p.state != firing || p.clearing != key.clearing {
			return false
		}
		end, _ := key.next(w)
		return p.due == never || p.due == end && key.check == 0
	}
	return !p.active()
}

// dormant reports a merge that only another reading can advance.
func (p *past) dormant() bool {
	hasTimer := p.state == firing && p.due != never
	return p.merging && p.active() && p.texts.published && len(p.waiting) == 0 && !hasTimer
}

// settleMerge ends a merge if it can. The agent has delivered everything up to a time.
func (s *Set) settleMerge(r *ruleState, k int32, delivered int64) {
	key, p := &r.keys[k], r.mergeOf(k)
	s.drain(r, k, func(int64) bool { return true })
	for !p.agrees(key, r.w) && p.due < delivered && (p.state == firing || key.active()) {
		s.elapsePast(r, k)
	}
	switch {
	case p.agrees(key, r.w):
		if p.state == firing && p.texts.announced() {
			p.texts.lastLive = 0
			s.split(r, k, max(p.at, key.episode), "the live alert continues it")
		}
		if p.active() {
			r.text(k).extremes = Extremes{} // the past has seen all readings
			s.join(r, k)
		}
		r.endMerge(k)
	case !key.active():
		s.publishHeld(r, k)
	}
}

// abandonMerge stops waiting for the backlog, whose rest is then evaluated alone.
func (s *Set) abandonMerge(r *ruleState, k int32) {
	if p := r.mergeOf(k); p.texts.lastLive == 0 {
		s.endPast(r, k, p.last, noLaterReading)
	}
	s.settleMerge(r, k, unset)
}

// finishMerge records what the merge of a key has found so far, if it has one, and ends it.
func (s *Set) finishMerge(r *ruleState, k int32) {
	if r.mergeOf(k) != nil {
		s.abandonMerge(r, k)
	}
	if p := r.mergeOf(k); p != nil {
		s.endPast(r, k, p.last, noLaterReading)
		r.endMerge(k)
	}
}

// finishDormant is finishMerge for a device that is retired. A merge that still gets its backlog ends by itself.
func (s *Set) finishDormant(r *ruleState, k int32) {
	if p := r.mergeOf(k); p != nil && p.dormant() {
		s.finishMerge(r, k)
	}
}

// endMerge drops the merge of a key, if it has one.
func (r *ruleState) endMerge(k int32) {
	key, p := &r.keys[k], r.mergeOf(k)
	if p == nil {
		return
	}
	if tx := r.said(k); tx.superseded && key.active() {
		tx.start, tx.superseded = key.last, false
	}
	replayed := p.replayed
	*p = past{machine: newMachine()}
	p.last = replayed // a revised row must not repeat an episode
	r.merges--
	if replayed == unset {
		r.freePasts = append(r.freePasts, key.past)
		key.past = -1
	}
}

// join makes the live episode the continuation of the past one.
func (s *Set) join(r *ruleState, k int32) {
	key, p, tx := &r.keys[k], r.pastOf(k), r.text(k)
	tx.start = p.texts.started(&p.machine)
	tx.extremes.merge(p.texts.extremes)
	if tx.superseded {
		tx.fired, tx.superseded = p.texts.fired, false
	}
	if p.seen > key.seen {
		tx.value, tx.limit = cmp.Or(p.texts.value, tx.value), cmp.Or(p.texts.limit, tx.limit)
		tx.extra = slices.Clone(p.texts.extra)
	}
	if key.phase() != pending {
		return
	}
	p.countDowntime(key.episode)
	key.episode = tx.start
	key.setOffTotal(p.off().total)
	if p.state == firing && key.state == pending {
		key.state = firing
	}
	s.emit(r, k, &key.machine, key.last, false, key.settle(key.last, r.w))
	r.schedule(k)
}
