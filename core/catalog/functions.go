package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"signalbox/core/web/dashboard"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
)

// checkPageUses marks the dashboards that use an edited function or view as changed, and refuses to drop one that a
// dashboard uses.
func checkPageUses(p *engine.Plan) error {
	effects := map[ddl.Use]ddl.Effect{}
	for _, s := range p.Steps {
		if s.Kind == ddl.KindFunction || s.Kind == ddl.KindView {
			effects[ddl.Use{Kind: s.Kind, Name: s.Name}] = s.Effect
		}
	}
	if len(effects) == 0 {
		return nil
	}

	verbs := map[ddl.Kind]string{ddl.KindFunction: "calls", ddl.KindView: "reads"}
	var errs []error
	for _, d := range p.Next.Documents {
		for _, u := range usesOfPage(d, p.Was.Uses) {
			if effects[u] == ddl.Changed && slices.Contains(usesOfPage(d, p.Next.Uses), u) {
				s := p.Step(d.Kind, d.Name)
				if s.Effect == ddl.Unchanged {
					s.Effect = ddl.Changed
				}
				s.Because(fmt.Sprintf("%s the %s %s", verbs[u.Kind], u.Kind, u.Name))
			}
		}

		// Only a direct use counts here: the engine refuses a declaration that uses a dropped one.
		for _, u := range usesOfPage(d, p.Was.DirectUses) {
			becomesTable := u.Kind == ddl.KindView && p.Next.Find(u.Name) != nil
			if effects[u] == ddl.IsDropped && !becomesTable {
				errs = append(errs, errcode.Errorf(errcode.Conflict, "the page %s %s the %s %s, which this change drops; "+
					"change the page in the same step, or keep the %[3]s", d.Name, verbs[u.Kind], u.Kind, u.Name))
				delete(effects, u) // report each once
			}
		}
	}
	return errors.Join(errs...)
}

func usesOfPage(d ddl.Document, usesOf func(sql.Node) []ddl.Use) (uses []ddl.Use) {
	for _, q := range queriesOfPage(d) {
		uses = append(uses, usesOf(q)...)
	}
	slices.SortFunc(uses, func(a, b ddl.Use) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind)) })
	return slices.Compact(uses)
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
