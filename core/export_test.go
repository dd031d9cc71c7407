package core

import (
	"slices"

	"signalbox/core/outbox"
	"signalbox/engine"
	"signalbox/raftstore"
)

// Snapshot takes a snapshot now and truncates the log, as the node does from time to time.
func (n *Node) Snapshot() error {
	return n.running().store.Snapshot()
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
