package alert

import (
	"slices"
)

// checkpoint is the state of an alert at some point of a replay.
type checkpoint struct {
	machine
	texts texts

	// These describe the latest episode.
	announced bool // the live alert has evaluated one of its true readings
	muted     bool // it began with a reading of which nobody is to be notified
}

func (c *checkpoint) clone() checkpoint {
	x := *c
	x.texts = c.texts.clone()
	return x
}

// replay is one run over inputs of a key. It uses the same methods of instance as the live alert does, on a key and
// texts of its own. It publishes nothing, and only collects the episodes that end.
type replay struct {
	key   key
	texts texts
	found []episode

	announced, muted bool // see checkpoint

	noDataAfter int64
	since       int64 // when the cluster last came up
	values      texts // the texts of the current input
	none        recovery
}

// runReplay calls run with an instance in the state from, and returns the final state and the episodes that have ended.
func (a instance) runReplay(from *checkpoint, noDataAfter int64, run func(past instance)) (checkpoint, []episode) {
	w := &a.rule.timing
	live := *w
	defer func() { *w = live }()

	p := &replay{texts: from.texts.clone(), announced: from.announced, muted: from.muted, noDataAfter: noDataAfter, since: w.Since}
	p.key.machine = from.machine
	run(instance{key: &p.key, recovery: &p.none, rule: a.rule, k: a.k, replay: p})
	return checkpoint{p.key.machine, p.texts, p.announced, p.muted}, p.found
}

// runTimers handles the deadlines of a replay before t.
func (a instance) runTimers(t int64) {
	// The cluster's downtime excuses only the silence that lasted until its end.
	w := &a.rule.timing
	w.Since = a.replay.since
	if w.Since > t {
		w.Since = 0
	}

	a.Retime(w)
	for a.Due() < t {
		a.elapse()
	}
}

// feed gives a replay its next inputs.
func (a instance) feed(inputs []input) {
	w := &a.rule.timing
	for i := range inputs {
		e := &inputs[i]
		a.runTimers(e.at)

		switch e.kind {
		case inputReading:
			a.Wake(e.at, w)
			a.Hear(e.at, a.replay.noDataAfter, w)
			a.judge(e)
		case inputRejudge:
			// If the backlog has a newer reading, the one that was evaluated again did not hold any more.
			if a.Last() <= e.from && a.State() != noData {
				a.Reconsider(&a.machine, e.cond, e.at+a.replay.noDataAfter, w)
				a.judge(e)
			}
		case inputRepeat:
			if a.Active() {
				a.Sustain(e.at, w)
			}
		default:
			a.perform(e)
		}
	}
}

// judge lets a replay evaluate the conditions and values of an input.
func (a instance) judge(e *input) {
	p := a.replay
	if e.cond == yes && !a.Active() {
		p.announced = false
		p.muted = e.muted
	}
	p.announced = p.announced || (e.cond == yes && (e.announced || e.urgent))

	// An input from a trail has no values, and leaves the texts as they are.
	p.values = texts{value: e.value, limit: e.limit, extra: e.extra}
	p.values.extremes = e.extremes
	if len(e.extra) != len(a.rule.def.extra) {
		p.values.extra = make([]string, len(a.rule.def.extra))
	}

	x := reading{at: e.at, cond: e.cond, resolve: e.resolve, stored: &p.values}
	a.evaluate(&x, e.why)
	if e.cond == yes {
		p.texts.extremes.merge(e.extremes)
	}
	if e.kind == inputRejudge && e.to != 0 && a.Active() {
		a.Sustain(e.to, &a.rule.timing)
	}
	if a.rule.remembersTexts() && !a.Active() {
		a.remember(&x)
	}
}

// report is instance.report for a replay.
func (p *replay) report(at int64, why string, w *timing) {
	m := &p.key.machine
	change := m.Record(at, w)
	tr := Transition{Episode: m.Episode(), From: stateNames[change.From], To: stateNames[change.To], At: change.At}

	absence := p.texts.silent != 0
	p.texts.why = why
	if tr.Incident = p.texts.record(&tr, m, false); !tr.Incident.Over {
		return
	}

	e := endedEpisode(&tr, &p.texts, m, absence)
	e.announced = p.announced && !absence
	e.muted = p.muted && !absence
	p.found = append(p.found, e)
}

// settle moves the checkpoint past the first n inputs.
func (a instance) settle(n int) {
	j := a.journal
	base, found := a.runReplay(&j.base, j.noDataAfter, func(past instance) { past.feed(j.inputs[:n]) })
	j.base = base
	j.floor = j.inputs[n-1].at
	j.inputs = slices.Delete(j.inputs, 0, n)

	if !j.stale {
		j.records = slices.DeleteFunc(j.records, func(e episode) bool { return e.end <= j.floor })
		return
	}

	// An episode of which the live alert knows nothing need not wait for the rest of the backlog.
	for _, e := range found {
		if a.isKnown(&e) && len(j.found) < maxInputs {
			j.found = append(j.found, e)
		} else {
			a.publishFound(&e)
		}
	}
}

// completeness says what is known about the time after the newest reading of a journal.
type completeness uint8

const (
	delivered completeness = iota // the agent has sent everything, so the condition has lasted until now
	uploaded                      // the readings have stopped coming, but newer ones may be just as late
	overdue                       // the backlog is incomplete, but a pending alert has waited for long enough
)

// replayJournal evaluates the whole journal. The result replaces the live state and the published episodes.
func (a instance) replayJournal(now int64, how completeness) {
	j := a.journal
	r := a.rule
	a.stopIfTooOld(now)

	// Run the timers as far as nothing more can arrive, and at least as far as the live alert has run them.
	until := max(min(r.clock, r.heard(a.agentName()))-a.skew(), later(a.At(), 1))
	if how == overdue {
		until = max(until, later(j.firesAt, 1))
	}

	newest := j.newestReading()
	final, found := a.runReplay(&j.base, j.noDataAfter, func(past instance) {
		past.feed(j.inputs)
		if newest != nil && newest.late {
			a.allowForDelay(past, newest, now, how)
		}
		past.runTimers(until)
	})

	if fired := final.texts.fired; how == overdue && final.State() == firing && a.Phase() != firing {
		final.Presume(fired, a.frontier(), &r.timing)
	}

	found = append(j.found, found...)
	j.found = nil
	a.adopt(&final, found)

	j.stale = false
	j.base.announced = true
	for i := range j.inputs {
		j.inputs[i].announced = true
	}
}

// tooOld is the reason with which an episode ends whose last reading is too old to start a live alert.
const tooOld = "no later reading has arrived"

// stopIfTooOld ends the replayed episode at its last reading, if that reading may not start a live alert.
func (a instance) stopIfTooOld(now int64) {
	j := a.journal
	w := &a.rule.timing
	last := j.newest(func(e *input) bool { return e.cond == yes })
	if a.Active() || last == nil || last.announced || (w.IsEvent() && later(last.at, w.Keep) < now) {
		return
	}

	// A vehicle that has been silent for this long may have been switched off since.
	newest := j.newestReading()
	maybeOff := later(newest.at, j.noDataAfter) < now && a.waitsForAgent()
	if (last.barred && newest.late) || maybeOff {
		j.insert(input{kind: inputFade, at: newest.at, from: newest.at, why: tooOld})
	}
}

// allowForDelay keeps the time that the newest reading took to arrive from counting towards the timers of a replay.
func (a instance) allowForDelay(past instance, newest *input, now int64, how completeness) {
	w := &a.rule.timing
	age := max(0, now-newest.from-a.skew())
	if newest.cond == yes && newest.from < a.rule.set.Oldest && !a.rule.set.env.Windowed(a.rule.position) {
		past.texts().age = age
	}

	if how != delivered || age > a.journal.noDataAfter {
		past.Prolong(age, w)
	}
	if how != uploaded {
		return
	}

	if a.State() != noData && past.Last() != unset {
		past.Expect(newest.at, newest.from+age, w)
	}

	// An alert that is already pending fires no later for the upload.
	if past.State() == pending && a.Phase() != firing {
		if a.Active() {
			age = min(age, max(0, a.FiresAt(w)-past.FiresAt(w)))
		}
		past.texts().start = past.started()
		past.Postpone(age, w)
	}
}
