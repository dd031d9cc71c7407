package joinside

import (
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"reflect"
	"sync"
	"weak"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
)

// Pool lets the engine of a node, its plans and its branches share prepared sides. It holds only weak pointers, so it
// keeps no side alive. The zero value is ready to use, and a Pool is safe for concurrent use.
type Pool struct {
	mu    sync.Mutex
	slots map[Digest]weak.Pointer[Slot]
}

// Slot returns the slot for the side with a digest, and creates it if necessary. The slot stays in the pool for as long
// as a caller holds it.
func (p *Pool) Slot(id Digest) *Slot {
	p.mu.Lock()
	defer p.mu.Unlock()

	if s := p.slots[id].Value(); s != nil {
		return s
	}

	if p.slots == nil {
		p.slots = map[Digest]weak.Pointer[Slot]{}
	}
	maps.DeleteFunc(p.slots, func(_ Digest, s weak.Pointer[Slot]) bool { return s.Value() == nil })
	s := new(Slot)
	p.slots[id] = weak.Make(s)
	return s
}

// Slot holds a side once it is built.
type Slot struct {
	mu   sync.Mutex
	side *Side // never handed out; callers get copies
}

// Get returns a copy of the side. The first caller builds the side while the others wait. If build panics, the next
// caller builds it.
func (s *Slot) Get(build func() *Side) *Side {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.side == nil {
		s.side = build()
	}
	return s.side.Copy()
}

// Digest is a hash that identifies content. It is meaningful only within one process.
type Digest [sha256.Size]byte

// DigestRows hashes the rows of a table, in their order.
func DigestRows(rows *column.Batch) Digest {
	const piece = 8192 // rows that are encoded at once
	h := sha256.New()
	var encoder codec.RowEncoder
	var text []byte
	for from := 0; from < rows.Len; from += piece {
		text = encoder.AppendRows(text[:0], rows.Slice(from, min(from+piece, rows.Len)))
		h.Write(text)
	}
	return Digest(h.Sum(nil))
}

// Digest identifies what a side computes. Its plan must not be recursive.
func (s Spec) Digest() Digest {
	h := sha256.New()
	describe(h, reflect.ValueOf(s))
	return Digest(h.Sum(nil))
}

// Over combines the digest of a Spec with a feature level and the digests of its tables. The result identifies the
// Side.
func (d Digest) Over(level int, tables []Digest) Digest {
	return sha256.Sum256(fmt.Append(nil, d, level, tables))
}

// describe writes the value recursively, with every exported field, as input for a hash. The text of a plan would not
// do, because it omits some fields, such as the rows of VALUES.
func describe(w io.Writer, v reflect.Value) {
	if !v.IsValid() {
		fmt.Fprint(w, "nil ")
		return
	}

	switch x := v.Interface().(type) {
	case expr.Expr:
		fmt.Fprintf(w, "%q %q ", x.String(), x.Type().String())
		return
	case agg.Func:
		fmt.Fprintf(w, "%T %q ", x, x.Name())
		return
	}

	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		describe(w, v.Elem())
	case reflect.Struct:
		fmt.Fprintf(w, "%s ", v.Type())
		for field, value := range v.Fields() {
			if field.IsExported() {
				describe(w, value)
			}
		}
	case reflect.Slice, reflect.Array:
		fmt.Fprintf(w, "[%d] ", v.Len())
		for i := range v.Len() {
			describe(w, v.Index(i))
		}
	default:
		fmt.Fprintf(w, "%#v ", v.Interface())
	}
}
