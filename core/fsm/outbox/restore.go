package outbox

import (
	"slices"

	"signalbox/engine/column/codec"
	"signalbox/sinks"
)

// maxRestores is how many of the latest restores are remembered.
const maxRestores = 8

// NoteRestore records that the cluster continues from a backup. backupTime is the log time of the backup, and time that
// of the entry that continues it. It does nothing before TrackGaps.
func (o *Outbox) NoteRestore(backupTime, time int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.tracksGaps {
		kept := o.restores[max(0, len(o.restores)+1-maxRestores):]
		o.restores = append(slices.Clip(kept), sinks.Restore{Index: o.end, Time: time, BackupTime: backupTime})
	}
}

// Restores returns the restores that the cluster has been through, oldest first.
func (o *Outbox) Restores() []sinks.Restore {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.restores // the slice is never changed in place
}

// appendRestores ends a record of rewritten readings with the restores whose rows it replaces.
func (o *Outbox) appendRestores(record []byte, table string) []byte {
	if len(o.restores) == 0 || !o.defs[o.current[table]].HasReadings() {
		return record
	}
	return codec.Appended(record, func(f *codec.Fields) { restoreFields(f, &o.restores) })
}

func restoreFields(f *codec.Fields, restores *[]sinks.Restore) {
	codec.List(f, restores, func(r *sinks.Restore) { f.Pass(&r.Index, &r.Time, &r.BackupTime) })
}
