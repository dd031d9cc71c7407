package alert

import (
	"cmp"
	"slices"
)

// When a second outage interrupts a backlog, the past is still busy with the first gap and cannot fork. The live
// readings between the two gaps are then summarized as a checkpoint, which waits in texts.resent until the backlog
// reaches it. A checkpoint is a verdict with these fields:
//
//	since            the end of the first gap
//	at               the start of the second, also in texts.forkedAt
//	texts.inherited  the alert was firing then, and the past continues its episode

// maxCheckpoints bounds the checkpoints of a key. Beyond it a firing episode spans the next gap.
const maxCheckpoints = 64

func (x *verdict) isCheckpoint() bool { return x.texts.forkedAt != 0 }

// checkpoints counts those that wait, and those among them that continue an episode.
func (t *texts) checkpoints() (all, firing int) {
	for i := range t.resent {
		if t.resent[i].isCheckpoint() {
			all++
		}
		if t.resent[i].texts.inherited {
			firing++
		}
	}
	return all, firing
}

// interrupted reports whether readings of a key's latest gap may still follow row i, in this entry or a later one.
func (s *Set) interrupted(rule int, key *key, i int, obs *Observation) bool {
	if obs.Behind == nil || key.returned == 0 {
		return false
	}
	returning := obs.Delayed != nil && obs.Delayed(i) != ""
	return (returning || obs.Lagging && s.owesGap(rule, key)) && obs.Behind(obs.Agent(i))
}

// checkpoint prepares for a live reading at t that follows a gap, while an earlier gap awaits its backlog.
func (r *ruleState) checkpoint(k int32, t int64, obs *Observation) {
	key, tx := &r.keys[k], r.text(k)
	fires := key.state == firing && !key.clearing && !tx.forked
	forked := r.openEpisode(k) != nil && r.pasts[key.past].last >= key.returned
	if all, _ := tx.checkpoints(); all >= maxCheckpoints || forked || key.active() && !fires {
		return
	}
	x := verdict{at: key.last, since: key.returned, due: obs.Tick + obs.Holds, agent: key.agent}
	if fires {
		x.at, x.texts = key.seen, tx.clone()
		x.texts.resent = nil
		x.texts.start, x.texts.inherited = cmp.Or(tx.start, key.episode), true
		tx.forked = true
	}
	x.texts.forkedAt = x.at
	at := len(tx.resent)
	for at > 0 && tx.resent[at-1].at > x.at {
		at--
	}
	tx.resent = slices.Insert(slices.Clone(tx.resent), at, x)
	key.returned = t
	r.await(k)
}

// resume moves the past of a key over the live readings of a checkpoint.
func (s *Set) resume(r *ruleState, k int32, x *verdict, now int64) {
	if !x.texts.inherited && r.openEpisode(k) == nil {
		return
	}
	p, tx := r.pastOf(k), x.texts.clone()
	_, later := r.said(k).checkpoints()
	switch {
	case p.open == nil:
	case tx.inherited && tx.start <= x.since && p.lastsUntil(tx.start):
		tx.recorded = tx.start
		tx.extendBack(p)
	case tx.inherited || later > 0:
		s.endOutage(r, k, x.since, tx.start, now)
	default:
		s.settleOutage(r, k, x.since, now)
	}
	if !tx.inherited {
		return
	}
	*p = past{texts: tx, open: &openEpisode{agent: r.agents[x.agent], due: x.due}}
	p.machine = machine{state: firing, emitted: firing, episode: tx.start, last: x.at, seen: x.at, at: x.at, lost: never}
	p.due = p.deadline(r.w.past())
}

// keepCheckpoints drops the waiting readings of a rule that has changed. Episodes that fired remain facts.
func (t *texts) keepCheckpoints(sameColumns bool) {
	var kept []verdict
	for _, x := range t.resent {
		if !sameColumns {
			x.texts.extra = nil
		}
		if x.isCheckpoint() {
			kept = append(kept, x)
		}
	}
	t.resent = kept
}
