package dashboard

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/core/web/series"
	"signalbox/engine/column"
	"signalbox/engine/sql"
)

// panelQuery is a query that a panel runs.
type panelQuery struct {
	// key is the key of the page document under which the panel is listed, such as "charts". kind and title describe
	// the query in messages.
	key, kind, title string
	text             string

	// fits returns an error if the panel cannot show these columns. It is nil if any columns will do.
	fits func(*column.Schema) error

	unranged bool   // no time range applies to the query
	ownRange string // the value of the panel's key range
}

// queries lists the queries of all panels and map layers. It does not include those of the variables.
func (p *Page) queries() (all []panelQuery) {
	for _, f := range p.Figures {
		all = append(all, panelQuery{key: "figures", kind: "figure", title: f.Title, text: f.Query,
			fits: f.fits, unranged: f.Range == "", ownRange: f.Range})
		if f.Sparkline != "" {
			line := series.Options{Type: series.Line}
			all = append(all, panelQuery{key: "figures", kind: "the sparkline of", title: f.Title, text: f.Sparkline,
				fits: line.Fits, ownRange: f.Range})
		}
	}

	for _, c := range p.Charts {
		o := series.Options{Type: c.Type}
		if c.Right != nil {
			o.Right = c.Right.Columns
		}
		if c.Text == "" {
			all = append(all, panelQuery{key: "charts", kind: "chart", title: c.Title, text: c.Query,
				fits: o.Fits, ownRange: c.Range})
		}
	}

	if p.Map != nil {
		for _, l := range p.Map.Layers {
			all = append(all, panelQuery{key: "map", kind: "map layer", title: l.Title, text: l.Query, fits: l.fits})
		}
	}

	for _, t := range p.Tables {
		if t.Query == "" {
			t.Title = t.Table
		}
		all = append(all, panelQuery{key: "tables", kind: "table", title: t.Title, text: t.query(), ownRange: t.Range})
		if t.Annotate != nil && t.Annotate.Query != "" {
			all = append(all, panelQuery{key: "tables", kind: "the choices of", title: t.Title, text: t.Annotate.Query,
				ownRange: t.Range})
		}
	}
	return all
}

// QueryTexts lists the SQL of the variables and panels.
func (p *Page) QueryTexts() (texts []string) {
	for _, v := range p.Variables {
		if v.Query != "" {
			texts = append(texts, v.Query)
		}
	}
	for _, q := range p.queries() {
		texts = append(texts, q.text)
	}
	return texts
}

// query returns the SQL of a table panel. For a panel that names a table, it selects all columns that the panel can
// use.
func (t Table) query() string {
	if t.Query != "" {
		return t.Query
	}

	text := "SELECT *"
	for _, name := range t.Columns {
		text += ", " + sql.QuoteName(name)
	}
	return text + " FROM " + sql.QuoteName(t.Table)
}

// UsesParams reports whether the query of a panel has a parameter of the time range.
func (p *Page) UsesParams() bool {
	ofRange := func(name string) bool { return slices.Contains(rangeParamNames, name) }
	return slices.ContainsFunc(p.queries(), func(q panelQuery) bool {
		return slices.ContainsFunc(sql.NamedParams(q.text), ofRange)
	})
}

// Compiler returns the columns of a query without running it.
type Compiler func(query string) (*column.Schema, error)

// WithSamples returns a Compiler that accepts the page's parameters, and binds each to a sample value of its type. If
// the query of a variable does not compile, every query that uses the variable fails with that error.
func (p *Page) WithSamples(compile Compiler) Compiler {
	start := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	params := sql.Params{Named: RangeParams(start, start.Add(time.Hour))}
	failed := map[string]error{} // by variable
	listed := map[string]bool{}  // the variables whose sample is one of their listed values

	bound := func(query string) (*column.Schema, error) {
		names := sql.NamedParams(query)
		if len(names) == 0 {
			return compile(query)
		}
		for _, name := range names {
			if failed[name] != nil {
				return nil, failed[name]
			}
		}

		compileWith := func(params sql.Params) (*column.Schema, error) {
			q, err := params.ParseSelect(query)
			if err != nil {
				return nil, err
			}
			return compile(sql.Format(q))
		}
		names = slices.DeleteFunc(names, func(name string) bool { return !listed[name] })
		return compileWith(Retype(params, names, func(attempt sql.Params) error {
			_, err := compileWith(attempt)
			return err
		}))
	}

	// The query of a variable may use the variables before it, so they get their samples in order.
	for _, v := range p.Variables {
		value, err := v.sample(bound)
		if v.Multiple {
			value = []any{value}
		}
		params.Named[v.Name] = value
		failed[v.Name] = err
		listed[v.Name] = len(v.Values) > 0
	}
	return bound
}

// sample returns the first listed value of a variable, or a value that suits the first column of its query.
func (v Variable) sample(compile Compiler) (any, error) {
	if len(v.Values) > 0 {
		return asParam(v.Options()[0]), nil
	}
	columns, err := compile(v.Query)
	if err != nil || len(columns.Fields) == 0 {
		return nil, err
	}

	switch kind := columns.Fields[0].Type.Kind; {
	case kind.IsNumeric():
		return json.Number("1"), nil
	case kind == column.Boolean:
		return true, nil
	}
	return "2000", nil // it can be cast to a number, a date and a timestamp
}

// asParam converts a YAML scalar to the parameter that the browser would send for it, by a round trip through JSON. It
// returns nil if JSON cannot encode the value, and for the Value of a YAML list or map, which is nil.
func asParam(value any) (param any) {
	text, _ := json.Marshal(value)
	_ = json.Unmarshal(text, &param)
	if _, isNumber := param.(float64); isNumber {
		return json.Number(text)
	}
	return param
}

// Problems describes each query that does not compile, quotes a variable, or whose columns do not fit its panel.
func (p *Page) Problems(compile Compiler) (problems []string) {
	compile = p.WithSamples(compile)
	var variables []panelQuery
	for _, v := range p.Variables {
		if v.Query != "" {
			variables = append(variables, panelQuery{kind: "variable", title: v.Name, text: v.Query})
		}
	}

	for _, q := range append(variables, p.queries()...) {
		columns, err := compile(q.text)
		if err == nil && q.fits != nil {
			err = q.fits(columns)
		}
		if err != nil {
			reason, _, _ := strings.Cut(err.Error(), "\n")
			problem := fmt.Sprintf("%s %q cannot be shown: %s", q.kind, q.title, reason)
			problems = append(problems, problem+p.arrayHint(q.text, reason))
		}

		if written, name := p.unboundVariable(q.text); name != "" {
			problems = append(problems, fmt.Sprintf("%s %q: %s is not replaced by the variable; write :%s, without quotes",
				q.kind, q.title, written, name))
		}
	}
	return problems
}

// unboundVariable finds a variable that is written as a string, as in Grafana. Such a query compiles and finds no rows.
func (p *Page) unboundVariable(query string) (written, name string) {
	for _, v := range p.Variables {
		for _, form := range []string{"'$%s'", "'${%s}'", "':%s'"} {
			written = fmt.Sprintf(form, v.Name)
			if strings.Contains(query, written) {
				return written, v.Name
			}
		}
	}
	return "", ""
}

// arrayHint returns advice to append to an error about arrays, if the query uses a variable with multiple values.
// Otherwise it returns "".
func (p *Page) arrayHint(query, reason string) string {
	aboutArrays := strings.Contains(strings.ToLower(reason), "array<")
	for _, v := range p.Variables {
		if aboutArrays && v.Multiple && slices.Contains(sql.NamedParams(query), v.Name) {
			return fmt.Sprintf(" (:%s is an array: write array_contains(:%[1]s, COLUMN))", v.Name)
		}
	}
	return ""
}

// fits returns an error if the figure cannot show a result with these columns.
func (f Figure) fits(s *column.Schema) error {
	value := 0
	if f.PerRow {
		value = len(s.Fields) - 1
		if value < 1 {
			return errors.New("per_row needs a name and a value, as in SELECT freezer, celsius")
		}
	}

	if f.Type == "gauge" && (len(s.Fields) == 0 || !s.Fields[value].Type.Kind.IsNumeric()) {
		return errors.New("a gauge needs a numeric value")
	}
	return nil
}

// These patterns match the columns that place the rows of a layer on the map. core/web/page/static/maplayers.js has the
// same patterns.
var (
	latitudeName  = regexp.MustCompile(`(?i)(^|_)lat(itude)?$`)
	longitudeName = regexp.MustCompile(`(?i)(^|_)(lon|lng|long|longitude)$`)
	geometryName  = regexp.MustCompile(`(?i)^(geometry|geom|the_geom|wkt|shape|polygon)$`)
)

// fits returns an error if the layer cannot draw a result with these columns.
func (l Layer) fits(s *column.Schema) error {
	if l.Color != "" {
		at := ordinal(s, l.Color)
		if at < 0 {
			return fmt.Errorf("its query has no column %s for color", l.Color)
		}
		if kind := s.Fields[at].Type.Kind; kind == column.IntervalDT || kind == column.IntervalYM {
			return fmt.Errorf("color cannot use the duration %s; select a number, such as timestampdiff(MINUTE, time, now())", l.Color)
		}
	}
	if at := ordinal(s, l.Size); l.Size != "" && (at < 0 || !s.Fields[at].Type.Kind.IsNumeric()) {
		return fmt.Errorf("its query has no numeric column %s for size", l.Size)
	}

	has := func(name *regexp.Regexp) bool {
		return slices.ContainsFunc(s.Fields, func(f column.Field) bool { return name.MatchString(f.Name) })
	}
	if has(geometryName) || (has(latitudeName) && has(longitudeName)) {
		return nil
	}
	return errors.New("it needs the columns lat and lon, or WKT in a column named geometry")
}
