// Package lineproto decodes InfluxDB line protocol into typed columns. Reader reads files into declared streams, and
// Decoder reads messages whose streams are not declared. A stream corresponds to a measurement.
//
// The package accepts, refuses and reads exactly what github.com/influxdata/line-protocol/v2, called the library, does.
// The exceptions are the limits below, and two points in which the published test corpus is newer than the library (see
// rewrite.go). For speed, Reader has a scanner for ordinary lines (see scan.go), and hands all other lines to the
// library. A refused line is reported on its own, and decoding continues with the next line.
//
// If a line has a field twice, or a field with the name of a tag, the last value wins. A line that has a tag twice is
// refused. The event-time column is the line's timestamp, so a tag or field with that column's name cannot be read.
// Reader ignores it like any undeclared name, and Decoder refuses the line.
package lineproto

import (
	"fmt"

	"signalbox/engine/column"
)

// The limits of one line.
const (
	maxLine   = 64 << 10 // bytes, a quoted string's newlines included
	maxTags   = 256
	maxFields = 256
	maxName   = 256 // bytes of a measurement, tag or field name

	// maxText is how much of a refused line an error carries, in bytes.
	maxText = 1 << 10
	// maxDict is the number of values above which a column's dictionary is replaced between batches.
	maxDict = 1 << 20
	// maxFieldDict is maxDict for a column that only fields fill. It is lower because their strings may never repeat.
	maxFieldDict = 1 << 15
)

// Reason says why a line was refused, in one word for counters and $rejected.
type Reason string

// The reasons.
const (
	Malformed     Reason = "malformed"      // not line protocol
	WrongType     Reason = "type"           // a value does not fit the declared column
	OutOfRange    Reason = "range"          // an unsigned value beyond BIGINT
	UnknownStream Reason = "unknown_stream" // no such stream is declared
	NoTime        Reason = "no_time"        // no timestamp and no default for it
	TooLong       Reason = "too_long"       // longer than maxLine
	TooMany       Reason = "too_many"       // more than maxTags or maxFields
	BadName       Reason = "name"           // longer than maxName, or taken by the time column
)

// LineError is a line that was refused.
type LineError struct {
	Line   int64  // 1-based line on which the entry starts
	Offset int64  // of its first byte
	Stream string // the measurement, if it could be read
	Reason Reason
	Detail string
	Text   []byte // the start of the line; only valid during the call that reports it
}

func (e *LineError) Error() string {
	return fmt.Sprintf("line %d: %s: %s", e.Line, e.Reason, e.Detail)
}

// Stream is a declared stream of a Reader.
type Stream struct {
	// Schema names the stream (the measurement) and its columns; Schema.Time is
	// the event-time column, TIMESTAMP (rounded down to µs) or TIMESTAMP_NS.
	Schema *column.Schema
	// Columns lists the ordinals of the wanted columns, and nil means all. The other columns are nil in the batches,
	// but a line whose values do not fit them is still refused.
	Columns []int
}
