package lineproto

import (
	"encoding/binary"
	"math"

	lp "github.com/influxdata/line-protocol/v2/lineprotocol"

	"signalbox/engine/column"
)

// op is what the scanner does with the value of a field. opInt, opFloat, opBool and opString also serve for a field
// without a column, whose value is checked and skipped (see skipOp).
type op uint8

const (
	opNone     op = iota // the value does not fit the column; never part of a shape
	opInt                // an integer into a BIGINT
	opIntSmall           // an integer into a column of 8 to 32 bits, with a range check
	opIntWide            // an integer into a DOUBLE
	opSlow               // the value fits, but is left to the library; never part of a shape
	opFloat              // a float into a DOUBLE
	opFloat32            // a float into a FLOAT, rounded to float32
	opBool               // a boolean into a BOOLEAN
	opString             // a string into a STRING
)

// opFor says how a value goes into a column.
func opFor(v lp.ValueKind, c column.Kind) op {
	switch v {
	case lp.Int, lp.Uint:
		switch {
		case v == lp.Uint && (c.IsIntegral() || c == column.Float || c == column.Double):
			return opSlow
		case c == column.BigInt:
			return opInt
		case c.IsIntegral():
			return opIntSmall
		case c == column.Double:
			return opIntWide
		case c == column.Float:
			return opSlow
		}
	case lp.Float:
		switch c {
		case column.Double:
			return opFloat
		case column.Float:
			return opFloat32
		}
	case lp.Bool:
		if c == column.Boolean {
			return opBool
		}
	case lp.String:
		if c == column.String {
			return opString
		}
	}
	return opNone
}

// skipOp returns the op that skips a value for which no column is declared.
func skipOp(v lp.ValueKind) op {
	switch v {
	case lp.Int:
		return opInt
	case lp.Float:
		return opFloat
	case lp.Bool:
		return opBool
	case lp.String:
		return opString
	}
	return opSlow
}

// shapeField is one expected field of a shape. Its key is the field name followed by '='.
type shapeField struct {
	key8, mask8 uint64 // the first eight bytes of the key, and a mask for those that it has
	rest        string // the remaining bytes of the key
	klen        int    // the length of the key

	op     op
	lo, hi int64 // the range of opIntSmall

	// These fields alias the storage of the column (see bind). They are nil if the field is not wanted.
	i64   []int64
	f64   []float64
	codes []uint32
	dict  *column.Dict

	col int // the column ordinal, or -1 if the field is not wanted
}

// shape is a sequence of fields seen before. It is only a guess: a line that
// differs from it is read by the library.
type shape struct {
	fields  []shapeField
	missing []int // the wanted columns, other than the time, that none of the fields fills
}

// maxShapes bounds the shapes remembered for a stream.
const maxShapes = 64

// learnShape returns the shape of an entry, and creates it if it is new. It returns nil if the scanner cannot parse one
// of the fields, or if the stream already has maxShapes shapes.
func (st *stream) learnShape(e *entry) *shape {
	for _, s := range st.shapes {
		if st.matches(s, e) {
			return s
		}
	}
	if len(st.shapes) >= maxShapes {
		return nil
	}

	s := &shape{}
	filled := make([]bool, len(st.wanted))
	for i := range e.fields {
		f, ok := st.shapeField(&e.fields[i])
		if !ok {
			return nil
		}
		if f.col >= 0 {
			filled[f.col] = true
		}
		s.fields = append(s.fields, f)
	}

	s.missing = st.appendUnset(nil, filled)
	st.bind(s)
	st.shapes = append(st.shapes, s)
	return s
}

// appendUnset appends the wanted columns, other than the time, that are not set.
func (st *stream) appendUnset(list []int, set []bool) []int {
	for col, w := range st.wanted {
		if w && !set[col] && col != st.schema.Time {
			list = append(list, col)
		}
	}
	return list
}

// learnFields adds the fields of an entry to st.anyShape. A field that has changed its type replaces the earlier one.
func (st *stream) learnFields(e *entry) {
	if st.fieldIndex == nil {
		st.fieldIndex = map[string]int{}
	}

	for i := range e.fields {
		f, ok := st.shapeField(&e.fields[i])
		switch at, known := st.fieldIndex[string(e.fields[i].key)]; {
		case ok && known:
			st.anyShape.fields[at] = f
		case ok && len(st.anyShape.fields) < maxFields:
			st.fieldIndex[string(e.fields[i].key)] = len(st.anyShape.fields)
			st.anyShape.fields = append(st.anyShape.fields, f)
		}
	}
	st.bind(&st.anyShape)
}

// matches reports whether the entry's fields have the shape s.
func (st *stream) matches(s *shape, e *entry) bool {
	if len(s.fields) != len(e.fields) {
		return false
	}
	for i := range s.fields {
		f, ok := st.shapeField(&e.fields[i])
		g := &s.fields[i]
		sameKey := f.key8 == g.key8 && f.mask8 == g.mask8 && f.rest == g.rest
		sameTarget := f.op == g.op && f.col == g.col
		if !ok || !sameKey || !sameTarget {
			return false
		}
	}
	return true
}

// shapeField returns how the scanner is to parse a field, or false if it must be left to the library.
func (st *stream) shapeField(f *field) (shapeField, bool) {
	for _, b := range f.key {
		needsEscape := b == ',' || b == '=' || b == '\\'
		if needsEscape || b <= ' ' || b == 0x7f {
			return shapeField{}, false
		}
	}

	out := shapeField{col: -1, op: skipOp(f.kind)}
	if col, ok := st.byName[string(f.key)]; ok {
		kind := st.schema.Fields[col].Type.Kind
		out.op = opFor(f.kind, kind)
		out.lo, out.hi = intRange(kind)
		if st.wanted[col] {
			out.col = col
		}
	}

	key := append(append(make([]byte, 0, 64), f.key...), '=')
	var first [8]byte
	n := copy(first[:], key)
	out.klen = len(key)
	out.rest = string(key[n:])
	out.key8 = binary.LittleEndian.Uint64(first[:])
	out.mask8 = ^uint64(0) >> (8 * (8 - n))
	return out, out.op != opSlow && out.op != opNone
}

func intRange(k column.Kind) (lo, hi int64) {
	switch k {
	case column.TinyInt:
		return math.MinInt8, math.MaxInt8
	case column.SmallInt:
		return math.MinInt16, math.MaxInt16
	}
	return math.MinInt32, math.MaxInt32
}

// bind points the fields at the columns of the batch; the columns keep their
// memory from batch to batch, but a dictionary may be replaced.
func (st *stream) bind(s *shape) {
	for i := range s.fields {
		f := &s.fields[i]
		if f.col < 0 {
			continue
		}
		c := st.batch.Cols[f.col]
		f.i64 = c.I64
		f.f64 = c.F64
		f.codes = c.Codes
		f.dict = c.Dict
	}
}
