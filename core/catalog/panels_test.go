package catalog_test

import (
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/engine"
	"signalbox/engine/ddl"
)

func TestBrokenPanelsAreWarnings(t *testing.T) {
	e := engine.New(engine.Options{})
	apply := func(name, text string) string {
		t.Helper()
		p, err := catalog.Plan(e, []catalog.File{catalog.Text(name, text)})
		if err == nil {
			err = p.Commit()
		}
		if err != nil {
			t.Fatal(err)
		}
		return p.Step(ddl.KindPage, "main").Warning
	}
	apply("a.sql", `CREATE STREAM s (time TIMESTAMP, id STRING, v DOUBLE);
		CREATE STREAMING TABLE high AS SELECT time, v FROM STREAM s WHERE v > 1;`)
	for _, c := range []struct{ panel, want string }{
		{"charts: [{title: A, query: SELEC nonsense FROM nowhere}]", `chart "A" cannot be shown`},
		{"charts: [{title: A, query: SELECT id FROM s}]", "numeric column"},
		{"figures: [{title: A, query: SELECT max(volts) FROM s}]", "volts"},
		{"tables: [{table: high, columns: [volts]}]", "volts"},
		{"tables: [{title: A, query: SELECT * FROM low}]", "low"},
		{"charts: [{title: A, query: 'SELECT id, avg(v) FROM s GROUP BY id'}]", ""},
		{"figures: [{title: A, query: 'SELECT count(*) FROM `agents$status`, `alerts$episodes`, `high$history`'}]", ""},
	} {
		got := apply("page.yaml", "page: {title: T, "+c.panel+"}")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", c.panel, got, c.want)
		}
	}
	if got := apply("b.sql", "DROP STREAMING TABLE high"); !strings.Contains(got, `figure "A"`) {
		t.Errorf("after dropping its table: %q", got)
	}
}
