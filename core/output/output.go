// Package output writes result rows for people and for programs: as an aligned table, JSON Lines, CSV, Parquet or
// Prometheus metrics. Values are formatted by engine/column/text. The package does not know where rows come from.
package output

import (
	"bufio"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
	"signalbox/sinks/parquet"
	"signalbox/sinks/row"
)

// Formats lists the format names that New accepts.
const Formats = "table, jsonl, csv, sheet, parquet, prometheus"

// Check returns an error for a format that New does not accept.
func Check(format string) error {
	if !slices.Contains(strings.Split(Formats, ", "), format) {
		return errcode.Errorf(errcode.Invalid, "unknown format %q: write one of %s", format, Formats)
	}
	return nil
}

// Writer writes batches of one schema.
type Writer interface {
	// Write writes the rows of b that are listed in rows, or all of them if rows is nil.
	Write(b *column.Batch, rows []int32) error
	// Close flushes buffered output. It does not close the underlying writer.
	Close() error
}

// MediaType returns the Content-Type with which a format is served to a browser.
func MediaType(format string) string {
	if format == "parquet" {
		return "application/vnd.apache.parquet"
	}
	return "text/plain; charset=utf-8"
}

// New returns a writer. The header appears even when no row follows.
func New(format string, w io.Writer, s *column.Schema) (Writer, error) {
	base := newLines(w, s)
	switch format {
	case "table":
		return newTable(base), nil
	case "jsonl":
		return newJSON(base), nil
	case "csv":
		return newCSV(base, false)
	case "sheet":
		return newCSV(base, true)
	case "parquet":
		return parquet.New(w, s, row.Names(s)), nil
	case "prometheus":
		return newProm(base)
	}
	return nil, Check(format)
}

// Print writes all rows of a batch.
func Print(format string, w io.Writer, b *column.Batch) error {
	out, err := New(format, w, b.Schema)
	if err == nil {
		err = out.Write(b, nil)
	}
	if err == nil {
		err = out.Close()
	}
	return err
}

// lines holds what the writers of all text formats share. buf is scratch space for the current line.
type lines struct {
	w      *bufio.Writer
	schema *column.Schema
	buf    []byte
}

func newLines(w io.Writer, s *column.Schema) lines {
	return lines{w: bufio.NewWriterSize(w, 64<<10), schema: s}
}

func (l *lines) Close() error { return l.w.Flush() }

// each calls fn for the listed rows of b, or for all of them if rows is nil.
func each(b *column.Batch, rows []int32, fn func(i int) error) error {
	n := b.Len
	if rows != nil {
		n = len(rows)
	}

	for i := range n {
		if rows != nil {
			i = int(rows[i])
		}
		if err := fn(i); err != nil {
			return err
		}
	}
	return nil
}

// csvWriter writes CSV. By default it writes values verbatim, for programs. If sheet is set it writes for spreadsheets:
// a byte order mark declares UTF-8, and strings that look like formulas are escaped. Otherwise a device could choose a
// name that runs as a formula on the reader's machine.
type csvWriter struct {
	lines
	sheet bool
	zones []*time.Location // by column; nil unless it is a local sheet
}

// NewLocalSheet returns a writer of the format sheet that shows the timestamps of each column in its zone, with the
// offset: 2027-01-04 23:59:30-05:00. A column whose zone is nil holds wall times, which have no offset.
func NewLocalSheet(w io.Writer, s *column.Schema, zones []*time.Location) (Writer, error) {
	c, err := newCSV(newLines(w, s), true)
	c.zones = zones
	return c, err
}

const byteOrderMark = "\ufeff"

func newCSV(l lines, sheet bool) (*csvWriter, error) {
	c := &csvWriter{lines: l, sheet: sheet}
	if sheet {
		c.buf = append(c.buf, byteOrderMark...)
	}

	for i, f := range l.schema.Fields {
		if i > 0 {
			c.buf = append(c.buf, ',')
		}
		c.buf = text.AppendField(c.buf, f.Name)
	}

	c.buf = append(c.buf, '\n')
	_, err := c.w.Write(c.buf)
	return c, err
}

func (c *csvWriter) Write(b *column.Batch, rows []int32) error {
	return each(b, rows, func(i int) error {
		c.buf = c.buf[:0]
		for j := range b.Cols {
			if j > 0 {
				c.buf = append(c.buf, ',')
			}
			if col := b.Cols[j]; col != nil && !col.IsNull(i) {
				c.buf = c.appendCell(c.buf, b, j, i)
			}
		}

		c.buf = append(c.buf, '\n')
		_, err := c.w.Write(c.buf)
		return err
	})
}

// appendCell appends a value that is not NULL. The most common types are written without boxing them in a Datum.
func (c *csvWriter) appendCell(dst []byte, b *column.Batch, j, i int) []byte {
	t, col := &b.Schema.Fields[j].Type, b.Cols[j]
	switch {
	case t.Kind == column.String:
		return c.appendString(dst, col.Str(i))
	case t.Kind.IsIntegral():
		return strconv.AppendInt(dst, col.I64[i], 10)
	case t.Kind == column.Timestamp && c.zones != nil:
		return appendLocalTime(dst, time.UnixMicro(col.I64[i]), c.zones[j])
	case t.Kind == column.Timestamp && !c.sheet:
		return text.AppendTimestamp(dst, col.I64[i])
	case c.sheet && !t.Kind.IsNumeric():
		// The text of a value of another type may look like a formula too.
		if s := text.Of(*t, col.Datum(i)); text.IsFormula(strings.TrimLeft(s, "'")) {
			return c.appendString(dst, s)
		}
	}
	return text.AppendCSV(dst, *t, col.Datum(i))
}

func appendLocalTime(dst []byte, t time.Time, zone *time.Location) []byte {
	const wall = "2006-01-02 15:04:05.999999"
	if zone == nil {
		return t.UTC().AppendFormat(dst, wall)
	}
	return t.In(zone).AppendFormat(dst, wall+"Z07:00")
}

// appendString appends s as a CSV field. For spreadsheets, a leading apostrophe keeps s from being read as a formula:
// =A1 becomes '=A1. A value that already looks escaped gets a further apostrophe, so that '=A1 stays distinct from =A1.
func (c *csvWriter) appendString(dst []byte, s string) []byte {
	switch {
	case !text.IsFormula(strings.TrimLeft(s, "'")):
	case c.sheet:
		return text.AppendField(dst, "'"+s)
	case s[0] == '\'':
		// The quotes tell a reader that the apostrophe belongs to the value, and is not a spreadsheet's escape.
		return text.AppendQuoted(dst, s)
	}
	return text.AppendField(dst, s)
}

type jsonWriter struct {
	lines
	names [][]byte // `"name":`, escaped once
}

func newJSON(l lines) *jsonWriter {
	j := &jsonWriter{lines: l}
	for _, f := range l.schema.Fields {
		j.names = append(j.names, append(text.AppendString(nil, f.Name), ':'))
	}
	return j
}

func (j *jsonWriter) Write(b *column.Batch, rows []int32) error {
	return each(b, rows, func(i int) error {
		j.buf = append(j.buf[:0], '{')
		for k := range b.Cols {
			if k > 0 {
				j.buf = append(j.buf, ',')
			}
			j.buf = append(j.buf, j.names[k]...)
			j.buf = text.AppendJSON(j.buf, b.Schema.Fields[k].Type, row.Cell(b, k, i))
		}

		j.buf = append(j.buf, '}', '\n')
		_, err := j.w.Write(j.buf)
		return err
	})
}

// maxTableRows is how many rows a table holds back to align its columns; the rest follow with the same widths.
const maxTableRows = 1000

// tableWriter writes an aligned table. It holds rows back until it has enough of them to choose the column widths.
type tableWriter struct {
	lines
	held   [][]string // the header and the rows that wait for the widths
	widths []int      // nil until the held rows are written
	cell   []byte     // scratch space for one value
}

func newTable(l lines) *tableWriter {
	names := make([]string, len(l.schema.Fields))
	for i, f := range l.schema.Fields {
		names[i] = f.Name
	}
	return &tableWriter{lines: l, held: [][]string{names}}
}

func (t *tableWriter) Write(b *column.Batch, rows []int32) error {
	return each(b, rows, func(i int) error {
		if t.widths != nil {
			return t.line(func(dst []byte, j int) []byte { return appendVisible(dst, b, j, i) })
		}

		cells := make([]string, len(b.Cols))
		for j := range cells {
			cells[j] = string(appendVisible(nil, b, j, i))
		}
		t.held = append(t.held, cells)
		if len(t.held) > maxTableRows {
			return t.writeHeld()
		}
		return nil
	})
}

func (t *tableWriter) Close() error {
	if t.widths == nil {
		if err := t.writeHeld(); err != nil {
			return err
		}
	}
	return t.w.Flush()
}

// writeHeld chooses the column widths and writes the held rows, with a rule under the header.
func (t *tableWriter) writeHeld() error {
	rule := make([]string, len(t.schema.Fields))
	t.widths = make([]int, len(rule))
	for i := range rule {
		for _, cells := range t.held {
			t.widths[i] = max(t.widths[i], utf8.RuneCountInString(cells[i]))
		}
		rule[i] = strings.Repeat("-", t.widths[i])
	}

	for _, cells := range slices.Insert(t.held, 1, rule) {
		if err := t.line(func(dst []byte, j int) []byte { return append(dst, cells[j]...) }); err != nil {
			return err
		}
	}
	t.held = nil
	return nil
}

// line writes one row, with numbers aligned to the right and everything else to the left. appendCell gives the text of
// a column.
func (t *tableWriter) line(appendCell func(dst []byte, j int) []byte) error {
	t.buf = t.buf[:0]
	for j, width := range t.widths {
		if j > 0 {
			t.buf = append(t.buf, "  "...)
		}

		t.cell = appendCell(t.cell[:0], j)
		pad := width - utf8.RuneCount(t.cell)
		switch {
		case t.schema.Fields[j].Type.Kind.IsNumeric():
			t.buf = append(appendSpaces(t.buf, pad), t.cell...)
		case j < len(t.widths)-1:
			t.buf = appendSpaces(append(t.buf, t.cell...), pad)
		default:
			t.buf = append(t.buf, t.cell...)
		}
	}

	t.buf = append(t.buf, '\n')
	_, err := t.w.Write(t.buf)
	return err
}

func appendSpaces(dst []byte, n int) []byte {
	const spaces = "                                "
	for ; n > 0; n -= len(spaces) {
		dst = append(dst, spaces[:min(n, len(spaces))]...)
	}
	return dst
}

// appendVisible appends the value in column j and row i, with its control characters escaped.
func appendVisible(dst []byte, b *column.Batch, j, i int) []byte {
	from := len(dst)
	dst = text.Append(dst, b.Schema.Fields[j].Type, row.Cell(b, j, i))
	if slices.ContainsFunc(dst[from:], func(c byte) bool { return c < ' ' || c > '~' }) {
		return append(dst[:from], text.Visible(string(dst[from:]))...)
	}
	return dst
}
