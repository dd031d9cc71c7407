package stream

import (
	"math"

	"signalbox/engine/column"
	"signalbox/engine/plan"
)

// beginning is the value of Lookback.Oldest or Lookback.Next for a row that depends on its whole partition.
const beginning = math.MinInt64

// Lookback says how far back in its partition an OVER has looked to compute a row. Its times are values of the ORDER
// BY.
type Lookback struct {
	Over      *plan.Analytic
	Partition *column.Batch // one row of keys
	Time      int64
	// Oldest is the earliest time that the row depends on, and Next the same for the partition's next row.
	Oldest, Next int64
}

// WatchLookbacks has watch called for the rows of each OVER whose partitions do not end with time. The function is not
// part of the state.
func (p *Pipeline) WatchLookbacks(watch func(Lookback)) { p.opt.watchLookbacks = watch }

// Extent holds the times of the first and the last row of a partition. First is 0 if it is not known.
type Extent struct{ First, Last int64 }

// PartitionExtents returns some partitions of an OVER, and the extent of each.
func (p *Pipeline) PartitionExtents(over *plan.Analytic, test PartitionTest) (keys *column.Batch, extents []Extent) {
	for _, o := range p.overOps() {
		if o.node != over {
			continue
		}

		var groups []int32
		groups, keys = o.partitions(test)
		for _, g := range groups {
			start := o.parts[g].first
			if o.parts[g].rows == 0 { // its first row is still waiting
				start = math.MaxInt64
			}
			extents = append(extents, Extent{start, o.parts[g].last})
		}
	}
	return keys, extents
}

// watchPeers calls computePeers, and reports its Lookback if there is a watcher.
func (o *overOp) watchPeers(g int32, when int64, rows []int32) {
	if o.p.opt.watchLookbacks == nil || o.period != nil {
		o.computePeers(g, when, rows)
		return
	}

	l := Lookback{Over: o.node, Partition: o.keysOf([]int32{g}), Time: when, Oldest: o.oldestInput(g, when)}
	o.computePeers(g, when, rows)
	l.Next = o.oldestInput(g, when)
	o.p.opt.watchLookbacks(l)
}

// oldestInput returns the earliest time that the next row of partition g depends on, if that row has the time when.
func (o *overOp) oldestInput(g int32, when int64) int64 {
	oldest := when
	for i := range o.calls {
		oldest = min(oldest, o.calls[i].oldestInput(g, when))
	}

	switch {
	case oldest != beginning || o.ttl == 0:
		return oldest
	case o.parts[g].rows == 0:
		// A new partition depends on the pause of state_ttl before it.
		return when - o.ttl
	}
	return o.parts[g].first - o.ttl
}

// oldestInput returns the earliest time that this function reads for the next row of partition g, or beginning.
func (c *overCall) oldestInput(g int32, when int64) int64 {
	back := c.lagRows
	frame := &c.call.Frame
	switch {
	case c.acc != nil && !frame.Rows:
		return when + frame.Start.I
	case c.acc != nil:
		back = -frame.Start.I
	case c.call.Name != "lag":
		return beginning
	}

	h := &c.past[g]
	if back <= 0 {
		return when
	} else if at := len(h.times) - int(back); at >= h.from {
		return h.times[at]
	}
	return beginning
}
