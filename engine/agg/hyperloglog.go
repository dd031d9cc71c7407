package agg

import (
	"math"
	"math/bits"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
)

// maxPrecision limits a HyperLogLog to 2^16 one-byte registers per group.
const maxPrecision = 16

// bindHLL binds approx_count_distinct. It derives the precision from the relative standard deviation.
func bindHLL(c *call) (Func, error) {
	rsd := 0.05
	if len(c.args) == 2 {
		if err := c.double(1); err != nil {
			return nil, err
		}
		d, err := c.constant(1, "relative standard deviation")
		if err != nil {
			return nil, err
		}
		rsd = d.F
	}

	p := int(math.Ceil(2 * math.Log(1.106/rsd) / math.Log(2)))
	if !(rsd > 0) || p < 4 || p > maxPrecision {
		return nil, analysisError("DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE", "42K09",
			"the relative standard deviation of %s must be between 0.0044 and 0.39, not %v", c.name, rsd)
	}
	return c.fn(column.Of(column.BigInt), func() Accumulator { return &hllAcc{p: p} })
}

// hllAcc counts distinct values with HyperLogLog, using the same hash and registers as Spark. A group gets its slab of
// registers with its first value.
type hllAcc struct {
	p    int     // the precision: a slab has 2^p registers
	slab []int32 // per group, the number of its slab + 1, or 0 if it has none
	regs []uint8 // all slabs, one after another
	free []int32 // slabs of cleared groups, numbered as in slab
}

func (a *hllAcc) Grow(n int) { a.slab = growTo(a.slab, n) }

func (a *hllAcc) Add(_ *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	const sparkSeed = 42
	arg := args[0]
	for i, g := range groups {
		row := rowAt(sel, i)
		if arg.IsNull(row) {
			continue
		}

		// The top p bits of the hash select a register, which keeps the highest rank: the position of the first 1 in
		// the rest. The extra 1 bit just after the rest limits the rank if the rest is all zeros.
		x := hashValue(arg, row, sparkSeed)
		r := a.registers(g)
		rank := uint8(bits.LeadingZeros64(x<<a.p|1<<(a.p-1)) + 1)
		if at := x >> (64 - a.p); rank > r[at] {
			r[at] = rank
		}
	}
}

// registers returns the registers of a group, and allocates them if it has none.
func (a *hllAcc) registers(g int32) []uint8 {
	m := 1 << a.p
	if a.slab[g] == 0 {
		if n := len(a.free); n > 0 {
			a.slab[g] = a.free[n-1]
			a.free = a.free[:n-1]
			clear(a.regs[int(a.slab[g]-1)*m:][:m])
		} else {
			a.slab[g] = int32(len(a.regs)/m) + 1
			a.regs = growTo(a.regs, len(a.regs)+m)
		}
	}
	return a.regs[int(a.slab[g]-1)*m:][:m]
}

func (a *hllAcc) Merge(into int32, other Accumulator, from int32) error {
	o := other.(*hllAcc)
	if o.slab[from] == 0 {
		return nil
	}
	r := a.registers(into)
	for i, v := range o.registers(from) {
		r[i] = max(r[i], v)
	}
	return nil
}

func (a *hllAcc) Value(group int32, out *column.Column) error {
	if a.slab[group] == 0 {
		out.AppendI64(0)
		return nil
	}
	out.AppendI64(int64(math.Round(estimate(a.registers(group), a.p))))
	return nil
}

// linearBelow holds, for each precision from 4 on, the estimate up to which linear counting is more accurate. The
// values are the thresholds of the HLL++ paper.
var linearBelow = [...]float64{10, 20, 40, 80, 220, 400, 900, 1800, 3100, 6500, 15500, 20000, 50000}

// estimate returns the number of distinct values. It uses linear counting for small numbers, and otherwise Ertl's
// improved estimator, which needs no table of biases.
func estimate(regs []uint8, p int) float64 {
	m := float64(len(regs))
	// hist counts the registers of each rank, and inverse is the sum of 2^-rank.
	var hist [66]float64
	inverse := 0.0
	for _, r := range regs {
		hist[min(int(r), 65)]++
		inverse += math.Ldexp(1, -int(r))
	}

	// While some registers are empty, use linear counting if either it or the classic estimate is small.
	if hist[0] > 0 {
		linear := m * math.Log(m/hist[0])
		alpha := 0.7213 / (1 + 1.079/m)
		if linear <= linearBelow[p-4] || alpha*m*m/inverse <= 2.5*m {
			return linear
		}
	}

	// Ertl's estimator. A hash has q bits for the rank, so a register of rank q+1 is saturated.
	q := 64 - p
	z := m * tau((m-hist[q+1])/m)
	for k := q; k >= 1; k-- {
		z = 0.5 * (z + hist[k])
	}
	z += m * sigma(hist[0]/m)
	return m * m / (2 * math.Ln2 * z)
}

// sigma is the series with which Ertl's estimator corrects for empty registers.
func sigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}

	y := 1.0
	z := x
	for {
		x = float64(x * x)
		before := z
		z += float64(x * y)
		y += y
		if z == before {
			return z
		}
	}
}

// tau is the series with which Ertl's estimator corrects for saturated registers.
func tau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}

	y := 1.0
	z := 1 - x
	for {
		x = math.Sqrt(x)
		before := z
		y *= 0.5
		z -= float64(float64((1-x)*(1-x)) * y)
		if z == before {
			return z / 3
		}
	}
}

func (a *hllAcc) Clear(group int32) {
	if a.slab[group] != 0 {
		a.free = append(a.free, a.slab[group])
		a.slab[group] = 0
	}
}

func (a *hllAcc) Bytes() int { return 4*len(a.slab) + len(a.regs) - len(a.free)<<a.p }

func (a *hllAcc) Encode(dst []byte, n int) []byte {
	for g := range int32(n) {
		if a.slab[g] == 0 {
			dst = codec.AppendBytes(dst, nil)
			continue
		}
		dst = codec.AppendBytes(dst, a.registers(g))
	}
	return dst
}

func (a *hllAcc) Decode(r *codec.Reader, n int) {
	*a = hllAcc{p: a.p}
	for g := 0; g < n && r.Err() == nil; g++ {
		a.Grow(g + 1)
		switch b := r.Bytes(); len(b) {
		case 0:
		case 1 << a.p:
			copy(a.registers(int32(g)), b)
		default:
			r.Fail("registers of another precision")
		}
	}
}
