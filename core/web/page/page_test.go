package page

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"signalbox/core/document"
	"signalbox/core/web/dashboard"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
)

const good = `
title: Freezers
figures:
  - title: Warmest
    query: SELECT max(temperature), 1 FROM freezer_now
    unit: °C
    bad: "> -15"
columns:
  temperature: {unit: °C, warn: "> -18", bad: ">= 0.9 * limit"}
map: {tiles: "https://tiles.example:8443/{z}/{x}/{y}.png", credit: © somebody}
`

func check(text string) error {
	_, _, errs := document.Read(ddl.File{Name: "page.yaml", Text: "page:\n  " + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n  ")}, []document.Kind{{Key: "page", Kind: ddl.KindPage, Check: Check}})
	return errors.Join(errs...)
}

// TestTemplate: what is wrong is named with its line and what to write.
func TestTemplate(t *testing.T) {
	if err := check(good); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{ // unordered: each alone
		"titel: x":                        `page.yaml:2:3: unknown key "titel"; did you mean "title"?`,
		"name: x":                         "the page needs a title",
		"figures: [{title: T}]":           "each needs a title and a query",
		"charts: [{title: T}]":            "each needs a title and a query",
		"tables: [{title: T}]":            "each needs the name of a table",
		"columns: {a: {bad: over 5}}":     `columns: a: "over 5" is no limit`,
		"columns: {a: {warn: '> 5; x'}}":  "is no limit",
		"map: {layers: [{title: T}]}":     "each layer needs a title and a query",
		"map: {tiles: 'javascript:a{z}'}": "tiles is an address",
		"map: {tiles: 'https://a;script-src *;/{z}/{x}/{y}.png'}":              "tiles is an address",
		"map: {tiles: 'https://tiles.example/static.png'}":                     "tiles is an address",
		"map: {tiles: \"https://tiles.example' 'unsafe-inline'/{z}/{x}/{y}\"}": "tiles is an address",
	} {
		if !strings.HasPrefix(text, "titel") && !strings.HasPrefix(text, "name") {
			text = "title: T\n" + text
		}
		if err := check(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q in it", text, err, want)
		}
	}
}

// TestPolicy: the browser may load pictures from the host of the tiles, and nothing else from anywhere.
func TestPolicy(t *testing.T) {
	for _, docs := range [][]ddl.Document{nil, {{Text: good}}} {
		w := httptest.NewRecorder()
		Handler(func() []ddl.Document { return docs }).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		policy := w.Header().Get("Content-Security-Policy")
		if strings.Contains(policy, "img-src 'self' data: https://tiles.example:8443;") != (docs != nil) || !strings.HasPrefix(policy, "default-src 'none'; script-src 'self';") {
			t.Errorf("%d templates: %s", len(docs), policy)
		}
		if !strings.Contains(w.Body.String(), "<title>Signalbox</title>") {
			t.Errorf("no page: %s", w.Body)
		}
	}
}

func TestPanelKeys(t *testing.T) {
	chart := func(keys string) string { return "charts: [{title: A, query: SELECT 1, " + keys + "}]" }
	figure := func(keys string) string { return "figures: [{title: A, query: SELECT 1, " + keys + "}]" }
	for _, c := range []struct{ text, want string }{
		{chart("type: bars, stack: true, range: this year, bad: ['< 2', '> 8'], right: {columns: v}"), ""},
		{"columns: {a: {warn: '!= 0', bad: '= 1'}, b: {warn: '>=x', bad: ''}, c: {warn: '=-1', bad: '<=2*x'}}", ""},
		{"charts: [{title: A, text: Call 12}]", ""},
		{"figures: [{title: A, query: 'SELECT CAST(NULL AS STRUCT<a :INT>)'}]", ""},
		{chart("type: donut"), `A: unknown type "donut"`},
		{chart("type: pie, stack: true"), "stack needs"},
		{chart("min: 5, max: 5"), "min below max"},
		{chart("range: tomorrow"), "is not a time range"},
		{chart("warn: ['< 2', high]"), `"high" is no limit`},
		{chart("values: {1: {color: 'url(x)'}}"), "unknown color"},
		{chart("text: Hello"), "takes no query"},
		{figure("range: page, width: 12, decimals: 0, unit: kWh, si_prefix: true, extend_last: true"), ""},
		{chart("range: page"), "leave out range: page"},
		{chart("width: 13"), "twelfths"},
		{figure("decimals: -1"), "decimals must be"},
		{figure("unit: m³, si_prefix: true"), "cannot take a prefix"},
		{figure("type: dial"), `unknown type "dial"`},
		{figure("max: 5"), "need type: gauge"},
		{figure("sparkline: true"), "sparkline is a query"},
		{figure("sparkline: 'SELECT :rout'"), ""},
		{figure("sparkline: 'SELECT :rout'") + "\nvariables: [{name: route, values: [1]}]", "unknown variable :rout"},
		{"tables: [{table: t, rows: 0}]", "MaxTableRows"},
		{chart("legend: [last, mean, min, max, sum]") + "\nhide: [built_in_figures, generated_chart]", ""},
		{chart("legend: [avg]"), `legend: unknown entry "avg"; write some of last, mean`},
		{chart("legend: [max, max]"), "listed twice"},
		{chart("type: pie, legend: [sum]"), "no legend of values"},
		{"hide: [alerts]", "write some of built_in_figures, generated_chart"},
		{"tables: [{table: t, link: {from: start}}]", "link needs the name of a page"},
		{"tables: [{table: t, link: {page: trip, to: end}}]", "needs from too"},
		{"time_zone: Vienna", "no time zone"},
		{"variables: [{name: to, values: [1]}]", "is taken"},
		{"variables: [{name: a}]", "either a query or values"},
		{"variables: [{name: a, values: [[1]]}]", "values must be"},
		{"variables: [{name: a, query: 'SELECT :b'}, {name: b, values: [1]}]", "unknown variable :b"},
	} {
		err := check("title: T\n" + c.text)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.text, err, c.want)
		}
	}
}

func TestLayersNeedNoTilesButAPosition(t *testing.T) {
	const text = "title: T\nmap: {layers: [{title: Stops, query: stop_lat stop_lon}, {title: Names, query: name lat}]}"
	var page dashboard.Page
	if err := errors.Join(check(text), document.Decode(ddl.Document{Text: text}, &page)); err != nil {
		t.Fatal(err)
	}
	problems := page.Problems(func(query string) (*column.Schema, error) {
		first, second, _ := strings.Cut(query, " ")
		return &column.Schema{Fields: []column.Field{{Name: first}, {Name: second}}}, nil
	})
	if len(problems) != 1 || !strings.HasPrefix(problems[0], `map layer "Names" cannot be shown: it needs`) {
		t.Error(problems)
	}
	if host := tileHost(ddl.Document{Text: text}); host != "" {
		t.Errorf("the policy allows %q", host)
	}
	if err := check(strings.Replace(text, "query", "qeury", 1)); err == nil || !strings.Contains(err.Error(), "qeury") {
		t.Errorf("a mistyped key: %v", err)
	}
}

// The web UI and the notifications of built-in alerts link to /troubleshooting#CODE.
func TestEveryConditionHasAnAnchor(t *testing.T) {
	w := httptest.NewRecorder()
	request := httptest.NewRequest(http.MethodGet, "/troubleshooting", nil)
	Handler(func() []ddl.Document { return nil }).ServeHTTP(w, request)

	for _, code := range condition.Codes() {
		if !strings.Contains(w.Body.String(), `id="`+string(code)+`"`) {
			t.Errorf("the page has no anchor for %s", code)
		}
	}
}
