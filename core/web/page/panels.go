package page

import (
	"signalbox/core/web/dashboard"
	"signalbox/engine/column"
)

// BrokenPanels describes each panel whose query does not compile, or has columns that cannot be charted.
//
// Deprecated: catalog.Plan reports these, also for the keys that Template lacks.
func (t *Template) BrokenPanels(compile func(query string) (*column.Schema, error)) (problems []string) {
	p := dashboard.Page{Map: &dashboard.Map{}}
	for _, f := range t.Figures {
		p.Figures = append(p.Figures, dashboard.Figure{Panel: dashboard.Panel{Title: f.Title, Query: f.Query}})
	}
	for _, c := range t.Charts {
		p.Charts = append(p.Charts, dashboard.Chart{Panel: dashboard.Panel{Title: c.Title, Query: c.Query}})
	}
	for _, l := range t.Map.layers() {
		p.Map.Layers = append(p.Map.Layers, dashboard.Layer{Title: l.Title, Query: l.Query})
	}
	for _, c := range t.Tables {
		panel := dashboard.Panel{Title: c.Title, Query: c.Query}
		p.Tables = append(p.Tables, dashboard.Table{Panel: panel, Table: c.Table, Columns: c.Columns})
	}

	return p.Problems(compile)
}
