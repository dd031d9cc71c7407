package catalog

import (
	"errors"
	"slices"

	"signalbox/core/web/dashboard"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
)

// checkPageFunctions marks the dashboards that call an edited function as changed, and refuses to drop a function that
// a dashboard calls.
func checkPageFunctions(p *engine.Plan) error {
	effects := map[string]ddl.Effect{}
	for _, s := range p.Steps {
		if s.Kind == ddl.KindFunction {
			effects[s.Name] = s.Effect
		}
	}
	if len(effects) == 0 {
		return nil
	}

	var errs []error
	for _, d := range p.Next.Documents {
		for _, name := range functionsOfPage(d, p.Was) {
			if effects[name] == ddl.Changed && slices.Contains(functionsOfPage(d, p.Next), name) {
				s := p.Step(d.Kind, d.Name)
				if s.Effect == ddl.Unchanged {
					s.Effect = ddl.Changed
				}
				s.Because("calls the function " + name)
			}
		}

		// Only a direct call counts here: the engine refuses a function that calls a dropped one.
		for _, q := range queriesOfPage(d) {
			sql.Walk(q, func(n sql.Node) bool {
				if c, ok := n.(*sql.Call); ok && effects[c.Name] == ddl.IsDropped {
					errs = append(errs, errcode.Errorf(errcode.Conflict, "the page %s calls the function %s, which this change drops; "+
						"change the page in the same step, or keep the function", d.Name, c.Name))
					delete(effects, c.Name) // report each function once
				}
				return true
			})
		}
	}
	return errors.Join(errs...)
}

func functionsOfPage(d ddl.Document, c *ddl.Catalog) (names []string) {
	for _, q := range queriesOfPage(d) {
		names = append(names, c.FunctionsCalled(q)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// queriesOfPage returns the queries of a dashboard that parse, with a placeholder value for each variable.
func queriesOfPage(d ddl.Document) (queries []*sql.Query) {
	page, ok := dashboard.Read(d)
	if !ok {
		return nil
	}

	for _, text := range page.QueryTexts() {
		params := sql.Params{Named: map[string]any{}}
		for _, name := range sql.NamedParams(text) {
			params.Named[name] = "1"
		}
		if q, err := params.ParseSelect(text); err == nil {
			queries = append(queries, q)
		}
	}
	return queries
}
