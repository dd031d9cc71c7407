package catalog

import (
	"strings"

	"signalbox/core/document"
	"signalbox/core/fsm"
	"signalbox/core/page"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// warnOfBrokenPanels checks all dashboards, because editing a table can break one that the change does not mention.
// It only warns: a dashboard may be applied before its tables.
func warnOfBrokenPanels(p *engine.Plan) {
	compile := func(query string) (*column.Schema, error) { return p.CheckQuery(query, fsm.SystemSchemas()) }
	for _, d := range p.Next.Documents {
		var t page.Template
		if d.Kind != ddl.KindPage || document.Decode(d, &t) != nil {
			continue
		}
		problems := t.BrokenPanels(compile)
		if len(problems) > 0 {
			p.Step(d.Kind, d.Name).Warning = strings.Join(problems, "; ")
		}
	}
}
