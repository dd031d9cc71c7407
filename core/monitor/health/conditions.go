package health

import (
	"context"
	"maps"
	"slices"
	"time"

	"signalbox/core/fsm"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
)

// A condition is a problem that an operator should know about (see package condition). The leader writes conditions to
// the stream $conditions, on which alert rules fire. A new leader does not know what its predecessor has written, so it
// inherits the conditions from the active alerts. A condition grows when a further device joins it, and its alert then
// notifies again, which is called a repeat.

const (
	// rewordEvery limits how often a changed message is reported, because counts in it may grow all the time.
	rewordEvery = 5 * time.Minute
	// inheritFor is how long a new leader leaves the previous leader's alerts alone while it rediscovers their causes.
	inheritFor = 3 * time.Minute
	// Devices that join a firing alert are notified together. The pause between two notifications doubles from
	// minRepeatPause to maxRepeatPause, so that a fault which spreads through a fleet makes few messages.
	minRepeatPause = 5 * time.Minute
	maxRepeatPause = time.Hour
)

// conditionRows is the leader's memory of what it has written to $conditions.
type conditionRows struct {
	began   time.Time                   // when written was last rebuilt from the active alerts
	written map[string]writtenCondition // by key; nil if it must be rebuilt
	repeats map[string]repeated         // by key
}

// repeated is what the leader knows of the notifications of a firing alert.
type repeated struct {
	upTo  time.Time     // the devices that had joined by then have been notified
	pause time.Duration // the minimum time between the last notification and the next
}

// writtenCondition is a condition as it was last written to $conditions.
type writtenCondition struct {
	condition.Condition
	notifies bool
	at       time.Time // when it was written; zero if it was inherited from an active alert
}

// reportConditions writes a row for each condition that has started, changed or ended.
func (r *reporter) reportConditions(ctx context.Context) error {
	if r.Conditions == nil || !r.Machine.Has(ddl.ConditionsStream) {
		return nil
	}

	now := r.Clock()
	rows := column.NewBatch(fsm.ConditionsSchema, 0)
	before := r.conditions.written
	next := map[string]writtenCondition{}
	if before == nil {
		before = r.inheritedConditions()
		r.conditions.began = time.Now()
	}
	// An inherited condition is left as it is for inheritFor, because this leader may not have found its cause yet.
	waits := func(w writtenCondition) bool { return w.at.IsZero() && time.Since(r.conditions.began) < inheritFor }

	// Write the conditions that are new or have changed, and repeat old ones from time to time.
	list := condition.Fold(r.Conditions(), condition.MaxAlerts, now)
	repeats := r.dueRepeats(list, now)
	for _, c := range list {
		was, known := before[c.Key()]
		is := writtenCondition{c, c.Notifies(now), time.Now()}
		age := time.Since(was.at)
		reworded := age >= rewordEvery && c.Message != was.Message
		due := is.notifies != was.notifies || age >= reportAgain || reworded
		_, grown := repeats[c.Key()]
		keepsInherited := known && waits(was) && !is.notifies
		if (!due && !grown) || keepsInherited {
			next[c.Key()] = was
			continue
		}
		next[c.Key()] = is
		rows.AppendRow(fsm.ConditionRow(c, true, now)...)
	}

	// End the conditions that no longer hold.
	for _, key := range slices.Sorted(maps.Keys(before)) {
		switch _, holds := next[key]; {
		case holds:
		case waits(before[key]):
			next[key] = before[key]
		default:
			rows.AppendRow(fsm.ConditionRow(before[key].Condition, false, now)...)
		}
	}

	err := r.submit(ctx, rows)
	r.conditions.written = next
	if err != nil {
		r.conditions.written = nil // the next report rebuilds it from the alerts, which show which rows have arrived
		return err
	}

	// Repeat notifications after the rows are written, so that they have the new message.
	for _, key := range slices.Sorted(maps.Keys(repeats)) {
		action := alert.Action{Do: alert.DoRepeat, Match: []string{"id=" + repeats[key].alertID}, Why: "it affects more now"}
		if _, err := r.Submit.Submit(ctx, fsm.AlertActionItem(action)); err != nil {
			return err
		}
		r.conditions.repeats[key] = repeats[key].repeated
	}
	return nil
}

// dueRepeat is an alert that must notify again, with the state to remember once it has.
type dueRepeat struct {
	alertID string
	repeated
}

// dueRepeats returns, by key, the conditions that have grown since their built-in alert last notified. The time of an
// alert's last transition is replicated, so a new leader neither misses nor repeats a device.
func (r *reporter) dueRepeats(list []condition.Condition, now time.Time) map[string]dueRepeat {
	if r.GrownAt == nil || !feature.At(r.Machine.Level()).Has(feature.FurtherDevices) {
		return nil
	}

	known := map[string]repeated{}
	grown := map[string]time.Time{}
	for _, c := range list {
		last := r.conditions.repeats[c.Key()]
		known[c.Key()] = last
		if at := r.GrownAt(c.Key()); c.Notifies(now) && at.After(last.upTo) {
			grown[c.Key()] = at
		}
	}
	r.conditions.repeats = known
	if len(grown) == 0 {
		return nil
	}

	due := map[string]dueRepeat{}
	active, _, _ := r.Machine.Alerts(0)
	for _, a := range active {
		c := conditionOf(a.Labels)
		at, hasGrown := grown[c.Key()]
		if !hasGrown || a.State != alert.Firing {
			continue
		}
		if a.Group != builtInGroup || a.Rule != c.Code.Class().Alert() {
			continue
		}

		notified := time.UnixMicro(a.Since)
		pause := max(known[c.Key()].pause, minRepeatPause)
		// The device joined long after the last notification, so this is a new incident and the pause starts over.
		if at.Sub(notified) > maxRepeatPause {
			pause = minRepeatPause
		}
		switch {
		case !at.After(notified): // the last notification already came after the device joined
			known[c.Key()] = repeated{at, pause}
		case now.Sub(notified) >= pause:
			due[c.Key()] = dueRepeat{a.ID, repeated{at, min(2*pause, maxRepeatPause)}}
		}
	}
	return due
}

// conditionOf returns the condition that the labels of an alert identify. Only Code and Subject are set.
func conditionOf(labels []alert.Label) (c condition.Condition) {
	for _, l := range labels {
		switch l.Name {
		case "code":
			c.Code = condition.Code(l.Value)
		case "subject":
			c.Subject = l.Value
		}
	}
	return c
}

// inheritedConditions reconstructs, by key, the conditions for which a rule on $conditions has an active alert.
func (r *reporter) inheritedConditions() map[string]writtenCondition {
	readers := map[[2]string]bool{}
	for _, rule := range r.Machine.Rules() {
		readers[[2]string{rule.Group, rule.Name}] = rule.Reads(ddl.ConditionsStream)
	}

	found := map[string]writtenCondition{}
	active, _, _ := r.Machine.Alerts(0)
	for _, a := range active {
		if c := conditionOf(a.Labels); readers[[2]string{a.Group, a.Rule}] && c.Code != "" {
			c.Message = c.Subject + ": " + c.Code.Info().Meaning
			found[c.Key()] = writtenCondition{Condition: c, notifies: true}
		}
	}
	return found
}
