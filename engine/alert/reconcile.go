package alert

import "slices"

// During a merge the live alert records its episodes as always, so that they do not wait for the backlog. The past
// holds back the transitions of an episode until it ends, and then finds one of three cases:
//
//   - The live alert never fired for it: the transitions are published as historical.
//   - The live alert has recorded it correctly: they are dropped.
//   - Otherwise only the last one is published, and replaces the record of the live alert.

const noLaterReading = "no later reading has arrived"

// reconcile takes a transition of a merging past.
func (s *Set) reconcile(r *ruleState, k int32, tr Transition) {
	p, x := r.mergeOf(k), tr.Incident
	p.hold(append(slices.Clip(p.open.held), tr))
	if p.active() && !p.texts.published {
		return
	}
	live, start, end := r.liveEpisode(k)
	announced := p.texts.announced()
	recorded := live != nil && !live.superseded && start == x.Start && end == tr.At && live.extremes == x.Extremes
	switch {
	case !x.Over && (announced || p.texts.lastLive == 0):
	case !x.Over: // the live alert was pending too
		p.hold(nil)
	case recorded && !announced, p.texts.continued && tr.At <= x.Start:
		p.hold(nil)
	case live != nil:
		x.Replaces, x.Acked = x.Start, live.ack
		if !live.superseded {
			x.Replaces, x.Fired = start, min(live.fired, tr.At)
		}
		x.Late = x.Late && announced
		live.superseded = true
		p.hold([]Transition{tr})
	case p.texts.continued:
		x.Replaces, x.Late = x.Start, false
	}
	s.publishHeld(r, k)
}

// announced reports whether consumers know of an episode from historical transitions, and so expect its end.
func (c *course) announced() bool { return c.published && !c.continued }

func (p *past) hold(list []Transition) { p.open = &openEpisode{list, p.open.agent, p.open.due} }

// publishHeld emits what a merging past holds back. The rest of its episode is then published at once.
func (s *Set) publishHeld(r *ruleState, k int32) {
	p := r.mergeOf(k)
	s.publish(r, k, p.open.held...)
	p.hold(nil)
	p.texts.published = p.active()
}

// liveEpisode finds the episode of the live alert that shares a reading with that of the past; nil = none.
func (r *ruleState) liveEpisode(k int32) (tx *texts, start, end int64) {
	key, p := &r.keys[k], r.mergeOf(k)
	for i := range p.waiting {
		if x := &p.waiting[i]; x.kind == liveRecord && p.shares(x.texts.start, x.at) {
			return &x.texts, x.texts.start, x.at
		}
	}
	if start := r.said(k).started(&key.machine); key.phase() == firing && p.shares(start, never) {
		return r.text(k), start, never
	}
	return nil, 0, 0
}

func (p *past) shares(start, end int64) bool {
	return p.texts.lastLive >= start && p.texts.started(&p.machine) <= end
}

// noteRecord tells the current merge, or the next one, that the live alert ends an episode.
func (r *ruleState) noteRecord(k int32, tr *Transition) {
	key, tx := &r.keys[k], r.text(k)
	if !tr.From.On() || tr.To.On() || tx.silent != 0 {
		return
	}
	if r.mergeOf(k) != nil {
		x := waiting{kind: liveRecord, at: tr.At, texts: tx.clone()}
		x.texts.start = tx.started(&key.machine)
		r.enqueue(k, x)
	} else if tr.At > key.last && !key.keptUnconfirmed(r.w) {
		tx.start = tx.started(&key.machine)
		tx.stopped = tr.At
	}
}

// stoppedSince reports an episode that was closed, or otherwise ended, after a time.
func (c *course) stoppedSince(t int64) bool { return c.stopped != 0 && c.stopped > t }

// reopen takes a past back to before the live alert was stopped, so that the backlog up to there corrects its record.
func (p *past) reopen(live *texts) {
	p.state, p.episode = firing, live.start
	p.waiting = []waiting{
		{kind: liveRecord, at: live.stopped, texts: live.clone()},
		{kind: liveStop, at: live.stopped, texts: texts{why: live.why}},
	}
	live.stopped = 0
}

// checkRecord reconciles the episode of the past up to the end of a live one. Usually the next reading ends it there
// too. If a timer has ended the live one too early, the rest becomes an adjacent episode.
func (s *Set) checkRecord(r *ruleState, k int32, x *waiting) {
	p := r.mergeOf(k)
	if p.state != firing || !p.shares(x.texts.start, x.at) {
		return
	}
	p.texts.latest = x.texts.latest
	s.split(r, k, x.at, x.texts.why)
}

// split ends the episode of a past at a time, and continues it as another one.
func (s *Set) split(r *ruleState, k int32, at int64, why string) {
	p := r.pastOf(k)
	running := p.machine
	s.endPast(r, k, at, why)
	p.machine = running
	p.texts.continueFrom(at)
}

// continueFrom makes the episode of a past the rest of one that is recorded up to a time.
func (t *texts) continueFrom(at int64) {
	t.course = course{start: at, fired: at, extremes: t.extremes, continued: true}
}

// describeRest reduces a copy of a superseded live episode to what has followed the outage, if there is something.
func (p *past) describeRest(tx *texts) {
	for _, x := range p.waiting {
		if !x.isLive() || x.cond != yes {
			continue
		}
		if tx.superseded {
			tx.course = course{start: x.at, fired: x.at}
		}
		tx.extremes.merge(x.texts.extremes)
	}
}
