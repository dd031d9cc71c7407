package sinks

import (
	"cmp"

	"signalbox/engine"
)

// Resendable is a sink of the leader whose rows end as their newest revision in whatever order they come. The caller
// fills its gaps with stored rows.
//
// A Resent batch is written when the sink has all other output of its table so far. Its Index is that of the entry that
// caused its rows. Its Time is the log time up to which the sink is written: the rows are the newest as of then. With
// HistoryOnly, Time may be earlier. Resent batches come in writes of their own, and say nothing about the cursor.
type Resendable interface {
	// TakesResent reports whether the sink follows this contract.
	TakesResent() bool
}

// WriteTime is the log time by which the rows of a batch compete with other versions of them. Rows from a backup yield
// to what the lost log has written since.
func (b *Batch) WriteTime() int64 { return cmp.Or(b.BackupTime, b.Time) }

// CanResend reports whether a sink takes Resent batches.
func CanResend(s Sink) bool {
	r, ok := s.(Resendable)
	return ok && r.TakesResent()
}

// The columns that RowStore.StoredRows puts behind those of the table. All are BIGINT.
const (
	StoredRevision = iota
	StoredComplete // NULL = not known, as for StoredExpected
	StoredExpected
	StoredIndex
	StoredColumns // their number
)

// RowStore is a Historian whose rows can be resent.
type RowStore interface {
	// StoredRows is History for the rows that a log entry after an index has written, with StoredColumns more columns.
	StoredRows(p engine.Past, after uint64) error
}
