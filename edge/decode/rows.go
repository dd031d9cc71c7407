package decode

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"signalbox/edge/decode/transcode"
	"signalbox/engine/column"
)

// This file turns a payload of any format but line protocol into rows. decodeDocuments parses it into d.doc, decodeRows
// finds the rows of each document, decodeRow appends one row, and appendCell appends one value of that row. The
// parameters root and at are indexes of nodes in d.doc (see json.go): root is what $ stands for, and at is the row, @.
//
// A packed format is one that is converted before paths read it, such as CBOR (see mapping.packed). A turn is a group
// of mappings that all get the same message (see fallback.go).

// refusal is the reason for rejecting a reading or a value.
type refusal struct {
	why    Reason
	detail string
}

// stx and etx are the ASCII control characters for the start and the end of a text.
const stx, etx = 2, 3

// decodeDocuments decodes a payload with the mapping m, which is d.maps[i]. The payload may hold several documents in a
// row. A rejected row does not affect the others.
func (d *Decoder) decodeDocuments(i int, m *mapping, payload []byte) {
	// Remove the framing of a serial line. A checksum may follow the end marker.
	if text, framed := bytes.CutPrefix(payload, []byte{stx}); framed && m.packed == "" {
		if text, _, ends := bytes.Cut(text, []byte{etx}); ends && !transcode.Binary(text) {
			payload = text
		}
	}

	// Old devices write characters such as ° and ü as one byte.
	isText := m.packed == "" || m.packed == "xml"
	if isText && !utf8.Valid(payload) && !transcode.Binary(payload) {
		if text, err := charmap.Windows1252.NewDecoder().Bytes(payload); err == nil {
			payload = text
		}
	}

	if m.packed == "bytes" && m.Values > 0 && len(payload) != m.Values {
		d.reject(m.Stream, Malformed, fmt.Sprintf("the message has %d bytes, and not %d as values says", len(payload), m.Values), payload)
		return
	}
	if m.packed == "sparkplug" && d.look == nil && d.refuseUnresolved(m, payload) {
		return
	}

	// Convert other formats, so that the same paths can read them.
	if m.packed != "" {
		text, err := m.toJSON(payload)
		if err != nil {
			d.reject(m.Stream, Malformed, fmt.Sprintf("not %s: %v", m.packed, err), payload)
			return
		}
		payload = text
		if m.packed == "nmea" && string(text) == "[]" {
			d.report.fault(m.Stream, "", Unwanted, "left out: sentences other than RMC, GGA and VTG")
			return
		}
	}

	if m.Format == "json" {
		payload = foldPrefix(payload)
	}
	d.doc.load(payload)
	d.doc.xml = m.packed == "xml"
	if m.Format != "json" && transcode.Binary(payload) {
		d.reject(m.Stream, Malformed, noText, payload)
		return
	}

	switch m.Format {
	case "text":
		d.doc.loadSingle()
		d.decodeRow(m, d.open[i], 0, 0)
		return
	case "csv":
		d.csv(m, d.open[i], payload)
		return
	case "pairs":
		d.pairs(m, d.open[i], payload)
		return
	}

	for d.doc.more() {
		if err := d.doc.parse(); err != nil {
			var s *syntaxError
			errors.As(err, &s)
			const bytesBeforeError = 100 // the rejected row shows the payload from there
			excerpt := payload[min(len(payload), max(0, s.offset-bytesBeforeError)):]
			d.reject(m.Stream, Malformed, notJSON(payload)+": "+err.Error(), excerpt)
			return
		}

		// The whole document may be JSON that was encoded as a string once more.
		n := &d.doc.nodes[0]
		if n.kind == jsonString && n.start+1 < n.end && strings.IndexByte("{[", d.doc.text[n.start+1]) >= 0 {
			inner := unquote(d.doc.text[n.start:n.end])
			rest := d.doc.text[d.doc.at:]
			d.decodeDocuments(i, m, inner)
			d.decodeDocuments(i, m, rest)
			return
		}
		d.decodeRows(m, d.open[i])
	}
}

// toJSON converts a payload of a packed format to JSON. A payload of format bytes becomes hexadecimal text instead.
func (m *mapping) toJSON(payload []byte) ([]byte, error) {
	if m.packed == "sparkplug" { // Decoder.decodeSparkplug has already converted it
		return payload, nil
	}
	if m.packed == "bytes" {
		return fmt.Appendf(nil, "%#x", payload), nil
	}

	read := transcode.Formats[m.packed]
	if m.message != nil {
		read = m.fromProtobuf
	}
	v, err := read(payload)
	if err != nil {
		return nil, err
	}
	return m.hex.JSON(v)
}

// decodeRows decodes the rows of a document.
func (d *Decoder) decodeRows(m *mapping, b *column.Batch) {
	root := &d.doc.nodes[0]
	switch {
	case m.rows == nil && !m.arrayIsRow && root.kind == jsonArray && root.next > 1:
		// Each element of a top-level array counts as a message of its own.
		d.doc.rowPosition = 0
		d.doc.each(0, func(at int) bool {
			d.decodeRow(m, b, at, at)
			d.doc.rowPosition++
			return true
		})
	case m.rows == nil:
		d.decodeRow(m, b, 0, 0)
	default:
		some := false
		row := func(at int) bool {
			some = true
			d.decodeRow(m, b, 0, at)
			d.doc.rowPosition++
			return true
		}

		var last element
		d.doc.find(m.rows.steps, 0, func(at int) bool {
			d.doc.rowPosition = 0
			if d.doc.nodes[at].kind == jsonArray {
				return d.doc.each(at, row)
			}
			last = d.doc.element(at, last)
			d.doc.rowPosition = last.position
			return row(at)
		})

		if !some {
			d.rejectUnmatched(m, "rows: "+m.Rows+" finds nothing", 0)
		}
	}
}

// rejectUnmatched handles the row at a node in which the mapping finds nothing. If other mappings share the turn,
// runTurn decides whether to reject the message. For Sparkplug B the row is only counted.
func (d *Decoder) rejectUnmatched(m *mapping, detail string, at int) {
	n := &d.doc.nodes[at]
	bad := refusal{Missing, detail + "; the message has " + d.doc.summary(at)}
	if d.doc.nodes[0].kind == jsonWord {
		bad = refusal{Malformed, notJSON(d.doc.text)}
	}

	if m.sharesTurn && (m.packed != "sparkplug" || !isSparkplugControl(d.msg.Topic)) {
		d.noMatch = cmp.Or(d.noMatch, &bad)
		return
	}
	if m.packed == "sparkplug" {
		d.noMetrics(m, bad.detail)
		return
	}
	d.reject(m.Stream, bad.why, bad.detail, d.doc.text[n.start:n.end])
}

// decodeRow decodes the node at as one row, and appends it to b or rejects it. Paths with $ start at the node root, and
// paths with @ at the node at.
func (d *Decoder) decodeRow(m *mapping, b *column.Batch, root, at int) {
	if d.look != nil {
		d.look()
		return
	}
	if m.where != nil && !d.doc.passesFilter(at, m.where) {
		d.report.fault(m.Stream, "", Unwanted, "left out, because of where: "+m.Where)
		return
	}

	d.watch.cells = append(d.watch.cells[:0], make([]cellOutcome, len(m.columns))...)
	found, bad := d.appendCells(m, b, root, at)
	if d.watches() {
		d.watchRow(m, root, at, bad)
	}
	if bad == nil && found {
		d.reportEmptyLevels(m)
		b.Len++
		d.readings++
		return
	}

	// Remove the cells that were appended before the row failed.
	truncate(b, b.Len)
	if bad == nil || (bad.why == Missing && m.sharesTurn) {
		d.rejectUnmatched(m, cmp.Or(bad, &refusal{detail: "no column finds a value"}).detail, at)
		return
	}
	n := &d.doc.nodes[at]
	d.reject(m.Stream, bad.why, bad.detail, d.doc.text[n.start:n.end])
}

// truncate shortens a batch and each of its columns to n rows.
func truncate(b *column.Batch, n int) {
	b.Len = n
	for _, c := range b.Cols {
		for i := n; i < c.Len(); i++ {
			c.ClearNull(i)
		}
		switch c.Type.Kind.Storage() {
		case column.StoreF64:
			c.F64 = c.F64[:n]
		case column.StoreDict:
			c.Codes = c.Codes[:n]
		default:
			c.I64 = c.I64[:n]
		}
		c.SetLen(n)
	}
}

// appendCells appends the values and the event time of a row to the columns of b, but does not advance b.Len. found is
// false if the mapping has paths and none finds anything. Such a row is not a reading. The caller must truncate b
// unless found is true and bad is nil.
func (d *Decoder) appendCells(m *mapping, b *column.Batch, root, at int) (found bool, bad *refusal) {
	if bad := d.refuseEmptyLevel(m); bad != nil {
		return false, bad
	}

	hasPaths := false
	var firstBad *refusal
	for n, i := range m.order {
		s := &m.columns[i]
		c := b.Cols[i+1]

		// The columns without When come first, so at this point the values that When refers to are known.
		if n == m.withoutWhen && !d.readNames(m, b) {
			return false, &refusal{Missing, "no when fits, and one is required"}
		}
		if s.when != nil && !s.isFor(d.names) {
			c.AppendNull()
			continue
		}

		present, bad := d.appendCell(m, s, c, root, at)
		d.watch.cells[i] = cellOutcome{read: true, present: present, refused: bad}
		if bad != nil {
			present = false
			bad.detail = fmt.Sprintf("column %s: %s", s.name, bad.detail)
			if s.required {
				return false, bad
			}
			c.AppendNull()
			d.report.fault(m.Stream, s.name, bad.why, bad.detail)
			if firstBad == nil {
				firstBad = bad
			}
		}

		// key() and index() describe where the row is, so they do not show that it has data.
		data := s.path != nil && s.path.fn != "key" && s.path.fn != "index"
		hasPaths = hasPaths || data
		found = found || (present && data)
	}

	if !found && (firstBad != nil || hasPaths) {
		return false, firstBad
	}

	t, bad := d.rowTime(m, root, at)
	if bad == nil {
		b.Cols[0].AppendI64(t)
	}
	return true, bad
}

// rowTime returns the event time of a row. With Time.Every, the rows of a list are one sampling interval apart.
func (d *Decoder) rowTime(m *mapping, root, at int) (int64, *refusal) {
	t, bad := d.rowTimestamp(m, root, at)
	if bad != nil || m.every == nil {
		return t, bad
	}

	v, err := d.value(m.every, root, at)
	interval, parseErr := decimal(v.text)
	if err != nil || parseErr != nil {
		return t, &refusal{NoTime, m.every.text + " is no number: nobody knows how far the values are apart"}
	}

	position := d.doc.rowPosition
	if strings.HasPrefix(m.Time.Every, "-") {
		// The timestamp is that of the last row, so count backwards from it: the last row gets position 0.
		position++
		if list := int(d.doc.nodes[at].parent); list >= 0 {
			d.doc.each(list, func(int) bool { position--; return true })
		}
	}
	return t + int64(math.Round(float64(position)*interval*nanosPerUnit(cmp.Or(m.Time.Unit, "s")))), nil
}

// rowTimestamp returns the timestamp that the mapping finds for a row, or the receive time in its place.
func (d *Decoder) rowTimestamp(m *mapping, root, at int) (int64, *refusal) {
	if m.timePath == nil || (m.will != nil && d.doc.passesFilter(at, m.will)) {
		return d.receiveTime(m)
	}

	v, err := d.value(m.timePath, root, at)
	switch {
	case err != nil:
		return d.noTime(m, m.Stream, fmt.Sprintf("%s %v", m.timePath.text, err))
	case v.kind == jsonNull && m.Time.Else != "reject" && !d.hasCurrentTime(m):
		// A device without a clock is normal, so this fault gets no example.
		tally(&d.report.faults, m.Stream, "time", NoTime, m.timePath.text+" is not there, or null: the time of receipt is used")
		return d.receiveTime(m)
	case v.kind == jsonNull:
		return d.noTime(m, m.Stream, m.timePath.text+" is not there, or null")
	}

	more := ""
	for i, p := range m.plus {
		v, err := d.value(p, root, at)
		if err != nil {
			return d.noTime(m, m.Stream, fmt.Sprintf("%s %v", p.text, err))
		}
		if i > 0 {
			more += " "
		}
		more += v.text
	}
	return d.eventTime(m, m.Stream, v.text, more)
}

// hasCurrentTime reports whether one of the first values of the message is a timestamp within an hour of the receive
// time. In that case the device has a clock, and a firmware update may have moved the timestamp to another field.
func (d *Decoder) hasCurrentTime(m *mapping) bool {
	const maxSearched, hour = 64, 3600e9
	for i := range min(len(d.doc.nodes), maxSearched) {
		n := &d.doc.nodes[i]
		if n.kind != jsonWord && n.kind != jsonString {
			continue
		}

		// Parse only values that are long enough, and that begin like a Unix time or a year.
		if n.end-n.start < len("1767247200") || !bytes.ContainsAny(d.doc.text[n.start:n.start+2], "12") {
			continue
		}
		ns, _, err := parseTime(d.doc.textOf(n), cmp.Or(m.zone, time.UTC), d.msg.Received)
		if err == nil && max(ns-d.msg.Received, d.msg.Received-ns) < hour {
			return true
		}
	}
	return false
}

// eventTime parses the timestamp of a reading, with more as its second part. It counts a fault if the timestamp is
// invalid or in an unexpected unit.
func (d *Decoder) eventTime(m *mapping, stream, text, more string) (int64, *refusal) {
	ns, unit, err := m.eventTime(text, more, d.msg.Received)
	if err != nil {
		return d.noTime(m, stream, fmt.Sprintf("%.40q %v", text, err))
	}
	d.noteStamp(m, ns, text, more)

	// With format, plus or every, Time.Unit need not be the unit of the timestamp itself.
	expectsUnit := m.Time.Unit != "" && m.layout == "" && m.plus == nil && m.every == nil
	if expectsUnit && m.Time.Unit != unit {
		d.report.fault(stream, "time", OtherUnit, fmt.Sprintf("%.40q is read as %s, the mapping says %s", text, unit, m.Time.Unit))
	}
	return ns, nil
}

// noTime handles a missing or invalid timestamp. It substitutes the receive time if the mapping allows that.
func (d *Decoder) noTime(m *mapping, stream, detail string) (int64, *refusal) {
	if m.Time.Else == "reject" {
		return 0, &refusal{NoTime, detail}
	}
	d.report.fault(stream, "time", NoTime, detail+": the time of receipt is used")
	return d.receiveTime(m)
}

// receiveTime returns the event time of a reading without a timestamp. It rejects a retained message unless the mapping
// keeps those, because such a message may be much older than its receive time.
func (d *Decoder) receiveTime(m *mapping) (int64, *refusal) {
	if d.msg.Retained && m.Retained != "keep" {
		return 0, &refusal{Retained, "the broker had kept this message, and it does not say its time: " +
			"retained: keep takes it as a new reading, skip is silent"}
	}
	if d.msg.Received == 0 {
		return 0, &refusal{NoTime, `the recording does not say when the message came, and the message has no time: ` +
			`record with signalbox record, or mosquitto_sub -F "%I %t %p"`}
	}
	return d.msg.Received, nil
}

// maxExponent bounds the magnitude of Column.Exponent. Devices send -32768 for an exponent that they do not have.
const maxExponent = 22

// appendCell appends the value of one column to c. If it returns a refusal, it has appended nothing. present reports
// whether the message has the field, even if its value is null or invalid.
func (d *Decoder) appendCell(m *mapping, s *columnSource, c *column.Column, root, at int) (present bool, bad *refusal) {
	if s.text.lacks(&d.msg) {
		if s.required {
			return false, &refusal{Missing, "the record has no such key or header"}
		}
		c.AppendNull()
		return false, nil
	}

	// Without a path, the value comes from topic levels, record fields or a constant.
	if s.path == nil {
		d.scratch = s.text.appendTo(d.scratch[:0], d.levels, &d.msg)
		text := d.expanded(s.text)
		fits := true
		if s.part != nil {
			text, fits = s.part.Cut(text)
		}
		if !fits {
			return true, &refusal{WrongType, fmt.Sprintf("its part does not fit %.60q", d.scratch)}
		}
		return true, d.appendValue(m, s, c, value{kind: jsonString, text: text})
	}

	v, err := d.value(s.path, root, at)
	// A missing field gets the default of Column.Else, provided that the object around it exists.
	if s.parent != nil && !v.present {
		if around, _ := d.lookUp(s.parent, root, at); around.kind == jsonObject {
			v = value{kind: jsonWord, text: s.absent, present: true}
		}
	}

	switch {
	case err != nil:
		return true, &refusal{WrongType, fmt.Sprintf("%s %v", s.path.text, err)}
	case v.kind == jsonNull && s.required:
		return v.present, &refusal{Missing, s.path.text + " is not there, or null"}
	case v.kind == jsonNull:
		c.AppendNull()
		return v.present, nil
	case v.kind >= jsonArray && s.required && m.sharesTurn: // the row may be meant for another mapping of the topic
		return true, &refusal{Missing, s.path.text + " is an array or object"}
	}

	if s.lastRequired != nil {
		if last, _ := d.value(s.lastRequired, root, at); !last.present {
			minValues := s.lastRequired.steps[len(s.lastRequired.steps)-1].index + 1
			return true, &refusal{WrongType, fmt.Sprintf("its list has fewer values than min_values: %d, and nobody knows "+
				"which are missing. If it is always the last ones, delete that key", minValues)}
		}
	}

	if s.exponent != nil {
		exponent, err := d.value(s.exponent, root, at)
		n, ok := integer(exponent.text)
		valid := err == nil && ok && -maxExponent <= n && n <= maxExponent
		if !valid {
			return true, &refusal{WrongType, fmt.Sprintf("its exponent %s is %.40q, and no whole number from -%d to %[3]d",
				s.exponent.text, exponent.text, maxExponent)}
		}
		v.exponent = int(n)
	}

	if s.unitFrom != nil {
		unit, err := d.value(s.unitFrom, root, at)
		if err != nil || unit.kind >= jsonArray || strings.TrimSpace(unit.text) == "" {
			return true, &refusal{WrongType, fmt.Sprintf("%s does not say its unit", s.unitFrom.text)}
		}
		v.unit = " " + unit.text
	}

	return v.present, d.appendValue(m, s, c, v)
}

// expanded returns the expansion of a template, which the caller has put into d.scratch, as a printable string. It
// avoids the copy if the template is a single topic level.
func (d *Decoder) expanded(t template) string {
	if len(t) == 1 && t[0].level >= 0 {
		if s := d.levels[t[0].level]; len(s) <= maxTopic && utf8.ValidString(s) && !strings.Contains(s, "\x00") {
			return s
		}
	}
	return printable(d.scratch, maxTopic)
}

// appendValue converts a value to the column's type and appends it. Blank text becomes NULL in any but a STRING column,
// because devices send it for an unknown value.
func (d *Decoder) appendValue(m *mapping, s *columnSource, c *column.Column, v value) *refusal {
	if v.kind == jsonArray || v.kind == jsonObject {
		return &refusal{WrongType, s.path.text + " is an array or object: name what is in it, or use json() to keep its text"}
	}
	if s.noValue != nil && d.isSentinel(m, s, strings.TrimSpace(v.text), s.decimal == "") {
		c.AppendNull()
		return nil
	}

	if s.kind == column.String {
		if len(v.text) > maxString || !utf8.ValidString(v.text) {
			return &refusal{WrongType, fmt.Sprintf("a text of %d bytes is longer than %d or not UTF-8", len(v.text), maxString)}
		}
		c.AppendString(s.renamed(v.text))
		return nil
	}

	// Normalize the text: remove the unit and the thousands separators, and make the decimal separator a point.
	written := v.text + v.unit
	text, factor := s.withoutUnit(written)
	if s.decimal != "" && !m.isNumber(v) {
		text = ungrouped(text, s.decimal)
	} else if m.Format == "csv" && m.Separator != "," && (s.kind == column.Double || s.kind == column.BigInt) {
		text = strings.Replace(text, ",", ".", 1) // CSV with another separator may have decimal commas
	}
	if text == "" || (s.noValue != nil && d.isSentinel(m, s, text, true)) {
		c.AppendNull()
		return nil
	}

	if s.bits.mask != 0 {
		n, ok := integer(text)
		if !ok {
			return &refusal{WrongType, fmt.Sprintf("%.40q is no whole number, so it has no bits", text)}
		}
		text = s.bits.extract(n)
	}

	switch s.kind {
	case column.BigInt:
		n, ok := integer(text)
		if !ok {
			n, ok = integer(s.withoutSureMarks(text))
		}
		if ok {
			c.AppendI64(n)
			return nil
		}
	case column.Double:
		if f, err := s.number(text); err == nil {
			c.AppendF64(s.scale(multiply(f, factor), v.exponent))
			return nil
		}
	case column.Boolean:
		if b, ok := boolean(text); ok {
			c.AppendI64(column.Bool(b).I)
			return nil
		}
	default:
		ns, err := timestamp(text, m.zone, d.msg.Received)
		if err == nil {
			c.AppendI64(ns)
			return nil
		}
		return &refusal{WrongType, fmt.Sprintf("%.40q %v", text, err)}
	}

	if s.unit != "" {
		return &refusal{WrongType, fmt.Sprintf("%.40q is not a %s in %s%s",
			strings.TrimSpace(written), s.kind, s.unit, s.unitAdvice(written, text))}
	}
	return &refusal{WrongType, fmt.Sprintf("%.40q is not a %s%s", text, s.kind, typeAdvice(s.kind, text))}
}

// isSentinel reports whether text is one of the column's no_value entries, and counts a fault if so. If plain is set, a
// point in text is known to be decimal, so text is also compared as a number.
func (d *Decoder) isSentinel(m *mapping, s *columnSource, text string, plain bool) bool {
	f, err := s.number(text)
	listedAsNumber := err == nil && plain && slices.Contains(s.noValueNumbers, f)
	if !listedAsNumber && !slices.Contains(s.noValue, text) {
		return false
	}
	d.report.fault(m.Stream, s.name, NoValue, "column "+s.name+": "+text+" means: no value")
	return true
}

// scale applies signed, exponent, divide and plus to f. It divides last, so that integers give exact decimals: 2947
// tenths of a kelvin are 21.55 °C.
func (s *columnSource) scale(f float64, exponent int) float64 {
	// Apply two's complement: with 16 bits, 32768 to 65535 are negative. If s.signed is 0, this range is empty.
	if f >= s.signed/2 && f < s.signed {
		f -= s.signed
	}

	by := cmp.Or(s.divide, 1)
	if exponent != 0 {
		f = f * math.Pow10(max(exponent, 0))
		by = by * math.Pow10(max(-exponent, 0))
	}
	if s.plus != 0 {
		// plus applies after the division, so it is multiplied by the divisor here.
		f += float64(s.plus * by)
	}

	if f == 0 && by < 0 { // avoid -0
		return 0
	}
	return f / by
}

// isNumber reports whether v is a JSON number. Its point is always decimal, whatever Column.Decimal says.
func (m *mapping) isNumber(v value) bool {
	_, err := decimal(v.text)
	return err == nil && v.kind == jsonWord && m.Format == "json"
}

// renamed returns the replacement that Column.Names has for a value, or else the value itself.
func (s *columnSource) renamed(value string) string {
	if name, ok := s.names[value]; ok {
		return name
	}
	return value
}
