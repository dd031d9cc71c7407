package catalog

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/fsm"
	"signalbox/core/internal/panics"
	"signalbox/engine"
	"signalbox/engine/errcode"
	"signalbox/raftstore"
	"signalbox/sinks"
)

// jobState is the part of the replicated state that backfill and forget need. *fsm.Machine implements it.
type jobState interface {
	Job() fsm.Job
	Delivered(index uint64) bool
	Footprint(engine.Selector) engine.Footprint
	Tombstones() []sinks.Tombstone
	Imports() []fsm.Imports
	Clock() int64
}

const (
	beatEvery     = 2 * time.Second  // the owner of a job says that it is alive
	takeOverAfter = 10 * time.Second // without a beat, another node continues the job
	retryAtMost   = 3 * takeOverAfter
	lookForJob    = time.Second / 2
	pollJob       = 20 * time.Millisecond
)

// jobRunner is what a node knows of the cluster's job.
type jobRunner struct {
	sync.Mutex        // held while this node works on it
	beat       uint64 // as last seen,
	since      time.Time
}

func (c *Catalog) job() fsm.Job {
	if s, ok := c.State.(jobState); ok {
		return s.Job()
	}
	return fsm.Job{}
}

// Run finishes backfills and forgets whose request or node has gone away, and applies tombstones to this node's
// database, until ctx ends. current reports whether the node has caught up with the log.
func (c *Catalog) Run(ctx context.Context, current func() bool, notice func(string)) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		for deliver.Pause(ctx, beatEvery) {
			if job := c.job(); c.working.Load() && job.Index != 0 && job.Owner == c.Node {
				_, _ = c.Submit.Submit(ctx, job.ClaimItem(c.Node)) // a lost beat is repeated
			}
		}
	})
	for wait := lookForJob; deliver.Pause(ctx, wait); {
		if !current() {
			continue
		}
		if err := errors.Join(c.work(ctx), c.erase(ctx)); err == nil {
			wait = lookForJob
		} else if wait = min(2*wait, retryAtMost); ctx.Err() == nil {
			notice(fmt.Sprintf("a backfill or forget is not finished, and will be retried: %v", err))
		}
	}
}

// finishJobs returns when the cluster has no job, and this node's database has all that jobs have written.
func (c *Catalog) finishJobs(ctx context.Context) error {
	for c.job().Index != 0 {
		if err := c.work(ctx); err != nil {
			return err
		}
		if c.job().Index != 0 && !deliver.Pause(ctx, pollJob) {
			return context.Cause(ctx)
		}
	}
	return c.allStored(ctx)
}

// unfinished explains an error that came after a change took effect. It is not one that clients should retry.
func unfinished(index uint64, err error) error {
	if err == nil || errors.Is(err, errTooCostly) {
		return err
	}
	return errcode.Errorf(errcode.Internal, "it took effect at log index %d, but the stored rows are not rewritten yet; "+
		"the cluster continues by itself (see signalbox status): %v", index, err)
}

// work does the cluster's job if it is this node's, or if its owner has gone silent.
func (c *Catalog) work(ctx context.Context) (err error) {
	if !c.runner.TryLock() {
		return nil
	}
	defer c.runner.Unlock()
	defer panics.From(ctx).Recover("a backfill or forget", &err)
	job := c.job()
	if job.Beat != c.runner.beat {
		c.runner.beat, c.runner.since = job.Beat, time.Now()
	}
	if job.Index == 0 || job.Owner != c.Node && time.Since(c.runner.since) < takeOverAfter {
		return nil
	}
	c.working.Store(true)
	defer c.working.Store(false)
	err = c.do(ctx, &job)
	leaderChanged := errors.Is(err, raftstore.ErrIndeterminate) && !errors.Is(err, context.DeadlineExceeded)
	if leaderChanged || errcode.Of(err) == errcode.Conflict {
		return nil // a step may be lost, the job has changed hands, or the tables have changed: look again
	}
	return err
}

func (c *Catalog) do(ctx context.Context, job *fsm.Job) error {
	if _, err := c.submit(ctx, job.ClaimItem(c.Node)); err != nil {
		return err
	}
	if *job = c.job(); job.Index == 0 || job.Owner != c.Node {
		return nil
	}
	w := &rewriter{Catalog: c, state: c.State.(jobState), job: job}
	err := c.allStored(ctx)
	switch {
	case err != nil, job.Flushing:
	case len(job.Tables) == 0:
		err = w.forget(ctx)
	default:
		err = w.backfill(ctx)
	}
	if err != nil && !errors.Is(err, errTooCostly) { // no retry gets past that limit, so the job ends
		return err
	}
	for c.job().Index == job.Index {
		if err := w.send(ctx, job.FlushItem()); err != nil {
			return err
		}
	}
	return err
}

func (c *Catalog) stored(ctx context.Context, index uint64) error {
	if c.Stored == nil {
		return nil
	}
	return c.Stored(ctx, index)
}

func (c *Catalog) allStored(ctx context.Context) error {
	index, _ := c.State.Chain()
	return c.stored(ctx, index)
}
