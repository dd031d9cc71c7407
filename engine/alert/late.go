package alert

import (
	"cmp"
	"slices"
)

// A late reading is one that the live alert cannot evaluate: it is too old, or a newer reading has overtaken it. It goes
// into the key's journal, which is replayed when no more of them are expected. That is when the agent has delivered its
// backlog. No agent can say when an upload is complete, so it ends when its rows stop getting younger.
const (
	uploadPause = 10 * 1_000_000 // an upload ends after this many µs without progress
	uploadGain  = 5 * 1_000_000  // a row is progress if it is this many µs younger than the rows before it
)

// AgeAnnotation holds the age of the reading behind an alert when it was evaluated, if that was over a minute.
const AgeAnnotation = "reading_age"

// takeLate adds a late reading to the journal of its key.
func (o *observer) takeLate(a instance, x *reading, in arrival) {
	r := a.rule
	r.set.stats.Historical++
	if !x.informs() && r.timing.Absent == 0 && a.Over() && !a.journal.unsettled() {
		return
	}
	// A bridge that repeats the last reading of a dead device must not restart the timer of absent_for.
	if !x.informs() && r.timing.Absent > 0 && x.at == a.Last() && o.Row == nil {
		return
	}

	e := readingInput(x)
	e.row = o.windowOf(x.row)
	e.late = true
	e.from = x.at
	e.muted = x.at < o.floor
	e.barred = e.muted || (r.fades() && !in.open)

	newest := in.decides >= a.decided && (a.decides(x) || x.at > a.Last())
	if newest && o.precedesCutoff(a, x, &in) {
		o.skipOldState(a, x, &in)
		e.muted = true
		a.takeStray(&e, o.due()+uploadPause)
		return
	}

	if !o.fitsJournal(a, x, &in) {
		e.muted = e.muted || x.at < o.oldestWatch(r, &in) || (a.cutoff.isSet() && x.at < a.cutoff.at)
		if o.Repaired {
			a.rewindStrays(e.at)
		}
		if !o.Windows || in.delayedBy != "" || o.Repaired {
			a.takeStray(&e, o.due()+uploadPause)
		}
		return
	}

	if newest {
		o.noteNewest(a, x, &in)
	}

	j := a.openJournal()
	j.noDataAfter = o.NoDataAfter
	j.stale = true
	if o.mayBeBehind(a, &in) {
		// Silence then counts from the arrival, as after an upload, and the next reading can show that the clock runs.
		in.delayedBy = ""
		a.cutoff = cmp.Or(a.cutoff, newCutoff())
		a.cutoff.ages.observe(ageSample{o.Tick - x.at, o.Tick}, o.features)
	}
	o.awaitMore(a, x, &in)
	j.voidVersions(&e, in.changed)

	if newest && j.upload {
		// The reading has passed the cutoff, so it is from after a close, whatever its device's clock says.
		e.at = max(e.at, j.stoppedAt())

		// People hear of an event that was not over when it arrived, even if it is by the end of the upload.
		e.urgent = e.urgent || (r.timing.IsEvent() && !e.barred && later(x.at, r.timing.Keep) >= o.Tick)
	}

	// A backlog arrives in order, so what lies well before it is final. A resent reading is ahead of the backlog.
	i := j.insert(e)
	if o.Hidden != nil && o.Hidden(x.row) {
		j.insert(input{kind: inputStop, at: x.at, why: o.WhyHidden})
	}
	if i >= backlogInputs && in.class != classResent {
		a.settle(i - keptInputs)
	}
}

// mayBeBehind reports whether absent_for must allow for a slow clock, although an outage seems to explain the age of a
// key's first reading. Every agent seems to return from one when it first connects.
func (o *observer) mayBeBehind(a instance, in *arrival) bool {
	r := a.rule
	firstLive := a.Last() == unset && !o.Replayed && !o.Windows
	if r.timing.Absent == 0 || in.delayedBy == "" || !firstLive {
		return false
	}

	justWatched := o.newestWatch(r, in) >= o.oldest
	caughtUp := r.set.env.Frontier(r.position, in.delayedBy) >= o.oldest
	return justWatched && caughtUp
}

// skipOldState notes a row from before the cutoff, so that older rows cannot start an alert either.
func (o *observer) skipOldState(a instance, x *reading, in *arrival) {
	if !a.decides(x) {
		return
	}

	a.decided = in.decides
	if !o.Windows {
		a.decided++ // The other rows of its message are just as old.
	}

	// An earlier row may have passed for that of a clock that is behind, which this one disproves.
	if j := a.journal; j != nil && j.upload {
		j.inputs = slices.DeleteFunc(j.inputs, func(e input) bool { return e.late && !e.announced })
	}
}

// fitsJournal reports whether a late reading lies in the time that the key's journal, or its trail, covers.
func (o *observer) fitsJournal(a instance, x *reading, in *arrival) bool {
	// The row is known to be superseded, but the row that did so is not among the inputs.
	last := a.Last()
	if a.journal != nil {
		last = a.journal.end()
	}
	if in.decides < a.decided && x.at > last {
		return false
	}

	if floor := a.journalFloor(); floor != unset {
		return x.at >= floor
	}

	// The journal reaches back to the key's first reading. What precedes that counts only if something explains its age.
	explained := in.delayedBy != "" || in.class != classBacklog || o.Held || o.Repaired
	return explained || in.decides >= a.decided || a.journal.waits()
}

// noteNewest records a late reading that is the newest of its key.
func (o *observer) noteNewest(a instance, x *reading, in *arrival) {
	if a.decides(x) {
		a.decided = in.decides
	}
	if a.agent == 0 {
		a.agent = a.rule.agentNumber(cmp.Or(in.sender, in.delayedBy))
	}
	if o.Windows {
		a.delay = delayBy(o.Lead, o.Lead > 0)
	}
	if x.cond != null || o.keepsNull(a) {
		o.keepReading(a, x.row)
		o.noteResult(a, x)
	}
}

// awaitMore makes the journal wait for the late readings that may follow x.
func (o *observer) awaitMore(a instance, x *reading, in *arrival) {
	j := a.journal
	switch age := o.Tick - x.at; {
	case in.class == classResent:
		a.awaitBacklog(in.sender, o.Tick, o.Holds)
	case in.delayedBy != "" && o.Agent == nil && j.waits() && !j.upload:
		j.due = o.Tick // For the row of a table, delayedBy is only a guess.
	case in.delayedBy != "":
		a.awaitBacklog(in.delayedBy, o.Tick, o.Holds)
		j.due = o.Tick
	case j.waits() && !j.upload, in.class != classBacklog:
		// The reading joins a backlog, or was merely overtaken.
	case !j.upload || age <= j.age-uploadGain:
		a.beginWait()
		j.agent = in.sender
		j.upload = true
		j.age = age
		j.due = o.due() + uploadPause
	}
}

// awaitBacklog makes the journal wait until an agent has caught up, and for the duration holds after that.
func (a instance) awaitBacklog(agent string, now, holds int64) {
	j := a.openJournal()
	if !j.waits() || j.upload {
		a.beginWait()
		j.upload = false
		j.due = now
	}

	j.agent = agent
	j.holds = max(j.holds, holds)
	j.complete = 0
}

// beginWait remembers whether the alert was pending before the gap in its readings.
func (a instance) beginWait() {
	if j := a.journal; j.firesAt == 0 && a.Phase() == pending {
		j.firesAt = a.FiresAt(&a.rule.timing)
	}
}

// resume prepares the live alert for a current reading at t that is ahead of late ones. The gap before the reading
// counts towards no timer until the replay has shown what happened in it.
func (a instance) resume(t int64) {
	j := a.journal
	w := &a.rule.timing
	// An unusually long pause may be a further outage.
	pause := t - a.Last()
	afterGap := !j.resumed || (!j.upload && j.interval > 0 && pause > max(shortGap, j.interval*3/2))
	if j.resumed && !afterGap && pause > 0 {
		j.interval = pause
	}
	j.resumed = true
	if !afterGap {
		return
	}

	if a.Phase() == pending {
		a.beginWait()
		a.StartOver(t, w)
		a.texts().start = 0
		j.stale = true
	}
	if w.Absent > 0 && a.State() != noData && later(a.Last(), w.Absent) < t {
		a.Forget(w)
		j.stale = true
	}
}

// holdsTimer reports whether the timer of the condition has to wait, because only the replay can tell if it is right.
func (a instance) holdsTimer() bool {
	j := a.journal
	return j.waits() && !j.resumed && (j.stale || a.State() == pending) && a.NextIsDue(&a.rule.timing)
}

// voidVersions makes the conditions unknown in the versions of a window that e revises, from the time since on. A row
// from a trail has no identity, and is recognized by its time.
func (j *journal) voidVersions(e *input, since int64) {
	for i := j.position(since - 1); e.row != 0 && i < len(j.inputs); i++ {
		old := &j.inputs[i]
		if old.kind == inputReading && (old.row == e.row || (old.row == 0 && old.at <= e.at)) {
			e.urgent = e.urgent || (old.announced && old.cond == yes)
			*old = input{at: old.at, row: e.row, announced: true}
		}

		// A version of the same time would let a deadline at that time pass before e counts.
		if old.row == e.row && old.at == e.at {
			j.inputs = slices.Delete(j.inputs, i, i+1)
			i--
		}
	}
}

// catchUp replays the journal if no more late readings are expected.
func (a instance) catchUp(now int64, caughtUp func(agent string) bool) {
	// A backlog that the journal no longer covers continues as stray readings, however slowly it arrives.
	if j := a.journal; !j.waits() || j.upload {
		a.endStrays(now)
	}

	if j := a.journal; j.unsettled() {
		if how, ready := a.readiness(now, caughtUp); ready {
			if j.stale || how == overdue {
				a.replayJournal(now, how)
			}
			j.firesAt = 0
			if how != overdue {
				j.wait = wait{}
			}
		}
	}

	if a.Unconfirmed() != 0 && !a.journal.unsettled() && caughtUp(a.agentName()) && a.frontier() > a.Presumed() {
		a.confirm()
	}
}

// readiness reports whether the journal is to be replayed now, and how complete it is.
func (a instance) readiness(now int64, caughtUp func(agent string) bool) (how completeness, ready bool) {
	j := a.journal
	r := a.rule
	if !j.waits() {
		return delivered, true
	}

	// A steadily late feed never catches up, so it counts as an upload once it has paused for long enough.
	paused := j.upload || (j.due <= r.set.Oldest && !r.waitsFor(j.agent))
	switch {
	case j.due > now:
	case !j.upload && caughtUp(j.agent) && !r.owes(j.agent, j.due):
		j.complete = cmp.Or(j.complete, now+j.holds)
		return delivered, j.complete <= now
	case paused && (j.agent == "" || !r.owes(j.agent, now)):
		return uploaded, true
	}

	return overdue, j.firesAt != 0 && a.Phase() != firing && a.overdue(j.firesAt) && !a.waitsForAgent()
}

// finishJournal replays a journal with the readings that it has, because the rest will not come.
func (a instance) finishJournal(now int64) {
	a.endStrays(never)

	if j := a.journal; j.unsettled() {
		if j.stale {
			a.replayJournal(now, delivered)
		}
		j.wait = wait{}
	}
}

// withAge adds the AgeAnnotation to the annotations of an alert that needs it.
func withAge(annotations []Label, m *machine, tx *texts) []Label {
	if tx.age == 0 || !m.Active() {
		return annotations
	}
	return overlay(annotations, []Label{{AgeAnnotation, formatDuration(tx.age / 1e6 * 1e6)}})
}

// CatchUp brings the alerts of a rule up to date with the late readings that are complete.
func (s *Set) CatchUp(rule int, now, noDataAfter int64, caughtUp func(agent string) bool) []Transition {
	r := s.rules[rule]
	r.awaiting = slices.DeleteFunc(r.awaiting, func(k int32) bool { return !r.keys[k].awaitsAgent() })
	for _, k := range r.awaiting {
		r.update(k, func(a instance) {
			if r.replays() {
				a.catchUp(now, caughtUp)
			} else {
				a.recovery.catchUp(a, now, noDataAfter, caughtUp)
			}
			a.expireIfOverdue()
		})
	}
	return s.takeTransitions()
}
