package keyed

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/expr"
)

// This file converts the past rows of a table to the columns that the table has after edits.

// Widen converts a value without loss, as ddl.Widen does; ok is false if it does not fit.
type Widen func(from, to column.Type, d column.Datum) (_ column.Datum, ok bool)

// Recasting returns a Widen that falls back on parsing the text of a value as the new type, as a poll would have done.
func Recasting(widen Widen) Widen {
	return func(from, to column.Type, d column.Datum) (column.Datum, bool) {
		if widened, ok := widen(from, to, d); ok {
			return widened, true
		}
		parse, err := expr.Parser(to)
		if err != nil {
			return column.NullDatum, false
		}

		// For an integer type, drop a fraction that has only zeros, as in 5.0.
		written := text.Of(from, d)
		if whole, fraction, _ := strings.Cut(written, "."); to.Kind.IsIntegral() && strings.Trim(fraction, "0") == "" {
			written = whole
		}
		return parse(written)
	}
}

// Convert converts past rows to the current columns, which it matches by name. A value that is missing or does not fit
// becomes NULL.
func Convert(rows *column.Batch, to *column.Schema, widen Widen) *column.Batch {
	out := &column.Batch{Schema: to, Len: rows.Len}
	for _, f := range to.Fields {
		at := ordinal(rows.Schema, f.Name)
		if at >= 0 && rows.Cols[at].Type.Equal(f.Type) {
			out.Cols = append(out.Cols, rows.Cols[at].Frozen())
			continue
		}

		c := column.New(f.Type, rows.Len)
		for i := range rows.Len {
			d := column.NullDatum
			ok := false
			if at >= 0 {
				d, ok = widen(rows.Cols[at].Type, f.Type, rows.Cols[at].Datum(i))
			}
			if !ok {
				d = column.NullDatum
			}
			c.Append(d)
		}
		out.Cols = append(out.Cols, c)
	}
	return out
}

// LaterValues returns the column f for past rows that lack it. Each past row gets the value of the later row with the
// same key, or else NULL. The later rows must be sorted by that key.
func LaterValues(past, later *column.Batch, keyNames []string, f column.Field, widen Widen) *column.Column {
	out := column.New(f.Type, past.Len)
	k, _ := keyOf(later.Schema, keyNames) // cannot fail, because the key was declared for these rows
	at := ordinal(later.Schema, f.Name)
	wanted := Convert(past, later.Schema, widen)

	for i := range past.Len {
		value := column.NullDatum
		ok := false
		hasKey := !slices.ContainsFunc(k, func(c int) bool { return wanted.Cols[c].IsNull(i) })
		if hasKey && at >= 0 {
			if row, found := k.search(later, later.Len, wanted, i); found {
				value, ok = widen(later.Cols[at].Type, f.Type, later.Cols[at].Datum(row))
			}
		}
		if !ok {
			value = column.NullDatum
		}
		out.Append(value)
	}
	return out
}
