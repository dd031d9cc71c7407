package stream

import (
	"fmt"
	"slices"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/civil"
)

// builder turns plan nodes into operators. It creates consumers before their inputs, because an input needs to know its
// consumer, but lists inputs first in Pipeline.ops.
type builder struct {
	p *Pipeline

	// inner is the keyed aggregate that feeds its changes to a totalOp above it, if there is one.
	inner *plan.Aggregate
	total *totalOp // the operator above inner

	// numbers is set below a totalOp over a table. Each scan then gets a numberOp.
	numbers bool
}

// flow is what the consumer of a sub-plan needs to know about it.
type flow struct {
	mark *mark   // the watermark of its output; nil if it has none
	scan *scanOp // its only stream; nil if it reads several
}

// refuseNode returns the analysis error for a plan node that cannot run on a stream.
func refuseNode(condition, format string, args ...any) error {
	return &expr.Error{Phase: expr.Analysis, Condition: condition, SQLState: "0A000", Message: fmt.Sprintf(format, args...)}
}

func (b *builder) add(op operator) { b.p.ops = append(b.p.ops, op) }

// build creates the operators for n and everything below it. Their output goes to next.
func (b *builder) build(n plan.Node, next operator) (flow, error) {
	switch x := n.(type) {
	case *plan.Scan:
		return b.scan(x, next)
	case *plan.Watermark:
		return b.watermark(x, next)
	case *plan.Filter:
		if x.Fades {
			return b.unary(x.Input, newFadeOp(b.p, x, next))
		}
		op := &filterOp{p: b.p, cond: x.Cond, next: next}
		return b.unary(plan.FilterInput(x), op)
	case *plan.Recompute:
		return b.recompute(x, next)
	case *plan.Project:
		return b.unary(x.Input, &projectOp{p: b.p, node: x, next: next})
	case *plan.Explode:
		return b.unary(x.Input, newExplodeOp(b.p, x, next))
	case *plan.TimeAssign:
		return b.unary(x.Input, newAssignOp(b.p, x, next))
	case *plan.Limit:
		op := &limitOp{n: x.N, offset: x.Offset, next: next, perPass: b.p.mode == plan.Complete}
		return b.unary(x.Input, op)
	case *plan.Sort:
		return b.unary(x.Input, &sortOp{p: b.p, node: x, next: next, list: newRowList(x.Input.Schema())})
	case *plan.Union:
		return b.union(x, next)
	case *plan.Aggregate:
		return b.aggregate(x, next)
	case *plan.Dedup:
		return b.dedup(x, next)
	case *plan.Analytic:
		return b.over(x, next)
	case *plan.Join:
		return b.join(x, next)
	}
	return flow{}, refuseNode("UNSUPPORTED_STREAMING_OPERATOR",
		"%T is not possible on a stream; use it over a static table or in signalbox query", n)
}

// unary builds the only input of op, and then adds op to the pipeline. It returns the flow of the input unchanged.
func (b *builder) unary(input plan.Node, op operator) (flow, error) {
	f, err := b.build(input, op)
	b.add(op)
	return f, err
}

func (b *builder) scan(n *plan.Scan, next operator) (flow, error) {
	if !n.Stream {
		return flow{}, refuseNode("UNSUPPORTED_STREAMING_OPERATOR",
			"the static table %s cannot drive a continuous query; read a stream with FROM STREAM", n.Table)
	}

	op := &scanOp{p: b.p, node: n, index: int32(len(b.p.scans)), next: next, timeColumn: n.Out.Time}
	b.p.scans = append(b.p.scans, op)
	b.add(op)

	if b.numbers {
		numbers := newNumberOp(b.p, n, next)
		op.next = numbers
		b.add(numbers)
	}
	return flow{scan: op}, nil
}

func (b *builder) watermark(n *plan.Watermark, next operator) (flow, error) {
	op := &watermarkOp{p: b.p, node: n, next: next, delay: civil.FloorDiv(n.Delay, 1000) * 1000}
	op.toEventTime, _ = n.Passed()

	f, err := b.build(n.Input, op)
	if err != nil {
		return flow{}, err
	}
	if f.mark != nil {
		return flow{}, &expr.Error{Phase: expr.Analysis, Condition: "REDEFINE_WATERMARK", SQLState: "XXKST",
			Message: "event time has a WATERMARK already; keep one of the two"}
	}

	// Tell the scan how the query's event time follows from its columns, so that it can certify that time.
	op.scan = f.scan
	if f.scan != nil {
		f.scan.toEventTime = op.toEventTime
		if _, time := n.SourceTime(); op.toEventTime == nil {
			f.scan.timeColumn = -1
			if i, plain := expr.ColumnOrdinal(time); time != nil && plain {
				f.scan.timeColumn = i
			}
		}
	}
	op.below = b.p.lowBelow(n, f.scan)

	b.add(op)
	b.p.watermarkOps = append(b.p.watermarkOps, op)
	m := &mark{source: true, late: noMark, evict: noMark}
	b.p.marks = append(b.p.marks, m)
	return flow{mark: m, scan: f.scan}, nil
}

// implicitTime gives a query with state_ttl but no WATERMARK a clock for expiring keys. It inserts a watermarkOp behind
// the first scan that has an event time.
func (b *builder) implicitTime() {
	for _, s := range b.p.scans {
		if s.node.Out.Time >= 0 && !(s.node.Live && b.p.view != nil) {
			b.p.ttlClock = &watermarkOp{p: b.p, next: s.next, scan: s}
			s.next = b.p.ttlClock
			b.add(b.p.ttlClock)
			return
		}
	}
}

// merge returns the mark of a join or union, which is the minimum of the marks of its inputs. It ignores nil marks.
func (b *builder) merge(ms ...*mark) *mark {
	var in []*mark
	for _, m := range ms {
		if m != nil {
			in = append(in, m)
		}
	}

	switch len(in) {
	case 0:
		return nil
	case 1:
		return in[0]
	}

	m := &mark{inputs: in, late: noMark, evict: noMark}
	b.p.marks = append(b.p.marks, m)
	return m
}

func (b *builder) union(n *plan.Union, next operator) (flow, error) {
	var marks []*mark
	for i, br := range n.Branches {
		op := newUnionOp(b.p, n, i, next)
		if !plan.IsStreaming(br) {
			return flow{}, refuseNode("UNSUPPORTED_STREAMING_OPERATOR", "UNION ALL of a stream and a static table; read both as streams")
		}
		f, err := b.unary(br, op)
		if err != nil {
			return flow{}, err
		}
		marks = append(marks, f.mark)
	}
	return flow{mark: b.merge(marks...)}, nil
}

// aggregate picks the operator for a GROUP BY: by sessions, by keys without event time, or by windows and event times.
func (b *builder) aggregate(n *plan.Aggregate, next operator) (flow, error) {
	if n.Kind == plan.SessionWindow && n.Window >= 0 {
		return b.session(n, next)
	}
	if n.EventKey < 0 && n.Window < 0 {
		return b.keyed(n, next)
	}

	op := newPaneOp(b.p, n, next)

	// If the window column is only a key, the aggregate assigns the windows itself and needs no assignOp.
	input := n.Input
	if t, ok := input.(*plan.TimeAssign); ok && t.Kind == plan.TimeWindow {
		if n.Window == op.eventKeyPos && !usesWindow(n, len(t.Input.Schema().Fields)) {
			op.assign(t)
			input = t.Input
		}
	}

	f, err := b.build(input, op)
	if n.EventKey >= 0 {
		op.late.mark = b.keyMark(n, b.markOf(n, f.mark))
	}
	op.final.devices = progress{p: b.p, m: op.late.mark, keys: op.keys, inputs: []keyedInput{{n.Input, op.keys.exprs}},
		sendersOnly: true}
	op.leaveOutEarlyWindows(f.scan)
	b.add(op)
	return f, err
}

// keyMark returns the mark of an aggregate whose groups end with a key that is computed from event time, such as the
// local day. A group is closed once no time that can still come has its key. For other aggregates it returns m.
func (b *builder) keyMark(n *plan.Aggregate, m *mark) *mark {
	if m == nil || !n.Computed {
		return m
	}
	earliest := n.Ends()
	m = &mark{inputs: []*mark{m}, convert: func(t int64) int64 { return earliest(t) - 1 }, late: noMark, evict: noMark}
	b.p.marks = append(b.p.marks, m)
	return m
}

// usesWindow reports whether an aggregate reads the window column, at index ord, other than as its key.
func usesWindow(n *plan.Aggregate, ord int) bool {
	for i, k := range n.Keys {
		if i != n.Window && reads(ord, k) {
			return true
		}
	}
	return callsRead(ord, n.Calls)
}

// callsRead reports whether the arguments or the FILTER of any call read the column at index ord.
func callsRead(ord int, calls []plan.AggCall) bool {
	return slices.ContainsFunc(calls, func(c plan.AggCall) bool { return reads(ord, c.Args...) || reads(ord, c.Filter) })
}

// reads reports whether any of the expressions reads the column at index ord.
func reads(ord int, list ...expr.Expr) bool {
	return slices.ContainsFunc(list, func(e expr.Expr) bool { return e != nil && slices.Contains(expr.Columns(nil, e), ord) })
}

func (b *builder) join(n *plan.Join, next operator) (flow, error) {
	left := plan.IsStreaming(n.Left)
	right := plan.IsStreaming(n.Right)
	if left && right {
		return b.streamJoin(n, next)
	}

	op, err := newStaticJoin(b.p, n, next)
	if err != nil {
		return flow{}, err
	}
	if right {
		return b.unary(n.Right, op)
	}
	return b.unary(n.Left, op)
}
