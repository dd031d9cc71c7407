package alertstate

import (
	"strconv"
	"strings"
)

// Retime recomputes the deadline. Callers need it only when the Timing has changed.
func (m *Machine) Retime(w *Timing) { m.due = m.deadline(w) }

// deadline returns the earliest of three timers: Next (as deferred by Defer), absent_for, and the end of flapping.
func (m *Machine) deadline(w *Timing) int64 {
	due, _ := m.Next(w)
	due = max(due, m.check)
	expected := m.last != Unset && !m.parked
	if expected && w.Absent > 0 && m.state != NoData {
		due = min(due, Later(m.silentSince(w), w.Absent))
	}
	if m.Flapping() {
		due = min(due, Later(m.at, FlapCalm))
	}
	return due
}

// noDataAt returns when the alert times out for lack of readings or, for an event, for lack of true readings. It
// returns Never if no such timeout applies.
func (m *Machine) noDataAt(w *Timing) int64 {
	switch {
	case m.state == Firing && !m.clearing && w.IsEvent():
		return Later(m.seen, w.Keep)
	case m.state == Firing && !m.clearing && !m.parked, m.state == Pending && m.off().to != Never:
		// For a pending alert, off().to is Never while its device is switched off; see downtime.
		return m.lost
	}
	return Never
}

// Next returns the timer of the condition: the end of for or keep_firing_for, or the timeout for lack of data. byNoData
// is true for the timeout.
func (m *Machine) Next(w *Timing) (at int64, byNoData bool) {
	at = m.noDataAt(w)
	switch {
	case m.state == Pending && m.FiresAt(w) <= at:
		return m.FiresAt(w), false
	case m.state == Firing && m.clearing:
		return Later(m.cleared, w.Keep), false
	}
	return at, true
}

// NextIsDue reports whether the current deadline is that of Next, rather than that of absent_for or of flapping.
func (m *Machine) NextIsDue(w *Timing) bool {
	at, _ := m.Next(w)
	return m.due == max(at, m.check)
}

// Defer postpones the timer of Next until the given time, because earlier readings may still arrive. 0 ends the
// deferral.
func (m *Machine) Defer(until int64, w *Timing) {
	m.check = until
	m.Retime(w)
}

// Deferred reports whether the alert is pending and Defer has postponed its timer.
func (m *Machine) Deferred() bool { return m.state == Pending && m.check != 0 }

// Resume ends a deferral because a reading has arrived. If the deferred timer is the timeout for lack of data, Resume
// suspends it until Hear records the reading. The silence before that reading then ends no alert.
func (m *Machine) Resume(w *Timing) {
	if m.check == 0 {
		return
	}
	m.check = 0
	if _, byNoData := m.Next(w); byNoData {
		m.check = Never
	}
	m.Retime(w)
}

// Elapse applies the state change that the current deadline causes. It must not be called if Calming is true. It
// returns the time of the change, and a reason if the change needs explaining.
func (m *Machine) Elapse(w *Timing) (at int64, why string) {
	at, byNoData := m.Next(w)
	switch {
	case !m.NextIsDue(w):
		// absent_for has run out.
		at = m.due
		if !m.Active() {
			m.episode = m.last
		}
		m.prior = m.state
		m.state = NoData
	case !byNoData && m.state == Pending:
		// The for duration has passed.
		why = m.fire(at, w)
		if w.Outlasts && m.lost <= at {
			m.outlast(at)
		}
	case !byNoData:
		// keep_firing_for has passed since the alert was cleared.
		m.state = Resolved
		m.clearing = false
	case m.state == Pending && w.Outlasts:
		// This case and the following ones handle the timeout for lack of data.
		m.outlast(m.FiresAt(w))
	case m.state == Pending:
		m.state, why = Inactive, m.lostFor(at)
	case w.IsEvent():
		m.state, why = Resolved, w.notTrueAgain()
	case w.Stays:
		m.prior = m.state
		m.state = NoData
	default:
		m.state, why = Resolved, m.lostFor(at)
	}

	m.check = 0
	m.Retime(w)
	return at, why
}

// outlast restarts the timeout for lack of data, with the same length, at the time at which the alert fires.
func (m *Machine) outlast(fires int64) {
	if m.last == Unset {
		m.lost = Never
	} else {
		m.lost = Later(fires, max(1, m.lost-m.last))
	}
}

// fire ends the wait of a pending alert. An event that is already over becomes inactive instead, and fire returns the
// reason.
func (m *Machine) fire(at int64, w *Timing) (why string) {
	if w.IsEvent() && Later(m.seen, w.Keep) < at {
		m.state = Inactive
		return w.notTrueAgain()
	}
	m.state = Firing
	if since := m.doubt().since; since != 0 {
		m.setDoubt(at, min(at, since))
	}
	return ""
}

// lostFor returns the reason for an alert that ends for lack of data, with the silence in whole seconds.
func (m *Machine) lostFor(at int64) string {
	return "no reading for " + FormatDuration((at-m.last)/1e6*1e6)
}

// notTrueAgain returns the reason with which the alert of an event ends.
func (w *Timing) notTrueAgain() string {
	return "expr was not true again for " + FormatDuration(w.Keep) + " (keep_firing_for)"
}

// FormatDuration formats microseconds as in a rule file, such as "1h30m". It returns "" for 0.
func FormatDuration(us int64) string {
	var b strings.Builder
	for i, size := range [...]int64{86400e6, 3600e6, 60e6, 1e6, 1e3} {
		if n := us / size; n > 0 {
			b.WriteString(strconv.FormatInt(n, 10) + [...]string{"d", "h", "m", "s", "ms"}[i])
			us -= n * size
		}
	}
	return b.String()
}
