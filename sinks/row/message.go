package row

import (
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/sinks"
)

// Message returns the payload of row i for a declared topic: the payload column if the table names one, or else a flat
// JSON object. It returns nil only for a NULL payload.
func Message(b *sinks.Batch, i int) []byte {
	fields := b.Rows.Schema.Fields
	if name := b.Table.Destinations.Payload; name != "" {
		c := b.Rows.Schema.Ordinal(name)
		switch d := Cell(b.Rows, c, i); {
		case d.Null:
			return nil
		case isRaw(fields[c].Type):
			return []byte(d.S)
		default:
			return text.AppendJSON(nil, fields[c].Type, d)
		}
	}

	dst := append(make([]byte, 0, 32*len(fields)), '{')
	for c, f := range fields {
		if c > 0 {
			dst = append(dst, ',')
		}
		dst = append(text.AppendString(dst, f.Name), ':')
		dst = text.AppendJSON(dst, f.Type, Cell(b.Rows, c, i))
	}
	return append(dst, '}')
}

// Text formats column c of row i for a record key or a topic level. It reports false for NULL.
func Text(b *column.Batch, c, i int) (value string, ok bool) {
	switch d := Cell(b, c, i); {
	case d.Null:
		return "", false
	case isRaw(b.Schema.Fields[c].Type):
		return d.S, true
	default:
		return text.Of(b.Schema.Fields[c].Type, d), true
	}
}

// isRaw reports whether values of a type are sent as they are, without formatting.
func isRaw(t column.Type) bool { return t.Kind == column.String || t.Kind == column.Binary }
