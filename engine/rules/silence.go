package rules

import (
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// hasTimedValue reports whether a rule has absent_for and a value that uses now().
func hasTimedValue(rule *ddl.Rule) bool {
	if rule.AbsentFor == 0 || rule.Value == "" || rule.Query.Clock == nil {
		return false
	}
	project, ok := rule.Query.Root.(*plan.Project)
	return !ok || expr.AsksTime(project.Exprs[project.Schema().Ordinal(alert.ValueColumn)])
}

// valuesSilence reports whether the value of a rule is evaluated again when a key falls silent.
func (r *Runner) valuesSilence(p *Rule) bool {
	return p.valuePipe != nil && r.host.Features().Has(feature.SilenceValues)
}

// Reread evaluates a kept reading as of now, for a rule whose value uses now(). It returns nil if there are no rows. It
// uses the rule's second pipeline, because it may be called while the result of the first one is still being read.
func (e environment) Reread(rule int, reading []byte) *column.Batch {
	p := &e.rules[rule]
	if !e.valuesSilence(p) {
		return nil
	}

	second := *p
	second.pipe = p.valuePipe
	// If the query fails, the alert fires with the value that it already has.
	var rows *column.Batch
	_ = e.evaluate(&second, e.host.Catalog(), []int32{0}, [][]byte{reading}, func(_ []int32, res *stream.Result) {
		rows = res.Rows
	})
	return rows
}
