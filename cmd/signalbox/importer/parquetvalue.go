package importer

import (
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
)

// converter returns a function that converts Parquet values to a declared type. The function converts directly where
// that loses nothing, and otherwise parses the value's text as CAST does. It calls local for each time without a zone.
func converter(stored parquet.Type, to column.Type, local func()) func(parquet.Value) (column.Datum, error) {
	kind, read := decoder(stored, to)
	from := column.Of(kind)
	if kind == column.String && to.Kind == column.Binary {
		from = to
	}
	if from.Equal(to) && kind != column.String && kind != column.TimestampNTZ {
		return func(v parquet.Value) (column.Datum, error) { return read(v), nil }
	}
	parse, _ := expr.Parser(to) // nil if the type cannot be parsed from a string

	return func(v parquet.Value) (column.Datum, error) {
		value := read(v)
		d, ok := ddl.Widen(from, to, value)
		if kind == column.TimestampNTZ {
			local()
		}

		if !ok && parse != nil {
			written := text.Of(from, value)
			if to.Kind == column.Timestamp {
				if kind == column.Double {
					written = strconv.FormatFloat(value.F, 'f', -1, 64)
				}
				written = fromUnix(written)
				if lacksZone(written) {
					local()
				}
			}
			d, ok = parse(written)
		}

		if !ok || (to.Kind == column.String && !utf8.ValidString(d.S)) {
			return column.NullDatum, fmt.Errorf("%.80q is not %s", text.Of(from, value), to)
		}
		return d, nil
	}
}

// decoder returns the kind of value that a Parquet type decodes to, and the function that decodes it. Decimals and
// unsigned integers decode to strings, which converter then parses.
func decoder(t parquet.Type, to column.Type) (column.Kind, func(parquet.Value) column.Datum) {
	var logical any
	if l := t.LogicalType(); l != nil {
		logical = l.Value
	}

	switch l := logical.(type) {
	case *format.TimestampType:
		return timestampDecoder(l)
	case *format.DateType:
		return column.Date, integer
	case *format.DecimalType:
		return column.String, func(v parquet.Value) column.Datum {
			written := decimalText(v, l.Scale)
			if whole, fraction, _ := strings.Cut(written, "."); to.Kind.IsIntegral() && strings.Trim(fraction, "0") == "" {
				written = whole
			}
			return column.Str(written)
		}
	case *format.UUIDType:
		if to.Kind == column.String {
			return column.String, func(v parquet.Value) column.Datum {
				var b [16]byte
				copy(b[:], v.ByteArray())
				return column.Str(fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]))
			}
		}
	case *format.IntType:
		if !l.IsSigned {
			mask := ^uint64(0) >> (64 - l.BitWidth)
			return column.String, func(v parquet.Value) column.Datum { return column.Str(strconv.FormatUint(v.Uint64()&mask, 10)) }
		}
	}

	switch t.Kind() {
	case parquet.Boolean:
		return column.Boolean, integer
	case parquet.Int32, parquet.Int64:
		return column.BigInt, integer
	case parquet.Int96:
		return column.Timestamp, int96Time
	case parquet.Float:
		return column.Float, func(v parquet.Value) column.Datum { return column.F64(float64(v.Float())) }
	case parquet.Double:
		return column.Double, func(v parquet.Value) column.Datum { return column.F64(v.Double()) }
	}
	return column.String, func(v parquet.Value) column.Datum { return column.Str(string(v.ByteArray())) }
}

func integer(v parquet.Value) column.Datum {
	if v.Kind() == parquet.Int32 {
		return column.I64(int64(v.Int32()))
	}
	return column.I64(v.Int64())
}

func timestampDecoder(t *format.TimestampType) (column.Kind, func(parquet.Value) column.Datum) {
	kind := column.TimestampNTZ
	if t.IsAdjustedToUTC {
		kind = column.Timestamp
	}
	switch t.Unit.Value.(type) {
	case *format.MilliSeconds:
		return kind, func(v parquet.Value) column.Datum { return column.I64(v.Int64() * 1000) }
	case *format.NanoSeconds:
		return kind, func(v parquet.Value) column.Datum { return column.I64(column.FloorMicros(v.Int64())) }
	}
	return kind, integer
}

// int96Time reads Spark's default timestamp: nanoseconds of the day, and the Julian day.
func int96Time(v parquet.Value) column.Datum {
	const julian1970 = 2_440_588
	x := v.Int96()
	return column.I64((int64(x[2])-julian1970)*(24*time.Hour).Microseconds() + x.Int64()/1000)
}

// decimalText formats a Parquet decimal exactly, with scale digits after the point.
func decimalText(v parquet.Value, scale int32) string {
	n := new(big.Int)
	if v.Kind() == parquet.Int32 || v.Kind() == parquet.Int64 {
		n.SetInt64(integer(v).I)
	} else if b := v.ByteArray(); n.SetBytes(b).Bit(max(0, 8*len(b)-1)) == 1 { // two's complement
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
	}

	unit := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(scale)), nil)
	return new(big.Rat).SetFrac(n, unit).FloatString(int(scale))
}
