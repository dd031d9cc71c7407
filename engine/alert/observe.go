package alert

import (
	"signalbox/engine/column"
	"signalbox/internal/feature"
)

// Observation describes how a batch of rows arrived. Times and durations are in µs.
type Observation struct {
	// Tick is the clock of the log entry. If it is 0, the time is unknown and no reading is too old.
	Tick int64
	// Future detects a clock that was set back: a key's reading later than Tick + Future predates that. 0 disables it.
	Future int64
	// MaxAge is the age at Tick beyond which a reading is historical. 0 means no limit.
	MaxAge int64
	// Replayed says that the rows are a backlog, so all of them are historical.
	Replayed bool
	// Repaired says that they come from a repair. It may go back to any time, and that explains their age.
	Repaired bool
	// NoDataAfter is how long after the last reading of its key an alert counts as having no data. 0 means never.
	NoDataAfter int64
	// Windows says that the rows are window results. They are always old, and revisions repeat their timestamps.
	Windows bool
	// Held says that the window results were held back to wait for an agent.
	Held bool
	// StuckClocks lets live rows that keep repeating an old timestamp count as of Tick. It applies only without
	// feature.AlertDeviceTime.
	StuckClocks bool

	// Fingerprint hashes the values of row i that the conditions read. If it is nil, repeated timestamps are not
	// detected.
	Fingerprint func(i int) uint32
	// Agent returns the agent that sent row i. It is nil if that is unknown, as for the rows of a table.
	Agent func(i int) string
	// Senders calls f for each agent that the rows may come from, if Agent is nil. It may be nil too.
	Senders func(f func(agent string))
	// Open returns the time of the reading that changed row i, if the row's period is still open. It may be nil.
	Open func(i int, stamp int64) (at int64, open bool)
	// Date replaces Open with feature.AlertSources. It dates the window in row i. It may be nil.
	Date func(i int, stamp int64) WindowDate
	// Lead is how long after the time as of which it counts the row of a closed window becomes known.
	Lead int64

	// Row identifies the row of a table behind row i, and is never 0. It is nil if rows are never revised.
	Row      func(i int) uint64
	Tracking Tracking

	// Certified returns the time up to which an agent had sent everything before these rows. It is nil if that is
	// unknown.
	Certified func(agent string) int64
	// Timely reports whether the rows with an event time arrived in time, and only waited in a table. Nil means that
	// none did.
	Timely func(at int64) bool
	// KeepsTimes says that such rows count as of their own time, because the table holds rows back only while an agent
	// is late. Otherwise they count as of when they stopped waiting.
	KeepsTimes bool
	// Delayed returns the agent whose outage delayed row i, or "". Nil means that no row was delayed.
	Delayed func(i int) string
	// Overtakes reports whether an agent's live readings are arriving ahead of its backlog. Nil means that no agent's
	// are.
	Overtakes func(agent string) bool
	// WithBacklog stands in for Overtakes if Agent is nil. It says that some sender of the entry has a backlog.
	WithBacklog bool
	// HeldUp reports whether an agent's live readings were held up on their way, so that a backlog may follow them. It
	// may be nil.
	HeldUp func(agent string) bool

	// Hidden reports whether the table filters out row i. Such a row ends the alert, with the reason WhyHidden. It may
	// be nil.
	Hidden    func(i int) bool
	WhyHidden string
	// Holds is how long tables hold a live row back.
	Holds int64

	// Reading appends the reading behind row i to dst, to be kept for Reevaluate. If it is nil, nothing is kept.
	Reading func(dst []byte, i int) []byte
	// Needed says that the rule depends on re-evaluating its kept readings, which exempts them from MaxKeptBytes.
	Needed bool
	// KeepsNull also keeps readings whose condition is NULL, as all are in a rule without expr.
	KeepsNull bool
}

// WindowDate says as of when the row of a window counts.
type WindowDate struct {
	At int64
	// End is the end of a window whose row changes with each reading, and At is then the time of that reading. End is 0
	// for a window that appears only when it has closed.
	End     int64
	Open    bool // current readings can still change the window
	Ignored bool // it is a sliding window that is not full yet, or a session that has not changed
}

// Disordered returns the number of recent readings that arrived out of order: Stats().Disordered plus
// Stats().Overtaken.
func (s *Set) Disordered() uint64 { return s.stats.Disordered + s.stats.Overtaken }

// Observe evaluates the rows of Select's query, in order of arrival, and
// returns the transitions in that order.
func (s *Set) Observe(rule int, rows *column.Batch, obs Observation) []Transition {
	if rows.Len == 0 {
		return nil
	}

	r := s.rules[rule]
	o := observer{classifier: newClassifier(&obs, r.features()), rows: r.columns(rows), remembers: r.remembersTexts()}
	o.resolves = r.timing.Resolves
	o.limitAge(r.def.MaxAge)
	o.rows.hide(rows.Len, obs.Hidden)
	s.stats.Rows += uint64(rows.Len)

	hasNullTimes := o.rows.time.HasNulls()
	skipsRuns := o.skipsRuns()
	for i := 0; i < rows.Len; i++ {
		if hasNullTimes && o.rows.time.IsNull(i) {
			s.stats.NoTime++
			continue
		}

		k := r.cachedKey(o.rows.by, i)
		if k < 0 {
			k = r.findOrAdd(&o.rows, i)
		}
		if k < 0 {
			continue
		}

		if r.def.heir.id != "" {
			r.handOver(k, truth(o.rows.cond, i), truth(o.rows.resolve, i), o.Tick)
		}

		first := i
		if skipsRuns {
			for end := o.endOfQuietRun(r, k, i); i < end; i++ {
				r.trace(k, o.rows.value.Column, i, o.rows.time.I64[i], true)
			}
		}

		r.update(k, func(a instance) {
			if o.replays {
				o.extendTrail(a, first, i)
			}
			o.observe(a, i)
		})
		if len(o.departures) > 0 {
			o.applyDepartures(r)
		}
	}

	o.reportRepeats(r)
	return s.takeTransitions()
}

// observer evaluates one batch for one rule.
type observer struct {
	classifier
	rows      ruleColumns
	remembers bool          // caches ruleState.remembersTexts
	repeated  []repeatedKey // alerts whose severity reportRepeats checks after the batch

	departures   []departure // those that the current row has revealed
	backlogAgent string      // arrival.delayedBy of the current row
}

// windowOf returns the identity of row i if it is that of a window, and otherwise 0.
func (o *observer) windowOf(i int) uint64 {
	if o.Row == nil || !o.Windows {
		return 0
	}
	return o.Row(i)
}

// observe classifies row i and evaluates it according to its class.
func (o *observer) observe(a instance, i int) {
	r, agent := a.rule, o.sender(a, i)
	x := o.rows.reading(i, o.rows.time.I64[i])
	stamp := x.at
	late := a.lateness()
	in := o.classify(a.key, &late.lag, &x, r.agents[agent])
	a.setLateness(late)
	if in.class == classIgnored {
		return
	}

	if in.corrected && o.Agent != nil && agent != 0 { // Otherwise it is the row of a window, which is always old.
		r.set.stats.Behind++
	}
	r.trace(a.k, o.rows.value.Column, i, in.measured, !o.Replayed)
	x.at = in.at
	if o.Tracking.Holders {
		o.backlogAgent = in.delayedBy
		o.track(a, &x, &in)
	}

	switch in.class {
	case classDisordered:
		r.set.stats.Disordered++
	case classRepeated:
		r.set.stats.Repeated++
		if in.current && a.Active() && o.features.Has(feature.RepeatTexts) {
			o.keepReading(a, i)
		}
		if in.current {
			o.observeRepeat(a, &x, stamp)
		}
	case classOvertaken:
		r.set.stats.Overtaken++
		fallthrough
	case classBacklog, classResent:
		if o.replays {
			o.takeLate(a, &x, in)
		} else {
			o.observeLate(a, &x, in)
		}
	default:
		// The row is classLive, classWaited or classOvertaking, so the live alert evaluates it.
		if in.setsBack {
			a.setBack(in.at)
		}
		if o.Agent != nil || !o.features.Has(feature.DeviceWatermarks) { // For a table's row, Sight records the agent.
			a.sentBy(agent)
		}
		if in.class == classOvertaking && o.replays {
			a.awaitBacklog(a.agentName(), o.Tick, o.Holds)
		} else if in.class == classOvertaking {
			a.recovery.overtake(a, &x, o.due())
		}
		o.observeLive(a, &x, &in)
	}
}

// sender returns the number of the agent behind row i.
func (o *observer) sender(a instance, i int) int32 {
	switch {
	case o.Agent == nil && o.features.Has(feature.DeviceWatermarks):
		return a.agent
	case o.Agent == nil:
		return 0
	}

	if name := o.Agent(i); name != a.agentName() { // A device rarely changes its agent.
		return a.rule.agentNumber(name)
	}
	return a.agent
}

// due returns the clock time until which a table may still hold rows that are newer than these.
func (o *observer) due() int64 { return o.Tick + o.Holds }

// observeLive evaluates a current reading.
func (o *observer) observeLive(a instance, x *reading, in *arrival) {
	// A row with the same time as the last one says nothing about the device's clock.
	if o.features.Has(feature.AlertDeviceTime) && x.at > a.Last() {
		a.delay = o.delayOf(x.at, a.rule.clock, a.agentName(), a.delay)
	}
	if o.features.Has(feature.DeviceWatermarks) {
		a.noteDecided(x, in.decides)
	}

	hidden := o.Hidden != nil && o.Hidden(x.row)
	if o.replays {
		o.noteLive(a, x, in)
		if a.journal.waits() {
			a.resume(x.at)
		}
		if hidden {
			a.pass(x.at)
			a.note(input{kind: inputStop, at: x.at, why: o.WhyHidden})
		}
	}
	if hidden {
		a.stop(x.at, o.WhyHidden)
	}
	if !a.Skip(x.at, x.cond, &a.rule.timing) {
		confirmPending(&a.machine, x)
		a.hear(x.at, o.NoDataAfter)
		a.evaluate(x, "")
	}

	// Replace the kept reading only now: the timers that ran above may have needed the previous one.
	if x.cond != null || o.keepsNull(a) {
		o.keepReading(a, x.row)
		o.noteResult(a, x)
	} else if a.judged.result == resultNoRow { // An edit has removed the join.
		a.judged = judgement{}
		a.storeReading(nil, true)
	}

	if a.recovery.merges() {
		a.recovery.enqueueReading(a, x, liveReading)
	}
	if o.remembers && !a.Active() {
		a.remember(x)
	}
}

// keepReading keeps row i for Reevaluate.
func (o *observer) keepReading(a instance, i int) {
	if s := a.rule.set; o.Reading != nil {
		s.buf = o.Reading(s.buf[:0], i)
		a.storeReading(s.buf, o.Needed)
	}
}
