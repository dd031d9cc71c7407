package static

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/internal/lists"
)

// maxCell limits the size of a value, in bytes. Without it, an unclosed quote would consume the rest of the file.
const maxCell = 64 << 20

var errSeparator = errors.New("a separator is missing")

// csvCell is one field of a CSV record.
type csvCell struct {
	text   string
	quoted bool
}

// csvReader reads CSV records. Unlike encoding/csv, it distinguishes a quoted empty string from an empty field.
type csvReader struct {
	in    *bufio.Reader
	comma byte // the separator
	line  int  // the line on which the latest record begins
	next  int  // the number of the next line to read
	cells []csvCell
}

func newCSV(in io.Reader, comma byte) *csvReader {
	return &csvReader{in: bufio.NewReaderSize(in, 64<<10), comma: comma, next: 1}
}

// text reads one line, without its line feed.
func (r *csvReader) text() (string, error) {
	line, err := r.in.ReadString('\n')
	r.next++
	if line != "" && errors.Is(err, io.EOF) {
		err = nil
	}
	return strings.TrimSuffix(line, "\n"), err
}

// read returns the next record, valid until the next call.
func (r *csvReader) read() ([]csvCell, error) {
	r.line = r.next
	rest, err := r.text()
	if err != nil {
		return nil, err
	}

	for r.cells = r.cells[:0]; ; {
		mayBeSpace := rest != "" && (rest[0] <= ' ' || rest[0] >= utf8.RuneSelf)
		if mayBeSpace && r.comma != '\t' {
			rest = strings.TrimLeftFunc(rest, unicode.IsSpace)
		}
		cell := csvCell{quoted: strings.HasPrefix(rest, `"`)}
		if cell.quoted {
			if cell.text, rest, err = r.quoted(rest[1:]); err != nil {
				return nil, err
			}
			rest = strings.TrimLeft(rest, " ")
		}

		end := strings.IndexByte(rest, r.comma)
		if end < 0 {
			end = len(rest)
		}
		switch {
		case !cell.quoted:
			cell.text = strings.TrimSpace(rest[:end])
		case end > 0:
			return nil, fmt.Errorf(`line %d: %w before %q; a " within a value is written ""`, r.line, errSeparator, rest[:min(end, 40)])
		}

		r.cells = append(r.cells, cell)
		if end == len(rest) {
			return r.cells, nil
		}
		rest = rest[end+1:]
	}
}

// quoted reads a quoted value, which may span several lines. rest is the text after the opening quote, and after is the
// text after the closing one.
func (r *csvReader) quoted(rest string) (value, after string, err error) {
	var b strings.Builder
	for begun := r.next - 1; b.Len() <= maxCell; {
		end := strings.IndexByte(rest, '"')
		switch {
		case end < 0:
			b.WriteString(rest + "\n")
			if rest, err = r.text(); errors.Is(err, io.EOF) {
				return "", "", fmt.Errorf(`line %d: a value that begins with " has no " at its end`, begun)
			} else if err != nil {
				return "", "", err
			}
		case strings.HasPrefix(rest[end+1:], `"`):
			if b.Cap() == 0 {
				b.Grow(min(len(rest), 256))
			}
			b.WriteString(rest[:end+1])
			rest = rest[end+2:]
		case b.Len() == 0:
			return rest[:end], rest[end+1:], nil
		default:
			b.WriteString(rest[:end])
			return b.String(), rest[end+1:], nil
		}
	}
	return "", "", fmt.Errorf(`line %d: a value is longer than %d MiB (MaxCell): is the " at its end missing?`, r.line, maxCell>>20)
}

// separators are the supported field separators. Spreadsheets use the alternatives to a comma where that is the decimal
// mark.
const separators = ",;\t|"

// maxTitles is how many records are searched for the header, which may follow a title or the date of an export.
const maxTitles = 10

// headBytes is how much of the start of a file is examined to detect its format and its header.
const headBytes = 64 << 10

// header is the CSV record that names the columns, and what it reveals about the file.
type header struct {
	comma  byte // the separator
	above  int  // the number of records before the header
	line   int
	cells  []csvCell
	quoted bool // all names are quoted, so quotes around a value carry no meaning
}

// findHeader tries each separator on the first records of head, and returns the record that names the most declared
// columns. If no record names any, it falls back to the first non-empty record, split by the separator that gives the
// most fields.
func (t *reader) findHeader(head string) (best header, err error) {
	mostDeclared := 0 // the number of declared columns that best names
	for _, comma := range []byte(separators) {
		in := newCSV(strings.NewReader(head), comma)
		for above := range maxTitles {
			cells, readErr := in.read()
			if readErr != nil {
				if !errors.Is(readErr, io.EOF) && err == nil {
					err = readErr
				}
				break
			}

			declared := 0
			filled := 0
			h := header{comma: comma, above: above, line: in.line, quoted: true}
			for _, c := range cells {
				h.quoted = h.quoted && c.quoted
				if c.text != "" {
					filled++
				}
				if t.ordinal(c.text) >= 0 {
					declared++
				}
			}

			splitsFurther := above == best.above && len(cells) > len(best.cells)
			betterFallback := filled > 0 && (best.cells == nil || splitsFurther)
			if declared > mostDeclared || (mostDeclared == 0 && betterFallback) {
				h.cells = append([]csvCell(nil), cells...)
				mostDeclared = declared
				best = h
			}
		}
	}

	switch {
	case mostDeclared > 0:
		return best, nil
	case err != nil:
		return best, err
	case best.cells == nil:
		return best, errors.New("line 1: empty file; the first line must name the columns")
	}
	return best, nil
}

// Headers returns the lists of strings that may name the columns of a file that starts with head. For JSON, these are
// the keys of its objects. For CSV, they are the first records, split by each supported separator.
func Headers(head string) (list [][]string, err error) {
	if text := afterComments(head); strings.HasPrefix(strings.TrimLeft(text, "[ \t\r\n"), "{") {
		return jsonHeaders(text)
	}

	for _, comma := range []byte(separators) {
		in := newCSV(strings.NewReader(head), comma)
		for range maxTitles {
			cells, err := in.read()
			if err != nil {
				break
			}
			list = append(list, lists.Map(cells, func(c csvCell) string { return c.text }))
		}
	}
	return list, nil
}

// Header returns the number of CSV records before the header, and for each name in the header the ordinal of its column
// in schema, or -1. It returns an error if the header does not match the schema.
func Header(open Open, schema *column.Schema, o Options) (above int, ordinals []int, err error) {
	t := newReader(open, schema, o)
	if err := t.detectFormat(); err != nil {
		return 0, nil, err
	}
	return t.header.above, t.ordinals, t.checkColumnNames()
}

// columns returns the column ordinal for each name in a header, or -1 if the name is empty or not declared.
func (t *reader) columns(h *header) ([]int, error) {
	out := make([]int, len(h.cells))
	for i, c := range h.cells {
		out[i] = t.ordinal(c.text)
		if out[i] < 0 {
			if c.text != "" {
				t.noteUndeclared(h.line, c.text)
			}
			continue
		}
		if t.named[out[i]] {
			return nil, fmt.Errorf("line %d: column %q is named twice", h.line, c.text)
		}
		t.named[out[i]] = true
	}
	return out, nil
}

// eachCSV loads each CSV record after the header into t.cells, and calls row for it.
func (t *reader) eachCSV(text io.Reader, row func(line int) error) error {
	in := newCSV(text, t.header.comma)
	for range t.header.above + 1 {
		if _, err := in.read(); err != nil {
			return err
		}
	}

	for {
		cells, err := in.read()
		if errors.Is(err, io.EOF) {
			return nil
		}

		// A missing separator or a record that does not fit the header spoils only this record, which Scan can skip.
		some := false
		if err == nil {
			some, err = t.storeRecord(cells, in.line)
		} else if !errors.Is(err, errSeparator) {
			return err
		}
		if err != nil && t.malformed != nil {
			t.malformed(in.line, err)
			continue
		}
		if err == nil && some { // A spreadsheet writes ;;; for an empty row, which is skipped.
			err = row(in.line)
		}
		if err != nil {
			return err
		}
	}
}

// storeRecord stores the fields of a record in t.cells, and reports whether any field is non-empty. The record may be
// shorter than the header, because spreadsheets omit empty fields at its end.
func (t *reader) storeRecord(cells []csvCell, line int) (some bool, err error) {
	clear(t.cells)
	filled := 0
	for i, c := range cells {
		// Quotes protect a value from trimming and from becoming NULL, unless the file quotes everything.
		exact := c.quoted && !t.header.quoted
		if c.text != "" {
			filled++
		}
		switch {
		case i >= len(t.ordinals) && c.text != "":
			return false, fmt.Errorf("line %d has %d values, but line %d names %d columns",
				line, len(cells), t.header.line, len(t.ordinals))
		case i >= len(t.ordinals):
		case t.Export && i == 0 && t.header.cells[i].text == "": // the index column
		case t.Export && !c.quoted && c.text == `\N`: // NULL
		case t.header.cells[i].text == "" && c.text != "":
			return false, fmt.Errorf("line %d: %q is in column %d, which has no name in line %d", line, c.text, i+1, t.header.line)
		case t.ordinals[i] >= 0:
			if c.quoted && !exact { // The reader has trimmed the others.
				c.text = strings.TrimSpace(c.text)
			}
			if (t.hasBOM || !exact) && hasFormulaGuard(c.text) {
				c.text = c.text[1:]
			}
			isString := t.schema.Fields[t.ordinals[i]].Type.Kind == column.String
			t.cells[t.ordinals[i]] = cell{text: c.text, ok: c.text != "" || (exact && isString)}
		}
	}

	// A short record with only one value is refused all the same.
	if filled == 1 && len(cells) < len(t.ordinals) {
		return false, fmt.Errorf("line %d has %d values, but line %d names %d columns", line, len(cells), t.header.line, len(t.ordinals))
	}
	return filled > 0, nil
}

// hasFormulaGuard reports whether s starts with the apostrophe that spreadsheets, and files made for them, put before a
// string that would otherwise be taken for a formula.
func hasFormulaGuard(s string) bool {
	s, quoted := strings.CutPrefix(s, "'")
	return quoted && text.IsFormula(strings.TrimLeft(s, "'"))
}
