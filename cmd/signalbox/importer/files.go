package importer

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/cmd/signalbox/replay"
	"signalbox/core/catalog/workbook"
	"signalbox/edge/decode/lineproto"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static"
	"signalbox/internal/errcode"
	"signalbox/internal/textfile"
)

// headBytes is how much of the beginning of a file is inspected to detect its format.
const headBytes = 64 << 10

// units maps each unit of line protocol timestamps to its length in ns.
var units = map[string]int64{"s": 1e9, "ms": 1e6, "us": 1e3, "ns": 1}

var (
	// pointLine matches a line of line protocol, such as "bus,id=b1 speed=3 1700000000", and captures its timestamp. It
	// does not match a line that begins with #, {, [ or a quote, as comments, JSON and quoted CSV do.
	pointLine = regexp.MustCompile(`(?m)^[^\s#{\["](?:\\.|\S)* (?:\\.|[^\s=])+=.* (\d+)\r?$`)

	// A file whose name matches otherFormats is never read as line protocol. If it matches lineFormats, it is read as
	// line protocol even if pointLine finds no match.
	otherFormats = regexp.MustCompile(`(?i)\.(csv|tsv|json|jsonl|ndjson)(\.gz|\.zst)?$`)
	lineFormats  = regexp.MustCompile(`(?i)\.(lp|line)(\.gz|\.zst)?$`)
)

// checkOptions validates the unit, time zone and column mappings. It also sets m.local.zone.
func (m *Import) checkOptions() error {
	if m.opt.Unit != "" && units[m.opt.Unit] == 0 {
		return errcode.Errorf(errcode.Invalid, "--unit is s, ms, us or ns, not %q", m.opt.Unit)
	}

	if m.opt.TimeZone != "" {
		m.local.zone = findZone(m.opt.TimeZone)
		if m.local.zone == nil {
			return errcode.Errorf(errcode.Invalid, "--time-zone %q is unknown: use a name such as Europe/Berlin, or an "+
				"offset such as -08:00", m.opt.TimeZone)
		}
	}

	for name := range m.opt.Columns {
		if ddl.Ordinal(m.schema, name) < 0 {
			return errcode.Errorf(errcode.Invalid, "--column: %s has no column %q; write COLUMN=NAME_IN_FILE", m.schema.Name, name)
		}
	}
	return nil
}

// fileSchema returns a copy of the stream's schema with the measurement and column names that the files use.
func (m *Import) fileSchema() *column.Schema {
	s := &column.Schema{Name: cmp.Or(m.opt.Measurement, m.schema.Name), Fields: slices.Clone(m.schema.Fields), Time: m.schema.Time}
	for ours, theirs := range m.opt.Columns {
		s.Fields[ddl.Ordinal(m.schema, ours)].Name = theirs
	}
	return s
}

// Read reads the rows of a file, or of a folder of Parquet files. It changes nothing in the cluster.
func (m *Import) Read(ctx context.Context, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	if info, err := file.Stat(); err == nil && info.IsDir() {
		return m.readFolder(ctx, path)
	}

	m.files++
	clear(m.present)
	clear(m.local.previous)
	m.undeclared = false

	before := m.Rows
	notes, err := m.read(ctx, file)
	m.noteUnused(notes)
	if err == nil && m.Rows > before {
		err = cmp.Or(m.checkColumns(), m.noteArchived(ctx, path))
	}
	if err != nil {
		return errcode.Errorf(errcode.Invalid, "%s: %w; nothing was imported", path, err)
	}

	for _, note := range notes {
		m.opt.Note(path + ": " + note)
	}
	return nil
}

// noteUnused adds to m.unused the columns that a file's notes report as undeclared.
func (m *Import) noteUnused(notes []string) {
	for _, note := range notes {
		if names, found := strings.CutPrefix(note, static.UndeclaredNote); found {
			m.undeclared = true
			m.unused = append(m.unused, strings.Split(names, ", ")...)
		}
	}
	slices.Sort(m.unused)
	m.unused = slices.Compact(m.unused)
}

// read detects the format of a file and reads its rows. It returns notes for the user.
func (m *Import) read(ctx context.Context, file *os.File) (notes []string, err error) {
	plain, err := replay.Decompress(file)
	if err != nil {
		return nil, err
	}

	head, _ := plain.Peek(headBytes) // an error recurs when the file is read
	path := file.Name()
	point := pointLine.FindSubmatch(head)
	flux := fluxHeader.Find(head)
	switch {
	case bytes.HasPrefix(head, []byte("PAR1")): // the magic bytes of Parquet
		a := &assembler{path: path, present: m.present, local: m.local.marked, constant: m.constants.isSet}
		return a.read(file, m.fileSchema(), func(number int64, row []column.Datum, bad error) error {
			if bad != nil {
				m.reject(path, number, bad.Error())
				return ctx.Err()
			}
			return m.addRow(ctx, path, number, 0, row)
		})
	case workbook.Is(head):
		return m.readWorkbook(ctx, path, plain)
	case bytes.Contains(flux, []byte(",_field")) && ddl.Ordinal(m.fileSchema(), "_value") < 0:
		return m.readFlux(ctx, path, plain)
	case point != nil && !otherFormats.MatchString(path):
		return m.readLines(ctx, path, plain, cmp.Or(m.opt.Unit, unitOf(point[1])))
	case lineFormats.MatchString(path):
		return m.readLines(ctx, path, plain, cmp.Or(m.opt.Unit, "ns"))
	}
	return m.readTable(ctx, file, flux != nil)
}

// readTable reads CSV or JSON. pivoted means that the file is an InfluxDB 2 export with one column per field, whose
// time column is _time.
func (m *Import) readTable(ctx context.Context, file *os.File, pivoted bool) (notes []string, err error) {
	path := file.Name()
	schema := m.fileSchema()
	if pivoted && schema.Fields[schema.Time].Name == m.schema.Fields[schema.Time].Name {
		schema.Fields[schema.Time].Name = "_time"
	}

	open := func() (io.ReadCloser, error) {
		if _, err := file.Seek(0, io.SeekStart); err != nil {
			return nil, fmt.Errorf("CSV and JSON may be read twice, so they cannot come from a pipe: %w", err)
		}
		plain, err := replay.Decompress(file)
		return io.NopCloser(plain), err
	}

	head, err := readHead(open)
	if err != nil {
		return nil, err
	}
	columns, err := splitJoined(schema, head)
	if err != nil {
		return nil, err
	}
	return m.scan(ctx, path, open, columns.Schema, m.tableOptions(path, columns))
}

// tableOptions returns the options with which package static scans a CSV, JSON or workbook file.
func (m *Import) tableOptions(path string, columns fileColumns) static.Options {
	isTime := func(i int) bool { return columns.Fields[i].Type.Kind == column.Timestamp }
	o := static.Options{Partly: true, Export: true,
		Filled:  slices.Concat(m.constants.isSet, make([]bool, len(columns.joins))),
		Refuse:  func(line int, why error) { m.reject(path, int64(line), why.Error()) },
		Columns: func(present []bool) { copy(m.present, present) },
		Parsing: func(i int, text string) {
			if isTime(i) {
				m.local.marked[i] = lacksZone(text)
			}
		},
		Value: func(i int, text string) string {
			if isTime(i) {
				return fromUnix(text)
			}
			return text
		}}
	if columns.joins != nil {
		o.Row = columns.join
	}
	return o
}

// scan adds the rows of a CSV or JSON text to the import, without the time-of-day columns that splitJoined has
// appended.
func (m *Import) scan(ctx context.Context, path string, open static.Open, schema *column.Schema,
	o static.Options) (notes []string, err error) {
	return static.Scan(open, schema, o, func(line int, row []column.Datum) error {
		return m.addRow(ctx, path, int64(line), 0, row[:len(m.schema.Fields)])
	})
}

// unitOf infers the unit of a timestamp from 1973 or later by its number of digits: up to 11 mean s, 12 to 14 ms, 15 to
// 17 us, and more ns.
func unitOf(timestamp []byte) string {
	return []string{"s", "ms", "us", "ns"}[min(max(len(timestamp)/3-3, 0), 3)]
}

// readLines reads line protocol in batches of one row, because each row needs its line number and its series.
func (m *Import) readLines(ctx context.Context, path string, in *bufio.Reader, unit string) (notes []string, err error) {
	m.undeclared = true     // every line has a field, so a file without values has undeclared ones
	var unread bytes.Buffer // the text from offset on, as far as the reader has fetched it
	offset := int64(0)
	others := 0   // lines of other measurements
	example := "" // one of those measurements

	// upTo consumes and returns the text between offset and end.
	upTo := func(end int64) []byte {
		passed := unread.Next(int(end - offset))
		offset = end
		return passed
	}

	schema := m.fileSchema()
	o := lineproto.ReaderOptions{Streams: []lineproto.Stream{{Schema: schema}}, Rows: 1, Unit: units[unit]}
	o.OnError = func(e *lineproto.LineError) {
		upTo(max(offset, e.Offset))
		switch {
		case bytes.HasPrefix(e.Text, []byte("CREATE DATABASE ")): // an export of influx_inspect begins with this statement
		case e.Reason == lineproto.UnknownStream:
			others++
			example = e.Stream
		default:
			m.reject(path, e.Line, e.Detail)
		}
	}

	lines, err := lineproto.NewReader(io.TeeReader(m.filterPolicies(bufio.NewReader(textfile.Lines(in))), &unread), o)
	row := make([]column.Datum, len(schema.Fields))
	filled := m.present
	for err == nil {
		var batches []*column.Batch
		if batches, err = lines.Next(); err != nil {
			break
		}

		for i, c := range batches[0].Cols {
			row[i] = c.Datum(0)
			filled[i] = filled[i] || !row[i].Null
		}

		passed := upTo(lines.Offset())
		line := lines.Lines()
		// The last line of a file may lack its line break, and is then not counted yet.
		if !bytes.HasSuffix(passed, []byte("\n")) {
			line++
		}
		err = m.addRow(ctx, path, line, pointID(passed), row)
	}
	if !errors.Is(err, io.EOF) {
		return nil, err
	}

	if others > 0 {
		notes = append(notes, fmt.Sprintf("skipped %d lines of other measurements, such as %q; --measurement chooses one", others, example))
	}
	return append(notes, absentColumns(schema, filled, m.constants.isSet)...), nil
}

// absentColumns returns a note that lists the columns which neither the file nor --set supplies, or nil if there are
// none. constant may be nil.
func absentColumns(s *column.Schema, present, constant []bool) []string {
	var names []string
	for i, f := range s.Fields {
		if !present[i] && (constant == nil || !constant[i]) {
			names = append(names, f.Name)
		}
	}
	if names == nil {
		return nil
	}
	return []string{"not in the file, and so NULL: " + strings.Join(names, ", ")}
}

// pointID identifies the point in the last line of text by a hash of its measurement, tags and exact timestamp. The
// result is never 0.
func pointID(text []byte) uint64 {
	line := bytes.TrimSpace(text)
	if bytes.IndexByte(line, '\n') >= 0 {
		for last := range lineproto.Lines(text) {
			line = bytes.TrimSpace(last)
		}
	}

	// The measurement and tags end at the first space that is not escaped.
	end := 0
	for end < len(line) && (line[end] != ' ' || line[end-1] == '\\') {
		end++
	}
	return xxh3.HashSeed(line[:end], xxh3.Hash(line[bytes.LastIndexByte(line, ' ')+1:])) | 1
}
