package alert

import (
	"slices"

	"signalbox/engine/codec"
)

// A backlog is history and notifies nobody, but its last reading that starts or ends an alert may be the newest that
// there is. That reading is evaluated as a live one when its agent has caught up.

// verdict is such a reading. It is never changed in place.
type verdict struct {
	at, since     int64 // its event time, and since when expr has been true
	due           int64 // by the clock: until then its table may still hold newer rows
	cond, resolve tri
	agent         int32
	texts         texts
}

func (x *verdict) fields(f *codec.Fields, version byte) {
	f.Pass(&x.at, &x.since, &x.due, (*uint8)(&x.cond), (*uint8)(&x.resolve), &x.agent)
	x.texts.fields(f, version)
}

// third reports whether feature level 3 has begun.
func (s *Set) third() bool { return s.Level == nil || s.Level() >= 3 }

// decides reports whether a reading settles the state of an alert, whatever came before it.
func (r *ruleState) decides(key *key, v *view, i int, cond tri) bool {
	interrupts := r.c.Resolve == "" || r.w.hold > 0 && key.state != firing
	return cond == yes || cond == no && interrupts || r.c.Resolve != "" && truth(v.resolve, i) == yes
}

// decide notes a live reading that decides.
func (k *key) decide(at int64, cond tri) {
	if cond == yes && !k.active() {
		k.preceded = k.decided
	}
	k.decided, k.verdict = at, nil
}

// postpone keeps a historical reading that an outage has delayed, if it is the newest one that decides.
func (s *Set) postpone(r *ruleState, k int32, v *view, i int, obs *Observation) {
	key, t, cond := &r.keys[k], v.time.I64[i], truth(v.cond, i)
	if obs.Delayed == nil || t < key.decided || !r.decides(key, v, i, cond) {
		return
	}
	agent, before := obs.Delayed(i), key.verdict
	if agent == "" {
		return
	}
	if key.decided, key.verdict = t, nil; obs.Reading != nil {
		s.buf = obs.Reading(s.buf[:0], i)
		s.keep(r, k, s.buf, obs.Needed)
	}
	if cond != yes && !key.active() {
		return
	}
	x := &verdict{at: t, since: t, cond: cond, resolve: truth(v.resolve, i), agent: r.agentNumber(agent)}
	x.due = obs.Tick + obs.Holds
	keepTexts(&x.texts, v, i)
	if before != nil && before.cond == yes {
		x.since, x.texts.extremes = before.since, before.texts.extremes
	}
	if s.episodes() {
		x.texts.extremes.add(v.number, i)
	}
	key.verdict = x
	r.await(k)
}

func (r *ruleState) awaits(k int32) bool {
	return r.keys[k].verdict != nil || r.openEpisode(k) != nil && !r.pastOf(k).dormant()
}

// await lists a key if it waits for an agent to catch up.
func (r *ruleState) await(k int32) {
	if at, found := slices.BinarySearch(r.awaiting, k); !found && r.awaits(k) {
		r.awaiting = slices.Insert(r.awaiting, at, k)
	}
}

// CatchUp evaluates the newest backlog readings of agents that have delivered everything.
func (s *Set) CatchUp(rule int, now, noDataAfter int64, caughtUp func(agent string) bool) []Transition {
	r := s.rules[rule]
	r.awaiting = slices.DeleteFunc(r.awaiting, func(k int32) bool { return !r.awaits(k) })
	for _, k := range r.awaiting {
		if p := r.mergeOf(k); p != nil {
			s.drain(r, k, func(at int64) bool { return p.open.due <= now && !s.owes(rule, p.open.agent, at) })
			if len(p.waiting) > 0 || s.owes(rule, p.open.agent, p.open.due) {
				continue
			}
		}
		if x := r.keys[k].verdict; x != nil && x.due <= now && caughtUp(r.agents[x.agent]) {
			r.changing(k)
			r.keys[k].verdict = nil
			s.conclude(r, k, x, now, noDataAfter)
		}
		if x := r.openEpisode(k); x != nil && x.due <= now && caughtUp(x.agent) {
			r.changing(k)
			if r.mergeOf(k) != nil {
				s.settleMerge(r, k, s.delivered(rule, x.agent))
			} else {
				s.settleEpisode(r, k, now)
			}
		}
	}
	return s.take()
}

func (s *Set) owes(rule int, agent string, before int64) bool {
	return s.Owes != nil && s.Owes(rule, agent, before)
}

// delivered is the event time up to which a rule has everything from an agent.
func (s *Set) delivered(rule int, agent string) int64 {
	if s.Heard == nil {
		return s.rules[rule].clock
	}
	return min(s.rules[rule].clock, s.Heard(rule, agent))
}

func (s *Set) conclude(r *ruleState, k int32, x *verdict, now, noDataAfter int64) {
	key := &r.keys[k]
	t := max(x.at, key.last)
	over := later(t, noDataAfter) < now || r.w.alone && later(x.at, r.w.keep) < now
	if x.cond == yes && over {
		return
	}
	s.pass(r, k, t)
	key.hear(t, noDataAfter, r.w)
	switch {
	case !s.tells(r, x.cond, &key.machine):
	case x.cond != yes && s.episodes():
		r.text(k).latest = x.texts.value
	default:
		tx := r.text(k)
		tx.matched(&key.machine)
		tx.extremes.merge(x.texts.extremes)
		tx.value, tx.limit, tx.extra = x.texts.value, x.texts.limit, slices.Clone(x.texts.extra)
	}
	since := x.since
	if p := r.mergeOf(k); p != nil && p.active() && x.cond == yes {
		since = max(since, p.episode)
		p.texts.lastLive = x.at
	}
	s.change(r, k, t, since, x.cond, x.resolve, "")
}
