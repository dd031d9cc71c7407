package sinks

import "time"

// Retainer is a sink that deletes old rows, and follows Table.Retention.
type Retainer interface {
	// Retention is how long the sink keeps the rows of a table; 0 = for ever.
	Retention(Table) time.Duration
}

// Auditor is a Historian that remembers which rows it may lack. Only its rows are used to correct other tables.
type Auditor interface {
	// CompleteFrom returns the time (µs) from which it has every row of a table with all columns; 0 = it has all.
	CompleteFrom(Table) (int64, error)
	// NoteGap records that some of the output so far will never be written.
	NoteGap() error
}
