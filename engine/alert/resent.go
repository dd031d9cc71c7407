package alert

import "signalbox/engine/column"

// When a second outage interrupts a backlog, the agent first resends the live batches that were in flight. They are
// history by then, but newer than the rest of the backlog, so they wait for their turn.

// maxResent bounds the readings that wait, per key. Beyond it the oldest is evaluated out of turn.
const maxResent = 256

// holdResent keeps an old reading of the live lane while its agent has a backlog. It reports whether it did.
func (s *Set) holdResent(r *ruleState, k int32, v *view, i int, obs *Observation) bool {
	if obs.Replayed || obs.Behind == nil || !obs.Behind(obs.Agent(i)) {
		return false
	}
	tx := r.text(k)
	x := verdict{at: v.time.I64[i], cond: truth(v.cond, i), resolve: truth(v.resolve, i), due: obs.Tick + obs.Holds}
	x.agent = r.agentNumber(obs.Agent(i))
	keepTexts(&x.texts, v, i)
	x.texts.extremes.add(v.number, i)
	tx.resent = append(tx.resent, x)
	s.releaseResent(r, k, obs.Tick, func(*verdict) bool { return len(tx.resent) > maxResent })
	r.await(k)
	return true
}

// releaseResent evaluates the waiting readings of a key for as long as they are due.
func (s *Set) releaseResent(r *ruleState, k int32, now int64, due func(*verdict) bool) {
	for tx := r.said(k); len(tx.resent) > 0 && due(&tx.resent[0]); {
		r.changing(k)
		x := &tx.resent[0]
		tx.resent = tx.resent[1:]
		if len(tx.resent) == 0 {
			tx.resent = nil
		}
		if x.isCheckpoint() {
			s.resume(r, k, x, now)
			continue
		}
		v, obs := x.view(), &Observation{Tick: x.due, Delayed: func(int) string { return r.agents[x.agent] }}
		s.backlog(r, k, v, 0, obs)
		s.postpone(r, k, v, 0, obs)
	}
}

// view returns the reading as a row.
func (x *verdict) view() *view {
	cell := func(t column.Type, d column.Datum) *column.Column {
		c := column.New(t, 1)
		c.Append(d)
		return c
	}
	flag := func(t tri) *column.Column { return cell(flagType, onlyIf(t != null, column.Bool(t == yes))) }
	tx := &x.texts
	v := &view{time: cell(timeType, column.I64(x.at)), cond: flag(x.cond), resolve: flag(x.resolve),
		value: cell(textType, optional(tx.value)), limit: cell(textType, optional(tx.limit)),
		number: cell(numberType, onlyIf(tx.extremes.Known, column.F64(tx.extremes.Min)))}
	for _, text := range tx.extra {
		v.extra = append(v.extra, cell(textType, optional(text)))
	}
	return v
}

// late evaluates a reading that is too old to change the live alert at once.
func (s *Set) late(r *ruleState, k int32, v *view, i int, obs *Observation) {
	if !s.holdResent(r, k, v, i, obs) {
		s.releaseResent(r, k, obs.Tick, func(x *verdict) bool { return x.at <= v.time.I64[i] })
		s.backlog(r, k, v, i, obs)
	}
	s.postpone(r, k, v, i, obs)
}
