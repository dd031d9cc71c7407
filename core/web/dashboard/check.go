package dashboard

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/core/document"
	"signalbox/core/web/series"
	"signalbox/engine/sql"
	"signalbox/internal/usertime"
	"signalbox/internal/yamlfile"
	"signalbox/internal/zone"
)

// maxTableRows bounds the rows of a table panel.
const maxTableRows = 1000

const (
	rowWidth    = 12 // the width of a panel that takes a whole row
	maxDecimals = 15
)

// unprefixable matches the units that an SI prefix would make wrong: a km³ is not 1,000 m³. These are the units with a
// power, % or ° before any slash, such as m³/h or m2, and those that begin with hPa, cm, dB, min or ppm.
var unprefixable = regexp.MustCompile(`^[^/]*([²³%°]|m[23])|^(hPa|cm|dB|min|ppm)`)

// limitPattern matches a valid entry of Style.Warn or Style.Bad, such as "> 5" or ">= 0.9 * capacity".
var limitPattern = regexp.MustCompile(`^(<|<=|>|>=|=|!=) *(-?\d+(\.\d+)?|(-?\d+(\.\d+)? *\* *)?[\pL_][\pL\d_]*)$`)

// hostName matches a plain host with an optional port. The host of the map tiles goes into the Content-Security-Policy,
// so it must not be able to add anything else there.
var hostName = regexp.MustCompile(`^[\w.-]+(:\d+)?$`)

var variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// rangeParamNames are the parameters that every page has.
var rangeParamNames = []string{"from", "to", "interval"}

// colors lists the valid values of Label.Color. Each has a class in core/web/page/static/chart.css.
var colors = []string{"green", "yellow", "orange", "red", "blue", "purple", "grey", "gray"}

// hideable are the parts that a dashboard has unless it lists them under hide.
var hideable = []string{"built_in_figures", "generated_chart"}

// Check returns the first mistake that does not depend on the catalog.
func (p *Page) Check() error {
	if p.Title == "" {
		return document.At("title", "the page needs a title")
	}
	if err := checkRange(p.Range); err != nil {
		return document.At("range", "%w", err)
	}
	if _, known := zone.Find(p.TimeZone); !known && p.TimeZone != "" {
		return document.At("time_zone", "there is no time zone %q; write a name like Europe/Helsinki", p.TimeZone)
	}
	if err := checkChoices(p.Hide, hideable); err != nil {
		return document.At("hide", "%w", err)
	}

	for _, name := range slices.Sorted(maps.Keys(p.Columns)) {
		if err := p.Columns[name].check(); err != nil {
			return document.At("columns", "%s: %w", name, err)
		}
	}

	err := cmp.Or(checkEach("variables", p.Variables), checkEach("figures", p.Figures), checkEach("charts", p.Charts),
		checkEach("tables", p.Tables), p.checkParams())
	if err == nil && p.Map != nil {
		return p.Map.check()
	}
	return err
}

func checkEach[T interface{ check() error }](key string, list []T) error {
	for _, entry := range list {
		if err := entry.check(); err != nil {
			return document.At(key, "%w", err)
		}
	}
	return nil
}

// checkChoices returns an error unless each entry of a list is known and occurs only once.
func checkChoices(list, known []string) error {
	for i, entry := range list {
		if !slices.Contains(known, entry) {
			return fmt.Errorf("unknown entry %q; write some of %s", entry, strings.Join(known, ", "))
		}
		if slices.Contains(list[:i], entry) {
			return fmt.Errorf("%s is listed twice", entry)
		}
	}
	return nil
}

// firstErrorIn returns the first error that is not nil, prefixed with the title of its panel.
func firstErrorIn(title string, errs ...error) error {
	if err := cmp.Or(errs...); err != nil {
		return fmt.Errorf("%s: %w", title, err)
	}
	return nil
}

func checkRange(text string) error {
	_, _, isCalendar := usertime.Calendar(text, time.Unix(0, 0).UTC())
	if isCalendar || IsLength(text) || slices.Contains([]string{"", AllTime}, text) {
		return nil
	}
	return fmt.Errorf("%q is not a time range; write minutes, hours or days, such as 30m, 6h or 7d, "+
		"or today, yesterday, this week, this month, this year or all", text)
}

// checkParams checks that variables have unique names, and that each query uses only the range parameters and the
// variables declared before it. It skips a page without variables. There, Problems only warns about an unknown
// parameter, because the other panels still work.
func (p *Page) checkParams() error {
	if len(p.Variables) == 0 {
		return nil
	}

	known := slices.Clone(rangeParamNames)
	check := func(key, title, query string) error {
		for _, name := range sql.NamedParams(query) {
			if !slices.Contains(known, name) {
				return document.At(key, "%s: unknown variable :%s; declare it under variables first, or use one of :%s",
					title, name, strings.Join(known, ", :"))
			}
		}
		return nil
	}

	for _, v := range p.Variables {
		if slices.Contains(known, v.Name) {
			return document.At("variables", "the name %s is taken; choose another", v.Name)
		}
		if err := check("variables", v.Name, v.Query); err != nil {
			return err
		}
		known = append(known, v.Name)
	}

	for _, q := range p.queries() {
		if err := check(q.key, q.title, q.text); err != nil {
			return err
		}
	}
	return nil
}

func (v Variable) check() error {
	switch {
	case !variableName.MatchString(v.Name):
		return fmt.Errorf("each needs a name of letters, digits and _, such as route, not %q", v.Name)
	case (v.Query == "") == (len(v.Values) == 0):
		return fmt.Errorf("%s needs either a query or values", v.Name)
	case slices.ContainsFunc(v.Values, func(n *yamlfile.Node) bool { return asParam(n.Value) == nil }):
		return fmt.Errorf("%s: values must be strings, numbers or booleans", v.Name)
	}
	return nil
}

func (f Figure) check() (err error) {
	switch {
	case f.Title == "" || f.Query == "":
		return errors.New("each needs a title and a query, such as SELECT max(temperature) FROM freezer_now")
	case f.Type == "gauge":
		err = Scale{cmp.Or(f.Min, new(0.0)), cmp.Or(f.Max, new(100.0))}.check()
	case f.Type != "":
		err = fmt.Errorf("unknown type %q; write gauge, or leave it out", f.Type)
	case f.Scale != Scale{}:
		err = errors.New("min and max need type: gauge")
	}

	if len(strings.Fields(f.Sparkline)) == 1 {
		err = errors.New("sparkline is a query, such as SELECT time, temperature FROM freezers")
	}

	// Only a figure may have this range, and Panel.check would refuse it. f is a copy.
	if f.Range == pageRange {
		f.Range = ""
	}
	return firstErrorIn(f.Title, err, f.Panel.check(), f.Style.check())
}

func (c Chart) check() (err error) {
	if c.Text != "" || c.Type == "text" {
		isChart := c.Query != "" || cmp.Or(c.Type, "text") != "text"
		if isChart || c.Title == "" || c.Text == "" {
			return errors.New("a text panel needs a title and text, and takes no query or chart type")
		}
		return firstErrorIn(c.Title, Panel{Width: c.Width}.check())
	}
	if err := checkChoices(c.Legend, series.Statistics); err != nil {
		return fmt.Errorf("%s: legend: %w", c.Title, err)
	}

	o := series.Options{Type: c.Type, Stack: c.Stack, Summarize: len(c.Legend) > 0}
	switch {
	case c.Title == "" || c.Query == "":
		return errors.New("each needs a title and a query, such as SELECT start, freezer, celsius FROM freezer_minutes")
	case c.Scale != Scale{} && (c.Type == series.States || c.Type == series.Pie):
		err = fmt.Errorf("the type %s takes no min or max", c.Type)
	case c.Right != nil && len(c.Right.Columns) == 0:
		err = errors.New("right needs the columns that belong on that axis")
	case c.Right != nil:
		o.Right = c.Right.Columns
		err = cmp.Or(c.Right.Scale.check(), c.Right.Format.check(c.Right.Unit))
	}
	return firstErrorIn(c.Title, err, o.Check(), c.Panel.check(), c.Style.check(), c.Scale.check())
}

func (t Table) check() (err error) {
	namesTable := t.Table != "" || len(t.Columns) > 0
	switch {
	case t.Query != "" && (t.Title == "" || namesTable):
		return errors.New("an entry with a query needs a title, and takes neither table nor columns")
	case t.Table == "" && t.Query == "":
		return errors.New("each needs the name of a table (table: freezer_now) or a query")
	case t.Rows != nil && (*t.Rows < 1 || *t.Rows > maxTableRows):
		err = fmt.Errorf("rows must be from 1 to %d (MaxTableRows), not %d", maxTableRows, *t.Rows)
	case t.Annotate != nil:
		err = t.Annotate.check(t.Query)
	}
	return firstErrorIn(cmp.Or(t.Title, t.Table), err, t.Link.check(), t.Panel.check(), Format{Decimals: t.Decimals}.check(""))
}

func (p Panel) check() error {
	switch {
	case p.Width != nil && (*p.Width < 1 || *p.Width > rowWidth):
		return fmt.Errorf("width is in twelfths of a row, from 1 to %d, not %d", rowWidth, *p.Width)
	case p.Range == pageRange:
		return errors.New("charts and tables follow the page's range by default; leave out range: page")
	}
	return checkRange(p.Range)
}

func (f Format) check(unit string) error {
	switch {
	case f.Decimals != nil && (*f.Decimals < 0 || *f.Decimals > maxDecimals):
		return fmt.Errorf("decimals must be from 0 to %d, not %d", maxDecimals, *f.Decimals)
	case f.SIPrefix != nil && *f.SIPrefix && unprefixable.MatchString(unit):
		return fmt.Errorf("the unit %s cannot take a prefix; leave out si_prefix", unit)
	}
	return nil
}

func (s Style) check() error {
	for _, l := range slices.Concat(s.Warn, s.Bad) {
		if l != "" && !limitPattern.MatchString(l) {
			return fmt.Errorf(`%q is no limit; write "> 5", ">= capacity" or ">= 0.9 * capacity"`, l)
		}
	}
	for _, code := range slices.Sorted(maps.Keys(s.Values)) {
		if color := s.Values[code].Color; color != "" && !slices.Contains(colors, color) {
			return fmt.Errorf("values: unknown color %q; write one of %s", color, strings.Join(colors, ", "))
		}
	}
	return s.Format.check(s.Unit)
}

func (s Scale) check() error {
	low := *cmp.Or(s.Min, new(-math.MaxFloat64))
	high := *cmp.Or(s.Max, new(math.MaxFloat64))
	if low < high && !math.IsInf(low, 0) && !math.IsInf(high, 0) {
		return nil
	}
	return errors.New("min and max must be finite, and min below max")
}

func (m *Map) check() error {
	for _, l := range m.Layers {
		if l.Title == "" || l.Query == "" {
			return document.At("map", "each layer needs a title and a query, such as SELECT name, lat, lon FROM stops")
		}
	}
	if m.Tiles == "" && len(m.Layers) > 0 {
		return nil
	}

	u, err := url.Parse(m.Tiles)
	isWeb := err == nil && (u.Scheme == "https" || u.Scheme == "http") && hostName.MatchString(u.Host)
	if !isWeb || !strings.Contains(m.Tiles, "{z}") {
		return document.At("map", "tiles is an address such as https://HOST/{z}/{x}/{y}.png, not %q", m.Tiles)
	}
	return nil
}
