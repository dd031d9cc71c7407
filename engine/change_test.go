package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/ddl"
)

// steps plans a script.
func steps(e *engine.Engine, script string) ([]ddl.Step, error) {
	p, err := e.Plan(ddl.Change{SQL: []ddl.File{{Text: script}}})
	if err != nil {
		return nil, err
	}
	return p.Steps, nil
}

// Aggregates that come in place of others in one change give the same as when the old ones go first and the new ones come then, and those that
// are left count on. At the first level the table begins anew, and so it does when none is left.
func TestAggregatesInPlaceOfOthers(t *testing.T) {
	from := " FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY "
	for _, keys := range []string{"bus, window(time, '1 hour')", "bus", "bus, session_window(time, '1 hour')"} {
		for _, c := range []struct{ before, between, after string }{
			{"count(*) AS n, max(passengers) AS a", "count(*) AS n", "count(*) AS n, min(passengers) AS b"},
			{"count(*) AS n, max(passengers) AS a", "count(*) AS n", "count(*) AS n, avg(speed) AS a"},
			{"max(speed) AS a, sum(passengers) AS p, max_by(route, time) AS r", "sum(passengers) AS p", "collect_set(route) AS r, sum(passengers) AS p, min(speed) AS a, count(*) AS n"},
			{"sum(speed) AS a", "", "count(*) AS a"},
		} {
			table := func(columns string) string { return "CREATE STREAMING TABLE q AS SELECT bus, " + columns + from + keys }
			answer := func(level int, changes ...string) (effect ddl.Effect, rows []string) {
				opt := engine.DefaultOptions()
				opt.Level = level
				e := newEngine(t, opt, table(c.before))
				apply(t, e, busInput(1, 1, busRow{t: 1_700_000_040 * second, bus: "a", route: "x", passengers: i64(7), speed: 3}, busRow{t: 1_700_000_041 * second, bus: "a", route: "y", passengers: i64(9), speed: 5}))
				for _, columns := range changes {
					plan, err := steps(e, table(columns))
					if err != nil {
						t.Fatal(err)
					}
					effect = plan[0].Effect
					if err := e.Execute(table(columns)); err != nil {
						t.Fatal(err)
					}
				}
				apply(t, e, busInput(2, 2, busRow{t: 1_700_000_050 * second, bus: "a", route: "z", passengers: i64(8), speed: 4}))
				apply(t, e, &engine.Input{Index: 3, Time: 3, End: true})
				got, err := e.Query("SELECT * FROM q")
				if err != nil {
					t.Fatal(err)
				}
				for i := range got.Len {
					rows = append(rows, rowText(got, i))
				}
				return effect, rows
			}
			if c.between == "" {
				if effect, _ := answer(engine.Level, c.after); effect != ddl.StartsEmpty {
					t.Errorf("%s, %s: %s", keys, c.after, effect)
				}
				continue
			}
			_, want := answer(engine.Level, c.between, c.after)
			if effect, got := answer(engine.Level, c.after); effect != ddl.AddsColumn || len(got) != 1 || !slices.Equal(got, want) {
				t.Errorf("%s, %s: %s, %q, in two steps %q", keys, c.after, effect, got, want)
			}
			if effect, _ := answer(engine.FirstLevel, c.after); effect != ddl.StartsEmpty {
				t.Errorf("%s, %s at the first level: %s", keys, c.after, effect)
			}
		}
	}
}

func TestChangedQuery(t *testing.T) {
	base := `CREATE STREAMING TABLE q AS SELECT window.start AS s, sum(passengers) AS p FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY window(time, '1 minute')`
	cases := []struct {
		sql  string
		want ddl.Effect
	}{
		{base, ddl.Unchanged},
		{`CREATE STREAMING TABLE q AS SELECT window.start AS s, sum(passengers) * 2 AS p FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY window(time, '1 minute')`, ddl.KeepsState},
		{`CREATE STREAMING TABLE q AS SELECT window.start AS s, max(passengers) AS p FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY window(time, '1 minute')`, ddl.StartsEmpty},
		{`CREATE STREAMING TABLE q AS SELECT window.start AS s, sum(passengers) AS p FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS WHERE route = 'x' GROUP BY window(time, '1 minute')`, ddl.StartsEmpty},
		{base + ` HAVING sum(passengers) > 3`, ddl.KeepsState},
		{base + ` HAVING max(passengers) > 3`, ddl.AddsColumn},
		{base + ` HAVING window.start > TIMESTAMP'2000-01-01'`, ddl.StartsEmpty}, // a condition on a key filters the input
		{`CREATE STREAMING TABLE r AS SELECT bus FROM STREAM bus`, ddl.IsNew},
	}
	for _, c := range cases {
		e := newEngine(t, engine.DefaultOptions(), base)
		at := 1_700_000_040 * second
		apply(t, e, busInput(1, 1, busRow{t: at, bus: "a", passengers: i64(7)}))
		v, err := steps(e, c.sql)
		if err != nil || len(v) != 1 || v[0].Effect != c.want {
			t.Fatalf("%s: %v %v, want %s", c.sql, v, err, c.want)
		}
		if err := e.Execute(c.sql); err != nil {
			t.Fatal(err)
		}
		out := apply(t, e, &engine.Input{Index: 2, Time: 2, End: true})
		got := ""
		for _, ch := range out.Changes {
			if ch.Table == "q" {
				got = rowText(ch.Rows, 0)
			}
		}
		want := map[ddl.Effect]string{ddl.Unchanged: fmt.Sprintf("%d,7", at), ddl.IsNew: fmt.Sprintf("%d,7", at), ddl.KeepsState: fmt.Sprintf("%d,14", at)}[c.want]
		if c.want == ddl.KeepsState && strings.Contains(c.sql, "HAVING") {
			want = fmt.Sprintf("%d,7", at)
		}
		if got != want {
			t.Fatalf("%s (%s): %q, want %q", c.sql, c.want, got, want)
		}
	}
}

// HAVING comes and goes while groups without a window continue counting.
func TestHavingKeepsState(t *testing.T) {
	plain := `CREATE STREAMING TABLE q OPTIONS (mode 'update') AS SELECT bus, sum(passengers) AS p FROM STREAM bus GROUP BY bus`
	e := newEngine(t, engine.DefaultOptions(), plain)
	at := 1_700_000_040 * second
	index := uint64(0)
	push := func(bus string, n int64) string {
		index++
		out := apply(t, e, busInput(index, int64(index), busRow{t: at + int64(index), bus: bus, passengers: new(n)}))
		got := ""
		for _, ch := range out.Changes {
			if ch.Table == "q" {
				for i := range ch.Rows.Len {
					if ch.Deleted != nil && ch.Deleted[i] {
						got += "gone: "
					}
					got += rowText(ch.Rows, i) + ";"
				}
			}
		}
		return got
	}
	if got := push("a", 5); got != "a,5;" {
		t.Fatal(got)
	}
	for _, step := range []struct {
		sql  string
		n    int64
		want string
	}{
		{plain + ` HAVING sum(passengers) > 8`, 1, "gone: a,6;"},
		{plain + ` HAVING sum(passengers) > 5`, 1, "a,7;"},
		{plain, -9, "a,-2;"},
		{`CREATE STREAMING TABLE q OPTIONS (mode 'update') AS SELECT * FROM (SELECT bus, sum(passengers) AS p FROM STREAM bus GROUP BY bus) WHERE p > 0`, 3, "a,1;"},
	} {
		v, err := steps(e, step.sql)
		if err != nil || v[0].Effect != ddl.KeepsState {
			t.Fatalf("%s: %v %v", step.sql, v, err)
		}
		if err := e.Execute(step.sql); err != nil {
			t.Fatal(err)
		}
		if got := push("a", step.n); got != step.want {
			t.Fatalf("%s: %q, want %q", step.sql, got, step.want)
		}
	}
}

// A streaming table that comes in place of a static one learns its past, too.
func TestLearnsInPlaceOfAStaticTable(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), "CREATE TABLE x (a BIGINT)")
	p, err := e.Plan(ddl.Change{SQL: []ddl.File{{Text: "DROP TABLE x; CREATE STREAMING TABLE x AS SELECT bus, passengers FROM STREAM bus"}}})
	if err != nil {
		t.Fatal(err)
	}
	past, err := p.NewBranch(engine.BranchOptions{Next: true, Names: []string{"x"}, Since: func(string) int64 { return 0 }})
	if err != nil {
		t.Fatal(err)
	}
	apply(t, past, busInput(1, 1, busRow{t: 1_700_000_040 * second, bus: "a", passengers: i64(7)}))
	if err := p.Learn(past, []string{"x"}); err != nil {
		t.Fatal(err)
	}
	if err := p.Commit(); err != nil {
		t.Fatal(err)
	}
	if rows := p.Learnt(); len(rows) != 1 || rowText(rows[0].Rows, 0) != "a,7" {
		t.Fatalf("%+v", rows)
	}
}
