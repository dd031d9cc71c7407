package stream

import (
	"signalbox/engine/column"
	"signalbox/engine/plan"
)

// Tap sees the rows that enter an aggregate without windows or a top-N, including those too old for its state_ttl.
type Tap struct {
	Node plan.Node
	Use  func(Tapped)
}

// SetTap replaces the pipeline's tap. It is no part of the state.
func (p *Pipeline) SetTap(t Tap) { p.tap = t }

// Tapped is rows that are about to be aggregated. It is valid during the call of Tap.Use.
type Tapped struct {
	Len    int
	Sel    []int32            // nil = all
	Source *Batch             // nil = an operator made them
	From   []int32            // row of Source; nil = the same
	Keys   []*column.Column   // of a top-N: all input columns
	Groups []*column.Column   // the columns that group the rows
	Args   [][]*column.Column // by call
	Pass   [][]bool           // by call: the rows that its FILTER keeps; nil = all

	op *keyedOp
}

func (o *keyedOp) tap(c *chunk, sel []int32) {
	if o.p.tap.Node == o.node {
		o.p.tap.Use(Tapped{c.b.Len, sel, c.src, c.ord, o.keys.cols, o.keys.cols, o.calls.args, o.calls.pass, o})
	}
}

func (o *topOp) tap(c *chunk, sel []int32) {
	if o.p.tap.Node == o.node {
		o.p.tap.Use(Tapped{Len: c.b.Len, Sel: sel, Source: c.src, From: c.ord, Keys: o.in.Cols[:o.width],
			Groups: o.keys.cols})
	}
}

// Current appends the result that a call has for a row's group before these rows.
func (t *Tapped) Current(row int32, call int, out *column.Column) {
	keys := t.op.keys
	keys.one = keys.table.Find(t.Keys, []int32{row}, keys.one)
	if g := keys.one[0]; g < 0 || t.op.accs[call].Value(g, out) != nil {
		out.AppendNull()
	}
}
