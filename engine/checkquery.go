package engine

import "signalbox/engine/column"

// CheckQuery compiles a read-only query against the catalog after the change, and returns its columns. It assumes a
// node that keeps readings and results and has the given system tables, so it works without a cluster.
func (p *Plan) CheckQuery(text string, system []SystemTable) (*column.Schema, error) {
	node := &Engine{cat: p.next, opt: Options{
		System:   system,
		Readings: func() Readings { return nil },
		Past:     func(Past) error { return nil },
	}}
	prepared, err := node.Prepare(text)
	if err != nil {
		return nil, err
	}
	return prepared.Schema(), nil
}
