// Package dashboard reads and checks the page documents that describe dashboards, and defines their time ranges.
// It runs no queries. The scripts of core/web/page interpret the same documents in the browser.
package dashboard

import (
	"slices"

	"signalbox/core/document"
	"signalbox/core/web/series"
	"signalbox/engine/ddl"
)

// Page is a dashboard. docs/page.md describes the keys.
type Page struct {
	Name  string `yaml:"name"`
	Title string `yaml:"title"`

	Figures []Figure `yaml:"figures"`
	Charts  []Chart  `yaml:"charts"`
	Tables  []Table  `yaml:"tables"`

	Columns   map[string]Column `yaml:"columns"`
	ColumnsOf []string          `yaml:"columns_of"`
	Map       *Map              `yaml:"map"`

	Range     string     `yaml:"range"`
	TimeZone  string     `yaml:"time_zone"`
	Filters   []string   `yaml:"filters"`
	Variables []Variable `yaml:"variables"`

	Hide []string `yaml:"hide"` // a subset of hideable
}

// Read decodes a document, and reports whether it is a page.
func Read(d ddl.Document) (p Page, ok bool) {
	ok = d.Kind == ddl.KindPage && document.Decode(d, &p) == nil
	return p, ok
}

// UsesPanelLayout reports whether a page has a key or a range of feature.PanelLayout.
func (p *Page) UsesPanelLayout() bool {
	uses := func(panel Panel, f Format) bool {
		return panel.Width != nil || panel.ExtendLast != nil || panel.Range == pageRange || f != Format{}
	}

	found := false
	for _, f := range p.Figures {
		found = found || uses(f.Panel, f.Format)
	}
	for _, c := range p.Charts {
		found = found || uses(c.Panel, c.Format) || (c.Right != nil && c.Right.Format != Format{})
	}
	for _, t := range p.Tables {
		found = found || uses(t.Panel, Format{Decimals: t.Decimals})
	}
	for _, c := range p.Columns {
		found = found || c.Format != Format{}
	}
	return found
}

// UsesPanelExtras reports whether a page has a key of feature.PanelExtras.
func (p *Page) UsesPanelExtras() bool {
	hasLegend := func(c Chart) bool { return c.Legend != nil }
	hasLink := func(t Table) bool { return t.Link != nil }
	isStyled := func(l Layer) bool { return l.Color != "" || l.Size != "" }

	if p.Map != nil && slices.ContainsFunc(p.Map.Layers, isStyled) {
		return true
	}
	return p.Hide != nil || slices.ContainsFunc(p.Charts, hasLegend) || slices.ContainsFunc(p.Tables, hasLink)
}

// Panel has the keys that all panels take.
type Panel struct {
	Title string `yaml:"title"`
	Query string `yaml:"query"`
	Range string `yaml:"range"`

	Width      *int  `yaml:"width"` // twelfths of a row
	ExtendLast *bool `yaml:"extend_last"`
}

// Format says how numbers are written.
type Format struct {
	Decimals *int  `yaml:"decimals"`
	SIPrefix *bool `yaml:"si_prefix"`
}

// Style says how values are shown.
type Style struct {
	Format `yaml:",inline"`
	Unit   string           `yaml:"unit"`
	Warn   []string         `yaml:"warn"`
	Bad    []string         `yaml:"bad"`
	Values map[string]Label `yaml:"values"`
}

// Label is shown instead of a code.
type Label struct {
	Text  string `yaml:"text"`
	Color string `yaml:"color"`
}

// Scale fixes the ends of an axis or a gauge.
type Scale struct {
	Min *float64 `yaml:"min"`
	Max *float64 `yaml:"max"`
}

// Figure is a tile with one value, or a tile for each row.
type Figure struct {
	Panel     `yaml:",inline"`
	Style     `yaml:",inline"`
	Scale     `yaml:",inline"`
	Type      string `yaml:"type"`
	Sparkline string `yaml:"sparkline"` // a query
	PerRow    bool   `yaml:"per_row"`
}

// Chart draws the rows of a query, or shows Text.
type Chart struct {
	Panel `yaml:",inline"`
	Style `yaml:",inline"`
	Scale `yaml:",inline"`
	Type  series.Type `yaml:"type"`
	Stack bool        `yaml:"stack"`
	Right *Axis       `yaml:"right"`
	Text  string      `yaml:"text"`

	Legend []string `yaml:"legend"` // a subset of series.Statistics
}

// Axis is a second value axis.
type Axis struct {
	Columns []string `yaml:"columns"`
	Unit    string   `yaml:"unit"`
	Scale   `yaml:",inline"`
	Format  `yaml:",inline"`
}

// Table shows rows of a table or of a query.
type Table struct {
	Panel    `yaml:",inline"`
	Table    string   `yaml:"table"`
	Columns  []string `yaml:"columns"`
	Rows     *int     `yaml:"rows"`
	Decimals *int     `yaml:"decimals"`

	Annotate *Annotation `yaml:"annotate"`
	Link     *Link       `yaml:"link"`
}

// Column styles all columns of one name.
type Column struct {
	Title string `yaml:"title"`
	Style `yaml:",inline"`
}

// Map is the background of the map.
type Map struct {
	Tiles  string  `yaml:"tiles"`
	Credit string  `yaml:"credit"`
	Layers []Layer `yaml:"layers"`
}

// Layer draws rows that have a WKT geometry, or a latitude and a longitude.
type Layer struct {
	Title   string `yaml:"title"`
	Query   string `yaml:"query"`
	Connect bool   `yaml:"connect"`

	// Color and Size name columns of the query.
	Color string `yaml:"color"`
	Size  string `yaml:"size"`
}
