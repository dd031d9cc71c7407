// Package replay runs a pipeline over recorded readings without a cluster. It uses the cluster's engine, so the same
// SQL gives the same results.
//
// Rows go to one writer and diagnostics to another. Refused input lines and late or rejected rows are reported as
// diagnostics. The package knows nothing of command-line flags or processes.
package replay

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"signalbox/core/catalog"
	"signalbox/edge/decode"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
)

// File is the name and text of a SQL file.
type File = ddl.File

// Options configures a replay.
type Options struct {
	// Schema declares streams, static tables, and any streaming tables that the query reads.
	Schema []File

	// Query ends with a SELECT, or has CREATE STREAMING TABLE statements of which the last one is printed.
	Query File

	// Inputs names the files to read, and "-" means Stdin. Each holds line protocol, recorded frames, recorded
	// messages, CSV or JSON, and may be compressed with gzip or zstd.
	Inputs []string

	Columns  map[string]string // maps a column name in a CSV or JSON input to its name in the stream
	Tables   map[string]string // maps a static table to the file with its rows
	Beside   []catalog.File    // data files next to the schema, used for static tables that Tables does not list
	Format   string            // one of output.Formats
	Unit     string            // unit of line protocol timestamps: s, ms, us or ns; inferred if empty
	Mappings []decode.Mapping  // the agent's mappings, which decode recorded messages

	Strict    bool // the first row that fails ends the replay, as in Spark
	BatchRows int  // readings per micro-batch; which rows are late depends on it, as in Spark
	Changes   bool // print every revision of an update-mode table instead of the last

	Stdin    io.Reader
	Progress func(bytes int64, lines int64) // may be nil
}

// resultTable is the name under which a bare SELECT runs.
const resultTable = "replay_result"

// maxReported bounds how many diagnostics are printed individually. Refused lines and rows beyond it are only counted.
const maxReported = 20

// Run executes a replay.
func Run(ctx context.Context, opt Options, stdout, stderr io.Writer) error {
	r := &run{opt: opt, stdout: stdout, stderr: stderr}
	if err := r.prepare(); err != nil {
		return err
	}
	if err := r.loadTables(); err != nil {
		return err
	}

	var err error
	switch {
	case r.overTables:
		err = r.runOverTables(ctx)
	case r.bounded != nil:
		err = r.runBounded(ctx)
	default:
		err = r.runStream(ctx)
	}
	if err != nil {
		return err
	}

	r.summary()
	if r.refusedLines > 0 && r.accepted == 0 {
		return errcode.Errorf(errcode.Invalid, "no line of the input fits: is it the right file for this schema?")
	}
	return nil
}

// run is the state of one replay.
type run struct {
	opt            Options
	stdout, stderr io.Writer
	eng            *engine.Engine
	source         *source
	static         map[string]*column.Batch // the rows of static tables, by lower-case name

	// The result is either the streaming table target, or that of bounded, a SELECT that does not read FROM STREAM.
	target      string
	bounded     *sql.Query
	boundedText string
	overTables  bool // bounded reads streaming tables, in their state after the whole input

	// These fields stand in for the cluster's log and clocks.
	index uint64 // index of the last entry
	clock int64  // logical time of the last entry; it advances by 1 µs per entry
	now   int64  // newest event time, µs; the value of now() unless the input has receive times

	// These fields collect the diagnostics.
	refusedLines int64            // input lines or readings that could not be read
	accepted     int64            // readings that were read
	rejected     map[string]int64 // rows that the engine rejected, by reason
	leftOut      []string         // summaries of the values that the decoder dropped or corrected in messages
	late         int64            // rows that arrived after their window had closed
	reported     int              // calls of report
}

// summary writes to stderr how much of the input is missing from the result, and why.
func (r *run) summary() {
	if r.refusedLines > 0 {
		fmt.Fprintf(r.stderr, "%d of %s refused\n", r.refusedLines, countWere(r.refusedLines+r.accepted, "line"))
	}
	for _, line := range r.leftOut {
		fmt.Fprintln(r.stderr, line)
	}
	if r.late > 0 {
		fmt.Fprintf(r.stderr, "%s late: the window had closed. A longer WATERMARK … DELAY keeps more\n", countWere(r.late, "row"))
	}
	if n := r.eng.Counters().Revised; n > 0 {
		fmt.Fprintf(r.stderr,
			"%s not counted in the table that reads the row: it came too late, or the query takes rows as they are first emitted. signalbox explain says which\n",
			countWere(int64(n), "revision"))
	}
	for _, reason := range slices.Sorted(maps.Keys(r.rejected)) {
		fmt.Fprintf(r.stderr, "%s rejected: %s\n", countWere(r.rejected[reason], "row"), reason)
	}
}

// countWere formats a count with its noun and verb, such as "1 row was" or "2 rows were".
func countWere(n int64, what string) string {
	if n == 1 {
		return "1 " + what + " was"
	}
	return fmt.Sprintf("%d %ss were", n, what)
}

// report writes one diagnostic to stderr, unless maxReported have already been written.
func (r *run) report(format string, args ...any) {
	r.reported++
	switch {
	case r.reported <= maxReported:
		fmt.Fprintf(r.stderr, format+"\n", args...)
	case r.reported == maxReported+1:
		fmt.Fprintln(r.stderr, "… further ones are only counted")
	}
}
