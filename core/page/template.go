package page

import (
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"signalbox/core/document"
)

// Template says how the overview looks to those who use it: what is called how, what matters, and what is wrong when. All of it is
// optional; what it does not say comes from the catalog.
type Template struct {
	Name      string          `yaml:"name"` // tells several apart
	Title     string          `yaml:"title"`
	Figures   []Figure        `yaml:"figures"`    // the large numbers, in this order
	Charts    []Chart         `yaml:"charts"`     // lines over time, or bars
	Tables    []Card          `yaml:"tables"`     // the tables that are shown, in this order; none = all
	Columns   map[string]Look `yaml:"columns"`    // by name, in every table that no page has in ColumnsOf
	ColumnsOf []string        `yaml:"columns_of"` // if any: Columns count for these streams and tables only
	Map       *Map            `yaml:"map"`
	Range     string          `yaml:"range"`   // the default time range, such as 24h
	Filters   []string        `yaml:"filters"` // scopes, each of which gets a selector
}

// Figure is the first value of a query.
type Figure struct {
	Title string `yaml:"title"`
	Query string `yaml:"query"`
	Unit  string `yaml:"unit"`
	Warn  string `yaml:"warn"`
	Bad   string `yaml:"bad"`
}

// Chart draws the rows of a query: one curve for each thing that its columns of text name.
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
	Columns []string `yaml:"columns"` // none = those that seem to matter
	Query   string   `yaml:"query"`   // instead of Table and Columns
}

// Look is how a column is called, and when its values are orange or red.
type Look struct {
	Title string `yaml:"title"`
	Unit  string `yaml:"unit"`
	Warn  string `yaml:"warn"` // "> 5", ">= capacity", ">= 0.9 * capacity"
	Bad   string `yaml:"bad"`
}

// Map is the background of the map: tiles from a server, and layers from queries. Both are optional.
type Map struct {
	Tiles  string   `yaml:"tiles"` // https://HOST/{z}/{x}/{y}.png
	Credit string   `yaml:"credit"`
	Layers *[]Layer `yaml:"layers"` // a pointer keeps Map comparable, as it was released
}

func (m *Map) layers() []Layer {
	if m == nil || m.Layers == nil {
		return nil
	}
	return *m.Layers
}

// Layer draws the rows of a query, which have a WKT geometry or a latitude and a longitude.
type Layer struct {
	Title   string `yaml:"title"`
	Query   string `yaml:"query"`
	Connect bool   `yaml:"connect"` // points with the same name form a line, in the order of the rows
}

// Check says what is wrong with a template.
func Check(read func(into any) error) error {
	var t Template
	if err := read(&t); err != nil {
		return err
	}
	return t.check()
}

// limit is what Warn and Bad may say.
var limit = regexp.MustCompile(`^(<|<=|>|>=|=|!=) *(-?\d+(\.\d+)?|(-?\d+(\.\d+)? *\* *)?[\pL_][\pL\d_]*)$`)

var rangeText = regexp.MustCompile(`^[1-9]\d{0,3}[mhd]$`)

// hostName keeps the page's policy, which names the host, from saying anything else.
var hostName = regexp.MustCompile(`^[\w.-]+(:\d+)?$`)

func (t *Template) check() error {
	if t.Title == "" {
		return document.At("title", "the page needs a title")
	}
	if t.Range != "" && !rangeText.MatchString(t.Range) {
		return document.At("range", "%q is not a time range; write minutes, hours or days, such as 30m, 6h or 7d", t.Range)
	}
	for _, f := range t.Figures {
		if f.Title == "" || f.Query == "" {
			return document.At("figures", "each needs a title and a query, such as SELECT max(temperature) FROM freezer_now")
		}
		if err := checkLimits("figures", f.Title, f.Warn, f.Bad); err != nil {
			return err
		}
	}
	for _, c := range t.Charts {
		if c.Title == "" || c.Query == "" {
			return document.At("charts", "each needs a title and a query, such as SELECT start, freezer, temperature FROM freezer_load")
		}
		if err := checkLimits("charts", c.Title, c.Warn, c.Bad); err != nil {
			return err
		}
	}
	for _, c := range t.Tables {
		if c.Query != "" && (c.Title == "" || c.Table != "" || len(c.Columns) > 0) {
			return document.At("tables", "an entry with a query needs a title, and takes neither table nor columns")
		}
		if c.Table == "" && c.Query == "" {
			return document.At("tables", "each needs the name of a table (table: freezer_now) or a query")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(t.Columns)) {
		if err := checkLimits("columns", name, t.Columns[name].Warn, t.Columns[name].Bad); err != nil {
			return err
		}
	}
	if t.Map != nil {
		return t.Map.check()
	}
	return nil
}

func (m *Map) check() error {
	for _, l := range m.layers() {
		if l.Title == "" || l.Query == "" {
			return document.At("map", "each layer needs a title and a query, such as SELECT name, lat, lon FROM stops")
		}
	}
	if m.Tiles == "" && len(m.layers()) > 0 {
		return nil
	}
	u, err := url.Parse(m.Tiles)
	isWeb := err == nil && (u.Scheme == "https" || u.Scheme == "http") && hostName.MatchString(u.Host)
	if !isWeb || !strings.Contains(m.Tiles, "{z}") {
		return document.At("map", "tiles is an address such as https://HOST/{z}/{x}/{y}.png, not %q", m.Tiles)
	}
	return nil
}

func checkLimits(key, name string, limits ...string) error {
	for _, l := range limits {
		if l != "" && !limit.MatchString(l) {
			return document.At(key, `%s: %q is no limit; write "> 5", ">= capacity" or ">= 0.9 * capacity"`, name, l)
		}
	}
	return nil
}
