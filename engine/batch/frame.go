package batch

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// overFrame computes an aggregate over the frame of each row; a frame that only grows is folded once. It adds the
// rows whose step of fold fails to failures.
func (x *run) overFrame(c *plan.AnalyticCall, p *partition, args []*column.Column, out *column.Column, failures *expr.Context) {
	acc := c.Func.New()
	if last, skipsNulls, ok := agg.PicksByPosition(acc); ok {
		x.pickInFrames(&c.Frame, p, args[0], last, skipsNulls, out)
		return
	}

	acc.Grow(1)
	zeros := make([]int32, len(p.rows))
	tmp := column.New(c.Type, 1)
	ctx := &expr.Context{Geometries: &x.shapes}

	// acc holds the positions [haveFrom, haveTo). It cannot remove rows, so it is cleared when the frame loses some.
	haveFrom := 0
	haveTo := 0

	var moving *agg.MovingFrame
	var sorted *agg.Partition
	if p.mergesFrames && !c.Frame.StartUnbounded && len(p.rows) > agg.ShortFrame && agg.MergesCheaply(acc) {
		moving = agg.NewMovingFrame(c.Func)
		sorted = &agg.Partition{Args: args, Rows: p.rows, Times: p.times()}
	}

	for i, r := range p.rows {
		x.guard.poll()
		from, to := p.frame(&c.Frame, i)
		tmp.Reset()

		if moving != nil && to-from > agg.ShortFrame {
			check(moving.Value(sorted, from, to, tmp))
		} else {
			if from != haveFrom || to < haveTo {
				acc.Clear(0)
				haveFrom = from
				haveTo = from
			}
			if err := x.addRows(ctx, acc, p.rows[haveTo:to], zeros, args); err != nil && c.Name == "fold" {
				failures.Fail(r, err)
			}
			haveTo = to
			check(acc.Value(0, tmp))
		}

		x.guard.holdValues([]*column.Column{tmp}, 1, nil)
		out.SetFrom(int(r), tmp, 0)
	}

	if moving != nil {
		x.guard.holdBriefly(int64(moving.Bytes()))
	}
}

// pickInFrames computes first or last over the frame of each row.
func (x *run) pickInFrames(f *plan.Frame, p *partition, arg *column.Column, last, skipsNulls bool, out *column.Column) {
	// nearest has, for each position, the closest one with a value: at or before it for last, and at or after it for
	// first. It is -1 if there is none.
	nearest := Ordinals(len(p.rows))
	if skipsNulls {
		positions := slices.Backward(p.rows)
		if last {
			positions = slices.All(p.rows)
		}
		found := int32(-1)
		for i, r := range positions {
			if !arg.IsNull(int(r)) {
				found = int32(i)
			}
			nearest[i] = found
		}
	}

	for i, r := range p.rows {
		x.guard.poll()
		from, to := p.frame(f, i)
		at := -1
		if from < to && last {
			at = int(nearest[to-1])
		} else if from < to {
			at = int(nearest[from])
		}

		if from <= at && at < to {
			out.SetFrom(int(r), arg, int(p.rows[at]))
		} else {
			out.Set(int(r), column.NullDatum)
		}
	}
}

// times returns the first sort key of each position, for agg.Partition. They are all 0 unless the key is stored as an
// integer.
func (p *partition) times() []int64 {
	times := make([]int64, len(p.rows))
	if len(p.keys) == 0 || p.keys[0].Type.Kind.Storage() != column.StoreI64 {
		return times
	}

	null := int64(math.MaxInt64)
	if order := p.n.Order[0]; order.NullsFirst != order.Desc {
		null = math.MinInt64
	}
	for i, r := range p.rows {
		times[i] = p.keys[0].I64[r]
		if p.keys[0].IsNull(int(r)) {
			times[i] = null
		}
	}
	return times
}

// addRows adds rows to group 0 of acc, and polls for an interrupt between chunks. zeros must be at least as long as
// rows. It returns the first failure, unless that ends the run.
func (x *run) addRows(ctx *expr.Context, acc agg.Accumulator, rows, zeros []int32, args []*column.Column) (first *expr.Error) {
	for len(rows) > 0 {
		x.guard.checkInterrupt()
		n := min(len(rows), evalRows)
		ctx.Reset()
		acc.Add(ctx, zeros[:n], args, rows[:n])
		if len(ctx.Errors) > 0 && first == nil {
			first = ctx.Errors[0].Err
		}
		if first != nil && x.opt.Strict {
			panic(stop{first})
		}
		rows = rows[n:]
	}
	return first
}

// frame returns the positions [from, to) that the frame of position i covers.
func (p *partition) frame(f *plan.Frame, i int) (from, to int) {
	n := len(p.rows)
	to = n
	switch {
	case f.StartUnbounded:
	case f.Rows:
		from = clamp(i, f.Start.I, n)
	default:
		from = p.rangeStart(f, i)
	}

	switch {
	case f.EndUnbounded:
	case f.Rows:
		to = clamp(i, f.End.I, n-1) + 1
		// The frame ends before the first row, so it is empty. The sum overflows only in plans without
		// feature.FarFrames, whose results must stay as they are.
		if int64(i)+f.End.I < 0 {
			to = 0
		}
	default:
		to = p.rangeEnd(f, i)
	}
	return min(from, to), to
}

// clamp returns i+off, limited to the range from 0 to n. A sum that overflows gives n.
func clamp(i int, off int64, n int) int {
	at := int64(i) + off
	if off > 0 && at < 0 {
		return n
	}
	return int(max(0, min(at, int64(n))))
}

// rangeStart returns the first position in the RANGE frame of position i.
func (p *partition) rangeStart(f *plan.Frame, i int) int {
	if p.isCurrent(f.Start) || p.keys[0].IsNull(int(p.rows[i])) {
		return p.peerStart[i]
	}
	bound := p.offsetKey(i, f.Start)
	return p.searchFrom(&p.lastStart, func(at int) bool { return p.compareToBound(at, &bound) >= 0 })
}

// rangeEnd returns the position after the last one in the RANGE frame of position i.
func (p *partition) rangeEnd(f *plan.Frame, i int) int {
	if p.isCurrent(f.End) || p.keys[0].IsNull(int(p.rows[i])) {
		return p.peerEnd[i]
	}
	bound := p.offsetKey(i, f.End)
	return p.searchFrom(&p.lastEnd, func(at int) bool { return p.compareToBound(at, &bound) > 0 })
}

// searchFrom is sort.Search over the positions. It begins at the previous result, *last, because frames move forwards.
func (p *partition) searchFrom(last *int, reached func(at int) bool) int {
	if *last > 0 && reached(*last-1) {
		*last = sort.Search(*last, reached)
	}
	for *last < len(p.rows) && !reached(*last) {
		*last++
	}
	return *last
}

// isCurrent reports whether a frame offset is zero, which stands for CURRENT ROW.
func (p *partition) isCurrent(d column.Datum) bool {
	return d.I == 0 && d.F == 0 && d.Dec == (column.Decimal128{})
}

// offsetKey returns the sort key of position i plus a frame offset. In a descending order, the offset is subtracted.
func (p *partition) offsetKey(i int, off column.Datum) column.Datum {
	k := p.keys[0]
	r := int(p.rows[i])
	sign := int64(1)
	if p.n.Order[0].Desc {
		sign = -1
	}

	d := k.Datum(r)
	switch k.Type.Kind.Storage() {
	case column.StoreF64:
		return column.F64(d.F + float64(float64(sign)*off.F))
	case column.StoreDec:
		sum, _ := decimal.Add(d.Dec, off.Dec)
		if sign < 0 {
			sum, _ = decimal.Add(d.Dec, decimal.Neg(off.Dec))
		}
		return column.Datum{Dec: sum}
	}
	return column.I64(addSaturating(d.I, off.I*sign))
}

func addSaturating(a, b int64) int64 {
	s := a + b
	switch {
	case b > 0 && s < a:
		return 1<<63 - 1
	case b < 0 && s > a:
		return -1 << 63
	}
	return s
}

// compareToBound compares the sort key of a position with a bound. It returns -1 if the key sorts before the bound, 0
// at it and 1 after it.
func (p *partition) compareToBound(at int, bound *column.Datum) int {
	k := p.keys[0]
	r := int(p.rows[at])
	if k.IsNull(r) {
		if p.n.Order[0].NullsFirst {
			return -1
		}
		return 1
	}

	var c int
	if k.Type.Kind.Storage() == column.StoreI64 {
		c = cmp.Compare(k.I64[r], bound.I)
	} else {
		c = column.Compare(k.Type, k.Datum(r), *bound)
	}
	if p.n.Order[0].Desc {
		return -c
	}
	return c
}
