package alert

import "signalbox/engine/alert/alertstate"

// Live readings overtake the backlog of an outage, so the live alert cannot know what happened during the outage. The
// key's second state machine, the past, finds out by merging both:
//
//  1. When the agent returns, the past starts as a copy of the live alert.
//  2. It evaluates the backlog and the live readings in event-time order, as a perfect network would have delivered
//     them. The live ones wait for their turn; see recoveryqueue.go.
//  3. An episode that it ends is published, or corrects the record of the live alert; see recoveryrecord.go.
//  4. The merge ends when the agent has caught up and both machines are in the same state.

// maxMerges limits how many keys of a rule merge at one time. Further keys evaluate their backlog alone.
const maxMerges = 20_000

// beginMerge enters phaseMerging, and reports whether it did.
func (x *recovery) beginMerge(a instance, agent string, due int64) bool {
	if x.merges() || a.rule.merges >= maxMerges {
		return false
	}

	// A past that is ahead of an inactive live alert continues as it is. Any other past is replaced by a copy of the
	// live alert, unless it is evaluating a backlog alone.
	p := x.needPast()
	replayed := p.Last()
	switch upToDate := p.Last() > x.lastKnown(a) && !a.Active(); {
	case upToDate && p.phase == phaseAlone:
	case upToDate:
		p.published = p.Active()
	case p.phase == phaseAlone:
		return false
	default:
		x.endPast(a, p.Last(), noLaterReading)
		x.copyLive(a)
	}

	p.phase = phaseMerging
	p.agent = agent
	p.due = due
	p.from = p.Last()
	p.replayed = replayed
	a.rule.merges++
	return true
}

// lastKnown returns the time of the last reading. For a retired device, only the last true reading of its episode is
// known.
func (x *recovery) lastKnown(a instance) int64 {
	if a.Last() == unset && x.live.stopped != 0 {
		return a.Seen()
	}
	return a.Last()
}

// copyLive gives the past the state that the live alert had after its last reading.
func (x *recovery) copyLive(a instance) {
	p := x.past
	tx := a.peekTexts()
	// Rewind undoes what has happened to the live alert since its last reading, because the backlog may contradict it.
	undo := alertstate.Rewinding{Last: x.lastKnown(a), Start: tx.start}
	undo.Stopped = x.live.stoppedSince(undo.Last)
	undo.Kept = a.KeptUnconfirmed(&a.rule.timing) && !x.live.superseded

	*p = past{machine: a.Rewind(undo, &a.rule.pastTiming), texts: tx.clone()}
	p.texts.silent = 0
	p.pastStatus = pastStatus{liveStatus: x.live, lastLive: max(a.Seen(), a.started()), wasPending: a.Phase() == pending}

	if undo.Stopped {
		x.reopen(tx)
	}
	if undo.Kept {
		p.continueFrom(a.At())
	}
}

// overtake begins a merge for a live reading whose agent has a backlog. A pending live alert starts over at that
// reading.
func (x *recovery) overtake(a instance, r *reading, due int64) {
	if !x.beginMerge(a, a.agentName(), due) || a.Phase() != pending {
		return
	}

	if r.cond == no {
		a.cancel()
	}

	// The outage counts towards the for duration only once the backlog has shown that the condition held; see join.
	a.Redate(r.at, nil, &a.rule.timing)
	tx := a.texts()
	tx.start = 0
	tx.extremes = Extremes{}
}

// cancel ends a pending alert, which the backlog may start again.
func (a instance) cancel() {
	if a.Cancel(&a.rule.timing) {
		a.emit(a.Last(), "the backlog of its agent decides")
	}
}

// mergeLate passes a late reading to the merge, and begins one if necessary. It returns false if the key is not
// merging, so that the caller has to evaluate the reading.
func (x *recovery) mergeLate(a instance, r *reading, in arrival, due int64) bool {
	agent := in.delayedBy
	resent := in.class == classResent
	if resent {
		agent = in.sender
	}

	// A reading that was held up begins the merge, so that the backlog does not continue without it. The live alert
	// still takes it for an upload, and so does not wait for an agent whose link may fail again.
	awaited := agent
	if agent == "" && in.heldUp {
		awaited = in.sender
	}

	liveMatters := a.Active() || a.KeptUnconfirmed(&a.rule.timing) || x.live.stoppedSince(r.at)
	needsMerge := resent || r.cond == yes || liveMatters
	newFromOutage := awaited != "" && r.at > a.Last()
	if newFromOutage && needsMerge && r.informs() {
		x.beginMerge(a, awaited, due)
	}

	// A true reading from before the start of the merge shows that the merge began too late for this episode.
	precedesMerge := x.merges() && r.at < x.past.from && r.at >= x.past.replayed
	if precedesMerge && r.cond == yes && !a.covers(r.at) {
		x.abandonMerge(a)
	}
	if !x.merges() {
		return false
	}

	p := x.past
	if agent != "" && due != p.due {
		p.agent = agent
		p.due = due
	}
	if agent != "" && r.cond != null && r.at > a.decided {
		a.cancel()
	}

	if resent {
		x.enqueueReading(a, r, resentReading)
		return true
	}

	x.drain(a, func(at int64) bool { return at <= r.at })
	if p.Active() || r.cond == yes {
		p.replayed = max(p.replayed, r.at)
	}
	x.replay(a, r)
	return true
}

// settleMerge ends the merge if the past and the live alert agree. The agent has delivered everything up to the time
// delivered.
func (x *recovery) settleMerge(a instance, delivered int64) {
	p := x.past
	agrees := func() bool { return a.Agrees(&p.machine, &a.rule.timing) }

	// Evaluate the rest of the queue, and then run the past's timers for as long as the two machines differ.
	x.drain(a, func(int64) bool { return true })
	for !agrees() && p.Due() < delivered && (p.State() == firing || a.Active()) {
		x.elapsePast(a)
	}

	switch {
	case agrees():
		if p.State() == firing && p.announced() {
			p.lastLive = 0
			x.split(a, max(p.At(), a.Episode()), "the live alert continues it")
		}
		if p.Active() {
			a.texts().extremes = Extremes{} // The past has seen all readings.
			x.join(a)
		}
		x.endMerge(a)
	case !a.Active():
		x.publishHeld(a)
	}
}

// abandonMerge stops waiting for the backlog. The rest of the backlog is then evaluated alone.
func (x *recovery) abandonMerge(a instance) {
	if x.past.lastLive == 0 {
		x.endPast(a, x.past.Last(), noLaterReading)
	}
	x.settleMerge(a, unset)
}

// finishMerge ends the merge, if there is one, and records what it has found so far.
func (x *recovery) finishMerge(a instance) {
	if x.merges() {
		x.abandonMerge(a)
	}
	if x.merges() {
		x.endPast(a, x.past.Last(), noLaterReading)
		x.endMerge(a)
	}
}

// finishDormant is finishMerge for a retired device. It leaves a merge that is still receiving its backlog, which ends
// by itself.
func (x *recovery) finishDormant(a instance) {
	if x.phase() == phaseDormant {
		x.finishMerge(a)
	}
}

// endMerge drops the merge, if there is one, and enters phaseIdle.
func (x *recovery) endMerge(a instance) {
	if !x.merges() {
		return
	}

	if x.live.superseded && a.Active() {
		a.texts().start = a.Last()
		x.live.superseded = false
	}

	a.rule.merges--
	if replayed := x.past.replayed; replayed != unset {
		x.past.reset(replayed) // A revised row must not repeat an episode.
	} else {
		x.past = nil
	}
}
