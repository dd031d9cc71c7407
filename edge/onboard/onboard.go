// Package onboard evaluates alert rules on the agent, with the core's engine, and publishes their transitions.
//
// It runs on a goroutine of its own behind a bounded queue, and recovers from panics, so a rule cannot hold up
// spooling. A transition is durable before it is published, and is published at least once. It knows nothing of the
// uplink: the core evaluates the same rules independently.
package onboard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/engine"
	"signalbox/engine/column/codec"
	"signalbox/internal/panics"
	"signalbox/internal/statefile"
)

// Bounds of the queue. Inputs beyond them are skipped and counted.
const (
	maxQueued      = 4096
	maxQueuedBytes = 4 << 20
)

const (
	syncEvery    = 5 * time.Second  // a power cut can cost the tables this much of their input
	problemShown = 10 * time.Minute // how long Status shows a problem
)

// Options of a Runner.
type Options struct {
	Agent, Dir string
	Publisher  Publisher // nil if the agent has no broker
	Log        *slog.Logger
}

// Status of a Runner. Counts are since the process started.
type Status struct {
	Version   string // "" if there are no rules
	Problem   string
	Published uint64 // transitions that were published
	Dropped   uint64 // transitions that waited too long for the broker
	Skipped   uint64 // readings that were not evaluated, were late for a table, or made a rule fail
}

// program is the installed version of the rules. It has a file of its own, so that the rules outlive a corrupt journal.
type program struct {
	Version string
	Body    []byte
}

// Runner evaluates the rules. Its methods are safe for concurrent use.
type Runner struct {
	opt         Options
	queue       chan func()  // jobs that Run executes in order
	queuedBytes atomic.Int64 // the size of the batches in queue
	level       atomic.Int64 // see Follow

	// Only the goroutine of Run uses these.
	program  program
	state    *state
	journal  journal
	unsynced bool // the journal has readings that are not synced

	// synced is the time of the last sync or checkpoint. After a failure to publish, the next attempt waits until
	// retry. reminded is when remind last published the retained alert states, or zero if all of them have to be
	// published again.
	synced, retry, reminded time.Time
	remindedOn              uint64 // the result of Publisher.Connection at that remind

	// opened is when Open was called. It is zero once the rules know of this start. See noteRestart.
	opened time.Time

	mu        sync.Mutex // guards the fields below
	status    Status
	problemAt time.Time // when status.Problem was set
	suspended string    // describes a suspended rule or table, or is ""
}

// Open reads which version is installed. Run restores its state.
func Open(opt Options) *Runner {
	r := &Runner{opt: opt, queue: make(chan func(), maxQueued), journal: journal{path: filepath.Join(opt.Dir, "rules.state")}}
	var err error
	if r.program, err = statefile.Read[program](r.programPath()); err != nil {
		opt.Log.Warn("on-board rules wait until the core sends them again", "error", err)
	}
	r.status.Version = r.program.Version
	r.opened = time.Now()
	return r
}

func (r *Runner) programPath() string { return filepath.Join(r.opt.Dir, "rules.json") }

// Run executes the queued jobs and publishes transitions until ctx ends. It finishes the queue before it returns.
func (r *Runner) Run(ctx context.Context) {
	r.load()

	tick := time.Tick(retryEvery)
	for ctx.Err() == nil || len(r.queue) > 0 {
		select {
		case job := <-r.queue:
			job()
			for range len(r.queue) {
				(<-r.queue)()
			}
		case <-tick:
		case <-ctx.Done():
		}
		r.noteProblem(r.guard(r.publish))
	}

	r.noteProblem(r.journal.sync())
	r.journal.close()
	if r.opt.Publisher != nil {
		r.noteProblem(r.opt.Publisher.Close())
	}
}

// Feed queues an input. It never blocks: if the queue is full, the input is skipped and counted.
func (r *Runner) Feed(in Input) {
	size := int64(len(in.Batch))
	job := func() {
		r.queuedBytes.Add(-size)
		r.noteRestart(in.Clock / 1000)
		r.apply(&step{Input: in})
	}

	if r.queuedBytes.Add(size) <= maxQueuedBytes {
		select {
		case r.queue <- job:
			return
		default:
		}
	}

	r.queuedBytes.Add(-size)
	r.skip(in.Readings, errors.New("they cannot keep up and skip readings: simplify them, or remove on_board"))
}

// noteRestart tells the rules that the agent has restarted. state.apply infers that only from a gap of more than
// longPause, so this covers the quicker restarts. It acts once, at the first input whose time, now (µs), is later than
// the restored clock.
func (r *Runner) noteRestart(now int64) {
	s := r.state
	if r.opened.IsZero() || now <= s.clock {
		return
	}

	if now-s.clock <= longPause {
		s.engine.AgentRestarted(s.agent, s.clock, now-time.Since(r.opened).Microseconds())
		// The journal has no step for this change, so only a checkpoint can store it.
		r.checkpoint()
	}
	r.opened = time.Time{}
}

// Follow sets the cluster's feature level, and never blocks. The rules rise to that level but not beyond it. That way
// they give the same results as the core, and the previous release can read their state for as long as it can read the
// core's.
func (r *Runner) Follow(level int) { r.level.Store(int64(min(level, engine.Level))) }

// raise brings the engine up to the cluster's feature level. A new level begins with a checkpoint, so that each step is
// replayed at the level that it had.
func (r *Runner) raise() {
	level := int(r.level.Load())
	if level <= r.state.engine.Level() {
		return
	}

	r.noteProblem(r.guard(func() error {
		r.state.engine.Raise(level)
		return r.state.engine.UpgradeWithoutHistory()
	}))
	r.checkpoint()
}

// Install switches to another version of the rules. If that fails, the current version keeps running.
func (r *Runner) Install(ctx context.Context, version string, body []byte) error {
	done := make(chan error, 1)
	select {
	case r.queue <- func() { done <- r.install(program{version, body}) }:
	case <-ctx.Done():
	}

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *Runner) install(p program) error {
	r.raise()
	err := r.guard(func() error { return r.state.install(p.Body) })
	if err == nil {
		err = statefile.Write(r.programPath(), p)
	}
	if err != nil {
		r.load() // undoes a partial installation
		return err
	}

	r.program = p
	r.update(func(s *Status) {
		s.Version = p.Version
		s.Problem = ""
	})
	r.checkpoint()
	if r.state.index > 0 {
		r.apply(r.state.pause()) // resolves the alerts of removed rules
	}
	return nil
}

// load rebuilds the state from the journal. If that fails, the rules start with an empty state.
func (r *Runner) load() {
	records, err := r.journal.records()
	r.state = newState(r.opt.Agent)
	if len(records) > 0 {
		err = r.guard(func() error { return r.state.restore(records[0], records[1:]) })
	} else if err == nil {
		err = errors.New(r.journal.path + " is corrupt")
	}

	if err != nil {
		r.state = newState(r.opt.Agent)
		if !errors.Is(err, os.ErrNotExist) {
			r.noteProblem(fmt.Errorf("their state was lost: %w", err))
		}
	}
	r.begin()
}

// begin gives a new or restored state the installed rules and a journal.
func (r *Runner) begin() {
	if err := r.guard(func() error { return r.state.install(r.program.Body) }); err != nil {
		r.noteProblem(err)
		r.update(func(s *Status) { s.Version = "" })
	}
	r.checkpoint()
}

// apply runs a step. It journals the step only after it has succeeded, so that a restart never replays one that
// crashes.
func (r *Runner) apply(st *step) {
	r.raise()

	clockWentBack := !st.published && st.Clock/1000 < r.state.clock-longPause
	if clockWentBack {
		if st.Readings == 0 {
			return // the clock may be right again before the next reading
		}
		r.startOver()
	}

	var out *engine.Output
	var dropped int
	err := r.guard(func() (err error) {
		out, dropped, err = r.state.apply(st)
		return err
	})
	if err != nil {
		r.rollBack(st, err)
		return
	}

	for _, x := range out.Rejected {
		if x.Query != "" {
			r.skip(1, fmt.Errorf("%s: %s", x.Query, x.Detail))
		}
	}
	r.update(func(s *Status) {
		s.Skipped += uint64(len(out.Late))
		s.Dropped = s.Dropped + uint64(dropped)
		r.suspended = ""
		for _, x := range r.state.engine.Suspended() {
			r.suspended = x.Name + " is suspended until you edit it: " + x.Why
		}
	})

	r.noteProblem(r.journal.append(codec.Appended(nil, st.fields)))
	r.unsynced = r.unsynced || st.Readings > 0
	// A journal without a file has failed to write, and has dropped the steps since. Only a checkpoint can repair it.
	switch due := r.unsynced && time.Since(r.synced) >= syncEvery; {
	case r.journal.checkpointDue(), due && r.journal.file == nil:
		r.checkpoint()
	case due:
		r.sync()
	}
}

// startOver resolves all alerts and empties the tables after the clock was set back. Watermarks never go back, so
// every reading would otherwise be late until the clock has caught up, perhaps for years.
func (r *Runner) startOver() {
	r.opt.Log.Warn("the clock went back; on-board rules start over without their state")
	old := r.state
	r.noteProblem(r.guard(func() error {
		err := old.install(nil)
		if err == nil {
			_, _, err = old.apply(old.pause())
		}
		return err
	}))

	r.state = newState(r.opt.Agent)
	r.state.engine.Raise(old.engine.Level())
	r.state.unpublished = old.unpublished
	r.state.ended = old.ended
	r.begin()
}

// rollBack undoes a step that failed, suspends the rule or table at fault, and repeats the step. If there is nothing to
// suspend, it skips the step.
func (r *Runner) rollBack(st *step, cause error) {
	culprit := r.state.engine.Working()
	r.load()
	if !r.state.engine.Suspend(culprit, cause.Error()) {
		r.skip(st.Readings, cause)
		return
	}
	r.checkpoint()
	r.apply(st)
}

func (r *Runner) sync() {
	r.noteProblem(r.journal.sync())
	r.synced = time.Now()
	r.unsynced = false
}

// checkpoint replaces the journal with the current state. That may fail on a full disk, and the rules then continue in
// memory.
func (r *Runner) checkpoint() {
	r.synced = time.Now()
	r.unsynced = false
	r.noteProblem(r.guard(func() error {
		b, err := r.state.checkpoint()
		if err != nil {
			return err
		}
		return r.journal.restart(b)
	}))
}

// guard calls do, and turns a panic into an error.
func (r *Runner) guard(do func() error) (err error) {
	defer panics.Process(r.opt.Log).Recover("on-board rules", &err)
	return do()
}

// update runs change on the status, with mu held.
func (r *Runner) update(change func(*Status)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.status)
}

func (r *Runner) skip(readings int, why error) {
	r.update(func(s *Status) { s.Skipped += uint64(readings) })
	r.noteProblem(why)
}

// noteProblem logs an error and shows it in Status. It ignores nil. While Status has a problem from the last
// problemShown/2, a further error is neither shown nor logged, because each change of the status is sent to the core.
func (r *Runner) noteProblem(err error) {
	r.update(func(s *Status) {
		if err != nil && (s.Problem == "" || time.Since(r.problemAt) > problemShown/2) {
			r.opt.Log.Warn("on-board rules have a problem; spooling is not affected", "error", err)
			s.Problem, r.problemAt = err.Error(), time.Now()
		}
	})
}

// Status returns the current status without waiting for a rule. A suspension takes precedence over any other problem.
func (r *Runner) Status() (out Status) {
	r.update(func(s *Status) {
		out = *s
		if r.suspended != "" || time.Since(r.problemAt) > problemShown {
			out.Problem = r.suspended
		}
	})
	return out
}
