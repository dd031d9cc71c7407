// Package alertstate is the state machine of one alert. Only its events, the methods of Machine, change a state or a
// deadline, and each of them leaves the deadline up to date. It knows nothing of rule sets, agents or labels. Times and
// durations are µs of event time.
package alertstate

import "math"

// This file defines the machine and the events that readings cause. The words expr, resolve, for, keep_firing_for and
// absent_for name settings of an alert rule. The package uses these terms:
//
//   - An episode is one activation of the alert, from its first true reading until it is inactive or resolved.
//   - The timeout for lack of data applies to an active alert whose device has fallen silent; see Hear. A rule with
//     absent_for has no such timeout. Its alert changes to NoData after that much silence, even if it is not active.
//   - A timer is deferred while earlier readings may still arrive; see Defer in deadline.go.
//   - A device is parked while it is known to be switched off; see downtime.go.
//   - An alert is unconfirmed if it has fired without proof that its condition lasted; see unconfirmed.go.
//   - To emit a transition is to hand it to the caller; see emit.go.

// Sentinel times.
const (
	Never = math.MaxInt64 // a deadline that does not come
	Unset = math.MinInt64 // an event time before all others
)

// State is the state of an alert. The values are part of the snapshot format: append, never renumber.
type State uint8

// The states.
const (
	Inactive State = iota // no episode has begun, or the last one ended before it fired
	Pending               // the condition holds, but the for duration has not passed yet
	Firing                // the condition has held for the for duration
	NoData                // the device is silent; Phase returns the state before the silence
	Resolved              // the alert was firing and has ended
)

// Tri is a condition in three-valued logic.
type Tri uint8

// The values of Tri.
const (
	Null Tri = iota // no information
	No
	Yes
)

// An alert starts to flap when it has fired FlapLimit times, each less than FlapCalm after the one before. It is calm
// again when it has not changed for FlapCalm.
const (
	FlapLimit = 4
	FlapCalm  = 600 * 1_000_000
)

// Timing holds the settings of a rule that affect timers.
type Timing struct {
	Hold, Keep, Absent int64 // for, keep_firing_for and absent_for
	Since              int64 // when the cluster last came up; earlier silence says nothing about a device
	Resolves           bool  // the rule has a resolve condition
	Outlasts           bool  // a pending alert stays pending without data, until its for duration has passed
	Stays              bool  // a firing alert without data changes to NoData instead of Resolved
}

// IsEvent reports whether the rule describes events: keep_firing_for alone ends an alert, and no reading has to clear
// it.
func (w *Timing) IsEvent() bool { return w.Keep > 0 && !w.Resolves }

// Machine is the state of one alert. A condition holds from one reading to the next, so what fires does not depend on
// how often the clock is advanced.
//
// A true reading leads from Inactive or Resolved to Pending, and the end of the for duration leads on to Firing. A
// false reading returns a pending alert to Inactive. Silence can lead to NoData, and the next reading restores the
// state from before.
//
// A reading clears a firing alert if expr is false. For a rule with a resolve condition, it does so only if resolve is
// true and expr is not. The alert is then "clearing": it stays Firing, and becomes Resolved after keep_firing_for
// unless a true reading comes first.
//
// For each reading, the caller first handles all earlier deadlines with Elapse, and then calls Hear, Read and Settle.
// For example, with a for of 10m, a true reading at 12:00 makes the alert Pending and Due at 12:10, when Elapse fires
// it.
//
// Invariants between events:
//   - due equals deadline(w), for the Timing of the last event. Retime takes another Timing.
//   - state differs from emitted only until the caller has called Emit or Record.
//   - prior matters only in NoData, cleared only while clearing, and seen and lost only while the alert is active.
//
// A copy is an independent machine.
type Machine struct {
	last int64 // event time of the last evaluated reading, or Unset if no reading is expected
	seen int64 // when expr was last true
	lost int64 // when the alert times out if no further reading arrives
	// check is the time until which Defer has postponed the timer of Next, or 0 if it has not. Never is a marker:
	// Resume sets it to suspend the timeout for lack of data, until Hear records the reading that has arrived.
	check int64
	due   int64 // the next deadline, at which time alone changes the state

	episode int64 // event time of the first true reading of the episode
	cleared int64 // event time of the reading that cleared the alert
	at      int64 // event time of the last transition

	began int64 // when Flap last counted a firing or a change of severity
	flaps int64 // how many of those in a row were less than FlapCalm apart

	excused int64 // silence up to this time does not count; see Unpark
	gaps    *gaps // nil if there are none; never changed in place

	state    State
	emitted  State // the state of the last transition
	prior    State // the state before NoData
	clearing bool  // a reading has cleared the alert, but keep_firing_for keeps it firing
	parked   bool  // the device is switched off, so its silence is not measured
}

// gaps holds the periods in which a device was off or nothing is known about it. Few alerts have any, so a Machine
// keeps them behind a pointer.
type gaps struct {
	downtime downtime
	doubt    doubt
}

// setGaps replaces m.gaps instead of modifying it, because copies of the machine share the pointer.
func (m *Machine) setGaps(off downtime, d doubt) {
	switch next := (gaps{off, d}); {
	case next == gaps{}:
		m.gaps = nil
	case m.gaps == nil || *m.gaps != next:
		m.gaps = new(next)
	}
}

// New returns an inactive alert that has had no reading.
func New() Machine { return NewAfter(Unset) }

// NewAfter returns an inactive alert whose last reading was at the given time.
func NewAfter(last int64) Machine { return Machine{last: last, due: Never, at: Unset} }

// State is the current state.
func (m *Machine) State() State { return m.state }

// Emitted is the state of the last transition.
func (m *Machine) Emitted() State { return m.emitted }

// Phase is like State, but for an alert in NoData it returns the state before the silence.
func (m *Machine) Phase() State {
	if m.state == NoData {
		return m.prior
	}
	return m.state
}

// Active reports whether the alert is pending or firing, or was so when it changed to NoData.
func (m *Machine) Active() bool { return m.Phase() == Pending || m.Phase() == Firing }

// Over reports whether the last transition left the alert inactive or resolved.
func (m *Machine) Over() bool { return m.emitted == Inactive || m.emitted == Resolved }

// Last is the time of the last evaluated reading, or Unset.
func (m *Machine) Last() int64 { return m.last }

// Seen is when the condition was last true.
func (m *Machine) Seen() int64 { return m.seen }

// Episode is when the latest episode began.
func (m *Machine) Episode() int64 { return m.episode }

// At is the time of the last transition.
func (m *Machine) At() int64 { return m.at }

// Due is when Elapse has something to do, or Never.
func (m *Machine) Due() int64 { return m.due }

// Clearing reports whether the alert has been cleared, and only keep_firing_for keeps it firing.
func (m *Machine) Clearing() bool { return m.clearing }

// Later adds a duration to a time. It returns Never instead of overflowing.
func Later(t, d int64) int64 {
	if t > math.MaxInt64-d {
		return Never
	}
	return t + d
}

// Hear records a reading at time t, before Read evaluates it, and restarts the timeout for lack of data. The timeout is
// noDataAfter, or three times the gap since the previous reading if that is longer. There is none if noDataAfter is 0
// or the rule has absent_for.
func (m *Machine) Hear(t, noDataAfter int64, w *Timing) {
	m.countDowntime(t)

	m.lost = Never
	if noDataAfter > 0 && w.Absent == 0 {
		if m.last != Unset && t-m.last > noDataAfter/3 {
			noDataAfter = 3 * min(t-m.last, maxGap)
		}
		m.lost = Later(t, noDataAfter)
	}

	// Resume suspended the timeout. The device is back, so a lack of data counts only from now.
	if m.check == Never {
		m.seen = t
	}
	m.last = t
	m.check = 0
	m.Retime(w)
}

// maxGap (µs) limits the gap between readings from which Hear derives a timeout.
const maxGap = 366 * 86400 * 1_000_000

// Skip is the fast path for a reading that changes no state, as most do. If it returns true, it has replaced Hear and
// Read.
func (m *Machine) Skip(t int64, cond Tri, w *Timing) bool {
	if t >= m.due || cond == Yes || (m.state != Inactive && m.state != Resolved) {
		return false
	}
	m.last = t
	if w.Absent > 0 {
		m.Retime(w)
	}
	return true
}

// Outcome is what Read reports in addition to the new state.
type Outcome uint8

// The outcomes.
const (
	Applied  Outcome = iota // the reading was evaluated normally
	HeldBack                // an alert would have started, but mayStart was false
	Refuted                 // an unconfirmed alert should not have fired, and has ended
)

// Read evaluates the conditions of a reading at time t. Every earlier deadline must have elapsed, and Settle must be
// called afterwards. mayStart says whether a new alert may start.
func (m *Machine) Read(t int64, cond, resolve Tri, mayStart bool, w *Timing) (o Outcome) {
	// Any reading ends NoData.
	m.state = m.Phase()
	if cond == Yes {
		m.seen = t
	}
	// A true reading from after an unconfirmed alert fired confirms it.
	if cond == Yes && t > m.doubt().fired {
		m.Confirm()
	}

	clears := cond == No
	if w.Resolves {
		clears = cond != Yes && resolve == Yes
	}
	switch {
	case !m.Active() && cond == Yes && !mayStart:
		o = HeldBack
	case !m.Active() && cond == Yes:
		// An episode begins, without the downtime and the doubt of the previous one.
		m.state = Pending
		m.clearing = false
		m.episode = t
		m.setOffTotal(0)
		m.Confirm()
	case m.state == Pending && cond == No:
		m.state = Inactive
	case m.Unconfirmed() != 0 && cond == No && t <= m.doubt().fired:
		// The reading shows that the condition had ended by the time the alert fired.
		m.state = Resolved
		m.clearing = false
		o = Refuted
	case m.state == Firing && cond == Yes:
		m.clearing = false
	case m.state == Firing && clears && !m.clearing:
		m.clearing = true
		m.cleared = t
	}

	m.Retime(w)
	return o
}

// Settle fires or resolves an alert that is due at the time t of a reading. It returns a reason if the change needs
// explaining.
func (m *Machine) Settle(t int64, w *Timing) (why string) {
	switch {
	case m.state == Pending && m.FiresAt(w) <= t:
		why = m.fire(t, w)
	case m.state == Firing && m.clearing && Later(m.cleared, w.Keep) <= t:
		m.state = Resolved
		m.clearing = false
	case m.state == Firing && !m.clearing && w.IsEvent() && Later(m.seen, w.Keep) <= t:
		m.state, why = Resolved, w.notTrueAgain()
	}
	m.Retime(w)
	return why
}

// Sustain notes that the condition was still true at t, without counting that as a reading.
func (m *Machine) Sustain(t int64, w *Timing) {
	m.seen = t
	m.Retime(w)
}

// Reconsider prepares to evaluate the last reading again, as for a rule that calls now(). The caller has already run
// the timers, which has ended any deferral although no new reading has arrived. So Reconsider restores the deferral
// from before, a copy of the machine from before the timers ran. If cond is true, the alert does not time out for lack
// of data earlier than until.
func (m *Machine) Reconsider(before *Machine, cond Tri, until int64, w *Timing) {
	if cond == Yes && m.lost != Never {
		m.lost = max(m.lost, until)
	}
	m.check = before.check
	m.Retime(w)
}

// Cancel ends a pending alert, and reports whether it was one.
func (m *Machine) Cancel(w *Timing) bool {
	if m.state != Pending {
		return false
	}
	m.state = Inactive
	m.Retime(w)
	return true
}

// Stop ends the alert for a reason other than a reading. A device in NoData is forgotten until it sends again.
func (m *Machine) Stop(w *Timing) {
	if m.state == NoData {
		m.last = Unset
	}
	switch {
	case m.Phase() == Firing:
		m.state = Resolved
	case m.state != Resolved:
		m.state = Inactive
	}
	m.clearing = false
	m.Retime(w)
}

// Lose changes a firing alert to NoData at once, unless it is parked or about to end by its timer.
func (m *Machine) Lose(w *Timing) {
	if m.state == Firing && !m.parked && !m.clearing && !w.IsEvent() {
		m.prior = Firing
		m.state = NoData
		m.Retime(w)
	}
}

// Forget stops expecting readings, so that absent_for does not fire.
func (m *Machine) Forget(w *Timing) {
	m.last = Unset
	m.Retime(w)
}

// Expect undoes Forget for a device whose last reading was at the time last. Silence counts only from the time since.
func (m *Machine) Expect(last, since int64, w *Timing) {
	m.last = max(m.last, last)
	m.excused = max(m.excused, since)
	m.Retime(w)
}

// SetBack moves the machine's times back to t, after readings were evaluated by a clock that was ahead.
func (m *Machine) SetBack(t int64, w *Timing) {
	// The timeout for lack of data keeps its distance from the last reading.
	if m.lost != Never {
		m.lost += min(0, t-m.last)
	}
	m.last = t
	m.at = min(m.at, t)
	m.excused = min(m.excused, t)
	m.episode = min(m.episode, t)
	m.cleared = min(m.cleared, t)
	m.seen = min(m.seen, t)
	m.gaps = nil
	m.Retime(w)
}
