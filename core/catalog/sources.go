package catalog

import (
	"signalbox/engine"
	"signalbox/internal/errcode"
)

// checkSources refuses a new source or query that this node could not poll. It skips a table whose source and query are
// unchanged, so that a broken source does not block other changes. The polls of that table report the problem instead.
func (c *Catalog) checkSources(p *engine.Plan) error {
	if c.CheckSource == nil {
		return nil
	}

	for _, r := range p.Next.Relations {
		is := r.Definition
		was := p.Was.Find(r.Name)
		if is.Source == "" || (was != nil && was.Definition.Source == is.Source && was.Definition.Query == is.Query) {
			continue
		}

		if err := c.CheckSource(is.Source, is.Query); err != nil {
			return errcode.Errorf(errcode.Invalid, "table %s, checked on %s: %w", r.Name, c.Node, err)
		}
	}
	return nil
}
