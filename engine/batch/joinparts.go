package batch

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/plan"
)

// smallRows is the number of rows below which a join or OVER treats an input that comes in parts as small, and simply
// holds it in memory.
var smallRows = 256 << 10

// mirrored maps each kind of join whose sides can be swapped to its kind after the swap.
var mirrored = map[plan.JoinKind]plan.JoinKind{
	plan.Inner: plan.Inner, plan.Cross: plan.Cross, plan.Left: plan.Right, plan.Right: plan.Left, plan.Full: plan.Full,
}

// joinParts holds one side of a join in memory and streams the other. It holds the right side, unless only the left
// side is small. It returns nil if neither side can be streamed.
func (x *run) joinParts(n *plan.Join) Parts {
	if len(n.Params) > 0 {
		return nil
	}

	left, right := x.parts(n.Left), x.parts(n.Right)
	kind, swappable := mirrored[n.Kind]
	swappable = swappable && right != nil && n.Nearest.Rank == nil
	if left == nil && !swappable {
		return nil
	}

	return func(_ Order, use func(*column.Batch) bool) error {
		before := x.guard.bytes
		j := x.joiner(n)
		streamed := left
		var held *column.Batch
		if swappable {
			held = x.computeIfSmall(n.Right, right)
		}
		if swappable && held == nil {
			held = x.computeIfSmall(n.Left, left)
			if held != nil {
				swapped := *n
				swapped.Kind = kind
				swapped.LeftKeys, swapped.RightKeys = n.RightKeys, n.LeftKeys
				j.n = &swapped
				j.swapped = true
				streamed = right
			}
		}
		if held == nil {
			held = x.node(n.Right)
		}
		if streamed == nil {
			streamed = singlePart(x.node(n.Left))
		}

		j.build(held)
		// The argument is evaluated here, so this releases the held side and its index when the stream ends.
		defer x.guard.release(x.guard.bytes - before)

		more := true
		err := streamed(Order{}, func(part *column.Batch) bool {
			more = x.pass(use, func() *column.Batch { return j.probe(part, false) })
			return more
		})

		// Probe once more with no rows, to emit the held rows that never matched.
		if err == nil && more && slices.Contains([]plan.JoinKind{plan.Right, plan.Full}, j.n.Kind) {
			side := n.Left
			if j.swapped {
				side = n.Right
			}
			x.pass(use, func() *column.Batch { return j.probe(column.NewBatch(side.Schema(), 0), true) })
		}
		return err
	}
}

// computeIfSmall computes the rows of n. It returns nil if they come in parts and there are too many. in is the result
// of x.parts(n).
func (x *run) computeIfSmall(n plan.Node, in Parts) *column.Batch {
	if in == nil {
		return x.node(n)
	}
	before := x.guard.bytes
	if rows := x.collect(n, in, x.smallRowLimit()); int64(rows.Len) < x.smallRowLimit() {
		return rows
	}
	x.guard.bytes = before
	return nil
}

// smallRowLimit returns smallRows, limited to half of Options.MaxRows.
func (x *run) smallRowLimit() int64 { return int64(min(smallRows, x.opt.MaxRows/2)) }
