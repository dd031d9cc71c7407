// Package backfilltest compares backfill and forget with a reference that ran the final pipeline, on the final
// readings, from the start. It has tests only. They join the real catalog, state machine, history and SQLite without a
// network, so that work can be interrupted after any log entry.
package backfilltest
