package alert

import (
	"signalbox/engine/column/text"
	"signalbox/internal/feature"
)

// While an agent is offline, it is unknown whether the last readings of its devices still hold, so their timers are
// deferred. A pending alert waits for a minute and then fires as unconfirmed, unless its rule says to wait until the
// agent returns.

// The intervals (µs) at which a deferred timer checks whether the agent is back.
const (
	lookAgain = 10 * 1_000_000 // for a no-data timer, which means nothing while the agent is offline
	lookSoon  = 1_000_000      // for other timers, while readings that affect them may still arrive
)

// These mark an alert that has fired without a reading to confirm it.
const (
	UnconfirmedAnnotation = "unconfirmed_since" // holds the time since which nothing is known
	UnconfirmedReason     = "unconfirmed: "     // the prefix of the transition's reason
)

// refuted is the reason with which an unconfirmed alert ends when it turns out that it should not have fired.
const refuted = "its backlog shows that the condition did not last for long enough"

// expire handles the alert's next deadline, which the rule's clock has passed. Depending on what the agent has
// delivered, the timer takes effect, is deferred, or fires the alert as unconfirmed.
func (a instance) expire() {
	r := a.rule
	if a.absenceIsEarly() {
		a.delay.trails = true
		return
	}

	// at and now are in the time of the key's device, and byRule is the deadline in the time of the rule's clock. The
	// two differ by the skew; see delay. byNoData says that the deadline is the one for a lack of data.
	at, byNoData := a.Next(&r.timing)
	byRule := later(at, a.skew())
	now := r.clock - a.skew()

	// A backlog may disprove what the timer does, so a replay must be able to start before it.
	if r.replays() && !a.Calming() {
		a.openJournal()
	}

	// If absent_for overtakes a timer that waits for the agent, a replay has to restore their order.
	if overtaken := at < a.Due() && !a.NextIsDue(&r.timing); overtaken && r.replays() && !a.Calming() {
		a.awaitBacklog(a.agentName(), r.clock, 0)
		a.journal.stale = true
	}

	switch {
	case a.holdsTimer():
		a.Defer(now+lookSoon, &r.timing)
	case !a.NextIsDue(&r.timing) || r.heard(a.agentName()) > byRule:
		// The deadline does not depend on the agent, or the agent has sent everything up to it.
		a.elapse()
	case byNoData && a.State() == pending && r.outlasts():
		// A pending alert of this rule stays pending without data, so there is no need to wait for the agent.
		a.elapse()
	case byNoData:
		// The silence may be the agent's rather than the device's, so check again later.
		a.Defer(now+lookAgain, &r.timing)
	case !a.overdue(at), a.State() == pending && a.dependsOnAgent() && a.waitsForAgent():
		// A reading could still arrive in time, or the rule waits for the agent.
		a.Defer(now+lookSoon, &r.timing)
	case a.State() == pending && r.features().Has(feature.UnconfirmedAlerts) && a.frontier() <= byRule:
		// The agent is still offline after the extra minute.
		a.Presume(at, max(a.frontier(), a.Last()), &r.timing)
		a.emit(at, whyUnconfirmed(&a.machine))
	default:
		a.elapse()
	}
}

// absenceIsEarly reports whether the deadline is that of absent_for, although less time has passed since the last reading
// arrived. The rule's clock was then unknown or held back at that arrival, and did not show that the device trails it.
func (a instance) absenceIsEarly() bool {
	r := a.rule
	if !r.replays() || r.set.Now == 0 || a.delay.trails || a.delay.by <= inTransit {
		return false
	}

	isAbsence := r.timing.Absent > 0 && !a.Calming() && !a.NextIsDue(&r.timing)
	arrived := a.Last() + int64(a.delay.by)
	return isAbsence && later(arrived, r.timing.Absent) > r.set.Now+inTransit
}

// expireIfOverdue ends the extra minute of a deferred pending alert on time, even while other agents hold the rule's
// clock back.
func (a instance) expireIfOverdue() {
	if a.Deferred() && a.overdue(a.FiresAt(&a.rule.timing)) && !a.waitsForAgent() && !a.holdsTimer() {
		a.expire()
	}
}

// overdue reports whether a reading from before the given time would by now be too old to change the live alert.
func (a instance) overdue(at int64) bool {
	return max(later(at, a.skew()), a.rule.timing.Since) < a.rule.set.Oldest
}

// frontier returns the time up to which the key's agent has sent everything.
func (a instance) frontier() int64 { return a.rule.set.env.Frontier(a.rule.position, a.agentName()) }

// dependsOnAgent reports whether only the key's agent can tell if the condition has lasted.
func (a instance) dependsOnAgent() bool {
	return a.agent != 0 && a.rule.features().Has(feature.AlertEpisodes) && !a.rule.set.env.Clocked(a.rule.position)
}

// waitsForAgent reports whether the device may have lost power together with its agent, so that silence proves nothing.
func (a instance) waitsForAgent() bool { return a.rule.waitsFor(a.agentName()) }

// waitsFor reports whether the rule's pending alerts wait for an offline agent, instead of firing as unconfirmed.
func (r *ruleState) waitsFor(agent string) bool {
	switch {
	case !r.features().Has(feature.UnconfirmedAlerts):
		return true
	case r.def.Offline != "":
		return r.def.Offline == offlineWait
	}
	return r.set.env.Vehicle(r.position, agent)
}

func whyUnconfirmed(m *machine) string {
	return UnconfirmedReason + "no data since " + text.Timestamp(m.Unconfirmed())
}

// confirmPending lets a true reading confirm a pending alert. It must be called before the timers run up to that
// reading.
func confirmPending(m *machine, x *reading) {
	if x.cond == yes && m.State() == pending {
		m.Confirm()
	}
}

// withDoubt adds the UnconfirmedAnnotation to the annotations of an alert that needs it.
func withDoubt(annotations []Label, m *machine) []Label {
	if m.Unconfirmed() == 0 {
		return annotations
	}
	return overlay(annotations, []Label{{UnconfirmedAnnotation, text.Timestamp(m.Unconfirmed())}})
}
