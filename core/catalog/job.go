package catalog

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"signalbox/core/fsm"
	"signalbox/core/fsm/job"
	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
	"signalbox/internal/logging"
)

// runner returns the runner of this node's jobs.
func (c *Catalog) runner() *recompute.Runner {
	upload := func(ctx context.Context, name string, parts [][]byte) (fsm.Upload, error) {
		return c.upload(ctx, name, slices.All(parts))
	}
	return &recompute.Runner{Local: &c.local, Node: c.Node, State: c.State, Level: c.Level, History: c.History,
		Sinks: c.sinks(), Submit: c.submit, Upload: upload, Stored: c.Stored}
}

// needs fails unless the cluster can run a command that requires feature f. command names it in the error.
func (c *Catalog) needs(command string, f feature.Feature) error {
	if !feature.At(c.Level()).Has(f) {
		return errcode.Errorf(errcode.Conflict, "%s needs feature level %d: finish the upgrade of all nodes",
			command, f.Level())
	}
	return nil
}

// Run takes over the jobs whose request or node has gone away, and applies tombstones to this node's database, until
// ctx ends. current reports whether the node has caught up with the log.
func (c *Catalog) Run(ctx context.Context, current func() bool) {
	defer c.keySearches.stop()
	c.runner().Run(ctx, current, logging.OrDiscard(c.Log))
	<-ctx.Done()
}

// RunRepairs recomputes the rows that have missed late readings, until ctx ends. One node of a cluster should run it.
func (c *Catalog) RunRepairs(ctx context.Context) {
	c.runner().RunRepairs(ctx, logging.OrDiscard(c.Log))
	<-ctx.Done()
}

// Repair is one step of RunRepairs. It returns the tables of the job that it ran, or nil if no repair was due.
func (c *Catalog) Repair(ctx context.Context) (tables []string, err error) {
	if err := c.needs("a repair", feature.Repairs); err != nil {
		return nil, err
	}
	return c.runner().Repair(ctx)
}

// recompute runs a job on the current declarations, once the jobs that conflict with it have finished. It plans again
// after each wait, and after a concurrent change. tables chooses the tables to recompute from each plan.
func (c *Catalog) recompute(ctx context.Context, command recompute.Command,
	tables func(*engine.Plan) ([]string, error)) (report recompute.Report, err error) {
	r := c.runner()
	for try := 1; ; {
		if command.Catalog, err = c.State.Plan(ddl.Change{}); err != nil {
			return report, err
		}
		if command.Tables, err = tables(command.Catalog); err != nil {
			return report, err
		}

		if waited, err := r.Await(ctx, r.Delaying(command.Request.Request, command.Catalog)); err != nil {
			return report, err
		} else if waited {
			continue
		}

		report, err = r.Do(ctx, command)
		if !errors.Is(err, ddl.ErrOutdated) || try == maxTries {
			return report, err
		}
		try++
	}
}

// Estimate is the expected work of a job.
type Estimate struct {
	Readings uint64 `json:"readings"` // how many it reads from history
	Seconds  int    `json:"seconds"`  // roughly, without the time that sinks take
	// Everything lists the tables whose rows build on all earlier readings.
	Everything []string `json:"everything,omitempty"`
}

func estimateOf(p *recompute.Planned) *Estimate {
	e := &Estimate{Readings: p.Readings, Seconds: int(math.Ceil(p.Seconds))}
	for _, a := range p.Actions {
		if a.Kind != recompute.Skip && a.Reason != "" {
			e.Everything = append(e.Everything, a.Name())
		}
	}
	return e
}

// Job is a backfill, refresh, forget, import or repair in progress.
type Job struct {
	ID         uint64   `json:"id"`
	Cause      string   `json:"cause"`
	Tables     []string `json:"tables"`
	Phase      string   `json:"phase"` // waiting, computing, catching up, writing or flushing
	Node       string   `json:"node"`
	Began      string   `json:"began,omitempty"`
	Readings   uint64   `json:"readings"` // how many the current replay has read
	Total      uint64   `json:"total"`    // roughly how many it will read in all
	Percent    int      `json:"percent"`
	Cancelable bool     `json:"cancelable"`
	WaitsFor   []string `json:"waits_for,omitempty"` // the tables whose first poll it waits for
}

// Jobs lists the cluster's jobs, oldest first.
func (c *Catalog) Jobs() []Job {
	return append([]Job{}, lists.Map(c.runner().Jobs(), c.describeJob)...)
}

func (c *Catalog) describeJob(j job.Job) Job {
	out := Job{ID: j.ID, Cause: j.Request.Cause.String(), Tables: append([]string{}, j.Request.Tables...),
		Phase: j.Phase.String(), Node: j.Owner, Cancelable: j.ID != 0 && !j.Changed,
		Readings: min(j.Progress.Readings, j.Progress.Total), Total: j.Progress.Total}
	out.Percent = int(100 * out.Readings / max(out.Total, 1))

	if len(j.Tables) > 0 {
		out.Tables = j.Names()
	}
	if j.Began != 0 {
		out.Began = formatTime(j.Began)
	}

	out.WaitsFor = c.waitsFor(&j)
	if out.WaitsFor != nil {
		out.Phase = "waiting"
	}
	return out
}

// CancelJob ends a job that has changed nothing yet. The command that began it fails.
func (c *Catalog) CancelJob(ctx context.Context, id uint64) (fsm.Result, error) {
	if err := c.needs("canceling a job", feature.RecomputeJobs); err != nil {
		return fsm.Result{}, err
	}
	return c.Do(ctx, "cancel", fmt.Sprint("job ", id), "", fsm.StepItem(&job.Step{ID: id, Op: job.OpCancel}))
}

// Learning is the progress of a job or a preview.
type Learning struct {
	Tables   []string `json:"tables"`
	Phase    string   `json:"phase"` // waiting, computing, writing or forgetting
	Node     string   `json:"node"`  // the node that does the work
	At       string   `json:"at"`
	Percent  int      `json:"percent"` // the progress of the current phase
	Readings uint64   `json:"readings"`
	WaitsFor []string `json:"waits_for,omitempty"` // see Job
}

// Learning returns the progress of a preview on this node, or else of the newest job. It returns nil if there is
// neither.
func (c *Catalog) Learning() *Learning {
	jobs := c.runner().Jobs()
	if preview := c.previewing.Load(); preview != nil {
		jobs = append(jobs, *preview)
	}
	if len(jobs) == 0 {
		return nil
	}

	j := jobs[len(jobs)-1]
	d := c.describeJob(j)
	l := &Learning{Tables: d.Tables, Phase: "writing", Node: d.Node, Percent: d.Percent, Readings: d.Readings}
	if d.WaitsFor != nil {
		l.Phase = d.Phase
		l.WaitsFor = d.WaitsFor
	} else if j.Phase < job.Writing {
		l.Phase = "computing"
	} else if len(j.Tables) == 0 {
		l.Phase = "forgetting"
		l.Tables = []string{}
	}

	if j.Progress.At != 0 {
		l.At = formatTime(j.Progress.At)
	}
	return l
}
