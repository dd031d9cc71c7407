package alert

import (
	"cmp"
	"slices"

	"signalbox/internal/feature"
)

// A backlog is history and notifies nobody. However, its last reading that starts or ends an alert may be the newest
// reading of the key. That reading is the verdict. The live alert evaluates it when the agent has caught up.
//
// For example, a freezer reports 9 °C during an outage, and nothing afterwards. When its agent has delivered the
// backlog, that reading can start the live alert. Had a current reading of -18 °C come first, it would have dropped
// the verdict.

// verdict is a late reading that the live alert has yet to evaluate. It is never changed in place.
type verdict struct {
	at, since     int64 // the reading's event time, and the time since which expr has been true
	cond, resolve tri
	agent         int32 // index in ruleState.agents
	texts         texts
	verdictWait
}

// verdictWait says how long a verdict waits before it is evaluated.
type verdictWait struct {
	due    int64 // the clock time until which newer rows may follow, from a table or an upload
	upload bool  // no outage explains the reading's age; see newestrow.go
	age    int64 // for an upload, the age of the row that set due
}

// noteLive records a live reading with the timestamp stamp as the newest deciding one, if it decides. That makes any
// verdict obsolete.
func (x *recovery) noteLive(a instance, r *reading, stamp int64) {
	if !a.decides(r) {
		return
	}
	if r.cond == yes && !a.Active() {
		x.preceded = a.decided
	}
	a.decided = stamp
	x.dropVerdict()
}

func (x *recovery) dropVerdict() { x.verdict = nil }

// postpone reports whether a historical reading is the newest one that decides. If so, the reading becomes the verdict,
// unless there is no alert for it to start or end.
func (x *recovery) postpone(a instance, r *reading, in arrival, wait verdictWait) bool {
	if in.decides < a.decided || !a.decides(r) {
		return false
	}

	before := x.verdict
	a.decided = in.decides
	x.dropVerdict()
	if r.cond != yes && !a.Active() {
		return true
	}

	v := &verdict{at: r.at, since: r.at, verdictWait: wait, cond: r.cond, resolve: r.resolve}
	v.agent = a.rule.agentNumber(cmp.Or(in.delayedBy, in.sender))
	r.keepTexts(&v.texts)
	if before != nil && before.cond == yes {
		v.since = before.since
		v.texts.extremes = before.texts.extremes
	}
	if a.rule.features().Has(feature.AlertEpisodes) {
		r.measure(&v.texts.extremes)
	}
	x.verdict = v
	return true
}

// settleVerdict evaluates the verdict if no newer reading is on its way.
func (x *recovery) settleVerdict(a instance, now, noDataAfter int64, caughtUp func(agent string) bool) {
	v := x.verdict
	r := a.rule
	if v == nil || v.due > now {
		return
	}

	agent := r.agents[v.agent]
	// A steadily late feed never catches up, so its verdict is evaluated once it has waited long enough.
	trails := r.features().Has(feature.NewestRow) && v.due <= r.set.Oldest && !r.waitsFor(agent)
	switch {
	case !v.upload && caughtUp(agent):
		x.conclude(a, now, noDataAfter, true)
	case (v.upload || trails) && (agent == "" || !r.owes(agent, now)):
		x.conclude(a, now, noDataAfter, false)
	}
}

// conclude lets the live alert evaluate the verdict. certified says that the agent has sent everything since the
// verdict, which proves that the condition has lasted until now.
func (x *recovery) conclude(a instance, now, noDataAfter int64, certified bool) {
	v := x.verdict
	rule := a.rule
	x.dropVerdict()

	r := reading{at: max(v.at, a.Last()), cond: v.cond, resolve: v.resolve, stored: &v.texts}
	age, newestRow := max(0, now-r.at), rule.features().Has(feature.NewestRow)
	silent := later(r.at, noDataAfter) < now
	eventIsOver := rule.timing.IsEvent() && later(v.at, rule.timing.Keep) < now && !v.upload // For an upload, admit has checked this.

	// Start no alert for an event that is over, or for a silent device that may have been switched off since.
	maybeOff := func() bool { return !newestRow || rule.waitsFor(rule.agents[v.agent]) }
	if v.cond == yes && (eventIsOver || (silent && maybeOff())) {
		return
	}

	if newestRow && noDataAfter > 0 && (silent || !certified) {
		// Measure the silence from now instead of from the reading, or the alert could lose its data as soon as it
		// starts.
		noDataAfter += age
	}
	a.hear(r.at, noDataAfter)

	if rule.updatesTexts(v.cond, &a.machine) {
		x.describeVerdict(a, v)
	}
	if newestRow && v.cond == yes && r.at < rule.set.Oldest && !rule.set.env.Windowed(rule.position) {
		a.texts().age = age
	}

	since := v.since
	if p := x.past; x.merges() && p.Active() && v.cond == yes {
		since = max(since, p.Episode())
		p.lastLive = v.at
	}
	if starts := v.cond == yes && !a.Active(); starts && !certified && r.at-since < rule.timing.Hold {
		a.texts().start = since
		since += age // Lateness does not count towards the for duration.
	}
	a.apply(&r, since, "")
}

// describeVerdict updates the live alert's texts with a verdict that is about to be applied.
func (x *recovery) describeVerdict(a instance, v *verdict) {
	tx := a.texts()
	if v.cond != yes && a.rule.features().Has(feature.AlertEpisodes) {
		tx.latest = v.texts.value
		return
	}

	if tx.matched(&a.machine) {
		x.live = liveStatus{}
	}
	tx.extremes.merge(v.texts.extremes)
	tx.value = v.texts.value
	tx.limit = v.texts.limit
	tx.extra = slices.Clone(v.texts.extra)
}
