package stream

import (
	"slices"
	"sync"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

// closer closes the oldest periods of an operator whose state is crowded; see plan.Periods. The operator forgets their
// groups without retracting the rows, and reports later rows of those periods as late.
//
// Every keyedOp, topOp and overOp outside a view has one, even if it closes nothing. An edit that keeps the state, such as
// a new state_ttl, then also keeps the periods closed.
type closer struct {
	p       *Pipeline
	op      closable
	keys    *keys
	enabled bool                 // the plan lets it close periods
	periods func() *plan.Periods // it returns nil if the keys have none

	// closedUpTo is the value of Periods.Key in the last closed period, or noMark.
	closedUpTo int64

	// These are scratch space.
	ctx expr.Context
	sel []int32
}

// closable is an operator that has a closer.
type closable interface {
	stateful
	// isBusy reports whether a group has rows that are still to be emitted.
	isBusy(g int32) bool
	// close frees the state of groups, and emits nothing.
	close(groups []int32)
}

func (b *builder) closer(op closable, k *keys, enabled bool, periods func() *plan.Periods) *closer {
	c := &closer{p: b.p, op: op, keys: k, enabled: enabled, periods: sync.OnceValue(periods), closedUpTo: noMark}
	b.p.closers = append(b.p.closers, c)
	return c
}

// hasClosed reports whether any period is closed. c may be nil.
func (c *closer) hasClosed() bool { return c != nil && c.closedUpTo != noMark && c.periods() != nil }

// dropLate reports the rows of closed periods, and returns the others. The keys must have been evaluated for the chunk.
func (c *closer) dropLate(in *chunk, sel []int32) []int32 {
	if !c.hasClosed() || selLen(sel, in.b.Len) == 0 {
		return sel
	}

	periodOf := c.eval(&column.Batch{Cols: c.keys.cols, Len: in.b.Len}, sel)
	return filterSel(sel, in.b.Len, &c.sel, func(r int32) bool {
		late := periodOf(r) <= c.closedUpTo
		if late {
			c.p.reportLate(in, int(r), "its period was closed to make room for newer ones")
		}
		return !late
	})
}

// eval returns a function that gives the period of each selected row of keys, or never if it has none.
func (c *closer) eval(keys *column.Batch, sel []int32) func(r int32) int64 {
	c.ctx.Reset()
	values := c.periods().Key.Eval(&c.ctx, keys, sel)
	return func(r int32) int64 {
		if c.ctx.Failed(r) || values.IsNull(int(r)) {
			return never
		}
		return values.I64[r]
	}
}

// isCrowded reports whether the groups take more than half of max_keys or of max_state_bytes.
func (c *closer) isCrowded() bool {
	live, bytes := c.op.size()
	if live == 0 {
		return false
	}
	// The size includes the slots of removed groups, which new ones will use.
	inUse := bytes / int64(c.keys.table.Len()) * live
	return live > int64(c.p.maxHeldKeys()) || inUse > c.p.opt.MaxStateBytes/2
}

// makeRoom closes the periods of the oldest quarter of the groups, as far as they have ended at the event time now.
func (c *closer) makeRoom(now int64) {
	upTo := c.periods().LastEnded(now)
	if upTo <= c.closedUpTo {
		return
	}

	groups, periods := c.liveGroups()
	upTo = min(upTo, slices.Sorted(slices.Values(periods))[len(periods)/4])
	for i, g := range groups {
		if c.op.isBusy(g) {
			upTo = min(upTo, max(periods[i], noMark+1)-1)
		}
	}
	c.closedUpTo = max(c.closedUpTo, upTo)

	var closed []int32
	for i, g := range groups {
		if periods[i] <= upTo {
			closed = append(closed, g)
		}
	}
	c.op.close(closed)
	c.p.checkStateLimit(c.op)
}

// liveGroups lists the groups, and the period of each.
func (c *closer) liveGroups() (groups []int32, periods []int64) {
	table := c.keys.table
	groups = slices.DeleteFunc(slices.Clone(allRows(table.Len())), func(g int32) bool { return !table.Alive(g) })

	for part := range slices.Chunk(groups, emitRows) {
		cols := lists.Map(c.keys.exprs, func(e expr.Expr) *column.Column { return column.New(e.Type(), len(part)) })
		table.AppendKeys(part, cols)
		periodOf := c.eval(&column.Batch{Cols: cols, Len: len(part)}, nil)
		for r := range int32(len(part)) {
			periods = append(periods, periodOf(r))
		}
	}
	return groups, periods
}

// closeCrowdedPeriods runs at the end of an entry, when every operator has emitted its changes.
func (p *Pipeline) closeCrowdedPeriods() {
	for _, c := range p.closers {
		if !c.enabled || !c.isCrowded() {
			continue
		}
		if now := p.leastSourceTime(); now > 0 {
			c.makeRoom(now)
		}
	}
}

// leastSourceTime returns the event time that all sources have reached. One that is not certified follows the clock.
func (p *Pipeline) leastSourceTime() int64 {
	least := p.now
	for _, sc := range p.scans {
		if sc.certified {
			least = min(least, sc.low)
		}
	}
	return least
}

// HasClosedPeriods reports whether periods were closed to make room, so that the query can no longer retract their rows.
func (p *Pipeline) HasClosedPeriods() bool {
	return slices.ContainsFunc(p.closers, (*closer).hasClosed)
}

// KeepClosed closes the periods that another pipeline of the same query has closed. A state that was computed from a part
// of the readings lacks their groups, so a late reading would replace the row of its period with a result of its own.
func (p *Pipeline) KeepClosed(other *Pipeline) {
	if len(p.closers) != len(other.closers) {
		return
	}
	for i, c := range p.closers {
		c.closedUpTo = max(c.closedUpTo, other.closers[i].closedUpTo)
	}
}

// ClosedBefore returns the event time before which all readings belong to periods that were closed to make room, and so
// affect no state. It returns 0 if there is no such time.
func (p *Pipeline) ClosedBefore() int64 {
	if len(p.closers) != 1 || !p.closers[0].hasClosed() {
		return 0
	}

	c := p.closers[0]
	for op := range p.statefulOps() {
		if _, total := op.(*totalOp); !total && op != stateful(c.op) {
			return 0
		}
	}

	return c.periods().FirstAfter(c.closedUpTo)
}

// closedSuffix marks a saved state that includes closedFields.
const closedSuffix = "+closed"

func (p *Pipeline) hasClosedFields() bool {
	return slices.ContainsFunc(p.closers, func(c *closer) bool { return c.closedUpTo != noMark }) ||
		slices.ContainsFunc(p.overOps(), func(o *overOp) bool { return o.evictedUpTo != noMark })
}

// closedFields saves or loads what the operators have given up for lack of room.
func (p *Pipeline) closedFields(f *fields) {
	for _, c := range p.closers {
		f.Pass(&c.closedUpTo)
	}
	for _, o := range p.overOps() {
		f.Pass(&o.evictedUpTo)
	}
}
