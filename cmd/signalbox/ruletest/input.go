package ruletest

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/engine/static"
	"signalbox/internal/quantity"
)

// reading refers to one row of a batch. at is its event time in µs, which in a test is also its time of arrival.
type reading struct {
	at  int64
	b   *column.Batch
	row int
}

// maxReadings bounds the number of values that repetition may produce in one series.
const maxReadings = 1_000_000

// appendReadings appends to list a reading for each row of b that has an event time.
func appendReadings(list []reading, b *column.Batch) []reading {
	t := b.Cols[b.Schema.Time]
	for i := range b.Len {
		if !t.IsNull(i) {
			list = append(list, reading{t.I64[i], b, i})
		}
	}
	return list
}

// parseCSVReadings parses CSV rows into readings of a stream. A time may be a timestamp, or a duration since start.
func parseCSVReadings(stream *engine.TableInfo, rows string, start int64) ([]reading, error) {
	s := stream.Schema
	if s.Time < 0 {
		return nil, fmt.Errorf("the stream %s has no event time", stream.Name)
	}

	t, err := static.Read(static.Text(rows), s, static.Options{Value: func(column int, value string) string {
		if us, err := quantity.Micros(value); column == s.Time && err == nil {
			return text.Timestamp(start + us)
		}
		return value
	}})
	if err != nil {
		return nil, err
	}

	if when := s.Fields[s.Time].Name; slices.Contains(t.Lacks, when) {
		return nil, fmt.Errorf("the column %s is missing: when each row is sent", when)
	}
	return appendReadings(nil, t.Batch), nil
}

func (r *inputRows) readings(e *engine.Engine, start int64) ([]reading, error) {
	stream, err := streamOf(e, r.Stream)
	if err != nil {
		return nil, err
	}
	list, err := parseCSVReadings(stream, r.CSV, start)
	if err != nil {
		return nil, fmt.Errorf("the rows of %s: %w", r.Stream, err)
	}
	return list, nil
}

// streamOf returns the named stream. If there is none, its error suggests what to write instead.
func streamOf(e *engine.Engine, name string) (*engine.TableInfo, error) {
	var names []string
	for _, t := range e.Tables() {
		if t.Kind != ddl.KindStream {
			continue
		}
		if strings.EqualFold(t.Name, name) {
			return &t, nil
		}
		names = append(names, t.Name)
	}
	// Prometheus users tend to write a metric name, such as celsius or freezers_celsius.
	for _, t := range e.Tables() {
		for _, f := range t.Schema.Fields {
			if t.Kind == ddl.KindStream && (strings.EqualFold(f.Name, name) || strings.EqualFold(t.Name+"_"+f.Name, name)) {
				return nil, fmt.Errorf("there is no stream %s; write %s:%s{…}, the stream and its column", name, t.Name, f.Name)
			}
		}
	}

	return nil, fmt.Errorf("there is no stream %s; there are: %s",
		name, cmp.Or(strings.Join(names, ", "), "none: name the files of the pipeline in rule_files"))
}

var (
	// selector matches stream:column{labels} and captures these three parts. The last two are optional.
	selector = regexp.MustCompile(`^\s*([^:.{\s]+)(?:[:.]([^{\s]+))?\s*(?:\{(.*)\})?\s*$`)

	// pair matches the first name="value" in a list of labels, and captures the name and the quoted value.
	pair = regexp.MustCompile(`^\s*,?\s*([A-Za-z_][A-Za-z0-9_]*)\s*=\s*("(?:[^"\\]|\\.)*"|'[^']*')\s*,?`)
)

// point is a reading that is assembled from several series. values maps its columns to their text.
type point struct {
	at     int64
	values map[string]string
}

// seriesReadings converts series to readings. Values with the same stream, labels and time become one row.
func seriesReadings(e *engine.Engine, all []series, start, interval int64) (list []reading, err error) {
	byStream := map[string][]*point{}
	index := map[string]*point{}
	var order []string
	for _, s := range all {
		stream, column, labels, err := parseSeries(e, s.Series)
		if err != nil {
			return nil, fmt.Errorf("series %s: %w", s.Series, err)
		}
		values, err := parseValues(s.Values)
		if err != nil {
			return nil, fmt.Errorf("series %s: %w", s.Series, err)
		}

		if byStream[stream.Name] == nil {
			order = append(order, stream.Name)
		}
		for i, v := range values {
			if v == "" {
				continue
			}
			at := start + int64(i)*interval
			key := fmt.Sprint(stream.Name, labels, at)
			p := index[key]
			if p == nil {
				p = &point{at: at, values: map[string]string{}}
				for _, l := range labels {
					p.values[l[0]] = l[1]
				}
				index[key] = p
				byStream[stream.Name] = append(byStream[stream.Name], p)
			}
			p.values[column] = v
		}
	}

	// Convert the points to typed rows by way of CSV, as for input_rows.
	for _, name := range order {
		stream, err := streamOf(e, name)
		if err != nil {
			return nil, err
		}

		var b strings.Builder
		err = csv.NewWriter(&b).WriteAll(csvRecords(stream.Schema, byStream[name]))
		if err != nil {
			return nil, err
		}

		got, err := parseCSVReadings(stream, b.String(), start)
		if err != nil {
			return nil, fmt.Errorf("the series of %s: %w", name, err)
		}
		list = append(list, got...)
	}
	return list, nil
}

// csvRecords returns points as CSV records, with a header of all columns of s.
func csvRecords(s *column.Schema, points []*point) [][]string {
	head := make([]string, len(s.Fields))
	for i, f := range s.Fields {
		head[i] = f.Name
	}

	out := [][]string{head}
	for _, p := range points {
		row := make([]string, len(head))
		for i, name := range head {
			row[i] = p.values[name]
		}
		row[s.Time] = text.Timestamp(p.at)
		out = append(out, row)
	}
	return out
}

// parseSeries parses stream:column{name="value", …}. Each label is a column name and its value. The column defaults to
// the one called value.
func parseSeries(e *engine.Engine, in string) (stream *engine.TableInfo, column string, labels [][2]string, err error) {
	m := selector.FindStringSubmatch(in)
	if m == nil {
		return nil, "", nil, fmt.Errorf(`write stream:column{column="value"}, such as bus:passengers{bus_id="b1"}`)
	}
	if stream, err = streamOf(e, m[1]); err != nil {
		return nil, "", nil, err
	}

	find := func(name string) (string, error) {
		var names []string
		for _, f := range stream.Schema.Fields {
			if strings.EqualFold(f.Name, name) {
				return f.Name, nil
			}
			names = append(names, f.Name)
		}
		return "", fmt.Errorf("the stream %s has no column %s; it has %s", stream.Name, name, strings.Join(names, ", "))
	}

	for rest := m[3]; strings.TrimSpace(rest) != ""; {
		p := pair.FindStringSubmatch(rest)
		if p == nil {
			return nil, "", nil, fmt.Errorf(`%q: write column="value"`, rest)
		}
		name, err := find(p[1])
		if err != nil {
			return nil, "", nil, err
		}

		value := strings.Trim(p[2], "'")
		if p[2][0] == '"' {
			if value, err = strconv.Unquote(p[2]); err != nil {
				return nil, "", nil, fmt.Errorf("%s: %w", p[2], err)
			}
		}
		labels = append(labels, [2]string{name, value})
		rest = rest[len(p[0]):]
	}

	if m[2] == "" {
		if column, err = find("value"); err != nil {
			err = fmt.Errorf("which column of %s has the values? Write %s:COLUMN{…}", stream.Name, stream.Name)
		}
		return stream, column, labels, err
	}
	column, err = find(m[2])
	return stream, column, labels, err
}

const number = `(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]+)?`

var (
	// item matches START, STARTxN or START+STEPxN, and captures START, STEP and N. It stands for N+1 values.
	item = regexp.MustCompile(`^([+-]?` + number + `)(?:([+-]` + number + `)?x([0-9]+))?$`)

	// blank matches a gap of one value or, with xN, of N values.
	blank = regexp.MustCompile(`^(?:_|stale)(?:x([0-9]+))?$`)
)

// parseValues expands the series notation of Prometheus. An empty string in the result is a gap without a reading.
func parseValues(in string) (out []string, err error) {
	for word := range strings.FieldsSeq(in) {
		n := 1
		from := 0.0
		step := 0.0
		if m := blank.FindStringSubmatch(word); m != nil {
			if m[1] != "" {
				n, err = strconv.Atoi(m[1])
			}
			if err != nil || len(out)+n > maxReadings {
				return nil, fmt.Errorf("%s: more than %d readings", word, maxReadings)
			}
			out = append(out, make([]string, n)...)
			continue
		}

		m := item.FindStringSubmatch(word)
		if m == nil {
			return nil, fmt.Errorf("%q is no value: write numbers, 0+10x5 for six rising ones, 7x3 for four equal ones, _ for none", word)
		}
		from, _ = strconv.ParseFloat(m[1], 64) // the syntax is valid; an overflow yields infinity, which is refused below
		if m[3] != "" {
			if n, err = strconv.Atoi(m[3]); err != nil || len(out)+n > maxReadings {
				return nil, fmt.Errorf("%s: more than %d readings", word, maxReadings)
			}
			n++
			step, _ = strconv.ParseFloat(cmp.Or(m[2], "0"), 64)
		}

		for i := range n {
			v := from + float64(float64(i)*step)
			if math.IsInf(v, 0) {
				return nil, fmt.Errorf("%s is too large", word)
			}
			out = append(out, strconv.FormatFloat(v, 'f', -1, 64))
		}
	}
	return out, nil
}
