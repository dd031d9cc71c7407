package alert

import (
	"cmp"
	"fmt"

	"signalbox/engine/alert/alertstate"
	"signalbox/internal/feature"
)

// instance is a handle on the live alert of one key, or on its replay.
// It is valid only during the ruleState.update call that created it.
type instance struct {
	*key
	recovery *recovery // never nil
	rule     *ruleState
	k        int32   // the key's index in rule.keys
	replay   *replay // nil for the live alert
}

// peekTexts returns the alert's texts without allocating a slot for them; see ruleState.peekTexts.
func (a instance) peekTexts() *texts {
	if a.replay != nil {
		return &a.replay.texts
	}
	return a.rule.peekTexts(a.k)
}

// texts returns the alert's texts for modification, and allocates a slot for them if necessary.
func (a instance) texts() *texts {
	if a.replay != nil {
		return &a.replay.texts
	}

	if a.text < 0 {
		a.text = int32(len(a.rule.texts))
		a.rule.texts = append(a.rule.texts, texts{})
	}
	return &a.rule.texts[a.text]
}

func (a instance) agentName() string { return a.rule.agents[a.agent] }

// started returns the start of the latest episode.
func (a instance) started() int64 { return a.peekTexts().started(&a.machine) }

// covers reports whether a time lies in the latest episode.
func (a instance) covers(t int64) bool {
	return a.started() <= t && (a.Active() || (a.State() == resolved && t < a.At()))
}

// hear runs the timers up to a reading at t, and records the arrival of that reading.
func (a instance) hear(t, noDataAfter int64) {
	a.pass(t)
	a.Hear(t, noDataAfter, &a.rule.timing)
}

// pass runs the timers up to a reading at t. The reading shows that the agent is online, so timers are no longer
// deferred.
func (a instance) pass(t int64) {
	a.Resume(&a.rule.timing)
	for a.Due() < t {
		a.elapse()
	}
}

// elapse handles the alert's next deadline, and emits the resulting transition.
func (a instance) elapse() {
	w := a.rule.timing
	if a.Calming() {
		times := a.Calm(&w)
		a.report(a.At(), fmt.Sprintf("calm for %s, after it had fired %d times", formatDuration(flapCalm), times))
		return
	}

	w.Stays, w.Outlasts = !a.rule.fades(), a.rule.outlasts()
	at, why := a.Elapse(&w)
	if a.State() == noData && a.replay == nil {
		why = a.offlineReason(at)
		a.updateSilentValue()
	}
	a.emit(at, why)
}

// evaluate applies a reading to the alert's texts and state.
func (a instance) evaluate(x *reading, why string) {
	if a.rule.updatesTexts(x.cond, &a.machine) {
		a.describe(x)
	}
	a.apply(x, x.at, why)
}

// describe updates the texts with a reading that is about to be applied.
func (a instance) describe(x *reading) {
	if a.texts().describe(x, &a.machine, a.rule.features().Has(feature.AlertEpisodes)) {
		a.recovery.live = liveStatus{}
	}
}

// apply applies the conditions of a reading to the state, and emits the transitions. If the reading starts an episode,
// the episode is dated from since.
func (a instance) apply(x *reading, since int64, why string) {
	r := a.rule
	mayStart := r.hasRoom() || a.replay != nil
	was := a.Active()
	unconfirmed := a.Unconfirmed() != 0

	// An alert may stem from before an edit removed expr. The condition is always NULL since, and would never clear it.
	cond := x.cond
	if was && cond == null && r.def.Expr == "" && r.replays() {
		cond = no
	}

	switch a.Read(x.at, cond, x.resolve, mayStart, &r.timing) {
	case alertstate.HeldBack:
		r.set.stats.Limited++
	case alertstate.Refuted:
		a.texts().fired = 0
		why = refuted
	}

	if r.replays() {
		a.KeepFromLastTrue(&r.timing)
	}
	if unconfirmed && a.Unconfirmed() == 0 {
		a.confirm()
	}
	if !was && a.Active() && since != x.at {
		a.Redate(since, a.recovery.pastMachine(), &r.timing)
	}

	if r.timing.Hold > 0 {
		a.emit(x.at, why) // Pending is emitted even if the alert fires in the next statement.
	}
	a.emit(x.at, cmp.Or(a.Settle(x.at, &r.timing), why))
	if r.def.severity >= 0 && a.replay == nil {
		a.reportSeverity(x.at)
	}
}

// confirm marks an unconfirmed firing alert as confirmed. People have already been notified, so it emits no transition.
func (a instance) confirm() {
	a.Confirm()
	a.texts().why = ""
}

// end ends the alert for a reason other than a reading.
func (a instance) end(at int64, why string) { a.undergo(input{kind: inputStop, at: at, why: why}) }

// stop is end without an entry in the journal.
func (a instance) stop(at int64, why string) {
	if a.Over() {
		return
	}
	a.Stop(&a.rule.timing)
	a.emit(at, why)
	a.recovery.enqueue(a, waiting{kind: liveStop, at: a.At(), texts: texts{why: why}})
}

// setBack moves the alert's times back to t, after the clock was set back.
func (a instance) setBack(t int64) {
	a.cutoff = nil
	a.recovery.setBack(a, t)
	a.finishJournal(t)
	a.forgetPast()
	a.SetBack(t, &a.rule.timing)
	a.peekTexts().setBack(t)
}

// forgetPast drops all that a replay could start from.
func (k *key) forgetPast() {
	k.trail = trail{}
	k.journal = nil
	k.setLateness(lateness{lag: k.lateness().lag})
}

// hasRoom reports whether the limit of a rule lets another alert start.
func (r *ruleState) hasRoom() bool { return r.def.Limit == 0 || r.active < r.def.Limit }

// updatesTexts reports whether a reading with the given condition should update the texts of an alert. With
// feature.NoData, the alert of an event rule keeps describing the event, and ignores later readings for which expr is
// not true.
func (r *ruleState) updatesTexts(cond tri, m *machine) bool {
	return cond == yes || (m.Active() && !(r.timing.IsEvent() && r.features().Has(feature.NoData)))
}

// remembersTexts reports whether the rule keeps texts for healthy devices too. An absent_for alert needs them if it
// shows more than its key, such as the device's name or site, because no reading supplies those when it fires.
func (r *ruleState) remembersTexts() bool {
	saysMore := len(r.def.extra) > 0 || (r.def.Expr == "" && r.def.Value != "")
	return r.timing.Absent > 0 && saysMore && r.features().Has(feature.NoData)
}

// remember stores the texts of a healthy device's reading. If the rule has an expr, the value stays the one with which
// the last alert ended.
func (a instance) remember(x *reading) {
	if a.rule.def.Expr == "" {
		x.keepTexts(a.texts())
	} else {
		x.keepExtra(a.texts())
	}
}

// decides reports whether a reading determines the state of an alert, whatever came before it.
func (a instance) decides(x *reading) bool {
	w := &a.rule.timing
	// With a resolve condition, a false expr only interrupts an alert that has not fired for certain.
	interrupts := !w.Resolves || (w.Hold > 0 && (a.State() != firing || a.Unconfirmed() != 0))
	return x.cond == yes || (x.cond == no && interrupts) || (w.Resolves && x.resolve == yes)
}

// noteDecided records a live reading with the timestamp stamp as the newest deciding one, if it decides.
func (a instance) noteDecided(x *reading, stamp int64) {
	if !a.rule.replays() {
		a.recovery.noteLive(a, x, stamp)
	} else if a.decides(x) {
		a.decided = stamp
	}
}
