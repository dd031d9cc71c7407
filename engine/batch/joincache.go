package batch

import (
	"signalbox/engine/expr"
	"signalbox/engine/internal/joinindex"
	"signalbox/engine/plan"
)

// JoinCache keeps indexes and parsed polygons between runs of the same plan nodes. What it holds changes no result.
type JoinCache struct {
	// Version changes with the rows of a sub-plan; ok is false if they may change without it.
	Version func(n plan.Node) (version uint64, ok bool)

	indexes  map[indexKey]*cachedIndex
	polygons expr.PolygonCache
}

// indexKey identifies a join, which itself may be a copy (see plan.FilterInput).
type indexKey struct {
	right plan.Node
	cond  expr.Expr
}

type cachedIndex struct {
	version uint64
	index   *joinindex.Index // nil = not built yet
}

// entry returns where the index of a join's right side is kept, or nil if it cannot be. c may be nil.
func (c *JoinCache) entry(n *plan.Join, shapes *plan.JoinIndex) *cachedIndex {
	if c == nil {
		return nil
	}
	version, ok := c.Version(n.Right)
	if !ok {
		return nil
	}
	if c.indexes == nil {
		c.indexes = map[indexKey]*cachedIndex{}
	}
	key := indexKey{n.Right, shapes.Conds[0]}
	if kept := c.indexes[key]; kept == nil || kept.version != version {
		c.indexes[key] = &cachedIndex{version: version}
	}
	return c.indexes[key]
}
