// Package backfilltest compares backfill and forget with a reference that ran the final pipeline, on the final
// readings, from the start. It has tests only. They join the real catalog, state machine, history and SQLite without a
// network, so that work can be interrupted after any log entry.
//
// TestGeneratedPipelines draws pipelines of two to four tables from a seed, and compares their stored rows with the
// answers of the batch executor:
//
//   - pipelinegen_test.go writes the queries. Add an operator to its list.
//   - pipelinerun_test.go has the histories, such as an outage, a backfill or an edit.
//   - pipeline_test.go has the checks. Each gets a table's description, its output and the reference.
//
// A failure prints its SQL. To reduce it, pass shorter queries and the same seed to pipelineOf.
package backfilltest
