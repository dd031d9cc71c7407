package analyze

import (
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// The open end is the time after a device's last reading. No span (see spanPlan) covers it, so time-weighted aggregates
// leave it out. With Options.OpenEnds, the executor either reports such last readings, or repeats them at the open end,
// which makes one more span.
// openEnd returns the time up to which a device's last reading could count: the current time, or the end of the
// client's range if that is earlier.
func (x *spanCutter) openEnd() expr.Expr {
	until := x.a.opt.OpenEnds.Until
	if x.bounds != nil {
		until = min(until, x.bounds.To)
	}
	return expr.NewLiteral(timestampType(), column.I64(until))
}

// lastReading returns a plan.LastReading call if Options.OpenEnds applies to a span. Without Extend, it applies only to
// a span whose value holds until the next reading.
func (x *spanCutter) lastReading(s expr.Span) []plan.AnalyticCall {
	holds := s.Kind == expr.State || s.Kind == expr.Steady
	if ends := x.a.opt.OpenEnds; ends == nil || (!ends.Extend && !holds) {
		return nil
	}
	return []plan.AnalyticCall{{Name: plan.LastReading, Args: []expr.Expr{s.Value, x.openEnd()}, Type: boolType()}}
}

// withoutRepeats removes the readings that the executor repeats at the open end, so that no other aggregate counts
// them. The intervals that lead up to them stay.
func (x *spanCutter) withoutRepeats(pos sql.Pos, parts *rel) *rel {
	if ends := x.a.opt.OpenEnds; ends == nil || !ends.Extend {
		return parts
	}
	isOther := call(pos, "not", call(pos, "=", parts.column(x.time), x.openEnd()))
	return parts.over(&plan.Filter{Input: parts.node, Cond: isOther})
}
