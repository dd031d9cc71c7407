package column

import (
	"slices"

	"signalbox/internal/lists"
)

// Clone copies the values; the dictionary is shared.
func (c *Column) Clone() *Column {
	out := *c
	out.Nulls = slices.Clone(c.Nulls)
	out.I64 = slices.Clone(c.I64)
	out.F64 = slices.Clone(c.F64)
	out.Codes = slices.Clone(c.Codes)
	out.Dec = slices.Clone(c.Dec)
	out.Any = slices.Clone(c.Any)
	return &out
}

// Slice copies the rows [from, to). The dictionaries are shared.
func (b *Batch) Slice(from, to int) *Batch {
	rows := make([]int32, 0, to-from)
	for i := from; i < to; i++ {
		rows = append(rows, int32(i))
	}
	return b.Pick(rows)
}

// Pick copies the listed rows. The dictionaries are shared.
func (b *Batch) Pick(rows []int32) *Batch {
	out := &Batch{Schema: b.Schema, Len: len(rows), Cols: make([]*Column, len(b.Cols))}
	for i, c := range b.Cols {
		if c != nil {
			out.Cols[i] = New(c.Type, len(rows))
			out.Cols[i].Take(c, rows)
		}
	}
	return out
}

// Extend appends all rows of a batch with the same columns. A column that is nil in either batch becomes nil in b.
func (b *Batch) Extend(more *Batch) {
	for i, c := range b.Cols {
		if c == nil || more.Cols[i] == nil {
			b.Cols[i] = nil
			continue
		}
		c.Extend(more.Cols[i])
	}
	b.Len += more.Len
}

// Extend appends all values of a column of the same type, or of one that has only NULLs.
func (c *Column) Extend(src *Column) {
	if src.Type.Kind == Void || (src.Dict != nil && src.Dict.Len() == 0) {
		c.AppendNulls(src.n)
		return
	}
	if src.n == 1 && !src.IsNull(0) { // Devices mostly send one row at a time.
		c.AppendFrom(src, 0)
		return
	}

	before := c.n
	c.n += src.n
	switch c.Type.Kind.Storage() {
	case StoreI64:
		c.I64 = append(c.I64, src.I64[:src.n]...)
	case StoreF64:
		c.F64 = append(c.F64, src.F64[:src.n]...)
	case StoreDict:
		if c.Dict == src.Dict {
			c.Codes = append(c.Codes, src.Codes[:src.n]...)
			break
		}
		// Translate the codes row by row if src has fewer rows than strings, and otherwise each string once.
		if src.Dict.Len() > src.n {
			for _, code := range src.Codes[:src.n] {
				c.Codes = append(c.Codes, c.Dict.CodeOf(src.Dict, code))
			}
			break
		}
		codes := make([]uint32, src.Dict.Len())
		for i := range codes {
			codes[i] = c.Dict.CodeOf(src.Dict, uint32(i))
		}
		for _, code := range src.Codes[:src.n] {
			c.Codes = append(c.Codes, codes[code])
		}
	case StoreDec:
		c.Dec = append(c.Dec, src.Dec[:src.n]...)
	case StoreAny:
		c.Any = append(c.Any, src.Any[:src.n]...)
	}

	for i := range min(src.n, 64*len(src.Nulls)) {
		if src.IsNull(i) {
			c.SetNull(before + i)
		}
	}
}

// Reserve makes room for n more rows. Unlike append it doubles the capacity, so a long batch is copied less often.
func (b *Batch) Reserve(n int) {
	for _, c := range b.Cols {
		if c == nil {
			continue
		}
		switch c.Type.Kind.Storage() {
		case StoreI64:
			c.I64 = lists.Reserve(c.I64, n)
		case StoreF64:
			c.F64 = lists.Reserve(c.F64, n)
		case StoreDict:
			c.Codes = lists.Reserve(c.Codes, n)
		case StoreDec:
			c.Dec = lists.Reserve(c.Dec, n)
		case StoreAny:
			c.Any = lists.Reserve(c.Any, n)
		}
	}
}

// Gather replaces the contents of dst by the listed rows of c, where row -1 is NULL. dst must be empty or have the same
// type. The dictionary is shared.
func (c *Column) Gather(dst *Column, rows []int32) {
	dst.Type = c.Type
	dst.Dict = c.Dict
	dst.n = len(rows)

	switch c.Type.Kind.Storage() {
	case StoreI64:
		dst.I64 = gather(dst.I64, c.I64, rows)
	case StoreF64:
		dst.F64 = gather(dst.F64, c.F64, rows)
	case StoreDict:
		dst.Codes = gather(dst.Codes, c.Codes, rows)
		// A NULL row has code 0, which must exist in the dictionary.
		if c.Dict == nil || c.Dict.Len() == 0 {
			dst.Dict = NewDict()
			dst.Dict.Code("")
		}
	case StoreDec:
		dst.Dec = gather(dst.Dec, c.Dec, rows)
	case StoreAny:
		dst.Any = gather(dst.Any, c.Any, rows)
	}

	clear(dst.Nulls)
	for i, r := range rows {
		if r < 0 || c.IsNull(int(r)) {
			dst.SetNull(i)
		}
	}
}

func gather[T any](buf, src []T, rows []int32) []T {
	buf = slices.Grow(buf[:0], len(rows))[:len(rows)]
	var none T
	for i, r := range rows {
		buf[i] = none
		if r >= 0 {
			buf[i] = src[r]
		}
	}
	return buf
}

// Frozen returns a view of the column for a reader that runs concurrently with a writer that only adds to the
// dictionary. The view shares the values, and does not see strings that are added later.
func (c *Column) Frozen() *Column {
	out := *c
	if c.Dict != nil {
		out.Dict = DictOf(slices.Clip(c.Dict.Values))
	}
	return &out
}

// Frozen returns a view of the batch in which every column is frozen; see Column.Frozen.
func (b *Batch) Frozen() *Batch {
	out := &Batch{Schema: b.Schema, Len: b.Len, Cols: make([]*Column, len(b.Cols))}
	for i, c := range b.Cols {
		if c != nil {
			out.Cols[i] = c.Frozen()
		}
	}
	return out
}
