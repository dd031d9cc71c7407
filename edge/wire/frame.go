package wire

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"slices"
	"unicode/utf8"

	"signalbox/engine/column"
)

// A frame holds rows of one stream, column by column:
//
//	version                      1 byte
//	rows                         uvarint
//	stream, columns, time+1      name, uvarint, uvarint (0 = no time column)
//	each column                  name, type
//	each column                  [length of the body, uvarint, when rows > smallFrame] body
//	CRC32C of all the above      4 bytes, little endian
//
// The body of a column begins with a head byte: bits 0-2 are the mode, bit 3 says that it has NULLs, and bits 4-7 are
// an exponent of ten. Then come the NULL mask if there is one, the dictionary of a string column, and the values that
// are not NULL.

const frameVersion = 1

// smallFrame is the number of rows up to which bodies carry no length: skipping
// a column of so few rows costs no more than decoding it.
const smallFrame = 64

// Bounds of a frame beside those in wire.go.
const (
	maxFrameCells = 1 << 21             // rows × columns, 16 MiB decoded; boxed values weigh more (cellWeight)
	maxTypeDepth  = 8                   // nesting of ARRAY, STRUCT and MAP
	maxTypes      = 4 * MaxFrameColumns // columns and members of their types in a frame
	maxNested     = 1 << 17             // boxed values in the nested columns of a frame
)

func crcTable() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) } // the standard library keeps one instance

// FrameInfo is the information in the header of a frame.
type FrameInfo struct {
	Stream string
	Rows   int
	Cols   int
	Cells  int // rows × columns, weighted by the size of a decoded value; at most maxFrameCells
}

// Info reads the header of a frame. It decodes no values and does not check the CRC.
func Info(src []byte) (FrameInfo, error) { return frameInfo(&reader{b: src, what: "frame"}, nil) }

// frameInfo is like Info, but does not parse a known schema again.
func frameInfo(r *reader, known []*knownSchema) (FrameInfo, error) {
	rows := r.frameStart()

	matches := func(k *knownSchema) bool { return r.err == nil && bytes.HasPrefix(r.b[r.off:], k.raw) }
	var s *column.Schema
	var weight int
	if i := slices.IndexFunc(known, matches); i >= 0 {
		s = known[i].schema
		weight = known[i].weight
	} else {
		s = r.schema()
		weight = cellWeight(s)
	}

	r.checkCells(rows, s, weight)
	if r.err != nil {
		return FrameInfo{}, r.err
	}
	return FrameInfo{Stream: s.Name, Rows: rows, Cols: len(s.Fields), Cells: rows * weight}, nil
}

// cellWeight returns roughly how many eight-byte words a decoded row takes.
func cellWeight(s *column.Schema) int {
	w := 0
	for _, f := range s.Fields {
		switch f.Type.Kind.Storage() {
		case column.StoreAny:
			w += 12
		case column.StoreDec:
			w += 2
		default:
			w++
		}
	}
	return w
}

// frameStart reads the version and the number of rows.
func (r *reader) frameStart() (rows int) {
	if v := r.byte(); v != frameVersion && r.err == nil {
		r.fail("version %d, this program reads version %d", v, frameVersion)
	}

	n := r.uvarint()
	if n > MaxFrameRows {
		r.fail("%d rows, at most %d are allowed", n, MaxFrameRows)
		return 0
	}
	return int(n)
}

func (r *reader) checkCells(rows int, s *column.Schema, weight int) {
	if rows*weight > maxFrameCells {
		r.fail("%d rows of %d columns, at most %d values are allowed", rows, len(s.Fields), maxFrameCells)
	}
}

func appendSchema(dst []byte, codes map[string]byte, s *column.Schema) ([]byte, error) {
	f := Fields{out: dst, codes: codes}
	f.schema(s)
	if f.err != nil {
		return dst, fmt.Errorf("wire: frame of %s: %w", s.Name, f.err)
	}
	return f.out, nil
}

func (r *reader) schema() *column.Schema {
	s := &column.Schema{}
	f := Fields{in: r}
	f.schema(s)
	return s
}

func (f *Fields) schema(s *column.Schema) {
	f.name(&s.Name, "stream")
	n := f.length(len(s.Fields), MaxFrameColumns, "columns")

	at := s.Time + 1
	Uint(f, &at)
	if at < 0 || at > n {
		f.Fail("time column %d of %d", at, n)
	}
	if f.in != nil {
		s.Time = at - 1
	}

	f.members(&s.Fields, n, "column", 0)
}

// members passes n columns, or members of a struct, with their types.
func (f *Fields) members(list *[]column.Field, n int, what string, depth int) {
	if f.in != nil && n > 0 {
		*list = make([]column.Field, n)
	}
	for i := 0; i < n && (f.in == nil || f.in.err == nil); i++ {
		f.name(&(*list)[i].Name, what)
		f.typ(&(*list)[i].Type, depth)
	}
}

func (f *Fields) name(v *string, what string) {
	if f.in == nil {
		f.out = appendName(f.out, f.codes, *v)
	} else {
		*v = f.in.name()
	}
	if len(*v) > MaxNameBytes || !utf8.ValidString(*v) {
		f.Fail("%s name %.40q is longer than %d bytes or not UTF-8", what, *v, MaxNameBytes)
	}
}

func passByte[T ~uint8](f *Fields, v *T) {
	if f.in == nil {
		f.out = append(f.out, byte(*v))
	} else {
		*v = T(f.in.byte())
	}
}

// typ passes a type at a nesting depth.
func (f *Fields) typ(t *column.Type, depth int) {
	if f.in != nil {
		f.in.types++
	}
	if depth > maxTypeDepth || (f.in != nil && f.in.types > maxTypes) {
		f.Fail("type nested deeper than %d, or more than %d types", maxTypeDepth, maxTypes)
		return
	}

	passByte(f, &t.Kind)
	switch t.Kind {
	case column.Decimal:
		passByte(f, &t.Precision)
		passByte(f, &t.Scale)
		if t.Precision < 1 || t.Precision > 38 || t.Scale > t.Precision {
			f.Fail("decimal(%d,%d)", t.Precision, t.Scale)
		}
	case column.Array, column.Map:
		if f.in != nil {
			t.Elem = &column.Type{}
		}
		if t.Kind == column.Map {
			if f.in != nil {
				t.Key = &column.Type{}
			}
			f.typ(t.Key, depth+1)
		}
		f.typ(t.Elem, depth+1)
	case column.Struct:
		f.members(&t.Fields, f.length(len(t.Fields), MaxFrameColumns, "struct members"), "struct member", depth+1)
	default:
		if t.Kind > column.TimestampNS {
			f.Fail("unknown type %d", t.Kind)
		}
	}
}
