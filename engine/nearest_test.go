package engine_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/deploy/dev/sample"
	"signalbox/engine"
)

func TestNearestInQueries(t *testing.T) {
	const (
		pairs = "SELECT a, b FROM VALUES (1), (6), (NULL) AS l(a) %s VALUES (0), (2), (7), (NULL) AS r(b) %s ORDER BY a, b"
		many  = "SELECT a.id, b.id FROM range(2) a JOIN range(70000) b EXACT NEAREST 2 BY DISTANCE b.id % 69999 ORDER BY 1, 2"
	)
	of := func(join, rest string) string { return fmt.Sprintf(pairs, join, rest) }
	checkAnswers(t, withTariff(t, "CREATE FUNCTION price(s STRING) RETURN SELECT cents FROM tariff WHERE site = s"), map[string]string{
		of("JOIN", "EXACT NEAREST BY DISTANCE abs(a - b)"):                      "1,0;6,7",
		of("LEFT JOIN", "APPROX NEAREST 2 BY SIMILARITY a + b"):                 "NULL,NULL;1,2;1,7;6,2;6,7",
		of("JOIN", "ON b > 0 EXACT NEAREST BY DISTANCE abs(a - b)"):             "1,2;6,7",
		of("JOIN", "EXACT NEAREST BY DISTANCE abs(a - b) WHERE b > 0"):          "6,7",
		of("LEFT JOIN", "EXACT NEAREST BY DISTANCE abs(a - b) WHERE b = a + 1"): "6,7",
		of("JOIN", "EXACT NEAREST BY SIMILARITY sqrt(b - a)"):                   "1,7;6,7",
		of("LEFT JOIN", "EXACT NEAREST BY DISTANCE sqrt(a - b - 2)"):            "NULL,NULL;1,NULL;6,2",
		many: "0,0;0,69999;1,0;1,69999",
		"SELECT site FROM (SELECT 1) JOIN tariff EXACT NEAREST BY SIMILARITY price(site)":        "farm",
		"SELECT exact.site, nearest FROM tariff exact JOIN (SELECT 1 nearest) approx ORDER BY 1": "farm,1;mill,1",

		of("RIGHT JOIN", "EXACT NEAREST BY DISTANCE b"):   "!JOIN or LEFT JOIN",
		of("JOIN", "NEAREST BY DISTANCE b"):               "!write EXACT NEAREST",
		of("JOIN", "EXACT NEAREST 0 BY DISTANCE b"):       "!from 1 to 100000",
		of("JOIN", "EXACT NEAREST BY b"):                  "!DISTANCE or SIMILARITY",
		of("JOIN", "EXACT NEAREST BY DISTANCE map(1, b)"): "!cannot rank",
	})

	err := withTariff(t).Execute("CREATE STREAMING TABLE q AS SELECT site FROM tariff JOIN STREAM bus EXACT NEAREST BY DISTANCE speed")
	if err == nil || !strings.Contains(err.Error(), "put the stream on the left") {
		t.Error(err)
	}
}

// The reference ranks the rows of an ordinary join.
func TestNearestEqualsRankedJoin(t *testing.T) {
	for seed := range sample.Count(t, 2*len(indexable)) {
		p := &places{Rand: rand.New(rand.NewPCG(uint64(seed), 2))}
		on := indexable[seed%len(indexable)][1]
		rank := oneOf(p, distance, "b.n - s.n", "s.k")
		by, order := "DISTANCE", "ASC"
		if p.IntN(2) == 0 {
			by, order = "SIMILARITY", "DESC"
		}
		count := oneOf(p, 1, 1, 3)
		join := oneOf(p, "JOIN", "LEFT JOIN")

		nearest := fmt.Sprintf("SELECT b.id, s.id AS place FROM %%s b %s place s ON %s EXACT NEAREST %d BY %s %s", join, on, count, by, rank)
		e := scripted(t, engine.DefaultOptions(), placeSchema+"CREATE STREAMING TABLE q AS "+fmt.Sprintf(nearest, "STREAM bus"))
		if !strings.Contains(explained(e, "q"), " index") {
			t.Errorf("no index in %s", explained(e, "q"))
		}
		rows := p.rows(e.Schema("bus"), 40)
		loadTable(t, e, "place", p.rows(e.Schema("place"), 80))
		loadTable(t, e, "past", rows)
		apply(t, e, readings(1, rows))

		want := queryLines(t, e, fmt.Sprintf("SELECT b.id, s.id FROM past b %s place s ON %s AND %s IS NOT NULL "+
			"QUALIFY row_number() OVER (PARTITION BY b.id ORDER BY %[3]s %s, s.id) <= %d", join, on, rank, order, count))
		slices.Sort(want)
		for _, query := range []string{"SELECT * FROM q", fmt.Sprintf(nearest, "past")} {
			if got := slices.Sorted(slices.Values(queryLines(t, e, query))); !slices.Equal(got, want) {
				t.Errorf("seed %d, %s of %s: %s", seed, query, nearest, firstDifferent(got, want))
			}
		}
	}
}
