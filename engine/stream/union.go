package stream

import (
	"encoding/binary"

	"signalbox/engine/column"
	"signalbox/engine/plan"
)

// unionOp gives the rows of one branch the schema of the union, and IDs that no other branch has.
type unionOp struct {
	stateless
	p    *Pipeline
	out  *column.Schema
	next operator
	// mask is XORed into the first half of each ID, so 0 leaves the IDs unchanged. The second half must stay, because
	// it keeps the rows of one agent in order.
	mask uint64

	b   column.Batch
	c   chunk
	ids []RowID
}

func newUnionOp(p *Pipeline, n *plan.Union, branch int, next operator) *unionOp {
	o := &unionOp{p: p, out: n.Out, next: next}
	if number := p.properties.Branches[n][branch]; number != 0 {
		mask := childID(p.seed, int64(number))
		o.mask = binary.BigEndian.Uint64(mask[:]) | 1
	}
	return o
}

func (*unionOp) traits() traits { return rowByRow() }

func (o *unionOp) push(c *chunk) {
	o.c = *c
	o.b = column.Batch{Schema: o.out, Cols: c.b.Cols, Len: c.b.Len}
	o.c.b = &o.b

	if o.mask != 0 {
		o.ids = c.appendIDs(o.ids[:0], o.p, nil)
		for i := range o.ids {
			if o.p.keepsFormerID(c, i) {
				continue
			}
			half := o.ids[i][:8]
			binary.BigEndian.PutUint64(half, binary.BigEndian.Uint64(half)^o.mask)
		}
		o.c.ids = o.ids
	}
	o.next.push(&o.c)
}
