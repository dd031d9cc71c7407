package sinks

import (
	"context"

	"signalbox/engine"
	"signalbox/engine/column"
)

// Purge selects rows that ordinary deletions do not reach: those that a sink retains longer than the cluster, or in
// earlier versions of a table.
type Purge struct {
	Table string
	UpTo  uint64 // rows that a later log entry has written stay

	// Key selects the rows of a forgotten device, by column.
	Key map[string]string
	// Schema has the declared types of Key; nil = the table was dropped.
	Schema *column.Schema
	// Without a Key, a table of current values has started empty, and Keep has the IDs of all rows that it has now.
	Keep map[engine.RowID]bool

	// Before also selects rows beyond UpTo that were written before this log time (µs); 0 = none. A restore sets the
	// log index back, but not the time.
	Before int64
	// Round changes when the database has gone back in time. Until then, a purge that has failed may be resumed.
	Round uint64
}

// Covers reports whether a row that was written at a log index and time is old enough.
func (p *Purge) Covers(index uint64, time int64) bool { return index <= p.UpTo || time < p.Before }

// Purger is a sink of the leader that can search a table for rows to delete.
type Purger interface {
	// Purge runs beside Write, once the sink has all output up to UpTo. It may be repeated.
	Purge(context.Context, Purge) error
}

// LimitedPurger is a Purger that cannot always find every row of a device.
type LimitedPurger interface {
	// PurgeMayMiss describes those rows, for the list of places where forgotten data may stay.
	PurgeMayMiss() string
}
