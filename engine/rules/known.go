package rules

import (
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/stream"
	"signalbox/internal/lists"
)

// NeedsHistory reports whether the next version p of a rule with absent_for needs to get its expected keys from
// history. That is the case if it starts empty, or if it has just gained include_overdue. next lists all rules after
// the change.
func (r *Runner) NeedsHistory(p *Rule, next []Rule) bool {
	if p.AbsentFor == 0 {
		return false
	}
	if i := r.Find(*p.label); i >= 0 {
		was := &r.rules[i]
		gainsOverdue := (p.IncludeOverdue && !was.IncludeOverdue) || (was.IgnoreOverdue && !p.IgnoreOverdue)
		return !slices.Equal(r.set.By(i), lists.Map(p.By, alert.LabelName)) || gainsOverdue
	}

	// A renamed rule keeps its keys.
	renamed := func(was Rule) bool {
		stays := slices.ContainsFunc(next, func(is Rule) bool { return *is.label == *was.label })
		return !stays && len(alert.Changes(was.Rule.Rule, p.Rule.Rule)) == 0
	}
	return !slices.ContainsFunc(r.rules, renamed)
}

// AddKnown makes a rule expect readings for the keys that a replay has seen. The resulting transitions appear in the
// output of the next entry.
func (r *Runner) AddKnown(rule int, list []alert.KnownKey, parked func(agent string) bool) error {
	p := &r.rules[rule]
	now := r.host.Clock().Now
	keys, readings := r.set.AddKnown(rule, list, now, parked)
	if !r.tracksResults(p) {
		return nil
	}

	// Evaluate the join again, because a key may have lost its row in the joined table since the replay.
	re := alert.Reevaluation{At: now, Oldest: now - maxReconsideredAge, NoDataAfter: r.sources(rule).noDataAfter,
		Joined: strings.Join(p.reeval.static, ", "), TracksResults: true}
	return r.evaluate(p, r.host.Catalog(), keys, readings, func(keys []int32, res *stream.Result) {
		r.Queue(r.set.Reevaluate(rule, keys, res.Rows, res.From, re))
	})
}
