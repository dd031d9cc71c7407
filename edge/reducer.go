package edge

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"signalbox/edge/reduce"
	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/spool"
	"signalbox/edge/timeline"
	"signalbox/edge/wire"
)

const (
	reduceTick    = time.Second            // how often the SQL is told the time while no samples arrive
	maxReducePace = 500 * time.Millisecond // how long samples may accumulate, so that their rows share an fsync
	diskRetry     = time.Second
)

// reducer connects package reduce, which runs SQL on the agent, to the loop. An agent has one from the first time that
// it has SQL.
//
// Samples are the readings that the SQL takes as input. The intake writes them to a journal as numbered entries
// (samples.go). The SQL's outputs are rows, which go to the spool and the batcher like any other record. One goroutine
// appends to the journal, and another runs the SQL. Fields belong to the loop unless they are marked otherwise.
//
// The loop follows the SQL through a view, a snapshot of its progress, counters and outputs (see reduce.View). The
// methods that test for a nil receiver are also called on agents that have no reducer.
type reducer struct {
	*env
	store   *reduce.Reducer // safe for concurrent use
	intake  *intake
	batcher *batcher
	durable func(batch []byte, rows int) // receives the rows once they are in the spool
	changed func()                       // called when the holds (see wire.Hold) or the suspension have changed

	program  *reducesql.Program // decides which readings are samples
	next     *reducesql.Program // replaces program between two groups, unless it is nil
	merges   wire.Merges        // see merges.go
	last     uint64             // the number of the last journal entry
	lastAt   time.Time          // when that entry was queued
	tickDue  bool               // the ticker has fired, and tick has not run yet
	stopping bool               // see finish
	parking  bool               // the devices are switched off, so their silence counts at once
	newest   *reduce.Entry      // the newest entry with a time at the start, until extendBoots has used it

	// These are shared with the two goroutines.
	appends   chan func()   // work for runAppends
	wake      chan struct{} // wakes runSQL
	pace      atomic.Int64  // the pause between two rounds of runSQL, in ns
	diskWaits atomic.Int32  // how many of the goroutines wait for a full disk
	running   sync.WaitGroup

	view      reduce.View     // the result whose outputs are being delivered
	appended  reduce.ID       // the last output that the spool has accepted
	delivered reduce.ID       // the last output that is durable in the spool
	writing   int             // how many outputs are on their way to the disk
	writingAt uint64          // a lower bound of the record numbers of those outputs
	frontiers []wire.Frontier // the tables' frontiers, valid for the outputs that are in the spool

	samples   uint64    // samples since the process started
	estimated uint64    // the part of view.Estimated that has been added to the clock's count
	droppedAt time.Time // when samples were last dropped
	misses    missRun
	unseen    reducesql.Unseen // the columns of program that no sample has had

	// whyDropped says why late samples are dropped although the setting does not ask for that, or is "".
	whyDropped string
	// waitedUpTo is the last entry that had to wait because the SQL was stalled.
	waitedUpTo uint64
	// lateAfterWait is when such an entry last had late samples. That loss is reported as recent, however old the
	// samples are.
	lateAfterWait time.Time
}

func reduceDir(dataDir string) string { return filepath.Join(dataDir, "spool", "reduce") }

// reduceProgram compiles the setting reduce, and checks it against the mappings.
func (c *Config) reduceProgram() (*reducesql.Program, error) {
	p, err := reducesql.Compile(c.Reduce)
	if err != nil {
		return nil, err
	}
	return p, p.FitsMappings(c.mappings())
}

// useProgram schedules a switch to p. It opens the reducer if p has SQL, or if the data directory has had SQL before.
func (a *Agent) useProgram(p *reducesql.Program) error {
	if a.reducer == nil {
		if _, err := os.Stat(reduceDir(a.cfg.DataDir)); err != nil && !p.Active() {
			return nil
		}
		if err := a.openReducer(p); err != nil {
			return fmt.Errorf("reduce: %w", err)
		}
	}
	a.reducer.next = p
	return nil
}

func (a *Agent) openReducer(p *reducesql.Program) error {
	fs, err := a.openDir(reduceDir(a.cfg.DataDir))
	if err != nil {
		return err
	}
	parent, err := a.openDir(filepath.Dir(reduceDir(a.cfg.DataDir)))
	if err == nil {
		err = parent.SyncDir()
	}
	if err != nil {
		return err
	}

	r := &reducer{env: &a.env, intake: &a.intake, batcher: &a.batcher, durable: a.evaluateRows, program: p,
		appends: make(chan func(), eventQueue), wake: make(chan struct{}, 1)}
	r.changed = a.reduceChanged
	r.loadMerges()
	opt := reduce.Options{FS: fs, Spool: a.spool, QuotaBytes: a.cfg.Spool.QuotaBytes, Log: a.log}
	if r.store, r.newest, err = reduce.Open(opt); err != nil {
		return err
	}

	r.last = r.store.Last()
	r.view = r.store.View()
	r.estimated = r.view.Estimated
	for _, f := range r.view.Frontiers {
		r.frontiers = append(r.frontiers, wire.Frontier{Stream: f.Stream, MaxTime: noProgress, LowWater: noProgress})
	}
	if a.clock.model.Learnt() {
		r.onTimeLearnt(a.intake.decoder.Devices())
	}

	r.running.Go(r.runAppends)
	r.running.Go(r.runSQL)
	a.reducer = r
	a.reduceTick = time.Tick(reduceTick)
	return nil
}

// close waits for the goroutines, once the loop has stopped and the spool is closed.
func (r *reducer) close() {
	if r != nil {
		close(r.appends)
		r.running.Wait()
		r.store.Close()
	}
}

// onTimeLearnt gives the SQL a corrector for provisional times. The corrector has a copy of the clock, because it is
// used on another goroutine.
func (r *reducer) onTimeLearnt(devices *timeline.Devices) {
	if r != nil {
		frozen := *r.clock.model
		r.store.Learn(frozen.Corrector(devices), r.clock.stamp(time.Now()))
		r.wakeSQL()
	}
}

func (r *reducer) wakeSQL() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *reducer) runAppends() {
	for write := range r.appends {
		write()
	}
}

// runSQL processes journal entries whenever it is woken, until the agent stops.
func (r *reducer) runSQL() {
	for {
		select {
		case <-r.wake:
		case <-r.stopped:
			return
		}

		var more bool
		if !r.retryWhileDiskFull(func() (err error) { more, err = r.store.Work(); return err }) {
			return
		}
		r.post(func() {}) // wakes the loop, so that advance fetches the new view

		if more {
			r.wakeSQL()
		} else if !r.store.View().Stalled {
			r.sleep(time.Duration(r.pace.Load()))
		}
	}
}

// sleep returns false if the agent has stopped.
func (r *reducer) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-r.stopped:
		return false
	}
}

// retryWhileDiskFull calls do, and retries while the disk is full. It reports whether do succeeded. Any other error
// stops the agent, as an error of the spool does.
func (r *reducer) retryWhileDiskFull(do func() error) bool {
	err := do()
	if noRoom(err) {
		r.diskWaits.Add(1)
		defer r.diskWaits.Add(-1)
	}

	for noRoom(err) {
		if !r.spool.YieldDisk() && !r.sleep(diskRetry) {
			return false
		}
		err = do()
	}

	if err != nil {
		r.post(func() { r.failed = fmt.Errorf("edge: reduce: %w", err) })
	}
	return err == nil
}

func noRoom(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// append numbers an entry and writes it in the background. done, unless it is nil, is then called on the loop.
func (r *reducer) append(e *reduce.Entry, done func()) {
	r.last++
	r.lastAt = time.Now()
	e.Number = r.last
	r.appends <- func() {
		if r.retryWhileDiskFull(func() error { return r.store.Append(e) }) && done != nil {
			r.post(done)
		}
		r.wakeSQL()
	}
}

// tick appends an entry with only the time, so that windows close while no samples arrive.
func (r *reducer) tick() {
	r.tickDue = false
	if r.view.Stalled {
		r.wakeSQL() // waiting samples yield to other readings
	}

	if !r.view.Running || r.view.Stalled || !r.clock.model.Learnt() {
		return
	}
	r.intake.pingBroker()
	if r.view.Entry == r.last && time.Since(r.lastAt) >= reduceTick/2 {
		r.append(r.intake.entryAt(time.Now()), nil)
	}
}

// finish prepares a stop. The SQL then emits the rows of late samples, and writes a checkpoint.
func (r *reducer) finish() {
	if r != nil {
		r.stopping = true
		r.store.Stop()
		r.wakeSQL()
	}
}

// advance switches the program between two groups, and appends new outputs to the spool.
func (r *reducer) advance() {
	if r == nil {
		return
	}

	if r.next != nil && r.intake.group == nil {
		r.program = r.next
		r.next = nil
		r.unseen = r.program.ColumnsRead()
		r.appendSetting()
	}

	if r.tickDue && r.intake.canTake() {
		r.tick()
	}

	if r.writing > 0 || r.failed != nil {
		return
	}

	// Fetch the next view, and note what has changed since the previous one.
	before := r.view
	r.view = r.store.View()
	if r.view.Estimated > r.estimated {
		r.clock.estimated += r.view.Estimated - r.estimated
		r.estimated = r.view.Estimated
		r.clock.save()
	}
	if r.view.Dropped > before.Dropped {
		r.droppedAt = time.Now()
	}

	if r.view.Late+r.view.Failed > before.Late+before.Failed {
		r.misses.note(time.Now())
		if before.Entry < r.waitedUpTo && r.view.Late > before.Late {
			r.lateAfterWait = r.clock.now()
		}
	}
	if r.view.Stalled {
		r.waitedUpTo = r.last
	}

	if r.view.Suspended != before.Suspended || !slices.Equal(r.view.Holds, before.Holds) {
		r.changed()
	}

	// Append the outputs that the spool does not have yet, until it is full.
	r.writingAt = r.spool.NextNumber()
	for i := range r.view.Outputs {
		if o := &r.view.Outputs[i]; o.ID.After(r.appended) && !r.deliver(o) {
			break
		}
	}
	r.settle()
}

// deliver appends an output to the spool. It returns false if the spool has no room or has failed.
func (r *reducer) deliver(o *reduce.Output) bool {
	data := o.Data()
	space := r.spool.Space()
	err := r.spool.Append(data, func(number uint64, err error) {
		r.post(func() { r.persisted(data, number, err) })
	})
	switch {
	case err == nil:
		r.writing++
	case errors.Is(err, spool.ErrDropped):
		// The spool's policy has dropped the rows, and reports them as a gap.
	case errors.Is(err, spool.ErrFull):
		if r.space == nil {
			r.space = space
		}
		return false
	default:
		r.failed = err
		return false
	}

	r.appended = o.ID
	r.intake.received += uint64(data.Readings)
	return true
}

// persisted adds durable rows to the tail. They count as being as old as the sample that completed them.
func (r *reducer) persisted(data spool.Data, number uint64, err error) {
	if err != nil {
		r.failed = err
		return
	}

	r.writing--
	now := time.Now()
	age := min(time.Duration(r.clock.stamp(now)-data.Received), 2*(r.cfg.LiveWindow+r.cfg.Linger))
	if age < 0 || !r.clock.model.Learnt() {
		age = 0
	}

	r.batcher.add(part{number: number, at: now.Add(-age), received: data.Received, oldest: data.MinTime,
		rows: data.Readings, payload: data.Payload}, min(age, r.cfg.Linger))
	r.settle()
	r.durable(data.Payload, data.Readings)
}

// settle tells the SQL which outputs are durable. Once all outputs of the view are, it adopts the view's frontiers.
func (r *reducer) settle() {
	if r.writing > 0 {
		return
	}

	if r.appended != r.delivered {
		r.delivered = r.appended
		r.store.Delivered(r.delivered)
		r.wakeSQL()
	}
	if !r.hasOutputs() {
		r.frontiers = r.view.Frontiers
	}
}

// hasOutputs reports whether some outputs of the view are not durable in the spool yet.
func (r *reducer) hasOutputs() bool {
	n := len(r.view.Outputs)
	return n > 0 && r.view.Outputs[n-1].ID.After(r.delivered)
}

// idle reports whether all rows that can be computed now are in the spool, or have no room there.
func (r *reducer) idle() bool {
	if r == nil {
		return true
	}
	caughtUp := r.view.Entry == r.last || r.view.Stalled
	return caughtUp && r.writing == 0 && r.view.Stopped == r.stopping
}

// firstUnlisted returns a lower bound of the numbers of the records that may be durable without being in the tail yet.
func (r *reducer) firstUnlisted() uint64 {
	if r == nil || r.writing == 0 {
		return math.MaxUint64
	}
	return r.writingAt
}

// withTables adds the frontiers of the SQL's tables to list. Their low-water marks are capped at limit.
func (r *reducer) withTables(list []wire.Frontier, limit int64) []wire.Frontier {
	if r == nil {
		return list
	}
	for _, f := range r.frontiers {
		f.LowWater = min(f.LowWater, limit)
		if i := slices.IndexFunc(list, func(x wire.Frontier) bool { return x.Stream == f.Stream }); i >= 0 {
			list[i].LowWater = min(list[i].LowWater, f.LowWater)
		} else {
			list = append(list, f)
		}
	}
	return list
}

// forCore replaces the frontiers of the streams that stay on the agent by those of the tables.
func (r *reducer) forCore(list []wire.Frontier, limit int64) []wire.Frontier {
	if r == nil {
		return list
	}
	withheld := func(f wire.Frontier) bool { return r.program.Withholds(f.Stream) }
	return r.withTables(slices.DeleteFunc(list, withheld), limit)
}
