package sinks

import (
	"context"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
)

// Purge selects rows that ordinary deletions do not reach: those that a sink retains longer than the cluster, or in
// earlier versions of a table.
type Purge struct {
	Table string
	UpTo  uint64 // log index; rows written by later entries stay

	// Key selects the rows of a forgotten device, by column.
	Key map[string]string
	// Schema has the declared types of the columns in Key. It is nil if the table was dropped.
	Schema *column.Schema
	// Keep is used if there is no Key. The purge is then for a table of current values that was reset, and Keep has the
	// IDs of all rows that the table has now.
	Keep map[engine.RowID]bool

	// Rules selects the alerts of a forgotten device, both their states and their history. It is set if and only if Table
	// is Alerts. If the destination does not store the log index of alerts, it deletes those up to and including Before.
	Rules []engine.Selector

	// Before, unless it is 0, also selects rows beyond UpTo that were written before this log time (µs). This is needed
	// because a restore sets the log index back, but not the time.
	Before int64
	// Round changes when the database has gone back to an earlier state. A failed purge may be resumed as long as Round
	// stays the same.
	Round uint64
}

// Covers reports whether a row that was written at a log index and time is old enough to be purged.
func (p *Purge) Covers(index uint64, time int64) bool { return index <= p.UpTo || time < p.Before }

// SelectsAlert reports whether Rules matches an alert.
func (p *Purge) SelectsAlert(group, rule string, labels map[string]string) bool {
	var list []alert.Label
	for name, value := range labels {
		list = append(list, alert.Label{Name: name, Value: value})
	}
	return SelectsAlert(p.Rules, group, rule, list)
}

// Purger is a sink with scope Leader that can search a table for rows to delete.
type Purger interface {
	// Purge is called once the sink has all output up to UpTo. It runs concurrently with Write, and may be repeated.
	Purge(context.Context, Purge) error
}

// LimitedPurger is a Purger that cannot always find every row of a device.
type LimitedPurger interface {
	// PurgeMayMiss describes the rows that a purge may miss, for the list of places where forgotten data may remain.
	PurgeMayMiss() string
}
