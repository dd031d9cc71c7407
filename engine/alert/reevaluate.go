package alert

import "signalbox/engine/column"

// Each key keeps its last reading (see lastreadings.go), so that an alert can follow a change of the rule, of a joined
// table or of now() without waiting for the device. The caller fetches these kept readings with Kept, runs the rule's
// query over them, and passes the resulting rows to Reevaluate.

// Progress tracks a pass over the kept readings of a rule, which may span several log entries; see Reevaluate.
type Progress struct {
	Version uint64 // the version of the tables that the readings are joined with
	Began   int64  // when the pass began, µs
	Last    int64  // when readings were last evaluated, µs
	Next    int    // the key at which the pass continues; 0 if it is complete
	Joined  bool   // the pass began because Version changed, not because time passed
}

// Progress returns the re-evaluation progress of a rule. The caller of Reevaluate maintains it.
func (s *Set) Progress(rule int) *Progress { return &s.rules[rule].progress }

// Kept calls f with up to n kept readings and their keys. It starts at Progress.Next, and advances that position.
func (s *Set) Kept(rule, n int, f func(key int32, reading []byte)) {
	r := s.rules[rule]
	k := r.progress.Next
	for ; n > 0 && k < len(r.keys); k++ {
		if last := r.lastReadings.of(int32(k)); len(last) > 0 {
			f(int32(k), last)
			n--
		}
	}

	r.progress.Next = k
	if k >= len(r.keys) {
		r.progress.Next = 0
	}
}

// Reevaluation says why and as of when kept readings are evaluated again.
type Reevaluation struct {
	At          int64  // the current time
	Oldest      int64  // older readings start no alert
	NoDataAfter int64  // see Observation
	Joined      string // the names of the tables that changed; "" if none did
	Rule        bool   // the rule itself changed

	TracksResults bool // the rule joins tables, and its keys remember their results; see joined.go
	Newer         NewerReadings
}

// reasons returns the reason for an alert that changes, and the reason for one that ends because its reading has lost
// its row.
func (re *Reevaluation) reasons() (why, lost string) {
	if re.Joined == "" {
		return "", "its last reading is no row of the rule any more"
	}
	return re.Joined + " changed", re.Joined + " changed: there is no row any more for its last reading"
}

// Reevaluate evaluates kept readings again, because time, a joined table or the rule has changed their result. keys[j]
// is the key of reading j, and from[i] is the reading from which row i was made. An alert ends if its reading has no
// row any more, or if a changed table has made its condition unknown.
func (s *Set) Reevaluate(rule int, keys []int32, rows *column.Batch, from []int32, re Reevaluation) []Transition {
	r := s.rules[rule]
	if re.TracksResults {
		r.rejoin(keys, rows, from, &re)
		return s.takeTransitions()
	}

	found := make([]bool, len(keys))
	why, lost := re.reasons()
	if rows.Len > 0 {
		v := r.columns(rows)
		for i := range rows.Len {
			k := r.lookup(&v, i)
			if k < 0 {
				continue // The row has a new key, which starts with its next reading.
			}

			found[from[i]] = found[from[i]] || k == keys[from[i]]
			x := v.reading(i, re.At)
			if x.cond == null && re.Joined != "" {
				r.end(k, re.At, re.Joined+" changed: the condition is unknown now")
				continue
			}
			r.reevaluate(k, &x, why, &re)
		}
	}

	for j, k := range keys {
		if !found[j] {
			r.end(k, re.At, lost)
		}
	}
	return s.takeTransitions()
}

// Foresee predicts which alerts Reevaluate would begin and end under the next version of a rule. It names them by the
// values of their by columns.
func (s *Set) Foresee(rule int, next *Rule, keys []int32, rows *column.Batch, from []int32,
	oldest int64) (begin, end []string) {
	r := s.rules[rule]
	for i := range rows.Len {
		k := keys[from[i]]
		key := &r.keys[k]
		cond := truth(columnOf(rows, CondColumn), i)
		clears := cond == no
		if next.Resolve != "" {
			clears = cond != yes && truth(columnOf(rows, ResolveColumn), i) == yes
		}

		// The first case lists the alert under begin, and the second under end.
		into := &begin
		switch {
		case cond == yes && !key.Active() && key.Last() >= oldest:
		case clears && key.Active() && (key.State() != noData || next.AbsentFor == 0):
			into = &end
		default:
			continue
		}
		*into = append(*into, keyName(r.def.byLabels(r.packed[k])))
	}
	return begin, end
}

// Sent returns how many of the keys have sent a reading since the given time. If keys is nil, it counts all keys of the
// rule.
func (s *Set) Sent(rule int, keys []int32, since int64) (n int) {
	r := s.rules[rule]
	if keys == nil {
		for k := range r.keys {
			if r.keys[k].Last() >= since {
				n++
			}
		}
	}

	for _, k := range keys {
		if r.keys[k].Last() >= since {
			n++
		}
	}
	return n
}

// end ends the alert of key k, unless it has already ended.
func (r *ruleState) end(k int32, at int64, why string) {
	if !r.keys[k].Over() {
		r.update(k, func(a instance) { a.end(at, why) })
	}
}

// reevaluate applies a kept reading to key k again, as of now, if that can change the key's alert.
func (r *ruleState) reevaluate(k int32, x *reading, why string, re *Reevaluation) {
	key := &r.keys[k]
	x.at = max(re.At-key.skew(), key.Last())

	// With absent_for, the silence itself is the alert.
	if re.Rule && key.State() == noData && x.cond == no && r.timing.Absent == 0 {
		r.end(k, re.At, why)
	}

	starts := x.cond == yes && key.Last() >= re.Oldest
	if key.State() != noData && (key.Active() || starts) {
		r.update(k, func(a instance) { a.reevaluate(x, why, re.NoDataAfter) })
	}
}

// reevaluate runs the timers up to x.at, and applies the kept reading x again.
func (a instance) reevaluate(x *reading, why string, noDataAfter int64) {
	w := &a.rule.timing
	timerMatters := a.State() == pending || (w.IsEvent() && x.cond == yes)
	if (timerMatters && a.timerUnconfirmed(x.at)) || a.holdsTimer() {
		x.at = a.Last()
	}

	if a.rule.replays() {
		a.openJournal()
	}

	before := a.machine
	a.pass(x.at)
	a.Reconsider(&before, x.cond, x.at+noDataAfter, w)
	a.evaluate(x, why)

	// The backlog may hold a newer reading, so the past only learns of a changed result.
	changed := a.Active() != before.Active() || a.Clearing() != before.Clearing()
	changed = changed || (w.IsEvent() && a.Seen() != before.Seen())
	if a.recovery.merges() && changed {
		a.recovery.enqueueReading(a, x, liveReading)
	}

	// A true result also keeps the alert from running out of data, which takes far longer than a minute.
	if j := a.journal; j != nil && (changed || why != "" || (x.cond == yes && j.position(x.at-minute) == len(j.inputs))) {
		e := readingInput(x)
		e.kind = inputRejudge
		e.from = max(a.Last(), a.decided, a.judged.at)
		e.why = why
		j.noDataAfter = noDataAfter
		a.note(e)
	}
}

// timerUnconfirmed reports whether the alert's timer has run out by t, but is still waiting for the key's agent.
func (a instance) timerUnconfirmed(t int64) bool {
	at, _ := a.Next(&a.rule.timing)
	return at <= t && a.dependsOnAgent() && a.rule.heard(a.agentName()) <= at
}

// Gone ends the alerts of rows that left the table that a rule watches.
func (s *Set) Gone(rule int, rows *column.Batch, at int64, why string) []Transition {
	s.rules[rule].updateRows(rows, func(a instance) {
		a.end(at, why)
		a.recovery.dropVerdict()
		a.storeReading(nil, true)
	})
	return s.takeTransitions()
}

// Forget ends the alerts of the keys that have the given values in their by columns, and stops expecting readings from
// them. name is the rule's name, or "" if the rule was expecting none of those keys.
func (s *Set) Forget(rule int, by map[string]string, at int64, why string) (ended []Transition, name string) {
	r := s.rules[rule]
	r.rows.removeKeys(func(packed string) bool { return r.def.matching([]string{packed}, by) != nil })

	for _, k := range r.matching(by) {
		if r.keys[k].Last() != unset {
			name = r.def.Name
		}

		r.update(k, func(a instance) {
			a.end(at, why)
			a.cutOff(at)
			a.storeReading(nil, true)
			a.undergo(input{kind: inputForget, at: at})
			a.forgetMessage(r.features())
			a.recovery.forget(a)
		})
	}
	return s.takeTransitions(), name
}

// Deleted handles rows that were deleted from the rule's table, so that nothing is known about their keys any more. A
// firing alert changes to no-data. A pending alert ends, unless its row has merely expired, which means that its last
// reading is older than expiredBefore.
func (s *Set) Deleted(rule int, rows *column.Batch, at, expiredBefore int64) []Transition {
	s.rules[rule].updateRows(rows, func(a instance) { a.expireRow(at, a.Last() < expiredBefore) })
	return s.takeTransitions()
}

// expireRow handles the deletion of a row without anything being known about its device.
func (a instance) expireRow(at int64, expired bool) {
	if outlasts := expired && a.rule.outlasts(); a.State() == pending && !outlasts {
		a.end(at, "nothing more was heard")
	}
	a.undergo(input{kind: inputExpire, at: at, from: max(a.Last(), a.decided)})
}

// updateRows calls update for the key of each row, and skips rows with unknown keys.
func (r *ruleState) updateRows(rows *column.Batch, change func(a instance)) {
	v := r.columns(rows)
	for i := range rows.Len {
		if k := r.lookup(&v, i); k >= 0 {
			r.update(k, change)
		}
	}
}
