package sinks

import "time"

// Retainer is a sink that deletes old rows, and follows Table.Retention.
type Retainer interface {
	// Retention is how long the sink keeps the rows of a table; 0 = for ever.
	Retention(Table) time.Duration
}
