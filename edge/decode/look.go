package decode

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"signalbox/engine/column"
)

// Kind is the type of a Value.
type Kind uint8

// The kinds of values.
const (
	Null    Kind = iota
	Boolean      // true or false, spelled as in JSON
	Word         // a number, or another unquoted value
	Text         // a quoted string
	Array
	Object
)

// Value is a part of a message as the paths of a mapping see it. A string that holds JSON appears as the array or
// object inside it.
type Value struct {
	Kind    Kind
	Key     string // its key, if it is a field of an object
	Text    string // empty for an array or object
	Members []Value
	Quoted  bool // it is an array or object that was embedded in a string
}

// Look returns the documents in a payload as a mapping with this format, separator and encoding would read them. It is
// for programs that generate mappings. names says that the first line of CSV is a header.
func Look(format, separator, encoding string, names bool, payload []byte) (docs []Value, err error) {
	m := &mapping{
		Format:     format,
		Separator:  cmp.Or(separator, separators[format]),
		Encoding:   encoding,
		MaxBytes:   maxMaxBytes,
		Stream:     "look",
		hasHeader:  names,
		arrayIsRow: true,
		schema:     &column.Schema{Name: "look", Fields: []column.Field{{Name: "time", Type: column.Of(column.TimestampNS)}}},
	}
	if err := m.resolveFormat(); err != nil {
		return nil, err
	}

	d := &Decoder{refused: map[Reason]uint64{}, open: make([]*column.Batch, 1)}
	d.look = func() { docs = append(docs, d.doc.describe(0)) }
	d.decodeWith(0, m, payload)

	if d.rejects != nil {
		const detailColumn = 4 // in rejectedFields
		err = errors.New(d.rejects.Cols[detailColumn].Datum(0).S)
	}
	return docs, err
}

// describe converts a node and its descendants to a Value.
func (d *document) describe(at int) Value {
	n := d.nodes[at]
	v := Value{Key: string(n.key)}
	switch n.kind {
	case jsonFalse, jsonTrue:
		v.Kind, v.Text = Boolean, d.textOf(&n)
	case jsonWord:
		v.Kind, v.Text = Word, d.textOf(&n)
	case jsonString:
		// Embedded JSON counts only if it fills the string. In base64 the lengths differ, but it has been validated.
		in := d.embeddedJSON(at, false)
		if in >= 0 && (inBase64(d.text[n.start+1:]) || d.nodes[in].end-d.nodes[in].start == len(strings.TrimSpace(d.textOf(&n)))) {
			// A word in braces, such as {OPEN}, parses as an empty object, but remains a string.
			if inner := d.describe(in); len(inner.Members) > 0 || strings.Trim(d.textOf(&n), "{}[] ") == "" {
				inner.Key = v.Key
				inner.Quoted = true
				return inner
			}
		}
		v.Kind, v.Text = Text, d.textOf(&n)
	case jsonArray, jsonObject:
		v.Kind = Array
		if n.kind == jsonObject {
			v.Kind = Object
		}
		d.each(at, func(c int) bool {
			v.Members = append(v.Members, d.describe(c))
			return true
		})
	}
	return v
}

// Number reads a number as a DOUBLE column does.
func Number(text string) (float64, bool) {
	f, err := decimal(text)
	return f, err == nil
}

// LocalNumber reads a number whose decimal mark is given, as a column with Decimal does.
func LocalNumber(text, decimal string) (float64, bool) { return Number(ungrouped(text, decimal)) }

// Clock reads times as a mapping with a Time does.
type Clock struct{ m mapping }

// NewClock prepares the zone and the format of a Time.
func NewClock(t Time) (*Clock, error) {
	c := &Clock{mapping{Format: "json", Time: t}}
	return c, c.m.prepareTime()
}

// Read parses a timestamp, and returns it in ns since 1970 with the unit that it was written in. more is the second
// part of the timestamp (see Time.Plus). near is roughly the current time.
func (c *Clock) Read(text, more string, near time.Time) (ns int64, unit string, err error) {
	return c.m.eventTime(text, more, near.UnixNano())
}

// NoZone reports whether an error of Clock.Read means that the timestamp lacks a time zone.
func NoZone(err error) bool { return errors.Is(err, errNoZone) }
