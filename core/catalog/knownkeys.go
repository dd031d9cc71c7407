package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/history"
	"signalbox/core/recompute"
	"signalbox/core/recompute/replay"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
	"signalbox/internal/panics"
	"signalbox/internal/wording"
)

// A rule with absent_for alerts when a device falls silent, so it must know which devices to expect. A rule that starts
// without state gets them from a search of history. The search runs after the change is committed, so that no reading
// falls between history and the running rule. If it fails, that is only a warning.

// Bounds of the search for the devices of one rule.
const (
	maxRecentSearch  = 10 * time.Minute // for the whole search; older devices get this long unless they are only named
	maxOverdueSearch = 3 * time.Second  // for devices that were last heard before absent_for, if they are only named
	lateFeedMargin   = time.Minute      // how much older than its arrival a reading may be
	searchGrowth     = 4                // the factor by which each further replay reaches back
	maxNamedDevices  = 10
)

// How long a request waits for the searches of all its rules.
const (
	maxPreviewSearch = 4 * time.Second  // for a plan
	maxSearchWait    = 10 * time.Second // after the commit
)

var errPreviewEnded = errors.New("the time for the plan is over")

// keySearch finds the keys of one rule in history.
type keySearch struct {
	plan *engine.Plan
	rule *ddl.Rule
	view *history.View
	now  int64 // µs

	found map[string]bool // the IDs of keys
	keys  []alert.KnownKey
	from  int64 // the event time back to which history has been read; 0 before the first replay
}

// previewKnownKeys adds to the plan of a dry run which devices its new absent_for rules would expect. The answer waits
// for this, so all rules together get only maxPreviewSearch.
func (c *Catalog) previewKnownKeys(ctx context.Context, p *engine.Plan) {
	ids := p.RulesNeedingHistory()
	for _, id := range ids {
		share, cancel := context.WithTimeoutCause(ctx, maxPreviewSearch/time.Duration(len(ids)), errPreviewEnded)
		c.findKnownKeys(share, p, p.Step(ddl.KindAlert, id))
		cancel()
	}
}

// addKnownKeys makes newly committed rules expect the devices in history, and reports them in the rules' steps. The
// search continues in the background if it takes long, or if the caller disconnects.
func (c *Catalog) addKnownKeys(ctx context.Context, ids []string, steps []ddl.Step) {
	unloaded := c.unloadedTables(ids)
	var waiting, last []*ddl.Step
	for i := range steps {
		switch step := &steps[i]; {
		case step.Kind != ddl.KindAlert || !slices.Contains(ids, step.Name):
		case unloaded[step.Name] != nil:
			// A rule that waits for a first poll is searched last, so that a failing source does not delay the others.
			last = append(last, step)
		default:
			waiting = append(waiting, step)
		}
	}
	waiting = append(waiting, last...)
	if len(waiting) == 0 {
		return
	}

	// The searches can outlive the request, so they write to their own steps.
	copies := lists.Map(waiting, func(step *ddl.Step) ddl.Step { return ddl.Step{Kind: step.Kind, Name: step.Name} })
	results := make(chan ddl.Step, len(copies))
	c.keySearches.start(ctx, func(ctx context.Context) {
		for _, step := range copies {
			if err := c.submitKnownKeys(ctx, &step, unloaded[step.Name]); err != nil {
				warnOfUnknownKeys(&step, err)
			}
			c.logKnownKeys(&step)
			results <- step
		}
	})
	awaitSearches(ctx, waiting, results)
}

// unloadedTables maps each rule to the tables that it joins and that are waiting for their first poll. A search before
// that poll would find no device with a row in them.
func (c *Catalog) unloadedTables(ids []string) map[string][]string {
	if len(ids) == 0 || c.History == nil {
		return nil
	}
	p, err := c.State.Plan(ddl.Change{})
	if err != nil {
		return nil // each search will report this error
	}

	unloaded := map[string][]string{}
	for _, rule := range p.Next.Rules {
		if !slices.Contains(ids, rule.ID()) {
			continue
		}

		tables := recompute.Unloaded(c.State, rule.Reads)
		if len(tables) > 0 && readingsOf(c.History(), p.Streams(rule.Sources)) > 0 {
			unloaded[rule.ID()] = tables
		}
	}
	return unloaded
}

// awaitSearches copies each result into its step, for at most maxSearchWait. Results arrive in the order of steps.
func awaitSearches(ctx context.Context, steps []*ddl.Step, results <-chan ddl.Step) {
	ctx, cancel := context.WithTimeout(ctx, maxSearchWait)
	defer cancel()

	for i, step := range steps {
		select {
		case result := <-results:
			if result.Reason != "" {
				step.Because(result.Reason)
			}
			if result.Warning != "" {
				warnStep(step, result.Warning)
			}
		case <-ctx.Done():
			for _, step := range steps[i:] {
				warnStep(step, "the rule runs, but the node is still searching history for devices that are silent "+
					"already, and will log the result; a restart before then ends the search")
			}
			return
		}
	}
}

func (c *Catalog) logKnownKeys(step *ddl.Step) {
	const message = "the search of history for the devices of a rule has ended"
	switch {
	case c.Log == nil:
	case step.Warning != "":
		c.Log.Warn(message, "rule", step.Name, "found", step.Reason, "warning", step.Warning)
	case step.Reason != "":
		c.Log.Info(message, "rule", step.Name, "found", step.Reason)
	}
}

// submitKnownKeys waits for the first poll of the tables in unloaded, searches history for the devices of one rule, and
// commits them.
func (c *Catalog) submitKnownKeys(ctx context.Context, step *ddl.Step, unloaded []string) (err error) {
	defer panics.From(ctx).Recover("a search of history", &err)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if c.awaitPolls(ctx, unloaded, maxRecentSearch) != nil {
		return fmt.Errorf("%s had no good poll yet", wording.Few(unloaded, maxNamedTables))
	}

	p, err := c.State.Plan(ddl.Change{})
	if err != nil {
		return err
	}
	for _, item := range c.findKnownKeys(ctx, p, step) {
		if _, err := c.submit(ctx, item); err != nil {
			return err
		}
	}
	return nil
}

// findKnownKeys describes the devices of a rule in its step, and returns the items that make the rule expect them.
func (c *Catalog) findKnownKeys(ctx context.Context, p *engine.Plan, step *ddl.Step) []fsm.Item {
	at := slices.IndexFunc(p.Next.Rules, func(r *ddl.Rule) bool { return r.ID() == step.Name })
	if at < 0 || c.History == nil {
		return nil
	}

	s := keySearch{plan: p, rule: p.Next.Rules[at], view: c.History(), found: map[string]bool{}}
	_, s.now = s.view.End()
	streams := p.Streams(s.rule.Sources)
	if readingsOf(s.view, streams) == 0 {
		return nil
	}

	switch err := s.run(ctx); {
	case errors.Is(err, errPreviewEnded):
		warnStep(step, "this plan may not name all devices that are silent already, because history is large; "+
			"the search continues after the rule is applied")
	case errors.Is(err, context.DeadlineExceeded) && s.from != 0:
		warnStep(step, "history was searched only back to "+formatTime(s.from)+", so devices that have been silent since "+
			"before then are neither named nor watched")
	case err != nil:
		warnOfUnknownKeys(step, err)
	}

	expected, overdue := c.splitOverdue(&s)
	if len(expected) > 0 {
		step.Because("expects " + wording.Few(keyNames(expected), maxNamedDevices) + ", known from history")
	}

	names := wording.Few(keyNames(overdue), maxNamedDevices)
	switch {
	case len(overdue) == 0:
	case s.rule.AlertsOverdue(p.Features()):
		warnStep(step, "already silent for longer than absent_for, and alerting now: "+names)
		expected = append(expected, overdue...)
	default:
		warnStep(step, "already silent for longer than absent_for, and not watched until they send again: "+names+
			"; to alert for them now, set include_overdue: true in the rule")
	}
	return fsm.KnownKeysItems(&s.rule.Rule, expected)
}

func keyNames(keys []alert.KnownKey) []string {
	names := lists.Map(keys, func(key alert.KnownKey) string { return key.Name() })
	slices.Sort(names)
	return names
}

func warnOfUnknownKeys(step *ddl.Step, err error) {
	warnStep(step, fmt.Sprintf("it may miss devices that are silent already, because it could not learn them from "+
		"history (%v); it watches each device from its next reading", err))
}

func warnStep(step *ddl.Step, text string) {
	if step.Warning != "" {
		step.Warning += "; "
	}
	step.Warning += text
}

// splitOverdue separates the keys that have been silent for longer than absent_for from the others. It leaves out the
// keys of retired agents. For a parked agent, silence counts only until the agent was parked.
func (c *Catalog) splitOverdue(s *keySearch) (expected, overdue []alert.KnownKey) {
	retired, parked := c.State.IdleAgents()

	for _, key := range s.keys {
		until, isParked := parked[key.Agent]
		if !isParked {
			until = s.now
		}
		switch {
		case retired[key.Agent]:
		case until-key.Heard() > s.rule.AbsentFor:
			overdue = append(overdue, key)
		default:
			expected = append(expected, key)
		}
	}
	return expected, overdue
}

// run replays the last absent_for, and then ever longer periods before it, until it reaches the start of history or
// runs out of time.
func (s *keySearch) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxRecentSearch)
	defer cancel()
	reach := s.rule.AbsentFor + lateFeedMargin.Microseconds()
	if err := s.replayBackTo(ctx, s.now-reach); err != nil {
		return err
	}

	if !s.rule.AlertsOverdue(s.plan.Features()) {
		ctx, cancel = context.WithTimeout(ctx, maxOverdueSearch)
		defer cancel()
	}
	for s.from > max(s.view.Oldest(), 1) {
		reach *= searchGrowth
		if err := s.replayBackTo(ctx, s.now-reach); err != nil {
			return err
		}
	}
	return nil
}

// replayBackTo replays the readings between from and s.from, and adds the keys that are new. Imported readings do not
// count, and every reading is joined with the current rows of static tables.
func (s *keySearch) replayBackTo(ctx context.Context, from int64) error {
	if from <= s.view.Oldest() {
		from = 1 // the first entry may have older readings
	}

	o := replay.Options{Sorted: engine.Never()}
	o.Branch = engine.BranchOptions{Next: true, Names: []string{s.rule.ID()}, From: from, To: s.from}
	for _, r := range s.plan.Next.Relations {
		if r.Kind == ddl.KindStatic {
			o.Fixed = append(o.Fixed, r.Name)
		}
	}
	o.See = func(*engine.Input, *engine.Output) error { return nil }

	run, err := replay.New(s.plan, o)
	if err != nil {
		return err
	}
	if err := run.Feed(ctx, s.view, 0); err != nil {
		return err
	}

	for _, key := range s.plan.KnownKeys(run.Engine, s.rule.ID()) {
		if !s.found[key.ID()] {
			s.found[key.ID()] = true
			s.keys = append(s.keys, key)
		}
	}
	s.from = from
	return nil
}
