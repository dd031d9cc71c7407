package wire

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Fields is a codec that either writes or reads. A type lists its fields once, in order, and that list serves both
// directions:
//
//	func (m *Expect) Fields(f *Fields) {
//		Uint(f, &m.Epoch, &m.Seq)
//		Uint(f, &m.Credit)
//	}
//
// To pass a field means to append its value when writing, and to set it when reading. After an error in reading,
// further numbers read as zero, so the caller checks only once, at the end.
type Fields struct {
	out   []byte
	in    *reader         // nil while writing
	err   error           // the first error in writing
	codes map[string]byte // for writing names, see nameCodes
	reuse bool            // reading reuses the memory of lists, so their elements must set all fields
}

// Record is a value that lists its fields.
type Record interface{ Fields(f *Fields) }

// AppendRecord appends the fields of x to dst.
func AppendRecord(dst []byte, x Record) []byte {
	f := Fields{out: dst}
	x.Fields(&f)
	return f.out
}

// RecordFunc is a function that lists fields.
type RecordFunc func(f *Fields)

// Fields implements Record.
func (list RecordFunc) Fields(f *Fields) { list(f) }

// ReadPart fills x from the beginning of src, and returns the remaining bytes.
func ReadPart(src []byte, what string, x Record) (rest []byte, err error) {
	r := reader{b: src, what: what}
	x.Fields(&Fields{in: &r})
	return src[r.off:], r.err
}

// ReadRecord fills x from all of src, which slices of x may alias. Errors wrap errCorrupt, and call the input what.
func ReadRecord(src []byte, what string, x Record) error {
	r := reader{b: src, what: what}
	x.Fields(&Fields{in: &r})
	return r.end()
}

// Reading reports whether the fields are being read.
func (f *Fields) Reading() bool { return f.in != nil }

// Fail ends reading with an error. Writing continues: the encoder of frames returns the error at the end, while
// AppendRecord ignores it and relies on its caller's checks.
func (f *Fields) Fail(format string, args ...any) {
	if f.in != nil {
		f.in.fail(format, args...)
	} else if f.err == nil {
		f.err = fmt.Errorf(format, args...)
	}
}

// Uint passes numbers that are not negative.
func Uint[T ~uint8 | ~uint32 | ~uint64 | ~int](f *Fields, vs ...*T) {
	for _, v := range vs {
		if f.in == nil {
			f.out = binary.AppendUvarint(f.out, uint64(*v))
			continue
		}

		u := f.in.uvarint()
		*v = T(u)
		if uint64(*v) != u || *v < 0 {
			f.in.fail("number %d is too large", u)
		}
	}
}

// Int passes times and other numbers with a sign.
func (f *Fields) Int(vs ...*int64) {
	for _, v := range vs {
		f.Delta(v, 0)
	}
}

// Signed passes numbers that may be negative.
func (f *Fields) Signed(vs ...*int) {
	for _, v := range vs {
		n := int64(*v)
		f.Int(&n)
		if f.in != nil {
			*v = int(n)
		}
	}
}

// Delta passes a number as its difference from to, which the reader already knows.
func (f *Fields) Delta(v *int64, to int64) {
	if f.in == nil {
		f.out = binary.AppendVarint(f.out, *v-to)
		return
	}
	*v = to + f.in.varint()
}

// Bool passes a flag.
func (f *Fields) Bool(v *bool) {
	n := uint8(0)
	if *v {
		n = 1
	}

	Uint(f, &n)
	if n > 1 {
		f.Fail("flag %d", n)
	}

	if f.in != nil { // writing must not store to *v, which other goroutines may be reading
		*v = n == 1
	}
}

// Text passes a string of at most limit bytes. Writing truncates a longer one, so use it for messages to users, or
// check the length first.
func (f *Fields) Text(v *string, limit int, what string) {
	if f.in == nil {
		f.out = appendString(f.out, (*v)[:min(len(*v), limit)])
		return
	}
	// The comparison saves an allocation when a reused record already has the value.
	if text := f.in.bytes(limit, what); string(text) != *v {
		*v = string(text)
	}
}

// String passes strings of any length.
func (f *Fields) String(vs ...*string) {
	for _, v := range vs {
		f.Text(v, math.MaxInt, "text")
	}
}

// Bytes passes bytes with their length. After reading they alias the record.
func (f *Fields) Bytes(b *[]byte) {
	if f.in == nil {
		f.out = append(binary.AppendUvarint(f.out, uint64(len(*b))), *b...)
		return
	}
	*b = f.in.bytes(math.MaxInt, "data")
}

// Nested passes a record with its length.
func (f *Fields) Nested(what string, x Record) {
	var b []byte
	if f.in == nil {
		b = AppendRecord(nil, x)
	}
	f.Bytes(&b)
	if f.in != nil && f.in.err == nil {
		f.in.err = ReadRecord(b, what, x)
	}
}

// More reports whether optional trailing fields follow. When writing it returns has, and when reading, whether any
// input is left.
func (f *Fields) More(has bool) bool {
	if f.in == nil {
		return has
	}
	return f.in.err == nil && f.in.left() > 0
}

// Strings passes a list of strings.
func (f *Fields) Strings(list *[]string) {
	List(f, list, math.MaxInt, "texts", func(s *string) { f.String(s) })
}

// Fixed passes exactly len(b) bytes, without a length.
func (f *Fields) Fixed(b []byte) {
	if f.in == nil {
		f.out = append(f.out, b...)
		return
	}
	copy(b, f.in.take(len(b)))
}

// Rest passes bytes up to the end of the record. After reading they alias it.
func (f *Fields) Rest(b *[]byte) {
	if f.in == nil {
		f.out = append(f.out, *b...)
		return
	}
	*b = f.in.take(f.in.left())
}

// length passes how many elements follow.
func (f *Fields) length(have, limit int, what string) int {
	if f.in != nil {
		return f.in.count(limit, what)
	}
	if have > limit {
		f.Fail("%d %s, at most %d are allowed", have, what, limit)
	}
	f.out = binary.AppendUvarint(f.out, uint64(have))
	return have
}

// List passes the length of a list, and calls each to pass its elements. Reading fails beyond limit elements. Writing
// does not check the limit.
func List[T any](f *Fields, list *[]T, limit int, what string, each func(*T)) {
	if f.in == nil {
		f.out = binary.AppendUvarint(f.out, uint64(len(*list)))
		for i := range *list {
			each(&(*list)[i])
		}
		return
	}

	n := f.in.count(limit, what)
	if f.reuse && n <= cap(*list) {
		*list = (*list)[:n]
		for i := range *list {
			each(&(*list)[i])
		}
		return
	}

	if n > 0 {
		*list = make([]T, 0, min(n, 1024)) // a short input must not allocate much memory by claiming a large count
	}
	for i := 0; i < n && f.in.err == nil; i++ {
		// The element is read in place, which saves an allocation. It joins the list only afterwards.
		var zero T
		longer := append(*list, zero)
		each(&longer[i])
		*list = longer
	}
}
