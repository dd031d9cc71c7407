package rowsource

import (
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/wording"
)

// maxQuoted is how many bytes of a value an error shows.
const maxQuoted = 60

// result converts the rows of a database to the columns of a table.
type result struct {
	Request
	rows  *column.Batch
	bytes int // received so far

	places  []int // for each column of the table, its position in a row of the database
	parsers []func(string) (column.Datum, bool)
	row     []column.Datum // a buffer that add reuses

	nextHold int // the value of bytes at which Hold is called again
}

// newResult matches the columns of the database with those of the table by name, ignoring case. Columns that the table
// lacks are ignored.
func newResult(r Request, names []string) (*result, error) {
	out := &result{Request: r, rows: column.NewBatch(r.Schema, 0), row: make([]column.Datum, len(r.Schema.Fields))}
	for _, f := range r.Schema.Fields {
		matches := func(name string) bool { return strings.EqualFold(name, f.Name) }
		place := slices.IndexFunc(names, matches)
		if place < 0 {
			return nil, fmt.Errorf("the result has no column %s, only %s; select it, or rename one with AS",
				f.Name, wording.Few(names, 5))
		}
		if slices.ContainsFunc(names[place+1:], matches) {
			return nil, fmt.Errorf("the result has two columns named %s; select only one", f.Name)
		}

		parse, err := expr.Parser(f.Type)
		if err != nil {
			return nil, fmt.Errorf("column %s: a source cannot fill %s; declare it STRING, and use from_json",
				f.Name, f.Type)
		}
		out.places = append(out.places, place)
		out.parsers = append(out.parsers, parse)
	}
	return out, nil
}

// add converts and appends a row of the database, in which nil is NULL. decode returns the value at a position as a
// string, a time.Time, a time.Duration or a []byte.
func (r *result) add(raw [][]byte, decode func(place int) (any, error)) error {
	for _, value := range raw {
		r.bytes += len(value)
	}
	if err := r.checkSize(r.rows.Len+1, r.bytes); err != nil {
		return err
	}

	for i, place := range r.places {
		r.row[i] = column.NullDatum
		if raw[place] == nil {
			continue
		}
		value, err := decode(place)
		if err == nil {
			r.row[i], err = r.convert(value, r.Schema.Fields[i].Type, r.parsers[i])
		}
		if err != nil {
			return fmt.Errorf("row %d, column %s: %w", r.rows.Len+1, r.Schema.Fields[i].Name, err)
		}
	}
	r.rows.AppendRow(r.row...)

	if r.bytes < r.nextHold {
		return nil
	}
	r.nextHold = r.bytes + readBytes
	return r.hold(0, r.rows, r.rows.Len)
}

// convert reads a value as CAST reads its text. It never drops a fraction to make an integer, and never guesses a
// time zone.
func (r *result) convert(value any, to column.Type, parse func(string) (column.Datum, bool)) (column.Datum, error) {
	var text string
	switch v := value.(type) {
	case string:
		text = v
	case time.Time:
		if r.zone == nil && (to.Kind == column.TimestampNTZ || to.Kind == column.Date) {
			return column.NullDatum, fmt.Errorf("an instant needs a time zone to become %s; give the source a time_zone, "+
				"declare the column TIMESTAMP, or select it with AT TIME ZONE in PostgreSQL", to)
		}
		text = instantText(v)
	case time.Duration:
		if to.Kind == column.IntervalDT {
			return column.I64(v.Microseconds()), nil
		}
		text = v.String()
	case []byte:
		if to.Kind == column.Binary {
			return column.Str(string(v)), nil
		}
		text = "0x" + hex.EncodeToString(v)
	}

	if to.Kind.IsIntegral() {
		text = asInteger(text)
	}
	if r.zone != nil {
		text = inZone(text, to.Kind, r.zone)
	}

	d, ok := parse(text)
	if !ok || (to.Kind == column.String && !utf8.ValidString(text)) {
		return d, fmt.Errorf("%q is not %s", wording.Shorten(text, maxQuoted), to)
	}
	if to.Kind == column.Timestamp && lacksZone(text) {
		return d, fmt.Errorf("%q has no time zone; in PostgreSQL, select it with AT TIME ZONE 'UTC' or the name of "+
			"its zone, or else %s", text, declareWithoutZone)
	}
	return d, nil
}

// asInteger rewrites numbers without a fraction, such as 40.00 and 2.5e+06, as integers. Any other text stays as it
// is.
func asInteger(text string) string {
	const beyondBigInt = 1e19 // without a bound, big.Rat would expand any exponent
	if !strings.ContainsAny(text, "eE") {
		if whole, fraction, _ := strings.Cut(text, "."); strings.Trim(fraction, "0") == "" {
			return whole
		}
		return text
	}

	size, err := strconv.ParseFloat(text, 64)
	if err != nil || math.Abs(size) >= beyondBigInt || math.Abs(size) < 1 {
		return text
	}
	if exact, ok := new(big.Rat).SetString(text); ok && exact.IsInt() {
		return exact.Num().String()
	}
	return text
}
