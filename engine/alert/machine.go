package alert

import "math"

const (
	never = math.MaxInt64 // a deadline that does not come
	unset = math.MinInt64 // an event time before all others
)

// phase is a State as a number; they are part of the snapshot format: append, never renumber.
type phase uint8

const (
	inactive phase = iota
	pending
	firing
	noData
	resolved
)

var phaseStates = [...]State{Inactive, Pending, Firing, NoData, Resolved}

// tri is a condition in three-valued logic.
type tri uint8

const (
	null tri = iota // no information
	no
	yes
)

// machine is the state of one alert. A condition holds from one reading to the
// next, so what fires does not depend on how often the clock is advanced.
type machine struct {
	last     int64     // event time of the last evaluated reading
	seen     int64     // when expr was true last; valid while active
	lost     int64     // when an alert ends because nothing more is heard; valid while active
	check    int64     // its agent is away: when to look again; 0 = it is not
	due      int64     // when time alone changes the state
	episode  int64     // event time of the first true reading of the episode
	cleared  int64     // event time of the reading that cleared it; valid while clearing
	at       int64     // event time of the last transition
	began    int64     // when it fired last
	flaps    int64     // how often it fired, never FlapCalm apart
	excused  int64     // silence up to here does not count, see Set.Unpark
	downtime *downtime // nil = none; never changed in place
	state    phase
	emitted  phase // the state of the last transition
	prior    phase // the state before no-data
	clearing bool  // cleared, but kept firing
	parked   bool  // see Set.Park
}

func newMachine() machine { return machine{last: unset, due: never, at: unset} }

// timing is what a rule says about time.
type timing struct {
	hold, keep, absent int64
	alone              bool  // keep alone ends an alert: nothing else has to clear it
	stays              bool  // an alert without data goes on, until something says that it is over
	since              int64 // since when anybody listens, µs: a lack of data before says nothing of a device
}

func (r *Rule) timing() timing {
	return timing{hold: r.For, keep: r.KeepFiringFor, absent: r.AbsentFor, alone: r.KeepFiringFor > 0 && r.Resolve == ""}
}

// past are the times of a history, in which no device is without data.
func (w timing) past() timing { w.absent = 0; return w }

// later adds a duration to a time, without overflow.
func later(t, d int64) int64 {
	if t > math.MaxInt64-d {
		return never
	}
	return t + d
}

// noDataAt is when an alert ends because nothing is heard, or nothing true; never when a reading has to end it.
func (m *machine) noDataAt(w timing) int64 {
	switch {
	case m.state == firing && !m.clearing && w.alone:
		return later(m.seen, w.keep)
	case m.state == firing && !m.clearing && !m.parked, m.state == pending && m.off().to != never:
		return m.lost
	}
	return never
}

// next is when a condition has held for long enough, or when the alert ends for lack of data.
func (m *machine) next(w timing) (at int64, byNoData bool) {
	at = m.noDataAt(w)
	switch {
	case m.state == pending && m.firesAt(w) <= at:
		return m.firesAt(w), false
	case m.state == firing && m.clearing:
		return later(m.cleared, w.keep), false
	}
	return at, true
}

// deadline computes due.
func (m *machine) deadline(w timing) int64 {
	due, _ := m.next(w)
	due = max(due, m.check)
	if expected := m.last != unset && !m.parked; expected && w.absent > 0 && m.state != noData {
		due = min(due, later(m.silentSince(w), w.absent))
	}
	if m.flaps >= FlapLimit {
		due = min(due, later(m.at, FlapCalm))
	}
	return due
}

// calm reports whether the deadline at hand is that of an alert that flaps no more.
func (m *machine) calm() bool { return m.flaps >= FlapLimit && m.due == later(m.at, FlapCalm) }

// flap counts how often the alert fires.
func (m *machine) flap(at int64) {
	if m.flaps > 0 && at-m.began >= FlapCalm {
		m.flaps = 0
	}
	m.began = at
	m.flaps++
}

// hear notes a reading at time t. Devices that seldom send may be without data for three times as long as they were before.
func (m *machine) hear(t, noDataAfter int64, w timing) {
	m.countDowntime(t)
	m.lost = never
	if noDataAfter > 0 && w.absent == 0 {
		if m.last != unset && t-m.last > noDataAfter/3 {
			noDataAfter = 3 * min(t-m.last, maxGap)
		}
		m.lost = later(t, noDataAfter)
	}
	if m.check == never { // it is heard of again: only now a lack of data would mean something
		m.seen = t
	}
	m.last, m.check = t, 0
}

const maxGap = 366 * 86400 * 1_000_000 // µs

// setBack continues at t what was evaluated by a clock that was ahead.
func (m *machine) setBack(t int64, w timing) {
	if m.lost != never {
		m.lost += min(0, t-m.last)
	}
	m.last, m.at, m.excused = t, min(m.at, t), min(m.excused, t)
	m.episode, m.cleared, m.seen = min(m.episode, t), min(m.cleared, t), min(m.seen, t)
	m.downtime = nil
	m.due = m.deadline(w)
}

// phase is the state behind no-data.
func (m *machine) phase() phase {
	if m.state == noData {
		return m.prior
	}
	return m.state
}

// active reports whether the alert is pending or firing, also behind no-data.
func (m *machine) active() bool { return m.phase() == pending || m.phase() == firing }

// elapse changes the state by time alone, for the deadline at hand. It returns when, and why when that needs words.
func (m *machine) elapse(w timing) (at int64, why string) {
	at, byNoData := m.next(w)
	switch {
	case m.due != max(at, m.check):
		at = m.due
		if !m.active() {
			m.episode = m.last
		}
		m.prior, m.state = m.state, noData
	case !byNoData && m.state == pending:
		why = m.fire(at, w)
	case !byNoData:
		m.state, m.clearing = resolved, false
	case m.state == pending:
		m.state, why = inactive, m.lostFor(at)
	case w.alone:
		m.state, why = resolved, w.notTrueAgain()
	case w.stays:
		m.prior, m.state = m.state, noData
	default:
		m.state, why = resolved, m.lostFor(at)
	}
	m.check = 0
	m.due = m.deadline(w)
	return at, why
}

func (m *machine) lostFor(at int64) string {
	return "no reading for " + formatDuration((at-m.last)/1e6*1e6)
}

// fire ends the wait of a pending alert.
func (m *machine) fire(at int64, w timing) (why string) {
	if w.alone && later(m.seen, w.keep) < at {
		m.state = inactive
		return w.notTrueAgain()
	}
	m.state = firing
	return ""
}

// notTrueAgain is why an alert ends that nothing has to clear.
func (w timing) notTrueAgain() string {
	return "expr was not true again for " + formatDuration(w.keep) + " (keep_firing_for)"
}

// read evaluates a reading that was heard at time t, after every earlier deadline has elapsed.
// mayStart says whether a new alert may start. It reports whether one was held back.
func (m *machine) read(t int64, cond, resolve tri, separate bool, w timing, mayStart bool) (held bool) {
	if m.state == noData {
		m.state = m.prior
	}
	if cond == yes {
		m.seen = t
	}
	clears := cond == no
	if separate {
		clears = cond != yes && resolve == yes
	}
	switch m.state {
	case inactive, resolved:
		if cond == yes {
			if !mayStart {
				held = true
				break
			}
			m.episode, m.clearing, m.state = t, false, pending
			m.setOffTotal(0)
		}
	case pending:
		if cond == no {
			m.state = inactive
		}
	case firing:
		switch {
		case cond == yes:
			m.clearing = false
		case clears && !m.clearing:
			m.clearing, m.cleared = true, t
		}
	}
	m.due = m.deadline(w)
	return held
}

// settle fires or resolves what is due at the very time of the reading.
func (m *machine) settle(t int64, w timing) (why string) {
	switch {
	case m.state == pending && m.firesAt(w) <= t:
		why = m.fire(t, w)
	case m.state == firing && m.clearing && later(m.cleared, w.keep) <= t:
		m.state, m.clearing = resolved, false
	case m.state == firing && !m.clearing && w.alone && later(m.seen, w.keep) <= t:
		m.state, why = resolved, w.notTrueAgain()
	}
	m.due = m.deadline(w)
	return why
}
