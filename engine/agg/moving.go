package agg

import (
	"math/bits"
	"sort"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// ShortFrame is the number of rows up to which adding them all again is no slower than a MovingFrame. It decides how
// floating-point results are rounded, and so do blockRows and Partition.findSplit: replicas must agree on all three.
const ShortFrame = 32

// blockRows is the number of rows for which a MovingFrame keeps one partial aggregate.
const blockRows = 16

// MergesCheaply reports whether the groups of an accumulator are small and of a fixed size, and merging them gives the
// result of adding their rows in order, apart from rounding.
func MergesCheaply(a Accumulator) bool {
	switch a := a.(type) {
	case *countAcc, *sumFloat, *avgFloat, Guarded, *momentAcc[moments], *momentAcc[comoments],
		*extreme[int64], *extreme[float64], *extremeAny, *byAcc, *pickAcc, *bitAcc:
		return true
	case *hllAcc:
		return a.p <= 10 // at most 1 KiB of registers
	}
	return false
}

// selector is an accumulator that keeps the value of one of its rows, which may be long.
type selector interface {
	// yields reports whether Merge would replace the group into with a copy of the group from.
	yields(into int32, other Accumulator, from int32) bool
}

// Partition is a sorted sequence of rows, over which frames move. A position is an index into Rows and Times.
type Partition struct {
	Args  []*column.Column // the arguments of the aggregate
	Rows  []int32          // the row of Args at each position
	Times []int64          // the sort key at each position, ascending or descending

	// The positions before First are not read. Ties is the number of earlier rows that had the time of First.
	First, Ties int
}

// MovingFrame aggregates frames that move forwards through a partition, at a cost for each row that does not depend on
// the size of the frame. No row is ever subtracted, so a NaN or a huge value leaves no trace once the frame has passed.
//
// A frame is split in two, and its result merges three pieces:
//
//	from                                 split          to
//	| head | block 2 | block 1 | block 0 |     tail     |
//
// The group blocks[k] holds the blocks k to 0, and the group tail holds the positions [split, end). The head is
// shorter than a block, and is added for each frame.
//
// The split depends only on the times in the frame. So does the rounding of the result, and the groups are merely a
// cache: a new MovingFrame, as after a restart or in a backfill that begins elsewhere, gives the same bits.
type MovingFrame struct {
	acc        Accumulator
	split, end int     // split is 0 if the groups hold nothing
	blocks     []int32 // ascending from firstBlock; blocks share a group if they select the same row

	ctx    expr.Context // has no errors, because sums are widened
	groups [blockRows]int32
}

// The groups of MovingFrame.acc.
const (
	wholeFrame = iota
	tail
	firstBlock
)

// NewMovingFrame returns a MovingFrame for a function whose accumulator MergesCheaply.
func NewMovingFrame(fn Func) *MovingFrame {
	m := &MovingFrame{acc: fn.New()}
	m.acc.Grow(firstBlock)
	Widen(m.acc) // Only the sum of a whole frame has to fit.
	return m
}

// Reset must be called when the positions of the partition change.
func (m *MovingFrame) Reset() { m.split = 0 }

// Bytes estimates the memory of the partial aggregates.
func (m *MovingFrame) Bytes() int { return m.acc.Bytes() }

// Value appends the aggregate of the positions [from, to) to out. The frame must have at least two rows.
func (m *MovingFrame) Value(p *Partition, from, to int, out *column.Column) error {
	if split := p.findSplit(from, to); split != m.split || to < m.end {
		m.split = split
		m.end = split
		m.blocks = m.blocks[:0]
		m.acc.Clear(tail)
	}

	m.add(tail, p, m.end, to)
	m.end = to
	blocks := (m.split - from) / blockRows
	if err := m.fillBlocks(p, blocks); err != nil {
		return err
	}

	m.acc.Clear(wholeFrame)
	m.add(wholeFrame, p, from, m.split-blocks*blockRows)
	if blocks > 0 {
		if err := m.acc.Merge(wholeFrame, m.acc, m.blocks[blocks-1]); err != nil {
			return err
		}
	}
	if err := m.acc.Merge(wholeFrame, m.acc, tail); err != nil {
		return err
	}
	return m.acc.Value(wholeFrame, out)
}

// findSplit returns the position at which the highest bit changes that differs within the frame. The bits are those of
// the times or, if all times are equal, those of the rows' ordinals among the rows of that time.
//
// The split stays until it leaves the frame or a higher bit changes. With evenly spaced times, that happens about twice
// while the frame moves by its own length.
func (p *Partition) findSplit(from, to int) int {
	times := p.Times
	first := times[from]
	if first == times[to-1] {
		runStart := p.First + sort.Search(from-p.First, func(i int) bool { return times[p.First+i] == first })
		if runStart == p.First {
			runStart -= p.Ties
		}
		last := to - 1 - runStart
		bit := bits.Len(uint((from-runStart)^last)) - 1
		return runStart + last>>bit<<bit
	}

	bit := bits.Len64(uint64(first^times[to-1])) - 1
	return from + sort.Search(to-from, func(i int) bool { return (times[from+i]^first)>>bit != 0 })
}

// fillBlocks makes sure that the n blocks before the split are filled.
func (m *MovingFrame) fillBlocks(p *Partition, n int) error {
	for k := len(m.blocks); k < n; k++ {
		group := int32(firstBlock)
		if k > 0 {
			group = m.blocks[k-1] + 1
		}
		end := m.split - k*blockRows
		m.acc.Grow(int(group) + 1)
		m.acc.Clear(group)
		m.add(group, p, end-blockRows, end)

		switch s, selects := m.acc.(selector); {
		case k == 0:
		case selects && s.yields(group, m.acc, group-1):
			group-- // A copy for each block could take far more memory than the frame.
		default:
			if err := m.acc.Merge(group, m.acc, group-1); err != nil {
				return err
			}
		}
		m.blocks = append(m.blocks, group)
	}
	return nil
}

// add adds the positions [from, to) to a group.
func (m *MovingFrame) add(group int32, p *Partition, from, to int) {
	groups := m.groups[:min(to-from, blockRows)]
	for i := range groups {
		groups[i] = group
	}
	for ; from < to; from += blockRows {
		n := min(to-from, blockRows)
		m.acc.Add(&m.ctx, groups[:n], p.Args, p.Rows[from:from+n])
	}
}
