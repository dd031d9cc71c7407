package engine

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
)

// A table with OVER can be recomputed by replaying only recent history in a branch. This file finds out whether such a
// replay began early enough. "Live" refers to the running table, as opposed to the replay. A graft copies the replay's
// state into the live table; see Engine.GraftPartitions.

// Probe watches a replay that begins at some event time, and finds the rows of a table for which an OVER looks further
// back than that. Such a row is wrong in the replay, unless the live state shows that its partition has no earlier
// reading. For example, lag is wrong for the first replayed reading of a device that had sent before.
//
// A wrong row also spoils what the OVERs above compute from it. Times are compared only within one key, which is one
// value of Partitions.Keys.
type Probe struct {
	plan       *Plan // the result of Plan.WithinPartitions
	table      string
	partitions *Partitions
	overs      []*probedOver // each OVER follows those that it reads
}

// probedOver is what a Probe knows about one OVER.
type probedOver struct {
	// keys are the positions of Partitions.Keys in the PARTITION BY.
	keys []int
	// byTime says that the OVER is ordered by the event time itself, and not by a window or a computed time.
	byTime bool
	// missing is the time up to which rows may be missing from the replay.
	missing int64
	// ends has an element for each partition that the replay has seen.
	ends map[string]partitionEnd
	// lastWrong has the time of the last wrong row, by key.
	lastWrong map[string]int64

	// live has the partitions of the running table.
	live map[string]stream.Extent
}

// partitionEnd describes a partition after its latest row in the replay.
type partitionEnd struct {
	key   string
	wrong bool // whether the next row of the partition would be wrong
}

// NewProbe makes a probe for a table, and records which of its live partitions are in the groups. The table must have
// Partitions.
func (p *Plan) NewProbe(table string, partitions *Partitions, groups Groups) *Probe {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()

	c := p.next
	probe := &Probe{plan: p.WithinPartitions(), table: table, partitions: partitions}
	for r, over := range c.endlessOvers(c.find(table)) {
		o := &probedOver{byTime: c.ordersByTime(over, partitions.Stream), live: map[string]stream.Extent{}}
		for _, key := range partitions.Keys {
			o.keys = append(o.keys, c.copyIn(over.Input, over.Partition, key.InStream))
		}

		keys, extents := r.pipe.PartitionExtents(over, c.inGroups(groups))
		for row, extent := range extents {
			o.live[string(PartitionKey(nil, keys.Cols, row))] = extent
		}
		probe.overs = append(probe.overs, o)
	}
	return probe
}

// AllOlder reports whether there are live partitions, and none of them is known to begin at or after an event time.
func (p *Probe) AllOlder(t int64) (older bool) {
	for _, o := range p.overs {
		for _, extent := range o.live { // unordered: any one decides
			older = extent.First < t
			if !older {
				return false
			}
		}
	}
	return older
}

// Watch attaches the probe to a new branch that gets the readings from an event time on. It discards the findings about
// any earlier branch.
func (p *Probe) Watch(branch *Engine, from int64) {
	var nodes []*plan.Analytic
	for r, over := range branch.cat.endlessOvers(branch.cat.find(p.table)) {
		nodes = append(nodes, over)
		r.pipe.WatchLookbacks(func(l stream.Lookback) { p.observe(slices.Index(nodes, l.Over), l) })
	}
	for _, o := range p.overs {
		o.missing = p.widen(o, from-1)
		o.ends = map[string]partitionEnd{}
		o.lastWrong = map[string]int64{}
	}
}

// widen moves a time to the end of its window, for an OVER that is ordered by windows.
func (p *Probe) widen(o *probedOver, t int64) int64 {
	if o.byTime {
		return t
	}
	return p.plan.Settled(p.table, t+1)
}

// observe records how far back the OVER at the given position in p.overs has looked for one row.
func (p *Probe) observe(position int, l stream.Lookback) {
	o := p.overs[position]
	var columns []*column.Column
	for _, i := range o.keys {
		columns = append(columns, l.Partition.Cols[i])
	}
	key := string(PartitionKey(nil, columns, 0))
	partition := string(PartitionKey(nil, l.Partition.Cols, 0))

	// The input is unreliable where the replay lacks rows, and where an OVER below has produced wrong ones.
	unreliable := o.missing
	for _, below := range p.overs[:position] {
		if last, spoiled := below.lastWrong[key]; spoiled {
			unreliable = max(unreliable, p.widen(o, last))
		}
	}

	// A partition is whole if its input has no wrong rows, and it had no rows before the replay.
	extent, live := o.live[partition]
	whole := unreliable == o.missing && (!live || extent.First > o.missing)
	isWrong := func(oldest int64) bool { return oldest <= unreliable && !whole }
	// With state_ttl, the live partition may have expired and started again, so it proves nothing about earlier rows.
	// This assignment takes effect in isWrong, which has captured the variable.
	if p.partitions.Expire {
		whole = false
	}

	if isWrong(l.Oldest) {
		o.lastWrong[key] = max(o.lastWrong[key], p.widen(o, l.Time))
	}
	o.ends[partition] = partitionEnd{key, isWrong(l.Next)}
}

// Uncovered returns the time of the last wrong row for each PartitionKey of Partitions.Keys that has one, and the keys
// whose state is wrong at the end.
func (p *Probe) Uncovered() (last map[string]int64, ongoing map[string]bool) {
	last = map[string]int64{}
	ongoing = map[string]bool{}
	for _, o := range p.overs {
		for key, t := range o.lastWrong { // unordered: into a map
			last[key] = max(last[key], t)
		}
		for _, end := range o.ends { // unordered: into a map
			if end.wrong {
				ongoing[end.key] = true
			}
		}
	}
	return last, ongoing
}

// Vanished reports whether some live partition began before the replay and has later readings, of which the replay has
// seen none. A graft would restart that partition without its earlier readings.
func (p *Probe) Vanished() bool {
	for _, o := range p.overs {
		for partition, extent := range o.live { // unordered: any one decides
			if _, seen := o.ends[partition]; !seen && extent.First <= o.missing && extent.Last > o.missing {
				return true
			}
		}
	}
	return false
}

// Suffices reports whether the replay's rows are correct from an event time on, and so is the next row of every live
// partition.
func (p *Probe) Suffices(from int64) bool {
	last, ongoing := p.Uncovered()
	for _, t := range last { // unordered: any one decides
		if t >= from {
			return false
		}
	}

	for _, o := range p.overs {
		for partition, extent := range o.live { // unordered: any one decides
			if _, seen := o.ends[partition]; !seen && extent.First != math.MaxInt64 {
				return false
			}
		}
	}
	return len(ongoing) == 0
}
