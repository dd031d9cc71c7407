package stream

import (
	"math"
	"slices"

	"signalbox/engine/codec"
	"signalbox/engine/column"
	"signalbox/engine/deadline"
	"signalbox/engine/expr"
	"signalbox/engine/internal/key"
	"signalbox/engine/internal/lineage"
	"signalbox/engine/lists"
	"signalbox/engine/plan"
)

// Purge removes a device from all state that is kept per device, at the start of the next Apply. Updating results
// emit deletions then. The caller applies that entry before it takes a snapshot.
func (p *Pipeline) Purge(d *lineage.Device) {
	p.purging = d
	if p.anew != nil {
		p.anew.purge(d)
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
	if p.whole != nil {
		p.whole.base.valid = false
	}
	p.eachHeld(d, func(held []int32, remove func([]int32)) {
		remove(held)
		p.data = p.data || p.mode == plan.Complete
	})
}

// eachHeld visits the groups or stored rows that each operator holds of a device, in ascending order.
func (p *Pipeline) eachHeld(d *lineage.Device, visit func(held []int32, remove func([]int32))) {
	found := func(held []int32, remove func([]int32)) {
		if len(held) > 0 {
			visit(held, remove)
		}
	}
	for _, op := range p.ops {
		switch o := op.(type) {
		case *keyedOp:
			found(o.keys.ofDevice(d, o.node.Input), o.purge)
		case *topOp:
			found(o.keys.ofDevice(d, o.node.Input), o.purge)
		case *paneOp:
			found(o.keys.ofDevice(d, o.node.Input), o.purge)
		case *sessionOp:
			found(o.keys.ofDevice(d, o.node.Input), o.purge)
		case *dedupOp:
			found(o.keys.ofDevice(d, o.node.Input), o.purge)
		case *overOp:
			found(o.keys.ofDevice(d, o.node.Input), o.purge)
		case *aheadOp:
			found(o.keys.ofDevice(d, o.node.Input), o.purge)
		case *fadeOp:
			found(o.rows.ofDevice(d, o.node), o.purge)
		case *streamJoinOp:
			found(o.side[0].store.ofDevice(d, o.node.Left), o.side[0].purge)
			found(o.side[1].store.ofDevice(d, o.node.Right), o.side[1].purge)
		}
	}
}

// ofDevice returns the groups of a device. input is the operator over whose rows the keys are computed.
func (k *keys) ofDevice(d *lineage.Device, input plan.Node) []int32 {
	columns := d.In(input).Select(k.exprs).Key()
	if columns == nil {
		return nil
	}
	live := slices.DeleteFunc(slices.Clone(identity(k.table.Len())), func(g int32) bool { return !k.table.Alive(g) })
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

// ofDevice returns the slots of a device's rows. of is the operator that produced the rows.
func (s *rowStore) ofDevice(d *lineage.Device, of plan.Node) []int32 {
	slots := key.Match(s.rows, d.In(of).Key(), d.Values)
	return slices.DeleteFunc(slots, func(slot int32) bool { return !s.alive[slot] })
}

// withoutRemoved returns a heap without the deadlines of rows that have left the store.
func (s *rowStore) withoutRemoved(list []deadline.Deadline) deadline.Heap {
	return keepDeadlines(list, func(slot int32) bool { return s.alive[slot] })
}

func keepDeadlines(list []deadline.Deadline, keep func(n int32) bool) (h deadline.Heap) {
	for _, x := range list {
		if keep(x.N) {
			h.Push(x.At, x.N)
		}
	}
	return h
}

// remove takes groups out before they have expired.
func (a *ages) remove(groups []int32) {
	for _, g := range groups {
		a.forget(g)
	}
	a.buckets = nil
	a.restore(a.last)
}

// purge forgets who sent a device, and returns all deadlines to their operator, which removes those of the device.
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

func (o *keyedOp) purge(groups []int32) {
	o.remove(groups)
	o.ages.remove(groups)
}

func (o *topOp) purge(groups []int32) {
	o.remove(groups)
	o.ages.remove(groups)
}

func (o *paneOp) purge(groups []int32) {
	s := &o.panes
	mask := make([]uint64, (s.keys.table.Len()+63)/64)
	for _, g := range groups {
		mask[g>>6] |= 1 << (g & 63)
	}
	for _, pn := range s.panes {
		has := s.groupsOf(pn)
		held := slices.DeleteFunc(slices.Clone(groups), func(g int32) bool { return !hasBit(has, g) })
		if len(held) > 0 {
			o.purgePane(pn, held, mask)
		}
	}
	s.removeEmpty(slices.Clone(s.panes))
	for i := range o.log.pending {
		withoutWords(o.log.pending[i].changed, mask)
		withoutWords(o.log.pending[i].emitted, mask)
	}
	for i := range o.log.windows {
		if w := &o.log.windows[i]; w.provisional {
			w.final(s.groups(s.panesOf(w.span)), mask)
		}
	}
	o.log.findProvisional()
	for _, g := range groups {
		s.keys.table.Remove(g)
	}
}

// purgePane packs a closed pane again at once: a day of them would not fit in memory unpacked.
func (o *paneOp) purgePane(pn *pane, held []int32, mask []uint64) {
	s, wasPacked := &o.panes, pn.packed != nil && pn.touched == nil // packing would lose changes that wait for a revision
	s.unpack(pn)
	pn.views.before(held)
	for _, g := range held {
		clearAccs(pn.accs, g)
		s.refs[g]--
		if len(pn.revs) > 0 {
			pn.revs[g] = 0
		}
		if o.newest != nil {
			o.newest.forget(cell{pn.span, g})
		}
	}
	withoutWords(pn.has, mask)
	withoutWords(pn.touched, mask)
	withoutWords(pn.fresh, mask)
	pn.n, s.held = pn.n-len(held), s.held-int64(len(held))
	if wasPacked && pn.n > 0 {
		s.pack(pn)
	}
}

func (o *sessionOp) purge(groups []int32) {
	for _, g := range groups {
		o.views.before(g)
		for _, s := range o.lists[g] {
			o.gone = append(o.gone, s.slot)
			o.uncount(&s)
		}
		o.lists[g], o.queued[g] = nil, never
		o.keys.table.Remove(g)
	}
	o.release()
}

func (o *dedupOp) purge(groups []int32) {
	for _, g := range groups {
		o.keepUntil(g, absent)
		o.keys.table.Remove(g)
	}
	o.wait = keepDeadlines(o.wait, o.keys.table.Alive)
}

func (o *overRows) purge(groups []int32) {
	for _, g := range groups {
		o.forget(g)
		for o.wait.first(g) > 0 {
			o.wait.remove(o.wait.first(g) - 1)
		}
		o.keys.table.Remove(g)
	}
	o.wait.wait = o.wait.withoutRemoved(o.wait.wait)
	o.ages.remove(groups)
}

func (o *overOp) purge(groups []int32) {
	o.overRows.purge(groups)
	for _, g := range groups {
		o.accViews.beforeOne(g)
		o.parts[g] = overPart{}
		clearAccs(o.accs, g)
	}
	for i, held := range o.agents.held {
		o.agents.held[i] = o.wait.withoutRemoved(held)
	}
}

func (o *aheadOp) purge(groups []int32) {
	o.overRows.purge(groups)
	for _, g := range groups {
		o.queue[g], o.noted[g], o.last[g] = nil, false, math.MinInt64
	}
	o.held = keepDeadlines(o.held, o.keys.table.Alive)
	o.top = max(0, slices.Max(o.last)) // as a restore derives it
}

func (o *fadeOp) purge(slots []int32) {
	o.emit(slices.DeleteFunc(slices.Clone(slots), func(slot int32) bool { return !o.rows.matched[slot] }), true)
	for _, slot := range slots {
		o.rows.remove(slot)
	}
	o.rows.wait, o.later = o.rows.withoutRemoved(o.rows.wait), o.rows.withoutRemoved(o.later)
}

func (s *joinSide) purge(slots []int32) {
	for _, slot := range slots {
		s.o.forget(s, slot)
	}
}

// purge removes a device from the rows that may run again, and from the state that such a run starts from.
func (o *anew) purge(d *lineage.Device) {
	remove := func(m *remembered, of plan.Node) {
		for _, slot := range m.ofDevice(d, of) {
			m.remove(slot)
		}
	}
	for i, scan := range o.p.scans {
		remove(&o.in[i], scan.node)
	}
	remove(&o.out, o.p.root)
	current := o.state()
	o.restore(o.settled)
	o.p.purge(d)
	o.settled = o.state()
	o.restore(current)
}
