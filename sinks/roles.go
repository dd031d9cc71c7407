package sinks

import (
	"time"

	"signalbox/internal/condition"
)

// A role is the set of capabilities that one kind of sink needs. DESIGN.md says what is lost without each of them.

// Store is the node's own copy of all results, results.db. Queries, jobs, backups and resending read it.
type Store interface {
	Sink
	TableCursors
	ClusterNamer
	condition.Source

	// Reading.
	Historian
	AlertHistorian
	RowStore
	RowPager
	Auditor

	// Following edits, retention and forget.
	Follower
	Mirror
	Retainer
	Eraser
	LeftoverLister

	// Maintaining and copying the file.
	Loader
	Maintainer
	Versioned
	Renewer
	Replica
	Snapshotter
	Copier
}

// Database is an external database that the leader keeps equal to the Store, through outages and restores.
// TakesResent and TakesEarly must return true.
type Database interface {
	Sink
	Resendable
	Reorderable
	Stamper
	Purger
	Shareable
	Selective
}

// Broker is a message broker to which the leader publishes changes in order. Nothing is resent to it.
type Broker interface {
	Sink
	ClusterNamer
	Selective
}

// Endpoint is a Broker that takes only the tables whose option endpoint names it, and no alerts. It gets Resent batches
// only from a sync that an operator has asked for. Any goroutine may call Columns.
type Endpoint interface {
	Broker
	// Columns returns the columns that a table must have for the endpoint's URL.
	Columns() []string
	// RowsPerRequest returns the maximum number of a table's rows in one request.
	RowsPerRequest(*Table) int
	// Linger returns how long the batches may wait for further ones that would share their requests.
	Linger([]Batch) time.Duration
	// LaneOf returns the lane of a row. See Waiting.
	LaneOf(b *Batch, row int) Lane
	// Inherit names the lanes that an earlier process or leader has left waiting. It precedes the first Write of a term.
	Inherit([]Lane)
	// Release frees what the sink remembers of a lane that has waited, and has no rows left to write.
	Release(Lane)
}
