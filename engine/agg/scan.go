package agg

import (
	"math"
	"math/bits"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/pack"
	"signalbox/engine/expr"
)

// Folder is the part of an Accumulator that one pass over bounded input needs.
type Folder interface {
	Grow(n int)
	Add(ctx *expr.Context, groups []int32, args []*column.Column, sel []int32)
	Value(group int32, out *column.Column) error
	Bytes() int
}

// ForScan is like f.New, for a long scan whose state is never merged or stored. Exact percentiles then compress their
// values, and DISTINCT grows in larger steps.
func ForScan(f Func) Folder {
	switch f := f.(type) {
	case *percentileFunc:
		return &packedPercentile{percentileFunc: f}
	case *distinctFunc:
		acc := f.New().(*distinctAcc)
		acc.bounded = true
		return acc
	}
	return f.New()
}

// percentileFunc is an exact percentile of DOUBLE values.
type percentileFunc struct {
	Func
	arg         int       // the index of the value argument
	ps          []float64 // the percentages
	array, desc bool      // the result is an array; the values are sorted in descending order
	pick        func(sorted []float64, p float64) float64
}

// percentileFn returns the Func of an exact percentile. For DOUBLE values it is a *percentileFunc, which ForScan
// recognizes.
func (c *call) percentileFn(t column.Type, p percentileFunc) (_ Func, err error) {
	p.Func, err = c.listFn(t, p.arg, 1, percentileOf(p.ps, p.array, p.desc, p.pick))
	if err != nil || c.args[p.arg].Type().Kind != column.Double {
		return p.Func, err
	}
	return &p, nil
}

// packedPercentile keeps all values compressed, and unpacks one group at a time.
type packedPercentile struct {
	*percentileFunc
	groups         []packedFloats
	bytes, largest int       // the memory of all values, and the highest number of blocks in one group
	scratch        []byte    // the buffer for compressing a block
	values         []float64 // the buffer for unpacking a group, sized by the first call of Value
}

// packedFloats holds the values of one group.
type packedFloats struct {
	blocks [][]byte  // compressed blocks of pack.BlockLen values each
	open   []float64 // the values that do not fill a block yet
}

func (a *packedPercentile) Grow(n int) { a.groups = growTo(a.groups, n) }

// Bytes includes what Value will need for the largest group.
func (a *packedPercentile) Bytes() int {
	return a.bytes + 2*sliceBytes*len(a.groups) + 8*pack.BlockLen*a.largest
}

// sliceBytes is the size of a slice header.
const sliceBytes = 24

func (a *packedPercentile) Add(_ *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	c := args[a.arg]
	nulls := c.HasNulls()
	for i, id := range groups {
		row := rowAt(sel, i)
		g := &a.groups[id]
		if nulls && c.IsNull(row) {
			continue
		}

		room := cap(g.open)
		g.open = append(g.open, c.F64[row])
		a.bytes += 8 * (cap(g.open) - room)

		if len(g.open) == pack.BlockLen {
			a.scratch = pack.AppendFloats(a.scratch[:0], g.open)
			g.blocks = append(g.blocks, slices.Clone(a.scratch))
			g.open = g.open[:0]
			a.bytes = a.bytes + sliceBytes + len(a.scratch)
			a.largest = max(a.largest, len(g.blocks))
		}
	}
}

func (a *packedPercentile) Value(group int32, out *column.Column) error {
	if a.values == nil {
		a.values = make([]float64, (a.largest+1)*pack.BlockLen)
	}

	g := &a.groups[group]
	for i, b := range g.blocks {
		if _, err := pack.Floats(b, a.values[i*pack.BlockLen:][:pack.BlockLen]); err != nil {
			return err
		}
	}
	values := append(a.values[:len(g.blocks)*pack.BlockLen], g.open...)
	if len(values) == 0 {
		out.AppendNull()
		return nil
	}

	// pick reads only the values around index (n-1)*p, so only those ranks have to be in their sorted positions.
	var ranks []int
	for _, p := range a.ps {
		at := int(float64(len(values)-1) * p)
		if a.desc {
			at = len(values) - 1 - at
		}
		ranks = append(ranks, at-1, at, at+1)
	}

	// Move the NaNs to the end, where they sort, and order the rest.
	numbers := len(values)
	for i := numbers - 1; i >= 0; i-- {
		if math.IsNaN(values[i]) {
			numbers--
			values[i], values[numbers] = values[numbers], values[i]
		}
	}
	selectRanks(values, 0, numbers, ranks, 2*bits.Len(uint(numbers)))
	if a.desc {
		slices.Reverse(values)
	}

	results := make([]float64, len(a.ps))
	for i, p := range a.ps {
		results[i] = a.pick(values, p)
	}
	appendDoubles(out, results, a.array)
	return nil
}

// selectRanks partially sorts v[from:to], so that the elements at the given ranks are in their sorted positions. It is
// a quicksort that skips partitions without a wanted rank, and falls back to slices.Sort after depth levels.
func selectRanks(v []float64, from, to int, ranks []int, depth int) {
	if !slices.ContainsFunc(ranks, func(r int) bool { return from <= r && r < to }) {
		return
	}
	if to-from < 32 || depth == 0 {
		slices.Sort(v[from:to])
		return
	}

	// Partition around the median of three.
	i, j := from, to-1
	pivot := max(min(v[i], v[j]), min(max(v[i], v[j]), v[(i+j)/2]))
	for i <= j {
		for v[i] < pivot {
			i++
		}
		for v[j] > pivot {
			j--
		}
		if i <= j {
			v[i], v[j] = v[j], v[i]
			i, j = i+1, j-1
		}
	}

	selectRanks(v, from, j+1, ranks, depth-1)
	selectRanks(v, i, to, ranks, depth-1)
}
