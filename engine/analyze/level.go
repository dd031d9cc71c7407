package analyze

import (
	"cmp"
	"slices"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

// require refuses a continuous query that needs a feature above the cluster's level, because nodes of an older release
// could not run it.
func (a *analyzer) require(f feature.Feature, pos sql.Pos, what string) {
	if !feature.Live(a.opt.Level).Has(f) {
		panic(fail(pos, "UNSUPPORTED_FEATURE", "0A000", "%s needs feature level %d, and the cluster is "+
			"at level %d; apply it when every node runs this release", what, f.Level(), *a.opt.Level))
	}
}

// checkLevel requires the features of a plan's operators. Functions are checked when they are bound.
func (a *analyzer) checkLevel(root plan.Node) {
	if feature.Live(a.opt.Level).Has(feature.StreamAnalytics) {
		return
	}
	_, view := root.(*plan.Recompute)
	for n := range plan.All(root) {
		if what := streamAnalytic(n, view); what != "" {
			a.require(feature.StreamAnalytics, a.positions[n], what)
		}
	}
}

// streamAnalytic describes the part of feature.StreamAnalytics that n uses, or returns "" if it uses none. view is set
// if the query is recomputed as a whole.
func streamAnalytic(n plan.Node, view bool) string {
	switch n := n.(type) {
	case *plan.Analytic:
		if n.Top > 0 {
			return "row_number() for the top rows per key"
		}
	case *plan.Aggregate:
		recomputed := n.Revised || (view && plan.Changing(n.Input))
		distinct := slices.ContainsFunc(n.Calls, func(c plan.AggCall) bool { return c.Distinct })
		if distinct && plan.IsStreaming(n) && !recomputed {
			return "count(DISTINCT) on a stream"
		}
	}
	return ""
}

// declared returns the feature level at which the query was declared. It stays the same when the cluster's level rises.
func (a *analyzer) declared() feature.At {
	return feature.At(cmp.Or(a.opt.Declared, feature.NewestLevel))
}

// corrects reports whether the plan includes a correction. A table follows the level of its declaration. A rule has no
// such level, and follows that of the cluster from feature.CorrectedRules on.
func (a *analyzer) corrects(f feature.Feature) bool {
	if isRule := a.opt.Declared == 0 && a.opt.Level != nil; isRule {
		return feature.Live(a.opt.Level).Has(feature.CorrectedRules) && !a.opt.AsFormerRule
	}
	return a.declared().Has(f)
}

// asDeclared undoes the corrections of a call that would change the plan of a stored query.
func (a *analyzer) asDeclared(call expr.Expr) expr.Expr {
	if !a.corrects(feature.FormatOptions) {
		call = expr.WithoutOptions(call)
	}
	if !a.corrects(feature.CorrectedFunctions) {
		call = expr.UncorrectedIfConstant(call)
	}
	return call
}

// byPeriodKeys reports whether only plan.PeriodKeys may close a group. It uses the level of the declaration, because
// the state of an older plan has other keys.
func (a *analyzer) byPeriodKeys() bool {
	return a.declared().Has(feature.PeriodKeys)
}
