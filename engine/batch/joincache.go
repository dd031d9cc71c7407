package batch

import (
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/joinindex"
	"signalbox/engine/plan/joinside"
)

// JoinCache keeps indexes and parsed geometries between runs of the same plan nodes. Its contents never change a result.
type JoinCache struct {
	// Version returns a number that changes whenever the rows of a sub-plan change. ok is false if there is no such
	// number.
	Version func(n plan.Node) (version uint64, ok bool)
	// Prepared returns the static side of a join, or nil if the join has to compute it. The field may be nil.
	Prepared func(joinside.Spec) *joinside.Side

	indexes map[indexKey]*cachedIndex
	shapes  expr.GeometryCache
}

// indexKey identifies a join by its right input and condition, because the join node itself may be a copy (see
// plan.FilterInput).
type indexKey struct {
	right plan.Node
	cond  expr.Expr
}

// cachedIndex is the shape index of one version of a join's right side.
type cachedIndex struct {
	version uint64
	index   *joinindex.Index // nil until it is built
}

// entry returns the cache entry for the index of a join's right side, or nil if the index cannot be cached. c may be
// nil.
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

// side returns the prepared side of a join (see joinside.Of), or nil if there is none that can be used. Each run must
// report the rows that fail, so a side with such rows is not used. c may be nil.
func (c *JoinCache) side(n *plan.Join) *joinside.Side {
	if c == nil || c.Prepared == nil {
		return nil
	}
	side := c.Prepared(joinside.Of(n))
	if side == nil || side.Err != nil {
		return nil
	}
	if side.FailedKeys || side.Rows.Len == 0 {
		return nil
	}

	// A followed side also contains removed rows, so it serves only lookups by key.
	readsAll := plan.IsStreaming(n.Right) || n.Kind == plan.Right || n.Kind == plan.Full
	if readsAll && side.Followed() {
		return nil
	}
	return side
}
