package stream

import (
	"slices"

	"signalbox/engine/codec"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/lists"
	"signalbox/engine/plan"
)

// GraftsPartitions reports whether Graft and GraftPartitions together replace all state that results build on.
func (p *Pipeline) GraftsPartitions() bool {
	return p.anew == nil && !slices.ContainsFunc(p.ops, func(op operator) bool {
		switch o := op.(type) {
		case *overOp:
			return o.end != nil
		case *paneOp:
			return o != p.graftable()
		case *keyedOp, *topOp, *sessionOp, *aheadOp, *fadeOp, *streamJoinOp, *limitOp:
			return true
		}
		return false
	})
}

// PartitionTest returns a test for the partitions of an OVER, given their keys.
type PartitionTest func(over *plan.Analytic, keys *column.Batch) func(row int) bool

// GraftPartitions replaces some partitions of each OVER, with their waiting rows, by those of another pipeline of the
// same query. It emits nothing: the caller corrects the rows that are out.
func (p *Pipeline) GraftPartitions(source *Pipeline, replaced PartitionTest) {
	theirs := source.overOps()
	for i, o := range p.overOps() {
		o.graft(theirs[i], replaced)
		p.weigh(o)
	}
}

func (p *Pipeline) overOps() (list []*overOp) {
	for _, op := range p.ops {
		if o, ok := op.(*overOp); ok {
			list = append(list, o)
		}
	}
	return list
}

// partitions returns those that pass a test, and their keys.
func (o *overOp) partitions(test PartitionTest) (groups []int32, keys *column.Batch) {
	live := slices.DeleteFunc(slices.Clone(identity(o.keys.table.Len())),
		func(g int32) bool { return !o.keys.table.Alive(g) })
	keysOf := func(groups []int32) *column.Batch {
		cols := lists.Map(o.keys.exprs, func(e expr.Expr) *column.Column { return column.New(e.Type(), len(groups)) })
		o.keys.table.AppendKeys(groups, cols)
		return &column.Batch{Cols: cols, Len: len(groups)}
	}
	passes := test(o.node, keysOf(live))
	for row, g := range live {
		if passes(row) {
			groups = append(groups, g)
		}
	}
	return groups, keysOf(groups)
}

func (o *overOp) graft(src *overOp, replaced PartitionTest) {
	o.progress.resetTimers()
	old, _ := o.partitions(replaced)
	o.purge(old)
	theirs, keys := src.partitions(replaced)
	if len(theirs) == 0 {
		return
	}
	var ours []int32
	if len(keys.Cols) == 0 {
		ours = o.keys.table.GroupRows(len(theirs), nil)
	} else {
		ours = o.keys.table.Groups(keys.Cols, nil, nil)
	}
	o.reserve()
	for i, g := range ours {
		o.copyPartition(g, src, theirs[i])
	}
	o.ages.remove(nil) // files the new ages
}

// copyPartition fills an empty partition.
func (o *overOp) copyPartition(g int32, src *overOp, from int32) {
	o.views.before(g)
	o.accViews.beforeOne(g)
	saved := new(codec.Writer)
	src.part(&fields{Fields: codec.Fields{W: saved}}, int(from))
	o.part(&fields{Fields: codec.Fields{R: codec.NewReader(saved.Take(), "grafted partition")}}, int(g))
	if err := copyAccs(o.accs, int(g), src.accs, int(from), 1); err != nil {
		panic("stream: graft: " + err.Error()) // the partition is empty, so nothing can overflow
	}
	for next := src.wait.first(from); next > 0; next = src.wait.next[next-1] {
		row := int(next - 1)
		values := src.wait.rows.Slice(row, row+1) // with interned strings, as expressions need them
		slot := o.wait.add(values, 0, src.wait.ids[row], g, src.wait.matched[row], src.timeIn(values, 0))
		o.wait.timely[slot] = src.wait.timely[row]
		o.agents.sent(slot, 0)
	}
}
