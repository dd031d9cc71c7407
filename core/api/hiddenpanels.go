package api

import (
	"fmt"
	"slices"

	"signalbox/core/web/dashboard"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
)

// dropHiddenPanels removes the panels, sparklines and variables that read tables which the caller cannot see, and the
// panels that use such a variable. It modifies value, which is the parsed form of the dashboard d.
func (x *reader) dropHiddenPanels(d ddl.Document, value object) {
	page, _ := dashboard.Read(d)
	compile := page.WithSamples(x.describe)
	readsHidden := func(query string) bool {
		_, err := compile(query)
		return dashboard.LacksTable(err)
	}

	// hidden also strips the hidden parts from a panel that stays.
	hidden := func(panel any) bool {
		fields, _ := panel.(object)
		delete(fields, "annotate") // the caller cannot edit rows, and this option may name hidden tables
		if query, ok := fields["sparkline"].(string); ok && readsHidden(query) {
			delete(fields, "sparkline")
		}
		if query, ok := fields["query"].(string); ok {
			return readsHidden(query)
		}
		return fields["table"] != nil && readsHidden("SELECT * FROM "+sql.QuoteName(fmt.Sprint(fields["table"])))
	}

	for key, parent := range map[string]object{"figures": value, "charts": value, "tables": value, "variables": value,
		"layers": child(value, "map")} {
		if panels, ok := parent[key].([]any); ok {
			parent[key] = slices.DeleteFunc(panels, hidden)
		}
	}
}
