// Package ingest receives what agents and operators send, gathers it into log entries, and answers once an entry is
// committed and applied. Any node accepts input; a follower forwards it to the leader.
//
// What one connection sends is proposed in that order. Nothing is acknowledged before it is on the disks of a majority
// and applied. Overload is answered early, and queues are bounded. The package does not interpret the readings.
package ingest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"signalbox/core/fsm"
	"signalbox/internal/errcode"
	"signalbox/raftstore"
)

// Bounds of the proposer.
const (
	// EntryBytes is the size at which an entry is full. A single item may be larger.
	EntryBytes = 256 << 10
	// EntryItems is the number of items at which an entry is full.
	EntryItems = 128
	// InFlight bounds the entries that are proposed and not yet applied. Further items gather in the queue meanwhile.
	InFlight = 4
	// BusyBytes is the volume in flight above which the next entry waits until it is full or an earlier one is done.
	// Each entry has a fixed cost beyond its bytes.
	BusyBytes = 64 << 10
	// MaxQueueBytes bounds the queued items. Beyond it, callers get ErrOverloaded.
	MaxQueueBytes = 64 << 20
)

// queueShare counts what one node has in the leader's queue. InFlight bounds the share of a follower. The leader's own
// items beyond that bound wait in Proposer.overflow, or an overloaded leader would starve the agents of its followers.
type queueShare struct{ items, bytes int }

func (w queueShare) full() bool {
	return w.items >= InFlight*EntryItems || w.bytes >= InFlight*EntryBytes
}

// count adds an item (sign 1) or subtracts it (sign -1). It ignores forwarded items.
func (w *queueShare) count(x queuedItem, sign int) {
	if !x.forwarded {
		w.items += sign
		w.bytes += sign * len(x.item.Data)
	}
}

// Errors that callers branch on. All except ErrIndeterminate mean that nothing was proposed.
var (
	ErrNoLeader      = errcode.Errorf(errcode.Unavailable, "ingest: no leader is known now")
	ErrOverloaded    = raftstore.ErrOverloaded
	ErrIndeterminate = raftstore.ErrIndeterminate
	errClosed        = errcode.Errorf(errcode.Unavailable, "ingest: node is shutting down")
)

// Log is what the proposer needs of a raftstore.Store.
type Log interface {
	Begin(data []byte) (wait func(context.Context) (any, error), err error) // it does not keep data
	IsLeader() bool
	Ready() bool
	Leader() (id, addr string)
	Changed() <-chan struct{}
}

// Remote forwards items to the leader. Send keeps the order of its calls, and calls done once. Follow names the current
// leader ("" if none is known). Pending requests to other nodes then fail with ErrIndeterminate.
type Remote interface {
	Send(addr string, items []fsm.Item, done func([]fsm.Result, error))
	Follow(addr string)
}

// Options of a Proposer.
type Options struct {
	Log    Log
	Remote Remote
	Clock  func() time.Time // the time that entries carry
	Group  uint32
	Check  func() fsm.Item // returns a tick with which other nodes compare their state; nil = plain ticks
	Level  func() int      // returns the feature level at which entries are written; nil = the first
}

// Proposer gathers items into entries. Items that arrive while entries are in flight share the next entry. An idle
// proposer sends at once, unless all queued items came from enqueueGrouped and may still wait.
type Proposer struct {
	opts Options

	mu            sync.Mutex
	queue         []queuedItem
	bytes         int // the bytes of all items in queue and overflow
	inFlightBytes int // the bytes that are proposed and not yet answered

	wake   chan struct{} // wakes run
	slots  chan struct{} // a semaphore with one element for each entry in flight
	closed bool
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	stats  ProposerStats

	last   time.Time   // when the last entry was taken from the queue
	worked time.Time   // the same for the last entry with work, see isWork
	due    time.Time   // the earliest due time in the queue
	alarm  *time.Timer // wakes run at that time
	entry  []byte      // the reused buffer for encoding an entry; the log takes a copy

	own           queueShare   // counts the items in queue that are not forwarded
	overflow      []queuedItem // this node's further items; empty unless own is full
	overflowBytes int          // included in bytes
}

// queuedItem is an item that waits for its entry.
type queuedItem struct {
	item fsm.Item
	done func(fsm.Result, error)
	due  time.Time // when it stops waiting for other items to share an entry with

	forwarded bool // another node has sent it
}

// ProposerStats holds the counters and queue sizes of a Proposer.
type ProposerStats struct {
	Entries, Items, Forwarded, Overloaded uint64
	QueuedBytes, QueuedItems              int
}

// NewProposer starts a proposer.
func NewProposer(opts Options) *Proposer {
	p := &Proposer{opts: opts, wake: make(chan struct{}, 1), slots: make(chan struct{}, InFlight)}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.alarm = time.AfterFunc(0, p.signal)
	p.wg.Go(p.run)
	if opts.Remote != nil {
		p.wg.Go(p.follow)
	}
	return p
}

// follow tells the Remote about each change of leader. It needs its own goroutine, because run may be waiting for the
// old leader's answers.
func (p *Proposer) follow() {
	for {
		changed := p.opts.Log.Changed()
		_, addr := p.opts.Log.Leader()
		p.opts.Remote.Follow(addr)
		select {
		case <-changed:
		case <-p.ctx.Done():
			return
		}
	}
}

// Enqueue queues an item. done is called once, from another goroutine and in the order of the log, and must not block.
func (p *Proposer) Enqueue(it fsm.Item, done func(fsm.Result, error)) error {
	return p.enqueueGrouped(it, 0, done)
}

// enqueueGrouped is Enqueue with group commit. The item joins the next entry, but triggers one only when interval has
// passed since the previous entry. So it waits for at most interval, and not at all on a quiet node.
func (p *Proposer) enqueueGrouped(it fsm.Item, interval time.Duration, done func(fsm.Result, error)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.enqueue(queuedItem{item: it, done: done, due: p.last.Add(interval)})
}

// enqueue adds to the queue. mu is held.
func (p *Proposer) enqueue(w queuedItem) error {
	it := w.item
	if p.closed {
		return errClosed
	}

	// A forwarded item overtakes the overflow, so the overflow does not count against it.
	ahead := p.bytes
	if w.forwarded {
		ahead -= p.overflowBytes
	}
	if ahead+len(it.Data) > MaxQueueBytes && ahead > 0 {
		p.stats.Overloaded++
		return fmt.Errorf("%w: %d bytes are queued", ErrOverloaded, p.bytes)
	}

	p.bytes += len(it.Data)
	if !w.forwarded && p.own.full() {
		p.overflowBytes += len(it.Data)
		p.overflow = append(p.overflow, w)
	} else {
		p.own.count(w, 1)
		p.queue = append(p.queue, w)
	}

	// Wake run if the next entry is due earlier than before, or is full.
	if len(p.queue)+len(p.overflow) == 1 || w.due.Before(p.due) {
		p.due = w.due
		p.signal()
	} else if p.full() {
		p.signal()
	}
	return nil
}

// full reports whether the queue fills an entry. mu is held.
func (p *Proposer) full() bool { return len(p.queue) >= EntryItems || p.bytes >= EntryBytes }

func (p *Proposer) signal() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// submitRetry is the pause between attempts while there is no leader.
const submitRetry = 50 * time.Millisecond

// Submit proposes one item and waits for its result. If the item could not be proposed, as without a leader, it retries
// until ctx ends. An unknown outcome is returned as ErrIndeterminate.
func (p *Proposer) Submit(ctx context.Context, it fsm.Item) (fsm.Result, error) {
	for {
		changed := p.opts.Log.Changed()
		type answer struct {
			r   fsm.Result
			err error
		}
		got := make(chan answer, 1)
		err := p.Enqueue(it, func(r fsm.Result, err error) { got <- answer{r, err} })
		if err == nil {
			select {
			case a := <-got:
				if a.err == nil {
					return a.r, nil
				}
				err = a.err
			case <-ctx.Done():
				return fsm.Result{}, fmt.Errorf("%w: %w", ErrIndeterminate, ctx.Err())
			}
		}

		if errors.Is(err, ErrIndeterminate) || errors.Is(err, errClosed) {
			return fsm.Result{}, err
		}
		select {
		case <-ctx.Done():
			return fsm.Result{}, err
		case <-changed:
		case <-time.After(submitRetry):
		}
	}
}

// run turns the queue into entries until the proposer is closed. Each entry occupies a slot until finish frees it.
func (p *Proposer) run() {
	for {
		select {
		case <-p.wake:
		case <-p.ctx.Done():
			return
		}

		for {
			select {
			case p.slots <- struct{}{}:
			case <-p.ctx.Done():
				return
			}
			batch := p.take()
			if len(batch) == 0 { // nothing is ready; enqueue, finish or the alarm will wake this loop
				<-p.slots
				break
			}
			p.dispatch(batch)
		}
	}
}

// take removes the items of the next entry from the queue. It returns nil if there are none, or if they should wait. A
// control item (see fsm.Item.Control) gets an entry of its own.
func (p *Proposer) take() []queuedItem {
	p.mu.Lock()
	defer p.mu.Unlock()
	// While much is in flight, wait for a full entry; see BusyBytes.
	if len(p.queue) == 0 || (p.inFlightBytes > BusyBytes && p.bytes < EntryBytes) {
		return nil
	}
	if wait := time.Until(p.due); wait > 0 && !p.full() {
		p.alarm.Reset(wait)
		return nil
	}

	p.last = time.Now()
	n := 0
	size := 0
	for n < len(p.queue) && n < EntryItems {
		it := p.queue[n].item
		if n > 0 && (size+len(it.Data) > EntryBytes || it.Control()) {
			break
		}
		size += len(it.Data)
		n++
		if it.Control() {
			break
		}
	}

	batch := make([]queuedItem, n)
	copy(batch, p.queue)
	p.queue = slices.Delete(p.queue, 0, n)
	p.refill(batch)
	if len(p.queue) > 0 && !p.full() {
		p.due = slices.MinFunc(p.queue, func(a, b queuedItem) int { return a.due.Compare(b.due) }).due
	}

	p.bytes -= size
	p.inFlightBytes += size
	return batch
}

// refill subtracts the taken items from p.own, and moves items from the overflow into the room that they leave. mu is
// held.
func (p *Proposer) refill(taken []queuedItem) {
	for _, w := range taken {
		p.own.count(w, -1)
	}

	n := 0
	for ; n < len(p.overflow) && !p.own.full(); n++ {
		p.own.count(p.overflow[n], 1)
		p.overflowBytes -= len(p.overflow[n].item.Data)
	}

	p.queue = append(p.queue, p.overflow[:n]...)
	clear(p.overflow[:n])
	p.overflow = p.overflow[n:]
	if len(p.overflow) == 0 {
		p.overflow = nil // free the memory that the backlog has taken
	}
}

// dispatch proposes a batch of items if this node is the leader, and otherwise forwards it.
func (p *Proposer) dispatch(batch []queuedItem) {
	items := make([]fsm.Item, len(batch))
	for i := range batch {
		items[i] = batch[i].item
	}

	p.mu.Lock()
	p.stats.Items += uint64(len(items))
	if slices.ContainsFunc(items, isWork) {
		p.worked = p.last
	}
	p.mu.Unlock()

	if p.opts.Log.IsLeader() {
		p.proposeLocally(batch, items)
		return
	}

	_, addr := p.opts.Log.Leader()
	if addr == "" || p.opts.Remote == nil {
		p.finish(batch, nil, ErrNoLeader)
		return
	}
	p.count(&p.stats.Forwarded)
	p.opts.Remote.Send(addr, items, func(res []fsm.Result, err error) { p.finish(batch, res, err) })
}

func (p *Proposer) count(c *uint64) {
	p.mu.Lock()
	*c++
	p.mu.Unlock()
}

// proposeLocally appends an entry to this node's log, and waits for its results in the background.
func (p *Proposer) proposeLocally(batch []queuedItem, items []fsm.Item) {
	// Until the leader is ready, only the first entry of its term is proposed. Batches would be applied correctly, but
	// ticks and acks have to wait for that entry.
	if !p.opts.Log.Ready() && items[0].Kind != fsm.ItemLeaderReady {
		p.finish(batch, nil, ErrNoLeader)
		return
	}

	p.count(&p.stats.Entries)
	p.entry = fsm.EncodeEntry(p.entry[:0], p.header(), items)
	wait, err := p.opts.Log.Begin(p.entry)
	if cap(p.entry) > 2*EntryBytes {
		p.entry = nil
	}
	if err != nil {
		p.finish(batch, nil, err)
		return
	}

	p.wg.Go(func() {
		v, err := wait(p.ctx)
		res, ok := v.([]fsm.Result)
		if err == nil && !ok {
			err = fmt.Errorf("%w: state machine answered %T", ErrIndeterminate, v)
		}
		p.finish(batch, res, err)
	})
}

func (p *Proposer) header() fsm.Header {
	h := fsm.Header{Group: p.opts.Group, Clock: p.opts.Clock().UnixMicro()}
	if p.opts.Level != nil {
		h.Level = p.opts.Level()
	}
	return h
}

// First proposes an item in an entry of its own at the given feature level, bypassing the queue, and waits for it. It
// is for the first entry of a term or of a feature level.
func (p *Proposer) First(ctx context.Context, level int, it fsm.Item) error {
	return p.FirstItems(ctx, level, it)
}

// FirstItems is First for items that must share their entry.
func (p *Proposer) FirstItems(ctx context.Context, level int, items ...fsm.Item) error {
	h := p.header()
	h.Level = level
	wait, err := p.opts.Log.Begin(fsm.EncodeEntry(nil, h, items))
	if err != nil {
		return err
	}
	_, err = wait(ctx)
	return err
}

// finish frees the slot of an entry, and passes its results or its error to the callbacks of its items.
func (p *Proposer) finish(batch []queuedItem, res []fsm.Result, err error) {
	<-p.slots
	p.mu.Lock()
	for _, w := range batch {
		p.inFlightBytes -= len(w.item.Data)
	}
	more := len(p.queue) > 0
	p.mu.Unlock()
	if more {
		p.signal()
	}

	// The state machine answers an entry that it cannot decode with a single refusal.
	if err == nil && len(res) != len(batch) {
		err = fmt.Errorf("%w: %d results for %d items", ErrIndeterminate, len(res), len(batch))
		if len(res) == 1 && res[0].Verdict == fsm.Refused {
			err = fmt.Errorf("ingest: %s", res[0].Reason)
		}
	}

	for i, w := range batch {
		if err != nil {
			w.done(fsm.Result{}, err)
		} else {
			w.done(res[i], nil)
		}
	}
}

// Stats returns the counters.
func (p *Proposer) Stats() ProposerStats {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.stats
	s.QueuedBytes = p.bytes
	s.QueuedItems = len(p.queue) + len(p.overflow)
	return s
}

// Close answers what is queued with errClosed and waits for what is in flight.
func (p *Proposer) Close() {
	p.mu.Lock()
	p.closed = true
	queue := append(p.queue, p.overflow...)
	p.overflow = nil
	p.queue = nil
	p.bytes = 0
	p.mu.Unlock()

	p.cancel()
	p.wg.Wait()
	p.alarm.Stop()
	for _, w := range queue {
		w.done(fsm.Result{}, errClosed)
	}
}
