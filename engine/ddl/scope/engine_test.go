package scope_test

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static"
)

const (
	schema = `CREATE STREAM bus (time TIMESTAMP, id STRING, depot STRING, n INT);
CREATE TABLE vehicles (id STRING, depot STRING);
CREATE STREAMING TABLE placed AS SELECT time, id, v.depot AS home, n FROM STREAM bus JOIN vehicles v USING (id);`
	rules = `groups: [{name: homes, rules: [{alert: A, from: placed, by: [home], expr: n > 0}]},
  {name: tags, rules: [{alert: B, from: bus, by: [depot], expr: n > 0}]}]`

	// In both fleets, depot 1 has the buses that read 20 and 40. The numbers of the first are also depots.
	overlapping = "1,2 2,1 3,1 4,3"
	distinct    = "a,2 b,1 c,1 d,3"
)

var depot1 = engine.Restriction{Grant: &engine.Choice{Scope: "depot", Value: "1"}}

func must[T any](x T, err error) T {
	if err != nil {
		panic(err)
	}
	return x
}

func change(query, lists string) ddl.Change {
	text := "{name: depot, members: {table: vehicles, by: depot, key: id}, " + lists + "}"
	return ddl.Change{SQL: []ddl.File{{Text: schema + "CREATE STREAMING TABLE t AS " + query}},
		Rules: []ddl.File{{Text: rules}}, Documents: []ddl.Document{{Kind: ddl.KindScope, Name: "depot", Text: text}}}
}

// run applies a change, and gives each bus of a fleet one reading.
func run(c ddl.Change, fleet string) *engine.Engine {
	const now = 1_700_000_000_000_000
	e := engine.New(engine.DefaultOptions())
	p := must(e.Plan(c))
	csv := static.Text("id,depot\n" + strings.ReplaceAll(fleet, " ", "\n"))
	must(p.SetRows("vehicles", 1, must(static.Read(csv, p.Schema("vehicles"), static.Options{})).Batch))
	must(0, p.Commit())
	rows := column.NewBatch(e.Schema("bus"), 0)
	for i, member := range strings.Fields(fleet) {
		id, depot, _ := strings.Cut(member, ",")
		rows.AppendRow(column.I64(now), column.Str(id), column.Str(depot), column.I64(10<<i))
	}
	must(e.Apply(&engine.Input{Index: 2, Time: now, Batches: []engine.StreamBatch{{Stream: "bus", Rows: rows}}}))
	return e
}

const tagged = "SELECT time, id, depot, n FROM STREAM bus"

func TestADepotSeesOnlyItsOwnRows(t *testing.T) {
	const joined = " FROM STREAM bus b JOIN vehicles v USING (id)"
	for _, c := range []struct {
		query, column, fleet string
		want                 int64
	}{
		{"SELECT v.depot, sum(n) AS n" + joined + " GROUP BY v.depot", "depot", overlapping, 60},
		{"SELECT home AS x, sum(n) AS n FROM STREAM placed GROUP BY home", "x", overlapping, 60},
		{"SELECT id, max_by(home, time) AS x, sum(n) AS n FROM STREAM placed GROUP BY id", "x", overlapping, 60},
		{"SELECT CAST(coalesce(home, '0') AS INT) AS x, n FROM STREAM placed", "x", overlapping, 60},
		{"SELECT home, n FROM STREAM placed UNION ALL SELECT 'all', n FROM STREAM bus", "home", overlapping, 60},
		{"SELECT b.depot AS x, n FROM STREAM bus b JOIN vehicles v USING (id, depot)", "x", overlapping, 60},
		{"SELECT v.id AS depot, n" + joined, "depot", overlapping, 60},
		{"SELECT upper(home) AS x, n FROM STREAM placed", "{by: x}", overlapping, 60},
		{"SELECT id AS depot, n FROM STREAM bus", "{key: depot}", overlapping, 60},
		{"SELECT id AS depot, n FROM STREAM bus", "depot", distinct, 60},
		{"SELECT home AS x, sum(n) AS n FROM STREAM placed GROUP BY ROLLUP(home)", "x", overlapping, 60},
		{"SELECT CASE WHEN home IS NULL THEN '-' ELSE nullif(home, '') END AS x, n FROM STREAM placed", "x", overlapping, 60},
		{tagged, "id", overlapping, 60},
		{tagged, "{by: depot}", overlapping, 60},
		{tagged, "depot", distinct, 60},
		{tagged, "depot", overlapping, 0},
	} {
		e := run(change(c.query, "rows: {t: "+c.column+"}"), c.fleet)
		for _, r := range []engine.Restriction{depot1, {Filters: []engine.Choice{*depot1.Grant}}} {
			query := must(e.PrepareIn(engine.Dialect{Restriction: r}, "SELECT coalesce(sum(n), 0) FROM t"))
			if got := must(must(e.View(query)).Run(engine.QueryLimits{})).Cols[0].I64[0]; got != c.want {
				t.Errorf("%v: sees %d", c, got)
			}
		}
		notices := fmt.Sprint(must(e.Access(engine.Restriction{})).Ambiguities())
		if strings.Contains(notices, "t: {by: depot}") != (c.want == 0) {
			t.Errorf("%v: notices %s", c, notices)
		}
	}
}

func TestADepotSeesOnlyViewsOfItsTables(t *testing.T) {
	e := run(change(tagged+`;
		CREATE VIEW rates AS SELECT * FROM VALUES ('2', 7) AS r(depot, n);
		CREATE VIEW own AS SELECT t.n FROM t CROSS JOIN rates;
		CREATE VIEW other AS SELECT n FROM placed`, "rows: {t: id}"), overlapping)

	for view, want := range map[string]string{"own": "60", "rates": "no stream or table `rates`", "other": "no stream or table `other`"} {
		query, err := e.PrepareIn(engine.Dialect{Restriction: depot1}, "SELECT sum(n) FROM "+view)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(must(must(e.View(query)).Run(engine.QueryLimits{})).Cols[0].I64[0])
		}
		if !strings.HasSuffix(got, want) {
			t.Errorf("%s: %s, want %s", view, got, want)
		}
	}
}

func TestADepotSeesOnlyItsOwnAlerts(t *testing.T) {
	for _, c := range []struct{ group, rule, column, want string }{
		{"homes", "A", "home", "1"},
		{"homes", "Renamed", "home", "1"},
		{"homes", "A", "{key: home}", "23"},
		{"tags", "B", "depot", ""},
		{"tags", "B", "{by: depot}", "1"},
		{"dropped", "C", "home", ""},
		{"dropped", "C", "id", "23"},
	} {
		access := must(run(change(tagged, "alerts: {"+c.group+": "+c.column+"}"), overlapping).Access(depot1))
		got := ""
		for _, label := range []string{"1", "2", "3"} {
			if access.SeesAlert(c.group, c.rule, func(string) string { return label }) {
				got += label
			}
		}
		if got != c.want {
			t.Errorf("%v: sees %q", c, got)
		}
	}
}

func TestThePlanNamesComparisonsAndGains(t *testing.T) {
	e := run(change(tagged, "rows: {t: id}, whole: [placed]"), distinct)
	for _, c := range []struct{ query, lists, reason, gain string }{
		{tagged, "rows: {t: id, placed: home}", "members' id: t.id; compared with the granted depot: placed.home", ""},
		{tagged, "whole: [t]", "", "all rows of t, also from before this change"},
		{tagged, "rows: {t: {by: id}}", "", "t where id equals the granted depot, also from before this change"},
		{tagged, "rows: {bus: id}", "", "bus where id equals the members' id"},
		{tagged, "alerts: {homes: home}", "homes.home", "the alert homes/A where home equals the granted depot"},
		{"SELECT *, 1 AS more FROM STREAM bus", "rows: {t: id}, whole: [placed]", "", "more of t"},
	} {
		p := must(e.Plan(change(c.query, c.lists)))
		p.DescribeScope(p.Next.Scopes()[0])
		s := p.Step(ddl.KindScope, "depot")
		if !strings.Contains(s.Reason, c.reason) || strings.TrimPrefix(s.Warning, "its users will also see ") != c.gain {
			t.Errorf("%s: %q, warning %q", c.lists, s.Reason, s.Warning)
		}
	}
}

func TestAComputedDepotIsReported(t *testing.T) {
	c := change("SELECT trim(home) AS x, n FROM STREAM placed", "rows: {t: x}")
	e := run(c, overlapping)
	p := must(e.Plan(c))
	p.DescribeScope(p.Next.Scopes()[0])
	notices := must(e.Access(engine.Restriction{})).Ambiguities()
	for _, text := range []string{p.Step(ddl.KindScope, "depot").Warning, fmt.Sprint(notices)} {
		if !strings.Contains(text, "t: {by: x}") {
			t.Errorf("%q does not name the explicit form", text)
		}
	}
}

func TestARegionIsToldTheFormThatWorks(t *testing.T) {
	const fleet = "a,north b,south north,north south,south north,coast south,coast"
	coast := engine.Restriction{Grant: &engine.Choice{Scope: "depot", Value: "coast"}}
	for _, query := range []string{tagged + " WHERE n < 40", "SELECT home AS depot, n FROM STREAM placed WHERE n < 40"} {
		for column, works := range map[string]bool{"depot": false, "{key: depot}": true} {
			e := run(change(query, "rows: {t: "+column+"}"), fleet)
			prepared := must(e.PrepareIn(engine.Dialect{Restriction: coast}, "SELECT coalesce(sum(n), 0) FROM t"))
			sees := must(must(e.View(prepared)).Run(engine.QueryLimits{})).Cols[0].I64[0]
			notices := fmt.Sprint(must(e.Access(engine.Restriction{})).Ambiguities())
			if (sees == 30) != works || strings.Contains(notices, "write t: {key: depot}") == works {
				t.Errorf("%s as %s: sees %d, notices %s", query, column, sees, notices)
			}
		}
	}
}
