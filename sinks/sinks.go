// Package sinks is the contract between the core and the destinations of results. Each technology has an adapter in a
// subpackage, and only cmd wires those into the core.
//
// A sink guarantees that writing the same Batch again, or an older one, changes nothing. A Write that returned nil is
// as durable as the receiver makes it. Sinks know nothing about Raft or queries.
//
// A sink's cursor is the log index up to which it has all output. DESIGN.md describes the optional interfaces, and the
// order of calls.
package sinks

import (
	"context"
	"errors"
	"time"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

// Scope says where a sink runs.
type Scope uint8

// The scopes.
const (
	Leader    Scope = iota // only on the ready leader: one writer per cluster
	EveryNode              // on every node, each its own copy
)

// Table describes a result table.
type Table struct {
	Name   string
	Schema *column.Schema

	// Key lists the key columns, beginning with the window start if there is one. It is empty for a stateless query,
	// whose rows are identified by their row ID.
	Key []string
	// Entity is Key without the window columns. Cassandra partitions by these columns and a time bucket.
	Entity []string
	// Device lists the columns that copy the key of a stream. Cassandra partitions by them if there is no Entity.
	Device []string
	// Time names the column that orders rows in time: the window start or the event time. It is empty if there is none.
	Time string

	AppendOnly bool          // each row is emitted once: none is revised or deleted
	Retention  time.Duration // as declared, or Lasting; 0 selects the sink's default

	// From feature level 4 on; see engine.TableInfo.
	Edits           ddl.Edits
	EventTime       ddl.EventTime
	AwaitsRetention bool
	FixedTime       bool
	CompressAfter   time.Duration // how long results.db keeps a plain copy of a row; negative for ever

	// From feature level 7 on.
	Destinations ddl.Destinations
	RowKey       ddl.RowKey // set only for a table with Destinations

	// From feature level 8 on.
	Owned ddl.OwnedRows

	// From feature level 9 on.
	Point ddl.Point // set only for a table that is sent as line protocol
}

// UserKey returns the columns that can identify a row in the table's cassandra_table.
func (t *Table) UserKey() ddl.RowKey {
	if len(t.Owned.Key.Parts) > 0 {
		return t.Owned.Key
	}
	return t.RowKey
}

// Expires reports whether retention applies to the table even where a sink does not store it by Time.
func (t *Table) Expires() bool { return t.EventTime.Column != "" && !t.AwaitsRetention }

// Tables describes the streaming tables among relations.
func Tables(relations []engine.TableInfo) (out []Table) {
	for _, r := range relations {
		if r.Kind == ddl.KindStreaming {
			out = append(out, Table{
				Name:            r.Name,
				Schema:          r.Schema,
				Key:             r.Key,
				Entity:          r.Entity,
				Device:          r.Device,
				Time:            r.Time,
				AppendOnly:      r.Changelog == plan.AppendOnly || r.WasAppendOnly,
				Retention:       retentionOf(&r),
				Edits:           r.Edits,
				EventTime:       r.EventTime,
				AwaitsRetention: r.AwaitsRetention,
				FixedTime:       r.FixedTime,
				CompressAfter:   r.Options.CompressAfter,
				Destinations:    r.Destinations,
				RowKey:          r.RowKey,
				Owned:           r.Owned,
				Point:           r.Point})
		}
	}
	return out
}

// Batch is output of one log entry: either changes to the rows of one table, or alert transitions.
type Batch struct {
	Index uint64 // log index of the entry
	Time  int64  // replicated hybrid time of the entry, µs; Cassandra gets it as USING TIMESTAMP
	Table Table

	// The slices in this group have one element for each row of Rows.
	Rows      *column.Batch
	IDs       [][16]byte
	Revisions []uint32 // 1 for the first emission of a row
	Deleted   []bool   // may be nil if no row is a deletion
	// Complete counts the agents that had certified past the row's window, and Expected those that were expected to.
	// They are nil if the counts are unknown.
	Complete []int32
	Expected []int32

	Alerts []alert.Transition

	// Replaces is set when an import or a refresh writes a table that HasReadings. A database should delete a row from
	// the lost log of one of these restores if the batch has a row with the same device and time, but another ID. The
	// caller leaves Replaces empty if another cluster writes to the destination too.
	Replaces []Restore
	// OfJob is set if the rows come from a backfill, import, refresh, forget or repair, and not from live readings.
	// Below feature level 7, rows that have passed through a snapshot lack it. Resent rows never have it.
	OfJob bool
	// Backfill is set with OfJob if the job is an import or a backfill.
	Backfill bool
	// Renumbered is set with Backfill if an upgrade only gives the rows of an append-only table new IDs. The caller keeps
	// them away from sinks that do not replace stored rows.
	Renumbered bool

	// The next fields are set only for a table with an endpoint. The table's other sinks ignore them.
	Recomputed bool // an edit or a forget has changed these current values at once, without a job
	Forget     bool // the cause of OfJob or Recomputed is a forget
	Correction bool // the rows are sent although they have OfJob or Recomputed; a topic of events heeds this too

	// The next fields are set only for a table with cassandra_table. The caller keeps such rows away from that
	// destination.
	Earlier bool   // the rows come from a backfill that began when the option was added
	Expired []bool // marks the deletions that state_ttl or retire has caused; nil if there are none
	// Unchanged marks the rows and deletions of an edit that leave the values under their primary key as they were.
	Unchanged []bool

	// The remaining fields are set only for a Resendable sink.

	Resent      bool // the batch is stored output that is sent again; see Resendable
	HistoryOnly bool // Alerts belong in the history only, because they are not the newest states
	// BackupTime is set if resent rows come from a restored backup. It is the log time of that backup.
	BackupTime int64
	// Early is set if the batch overtakes older output; see Reorderable and WaitingLane.
	Early bool
}

// GoesToEndpoint reports whether the table's endpoint gets a row of the batch. Of the output of jobs and recomputations,
// it gets the corrections, and the retractions of a forget.
func (b *Batch) GoesToEndpoint(row int) bool {
	isLive := !b.OfJob && !b.Recomputed
	isForgotten := b.Forget && b.Deleted != nil && b.Deleted[row]
	return isLive || b.Correction || isForgotten
}

// ErrPermanent marks a batch that the sink will never accept. The caller isolates the offending row and counts it.
var ErrPermanent = errors.New("sinks: refused for good")

// ErrPartial is wrapped by the error of a write that has delivered some rows. Repeating it soon delivers more.
var ErrPartial = errors.New("sinks: some rows were delivered")

// ErrRenewed reports that a sink has found its own data damaged, set it aside and started empty. The caller must ask
// for the cursor again.
var ErrRenewed = errors.New("sinks: damaged, and begun anew")

// Renewer is a sink that can set its data aside and start empty.
type Renewer interface {
	Renew(why string) error
	Lacking
}

// Lacking is a sink that knows when it lacks output that was written to it.
type Lacking interface {
	// Missing describes what is missing, and where or why. It returns "" if nothing is.
	Missing() string
}

// ClusterNamer is a sink that has to tell clusters apart.
type ClusterNamer interface {
	// SetCluster is called as soon as the node is in a cluster. The argument number identifies that cluster, and was
	// identifies the cluster whose data it started with on this node, or is "" if there was none.
	SetCluster(number, was string)
}

// Reminder is a sink whose receiver shows the current state of alerts but may lose it, such as a broker that is killed
// or replaced.
type Reminder interface {
	// Remind publishes the newest state of each alert again, without an event.
	Remind(ctx context.Context, states []alert.Active) error
}

// Mirror is a sink that keeps its tables of current values equal to those of the engine, even when a table is reset.
type Mirror interface {
	// Mirror receives in began, for each table of current values, a token that changes when the table is reset. The
	// sink remembers the tokens. When one changes, the sink deletes the table's rows whose IDs shown does not return,
	// because they are from before the reset. If shown reports that it does not know all rows, nothing is deleted.
	Mirror(began map[string]string, shown func(table string) (ids map[engine.RowID]bool, all bool)) error
}

// Historian is a sink whose stored rows can be queried on this node.
type Historian interface {
	History(engine.Past) error
}

// Follower is a sink whose tables follow the definitions of result tables.
type Follower interface {
	// Change predicts what replacing a table's definition does to the stored rows. It returns a sentence, or "" if
	// there is no effect, and whether new rows go to the same table as the old ones. If to has no schema, the table is
	// being dropped. Change looks only at the definitions, so all nodes give the same answer.
	Change(from, to Table) (what string, together bool)
}

// Sink is a destination for result rows and alerts.
type Sink interface {
	Name() string
	Scope() Scope

	// Prepare makes tables and columns exist before their first row. It is called when everything emitted under older
	// definitions has been written, and may be repeated. Write does the same for the rows it gets.
	Prepare(ctx context.Context, tables []Table) error

	// Write stores batches, which are in order of Index for each table. If it returns nil, the caller's cursor becomes
	// upTo, and every table is complete up to that index. Batches may lie beyond upTo when another table is held back
	// or a refused row is being isolated. The rest of their last log entry may then follow, and they may be written
	// again.
	//
	// An error belongs to a row (it wraps ErrPermanent, and the row is dropped), to a table (a TableError, also from
	// Prepare), or else to the connection. The last two are retried, and never contain credentials.
	Write(ctx context.Context, batches []Batch, upTo uint64) error

	// Cursor returns the upTo of the last successful Write if the sink stores it in the same transaction as the rows. A
	// sink that leaves the cursor to the caller returns false for ok.
	Cursor(ctx context.Context) (upTo uint64, ok bool, err error)

	Close() error
}
