package engine_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

var fullRule = alert.Rule{Group: "capacity", Name: "BusFull", From: "bus", Expr: "passengers >= capacity", Value: "passengers", By: []string{"bus"}}

func busInput(index uint64, at int64, rows ...busRow) *engine.Input {
	in := &engine.Input{Index: index, Time: at}
	if len(rows) > 0 {
		in.Batches = []engine.StreamBatch{{Stream: "bus", Rows: busBatch(rows)}}
	}
	return in
}

func transitions(out *engine.Output) string {
	var s []string
	for _, a := range out.Alerts {
		h := ""
		if a.Historical {
			h = " historical"
		}
		s = append(s, fmt.Sprintf("%s %v %s->%s %s%s", a.Rule, a.Labels, a.From, a.To, a.Value, h))
	}
	return strings.Join(s, "; ")
}

func TestAlertFiresResolvesAndSurvivesRestore(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions())
	if err := e.SetRules([]alert.Rule{fullRule}); err != nil {
		t.Fatal(err)
	}
	base := 1_700_000_000 * second
	row := func(at, p int64) busRow {
		return busRow{t: base + at*second, bus: "b1", passengers: new(p), capacity: i64(50)}
	}
	if got := transitions(apply(t, e, busInput(1, base, row(0, 49)))); got != "" {
		t.Fatalf("49 of 50: %s", got)
	}
	got := transitions(apply(t, e, busInput(2, base+second, row(1, 50))))
	if !strings.Contains(got, "->firing 50") {
		t.Fatalf("50 of 50: %q", got)
	}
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
	if got := transitions(apply(t, e, busInput(3, base+2*second, row(2, 51)))); got != "" {
		t.Fatalf("a restored engine emits it again: %s", got)
	}
	b, err := e.Query("SELECT rule, state FROM alerts")
	if err != nil || b.Len != 1 || b.Cols[1].Str(0) != string(alert.Firing) {
		t.Fatalf("alerts table: %v %v", b, err)
	}
	if got := transitions(apply(t, e, busInput(4, base+3*second, row(3, 10)))); !strings.Contains(got, "->resolved") {
		t.Fatalf("10 of 50: %q", got)
	}
	old := busInput(5, base+600*second, row(4, 60), row(5, 10))
	apply(t, e, old)
	if got := transitions(apply(t, e, busInput(6, base+620*second))); !strings.Contains(got, "historical") {
		t.Fatalf("an episode of ten minutes ago: %q", got)
	}
}

func TestARuleThatCannotTellSlidingWindowsApartGetsAWarning(t *testing.T) {
	for _, c := range []struct {
		mode, time string
		want       bool
	}{{"update", "max(time)", true}, {"update", "window.start", false}, {"append", "max(time)", false}} {
		mode, want := c.mode, c.want
		e := newEngine(t, engine.DefaultOptions(), "CREATE STREAMING TABLE w OPTIONS (mode '"+mode+"') AS "+
			"SELECT "+c.time+" AS time, count(*) AS n FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND "+
			"GROUP BY window(time, '7 days', '1 day')")
		p, err := e.Plan(ddl.Change{Rules: []ddl.File{{Text: "groups: [{name: g, rules: [{alert: A, from: w, expr: n > 9}]}]"}}})
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(p.Steps[0].Warning, "sliding") != want {
			t.Errorf("%s: %+v", mode, p.Steps)
		}
	}
}

// Complete mode emits the finished trips again with every reading, and both buses begin their first trip together.
func TestARuleOnOpenSessionsFiresWithTheReadingThatChangesOne(t *testing.T) {
	for _, time := range []string{"session_window.start", "session_window.end", "max(time)"} {
		t.Run(time, func(t *testing.T) {
			e := newEngine(t, engine.DefaultOptions(), "CREATE STREAMING TABLE trips OPTIONS (mode 'complete') AS "+
				"SELECT "+time+" AS time, bus, count(*) AS n FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND "+
				"GROUP BY session_window(time, '90 seconds'), bus")
			rule := alert.Rule{Group: "g", Name: "Long", From: "trips", Expr: "n >= 5", By: []string{"bus"}}
			if err := e.SetRules([]alert.Rule{rule}); err != nil {
				t.Fatal(err)
			}

			var got []string
			for minute := range int64(12) {
				at := (1_700_000_000 + 60*minute) * second
				rows := []busRow{{t: at, bus: "steady"}}
				if minute != 6 {
					rows = append(rows, busRow{t: at, bus: "pausing"})
				}
				for _, a := range apply(t, e, busInput(uint64(minute+1), at, rows...)).Alerts {
					got = append(got, fmt.Sprint(minute, " ", a.Labels[0].Value, " ", a.To, " ", a.Historical))
				}
			}

			want := "4 steady firing false; 4 pausing firing false; 7 pausing resolved false; 11 pausing firing false"
			if got := strings.Join(got, "; "); got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		})
	}
}

func TestAlertOverStreamingTable(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE total OPTIONS (mode 'update') AS SELECT max(t) AS time, sum(p) AS p FROM (SELECT bus, max(passengers) AS p, max(time) AS t FROM STREAM bus GROUP BY bus)`)
	rule := alert.Rule{Group: "g", Name: "Crowded", From: "total", Expr: "p > 100"}
	if err := e.SetRules([]alert.Rule{rule}); err != nil {
		t.Fatal(err)
	}
	base := 1_700_000_000 * second
	apply(t, e, busInput(1, base, busRow{t: base, bus: "a", passengers: i64(60)}))
	got := transitions(apply(t, e, busInput(2, base+second, busRow{t: base + second, bus: "b", passengers: i64(60)})))
	if !strings.Contains(got, "->firing") {
		t.Fatalf("120 passengers: %q", got)
	}
	if err := e.Execute("DROP STREAMING TABLE total"); err == nil {
		t.Fatal("a table that a rule watches was dropped")
	}
	if err := e.SetRules(nil); err != nil {
		t.Fatal(err)
	}
	if got := transitions(apply(t, e, busInput(3, base+2*second))); !strings.Contains(got, "->resolved") {
		t.Fatalf("the rule is gone: %q", got)
	}
}

// TestARuleTakesTheTimeOfItsTable: a table over windows seldom has a column time, and nobody has to say which one it is.
func TestARuleTakesTheTimeOfItsTable(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), "CREATE STREAMING TABLE w AS SELECT window.start AS start, bus, max(passengers) AS p FROM STREAM bus WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY window(time, '5 seconds'), bus")
	if err := e.SetRules([]alert.Rule{{Group: "g", Name: "Full", From: "w", Expr: "p > 50", By: []string{"bus"}}}); err != nil {
		t.Fatal(err)
	}
	base := 1_700_000_000 * second
	apply(t, e, busInput(1, base, busRow{t: base, bus: "a", passengers: i64(60)}))
	if got := transitions(apply(t, e, busInput(2, base+6*second, busRow{t: base + 6*second, bus: "a", passengers: i64(10)}))); !strings.Contains(got, "->firing") {
		t.Errorf("60 passengers: %q", got)
	}
}

// TestARuleKeepsTheTimeOfAJoin: when a table that the rule joins has the column time, that is the time of the alert.
func TestARuleKeepsTheTimeOfAJoin(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), "CREATE TABLE opened (name STRING, time TIMESTAMP)", "CREATE STREAMING TABLE w AS SELECT window.start AS start, bus, max(passengers) AS p FROM STREAM bus WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY window(time, '5 seconds'), bus")
	base := 1_700_000_000 * second
	rows := column.NewBatch(&column.Schema{Name: "opened", Time: -1, Fields: []column.Field{{Name: "name", Type: column.Of(column.String)}, {Name: "time", Type: column.Of(column.Timestamp)}}}, 1)
	rows.AppendRow(column.Str("a"), column.I64(base+3*second))
	if err := e.LoadTable("opened", 1, rows); err != nil {
		t.Fatal(err)
	}
	if err := e.SetRules([]alert.Rule{{Group: "g", Name: "Full", From: "w JOIN opened o ON w.bus = o.name", Expr: "p > 50", By: []string{"bus"}}}); err != nil {
		t.Fatal(err)
	}
	apply(t, e, busInput(1, base, busRow{t: base, bus: "a", passengers: i64(60)}))
	out := apply(t, e, busInput(2, base+6*second, busRow{t: base + 6*second, bus: "a", passengers: i64(10)}))
	if len(out.Alerts) != 1 || out.Alerts[0].At != base+3*second {
		t.Errorf("%+v", out.Alerts)
	}
}
