// Package reduce runs SQL over an agent's raw readings, called samples, and hands the resulting rows to its spool.
//
// Each row reaches the spool exactly once, even after a kill or a power cut. Samples are freed once their effect is
// durable, and a sample that has no effect is counted. The package starts no goroutine, and knows neither sources nor
// the uplink. DESIGN.md has the invariants.
package reduce

import (
	"log/slog"
	"slices"
	"sync"

	"signalbox/edge/spool"
	"signalbox/edge/timeline"
	"signalbox/edge/wire"
)

const (
	maxSegmentBytes  = 1 << 20
	segmentsPerQuota = 64
)

// Options of a Reducer.
type Options struct {
	FS         spool.FS     // a directory of its own
	Spool      *spool.Spool // stores its positions and shares its quota
	QuotaBytes int64        // the quota of the spool
	Log        *slog.Logger
}

// Reducer is a journal of samples and the SQL that reads it. One goroutine may call Append, and another one Work. The
// other methods do not wait for either of them.
type Reducer struct {
	opt     Options
	journal journal
	worker  worker

	mu     sync.Mutex // guards orders and view
	orders orders
	view   View
}

// orders is what other goroutines have told the worker. Each call of Work starts with a copy of it.
type orders struct {
	delivered ID                  // see Reducer.Delivered
	setting   *Entry              // the last entry with a setting that this process has appended, or nil
	corrector *timeline.Corrector // nil until the agent has learnt the time
	learnt    int64               // when it did, ns
	stopping  bool                // see Stop
}

// View is the result of the work so far. It is immutable.
type View struct {
	// Outputs are to be appended to the spool, in order. The first ones may be there already.
	Outputs []Output

	// Frontiers has, for each table, the event time up to which its rows are complete. They may be sent only once all
	// Outputs are in the spool.
	Frontiers []wire.Frontier
	Holds     []wire.Hold

	// The samples that had no effect.
	Losses  []Loss
	Failing []FailureRun
	Counts

	Uncorrected string // see reducesql.Program.Uncorrected

	Suspended  string // why no sample is processed until the setting changes, or ""
	Entry      uint64 // the number of the last entry that was processed
	Running    bool   // some table has started, and needs entries that advance the clock
	Stalled    bool   // entries wait for the time, an edit or room in the spool
	Stopped    bool   // Stop has taken effect
	StateBytes int64
	OpenUntil  int64 // when (ns) the last open window closes if no sample comes, or 0 if none is open

	samples uint64 // the number of samples in all entries up to Entry
	saved   uint64 // the number of the last entry in the checkpoint
}

// Open recovers the journal and the checkpoint, and tells the spool the positions of sources that only the journal has.
// newest is the last entry with a clock in the last segment of the journal, or nil.
func Open(opt Options) (r *Reducer, newest *Entry, err error) {
	r = &Reducer{opt: opt}
	r.journal.fs = opt.FS
	r.journal.segmentBytes = min(maxSegmentBytes, opt.QuotaBytes/segmentsPerQuota)
	r.journal.receipts.Limit = min(opt.Spool.ReceiptLimit(), int(r.journal.segmentBytes/8))
	// Storing the pending positions before each new segment lets Open get by with reading the last one.
	r.journal.beforeRotate = func() error { return opt.Spool.SetPositions(nil) }

	delivered, confirmed := storedPositions(opt.Spool)
	recent, err := r.journal.open(confirmed)
	if err == nil {
		r.orders.delivered = delivered
		r.worker = worker{Options: opt, journal: &r.journal, orders: r.orders, released: delivered}
		err = r.worker.restore()
	}
	if err != nil {
		r.Close()
		return nil, nil, err
	}

	for _, e := range recent {
		if e.Number > confirmed {
			r.Confirm(e)
		}
		if e.Clock != 0 {
			newest = e
		}
	}

	m := r.worker.machine
	r.journal.resume(max(confirmed, delivered.Entry, m.at.Entry), m.samples)
	r.view = r.worker.release()
	return r, newest, nil
}

// Stop makes each further Work end with a checkpoint. That emits the rows of late samples, and leaves nothing that
// another release would have to replay.
func (r *Reducer) Stop() { r.order(func(o *orders) { o.stopping = true }) }

// Close closes the journal. Without a Stop before it, the next Open recovers as after a kill.
func (r *Reducer) Close() { r.journal.replaceFile(nil) }

// Receipts returns the newest receipts of the journal. Call it before the first Append.
func (r *Reducer) Receipts() []byte { return r.journal.receipts.All() }

// Last returns the number of the last entry.
func (r *Reducer) Last() uint64 {
	_, end := r.journal.tail()
	return end.written
}

// Append adds the next entry. It returns after the fsync, unless the entry only advances the clock. After a full disk
// it may be called again. A tentative entry must be confirmed before the next one is appended.
func (r *Reducer) Append(e *Entry) error {
	e.storeLaterKeys()
	if err := r.journal.append(e); err != nil {
		return err
	}
	if e.Samples > 0 || e.Clock == 0 {
		if err := r.journal.sync(e.Number); err != nil {
			return err
		}
	}

	if !e.Tentative {
		r.Confirm(e)
	}
	if e.Setting != nil {
		r.order(func(o *orders) { o.setting = e })
	}
	return nil
}

// Confirm lets the worker process an entry, and passes the positions of its source to the spool.
func (r *Reducer) Confirm(e *Entry) {
	if e.Samples > 0 {
		r.opt.Spool.NotePositions(append(slices.Clip(e.Positions), Confirmation(e.Number)))
	}
	r.journal.confirm(e.Number)
}

// Learn says that the agent has learnt the time, which is now (ns), so that entries with provisional times can be
// processed. The Reducer takes ownership of the corrector.
func (r *Reducer) Learn(c *timeline.Corrector, now int64) {
	r.order(func(o *orders) {
		o.corrector = c
		o.learnt = now
	})
}

// Delivered says that the outputs up to id are durable in the spool, or were dropped by its policy.
func (r *Reducer) Delivered(id ID) { r.order(func(o *orders) { o.delivered = id }) }

// order runs change on the orders, with the lock held.
func (r *Reducer) order(change func(*orders)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.orders)
}

// Work processes some entries and updates the View. more says that it should be called again at once. After a full
// disk it may be called again; any other error is final.
func (r *Reducer) Work() (more bool, err error) {
	r.order(func(o *orders) { r.worker.orders = *o })
	if more, err = r.worker.work(); err != nil {
		return false, err
	}

	view := r.worker.release()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.view = view
	return more, nil
}

// View returns the result of the last Work.
func (r *Reducer) View() View {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.view
}

// Backlog returns the number of samples that the SQL has not seen, and the size of the journal.
func (r *Reducer) Backlog() (samples uint64, bytes int64) {
	seen := r.View().samples
	_, end := r.journal.tail()
	bytes, _ = r.journal.bytes(0)
	return end.samples - seen, bytes
}

// Settled reports whether the checkpoint covers all entries with provisional times, so that none will have to be
// corrected again.
func (r *Reducer) Settled() bool {
	_, end := r.journal.tail()
	return r.View().saved >= end.provisional
}
