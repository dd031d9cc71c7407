package alert

import (
	"slices"

	"signalbox/internal/feature"
)

// During a merge, the live alert records its episodes as usual, so that they do not wait for the backlog. The past
// holds back the transitions of an episode until the episode ends. It then distinguishes three cases:
//
//   - The live alert never fired for it: the transitions are published as historical.
//   - The live alert has recorded it correctly: they are dropped.
//   - Otherwise only the last one is published, and replaces the record of the live alert.

const noLaterReading = "no later reading has arrived"

// liveEpisode is an episode of the live alert, running or ended.
type liveEpisode struct {
	texts      *texts // nil if there is no such episode
	status     *liveStatus
	start, end int64 // end is the constant never while the episode is running
}

// reconcile handles a transition of a merging past. It holds the transition back while the episode is active and
// unpublished. Otherwise it publishes, drops or replaces the held transitions, as described above.
func (x *recovery) reconcile(a instance, tr Transition) {
	p := x.past
	found := tr.Incident
	p.held = append(slices.Clip(p.held), tr)
	if p.Active() && !p.published {
		return
	}

	live := x.sharedEpisode(a)
	announced := p.announced()
	exact := a.rule.features().Has(feature.UnconfirmedAlerts) // Without it, the live alert's time of firing stands.
	switch {
	case !found.Over && (announced || p.lastLive == 0):
		// Consumers expect this transition, or the live alert knows nothing of the episode. Publish it as it is.
	case !found.Over:
		// The episode never fired, and the live alert has reported it as pending too.
		p.held = nil
	case live.records(&tr, exact) && !announced, p.continued && tr.At <= found.Start:
		// The live record is correct, or the remainder of a recorded episode is empty.
		p.held = nil
	case live.texts != nil:
		// Correct the live record with the last transition alone.
		found.Replaces = found.Start
		found.Acked = live.texts.ack
		if !live.status.superseded {
			found.Replaces = live.start
		}
		if !live.status.superseded && !exact {
			found.Fired = min(live.texts.fired, tr.At)
		}
		found.Late = found.Late && announced
		live.status.superseded = true
		p.held = []Transition{tr}
	case p.continued:
		found.Replaces = found.Start
		found.Late = false
	}

	x.publishHeld(a)
}

// records reports whether the live alert's record of an episode matches tr, the transition with which the past ends
// that episode.
func (e *liveEpisode) records(tr *Transition, exact bool) bool {
	if e.texts == nil || e.status.superseded || (exact && e.texts.fired != tr.Incident.Fired) {
		return false
	}
	return e.start == tr.Incident.Start && e.end == tr.At && e.texts.extremes == tr.Incident.Extremes
}

// announced reports whether consumers know of an episode from historical transitions, and so expect its end.
func (m *pastStatus) announced() bool { return m.published && !m.continued }

// publishHeld emits what a merging past holds back. The rest of its episode is then published at once.
func (x *recovery) publishHeld(a instance) {
	p := x.past
	a.publish(p.held...)
	p.held = nil
	p.published = p.Active()
}

// sharedEpisode finds the episode of the live alert that shares a reading with that of the past.
func (x *recovery) sharedEpisode(a instance) liveEpisode {
	p := x.past
	for i := range p.waiting {
		if e := &p.waiting[i]; e.kind == liveRecord && p.shares(e.texts.start, e.at) {
			return liveEpisode{&e.texts, &e.status, e.texts.start, e.at}
		}
	}
	if start := a.started(); a.Phase() == firing && p.shares(start, never) {
		return liveEpisode{a.texts(), &x.live, start, never}
	}
	return liveEpisode{}
}

// shares reports whether the past's episode has a reading in common with a live episode that lasted from start to end.
func (p *past) shares(start, end int64) bool {
	return p.lastLive >= start && p.texts.started(&p.machine) <= end
}

// noteRecord tells the current merge, or the next one, if a transition ends an episode of the live alert. end is when
// the episode really ended. After a no-data, the transition's own time can be later; see instance.correctEnd.
func (x *recovery) noteRecord(a instance, tr *Transition, end int64) {
	tx := a.texts()
	if !tr.From.On() || tr.To.On() || tx.silent != 0 {
		return
	}

	if x.merges() {
		e := waiting{kind: liveRecord, at: tr.At, texts: tx.clone(), status: x.live}
		e.texts.start = a.started()
		x.enqueue(a, e)
	} else if end > a.Last() && !a.KeptUnconfirmed(&a.rule.timing) {
		tx.start = a.started()
		x.live.stopped = end
	}
}

// stoppedSince reports whether the episode was closed, or otherwise ended without a reading, after t.
func (s *liveStatus) stoppedSince(t int64) bool { return s.stopped != 0 && s.stopped > t }

// reopen queues the stop of the live alert for the past, so that the backlog up to that time can correct the episode's
// record.
func (x *recovery) reopen(live *texts) {
	x.past.waiting = []waiting{
		{kind: liveRecord, at: x.live.stopped, texts: live.clone(), status: x.live},
		{kind: liveStop, at: x.live.stopped, texts: texts{why: live.why}},
	}
	x.live.stopped = 0
}

// checkRecord reconciles the past's episode up to the end of a live episode. Usually the next reading ends the past's
// episode there too. If a timer ended the live episode too early, the remainder becomes an adjacent episode.
func (x *recovery) checkRecord(a instance, e *waiting) {
	p := x.past
	if p.State() != firing || !p.shares(e.texts.start, e.at) {
		return
	}
	p.texts.latest = e.texts.latest
	x.split(a, e.at, e.texts.why)
}

// split ends the past's episode at the given time, and continues it as a new episode.
func (x *recovery) split(a instance, at int64, why string) {
	p := x.past
	running := p.machine
	x.endPast(a, at, why)
	p.machine = running
	p.continueFrom(at)
}

// continueFrom marks the past's episode as the remainder of one that is recorded up to the given time.
func (p *past) continueFrom(at int64) {
	p.texts.episodeRecord = episodeRecord{start: at, fired: at, extremes: p.texts.extremes}
	p.pastStatus = pastStatus{continued: true}
}

// describeRest reduces tx, a copy of the live texts, to the part of a superseded episode that followed the outage. It
// returns true if there is no such part, so that the past has recorded the whole episode.
func (x *recovery) describeRest(tx *texts) (recorded bool) {
	if !x.live.superseded || x.past == nil {
		return x.live.superseded
	}

	recorded = true
	for _, e := range x.past.waiting {
		if !e.isLive() || e.cond != yes {
			continue
		}
		if recorded {
			tx.episodeRecord = episodeRecord{start: e.at, fired: e.at}
			recorded = false
		}
		tx.extremes.merge(e.texts.extremes)
	}
	return recorded
}

// publishedPast returns the past if consumers know that it fires, or else nil.
func (x *recovery) publishedPast() *past {
	if p := x.past; p != nil && p.Emitted() == firing && (p.phase == phaseIdle || p.published) {
		return p
	}
	return nil
}

// correctEnd publishes a historical correction if a reading ended an episode earlier than the transition tr says. Live
// transitions never go back in time, so a late all-clear gets the time of the no-data transition before it. During a
// recovery, the past makes its own corrections.
func (a instance) correctEnd(tr Transition, at int64) {
	if !tr.Incident.Over || at < tr.Incident.Fired || a.recovery.phase() != phaseIdle {
		return
	}

	tr.From = Firing
	tr.At = at
	tr.Historical = true
	tr.Incident = new(*tr.Incident)
	tr.Incident.Replaces = tr.Incident.Start
	a.publish(tr)
}
