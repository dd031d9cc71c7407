package core

import (
	"math"
	"sync/atomic"
	"time"

	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/raftstore"
)

// Simulation lets a benchmark write the log of a single node on simulated time.
type Simulation struct {
	// Pooled lets apply get pooled batches, as the engine of a real node does. Set it before Run.
	Pooled bool

	node     *Node
	attached atomic.Bool // set by Attach
	paced    atomic.Bool // the argument of the last Commit
	crashed  atomic.Bool // set by Crash
}

// Simulate must be called before Run. apply replaces the call of Engine.Apply, so that it can be measured.
func (n *Node) Simulate(apply func(*engine.Engine, *engine.Input) (*engine.Output, error)) *Simulation {
	n.execute = apply
	n.simulation = &Simulation{node: n}
	return n.simulation
}

// Attach returns the log and the state machine of a node that is ready. From then on only the caller's entries carry a
// time. Otherwise one of the node's own entries would set the clock back once simulated time has overtaken it.
func (s *Simulation) Attach() (*raftstore.Store, *fsm.Machine) {
	s.attached.Store(true)
	p := s.node.running()
	return p.store, p.machine
}

// Commit waits until results.db has all output so far. If again is set, the commit timer is suspended until the caller
// asks for the next commit, so that the commit interval passes in simulated time.
func (s *Simulation) Commit(again bool) error {
	s.paced.Store(again)
	return s.node.awaitStored(s.node.running(), math.MaxUint64, func() error { return nil })
}

func (s *Simulation) pacesCommits() bool { return s != nil && s.paced.Load() }

// Crash makes the node stop without a snapshot, so that its next start replays the log as it does after a kill.
func (s *Simulation) Crash() { s.crashed.Store(true) }

func (s *Simulation) crashes() bool { return s != nil && s.crashed.Load() }

// entryClock returns the clock for the node's own entries. s may be nil.
func (s *Simulation) entryClock(now func() time.Time) func() time.Time {
	return func() time.Time {
		if s != nil && s.attached.Load() {
			return time.UnixMicro(0)
		}
		return now()
	}
}
