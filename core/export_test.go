package core

import (
	"context"
	"net"
	"slices"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/fsm/job"
	"signalbox/core/fsm/outbox"
	"signalbox/engine"
	"signalbox/raftstore"
)

// Snapshot takes a snapshot now and truncates the log, as the node does from time to time.
func (n *Node) Snapshot() error {
	return n.running().store.Snapshot()
}

// MaxKeys returns the limit that is in force.
func (n *Node) MaxKeys() int { return n.running().machine.Limits().MaxKeys }

// AgeAbsences pretends that the voters which do not answer have been absent for longer.
func (n *Node) AgeAbsences(by time.Duration) {
	a := &n.running().absentVoters
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, since := range a.since {
		a.since[id] = since.Add(-by)
	}
}

// WithBug lets a node run entries in another way.
func (n *Node) WithBug(f func(*engine.Engine, *engine.Input) (*engine.Output, error)) { n.execute = f }

// WithStores puts something between this node and its disk, before it runs.
func (n *Node) WithStores(f func(raftstore.Stores) raftstore.Stores) { n.stores = f }

// ReceiverHas reports that the cluster knows what a receiver has got.
func (n *Node) ReceiverHas(name string) bool {
	return slices.ContainsFunc(n.running().machine.Outbox().Cursors(), func(c outbox.Cursor) bool {
		return c.Name == outbox.ReceiverCursor(name) && c.UpTo > 0
	})
}

// BeginJob begins a job of another node, and returns its id.
func (n *Node) BeginJob(ctx context.Context) (uint64, error) {
	p := n.running()
	version, _, _ := p.machine.Lives(0)
	step := &job.Step{Op: job.OpBegin, Base: version, Job: job.Job{Token: "test", Owner: "elsewhere"}}
	done, err := p.catalog.Do(ctx, "", "", "", fsm.StepItem(step))
	return done.Index, err
}

// WithoutSockets replaces the port of a node that does not run yet, and returns how to connect to it.
func (n *Node) WithoutSockets() (dial func() net.Conn) {
	port := newPipeListener()
	n.bind = func(_, _ string) (net.Listener, error) { return port, nil }
	return func() net.Conn {
		ours, theirs := net.Pipe()
		port.conns <- loopback{theirs}
		return ours
	}
}

type loopback struct{ net.Conn }

func (loopback) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

// EndRun ends the run of a node as a fault does, which leaves the log without a last snapshot.
func (n *Node) EndRun(why error) { n.running().endRun(why) }
