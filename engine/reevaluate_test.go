package engine_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// restored writes a snapshot and continues with what it restores.
func restored(t *testing.T, e *engine.Engine) *engine.Engine {
	t.Helper()
	s, err := e.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var buf bytes.Buffer
	if err := s.Write(&buf); err != nil {
		t.Fatal(err)
	}
	if e, err = engine.Restore(&buf, engine.DefaultOptions()); err != nil {
		t.Fatal(err)
	}
	return e
}

func causes(out *engine.Output) (list []string) {
	for _, a := range out.Alerts {
		list = append(list, a.Labels[0].Value+" "+string(a.To)+": "+a.Reason)
	}
	return list
}

// Rows of a static table that change, or leave it, change the alerts that were made with them, without a new reading.
func TestAStaticTableChangesAlerts(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), `CREATE TABLE types (bus STRING, seats BIGINT)`)
	rows := func(pairs ...any) *column.Batch {
		b := column.NewBatch(&column.Schema{Name: "types", Time: -1, Fields: []column.Field{{Name: "bus", Type: column.Of(column.String)}, {Name: "seats", Type: column.Of(column.BigInt)}}}, 0)
		for i := 0; i < len(pairs); i += 2 {
			b.AppendRow(column.Str(pairs[i].(string)), column.I64(int64(pairs[i+1].(int))))
		}
		return b
	}
	load := func(version uint64, b *column.Batch) {
		t.Helper()
		if err := e.LoadTable("types", version, b); err != nil {
			t.Fatal(err)
		}
	}
	load(1, rows("a", 40, "b", 40, "c", 40, "d", 40))
	rule := alert.Rule{Group: "g", Name: "Standing", From: "bus JOIN types USING (bus)", Expr: "passengers > seats", By: []string{"bus"}}
	if err := e.SetRules([]alert.Rule{rule}); err != nil {
		t.Fatal(err)
	}
	base := 1_700_000_000 * second
	var sent []busRow
	for _, name := range []string{"a", "b", "c", "d"} {
		n := int64(50)
		if name == "d" {
			n = 30
		}
		sent = append(sent, busRow{t: base, bus: name, passengers: new(n)})
	}
	sent = append(sent, busRow{t: base, bus: "a"}) // a position without a count says nothing about the load
	if got := causes(apply(t, e, busInput(1, base, sent...))); len(got) != 3 {
		t.Fatalf("%q", got)
	}
	e = restored(t, e)
	load(2, rows("a", 40, "b", 60, "d", 20))
	got := causes(apply(t, e, busInput(2, base+second)))
	want := []string{"b resolved: types changed", "d firing: types changed", "c resolved: types changed: there is no row any more for its last reading"}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got %q, want %q", got, want)
	}
	load(3, rows("a", 40, "b", 10, "d", 60))
	if got := causes(apply(t, e, busInput(3, base+100*second))); !slices.Equal(got, []string{"b firing: types changed", "d resolved: types changed"}) {
		t.Errorf("a reading of 100 s ago started no alert, or d did not end: %q", got)
	}
}

// A rule that asks for the time changes while time passes.
func TestAnAgeIsEvaluatedAsTimePasses(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions())
	rule := alert.Rule{Group: "g", Name: "Old", From: "bus", Expr: "now() - time > INTERVAL 5 MINUTES", Value: "CAST((unix_micros(now()) - unix_micros(time)) / 1000000 AS BIGINT)", By: []string{"bus"}}
	if err := e.SetRules([]alert.Rule{rule}); err != nil {
		t.Fatal(err)
	}
	base := 1_700_000_000 * second
	apply(t, e, busInput(1, base, busRow{t: base, bus: "a"}, busRow{t: base, bus: "b"}))
	var got []string
	for i := int64(1); i < 9000; i++ {
		in := busInput(uint64(1+i), base+i*second)
		if i == 200 || i == 400 {
			in = busInput(uint64(1+i), base+i*second, busRow{t: base + i*second, bus: "a"})
		}
		if i == 290 {
			e = restored(t, e)
		}
		for _, a := range apply(t, e, in).Alerts {
			got = append(got, a.Labels[0].Value+" "+string(a.To)+" "+a.Value+" "+time.UnixMicro(a.At).UTC().Format("15:04:05"))
		}
	}
	want := "b firing 301 22:18:21, a firing 301 22:25:01"
	if strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A row that HAVING leaves out ends its alert. Of a key that expires nothing is known any more.
func TestARowThatLeavesItsTable(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE calls OPTIONS (mode 'update', state_ttl '10 seconds') AS
SELECT bus, max(time) AS time, count(*) AS n FROM STREAM bus GROUP BY bus`, `CREATE STREAMING TABLE crowded OPTIONS (mode 'update') AS
SELECT bus, max(time) AS time, max_by(passengers, time) AS p FROM STREAM bus GROUP BY bus HAVING max_by(passengers, time) > 40`)
	if err := e.SetRules([]alert.Rule{{Group: "g", Name: "Call", From: "calls", Expr: "n > 0", By: []string{"bus"}}, {Group: "g", Name: "Crowded", From: "crowded", Expr: "p > 0", By: []string{"bus"}}}); err != nil {
		t.Fatal(err)
	}
	base := 1_700_000_000 * second
	apply(t, e, busInput(1, base, busRow{t: base, bus: "a", passengers: i64(50)}))
	got := causes(apply(t, e, busInput(2, base+second, busRow{t: base + second, bus: "a", passengers: i64(3)})))
	if len(got) != 1 || got[0] != "a resolved: the table crowded leaves its row out now" {
		t.Errorf("%q", got)
	}
	got = causes(apply(t, e, busInput(3, base+20*second, busRow{t: base + 20*second, bus: "b", passengers: i64(3)})))
	if active := e.ActiveAlerts(); len(active) != 2 || !slices.Contains(got, "a no-data: ") {
		t.Errorf("%q, and %+v", got, active)
	}
	got = causes(apply(t, e, busInput(4, base+22*second, busRow{t: base + 22*second, bus: "a", passengers: i64(3)})))
	if len(got) != 1 || got[0] != "a firing: " {
		t.Errorf("it sends again: %q", got)
	}
}

// While an agent is away nobody knows whether its bus is still full: the alert goes on. When the agent is retired it ends.
func TestAnAlertWaitsForItsAgent(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions())
	if err := e.SetRules([]alert.Rule{{Group: "g", Name: "Full", From: "bus", Expr: "passengers > 50", By: []string{"bus"}, KeepFiringFor: 30 * second}}); err != nil {
		t.Fatal(err)
	}
	base, index := 1_700_000_000*second, uint64(0)
	entry := func(at int64, away string, sends ...string) []string {
		t.Helper()
		index++
		in := &engine.Input{Index: index, Time: base + at*second, Clock: base + at*second}
		for i, agent := range sends {
			rows := busBatch([]busRow{{t: base + at*second, bus: agent, passengers: i64(60)}})
			in.Batches = append(in.Batches, engine.StreamBatch{Stream: "bus", Rows: rows, Origin: engine.Origin{Agent: agent, Epoch: 1, Seq: index + uint64(i)}})
		}
		c := engine.Certified{Stream: "bus", LowWater: base + at*second, AgentsExpected: 2, AgentsComplete: 2}
		if away != "" {
			c.AgentsComplete, c.Behind = 1, []engine.Behind{{Agent: away, Reason: "offline", Low: base + 10*second}}
		}
		in.Certified = []engine.Certified{c}
		return causes(apply(t, e, in))
	}
	entry(0, "", "a", "b")
	entry(10, "", "a", "b")
	for at := int64(20); at < 500; at += 10 {
		if at == 200 {
			e = restored(t, e)
		}
		if got := entry(at, "a", "b"); len(got) > 0 {
			t.Fatalf("a is away for %d s: %q", at-10, got)
		}
	}
	// The alert keeps firing. Only the record of the event before the outage is corrected.
	if got := entry(500, "", "a", "b"); len(got) != 1 || len(e.ActiveAlerts()) != 2 {
		t.Errorf("a is back and full: %q", got)
	}
	entry(520, "", "b")
	if got := entry(540, "", "b"); len(got) != 1 || got[0] != "a resolved: expr was not true again for 30s (keep_firing_for)" {
		t.Errorf("a has sent everything, and nothing true: %q", got)
	}
	e.RetireAgent("b", base+555*second)
	if got := entry(560, ""); len(got) != 1 || got[0] != "b resolved: the agent b was retired" {
		t.Errorf("b is retired: %q", got)
	}
}

// A table that leaves rows out says nothing of a device that is well again, nor of one whose agent is away. Only in the first case the
// alert is over, also when the rule names its alerts by what only the table knows.
func TestAlertsOverFilteredTablesOutliveAnOutage(t *testing.T) {
	for name, by := range map[string]string{"a column of the stream": "bus", "a column of the table": "line"} {
		t.Run(name, func(t *testing.T) {
			e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE crowded AS SELECT time, bus, concat('line of ', bus) AS line, passengers FROM STREAM bus WHERE passengers > 50`)
			if err := e.SetRules([]alert.Rule{{Group: "g", Name: "Full", From: "crowded", Expr: "passengers > 50", By: []string{by}}}); err != nil {
				t.Fatal(err)
			}
			base, index := 1_700_000_000*second, uint64(0)
			entry := func(at, passengers int64, away bool) []string {
				t.Helper()
				index++
				in := &engine.Input{Index: index, Time: base + at*second, Clock: base + at*second}
				c := engine.Certified{Stream: "bus", LowWater: base + at*second, AgentsExpected: 1, AgentsComplete: 1}
				if away {
					c.LowWater, c.AgentsComplete, c.Behind = base, 0, []engine.Behind{{Agent: "shop", Reason: "offline", Low: base}}
				} else {
					rows := busBatch([]busRow{{t: base + at*second, bus: "a", passengers: new(passengers)}})
					in.Batches = []engine.StreamBatch{{Stream: "bus", Rows: rows, Origin: engine.Origin{Agent: "shop", Epoch: 1, Seq: index}}}
				}
				in.Certified = []engine.Certified{c}
				return causes(apply(t, e, in))
			}
			if got := entry(0, 60, false); len(got) != 1 {
				t.Fatalf("%q", got)
			}
			for at := int64(10); at < 3*86400; at += 600 {
				if got := entry(at, 0, true); len(got) > 0 {
					t.Fatalf("the agent is away for %d s: %q", at, got)
				}
			}
			e = restored(t, e)
			const back = 3 * 86400
			var got []string
			for at := int64(back); at < back+900; at += 10 {
				got = append(got, entry(at, 10, false)...)
			}
			if len(got) != 1 || !strings.HasPrefix(got[0], map[string]string{"bus": "a", "line": "line of a"}[by]+" resolved: ") {
				t.Errorf("it is back, and well: %q", got)
			}
		})
	}
}

// A changed limit counts for the last reading of every device, and the plan says what it does. What is older than a day starts nothing.
func TestAChangedRuleJudgesTheLastReadings(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions())
	base := 1_700_000_000 * second
	limit := func(expr string) string {
		t.Helper()
		p, err := e.Plan(ddl.Change{Rules: []ddl.File{{Name: "r.yaml", Text: "groups: [{name: g, rules: [{alert: Full, from: bus, expr: " + expr + ", by: [bus]}]}]"}}})
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Commit(); err != nil {
			t.Fatal(err)
		}
		return p.Steps[0].Reason
	}
	limit("passengers > 50")
	apply(t, e, busInput(1, base, busRow{t: base, bus: "old", passengers: i64(45)}))
	base += 2 * 86400 * second
	apply(t, e, busInput(2, base, busRow{t: base, bus: "a", passengers: i64(45)}, busRow{t: base, bus: "b", passengers: i64(55)}, busRow{t: base, bus: "c", passengers: i64(10)}))
	apply(t, e, busInput(3, base+600*second))
	e = restored(t, e)
	for i, c := range []struct{ expr, plan, want string }{
		{"passengers > 40", "expr; begins for a", "a firing: the rule changed"},
		{"passengers > 60", "expr; ends for a, b", "a resolved: the rule changed; b resolved: the rule changed"},
		{"passengers > 70", "expr; changes no alert now", ""},
	} {
		plan := limit(c.expr)
		if got := strings.Join(causes(apply(t, e, busInput(uint64(4+i), base+(601+int64(i))*second))), "; "); plan != c.plan || got != c.want {
			t.Errorf("%s: the plan says %q, want %q; it did %q, want %q", c.expr, plan, c.plan, got, c.want)
		}
	}
	if plan, want := limit("passengers > 40 AND speed < 10"), "expr; changes no alert now; the next readings decide for 3 more"; plan != want {
		t.Errorf("with a column that was not kept the plan says %q, want %q", plan, want)
	}
}

// A table asks for the time only when a row changes: the plan of a rule over it says what to write instead.
func TestARuleOverAnAgeIsWarnedOf(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE ages OPTIONS (mode 'update') AS SELECT bus, max(time) AS time, max(unix_timestamp() - unix_seconds(time)) AS age FROM STREAM bus GROUP BY bus`)
	for expr, warned := range map[string]bool{"age > 300": true, "now() - time > INTERVAL 5 MINUTES": false} {
		p, err := e.Plan(ddl.Change{Rules: []ddl.File{{Name: "r.yaml", Text: "groups: [{name: g, rules: [{alert: Old, from: ages, expr: " + expr + ", by: [bus]}]}]"}}})
		if err != nil {
			t.Fatal(err)
		}
		if w := p.Steps[0].Warning; strings.Contains(w, "use now() in expr") != warned {
			t.Errorf("%s: the warning is %q", expr, w)
		}
	}
}

func TestALabelThatHidesItsColumnIsWarnedOf(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions())
	for keys, warned := range map[string]bool{"by: [bus], labels: {route": true, "by: [bus], labels: {line": false, "by: [bus, route], labels: {route": false} {
		p, err := e.Plan(ddl.Change{Rules: []ddl.File{{Name: "r.yaml", Text: "groups: [{name: g, rules: [{alert: Full, from: bus, expr: passengers > 9, " + keys + ": '{{ $labels.route }}'}}]}]"}}})
		if err != nil {
			t.Fatal(err)
		}
		if w := p.Steps[0].Warning; strings.Contains(w, "$labels.route is always empty") != warned {
			t.Errorf("%s: the warning is %q", keys, w)
		}
	}
}

// A table of windows has a row only when one is over: its alerts last until the next one, also of a table that leaves rows out.
func TestAlertsOverWindowsLastUntilTheNextOne(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE hourly AS SELECT window.end AS time, bus, max(passengers) AS p FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND
GROUP BY window(time, '1 hour'), bus HAVING max(passengers) > 50`)
	if err := e.SetRules([]alert.Rule{{Group: "g", Name: "Crowded", From: "hourly", Expr: "p > 50", By: []string{"bus"}}}); err != nil {
		t.Fatal(err)
	}
	base, index := 1_700_002_800*second, uint64(0) // a full hour
	var got []string
	for at := int64(60); at < 16*3600; at += 60 {
		index++
		n := int64(60)
		if at > 5*3600 {
			n = 10
		}
		in := busInput(index, base+at*second, busRow{t: base + at*second, bus: "a", passengers: new(n)})
		for _, c := range causes(apply(t, e, in)) {
			got = append(got, time.Duration(at*1e9).String()+" "+c)
		}
	}
	if len(got) != 2 || !strings.HasPrefix(got[0], "1h1m0s a firing") || !strings.HasPrefix(got[1], "8h5m0s a resolved") {
		t.Errorf("%q", got)
	}
}

func TestAViewOfTheAlertsEncodesKeysThatNeverAlerted(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions())
	rule := alert.Rule{Group: "g", Name: "Full", From: "bus", Expr: "passengers > 40", By: []string{"bus"}}
	if err := e.SetRules([]alert.Rule{rule}); err != nil {
		t.Fatal(err)
	}
	base := 1_700_000_000 * second
	apply(t, e, busInput(1, base, busRow{t: base, bus: "nearly-empty", passengers: i64(3)}))
	view := e.Alerts()
	defer view.Release()
	if !bytes.Contains(view.Encode(nil), []byte("nearly-empty")) {
		t.Error("the key is missing")
	}
}
