package notify

import (
	"maps"
	"slices"
	"strings"

	"signalbox/core/document"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
)

// look is the title and unit with which the dashboard shows a column. Messages use the same ones.
type look struct {
	Title string `yaml:"title"`
	Unit  string `yaml:"unit"`
}

// page is the part of a dashboard page's declaration that describes columns.
type page struct {
	Columns   map[string]*look `yaml:"columns"`
	ColumnsOf []string         `yaml:"columns_of"`
}

func readPages(docs []ddl.Document) []page {
	pages := make([]page, len(docs))
	for i, d := range docs {
		// The page was checked when it was applied. Errors about its other keys do not matter here.
		_ = document.Decode(d, &pages[i])
	}
	return pages
}

// lookOf returns the look of the column that a rule measures. The first page that describes the column wins, as in
// core/web/page/static/look.js.
func lookOf(pages []page, r *alert.Rule) look {
	column := r.Measures()
	for _, p := range pagesFor(pages, r.Tables()) {
		for _, name := range slices.Sorted(maps.Keys(p.Columns)) {
			if l := p.Columns[name]; l != nil && strings.EqualFold(name, column) {
				return *l
			}
		}
	}
	return look{}
}

// pagesFor returns the pages whose columns_of names one of the tables. If there are none, it returns the pages without
// columns_of.
func pagesFor(pages []page, tables []string) []page {
	isListed := func(name string) bool { return slices.Contains(tables, strings.ToLower(name)) }

	var own, general []page
	for _, p := range pages {
		switch {
		case len(p.ColumnsOf) == 0:
			general = append(general, p)
		case slices.ContainsFunc(p.ColumnsOf, isListed):
			own = append(own, p)
		}
	}

	if len(own) > 0 {
		return own
	}
	return general
}
