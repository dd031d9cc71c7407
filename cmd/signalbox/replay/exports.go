package replay

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"signalbox/engine/ddl"
	"signalbox/engine/static"
	"signalbox/internal/textfile"
)

// maxExport bounds the size of an InfluxDB or Grafana export, in bytes, because its rows are assembled in memory.
const maxExport = 256 << 20

// readExport reads an export into memory, and returns a CSV reader that accepts lines with different numbers of fields.
func readExport(in io.Reader) (*csv.Reader, error) {
	text, err := io.ReadAll(io.LimitReader(textfile.Reader(in), maxExport+1))
	if err == nil && len(text) > maxExport {
		err = fmt.Errorf("it has more than %d MiB (MaxExport): export it in several parts", maxExport>>20)
	}

	r := csv.NewReader(strings.NewReader(string(text)))
	r.FieldsPerRecord = -1
	r.LazyQuotes = true
	return r, err
}

// isInflux reports whether the header lines are those of InfluxDB's annotated CSV.
func isInflux(headers [][]string) bool {
	return slices.ContainsFunc(headers, func(h []string) bool {
		hasColumns := slices.Contains(h, "_time") && slices.Contains(h, "_measurement")
		isAnnotation := len(h) > 0 && (h[0] == "#group" || h[0] == "#datatype")
		return hasColumns || isAnnotation
	})
}

// influxMetaColumns lists the columns of InfluxDB's CSV that do not become columns of a reading under their own name.
var influxMetaColumns = []string{"", "result", "table", "_start", "_stop", "_measurement", "_field", "_value"}

// readInflux reads InfluxDB's annotated CSV. A line holds either one field of a reading, or all of its fields.
func (r *rowsInput) readInflux(name string, in io.Reader) error {
	lines, err := readExport(in)
	if err != nil {
		return err
	}

	// readings is indexed by measurement, then by time and tags, and then by column.
	readings := map[string]map[string]map[string]string{}
	var header []string
	for {
		cells, err := lines.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}

		switch {
		case strings.HasPrefix(cells[0], "#"): // annotations: types, groups and defaults
			continue
		case header == nil, slices.Contains(cells, "_time"): // the header of the next table
			header = cells
			continue
		}

		reading := map[string]string{}
		field := ""
		value := ""
		stream := ""
		for i, c := range cells[:min(len(cells), len(header))] {
			switch h := header[i]; {
			case h == "_field":
				field = c
			case h == "_value":
				value = c
			case h == "_measurement":
				stream = c
			case c != "" && !slices.Contains(influxMetaColumns, h):
				reading[h] = c
			}
		}

		// Lines with the same time and tags belong to one reading. Sprint sorts the keys of a map, so the key is
		// stable.
		key := fmt.Sprint(reading)
		if readings[stream] == nil {
			readings[stream] = map[string]map[string]string{}
		}
		if readings[stream][key] == nil {
			readings[stream][key] = reading
		}
		if field != "" {
			readings[stream][key][field] = value
		}
	}

	for _, stream := range slices.Sorted(maps.Keys(readings)) {
		if err := r.readMeasurement(name, stream, readings[stream]); err != nil {
			return err
		}
	}
	return nil
}

// readMeasurement reads the readings of one InfluxDB measurement. It encodes them as JSON Lines, and finds their stream
// as for a JSON file. If no stream fits, it reports the readings as refused.
func (r *rowsInput) readMeasurement(name, stream string, readings map[string]map[string]string) error {
	var text strings.Builder
	columns := map[string]bool{}
	enc := json.NewEncoder(&text)
	for _, key := range slices.Sorted(maps.Keys(readings)) {
		if err := enc.Encode(readings[key]); err != nil {
			return err
		}
		for c := range readings[key] { // unordered: a set
			columns[c] = true
		}
	}

	f, err := r.s.findStream(stream, [][]string{slices.Sorted(maps.Keys(columns))})
	if err != nil {
		return err
	}
	if f == nil {
		r.s.r.refusedLines += int64(len(readings))
		r.s.r.report("%s: %s refused (unknown_stream): no stream has the columns of %s",
			name, countWere(int64(len(readings)), "reading"), stream)
		return nil
	}

	return r.read(name, f, static.Text(text.String()))
}

// findGrafanaStream finds the stream for a Grafana export, which has the column Time and one column per device. The
// stream must have exactly one string column, for the device, and one numeric column. If several streams qualify, the
// one named like the file wins. The result is nil if no single stream is found.
func (s *source) findGrafanaStream(file string, headers [][]string) *streamMatch {
	if !slices.ContainsFunc(headers, func(h []string) bool { return len(h) > 1 && h[0] == "Time" }) {
		return nil
	}

	baseName, _, _ := strings.Cut(filepath.Base(file), ".")
	var found []*streamMatch
	for _, t := range s.r.eng.Tables() {
		f := &streamMatch{t, map[string]string{}}
		if t.Kind != ddl.KindStream || t.Schema.Time < 0 {
			continue
		}
		if text, number := f.deviceAndValueColumns(); text != "" {
			f.names = map[string]string{"time": t.Schema.Fields[t.Schema.Time].Name, "device": text, "value": number}
			found = append(found, f)
			if strings.EqualFold(t.Name, baseName) {
				return f
			}
		}
	}

	if len(found) != 1 {
		return nil
	}
	return found[0]
}

// label captures the value of the first label in a series name, such as F07 in temperature {freezer="F07"}.
var label = regexp.MustCompile(`\{[^={}]*[=:]\s*"?([^",{}]+)"?[^{}]*\}`)

// unpivot converts a Grafana export to CSV with the columns time, device and value, and one row per non-empty cell.
func (f *streamMatch) unpivot(in io.Reader) (string, error) {
	lines, err := readExport(in)
	if err != nil {
		return "", err
	}

	var text strings.Builder
	out := csv.NewWriter(&text)
	header := []string(nil)
	for {
		cells, err := lines.Read()
		switch {
		case errors.Is(err, io.EOF):
			out.Flush()
			return text.String(), out.Error()
		case err != nil:
			return "", err
		case header == nil:
			if cells[0] == "Time" {
				header = cells
				err = out.Write([]string{"time", "device", "value"})
			}
		default:
			for i := 1; i < min(len(cells), len(header)) && err == nil; i++ {
				if device := header[i]; cells[i] != "" {
					if m := label.FindStringSubmatch(device); m != nil {
						device = m[1]
					}
					err = out.Write([]string{cells[0], device, cells[i]})
				}
			}
		}
		if err != nil {
			return "", err
		}
	}
}
