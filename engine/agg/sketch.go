package agg

import (
	"encoding/binary"
	"math"
	"math/big"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/decimal"
	"signalbox/engine/expr"
)

// maxAccuracy limits the accuracy of percentile_approx. A group keeps up to 4 × accuracy values for each doubling of
// its rows beyond that number.
const maxAccuracy = 1 << 20

func bindPercentileApprox(c *call) (Func, error) {
	t := c.args[0].Type()
	switch {
	case t.Kind.IsNumeric(), t.Kind == column.Date, t.Kind == column.Timestamp, t.Kind == column.TimestampNTZ,
		t.Kind == column.IntervalDT, t.Kind == column.IntervalYM:
		// These types are kept as they are.
	default:
		if err := c.double(0); err != nil {
			return nil, err
		}
		t = column.Of(column.Double)
	}

	ps, array, err := c.percentages(1)
	if err != nil {
		return nil, err
	}

	accuracy := int64(10000)
	if len(c.args) == 3 {
		if err := c.coerce(2, column.Of(column.BigInt)); err != nil {
			return nil, err
		}
		d, err := c.constant(2, "accuracy")
		if err != nil {
			return nil, err
		}
		accuracy = d.I
		if d.Null || accuracy < 1 || accuracy > math.MaxInt32 {
			return nil, analysisError("DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE", "42K09",
				"the accuracy of %s must be between 1 and %d", c.name, math.MaxInt32)
		}
	}

	result := t
	if array {
		result = column.ArrayOf(t)
	}
	room := int(4 * min(accuracy, maxAccuracy))
	return c.fn(result, func() Accumulator {
		return &sketchAcc{room: room, ps: ps, array: array, elem: t}
	})
}

// sketch is a deterministic quantile sketch. It keeps values in levels, and a value in level l stands for 2^l rows.
// When a level overflows, it is sorted and every second value moves up a level. The level alternates between the values
// at even and odd positions, so that the errors cancel without randomness.
type sketch struct {
	levels [][]float64
	odd    []bool // per level, whether the next compaction keeps the odd positions
	n      int64  // the number of rows
}

// add adds a value to a level, which may hold up to room values.
func (s *sketch) add(v float64, level, room int) {
	for len(s.levels) <= level {
		s.levels = append(s.levels, nil)
		s.odd = append(s.odd, false)
	}
	s.levels[level] = append(s.levels[level], v)
	if len(s.levels[level]) > room {
		s.compact(level, room)
	}
}

// compact moves every second value of a level up, and discards the others.
func (s *sketch) compact(level, room int) {
	vs := s.levels[level]
	slices.SortFunc(vs, column.CompareFloat)

	keep := len(vs) & 1 // If the count is odd, the smallest value stays in this level.
	at := keep
	if s.odd[level] {
		at++
	}
	s.odd[level] = !s.odd[level]

	for ; at < len(vs); at += 2 {
		s.add(vs[at], level+1, room)
	}
	s.levels[level] = vs[:keep]
}

// quantiles returns the value of rank ceil(p*n) for each p in ps.
func (s *sketch) quantiles(ps []float64) []float64 {
	type weighted struct {
		v float64
		w int64
	}
	var all []weighted
	total := int64(0)
	for l, vs := range s.levels {
		for _, v := range vs {
			all = append(all, weighted{v, 1 << l})
			total += 1 << l
		}
	}
	slices.SortStableFunc(all, func(a, b weighted) int { return column.CompareFloat(a.v, b.v) })

	out := make([]float64, len(ps))
	for i, p := range ps {
		rank := max(int64(math.Ceil(float64(p*float64(total)))), 1)
		for _, w := range all {
			out[i] = w.v
			rank -= w.w
			if rank <= 0 {
				break
			}
		}
	}
	return out
}

// sketchAcc computes percentile_approx.
type sketchAcc struct {
	s     []sketch
	room  int         // the capacity of a level
	ps    []float64   // the percentages
	array bool        // the result is an array
	elem  column.Type // the type of one percentile
}

func (a *sketchAcc) Grow(n int) { a.s = growTo(a.s, n) }

func (a *sketchAcc) Add(_ *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	arg := args[0]
	for i, g := range groups {
		row := rowAt(sel, i)
		if arg.IsNull(row) {
			continue
		}

		v := 0.0
		switch arg.Type.Kind.Storage() {
		case column.StoreI64:
			v = float64(arg.I64[row])
		case column.StoreDec: // The unscaled value is rounded beyond 2^53, as Spark rounds to DOUBLE.
			v, _ = new(big.Float).SetInt(decimal.Big(arg.Dec[row])).Float64()
		default:
			v = arg.F64[row]
		}

		a.s[g].n++
		a.s[g].add(v, 0, a.room)
	}
}

func (a *sketchAcc) Merge(into int32, other Accumulator, from int32) error {
	o := other.(*sketchAcc)
	a.s[into].n += o.s[from].n
	for l, vs := range o.s[from].levels {
		for _, v := range vs {
			a.s[into].add(v, l, a.room)
		}
	}
	return nil
}

func (a *sketchAcc) Value(group int32, out *column.Column) error {
	if a.s[group].n == 0 {
		out.AppendNull()
		return nil
	}

	d := column.Datum{}
	for _, v := range a.s[group].quantiles(a.ps) {
		switch a.elem.Kind.Storage() {
		case column.StoreI64:
			d.L = append(d.L, column.I64(int64(v)))
		case column.StoreDec:
			d.L = append(d.L, decimalOf(v))
		default:
			d.L = append(d.L, column.F64(v))
		}
	}

	if !a.array {
		d = d.L[0]
	}
	out.Append(d)
	return nil
}

// decimalOf returns the decimal whose unscaled value is the integer v. It returns NULL if v is not finite or needs more
// than 128 bits.
func decimalOf(v float64) column.Datum {
	if v != v || math.IsInf(v, 0) {
		return column.NullDatum
	}
	b, _ := big.NewFloat(v).Int(nil)
	d, ok := decimal.Of(b)
	return column.Datum{Dec: d, Null: !ok}
}

func (a *sketchAcc) Clear(group int32) { a.s[group] = sketch{} }

func (a *sketchAcc) Bytes() int {
	n := 56 * len(a.s)
	for i := range a.s {
		for _, vs := range a.s[i].levels {
			n += 24 + 8*len(vs)
		}
	}
	return n
}

func (a *sketchAcc) Encode(dst []byte, n int) []byte {
	for i := range a.s[:n] {
		s := &a.s[i]
		dst = binary.AppendUvarint(binary.AppendVarint(dst, s.n), uint64(len(s.levels)))
		for l, vs := range s.levels {
			dst = binary.AppendUvarint(codec.AppendBool(dst, s.odd[l]), uint64(len(vs)))
			dst = appendColumn(dst, vs)
		}
	}
	return dst
}

func (a *sketchAcc) Decode(r *codec.Reader, n int) {
	a.s = nil
	for i := 0; i < n && r.Err() == nil; i++ {
		s := sketch{n: r.Varint()}
		levels := r.Int()
		if levels > 63 {
			r.Fail("a sketch of more than 63 levels")
		}
		for l := 0; l < levels && r.Err() == nil; l++ {
			s.odd = append(s.odd, r.Bool())
			s.levels = append(s.levels, readColumn[float64](r, r.Int()))
		}
		a.s = append(a.s, s)
	}
}
