package agg

import (
	"cmp"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// cells stores one nullable value of a type for each index, without a pointer per index. Only the slice for the type's
// storage is used, and an element is meaningless unless has is true for it.
type cells struct {
	typ column.Type
	has []bool
	i64 []int64
	f64 []float64
	dec []column.Decimal128
	raw blobs // strings, and encoded nested values
}

func newCells(t column.Type) cells { return cells{typ: t} }

func (c *cells) grow(n int) {
	c.has = growTo(c.has, n)
	switch c.typ.Kind.Storage() {
	case column.StoreI64:
		c.i64 = growTo(c.i64, n)
	case column.StoreF64:
		c.f64 = growTo(c.f64, n)
	case column.StoreDec:
		c.dec = growTo(c.dec, n)
	case column.StoreDict, column.StoreAny:
		c.raw.grow(n)
	}
}

// set stores a row of col at index i. A NULL clears the cell.
func (c *cells) set(i int32, col *column.Column, row int) {
	if col.IsNull(row) {
		c.clear(i)
		return
	}

	c.has[i] = true
	switch c.typ.Kind.Storage() {
	case column.StoreI64:
		c.i64[i] = col.I64[row]
	case column.StoreF64:
		c.f64[i] = col.F64[row]
	case column.StoreDec:
		c.dec[i] = col.Dec[row]
	case column.StoreDict:
		c.raw.set(int(i), stringBytes(col.Str(row)))
	case column.StoreAny:
		c.raw.set(int(i), codec.AppendValue(nil, c.typ, col.Any[row]))
	}
}

// copy stores cell j of o at index i.
func (c *cells) copy(i int32, o *cells, j int32) {
	if !o.has[j] {
		c.clear(i)
		return
	}

	c.has[i] = true
	switch c.typ.Kind.Storage() {
	case column.StoreI64:
		c.i64[i] = o.i64[j]
	case column.StoreF64:
		c.f64[i] = o.f64[j]
	case column.StoreDec:
		c.dec[i] = o.dec[j]
	case column.StoreDict, column.StoreAny:
		c.raw.set(int(i), o.raw.get(int(j)))
	}
}

func (c *cells) clear(i int32) {
	c.has[i] = false
	if len(c.raw.refs) > 0 {
		c.raw.clear(int(i))
	}
}

func (c *cells) datum(i int32) column.Datum {
	if !c.has[i] {
		return column.NullDatum
	}
	switch c.typ.Kind.Storage() {
	case column.StoreI64:
		return column.I64(c.i64[i])
	case column.StoreF64:
		return column.F64(c.f64[i])
	case column.StoreDec:
		return column.Datum{Dec: c.dec[i]}
	case column.StoreDict:
		return column.Str(string(c.raw.get(int(i))))
	case column.StoreAny:
		return readKept(c.typ, c.raw.get(int(i)))
	}
	return column.NullDatum
}

func (c *cells) appendTo(i int32, out *column.Column) {
	switch {
	case !c.has[i]:
		out.AppendNull()
	case c.typ.Kind.Storage() == column.StoreDict:
		out.AppendBytes(c.raw.get(int(i)))
	default:
		out.Append(c.datum(i))
	}
}

// appendAll is appendTo for a list of indexes.
func (c *cells) appendAll(list []int32, out *column.Column) {
	if c.typ.Kind.Storage() != column.StoreI64 {
		for _, i := range list {
			c.appendTo(i, out)
		}
		return
	}

	n := out.Len()
	for k, i := range list {
		out.I64 = append(out.I64, c.i64[i])
		if !c.has[i] {
			out.I64[n+k] = 0
			out.SetNull(n + k)
		}
	}
	out.SetLen(n + len(list))
}

// compare compares the value at index i with a row of col. Neither may be NULL.
func (c *cells) compare(i int32, col *column.Column, row int) int {
	switch c.typ.Kind.Storage() {
	case column.StoreI64:
		return cmp.Compare(c.i64[i], col.I64[row])
	case column.StoreF64:
		return column.CompareFloat(c.f64[i], col.F64[row])
	case column.StoreDec:
		return c.dec[i].Compare(col.Dec[row])
	case column.StoreDict:
		return cmp.Compare(c.raw.str(int(i)), col.Str(row))
	}
	return column.Compare(c.typ, c.datum(i), col.Datum(row))
}

// compareCell compares the value at index i with cell j of o. Neither may be NULL.
func (c *cells) compareCell(i int32, o *cells, j int32) int {
	switch c.typ.Kind.Storage() {
	case column.StoreI64:
		return cmp.Compare(c.i64[i], o.i64[j])
	case column.StoreF64:
		return column.CompareFloat(c.f64[i], o.f64[j])
	case column.StoreDec:
		return c.dec[i].Compare(o.dec[j])
	case column.StoreDict:
		return cmp.Compare(c.raw.str(int(i)), o.raw.str(int(j)))
	}
	return column.Compare(c.typ, c.datum(i), o.datum(j))
}

// encode appends the first n cells: the column has, and then only the values that are present.
func (c *cells) encode(dst []byte, n int) []byte {
	dst = appendColumn(dst, c.has[:n])
	switch c.typ.Kind.Storage() {
	case column.StoreI64:
		return appendColumn(dst, presentValues(c.i64, c.has[:n]))
	case column.StoreF64:
		return appendColumn(dst, presentValues(c.f64, c.has[:n]))
	case column.StoreDec:
		return appendColumn(dst, presentValues(c.dec, c.has[:n]))
	case column.StoreDict, column.StoreAny:
		raw := make([][]byte, 0, n)
		for i := range n {
			if c.has[i] {
				raw = append(raw, c.raw.get(i))
			}
		}
		return appendColumn(dst, raw)
	}
	return dst
}

// presentValues returns the elements of v for which has is true. The others may be stale, and must not be encoded.
func presentValues[T any](v []T, has []bool) []T {
	out := make([]T, 0, len(has))
	for i, ok := range has {
		if ok {
			out = append(out, v[i])
		}
	}
	return out
}

func (c *cells) decode(r *codec.Reader, n int) {
	*c = newCells(c.typ)
	has := readColumn[bool](r, n)
	present := 0
	for _, ok := range has {
		if ok {
			present++
		}
	}

	switch c.typ.Kind.Storage() {
	case column.StoreI64:
		scatter(&c.i64, readColumn[int64](r, present), has)
	case column.StoreF64:
		scatter(&c.f64, readColumn[float64](r, present), has)
	case column.StoreDec:
		scatter(&c.dec, readColumn[column.Decimal128](r, present), has)
	case column.StoreDict, column.StoreAny:
		c.decodeTexts(r, readColumn[[]byte](r, present), has)
	}

	if r.Err() == nil {
		c.has = has
	}
}

// decodeTexts stores the decoded strings or nested values in the cells that have one. It validates nested values, so
// that readKept cannot fail later.
func (c *cells) decodeTexts(r *codec.Reader, texts [][]byte, has []bool) {
	c.raw.grow(len(has))
	for i, ok := range has {
		if !ok || r.Err() != nil {
			continue
		}
		if c.typ.Kind.Storage() == column.StoreAny {
			v := codec.NewReader(texts[0], "nested value")
			v.Value(c.typ)
			if v.End() != nil {
				r.Fail("%v", v.End())
			}
		}
		c.raw.set(i, texts[0])
		texts = texts[1:]
	}
}

// readKept decodes a value that codec.AppendValue has written to an arena.
func readKept(t column.Type, b []byte) column.Datum {
	r := codec.NewReader(b, "kept value")
	d := r.Value(t)
	if r.Err() != nil { // An arena holds only values that were encoded here, or validated when they were decoded.
		panic("agg: " + r.Err().Error())
	}
	return d
}

// scatter is the inverse of presentValues. It distributes v over the indexes for which has is true.
func scatter[T any](dst *[]T, v []T, has []bool) {
	*dst = make([]T, len(has))
	for i, ok := range has {
		if ok && len(v) > 0 {
			(*dst)[i] = v[0]
			v = v[1:]
		}
	}
}

func (c *cells) bytes() int {
	return len(c.has)*c.width() + c.raw.live()
}

// width returns the bytes per cell, including its has flag but not the contents of a string.
func (c *cells) width() int {
	switch c.typ.Kind.Storage() {
	case column.StoreNone:
		return 1
	case column.StoreDec:
		return 17
	}
	return 9
}
