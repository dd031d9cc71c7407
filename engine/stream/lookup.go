package stream

import (
	"signalbox/engine/agg"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/internal/joinindex"
	"signalbox/engine/lists"
	"signalbox/engine/plan"
)

// lookup is a hash table over the rows of a static sub-plan, with an index within each key if it has a shape.
// It is derived from the tables and the feature level alone, so a restored pipeline builds the same one.
type lookup struct {
	p     *Pipeline
	node  plan.Node
	keys  []expr.Expr
	safe  []bool      // per key: NULL matches NULL
	shape *plan.Shape // nil = no index serves the join

	version uint64
	indexes bool // Switches.JoinIndexes when it was built
	ready   bool
	err     error

	rows    *column.Batch
	table   *agg.GroupTable
	members []int32 // rows, by group and then ascending
	starts  []int32 // per group, and one more: where its members begin
	index   *joinindex.Index
	ctx     expr.Context
}

// refresh reads the rows again when their version changed.
func (l *lookup) refresh() {
	version, indexes := l.p.opt.StaticVersion(l.node), l.p.opt.JoinIndexes.on()
	if l.ready && version == l.version && indexes == l.indexes {
		return
	}
	l.ready, l.version, l.indexes = true, version, indexes
	l.rows, l.err = l.p.opt.Static(l.node)
	l.table = agg.NewGroupTable(lists.Map(l.keys, expr.Expr.Type))
	l.members, l.starts, l.index = nil, nil, nil
	if l.err != nil || l.rows.Len == 0 {
		return
	}
	l.groupRows()
	if indexes && l.shape != nil {
		boxes := joinindex.Boxes(nil, new(expr.Context), l.shape, l.rows, nil)
		l.index = joinindex.New(boxes, l.table.Len(), l.group)
	}
}

// groupRows sorts the rows that can match by group, with a counting sort.
func (l *lookup) groupRows() {
	l.ctx.Reset()
	cols := lists.Map(l.keys, func(k expr.Expr) *column.Column { return k.Eval(&l.ctx, l.rows, nil) })
	groups := l.table.Groups(cols, identity(l.rows.Len), nil)
	l.starts = make([]int32, l.table.Len()+1)
	for r := range l.rows.Len {
		if l.ctx.Failed(int32(r)) || batch.NullKey(l.safe, cols, r) {
			groups[r] = -1
		} else {
			l.starts[groups[r]]++
		}
	}
	for g := range l.table.Len() { // each becomes the end of its group
		l.starts[g+1] += l.starts[g]
	}
	l.members = make([]int32, l.starts[l.table.Len()])
	for r := l.rows.Len - 1; r >= 0; r-- {
		if g := groups[r]; g >= 0 {
			l.starts[g]--
			l.members[l.starts[g]] = int32(r)
		}
	}
}

// group returns the rows with one key, ascending.
func (l *lookup) group(g int) []int32 { return l.members[l.starts[g]:l.starts[g+1]] }
