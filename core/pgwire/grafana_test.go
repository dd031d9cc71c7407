package pgwire_test

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"signalbox/core/catalog"
)

// macros are what Grafana writes for those of its data source for PostgreSQL.
var macros = []struct {
	name *regexp.Regexp
	text string
}{
	{regexp.MustCompile(`\$__timeFilter\((\w+)\)`), "$1 BETWEEN '2026-02-01T06:00:00Z' AND '2026-02-01T07:00:00Z'"},
	{regexp.MustCompile(`\$__timeGroup\((\w+), '1m'\)`), "floor(extract(epoch from $1)/60)*60"},
}

// TestDashboard asks what each panel of the dashboard asks.
func TestDashboard(t *testing.T) {
	n := start(t, true, nil)
	files := []catalog.File{}
	for _, name := range []string{"pipeline.sql", "vehicle_types.csv"} {
		text, err := os.ReadFile("../../deploy/bus/" + name)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, catalog.Text(name, strings.ReplaceAll(string(text), "CREATE STREAM bus (", "DROP STREAM IF EXISTS bus CASCADE;\nCREATE STREAM bus (")))
	}
	c := &catalog.Catalog{State: n.Machine, Submit: n, Level: n.Level}
	if _, err := c.Apply(t.Context(), catalog.Request{Files: files}); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile("../../deploy/bus/grafana.json")
	if err != nil {
		t.Fatal(err)
	}
	var board struct {
		Panels []struct {
			Title   string
			Targets []struct{ RawSql string }
		}
	}
	if err := json.Unmarshal(text, &board); err != nil || len(board.Panels) != 12 {
		t.Fatal(len(board.Panels), "panels", err)
	}
	client := must(t, n, "")
	for _, p := range board.Panels {
		query := p.Targets[0].RawSql
		for _, m := range macros {
			query = m.name.ReplaceAllString(query, m.text)
		}
		if _, err := client.PgConn().Exec(t.Context(), query).ReadAll(); err != nil || strings.Contains(query, "$__") {
			t.Errorf("%s\n%s\n%v", p.Title, query, err)
		}
	}
}
