package stream

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/key"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/deadline"
	"signalbox/internal/lists"
)

// Purge removes a device from all state that is kept per device, at the start of the next Apply. An updating table then
// emits deletions for it. The caller must apply that entry before it takes a snapshot.
func (p *Pipeline) Purge(d *lineage.Device) {
	p.purging = d
	if p.rerun != nil {
		p.rerun.purge(d)
	}
}

// Holds reports whether Purge would remove anything.
func (p *Pipeline) Holds(d *lineage.Device) (found bool) {
	p.eachHeld(d, func([]int32, func([]int32)) { found = true })
	return found
}

func (p *Pipeline) purge(d *lineage.Device) {
	for _, g := range p.progress {
		g.purge(d)
	}
	if p.finals != nil {
		p.finals.final.devices.purge(d)
	}
	if p.view != nil {
		p.view.base.valid = false
	}

	p.eachHeld(d, func(held []int32, remove func([]int32)) {
		remove(held)
		p.hasData = p.hasData || p.mode == plan.Complete
	})
}

// eachHeld visits the groups or stored rows that each operator holds of a device, in ascending order.
func (p *Pipeline) eachHeld(d *lineage.Device, visit visitor) {
	for op := range p.statefulOps() {
		op.eachHeld(d, func(held []int32, remove func([]int32)) {
			if len(held) > 0 {
				visit(held, remove)
			}
		})
	}
}

// ofDevice returns the groups of a device. input is the plan node over whose rows the keys are computed.
func (k *keys) ofDevice(d *lineage.Device, input plan.Node) []int32 {
	columns := d.In(input).Select(k.exprs).Key()
	if columns == nil {
		return nil
	}

	live := slices.DeleteFunc(slices.Clone(allRows(k.table.Len())), func(g int32) bool { return !k.table.Alive(g) })
	b := &column.Batch{Len: len(live)}
	for _, e := range k.exprs {
		b.Cols = append(b.Cols, column.New(e.Type(), len(live)))
	}
	k.table.AppendKeys(live, b.Cols)

	groups := key.Match(b, columns, d.Values)
	for i, row := range groups {
		groups[i] = live[row]
	}
	return groups
}

// ofDevice returns the slots of a device's rows. of is the plan node that has produced the rows.
func (s *rowStore) ofDevice(d *lineage.Device, of plan.Node) []int32 {
	slots := key.Match(s.rows, d.In(of).Key(), d.Values)
	return slices.DeleteFunc(slots, func(slot int32) bool { return !s.alive[slot] })
}

// withoutRemoved returns a heap without the deadlines of rows that have left the store.
func (s *rowStore) withoutRemoved(list []deadline.Deadline) deadline.Heap {
	return keepDeadlines(list, func(slot int32) bool { return s.alive[slot] })
}

// keepDeadlines returns a heap of those deadlines for whose N keep is true.
func keepDeadlines(list []deadline.Deadline, keep func(n int32) bool) (h deadline.Heap) {
	for _, x := range list {
		if keep(x.N) {
			h.Push(x.At, x.N)
		}
	}
	return h
}

// remove forgets groups before they have expired, and rebuilds the buckets.
func (a *ages) remove(groups []int32) {
	for _, g := range groups {
		a.forget(g)
	}
	a.buckets = nil
	a.restore(a.last)
}

// purge forgets which agents have sent a device. It also moves all deadlines back to the operator's heap, from which
// the operator removes those of the device.
func (g *progress) purge(d *lineage.Device) {
	g.resetTimers()
	for _, in := range g.inputs {
		exprs := lists.Map(g.device, func(i int) expr.Expr { return in.keys[i] })
		columns := d.In(in.node).Select(exprs).Key()
		for i, x := range g.senders.devices {
			if len(x.agents) > 0 && key.Match(x.row(exprs), columns, d.Values) != nil {
				g.senders.drop(int32(i), everyAgent)
			}
		}
	}
}

// row decodes the key of a device.
func (d *device) row(keys []expr.Expr) *column.Batch {
	r := codec.NewReader([]byte(d.key), "device key")
	return &column.Batch{Len: 1, Cols: lists.Map(keys, func(e expr.Expr) *column.Column {
		c := column.New(e.Type(), 1)
		c.Append(r.Value(c.Type))
		return c
	})}
}
