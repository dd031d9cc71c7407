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
		streamed := &lookahead{x: x, n: n.Left, in: left}
		defer streamed.close()
		held := &lookahead{x: x, n: n.Right, in: right}
		defer held.close()

		j := x.joiner(n)
		if swappable && !held.isSmall() && streamed.isSmall() {
			swapped := *n
			swapped.Kind = kind
			swapped.LeftKeys, swapped.RightKeys = n.RightKeys, n.LeftKeys
			j.n = &swapped
			j.swapped = true
			streamed, held = held, streamed
		}

		rows := held.all()
		before := x.guard.bytes
		j.build(rows)
		// The argument is evaluated here, so this releases the index when the stream ends.
		defer x.guard.release(x.guard.bytes - before)

		more := true
		err := streamed.stream(func(part *column.Batch) bool {
			more = x.pass(use, func() *column.Batch { return j.probe(part, false) })
			return more
		})

		// Probe once more with no rows, to emit the held rows that never matched.
		if err == nil && more && slices.Contains([]plan.JoinKind{plan.Right, plan.Full}, j.n.Kind) {
			x.pass(use, func() *column.Batch { return j.probe(column.NewBatch(streamed.n.Schema(), 0), true) })
		}
		return err
	}
}

// smallRowLimit returns smallRows, limited to half of Options.MaxRows.
func (x *run) smallRowLimit() int64 { return int64(min(smallRows, x.opt.MaxRows/2)) }
