package expr

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/internal/civil"
)

// Text renders a value as CAST(… AS STRING) does; NULL gives "NULL".
func Text(t column.Type, d column.Datum) string {
	if d.Null || t.Kind == column.Void {
		return "NULL"
	}

	switch t.Kind {
	case column.Float, column.Double:
		return javaDouble(d.F, t.Kind == column.Float)
	case column.String, column.Binary:
		return d.S
	case column.Timestamp, column.TimestampNTZ:
		return timestampText(d.I)
	case column.Array, column.Struct, column.Map:
		if !t.IsCalendarInterval() {
			return nestedText(t, d)
		}
	}
	return text.Of(t, d)
}

// partText is Text for a member of a nested value, where NULL is written in lower case.
func partText(t column.Type, d column.Datum) string {
	if d.Null {
		return "null"
	}
	return Text(t, d)
}

func nestedText(t column.Type, d column.Datum) string {
	var b strings.Builder
	open := "{"
	shut := "}"
	if t.Kind == column.Array {
		open = "["
		shut = "]"
	}

	b.WriteString(open)
	for i, x := range d.L {
		switch {
		case i == 0:
		case t.Kind == column.Map && i%2 == 1:
			b.WriteString(" -> ")
		default:
			b.WriteString(", ")
		}
		b.WriteString(partText(t.Member(i), x))
	}
	return b.String() + shut
}

// literalText renders a constant canonically: two constants are equal if their renderings are.
func literalText(t column.Type, d column.Datum) string {
	if d.Null {
		if t.Kind == column.Void {
			return "NULL"
		}
		return "CAST(NULL AS " + t.String() + ")"
	}

	switch t.Kind {
	case column.Int, column.Boolean:
		return Text(t, d)
	case column.BigInt:
		return Text(t, d) + "L"
	case column.Double:
		return Text(t, d) + "D"
	case column.String:
		return "'" + strings.ReplaceAll(strings.ReplaceAll(d.S, `\`, `\\`), "'", `\'`) + "'"
	case column.Binary:
		return "X'" + hex.EncodeToString([]byte(d.S)) + "'"
	case column.Decimal:
		return fmt.Sprintf("CAST(%s AS %s)", Text(t, d), t)
	case column.Array, column.Struct, column.Map:
		if t.IsCalendarInterval() {
			return "INTERVAL '" + text.Of(t, d) + "'"
		}

		parts := make([]string, len(d.L))
		for i, x := range d.L {
			parts[i] = literalText(t.Member(i), x)
		}
		return t.String() + "(" + strings.Join(parts, ", ") + ")"
	}
	return strings.ToUpper(t.String()) + "'" + Text(t, d) + "'"
}

// timestampText formats a timestamp without trailing zeros in the fraction of a second.
func timestampText(us int64) string {
	days, rest := civil.FloorDivMod(us, civil.Day)
	s := text.AppendClock(append(text.AppendDate(nil, days), ' '), rest)
	if f := rest % civil.Second; f != 0 {
		s = fmt.Appendf(s, ".%06d", f)
		s = bytes.TrimRight(s, "0")
	}
	return string(s)
}
