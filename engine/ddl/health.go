package ddl

import (
	"strings"

	"signalbox/engine/analyze"
)

// optionalColumns is a catalog in which the columns that releases add to HealthStream make no name ambiguous.
type optionalColumns struct {
	analyze.Catalog
	from int
}

func (s *State) withOptionalColumns(c analyze.Catalog) analyze.Catalog {
	return optionalColumns{c, s.HealthColumns}
}

func (c optionalColumns) Relation(name string) (analyze.Relation, bool) {
	r, ok := c.Catalog.Relation(name)
	if strings.EqualFold(name, HealthStream) {
		r.OptionalFrom = c.from
	}
	return r, ok
}
