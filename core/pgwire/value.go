package pgwire

import (
	"encoding/binary"
	"math"
	"math/big"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"signalbox/core/pgwire/internal/dialect"
	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/internal/civil"
)

// typeOf returns the PostgreSQL type that a client sees for an engine type. A STRUCT or MAP is json.
func typeOf(t column.Type) typeInfo { return typeNamed(dialect.TypeName(t)) }

// typeNamed returns the type for a name that package dialect uses. A type that pg_type does not list is text.
func typeNamed(name string) typeInfo {
	if elem, isArray := strings.CutSuffix(name, "[]"); isArray {
		return typesByName["_"+typeNamed(elem).name]
	}
	if name == "record" {
		name = "json"
	}
	if t, ok := typesByName[name]; ok && name != "unknown" {
		return t
	}
	return typesByName["text"]
}

// modifier returns PostgreSQL's type modifier (atttypmod), which encodes the precision and scale of a numeric: the
// precision in the upper 16 bits, the scale in the lower ones, and 4 added to the whole. It returns -1 if there is
// none.
func modifier(t column.Type) int32 {
	if t.Kind == column.Decimal && t.Precision < 38 {
		return int32(t.Precision)<<16 | int32(t.Scale) + 4
	}
	return -1
}

// formatOf returns the format code of column or parameter i. In the protocol, no codes mean text, and a single code
// applies to all.
func formatOf(formats []int16, i int) int16 {
	switch len(formats) {
	case 0:
		return pgtype.TextFormatCode
	case 1:
		return formats[0]
	}
	return formats[min(i, len(formats)-1)]
}

// valueWriter appends a value that is not NULL.
type valueWriter func(dst []byte, d column.Datum) []byte

func writerOf(t column.Type, format int16, zone *time.Location) (valueWriter, error) {
	if format == pgtype.TextFormatCode {
		return func(dst []byte, d column.Datum) []byte { return dialect.AppendText(dst, t, d, zone) }, nil
	}
	if format != pgtype.BinaryFormatCode {
		return nil, refusal(stateInvalidParameterValue, "there is no format %d", format)
	}
	return binaryOf(t, zone), nil
}

// cellWriter appends the value in a row of a column, which is not NULL.
type cellWriter func(dst []byte, row int) []byte

// cellWriterOf is writerOf for a column. It writes the text of the most common types without boxing them.
func cellWriterOf(c *column.Column, t column.Type, format int16, zone *time.Location) (cellWriter, error) {
	write, err := writerOf(t, format, zone)
	boxed := func(dst []byte, row int) []byte { return write(dst, c.Datum(row)) }

	switch {
	case format != pgtype.TextFormatCode:
	case t.Kind == column.String:
		return func(dst []byte, row int) []byte { return append(dst, c.Str(row)...) }, nil
	case t.Kind.IsIntegral():
		return func(dst []byte, row int) []byte { return strconv.AppendInt(dst, c.I64[row], 10) }, nil
	case t.Kind == column.Double:
		return func(dst []byte, row int) []byte {
			// PostgreSQL writes these magnitudes without an exponent.
			if size := math.Abs(c.F64[row]); 1e-4 <= size && size < 1e15 {
				return strconv.AppendFloat(dst, c.F64[row], 'f', -1, 64)
			}
			return boxed(dst, row)
		}, nil
	}
	return boxed, err
}

// postgresEpochDays is PostgreSQL's epoch, 2000-01-01, in days since 1970-01-01.
var postgresEpochDays = civil.Days(2000, 1, 1)

// binaryOf returns the writer of a type's binary format.
func binaryOf(t column.Type, zone *time.Location) valueWriter {
	big := binary.BigEndian
	switch name := dialect.TypeName(t); {
	case name == "interval":
		return func(dst []byte, d column.Datum) []byte {
			v := dialect.IntervalOf(t, d)
			return big.AppendUint32(big.AppendUint32(big.AppendUint64(dst, uint64(v.Micros)), uint32(v.Days)), uint32(v.Months))
		}
	case name == "time":
		return func(dst []byte, d column.Datum) []byte { return big.AppendUint64(dst, uint64(dialect.TimeMicros(d.S))) }
	case name == "jsonb":
		return func(dst []byte, d column.Datum) []byte { return append(append(dst, jsonbVersion), d.S...) }
	case strings.HasPrefix(name, "reg") && t.Kind == column.Struct:
		return func(dst []byte, d column.Datum) []byte { return big.AppendUint32(dst, uint32(d.L[0].I)) }
	}

	switch t.Kind {
	case column.Boolean:
		return func(dst []byte, d column.Datum) []byte { return append(dst, byte(d.I)) }
	case column.TinyInt, column.SmallInt:
		return func(dst []byte, d column.Datum) []byte { return big.AppendUint16(dst, uint16(d.I)) }
	case column.Int:
		return func(dst []byte, d column.Datum) []byte { return big.AppendUint32(dst, uint32(d.I)) }
	case column.BigInt:
		return func(dst []byte, d column.Datum) []byte { return big.AppendUint64(dst, uint64(d.I)) }
	case column.Float:
		return func(dst []byte, d column.Datum) []byte { return big.AppendUint32(dst, math.Float32bits(float32(d.F))) }
	case column.Double:
		return func(dst []byte, d column.Datum) []byte { return big.AppendUint64(dst, math.Float64bits(d.F)) }
	case column.Decimal:
		return func(dst []byte, d column.Datum) []byte { return appendNumeric(dst, d.Dec, t.Scale) }
	case column.Date:
		return func(dst []byte, d column.Datum) []byte { return big.AppendUint32(dst, uint32(d.I-postgresEpochDays)) }
	case column.Timestamp, column.TimestampNTZ:
		return func(dst []byte, d column.Datum) []byte {
			return big.AppendUint64(dst, uint64(d.I-postgresEpochDays*civil.Day))
		}
	case column.Array:
		return func(dst []byte, d column.Datum) []byte { return appendArray(dst, t, d, zone) }
	}

	// For text, bytea and json, the binary format is simply the bytes of the value.
	return func(dst []byte, d column.Datum) []byte {
		if t.Kind == column.String || t.Kind == column.Binary {
			return append(dst, d.S...)
		}
		return dialect.AppendText(dst, t, d, zone)
	}
}

// jsonbVersion is the first byte of a jsonb value in binary format.
const jsonbVersion = 1

// codecs holds *pgtype.Map, which caches its plans and so cannot be shared by sessions.
var codecs = sync.Pool{New: func() any { return pgtype.NewMap() }}

func appendNumeric(dst []byte, v column.Decimal128, scale uint8) []byte {
	digits, _ := new(big.Int).SetString(decimal.Text(v, 0), 10)
	m := codecs.Get().(*pgtype.Map)
	defer codecs.Put(m)
	out, err := m.Encode(pgtype.NumericOID, pgtype.BinaryFormatCode, pgtype.Numeric{Int: digits, Exp: -int32(scale), Valid: true}, dst)
	if err != nil {
		panic(err) // the codec accepts every number
	}
	return out
}

// appendArray appends an array in binary format: a header with the dimensions, followed by the elements in row-major
// order.
func appendArray(dst []byte, t column.Type, d column.Datum, zone *time.Location) []byte {
	big := binary.BigEndian

	// The first element at each level of nesting gives the length of the next dimension. Below an empty array there is
	// no such element: at is then nil, and the loop continues only to find the element type.
	var sizes []int
	elem := t
	for at := &d; elem.Kind == column.Array; elem = *elem.Elem {
		if at != nil {
			sizes = append(sizes, len(at.L))
		}
		if at == nil || len(at.L) == 0 {
			at = nil
			continue
		}
		at = &at.L[0]
	}

	if sizes[len(sizes)-1] == 0 {
		sizes = nil // an empty array has no dimensions
	}

	const mayHaveNulls, lowerBound = 1, 1
	dst = big.AppendUint32(dst, uint32(len(sizes)))
	dst = big.AppendUint32(dst, mayHaveNulls)
	dst = big.AppendUint32(dst, typeOf(elem).oid)
	for _, n := range sizes {
		dst = big.AppendUint32(dst, uint32(n))
		dst = big.AppendUint32(dst, lowerBound)
	}
	if sizes == nil {
		return dst
	}
	return appendMembers(dst, t, d, binaryOf(elem, zone))
}

// appendMembers appends the elements of an array, each preceded by its length. NULL has the length -1.
func appendMembers(dst []byte, t column.Type, d column.Datum, write valueWriter) []byte {
	for _, m := range d.L {
		switch {
		case t.Elem.Kind == column.Array:
			dst = appendMembers(dst, *t.Elem, m, write)
		case m.Null:
			dst = binary.BigEndian.AppendUint32(dst, math.MaxUint32)
		default:
			at := len(dst)
			dst = write(append(dst, 0, 0, 0, 0), m)
			binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
		}
	}
	return dst
}
