package recompute

import (
	"context"
	"time"

	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/core/recompute/replay"
	"signalbox/engine"
)

// shortLookbacks are tried before all of history when the replay is limited to single devices.
var shortLookbacks = []time.Duration{2 * time.Hour, 4 * 24 * time.Hour}

// probeRuns answers a RunQuery without a TTL. No pause ends such a partition, so a trial replay finds out how far its
// rows look back.
func probeRuns(ctx context.Context, view *history.View, catalog *engine.Plan, imports job.Imports,
	q RunQuery) (runs Runs, err error) {
	probe := catalog.NewProbe(q.Table, q.Partitions, q.Groups)
	try := func(from int64) error {
		run, err := replay.New(catalog, replay.Options{Imports: imports,
			Branch: engine.BranchOptions{Next: true, Names: []string{q.Table}, From: from, To: q.Needed.To, Groups: q.Groups},
			See:    func(*engine.Input, *engine.Output) error { return nil }})
		if err != nil {
			return err
		}
		probe.Watch(run.Engine, from)
		return run.Feed(ctx, view, 0)
	}

	for _, back := range shortLookbacks {
		from := q.Needed.From - back.Microseconds()
		if from <= q.Start || q.Groups.Column == "" {
			break
		}
		if err := try(from); err != nil || probe.Suffices(q.Needed.From) {
			return Runs{From: from}, err
		}
	}

	runs.From = q.Start
	if q.Start != 0 {
		err = try(q.Start)
		runs.Uncovered, runs.Ongoing = probe.Uncovered()
		runs.Vanished = probe.Vanished()
	}
	return runs, err
}

// probeLate counts the rows that tables without a bound drop as late, in a trial of an action's replay.
func probeLate(ctx context.Context, view *history.View, catalog *engine.Plan, imports job.Imports,
	a *Action) (late uint64, err error) {
	o := replay.Options{Imports: imports, Sorted: a.Sorted}
	o.Ordered, _ = view.End()
	o.Branch = engine.BranchOptions{Next: true, Names: []string{a.Name()}, From: a.Read.From, To: a.Read.To, Groups: a.Groups}
	o.See = func(_ *engine.Input, out *engine.Output) error {
		for i := range out.Late {
			if table := catalog.Next.Find(out.Late[i].Query); table != nil && table.LacksBound {
				late++
			}
		}
		return nil
	}

	run, err := replay.New(catalog, o)
	if err != nil {
		return 0, err
	}
	err = run.Feed(ctx, view, 0)
	return late, err
}
