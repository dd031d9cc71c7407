package joinside

import (
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/joinindex"
	"signalbox/engine/static/keyed"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// FollowedScan returns the scan of the side's table if a Follower can maintain the side, and nil otherwise. The side
// must only filter and project the table, its keys and shape must not depend on now(), and the join must not be
// NullAware.
func (s Spec) FollowedScan() *plan.Scan {
	if s.NullAware || slices.ContainsFunc(s.Exprs(), expr.AsksTime) {
		return nil
	}

	for n := s.Node; ; n = plan.Inputs(n)[0] {
		switch n := n.(type) {
		case *plan.Scan:
			return n
		case *plan.Filter, *plan.Project:
		default:
			return nil
		}
	}
}

// Follower keeps a side up to date with a reference table, in time proportional to the number of changed rows. Lookups
// return the same rows in the same order as with a side that is built from the whole table. A Follower and its Side
// belong to one goroutine.
//
// A keyed.Table never overwrites a row: it stores each new version in a new slot, and marks the old slot as dead. The
// follower likewise appends rows to the side, and only marks the old ones as removed.
type Follower struct {
	spec  Spec
	node  plan.Node // spec.Node, with the slot of each row as an extra last column
	table *keyed.Table

	// side is nil if it has to be built.
	side *Side
	// corrected says whether the rows of side were computed with feature.CorrectedFunctions.
	corrected bool

	// slots is the table's batch of slots at the last call of Side. If the table has replaced that batch, the slots
	// are renumbered, and the side must be rebuilt.
	slots *column.Batch
	// added and died are the numbers of slots and of dead slots that the table had at that call.
	added, died int

	// rowOf maps a slot to its row in side.Rows, or to -1 if the side has no row for the slot.
	rowOf []int32
	// rows has one element for each row of side.Rows.
	rows []followedRow
	// groups has the members of each group that has changed since the side was built. It overrides side.members.
	groups map[int32][]int32
}

// followedRow links a row of the side to its slot in the table and to its group, which is -1 if the row cannot match.
type followedRow struct {
	slot, group int32
	removed     bool
}

// Follow begins to follow a table. The spec must have a FollowedScan.
func Follow(spec Spec, table *keyed.Table) *Follower {
	return &Follower{spec: spec, node: withSlots(spec.Node), table: table}
}

var slotField = column.Field{Name: "$slot", Type: column.Of(column.BigInt)}

func withSlotField(s *column.Schema) *column.Schema {
	return &column.Schema{Name: s.Name, Fields: append(slices.Clip(s.Fields), slotField), Time: s.Time}
}

// withSlots copies a plan of filters and projections over a scan, so that it passes slotField through as its last
// column.
func withSlots(n plan.Node) plan.Node {
	switch n := n.(type) {
	case *plan.Filter:
		return &plan.Filter{Input: withSlots(n.Input), Cond: n.Cond}
	case *plan.Project:
		slot := expr.NewColumn(len(n.Input.Schema().Fields), slotField.Name, slotField.Type)
		return &plan.Project{Input: withSlots(n.Input), Exprs: append(slices.Clip(n.Exprs), slot), Out: withSlotField(n.Out)}
	}

	scan := *n.(*plan.Scan)
	scan.Columns = append(slices.Clip(scan.Columns), len(scan.Out.Fields))
	scan.Out = withSlotField(scan.Out)
	return &scan
}

// Evaluate runs a plan that scans one table, with rows as the contents of that table.
type Evaluate func(n plan.Node, rows *column.Batch) (*column.Batch, error)

// Side catches up with the table and returns the side, which is valid until the table changes. It returns nil if the
// plan fails for some row.
func (f *Follower) Side(features feature.Set, run Evaluate) *Side {
	slots, dead := f.table.Slots()
	corrected := features.Has(feature.CorrectedFunctions)
	intact := f.side != nil && slots == f.slots && corrected == f.corrected
	f.corrected = corrected

	// Clear slots while working, so that the next call rebuilds the side if this one panics.
	f.slots = nil
	var err error
	if !intact {
		err = f.build(features, run)
	} else {
		err = f.catchUp(features, run, slots.Len, dead)
	}
	if err != nil {
		f.side = nil
	}

	f.slots = slots
	f.added = slots.Len
	f.died = len(dead)
	return f.side
}

// evaluate runs the side's plan over in, which holds the table's rows for the wanted slots, and returns the resulting
// rows. It records in f.rowOf and f.rows where they will be once extend has appended them.
func (f *Follower) evaluate(run Evaluate, wanted []int32, in *column.Batch) (*column.Batch, error) {
	slots, _ := f.table.Slots()
	numbers := column.New(slotField.Type, len(wanted))
	for _, slot := range wanted {
		numbers.AppendI64(int64(slot))
	}
	in.Schema = withSlotField(in.Schema)
	in.Cols = append(in.Cols, numbers)

	out, err := run(f.node, in)
	if err != nil {
		return nil, err
	}

	last := len(out.Cols) - 1
	f.rowOf = append(f.rowOf, slices.Repeat([]int32{-1}, slots.Len-len(f.rowOf))...)
	for i := range out.Len {
		slot := int32(out.Cols[last].I64[i])
		f.rowOf[slot] = int32(len(f.rows))
		f.rows = append(f.rows, followedRow{slot: slot})
	}
	return &column.Batch{Schema: f.spec.Node.Schema(), Cols: out.Cols[:last], Len: out.Len}, nil
}

// build creates the side from all current rows of the table.
func (f *Follower) build(features feature.Set, run Evaluate) error {
	f.rowOf = nil
	f.rows = nil
	f.groups = map[int32][]int32{}

	slots, _ := f.table.Slots()
	order := f.table.Order()
	rows, err := f.evaluate(run, order, slots.Frozen().Pick(order)) // unlike keyed.Copy, it hashes no strings
	if err != nil {
		return err
	}

	s := &Side{Rows: column.NewBatch(rows.Schema, rows.Len), follower: f,
		Table: agg.NewGroupTable(lists.Map(f.spec.Keys, expr.Expr.Type))}
	f.side = s
	s.sortByGroup(f.extend(features, rows))

	if f.spec.Shape != nil && rows.Len > 0 {
		s.Index = joinindex.New(f.boxes(rows), s.Table.Len(), s.Group)
		s.Index.Edit(f.compare, f.isRemoved)
	}
	return nil
}

// extend appends the rows from the latest call of evaluate to the side, and returns their groups.
func (f *Follower) extend(features feature.Set, rows *column.Batch) []int32 {
	if rows.Len == 0 {
		return nil
	}

	groups := f.side.groupsOf(f.spec, features, rows)
	for i, g := range groups {
		f.rows[f.side.Rows.Len+i].group = g
	}
	f.side.Rows.Extend(rows)
	return groups
}

// boxes returns the box that each row would get if it were evaluated alone, so that the result does not depend on how
// rows were batched. It halves a batch whose rows together exceed the memory limit for expressions.
func (f *Follower) boxes(rows *column.Batch) []joinindex.Box {
	var ctx expr.Context
	boxes := joinindex.Boxes(nil, &ctx, f.spec.Shape, rows, nil)
	if !ctx.Crowded() || rows.Len == 1 {
		return boxes
	}
	return append(f.boxes(rows.Slice(0, rows.Len/2)), f.boxes(rows.Slice(rows.Len/2, rows.Len))...)
}

// catchUp applies the table's changes since the last call of Side. slots is the table's current number of slots, and
// dead lists its dead slots in the order in which they died.
func (f *Follower) catchUp(features feature.Set, run Evaluate, slots int, dead []int32) error {
	// Remove the rows of dead slots. A slot that was both added and removed since the last call never enters the side.
	shortLived := map[int32]bool{}
	for _, slot := range dead[f.died:] {
		if int(slot) >= f.added {
			shortLived[slot] = true
		} else if row := f.rowOf[slot]; row >= 0 {
			f.remove(row)
		}
	}
	if slots == f.added {
		return nil
	}

	// Evaluate the new slots that are still alive.
	var wanted []int32
	for slot := int32(f.added); slot < int32(slots); slot++ {
		if !shortLived[slot] {
			wanted = append(wanted, slot)
		}
	}
	table, _ := f.table.Slots()
	rows, err := f.evaluate(run, wanted, keyed.Copy(table, wanted))
	if err != nil || rows.Len == 0 {
		return err
	}

	s := f.side
	first := int32(f.side.Rows.Len)
	var boxes []joinindex.Box
	if f.spec.Shape != nil {
		boxes = f.boxes(rows)
	}
	// A side that was built without rows has no index yet.
	if boxes != nil && s.Index == nil {
		s.Index = joinindex.New(nil, 0, nil)
		s.Index.Edit(f.compare, f.isRemoved)
	}

	// Insert each new row into its group, in table order, and into the index.
	for i, g := range f.extend(features, rows) {
		if g < 0 {
			continue
		}

		row := first + int32(i)
		members := f.mutableMembers(g)
		f.groups[g] = slices.Insert(members, s.Position(members, row), row)
		if boxes != nil {
			s.Index.Add(g, row, boxes[i])
		}
	}
	return nil
}

// remove takes a row out of its group. The row stays in side.Rows and in the index, whose searches skip it.
func (f *Follower) remove(row int32) {
	f.rows[row].removed = true
	if g := f.rows[row].group; g >= 0 {
		members := f.mutableMembers(g)
		at := f.side.Position(members, row)
		f.groups[g] = slices.Delete(members, at, at+1)
	}
}

// mutableMembers returns the members of a group in a slice that the caller may modify.
func (f *Follower) mutableMembers(g int32) []int32 {
	// A group that is newer than the last build has no element in side.starts, and begins empty.
	if members, changed := f.groups[g]; changed || int(g)+1 >= len(f.side.starts) {
		return members
	}
	return slices.Clone(f.side.Group(int(g)))
}

// compare orders two rows of the side by the table's key, which is the order of the table.
func (f *Follower) compare(a, b int32) int { return f.table.Compare(f.rows[a].slot, f.rows[b].slot) }

func (f *Follower) isRemoved(row int32) bool { return f.rows[row].removed }
