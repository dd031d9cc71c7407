package codec_test

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

func nested() column.Type {
	text := column.Of(column.String)
	list := column.ArrayOf(column.Of(column.Double))
	return column.StructOf(column.Field{Name: "n", Type: column.Of(column.BigInt)}, column.Field{Name: "d", Type: column.DecimalType(20, 2)},
		column.Field{Name: "m", Type: column.Type{Kind: column.Map, Key: &text, Elem: &list}})
}

// anyValue is a value from few, so that equal ones are frequent.
func anyValue(r *rand.Rand, t column.Type) column.Datum {
	if r.IntN(4) == 0 {
		return column.NullDatum
	}
	switch t.Kind.Storage() {
	case column.StoreI64:
		return column.I64([]int64{0, -1, math.MaxInt64}[r.IntN(3)])
	case column.StoreF64:
		return column.F64([]float64{0, math.Copysign(0, -1), math.NaN(), math.Float64frombits(0x7ff8000000000099), math.Inf(1)}[r.IntN(5)])
	case column.StoreDict:
		return column.Str([]string{"", "a", "\x00"}[r.IntN(3)])
	case column.StoreDec:
		return column.Datum{Dec: column.Decimal128{Hi: -int64(r.IntN(2)), Lo: uint64(r.IntN(2))}}
	}
	n := len(t.Fields)
	if t.Kind != column.Struct {
		n = 2 * r.IntN(2)
	}
	d := column.Datum{L: []column.Datum{}}
	for i := range n {
		d.L = append(d.L, anyValue(r, t.Member(i)))
	}
	return d
}

// same is the slow reference of equal keys.
func same(t column.Type, a, b column.Datum) bool {
	if a.Null || b.Null {
		return a.Null == b.Null
	}
	if t.Kind.Storage() == column.StoreF64 {
		return a.F == b.F || a.F != a.F && b.F != b.F
	}
	if t.Kind.Storage() != column.StoreAny {
		return reflect.DeepEqual(a, b)
	}
	equal := len(a.L) == len(b.L)
	for i := 0; equal && i < len(a.L); i++ {
		equal = same(t.Member(i), a.L[i], b.L[i])
	}
	return equal
}

func TestKeysAreEqualWhenValuesAre(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, typ := range append(nested().Fields, column.Field{Type: nested()}, column.Field{Type: column.Of(column.Double)}, column.Field{Type: column.Of(column.String)}) {
		for range 5000 {
			a, b := anyValue(r, typ.Type), anyValue(r, typ.Type)
			ka, kb := codec.AppendKey(nil, typ.Type, a), codec.AppendKey(nil, typ.Type, b)
			if bytes.Equal(ka, kb) != same(typ.Type, a, b) {
				t.Fatalf("%s: %v and %v have the keys %x and %x", typ.Type, a, b, ka, kb)
			}
			c := column.New(typ.Type, 1)
			c.Append(a)
			if cell := codec.AppendCell(nil, c, 0); !bytes.Equal(cell, ka) {
				t.Fatalf("%s: %v is %x as a cell, %x as a value", typ.Type, a, cell, ka)
			}
			v := codec.AppendValue(nil, typ.Type, a)
			rd := codec.NewReader(v, "value")
			if again := codec.AppendValue(nil, typ.Type, rd.Value(typ.Type)); rd.End() != nil || !bytes.Equal(again, v) {
				t.Fatalf("%s: %v comes back as %x, want %x: %v", typ.Type, a, again, v, rd.End())
			}
		}
	}
}

func FuzzValue(f *testing.F) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 5 {
		f.Add(codec.AppendValue(nil, nested(), anyValue(r, nested())))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		rd := codec.NewReader(b, "value")
		d := rd.Value(nested())
		if err := rd.End(); err != nil {
			if !errors.Is(err, codec.ErrCorrupt) {
				t.Fatal(err)
			}
			return
		}
		again := codec.NewReader(codec.AppendValue(nil, nested(), d), "value")
		if again.Value(nested()); again.End() != nil {
			t.Fatal(again.End())
		}
	})
}
