// Package analyze turns parsed SQL into a plan: names resolved, types coerced,
// semantics checked as Spark's analyser checks them.
//
// Every error carries a position, a reason and what to write instead. The package does not read data, keep state or
// read the clock.
package analyze

import (
	"cmp"
	"slices"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

// Query resolves names and types of a query and returns its plan.
// Errors are *expr.Error with position, reason and what to write instead.
func Query(q *sql.Query, cat Catalog, opt Options) (*plan.Query, error) {
	a := begin(cat, opt)
	var out *plan.Query
	err := expr.Try(func() { out = a.withClosingPeriods(q, a.analyze(q)) })
	return out, err
}

// All is like Query, but continues after an error where it can, for tools that show every mistake of a query at once.
// The plan is nil when there are errors.
func All(q *sql.Query, cat Catalog, opt Options) (*plan.Query, []error) {
	a := begin(cat, opt)
	a.collectErrors = true
	var out *plan.Query
	a.succeeds(func() { out = a.withClosingPeriods(q, a.analyze(q)) })
	if len(a.errs) > 0 {
		return nil, a.errs
	}
	return out, nil
}

func begin(cat Catalog, opt Options) *analyzer {
	a := &analyzer{cat: cat, opt: opt}
	a.nested = nesting{a}
	return a
}

// analyze runs all steps of the analysis, in the order that DESIGN.md describes.
func (a *analyzer) analyze(q *sql.Query) *plan.Query {
	opt := a.opt
	r := a.query(q, scope{})
	if len(a.errs) > 0 {
		return nil
	}

	r = r.visible()
	a.spendOnPlan(r.node)
	a.addWindowNotes(r.node)
	out := &plan.Query{Root: r.node, SQL: opt.Text, Clock: a.clock, Notes: a.notes, Notices: slices.Compact(a.notices)}

	if opt.Level != nil {
		plan.RewriteExprs(out.Root, func(e expr.Expr) expr.Expr { return expr.AtLevel(e, opt.Level) })
	}
	if !opt.Plain {
		out.Root = pushDown(out.Root)
		// A constant expression that fails is not folded. It then fails for each row, and not at all if there are no
		// rows.
		plan.RewriteExprs(out.Root, func(e expr.Expr) expr.Expr { a.spend(1); return expr.Fold(e) })
	}

	markTakesLate(out.Root)
	prune(out.Root)

	out.Streaming = plan.IsStreaming(out.Root)
	if !out.Streaming {
		return out
	}

	out.Mode = cmp.Or(opt.Mode, defaultMode(out.Root))
	if a.declared().Has(feature.Retractions) {
		markRevised(out.Root)
	}

	// The query may retract rows unless the user asked for a mode that rules this out.
	mayRetract := a.declared().Has(feature.Retractions) && opt.Mode != plan.Append && opt.Mode != plan.Complete
	if mayRetract && markFades(out.Root) {
		out.Mode = plan.Update
	}
	if mayRetract && markTopN(out.Root) {
		out.Mode = plan.Update
	}

	// A view is recomputed as a whole, so only the parts below it must be valid continuous queries.
	if mayRetract && isView(out.Root) {
		for n := range plan.All(out.Root) {
			if plan.LiveRows(n) {
				check(sql.Pos{}, checkStreaming(&plan.Query{Root: n, Mode: defaultMode(n)}, a.positions))
			}
		}
		out.Root = recompute(out.Root, opt.Mode)
		out.Mode = plan.Update
		a.checkLevel(out.Root)
		return out
	}

	if err := checkStreaming(out, a.positions); err != nil {
		panic(err)
	}
	if a.declared().Has(feature.Retractions) {
		markAnew(out)
	}
	a.checkLevel(out.Root)
	return out
}
