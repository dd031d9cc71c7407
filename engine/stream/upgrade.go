package stream

import "math"

// This file serves tables that were cut over to the row IDs of feature.DistinctRowIDs; see Options.IDsFrom.

// keepsFormerID reports whether a row is from before the cut-over. Unions and expansions then derive its ID as they
// did before, so that revisions and jobs replace the stored row.
func (p *Pipeline) keepsFormerID(c *chunk, row int) bool {
	if p.opt.IDsFrom == 0 {
		return false
	}
	t := c.eventTime(row)
	return t != 0 && t < p.opt.IDsFrom
}

// NewestWindow returns the latest start of a window that has rows, or math.MinInt64 if there is none.
func (p *Pipeline) NewestWindow() int64 {
	newest := int64(math.MinInt64)
	for _, op := range p.ops {
		if o, ok := op.(*paneOp); ok {
			for _, pn := range o.panes.panes {
				newest = max(newest, pn.span.Start)
			}
		}
	}
	return newest
}
