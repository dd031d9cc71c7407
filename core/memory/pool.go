package memory

import (
	"sync"

	"signalbox/internal/errcode"
)

// Small is how many bytes a query may always hold, whatever the other queries hold.
const Small = 16 << 20

// busyBytes is how many bytes a pool must hold before garbage is collected more often.
const busyBytes = 64 << 20

// Pool limits the total memory of all queries.
type Pool struct {
	Max int64
	// Watch, unless it is nil, must also admit a query that grows. A nil Watch means that nobody else needs memory.
	Watch *Watch

	mu     sync.Mutex
	held   int64        // the sum of all shares
	kept   *keptResults // nil until the first Keep
	isBusy bool         // held exceeds busyBytes, so garbage is collected more often
}

// Share is what one query holds of a pool.
type Share struct {
	pool *Pool
	held int64
}

// Share returns an empty share of the pool. The caller must call Release.
func (p *Pool) Share() *Share { return &Share{pool: p} }

// Hold sets how many bytes the query holds now. If it returns an error, the query must end.
func (s *Share) Hold(bytes int64) error {
	p := s.pool
	all := p.change(bytes - s.held)
	more := bytes > s.held
	s.held = bytes

	switch {
	case bytes <= Small || !more:
		return nil
	case all > p.Max && !p.makeRoom():
		return p.errFull()
	case p.Watch != nil:
		return p.Watch.Admit(Query)
	}
	return nil
}

func (p *Pool) errFull() error {
	return errcode.Errorf(errcode.Unavailable, "%w: the queries of this node hold more than %d MiB together "+
		"(twice query_bytes); try again, or ask another node", ErrFull, p.Max>>20)
}

// Tidy makes garbage collection more frequent until end is called. It is for work other than queries that reads much
// data.
func (p *Pool) Tidy() (end func()) {
	s := p.Share()
	_ = s.Hold(busyBytes + 1) // this work proceeds even if the pool is full
	return s.Release
}

// Release returns the whole share to the pool.
func (s *Share) Release() {
	s.pool.forget(s)
	s.pool.change(-s.held)
	s.held = 0
}

// change adds to the pool's total, and returns the new total.
func (p *Pool) change(by int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held += by
	if often := p.held > busyBytes; often != p.isBusy {
		p.isBusy = often
		if often {
			collector.adjust(1)
		} else {
			collector.adjust(-1)
		}
	}
	return p.held
}
