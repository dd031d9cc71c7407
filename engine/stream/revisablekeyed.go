package stream

import (
	"math"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/plan"
	"signalbox/engine/plan/window"
)

// revisableGroups is the additional state of a keyedOp whose input can replace rows. Its groups never close, so it
// cannot keep all their rows. A row that can no longer be replaced is settled: it is added to the settled accumulators,
// and dropped. A group is rebuilt from its settled state and its remaining rows.
type revisableGroups struct {
	*revisableRows
	settled  []agg.Accumulator // for each group, the aggregate of its settled rows
	views    groupViews        // for settled
	arrivals []arrival         // oldest first
}

// arrival records that the rows up to seq had arrived when Horizon.High of the input was high.
type arrival struct {
	high int64
	seq  uint64
}

// initRevisable sets o.revisable if the input of the aggregate can replace rows.
func (o *keyedOp) initRevisable(n *plan.Aggregate) {
	rows := newRevisableRows(o.p, n, func(slot int32) int64 { return int64(o.revisable.rows.seq[slot]) })
	if rows == nil {
		return
	}
	o.revisable = &revisableGroups{revisableRows: rows, settled: o.calls.newAccs()}
	o.bulk = nil
}

// withCount appends a hidden count(*) to the calls, which shows whether a group still has rows.
func withCount(calls []plan.AggCall) []plan.AggCall {
	count, _, err := agg.Lookup("count", nil, agg.Options{})
	if err != nil {
		panic(err)
	}
	return append(calls[:len(calls):len(calls)], plan.AggCall{Func: count})
}

// isEmpty reports whether the count that withCount has added is 0 for a group.
func isEmpty(accs []agg.Accumulator, g int32) bool {
	n := column.New(column.Of(column.BigInt), 1)
	return accs[len(accs)-1].Value(g, n) == nil && n.I64[0] == 0
}

// rebuildGroups rebuilds the groups that have lost rows.
func (o *keyedOp) rebuildGroups() {
	o.revisable.rebuild(func(x cell, c *chunk, gids []int32) {
		o.resetToSettled(x.g)
		o.fill(c, gids, o.accs)
	})
}

// resetToSettled resets a group to the aggregate of its settled rows, and marks it as touched.
func (o *keyedOp) resetToSettled(g int32) {
	o.views.beforeOne(g)
	clearAccs(o.accs, g)
	for i, a := range o.accs {
		if err := a.Merge(g, o.revisable.settled[i], g); err != nil {
			o.out.fail(err)
		}
	}

	o.touched[g>>6] |= 1 << (g & 63)
	o.changed = true
}

// settle moves the rows that the input can no longer replace into the settled accumulators.
func (o *keyedOp) settle() {
	x := o.revisable
	h := o.p.inputHorizon()

	// Record the horizon at which the new rows have arrived.
	if n := len(x.arrivals); x.rows.count > 0 && (n == 0 || x.arrivals[n-1].seq < x.rows.count) {
		// If the horizon has not moved, replace the last record instead of adding one.
		if n > 0 && x.arrivals[n-1].high == h.High {
			n--
		}
		x.arrivals = append(x.arrivals[:n], arrival{h.High, x.rows.count})
	}

	// The time for which Pipeline.Continue distrusts unknown revisions is over.
	if x.droppedUpTo > 0 && x.droppedUpTo <= o.p.tick {
		x.droppedUpTo = noMark
	}

	// Find the seq of the last row that the horizon has made final.
	var last uint64
	// The first comparison keeps the sum in the second from overflowing.
	for len(x.arrivals) > 0 && x.arrivals[0].high < math.MaxInt64-h.Lateness && x.arrivals[0].high+h.Lateness <= h.Low {
		last = x.arrivals[0].seq
		x.arrivals = x.arrivals[1:]
	}

	// If the rows take too much memory, settle at least the oldest eighth early.
	if x.tooMany() {
		x.droppedUpTo = 0
		// Here the deadline of a row is its seq, so the first deadline is the seq of the oldest row.
		last = max(last, uint64(x.rows.deadlines[0].At)+uint64(x.rows.live)/8)
	}

	if last == 0 {
		return
	}
	growAccs(x.settled, len(o.revs))
	x.removeDue(int64(last), func(rows *column.Batch, gids []int32) {
		x.views.before(gids)
		o.fill(&chunk{b: rows}, gids, x.settled)
	})
}

// inputHorizon combines the horizons of all sources whose rows can be replaced. If there are none, High is
// math.MaxInt64 and Lateness is 0.
func (p *Pipeline) inputHorizon() Horizon {
	h := Horizon{High: math.MaxInt64}
	for _, sc := range p.scans {
		if x := sc.horizon; x.Lateness > 0 && h.Lateness > 0 {
			h = Horizon{min(h.Low, x.Low), max(h.High, x.High), max(h.Lateness, x.Lateness)}
		} else if x.Lateness > 0 {
			h = x
		}
	}
	return h
}

func (x *revisableGroups) saveOrLoad(f *fields, calls *calls, n int) {
	if x == nil {
		return
	}
	growAccs(x.settled, n)
	x.revisableRows.saveOrLoad(f)
	codec.List(&f.Fields, &x.arrivals, func(a *arrival) { f.Pass(&a.high, &a.seq) })
	if m := f.groups(&x.views, calls, n, &groupState{accs: x.settled}, noRevs, noAges); f.R != nil {
		f.fits(m == n)
	}
}

func (x *revisableGroups) bytes() int64 {
	if x == nil {
		return 0
	}
	return x.revisableRows.bytes() + int64(bytesOf(x.settled))
}

// noSpan is the span in the cells of an aggregate without event time.
var noSpan window.Span
