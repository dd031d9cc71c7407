package alert

import (
	"slices"

	"signalbox/internal/feature"
)

// If it is not known that live readings overtake a backlog, as for the rows of a window, the past evaluates the backlog
// alone, without the live readings. An episode that begins during the outage and outlasts it is then found twice: in
// the backlog, and by the live alert. To record it only once, the past holds back its transitions until the backlog
// ends the episode or the agent has caught up.

// takeAlone evaluates a historical reading outside a merge. An agent's outage may or may not have delayed the reading.
func (x *recovery) takeAlone(a instance, r *reading, in arrival, due int64) {
	s, agent, episodes := a.rule.set, in.delayedBy, a.rule.features().Has(feature.AlertEpisodes)

	// A stray reading is a late one that no outage explains; see takeStray. If it is part of an upload, it is treated
	// like a backlog, once the episode of earlier stray readings has been ended.
	switch stray := in.stray && x.phase() == phaseIdle; {
	case stray && !in.upload:
		x.takeStray(a, r, in.class == classOvertaken)
		return
	case stray && x.past != nil:
		x.noteFalse(a)
		x.endStray(a, r)
		x.past.until = 0
	}

	upload := in.upload || x.holdsUpload()
	// Ignore a true reading of a backlog if it lies in an episode that the live alert has already recorded.
	recorded := a.State() == resolved && a.covers(r.at)
	if agent != "" && recorded && r.cond == yes {
		return
	}
	if agent == "" && x.phase() == phaseAlone && episodes {
		agent = x.past.agent
	}

	from := len(s.out)
	x.release(a)
	x.evaluateAlone(a, r)

	// The trailing pending and firing transitions belong to an episode that is still open. Take them back out of the
	// output, and hold them until it is known whether the live alert continues that episode.
	open := len(s.out)
	for open > from && (s.out[open-1].To == Pending || s.out[open-1].To == Firing) {
		open--
	}
	unfinished := x.past != nil && x.past.Active() && episodes
	if held := s.out[open:]; (agent != "" || upload) && (len(held) > 0 || unfinished) {
		x.holdAlone(slices.Clone(held), agent, due)
		s.out = s.out[:open]
		a.seq -= uint64(len(held))
	}
}

// takeStray evaluates a stray reading: a late one that no outage explains, such as one from a device's own buffer. No
// agent will catch up to end its episode, so the current readings have to end it.
func (x *recovery) takeStray(a instance, r *reading, recent bool) {
	inLiveEpisode := r.cond == yes && a.Active() && r.at >= x.preceded
	if recent && inLiveEpisode {
		r.measure(&a.texts().extremes)
		return
	}

	x.endStray(a, r)
	x.evaluateAlone(a, r)
	if p := x.past; p != nil && p.Last() == r.at {
		x.noteFalse(a)
	}
}

// noteFalse sets past.until if the past is active, but a later reading has left the live alert inactive.
func (x *recovery) noteFalse(a instance) {
	p := x.past
	p.until = 0
	oldState := a.rule.features().Has(feature.NewestRow) && a.decided == p.Last()+1 // see observer.admit
	laterFalse := !a.Active() && a.decided > p.Last()
	if p.Active() && laterFalse && !oldState {
		p.until = a.decided
	}
}

const laterReading = "a later reading did not meet the condition"

// endStray ends the episode of earlier stray readings, if a current reading between them and r was false.
func (x *recovery) endStray(a instance, r *reading) {
	if p := x.past; p != nil && p.until != 0 && r.at > p.until && !a.rule.timing.IsEvent() {
		x.endPast(a, p.Last(), laterReading)
	}
}

// evaluateAlone passes a reading to the past, unless it belongs to the live episode or cannot matter.
func (x *recovery) evaluateAlone(a instance, r *reading) {
	episodes := a.rule.features().Has(feature.AlertEpisodes)
	switch {
	case r.cond == yes && a.Active() && a.covers(r.at):
		if episodes {
			r.measure(&a.texts().extremes)
		}
	case r.cond != yes && x.past == nil:
		// There is no past episode for the reading to end.
	case episodes && !r.informs() && !x.past.Active():
		// A reading without information must not make the past look newer than the live alert.
	default:
		x.replay(a, r)
	}
}

// holdAlone enters phaseAlone.
func (x *recovery) holdAlone(held []Transition, agent string, due int64) {
	p := x.past
	p.phase = phaseAlone
	p.held = held
	p.agent = agent
	p.due = due
}

// release leaves phaseAlone, and publishes what was held.
func (x *recovery) release(a instance) {
	if x.phase() != phaseAlone {
		return
	}

	p := x.past
	a.publish(p.held...)
	p.phase = phaseIdle
	p.held = nil
	p.agent = ""
	p.due = 0
}

// settleAlone drops a held episode that the live alert has continued, and releases any other.
func (x *recovery) settleAlone(a instance, now int64) {
	p, episodes := x.past, a.rule.features().Has(feature.AlertEpisodes)
	// The live alert continues the past's episode if that episode lasted until the live one began, began no later, and
	// no live reading decided the state between the two.
	lasted := p.State() == pending || p.Due() >= a.Episode()
	continued := lasted && a.Episode() >= p.Episode() && x.preceded <= p.Last()

	switch {
	case continued && a.State() == pending && !episodes:
		// Keep holding, because the live alert may end without firing.
	case continued && a.Phase() == pending && x.holdsUpload():
		// Keep holding. Joining now would also count the upload's lateness towards the for duration.
	case continued && (a.Active() || a.State() == resolved):
		if episodes {
			x.extendLive(a)
		}
		p.reset(unset)
	default:
		why := "it was over when the agent returned"
		newest := a.decided
		if x.holdsUpload() {
			why = laterReading
		}
		// For windows, a.decided is only the start of a period.
		if r := a.rule; r.features().Has(feature.NewestRow) && r.set.env.Windowed(r.position) {
			newest = max(newest, a.Last())
		}

		x.release(a)
		if episodes && p.State() == firing && p.Due() < now && !a.covers(p.Due()) {
			x.elapsePast(a)
		}

		// An episode that is left open would swallow the episode of the next outage.
		oldState := a.cutoff.isSet() && newest == p.Last()+1 // see observer.admit
		if newest > p.Last() && !oldState {
			x.endPast(a, p.Last(), why)
		}
	}
}

// extendLive is like join, for a live episode that may already have ended. In that case it emits a historical
// transition that replaces the episode's record.
func (x *recovery) extendLive(a instance) {
	p, tx, s := x.past, a.texts(), a.rule.set
	recorded := tx.incident(&a.machine)
	x.join(a)
	if a.State() != resolved || tx.incident(&a.machine) == recorded {
		return
	}

	p.machine, p.texts = a.Reissue(), tx.clone()
	p.pastStatus = pastStatus{liveStatus: x.live}
	x.emit(a, a.At(), tx.why)
	corrected := s.out[len(s.out)-1].Incident
	corrected.Replaces = recorded.Start
	corrected.Late = false
}
