package decode

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"signalbox/edge/decode/lineproto"
	"signalbox/engine/column"
	"signalbox/internal/civil"
)

// brokenLine is a line that could not be decoded, perhaps only because of one of its values.
type brokenLine struct {
	text []byte
	err  lineproto.LineError
}

// lineProtocol decodes a payload of line protocol, which must not be empty. A line that fails is retried without its
// invalid fields.
func (d *Decoder) lineProtocol(m *mapping, payload []byte) {
	startsAsJSON := payload[0] == '{' || payload[0] == '['
	last := payload[len(payload)-1]
	switch {
	case startsAsJSON && (last == '}' || last == ']' || bytes.IndexByte(payload, '\n') < 0):
		d.reject("", Malformed, "this is JSON: the mapping of "+m.Topic+" needs format: json, stream and columns", payload)
		return
	case bytes.IndexByte(payload, ' ') < 0:
		d.reject("", Malformed, "not line protocol, such as bus,id=7 passengers=31i: the mapping of "+m.Topic+
			" needs format: text, csv or pairs, stream and columns", payload)
		return
	case len(m.columns) > 0:
		if bad := d.refuseEmptyLevel(m); bad != nil {
			d.reject("", bad.why, bad.detail, payload)
			return
		}
		d.reportEmptyLevels(m)
		payload = d.tagged(m, payload)
	}

	d.mapping = m
	d.payload = payload
	d.broken = d.broken[:0]

	// Lines that are not UTF-8 count as broken, and do not reach the parser.
	good := payload
	if !utf8.Valid(payload) {
		good = nil
		for line := range lineproto.Lines(payload) {
			if utf8.Valid(line) {
				good = append(good, line...)
			} else {
				d.broken = append(d.broken, brokenLine{line, lineproto.LineError{Reason: lineproto.Malformed, Detail: "not UTF-8"}})
			}
		}
		d.payload = good
	}

	d.readings += d.appendLines(good)
	d.payload = nil

	// d.broken also has the lines that the parser has passed to refusedLine.
	for _, b := range d.broken {
		if !d.salvageLine(b) {
			d.reject(b.err.Stream, Reason(b.err.Reason), b.err.Detail, b.text)
		}
	}
}

// appendLines decodes lines and corrects their event times. It returns the number of new rows.
func (d *Decoder) appendLines(text []byte) (rows int) {
	rows = d.lines.Append(text, d.msg.Received)
	if d.watch.badLines && rows > 0 {
		d.watchLines(text)
	}
	d.lines.AppendedRows(func(b column.Batch, names *column.Column, from int) {
		d.finalizeTimes(d.mapping, &b, names, from)
	})
	return rows
}

// tagged returns the lines with the columns of the mapping inserted as tags, right after the stream name.
// For example, with a column site, "bus,id=7 n=1" becomes "bus,site=north,id=7 n=1".
func (d *Decoder) tagged(m *mapping, payload []byte) (out []byte) {
	var tags []byte
	for i := range m.columns {
		value := m.columns[i].renamed(string(m.columns[i].text.appendTo(nil, d.levels, &d.msg)))
		if value != "" { // line protocol has no empty tags
			tags = append(append(append(tags, ','), escapeTag.Replace(m.columns[i].name)...), '=')
			tags = append(tags, escapeTag.Replace(value)...)
		}
	}

	for line := range lineproto.Lines(payload) {
		// Find the end of the stream name.
		end := 0
		for end < len(line) && line[end] != ',' && line[end] != ' ' && line[end] != '\n' {
			if line[end] == '\\' {
				end++
			}
			end++
		}

		// Blank lines, comments and lines with nothing after the name stay as they are.
		if end == 0 || end >= len(line) {
			out = append(out, line...)
			continue
		}
		if line[0] == '#' || line[end-1] == '\r' || line[end] == '\n' {
			out = append(out, line...)
			continue
		}
		out = append(append(append(out, line[:end]...), tags...), line[end:]...)
	}
	return out
}

var escapeTag = strings.NewReplacer(",", `\,`, "=", `\=`, " ", `\ `)

// refusedLine is the error callback of the line protocol parser. It adds the line to d.broken.
func (d *Decoder) refusedLine(e *lineproto.LineError) {
	if d.payload == nil {
		return // salvageLine is retrying the line, and handles the failure
	}

	// The broken line is the first line from the error's offset on.
	b := brokenLine{text: d.payload[e.Offset:], err: *e}
	b.err.Detail = fmt.Sprintf("line %d, byte %d: %s", e.Line, e.Offset, e.Detail)
	for line := range lineproto.Lines(b.text) {
		b.text = bytes.TrimSuffix(line, []byte("\n"))
		break
	}
	d.broken = append(d.broken, b)
}

// lineTime is the timestamp callback of the line protocol parser. It returns the event time of a line. n is the line's
// timestamp if hasTimestamp is set.
func (d *Decoder) lineTime(stream []byte, n int64, hasTimestamp bool) (ns int64, why lineproto.Reason, detail string) {
	var bad *refusal
	switch {
	case !hasTimestamp:
		ns, bad = d.receiveTime(d.mapping)
	case n >= civil.OldestUnix*1e9 && n < civil.NewestUnix*1e9: // a plausible time in ns needs no conversion
		d.stamps.found = true
		return n, "", ""
	default:
		ns, bad = d.eventTime(d.mapping, string(stream), strconv.FormatInt(n, 10), "")
	}

	if bad != nil {
		return 0, lineproto.Reason(bad.why), bad.detail
	}
	return ns, "", ""
}

// salvageLine decodes a broken line without its invalid fields, and counts those as faults. It reports whether that has
// produced a reading.
func (d *Decoder) salvageLine(b brokenLine) bool {
	if b.err.Reason != lineproto.Malformed && b.err.Reason != lineproto.OutOfRange {
		return false
	}

	head, rest := cutLine(b.text, ' ')
	fields, stamp := cutLine(rest, ' ')
	stream, _, _ := strings.Cut(string(head), ",")

	// Rebuild the line from the fields that parse on their own. separator stays a space until one is kept.
	line := append([]byte(nil), head...)
	bad := []string(nil)
	separator := byte(' ')
	for _, f := range splitFields(fields) {
		if d.probe == nil {
			d.probe = lineproto.NewDecoder(lineproto.DecoderOptions{})
		}
		// The probe decodes the field alone, in a line of the dummy stream x.
		if utf8.Valid(f) && d.probe.Append(append([]byte("x "), f...), 0) == 1 {
			line = append(append(line, separator), f...)
			separator = ','
		} else {
			bad = append(bad, string(f))
		}
		d.probe.Take()
	}
	if separator == ' ' || !utf8.Valid(head) {
		return false
	}

	stamp = bytes.TrimSpace(stamp)
	if len(stamp) > 0 {
		ns, refused := d.eventTime(d.mapping, stream, string(stamp), "")
		if refused != nil {
			return false
		}
		line = strconv.AppendInt(append(line, ' '), ns, 10)
	}

	if d.appendLines(line) == 0 {
		return false
	}
	d.readings++

	for _, f := range bad {
		name, value, _ := strings.Cut(f, "=")
		why := fmt.Sprintf("%.40q is no value", value)
		d.report.fault(stream, name, WrongType, why)
		d.watchBadField(head, stream, name, why)
	}
	return true
}

// cutLine cuts at the first separator that is neither escaped nor within quotes.
func cutLine(s []byte, separator byte) (before, after []byte) {
	quoted := false
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '\\':
			i++
		case s[i] == '"':
			quoted = !quoted
		case s[i] == separator && !quoted:
			return s[:i], s[i+1:]
		}
	}
	return s, nil
}

// splitFields splits the fields of a line at commas. A piece without = belongs to the value before it, so t=20,5 is one
// field with an invalid value.
func splitFields(s []byte) (out [][]byte) {
	for len(s) > 0 {
		f, rest := cutLine(s, ',')
		if n := len(out); n > 0 && bytes.IndexByte(f, '=') < 0 {
			// Both pieces are slices of the same line, so the previous one is extended over the comma and f.
			last := out[n-1]
			out[n-1] = last[:len(last)+1+len(f)]
		} else {
			out = append(out, f)
		}
		s = rest
	}
	return out
}
