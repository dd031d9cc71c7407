package alert

// class says how a row has come, and so who evaluates it.
type class uint8

const (
	classLive       class = iota // it is current
	classWaited                  // it is old only because a table has held it back
	classOvertaking              // it is current, and its agent still has a backlog
	classBacklog                 // it is too old to change what is now
	classResent                  // it was in flight when a second outage interrupted the backlog
	classOvertaken               // it is recent, but a newer one of its key has decided
	classDisordered              // a newer one of its key has been evaluated, and it has no effect
)

// arrival is the classification of one row. Later code switches on it, and asks no callback again.
type arrival struct {
	class     class
	at        int64  // the time as of which it counts
	setsBack  bool   // the clock was set back since the last reading of its key
	sender    string // its agent; "" = not known
	delayedBy string // of a row that is too old: the agent whose outage has delayed it, or ""
}

// classifier classifies the rows of one Observation.
type classifier struct {
	*Observation
	features       Features
	oldest, newest int64 // of what is current, and of what was read before the clock was set back
}

func newClassifier(obs *Observation, features Features) classifier {
	c := classifier{Observation: obs, features: features, oldest: unset, newest: never}
	if obs.Tick > 0 && obs.MaxAge > 0 {
		c.oldest = obs.Tick - obs.MaxAge
	}
	if obs.Tick > 0 && obs.Future > 0 {
		c.newest = obs.Tick + obs.Future
	}
	return c
}

// clockError notes the time of a row, and returns by how much the clock of its device is proven to be behind.
func (c *classifier) clockError(l *lag, stamp int64) int64 {
	switch {
	case c.Replayed:
	case stamp >= c.oldest:
		*l = lag{} // it was late for once
	case c.StuckClocks:
		return l.seeStuck(c.Tick-stamp, c.Tick)
	default:
		return l.see(c.Tick-stamp, c.Tick)
	}
	return 0
}

// classify classifies a row of a key. stamp is its own time, and x.at is that with the clockError added.
func (c *classifier) classify(key *key, x *reading, sender string, stamp int64) arrival {
	t := x.at
	in := arrival{at: t, sender: sender}
	overtaken := t < key.Last() && key.Last() <= c.newest
	laneUnknown := c.Agent == nil && c.Delayed != nil // rows of a table, in an entry that brings a backlog
	switch {
	case c.waited(key, stamp):
		in.class = classWaited
		in.at = max(t, c.oldest, key.Last()) // the clock of the rule has moved on
	case c.Replayed || t < c.oldest || overtaken && laneUnknown && c.features.Episodes:
		return c.late(classBacklog, x.row, sender, stamp)
	case !overtaken:
		in.setsBack = t < key.Last()
	case !c.features.DeviceTime || c.Windows || !x.informs():
		in.class = classDisordered
		return in
	case t < key.recovery.decided:
		return c.late(classOvertaken, x.row, sender, stamp)
	default: // nothing that came before it has said more
		in.at = key.Last()
	}
	if c.overtakes(sender) {
		in.class = classOvertaking
	}
	return in
}

// delayOf measures the delay of a current reading. clock is that of its rule.
func (c *classifier) delayOf(at, clock int64) delay {
	if c.Tick == 0 || c.Windows {
		return delay{}
	}
	return delay{by: c.Tick - at, trails: at < clock && (c.Timely == nil || !c.Timely(at))}
}

func (c *classifier) waited(key *key, stamp int64) bool {
	old := c.Replayed || stamp < c.oldest
	return old && c.Timely != nil && stamp >= key.recovery.decided && c.Timely(stamp)
}

func (c *classifier) overtakes(agent string) bool { return c.Overtakes != nil && c.Overtakes(agent) }

// late classifies a row that is too old for the live alert.
func (c *classifier) late(class class, i int, sender string, stamp int64) arrival {
	in := arrival{class: class, at: stamp, sender: sender}
	if c.Delayed != nil {
		in.delayedBy = c.Delayed(i)
	}
	if !c.Replayed && c.overtakes(sender) {
		in.class = classResent
	}
	return in
}
