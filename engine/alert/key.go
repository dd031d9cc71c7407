package alert

import (
	"cmp"
	"math"
	"slices"

	"signalbox/engine/alert/alertstate"
	"signalbox/internal/deadline"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// Short names for the vocabulary of alertstate. never is a time after all others, and unset is one before all others.
// null, no and yes are the three values of an SQL condition. In an alertstate.Timing, which is often called w, Hold is
// the rule's for duration, Keep is keep_firing_for, and Absent is absent_for.
const (
	never = alertstate.Never
	unset = alertstate.Unset

	inactive = alertstate.Inactive
	pending  = alertstate.Pending
	firing   = alertstate.Firing
	noData   = alertstate.NoData
	resolved = alertstate.Resolved

	null = alertstate.Null
	no   = alertstate.No
	yes  = alertstate.Yes
)

type (
	tri     = alertstate.Tri
	machine = alertstate.Machine
	timing  = alertstate.Timing
)

var stateNames = [...]State{Inactive, Pending, Firing, NoData, Resolved}

func newMachine() machine { return alertstate.New() }

func later(t, d int64) int64 { return alertstate.Later(t, d) }

// key is the state of one alert of a rule. It changes only inside ruleState.update.
type key struct {
	machine
	seq    uint64 // the Seq of the last published transition; 0 if there was none
	queued int64  // the time of the key's earliest entry in the timer heap, or never
	text   int32  // index in ruleState.texts, or -1
	agent  int32  // index in ruleState.agents of the agent that sent the last reading

	delay   delay
	message lastMessage

	// decided is the event time of the newest reading that decides the state; see instance.decides. It is one higher
	// where further rows with that timestamp must count as older.
	decided int64

	trail   trail     // empty while the key has a journal
	journal *journal  // nil for a healthy key
	late    *lateness // nil if it is zero

	outage *recovery // nil with feature.AlertReplays, and if there is nothing to remember about late readings
	cutoff *cutoff   // nil if the key needs none
	judged judgement
}

// clone returns a copy that shares no mutable state with k.
func (k *key) clone() key {
	c := *k
	c.message = k.message.clone()
	c.journal = k.journal.clone()
	if k.late != nil {
		c.late = &lateness{k.late.lag, k.late.strays.clone()}
	}
	c.outage = k.outage.clone()
	c.cutoff = k.cutoff.clone()
	return c
}

// lateness is what a key remembers about readings that are late without an outage. Few keys have any.
type lateness struct {
	lag    lag
	strays *strays // nil until a reading is too old for the journal
}

func (k *key) lateness() lateness {
	if k.late == nil {
		return lateness{}
	}
	return *k.late
}

func (k *key) setLateness(x lateness) {
	switch {
	case x == lateness{}:
		k.late = nil
	case k.late == nil:
		k.late = new(x)
	case *k.late != x:
		*k.late = x
	}
}

// delay is how old the last current reading of a key was when it arrived.
//
// A rule's clock is a watermark, which promises that nothing older will arrive. A reading from before the watermark
// disproves that for its device, whose clock is slow or whose readings travel long. The key's timers then run later by
// the delay, so that they start and end by the same clock.
type delay struct {
	by     int32 // µs
	trails bool  // the reading was older than the rule's clock, or than its agent's frontier
}

// delayBy returns a delay of us microseconds, clamped to 32 bits, which is about 35 minutes. Only the rows of an agent's
// long windows are current with a larger delay. Their timers then end early by the excess.
func delayBy(us int64, trails bool) delay {
	return delay{int32(max(math.MinInt32, min(us, math.MaxInt32))), trails}
}

// skew returns how far (µs) the key's clock is behind the rule's clock.
func (k *key) skew() int64 {
	if k.delay.trails {
		return max(0, int64(k.delay.by))
	}
	return 0
}

// dueByRule returns the key's deadline in terms of the rule's clock.
func (k *key) dueByRule() int64 { return later(k.Due(), k.skew()) }

// awaitsAgent reports whether CatchUp has to visit the key.
func (k *key) awaitsAgent() bool {
	return k.Deferred() || k.Unconfirmed() != 0 || k.journal.unsettled() || k.lateness().strays.waits() || k.outage.awaitsAgent()
}

// texts holds what an alert displays, mostly taken from the last relevant reading. A transition that a timer causes has
// no reading of its own, and shows these.
type texts struct {
	value string
	limit string

	// The severity fields are used only if the rule's severity label is a template.
	severity string   // the severity of the last notification
	current  string   // the severity of the last reading while the alert fired
	reported []string // the severities reported in this episode; never changed in place

	extra []string // the values of the columns in compiled.extra
	why   string   // Transition.Reason of the last transition
	ack   *Ack     // nil if not acknowledged; never changed in place
	episodeRecord
}

func (t *texts) empty() bool {
	noReading := t.value == "" && t.limit == "" && len(t.extra) == 0
	noSeverity := t.severity == "" && t.current == "" && len(t.reported) == 0
	return noReading && noSeverity && t.why == "" && t.ack == nil && t.episodeRecord.empty()
}

func (t *texts) clone() texts {
	c := *t
	c.extra = slices.Clone(t.extra)
	return c
}

// ruleState is the state of one rule. Its keys are numbered densely, and are found by their packed form, which is their
// by values encoded as one string; see pack.
type ruleState struct {
	set        *Set
	position   int // index in set.rules
	def        *compiled
	timing     alertstate.Timing // for live alerts
	pastTiming alertstate.Timing // for their pasts, in which absent_for does not apply

	// index maps packed by values to the number of a key, which indexes packed, keys, lastReadings and traceOf.
	index        map[string]int32
	packed       []string
	keys         []key
	texts        []texts // indexed by key.text
	lastReadings lastReadings
	rows         tableRows
	group        *keyGroup
	traceOf      []int32 // index in group.traces, traceUnknown or traceNoRoom

	timers   deadline.Heap // deadlines of keys; an entry is stale unless it matches key.queued
	awaiting []int32       // keys that may be waiting for an agent to catch up, ascending
	clock    int64         // the watermark of the last advance
	declared int64         // when the rule was applied; 0 if that was before feature.NewestRow
	progress Progress

	agents  []string         // element 0 is "", the unknown agent; never changed in place
	numbers map[string]int32 // the inverse of agents, built on first use

	active int // number of alerts that are pending or firing
	merges int // number of keys that are merging or dormant

	cache codeCache
	spare recovery    // lent during an update to a key that has no recovery; zero otherwise
	views []*ruleView // open read views, which must save a key before it changes
}

func newRuleState(c *compiled) *ruleState {
	r := &ruleState{def: c, index: map[string]int32{}, clock: unset, agents: []string{""}}
	r.pastTiming = alertstate.Timing{Hold: c.For, Keep: c.KeepFiringFor, Resolves: c.Resolve != ""}
	r.timing = r.pastTiming
	r.timing.Absent = c.AbsentFor
	return r
}

// update is the only way to change a key. It first lets open read views save the key, and afterwards schedules the
// key's timer.
func (r *ruleState) update(k int32, change func(a instance)) {
	for _, view := range r.views {
		view.save(k)
	}

	// Most keys have no recovery state. They borrow the spare, and get their own only if the change wrote to it.
	key := &r.keys[k]
	x := cmp.Or(key.outage, &r.spare)
	a := instance{key: key, recovery: x, rule: r, k: k}
	change(a)
	if key.journal != nil {
		a.trimJournal()
	}
	switch {
	case *x == recovery{}:
		key.outage = nil
	case x == &r.spare:
		key.outage = new(r.spare)
		r.spare = recovery{}
	}

	r.schedule(k)
}

// updateAll calls update for every key that wanted accepts.
func (r *ruleState) updateAll(wanted func(*key) bool, change func(a instance)) {
	for k := range r.keys {
		if wanted(&r.keys[k]) {
			r.update(int32(k), change)
		}
	}
}

// schedule makes sure that the heap holds an entry at or before the key's deadline, and that CatchUp finds the key.
func (r *ruleState) schedule(k int32) {
	key := &r.keys[k]
	if due := key.dueByRule(); due < key.queued {
		key.queued = due
		r.timers.Push(due, k)
	}
	if !key.awaitsAgent() {
		return
	}
	if at, found := slices.BinarySearch(r.awaiting, k); !found {
		r.awaiting = slices.Insert(r.awaiting, at, k)
	}
}

// adopt takes over the keys of an older version of the rule, and recomputes their deadlines with the new durations.
func (r *ruleState) adopt(old *ruleState) {
	r.index = old.index
	r.packed = old.packed
	r.keys = old.keys
	r.texts = old.texts
	r.lastReadings = old.lastReadings
	if r.def.From == old.def.From {
		r.rows = old.rows
	}
	r.clock, r.progress, r.agents = old.clock, old.progress, old.agents
	r.active = old.active
	r.merges = old.merges
	r.timing.Since = old.timing.Since
	r.declared = old.declared

	sameColumns := slices.Equal(r.def.extra, old.def.extra)
	if !sameColumns {
		r.adoptColumns(old)
	}

	sameConditions := r.def.Expr == old.def.Expr && r.def.Resolve == old.def.Resolve
	sameFingerprints := r.def.From == old.def.From && slices.Equal(r.def.NamesRead(), old.def.NamesRead())
	keepsColumns := sameColumns && old.features().Has(feature.AlertEpisodes)
	r.updateAll(func(*key) bool { return true }, func(a instance) {
		a.Retime(&r.timing)
		if (a.judged.result == resultNoRow || old.isUnclaimed(a.k)) && r.timing.Absent > 0 {
			a.Forget(&r.timing)
		}
		// The new rule has an empty timer heap. Resetting queued makes update schedule the key in it.
		a.queued = never
		a.recovery.adopt(a, sameColumns && sameConditions, keepsColumns)
		if !sameColumns {
			a.forgetColumns()
		}
		if !sameFingerprints {
			a.forgetMessage(old.features())
		}
	})
}

// forgetColumns drops the extra columns that a replay would show, after an edit to other columns.
func (a instance) forgetColumns() {
	if s := a.lateness().strays; s != nil {
		s.state.texts.extra = nil
	}

	j := a.journal
	if j == nil {
		return
	}

	j.base.texts.extra = slices.Clone(a.peekTexts().extra)
	for i := range j.inputs {
		j.inputs[i].extra = nil
	}
	for _, list := range [][]episode{j.records, j.found} {
		for i := range list {
			list[i].texts.extra = nil
		}
	}
}

// adoptColumns keeps the texts of the columns that both versions of the rule show, because a silent device will not
// send them again.
func (r *ruleState) adoptColumns(old *ruleState) {
	byName := old.features().Has(feature.NoData)
	for i := range r.texts {
		was := r.texts[i].extra
		r.texts[i].extra = nil
		if !byName || len(was) == 0 {
			continue
		}
		r.texts[i].extra = lists.Map(r.def.extra, func(name string) string {
			if at := slices.Index(old.def.extra, name); at >= 0 && at < len(was) {
				return was[at]
			}
			return ""
		})
	}
}

// add appends a new key and returns its number.
func (r *ruleState) add(packed string) int32 {
	k := int32(len(r.keys))
	r.index[packed] = k
	r.packed = append(r.packed, packed)
	r.lastReadings.add(k)

	// Keys are large, and append would leave up to a quarter of their array unused.
	if n := len(r.keys); n == cap(r.keys) && n >= sliceKeys {
		r.keys = append(make([]key, 0, n+n/16), r.keys...)
	}
	r.keys = append(r.keys, key{machine: newMachine(), queued: never, text: -1})
	return k
}

// evict removes up to a quarter of the keys, and returns how many. It takes only keys that never had an alert, those
// with the oldest last reading first. The remaining keys are renumbered.
func (r *ruleState) evict() int {
	var idle []int32
	for k := range r.keys {
		key := &r.keys[k]
		hasPast := key.journal.unsettled() || key.lateness().strays.waits() || (key.outage != nil && key.outage.past != nil)
		if key.seq == 0 && !key.Active() && !hasPast {
			idle = append(idle, int32(k))
		}
	}
	slices.SortFunc(idle, func(a, b int32) int {
		return cmp.Or(cmp.Compare(r.keys[a].Last(), r.keys[b].Last()), int(a-b))
	})
	drop := idle[:min(len(idle), len(r.keys)/4+1)]

	r.detachViews()
	gone := make([]bool, len(r.keys))
	for _, k := range drop {
		gone[k] = true
	}

	// Discard everything that refers to keys by number.
	r.timers = nil
	r.cache = codeCache{}
	r.awaiting = nil
	r.group.reset()

	// Move the remaining keys to the front.
	n := int32(0)
	kept := make([]texts, 0, len(r.texts))
	readings := lastReadings(nil)
	for k := range r.keys {
		if gone[k] {
			delete(r.index, r.packed[k])
			continue
		}
		r.keys[n] = r.keys[k]
		r.packed[n] = r.packed[k]
		r.index[r.packed[n]] = n
		r.keys[n].queued = never
		if t := r.keys[n].text; t >= 0 {
			r.keys[n].text = int32(len(kept))
			kept = append(kept, r.texts[t])
		}
		readings.add(n)
		readings.put(n, r.lastReadings.of(int32(k)))
		n++
	}

	r.texts = kept
	r.lastReadings = readings
	clear(r.packed[n:])
	clear(r.keys[n:])
	r.keys = r.keys[:n]
	r.packed = r.packed[:n]
	r.rows.removeKeys(func(packed string) bool {
		_, kept := r.index[packed]
		return !kept
	})

	for k := range r.keys {
		r.schedule(int32(k))
	}
	return len(drop)
}

// peekTexts returns the texts of a key, or temporary empty ones if it has none. It does not change the key, which a
// read view may be reading.
func (r *ruleState) peekTexts(k int32) *texts {
	if r.keys[k].text < 0 {
		return &texts{}
	}
	return &r.texts[r.keys[k].text]
}
