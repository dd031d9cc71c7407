package sinks

import (
	"time"

	"signalbox/engine"
)

// Lasting is the Table.Retention of a table that is exempt from the sink's default; see engine.TableInfo.Lasts. A TTL
// that an operator has set on the table in a database still applies.
const Lasting = -time.Second

func retentionOf(t *engine.TableInfo) time.Duration {
	if t.Lasts {
		return Lasting
	}
	return t.Options.Retention
}

// Retainer is a sink that deletes old rows, and follows Table.Retention.
type Retainer interface {
	// Retention returns how long the sink keeps the rows of a table, or 0 if it keeps them for ever.
	Retention(Table) time.Duration
}

// Auditor is a Historian that remembers which rows it may lack. Only the rows of an Auditor are used to correct other
// tables.
type Auditor interface {
	// CompleteFrom returns the time (µs) from which the sink has every row of a table with all columns. It returns 0 if
	// nothing is missing.
	CompleteFrom(Table) (int64, error)
	// NoteGap records that some of the output so far will never be written.
	NoteGap() error
}
