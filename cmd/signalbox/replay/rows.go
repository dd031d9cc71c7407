package replay

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static"
	"signalbox/internal/lists"
)

// timeNames are common names of a time column. A file's column with such a name supplies the event time if no other
// does.
var timeNames = []string{"time", "_time", "timestamp", "datetime", "date", "ts", "last_changed", "last_updated"}

// streamMatch maps the columns of a file to those of a stream.
type streamMatch struct {
	stream engine.TableInfo
	names  map[string]string // maps a name in the file to the stream's column
}

// findStream finds the stream that a file belongs to, or returns nil if none matches. It chooses the stream that
// matches the most columns, which must include the event time. A stream that is named like the file wins at once,
// unless an earlier stream matches more columns. Any other tie is an error.
func (s *source) findStream(file string, headers [][]string) (best *streamMatch, err error) {
	baseName, _, _ := strings.Cut(filepath.Base(file), ".")
	for _, t := range s.r.eng.Tables() {
		if t.Kind != ddl.KindStream || t.Schema.Time < 0 {
			continue
		}

		// Of the lines that may be the header, use the one that matches the most columns.
		var candidate *streamMatch
		for _, h := range headers {
			f := (&streamMatch{t, map[string]string{}}).match(h, s.r.opt.Columns)
			if f != nil && (candidate == nil || len(f.names) > len(candidate.names)) {
				candidate = f
			}
		}

		switch {
		case candidate == nil || (best != nil && len(candidate.names) < len(best.names)):
		case strings.EqualFold(t.Name, baseName):
			return candidate, nil
		case best != nil && len(candidate.names) == len(best.names):
			err = fmt.Errorf("its columns fit the streams %s and %s: give the file the name of one, %[1]s.csv", best.stream.Name, t.Name)
		default:
			best = candidate
			err = nil
		}
	}
	return best, err
}

// match fills f.names from a header, after applying the user's renamed columns. It returns f, or nil unless the header
// has the event time and at least one other column of the stream.
func (f *streamMatch) match(header []string, renamed map[string]string) *streamMatch {
	schema := f.stream.Schema
	has := map[string]bool{}
	add := func(name, column string) {
		if !has[column] {
			f.names[name] = column
			has[column] = true
		}
	}

	for _, name := range header {
		plain := strings.Join(strings.Fields(cmp.Or(renamed[name], name)), "_")
		if i := slices.IndexFunc(schema.Fields, func(c column.Field) bool { return strings.EqualFold(c.Name, plain) }); i >= 0 {
			add(name, schema.Fields[i].Name)
		}
	}

	for _, name := range header {
		if slices.Contains(timeNames, strings.ToLower(name)) && f.names[name] == "" {
			add(name, schema.Fields[schema.Time].Name)
		}
	}

	// A Home Assistant export has the device in entity_id and the value in state.
	text, number := f.deviceAndValueColumns()
	isHomeAssistant := slices.Contains(header, "entity_id") && slices.Contains(header, "state")
	if text != "" && isHomeAssistant && len(f.names) == 1 {
		add("entity_id", text)
		add("state", number)
	}

	if !has[schema.Fields[schema.Time].Name] || len(f.names) < 2 {
		return nil
	}
	return f
}

// unmatched returns name, or "" if a column of the header already supplies the stream's column of that name. It handles
// JSON keys that first appear far down in a file, and so are not in the header.
func (f *streamMatch) unmatched(name string) string {
	for _, taken := range f.names {
		if strings.EqualFold(taken, strings.Join(strings.Fields(name), "_")) {
			return ""
		}
	}
	return name
}

// deviceAndValueColumns returns the names of the stream's only string column and only numeric column, which can hold a
// device and its value. Both are "" unless the stream has exactly one of each.
func (f *streamMatch) deviceAndValueColumns() (text, number string) {
	texts := []string{}
	numbers := []string{}
	for _, c := range f.stream.Schema.Fields {
		switch {
		case c.Type.Kind == column.String:
			texts = append(texts, c.Name)
		case c.Type.Kind.IsNumeric():
			numbers = append(numbers, c.Name)
		}
	}

	if len(texts) != 1 || len(numbers) != 1 {
		return "", ""
	}
	return texts[0], numbers[0]
}

// rowsInput yields the rows of a CSV or JSON file. Such a file does not record the order of arrival, so the rows of
// each stream are replayed in order of event time.
type rowsInput struct {
	s      *source
	tables []sortedRows
}

// sortedRows is the rows of one stream. rows lists the indexes of those that are not yet replayed, sorted by event
// time.
type sortedRows struct {
	*column.Batch
	rows []int32
}

// readRows reads a CSV or JSON input, whose beginning is head. It returns nil if the input has another format.
func (s *source) readRows(name string, in io.Reader, head string) (*rowsInput, error) {
	headers, err := static.Headers(head)
	if err != nil && s.r.opt.Mappings == nil {
		return nil, err
	}
	if strings.HasPrefix(strings.TrimLeft(head, "[ \t\r\n"), "{") && len(headers) > 0 && slices.Contains(headers[0], "topic") {
		return nil, nil // these are recorded MQTT messages
	}

	out := &rowsInput{s: s}
	if isInflux(headers) {
		return out, out.readInflux(name, in)
	}

	f, err := s.findStream(name, headers)
	if err != nil {
		return nil, err
	}

	if f == nil {
		f = s.findGrafanaStream(name, headers)
		if f == nil {
			return nil, noStreamError(headers)
		}
		text, err := f.unpivot(in)
		if err != nil {
			return nil, err
		}
		s.r.report("%s: each column behind Time is read as a device, as Grafana writes them", name)
		return out, out.read(name, f, static.Text(text))
	}

	// Package static may read its input twice, so a file is opened again and standard input is buffered.
	open := static.Open(func() (io.ReadCloser, error) {
		file, plain, err := s.r.openInput(name)
		return struct {
			io.Reader
			io.Closer
		}{plain, file}, err
	})
	if name == "-" {
		text, err := io.ReadAll(in)
		if err != nil {
			return nil, err
		}
		open = static.Text(string(text))
	}
	return out, out.read(name, f, open)
}

// noStreamError explains what to do about an input that fits no stream. It returns nil if no header looks like that of
// a table with a time column, because the input may then have another format.
func noStreamError(headers [][]string) error {
	for _, h := range headers {
		timed := slices.ContainsFunc(h, func(name string) bool { return slices.Contains(timeNames, strings.ToLower(name)) })
		if timed && len(h) > 1 {
			return fmt.Errorf(
				"these are rows with the columns %s. No stream has the time and one of them; --column STREAM=FILE says what one is called there",
				strings.Join(h[:min(len(h), 10)], ", "))
		}
	}
	return nil
}

// read reads the rows for the stream of f, and appends them to r.tables. It refuses rows without an event time.
func (r *rowsInput) read(name string, f *streamMatch, open static.Open) error {
	run := r.s.r
	columnName := func(name string) string {
		return cmp.Or(f.names[name], f.unmatched(cmp.Or(run.opt.Columns[name], name)))
	}
	refuse := func(line int, why error) {
		run.refusedLines++
		run.report("%s:%d: refused: %v", name, line, why)
	}

	// Any text fits a STRING column, so one that no query reads need not be stored.
	unread := lists.Map(f.stream.Schema.Fields, func(c column.Field) bool {
		return c.Type.Kind == column.String && !slices.Contains(r.s.names[f.stream.Name], c.Name)
	})
	withoutUnread := func(ordinal int, value string) string {
		if unread[ordinal] {
			return ""
		}
		return value
	}

	t, err := static.Read(open, f.stream.Schema, static.Options{Partly: true, Name: columnName, Value: withoutUnread, Refuse: refuse})
	if err != nil {
		return err
	}
	for _, note := range t.Notes {
		run.report("%s: %s", name, note)
	}

	at := t.Cols[t.Schema.Time]
	var rows []int32
	for i := range t.Len {
		if !at.IsNull(i) {
			rows = append(rows, int32(i))
		}
	}
	if without := t.Len - len(rows); without > 0 {
		run.refusedLines += int64(without)
		run.report("%s: %s refused: there is no time", name, countWere(int64(without), "row"))
	}

	slices.SortStableFunc(rows, func(a, b int32) int { return cmp.Compare(at.I64[a], at.I64[b]) })
	r.tables = append(r.tables, sortedRows{t.Batch, rows})
	return nil
}

func (r *rowsInput) next() ([]*column.Batch, error) {
	for len(r.tables) > 0 {
		t := &r.tables[0]
		if len(t.rows) == 0 {
			r.tables = r.tables[1:]
			continue
		}

		n := min(len(t.rows), max(1, r.s.r.opt.BatchRows))
		b := t.Pick(t.rows[:n])
		t.rows = t.rows[n:]
		r.s.r.accepted += int64(n)
		return []*column.Batch{b}, nil
	}
	return nil, io.EOF
}

func (r *rowsInput) size() int64  { return 0 }
func (r *rowsInput) Close() error { return nil }
