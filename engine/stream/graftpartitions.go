package stream

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// GraftsPartitions reports whether Graft and GraftPartitions together replace all state that later results depend
// on.
func (p *Pipeline) GraftsPartitions() bool {
	return p.rerun == nil && !slices.ContainsFunc(p.ops, func(op operator) bool {
		if op.traits().graft == graftPanes {
			o := p.graftable()
			return op != operator(o) || (!o.panes.assigned && !p.features().Has(feature.Lookbacks))
		}
		return op.traits().graft != graftSafe
	})
}

// PartitionTest selects partitions of an OVER. It gets their keys, one row per partition, and returns a predicate on
// those rows.
type PartitionTest func(over *plan.Analytic, keys *column.Batch) func(row int) bool

// GraftPartitions replaces some partitions of each OVER, with their waiting rows, by those of source. source runs
// the same query, and has seen the readings from the event time from on. Without state_ttl, partitions that have been
// silent since then are kept. It emits nothing: the caller corrects the rows that were already emitted.
func (p *Pipeline) GraftPartitions(source *Pipeline, from int64, replaced PartitionTest) {
	p.KeepClosed(source)
	theirs := source.overOps()
	for i, o := range p.overOps() {
		o.graft(theirs[i], from, replaced)
		p.checkStateLimit(o)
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

// partitions returns the partitions that pass a test, and their keys.
func (o *overOp) partitions(test PartitionTest) (groups []int32, keys *column.Batch) {
	live := slices.DeleteFunc(slices.Clone(allRows(o.keys.table.Len())),
		func(g int32) bool { return !o.keys.table.Alive(g) })
	passes := test(o.node, o.keysOf(live))
	for row, g := range live {
		if passes(row) {
			groups = append(groups, g)
		}
	}
	return groups, o.keysOf(groups)
}

func (o *overOp) keysOf(groups []int32) *column.Batch {
	cols := lists.Map(o.keys.exprs, func(e expr.Expr) *column.Column { return column.New(e.Type(), len(groups)) })
	o.keys.table.AppendKeys(groups, cols)
	return &column.Batch{Cols: cols, Len: len(groups)}
}

// partsOf returns the overPart of each key, or a zero value for a key that is unknown.
func (o *overOp) partsOf(keys *column.Batch) []overPart {
	parts := make([]overPart, keys.Len)
	if len(keys.Cols) == 0 || keys.Len == 0 {
		copy(parts, o.parts)
		return parts
	}
	for row, g := range o.keys.table.Find(keys.Cols, allRows(keys.Len), nil) {
		if g >= 0 {
			parts[row] = o.parts[g]
		}
	}
	return parts
}

// graft replaces the selected partitions of o by those of src; see GraftPartitions.
func (o *overOp) graft(src *overOp, from int64, selected PartitionTest) {
	replaced := func(over *plan.Analytic, keys *column.Batch) func(int) bool {
		isSelected := selected(over, keys)
		ours := o.partsOf(keys)
		theirs := src.partsOf(keys)
		return func(row int) bool {
			silent := ours[row].rows > 0 && ours[row].last < from && theirs[row].rows == 0
			return isSelected(row) && (o.ttl > 0 || !silent)
		}
	}

	o.progress.resetTimers()
	old, _ := o.partitions(replaced)
	theirs, keys := src.partitions(replaced)
	before := o.partsOf(keys)
	o.purge(old)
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
		// The source may have seen only the end of the partition, so keep the earlier beginning.
		if part := &o.parts[g]; before[i].rows > 0 && part.rows > 0 {
			part.first = min(part.first, before[i].first)
		}
	}

	// Removing no group rebuilds the buckets, which then include the copied ages.
	o.ages.remove(nil)
}

// copyPartition copies the partition from of src, with its waiting rows, into the empty partition g.
func (o *overOp) copyPartition(g int32, src *overOp, from int32) {
	o.views.before(g)
	o.accViews.beforeOne(g)

	// The snapshot format serves as a deep copy.
	saved := new(codec.Writer)
	src.partFields(&fields{W: saved}, int(from))
	o.partFields(&fields{R: codec.NewReader(saved.Take(), "grafted partition")}, int(g))
	if err := copyAccs(o.accs, int(g), src.accs, int(from), 1); err != nil {
		panic("stream: graft: " + err.Error()) // the partition is empty, so nothing can overflow
	}

	for next := src.waiting.first(from); next > 0; next = src.waiting.next[next-1] {
		row := int(next - 1)
		// Slice interns the strings, as expressions require.
		values := src.waiting.rows.Slice(row, row+1)
		slot := o.waiting.add(values, 0, src.waiting.ids[row], g, src.waiting.matched[row], src.timeIn(values, 0))
		o.waiting.timely[slot] = src.waiting.timely[row]
		o.lagging.sent(slot, 0)
	}
}
