package wire

import (
	"encoding/binary"
	"math"
	"unicode/utf8"

	"signalbox/engine/column"
)

// datum passes a value of a nested column (ARRAY, STRUCT or MAP), or one of its members. A NULL flag comes first, and
// then the value unless it is NULL. Such columns are rare at the edge. left is how many more values are allowed, see
// maxNested.
func (f *Fields) datum(t column.Type, d *column.Datum, left *int) {
	*left--
	if *left < 0 {
		f.Fail("more than %d nested values in a frame", maxNested)
		return
	}

	null := d.Null || t.Kind == column.Void
	f.Bool(&null)
	if f.in != nil {
		*d = column.Datum{Null: null}
	}
	switch {
	case null || (f.in != nil && f.in.err != nil):
		return
	case t.Kind == column.Void:
		f.Fail("a value of the type of NULL")
		return
	}

	switch t.Kind.Storage() {
	case column.StoreI64:
		f.Int(&d.I)
		if f.in != nil {
			f.in.inRange(t.Kind, d.I, d.I)
		}
	case column.StoreF64:
		f.real(t.Kind, &d.F)
	case column.StoreDict:
		if len(d.S) > MaxStringBytes {
			f.Fail("string of %d bytes, at most %d are allowed", len(d.S), MaxStringBytes)
		}
		f.Text(&d.S, MaxStringBytes, "string")
		if t.Kind == column.String && !utf8.ValidString(d.S) {
			f.Fail("string is not UTF-8")
		}
	case column.StoreDec:
		f.Int(&d.Dec.Hi)
		Uint(f, &d.Dec.Lo)
	default:
		f.values(t, &d.L, left)
	}
}

// real passes a FLOAT or DOUBLE as eight bytes.
func (f *Fields) real(k column.Kind, v *float64) {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], math.Float64bits(*v))
	f.Fixed(b[:])
	if f.in != nil {
		*v = math.Float64frombits(binary.LittleEndian.Uint64(b[:]))
		f.in.checkFloat(k, *v)
	}
}

// values passes the members of a nested value. Those of a map are alternating keys and values. A struct has no length,
// because its type gives it.
func (f *Fields) values(t column.Type, list *[]column.Datum, left *int) {
	n := len(*list)
	if t.Kind != column.Struct {
		n = f.length(n, maxNested, "members")
	} else if f.in != nil {
		n = len(t.Fields)
	}

	halfPair := t.Kind == column.Map && n%2 != 0
	wrongFields := t.Kind == column.Struct && n != len(t.Fields)
	if n > *left || halfPair || wrongFields {
		f.Fail("%d values do not make a %s", n, t.Kind)
		return
	}

	if f.in != nil {
		*list = make([]column.Datum, n)
	}
	for i := 0; i < n && (f.in == nil || f.in.err == nil); i++ {
		f.datum(t.Member(i), &(*list)[i], left)
	}
}
