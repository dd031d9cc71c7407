package alert

import (
	"cmp"
	"slices"

	"signalbox/engine/alert/alertstate"
	"signalbox/internal/feature"
)

// recoveryPhase is the stage that a key has reached in recovering from an outage. DESIGN.md has the diagram.
//
// A key normally goes from phaseIdle to phaseMerging when its agent returns, and back when the agent has caught up
// (recoverymerge.go). If it is not known that live readings overtake the backlog, the key goes to phaseAlone instead
// (recoveryalone.go). An agent "owes" the readings that it has buffered and not delivered yet.
type recoveryPhase uint8

const (
	phaseIdle    recoveryPhase = iota // nothing waits for a backlog
	phaseAlone                        // the past evaluates a backlog, and holds back an episode that may be the live one
	phaseMerging                      // the past evaluates a backlog and the live readings, in event-time order
	phaseDormant                      // a merge that only another reading can advance
)

// recovery is everything that a key remembers about outages and late readings. It affects the live alert only through
// the events of the alert's machine. Most keys have no recovery, so phase, merges, holdsUpload, awaitsAgent and clone
// accept a nil receiver.
//
// For example, a bus leaves a tunnel and sends live readings ahead of its backlog. The live alert evaluates the live
// readings at once. A second state machine, the past, evaluates the backlog and then the live readings in event-time
// order. The past publishes the episodes that the live alert missed, and the merge ends when both machines agree.
type recovery struct {
	// preceded is the value that key.decided had before the current episode.
	preceded int64

	live liveStatus // the status of the live alert's latest episode

	// verdict is the newest deciding reading, if it arrived late and the live alert has yet to evaluate it.
	verdict *verdict
	// past is nil until a late reading matters to the key.
	past *past
}

// liveStatus is how an episode of the live alert relates to the past. The next episode resets it.
type liveStatus struct {
	// stopped is when something other than a reading ended the episode, or 0. A merge clears it when it takes that end
	// over.
	stopped int64
	// superseded says that the past records this episode instead of the live alert.
	superseded bool
}

// pastStatus is what a past knows about its own episode. The next episode resets it.
type pastStatus struct {
	liveStatus // copied from the live episode that the past started from

	// lastLive is the time of the last true reading that the live alert has seen too, or 0.
	lastLive   int64
	wasPending bool // only the outage kept the live alert from firing
	published  bool // the episode's transitions are no longer held back
	continued  bool // the episode is the remainder of one that is already recorded
}

// past is a key's second state machine. It evaluates late readings, to find out what would have fired.
//
// Invariants: in phaseIdle, held and waiting are empty. Only a merge has waiting readings. ruleState.merges counts the
// pasts in phaseMerging. Only holdAlone, release, beginMerge and reset change the phase.
type past struct {
	machine
	texts texts
	pastStatus

	phase recoveryPhase // never phaseDormant, which recovery.phase derives
	agent string        // the agent whose backlog is awaited; "" while the end of an upload is awaited
	due   int64         // the clock time until which a table may still hold newer rows
	held  []Transition  // unpublished transitions, which have no Seq yet; never changed in place

	// until is the time of a current reading that did not meet the condition, or 0 if none is known. It is used in
	// phaseIdle.
	until int64

	// These fields are used during a merge.
	from     int64     // event time of the last reading before the merge began
	replayed int64     // event time of the last backlog reading that belonged to an episode, or unset
	waiting  []waiting // what has overtaken the backlog, in event-time order
}

// phase returns the recovery phase. A merge is dormant if its episode is active and published, and neither a queued
// entry nor a timer can end it.
func (x *recovery) phase() recoveryPhase {
	if x == nil || x.past == nil {
		return phaseIdle
	}

	p := x.past
	hasTimer := p.State() == firing && p.Due() != never
	onlyReadingEnds := len(p.waiting) == 0 && !hasTimer
	publishedEpisode := p.Active() && p.published
	if p.phase == phaseMerging && publishedEpisode && onlyReadingEnds {
		return phaseDormant
	}
	return p.phase
}

// merges reports whether the key is in phaseMerging or phaseDormant.
func (x *recovery) merges() bool { return x != nil && x.past != nil && x.past.phase == phaseMerging }

// holdsUpload reports whether the past holds back an episode until an upload ends, rather than until an agent catches
// up.
func (x *recovery) holdsUpload() bool { return x.phase() == phaseAlone && x.past.agent == "" }

// awaitsAgent reports whether catchUp has something to do: a verdict is waiting, or the key is in phaseAlone or
// phaseMerging.
func (x *recovery) awaitsAgent() bool {
	if x == nil || x.verdict != nil {
		return x != nil
	}
	phase := x.phase()
	return phase == phaseAlone || phase == phaseMerging
}

func (x *recovery) clone() *recovery {
	if x == nil {
		return nil
	}
	c := new(*x)
	if x.past != nil {
		c.past = new(*x.past)
		c.past.texts = x.past.texts.clone()
		c.past.waiting = slices.Clone(x.past.waiting)
	}
	return c
}

// needPast returns the past, and creates it if necessary.
func (x *recovery) needPast() *past {
	if x.past == nil {
		x.past = new(past)
		x.past.reset(unset)
	}
	return x.past
}

// reset enters phaseIdle without an episode. Readings before last are ignored from then on.
func (p *past) reset(last int64) { *p = past{machine: alertstate.NewAfter(last)} }

// pastMachine returns the machine of the past, or nil.
func (x *recovery) pastMachine() *machine {
	if x.past == nil {
		return nil
	}
	return &x.past.machine
}

// takeLate gives the past a reading that is too old to change the live alert. due is the value for past.due.
func (x *recovery) takeLate(a instance, r *reading, in arrival, due int64) {
	a.rule.set.stats.Historical++
	if !a.rule.features().Has(feature.AlertEpisodes) || !x.mergeLate(a, r, in, due) {
		x.takeAlone(a, r, in, due)
	}
}

// catchUp advances the recovery of one key as far as its agent's delivered readings allow.
func (x *recovery) catchUp(a instance, now, noDataAfter int64, caughtUp func(agent string) bool) {
	r := a.rule
	p := x.past

	// Let the past evaluate the queued readings that the backlog can no longer precede.
	if x.merges() {
		x.drain(a, func(at int64) bool { return p.due <= now && !r.owes(p.agent, at) })
		x.presume(a)
		if len(p.waiting) > 0 || r.owes(p.agent, p.due) {
			return
		}
	}

	x.settleVerdict(a, now, noDataAfter, caughtUp)
	if a.Unconfirmed() != 0 && x.verdict == nil && caughtUp(a.agentName()) && a.frontier() > a.Presumed() {
		x.settleDoubt(a)
	}

	switch {
	case x.phase() == phaseIdle || p.due > now:
		// There is nothing to settle, or a table may still hold newer rows.
	case x.holdsUpload() && x.verdict != nil, !x.holdsUpload() && !caughtUp(p.agent):
		// The upload or the backlog is not complete yet.
	case x.merges():
		x.settleMerge(a, min(r.clock, r.heard(p.agent)))
	default:
		x.settleAlone(a, now)
	}
}

// adopt adjusts the recovery to an edit of the rule. It drops the verdict unless sameVerdicts is set, and the stored
// extra columns unless keepsColumns is set.
func (x *recovery) adopt(a instance, sameVerdicts, keepsColumns bool) {
	if !sameVerdicts {
		x.dropVerdict()
	}

	p := x.past
	if p == nil {
		return
	}
	p.Retime(&a.rule.pastTiming)

	if keepsColumns {
		return
	}
	p.texts.extra = nil
	for i := range p.waiting {
		p.waiting[i].texts.extra = nil
	}
}

// setBack ends any merge and moves the past back to t, after the clock was set back.
func (x *recovery) setBack(a instance, t int64) {
	x.finishMerge(a)
	x.live.stopped = 0
	if p := x.past; p != nil && p.Last() > t && a.rule.features().Has(feature.AlertEpisodes) {
		p.SetBack(t, &a.rule.pastTiming)
	}
}

// forget drops the verdict and finishes a dormant merge, because no more readings are expected from the device.
func (x *recovery) forget(a instance) {
	if !a.rule.features().Has(feature.NewestRow) {
		a.decided = 0
	}
	x.dropVerdict()
	x.finishDormant(a)
}

// erase drops what is known about the episodes of a device. Any merge must have ended.
func (x *recovery) erase() {
	x.live = liveStatus{}
	if x.past != nil {
		x.past.reset(unset)
	}
}

// replay lets the past evaluate a reading.
func (x *recovery) replay(a instance, r *reading) {
	p := x.needPast()
	w := &a.rule.pastTiming
	if r.at < p.Last() {
		a.rule.set.stats.Disordered++
		return
	}

	confirmPending(&p.machine, r)
	x.passPast(a, r.at)
	if a.rule.updatesTexts(r.cond, &p.machine) && p.texts.describe(r, &p.machine, a.rule.features().Has(feature.AlertEpisodes)) {
		p.pastStatus = pastStatus{}
	}

	p.Hear(r.at, 0, w)
	if p.Read(r.at, r.cond, r.resolve, true, w) == alertstate.Refuted {
		p.texts.fired = 0
		x.emit(a, r.at, refuted)
	}

	if w.Hold > 0 {
		x.emit(a, r.at, "")
	}
	x.emit(a, r.at, p.Settle(r.at, w))
}

// passPast runs the timers of the past up to t.
func (x *recovery) passPast(a instance, t int64) {
	x.past.Follow(&a.machine, &a.rule.pastTiming)
	for x.past.Due() < t {
		x.elapsePast(a)
	}
}

// elapsePast handles the next deadline of the past.
func (x *recovery) elapsePast(a instance) {
	at, why := x.past.Elapse(&a.rule.pastTiming)
	x.emit(a, at, why)
}

// endPast ends the episode of the past, if it has one, for a reason other than a reading.
func (x *recovery) endPast(a instance, at int64, why string) {
	x.past.Stop(&a.rule.pastTiming)
	x.emit(a, at, why)
}

// emit reports the past if its state differs from the one emitted last.
func (x *recovery) emit(a instance, at int64, why string) {
	p := x.past
	if !p.Changed() {
		return
	}

	tr := a.transition(&p.machine, &p.texts, p.Record(at, &a.rule.pastTiming), why)
	tr.Historical = true
	if a.rule.features().Has(feature.AlertEpisodes) {
		tr.Incident = p.texts.record(&tr, &p.machine, p.superseded)
		tr.Incident.Late = a.rule.def.NotifyLate || p.wasPending
	}
	a.label(&tr, &p.machine, &p.texts)

	if x.merges() {
		x.reconcile(a, tr)
	} else {
		a.publish(tr)
	}
}

// join makes the live episode the continuation of the past's episode. The live episode takes over its start and
// extremes, and a pending alert may fire as a result.
func (x *recovery) join(a instance) {
	p, tx, w := x.past, a.texts(), &a.rule.timing
	tx.start = p.texts.started(&p.machine)
	tx.extremes.merge(p.texts.extremes)
	// Correct the time at which the live episode fired. exact says that the backlog may move that time; tx.silent is
	// set if the episode is a period without data.
	switch exact := a.rule.features().Has(feature.UnconfirmedAlerts) && tx.silent == 0; {
	case x.live.superseded, exact && p.State() == firing:
		tx.fired = p.texts.fired
	case exact && !x.holdsUpload():
		tx.fired = min(tx.fired, p.FiresAt(&a.rule.pastTiming))
	}
	x.live.superseded = false

	// If the past has seen the later true reading, its texts are the newer ones.
	if p.Seen() > a.Seen() {
		tx.value, tx.limit = cmp.Or(p.texts.value, tx.value), cmp.Or(p.texts.limit, tx.limit)
		tx.extra = slices.Clone(p.texts.extra)
	}

	if a.Phase() == pending {
		a.Continue(p.machine, tx.start, w)
		a.emit(a.Last(), a.Settle(a.Last(), w))
	}
}

// BeginReplays ends all recoveries when feature.AlertReplays begins. It publishes what they have found so far, and puts
// the verdicts into journals.
func (s *Set) BeginReplays() []Transition {
	for _, r := range s.rules {
		r.updateAll(func(k *key) bool { return k.outage != nil }, func(a instance) {
			x := a.recovery
			rest := x.restOfBacklog()
			x.finishMerge(a)
			x.release(a)
			if x.past != nil {
				x.endPast(a, x.past.Last(), noLaterReading)
			}

			if v := x.verdict; v != nil {
				v.enterJournal(a)
			}
			*x = recovery{}

			if rest != nil {
				a.continueAsStrays(rest)
			}
		})

		r.updateAll(func(k *key) bool { return k.Unconfirmed() != 0 }, func(a instance) {
			// The backlog may show that the alert never fired, so its replay starts before that.
			if j := a.openJournal(); j.floor < a.Presumed() {
				j.base.Unpresume(&r.timing)
				j.base.texts.fired = 0
			}
		})
	}
	return s.takeTransitions()
}

// restOfBacklog returns the state in which the rest of a half-delivered backlog is to be evaluated, or nil if there is
// no such backlog.
func (x *recovery) restOfBacklog() *strays {
	if !x.merges() {
		return nil
	}
	// finishMerge records an episode that is firing as far as it is known.
	return &strays{state: checkpoint{machine: x.past.machine, texts: x.past.texts.clone(), announced: x.past.State() == firing}}
}

// continueAsStrays lets the rest of a backlog, which is older than any journal, add its historical episodes.
func (a instance) continueAsStrays(rest *strays) {
	late := a.lateness()
	late.strays = rest
	a.setLateness(late)

	// A live episode that has spanned the outage must not hide the episodes in it.
	if a.State() == resolved {
		a.texts().start = a.At()
	}
}

// enterJournal adds a verdict to the key's journal as a late reading.
func (v *verdict) enterJournal(a instance) {
	j := a.openJournal()
	j.stale = true
	j.wait = wait{agent: a.rule.agents[v.agent], upload: v.upload, age: v.age, due: v.due}
	j.noDataAfter = 60 * minute

	e := input{at: v.at, from: v.at, cond: v.cond, resolve: v.resolve, late: true}
	e.value, e.limit, e.extra, e.extremes = v.texts.value, v.texts.limit, v.texts.extra, v.texts.extremes
	j.insert(e)
	if v.cond == yes && v.since < v.at {
		e.at = v.since
		j.insert(e)
	}
}
