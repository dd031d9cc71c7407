package alert

import "slices"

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

// decides reports whether a reading settles the state of an alert, whatever came before it.
func (a instance) decides(r *reading) bool {
	w := &a.rule.w
	interrupts := !w.Resolves || w.Hold > 0 && (a.State() != firing || a.Unconfirmed() != 0)
	return r.cond == yes || r.cond == no && interrupts || w.Resolves && r.resolve == yes
}

// noteLive notes a live reading whose own time is stamp.
func (x *recovery) noteLive(a instance, r *reading, stamp int64) {
	if !a.decides(r) {
		return
	}
	if r.cond == yes && !a.Active() {
		a.preceded = a.decided
	}
	a.decided = stamp
	x.dropVerdict()
}

func (x *recovery) dropVerdict() { x.verdict = nil }

// postpone keeps a historical reading that the outage of an agent has delayed. It reports whether that is the newest
// one that decides.
func (x *recovery) postpone(a instance, r *reading, agent string, due int64) bool {
	if agent == "" || r.at < a.decided || !a.decides(r) {
		return false
	}
	before := x.verdict
	a.decided = r.at
	x.dropVerdict()
	if r.cond != yes && !a.Active() {
		return true
	}
	v := &verdict{at: r.at, since: r.at, due: due, cond: r.cond, resolve: r.resolve, agent: a.rule.agentNumber(agent)}
	r.keepTexts(&v.texts)
	if before != nil && before.cond == yes {
		v.since, v.texts.extremes = before.since, before.texts.extremes
	}
	if a.rule.features().Episodes {
		r.measure(&v.texts.extremes)
	}
	x.verdict = v
	return true
}

// conclude lets the live alert evaluate the verdict.
func (x *recovery) conclude(a instance, now, noDataAfter int64) {
	v, w := x.verdict, &a.rule.w
	x.dropVerdict()
	r := reading{at: max(v.at, a.Last()), cond: v.cond, resolve: v.resolve, stored: &v.texts}
	over := later(r.at, noDataAfter) < now || w.IsEvent() && later(v.at, w.Keep) < now
	if v.cond == yes && over {
		return
	}
	a.hear(r.at, noDataAfter)
	if a.rule.tells(v.cond, &a.machine) {
		x.describeVerdict(a, v)
	}
	since := v.since
	if p := x.past; x.merges() && p.Active() && v.cond == yes {
		since = max(since, p.Episode())
		p.lastLive = v.at
	}
	a.apply(&r, since, "")
}

func (x *recovery) describeVerdict(a instance, v *verdict) {
	tx := a.texts()
	if v.cond != yes && a.rule.features().Episodes {
		tx.latest = v.texts.value
		return
	}
	if tx.matched(&a.machine) {
		x.live = standing{}
	}
	tx.extremes.merge(v.texts.extremes)
	tx.value, tx.limit = v.texts.value, v.texts.limit
	tx.extra = slices.Clone(v.texts.extra)
}
