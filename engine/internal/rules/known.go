package rules

import (
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/lists"
	"signalbox/engine/stream"
)

// NeedsHistory reports whether the next version of a rule with absent_for lacks the keys that were heard before it:
// it starts empty, or it has just got include_overdue. next are all rules after the change.
func (r *Runner) NeedsHistory(p *Rule, next []Rule) bool {
	if p.AbsentFor == 0 {
		return false
	}
	if i := r.Find(*p.label); i >= 0 {
		was := &r.rules[i]
		return !slices.Equal(r.set.By(i), lists.Map(p.By, alert.LabelName)) || (p.IncludeOverdue && !was.IncludeOverdue)
	}

	renamed := func(was Rule) bool {
		stays := slices.ContainsFunc(next, func(is Rule) bool { return *is.label == *was.label })
		return !stays && len(alert.Changes(was.Rule.Rule, p.Rule.Rule)) == 0
	}
	return !slices.ContainsFunc(r.rules, renamed)
}

// AddKnown lets a rule expect readings of the keys that a replay has heard. What changes is in the next entry.
func (r *Runner) AddKnown(rule int, list []alert.KnownKey, parked func(agent string) bool) error {
	p, now := &r.rules[rule], r.host.Clock().Now
	keys, readings := r.set.AddKnown(rule, list, now, parked)
	if !r.tracksResults(p) {
		return nil
	}

	// A key may have lost its row since the replay.
	re := alert.Reevaluation{At: now, Oldest: now - lastDay, NoDataAfter: r.sources(rule).noDataAfter,
		Joined: strings.Join(p.reeval.static, ", "), TracksResults: true}
	return r.evaluate(p, r.host.Catalog(), keys, readings, func(keys []int32, res *stream.Result) {
		r.Queue(r.set.Reevaluate(rule, keys, res.Rows, res.From, re))
	})
}
