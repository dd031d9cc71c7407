package memory

import (
	"sync"

	"signalbox/engine/errcode"
)

// Small is what a query may hold whatever the others do, in bytes.
const Small = 16 << 20

const much = 64 << 20 // from which on of all queries garbage is collected more often

// Pool is the memory of all queries together.
type Pool struct {
	Max   int64
	Watch *Watch // nil = nobody else needs memory

	mu    sync.Mutex
	held  int64
	kept  *keptResults
	often bool // garbage is collected more often
}

// Share is what one query holds of a pool.
type Share struct {
	pool *Pool
	held int64
}

// Share returns a part of the pool, which is empty. Release must follow.
func (p *Pool) Share() *Share { return &Share{pool: p} }

// Hold says how much the query holds now. Its error ends the query.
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

// Tidy has garbage collected more often, while something else than a query reads much, until the returned function is called.
func (p *Pool) Tidy() (end func()) {
	s := p.Share()
	_ = s.Hold(much + 1) // who reads does not wait for queries
	return s.Release
}

// Release gives everything back.
func (s *Share) Release() {
	s.pool.forget(s)
	s.pool.change(-s.held)
	s.held = 0
}

// change returns what all hold now.
func (p *Pool) change(by int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held += by
	if often := p.held > much; often != p.often {
		p.often = often
		collector.leaves(map[bool]int{true: 1, false: -1}[often])
	}
	return p.held
}
