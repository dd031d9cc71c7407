package plan

import (
	"math"
	"slices"

	"signalbox/engine/expr"
	"signalbox/internal/lists"
)

// Some operators have a group for each period, but no watermark that closes it: the two aggregations of a total, a top N,
// a running sum, or an aggregation by the event time itself. They keep their groups for as long as there is room. When
// their state is crowded they close the oldest periods: the rows stay, and later readings of those periods are late.

// Periods says how the keys of such an operator follow the event time of its streams.
type Periods struct {
	// Key is a timestamp that rises with event time. Its columns are the keys of the operator.
	Key expr.Expr
	// earliest has a function for each stream that the rows come from; see expr.Earliest.
	earliest []func(t int64) int64
}

// LastEnded returns the greatest value of Key that no reading has from the event time t on.
func (p *Periods) LastEnded(t int64) int64 {
	least := int64(math.MaxInt64)
	for _, at := range p.earliest {
		least = min(least, at(t))
	}
	return max(least, math.MinInt64+1) - 1
}

// FirstAfter returns the event time at which the first period after a value of Key begins. It returns 0 for a union, in
// whose branches that period may begin at different times.
func (p *Periods) FirstAfter(key int64) int64 {
	if len(p.earliest) > 1 {
		return 0
	}

	const farFuture = 1 << 53
	lo := int64(0)
	for hi := int64(farFuture); lo < hi; {
		if mid := lo + (hi-lo)/2; p.earliest[0](mid) > key {
			hi = mid
		} else {
			lo = mid + 1
		}
	}
	return lo
}

// PeriodsOf finds the periods among the keys of an operator, which are expressions over input. It returns nil if the
// keys do not end with event time.
func PeriodsOf(input Node, keys []expr.Expr) *Periods {
	traced := func(e expr.Expr) []expr.Expr { return overStreamTimes(input, substituteOne(e, keys)) }
	inFirstStream := func(e expr.Expr) expr.Expr {
		if made := traced(e); made != nil {
			return made[0]
		}
		return nil
	}

	var columns, candidates []expr.Expr
	for i, key := range keys {
		columns = append(columns, expr.NewColumn(i, "key", key.Type()))
		if IsWindow(key.Type()) {
			candidates = append(candidates, expr.NewField(columns[i], 1))
		}
	}
	// A text that only looks like a formatted time makes an invalid call, and is no period.
	_ = expr.Try(func() { candidates = append(candidates, endingCandidates(columns, inFirstStream)...) })

	for _, key := range candidates {
		earliest := lists.Map(traced(key), func(made expr.Expr) func(int64) int64 {
			if at, rises := expr.Earliest(made); rises {
				return at
			}
			return nil
		})
		if len(earliest) > 0 && !slices.ContainsFunc(earliest, func(at func(int64) int64) bool { return at == nil }) {
			return &Periods{Key: key, earliest: earliest}
		}
	}
	return nil
}

// PeriodsOfTotal finds the periods of an aggregation over another one, and gives them in the keys of the inner one. An
// inner group is thus kept for as long as the outer group that it counts in.
func PeriodsOfTotal(outer *Aggregate) *Periods {
	p := PeriodsOf(outer.Input, outer.Keys)
	if p == nil {
		return nil
	}

	p.Key = substituteOne(p.Key, outer.Keys)
	for n := outer.Input; ; n = Inputs(n)[0] {
		switch x := n.(type) {
		case *Project:
			p.Key = substituteOne(p.Key, x.Exprs)
		case *Aggregate:
			return p
		}
	}
}

// overStreamTimes rewrites an expression over the output of n as one over the event time of each stream that the rows
// come from. It returns nil if the expression depends on anything else in one of them.
func overStreamTimes(n Node, e expr.Expr) []expr.Expr {
	if e == nil {
		return nil
	}
	cols := expr.Columns(nil, e)
	if len(cols) == 0 || slices.Min(cols) < 0 || slices.Max(cols) >= len(n.Schema().Fields) {
		return nil
	}

	switch x := n.(type) {
	case *Scan:
		if x.Stream && slices.Equal(cols, []int{x.Out.Time}) {
			return []expr.Expr{e}
		}
	case *Union:
		var all []expr.Expr
		for _, branch := range x.Branches {
			made := overStreamTimes(branch, e)
			if made == nil {
				return nil
			}
			all = append(all, made...)
		}
		return all
	case *Aggregate:
		if slices.Max(cols) < len(x.Keys) {
			return overStreamTimes(x.Input, substituteOne(e, x.Keys))
		}
	case *Project:
		return overStreamTimes(x.Input, substituteOne(e, x.Exprs))
	case *TimeAssign:
		if x.Size == x.Slide {
			e = x.expandWindowEdges(e)
		}
		return overStreamTimes(x.Input, e)
	case *Join:
		if IsStreaming(x.Left) {
			return overStreamTimes(x.Left, e)
		}
		return overStreamTimes(x.Right, expr.Moved(e, -len(x.Left.Schema().Fields)))
	case *Filter, *Dedup, *Explode, *Analytic, *Watermark:
		return overStreamTimes(Inputs(n)[0], e)
	}
	return nil
}
