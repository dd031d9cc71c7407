package alert

import (
	"slices"
	"sort"

	"signalbox/internal/feature"
)

// Bounds of a journal.
const (
	// keptInputs is how many of its newest inputs a journal keeps at least, for readings that arrive out of order.
	keptInputs = 8
	// backlogInputs is how many inputs may precede the position of a backlog before they are settled.
	backlogInputs = 64
	// maxInputs bounds the inputs that wait for a backlog. Beyond it, the older half is settled without the backlog.
	maxInputs = 1024
	// shortGap (µs) is a pause between two readings that is too short to hide an outage.
	shortGap = 10 * 1_000_000
	// longestRun (µs) is how much of a run of equal readings one input may stand for.
	longestRun = minute
)

// journal lets a key evaluate its recent past again. It holds a checkpoint, and the inputs since then in event-time
// order. Only a key with an alert, a recent episode or a backlog has one; a healthy key has just a trail.
//
// Invariants:
//   - No input is older than floor, and base is the state after all older inputs.
//   - Unless stale is set, the live alert has evaluated all inputs, and records are the episodes that they give.
//   - Episodes that end before floor are final. Those in records can still be corrected.
type journal struct {
	base   checkpoint
	floor  int64
	inputs []input

	records []episode // the ended episodes that have been published
	found   []episode // settled episodes that wait to be compared with records; empty unless stale

	noDataAfter int64 // see Observation

	stale bool // a replay may give another result than the live alert has
	wait
}

// wait says what has to arrive before a journal is replayed. The zero value means that nothing has to.
type wait struct {
	agent  string // the agent that delivers a backlog or an upload; "" if that is unknown
	upload bool   // no outage explains the late readings, so no agent can say when they are complete
	age    int64  // for an upload, the age of the reading that set due
	due    int64  // the clock time until which further late readings may follow
	// holds is for how long after the agent has caught up a table can still emit rows, and complete is when that ends.
	holds, complete int64
	// resumed says that the live alert has evaluated a reading from after the gap.
	resumed bool
	// interval is the time between the last two such readings, or 0.
	interval int64
	// firesAt is when the alert that was pending before the gap fires if its condition has lasted, or 0.
	firesAt int64
}

// waits reports whether late readings are expected. It accepts a nil journal.
func (j *journal) waits() bool { return j != nil && j.due != 0 }

// unsettled reports whether the journal waits for readings or for a replay. It accepts a nil journal.
func (j *journal) unsettled() bool { return j != nil && (j.stale || j.due != 0) }

func (j *journal) clone() *journal {
	if j == nil {
		return nil
	}

	c := *j
	c.base = j.base.clone()
	c.inputs = slices.Clone(j.inputs)
	c.records = slices.Clone(j.records)
	c.found = slices.Clone(j.found)
	return &c
}

// position returns the index of the first input that is later than t.
func (j *journal) position(t int64) int {
	if n := len(j.inputs); n == 0 || j.inputs[n-1].at <= t {
		return n
	}
	return sort.Search(len(j.inputs), func(i int) bool { return j.inputs[i].at > t })
}

// insert adds an input after those of the same time, and returns its index.
func (j *journal) insert(e input) int {
	e.at = max(e.at, j.floor)
	i := j.position(e.at)
	j.inputs = slices.Insert(j.inputs, i, e)
	return i
}

// end returns the time of the newest input.
func (j *journal) end() int64 {
	if n := len(j.inputs); n > 0 {
		return j.inputs[n-1].at
	}
	return j.floor
}

// stoppedAt returns when the alert was stopped, if that was after its newest reading, and otherwise unset. Such a stop
// has the time of the core's clock. The next reading follows it even if it was measured a little earlier.
func (j *journal) stoppedAt() int64 {
	for i := len(j.inputs) - 1; i >= 0 && j.inputs[i].kind != inputReading; i-- {
		if j.inputs[i].kind == inputStop {
			return j.end()
		}
	}
	return unset
}

// newest returns the newest reading that wanted accepts, or nil.
func (j *journal) newest(wanted func(*input) bool) *input {
	for i := len(j.inputs) - 1; i >= 0; i-- {
		if e := &j.inputs[i]; e.kind == inputReading && wanted(e) {
			return e
		}
	}
	return nil
}

// newestReading returns the newest reading, or nil.
func (j *journal) newestReading() *input { return j.newest(func(*input) bool { return true }) }

// decidedAfter reports whether the journal has a reading after t that starts or clears an alert. resolves says that the
// rule has a resolve condition.
func (k *key) decidedAfter(t int64, resolves bool) bool {
	decides := func(e *input) bool {
		return e.at > t && (e.cond == yes || e.resolve == yes || (e.cond == no && !resolves))
	}
	return k.journal != nil && k.journal.newest(decides) != nil
}

// newestBefore returns the time of the newest reading before t in the journal or the trail, or unset.
func (k *key) newestBefore(t int64) int64 {
	if k.journal != nil {
		if e := k.journal.newest(func(e *input) bool { return e.at < t }); e != nil {
			return e.at
		}
	}

	for i := range k.trail.size() {
		if at := k.trailTime(i); at < t {
			return at
		}
	}
	return unset
}

// replays reports whether the rule corrects its alerts by replays.
func (r *ruleState) replays() bool { return r.features().Has(feature.AlertReplays) }

// journalFloor returns the floor of the key's journal, or the one that a new journal would have.
func (k *key) journalFloor() int64 {
	n := k.trail.size()
	switch {
	case k.journal != nil:
		return k.journal.floor
	case n == 0:
		return k.Last()
	case n < trailLength && k.seq == 0:
		return unset // The trail has all the readings of the key.
	}
	return k.trailTime(n - 1)
}

// openJournal returns the key's journal, and starts one from the current state and the trail if there is none. It must
// be called before an input or a timer changes the alert.
func (a instance) openJournal() *journal {
	if a.journal != nil {
		return a.journal
	}

	j := &journal{floor: a.journalFloor(), inputs: a.trailInputs()}
	if len(j.inputs) > 0 && j.floor != unset {
		j.inputs = j.inputs[1:] // The oldest reading is that of the checkpoint.
	}

	j.base = checkpoint{machine: a.Checkpoint(j.floor, &a.rule.timing), texts: a.peekTexts().clone(), announced: true}
	j.base.texts.ack = nil
	a.trail = trail{}
	a.journal = j
	return j
}

// noteLive adds a current reading to the journal, or to the trail of a healthy key. It must be called before the live
// alert evaluates the reading.
func (o *observer) noteLive(a instance, x *reading, in *arrival) {
	if a.journal == nil && x.cond != yes && a.Over() && x.at <= a.Due() {
		a.trail.advance(a.Last(), x.at)
		if first := a.Last() == unset; first || x.informs() || a.rule.timing.Absent > 0 {
			a.trail.push(x.cond, x.resolve)
		}
		return
	}

	j := a.openJournal()
	j.noDataAfter = o.NoDataAfter
	e := readingInput(x)
	e.row = o.windowOf(x.row)
	e.announced = true
	if in.precedes {
		e.at = in.measured
		j.stale = true
	}

	e.at = max(e.at, j.stoppedAt())
	newest := j.end()

	// A timer or another input has already acted on a time after the reading.
	if e.at < newest || (e.at <= a.At() && a.At() > newest) {
		j.stale = true
	}

	// A timer has waited for the agent, and the live alert now assumes that it was right to. The readings will tell.
	if next, _ := a.Next(&a.rule.timing); a.Due() > next {
		j.stale = true
	}

	j.insert(e)
	if j.waits() {
		j.shortenRun(&a.rule.timing)
	}
}

// shortenRun drops the readings that decide nothing, once they are no longer among the newest inputs. This keeps the
// journal short while a long backlog is delivered.
func (j *journal) shortenRun(w *timing) {
	for i := len(j.inputs) - keptInputs - 1; i >= backlogInputs; i-- {
		first, middle, last := &j.inputs[i-1], &j.inputs[i], &j.inputs[i+1]
		if !first.adjoins(middle) || !middle.adjoins(last) {
			return
		}

		span := last.at - first.at
		bridgesTimer := (middle.cond == yes && w.Keep > 0 && span >= w.Keep) || (w.Absent > 0 && span >= w.Absent)
		blank := middle.cond == null && middle.resolve != yes
		insideRun := first.sameResult(middle) && middle.sameResult(last)
		if span > longestRun || bridgesTimer || (!blank && !insideRun) {
			return
		}

		if middle.cond == yes {
			last.extremes.merge(middle.extremes)
		}
		last.from = first.at
		j.inputs = slices.Delete(j.inputs, i, i+1)
	}
}

// trimJournal settles old inputs, and drops the journal of a key that is healthy again.
func (a instance) trimJournal() {
	j := a.journal
	switch n := len(j.inputs); {
	case n > maxInputs:
		a.settle(n / 2)
	case j.unsettled():
	case a.healthyAgain():
		last := j.inputs[n-trailLength].at
		for _, e := range j.inputs[n-trailLength:] {
			a.trail.advance(last, e.at)
			a.trail.push(e.cond, e.resolve)
			last = e.at
		}
		a.journal = nil
	case n >= 2*keptInputs:
		a.settle(n - keptInputs)
	}
}

// healthyAgain reports whether the newest inputs are enough healthy readings to fill a trail.
func (a instance) healthyAgain() bool {
	first := len(a.journal.inputs) - trailLength
	if first < 0 || !a.Over() || a.journal.inputs[first].at < a.At() || a.journal.end() != a.Last() {
		return false
	}
	// A replay from the trail must not find a historical episode once more.
	if slices.ContainsFunc(a.journal.records, func(e episode) bool { return e.end > a.journal.inputs[first].at }) {
		return false
	}
	return !slices.ContainsFunc(a.journal.inputs[first:], func(e input) bool { return e.kind != inputReading || e.cond == yes })
}
