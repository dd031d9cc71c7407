package catalog

import (
	"slices"
	"strings"

	"signalbox/core/document"
	"signalbox/core/fsm"
	"signalbox/core/web/dashboard"
	"signalbox/core/web/page"
	"signalbox/core/web/semantics"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

// warnOfBrokenPanels checks all dashboards, because editing a table can break a dashboard that the change does not
// mention. It only warns, because a dashboard may be applied before its tables.
func warnOfBrokenPanels(p *engine.Plan) {
	planOf := func(query string) (plan.Node, error) { return p.PlanQuery(query, fsm.SystemSchemas()) }
	tables := func(name string) (t semantics.Table) {
		if r := p.Next.Find(name); r != nil {
			t = semantics.Table{Entity: r.Entity, Key: r.Key}
			if r.Query != nil {
				t.Plan = r.Query.Root
			}
		}
		return t
	}
	editable := func(name string) (*column.Schema, []string) {
		if r := p.Next.Find(name); r != nil && r.Definition.Editable {
			return r.Schema, r.Definition.Key
		}
		return nil, nil
	}
	shapeOf := func(name string) (ddl.Shape, *column.Schema) {
		if r := p.Next.Find(name); r != nil {
			return r.Shape(), r.Schema
		}
		return ddl.Shape{}, nil
	}

	pages := map[string]dashboard.Page{}
	for _, d := range p.Next.Documents {
		if t, ok := dashboard.Read(d); ok {
			pages[strings.ToLower(d.Name)] = t
		}
	}

	for _, d := range p.Next.Documents {
		t, ok := dashboard.Read(d)
		if !ok {
			continue
		}
		problems := slices.Concat(t.Warnings(planOf, tables), t.AnnotationProblems(planOf, editable),
			t.LinkProblems(planOf, pages), t.PartialWarnings(planOf, shapeOf))
		if len(problems) > 0 {
			p.Step(d.Kind, d.Name).Warning = strings.Join(problems, "; ")
		}
	}
}

// needsPanelTypes reports whether a node of feature level 6 would misread a dashboard.
func needsPanelTypes(d ddl.Document) bool {
	p, ok := dashboard.Read(d)
	if !ok {
		return false
	}

	hasNewKeys := document.Decode(d, new(page.Template)) != nil
	hasNamedRange := p.Range != "" && !dashboard.IsLength(p.Range)
	return hasNewKeys || hasNamedRange || p.UsesParams()
}

// needsPanelLayout reports whether a node of feature level 7 would misread a dashboard.
func needsPanelLayout(d ddl.Document) bool {
	p, ok := dashboard.Read(d)
	return ok && p.UsesPanelLayout()
}

// needsRowChanges reports whether a dashboard edits rows.
func needsRowChanges(d ddl.Document) bool {
	p, ok := dashboard.Read(d)
	return ok && p.UsesAnnotations()
}

// needsPanelExtras reports whether a node of feature level 8 would misread a dashboard.
func needsPanelExtras(d ddl.Document) bool {
	p, ok := dashboard.Read(d)
	return ok && p.UsesPanelExtras()
}
