package stream

import (
	"signalbox/engine/agg"
	"signalbox/engine/column/codec"
	"signalbox/internal/feature"
)

// Continue loads the state of old, which is the same query as it was planned for append-only input. The rows that old
// has counted were not kept, so they cannot be retracted. For the next pending µs, a revision of an unknown row may
// belong to one of them. It is therefore reported instead of being counted twice.
func (p *Pipeline) Continue(old *Pipeline, pending int64) error {
	w := new(codec.Writer)
	old.Save(w)
	if w.Err() != nil {
		return w.Err()
	}

	var enable []func() error
	if p.storedNames() != old.storedNames() {
		enable = p.disableRevisions(pending)
	}
	r := codec.NewReader(w.Take(), "append-only state")
	p.Load(r)
	if err := r.End(); err != nil {
		return err
	}

	for _, step := range enable {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// disableRevisions gives the operators their append-only layout, so that Load can read such a state. It returns the
// steps that switch them back afterwards.
func (p *Pipeline) disableRevisions(pending int64) (enable []func() error) {
	for _, op := range p.ops {
		if o, ok := op.(*keyedOp); ok && o.revisable != nil {
			enable = append(enable, o.disableRevisions(pending))
		}
		if o, ok := op.(*paneOp); ok && o.revisable != nil {
			enable = append(enable, o.disableRevisions())
		}
	}

	if p.rerun == nil {
		return enable
	}
	p.rerun = nil
	return append(enable, func() error {
		p.rerun = newRerunner(p)
		for i := range p.rerun.in {
			if in := &p.rerun.in[i]; in.time >= 0 && pending > 0 {
				in.settledUpTo = p.watermark
			}
		}
		return nil
	})
}

// disableRevisions is Pipeline.disableRevisions for one operator. The loaded groups become settled state.
func (o *keyedOp) disableRevisions(pending int64) (enable func() error) {
	revised := o.revisable
	o.revisable = nil
	o.calls.expectNoCount()
	return func() error {
		o.revisable = revised
		o.calls.from = nil
		if pending > 0 && o.keys.table.Live() > 0 {
			revised.droppedUpTo = o.p.tick + pending
		}

		for g := range int32(len(o.revs)) {
			if o.keys.table.Alive(g) {
				o.markNonEmpty(o.accs, g)
			}
		}

		growAccs(revised.settled, len(o.revs))
		return copyAccs(revised.settled, 0, o.accs, 0, len(o.revs))
	}
}

// disableRevisions is Pipeline.disableRevisions for one operator. The rows of the loaded panes count as dropped.
func (o *paneOp) disableRevisions() (enable func() error) {
	rows := o.revisable
	o.revisable = nil
	o.calls.expectNoCount()
	return func() error {
		o.revisable = rows
		o.calls.from = nil
		for _, pn := range o.panes.panes {
			o.panes.unpack(pn)
			eachBit(pn.has, func(g int32) { o.markNonEmpty(pn.accs, g) })
			rows.droppedUpTo = max(rows.droppedUpTo, o.panes.lastEnd(pn))
		}
		return nil
	}
}

// expectNoCount makes the next Load read a state without the count that withCount adds.
func (k *calls) expectNoCount() {
	k.from = []Saved{}
	for i, call := range k.list[:len(k.list)-1] {
		k.from = append(k.from, Saved{Func: call.Func, Place: i})
	}
}

// markNonEmpty adds one to the hidden count of a group (see withCount), so that it is not taken for empty.
func (g *grouping) markNonEmpty(accs []agg.Accumulator, group int32) {
	accs[len(accs)-1].Add(&g.ctx, []int32{group}, nil, []int32{0})
}

// lacksRows reports whether a window that still takes rows has counted some that cannot be retracted.
func (o *paneOp) lacksRows() bool {
	return !o.p.revisedReaders() || o.revisable.droppedUpTo > o.late.closedEnd(o.log.lost)
}

func (p *Pipeline) revisedReaders() bool {
	return p.features().Has(feature.RevisedReaders)
}

// reportUnknownDeletions reports the deletions of rows that may have been counted but were not kept.
func (n *revisableRows) reportUnknownDeletions(c *chunk) {
	if !n.p.revisedReaders() {
		return
	}
	for i := range c.rows() {
		if r := c.row(i); c.deleted(r) && c.revs[r] > 1 && !n.known[r] {
			n.p.reportRevision(c, r)
		}
	}
}
