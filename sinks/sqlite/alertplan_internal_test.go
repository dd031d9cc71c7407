package sqlite

import (
	"strings"
	"testing"
	"time"

	"signalbox/engine/alert"
)

func TestEpisodesOfOneDeviceAreFoundInTheIndex(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db := connect(t.TempDir()+"/results.db", time.Second)
	defer db.Close()
	_, err := db.Exec(metaTables)
	must(err)
	must(addEpisodes(db))
	query, args := alertQuery(alert.HistoryQuery{Episodes: true, Labels: []alert.Label{{Name: "bus", Value: "b1"}},
		Equal: map[string][]string{"rule_group": {"g"}, "rule": {"Full"}}})
	rows, err := db.Query("EXPLAIN QUERY PLAN "+query, args...)
	must(err)
	defer rows.Close()
	var plan, step string
	for rows.Next() {
		must(rows.Scan(new(int), new(int), new(int), &step))
		plan += step + "\n"
	}
	if !strings.Contains(plan, "COVERING INDEX _alerts_episodes") || strings.Contains(plan, "SCAN") {
		t.Error(plan)
	}
}
