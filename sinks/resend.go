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

// RowPager is a RowStore that reads a table in pages, at a cost that does not depend on the rows before a page.
type RowPager interface {
	// StoredPage is StoredRows for about so many rows behind a position; "" = the beginning. It may return rows outside
	// p.From and p.To. A position may come from another node's store: one that does not fit counts as the beginning.
	StoredPage(p engine.Past, after uint64, position string, rows int) (PageEnd, error)
}

// PageEnd is where the next page begins.
type PageEnd struct {
	Position string // "" = this was the last page
	Time     int64  // no later page has a row before it in the column Past.Time, µs
}

// Reorderable is a Resendable sink whose live output may overtake its backlog.
//
// An Early batch has no deletions, and is written before older changes of its table. Those must then neither replace
// nor delete its rows or alert states. Early batches come in writes of their own, and say nothing about the cursor.
type Reorderable interface {
	// TakesEarly reports whether the sink follows this contract.
	TakesEarly() bool
}

// CanReorder reports whether a sink takes Early batches.
func CanReorder(s Sink) bool {
	r, ok := s.(Reorderable)
	return ok && r.TakesEarly() && CanResend(s)
}
