package codec

import "fmt"

// Fields either writes or reads the fields of a value, so that one list of fields defines both directions of an
// encoding. To pass a field is to write it or read it, depending on the direction.
type Fields struct {
	W *Writer
	R *Reader // nil when writing
}

// Appended appends to dst what pass writes.
func Appended(dst []byte, pass func(f *Fields)) []byte {
	w := Writer{buf: dst}
	pass(&Fields{W: &w})
	return w.buf
}

// Pass writes or reads the values that vs point to, each encoded according to its type. An int or int32 must not be
// negative, while an int64 is signed. A []byte that was read aliases the input.
func (f *Fields) Pass(vs ...any) {
	for _, v := range vs {
		switch v := v.(type) {
		case *bool:
			writeOrRead(f, v, (*Writer).Bool, (*Reader).Bool)
		case *uint8:
			writeOrRead(f, v, func(w *Writer, x byte) { w.put(append(w.buf, x)) }, (*Reader).Byte)
		case *int:
			writeOrRead(f, v, (*Writer).Int, (*Reader).Int)
		case *int32:
			As[int](f, v)
		case *int64:
			writeOrRead(f, v, (*Writer).Varint, (*Reader).Varint)
		case *uint32:
			As[uint64](f, v)
		case *uint64:
			writeOrRead(f, v, (*Writer).Uvarint, (*Reader).Uvarint)
		case *string:
			writeOrRead(f, v, (*Writer).String, (*Reader).String)
		case *[]byte:
			writeOrRead(f, v, (*Writer).Bytes, (*Reader).Bytes)
		case *[16]byte:
			writeOrRead(f, v, func(w *Writer, x [16]byte) { w.put(append(w.buf, x[:]...)) }, (*Reader).Hash)
		case *[]uint64:
			writeOrRead(f, v, (*Writer).Words, (*Reader).Words)
		case *[]int32:
			List(f, v, func(x *int32) { f.Pass(x) })
		case *[]string:
			List(f, v, func(x *string) { f.Pass(x) })
		default:
			panic(fmt.Sprintf("codec: no field is a %T", v))
		}
	}
}

// writeOrRead writes *v or reads into it, depending on the direction of f.
func writeOrRead[T any](f *Fields, v *T, write func(*Writer, T), read func(*Reader) T) {
	if f.R == nil {
		write(f.W, *v)
	} else {
		*v = read(f.R)
	}
}

// As passes integers of type T with the encoding of type N.
func As[N, T int | int32 | int64 | uint32 | uint64](f *Fields, vs ...*T) {
	for _, v := range vs {
		n := N(*v)
		f.Pass(&n)
		// Do not assign when writing, because other goroutines may be reading the value.
		if f.R != nil {
			*v = T(n)
		}
	}
}

// List passes a list, whose elements take at least one byte each.
func List[T any](f *Fields, l *[]T, each func(x *T)) {
	if f.R == nil {
		f.W.Int(len(*l))
		for i := range *l {
			each(&(*l)[i])
		}
		return
	}
	*l = nil
	for n := f.R.Count(); n > 0 && f.R.Err() == nil; n-- {
		*l = append(*l, *new(T))
		each(&(*l)[len(*l)-1])
	}
}

// Maybe passes an optional value: a flag that says whether *p is set, and then the value if it is.
func Maybe[T any](f *Fields, p **T, each func(x *T)) {
	there := *p != nil
	f.Pass(&there)
	if !there {
		return
	}
	if f.R != nil {
		*p = new(T)
	}
	each(*p)
}
