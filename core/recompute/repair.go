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
	"signalbox/internal/lists"
	"signalbox/internal/routine"
)

// A backlog records the readings that came too late for a table. It is repaired once it has stopped growing, and in
// parts if it never stops. See also backoff.go.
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
	period, backlogs := r.nextRepair()
	if backlogs == nil || r.History == nil || r.Sinks.Store.Queries == nil {
		return nil, nil
	}
	missed := lists.Map(backlogs, func(b fsm.Backlog) string { return b.Table })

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
	if transient(err) || errors.Is(err, ddl.ErrOutdated) {
		return c.Tables, err
	}

	for _, b := range backlogs {
		if err != nil { // a failed repair backs off too, but has included no reading that could be repeated
			b.Backlog = engine.Backlog{Table: b.Table, Missed: b.Missed, Arrived: b.Arrived}
		}
		r.backoff.noteRepair(&b, r.State.Clock())
	}
	return c.Tables, err
}

// nextRepair picks the due backlog that has waited longest. Other backlogs that are near it in event time share its
// job. It returns their period and the backlogs, which are nil if none is due.
func (r *Runner) nextRepair() (period engine.Period, backlogs []fsm.Backlog) {
	all := r.State.Backlogs()
	now := r.State.Clock()

	var first *fsm.Backlog
	for i := range all {
		b := &all[i]
		if isDue(b, now) && !r.backoff.postpones(b, now) && (first == nil || b.Arrived < first.Arrived) {
			first = b
		}
	}
	if first == nil {
		return engine.Never(), nil
	}

	period = first.Times()
	// Widening the period may bring another backlog into reach, so repeat once per backlog.
	for range all {
		near := widened(period)
		for i := range all {
			if times := all[i].Times(); times.Overlaps(near) {
				period = period.Hull(times)
			}
		}
	}

	for i := range all {
		if all[i].Times().Overlaps(period) {
			backlogs = append(backlogs, all[i])
		}
	}
	return period, backlogs
}

// widened extends a period to the event times that count as near it.
func widened(p engine.Period) engine.Period {
	return engine.Period{From: p.From - engine.BacklogGap, To: p.To + engine.BacklogGap}
}

func isDue(b *fsm.Backlog, now int64) bool {
	if b.Delivering {
		return elapsed(b.Arrived, now) >= backlogWaitsAgent
	}
	return elapsed(b.Updated, now) >= backlogQuiet || elapsed(b.Arrived, now) >= backlogWait
}

// elapsed returns the distance between two times (µs). It is never negative, although the clock may have been set back.
func elapsed(from, to int64) time.Duration {
	return time.Duration(max(to-from, from-to)) * time.Microsecond
}
