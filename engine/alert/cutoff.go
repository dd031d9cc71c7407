package alert

import (
	"cmp"
	"slices"

	"signalbox/engine/column/codec"
	"signalbox/internal/feature"
)

// A gateway that connects for the first time may send states that are days old, and must not raise alerts for them.
// Neither may an old row restart an alert that a user has closed. This file filters out such rows. A rule "watches" a
// key from the time at which both the rule is declared and the key's agent has first connected; see Set.Watch.

// cutoff is the time before which a late row starts no alert. That is when the rule began to watch the key's agent, or
// when the key was last closed or retired. Most keys need no cutoff.
//
// Three kinds of row with an earlier timestamp still count:
//   - the backlog of an outage, unless the row had been evaluated before the key was closed;
//   - the readings of a device whose clock is behind, which ageTracker recognizes;
//   - a changed value under the newest timestamp. Classifying it as live requires the message with that timestamp.
type cutoff struct {
	at        int64 // unset if the struct exists only to hold newest
	evaluated int64 // the value of key.decided when the key was closed

	ages ageTracker

	// newest saves the message with the newest timestamp while key.message holds an older one. It is empty if
	// newest.first is 0.
	newest lastMessage
}

func newCutoff() *cutoff { return &cutoff{at: unset, evaluated: unset} }

func (c *cutoff) isSet() bool { return c != nil && c.at != unset }

func (c *cutoff) clone() *cutoff {
	if c == nil {
		return nil
	}
	x := *c
	x.newest = c.newest.clone()
	return &x
}

func (c *cutoff) fields(f *codec.Fields) {
	f.Pass(&c.at, &c.evaluated)
	c.ages.fields(f)
	c.newest.fields(f)
}

// cutOff sets the cutoff of a key that is being closed or retired.
func (a instance) cutOff(now int64) {
	if !a.rule.features().Has(feature.AlertCutoffs) {
		return
	}

	c := &cutoff{at: now, evaluated: a.decided}
	c.ages.last = ageSample{a.message.first - a.message.stamp, a.message.first}
	if a.cutoff != nil {
		c.newest = a.cutoff.newest
	}
	a.cutoff = c

	if v := a.recovery.verdict; v != nil && v.upload {
		a.recovery.dropVerdict()
	}
}

// precedesCutoff reports whether a late row, although it is the newest of its key, describes a state from before the
// cutoff and must be ignored. It may create or advance the key's cutoff.
func (o *observer) precedesCutoff(a instance, x *reading, in *arrival) bool {
	// first says that no reading has decided the key's state yet.
	first := a.decided == 0
	if !o.features.Has(feature.AlertCutoffs) {
		since := o.newestWatch(a.rule, in)
		return first && x.at < since && !o.isOutage(x, in, since)
	}

	// Find since when the rule has watched the key. For a rule declared before feature.NewestRow, the recorded time is
	// only that of the upgrade, and a live reading proves that the key was watched earlier.
	watchedEarlier := a.rule.declared == 0 && a.Last() != unset && in.decides > a.decided
	var since int64
	switch {
	case first:
		since = o.newestWatch(a.rule, in)
	case a.Active(), watchedEarlier && !a.cutoff.isSet():
		return false
	default:
		since = o.oldestWatch(a.rule, in)
	}

	// The cutoff is the later of that time and the last close.
	at := since
	end := x.at
	if c := a.cutoff; c != nil {
		if in.decides <= c.evaluated && !o.Windows && !in.open {
			return true
		}
		at = max(at, c.at)
	}
	if o.Windows && !in.open && !first {
		end = later(x.at, o.NoDataAfter) // x.at may be the start of the window
	}
	if end >= at || o.isOutage(x, in, since) {
		return false
	}

	// The row precedes the cutoff, unless the device's clock turns out to be behind.
	if a.cutoff == nil {
		a.cutoff = newCutoff()
	}
	a.cutoff.at = at
	return !a.cutoff.ages.observe(ageSample{o.Tick - x.at, o.Tick}, o.features)
}

// isOutage reports whether a row belongs to the backlog of an outage, rather than to old data that an agent found when
// it first started.
func (o *observer) isOutage(x *reading, in *arrival, watchedSince int64) bool {
	recentBacklog := in.delayedBy != "" && later(x.at, o.NoDataAfter) >= o.Tick
	laterOutage := o.Replayed && watchedSince < o.Tick-o.MaxAge
	return recentBacklog || laterOutage
}

// eachWatch calls f, for each possible sender of a row, with the time at which that agent first connected. It passes 0
// for an unknown agent.
func (o *observer) eachWatch(r *ruleState, in *arrival, f func(since int64)) {
	include := func(agent string) {
		if agent != "" {
			f(r.set.watched[agent])
		}
	}
	include(in.sender)
	if o.Senders != nil {
		o.Senders(include)
	}
}

// newestWatch returns the time since which the rule has watched all the agents that may have sent a row.
func (o *observer) newestWatch(r *ruleState, in *arrival) int64 {
	newest := r.declared
	o.eachWatch(r, in, func(since int64) { newest = max(newest, cmp.Or(since, o.Tick)) })
	return newest
}

// oldestWatch returns the time since which the rule has watched any agent that may have sent a row. Using it keeps a
// new agent from cutting off the keys of other agents.
func (o *observer) oldestWatch(r *ruleState, in *arrival) int64 {
	oldest := int64(never)
	o.eachWatch(r, in, func(since int64) { oldest = min(oldest, since) })
	if oldest == never {
		return r.declared
	}
	return max(oldest, r.declared)
}

// recallMessage prepares k.message for a row with the given timestamp. A gateway may repeat the states of several
// sensors under one key, each with its own timestamp. So that the older ones do not make the key forget the newest
// message, that message is saved in the cutoff.
func (k *key) recallMessage(stamp int64) {
	older := stamp < k.message.stamp
	if k.cutoff == nil && older && k.Active() { // The alert may be closed next.
		k.cutoff = newCutoff()
	}

	switch c := k.cutoff; {
	case c == nil:
		// Without a cutoff, there is nowhere to save the message.
	case c.newest.first == 0:
		// Nothing is saved yet. Save the current message before an older one replaces it.
		if older {
			c.newest = k.message.clone()
		}
	case stamp >= c.newest.stamp:
		// The newest timestamp is back, or has been superseded. The saved message matters only if it precedes the
		// cutoff.
		if c.newest.stamp < c.at {
			k.message = c.newest
		}
		c.newest = lastMessage{}
	}
}

// Watch records that an agent is connected. Only the first call for an agent has an effect.
func (s *Set) Watch(agent string, now int64) {
	if _, known := s.watched[agent]; !known && s.features.Has(feature.NewestRow) {
		s.watched[agent] = now
	}
}

// watchedFields encodes or decodes Set.watched, sorted by agent.
func watchedFields(f *codec.Fields, watched map[string]int64) {
	var agents []string
	for agent := range watched { // unordered: sorted below
		agents = append(agents, agent)
	}
	slices.Sort(agents)
	codec.List(f, &agents, func(agent *string) {
		since := watched[*agent]
		f.Pass(agent, &since)
		if f.R != nil {
			watched[*agent] = since
		}
	})
}
