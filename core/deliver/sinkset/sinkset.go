// Package sinkset resolves the roles and capabilities of a node's sinks. It is the only package of the core that
// asserts a sink to an interface, so a sink with any subset of the capabilities is treated alike everywhere.
package sinkset

import (
	"slices"

	"signalbox/internal/lists"
	"signalbox/sinks"
)

// Set is the sinks of a node. The zero value has none.
type Set struct {
	All   []*Sink // in the configured order
	Store Store
}

// Store names the sink for each duty of the node's store. A sinks.Store has all three duties. A field is nil if no
// sink has the duty, as when SQLite is disabled.
type Store struct {
	Queries *Sink // a Historian, which queries and jobs read
	Resends *Sink // a RowStore, which fills the gaps of databases
	Copies  *Sink // a Copier, which is in backups and which new nodes fetch
}

// File returns the path of the store's file, if it has one.
func (s Store) File() (path string, ok bool) {
	if s.Copies == nil || s.Copies.Snapshotter == nil {
		return "", false
	}
	return s.Copies.Snapshotter.Path(), true
}

// Resolve gives each duty of the store to the first sink that is capable of it.
func Resolve(all ...sinks.Sink) Set {
	set := Set{All: lists.Map(all, Of)}
	set.Store = Store{
		Queries: set.first(func(s *Sink) bool { return s.Historian != nil }),
		Resends: set.first(func(s *Sink) bool { return s.RowStore != nil }),
		Copies:  set.first(func(s *Sink) bool { return s.Copier != nil }),
	}
	return set
}

func (set Set) first(matches func(*Sink) bool) *Sink {
	if i := slices.IndexFunc(set.All, matches); i >= 0 {
		return set.All[i]
	}
	return nil
}

// Find returns the sink with a name, or nil.
func (set Set) Find(name string) *Sink {
	return set.first(func(s *Sink) bool { return s.Name() == name })
}

// List returns the sinks as plain interfaces, for the exported options of the core. Resolve recognizes them, and does
// not detect their capabilities again.
func (set Set) List() []sinks.Sink {
	return lists.Map(set.All, func(s *Sink) sinks.Sink { return s })
}

// Databases names the sinks that take resent rows.
func (set Set) Databases() (names []string) {
	for _, s := range set.All {
		if s.TakesResent() {
			names = append(names, s.Name())
		}
	}
	return names
}

// FillsGaps reports whether this node can resend stored rows to a sink.
func (set Set) FillsGaps(s *Sink) bool { return s.TakesResent() && set.Store.Resends != nil }

// Syncs reports whether this node can send stored rows to a sink when an operator asks for that.
func (set Set) Syncs(s *Sink) bool {
	return (s.TakesResent() || s.Endpoint != nil) && set.Store.Resends != nil
}

// Endpoints names the HTTP endpoints.
func (set Set) Endpoints() (names []string) {
	for _, s := range set.All {
		if s.Endpoint != nil {
			names = append(names, s.Name())
		}
	}
	return names
}
