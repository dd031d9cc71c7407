package sinks

import "slices"

// Restore is a restore of the cluster from a backup. A database may have rows from the log that was lost with it.
type Restore struct {
	Index uint64 // the last log entry of the backup
	Time  int64  // log time at which the cluster went on, µs
	// BackupTime is the log time of the entry at Index, µs.
	BackupTime int64
}

// Lost reports whether a row that was written at a log index and time stems from the lost log.
func (r Restore) Lost(index uint64, time int64) bool { return index > r.Index && time < r.Time }

// Lost reports whether a row that was written at a log index and time stems from a log that the batch replaces.
func (b *Batch) Lost(index uint64, time int64) bool {
	return slices.ContainsFunc(b.Replaces, func(r Restore) bool { return r.Lost(index, time) })
}

// HasReadings reports a table with rows per reading that names their device and time. The ids of such rows depend on
// how the readings arrived.
func (t *Table) HasReadings() bool {
	return t.AppendOnly && len(t.Key) == 0 && len(t.Device) > 0 && t.Time != ""
}
