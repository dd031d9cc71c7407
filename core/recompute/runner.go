package recompute

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/fsm/job"
	"signalbox/core/fsm/outbox"
	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
	"signalbox/internal/routine"
	"signalbox/sinks"
)

const (
	beatEvery     = 2 * time.Second       // how often the owner of a job sends a heartbeat
	takeOverAfter = 10 * time.Second      // time without a heartbeat after which another node continues the job
	expireAfter   = 20 * time.Second      // time without a heartbeat after which another node ends a tentative job
	maxRetryPause = 3 * takeOverAfter     // longest pause of Run after failures
	adoptInterval = time.Second / 2       // how often Run looks for jobs to adopt
	pollInterval  = 20 * time.Millisecond // how often a waiting task checks again
)

// State is the replicated state. *fsm.Machine implements it.
type State interface {
	Plan(ddl.Change) (*engine.Plan, error)
	Chain() (index, hash uint64)
	Tables() []engine.TableInfo
	Clock() int64
	Jobs() []job.Job
	Backlogs() []fsm.Backlog
	Canceled(job uint64) bool
	Outbox() *outbox.Outbox
	Footprint(engine.Selector) engine.Footprint
	Tombstones() []sinks.Tombstone
	Imports() []fsm.Imports
	Imported() job.Imports
	KeyedTables() []*keyed.State
}

// Runner runs the jobs of one node.
type Runner struct {
	*Local
	Node    string
	State   State
	Level   func() int           // returns the feature level
	History func() *history.View // nil if the node keeps no readings
	Sinks   sinkset.Set

	// Submit proposes an item, and returns when this node has applied it. Any verdict but Applied is an error.
	Submit func(context.Context, fsm.Item) (fsm.Result, error)
	Upload func(ctx context.Context, name string, parts [][]byte) (fsm.Upload, error)
	// Stored waits until the database has the output up to a log entry. It is nil if there is nothing to wait for.
	Stored func(ctx context.Context, index uint64) error
}

// Local is the part of a node's knowledge about jobs that is not replicated.
type Local struct {
	// mu guards the two maps.
	mu sync.Mutex
	// tasks holds the running tasks by token. Legacy tasks share the empty token, so only one of them runs at a time.
	tasks map[string]*task
	// beatSeen records when this node first saw each job's current heartbeat, by the heartbeat's log index.
	beatSeen map[uint64]time.Time

	// erased is the index of the last tombstone that the sinks were given.
	erased atomic.Uint64

	// repairFailures maps a table's name to the reason why its last repair failed.
	repairFailures sync.Map
	backoff        backoff
}

// acquire registers a task. It returns false if a task with the same token is already running.
func (l *Local) acquire(t *task) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tasks[t.token] != nil {
		return false
	}
	if l.tasks == nil {
		l.tasks = map[string]*task{}
	}
	l.tasks[t.token] = t
	return true
}

func (l *Local) release(t *task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.tasks, t.token)
}

func (l *Local) task(token string) *task {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tasks[token]
}

// silence returns how long ago this node first saw the current heartbeat of a job.
func (l *Local) silence(j *job.Job) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.beatSeen == nil {
		l.beatSeen = map[uint64]time.Time{}
	}
	if l.beatSeen[j.Beat].IsZero() {
		l.beatSeen[j.Beat] = time.Now()
	}
	return time.Since(l.beatSeen[j.Beat])
}

// keepBeats forgets all heartbeats except the current ones of the given jobs.
func (l *Local) keepBeats(jobs []job.Job) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.beatSeen, func(beat uint64, _ time.Time) bool {
		return !slices.ContainsFunc(jobs, func(j job.Job) bool { return j.Beat == beat })
	})
}

// Jobs lists the cluster's jobs, with the newest progress of those that run here.
func (r *Runner) Jobs() []job.Job {
	jobs := r.State.Jobs()
	// Below feature.RecomputeJobs, no job exists while a node computes, so list the task instead.
	if t := r.task(""); t != nil && len(jobs) == 0 {
		jobs = append(jobs, job.Job{Owner: r.Node, Request: t.shown})
	}

	for i := range jobs {
		if t := r.task(jobs[i].Token); t != nil && t.progress.Load() != nil {
			jobs[i].Progress = *t.progress.Load()
		}
	}
	return jobs
}

// Run keeps this node's jobs alive, finishes or ends those whose request or node has gone away, and applies tombstones
// to the database, until ctx ends. current reports whether the node has caught up with the log.
func (r *Runner) Run(ctx context.Context, current func() bool, log *slog.Logger) {
	var wg sync.WaitGroup
	defer wg.Wait()

	wg.Go(func() {
		for routine.Pause(ctx, beatEvery) {
			r.beat(ctx)
		}
	})

	backoff := routine.Backoff{First: adoptInterval, Max: maxRetryPause}
	for wait := backoff.Next(); routine.Pause(ctx, wait); {
		if !current() {
			r.keepBeats(nil) // a lagging node cannot tell whether an owner is silent
			continue
		}

		jobs := r.State.Jobs()
		r.keepBeats(jobs)
		var err error
		for i := range jobs {
			err = errors.Join(err, r.adopt(ctx, &jobs[i]))
		}
		err = errors.Join(err, r.erase(ctx))

		if err == nil {
			backoff.Reset()
		} else if ctx.Err() == nil {
			log.Warn(fmt.Sprintf("a backfill or forget is not finished, and will be retried: %v", err))
		}
		wait = backoff.Next()
	}
}

// beat submits a heartbeat for each job that this node is working on.
func (r *Runner) beat(ctx context.Context) {
	for _, j := range r.Jobs() {
		if j.ID == 0 || j.Owner != r.Node || r.task(j.Token) == nil {
			continue
		}

		step := j.Step(job.OpBeat)
		step.Progress = j.Progress
		if j.Legacy() {
			step = j.Claim(r.Node)
		}
		_, _ = r.Submit(ctx, fsm.StepItem(step)) // the next heartbeat makes up for a lost one
	}
}

// adopt finishes a job that nobody works on, or ends it if it is tentative. It does nothing while a local task runs the
// job, or while another node owns it and sends heartbeats.
func (r *Runner) adopt(ctx context.Context, j *job.Job) error {
	patience := takeOverAfter
	step := j.Claim(r.Node)
	if j.Tentative() {
		patience = expireAfter
		step.Op = job.OpAbandon
	}

	t := r.newTask(Command{Request: Request{Request: j.Request, Committed: true}}, j.Token)
	t.id = j.ID
	if (j.Owner != r.Node && r.silence(j) < patience) || !r.acquire(t) {
		return nil
	}
	defer r.release(t)

	_, err := r.Submit(ctx, fsm.StepItem(step))
	if err == nil && !j.Tentative() {
		err = t.advance(ctx)
	}
	if transient(err) {
		return nil
	}
	return err
}

// Await waits until no job satisfies inTheWay, and reports whether it had to wait. It adopts such a job if nobody works
// on it.
func (r *Runner) Await(ctx context.Context, inTheWay func(*job.Job) bool) (waited bool, err error) {
	for {
		jobs := slices.DeleteFunc(r.State.Jobs(), func(j job.Job) bool { return !inTheWay(&j) })
		if len(jobs) == 0 {
			break
		}

		if waited && !routine.Pause(ctx, pollInterval) {
			return true, context.Cause(ctx)
		}
		waited = true
		if err := r.adopt(ctx, &jobs[0]); err != nil {
			return true, err
		}
	}
	return waited, nil
}

// Delaying returns a test for the jobs that a request has to wait for.
func (r *Runner) Delaying(request job.Request, catalog *engine.Plan) func(*job.Job) bool {
	next := r.newTask(Command{Request: Request{Request: request}}, r.newToken()).newJob(catalog)
	return func(j *job.Job) bool { return j.Delays(&next) || len(r.State.Jobs()) >= job.MaxJobs }
}

// erase gives each tombstone to the sinks of this node once, after its job has ended. Tombstones wait for the jobs of
// earlier ones.
func (r *Runner) erase(ctx context.Context) error {
	tombstones := r.State.Tombstones()
	for _, j := range r.State.Jobs() {
		if i := slices.IndexFunc(tombstones, func(t sinks.Tombstone) bool { return t.Index == j.ID }); i >= 0 {
			tombstones = tombstones[:i]
		}
	}
	if len(tombstones) == 0 || tombstones[len(tombstones)-1].Index == r.erased.Load() {
		return nil
	}

	err := r.AllStored(ctx)
	for _, s := range r.Sinks.All {
		if err == nil {
			err = s.Erase(tombstones)
		}
	}
	if err == nil {
		r.erased.Store(tombstones[len(tombstones)-1].Index)
	}
	return err
}

func (r *Runner) awaitStored(ctx context.Context, index uint64) error {
	if r.Stored == nil {
		return nil
	}
	return r.Stored(ctx, index)
}

// AllStored waits until the database has everything that this node has applied.
func (r *Runner) AllStored(ctx context.Context) error {
	index, _ := r.State.Chain()
	return r.awaitStored(ctx, index)
}
