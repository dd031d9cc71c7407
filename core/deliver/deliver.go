// Package deliver drains the outbox into the sinks. Each sink has its own cursor, retries and speed.
//
// A cursor advances only after the sink has stored everything before it. An unreachable sink or a failing table delays
// only itself. A row that a sink refuses permanently is isolated, counted and reported, while the other rows are
// stored. A leader-scope sink is written only by the leader. The package does not know what the rows mean or how a sink
// stores them.
package deliver

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/internal/logging"
	"signalbox/internal/routine"
	"signalbox/sinks"
)

// Bounds and waits.
const (
	// ReadBytes is how much output is read from the outbox at a time.
	ReadBytes    = 1 << 20
	WriteTimeout = 60 * time.Second

	// The pause before a retry doubles from retryFirst to RetryMax.
	retryFirst = 100 * time.Millisecond
	RetryMax   = 10 * time.Second
	// lastingFailure is how long a sink must fail before a warning is logged, and a table before its rows may be
	// discarded.
	lastingFailure = time.Minute

	// AckEvery is the usual interval at which cursors are replicated.
	AckEvery = time.Second
	// ackAlerts replaces AckEvery after alerts were delivered, because the next leader would send them again.
	ackAlerts = 20 * time.Millisecond

	// RemindEvery is how often alert states are republished to a broker that may lose them. They are also republished
	// at the start of a term.
	RemindEvery = time.Minute
	// maxResolved is how many recently ended alerts are republished, since a broker may still show an older state.
	maxResolved = 1000

	// maxRefusals is how many refused rows one log entry reports. Further ones are only counted.
	maxRefusals = 256
)

// Source is the replicated state, as far as delivery needs it.
type Source interface {
	// Outbox returns the current outbox. Restoring a snapshot replaces it.
	Outbox() *outbox.Outbox
	Level() int
	Tables() []engine.TableInfo
}

// Leadership says whether this node may write leader-scope sinks.
type Leadership interface {
	Ready() bool
	Changed() <-chan struct{}
}

// Submitter replicates cursors.
type Submitter interface {
	Submit(ctx context.Context, it fsm.Item) (fsm.Result, error)
}

// Options of a Delivery.
type Options struct {
	Node       string
	Sinks      []sinks.Sink
	Source     Source
	Leadership Leadership
	Submit     Submitter
	Rand       *rand.Rand // for the jitter of retries

	// Alerts returns the active alerts, and the most recently ended ones. If it is nil, no states are republished.
	Alerts func(resolved int) (active, over []alert.Active, index uint64)
	// Forgotten returns the tombstones, whose alerts are never resent. It may be nil.
	Forgotten func() []sinks.Tombstone

	// Lives returns, for each table of current values, a token that changes whenever the table is reset. The store uses
	// it to delete the rows from before the reset. version is the version of the declarations, and index the log entry
	// as of which the answer holds. began is nil if version equals known. Lives may be nil.
	Lives func(known uint64) (version, index uint64, began map[string]string)
	// Shown returns the IDs of the rows that such a table has in memory. all is false if it may have had more rows.
	Shown func(table string) (ids map[engine.RowID]bool, all bool)

	// FetchCopy downloads another node's copy of the sink to a file next to the sink's own. A follower gets the
	// leader's copy. If FetchCopy is nil, nothing is ever copied.
	FetchCopy func(ctx context.Context, sink string) (path string, err error)

	// Applied returns the newest applied entry, and may be nil. Current reports whether the node has caught up with the
	// log since it started. A sink whose cursor is then beyond Applied was filled from another log.
	Applied func() uint64
	Current func() bool

	// Cluster returns the ID of the cluster, and that of the cluster whose data it started from on this node. It may be
	// nil.
	Cluster func() (number, was string)
	// MayReplace reports whether a sink may act on sinks.Batch.Replaces. If it is nil, every sink may.
	MayReplace func(context.Context, sinks.Sink) bool

	Log *slog.Logger // may be nil

	// Paced reports whether a benchmark on simulated time calls Flush in place of the commit timer. It may be nil.
	Paced func() bool
}

// CursorName is the name under which a sink's position is replicated.
func CursorName(s sinks.Sink, node string) string {
	if s.Scope() == sinks.EveryNode {
		return s.Name() + "@" + node
	}
	return s.Name()
}

// Delivery runs one worker per sink.
type Delivery struct {
	opts    Options
	sinks   sinkset.Set
	workers []*worker
	store   *storeDriver // drives the sink from which rows are resent; nil if there is none

	// mu guards opts.Rand and the following, which wait to be replicated.
	mu      sync.Mutex
	acks    map[string]uint64 // by cursor name
	refused []fsm.SinkRefusal
	reports map[string]outbox.Report // by sink

	// These signal the goroutine of replicate. Each buffers one value.
	dirty   chan struct{} // something waits to be replicated
	alerted chan struct{} // it is urgent; see hurryAcks
}

// New returns a delivery; Run starts it.
func New(opts Options) *Delivery {
	opts.Log = logging.OrDiscard(opts.Log)
	d := &Delivery{opts: opts, acks: map[string]uint64{}, dirty: make(chan struct{}, 1), alerted: make(chan struct{}, 1)}
	d.reports = map[string]outbox.Report{}

	d.sinks = sinkset.Resolve(opts.Sinks...)
	for _, s := range d.sinks.All {
		w := newWorker(d, s)
		d.workers = append(d.workers, w)
		if s == d.sinks.Store.Resends {
			d.store = &w.store
		}
	}
	return d
}

// Run delivers until ctx ends.
func (d *Delivery) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for _, w := range d.workers {
		wg.Go(func() { w.run(ctx) })
	}
	wg.Go(func() { d.replicate(ctx) })
	wg.Go(func() { routine.WhileLeading(ctx, d.opts.Leadership, d.announcePolicy) })
	wg.Wait()

	// The last cursors are replicated now, or the next leader would deliver the same again.
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), AckEvery)
	defer cancel()
	d.flush(last)
}

// Sink returns a sink by name.
func (d *Delivery) Sink(name string) (sinks.Sink, bool) {
	if s := d.sinks.Find(name); s != nil {
		return s.Sink, true
	}
	return nil, false
}

// ack queues a cursor position, and the rows that the sink has refused, for replication.
func (d *Delivery) ack(name string, upTo uint64, refused []fsm.SinkRefusal) {
	d.mu.Lock()
	d.acks[name] = max(d.acks[name], upTo)
	if room := maxRefusals - len(d.refused); room > 0 {
		d.refused = append(d.refused, refused[:min(room, len(refused))]...)
	}
	d.mu.Unlock()

	select {
	case d.dirty <- struct{}{}:
	default:
	}
}

// hurryAcks makes replicate propose the cursors within ackAlerts.
func (d *Delivery) hurryAcks() {
	select {
	case d.alerted <- struct{}{}:
	default:
	}
}

// replicate proposes the newest cursors in one entry, at most every AckEvery, or after ackAlerts when hurryAcks was
// called.
func (d *Delivery) replicate(ctx context.Context) {
	for {
		select {
		case <-d.dirty:
		case <-ctx.Done():
			return
		}

		select {
		case <-time.After(AckEvery):
		case <-d.alerted:
			if !routine.Pause(ctx, ackAlerts) {
				return
			}
		case <-ctx.Done():
			return
		}
		d.flush(ctx)
	}
}

// flush proposes the cursors and refusals that are not replicated yet.
func (d *Delivery) flush(ctx context.Context) {
	d.mu.Lock()
	a := fsm.SinkAck{Refused: d.refused}
	for name, upTo := range d.acks {
		a.Cursors = append(a.Cursors, fsm.SinkCursor{Name: name, UpTo: upTo})
	}
	d.refused = nil
	clear(d.acks)
	for _, sink := range slices.Sorted(maps.Keys(d.reports)) {
		a.Reports = append(a.Reports, d.reports[sink])
	}
	clear(d.reports)
	d.mu.Unlock()

	if len(a.Cursors) == 0 && len(a.Refused) == 0 {
		return
	}
	slices.SortFunc(a.Cursors, func(x, y fsm.SinkCursor) int { return cmp.Compare(x.Name, y.Name) })
	if _, err := d.opts.Submit.Submit(ctx, fsm.SinkAckItem(a)); err != nil && ctx.Err() == nil {
		// Queue everything again. The entry may have been committed, but acknowledging twice is harmless.
		for _, c := range a.Cursors {
			d.ack(c.Name, c.UpTo, nil)
		}
		for _, r := range a.Reports {
			d.report(r)
		}
		d.mu.Lock()
		d.refused = append(a.Refused, d.refused...)
		d.mu.Unlock()
	}
}

// Status describes the delivery to one sink, for operators.
type Status struct {
	Name      string `json:"name"`
	Scope     string `json:"scope"`
	Active    bool   `json:"active"`  // this node writes the sink
	UpTo      uint64 `json:"up_to"`   // log index up to which the output is stored
	Lag       uint64 `json:"lag"`     // entries behind the newest output
	Rows      uint64 `json:"rows"`    // rows and transitions written by this node
	Refused   uint64 `json:"refused"` // rows that the sink has refused permanently
	Retries   uint64 `json:"retries"`
	Skipped   uint64 `json:"skipped"` // how often output left the outbox before the sink had it
	LastError string `json:"error,omitempty"`
	Missing   string `json:"missing,omitempty"` // which results the sink lacks, why, and where they are

	// gap describes the last output that the sink has missed, unless a replicated gap records it.
	gap string
	// resendError is the error of the last attempt to resend, or "".
	resendError string

	// Gap describes the replicated gaps that raise the alert SinkGap. Missing includes them.
	Gap string `json:"-"`
	// HeldTables is how many tables fail or are catching up while the others are written. LastError names them.
	HeldTables int `json:"held_tables,omitempty"`
	// Behind is how long the sink has had unwritten output. It is set only on a node that writes the sink.
	Behind time.Duration `json:"-"`
	// EmptiedAt is when this node last found the sink's database emptied or replaced, or zero.
	EmptiedAt time.Time `json:"-"`
}

// Selections returns, by sink, the streaming tables that it takes. It omits sinks that take every table, and does not
// list alerts.
func (d *Delivery) Selections() map[string][]string {
	out := map[string][]string{}
	for _, w := range d.workers {
		if tables, all := w.sink.Selection(); !all {
			out[w.sink.Name()] = append([]string{}, tables...)
			for _, t := range d.running() {
				if w.sink.TakesTable(&t) && !w.sink.Takes(t.Name) {
					out[w.sink.Name()] = append(out[w.sink.Name()], t.Name)
				}
			}
		}
	}
	return out
}

// Delivered reports whether this node writes to a sink, and has passed a log entry. No write that began before that
// entry is then in flight. A lag of 0 would not prove this, because resending continues while no output waits.
func (d *Delivery) Delivered(sink string, index uint64) bool {
	return slices.ContainsFunc(d.Status(), func(s Status) bool { return s.Name == sink && s.Active && s.UpTo >= index })
}

// Status describes the sinks.
func (d *Delivery) Status() []Status {
	newest := d.opts.Source.Outbox().Stats().Newest
	gaps := d.Gaps()
	var out []Status
	for _, w := range d.workers {
		w.withStatus(func(s *Status) {
			k := *s
			if k.Active {
				k.Behind = time.Since(w.caughtUpAt)

				w.reportHeld(&k)
			}
			k.Lag = newest - min(newest, k.UpTo)
			k.Missing = strings.Trim(k.Missing+"; "+k.gap, "; ")
			reportGaps(&k, gaps)
			out = append(out, k)
		})
	}
	return out
}
