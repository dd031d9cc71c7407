package alert

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/text"
)

// Progress says how far the re-evaluation of the kept readings has come; see Reevaluate.
type Progress struct {
	Version uint64 // of what the readings are joined with
	Began   int64  // µs
	Last    int64  // µs, when some were evaluated
	Next    int    // key at which it goes on; 0 = it is over
	Joined  bool   // it began because of Version, not of time
}

// Progress is that of a rule; whoever calls Reevaluate keeps it.
func (s *Set) Progress(rule int) *Progress { return &s.rules[rule].progress }

// Kept calls f with at most n readings that were kept with keys, from the one at which the re-evaluation goes on.
func (s *Set) Kept(rule, n int, f func(key int32, reading []byte)) {
	r := s.rules[rule]
	k := r.progress.Next
	for ; n > 0 && k < len(r.keys); k++ {
		if last := r.lasts.of(int32(k)); len(last) > 0 {
			f(int32(k), last)
			n--
		}
	}
	if r.progress.Next = k; k >= len(r.keys) {
		r.progress.Next = 0
	}
}

// Reevaluation is how readings are evaluated again.
type Reevaluation struct {
	At          int64  // now
	Oldest      int64  // what is older starts no alert
	NoDataAfter int64  // see Observation
	Joined      string // the tables that changed; "" = only time has passed
	Rule        bool   // the rule itself changed
}

// Reevaluate evaluates readings that were kept once more, because something else than a reading changed what they say.
// keys has the key of each reading, from which of them each row was made. An alert ends when its reading has no row any
// more, or when the condition became unknown.
func (s *Set) Reevaluate(rule int, keys []int32, rows *column.Batch, from []int32, re Reevaluation) []Transition {
	r := s.rules[rule]
	found := make([]bool, len(keys))
	why, lost := "", "its last reading is no row of the rule any more"
	if re.Joined != "" {
		why, lost = re.Joined+" changed", re.Joined+" changed: there is no row any more for its last reading"
	}
	if rows.Len > 0 {
		v := r.view(rows)
		for i := range rows.Len {
			k := r.lookup(&v, i)
			if k < 0 {
				continue // of another key now: its next reading starts it
			}
			found[from[i]] = found[from[i]] || k == keys[from[i]]
			cond := truth(v.cond, i)
			if cond == null && re.Joined != "" {
				s.end(r, k, re.At, re.Joined+" changed: the condition is unknown now")
				continue
			}
			s.reevaluateKey(r, k, &v, i, cond, why, re)
		}
	}
	for j, k := range keys {
		if !found[j] {
			s.end(r, k, re.At, lost)
		}
	}
	return s.take()
}

// Foresee says which alerts Reevaluate would begin and end for the next version of a rule, by the values of their by columns.
func (s *Set) Foresee(rule int, next *Rule, keys []int32, rows *column.Batch, from []int32, oldest int64) (begin, end []string) {
	r := s.rules[rule]
	for i := range rows.Len {
		k := keys[from[i]]
		key := &r.keys[k]
		cond := truth(columnOf(rows, CondColumn), i)
		clears := cond == no
		if next.Resolve != "" {
			clears = cond != yes && truth(columnOf(rows, ResolveColumn), i) == yes
		}
		into := &begin
		switch {
		case cond == yes && !key.active() && key.last >= oldest:
		case clears && key.active() && (key.state != noData || next.AbsentFor == 0):
			into = &end
		default:
			continue
		}
		var name []string
		for _, l := range r.c.byLabels(r.packed[k]) {
			name = append(name, l.Value)
		}
		*into = append(*into, cmp.Or(text.Visible(strings.Join(name, " ")), "the whole"))
	}
	return begin, end
}

// Sent is how many of some keys sent a reading since a time; nil = of all.
func (s *Set) Sent(rule int, keys []int32, since int64) (n int) {
	r := s.rules[rule]
	if keys == nil {
		for k := range r.keys {
			if r.keys[k].last >= since {
				n++
			}
		}
	}
	for _, k := range keys {
		if r.keys[k].last >= since {
			n++
		}
	}
	return n
}

func (s *Set) reevaluateKey(r *ruleState, k int32, v *view, i int, cond tri, why string, re Reevaluation) {
	key := &r.keys[k]
	t := max(re.At, key.last)
	if re.Rule && key.state == noData && cond == no && r.w.absent == 0 { // with absent_for, the silence itself is the alert
		s.end(r, k, re.At, why)
	}
	if key.state == noData || !key.active() && (cond != yes || key.last < re.Oldest) {
		return
	}
	r.changing(k)
	if (key.state == pending || r.w.alone && cond == yes) && s.timerUnconfirmed(r, key, t) {
		t = key.last
	}
	before := key.machine
	s.pass(r, k, t)
	if cond == yes && key.lost != never {
		key.lost = max(key.lost, t+re.NoDataAfter)
	}
	key.check = before.check
	s.evaluate(r, k, v, i, t, cond, why)
	// The backlog may hold a newer reading, so the past only learns of a changed result.
	changed := key.active() != before.active() || key.clearing != before.clearing
	if r.mergeOf(k) != nil && (changed || r.w.alone && key.seen != before.seen) {
		s.enqueueReading(r, k, v, i, t, liveReading)
	}
}

// timerUnconfirmed reports a timer that has run out by t, but waits for the agent of its key.
func (s *Set) timerUnconfirmed(r *ruleState, key *key, t int64) bool {
	at, _ := key.next(r.w)
	if at > t || s.Heard == nil || !s.dependsOnAgent(r, key) {
		return false
	}
	return s.Heard(slices.Index(s.rules, r), r.agents[key.agent]) <= at
}

// Gone ends the alerts of rows that left the table that a rule watches.
func (s *Set) Gone(rule int, rows *column.Batch, at int64, why string) []Transition {
	r := s.rules[rule]
	v := r.view(rows)
	for i := range rows.Len {
		if k := r.lookup(&v, i); k >= 0 {
			s.end(r, k, at, why)
			r.changing(k)
			r.keys[k].verdict = nil
			s.keep(r, k, nil, true)
		}
	}
	return s.take()
}

// Forget ends the alerts of the keys that have some by values, and expects no more of them. name is that of the rule, "" = it waited for none.
func (s *Set) Forget(rule int, by map[string]string, at int64, why string) (ended []Transition, name string) {
	r := s.rules[rule]
	for _, k := range r.matching(by) {
		key := &r.keys[k]
		if key.last != unset {
			name = r.c.Name
		}
		s.end(r, k, at, why)
		r.changing(k)
		s.keep(r, k, nil, true)
		key.last, key.decided, key.verdict = unset, 0, nil
		s.finishDormant(r, k)
		key.due = key.deadline(r.w)
	}
	return s.take(), name
}

// NoData says that nothing is known any more of what some rows were about. A firing alert has no data then; what was only pending ends.
func (s *Set) NoData(rule int, rows *column.Batch, at int64) []Transition {
	r := s.rules[rule]
	v := r.view(rows)
	for i := range rows.Len {
		k := r.lookup(&v, i)
		if k < 0 {
			continue
		}
		r.changing(k)
		switch key := &r.keys[k]; {
		case key.state == firing && key.parked:
		case key.state == firing && !key.clearing && !r.w.alone:
			key.prior, key.state = firing, noData
			s.emit(r, k, &key.machine, at, false, "")
			key.due = key.deadline(r.w)
			r.schedule(k)
		case key.state == pending:
			s.end(r, k, at, "nothing more was heard")
		}
	}
	return s.take()
}

// lookup returns the key of row i, -1 when it is not known.
func (r *ruleState) lookup(v *view, i int) int32 {
	if k, ok := r.index[string(r.pack(v, i))]; ok {
		return k
	}
	return -1
}
