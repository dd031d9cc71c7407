package pgwire

import (
	"encoding/binary"
	"math"
	"math/big"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"signalbox/core/pgwire/internal/dialect"
	"signalbox/engine/civil"
	"signalbox/engine/column"
	"signalbox/engine/decimal"
)

// typeOf is the type that a client sees. A STRUCT or MAP is json.
func typeOf(t column.Type) typeInfo { return typeNamed(dialect.TypeName(t)) }

// typeNamed takes a name of package dialect. What pg_type does not list is text.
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

// modifier is numeric's precision and scale; -1 = none.
func modifier(t column.Type) int32 {
	if t.Kind == column.Decimal && t.Precision < 38 {
		return int32(t.Precision)<<16 | int32(t.Scale) + 4
	}
	return -1
}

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
		return nil, refusal("22023", "there is no format %d", format)
	}
	return binaryOf(t, zone), nil
}

// since2000 is what PostgreSQL's times begin with, in days since 1970.
var since2000 = civil.Days(2000, 1, 1)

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
		return func(dst []byte, d column.Datum) []byte { return big.AppendUint32(dst, uint32(d.I-since2000)) }
	case column.Timestamp, column.TimestampNTZ:
		return func(dst []byte, d column.Datum) []byte { return big.AppendUint64(dst, uint64(d.I-since2000*civil.Day)) }
	case column.Array:
		return func(dst []byte, d column.Datum) []byte { return appendArray(dst, t, d, zone) }
	}
	return func(dst []byte, d column.Datum) []byte { // text, bytea and json are their bytes
		if t.Kind == column.String || t.Kind == column.Binary {
			return append(dst, d.S...)
		}
		return dialect.AppendText(dst, t, d, zone)
	}
}

const jsonbVersion = 1

// codecs holds *pgtype.Map, which caches its plans and so cannot be shared by sessions.
var codecs = sync.Pool{New: func() any { return pgtype.NewMap() }}

func appendNumeric(dst []byte, v column.Decimal128, scale uint8) []byte {
	digits, _ := new(big.Int).SetString(decimal.Text(v, 0), 10)
	m := codecs.Get().(*pgtype.Map)
	defer codecs.Put(m)
	out, err := m.Encode(pgtype.NumericOID, pgtype.BinaryFormatCode, pgtype.Numeric{Int: digits, Exp: -int32(scale), Valid: true}, dst)
	if err != nil {
		panic(err) // it takes every number
	}
	return out
}

// appendArray writes the sizes of an array and then its members, those of inner arrays in a row.
func appendArray(dst []byte, t column.Type, d column.Datum, zone *time.Location) []byte {
	big := binary.BigEndian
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
		sizes = nil
	}
	dst = big.AppendUint32(big.AppendUint32(big.AppendUint32(dst, uint32(len(sizes))), 1), typeOf(elem).oid)
	for _, n := range sizes {
		dst = big.AppendUint32(big.AppendUint32(dst, uint32(n)), 1)
	}
	if sizes == nil {
		return dst
	}
	return appendMembers(dst, t, d, binaryOf(elem, zone))
}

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
