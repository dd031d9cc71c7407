package ddl

import (
	"slices"

	"signalbox/engine/ddl/inline"
	"signalbox/engine/sql"
)

// A view is kept and expanded like a function, as a Document of KindView. It shares its names with the relations.

// View returns a declared view by its lower-case name, or nil.
func (c *Catalog) View(name string) *sql.CreateView {
	v, _ := c.statementOf(KindView, name).(*sql.CreateView)
	return v
}

func (k Kind) isTableOrView() bool { return k == KindView || k.isRelation() }

// viewFinder is finder for views.
func (c *Catalog) viewFinder() func(name string) (*inline.View, error) {
	parsed := map[string]*inline.View{}
	return func(name string) (*inline.View, error) {
		if parsed[name] == nil {
			if st := c.View(name); st != nil {
				parsed[name] = &inline.View{CreateView: st}
			}
		}
		return parsed[name], nil
	}
}

// declaredView is a CREATE VIEW of a change.
type declaredView struct {
	inline.View
	file File
}

func viewID(name string) string { return Document{Kind: KindView, Name: name}.id() }

// declareView checks the name of a CREATE VIEW, and adds the view to the documents of the change.
func (p *planner) declareView(file File, st *sql.CreateView) {
	if why := Reserved(st.Name); why != "" {
		p.addMistakes(file, Errorf(st.Pos, "RESERVED_NAME", "the name %s is taken: %s; choose another one", st.Name, why))
		return
	}
	if first := p.views[st.Name]; first != nil {
		p.addMistakes(file, Errorf(st.Pos, "TABLE_OR_VIEW_ALREADY_EXISTS", "%s is declared twice, first in %s; keep one of them",
			st.Name, placeOf(first.file, first.Pos)))
		return
	}

	p.views[st.Name] = &declaredView{inline.View{CreateView: st, File: file.Name}, file}
	p.change.Documents = append(slices.Clip(p.change.Documents), Document{Kind: KindView, Name: st.Name, Text: st.Text})
}

// nextViewFinder returns a function that finds the views as they are after the change.
func (p *planner) nextViewFinder() func(name string) (*inline.View, error) {
	running := p.viewFinder()
	return func(name string) (*inline.View, error) {
		switch d := p.views[name]; {
		case p.byName[name] != nil || (p.Find(name) != nil && !p.dropped[name]):
			return nil, nil // checkViews reports a view of this name
		case d != nil:
			return &d.View, nil
		case p.broken[viewID(name)]:
			return nil, errBroken
		case p.dropped[viewID(name)]:
			return nil, Errorf(sql.Pos{}, "TABLE_OR_VIEW_NOT_FOUND", "it reads the view %s, which this change drops", name)
		}
		return running(name)
	}
}

// checkViews reports the views that are invalid after the change, whether or not something reads them.
func (p *planner) checkViews() {
	for _, d := range p.next.Documents {
		if d.Kind != KindView || !p.budget.Spend(1) {
			continue
		}

		declared := p.views[d.Name]
		v, err := p.expander.FindView(d.Name)
		switch table := p.byName[d.Name]; {
		case v != nil:
			err = p.expander.CheckView(v)
		case err == nil && declared != nil:
			err = Errorf(declared.Pos, "TABLE_OR_VIEW_ALREADY_EXISTS",
				"%s is a stream or table; drop it in the same change, or choose another name", d.Name)
		case err == nil:
			p.addMistakes(table.file, Errorf(table.st.Position(), "TABLE_OR_VIEW_ALREADY_EXISTS",
				"%s is a view; drop it in the same change, or choose another name", d.Name))
		}

		switch {
		case err == nil || isBroken(err):
		case declared != nil:
			p.addMistakes(declared.file, err)
		default:
			p.reportBreakage("the view "+d.Name, d.Set, withoutPosition(err))
		}
	}
}
