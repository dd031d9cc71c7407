package deliver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/outbox"
	"signalbox/sinks"
)

// worker drains the outbox into one sink.
type worker struct {
	d        *Delivery
	sink     sinks.Sink
	cursor   string
	outbox   *outbox.Outbox
	drained  time.Time // when the last write ended, if nothing was left to write
	prepared int       // table definitions the sink was prepared for
	reminder reminder
	named    bool   // the sink knows the cluster
	declared uint64 // version of the declarations, as of the entry since
	since    uint64
	began    map[string]string // when the tables began, until the sink has heard of it
	failing  time.Time         // since when every step has failed
	said     bool              // an operator has heard of that
	lost     uint64            // rows up to here are gone, and this sink continues without them
	hadAll   time.Time         // when nothing was left to write; guarded by mu

	held  map[string]*heldTable // changed under mu
	ahead map[string]uint64     // tables that were beyond the cursor at the start of this term

	logTime        int64 // up to which all tables that are not held are written, µs; 0 = not known
	resending      *resending
	size           writeSize
	pageRows       int       // of the next page, if that is more than the constant
	resendAt       time.Time // not before then
	resendFailures int
	failedSpans    []string // by table

	live        *liveFirst // nil = all output goes in order
	stamps      stamping
	reachable   bool   // the sink has answered since the last failure
	interrupted bool   // it has failed since deferBacklog last looked
	wrote       bool   // this step has stored something
	halvings    int    // see fitTimeout
	hurried     uint64 // the cursor when hurryShare last applied

	revising bool          // the last write had mostlyRevisions
	repaid   time.Time     // when the whole burst of commits is available again
	awaited  uint64        // see Flush; guarded by mu
	flush    chan struct{} // awaited has changed

	mu     sync.Mutex
	status Status // but for Lag and the held tables
}

// run delivers whenever this node may; every term starts at the cursor that the state, or the sink itself, holds.
func (w *worker) run(ctx context.Context) {
	if y, ok := w.sink.(sinks.Yielder); ok {
		y.SetOvertake(w.overtake)
	}
	deliver := func(ctx context.Context) {
		w.set(func(s *Status) { s.Active = true })
		w.drain(ctx)
		w.set(func(s *Status) { s.Active = false })
	}
	if w.sink.Scope() == sinks.Leader {
		WhileLeading(ctx, w.d.opts.Leadership, deliver)
		return
	}
	deliver(ctx)
}

// WhileLeading calls f whenever this node may act for the cluster. The context of f ends as soon as it may not any more.
func WhileLeading(ctx context.Context, l Leadership, f func(ctx context.Context)) {
	for ctx.Err() == nil {
		changed := l.Changed()
		if !l.Ready() {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		term, cancel := context.WithCancel(ctx)
		go revoke(term, cancel, l)
		f(term)
		cancel()
	}
}

// revoke ends a leader's work as soon as it is not the leader any more.
func revoke(term context.Context, cancel context.CancelFunc, l Leadership) {
	defer cancel()
	for changed := l.Changed(); l.Ready(); changed = l.Changed() {
		select {
		case <-changed:
		case <-term.Done():
			return
		}
	}
}

func (w *worker) set(f func(*Status)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(&w.status)
}

// upTo is how far the tables have come that are not held. Only the worker itself moves it.
func (w *worker) upTo() uint64 { return w.status.UpTo }

func (w *worker) drain(ctx context.Context) {
	failures := 0
	w.outbox, w.reminder = nil, reminder{}
	w.hasAll()
	defer w.stopResending()
	for ctx.Err() == nil {
		w.wrote = false
		err := w.step(ctx)
		w.watch(ctx, err)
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
		failures++
		w.reachable = false
		w.interrupted = true
		w.set(func(s *Status) { s.Retries++; s.LastError = err.Error() })
		if !Pause(ctx, w.backoff(failures)) {
			return
		}
	}
}

// watch says when a sink takes nothing for sayAfter, and when it does again.
func (w *worker) watch(ctx context.Context, err error) {
	switch {
	case ctx.Err() != nil:
	case err == nil && !w.wrote: // skipping rows, or having none, says nothing about the sink
		if !w.said && w.hadAll.After(w.failing) {
			w.failing = time.Time{}
		}
	case err == nil:
		if w.said {
			w.d.opts.Notice(fmt.Sprintf("results (%s): the sink has recovered and is catching up", w.sink.Name()))
		}
		w.failing, w.said = time.Time{}, false
	case w.failing.IsZero():
		w.failing = time.Now()
	case !w.said && time.Since(w.failing) >= sayAfter:
		w.said = true
		w.d.opts.Notice(fmt.Sprintf("results (%s): writes have failed for %s; results wait in the outbox, "+
			"and the oldest are dropped when it is full: %v", w.sink.Name(), sayAfter, err))
	}
}

func (w *worker) backoff(failures int) time.Duration {
	d := RetryFirst << min(failures-1, 10)
	d = min(d, RetryMax)
	w.d.mu.Lock()
	defer w.d.mu.Unlock()
	return d/2 + time.Duration(w.d.opts.Rand.Int64N(int64(d/2)+1))
}

// step delivers one piece, or waits for one.
func (w *worker) step(ctx context.Context) error {
	w.nameCluster()
	ob := w.d.opts.Source.Outbox()
	if ob != w.outbox { // first step of a term, or the state was restored from a snapshot
		if err := w.start(ctx, ob); err != nil {
			return err
		}
		w.outbox = ob
	}
	if err := w.checkLog(); err != nil {
		return err
	}
	// While the log is replayed, or after a copy from another node, the sink is ahead of this node's state.
	// Mirroring or preparing that older state would delete newer rows.
	if changed := ob.Changed(); w.isAhead(ob.Stats().End) {
		w.stopResending()
		w.idle(ctx, changed)
		return nil
	}
	if err := w.mirror(); err != nil {
		return err
	}
	catchingUp, err := w.retryHeld(ctx, ob)
	if err != nil {
		return err
	}
	if catchingUp {
		w.drained = time.Time{}
	}
	if !w.gather(ctx, ob) {
		return nil
	}
	w.probe(ctx)
	if err := w.deferBacklog(ctx, ob); err != nil {
		return err
	}
	if w.live != nil {
		if trimmed := ob.Stats().Trimmed; max(w.upTo(), w.lost) < trimmed {
			if err := w.refill(ctx, ob); err != nil {
				return err
			}
		}
		return w.stepLiveFirst(ctx, ob)
	}
	changed := ob.Changed()
	defs, tables := ob.Tables()
	end, endTime := ob.End() // all rows of older definitions are before it
	batches, upTo, err := ob.Read(w.upTo(), w.readBytes(), w.lost)
	if errors.Is(err, outbox.ErrGap) {
		return w.refill(ctx, ob)
	}
	if err != nil {
		return err
	}
	w.observe(batches)
	if upTo >= end {
		w.logTime = max(w.logTime, endTime)
	}
	if len(batches) == 0 {
		if err := w.prepare(ctx, defs, tables); err != nil {
			return err
		}
		w.set(func(s *Status) { s.UpTo, s.LastError = max(s.UpTo, upTo), "" })
		if err := w.remind(ctx, ob); err != nil {
			return err
		}
		if resends, more := w.resend(ctx, ob), w.maintain(ctx); !resends && !more && !catchingUp {
			w.idle(ctx, changed)
		}
		return nil
	}
	w.revising = w.isDatabase() && mostlyRevisions(batches)
	if err := w.writeHealthy(ctx, batches, upTo); err != nil {
		return err
	}
	w.set(func(s *Status) { s.UpTo, s.LastError = upTo, "" })
	w.maintain(ctx)
	if upTo < end {
		w.drained = time.Time{} // more was there than one write takes: no pause
		return nil
	}
	w.caughtUp()
	w.hasAll()
	if err := w.prepare(ctx, defs, tables); err != nil {
		return err
	}
	w.resend(ctx, ob)
	return nil
}

// maintain lets the sink do some of its background work, and reports whether more is due.
func (w *worker) maintain(ctx context.Context) (more bool) {
	m, ok := w.sink.(sinks.Maintainer)
	return ok && m.Maintain(ctx)
}

// idle waits for more output.
func (w *worker) idle(ctx context.Context, changed <-chan struct{}) {
	w.hasAll()
	select {
	case <-changed:
	case <-w.pageRead():
	case <-time.After(restoreCheck):
	case <-ctx.Done():
	}
}

func (w *worker) hasAll() {
	w.set(func(*Status) { w.hadAll = time.Now() })
}

// restoreCheck is how often an idle worker looks whether its outbox was replaced by a restore.
const restoreCheck = time.Second

func (w *worker) start(ctx context.Context, ob *outbox.Outbox) error {
	w.prepared, w.declared = -1, 0
	w.logTime = 0
	w.live = nil
	w.reachable = false
	w.interrupted = true
	w.stamps = stamping{owed: true}
	w.stamps.expected, _ = ob.Stamp(w.cursor)
	w.stopResending()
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
	w.set(func(s *Status) { s.UpTo = upTo })
	w.lookForMissing()
	return w.loadAhead(ctx, ob)
}

// nameCluster tells the sink which cluster this is, once the node is in one.
func (w *worker) nameCluster() {
	s, ok := w.sink.(sinks.ClusterNamer)
	if !ok || w.named || w.d.opts.Cluster == nil {
		return
	}
	if number, was := w.d.opts.Cluster(); number != "" {
		s.SetCluster(number, was)
		w.named = true
	}
}

// checkLog begins a sink anew that is further than the log: it was filled by another cluster, or the log is younger. It
// would wait for entries that are others than those it had.
func (w *worker) checkLog() error {
	r, ok := w.sink.(sinks.Renewer)
	if !ok || w.d.opts.Applied == nil || !w.d.opts.Current() { // first: an entry that was read before it may be one of the replay
		return nil
	}
	if at := w.d.opts.Applied(); w.upTo() > at {
		return cmp.Or(r.Renew(fmt.Sprintf("it had entry %d of another log (this one is at %d)", w.upTo(), at)), sinks.ErrRenewed)
	}
	return nil
}

// lookForMissing passes on what the sink says of its own gaps.
func (w *worker) lookForMissing() {
	r, ok := w.sink.(sinks.Lacking)
	if !ok {
		return
	}
	now, before := r.Missing(), ""
	w.set(func(s *Status) { before, s.Missing = s.Missing, now })
	switch {
	case now == before:
	case now == "":
		w.d.opts.Notice(fmt.Sprintf("results (%s): nothing is missing any more", w.sink.Name()))
	default:
		w.d.opts.Notice(fmt.Sprintf("results (%s): %s", w.sink.Name(), now))
	}
}

// unreplicated is what this process delivered and has not replicated yet.
func (w *worker) unreplicated() uint64 {
	w.d.mu.Lock()
	defer w.d.mu.Unlock()
	return w.d.acks[w.cursor]
}

// prepare makes new tables and columns exist before their first row, once the sink has all rows of older definitions.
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

// mirror tells the sink which tables began anew, once it has all rows from before.
func (w *worker) mirror() error {
	m, ok := w.sink.(sinks.Mirror)
	if !ok || w.d.opts.Lives == nil {
		return nil
	}
	if version, index, began := w.d.opts.Lives(w.declared); version != w.declared {
		w.declared, w.since, w.began = version, index, began
	}
	if w.began == nil || w.upTo() < w.since {
		return nil
	}
	for table := range w.held {
		delete(w.began, table)
	}
	if err := m.Mirror(w.began, w.d.opts.Shown); err != nil {
		return fmt.Errorf("tables that began anew: %w", err)
	}
	w.began = nil
	w.set(func(s *Status) { s.mirrored = w.declared })
	return nil
}

// refill closes a gap between the sink's cursor and the oldest output kept: by a copy from another node where the sink
// can take one, else by continuing with what is left, counted and visible. A follower waits for the leader's copy; the
// leader waits only for a copy that is known to exist, because the others may be waiting for its own.
func (w *worker) refill(ctx context.Context, ob *outbox.Outbox) error {
	if c, ok := w.sink.(Copier); ok && w.d.opts.FetchCopy != nil {
		upTo, err := w.install(ctx, c)
		switch {
		case err != nil && !w.d.opts.Leadership.Ready(), errors.Is(err, ErrCopyPending):
			return err
		case err != nil:
			w.set(func(s *Status) { s.LastError = err.Error() })
		default:
			w.set(func(s *Status) { s.UpTo = upTo })
			if err := w.loadAhead(ctx, ob); err != nil || upTo >= ob.Stats().Trimmed {
				return err
			}
		}
	}
	if db, ok := w.sink.(sinks.Auditor); ok {
		if err := db.NoteGap(); err != nil {
			return err
		}
	}
	w.lost = ob.Stats().Trimmed
	gap := fmt.Sprintf("it has no results of the log entries %d to %d: the outbox was full, or did not have them any more", w.upTo()+1, w.lost)
	w.stopResending() // the changes that it has missed are not observed
	if w.onlyDeferred(w.upTo()) {
		return nil
	}
	replicated := w.hasReplicatedGaps(ob)
	w.set(func(s *Status) {
		s.Skipped++
		if !replicated {
			s.gap = gap
		}
	})
	w.d.opts.Notice(fmt.Sprintf("results (%s): %s", w.sink.Name(), gap))
	return nil
}

func (w *worker) install(ctx context.Context, c Copier) (upTo uint64, err error) {
	path, err := w.d.opts.FetchCopy(ctx, w.sink.Name())
	if err != nil {
		return 0, fmt.Errorf("copy from another node: %w", err)
	}
	w.prepared, w.declared = -1, 0 // for the tables as they are in the copy
	if upTo, err = c.Install(ctx, path); err != nil {
		_ = os.Remove(path) // it is as large as the database, and the next attempt brings another
		return 0, fmt.Errorf("install another node's copy: %w", err)
	}
	w.lookForMissing()
	return upTo, nil
}

// hurryShare is the part of the outbox after which a cursor is replicated at once, because a job may wait for it.
const hurryShare = 8

// write stores batches; a batch refused for good is halved until the row is alone.
func (w *worker) write(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	refused, err := w.try(ctx, batches, upTo)
	if err != nil {
		return err
	}
	n := countRows(batches)
	w.set(func(s *Status) {
		s.Rows += n - min(n, uint64(len(refused)))
		s.Refused += uint64(len(refused))
	})
	w.ackAhead(batches, upTo)
	w.d.ack(w.cursor, upTo, refused)
	if w.sink.Scope() == sinks.Leader && slices.ContainsFunc(batches, func(b sinks.Batch) bool { return len(b.Alerts) > 0 }) {
		w.d.hurryAcks()
	}
	if w.outbox.Tail(w.outbox.MaxBytes()/hurryShare) > w.hurried && n > 0 {
		w.hurried = upTo
		w.d.hurryAcks()
	}
	return nil
}

func countRows(batches []sinks.Batch) (n uint64) {
	for i := range batches {
		if n += uint64(len(batches[i].Alerts)); batches[i].Rows != nil {
			n += uint64(batches[i].Rows.Len)
		}
	}
	return n
}

func (w *worker) store(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	batches = w.spareOtherClusters(ctx, w.withoutOvertaken(batches))
	limited, cancel := context.WithTimeout(ctx, WriteTimeout)
	defer cancel()
	began := time.Now()
	err := w.sink.Write(limited, batches, upTo)
	if len(batches) > 0 {
		w.fitTimeout(time.Since(began), err)
	}
	if len(batches) > 0 && err == nil {
		w.wrote = true
		w.reachable = true
		err = w.stampWrite(ctx, upTo)
	}
	if _, ofTable := sinks.FailedTable(err); err == nil || ofTable {
		return err
	}
	return fmt.Errorf("%s: up to index %d: %w", w.sink.Name(), upTo, err)
}

// try returns the rows that were refused.
func (w *worker) try(ctx context.Context, batches []sinks.Batch, upTo uint64) ([]fsm.SinkRefusal, error) {
	err := w.store(ctx, batches, upTo)
	if err == nil || !errors.Is(err, sinks.ErrPermanent) {
		return nil, err
	}
	left, right, ok := halve(batches)
	if !ok {
		// Alone and refused: the position still has to move for sinks that keep it themselves.
		if err := w.store(ctx, nil, upTo); err != nil {
			return nil, err
		}
		return []fsm.SinkRefusal{refusal(w.sink.Name(), batches, err)}, nil
	}
	// The first half must not claim the position of the second.
	a, err := w.try(ctx, left, min(upTo, right[0].Index-1))
	if err != nil {
		return nil, err
	}
	b, err := w.try(ctx, right, upTo)
	return append(a, b...), err
}
