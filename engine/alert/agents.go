package alert

import (
	"slices"
	"strings"

	"signalbox/engine/column"
)

// An alert waits for an agent that is away: whether its devices still say what they said last, nobody knows meanwhile. It
// ends when the agent is retired.
const (
	lookAgain = 10 * 1_000_000 // µs, while a lack of data means nothing
	lookSoon  = 1_000_000      // µs, while readings may still come that count
)

// wait puts off what time alone would change, as long as the agent of a key has not sent everything up to then. It reports
// whether it did.
func (s *Set) wait(rule int, r *ruleState, key *key) bool {
	at, byNoData := key.next(r.w)
	if s.Heard == nil || key.due != max(at, key.check) || s.Heard(rule, r.agents[key.agent]) > at {
		return false
	}
	switch {
	case byNoData:
		key.check = r.clock + lookAgain
	case max(at, r.w.since) >= s.Oldest || s.awaitsProof(r, key):
		key.check = r.clock + lookSoon
	default:
		return false
	}
	key.due = key.deadline(r.w)
	return true
}

// away says why a device has no data when that is not its own fault.
func (s *Set) away(r *ruleState, key *key, at int64) string {
	if s.Heard == nil || key.agent == 0 {
		return ""
	}
	rule := slices.Index(s.rules, r)
	heard := s.Heard(rule, r.agents[key.agent])
	lags := s.second() && heard > at-r.w.absent/2 && s.Present != nil && s.Present(rule) // behind loggers, whose readings are old when they come
	if heard >= at || lags {
		return ""
	}
	return "the agent " + r.agents[key.agent] + " is away"
}

// Sight tells a rule over a table from which devices readings came, whether the table had rows for them or not. Alerts
// end when their device sends and the table had no row for it for the time leftOut; 0 = it leaves none out.
func (s *Set) Sight(rule int, readings *column.Batch, agent func(i int) string, leftOut int64) []Transition {
	r := s.rules[rule]
	everyKey := r.w.absent > 0 && s.third() // Park has to find them, even before their first row
	if r.active == 0 && !everyKey || readings.Len == 0 {
		return nil
	}
	v := view{time: readings.Cols[readings.Schema.Time]}
	for _, name := range r.c.by {
		i := slices.IndexFunc(readings.Schema.Fields, func(f column.Field) bool { return strings.EqualFold(f.Name, name) })
		if i < 0 || readings.Cols[i] == nil {
			return nil
		}
		v.by = append(v.by, readings.Cols[i])
	}
	for i := range readings.Len {
		k := r.known(v.by, i)
		if k < 0 && everyKey {
			k = s.find(r, &v, i)
		} else if k < 0 {
			k = r.lookup(&v, i)
		}
		if wanted := k >= 0 && (everyKey || r.keys[k].active()); !wanted || v.time.IsNull(i) {
			continue
		}
		r.changing(k)
		r.sentBy(k, r.agentNumber(agent(i)))
		key, t := &r.keys[k], v.time.I64[i]
		if filtered := leftOut > 0 && !r.w.alone; filtered && key.active() && t >= later(key.last, leftOut) {
			s.end(r, k, t, "its table has no row for it any more")
		}
	}
	return s.take()
}

// agentNumber is the position of an agent in the list of a rule.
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

// Listen says that nobody listened until now: the cluster was down. Devices get their time to be heard of again.
func (s *Set) Listen(now int64) {
	for _, r := range s.rules {
		r.w.since = now
		for k := range r.keys {
			if key := &r.keys[k]; r.w.absent > 0 && key.due != never {
				r.changing(int32(k))
				key.due = key.deadline(r.w)
				r.schedule(int32(k))
			}
		}
	}
}

// Retire ends the alerts of devices whose agent will not come back.
func (s *Set) Retire(agent string, at int64) []Transition {
	for _, r := range s.rules {
		n := slices.Index(r.agents, agent)
		for k := range r.keys {
			if n <= 0 || r.keys[k].agent != int32(n) {
				continue
			}
			s.end(r, int32(k), at, "the agent "+agent+" was retired")
			r.changing(int32(k))
			s.finishDormant(r, int32(k))
			r.keys[k].last, r.keys[k].verdict = unset, nil // it is not missed from now on
			r.keys[k].due = r.keys[k].deadline(r.w)
		}
	}
	return s.take()
}
