package alert

import "signalbox/internal/feature"

// This file decides how each row counts, before it is evaluated. It compares three times: the row's own timestamp
// (stamp), the clock of the log entry (Tick), and key.decided, the time of the newest reading that has determined the
// key's state. For example, a row that is older than Observation.MaxAge is normally classBacklog. If its device's clock
// is proven to be behind (see lag), the timestamp is corrected first, and the row can be classLive.
//
// A row overtakes when it arrives ahead of older readings that its agent has yet to deliver. For repeated timestamps,
// see repeat.go.

// class says how a row arrived, which determines whether the live alert, its past or neither evaluates it. DESIGN.md
// has a table. The order matters: classify compares with classWaited.
type class uint8

const (
	classLive       class = iota // the row is current
	classWaited                  // the row is old only because a table held it back
	classOvertaking              // the row is current, and its agent still has a backlog
	classBacklog                 // the row is too old to change the live alert
	classResent                  // the row was in flight when a second outage interrupted the backlog
	classOvertaken               // the row is recent, but a newer row of its key has already decided the state
	classDisordered              // the row has no effect, because a newer row of its key has been evaluated
	classRepeated                // the row repeats a timestamp and its values
	classIgnored                 // the row does not count; see WindowDate.Ignored
)

// arrival is the classification of one row. Later steps switch on it instead of calling the Observation's callbacks
// again.
type arrival struct {
	class class

	at       int64 // the time as of which the row is evaluated
	stamp    int64 // the timestamp of the row itself
	changed  int64 // for a window, the time from which its earlier versions were incomplete
	measured int64 // the time at which a chart shows the row
	decides  int64 // the row's place among the timestamps of its key; an earlier row cannot overrule it

	sender    string // the row's agent; "" if unknown
	delayedBy string // for a late row, the agent whose outage delayed it, or ""

	heldUp    bool // the row is late, and Observation.HeldUp is true for its sender
	corrected bool // the device's clock is proven to be behind
	setsBack  bool // the clock was set back since the key's last reading
	stray     bool // the row is late, is not a window's row, and no outage explains its age
	upload    bool // the row is late but the newest of its key, and no outage explains its age
	open      bool // the row belongs to an open period, and counts as of the reading that changed it
	precedes  bool // the row counts as of the last reading for the live alert, but as of measured in a replay
	closed    bool // the row belongs to a window that appears only when it has closed
	current   bool // the row is classRepeated, and no older reading can follow it
}

// classifier classifies the rows of one Observation.
type classifier struct {
	*Observation
	features feature.Set
	replays  bool // caches feature.AlertReplays
	resolves bool // the rule has a resolve condition

	// delayed is set if the rows are a backlog, or come from a table in a log entry that carries a backlog.
	delayed bool

	// A row before oldest is not current. A reading after newest was evaluated before the clock was set back.
	oldest, newest int64
	// floor is the time before which a reading starts no alert; see Rule.MaxAge.
	floor int64
}

func newClassifier(obs *Observation, features feature.Set) classifier {
	c := classifier{Observation: obs, features: features, oldest: unset, newest: never, floor: unset}
	c.replays = features.Has(feature.AlertReplays)
	c.delayed = obs.Replayed || (obs.Agent == nil && obs.Delayed != nil)
	if obs.Tick > 0 && obs.MaxAge > 0 {
		c.oldest = obs.Tick - obs.MaxAge
	}
	if obs.Tick > 0 && obs.Future > 0 {
		c.newest = obs.Tick + obs.Future
	}
	return c
}

// limitAge applies the max_age of a rule.
func (c *classifier) limitAge(maxAge int64) {
	if maxAge > 0 && c.Tick > 0 {
		c.floor = c.Tick - maxAge
		c.oldest = max(c.oldest, c.floor)
	}
}

// classify classifies a row. x.at must be the row's own timestamp. As a side effect, classify updates what the key
// knows about its device's clock and last message.
func (c *classifier) classify(key *key, l *lag, x *reading, sender string) arrival {
	in := arrival{at: x.at, stamp: x.at, changed: x.at, measured: x.at, decides: x.at, sender: sender}
	switch c.repetition(key, x) {
	case unchanged:
		in.class = classRepeated
		in.current = !c.Replayed && x.informs() && !c.overtakes(sender)
		in.at = max(c.Tick-int64(key.delay.by), key.Last())
		return in
	case changed:
		in.at = max(c.Tick, key.Last())
		in.measured = c.Tick
		in.decides = max(x.at+1, key.decided) // a backlog with this timestamp is older
	default:
		if !c.date(key, x, &in) {
			return arrival{class: classIgnored}
		}
		c.classifyByTime(key, l, x, &in)
	}

	if in.class <= classWaited && c.overtakes(sender) {
		in.class = classOvertaking
	}
	return in
}

// repetition reports whether a row is to be treated as a repeat of its timestamp, and if so whether its values changed.
func (c *classifier) repetition(key *key, x *reading) repetition {
	stamp := x.at
	switch {
	case c.Fingerprint == nil || c.Tick == 0:
		return firstOfStamp
	case !x.informs() && stamp == key.Last() && key.State() == noData:
		return unchanged
	case !x.informs(), c.Replayed && stamp < max(key.decided, key.message.stamp):
		return firstOfStamp
	}

	if c.features.Has(feature.AlertCutoffs) {
		key.recallMessage(stamp)
	}

	// Shortly after a timestamp first arrived, further rows with it are ordinary readings if it is recent. If it is
	// old, and older than the reading that decided last, they may be an upload of stored readings.
	young := c.Tick-key.message.first < sameMoment
	atOwnTime := young && stamp >= c.oldest
	maybeUpload := young && !atOwnTime && stamp+1 < key.decided
	live := !c.Replayed && !maybeUpload // The arrival time of a backlog says nothing about its readings.

	r := key.message.note(stamp, c.Tick, c.Fingerprint(x.row), live)
	if atOwnTime || maybeUpload || (r == changed && !live) {
		return firstOfStamp
	}
	return r
}

// date sets x.at to the time as of which the row of a window counts. It returns false if the row does not count.
func (c *classifier) date(key *key, x *reading, in *arrival) (judged bool) {
	if c.Date == nil {
		in.open = c.redateOpen(key, x)
		return true
	}

	// A window's row includes all readings so far, so a late reading changes the newest version of the row.
	d := c.Date(x.row, x.at)
	x.at = max(d.At, key.newestBefore(d.End))
	in.decides = x.at
	in.changed = d.At
	in.open = d.Open
	in.closed = d.End == 0
	return !d.Ignored
}

// revises reports whether a row that is not newer than the last one is a revision of a closed window. The earlier
// version was incomplete, so it must not count.
func (c *classifier) revises(key *key, x *reading, in *arrival) bool {
	return c.replays && c.Row != nil && in.closed && key.lastJudged(c.Row(x.row))
}

// redateOpen reports whether an old-looking row belongs to the key's newest period, and that period is still open. If
// so, it sets x.at to the time of the reading that changed the row.
func (c *classifier) redateOpen(key *key, x *reading) bool {
	if c.Open == nil || x.at >= c.oldest || x.at < key.decided {
		return false
	}
	at, open := c.Open(x.row, x.at)
	if open {
		x.at = max(at, min(key.Last(), c.newest))
	}
	return open
}

// classifyByTime classifies a row by its timestamp, corrected for a device clock that is behind.
func (c *classifier) classifyByTime(key *key, l *lag, x *reading, in *arrival) {
	t := x.at + c.clockError(l, x.at, in.sender)
	in.at, in.measured, in.corrected = t, t, t > x.at

	overtaken := t < key.Last() && key.Last() <= c.newest
	switch {
	case c.revises(key, x, in):
		c.classifyLate(classOvertaken, x, in)
	case c.waited(key, x.at, in.stamp) && key.journal.waits():
		c.classifyLate(classOvertaken, x, in) // The row has waited for a backlog, and keeps its place among those rows.
	case c.waited(key, x.at, in.stamp):
		in.class = classWaited
		in.at = max(t, key.Last())
		if !c.KeepsTimes {
			in.at = max(in.at, c.oldest) // The rule's clock has moved on.
		}
	case c.Replayed || t < c.oldest || (overtaken && c.delayed && c.features.Has(feature.AlertEpisodes)):
		c.classifyLate(classBacklog, x, in)
	case !overtaken:
		in.setsBack = t < key.Last()
	case c.replays && (t < key.decided || !x.informs()):
		c.classifyLate(classOvertaken, x, in)
	case c.replays && !key.decidedAfter(t, c.resolves):
		// Only readings that decide nothing have overtaken it, so the live alert can evaluate it at once.
		in.at = key.Last()
		in.precedes = true
	case c.replays:
		in.at = key.Last()
	case !c.features.Has(feature.AlertDeviceTime) || c.Windows || !x.informs():
		in.class = classDisordered
	case t < key.decided:
		c.classifyLate(classOvertaken, x, in)
	default:
		// The key's last time stems from a repeat, or from a reading that decided nothing.
		in.at = key.Last()
	}
}

// classifyLate completes the classification of a row that cannot change the live alert now.
func (c *classifier) classifyLate(class class, x *reading, in *arrival) {
	in.class = class
	in.at = x.at
	if c.Delayed != nil {
		in.delayedBy = c.Delayed(x.row)
	}
	in.heldUp = c.HeldUp != nil && c.HeldUp(in.sender)
	in.stray = c.features.Has(feature.AlertDeviceTime) && !c.Windows && in.delayedBy == ""
	if !c.Replayed && c.overtakes(in.sender) {
		in.class = classResent
	}
}

// clockError records the age of a row in l. It returns how far (µs) the device's clock is proven to be behind, or 0.
func (c *classifier) clockError(l *lag, stamp int64, sender string) int64 {
	switch {
	case c.Replayed, stamp < c.floor:
	case stamp >= c.oldest:
		*l = lag{} // The row is current, so the earlier delay was temporary.
	case c.StuckClocks && !c.features.Has(feature.AlertDeviceTime):
		return l.observeStuck(c.Tick-stamp, c.Tick)
	case c.features.Has(feature.AlertDeviceTime) && c.overtakes(sender) && !l.fits(c.Tick-stamp):
		// An outage explains the row's age.
	case c.replays && (c.Held || c.WithBacklog) && !l.fits(c.Tick-stamp):
		// So it does for a table's row. Held rows are all equally old, as are those of a backlog that arrives slowly.
	default:
		return l.observe(c.Tick-stamp, c.Tick)
	}
	return 0
}

// waited reports whether a row is old only because a table held it back, and no newer reading has decided the state.
// at is the time as of which the row counts, and stamp its own.
func (c *classifier) waited(key *key, at, stamp int64) bool {
	old := c.Replayed || at < c.oldest
	return old && c.Timely != nil && at >= key.decided && c.Timely(stamp)
}

// overtakes reports whether an agent's live readings are arriving ahead of its backlog.
func (c *classifier) overtakes(agent string) bool { return c.Overtakes != nil && c.Overtakes(agent) }

// inTransit (µs) is a delay that any reading may have.
const inTransit = 2 * 1_000_000

// delayOf measures the delay of a current reading. clock is the rule's clock, and before is the delay of the key's
// previous reading.
func (c *classifier) delayOf(at, clock int64, agent string, before delay) delay {
	by := c.Tick - at
	switch {
	case c.Held && (c.Lead == 0 || clock-at > c.Lead):
		return delayBy(clock-at, true)
	case c.Tick == 0 || c.Windows:
		return delayBy(c.Lead, c.Lead > 0)
	case at < clock:
		return delayBy(by, c.Timely == nil || !c.Timely(at))
	case by > inTransit:
		// An outage may hold the rule's clock back, and let it leap forward later.
		return delayBy(by, before.trails || (c.Certified != nil && at < c.Certified(agent)))
	}
	return delayBy(by, false)
}
