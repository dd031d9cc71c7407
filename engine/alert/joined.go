package alert

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/internal/feature"
)

// A key keeps its last reading, so that the rule can evaluate it again. With feature.JoinedResults, the key also
// remembers the result of that kept reading. A change of a joined table then affects only the keys whose result it
// changes.
//
// For example, a key at 9 with a limit of 5 has resultTrue. A limit of 6 only updates its texts, so a closed alert
// stays closed. A limit of 10 gives resultFalse, and 5 again starts a new alert.

// result is the outcome of a rule's expr and resolve for a reading. The values are stored: append, never renumber.
type result uint8

const (
	resultNone          result = iota // not recorded
	resultNoRow                       // the join has no row for the reading
	resultNull                        // expr is NULL or missing
	resultNullResolves                // expr is NULL or missing, and resolve is true
	resultFalse                       // expr is false
	resultFalseResolves               // expr is false, and resolve is true
	resultTrue                        // expr is true
)

func resultOf(x *reading) result {
	switch {
	case x.cond == yes:
		return resultTrue
	case x.cond == no && x.resolve == yes:
		return resultFalseResolves
	case x.cond == no:
		return resultFalse
	case x.resolve == yes:
		return resultNullResolves
	}
	return resultNull
}

// NewerReadings says whether a key learns of those readings of its device for which the join produces no row with that
// key.
type NewerReadings uint8

// The values of NewerReadings.
const (
	// NewerUnseen is for by: [van, zone] with a join on the position. A reading from another zone has another key.
	NewerUnseen NewerReadings = iota
	// NewerWhileMatched is for by: [machine, order] with a join on the machine. Every reading has the key while the
	// table has its row.
	NewerWhileMatched
	// NewerSeen is for a key whose columns are all in the readings. Readings without a row are passed to Unmatched or
	// PassOver.
	NewerSeen
)

// missedAfter reports whether a key whose last result is was may have missed newer readings.
func (n NewerReadings) missedAfter(was result) bool {
	return n == NewerUnseen || (n == NewerWhileMatched && was == resultNoRow)
}

// judgement describes the kept reading of a key.
type judgement struct {
	at     int64 // the time as of which the reading counted
	result result

	// superseded says that the key has since sent a reading without a row, which was not kept; see Set.PassOver.
	superseded bool
}

func (j *judgement) fields(f *codec.Fields) {
	f.Pass(&j.at, (*uint8)(&j.result), &j.superseded)
	if f.R != nil && j.result > resultTrue {
		f.R.Fail("a reading with the result %d", j.result)
	}
}

// noteResult records the result of the reading that has just been kept.
func (o *observer) noteResult(a instance, x *reading) {
	if o.Reading != nil && o.features.Has(feature.JoinedResults) {
		a.judged = judgement{at: x.at, result: resultOf(x)}
	}
}

// keepsNull reports whether to keep a reading whose condition is NULL. Such a reading never replaces one whose
// condition is known.
func (o *observer) keepsNull(a instance) bool {
	if !o.KeepsNull {
		return false
	}
	if a.judged.result == resultNone {
		return len(a.rule.lastReadings.of(a.k)) == 0
	}
	// The results below resultFalse are those without a known condition.
	return a.judged.result < resultFalse
}

// maxKeysForUnmatched is the number of keys beyond which a rule adds no more keys for unmatched readings. A join with a
// short list, such as a list of stolen tags, would otherwise remember every tag that has ever been read.
const maxKeysForUnmatched = 10_000

// Unmatched keeps the readings for which a rule's join has no row, so that a row added later is evaluated against the
// newest reading. It requires that the key alone determines whether a reading has a row. Row i of obs is row rows[i] of
// readings.
func (s *Set) Unmatched(rule int, readings *column.Batch, rows []int32, obs Observation) []Transition {
	r := s.rules[rule]
	v, named := r.deviceColumns(readings)
	if !named {
		return nil
	}

	room := min(maxKeysForUnmatched, s.opt.MaxKeys/2) // Unmatched keys must not evict the keys that have a row.
	for i, row := range rows {
		k := r.cachedKey(v.by, int(row))
		if k < 0 && len(r.keys) < room {
			k = r.findOrAdd(&v, int(row))
		} else if k < 0 {
			k = r.lookup(&v, int(row))
		}
		if k < 0 {
			continue
		}

		at := v.timeUpTo(int(row), obs.Tick)
		if (obs.Replayed || obs.Windows) && at < r.keys[k].judged.at {
			continue
		}

		r.update(k, func(a instance) {
			a.loseRow(obs.Tick, "its last reading is no row of the rule any more")
			a.judged = judgement{at: at, result: resultNoRow}
			s.buf = obs.Reading(s.buf[:0], i)
			a.storeReading(s.buf, false)
			if obs.Agent != nil && !obs.Replayed {
				a.sentBy(r.agentNumber(obs.Agent(i)))
			}
		})
	}
	return s.takeTransitions()
}

// PassOver is the counterpart of Unmatched for a join on columns other than those of the key. A reading without a row
// may then come from outside all zones, or from another channel. It changes no alert, but the kept reading stops
// counting as the newest.
func (s *Set) PassOver(rule int, readings *column.Batch, rows []int32, now int64) {
	r := s.rules[rule]
	v, named := r.deviceColumns(readings)
	if !named {
		return
	}

	for _, row := range rows {
		k := r.cachedKey(v.by, int(row))
		if k < 0 {
			k = r.lookup(&v, int(row))
		}
		if k < 0 || r.keys[k].judged.superseded || v.timeUpTo(int(row), now) <= r.keys[k].judged.at {
			continue
		}
		r.update(k, func(a instance) { a.judged.superseded = true })
	}
}

// timeUpTo returns the time of row i, or limit if that is earlier or the row has no time.
func (v *ruleColumns) timeUpTo(i int, limit int64) int64 {
	if v.time == nil || v.time.IsNull(i) {
		return limit
	}
	return min(limit, v.time.I64[i])
}

// loseRow ends the alert of a key that has no row in the joined table, and expects no more readings of it.
func (a instance) loseRow(at int64, why string) {
	a.setResult(resultNoRow)
	a.end(at, why)
	a.recovery.dropVerdict()
	if a.rule.timing.Absent > 0 {
		a.undergo(input{kind: inputForget, at: at})
	}
}

// ownRows returns, for each kept reading, the index of its last joined row that has the same key, or -1. The reading's
// other rows are ignored, because their keys may have newer readings. keys and from are as in Reevaluate.
func (r *ruleState) ownRows(v *ruleColumns, keys, from []int32) []int {
	own := slices.Repeat([]int{-1}, len(keys))
	for i, j := range from {
		if r.lookup(v, i) == keys[j] {
			own[j] = i
		}
	}
	return own
}

// RecordResults stores the results of kept readings that have none yet, and changes no alert. It is used when the
// feature level rises. Its arguments are those of Reevaluate.
func (s *Set) RecordResults(rule int, keys []int32, rows *column.Batch, from []int32) {
	r := s.rules[rule]
	v := r.columnsOrEmpty(rows)
	for j, row := range r.ownRows(&v, keys, from[:rows.Len]) {
		if key := &r.keys[keys[j]]; row < 0 || key.judged.result != resultNone {
			continue // If there is no row, the next re-evaluation notices that and stops expecting the key.
		}
		x := v.reading(row, 0)
		r.update(keys[j], func(a instance) { a.setResult(resultOf(&x)) })
	}
}

// columnsOrEmpty is like columns, but also accepts an empty batch, which may lack the columns.
func (r *ruleState) columnsOrEmpty(rows *column.Batch) ruleColumns {
	if rows.Len == 0 {
		return ruleColumns{}
	}
	return r.columns(rows)
}

// rejoin implements Reevaluate for a rule that joins tables.
func (r *ruleState) rejoin(keys []int32, rows *column.Batch, from []int32, re *Reevaluation) {
	why, lost := re.reasons()
	v := r.columnsOrEmpty(rows)
	own := r.ownRows(&v, keys, from[:rows.Len])

	for j, k := range keys {
		if own[j] < 0 {
			continue
		}
		if r.keys[k].judged.result == resultNoRow { // Unmatched did not have the rule's own time column.
			r.update(k, func(a instance) { a.judged.at = v.timeUpTo(own[j], a.judged.at) })
		}
		x := v.reading(own[j], re.At)
		r.rejoinKey(k, &x, why, re)
	}

	for j, k := range keys {
		if own[j] < 0 && r.keys[k].judged.result != resultNoRow {
			r.update(k, func(a instance) { a.loseRow(re.At, lost) })
		}
	}
}

// rejoinKey applies x, the re-evaluated kept reading of key k, to the key's alert.
func (r *ruleState) rejoinKey(k int32, x *reading, why string, re *Reevaluation) {
	key := &r.keys[k]
	was := key.judged.result
	is := resultOf(x)
	// byTable says that only a joined table has changed, and the rule itself has not.
	byTable := re.Joined != "" && !re.Rule
	x.at = max(re.At-key.skew(), key.Last())

	if was == is && byTable {
		if key.Active() || r.remembersTexts() {
			r.update(k, func(a instance) { a.refreshTexts(x) })
		}
		return
	}
	if was != is {
		r.update(k, func(a instance) { a.changeResult(x, byTable) })
	}

	switch {
	case x.cond == null && re.Joined != "":
		if key.Active() {
			r.end(k, re.At, re.Joined+" changed: the condition is unknown now")
		}
	case !byTable || r.set.env.Clocked(r.position):
		r.reevaluate(k, x, why, re)
	default:
		missedReadings := key.judged.superseded || was == resultNone || re.Newer.missedAfter(was)
		r.update(k, func(a instance) { a.followTable(x, why, re, missedReadings) })
	}
}

// refreshTexts applies a change of a limit or a label that leaves the result unchanged.
func (a instance) refreshTexts(x *reading) {
	switch {
	case !a.Active():
		a.remember(x)
	case x.cond == yes:
		x.keepTexts(a.texts())
		if a.rule.def.severity >= 0 {
			a.reportSeverity(x.at)
		}
	}
}

// changeResult records a different result for the kept reading. If the key's row has returned, readings are expected
// again from now on.
func (a instance) changeResult(x *reading, byTable bool) {
	if a.judged.result == resultNoRow {
		a.undergo(input{kind: inputExpect, at: x.at, from: a.judged.at})
	}
	if byTable {
		a.recovery.dropVerdict() // The verdict was evaluated against the old rows.
	}
	if a.rule.remembersTexts() && !a.Active() {
		a.remember(x)
	}
	a.setResult(resultOf(x))
}

// setResult records the result of the kept reading, and its time if it was kept before feature.JoinedResults.
func (a instance) setResult(is result) {
	if a.judged.result == resultNone {
		a.judged.at = a.Last()
	}
	a.judged.result = is
}

// followTable applies a result that has changed because of a joined table. missedReadings says that the device may have
// sent newer readings than the kept one.
func (a instance) followTable(x *reading, why string, re *Reevaluation, missedReadings bool) {
	w := &a.rule.timing
	switch {
	case a.State() == noData:
		if x.cond == no && w.Absent == 0 { // With absent_for, the silence itself is the alert.
			a.end(re.At, why)
		}
	case !a.Active() && (x.cond != yes || !a.mayStart(re, missedReadings)):
		// There is no alert, and none starts.
	case w.IsEvent() && a.State() == firing && x.cond == no:
		// An event ends by its timer, which runs from the time of its reading.
	case w.IsEvent() && x.cond == yes:
		seen := a.judged.at
		if a.Active() {
			seen = max(seen, a.Seen())
		}
		a.reevaluate(x, why, re.NoDataAfter)
		a.Sustain(seen, w)
		if j := a.journal; j != nil {
			j.inputs[j.position(max(x.at, j.floor))-1].to = seen
		}
	default:
		a.reevaluate(x, why, re.NoDataAfter)
	}
}

// mayStart reports whether a changed table may start an alert from the kept reading.
func (a instance) mayStart(re *Reevaluation, missedReadings bool) bool {
	r := a.rule
	at := a.judged.at
	oldest := re.Oldest
	if missedReadings {
		oldest = r.set.Oldest
	}
	if r.def.MaxAge > 0 {
		oldest = max(oldest, re.At-r.def.MaxAge)
	}

	eventIsOver := r.timing.IsEvent() && later(at, r.timing.Keep) <= re.At
	expected := a.Last() != unset && !a.Parked()
	return expected && at >= oldest && !eventIsOver
}
