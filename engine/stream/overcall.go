package stream

import (
	"math"
	"sort"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
)

// The bounds of a frame, Frame.Start.I and Frame.End.I, are offsets from the current row, and are negative for
// PRECEDING. They count rows if Frame.Rows is set, and otherwise µs. So ROWS BETWEEN 2 PRECEDING AND CURRENT ROW has
// the bounds -2 and 0.

// overCall is one function of an overOp or aheadOp, with its state.
type overCall struct {
	p    *Pipeline
	call *plan.AnalyticCall

	// args and out are the arguments and the results for the rows that are being computed.
	args  []*column.Column
	out   *column.Column
	value *column.Column // scratch space for one result of an aggregate

	// runningIndex is the index in overOp.accs of an aggregate whose frame starts at the beginning of the partition. It
	// is -1 for any other function.
	runningIndex int
	// acc is set for an aggregate over a bounded frame, which is recomputed in group 0 for each row.
	acc agg.Accumulator
	// mergeable says that the aggregate can have frames that are worth an agg.MovingFrame, and allows one.
	mergeable bool
	// lagRows is the offset of lag.
	lagRows int64

	past      []past // by partition
	pastBytes int64  // memory of past

	// These are scratch space for aggregating.
	ctx    expr.Context
	gids   []int32
	seq    []int32 // 0, 1, 2, …
	sorted agg.Partition
}

func newOverCall(p *Pipeline, x *plan.AnalyticCall) overCall {
	c := overCall{p: p, call: x, runningIndex: -1, args: make([]*column.Column, len(x.Args))}
	if x.Func != nil {
		c.acc = x.Func.New()
		c.value = column.New(x.Type, 1)
		c.acc.Grow(1)
		isShort := x.Frame.Rows && x.Frame.End.I-x.Frame.Start.I < agg.ShortFrame
		c.mergeable = !x.Frame.StartUnbounded && !isShort && agg.MergesCheaply(c.acc)
	}
	return c
}

// mergesFrames reports whether long frames are computed from partial aggregates.
func (c *overCall) mergesFrames() bool {
	return c.mergeable && c.p.features().Has(feature.MergedFrames)
}

// past holds the times and arguments of the rows of a partition that a function may still read, oldest first.
type past struct {
	times []int64
	args  []*column.Column
	from  int // the rows before this index are forgotten, but not yet removed

	// ties is the number of forgotten rows that had the time of the row at from. Only mergesFrames counts them.
	ties int
	// moving is nil until the first long frame. It is a cache, which is neither saved nor counted as state.
	moving *agg.MovingFrame
}

// since returns the index of the first row whose time is t or later. It skips the forgotten rows, which may belong to an
// earlier partition and be out of order.
func (h *past) since(t int64) int {
	kept := h.times[h.from:]
	return h.from + sort.Search(len(kept), func(i int) bool { return kept[i] >= t })
}

// evalArgs evaluates the arguments for the rows of a batch, and allocates the result column.
func (c *overCall) evalArgs(ctx *expr.Context, b *column.Batch) {
	for i, a := range c.call.Args {
		c.args[i] = a.Eval(ctx, b, nil)
	}
	c.out = column.New(c.call.Type, b.Len)
	c.out.Resize(b.Len)
}

// rank computes rank, dense_rank or row_number for a set of peers, which are rows that are equal in ORDER BY.
func (c *overCall) rank(p *overPart, rows []int32) {
	for i, r := range rows {
		v := p.rows + 1
		switch c.call.Name {
		case "row_number":
			v += int64(i)
		case "dense_rank":
			v = p.dense + 1
		}
		c.out.I64[r] = v
	}
}

// lag computes lag for a set of peers, and adds them to the past.
func (c *overCall) lag(h *past, when int64, rows []int32) {
	for _, r := range rows {
		at := len(h.times) - int(c.lagRows)
		switch {
		case c.lagRows == 0:
			c.out.SetFrom(int(r), c.args[0], int(r))
			continue
		case at >= h.from:
			c.out.SetFrom(int(r), h.args[0], at)
		case len(c.args) > 2: // the default value
			c.out.Set(int(r), c.args[2].Datum(int(r)))
		default:
			c.out.SetNull(int(r))
		}

		if !c.call.IgnoreNulls || !c.args[0].IsNull(int(r)) {
			c.remember(h, when, int(r))
			c.forget(h, len(h.times)-int(c.lagRows))
		}
	}
}

// running computes an aggregate over all rows up to the current one. With RANGE, that includes the row's peers.
func (c *overCall) running(ctx *expr.Context, acc agg.Accumulator, g int32, rows []int32) {
	step := len(rows)
	if c.call.Frame.Rows {
		step = 1
	}

	for from := 0; from < len(rows); from += step {
		part := rows[from : from+step]
		c.gids = c.gids[:0]
		for range part {
			c.gids = append(c.gids, g)
		}
		acc.Add(ctx, c.gids, c.args, part)
		c.result(ctx, acc, g, part)

		// Any number of rows may be peers, so the caller's check between two sets of them does not bound the steps.
		if cost := agg.TakeCost(acc); cost > 0 {
			c.p.cost += cost
			if c.p.overBudget() {
				return
			}
		}
	}
}

// frame computes an aggregate over a frame that ends at or before the current row, for a set of peers. It returns false
// if the frame has too many rows.
func (c *overCall) frame(ctx *expr.Context, h *past, when int64, rows []int32) bool {
	f := &c.call.Frame
	if f.Rows {
		for i, r := range rows {
			c.remember(h, when, int(r))
			n := len(h.times)
			c.aggregateRange(ctx, h, n-1+int(f.Start.I), n+int(f.End.I), rows[i:i+1])
			c.forget(h, n+int(f.Start.I))
		}
		return true
	}

	for _, r := range rows {
		c.remember(h, when, int(r))
	}

	start := when + f.Start.I
	// The sum has overflowed for a NULL time, which has no rows before it.
	if start > when {
		start = math.MinInt64
	}
	from := h.since(start)
	c.forget(h, from)
	// forget may have compacted the past, which changes the indexes.
	from = h.since(start)

	if len(h.times)-from > plan.MaxFrameRows {
		return false
	}
	c.aggregateRange(ctx, h, from, h.since(when+f.End.I+1), rows)
	return true
}

// computeAhead computes a function of an aheadOp for the ready rows, whose values are in b. The past already includes
// the rows after them.
func (c *overCall) computeAhead(ctx *expr.Context, b *column.Batch, ready []readyRow) {
	f := &c.call.Frame
	var missing *column.Column // the default of lead
	if c.acc == nil && len(c.call.Args) > 2 {
		missing = c.call.Args[2].Eval(ctx, b, nil)
	}

	one := make([]int32, 1)
	for k, x := range ready {
		h := &c.past[x.gid]
		at := len(h.times) + x.at
		one[0] = int32(k)
		switch {
		case c.acc != nil && f.Rows:
			c.aggregateRange(ctx, h, at+int(f.Start.I), min(at+int(f.End.I)+1, len(h.times)), one)
		case c.acc != nil:
			start := h.times[at] + f.Start.I
			// The sum has overflowed for a NULL time, which has no rows before it.
			if f.Start.I < 0 && start > h.times[at] {
				start = math.MinInt64
			}
			c.aggregateRange(ctx, h, h.since(start), h.since(h.times[at]+f.End.I+1), one)
		case at+int(c.call.Offset()) < len(h.times):
			c.out.Set(k, h.args[0].Datum(at+int(c.call.Offset())))
		case missing != nil:
			c.out.Set(k, missing.Datum(k))
		default:
			c.out.SetNull(k)
		}
	}
}

// trimPast forgets the rows that no frame can reach any more. The last n rows are still queued.
func (c *overCall) trimPast(h *past, n int) {
	at := len(h.times) - n
	switch f := &c.call.Frame; {
	case c.acc == nil:
		c.forget(h, at)
	case f.Rows:
		c.forget(h, at+min(0, int(f.Start.I)))
	case at > 0:
		// No row that is still to come is earlier than the last one that was emitted.
		t := h.times[at-1] + min(0, f.Start.I)
		c.forget(h, min(at, h.since(t)))
	}
}

// aggregateRange aggregates the rows [from, to) of the past, and makes that the result of rows.
func (c *overCall) aggregateRange(ctx *expr.Context, h *past, from, to int, rows []int32) {
	from = max(from, h.from)
	if to-from > agg.ShortFrame && c.mergesFrames() {
		c.mergeRange(ctx, h, from, to, rows)
		return
	}

	c.acc.Clear(0)
	if from < to && !c.p.overBudget() {
		c.p.cost += costOfFrame * int64(to-from)
		c.gids = grown(c.gids[:0], to-from)
		clear(c.gids)
		c.ctx.Reset()
		c.acc.Add(&c.ctx, c.gids[:to-from], h.args, c.positions(to)[from:])
		c.p.cost += costOfHeld * int64(agg.Held(c.acc, 0))

		// An error in any row of the frame fails the current rows.
		for _, e := range c.ctx.Errors {
			for _, r := range rows {
				ctx.Fail(r, e.Err)
			}
		}
	}

	c.result(ctx, c.acc, 0, rows)
}

// mergeRange is aggregateRange for a long frame. Its charge is fixed, because the real work depends on a cache.
func (c *overCall) mergeRange(ctx *expr.Context, h *past, from, to int, rows []int32) {
	if h.moving == nil {
		h.moving = agg.NewMovingFrame(c.call.Func)
	}
	c.p.cost += costOfFrame * agg.ShortFrame

	c.sorted = agg.Partition{Args: h.args, Rows: c.positions(to), Times: h.times, First: h.from, Ties: h.ties}
	c.value.Reset()
	c.setResult(ctx, h.moving.Value(&c.sorted, from, to, c.value), rows)
}

// positions returns 0, 1, … n-1.
func (c *overCall) positions(n int) []int32 {
	for i := len(c.seq); i < n; i++ {
		c.seq = append(c.seq, int32(i))
	}
	return c.seq[:n]
}

// result makes the value of group g in acc the result of rows.
func (c *overCall) result(ctx *expr.Context, acc agg.Accumulator, g int32, rows []int32) {
	// The charge is higher than for an aggregate, because the results of all rows are in memory together.
	c.p.cost += 4 * costOfHeld * int64(agg.Held(acc, g))
	c.value.Reset()
	c.setResult(ctx, acc.Value(g, c.value), rows)
}

// setResult makes c.value the result of rows, or fails them if there is an error.
func (c *overCall) setResult(ctx *expr.Context, err error, rows []int32) {
	for _, r := range rows {
		if err != nil {
			ctx.Fail(r, asError(err))
			continue
		}
		c.out.SetFrom(int(r), c.value, 0)
	}
}

// remember appends row r of the current arguments to the past.
func (c *overCall) remember(h *past, when int64, r int) {
	c.add(h, when, func(i int, to *column.Column) { to.AppendFrom(c.args[i], r) })
}

// add appends a row to the past. appendArg must append the value of argument i.
func (c *overCall) add(h *past, when int64, appendArg func(i int, to *column.Column)) {
	h.times = append(h.times, when)
	c.pastBytes += 16
	for i, a := range c.keptArgs() {
		if len(h.args) == i {
			h.args = append(h.args, column.New(a.Type(), 0))
		}
		appendArg(i, h.args[i])
		c.pastBytes += 8 + cellBytes(h.args[i], len(h.times)-1)
	}
}

// keptArgs returns the arguments that the past stores: all of an aggregate, but only the first of lag and lead.
func (c *overCall) keptArgs() []expr.Expr {
	if c.acc == nil {
		return c.call.Args[:1]
	}
	return c.call.Args
}

// forget drops the rows before the index from. Once at least half of the rows are forgotten it compacts the past, which
// changes the indexes.
func (c *overCall) forget(h *past, from int) {
	countsTies := c.mergesFrames()
	for from = min(from, len(h.times)); h.from < from; h.from++ {
		if next := h.from + 1; countsTies && next < len(h.times) && h.times[next] == h.times[h.from] {
			h.ties++
		} else {
			h.ties = 0
		}

		c.pastBytes -= 16
		for _, a := range h.args {
			c.pastBytes -= 8 + cellBytes(a, h.from)
		}
	}

	if h.from < 32 || 2*h.from < len(h.times) {
		return
	}

	h.times = append(h.times[:0], h.times[h.from:]...)
	for i, a := range h.args {
		h.args[i] = column.New(a.Type, min(a.Len(), 2*len(h.times)+32))
		for r := h.from; r < a.Len(); r++ {
			h.args[i].AppendFrom(a, r)
		}
	}
	h.from = 0

	if len(h.times) <= agg.ShortFrame/2 {
		h.moving = nil
	} else if h.moving != nil {
		h.moving.Reset()
	}
}

// tiesFollow is added to the saved number of rows of a past if its ties are saved too. States of all feature levels can
// so be read alike.
const tiesFollow = 1 << 29

func (c *overCall) saveOrLoad(f *fields, h *past) {
	n := len(h.times) - h.from
	if h.ties > 0 {
		n += tiesFollow
	}
	f.Pass(&n)
	if n >= tiesFollow {
		n -= tiesFollow
		f.Pass(&h.ties)
	}

	for r := h.from; r < h.from+n && (f.R == nil || f.R.Err() == nil); r++ {
		if f.R != nil {
			c.add(h, f.R.Varint(), func(_ int, to *column.Column) { f.R.AppendTo(to) })
			continue
		}
		f.Pass(&h.times[r])
		for _, a := range h.args {
			f.cell(a, r)
		}
	}
}

// datumBytes returns the memory of the string and the nested elements of a value.
func datumBytes(d column.Datum) int64 {
	n := int64(len(d.S))
	for _, x := range d.L {
		n += 88 + datumBytes(x)
	}
	return n
}

// cellBytes returns datumBytes for row r of a column.
func cellBytes(c *column.Column, r int) int64 {
	switch {
	case c.Codes == nil && c.Any == nil, c.IsNull(r):
		return 0
	case c.Codes != nil:
		return int64(len(c.Str(r)))
	}
	return datumBytes(c.Any[r])
}
