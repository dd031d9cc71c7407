package analyze

import (
	"slices"

	"signalbox/engine/plan"
)

// checkLevel refuses a continuous query that nodes of an older release could not run.
func (a *analyzer) checkLevel(root plan.Node) {
	if a.opt.Level == nil || *a.opt.Level >= 3 {
		return
	}
	_, view := root.(*plan.Recompute)
	for n := range plan.All(root) {
		if what := level3Feature(n, view); what != "" {
			panic(fail(a.positions[n], "UNSUPPORTED_FEATURE", "0A000", "%s needs feature level 3, and the cluster is "+
				"at level %d; apply it when every node runs this release", what, *a.opt.Level))
		}
	}
}

// level3Feature names what n uses of feature level 3; "" = nothing.
func level3Feature(n plan.Node, view bool) string {
	switch n := n.(type) {
	case *plan.Analytic:
		if n.Top > 0 {
			return "row_number() for the top rows per key"
		}
		if slices.ContainsFunc(n.Calls, func(c plan.AnalyticCall) bool { return c.Name == "ema" }) {
			return "ema"
		}
	case *plan.Aggregate:
		recomputed := n.Revised || view && plan.Changing(n.Input)
		distinct := slices.ContainsFunc(n.Calls, func(c plan.AggCall) bool { return c.Distinct })
		if distinct && plan.IsStreaming(n) && !recomputed {
			return "count(DISTINCT) on a stream"
		}
	}
	return ""
}

// recursiveUnionLevel is that of engine.FeatureRecursiveUnion.
const recursiveUnionLevel = 5

// periodKeysLevel is the first feature level whose plans use plan.PeriodKeys. The state of older ones has other keys.
const periodKeysLevel = 4

func (a *analyzer) byPeriodKeys() bool {
	return a.opt.Declared == 0 || a.opt.Declared >= periodKeysLevel
}
