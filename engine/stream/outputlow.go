package stream

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// lower gives the least value of a time in rows that are still to come, when each of them may be as much older as delay
// says; ok is false when nobody certifies that.
type lower func(delay int64) (low int64, ok bool)

func unknownLow(int64) (int64, bool) { return 0, false }

// Low is the least value that a time column of the results has in rows that are still to come; ok is false when no agent
// certifies that. Tables over this one close their windows by it, also while no row comes, and wait for agents that are behind.
func (p *Pipeline) Low(col int) (low int64, ok bool) {
	if p.mode != plan.Append {
		return 0, false
	}
	if p.lows == nil {
		p.lows = map[int]lower{}
	}
	f := p.lows[col]
	if f == nil {
		c := p.Schema().Fields[col]
		f = p.lowOf(p.root, expr.NewColumn(col, c.Name, c.Type), false)
		p.lows[col] = f
	}
	if low, ok = f(0); low < math.MinInt64/2 || low == math.MaxInt64 {
		return 0, false
	}
	if ok && p.awaitsOpenRows {
		waiting, _ := p.OldestOpen()
		low = min(low, waiting)
	}
	return low, ok
}

// lowOf is Low for an expression over the rows of a part of the plan.
func (p *Pipeline) lowOf(n plan.Node, e expr.Expr, held bool) lower {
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
				return sc.lowOf(cols[0], delay, at)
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

// leastOf is the least value in the rows of all branches.
func (p *Pipeline) leastOf(u *plan.Union, e expr.Expr, held bool) lower {
	var branches []lower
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

// lowOf is the least value of what is computed from a column, in rows that the source still hands in.
func (o *scanOp) lowOf(col int, delay int64, at func(int64) int64) (low int64, ok bool) {
	if o.table != nil {
		low, ok = o.table(col)
	} else if col == o.node.Out.Time {
		low, ok = o.low, o.certified
	}
	if !ok || low < math.MinInt64/2 || low == math.MaxInt64 {
		return 0, false
	}
	return at(low - delay), true
}

// lowOf is the least value of an expression over the window, or the time, that ends the groups, in groups still to come.
func (o *paneOp) lowOf(e expr.Expr) lower {
	end := int64(0) // what is computed from the end of the window is as much later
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
		t := o.late.mark.of(o.p.wm)
		if !ok || !o.p.allCertified() || t < math.MinInt64/2 || t == math.MaxInt64 {
			return 0, false
		}
		if !o.panes.assigned {
			return at(t+1) - delay, true
		}
		return at(o.late.firstWindow(t)+end) - delay, true
	}
}

// allCertified reports whether agents stand behind the time of every source of the query.
func (p *Pipeline) allCertified() bool {
	return !slices.ContainsFunc(p.scans, func(sc *scanOp) bool { return !sc.certified })
}
