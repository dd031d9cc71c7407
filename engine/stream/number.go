package stream

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
)

// numberOp gives each row of an updating table a small number, for as long as the row exists. The totalOp above uses
// the number, in chunk.ordinals, to find what the row has contributed.
type numberOp struct {
	stateLimit
	p    *Pipeline
	node *plan.Scan
	next operator

	// seeded is set once the rows that the table had when the query began were read.
	seeded bool
	// rows stores only IDs. The slot of a row is its number.
	rows *rowStore

	// These are scratch space for push.
	numbers, sel []int32
	gone         []int32 // numbers that are freed after the chunk was pushed
	c            chunk
}

func newNumberOp(p *Pipeline, n *plan.Scan, next operator) *numberOp {
	o := &numberOp{p: p, node: n, next: next, rows: newRowStore(&column.Schema{}, nil)}
	o.rows.byID = map[RowID]int32{}
	return o
}

func (o *numberOp) push(c *chunk) {
	o.numbers = grown(o.numbers, c.b.Len)
	o.sel = emptySel(o.sel)
	o.gone = o.gone[:0]
	for i, n := 0, c.rows(); i < n; i++ {
		r := c.row(i)
		id := c.id(o.p, r)
		k, known := o.rows.byID[id]
		switch {
		case c.deleted(r) && !known:
			continue
		case c.deleted(r):
			o.gone = append(o.gone, k)
		case !known && o.full:
			o.p.refuseForLimit(c, r, "the query remembers what each row of "+o.node.Table+
				" adds, and that takes more than its max_state_bytes; give "+
				o.node.Table+" a state_ttl or mode append, so that rows come to an end")
			continue
		case !known:
			k = o.rows.add(c.b, r, id, noKey, unmatched, never)
		default:
			// The row may have been deleted earlier in this chunk. It then keeps its number.
			o.gone = slices.DeleteFunc(o.gone, func(x int32) bool { return x == k })
		}
		o.numbers[r] = k
		o.sel = append(o.sel, int32(r))
	}

	o.c = *c
	if len(o.sel) > 0 {
		o.c.src = nil
		o.c.ordinals = o.numbers
		o.c.sel = o.sel
		o.next.push(&o.c)
	}

	for _, k := range o.gone {
		if o.rows.alive[k] {
			o.rows.remove(k)
		}
	}
}

// endPass reads, once, the rows that the table already had when the query began.
func (o *numberOp) endPass() {
	if o.seeded || o.p.opt.Rows == nil {
		return
	}

	o.seeded = true
	rows, ids, err := o.p.opt.Rows(o.node.Table)
	if err != nil {
		o.p.res.Failed = append(o.p.res.Failed, Refused{Reason: "recompute", Detail: err.Error(), Err: err, Schema: o.node.Out})
		o.p.count.Failed++
	} else if rows.Len > 0 {
		o.push(&chunk{b: rows, ids: ids})
	}
}

func (o *numberOp) wants() bool { return false }

func (o *numberOp) size() (keys, bytes int64) { return o.rows.live, 64 * int64(o.rows.rows.Len) }

func (o *numberOp) saveOrLoad(f *fields) {
	f.Pass(&o.seeded)
	o.rows.saveOrLoad(f, 0, neverExpires)
}

func (o *numberOp) traits() traits { return withState(o, openPasses, graftSafe) }

func (o *numberOp) storedName() string { return "numbers" }

// eachHeld finds nothing: it keeps only row ids, and the table deletes the device's rows.
func (o *numberOp) eachHeld(*lineage.Device, visitor) {}

// keyExpiry is nil: a row leaves when its table deletes it.
func (o *numberOp) keyExpiry() expiring { return nil }
