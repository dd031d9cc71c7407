package alert

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/internal/feature"
)

// This file ties keys to the agents that send their readings, and handles what happens to an agent: it goes offline,
// restarts, is retired or is parked. An agent is parked while its devices are switched off on purpose, as in a bus at
// the depot. For verdicts and uploads, see recoveryverdict.go and newestrow.go.

// offlineReason returns the reason for a no-data transition at the given time if the device's agent is offline. It
// returns "" if the silence is the device's own.
func (a instance) offlineReason(at int64) string {
	if a.agent == 0 {
		return ""
	}

	r := a.rule
	heard := r.heard(a.agentName())
	// Data loggers deliver old readings, so an agent that is connected and only lags behind is not offline.
	lags := r.features().Has(feature.NoData) && heard > at-r.timing.Absent/2 && r.set.env.Present(r.position)
	if heard >= at || lags {
		return ""
	}
	return "the agent " + a.agentName() + " is away"
}

// sentBy records the agent of a reading. It also unparks the key, because a device that sends is switched on.
func (a instance) sentBy(agent int32) {
	a.agent = agent
	a.Wake(a.rule.clock, &a.rule.timing)
}

// Sight tells a rule over a table which devices have sent readings, whether or not the table produced rows for them.
//
// A table with a filter drops the rows that would end an alert. The alert therefore ends when its device still sends,
// but the table has had no row for it for the duration leftOut. A leftOut of 0 means that the table has no filter.
func (s *Set) Sight(rule int, readings *column.Batch, agent func(i int) string, leftOut int64) []Transition {
	r := s.rules[rule]

	// Park has to find a key even before its first row, and a pending alert has to know its agent.
	features := r.features()
	everyKey := r.timing.Absent > 0 && features.Has(feature.DeviceWatermarks)
	everyKey = everyKey || (r.timing.Hold > 0 && features.Has(feature.UnconfirmedAlerts) && s.env.Windowed(rule))
	if (r.active == 0 && !everyKey) || readings.Len == 0 {
		return nil
	}

	v, named := r.deviceColumns(readings)
	if !named {
		return nil
	}

	for i := range readings.Len {
		k := r.cachedKey(v.by, i)
		if k < 0 && everyKey {
			k = r.findOrAdd(&v, i)
		} else if k < 0 {
			k = r.lookup(&v, i)
		}
		if wanted := k >= 0 && (everyKey || r.keys[k].Active()); !wanted || v.time.IsNull(i) {
			continue
		}

		r.update(k, func(a instance) {
			a.sentBy(r.agentNumber(agent(i)))

			t := v.time.I64[i]
			filtered := leftOut > 0 && !r.timing.IsEvent() && !a.journal.waits()
			if filtered && a.Active() && t >= later(a.Last(), leftOut) {
				a.undergo(input{kind: inputFade, at: t, from: a.Last(), why: noRow})
			}
		})
	}
	return s.takeTransitions()
}

// noRow is the reason with which an alert ends whose device still sends, although its table has no new row for it.
const noRow = "its table has no row for it any more"

// Await tells a rule over a table which devices have readings in an entry while their agent delivers a backlog. The
// table's rows for those devices may be ahead of others. backlogOf returns that agent for reading i, or "".
// holds is as in Observation.
func (s *Set) Await(rule int, readings *column.Batch, backlogOf func(i int) string, now, holds int64) {
	r := s.rules[rule]
	v, named := r.deviceColumns(readings)
	for i := 0; named && i < readings.Len; i++ {
		agent := backlogOf(i)
		if agent == "" {
			continue
		}

		if k := r.lookup(&v, i); k >= 0 {
			r.update(k, func(a instance) { a.awaitBacklog(agent, now, holds) })
		}
	}
}

// SightLate is Sight for the keys that wait for late readings. The replay decides whether their alerts end.
func (s *Set) SightLate(rule int, readings *column.Batch, leftOut int64) {
	r := s.rules[rule]
	if leftOut == 0 || r.timing.IsEvent() || len(r.awaiting) == 0 || readings.Schema.Time < 0 {
		return
	}

	v, named := r.deviceColumns(readings)
	for i := 0; named && i < readings.Len; i++ {
		if k := r.lookup(&v, i); k >= 0 && r.keys[k].journal.waits() && !v.time.IsNull(i) {
			r.update(k, func(a instance) { a.journal.fade(v.time.I64[i], leftOut) })
		}
	}
}

// fade notes a reading at t for which the table has no row, if the last row before it is at least leftOut older.
func (j *journal) fade(t, leftOut int64) {
	last := j.base.Last()
	if row := j.newest(func(e *input) bool { return e.at <= t }); row != nil {
		last = row.at
	}

	i := j.position(t)
	noted := i > 0 && j.inputs[i-1].kind == inputFade && j.inputs[i-1].from == last
	if last != unset && t >= later(last, leftOut) && !noted {
		j.insert(input{kind: inputFade, at: t, from: last, why: noRow})
		j.stale = true
	}
}

// deviceColumns finds the time column and the rule's by columns in raw readings. named is false if a by column is
// missing.
func (r *ruleState) deviceColumns(readings *column.Batch) (v ruleColumns, named bool) {
	if readings.Schema.Time >= 0 {
		v.time = readings.Cols[readings.Schema.Time]
	}
	for _, name := range r.def.by {
		i := slices.IndexFunc(readings.Schema.Fields, func(f column.Field) bool { return strings.EqualFold(f.Name, name) })
		if i < 0 || readings.Cols[i] == nil {
			return v, false
		}
		v.by = append(v.by, readings.Cols[i])
	}
	return v, true
}

// agentNumber returns the index of an agent in r.agents, and adds the agent if it is new.
func (r *ruleState) agentNumber(name string) int32 {
	if name == "" {
		return 0
	}

	if r.numbers == nil {
		r.numbers = map[string]int32{}
		for i, a := range r.agents {
			r.numbers[a] = int32(i)
		}
	}

	n, ok := r.numbers[name]
	if !ok {
		n = int32(len(r.agents))
		r.agents = append(r.agents, name)
		r.numbers[name] = n
	}
	return n
}

// Listen tells the rules that the cluster was down until now. The absent_for timers restart, so that devices have time
// to report again.
func (s *Set) Listen(now int64) {
	for _, r := range s.rules {
		r.timing.Since = now
		expected := func(k *key) bool { return r.timing.Absent > 0 && k.Due() != never }
		r.updateAll(expected, func(a instance) { a.Retime(&r.timing) })
	}
}

// Pause records that a stream could receive no rows between from and to. That interval does not count towards the for
// duration of pending alerts on the stream.
func (s *Set) Pause(stream string, from, to int64) {
	for _, r := range s.rules {
		if r.def.Reads(stream) {
			isPending := func(k *key) bool { return k.State() == pending }
			r.updateAll(isPending, func(a instance) { a.undergo(input{kind: inputRestart, at: from, to: to}) })
		}
	}
}

// Retire ends the alerts of devices whose agent will not come back.
func (s *Set) Retire(agent string, at int64) []Transition {
	delete(s.watched, agent)
	s.updateKeysOf(agent, func(a instance) {
		a.end(at, "the agent "+agent+" was retired")
		a.cutOff(at)
		a.recovery.finishDormant(a)
		a.recovery.dropVerdict()
		a.undergo(input{kind: inputForget, at: at}) // The device is not reported as absent from now on.
		a.finishJournal(at)
		if s.features.Has(feature.JoinedResults) {
			a.storeReading(nil, true) // Nor is it reported when its row returns to a joined table.
		}
	})
	return s.takeTransitions()
}

// Park stops the clock that measures the silence of an agent's devices, because they are switched off.
func (s *Set) Park(agent string) {
	s.updateKeysOf(agent, func(a instance) {
		// The device may have been off ever since its agent was last heard.
		at := max(a.Last(), later(a.At(), 1))
		if a.rule.replays() && a.rule.clock != unset {
			at = max(at, min(a.rule.clock, a.frontier())-a.skew())
		}
		a.undergo(input{kind: inputPark, at: at})
	})
}

func (a instance) park() {
	w := &a.rule.timing
	a.Park(w)
	if a.rule.features().Has(feature.AlertEpisodes) && w.Hold > 0 {
		a.SwitchOff(0, never, w)
	}
}

// Unpark restarts the clock that Park stopped. Silence from before parking still counts, so that a dead sensor is
// detected even if its vehicle never runs for as long as absent_for.
func (s *Set) Unpark(agent string, parkedAt, now int64) {
	s.updateKeysOf(agent, func(a instance) { a.undergo(input{kind: inputUnpark, at: now, from: parkedAt}) })
}

// Restarted records that an agent and its devices were switched off for some of the time between from and to.
func (s *Set) Restarted(agent string, from, to int64) {
	if s.features.Has(feature.AlertEpisodes) && to > from {
		s.updateKeysOf(agent, func(a instance) { a.undergo(input{kind: inputRestart, at: from, to: to}) })
	}
}

// Relaunched records that an agent was last seen at from, and that a new agent process has been running since to.
// Alerts that wait for an offline agent conclude that their device was switched off. The others assume that they may
// have missed a reading.
func (s *Set) Relaunched(agent string, from, to int64) {
	if !s.features.Has(feature.AlertEpisodes) {
		return
	}
	s.updateKeysOf(agent, func(a instance) {
		switch {
		case !a.waitsForAgent():
			// The frontier may be earlier, because from excludes the time in which the cluster was down.
			a.Interrupt(min(from, a.frontier()))
		case to > from:
			a.undergo(input{kind: inputRestart, at: from, to: to})
		}
	})
}

// updateKeysOf applies a change to the keys of all rules whose last reading came from the agent.
func (s *Set) updateKeysOf(agent string, change func(a instance)) {
	for _, r := range s.rules {
		if n := int32(slices.Index(r.agents, agent)); n > 0 {
			r.updateAll(func(k *key) bool { return k.agent == n }, change)
		}
	}
}
