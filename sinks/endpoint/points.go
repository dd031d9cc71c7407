package endpoint

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/influxdata/line-protocol/v2/lineprotocol"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/internal/civil"
	"signalbox/sinks"
	"signalbox/sinks/row"
	"signalbox/sinks/topics"
)

// pointEncoder writes the rows of a batch as line protocol, with the table's name as the measurement.
type pointEncoder struct {
	batch        *sinks.Batch
	tags, fields []int // column ordinals
	timeUnit     int64 // the unit of the time column, in µs
	line         lineprotocol.Encoder
}

func newPointEncoder(b *sinks.Batch) *pointEncoder {
	e := &pointEncoder{batch: b, timeUnit: 1}
	point := &b.Table.Point
	schema := b.Rows.Schema

	for _, name := range point.Tags {
		e.tags = append(e.tags, schema.Ordinal(name))
	}
	for c, f := range schema.Fields {
		if point.IsField(f.Name) {
			e.fields = append(e.fields, c)
		}
	}

	if row.KindOf(schema, point.Time) == column.Date {
		e.timeUnit = civil.Day
	}
	return e
}

// append implements encoder. It leaves out what line protocol cannot express: a retraction, a NULL, an empty tag, and a
// row whose fields are all NULL.
func (e *pointEncoder) append(dst []byte, i int) ([]byte, error) {
	b := e.batch
	if row.Deleted(b, i) {
		return dst, nil
	}
	at, known := topics.TimeIn(b, b.Table.Point.Time, i)
	if !known {
		return dst, fmt.Errorf("line protocol needs a timestamp, and %s is NULL", b.Table.Point.Time)
	}

	e.line.Reset()
	e.line.StartLine(b.Table.Name)
	for k, c := range e.tags {
		if value, _ := row.Text(b.Rows, c, i); value != "" {
			e.line.AddTag(b.Table.Point.Tags[k], value)
		}
	}

	fieldsAt := len(e.line.Bytes())
	hasField := false
	for _, c := range e.fields {
		f := &b.Rows.Schema.Fields[c]
		d := row.Cell(b.Rows, c, i)
		if d.Null {
			continue
		}
		value, ok := fieldValue(f.Type, d)
		if !ok {
			return dst, fmt.Errorf("%s is NaN, infinite or not valid UTF-8, which line protocol cannot hold: "+
				"replace such values with NULL in the query", f.Name)
		}
		e.line.AddField(f.Name, value)
		hasField = true
	}
	if !hasField {
		return dst, nil
	}

	e.line.EndLine(time.UnixMicro(at * e.timeUnit))
	if err := e.line.Err(); err != nil {
		return dst, fmt.Errorf("line protocol: %w", err)
	}

	line := bytes.TrimSuffix(e.line.Bytes(), []byte("\n"))
	dst = append(dst, line[:fieldsAt]...)
	return append(dst, literalWhitespace.Replace(string(line[fieldsAt:]))...), nil
}

// literalWhitespace undoes those escapes of the library in string fields that InfluxDB does not know. A line break
// stays the two characters \n, because line protocol has none within a point: VictoriaMetrics would drop that point.
var literalWhitespace = strings.NewReplacer(`\\`, `\\`, `\r`, "\r", `\t`, "\t")

// fieldValue converts a value that is not NULL. It returns false if line protocol cannot represent the value.
func fieldValue(t column.Type, d column.Datum) (value lineprotocol.Value, ok bool) {
	switch t.Kind {
	case column.Boolean:
		return lineprotocol.BoolValue(d.I != 0), true
	case column.TinyInt, column.SmallInt, column.Int, column.BigInt:
		return lineprotocol.IntValue(d.I), true
	case column.Double:
		return lineprotocol.FloatValue(d.F)
	case column.Float, column.Decimal:
		// Convert through the decimal digits, so that 0.1 stays 0.1.
		number, err := strconv.ParseFloat(text.Of(t, d), 64)
		value, ok = lineprotocol.FloatValue(number)
		return value, ok && err == nil
	case column.String:
		return lineprotocol.StringValue(d.S)
	}
	return lineprotocol.StringValue(text.Of(t, d))
}
