package stream

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
)

// This file finds the bounds of time columns as feature levels 1 to 8 do. A bound is the least value that the column
// can have in rows that are still to come. The file serves log entries of those levels, and the journals that agents
// wrote at level 6. Their output is fixed, including the cases in which no bound is found. From level 9 on, bounds.go
// replaces it.

// unknownLow is the lowFunc of a time without a bound.
func unknownLow(int64) (int64, bool) { return 0, false }

// notHeld is the argument of Pipeline.lowOf if no operator above the node holds rows back.
const notHeld = false

// legacyLow is Low without feature.ColumnBounds.
func (p *Pipeline) legacyLow(col int) (low int64, ok bool) {
	if p.mode != plan.Append {
		return 0, false
	}

	if p.lows == nil {
		p.lows = map[int]lowFunc{}
	}
	f := p.lows[col]
	if f == nil {
		c := p.Schema().Fields[col]
		f = p.lowOf(p.root, expr.NewColumn(col, c.Name, c.Type), notHeld)
		p.lows[col] = f
	}
	return f(0)
}

// lowOf returns the bound of an expression over the rows of n. It follows the expression down to the scan, aggregate or
// join that its time comes from. held means that an operator on the way holds rows until the watermark has passed them.
func (p *Pipeline) lowOf(n plan.Node, e expr.Expr, held bool) lowFunc {
	below, e, waits := plan.OriginOrJoin(n, e)
	held = held || waits
	if below == nil {
		return unknownLow
	}
	if u, ok := below.(*plan.Union); ok {
		return p.leastOf(u, e, held)
	}

	cols := expr.Columns(nil, e)
	if len(cols) != 1 {
		return unknownLow
	}

	for _, sc := range p.scans {
		if at, ok := expr.Earliest(e); ok && plan.Node(sc.node) == below {
			return func(delay int64) (int64, bool) {
				if held {
					delay += sc.slack
				}
				low, ok := sc.lowOf(cols[0])
				if !ok {
					return 0, false
				}
				return at(low - delay), true
			}
		}
	}

	for _, op := range p.ops {
		if o, ok := op.(*paneOp); ok && plan.Node(o.node) == below && o.late.mark != nil && cols[0] == o.node.EventKey {
			return o.lowOf(e)
		}
		if o, ok := op.(*sessionOp); ok && plan.Node(o.node) == below {
			return o.lowOf(e, cols[0])
		}
		if o, ok := op.(*streamJoinOp); ok && plan.Node(o.node) == below {
			return o.lowOf(e, cols[0])
		}
	}
	return unknownLow
}

// leastOf returns the bound of an expression over a union, which is the minimum over all branches.
func (p *Pipeline) leastOf(u *plan.Union, e expr.Expr, held bool) lowFunc {
	var branches []lowFunc
	for _, b := range u.Branches {
		branches = append(branches, p.lowOf(b, e, held))
	}
	return func(delay int64) (least int64, ok bool) {
		least = math.MaxInt64
		for _, f := range branches {
			low, ok := f(delay)
			if !ok {
				return 0, false
			}
			least = min(least, low)
		}
		return least, true
	}
}

// lowOf returns the bound of an expression over the aggregate's window or event-time key, for the groups that are still
// to come.
func (o *paneOp) lowOf(e expr.Expr) lowFunc {
	// Rewrite the expression in terms of the window's start. If it reads the end, that is one window size later.
	end := int64(0)
	e = expr.Rewrite(e, func(x expr.Expr) expr.Expr {
		if kids := x.Children(); len(kids) == 1 && kids[0].Type().Kind == column.Struct && o.panes.assigned {
			if x.String() == expr.NewField(kids[0], 1).String() {
				end = o.panes.Size
			}
			return expr.NewColumn(0, "time", column.Of(column.Timestamp))
		}
		return x
	})

	at, ok := expr.Earliest(e)
	return func(delay int64) (int64, bool) {
		t := o.late.mark.fromQuery(o.p.watermark)
		if !ok || !o.p.allCertified() || !isTime(t) {
			return 0, false
		}
		if !o.panes.assigned {
			return at(t+1) - delay, true
		}
		return at(o.late.firstWindow(t)+end) - delay, true
	}
}

// allCertified reports whether agents certify the time of every source of the query.
func (p *Pipeline) allCertified() bool {
	return !slices.ContainsFunc(p.scans, func(sc *scanOp) bool { return !sc.certified })
}

// lowAt returns the bound of an expression over a time that follows the mark m. earliest converts the mark's value to
// the least such time.
func (p *Pipeline) lowAt(m *mark, e expr.Expr, earliest func(watermark int64) int64) lowFunc {
	at, ok := expr.Earliest(e)
	if !ok || m == nil {
		return unknownLow
	}
	return func(delay int64) (int64, bool) {
		t := m.fromQuery(p.watermark)
		chained := p.features().Has(feature.ChainedWatermarks) && p.allCertified()
		if !chained || t <= 0 || t == math.MaxInt64 {
			return 0, false
		}
		return at(earliest(t) - delay), true
	}
}

// lowOf returns the bound of an expression over the output column col. There is one only if col is the time by which
// the rows of its side expire.
func (o *streamJoinOp) lowOf(e expr.Expr, col int) lowFunc {
	side := &o.side[0]
	bound := o.node.Bound
	expires := bound != nil && bound.HasHi
	if !plan.IsTimestamp(o.node.Out.Fields[col].Type) {
		return unknownLow
	}

	if width := len(o.node.Left.Schema().Fields); col >= width {
		side = &o.side[1]
		expires = bound != nil && bound.HasLo
		col -= width
	}

	if col != side.expiryTime || (!expires && !o.timeIsKey) {
		return unknownLow
	}
	return o.p.lowAt(o.m, e, func(watermark int64) int64 { return watermark - o.outputDelay() - o.node.UntilEnd })
}

// lowOf returns the bound of an expression over the start or end of sessions, or over the time of one of their
// readings.
func (o *sessionOp) lowOf(e expr.Expr, col int) lowFunc {
	if col != o.node.Window {
		return o.lowOfCall(e, col-len(o.node.Keys))
	}

	earliest := func(watermark int64) int64 { return watermark }
	e = expr.Rewrite(e, func(x expr.Expr) expr.Expr {
		field, ok := expr.FieldOrdinal(x)
		if !ok {
			return x
		}
		if field == 0 {
			earliest = o.earliestStart
		}
		return expr.NewColumn(0, "time", column.Of(column.Timestamp))
	})
	return o.p.lowAt(o.m, e, earliest)
}

// lowOfCall returns the bound of an expression over the result of call i. There is one only for min and max of the
// session's own time.
func (o *sessionOp) lowOfCall(e expr.Expr, i int) lowFunc {
	if i < 0 || o.gapExpr == nil {
		return unknownLow
	}

	call := &o.node.Calls[i]
	if len(call.Args) != 1 || call.Filter != nil || call.Args[0].String() != o.timeExpr.String() {
		return unknownLow
	}

	switch gap, fixed := expr.Constant(o.gapExpr); {
	case call.Func.Name() == "min":
		return o.p.lowAt(o.m, e, o.earliestStart)
	case call.Func.Name() == "max" && fixed:
		return o.p.lowAt(o.m, e, func(watermark int64) int64 { return watermark - gap.I })
	}
	return unknownLow
}

// Bounded probes a pipeline on which Bind was called, and which must not run afterwards. It reports for each column
// whether Low follows the agents. stalledBy names a table whose time closes the query's windows but does not follow the
// agents; it is "" if there is none. From feature level 9 on, the catalog has the properties of each table instead.
func (p *Pipeline) Bounded(find func(name string) Upstream) (columns []bool, stalledBy string) {
	const someTime = 1_800_000_000_000_000
	if !p.features().Has(feature.ChainedWatermarks) {
		p.opt.Current = new(feature.ChainedWatermarks.Level())
	}
	p.watermark = someTime

	for _, sc := range p.scans {
		sc.certified = true
		sc.low = someTime
		up := find(sc.node.Table)
		if up.Plan == nil {
			continue
		}
		sc.tableLow = func(col int) (int64, bool) { return someTime, col >= 0 && col < len(up.Bounded) && up.Bounded[col] }
		_, sc.certified = sc.tableLow(sc.timeColumn)
		drives := slices.ContainsFunc(p.watermarkOps, func(w *watermarkOp) bool { return w.scan == sc })
		if !sc.certified && drives && p.mode == plan.Append && p.closesWindows() {
			stalledBy = sc.node.Table
		}
	}

	for col := range p.Schema().Fields {
		_, ok := p.Low(col)
		columns = append(columns, ok)
	}
	return columns, stalledBy
}
