package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

// checkAnswers compares the rows of queries with what is wanted. For an error, that is a part of its text after "!".
func checkAnswers(t *testing.T, e *engine.Engine, answers map[string]string) {
	t.Helper()
	for query, want := range answers {
		got := rowsOfQuery(e, query)
		if part, fails := strings.CutPrefix(want, "!"); got != want && !(fails && strings.Contains(got, part)) {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

func TestFoldInQueries(t *testing.T) {
	const over = " OVER (PARTITION BY k ORDER BY n) FROM VALUES ('a', 1, 5), ('a', 2, NULL), ('a', 2, 7), ('b', 1, 1) AS t(k, n, v)"
	checkAnswers(t, withTariff(t), map[string]string{
		"SELECT fold(0, s -> s * 10 + n)" + over:                                                            "1;12;122;1",
		"SELECT fold(v, s -> s + 1)" + over:                                                                 "6;7;8;2",
		"SELECT fold(0, s -> s + v)" + over:                                                                 "5;NULL;NULL;1",
		"SELECT fold('', s -> s || k)" + over:                                                               "a;aa;aaa;b",
		"SELECT fold(0, n -> n + 1)" + over:                                                                 "1;2;3;1",
		"SELECT fold(0, s -> aggregate(array(1, n), s, (a, x) -> a + x + s))" + over:                        "2;9;30;2",
		"SELECT fold(0L, s -> s + (SELECT max(cents) FROM tariff))" + over:                                  "3;6;9;3",
		"SELECT fold(0L, s -> s + sum(cents)) OVER (ORDER BY site) FROM tariff GROUP BY site ORDER BY site": "3;5",

		"SELECT fold(0, s -> s + 0.5D)" + over:                                     "!CAST(start AS double)",
		"SELECT fold(NULL, s -> n)" + over:                                         "!CAST(start AS int)",
		"SELECT fold(struct(0 AS a, 1 AS b), s -> struct(s.b, s.a))" + over:        "!same type",
		"SELECT fold(0, 1)" + over:                                                 "!a lambda such as",
		"SELECT fold(0, (a, b) -> a)" + over:                                       "!with 1 arguments",
		"SELECT fold(repeat('x', 400000), s -> s || s)" + over:                     "!MaxFoldBytes",
		"SELECT fold(0, s -> s) FROM tariff":                                       "!needs OVER",
		"SELECT fold(0, s -> s) OVER () FROM tariff":                               "!needs rows in order",
		"SELECT fold(0, s -> s) OVER (ORDER BY site ROWS 1 PRECEDING) FROM tariff": "!leave the frame out",
	})
}

func TestFoldKeepsItsStateWhenAStepFails(t *testing.T) {
	const table = `CREATE STREAMING TABLE q OPTIONS (state_ttl '1 minute') AS
		SELECT bus, fold(0L, s -> s + 12 DIV passengers) OVER (PARTITION BY bus ORDER BY time) AS s FROM STREAM bus`
	e := newEngine(t, engine.DefaultOptions(), table)

	var got []string
	for i, r := range []struct {
		second, passengers int64
		bus                string
	}{{1, 1, "a"}, {2, 0, "a"}, {3, 2, "a"}, {100, 3, "b"}, {101, 4, "a"}} {
		row := busRow{t: (1_700_000_000 + r.second) * second, bus: r.bus, passengers: &r.passengers}
		out := apply(t, e, busInput(uint64(i+1), int64(i+1), row))
		for _, c := range out.Changes {
			got = append(got, rowText(c.Rows, 0))
		}
		for _, x := range out.Rejected {
			got = append(got, x.Reason)
		}
		e = throughSnapshot(t, e, engine.DefaultOptions())
	}
	if want := []string{"a,12", "expression", "a,18", "b,4", "a,3"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}

	for edit, want := range map[string]ddl.Effect{"12 DIV": ddl.Unchanged, "13 DIV": ddl.StartsEmpty} {
		if steps := commitFiles(t, throughSnapshot(t, e, engine.DefaultOptions()), strings.Replace(table, "12 DIV", edit, 1)); steps != "q "+string(want) {
			t.Errorf("%s: %s", edit, steps)
		}
	}
}

func TestFoldRejectsAFailedStepInARecomputedTable(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(),
		"CREATE STREAMING TABLE latest AS SELECT bus, max_by(passengers, time) AS p FROM STREAM bus GROUP BY bus",
		"CREATE STREAMING TABLE q AS SELECT bus, fold(0L, s -> s + 10 DIV p) OVER (ORDER BY bus) AS s FROM STREAM latest")
	out := apply(t, e, busInput(1, 1,
		busRow{bus: "a", passengers: i64(1)}, busRow{bus: "b", passengers: i64(0)}, busRow{bus: "c", passengers: i64(2)}))

	checkAnswers(t, e, map[string]string{"SELECT * FROM q ORDER BY bus": "a,10;c,15"})
	if len(out.Rejected) != 1 {
		t.Errorf("rejected: %v", out.Rejected)
	}
}

func TestFoldPaysForItsSteps(t *testing.T) {
	const table = "CREATE STREAMING TABLE %s AS SELECT fold(0, s -> length(repeat(bus, %d))) OVER (ORDER BY time) AS s FROM STREAM bus"
	opt := engine.DefaultOptions()
	opt.MaxCost = 8 << 20
	e := newEngine(t, opt, fmt.Sprintf(table, "cheap", 1), fmt.Sprintf(table, "dear", 1<<20))

	apply(t, e, busInput(1, 1, slices.Repeat([]busRow{{t: second, bus: "a"}}, 40)...))
	checkAnswers(t, e, map[string]string{"SELECT name FROM `$declarations` WHERE suspended IS NOT NULL": "dear"})
}

func TestNewSQLWaitsForItsLevel(t *testing.T) {
	for _, statement := range []string{
		"CREATE VIEW v AS SELECT 1 AS one",
		"CREATE STREAMING TABLE q AS SELECT fold(0, s -> s) OVER (ORDER BY time) AS s FROM STREAM bus",
		"CREATE STREAMING TABLE q AS SELECT geo_line_locate(speed, speed, route) AS m FROM STREAM bus",
		"CREATE STREAMING TABLE q AS SELECT n FROM STREAM bus JOIN t EXACT NEAREST BY DISTANCE n",
		"CREATE STREAMING TABLE q AS SELECT bus, count(*) + (SELECT n FROM t WHERE k = bus) AS n FROM STREAM bus GROUP BY bus",
	} {
		for level, isRefused := range map[int]bool{feature.Views.Level() - 1: true, feature.Views.Level(): false} {
			e := newEngine(t, engine.Options{Level: level}, "CREATE TABLE t (k STRING, n BIGINT)")
			if err := e.Execute(statement); (err != nil) != isRefused || (isRefused && !strings.Contains(err.Error(), "feature level 10")) {
				t.Errorf("%s at level %d: %v", statement, level, err)
			}
		}
	}
}
