package page

import (
	"fmt"
	"strings"

	"signalbox/core/internal/series"
	"signalbox/engine/column"
	"signalbox/engine/sql"
)

// BrokenPanels describes each panel whose query does not compile, or has columns that cannot be charted.
func (t *Template) BrokenPanels(compile func(query string) (*column.Schema, error)) (problems []string) {
	check := func(kind, title, query string) {
		columns, err := compile(query)
		if err == nil && kind == "chart" {
			err = series.Check(columns)
		}
		if err != nil {
			reason, _, _ := strings.Cut(err.Error(), "\n")
			problems = append(problems, fmt.Sprintf("%s %q cannot be shown: %s", kind, title, reason))
		}
	}
	for _, f := range t.Figures {
		check("figure", f.Title, f.Query)
	}
	for _, c := range t.Charts {
		check("chart", c.Title, c.Query)
	}
	for _, c := range t.Tables {
		if c.Query != "" {
			check("table", c.Title, c.Query)
			continue
		}
		query := "SELECT *"
		for _, name := range c.Columns {
			query += ", " + sql.QuoteName(name)
		}
		check("table", c.Table, query+" FROM "+sql.QuoteName(c.Table))
	}
	return problems
}
