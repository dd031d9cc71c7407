package stream

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/joinside"
	"signalbox/internal/feature"
)

// lookup caches the static side of a join for the current version of its tables.
type lookup struct {
	p    *Pipeline
	spec joinside.Spec

	// Side is nil until the first row arrives.
	*joinside.Side
	// Side was built from this version of the tables, and with these features.
	version                        uint64
	indexed, costlyKeys, corrected bool

	// asksTime is set if the side reads now(). builtAt is the value that it had.
	asksTime bool
	builtAt  int64

	ctx expr.Context
}

func newLookup(p *Pipeline, spec joinside.Spec) *lookup {
	return &lookup{p: p, spec: spec, asksTime: plan.Any(spec.Node, plan.AsksTime) || slices.ContainsFunc(spec.Exprs(), expr.AsksTime)}
}

// refresh replaces the side if the tables, the features or the time that it reads have changed. It prefers a side that
// the engine has prepared.
func (l *lookup) refresh() {
	opt := &l.p.opt
	version := opt.StaticVersion(l.spec.Node)
	features := l.p.features()
	indexed := features.Has(feature.JoinIndexes)
	costlyKeys := features.Has(feature.CostlyJoinKeys)
	corrected := features.Has(feature.CorrectedFunctions)
	sameFeatures := indexed == l.indexed && costlyKeys == l.costlyKeys && corrected == l.corrected
	isStale := l.asksTime && l.builtAt != l.p.now && features.Has(feature.ClockedJoins)
	isCurrent := l.Side != nil && version == l.version && sameFeatures
	if isCurrent && !isStale {
		return
	}

	l.builtAt = l.p.now
	run := opt.Static
	if isCurrent && !slices.ContainsFunc(l.spec.Exprs(), expr.AsksTime) {
		// The engine returns the same batch for as long as the time selects the same rows, as within a service day.
		rows, err := run(l.spec.Node)
		if err == nil && rows == l.Rows {
			return
		}
		run = func(plan.Node) (*column.Batch, error) { return rows, err }
	}

	l.version = version
	l.indexed = indexed
	l.costlyKeys = costlyKeys
	l.corrected = corrected

	l.Side = nil
	if opt.Prepared != nil {
		l.Side = opt.Prepared(l.spec)
	}
	if l.Side == nil {
		l.Side = joinside.Build(l.spec, features, run)
	}
}
