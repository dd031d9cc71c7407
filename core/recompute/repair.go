package recompute

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/routine"
)

// A backlog records the readings that came too late for a table. It is repaired once it has stopped growing, and in
// parts if it never stops.
const (
	backlogQuiet      = 5 * time.Second  // time without growth after which a backlog is due
	backlogWait       = 30 * time.Second // age at which it is due even if it still grows
	backlogWaitsAgent = 15 * time.Minute // that age while one of its agents is still delivering
)

// After a repair, the next one waits repairPause times as long as that repair took, within the two bounds.
const (
	repairPause          = 9
	minRepairPause       = 15 * time.Second
	maxRepairPause       = time.Hour
	backlogCheckInterval = time.Second // the pause if no backlog was due
)

// RunRepairs repairs backlogs one after another until ctx ends. One node of a cluster should run it.
func (r *Runner) RunRepairs(ctx context.Context, log *slog.Logger) {
	for wait := backlogCheckInterval; routine.Pause(ctx, wait); {
		began := time.Now()
		tables, err := r.Repair(ctx)

		wait = backlogCheckInterval
		if tables != nil {
			wait = min(max(repairPause*time.Since(began), minRepairPause), maxRepairPause)
		}

		// An outdated repair has yielded to another command without doing its work, so it is retried soon.
		if errors.Is(err, ddl.ErrOutdated) {
			wait = min(wait, minRepairPause)
		} else if err != nil && ctx.Err() == nil && !errors.Is(err, errCanceled) {
			names := strings.Join(tables, ", ")
			log.Warn(fmt.Sprintf("the repair of %s has failed: %v", names, err), "table", names)
			for _, table := range tables {
				r.repairFailures.Store(table, err.Error())
			}
		} else if err == nil {
			for _, table := range tables {
				r.repairFailures.Delete(table)
			}
		}
	}
}

// RepairFailure returns why the last repair of a table on this node failed, or "".
func (l *Local) RepairFailure(table string) string {
	stored, _ := l.repairFailures.Load(table)
	why, _ := stored.(string)
	return why
}

// Repair runs one job if a backlog is due and no other job conflicts with it. It returns the tables of that job.
func (r *Runner) Repair(ctx context.Context) (tables []string, err error) {
	period, missed := nextRepair(r.State.Backlogs(), r.State.Clock())
	if missed == nil || r.History == nil || r.Sinks.Store.Queries == nil {
		return nil, nil
	}

	c := Command{Request: Request{Request: job.Request{Cause: job.Repair, Range: period}}}
	if c.Catalog, err = r.State.Plan(ddl.Change{}); err != nil {
		return missed, err
	}

	affected := append(c.Catalog.Readers(missed), missed...)
	unaffected := func(name string) bool { return !slices.Contains(affected, name) }
	c.Tables = slices.DeleteFunc(c.Catalog.Next.Names(), unaffected)

	delays := r.Delaying(c.Request.Request, c.Catalog)
	if slices.ContainsFunc(r.State.Jobs(), func(j job.Job) bool { return delays(&j) }) {
		return nil, nil
	}

	_, err = r.Do(ctx, c)
	return c.Tables, err
}

// nextRepair picks the due backlog that has waited longest. Other backlogs that are near it in event time share its
// job. It returns their period and their tables, which are nil if no backlog is due.
func nextRepair(all []fsm.Backlog, now int64) (period engine.Period, tables []string) {
	var first *fsm.Backlog
	for i := range all {
		if b := &all[i]; isDue(b, now) && (first == nil || b.Arrived < first.Arrived) {
			first = b
		}
	}
	if first == nil {
		return engine.Never(), nil
	}

	period = first.Times()
	// Widening the period may bring another backlog into reach, so repeat once per backlog.
	for range all {
		near := engine.Period{From: period.From - engine.BacklogGap, To: period.To + engine.BacklogGap}
		for i := range all {
			if times := all[i].Times(); times.Overlaps(near) {
				period = period.Hull(times)
			}
		}
	}

	for i := range all {
		if all[i].Times().Overlaps(period) {
			tables = append(tables, all[i].Table)
		}
	}
	return period, tables
}

func isDue(b *fsm.Backlog, now int64) bool {
	since := func(t int64) time.Duration { // the clock may have been set back
		return time.Duration(max(now-t, t-now)) * time.Microsecond
	}
	if b.Delivering {
		return since(b.Arrived) >= backlogWaitsAgent
	}
	return since(b.Updated) >= backlogQuiet || since(b.Arrived) >= backlogWait
}
