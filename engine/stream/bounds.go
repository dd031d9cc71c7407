package stream

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/property"
	"signalbox/internal/civil"
	"signalbox/internal/feature"
)

// This file evaluates the bounds that plan.Derive has found. A bound says how far a time column has advanced: it gives
// the least value that rows still to come can have. Bounds provide the marks of operators (their local watermarks), and
// tell the readers of a table when to close their own windows.

// WithContext returns options that describe the relations which the query reads. Without them, all are taken for
// streams. It is for the engine's use.
func (o Options) WithContext(c *property.Context) Options {
	o.context = c
	return o
}

// derive works out the properties of the plan, which include its bounds and the rules for row IDs.
func (p *Pipeline) derive(q *plan.Query) {
	c := property.Context{Table: p.opt.ID, Level: p.opt.Level}
	if p.opt.context != nil {
		c = *p.opt.context
	}

	query := *q
	query.Mode = p.mode
	p.idLevel = feature.At(c.Level)
	p.properties = plan.Derive(&query, p.opt.Table, c)
}

// Rebuild builds the operators again, for the features that are enabled now and for the context in from. The operators
// keep their state, but Bind must be called again. It is for the engine's use.
func (p *Pipeline) Rebuild(q *plan.Query, from Options) {
	state := p.operatorState()
	p.opt.context = from.context
	p.derive(q)
	p.restoreOperators(state)
}

// boundOf returns the bound that an operator waits for, or nil if the operator follows the mark of its input.
func (p *Pipeline) boundOf(n plan.Node) *property.Bound {
	if !p.columnBounds {
		return nil
	}
	return p.properties.Marks[plan.Identity(n)]
}

// markOf returns the mark of an operator, given that of its input.
func (b *builder) markOf(n plan.Node, input *mark) *mark {
	bound := b.p.boundOf(n)
	if bound == nil || input == nil {
		return input
	}

	// The first mark is that of a WATERMARK clause, and the marks of all such clauses are equal.
	watermark := b.p.marks[0]
	m := &mark{inputs: []*mark{watermark}, derived: true, late: noMark, evict: noMark}
	switch distance, fixed := bound.Distance(); {
	case !fixed:
		m.convert = bound.Value
	case distance == 0:
		return watermark
	default:
		m.outputDelay = -distance
	}

	b.p.marks = append(b.p.marks, m)
	return m
}

// lowFunc returns the least value of a time in the rows that are still to come, allowing for each row to be up to delay
// µs older. ok is false if no agent certifies such a value.
type lowFunc func(delay int64) (low int64, ok bool)

// lowBelow returns the function that certifies the time of a WATERMARK clause. It returns nil if the only scan below
// the clause does that itself.
func (p *Pipeline) lowBelow(n *plan.Watermark, scan *scanOp) lowFunc {
	declared := p.properties.Watermarks[n]
	switch {
	case scan != nil && (scan.timeColumn >= 0 || !p.columnBounds):
		return nil
	case p.columnBounds:
		return func(delay int64) (int64, bool) { return declared.Low(running{p}, delay) }
	}

	time := n.Expr
	if time == nil {
		time = expr.NewColumn(n.Time, n.Out.Fields[n.Time].Name, n.Out.Fields[n.Time].Type)
	}
	return p.lowOf(n.Input, time, notHeld)
}

// impliedWatermark returns the least value of the times that operators wait for although they have no WATERMARK clause.
// It returns never if there are none. For earlier, see watermarkOp.value.
func (p *Pipeline) impliedWatermark(earlier int64) int64 {
	least := int64(never)
	if !p.columnBounds {
		return least
	}

	for _, implied := range p.properties.Implied {
		if low, ok := implied.Low(running{p}, implied.Delay+earlier); ok {
			least = min(least, civil.FloorDiv(low, 1000)*1000)
		}
	}
	return least
}

// Low returns the least value that a time column of the result can have in rows that are still to come. ok is false if
// no agent certifies that. Tables that read this one use it to close their windows even while no row arrives, and to
// wait for agents that are behind.
func (p *Pipeline) Low(col int) (low int64, ok bool) {
	if !p.columnBounds {
		low, ok = p.legacyLow(col)
	} else if bound := p.properties.Lows[col]; bound != nil {
		low, ok = bound.Low(running{p}, 0)
	}

	if !ok || !isTime(low) {
		return 0, false
	}

	if p.awaitsOpenRows {
		waiting, _ := p.OldestOpen()
		low = min(low, waiting)
	}
	return low, true
}

// isTime reports whether a bound is neither unknown nor the end of the input.
func isTime(t int64) bool { return t >= math.MinInt64/2 && t != math.MaxInt64 }

// lowOf returns the least value of a column in the rows that the source has yet to deliver.
func (o *scanOp) lowOf(col int) (low int64, ok bool) {
	if o.tableLow != nil {
		low, ok = o.tableLow(col)
	} else if col == o.node.Out.Time {
		low = o.low
		ok = o.certified
	}
	return low, ok && isTime(low)
}

// running implements property.Running.
type running struct{ *Pipeline }

// SourceLow returns the certified low of a source's column. It subtracts delay only from timestamps and windows.
func (p running) SourceLow(source *property.Bound, delay int64) (int64, bool) {
	i := slices.IndexFunc(p.scans, func(sc *scanOp) bool { return source.Node == any(sc.node) })
	if i < 0 {
		return 0, false
	}

	scan := p.scans[i]
	low, ok := scan.lowOf(source.Column)
	if t := scan.node.Out.Fields[source.Column].Type; plan.IsTimestamp(t) || t.Kind == column.Struct {
		low -= delay
	}
	return low, ok
}

// CertifiedWatermark returns the query's watermark. It reports false if any WATERMARK clause goes by observed times.
func (p running) CertifiedWatermark() (int64, bool) {
	observed := func(w *watermarkOp) bool { return !w.certified() }
	return p.watermark, isTime(p.watermark) && !slices.ContainsFunc(p.watermarkOps, observed)
}

// EarliestStart returns the earliest start of the sessions that an operator has yet to emit at a mark.
func (p running) EarliestStart(sessions *property.Bound, mark int64) int64 {
	for _, op := range p.ops {
		if o, ok := op.(*sessionOp); ok && sessions.Node == any(o.node) {
			return o.earliestStart(mark)
		}
	}
	return mark
}

// certified reports whether the value of the clause comes from the frontiers of agents, and not from observed times.
func (o *watermarkOp) certified() bool {
	if o.below != nil {
		if _, ok := o.below(0); ok {
			return true
		}
	}
	return o.scan != nil && o.scan.certified
}
