package engine

import (
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// PlanQuery compiles a read-only query against the catalog after the change, and returns its plan. It assumes a node
// that keeps readings and results and has the given system tables, so it works without a cluster.
func (p *Plan) PlanQuery(text string, system []SystemTable) (root plan.Node, err error) {
	keep := func(q *sql.Query, planned plan.Node) (*sql.Query, error) {
		root = planned
		return q, nil
	}
	_, err = p.prepare(Dialect{Rewrite: keep}, text, system)
	return root, err
}

// prepare checks a query on a stub engine that has the plan's catalog and pretends to store readings and results.
func (p *Plan) prepare(d Dialect, text string, system []SystemTable) (*Prepared, error) {
	node := &Engine{cat: p.next, opt: Options{
		System:   system,
		Readings: func() Readings { return nil },
		Past:     func(Past) error { return nil },
	}}
	return node.PrepareIn(d, text)
}
