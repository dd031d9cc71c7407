package agg

import (
	"fmt"
	"slices"

	"signalbox/engine/column"
)

// copier is an accumulator that can copy a range of groups directly, without merging them one by one.
type copier interface {
	Accumulator
	// copyRange copies groups from..from+n-1 of o to groups at..at+n-1.
	copyRange(at int, o Accumulator, from, n int)
}

// CopyGroups copies groups from..from+n-1 of src to groups at..at+n-1 of dst. Both accumulators must come from the same
// Func and have these groups, and the groups of dst must be empty.
func CopyGroups(dst Accumulator, at int, src Accumulator, from, n int) error {
	if c, ok := dst.(copier); ok {
		c.copyRange(at, src, from, n)
		return nil
	}
	for i := range n {
		if err := dst.Merge(int32(at+i), src, int32(from+i)); err != nil {
			return fmt.Errorf("agg: copying group %d: %w", from+i, err)
		}
	}
	return nil
}

// copyRange copies fixed-size values in bulk, and strings and nested values one by one.
func (c *cells) copyRange(at int, from part, first, n int) {
	o := from.(*cells)
	if len(o.raw.refs) > 0 {
		for i := range n {
			c.copy(int32(at+i), o, int32(first+i))
		}
		return
	}

	copy(c.has[at:at+n], o.has[first:first+n])
	switch c.typ.Kind.Storage() {
	case column.StoreI64:
		copy(c.i64[at:at+n], o.i64[first:first+n])
	case column.StoreF64:
		copy(c.f64[at:at+n], o.f64[first:first+n])
	case column.StoreDec:
		copy(c.dec[at:at+n], o.dec[first:first+n])
	}
}

// copyRange copies the levels unchanged. Merging them would lose sketch.odd, which says which half a level drops next.
func (a *sketchAcc) copyRange(at int, other Accumulator, from, n int) {
	for i, x := range other.(*sketchAcc).s[from : from+n] {
		levels := make([][]float64, len(x.levels))
		for l, vs := range x.levels {
			levels[l] = slices.Clone(vs)
		}
		a.s[at+i] = sketch{levels: levels, odd: slices.Clone(x.odd), n: x.n}
	}
}
