package recompute

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/internal/panics"
	"signalbox/internal/routine"
	"signalbox/raftstore"
)

const (
	// maxTries is how often a step is repeated because the leader or the declarations changed.
	maxTries       = 10
	abandonTimeout = 5 * time.Second
)

var (
	errTooCostly = errcode.Errorf(errcode.Invalid, "simplify the query, or choose a later start with --from")
	errCanceled  = errcode.Errorf(errcode.Invalid, "the job was canceled, and has changed no table")
)

// Command is a request together with what is needed to run it.
type Command struct {
	Request
	// Catalog is the catalog that the request was planned on. For a backfill it includes the change, which Change
	// commits.
	Catalog *engine.Plan
	Change  fsm.Change
	// Readings selects the readings that a forget deletes.
	Readings history.Forgotten
	Audit    *fsm.Action
}

// Report says what a job did.
type Report struct {
	// Index is the log entry with which the job took effect, or 0 if it did not.
	Index   uint64
	Actions []Action
	Tables  map[string]*Outcome
	// Adopted is set if another node or task finished the job, so that Tables may be incomplete.
	Adopted bool
}

// Outcome is what a job left out of a table.
type Outcome struct {
	Late, Rejected    Refusals
	Existing, Expired int // rows that AddRows did not write
	Unjoined          []engine.Unjoined
	Retyped           []string // see replay.Replay.RetypedInputs
}

// Refusals counts readings that a table did not take.
type Refusals struct {
	Readings int
	Example  string
}

// Of returns the outcome for a table.
func (r *Report) Of(table string) *Outcome {
	if r.Tables == nil {
		r.Tables = map[string]*Outcome{}
	}
	if r.Tables[table] == nil {
		r.Tables[table] = &Outcome{}
	}
	return r.Tables[table]
}

// task is this node's work on one job.
type task struct {
	*Runner
	Command

	// token is job.Job.Token. It is empty below feature.RecomputeJobs; see legacy.
	token string
	// shown is the request that Jobs lists while a legacy task has no replicated job.
	shown job.Request
	// progress is written by the replay, and read by other goroutines.
	progress atomic.Pointer[job.Progress]

	// id is the ID of the job. Below feature.RecomputeJobs, it is the ID of the current pass.
	id     uint64
	report Report
	// sent lists the recent log entries with rows of the job that it may still have to wait for, oldest first.
	sent  []sentRows
	pacer pacer
}

// newTask returns a task with a fixed feature level, so that a job finishes at the level at which it began.
func (r *Runner) newTask(c Command, token string) *task {
	fixed, level := *r, r.Level()
	if token == "" {
		level = min(level, feature.Jobs.Level())
	}
	fixed.Level = func() int { return level }
	return &task{Runner: &fixed, Command: c, token: token, shown: c.Request.Request}
}

// newToken returns a random token for a new job, or "" below feature.RecomputeJobs.
func (r *Runner) newToken() string {
	if !feature.At(r.Level()).Has(feature.RecomputeJobs) {
		return ""
	}
	return rand.Text()
}

// legacy reports whether the task uses the log items of feature levels 2 and 3. See legacy.go.
func (t *task) legacy() bool { return t.token == "" }

// Do runs a job to its end. It returns ddl.ErrOutdated if the command has to be planned again. Once the job has
// committed something, the cluster finishes it even if ctx ends.
func (r *Runner) Do(ctx context.Context, c Command) (Report, error) {
	t := r.newTask(c, r.newToken())
	for !r.acquire(t) {
		if !routine.Pause(ctx, pollInterval) {
			return Report{}, context.Cause(ctx)
		}
	}

	err := t.run(ctx)
	r.release(t)

	// If the job has taken effect but was interrupted, wait until it is finished. A legacy refresh or import must be
	// repeated instead, because no job remembers its remaining passes.
	repeat := t.legacy() && (c.Cause == job.Refresh || c.Cause == job.Import)
	if transient(err) && t.report.Index != 0 && !repeat {
		t.report.Adopted = true
		_, err = r.Await(ctx, func(j *job.Job) bool { return j.Token == t.token })
	}

	switch {
	case r.State.Canceled(t.id):
		return Report{}, errCanceled
	case t.report.Index == 0 && errors.Is(err, job.ErrNotOwner):
		return Report{}, ddl.ErrOutdated
	case t.report.Index == 0:
		return t.report, err
	case transient(err):
		return Report{}, ddl.ErrOutdated
	}

	if err == nil {
		err = cmp.Or(r.AllStored(ctx), r.erase(ctx))
	}
	if err == nil || errors.Is(err, errTooCostly) {
		return t.report, err
	}
	return t.report, errcode.Errorf(errcode.Internal, "it took effect at log index %d, but the stored rows are not "+
		"rewritten yet; the cluster continues by itself (see signalbox jobs): %v", t.report.Index, err)
}

// transient reports whether err means that a step may be lost, that the job has another owner, or that the tables have
// changed.
func transient(err error) bool {
	leaderChanged := errors.Is(err, raftstore.ErrIndeterminate) && !errors.Is(err, context.DeadlineExceeded)
	return leaderChanged || errcode.Of(err) == errcode.Conflict
}

// run begins the job and takes it to its end. It abandons a job that fails before it has committed anything.
func (t *task) run(ctx context.Context) error {
	if err := t.begin(ctx); err != nil {
		return err
	}
	err := t.advance(ctx)
	if err == nil || t.legacy() {
		return err
	}

	j, lost := t.job()
	if lost != nil && transient(err) {
		return lost
	}
	if lost == nil && j.Tentative() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
		defer cancel()
		_, _ = t.Submit(ctx, fsm.StepItem(j.Step(job.OpAbandon))) // if this fails, Run abandons the job later
		t.report.Index = 0
	}
	return err
}

// job returns the replicated job, if this node still owns it.
func (t *task) job() (job.Job, error) {
	for _, j := range t.State.Jobs() {
		if j.ID == t.id && j.Owner == t.Node {
			return j, nil
		}
	}
	return job.Job{}, job.ErrNotOwner
}

func (t *task) step(op job.Op) *job.Step { return &job.Step{ID: t.id, Owner: t.Node, Op: op} }

// newJob returns the job that the task begins, with the relations that it reads and writes.
func (t *task) newJob(catalog *engine.Plan) job.Job {
	j := job.Job{Token: t.token, Owner: t.Node, Request: t.Request.Request, Writes: t.Written()}
	if t.Stream != "" {
		j.Writes = catalog.Next.Readers(t.Stream)
	}
	j.Reads = catalog.Inputs(append(slices.Clip(j.Writes), t.Stream))
	return j
}

// takeEffect submits an item that changes data, and returns its log index. The first such item carries the command's
// record for $audit.
func (t *task) takeEffect(ctx context.Context, item fsm.Item) (uint64, error) {
	if t.report.Index == 0 {
		item.Action = t.Audit
	}
	done, err := t.Submit(ctx, item)
	if err != nil {
		return 0, err
	}
	t.report.Index = cmp.Or(t.report.Index, done.Index)
	return done.Index, nil
}

// begin adds the job to the replicated state, and sets t.id.
func (t *task) begin(ctx context.Context) error {
	if t.Cause == job.Forget {
		return t.beginForget(ctx)
	}
	if t.legacy() {
		return nil
	}

	step := &job.Step{Op: job.OpBegin, Base: t.Catalog.Version, Job: t.newJob(t.Catalog)}
	done, err := t.Submit(ctx, fsm.StepItem(step))
	t.id = done.Index
	return err
}

// beginForget writes the tombstone, and adds the readings that arrived until then to the scope t.Touched.
func (t *task) beginForget(ctx context.Context) (err error) {
	if !feature.At(t.Level()).Has(feature.Jobs) {
		_, err = t.takeEffect(ctx, fsm.ForgetItem(t.Stream, t.Readings.Key))
		t.Touched = nil
		return err
	}

	// Scan most of history first, because the tombstone hides the readings.
	if t.Touched != nil {
		if err := t.Touched.Scan(ctx, t.History(), math.MaxUint64); err != nil {
			return err
		}
	}

	t.id, err = t.takeEffect(ctx, fsm.ForgetJobItem(t.Readings, t.newJob(t.Catalog), t.Catalog.Version))
	if err != nil || t.Touched == nil {
		return err
	}

	// Scan the entries that arrived in between. If that is impossible, any reading in the range may be affected.
	view := t.History().Before(history.Gap{After: t.Touched.upTo, UpTo: t.id})
	if view == nil || t.Touched.Scan(ctx, view, t.id) != nil {
		t.Touched = nil
	}
	return nil
}

// advance takes the job from any phase to its end. It repeats the passes that were done before, which changes nothing.
func (t *task) advance(ctx context.Context) (err error) {
	defer panics.From(ctx).Recover("a backfill or forget", &err)

	if j, lost := t.job(); lost == nil && j.Phase >= job.Writing {
		err = t.resume(ctx, &j)
		if j.Legacy() && len(j.Tables) > 0 {
			return err // a legacy job has no further pass
		}
	}

	if err == nil {
		err = t.runPasses(ctx)
	}
	if err == nil {
		return t.finish(ctx)
	}

	if j, lost := t.job(); lost == nil && !j.Legacy() && errcode.Of(err) == errcode.Invalid {
		// The job has hit a limit that no retry gets past, so end it.
		_, _ = t.Submit(ctx, fsm.StepItem(t.step(job.OpFinish)))
	}
	return err
}

// resume completes a committed pass. The first pass of a forget has no tables, and deletes the stored rows that have
// the forgotten key.
func (t *task) resume(ctx context.Context, j *job.Job) error {
	if len(j.Tables) > 0 {
		return t.write(ctx, nil)
	}

	if err := t.AllStored(ctx); err != nil {
		return err
	}
	for _, tombstone := range t.State.Tombstones() {
		if tombstone.Index != j.ID {
			continue
		}
		for _, table := range tombstone.Tables {
			if err := t.ScanDevice(ctx, table, j.ID, func(rows engine.Changes) error { return t.send(ctx, rows) }); err != nil {
				return err
			}
		}
		if j.Legacy() { // the next pass replaces the job
			t.Tables = t.State.Footprint(tombstone.Device).Mixed
			return nil
		}
	}
	return t.flush(ctx)
}

// runPasses plans the request, and runs its passes one after another.
func (t *task) runPasses(ctx context.Context) (err error) {
	catalog := t.Catalog
	if t.Cause != job.Backfill || t.Committed {
		if catalog, err = t.State.Plan(ddl.Change{}); err != nil {
			return err
		}
	}
	if err := t.awaitFirstPolls(ctx); err != nil {
		return err
	}

	planned, err := t.Plan(ctx, t.Request, catalog)
	if err != nil {
		return err
	}
	if !slices.Equal(planned.Refilled(), t.Refills) { // history has lost readings since the plan was made
		return ddl.ErrOutdated
	}

	t.report.Actions = planned.Actions
	for _, p := range passes(planned.Actions, t.Cause) {
		err := t.runPass(ctx, planned, p)
		if t.Cause != job.Forget || errcode.Of(err) != errcode.Invalid {
			if err != nil {
				return err
			}
			continue
		}

		// A forget has already deleted its readings, so the other passes must still run. Report this pass's tables as
		// skipped.
		for i := range planned.Actions {
			if a := &planned.Actions[i]; p.Table(a.Name()) != nil {
				a.Kind, a.Reason = Skip, err.Error()
			}
		}
	}
	return nil
}

// awaitFirstPolls keeps a backfill from joining a table that is empty only because its source has not answered yet.
func (t *task) awaitFirstPolls(ctx context.Context) error {
	const lookAgain = 100 * time.Millisecond
	for t.Cause == job.Backfill && !t.legacy() {
		j, err := t.job()
		if err != nil || j.Changed || Unloaded(t.State, j.Reads) == nil {
			return err
		}
		if !routine.Pause(ctx, lookAgain) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// Unloaded returns those of the tables that still wait for the first poll of their source.
func Unloaded(state State, tables []string) (names []string) {
	for _, t := range state.KeyedTables() {
		if !t.Loaded && slices.ContainsFunc(tables, func(name string) bool { return strings.EqualFold(name, t.Name) }) {
			names = append(names, t.Name)
		}
	}
	return names
}

// finish ends the job, and tells the engine which late readings it has made count.
func (t *task) finish(ctx context.Context) error {
	if t.legacy() {
		return t.finishLegacy(ctx)
	}

	step := t.step(job.OpFinish)
	for _, a := range t.report.Actions {
		if a.Repair != nil {
			step.Repairs = append(step.Repairs, *a.Repair)
		}
	}
	_, err := t.takeEffect(ctx, fsm.StepItem(step))
	return err
}
