package engine_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// lastRow applies an entry, and returns the last row that it emits.
func lastRow(t *testing.T, e *engine.Engine, in *engine.Input) string {
	t.Helper()
	out := apply(t, e, in)
	if len(out.Changes) == 0 {
		t.Fatalf("no row: %v", lines(out))
	}
	rows := out.Changes[len(out.Changes)-1].Rows
	return rowText(rows, rows.Len-1)
}

// twoReadings is a final entry with two readings of one bus, ten seconds apart.
func twoReadings() *engine.Input {
	in := busInput(1, 1,
		busRow{t: 10 * second, bus: "b1", passengers: i64(1)},
		busRow{t: 20 * second, bus: "b1", passengers: i64(7)})
	in.End = true
	return in
}

// declaredAt returns an engine whose table was declared at a level, after a rise to the newest level and a restore.
func declaredAt(t *testing.T, level int, query string) *engine.Engine {
	t.Helper()
	opt := engine.DefaultOptions()
	opt.Level = level
	e := newEngine(t, opt, "CREATE STREAMING TABLE q AS "+query)
	e.Raise(engine.Level)
	return throughSnapshot(t, e, opt)
}

func TestTimeWeightedCallsKeepTheirOwnTime(t *testing.T) {
	const rates = `SELECT rate_per_second(passengers, timestamp_seconds(2 * unix_seconds(time))) AS slow,
		rate_per_second(passengers, time) AS plain `
	e := newEngine(t, engine.DefaultOptions())

	rows, err := e.Query(rates + "FROM VALUES (timestamp_seconds(10), 1), (timestamp_seconds(20), 7) AS v(time, passengers)")
	if err != nil {
		t.Fatal(err)
	}
	if got := rowText(rows, 0); got != "0.3,0.6" {
		t.Errorf("ad hoc: %s", got)
	}

	// A stream can be ordered only by its event time, so a new table is refused. A stored one keeps its plan.
	const query = rates + "FROM STREAM bus GROUP BY bus"
	if err := e.Execute("CREATE STREAMING TABLE q AS " + query); err == nil || !strings.Contains(err.Error(), "event time") {
		t.Errorf("a new table: %v", err)
	}
	stored := declaredAt(t, feature.SpanTimes.Level()-1, query)
	if got := lastRow(t, stored, twoReadings()); got != "0.6,0.6" {
		t.Errorf("a stored table: %s", got)
	}

	if _, err := stored.Plan(ddl.Change{Upgrade: []string{"q"}}); err == nil || !strings.Contains(err.Error(), "signalbox check") {
		t.Errorf("the upgrade of a stored table: %v", err)
	}
}

func TestCallsWithOtherOptionsDiffer(t *testing.T) {
	const query = `SELECT max(to_csv(struct(bus, passengers))) AS a, max(to_csv(struct(bus, passengers), map('sep', ';'))) AS b,
		max(to_json(struct(capacity))) AS c, max(to_json(struct(capacity), map('ignoreNullFields', 'false'))) AS d
		FROM STREAM bus GROUP BY bus`
	level := feature.FormatOptions.Level()

	for declared, want := range map[int]string{level - 1: "b1,7,b1,7,{},{}", level: `b1,7,b1;7,{},{"capacity":null}`} {
		if got := lastRow(t, declaredAt(t, declared, query), twoReadings()); got != want {
			t.Errorf("declared at level %d: %s, want %s", declared, got, want)
		}
	}
}

// checkCorrectedCall checks that a table computes an expression over the column bus as before until the level rises to that
// of feature.CorrectedFunctions, and as after from then on, with or without a restore.
func checkCorrectedCall(t *testing.T, expression, bus, before, after string) {
	t.Helper()
	opt := engine.DefaultOptions()
	opt.Level = feature.CorrectedFunctions.Level() - 1
	e := newEngine(t, opt, "CREATE STREAMING TABLE q AS SELECT CAST("+expression+" AS STRING) AS x FROM STREAM bus")
	reading := busRow{t: second, bus: bus}

	if got := lastRow(t, e, busInput(1, 1, reading)); got != before {
		t.Errorf("%s at the former level: %q, want %q", expression, got, before)
	}

	e.Raise(feature.CorrectedFunctions.Level())
	for _, node := range []*engine.Engine{e, throughSnapshot(t, e, opt)} {
		if got := lastRow(t, node, busInput(2, 2, reading)); got != after {
			t.Errorf("%s: %q, want %q", expression, got, after)
		}
	}
}

func TestOverlayCountsBytesOfBinaries(t *testing.T) {
	checkCorrectedCall(t, "hex(overlay(unhex(bus), X'00', 2))", "C3A9FF", "C3A900", "C300FF")
	checkCorrectedCall(t, "overlay(bus, '_', 2)", "äöü", "ä_ü", "ä_ü")

	// A constant is part of the plan, which a stored table keeps.
	const constant = "hex(overlay(X'C3A9FF', X'00', 2))"
	checkCorrectedCall(t, constant, "", "C3A900", "C3A900")
	if got := lastRow(t, declaredAt(t, engine.Level, "SELECT "+constant+" AS x FROM STREAM bus"), twoReadings()); got != "C300FF" {
		t.Errorf("a new table: %s", got)
	}
}

func TestLineBreakAfterSentenceAddsNoSentence(t *testing.T) {
	checkCorrectedCall(t, "sentences(bus)", "Hi.\nThere!\n", "[[Hi], [], [There], []]", "[[Hi], [There]]")
}

func TestNegatedClassWithinBrackets(t *testing.T) {
	checkCorrectedCall(t, `bus RLIKE r'[\P{Alpha}]'`, "a", "true", "false")
	checkCorrectedCall(t, `'a' RLIKE bus`, `[\P{Alpha}]`, "true", "false")
	checkCorrectedCall(t, `regexp_replace(bus, r'[x\P{IsLowercase}]', '')`, "ä1x", "1", "ä")
	checkCorrectedCall(t, `map_keys(str_to_map(bus, r'[\P{Alnum}]'))`, "-a", "[-, ]", "[, a]")

	if _, err := newEngine(t, engine.DefaultOptions()).Query(`SELECT 'a' RLIKE r'[\P{IsAlphabetic}]'`); err == nil {
		t.Error("a complement that RE2 cannot express is accepted")
	}
}

func TestDatePatternsBeyondASCII(t *testing.T) {
	checkCorrectedCall(t, "date_format(time, 'yyyy年')", "", "1970å¹´", "1970年")
	checkCorrectedCall(t, "date_format(time, bus)", "yyyy'年'MM年", "1970年01å¹´", "1970年01年")
	checkCorrectedCall(t, "year(try_to_timestamp(bus, 'yyyy年'))", "2024年", "NULL", "2024")
	checkCorrectedCall(t, "to_csv(struct(time, bus), map('timestampFormat', 'yyyy年', 'sep', '·'))", "b", "1970å¹´·b", "1970年·b")
	checkCorrectedCall(t, "to_json(struct(time), map('timestampFormat', 'yyyy年'))", "", `{"time":"1970å¹´"}`, `{"time":"1970年"}`)
	checkCorrectedCall(t, "year(from_csv(bus, 'd DATE', map('dateFormat', 'yyyy年')).d)", "2024年", "NULL", "2024")
}

func TestUnreadableTimesInJSONAreNull(t *testing.T) {
	const date = "from_json(bus, 'd DATE', map('dateFormat', 'yyyy')).d"
	checkCorrectedCall(t, date, `{"d":"junk"}`, "1970-01-01", "NULL")
	checkCorrectedCall(t, date, `{"d":"2024"}`, "2024-01-01", "2024-01-01")
	checkCorrectedCall(t, "from_json(bus, 'd DATE', map('dateFormat', 'yyyy年')).d", `{"d":"junk"}`, "1970-01-01", "NULL")
	checkCorrectedCall(t, "from_json(bus, 'ARRAY<STRUCT<t: TIMESTAMP>>')[0].t", `[{"t":1.5}]`, "1970-01-01 00:00:00", "NULL")
	checkCorrectedCall(t, "from_csv(bus, 'd DATE', map('dateFormat', 'yyyy')).d", "junk", "NULL", "NULL")
}

// The static side of a join is cached, and a restored node builds it anew. Both must have the corrected results.
func TestCorrectionsReachCachedJoinSides(t *testing.T) {
	const (
		side   = `(SELECT name, name RLIKE r'[\P{Alpha}]' AS odd FROM names)`
		joined = " JOIN " + side + " n ON bus = name"
		totals = "CREATE STREAMING TABLE totals AS SELECT bus, count(*) AS c FROM STREAM bus GROUP BY bus;"
	)
	rule := alert.Rule{Group: "g", Name: "Odd", From: "bus", By: []string{"bus"},
		Expr: "bus IN (SELECT name FROM " + side + " WHERE odd)"}

	for _, options := range []string{"", "OPTIONS (key 'name', editable 'true')"} {
		opt := engine.DefaultOptions()
		opt.Level = feature.CorrectedFunctions.Level() - 1
		live := newEngine(t, opt, "CREATE TABLE names (name STRING) "+options,
			"CREATE STREAMING TABLE q AS SELECT bus, odd FROM STREAM bus"+joined,
			totals+"CREATE STREAMING TABLE top AS SELECT bus, c, odd FROM STREAM totals"+joined+" ORDER BY c LIMIT 5",
			"CREATE STREAMING TABLE each AS SELECT bus, c, odd FROM STREAM totals"+joined)
		names := column.NewBatch(live.Schema("names"), 2)
		names.AppendRow(column.Str("a"))
		names.AppendRow(column.Str("b"))
		if err := errors.Join(live.LoadTable("names", 1, names), live.SetRules([]alert.Rule{rule})); err != nil {
			t.Fatal(err)
		}

		step := func(e *engine.Engine, i int64, bus string) string {
			out := apply(t, e, busInput(uint64(i), i*second, busRow{t: i * second, bus: bus}))
			return fmt.Sprint(lines(out), transitions(out))
		}
		step(live, 1, "a")
		step(live, 2, "b")
		live.Raise(feature.CorrectedFunctions.Level())
		for i := int64(3); i < 6; i++ {
			restored := throughSnapshot(t, live, opt)
			if got, want := step(live, i, "a"), step(restored, i, "a"); got != want {
				t.Errorf("%q, entry %d: a running node gives %s, a restored one %s", options, i, got, want)
			}
		}
	}
}

func TestEditBetweenRunningAndWholeFrameIsChange(t *testing.T) {
	const (
		running = "RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW"
		whole   = "ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING"
	)
	query := func(frame string) string {
		return "SELECT sum(passengers) OVER (PARTITION BY bus, window(time, '1 minute') ORDER BY time " + frame +
			") AS n FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS"
	}
	table := func(frame string) string { return "CREATE STREAMING TABLE q AS " + query(frame) }
	former := engine.DefaultOptions()
	former.Level = feature.FrameEdits.Level() - 1

	for _, c := range []struct {
		from, to string
		want     ddl.Effect
		first    string // the result for the first reading after the edit
	}{
		{"", whole, ddl.StartsEmpty, "8"},
		{whole, "", ddl.StartsEmpty, "1"},
		{"", running, ddl.Unchanged, "1"},
		{whole, strings.Replace(whole, "ROWS", "RANGE", 1), ddl.Unchanged, "8"},
	} {
		if got, err := steps(newEngine(t, former, table(c.from)), table(c.to)); err != nil || got[0].Effect != ddl.Unchanged {
			t.Errorf("%q to %q at the former level: %v, %v", c.from, c.to, got, err)
		}

		for _, declared := range []int{former.Level, engine.Level} {
			e := declaredAt(t, declared, query(c.from))
			if got, err := steps(e, table(c.to)); err != nil || got[0].Effect != c.want {
				t.Fatalf("%q to %q, declared at level %d: %v, %v", c.from, c.to, declared, got, err)
			}
			if err := e.Execute(table(c.to)); err != nil {
				t.Fatal(err)
			}
			if got := rowText(apply(t, e, twoReadings()).Changes[0].Rows, 0); got != c.first {
				t.Errorf("%q to %q, declared at level %d: %s, want %s", c.from, c.to, declared, got, c.first)
			}
		}
	}
}

func TestExceptHonoursQualifiers(t *testing.T) {
	const (
		tables  = " FROM VALUES (1, 2) AS a(id, x) JOIN VALUES (1, 3) AS b(id, y) "
		structs = " FROM (SELECT 1 AS a, named_struct('a', 2, 'b', named_struct('c', 3)) AS s) t"
	)
	e := newEngine(t, engine.DefaultOptions())
	for query, want := range map[string]string{
		"* EXCEPT (b.id)" + tables + "ON true":       "1,2,3",
		"* EXCEPT (A.ID, y)" + tables + "ON true":    "2,1",
		"* EXCEPT (a.id, b.id)" + tables + "ON true": "2,3",
		"* EXCEPT (a.id)" + tables + "USING (id)":    "2,3",
		"b.* EXCEPT (id)" + tables + "USING (id)":    "3",
		"b.* EXCEPT (b.id)" + tables + "USING (id)":  "3",
		"* EXCEPT (t.s)" + structs:                   "1",
		"* EXCEPT (s, s.a)" + structs:                "1",
		"s.* EXCEPT (t.s.b)" + structs:               "2",
		"* EXCEPT (s.a)" + structs:                   "refused",
		"t.* EXCEPT (t.s.a)" + structs:               "refused",
		"s.* EXCEPT (s.b.c)" + structs:               "refused",
	} {
		rows, err := e.Query("SELECT " + query)
		if err != nil {
			if want != "refused" || !strings.Contains(err.Error(), "EXCEPT of the field") {
				t.Errorf("%s: %v", query, err)
			}
		} else if got := rowText(rows, 0); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}

	// A stored table keeps its columns.
	const joined = "SELECT * EXCEPT (b.id) FROM (SELECT passengers AS id, bus FROM STREAM bus) a JOIN VALUES (7) AS b(id) ON a.id = b.id"
	level := feature.QualifiedExcept.Level()
	for declared, want := range map[int]string{level - 1: "b1", level: "7,b1"} {
		if got := lastRow(t, declaredAt(t, declared, joined), twoReadings()); got != want {
			t.Errorf("declared at level %d: %s, want %s", declared, got, want)
		}
	}
	const field = "SELECT * EXCEPT (s.bus) FROM (SELECT bus, struct(bus) AS s FROM STREAM bus)"
	if got := declaredAt(t, level-1, field).Schema("q").Fields; len(got) != 1 || got[0].Name != "s" {
		t.Errorf("a stored table has the columns %v", got)
	}
}

func TestFrameWithLargestOffset(t *testing.T) {
	const sums = `SELECT k, sum(k) OVER (ORDER BY k ROWS BETWEEN CURRENT ROW AND 9223372036854775807 FOLLOWING) AS rest,
		sum(k) OVER (ORDER BY k ROWS BETWEEN 9223372036854775807 FOLLOWING AND 9223372036854775807 FOLLOWING) AS beyond
		FROM VALUES (1), (7), (9) AS v(k)`
	rows, err := newEngine(t, engine.DefaultOptions()).Query(sums + " ORDER BY k")
	if err != nil {
		t.Fatal(err)
	}
	if got := rowText(rows, 1); got != "7,16,NULL" {
		t.Errorf("ad hoc: %s", got)
	}

	const joined = "SELECT rest FROM STREAM bus JOIN (" + sums + ") s ON passengers = k"
	level := feature.FarFrames.Level()
	for declared, want := range map[int]string{level - 1: "NULL", level: "16"} {
		if got := lastRow(t, declaredAt(t, declared, joined), twoReadings()); got != want {
			t.Errorf("declared at level %d: %s, want %s", declared, got, want)
		}
	}
}

// isOutdated reports whether the table q awaits an upgrade.
func isOutdated(e *engine.Engine) bool {
	return slices.ContainsFunc(e.Tables(), func(t engine.TableInfo) bool { return t.Name == "q" && t.Advice != "" })
}

func TestOnlyTablesWithAnotherPlanAreOutdated(t *testing.T) {
	const (
		values    = " FROM VALUES (timestamp_seconds(10), 1), (timestamp_seconds(20), 7) AS v(t, k)"
		watermark = " FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND"
	)
	filter := func(side string) string {
		return "SELECT bus FROM STREAM bus WHERE passengers IN (SELECT " + side + values + ")"
	}
	for _, c := range []struct {
		level int
		query string
		want  bool
	}{
		{8, filter("rate_per_second(k, timestamp_seconds(k)) + rate_per_second(k, t) AS n"), true},
		{8, filter("rate_per_second(k, t) + counter_increase(k, t) AS n"), false},
		{8, filter("length(max(to_csv(struct(k, k))) || max(to_csv(struct(k, k), map('sep', ';')))) AS n"), true},
		{8, filter("length(max(to_csv(struct(k), map('sep', ';'))) || min(to_csv(struct(k), map('sep', ';')))) n"), false},
		{8, filter("max(k) + length(date_format(timestamp_seconds(0), 'yyyy年')) AS n"), true},
		{8, filter("max(k) + length(date_format(timestamp_seconds(0), 'yyyy')) AS n"), false},
		{8, filter("sum(k) OVER (ORDER BY k ROWS BETWEEN 1 PRECEDING AND 9223372036854775807 FOLLOWING) n"), true},
		{3, "SELECT year(time) AS y, month(time) AS m, hour(time) AS h, count(*) AS n" + watermark + " GROUP BY 1, 2, 3", true},
		{3, "SELECT count(*) OVER (PARTITION BY year(time), month(time), hour(time)) AS n" + watermark, true},
		{3, "SELECT count(*) AS n FROM (SELECT year(time) y, month(time) m, hour(time) h" + watermark + ") GROUP BY y, m, h", true},
		{3, "SELECT count(*) AS n" + watermark + " GROUP BY date(time), hour(time)", false},
		{3, "SELECT year(time) AS y, month(time) AS m, count(*) AS n" + watermark + " GROUP BY 1, 2", false},
		{1, "SELECT window, bus, counter_increase(passengers, time) AS n" + watermark + " GROUP BY window(time, '1 hour'), bus", true},
		{1, "SELECT window, bus, sum(passengers) AS n" + watermark + " GROUP BY window(time, '1 hour'), bus", false},
		{1, "SELECT bus, count(*) AS n FROM STREAM bus GROUP BY bus", false},
	} {
		if got := isOutdated(declaredAt(t, c.level, c.query)); got != c.want {
			t.Errorf("%s at level %d: outdated is %t", c.query, c.level, got)
		}
	}
}

func TestRulesGetCorrectionsWhenTheLevelRises(t *testing.T) {
	opt := engine.DefaultOptions()
	opt.Level = feature.CorrectedRules.Level() - 1
	e := newEngine(t, opt)
	const refused = "(SELECT * EXCEPT (s.bus) FROM (SELECT time, bus, struct(bus) AS s FROM STREAM bus))"
	rules := []alert.Rule{
		{Group: "g", Name: "Always", From: "bus", By: []string{"bus"}, Expr: "true"},
		{Group: "g", Name: "Corrected", From: "bus", By: []string{"bus"}, Expr: "date_format(timestamp_seconds(0), 'yyyy年') = '1970年'"},
		{Group: "g", Name: "Refused", From: refused, By: []string{"s"}, Expr: "time > timestamp_seconds(1)"},
	}
	if err := e.SetRules(rules); err != nil {
		t.Fatal(err)
	}
	started := func(e *engine.Engine, i int64) []string {
		out := apply(t, e, busInput(uint64(i), i*second, busRow{t: i * second, bus: "b1"}))
		return lists.Map(out.Alerts, func(x alert.Transition) string { return x.Rule })
	}
	if got := started(e, 1); !slices.Equal(got, []string{"Always"}) {
		t.Errorf("at the former level: %v", got)
	}

	e.Raise(feature.CorrectedRules.Level())
	for _, node := range []*engine.Engine{throughSnapshot(t, e, opt), e} {
		if got := started(node, 2); !slices.Equal(got, []string{"Corrected", "Refused"}) {
			t.Errorf("at the new level: %v", got)
		}
	}
	if err := newEngine(t, engine.DefaultOptions()).SetRules(rules[2:]); err == nil {
		t.Error("a new rule may leave out a field of a struct")
	}
}

func TestTablesOfAnAgentAreUpgradedWithoutHistory(t *testing.T) {
	const year = "date_format(timestamp_seconds(0), 'yyyy年')"
	for _, query := range []string{"SELECT " + year + " AS y FROM STREAM bus", "SELECT max(" + year + ") AS y FROM STREAM bus"} {
		e := declaredAt(t, feature.CorrectedFunctions.Level()-1, query)
		if err := e.UpgradeWithoutHistory(); err != nil {
			t.Fatal(err)
		}
		if got := lastRow(t, e, twoReadings()); got != "1970年" || isOutdated(e) {
			t.Errorf("%s gives %s", query, got)
		}
	}
}

// Calls that differ only in their options share a result only where the plan merges equal expressions.
func TestOnlySharedCallsOutdateATable(t *testing.T) {
	calls := strings.NewReplacer("$a", "to_csv(struct(k, k))", "$b", "to_csv(struct(k, k), map('sep', ';'))",
		"$v", "VALUES (1), (7) AS v(k)")
	for side, shared := range map[string]bool{
		"SELECT max($a) || max($b) FROM $v":                                               true,
		"SELECT max(k) FILTER (WHERE $a = '') || max(k) FILTER (WHERE $b = '') FROM $v":   true,
		"SELECT max(k) || '' FROM $v GROUP BY $a, $b":                                     true,
		"SELECT $b FROM $v GROUP BY $a":                                                   true,
		"SELECT DISTINCT $a FROM $v ORDER BY $b":                                          true,
		"SELECT max(k) OVER (PARTITION BY $a) || max(k) OVER (PARTITION BY $b) FROM $v":   true,
		"SELECT rank() OVER (ORDER BY $a) || rank() OVER (ORDER BY $b) FROM $v":           true,
		"SELECT coalesce($a, $b) FROM $v":                                                 false,
		"SELECT $a FROM $v UNION ALL SELECT $b FROM $v":                                   false,
		"SELECT max($a) || min($b) FROM $v":                                               false,
		"SELECT $b FROM $v WHERE $a <> '' GROUP BY $b":                                    false,
		"SELECT max($a) OVER (PARTITION BY $b) || max($b) OVER (PARTITION BY $b) FROM $v": false,
	} {
		query := "SELECT bus FROM STREAM bus WHERE bus IN (" + calls.Replace(side) + ")"
		if got := isOutdated(declaredAt(t, feature.FormatOptions.Level()-1, query)); got != shared {
			t.Errorf("%s: outdated is %t", side, got)
		}
	}
}

func TestEditOfDecimalRangeIsChange(t *testing.T) {
	table := func(offset string) string {
		return "CREATE STREAMING TABLE q AS SELECT n FROM STREAM bus JOIN (SELECT k, count(*) OVER (ORDER BY k RANGE " + offset +
			" PRECEDING) AS n FROM VALUES (5.0), (7.0) AS v(k)) ON passengers = k"
	}
	e := newEngine(t, engine.DefaultOptions(), table("1.5"))

	if err := e.Execute(table("2.5")); err != nil {
		t.Fatal(err)
	}
	if got := lastRow(t, e, twoReadings()); got != "2" {
		t.Errorf("the frame has %s rows, want 2", got)
	}
}

func TestEditOfFormatOptionsReachesStoredTables(t *testing.T) {
	const (
		stateless = "SELECT to_csv(struct(bus, 1)%s) AS x FROM STREAM bus"
		inState   = "SELECT max(to_csv(struct(bus, 1)%s)) AS x FROM STREAM bus GROUP BY bus"
		onTop     = "SELECT to_csv(struct(bus, min(passengers))%s) AS x FROM STREAM bus GROUP BY bus"
		semicolon = ", map('sep', ';')"
		bar       = ", map('sep', '|')"
	)

	for _, c := range []struct {
		query, from, to string
		effect          ddl.Effect
		row             string
	}{
		{stateless, semicolon, bar, ddl.Changed, "b1|1"},
		{stateless, semicolon, "", ddl.Changed, "b1,1"},
		{inState, semicolon, bar, ddl.StartsEmpty, "b1|1"},
		{inState, "", bar, ddl.StartsEmpty, "b1|1"},
		{inState, bar, "", ddl.StartsEmpty, "b1,1"},
		{inState, bar, bar, ddl.Unchanged, "b1|1"},
		{onTop, semicolon, bar, ddl.KeepsState, "b1|1"},
	} {
		e := declaredAt(t, feature.FormatOptions.Level()-1, fmt.Sprintf(c.query, c.from))
		edited := "CREATE STREAMING TABLE q AS " + fmt.Sprintf(c.query, c.to)

		if got, err := steps(e, edited); err != nil || got[0].Effect != c.effect {
			t.Fatalf("%s, after %q: %v, %v", edited, c.from, got, err)
		}
		if err := e.Execute(edited); err != nil {
			t.Fatal(err)
		}

		for _, node := range []*engine.Engine{throughSnapshot(t, e, engine.DefaultOptions()), e} {
			if got := lastRow(t, node, twoReadings()); got != c.row {
				t.Errorf("%s, after %q: %s, want %s", edited, c.from, got, c.row)
			}
		}
	}
}

func TestFormatOptionsAreComparedCallByCall(t *testing.T) {
	expand := strings.NewReplacer(
		"$semicolon", "to_csv(struct(bus, 1), map('sep', ';'))",
		"$bar", "to_csv(struct(bus, 1), map('sep', '|'))",
		"$groups", "FROM STREAM bus GROUP BY bus").Replace
	aliased := func(alias, sep string) string {
		return fmt.Sprintf(`max(to_csv(named_struct('r', %[1]s), map('sep', '%[2]s'))) AS a
			FROM (SELECT bus, upper(route) AS %[1]s FROM STREAM bus) GROUP BY bus`, alias, sep)
	}

	for _, c := range []struct {
		from, to string
		effect   ddl.Effect
	}{
		{"max($semicolon) AS a $groups", "max($semicolon) AS a, min($bar) AS b $groups", ddl.AddsColumn},
		{"max($semicolon) AS a, min($bar) AS b $groups", "max($semicolon) AS a $groups", ddl.KeepsState},
		{"max($semicolon) AS a, min($bar) AS b $groups", "min($bar) AS b, max($semicolon) AS a $groups", ddl.KeepsState},
		{"max($semicolon) AS a, min($bar) AS b $groups", "max($bar) AS a, min($semicolon) AS b $groups", ddl.StartsEmpty},
		{"max($semicolon) AS a, count(*) AS n $groups", "max($bar) AS a, count(*) AS n $groups", ddl.StartsEmpty},
		{"$semicolon AS a, $bar AS b FROM STREAM bus", "$bar AS a, $semicolon AS b FROM STREAM bus", ddl.Changed},
		{aliased("x", ";"), aliased("y", ";"), ddl.Unchanged},
		{aliased("x", ";"), aliased("y", "|"), ddl.StartsEmpty},
	} {
		opt := engine.DefaultOptions()
		opt.Level = feature.FormatOptions.Level() - 1
		e := newEngine(t, opt, "CREATE STREAMING TABLE q AS SELECT "+expand(c.from))
		e.Raise(feature.FormatOptions.Level())
		got, err := steps(e, "CREATE STREAMING TABLE q AS SELECT "+expand(c.to))
		if err != nil || got[0].Effect != c.effect {
			t.Errorf("%s, after %s: %v, %v; want %v", c.to, c.from, got, err, c.effect)
		}
	}
}

// Jobs use the time of an edit to leave the rows of the former query alone.
func TestEditOfFormatOptionsIsRecorded(t *testing.T) {
	query := func(sep string) string {
		return "SELECT to_csv(struct(bus, min(passengers)), map('sep', '" + sep + "')) AS x FROM STREAM bus GROUP BY bus"
	}

	for _, level := range []int{feature.FormatOptions.Level() - 1, feature.FormatOptions.Level()} {
		e := declaredAt(t, level, query(";"))
		apply(t, e, twoReadings())
		if err := e.Execute("CREATE STREAMING TABLE q AS " + query("|")); err != nil {
			t.Fatal(err)
		}

		p, err := e.Plan(ddl.Change{})
		if err != nil {
			t.Fatal(err)
		}
		if got := p.Traits("q").EditedAt; got != 20*second {
			t.Errorf("declared at level %d: edited at %d", level, got)
		}
	}
}
