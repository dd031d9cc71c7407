package page

import "signalbox/core/web/dashboard"

// Template has the keys of a dashboard up to feature level 6. It must not gain any: a document that does not decode
// into it needs a higher level.
type Template struct {
	Name      string          `yaml:"name"` // distinguishes several dashboards
	Title     string          `yaml:"title"`
	Figures   []Figure        `yaml:"figures"`    // the large numbers, in this order
	Charts    []Chart         `yaml:"charts"`     // lines over time, or bars
	Tables    []Card          `yaml:"tables"`     // the tables to show, in this order; all if empty
	Columns   map[string]Look `yaml:"columns"`    // by column name; applies to every table that no page lists in ColumnsOf
	ColumnsOf []string        `yaml:"columns_of"` // if set, Columns applies only to these streams and tables
	Map       *Map            `yaml:"map"`
	Range     string          `yaml:"range"`   // the default time range, such as 24h
	Filters   []string        `yaml:"filters"` // scopes, each of which gets a selector
}

// Figure is a key figure, which shows the first value of a query.
type Figure struct {
	Title string `yaml:"title"`
	Query string `yaml:"query"`
	Unit  string `yaml:"unit"`
	Warn  string `yaml:"warn"`
	Bad   string `yaml:"bad"`
}

// Chart draws the rows of a query, with one series for each combination of values in its string columns.
type Chart struct {
	Title string `yaml:"title"`
	Query string `yaml:"query"`
	Unit  string `yaml:"unit"`
	Warn  string `yaml:"warn"` // threshold lines; the default is that of the charted column
	Bad   string `yaml:"bad"`
}

// Card is a table on the overview.
type Card struct {
	Table   string   `yaml:"table"`
	Title   string   `yaml:"title"`
	Columns []string `yaml:"columns"` // if empty, the UI chooses the columns
	Query   string   `yaml:"query"`   // instead of Table and Columns
}

// Look sets the title and unit of a column, and the thresholds at which its values turn orange (Warn) or red (Bad).
type Look struct {
	Title string `yaml:"title"`
	Unit  string `yaml:"unit"`
	Warn  string `yaml:"warn"` // "> 5", ">= capacity", ">= 0.9 * capacity"
	Bad   string `yaml:"bad"`
}

// Map is the background of the map: tiles from a server, and layers from queries. Both are optional.
type Map struct {
	Tiles  string  `yaml:"tiles"` // https://HOST/{z}/{x}/{y}.png
	Credit string  `yaml:"credit"`
	Layers []Layer `yaml:"layers"`
}

// Layer draws the rows of a query, which have a WKT geometry or a latitude and a longitude.
type Layer struct {
	Title   string `yaml:"title"`
	Query   string `yaml:"query"`
	Connect bool   `yaml:"connect"` // points with the same name form a line, in the order of the rows
}

// Check validates a template. It is the Check of a document.Kind.
func Check(read func(into any) error) error {
	var p dashboard.Page
	if err := read(&p); err != nil {
		return err
	}
	return p.Check()
}
