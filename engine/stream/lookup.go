package stream

import (
	"signalbox/engine/expr"
	"signalbox/engine/internal/joinside"
)

// lookup is the static side of a join, as of the tables' present version.
type lookup struct {
	p    *Pipeline
	spec joinside.Spec

	*joinside.Side // nil before the first row
	version        uint64
	features       joinside.Features
	ctx            expr.Context
}

// refresh follows a change of the tables or the features.
func (l *lookup) refresh() {
	opt := &l.p.opt
	version := opt.StaticVersion(l.spec.Node)
	features := joinside.Features{JoinIndexes: opt.JoinIndexes.on(), CostlyJoinKeys: opt.CostlyJoinKeys.on()}
	if l.Side != nil && version == l.version && features == l.features {
		return
	}
	l.version, l.features = version, features
	l.Side = nil
	if opt.Prepared != nil {
		l.Side = opt.Prepared(l.spec)
	}
	if l.Side == nil {
		l.Side = joinside.Build(l.spec, features, opt.Static)
	}
}
