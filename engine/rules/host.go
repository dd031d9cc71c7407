// Package rules runs the queries of alert rules over the readings and table changes of a log entry. It passes the
// resulting rows to an alert.Set, which holds the alerts, and serves as the Environment of that set. It reads streams
// and tables only through a Catalog, and changes none of them.
package rules

import (
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// Host is what a Runner needs from the engine, both during an entry and between two entries.
type Host interface {
	Catalog() Catalog
	// Features returns a set that follows the feature level as it rises.
	Features() feature.Set
	Clock() Clock
	// Vehicle reports whether an agent is declared to power down with its devices.
	Vehicle(agent string) bool
	// Hold returns for how long (µs) the SQL on an agent holds back the rows of a stream.
	Hold(stream, agent string) int64
	// Version returns a value that changes with the rows of every table that a plan reads.
	Version(n plan.Node) uint64
	Compile(label string, q *plan.Query) (*stream.Pipeline, error)
}

// Clock is the time of the current or last entry, in µs.
type Clock struct {
	Index  uint64
	Tick   int64 // the replicated time, which never goes back
	Now    int64 // the time against which ages are measured
	Wall   bool  // whether Now comes from a wall clock, which can be set back
	MaxAge int64 // the age beyond which a reading changes no current alert
}

// Catalog gives access to the streams and tables. Catalogs can be compared with ==, and each change of the declarations
// makes a new one.
type Catalog interface {
	Declared() *ddl.Catalog
	// Running returns the relation of that name, or nil if there is none.
	Running(name string) Relation
	// Streams lists the streams that relations read, also through tables.
	Streams(names []string) []Relation
	// Certified returns the event time up to which all agents have sent everything that a streaming table reads.
	Certified(table Relation) int64
}

// Relation is a running stream or table. Relations can be compared with ==.
type Relation interface {
	Declared() *ddl.Relation
	// Certified returns the certified watermark of a stream, if it has one.
	Certified() (low int64, ok bool)
	// Frontiers returns how far each agent has sent a stream.
	Frontiers() *stream.Agents
	// Pipeline returns the pipeline of a streaming table, and nil for other relations.
	Pipeline() *stream.Pipeline
	// Loaded returns a value that changes with the rows of a table.
	Loaded() uint64
	// Retains reports whether a streaming table has a row in memory.
	Retains(id stream.RowID) bool
	// Lookup returns the rows with these IDs that are in memory, in the order of ids.
	Lookup(ids []stream.RowID) stream.Batch
}

// Entry is the input of the rules for one log entry.
type Entry struct {
	Version   uint64 // the version of the declarations
	NewSecond bool   // whether a new second of tick time begins with this entry
	Batches   []Batch
	Changes   []Changes // filled in after Runner.Prepare, when the tables have run
	Repaired  []Changes // the rows that an automatic repair has added or changed

	// HeldUp lists, sorted, the agents with a live batch that took longer than MaxTransit to arrive. An agent resends
	// such a batch after an outage, with the frontier that it had before, so its frontier does not show the outage.
	HeldUp []string

	// Working is called with the label of each rule before the rule runs.
	Working func(label *string)
	// Reject is called for each row on which the query of a rule fails.
	Reject func(from Relation, label string, row *stream.Refused)

	// hold is the longest Batch.hold among the batches that the running rule reads.
	hold int64
}

// MaxTransit (µs) is how long a live batch may take to the core without counting as held up.
const MaxTransit = inFlightDelay

// Batch is a batch of readings of a stream.
type Batch struct {
	*stream.Batch
	Stream  Relation
	Backlog bool

	hold int64 // the longest Host.Hold of its senders
}

// Changes are the new rows of a streaming table.
type Changes struct {
	stream.Batch
	Table     string
	Unchanged []bool // marks the rows that repeat an earlier emission; nil if there are none
	Runs      []stream.CompletenessRun

	// held marks the rows that rules do not get now, and is nil if there are none; see holdWindows.
	held []bool
	// waited says that all these rows were held back, and are now released.
	waited bool
}
