package batch

import (
	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// movingFrame aggregates frames that move forwards through a partition, at a cost for each row that does not depend on
// the size of the frame. It works as a queue made of two stacks: no row is ever subtracted, so a NaN or a huge value
// leaves no trace once the frame has passed it.
//
// With the positions start <= split <= end, group k of older holds the rows [start+k, split), and the group tail of
// newer holds the rows [split, end). A frame is one group of each. When a frame begins at split or later, older is built
// again from that frame, so each row enters it once.
type movingFrame struct {
	fn    agg.Func
	rows  []int32 // the partition
	args  []*column.Column
	guard *guard

	older, newer      agg.Accumulator
	start, split, end int

	ctx   expr.Context // has no errors, because sums are widened
	tails []int32      // tail for each row that is added to newer
}

// The groups of movingFrame.newer.
const (
	tail = iota
	wholeFrame
)

func newMovingFrame(fn agg.Func, rows []int32, args []*column.Column, g *guard) *movingFrame {
	m := &movingFrame{fn: fn, rows: rows, args: args, guard: g, tails: make([]int32, len(rows))}
	m.newer = m.newAccumulator(wholeFrame + 1)
	return m
}

// newAccumulator returns empty groups whose sums may overflow, because only the sum of a whole frame has to fit.
func (m *movingFrame) newAccumulator(groups int) agg.Accumulator {
	acc := m.fn.New()
	acc.Grow(groups)
	agg.Widen(acc)
	return acc
}

// appendValue appends the aggregate of the positions [from, to) to out. The frame must not be empty.
func (m *movingFrame) appendValue(from, to int, out *column.Column) {
	if from < m.start || from >= m.split || to < m.end {
		m.restart(from, to)
	}
	if to > m.end {
		m.newer.Add(&m.ctx, m.tails[:to-m.end], m.args, m.rows[m.end:to])
		m.end = to
	}

	m.newer.Clear(wholeFrame)
	check(m.newer.Merge(wholeFrame, m.older, int32(from-m.start)))
	check(m.newer.Merge(wholeFrame, m.newer, tail))
	check(m.newer.Value(wholeFrame, out))
}

// restart moves the positions [from, to) to older, and empties newer.
func (m *movingFrame) restart(from, to int) {
	m.start, m.split, m.end = from, to, to
	m.newer.Clear(tail)

	n := to - from
	m.older = m.newAccumulator(n)
	m.older.Add(&m.ctx, Ordinals(n), m.args, m.rows[from:to])
	for k := int32(n - 2); k >= 0; k-- {
		m.guard.poll()
		check(m.older.Merge(k, m.older, k+1))
	}
	m.guard.holdBriefly(int64(m.older.Bytes()))
}
