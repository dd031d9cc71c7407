package alert

import (
	"cmp"
	"slices"
)

// The live alert publishes its episodes at once, although a backlog may still change them. This file compares them
// with the result of a replay, and publishes the difference. Of the episodes that the replay finds:
//
//   - one that has been published as it is needs nothing;
//   - one that people know of replaces the published record, without a notification;
//   - any other is published as a historical episode, and notifies as a late one.
//
// A published episode that the replay does not find keeps its record, but without a time of firing.

// episode is an episode that has ended. Copies share the slices in its texts.
type episode struct {
	Incident
	id       int64 // Transition.Episode
	end      int64
	from, to State
	absence  bool // it is a period without data, not one in which the condition held

	shown string // Transition.Value
	texts texts

	announced, muted bool // see checkpoint
}

// endedEpisode describes the episode that a transition ends.
func endedEpisode(tr *Transition, tx *texts, m *machine, absence bool) episode {
	e := episode{Incident: *tr.Incident, id: tr.Episode, end: tr.At, from: tr.From, to: tr.To, absence: absence, shown: tx.shown(m)}
	e.texts = texts{value: tx.value, limit: tx.limit, extra: slices.Clone(tx.extra), why: tx.why}
	if e.to.On() || e.to == Pending {
		e.to = Inactive // A reading has ended an absence, and begun another episode.
	}
	return e
}

// openEpisode describes the episode of a state that needs attention, as if it never ended.
func openEpisode(m *machine, tx *texts) (e episode, open bool) {
	e = episode{Incident: tx.incident(m), end: never, absence: tx.silent != 0, announced: true}
	return e, stateNames[m.State()].On()
}

// equals reports whether two episodes have the same record.
func (e *episode) equals(other *episode) bool {
	sameTimes := e.Start == other.Start && e.Fired == other.Fired && e.end == other.end
	return sameTimes && e.absence == other.absence && e.Extremes == other.Extremes && e.Value == other.Value
}

// corrects reports whether a replayed episode is the same incident as a published one.
func (e *episode) corrects(published *episode) bool {
	if e.absence != published.absence {
		return false
	}
	if e.absence { // One reading can end an absence and begin the next.
		return e.Start < published.end && published.Start < e.end
	}
	return e.announced && e.Start <= published.end && published.Start <= e.end
}

// isKnown reports whether a replayed episode corrects one that the live alert has published or still has open.
func (a instance) isKnown(e *episode) bool {
	if open, ok := openEpisode(&a.machine, a.peekTexts()); ok && e.corrects(&open) {
		return true
	}
	return slices.ContainsFunc(a.journal.records, func(published episode) bool { return e.corrects(&published) })
}

// adopt replaces the live state and the published episodes with those of a replay.
func (a instance) adopt(final *checkpoint, found []episode) {
	j := a.journal
	was, wasOpen := openEpisode(&a.machine, a.peekTexts())
	is, isOpen := openEpisode(&final.machine, &final.texts)

	continues := wasOpen && isOpen && was.absence == is.absence
	if wasOpen && !continues {
		a.endOpen(&was, found)
	}

	// The alert may have ended by a timer while its readings were delayed. It keeps the acknowledgement.
	for i := range j.records {
		if published := &j.records[i]; isOpen && is.corrects(published) {
			a.texts().ack = cmp.Or(a.texts().ack, published.Acked)
		}
	}

	c := correction{instance: a, found: found}
	if continues {
		c.live = &was
	}
	if isOpen {
		c.open = &is
	}
	c.publish()

	a.takeState(final)
}

// endOpen ends the live alert as the replay has ended it, or as refuted if the replay never had it.
func (a instance) endOpen(open *episode, found []episode) {
	tx := a.texts()
	for _, e := range slices.Backward(found) {
		if !e.corrects(open) {
			continue
		}

		if e.absence {
			tx.silent = e.Start
		} else {
			tx.value, tx.limit, tx.extra = e.texts.value, e.texts.limit, slices.Clone(e.texts.extra)
			tx.episodeRecord = episodeRecord{start: e.Start, extremes: e.Extremes, latest: e.shown}
		}
		tx.fired = e.Fired
		a.stop(e.end, e.texts.why)
		return
	}

	tx.fired = 0
	a.stop(a.At(), whyRefuted(open))
}

func whyRefuted(e *episode) string {
	if e.absence {
		return "its backlog shows that the device kept reporting"
	}
	return refuted
}

// takeState gives the live alert the final state of a replay, and reports the transition if there is one.
func (a instance) takeState(final *checkpoint) {
	r := a.rule
	w := &r.timing
	if final.Active() && !a.Active() && !r.hasRoom() {
		r.set.stats.Limited++
		final.Stop(w)
		final.Record(unset, w)
	}

	sameAbsence := final.State() == noData && a.State() == noData && final.Last() == a.Last()
	if (!final.Over() || r.remembersTexts()) && !sameAbsence {
		tx := a.texts()
		tx.value, tx.limit, tx.extra = final.texts.value, final.texts.limit, slices.Clone(final.texts.extra)
	}
	if !final.Over() {
		a.texts().episodeRecord = final.texts.episodeRecord
		a.texts().start = final.texts.started(&final.machine)
	}

	// The transition is not one of the machine's own, so count the active alerts here.
	active := r.active
	if a.Active() {
		active--
	}

	a.Adopt(&final.machine, w)
	if a.Changed() {
		a.reportAdopted(final)
	}
	if r.def.severity >= 0 {
		a.reportSeverity(a.Last())
	}

	if a.Active() {
		active++
	}
	r.active = active
}

// reportAdopted reports a state that a replay has found, as of the newest reading.
func (a instance) reportAdopted(final *checkpoint) {
	why := ""
	if a.State() == inactive {
		why = "late readings show that the condition has ended"
	}
	a.report(max(final.At(), final.Last()), why)

	// The episode began before this transition.
	if out := a.rule.set.out; stateNames[a.State()].On() {
		tx := a.texts()
		tx.fired = final.texts.fired
		tx.silent = final.texts.silent
		*out[len(out)-1].Incident = tx.incident(&a.machine)
	}
}

// correction turns the published episodes of a key into those that a replay has found.
type correction struct {
	instance
	found []episode
	open  *episode // the episode that the replay leaves open, or nil
	live  *episode // the open episode of the live alert as it was, if that continues as open; otherwise nil
}

// publish publishes the difference, and makes the found episodes the records of the journal.
func (c *correction) publish() {
	j := c.journal
	published := j.records
	wrong := c.wrongRecords()

	// Each wrong record is replaced by the first episode that corrects it and has not replaced another one.
	replaces := make([]*episode, len(c.found))
	var kept []episode
	for _, old := range wrong {
		corrects := func(e episode) bool { return e.corrects(old) }
		i := c.firstFree(replaces, wrong, corrects)
		switch {
		case i >= 0:
			replaces[i] = old
		case slices.ContainsFunc(c.found, corrects), c.open != nil && c.open.corrects(old):
			c.withdraw(old)
		case old.Fired != 0, j.refutedEnd(old) < old.end:
			kept = append(kept, c.refute(*old))
		default:
			kept = append(kept, *old)
		}
	}

	for i := range c.found {
		e := &c.found[i]
		known := slices.IndexFunc(published, func(old episode) bool { return e.corrects(&old) || e.equals(&old) })
		switch {
		case replaces[i] != nil:
			c.replace(e, replaces[i].Start, replaces[i].Acked)
		case c.isRecorded(e, wrong):
			e.Acked = published[known].Acked
		case known >= 0:
			c.replace(e, e.Start, published[known].Acked)
		case c.live != nil && e.corrects(c.live):
			c.replace(e, e.Start, c.live.Acked)
		default:
			c.publishFound(e)
		}
	}

	j.records = slices.DeleteFunc(slices.Concat(kept, c.found), func(e episode) bool { return e.end <= j.floor })
}

// wrongRecords lists the published episodes that the replay has not found as they are. Databases replace a record by
// its start, so the list includes those that share their start with a wrong one.
func (c *correction) wrongRecords() (wrong []*episode) {
	published := c.journal.records
	starts := map[int64]bool{}
	for i := range published {
		old := &published[i]
		if !slices.ContainsFunc(c.found, func(e episode) bool { return e.equals(old) }) {
			starts[old.Start] = true
		}
	}

	for i := range published {
		if starts[published[i].Start] {
			wrong = append(wrong, &published[i])
		}
	}
	return wrong
}

// isRecorded reports whether an episode has a record that stays as it is.
func (c *correction) isRecorded(e *episode, wrong []*episode) bool {
	published := c.journal.records
	i := slices.IndexFunc(published, func(old episode) bool { return e.equals(&old) })
	return i >= 0 && !slices.Contains(wrong, &published[i])
}

// firstFree returns the index of the first wanted episode that needs a record and replaces none yet, or -1.
func (c *correction) firstFree(replaces, wrong []*episode, wanted func(episode) bool) int {
	for i := range c.found {
		if replaces[i] == nil && wanted(c.found[i]) && !c.isRecorded(&c.found[i], wrong) {
			return i
		}
	}
	return -1
}

// replace publishes an episode in place of the record with the given start.
func (a instance) replace(e *episode, start int64, ack *Ack) {
	e.Acked = ack
	tr := a.historical(e)
	tr.Incident.Replaces = start
	a.publish(tr)
}

// refutedEnd returns when an episode that should not have fired was over: with its first false reading.
func (j *journal) refutedEnd(e *episode) int64 {
	for _, x := range j.inputs[j.position(e.Start):] {
		if x.kind == inputReading && x.cond == no && !e.absence {
			return min(x.at, e.end)
		}
	}
	return e.end
}

// refute publishes a record again without its time of firing, and returns it.
func (a instance) refute(e episode) episode {
	e.Fired = 0
	e.end = a.journal.refutedEnd(&e)
	e.texts.why = whyRefuted(&e)
	a.replace(&e, e.Start, e.Acked)
	return e
}

// withdraw deletes the record of an episode that has turned out to be a part of another one.
func (a instance) withdraw(e *episode) {
	tr := a.historical(e)
	tr.From = Resolved
	tr.To = Inactive
	tr.Reason = "its backlog shows that it is a part of a longer episode"
	tr.Incident = &Incident{Start: e.Start, Replaces: e.Start}
	a.publish(tr)
}

// publishFound publishes the firing and the end of an episode that never was a live alert.
func (a instance) publishFound(e *episode) {
	end := a.historical(e)
	end.Incident.Late = a.rule.notifiesLate(e)
	if r := a.rule; r.def.heir.is(r.packed[a.k]) { // This is not the shared episode, so it names its device.
		end.Labels = overlay(r.def.byLabels(r.packed[a.k]), end.Labels)
	}

	begin := end
	begin.From = Inactive
	begin.To = Firing
	if e.absence {
		begin.To = NoData
	}
	begin.At = e.Fired
	begin.Value = e.texts.value
	begin.Reason = ""
	begin.Incident = new(*end.Incident)
	begin.Incident.Over = false

	a.publish(begin, end)
}

// notifiesLate reports whether people are to be notified of an episode that never was a live alert.
func (r *ruleState) notifiesLate(e *episode) bool {
	switch {
	case e.absence: // The live alert reports silence, whatever its cause.
		return false
	case r.def.NotifyLate, e.announced: // Only the outage has kept an announced one from firing.
		return true
	case r.def.IgnoreLate, e.muted:
		return false
	}
	// For a late reading, now() is the time of its arrival, so the episode may never have happened.
	return !r.set.env.Clocked(r.position)
}

// historical returns the historical transition that ends an episode.
func (a instance) historical(e *episode) Transition {
	r := a.rule
	tr := Transition{ID: r.def.id(r.packed[a.k]), Episode: e.id, Group: r.def.Group, Rule: r.def.Name, From: e.from, To: e.to,
		At: e.end, Value: e.shown, Limit: e.texts.limit, Reason: e.texts.why, Historical: true, Incident: new(e.Incident)}
	tr.Labels, tr.Annotations = r.def.expand(r.packed[a.k], &e.texts, r.set.templateLimits(), true)
	return tr
}
