package importer

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/internal/errcode"
	"signalbox/internal/textfile"
)

// policyFilter reads an InfluxDB 1 export and blanks the lines of databases and retention policies that were not
// chosen. It keeps the line breaks, so that line numbers stay correct.
type policyFilter struct {
	m           *Import
	in          *bufio.Reader
	measurement []byte // escaped as in line protocol

	// These fields describe the current section of the export. database is empty before the first section.
	database, policy string
	noted            bool // the section has the measurement and is recorded in m.policies

	rest    []byte // the part of the current chunk that Read has not returned yet
	midLine bool   // the next chunk continues a line that is longer than the buffer
}

func (m *Import) filterPolicies(in *bufio.Reader) io.Reader {
	escaped := strings.NewReplacer(",", `\,`, " ", `\ `).Replace(m.fileSchema().Name)
	return &policyFilter{m: m, in: in, measurement: []byte(escaped)}
}

func (f *policyFilter) Read(p []byte) (n int, err error) {
	for n < len(p) {
		if len(f.rest) == 0 {
			f.rest, err = f.in.ReadSlice('\n')
			failed := err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, bufio.ErrBufferFull)
			if failed || len(f.rest) == 0 {
				return n, err
			}
			f.filter()
		}

		copied := copy(p[n:], f.rest)
		f.rest = f.rest[copied:]
		n += copied
	}
	return n, nil
}

// filter reduces the chunk in f.rest to its line break, if any, unless the chunk belongs to a chosen section.
func (f *policyFilter) filter() {
	if !f.midLine {
		f.inspect(f.rest)
	}
	f.midLine = !bytes.HasSuffix(f.rest, []byte("\n"))
	if !f.chosen() {
		f.rest = f.rest[len(bytes.TrimSuffix(f.rest, []byte("\n"))):]
	}
}

// chosen reports whether the options select the current section. An empty option matches every name.
func (f *policyFilter) chosen() bool {
	o := &f.m.opt
	return f.database == "" || (cmp.Or(o.Database, f.database) == f.database && cmp.Or(o.Policy, f.policy) == f.policy)
}

// inspect tracks the section headers, and records each section that contains the measurement.
func (f *policyFilter) inspect(line []byte) {
	if name, ok := bytes.CutPrefix(line, []byte("# CONTEXT-DATABASE:")); ok {
		f.database = string(bytes.TrimSpace(name))
		f.noted = false
	}
	if name, ok := bytes.CutPrefix(line, []byte("# CONTEXT-RETENTION-POLICY:")); ok {
		f.policy = string(bytes.TrimSpace(name))
		f.noted = false
	}

	n := len(f.measurement)
	if f.noted || f.database == "" || len(line) <= n {
		return
	}
	if bytes.EqualFold(line[:n], f.measurement) && (line[n] == ',' || line[n] == ' ') {
		f.noted = true
		f.m.policies[fmt.Sprintf("--database %q --retention-policy %q", f.database, f.policy)] = f.chosen()
	}
}

// CheckPolicies returns an error unless exactly one of the retention policies that contain the measurement is chosen.
// Otherwise downsampled values would mix with raw ones. Files without retention policies always pass.
func (m *Import) CheckPolicies() error {
	chosen := 0
	for _, is := range m.policies {
		if is {
			chosen++
		}
	}
	if chosen == 1 || len(m.policies) == 0 {
		return nil
	}
	return errcode.Errorf(errcode.Invalid, "nothing was imported: choose one of the databases and retention policies "+
		"that have %s:\n  %s", m.fileSchema().Name, strings.Join(slices.Sorted(maps.Keys(m.policies)), "\n  "))
}

// fluxHeader finds the column names of InfluxDB 2's CSV.
var fluxHeader = regexp.MustCompile(`(?m)^,result,table,.*\b_time\b.*`)

// fluxReader reads annotated CSV, in which each table has a header and each row has one field of a point.
type fluxReader struct {
	schema   *column.Schema
	parse    []func(string) (column.Datum, bool) // by column
	header   []string                            // column names of the current table
	defaults []string                            // the last #default annotation
	present  []bool                              // by column: whether any row had a value

	skipped int    // values of undeclared fields or other measurements
	example string // one of them, as MEASUREMENT.FIELD
}

// readFlux reads the annotated CSV of InfluxDB 2. Each field of a point becomes a row, and gather later merges these
// rows.
func (m *Import) readFlux(ctx context.Context, path string, in io.Reader) (notes []string, err error) {
	m.undeclared = true // every row has a field, as in line protocol
	f := &fluxReader{schema: m.fileSchema(), present: m.present}
	for _, field := range f.schema.Fields {
		parse, _ := expr.Parser(field.Type) // nil if the type cannot be parsed from a string
		f.parse = append(f.parse, parse)
	}

	records := csv.NewReader(textfile.Reader(in))
	records.FieldsPerRecord = -1
	for {
		record, err := records.Read()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}

		line, _ := records.FieldPos(0)
		row, point, err := f.row(record)
		if err != nil {
			m.reject(path, int64(line), err.Error())
		} else if row != nil {
			if err := m.addRow(ctx, path, int64(line), point, row); err != nil {
				return nil, err
			}
		}
	}

	if f.skipped > 0 {
		notes = append(notes, fmt.Sprintf("skipped %d values of undeclared fields or other measurements, such as %q; "+
			"see --column and --measurement", f.skipped, f.example))
	}
	return append(notes, absentColumns(f.schema, f.present, m.constants.isSet)...), nil
}

// row converts a CSV record to a row with one field, and returns the nonzero ID of its point. The row is nil for
// annotations, headers and values that do not belong to the stream.
func (f *fluxReader) row(record []string) (row []column.Datum, point uint64, err error) {
	switch {
	case record[0] == "#default":
		f.defaults = record
		return nil, 0, nil
	case strings.HasPrefix(record[0], "#"), strings.Join(record, "") == "":
		return nil, 0, nil
	case slices.Contains(record, "_field") && slices.Contains(record, "_time"):
		f.header = record
		return nil, 0, nil
	case len(record) != len(f.header):
		return nil, 0, fmt.Errorf("it has %d values, but its header names %d columns", len(record), len(f.header))
	}

	cells := map[string]string{}
	for i, name := range f.header {
		cells[name] = record[i]
		if record[i] == "" && i < len(f.defaults) {
			cells[name] = f.defaults[i]
		}
	}

	measurement := cmp.Or(cells["_measurement"], f.schema.Name)
	field := cells["_field"]
	value := cells["_value"]
	if !strings.EqualFold(measurement, f.schema.Name) || ddl.Ordinal(f.schema, field) < 0 {
		f.skipped++
		f.example = measurement + "." + field
		return nil, 0, nil
	}

	// The tags and the time identify the point. Adding their hashes makes the ID independent of their order.
	for _, name := range []string{"", "result", "table", "_start", "_stop", "_field", "_value"} {
		delete(cells, name)
	}
	for name, text := range cells {
		point += xxh3.HashStringSeed(text, xxh3.HashString(name))
	}

	cells[field] = value
	cells[f.schema.Fields[f.schema.Time].Name] = cells["_time"]
	row, err = f.convert(cells)
	return row, point | 1, err
}

func (f *fluxReader) convert(cells map[string]string) ([]column.Datum, error) {
	row := slices.Repeat([]column.Datum{column.NullDatum}, len(f.parse))
	for name, text := range cells {
		i := ddl.Ordinal(f.schema, name)
		ok := false
		if i < 0 || text == "" {
			continue
		}

		if f.parse[i] != nil {
			row[i], ok = f.parse[i](text)
		}
		if !ok {
			return nil, fmt.Errorf("column %s: %.80q is not %s", name, text, f.schema.Fields[i].Type)
		}
		f.present[i] = true
	}
	return row, nil
}
