// Package memory is a node's admission control when memory runs low. Queries are refused first, then backlogs of
// readings, which are late anyway, and live readings last, because alerts need them.
//
// An admission check is very cheap. The package does not know what the work is.
package memory

import (
	"math"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/internal/errcode"
)

// Work is a kind of work. The kinds are listed in the order in which they are refused.
type Work int

// The kinds of work.
const (
	Query Work = iota
	Backlog
	Live
	kinds
)

// refuseAt is, for each kind of work, the share of the memory limit at which it is refused.
var refuseAt = [kinds]float64{0.75, 0.8, 0.95}

// ErrFull is wrapped by the errors of Admit.
var ErrFull = errcode.Errorf(errcode.Unavailable, "this node has too little memory left")

// Watch monitors the memory in use. The zero value is ready to use.
type Watch struct {
	// Read returns the memory in use and the limit, in bytes. If it is nil, those of this process are used.
	Read func() (used, limit int64)

	at          atomic.Int64 // when Use last refreshed used and limit, Unix ns
	used, limit atomic.Int64
	refused     [kinds]atomic.Uint64

	lowest   lowest        // the recent minimum of used
	turn     chan struct{} // a semaphore that one large Claim holds at a time
	makeTurn sync.Once     // creates turn
}

const measureEvery = 100 * time.Millisecond

// Use returns the memory in use and the limit, in bytes. The values are cached for measureEvery.
func (w *Watch) Use() (used, limit int64) {
	now := time.Now().UnixNano()
	last := w.at.Load()
	isFresh := now-last < int64(measureEvery) && now >= last
	if isFresh || !w.at.CompareAndSwap(last, now) {
		return w.used.Load(), w.limit.Load()
	}
	return w.measure()
}

// measure reads the memory use now, and caches the result.
func (w *Watch) measure() (used, limit int64) {
	read := w.Read
	if read == nil {
		read = readProcess
	}
	used, limit = read()
	w.used.Store(used)
	w.limit.Store(limit)
	w.lowest.add(used)
	return used, limit
}

// readProcess returns the live heap as of the last garbage collection plus the stacks, and GOMEMLIMIT. The total heap
// size would be no guide, because it always grows towards the limit.
func readProcess() (used, limit int64) {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(s)
	for _, x := range s {
		if x.Value.Kind() == metrics.KindUint64 {
			used += int64(x.Value.Uint64())
		}
	}
	return used, debug.SetMemoryLimit(-1)
}

// Admit returns nil if there is enough memory for a kind of work, and otherwise an error that wraps ErrFull.
func (w *Watch) Admit(k Work) error {
	used, limit := w.Use()
	if limit <= 0 || limit == math.MaxInt64 || float64(used) < refuseAt[k]*float64(limit) {
		return nil
	}
	w.refused[k].Add(1)
	return errcode.Errorf(errcode.Unavailable, "%w: %d of %d MiB are in use (GOMEMLIMIT); try again, or ask another node",
		ErrFull, used>>20, limit>>20)
}

// Refused returns how often Admit has refused a kind of work.
func (w *Watch) Refused(k Work) uint64 { return w.refused[k].Load() }
