package ddl

import (
	"slices"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

// ExpiringKey says how the rows of a table depend on keys that state_ttl removes.
type ExpiringKey struct {
	// Table is the table that has the state_ttl. It is empty if neither this table nor its inputs have keys that
	// expire.
	Table string
	// Columns are the ordinals that hold the key, in the order of GROUP BY or PARTITION BY. They are nil unless each
	// row belongs to one such key, which ends only by expiry or a forget.
	Columns []int
}

// ExpiringKey analyses a streaming table whose inputs are in the catalog.
func (c *Catalog) ExpiringKey(r *Relation) (key ExpiringKey) {
	if !c.anyTable(r, "expires", func(x *Relation) bool { return x.Options.StateTTL != 0 }) {
		return key
	}

	for _, owner := range c.Dependencies([]string{r.Name}) {
		if owner.Query == nil || owner.Options.StateTTL == 0 {
			continue
		}
		for n := range plan.All(owner.Query.Root) {
			switch {
			case len(keysWithoutTime(n)) == 0:
				// The node has no keys that expire.
			case key.Table != "" || slices.ContainsFunc(c.Dependencies(owner.Reads), isUpdating):
				// This is a second node with expiring keys, or its input is updating. No columns are reported then.
				return ExpiringKey{Table: owner.Name}
			default:
				key = ExpiringKey{owner.Name, c.keyColumns(r.Query.Root, n)}
			}
		}
	}

	if slices.Contains(key.Columns, -1) {
		key.Columns = nil
	}
	return key
}

func isUpdating(r *Relation) bool { return r.Kind == KindStreaming && r.Changelog != plan.AppendOnly }

// keysWithoutTime returns the keys of a node whose state no watermark closes: a GROUP BY without event time, or a
// top-N. It returns nil for other nodes.
func keysWithoutTime(n plan.Node) []expr.Expr {
	if a, ok := n.(*plan.Aggregate); ok && a.EventKey < 0 && a.Window < 0 && plan.IsStreaming(a) {
		return a.Keys
	}
	if isTopN(n) {
		return n.(*plan.Analytic).Partition
	}
	return nil
}

// keyColumns returns, for each key of the node origin, its ordinal among the columns of n, which is origin or reads it.
// The ordinal is -1 if the key is not selected.
func (c *Catalog) keyColumns(n, origin plan.Node) (columns []int) {
	if n == origin {
		for i, e := range keysWithoutTime(n) {
			// An aggregation puts its keys first in its output, while a top-N keeps the columns of its input.
			if isTopN(n) {
				i = plainColumn(e)
			}
			columns = append(columns, i)
		}
		return columns
	}

	switch n := n.(type) {
	case *plan.Project:
		for _, i := range c.keyColumns(n.Input, origin) {
			if i >= 0 {
				i = slices.Index(lists.Map(n.Exprs, plainColumn), i)
			}
			columns = append(columns, i)
		}
	case *plan.Scan:
		if table := c.Find(n.Table); table != nil && table.Kind == KindStreaming {
			return c.keyColumns(table.Query.Root, origin)
		}
	case *plan.Join:
		if n.Kind != plan.Right && n.Kind != plan.Full {
			return c.keyColumns(n.Left, origin)
		}
	case *plan.Filter, *plan.Sort, *plan.Limit, *plan.Watermark, *plan.Analytic, *plan.Recompute:
		return c.keyColumns(plan.Inputs(n)[0], origin)
	}
	return columns
}
