package analyze_test

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/engine/analyze"
	"signalbox/engine/sql"
)

type noTables struct{}

func (noTables) Names() []string                          { return nil }
func (noTables) Relation(string) (analyze.Relation, bool) { return analyze.Relation{}, false }

func TestWhatDoublesAtEachLayerIsRefused(t *testing.T) {
	for items, want := range map[string]string{"struct(a AS x, a AS y) AS a": "expands to more than", "*, *": "MaxStarColumns"} {
		query := "SELECT 1 AS a"
		for range 40 {
			query = fmt.Sprintf("SELECT %s FROM (%s)", items, query)
		}
		parsed, err := sql.ParseSelect(query)
		if err != nil {
			t.Fatal(err)
		}

		_, err = analyze.Query(parsed, noTables{}, analyze.Options{Budget: &analyze.Budget{}})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %.200v", items, err)
		}
	}
}
