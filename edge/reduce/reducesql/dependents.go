package reducesql

import (
	"slices"

	"signalbox/engine/ddl/columnflow"
)

// Dependents lists the columns of the sent tables that are computed from a column of a stream.
func (p *Program) Dependents(stream, name string) (list []columnflow.Column) {
	if !p.Active() {
		return nil
	}

	isSource := func(c columnflow.Column) bool { return c.Is(stream, name) }
	for _, t := range p.Tables {
		r := p.catalog.Find(t.Name)
		if r == nil || r.Query == nil {
			continue
		}
		for i, f := range r.Schema.Fields {
			if slices.ContainsFunc(columnflow.Sources(p.catalog, r.Query.Root, i), isSource) {
				list = append(list, columnflow.Column{Table: t.Name, Name: f.Name})
			}
		}
	}
	return list
}
