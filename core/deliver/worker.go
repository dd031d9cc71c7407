package deliver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/internal/mqttclient"
	"signalbox/internal/panics"
	"signalbox/internal/routine"
	"signalbox/sinks"
)

// Terms that are used throughout this package:
//
//   - The outbox holds the output of each log entry until the sinks have it. When it is full, it drops the oldest rows.
//   - A sink's cursor is the log index up to which it has all output.
//   - The store is the node's own database of results, results.db. A "database" is an external one.
//   - A gap is output that a sink lacks and the outbox no longer has. Resending fills it from the store (resend.go).
//   - A held table is one whose writes fail, and that is retried separately from the others (held.go). A held
//     lane is the same for one URL of an endpoint (lanes.go).
//   - To prepare a sink is to create the tables and columns of the current definitions in it.

// worker drains the outbox into one sink: it reads, writes, retries and holds failing tables. Its drivers add what a
// role needs. A sink may have capabilities of several roles, so every worker has all drivers, and each acts only
// on the capabilities that the sink has.
//
// Only the worker's goroutine changes a worker and its drivers, except where a field says otherwise.
type worker struct {
	d      *Delivery
	sink   *sinkset.Sink
	cursor string // see CursorName

	store    storeDriver
	database databaseDriver
	broker   brokerDriver
	endpoint endpointDriver
	lanes    laneDriver

	// outbox is the outbox that the worker has started on. If it is nil, the next step starts again from the cursor.
	outbox *outbox.Outbox
	// clusterNamed is set once the sink has been told the ID of the cluster.
	clusterNamed bool
	// prepared is the count of definitions (see Outbox.Tables) for which the sink was last prepared, or notPrepared.
	prepared int
	// ahead has, by table, the entry up to which the table was written beyond the cursor.
	ahead map[string]uint64
	// lost is the entry up to which the sink has given up on the rows that have left the outbox.
	lost uint64
	// hurried is the cursor at the time when hurryShare last applied.
	hurried uint64

	// The tracking of outages; see logOutage.
	wrote        bool      // the current step has stored something
	failingSince time.Time // since when every step has failed, or zero
	warned       bool      // a warning about that has been logged

	// mu must be held to change the following fields. Other goroutines also hold it to read them.
	mu         sync.Mutex
	status     Status                // Delivery.Status adds Lag and the held tables
	held       map[string]*heldTable // by table
	caughtUpAt time.Time             // when the sink last had all output
	withheld   map[string]uint64     // rows by table; see Destination.Withheld
}

// notPrepared is the value of worker.prepared that makes the worker prepare the sink again.
const notPrepared = -1

func newWorker(d *Delivery, sink *sinkset.Sink) *worker {
	w := &worker{d: d, sink: sink, cursor: CursorName(sink, d.opts.Node), withheld: map[string]uint64{}}
	w.status = Status{Name: sink.Name(), Scope: "leader"}
	if sink.Scope() == sinks.EveryNode {
		w.status.Scope = "every node"
	}

	w.store = storeDriver{w: w, sink: sink, flush: make(chan struct{}, 1)}
	w.database = databaseDriver{w: w, sink: sink}
	w.broker = brokerDriver{w: w, sink: sink}
	w.endpoint = endpointDriver{w: w, sink: sink, rows: firstEndpointRows}
	w.lanes = laneDriver{w: w}
	return w
}

// run delivers whenever this node may write the sink. Every term starts at the replicated cursor, or at the sink's own.
func (w *worker) run(ctx context.Context) {
	w.broker.attach()
	deliver := func(ctx context.Context) {
		w.withStatus(func(s *Status) { s.Active = true })
		w.drain(ctx)
		w.withStatus(func(s *Status) { s.Active = false })
	}

	if w.sink.Scope() == sinks.Leader {
		routine.WhileLeading(ctx, w.d.opts.Leadership, deliver)
		return
	}
	deliver(ctx)
}

// withStatus calls f with w.mu held. Callers also use it to read the status, and for the other fields that w.mu guards.
func (w *worker) withStatus(f func(*Status)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(&w.status)
}

// upTo returns the entry up to which the tables that are not held are written. Only the worker's goroutine may call it.
func (w *worker) upTo() uint64 { return w.status.UpTo }

// drain repeats step until ctx ends, and backs off after errors.
func (w *worker) drain(ctx context.Context) {
	failures := 0
	w.outbox = nil
	w.broker.beginTerm()
	w.endpoint.beginTerm()
	w.markCaughtUp()
	defer w.database.stopResending()

	for ctx.Err() == nil {
		w.wrote = false
		err := w.guardedStep(ctx)
		w.logOutage(ctx, err)
		if err == nil {
			failures = 0
			continue
		}

		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, sinks.ErrRenewed) {
			w.outbox = nil
		}
		if isPartial(err) {
			failures = 0
		}

		failures++
		w.database.interrupt()
		w.withStatus(func(s *Status) {
			s.Retries++
			s.LastError = err.Error()
		})
		if !routine.Pause(ctx, w.backoff(failures)) {
			return
		}
	}
}

// guardedStep is step, but a panic of the sink's driver is a failure of that sink. The next step then starts again from
// the cursor.
func (w *worker) guardedStep(ctx context.Context) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = panics.From(ctx).Record("the sink "+w.sink.Name(), p)
			w.outbox = nil
		}
	}()
	return w.step(ctx)
}

// logOutage logs a warning when a sink has failed for lastingFailure, and a message when it recovers. err is the result
// of a step.
func (w *worker) logOutage(ctx context.Context, err error) {
	switch {
	case ctx.Err() != nil:
	case err == nil && !w.wrote: // skipping rows, or having none, says nothing about the sink
		if !w.warned && w.caughtUpAt.After(w.failingSince) {
			w.failingSince = time.Time{}
		}
	case err == nil:
		if w.warned {
			w.log(slog.LevelInfo, "the sink has recovered and is catching up")
		}
		w.failingSince = time.Time{}
		w.warned = false
	case w.failingSince.IsZero() || isPartial(err):
		w.failingSince = time.Now()
	case !w.warned && time.Since(w.failingSince) >= lastingFailure:
		w.warned = true
		w.log(slog.LevelWarn, fmt.Sprintf("writes have failed for %s; results wait in the outbox, "+
			"and the oldest are dropped when it is full: %v", lastingFailure, err))
	}
}

// isPartial reports whether a write has made progress before it failed.
func isPartial(err error) bool {
	return errors.Is(err, sinks.ErrPartial) || errors.Is(err, mqttclient.ErrPartial)
}

// backoff returns the pause after so many consecutive failures. It grows exponentially, with jitter.
func (w *worker) backoff(failures int) time.Duration {
	d := routine.Backoff{First: retryFirst, Max: RetryMax}.After(failures)
	w.d.mu.Lock()
	defer w.d.mu.Unlock()
	return d/2 + time.Duration(w.d.opts.Rand.Int64N(int64(d/2)+1))
}

// step delivers the next part of the output, or waits for more.
func (w *worker) step(ctx context.Context) error {
	w.nameCluster()
	ob := w.d.opts.Source.Outbox()
	if ob != w.outbox { // first step of a term, or the state was restored from a snapshot
		if err := w.start(ctx, ob); err != nil {
			return err
		}
		w.outbox = ob
	}

	if err := w.store.checkLog(); err != nil {
		return err
	}

	// While the log is replayed, or after a copy from another node, the sink is ahead of this node's state.
	// Mirroring or preparing that older state would delete newer rows.
	if changed := ob.Changed(); w.isAhead(ob.Stats().End) {
		w.database.stopResending()
		w.idle(ctx, changed)
		return nil
	}

	if err := w.store.mirror(); err != nil {
		return err
	}

	catchingUp, err := w.retryHeld(ctx, ob)
	if err != nil {
		return err
	}
	if catchingUp {
		w.store.skipPause()
	}

	lanesCatchUp, err := w.lanes.retry(ctx, ob)
	if err != nil {
		return err
	}
	catchingUp = catchingUp || lanesCatchUp
	if w.lanes.isFull() {
		if !catchingUp {
			routine.Pause(ctx, min(restoreCheck, w.lanes.nextDue()))
		}
		return nil
	}

	if !w.store.awaitNextWrite(ctx, ob) {
		return nil
	}

	w.database.probe(ctx)
	if err := w.database.deferBacklog(ctx, ob); err != nil {
		return err
	}
	if w.database.isLiveFirst() {
		return w.database.stepLiveFirst(ctx, ob)
	}
	return w.stepInOrder(ctx, ob, catchingUp)
}

// stepInOrder writes the next output. If there is none, the drivers get a turn for their background work.
func (w *worker) stepInOrder(ctx context.Context, ob *outbox.Outbox, catchingUp bool) error {
	changed := ob.Changed()
	defs, tables := ob.Tables()
	end, endTime := ob.End() // all rows of older definitions are at or before end
	batches, upTo, err := ob.Read(w.upTo(), w.readBytes(), w.lost)
	if errors.Is(err, outbox.ErrGap) {
		return w.handleGap(ctx, ob)
	}
	if err != nil {
		return err
	}

	if upTo >= end && len(batches) > 0 && w.endpoint.linger(ctx, batches) {
		return nil
	}
	batches, upTo = w.endpoint.limit(batches, upTo, w.endpoint.sends)

	w.database.observe(batches)
	if upTo >= end {
		w.database.reach(endTime)
	}

	if len(batches) == 0 {
		if err := w.prepare(ctx, defs, tables); err != nil {
			return err
		}
		w.withStatus(func(s *Status) {
			s.UpTo = max(s.UpTo, upTo)
			s.LastError = ""
		})

		if err := w.broker.remind(ctx, ob); err != nil {
			return err
		}
		w.broker.reconcile(ctx, ob)
		resends := w.database.resend(ctx, ob)
		maintains := w.store.maintain(ctx)
		if !resends && !maintains && !catchingUp {
			w.idle(ctx, changed)
		}
		return nil
	}

	batches, upTo, superseded := w.store.merge(ob, batches, upTo, end)
	w.broker.commands.begin(batches, w.upTo(), upTo)
	err = w.writeOrHoldTables(ctx, batches, upTo)
	w.broker.commands.end()
	if err != nil {
		return err
	}
	w.withStatus(func(s *Status) {
		s.UpTo = upTo
		s.LastError = ""
		for table, rows := range superseded {
			if w.held[table] == nil { // the rows of a held table are counted when it catches up
				s.Rows += uint64(rows)
			}
		}
	})

	w.store.maintain(ctx)
	if upTo < end {
		w.store.skipPause() // more output is waiting
		return nil
	}

	// The sink has caught up. Prepare it and resend here too, because under steady load no read is ever empty.
	w.store.caughtUp(countRows(batches))
	w.endpoint.caughtUp(ctx, ob)
	w.markCaughtUp()

	if now, _ := ob.Tables(); now != defs {
		// The write may have had rows of a newer definition, which preparing the older one would undo.
		return nil
	}
	if err := w.prepare(ctx, defs, tables); err != nil {
		return err
	}
	w.database.resend(ctx, ob)
	return nil
}

// readBytes is how much output one write takes.
func (w *worker) readBytes() int {
	if w.store.limitsCommits() {
		return w.store.commitSize()
	}
	return w.database.linkBytes()
}

// idle waits for more output.
func (w *worker) idle(ctx context.Context, changed <-chan struct{}) {
	w.markCaughtUp()
	select {
	case <-changed:
	case <-w.database.pageRead():
	case <-time.After(min(restoreCheck, w.lanes.nextDue())):
	case <-ctx.Done():
	}
}

// markCaughtUp records that the sink has all output at this moment.
func (w *worker) markCaughtUp() {
	w.withStatus(func(*Status) { w.caughtUpAt = time.Now() })
}

// restoreCheck is how often an idle worker checks whether a restore has replaced its outbox.
const restoreCheck = time.Second

// start positions the worker on an outbox: at the sink's own cursor if it keeps one, and otherwise at the replicated
// one.
func (w *worker) start(ctx context.Context, ob *outbox.Outbox) error {
	w.prepared = notPrepared
	w.store.mirrorAgain()
	w.database.start(ob)
	w.broker.commands = commandScan{}

	upTo, own, err := w.sink.Cursor(ctx)
	if err != nil {
		return fmt.Errorf("cursor: %w", err)
	}
	if !own {
		upTo = 0
		for _, c := range ob.Cursors() {
			if c.Name == w.cursor {
				upTo = c.UpTo
			}
		}
		upTo = max(upTo, w.unreplicated())
	}

	w.withStatus(func(s *Status) { s.UpTo = upTo })
	w.refreshMissing()
	return w.loadAhead(ctx, ob)
}

// nameCluster tells the sink which cluster this is, once the node is in one.
func (w *worker) nameCluster() {
	if w.clusterNamed || w.d.opts.Cluster == nil {
		return
	}
	if number, was := w.d.opts.Cluster(); number != "" {
		w.sink.SetCluster(number, was)
		w.clusterNamed = true
	}
}

// refreshMissing copies the sink's own description of what it lacks to the status, and logs any change.
func (w *worker) refreshMissing() {
	now := w.sink.Missing()
	before := ""
	w.withStatus(func(s *Status) {
		before = s.Missing
		s.Missing = now
	})

	switch {
	case now == before:
	case now == "":
		w.log(slog.LevelInfo, "nothing is missing any more")
	default:
		w.log(slog.LevelWarn, now)
	}
}

// unreplicated returns the cursor position that is waiting to be replicated, or 0.
func (w *worker) unreplicated() uint64 {
	w.d.mu.Lock()
	defer w.d.mu.Unlock()
	return w.d.acks[w.cursor]
}

// prepare creates new tables and columns in the sink without waiting for their first row. The sink must have all rows
// of older definitions.
func (w *worker) prepare(ctx context.Context, defs int, tables []sinks.Table) error {
	if defs == w.prepared {
		return nil
	}
	if err := w.prepareHealthy(ctx, tables); err != nil {
		return fmt.Errorf("prepare: %w", err)
	}
	w.prepared = defs
	return nil
}

// handleGap handles a gap between the sink's cursor and the oldest output in the outbox. It installs a copy from another
// node if the sink can take one. Otherwise the sink continues with the remaining output, and the loss is counted and
// reported.
func (w *worker) handleGap(ctx context.Context, ob *outbox.Outbox) error {
	if filled, err := w.store.fillFromCopy(ctx, ob); filled || err != nil {
		return err
	}
	if err := w.sink.NoteGap(); err != nil {
		return err
	}

	w.lost = ob.Stats().Trimmed
	gap := fmt.Sprintf("it has no results of the log entries %d to %d: the outbox was full, or did not have them any more",
		w.upTo()+1, w.lost)
	w.database.stopResending() // observe has not seen the missed changes

	if w.database.onlyDeferred(w.upTo()) {
		return nil
	}
	replicated := w.hasReplicatedGaps(ob)
	w.withStatus(func(s *Status) {
		s.Skipped++
		if !replicated {
			s.gap = gap
		}
	})
	w.log(slog.LevelError, gap)
	return nil
}

// A cursor is replicated at once whenever 1/hurryShare of the outbox's capacity has been appended since it was last
// hurried, because a job may be waiting for it.
const hurryShare = 8

// writeAndAck stores batches, and then advances the sink's cursor to upTo.
func (w *worker) writeAndAck(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	began := time.Now()
	out, err := w.lanes.write(ctx, w.lanes.withoutHeld(batches), upTo)
	if err != nil {
		return err
	}

	w.lanes.hold(out.waiting)
	w.lanes.noteDelivered(out.batches)
	upTo = w.lanes.completeUpTo(upTo)
	w.ackAhead(batches, upTo)
	w.d.ack(w.cursor, upTo, out.refused)
	w.endpoint.wrote(out.batches, time.Since(began))

	if w.sink.Scope() == sinks.Leader && slices.ContainsFunc(batches, func(b sinks.Batch) bool { return len(b.Alerts) > 0 }) {
		w.d.hurryAcks()
	}

	if w.outbox.Tail(w.outbox.MaxBytes()/hurryShare) > w.hurried && countRows(batches) > 0 {
		w.hurried = upTo
		w.d.hurryAcks()
	}
	return nil
}

func countRows(batches []sinks.Batch) (n uint64) {
	for i := range batches {
		n += uint64(len(batches[i].Alerts))
		if batches[i].Rows != nil {
			n += uint64(batches[i].Rows.Len)
		}
	}
	return n
}

// callSink is the only caller of Sink.Write.
func (w *worker) callSink(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	batches = w.database.spareOtherClusters(ctx, w.broker.withoutOvertaken(batches))

	limited, cancel := context.WithTimeout(ctx, WriteTimeout)
	defer cancel()
	began := time.Now()
	err := w.sink.Write(limited, batches, upTo)

	// An error of the type Refusals means that the write has succeeded for all other rows. Treat it as a success for
	// the timing and the stamp, and return it at the end.
	refused, restIsStored := errors.AsType[sinks.Refusals](err)
	if restIsStored {
		err = nil
	}

	if len(batches) > 0 {
		w.database.fitTimeout(time.Since(began), err)
	}
	if len(batches) > 0 && err == nil {
		w.wrote = true
		err = w.database.stampWrite(ctx, upTo)
	}

	if _, ofTable := sinks.FailedTable(err); err == nil || ofTable {
		return cmp.Or(err, refused.Err())
	}
	return fmt.Errorf("%s: up to index %d: %w", w.sink.Name(), upTo, err)
}

// writeIsolatingRefusals writes batches, and returns the rows that the sink has refused permanently. If the sink does
// not name them, it halves the batches until a refused row is alone.
func (w *worker) writeIsolatingRefusals(ctx context.Context, batches []sinks.Batch, upTo uint64) ([]fsm.SinkRefusal, error) {
	err := w.callSink(ctx, batches, upTo)
	if rows, ok := errors.AsType[sinks.Refusals](err); ok {
		return refusals(w.sink.Name(), rows), nil
	}
	if err == nil || !errors.Is(err, sinks.ErrPermanent) {
		return nil, err
	}

	left, right, ok := halve(batches)
	if !ok {
		// The refused row is isolated. An empty write advances the cursor of a sink that keeps its own.
		if err := w.callSink(ctx, nil, upTo); err != nil {
			return nil, err
		}
		return []fsm.SinkRefusal{refusal(w.sink.Name(), batches, err)}, nil
	}

	// The first half must not claim the position of the second.
	a, err := w.writeIsolatingRefusals(ctx, left, min(upTo, right[0].Index-1))
	if err != nil {
		return nil, err
	}
	b, err := w.writeIsolatingRefusals(ctx, right, upTo)
	return append(a, b...), err
}

// log writes a line about the sink.
func (w *worker) log(level slog.Level, text string, fields ...any) {
	name := w.sink.Name()
	w.d.opts.Log.With("sink", name).Log(context.Background(), level, "results ("+name+"): "+text, fields...)
}

// logTable writes a line about one table of the sink.
func (w *worker) logTable(level slog.Level, table, text string) {
	w.log(level, describeTable(table)+": "+text, "table", cmp.Or(table, "alerts"))
}
