package engine_test

import (
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/analyze"
	"signalbox/engine/ddl"
)

func TestViewsKeepNamesApart(t *testing.T) {
	e := withTariff(t,
		"CREATE VIEW dear AS SELECT site, twice(cents) FROM tariff WHERE cents > 2",
		"CREATE OR REPLACE TEMPORARY VIEW Named (place, price COMMENT 'x') COMMENT 'y' AS TABLE dear",
		"CREATE VIEW own AS WITH tariff AS (SELECT 7 AS cents) SELECT cents, price FROM tariff, named",
		"CREATE FUNCTION twice(n BIGINT) RETURN 2 * n",
		"CREATE FUNCTION is_dear(site STRING) RETURN EXISTS (SELECT 1 FROM dear d WHERE d.site = is_dear.site)")

	checkAnswers(t, throughSnapshot(t, e, engine.DefaultOptions()), map[string]string{
		"SELECT dear.site, `twice(cents)` FROM dear":                                                "farm,6",
		"SELECT n.p, q FROM NAMED n(p, q)":                                                          "farm,6",
		"TABLE own":                                                                                 "7,6",
		"WITH tariff AS (SELECT 99 AS cents) SELECT * FROM dear, tariff":                            "farm,6,99",
		"WITH dear AS (SELECT 1) SELECT * FROM dear, named":                                         "1,farm,6",
		"WITH dear AS (SELECT site FROM dear) SELECT * FROM dear":                                   "farm",
		"SELECT site, is_dear(site) FROM tariff ORDER BY 1":                                         "farm,1;mill,0",
		"SELECT site FROM tariff WHERE site NOT IN (SELECT place FROM named)":                       "mill",
		"SELECT * FROM (WITH dear AS (SELECT 1) TABLE dear), dear":                                  "1,farm,6",
		"WITH RECURSIVE dear (n) AS (SELECT 1 UNION ALL SELECT 2 FROM dear WHERE n < 2) TABLE dear": "1;2",

		"DESCRIBE named": "place,string;price,bigint",
		"SELECT name FROM `$declarations` WHERE kind = 'view' ORDER BY 1": "dear;named;own",
		"SHOW CREATE VIEW dear":     "CREATE VIEW dear AS SELECT site, twice(cents) FROM tariff WHERE cents > 2",
		"SELECT * FROM STREAM dear": "!reads no stream",
	})
}

func TestExpansionsSpendTheBudget(t *testing.T) {
	script := "CREATE VIEW v AS WITH unused AS (SELECT array(" + strings.Repeat("1, ", 5000) + "1)) SELECT 1 AS a; CREATE VIEW w AS TABLE v"
	budget := &analyze.Budget{}
	budget.Spend(analyze.MaxPlanSteps - 15_000)
	_, err := withTariff(t).Plan(ddl.Change{SQL: []ddl.File{{Text: script}}, Budget: budget})
	if err == nil || !strings.Contains(err.Error(), "MaxPlanSteps") {
		t.Error(err)
	}
}

func TestEditsOfViewsReachTheirReaders(t *testing.T) {
	const (
		fast   = "CREATE VIEW fast AS SELECT * FROM STREAM bus WHERE speed > 10;"
		faster = "CREATE VIEW faster AS SELECT * FROM STREAM fast WHERE speed > 20;"
		table  = "CREATE STREAMING TABLE n AS SELECT bus, count(*) AS n FROM STREAM faster GROUP BY bus;"
	)
	e := withTariff(t)
	commitFiles(t, e, fast+faster+table, "from: fast, expr: passengers > 5, by: [bus]")
	apply(t, e, busInput(1, 1, busRow{t: second, bus: "a", speed: 30, passengers: i64(9)}, busRow{t: second, bus: "b", passengers: i64(9)}))
	e = throughSnapshot(t, e, engine.DefaultOptions())
	checkAnswers(t, e, map[string]string{"SELECT * FROM n": "a,1", "SELECT count(*) FROM alerts WHERE state = 'firing'": "1"})

	for script, want := range map[string]string{
		"DROP VIEW fast":  "it reads the view fast, which this change drops",
		"DROP TABLE fast": "write DROP VIEW fast",
		"DROP VIEW n":     "write DROP STREAMING TABLE n",
		"CREATE VIEW fast AS SELECT * FROM STREAM faster":                  "depends on itself",
		"CREATE VIEW fast AS SELECT * FROM STREAM n":                       "reads itself",
		"CREATE VIEW fast AS SELECT time, bus, passengers FROM STREAM bus": "the view faster would not work any more",
		"CREATE VIEW tariff AS SELECT 1":                                   "tariff is a stream or table",
		"CREATE TABLE fast (a INT)":                                        "fast is a view",
		"CREATE VIEW alerts AS SELECT 1":                                   "is taken",
		"CREATE VIEW v (a) AS SELECT 1, 2":                                 "names 1 columns, but its query has 2",
		"CREATE VIEW v AS SELECT 1 AS a, 2 AS A":                           "two columns called A",
		"CREATE VIEW v AS SELECT 1; CREATE VIEW V AS SELECT 2":             "declared twice",
		"CREATE VIEW v AS\nSELECT nothing FROM tariff":                     "2:8",
		"CREATE VIEW v AS SELECT * FROM STREAM bus\nORDER BY speed;\nCREATE STREAMING TABLE s AS SELECT * FROM STREAM v": "the view v at f.sql:2, read in line 3",
	} {
		if _, err := e.Plan(ddl.Change{SQL: []ddl.File{{Name: "f.sql", Text: script}}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", script, err, want)
		}
	}

	steps := commitFiles(t, e, strings.Replace(fast, "10", "25", 1))
	for _, name := range []string{"n ", "g/A ", "fast " + string(ddl.Changed)} {
		if !strings.Contains(steps, name) {
			t.Errorf("%q lacks %q", steps, name)
		}
	}

	// The table takes the name of the view, and the other view reads it without an edit.
	commitFiles(t, e, "DROP VIEW fast; CREATE STREAMING TABLE fast AS SELECT * FROM STREAM bus")
	apply(t, e, busInput(2, 2, busRow{t: 2 * second, bus: "c", speed: 21}))
	checkAnswers(t, e, map[string]string{"SELECT n FROM n WHERE bus = 'c'": "1"})
}

func TestARuleWithoutByFollowsARenamedDeviceKey(t *testing.T) {
	const script = `
		CREATE STREAM keyed (time TIMESTAMP, bus STRING, speed DOUBLE) OPTIONS (key 'bus');
		CREATE VIEW named (time, vehicle, speed) AS SELECT * FROM STREAM keyed;
		CREATE STREAMING TABLE copied AS SELECT time, bus AS vehicle, speed FROM STREAM keyed;
		CREATE STREAMING TABLE again AS SELECT time, vehicle AS car, speed FROM STREAM copied;
		CREATE STREAMING TABLE initials AS SELECT time, left(bus, 1) AS vehicle, speed FROM STREAM keyed;
		CREATE STREAMING TABLE fastest AS SELECT time, bus AS vehicle, speed FROM STREAM keyed
		QUALIFY speed >= max(speed) OVER (ORDER BY time);`
	e := withTariff(t)
	commitFiles(t, e, script)

	for from, want := range map[string]string{
		"named":                                "vehicle",
		"copied":                               "vehicle",
		"again":                                "car",
		"copied JOIN tariff ON vehicle = site": "vehicle",
		"initials":                             "",
		"fastest":                              "",
	} {
		commitFiles(t, e, "", "from: "+from+", expr: speed > 20")
		restored := throughSnapshot(t, e, engine.DefaultOptions())
		if got := strings.Join(restored.Rules()[0].By, ","); got != want {
			t.Errorf("from %s: by is %q, want %q", from, got, want)
		}
	}
}

func TestRetiringEndsAlertsThatRenameTheKey(t *testing.T) {
	e := withTariff(t)
	commitFiles(t, e, "CREATE VIEW named AS SELECT time, bus AS vehicle, speed FROM STREAM bus",
		"from: named, expr: speed > 20, by: [vehicle]")
	apply(t, e, busInput(1, second, busRow{t: second, bus: "a", speed: 30}, busRow{t: second, bus: "b", speed: 30}))

	if _, err := e.Retire("bus", map[string]string{"bus": "a"}, "sold"); err != nil {
		t.Fatal(err)
	}
	apply(t, e, busInput(2, 2*second))
	checkAnswers(t, e, map[string]string{"SELECT labels.vehicle FROM alerts WHERE state = 'firing'": "b"})
}
