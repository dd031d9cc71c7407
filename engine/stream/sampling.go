package stream

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// Sampling adapts a pipeline to the SQL on an agent, where samples are deleted after use and no row can be revised. The
// core does not use it.
type Sampling struct {
	// KeepLate gives the late rows of a window or session additional results (see gatherer). It also lets late rows
	// pass a DEDUP BY the event time, and makes OVER go by the time of each partition.
	KeepLate bool
	// Flush emits the late rows that were gathered, without waiting any longer.
	Flush bool
	// Prime makes an OVER that looks back take its rows at once, only to fill its past. It emits nothing.
	Prime bool
	// OverFrom (µs), unless it is 0, keeps such an OVER from emitting rows before that time.
	OverFrom int64
}

// SetSampling applies from the next entry. Result.Partly then also lists the rows that a frame has missed.
func (p *Pipeline) SetSampling(s Sampling) {
	p.sampling = s
	p.isSampling = true
	p.opt.ListPartly = true
}

// SamplingFields saves or loads the state that KeepLate adds, which is not part of a snapshot. Gathered rows are not
// stored, so they must be flushed first.
func (p *Pipeline) SamplingFields(f *codec.Fields) {
	for _, op := range p.ops {
		if o, ok := op.(*aheadOp); ok {
			codec.List(f, &o.patience, func(until *int64) { f.Pass(until) })
		}
	}
}

// overtaken reports whether a row of time when is too late for OVER, given the time of the last row of its partition.
func (p *Pipeline) overtaken(when, last int64) bool {
	return when < last || (when == last && !p.sampling.KeepLate)
}

// sampled returns sel without the rows that were computed only to serve as the past of later ones.
func (o *overOp) sampled(sel []int32) []int32 {
	s := o.p.sampling
	if !s.Prime && s.OverFrom == 0 {
		return sel
	}
	return filterSel(sel, o.rows.Len, new([]int32), func(r int32) bool { return !s.Prime && o.due[r].At >= s.OverFrom })
}

// A partition whose rows arrive behind the watermark closes its frames by its own time. If it falls silent, the frames
// wait for as long as it was behind, within these limits (µs).
const (
	minPatience = 5 * 1_000_000
	maxPatience = 5 * 60 * 1_000_000
)

// noteArrival extends the patience for a partition if its new row, of time when, is behind the watermark.
func (o *aheadOp) noteArrival(g int32, when int64) {
	if !o.p.sampling.KeepLate {
		return
	}

	now := o.newest
	// After a pause, the watermark leaps in this very entry, so use its next value.
	if o.m != nil {
		now = max(o.m.evict, o.m.fromQuery(o.p.nextWatermark(0)))
	}

	if when < now && when > math.MinInt64/2 && now != never {
		o.patience = grown(o.patience, max(len(o.patience), int(g)+1))
		behind := now - when
		wait := min(behind+minPatience, maxPatience)
		o.patience[g] = max(o.patience[g], now+o.ahead.Micros+wait)
	}
}

// patientUntil returns the watermark up to which the frames of a partition go by its own time.
func (o *aheadOp) patientUntil(g int32) int64 {
	if int(g) >= len(o.patience) || o.patience[g] == 0 {
		return math.MinInt64
	}
	return o.patience[g]
}

// frameClosed reports whether the RANGE frame that follows a row of time t can take no more rows.
func (o *aheadOp) frameClosed(g int32, t, now int64) bool {
	end := t + o.ahead.Micros
	return end < now && (end < o.last[g] || o.patientUntil(g) <= now)
}

// checkFrames reports row r of o.rows as partly late if it belongs to the frame of a row that was already emitted.
func (o *aheadOp) checkFrames(g int32, when int64, r int) {
	missed := func(c overCall) bool {
		h := &c.past[g]
		f := &c.call.Frame
		emitted := len(h.times) - len(o.queue[g]) - 1
		isRangeFrame := c.acc != nil && !f.Rows
		return isRangeFrame && emitted >= h.from && when <= h.times[emitted]+f.End.I
	}

	if o.p.isSampling && slices.ContainsFunc(o.calls, missed) && !o.harmless(r) {
		x := o.p.describeRefused(&chunk{b: o.rows}, r, "late_partly", "earlier rows were computed without it", nil)
		x.Time = when
		o.p.res.Partly = append(o.p.res.Partly, x)
	}
}

// harmless reports whether row r of o.rows could not have changed any result. That is so if the query keeps only the
// rows whose minimum is below a constant, or whose maximum is above it, and this row's value does not pass that test.
// So an outage without an incident loses nothing.
func (o *aheadOp) harmless(r int) bool {
	filter, ok := o.next.(*filterOp)
	if !ok || len(o.calls) != 1 || !isThreshold(filter.cond, o.calls[0].call, len(o.rows.Cols)) {
		return false
	}

	// Evaluate the filter with the row's own value in place of the function's result.
	alone := *o.rows
	alone.Schema = o.node.Out
	alone.Cols = append(slices.Clip(o.rows.Cols), o.calls[0].args[0])
	passes := filter.cond.Eval(expr.NewContext(), &alone, []int32{int32(r)})
	return passes.IsNull(r) || passes.I64[r] == 0
}

// isThreshold recognizes min(x) < constant and max(x) > constant, also with <= and >=. result is the call's column.
func isThreshold(cond expr.Expr, call *plan.AnalyticCall, result int) bool {
	sign, sides := map[string]string{"min": "<", "max": ">"}[call.Name], cond.Children()
	if sign == "" || len(sides) != 2 || len(expr.Columns(nil, sides[1])) > 0 {
		return false
	}
	if at, plain := expr.ColumnOrdinal(sides[0]); !plain || at != result {
		return false
	}

	// The operator is read from the text of the condition, which has the form "(x < 5)" or "(x <= 5)".
	prefix := "(" + sides[0].String() + " " + sign
	return strings.HasPrefix(cond.String(), prefix+" ") || strings.HasPrefix(cond.String(), prefix+"= ")
}
