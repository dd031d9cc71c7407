package stream

import (
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/expr"
	"signalbox/engine/plan/window"
)

// This file keeps rows out of an aggregate if they would overflow one of its sums. A call that can overflow is called
// guarded (see agg.Guarded). Its bounds are fractions of what its type can hold, and are safe below agg.Full.
//
// A refused row must leave no trace: not in the other calls, not in other windows, not in the bounds of a session. So
// nothing is changed before it is known that the row fits. There are two paths:
//
//   - Usually the largest value of the batch and the largest sum of any group prove that all rows fit (safe).
//   - Near the limit, the rows are checked one by one (admit). A row that fits is added to the guarded calls at once,
//     because it affects the next check. The caller adds it to the other calls afterwards.

// notAdded is the argument of calls.add for rows that no guarded call has received yet.
const notAdded = false

// admission lists the guarded calls of an aggregate, and holds the scratch buffers for checking rows one by one.
type admission struct {
	guards []int // indexes in calls.list, ascending

	// gids and sel are the groups and rows that admit has accepted.
	gids []int32
	sel  []int32

	// oneGid and oneRow are the arguments for adding a single row.
	oneGid [1]int32
	oneRow [1]int32
}

func (k *calls) findGuards() {
	for i, a := range k.newAccs() {
		if _, ok := agg.GuardOf(a); ok {
			k.admission.guards = append(k.admission.guards, i)
		}
	}
}

// countGuarded counts the accumulators that can overflow.
func countGuarded(accs []agg.Accumulator) (n int) {
	for _, a := range accs {
		if _, ok := agg.GuardOf(a); ok {
			n++
		}
	}
	return n
}

// guard returns the accumulator of call i, which must be guarded.
func (k *calls) guard(accs []agg.Accumulator, i int) agg.Guarded {
	g, _ := agg.GuardOf(accs[i])
	return g
}

// takesRow reports whether row r passes the FILTER of call i.
func (k *calls) takesRow(i int, r int32) bool { return k.pass[i] == nil || k.pass[i][r] }

// announce tells the accumulator of call i which rows are about to be added. It returns that accumulator, and the most
// that the rows can add to one group.
func (k *calls) announce(accs []agg.Accumulator, i int, gids, sel []int32) (g agg.Guarded, part float64) {
	gids, sel = k.rowsOf(i, gids, sel)
	g = k.guard(accs, i)
	if len(gids) == 0 {
		return g, 0
	}
	return g, g.Announce(k.args[i], sel, len(gids))
}

// safe reports whether all rows are certain to fit into accs. It announces them to every guarded call, whatever the
// result.
func (k *calls) safe(accs []agg.Accumulator, gids, sel []int32) bool {
	ok := true
	for _, i := range k.admission.guards {
		g, part := k.announce(accs, i, gids, sel)
		ok = ok && (g.Bound() < agg.Full || g.Peak(gids)+part < agg.Full)
	}
	return ok
}

// fits returns the error that adding row r to group g would cause, or nil if the row fits.
func (k *calls) fits(accs []agg.Accumulator, g, r int32) *expr.Error {
	for _, i := range k.admission.guards {
		if k.takesRow(i, r) {
			if err := k.guard(accs, i).Fits(g, k.args[i], int(r)); err != nil {
				return err
			}
		}
	}
	return nil
}

// addOne adds a row that fits to the guarded calls only.
func (k *calls) addOne(ctx *expr.Context, accs []agg.Accumulator, g, r int32) {
	a := &k.admission
	a.oneGid[0] = g
	a.oneRow[0] = r
	for _, i := range a.guards {
		if k.takesRow(i, r) {
			accs[i].Add(ctx, a.oneGid[:], k.args[i], a.oneRow[:])
		}
	}
}

// admit returns the groups and rows that fit into accs, and refuses the others. If added is true, the guarded calls
// already contain the returned rows.
func (k *calls) admit(p *Pipeline, ctx *expr.Context, c *chunk, accs []agg.Accumulator, gids, sel []int32) (g, s []int32, added bool) {
	a := &k.admission
	if len(a.guards) == 0 || k.safe(accs, gids, sel) {
		return gids, sel, false
	}

	a.gids, a.sel = emptySel(a.gids), emptySel(a.sel)
	for i, g := range gids {
		r := rowAt(sel, i)
		if err := k.fits(accs, g, r); err != nil {
			p.refuse(c, int(r), "expression", err)
			continue
		}
		k.addOne(ctx, accs, g, r)
		a.gids, a.sel = append(a.gids, g), append(a.sel, r)
	}

	return a.gids, a.sel, true
}

// paneGuard refuses rows that would overflow a sum in a pane, or in a sliding window that merges several panes.
type paneGuard struct {
	*paneStore

	// peaks has, for each guarded call, an upper limit on the Bound of every pane. It may be too high; safeCall then
	// recomputes it.
	peaks []float64

	// sums is scratch space for one group of one window.
	sums []agg.Accumulator
}

// safe reports whether the rows that are listed in these panes are certain to fit, both in their pane and in every
// window that contains it.
func (a *paneGuard) safe(list []*pane) bool {
	ok := true
	for k, i := range a.calls.admission.guards {
		total := 0.0
		most := 0.0
		for _, pn := range list {
			g, part := a.calls.announce(pn.accs, i, pn.gids, pn.sel)
			total = total + part
			most = max(most, g.Bound())
		}

		a.peaks[k] = max(a.peaks[k], most)
		if ok {
			ok = a.safeCall(list, k, i, most, total)
		}
	}
	return ok
}

// safeCall does the work of safe for call i, which is the k-th guarded call. most is the largest bound of the listed
// panes, and total is what their rows can add.
func (a *paneGuard) safeCall(list []*pane, k, i int, most, total float64) bool {
	if !a.shared {
		if most < agg.Full {
			return true
		}
		for _, pn := range list {
			if a.calls.guard(pn.accs, i).Peak(pn.gids)+total >= agg.Full {
				return false
			}
		}
		return true
	}

	// A sliding window adds up several panes. Try the remembered peak first, because that is cheapest.
	per := float64(a.PerWindow())
	if per*a.peaks[k] < agg.Full {
		return true
	}

	a.peaks[k] = a.highest(k, i)
	if per*a.peaks[k] < agg.Full {
		return true
	}

	// Some group is near the limit, so look at the groups that get rows.
	for _, pn := range list {
		sum := total
		for _, near := range a.near(pn) {
			sum += a.calls.guard(near.accs, i).Peak(pn.gids)
		}
		if sum >= agg.Full {
			return false
		}
	}
	return true
}

// highest returns the largest bound that call i, the k-th guarded call, has in any pane.
func (a *paneGuard) highest(k, i int) float64 {
	most := 0.0
	for _, pn := range a.panes {
		if pn.packed != nil {
			most = max(most, pn.bound(k))
		} else {
			most = max(most, a.calls.guard(pn.accs, i).Bound())
		}
	}
	return most
}

// bounds measures the guarded accumulators and returns their bounds. Measured bounds depend only on the values of the
// groups, not on what was announced earlier.
func (k *calls) bounds(accs []agg.Accumulator) []float64 {
	out := make([]float64, 0, len(k.admission.guards))
	for _, i := range k.admission.guards {
		g := k.guard(accs, i)
		g.Measure()
		out = append(out, g.Bound())
	}
	return out
}

// near returns the panes that share a window with pn. It unpacks them, and gives them room for every group.
func (a *paneGuard) near(pn *pane) []*pane {
	w := window.Span{Start: pn.span.Start - a.Size + a.Slide, End: pn.span.Start + a.Size}
	list := a.within(w)
	for _, x := range list {
		a.unpack(x)
		a.reserve(x)
	}
	return list
}

// listedRow is a row that is about to be added to a group of a pane.
type listedRow struct {
	row, gid int32
	pn       *pane
}

// admit leaves in the lists of the panes only the rows that fit into all their windows, and refuses the others. It adds
// the accepted rows to the guarded calls. Windows that end at or before closed take no rows.
func (a *paneGuard) admit(p *Pipeline, ctx *expr.Context, c *chunk, list []*pane, closed int64) {
	var rows []listedRow
	for _, pn := range list {
		pn.views.before(pn.gids)
		for i, g := range pn.gids {
			rows = append(rows, listedRow{rowAt(pn.sel, i), g, pn})
		}
		// Use new lists, because the old ones may be borrowed from the chunk.
		pn.sel, pn.gids = []int32{}, nil
	}

	// A row can be listed in several panes, and is accepted for all of them or for none.
	slices.SortStableFunc(rows, func(a, b listedRow) int { return int(a.row - b.row) })
	for len(rows) > 0 {
		n := 1
		for n < len(rows) && rows[n].row == rows[0].row {
			n++
		}
		if err := a.fits(rows[:n], closed); err != nil {
			p.refuse(c, int(rows[0].row), "expression", err)
		} else {
			for _, x := range rows[:n] {
				a.calls.addOne(ctx, x.pn.accs, x.gid, x.row)
				x.pn.sel, x.pn.gids = append(x.pn.sel, x.row), append(x.pn.gids, x.gid)
			}
		}
		rows = rows[n:]
	}
}

// fits returns the error that one row would cause in any of its panes or windows, or nil. A pane that sliding windows
// share is a sum of its own, which must fit as well.
func (a *paneGuard) fits(places []listedRow, closed int64) *expr.Error {
	for _, x := range places {
		if err := a.calls.fits(x.pn.accs, x.gid, x.row); err != nil {
			return err
		}
		if !a.shared {
			continue
		}

		near := a.near(x.pn)
		for s := x.pn.span.Start - a.Size + a.Slide; s <= x.pn.span.Start; s += a.Slide {
			if closed != noMark && s+a.Size <= closed {
				continue
			}
			if err := a.fitsWindow(near, window.Span{Start: s, End: s + a.Size}, x); err != nil {
				return err
			}
		}
	}
	return nil
}

// fitsWindow checks a row against a sliding window w. The merged sums of the window's panes must have room for the row,
// in whatever order they are merged.
func (a *paneGuard) fitsWindow(near []*pane, w window.Span, x listedRow) *expr.Error {
	if a.sums == nil {
		a.sums = a.calls.newAccs()
		growAccs(a.sums, 1)
		widen(a.sums)
	}

	return a.calls.fitsAll(a.sums, x.row, func(add func(accs []agg.Accumulator, g int32)) {
		for _, pn := range near {
			if pn.span.Start >= w.Start && pn.span.Start < w.End {
				add(pn.accs, x.gid)
			}
		}
	})
}

// fitsAll checks row r against the total of several groups, which it merges into group 0 of sums. The function groups
// must call add for each of them.
func (k *calls) fitsAll(
	sums []agg.Accumulator, r int32, groups func(add func(accs []agg.Accumulator, g int32))) (err *expr.Error) {
	for _, i := range k.admission.guards {
		sums[i].Clear(0)
		groups(func(accs []agg.Accumulator, g int32) {
			if e := sums[i].Merge(0, accs[i], g); e != nil && err == nil {
				err = asError(e)
			}
		})
	}

	if err != nil {
		return err
	}
	return k.fits(sums, 0, r)
}

// safe reports whether all rows are certain to fit, even if all sessions were merged into one.
func (o *sessionOp) safe(gids, sel []int32) bool {
	ok := true
	sessions := float64(o.held + int64(len(gids)))
	for _, i := range o.calls.admission.guards {
		g, _ := o.calls.announce(o.accs, i, gids, sel)
		ok = ok && g.Bound()*sessions < agg.Full
	}
	return ok
}

// admit places the rows that fit into their sessions one by one, and refuses the others. It returns the accepted rows,
// and appends their slots to o.rowSlots.
func (o *sessionOp) admit(c *chunk, gids, sel []int32) (rows []int32) {
	rows = emptySel(o.calls.admission.sel)
	for i, g := range gids {
		r := rowAt(sel, i)
		if err := o.fits(g, r); err != nil {
			o.p.refuse(c, int(r), "expression", err)
			continue
		}

		slot := o.place(g, o.spans[r])
		o.slotViews.beforeOne(slot)
		o.calls.addOne(&o.ctx, o.accs, slot, r)
		o.rowSlots, rows = append(o.rowSlots, slot), append(rows, r)
	}

	o.calls.admission.sel = rows
	return rows
}

// fits returns the error that row r would cause in the session that it extends or joins together, or nil.
func (o *sessionOp) fits(g, r int32) *expr.Error {
	list := o.sessions[g]
	_, lo, hi := window.Touching(list, func(s session) window.Span { return s.Span }, o.spans[r])
	switch hi - lo {
	case 0:
		return nil // a value alone fits
	case 1:
		return o.calls.fits(o.accs, list[lo].slot, r)
	}

	if o.sums == nil {
		o.sums = o.calls.newAccs()
		growAccs(o.sums, 1)
	}

	return o.calls.fitsAll(o.sums, r, func(add func(accs []agg.Accumulator, g int32)) {
		for _, s := range list[lo:hi] {
			add(o.accs, s.slot)
		}
	})
}
