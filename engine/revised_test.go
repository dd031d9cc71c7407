package engine_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/analyze"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

const perBus = `SELECT window.start AS start, bus, sum(passengers) AS s FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '10 seconds'), bus`

const overPerBus = `CREATE STREAMING TABLE b OPTIONS (allowed_lateness '1 hour') AS SELECT window.start AS start, sum(s) AS s, count(*) AS n FROM STREAM a WATERMARK start DELAY OF INTERVAL 0 SECONDS GROUP BY window(start, '100 seconds')`

func lateOf(t *testing.T, e *engine.Engine, table string) []string {
	t.Helper()
	b, err := e.Query("SELECT stream, query, reason, row FROM `" + table + "$late`")
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for i := range b.Len {
		out = append(out, rowText(b, i))
	}
	return out
}

// TestARevisionReplacesItsRowAbove: a late reading of a bus that was emitted revises its row, which the table above has
// counted and counts with its newest values; a late reading of a bus that was away makes a new row.
func TestARevisionReplacesItsRowAbove(t *testing.T) {
	opt := engine.DefaultOptions()
	e := newEngine(t, opt, `CREATE STREAMING TABLE a OPTIONS (allowed_lateness '1 hour') AS `+perBus, overPerBus)
	base := 1_700_000_000 * second
	base -= base % (100 * second)
	at := func(i uint64, s int64, bus string, p int64) *engine.Input {
		return busInput(i, int64(i)*20*second, busRow{t: base + s*second, bus: bus, passengers: new(p)})
	}
	l := latest{rev: map[engine.RowID]uint32{}, row: map[engine.RowID]string{}}
	step := func(in *engine.Input) *engine.Output {
		e = throughSnapshot(t, e, opt)
		out := apply(t, e, in)
		l.take(t, out, "b")
		return out
	}
	step(at(1, 5, "x", 10))
	step(at(2, 25, "x", 1)) // emits x 10
	step(busInput(3, 60*second, busRow{t: base + 6*second, bus: "x", passengers: i64(3)}, busRow{t: base + 7*second, bus: "y", passengers: i64(5)}))
	step(at(4, 8, "y", 100)) // y is emitted already
	step(at(5, 150, "x", 0))
	step(&engine.Input{Index: 6, Time: 200 * second, End: true})
	want := map[string]int{fmt.Sprintf("%d,119,3", base): 1, fmt.Sprintf("%d,0,1", base+100*second): 1}
	got := map[string]int{}
	for _, x := range l.row {
		got[x]++
	}
	if a, b := counted(got), counted(want); a != b {
		t.Fatalf("b is %s, want %s", a, b)
	}
	if late, c := lateOf(t, e, "b"), e.Counters(); len(late) != 0 || c.Revised != 0 || c.Late != 0 {
		t.Fatalf("%q, %d revised, %d late", late, c.Revised, c.Late)
	}
}

// TestFirstEmissionsHaveRevisionOne: a row has revision 1 when it is first emitted, also in a window that others had been
// seen, and no other time, also in windows that slide and through snapshots.
func TestFirstEmissionsHaveRevisionOne(t *testing.T) {
	for _, window := range []string{"'20 seconds'", "'30 seconds', '10 seconds'"} {
		for seed := range int64(6) {
			r := rand.New(rand.NewSource(seed))
			opt := engine.DefaultOptions()
			opt.ReviseEvery = int64(2+seed%3*10) * second
			e := newEngine(t, opt, fmt.Sprintf(`CREATE STREAMING TABLE q OPTIONS (allowed_lateness '90 seconds') AS SELECT window.start AS start, bus, count(*) AS n
				FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY window(time, %s), bus`, window),
				`CREATE STREAMING TABLE up OPTIONS (mode 'update') AS SELECT count(*) AS rows FROM STREAM q`)
			emitted, firstLate, unmarked, rows := map[engine.RowID]bool{}, 0, 0, randomRows(r, 1500, 1_700_000_000*second)
			windows, ones := map[string]bool{}, uint64(0)
			for i := range rows {
				if r.Intn(8) == 0 {
					rows[i].t -= r.Int63n(90) * second
				}
			}
			for i := uint64(1); len(rows) > 0; i++ {
				n := min(1+r.Intn(60), len(rows))
				out := apply(t, e, &engine.Input{Index: i, Time: int64(i) * second, Batches: []engine.StreamBatch{{Stream: "bus", Rows: busBatch(rows[:n])}}})
				rows = rows[n:]
				for _, c := range out.Changes {
					if c.Table != "q" {
						continue
					}
					before := len(windows)
					for k, id := range c.IDs {
						first, start := !emitted[id], fmt.Sprint(c.Rows.Row(k)[0])
						if c.Revisions[k] == 1 {
							ones++
						}
						if emitted[id] && c.Revisions[k] == 1 {
							t.Fatalf("%s seed %d: emitted again as revision 1: %s", window, seed, rowText(c.Rows, k))
						}
						if first && c.Revisions[k] != 1 {
							unmarked++
						}
						if first && windows[start] && before > 0 && c.Revisions[k] == 1 {
							firstLate++
						}
						emitted[id] = true
					}
					for k := range c.IDs {
						windows[fmt.Sprint(c.Rows.Row(k)[0])] = true
					}
				}
				if i%3 == 0 {
					e = throughSnapshot(t, e, opt)
				}
			}
			if firstLate == 0 || unmarked > 0 {
				t.Fatalf("%s seed %d: %d late first rows, %d of them not with revision 1", window, seed, firstLate, unmarked)
			}
			b, err := e.Query("SELECT rows FROM up")
			if err != nil || b.Len != 1 || b.Cols[0].I64[0] != int64(ones) {
				t.Fatalf("%s seed %d: %v %v, want %d", window, seed, b, err, ones)
			}
		}
	}
}

// TestWhatRemembersRowsCountsTheirNewest: sessions, dedup, functions with state, LIMIT and joins can take nothing back, and count
// a revised row with its newest values all the same. Tables of the first release, and those that also read a stream, take it once.
func TestWhatRemembersRowsCountsTheirNewest(t *testing.T) {
	for _, c := range []struct {
		name, sql, want string
		late            int
	}{
		{"session", `CREATE STREAMING TABLE b AS SELECT bus, sum(s) AS s FROM STREAM a WATERMARK start DELAY OF INTERVAL 0 SECONDS GROUP BY session_window(start, '25 seconds'), bus`, "x,16", 0},
		{"state", `CREATE STREAMING TABLE b AS SELECT s, lag(s) OVER (PARTITION BY bus ORDER BY start) AS p FROM STREAM a`, "1,13;13,NULL;2,1", 0},
		{"limit", `CREATE STREAMING TABLE b AS SELECT s FROM STREAM a LIMIT 3`, "1;13;2", 0},
		{"dedup", `CREATE STREAMING TABLE b AS SELECT s FROM STREAM a DEDUP BY (s)`, "1;13;2", 0},
		{"join", `CREATE STREAMING TABLE b AS SELECT l.s AS x FROM STREAM a l JOIN STREAM a r ON l.bus = r.bus AND l.s = r.s`, "1;13;2", 0},
		{"filter", `CREATE STREAMING TABLE b AS SELECT s FROM STREAM a WHERE s > 5`, "13", 0},
		{"with a stream", `CREATE STREAMING TABLE b AS SELECT l.s AS x FROM STREAM a l JOIN STREAM bus r ON l.bus = r.bus AND r.passengers = 3`, "1;10;2", 1},
	} {
		e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE a OPTIONS (allowed_lateness '1 hour') AS `+perBus, c.sql)
		base, shown := 1_700_000_000*second, latest{rev: map[engine.RowID]uint32{}, row: map[engine.RowID]string{}}
		for i, r := range []busRow{{t: 5, passengers: i64(10)}, {t: 25, passengers: i64(1)}, {t: 45, passengers: i64(2)}, {t: 6, passengers: i64(3)}, {}} {
			in := &engine.Input{Index: uint64(i + 1), Time: int64(i) * 20 * second, End: r.passengers == nil}
			if !in.End {
				in = busInput(in.Index, in.Time, busRow{t: base + r.t*second, bus: "x", passengers: r.passengers})
			}
			shown.take(t, apply(t, e, in), "b")
			e = throughSnapshot(t, e, engine.DefaultOptions())
		}
		got := slices.Sorted(maps.Values(shown.row))
		if text := strings.Join(got, ";"); text != c.want {
			t.Errorf("%s: %s, want %s", c.name, text, c.want)
		}
		if late := lateOf(t, e, "b"); len(late) != c.late {
			t.Errorf("%s: %q", c.name, late)
		}
	}
}

func TestUpdatedRowsAreNotCounted(t *testing.T) {
	const upd = `CREATE STREAMING TABLE a OPTIONS (mode 'update') AS ` + perBus
	e := newEngine(t, engine.DefaultOptions(), upd, `CREATE STREAMING TABLE f AS SELECT start, bus, s FROM STREAM a WHERE s > 3`)
	for _, from := range []string{"a", "f"} {
		for _, q := range []string{
			`CREATE STREAMING TABLE b OPTIONS (mode 'append') AS SELECT s FROM STREAM ` + from + ` DEDUP BY (s)`,
			`CREATE STREAMING TABLE b OPTIONS (mode 'append') AS SELECT lag(s) OVER (PARTITION BY bus ORDER BY start) AS s FROM STREAM ` + from,
			`CREATE STREAMING TABLE b AS SELECT l.s FROM STREAM ` + from + ` l JOIN STREAM bus r ON l.bus = r.bus`,
		} {
			err := e.Execute(q)
			if err == nil || !strings.Contains(err.Error(), "UPDATED_ROWS_COUNT_AGAIN") || !strings.Contains(err.Error(), from) {
				t.Errorf("%s: %v", q, err)
				continue
			}
			if line, col := analyze.Position(unjoined(err)); line != 1 || col != strings.Index(q, "STREAM "+from)+1 {
				t.Errorf("%s: at %d:%d", q, line, col)
			}
		}
	}
	if err := e.SetRules([]alert.Rule{{Group: "g", Name: "Full", From: "a", Expr: "s > 3", Time: "start", By: []string{"bus"}}}); err != nil {
		t.Error(err)
	}
}

func unjoined(err error) error {
	if m, ok := errors.AsType[*ddl.Mistake](err); ok {
		return m.Err
	}
	return err
}

func TestExplainNotesRevisions(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE a OPTIONS (allowed_lateness '1 hour') AS `+perBus, overPerBus, `CREATE STREAMING TABLE once OPTIONS (allowed_lateness '0 seconds') AS `+perBus,
		`CREATE STREAMING TABLE c OPTIONS (mode 'update') AS SELECT sum(s) AS s FROM STREAM once`,
		`CREATE STREAMING TABLE d AS SELECT window.start AS start, sum(s) AS s FROM STREAM a WATERMARK start DELAY OF INTERVAL 0 SECONDS GROUP BY window(start, '100 seconds')`,
		`CREATE STREAMING TABLE f AS SELECT s FROM STREAM a DEDUP BY (s)`)
	notes := map[string]string{"b": "that revise it correct this result", "d": "as they are when it ends", "f": "that revise it correct this result"}
	for _, x := range e.Tables() {
		if x.Plan == nil {
			continue
		}
		text := plan.Explain(&plan.Query{Root: x.Plan, Streaming: true, Mode: x.Mode, SQL: x.SQL}, x.Options)
		for _, note := range notes {
			if strings.Contains(text, note) != (note == notes[x.Name]) {
				t.Errorf("%s: %s", x.Name, text)
			}
		}
	}
}

// TestRowsThatWereGivenUpCountOnce: what an aggregate remembers of the rows below is bounded. Beyond that a row counts as it was.
func TestRowsThatWereGivenUpCountOnce(t *testing.T) {
	for seed := range int64(10) {
		r := rand.New(rand.NewSource(seed))
		opt := engine.DefaultOptions()
		opt.ReviseEvery, opt.MaxClosedBytes = second, 6000
		e := newEngine(t, opt, `CREATE STREAMING TABLE a OPTIONS (allowed_lateness '1 hour') AS `+perBus,
			`CREATE STREAMING TABLE total AS SELECT bus, count(*) AS n FROM STREAM a GROUP BY bus`,
			`CREATE STREAMING TABLE b OPTIONS (allowed_lateness '2 hours') AS SELECT window.start AS start, count(*) AS n FROM STREAM a WATERMARK start DELAY OF INTERVAL 0 SECONDS GROUP BY window(start, '20 seconds')`,
			`CREATE STREAMING TABLE c AS SELECT bus, row_number() OVER (PARTITION BY bus ORDER BY start) AS n FROM STREAM a`)
		rows, emitted := randomRows(r, 900, 1_700_000_000*second), map[engine.RowID]bool{}
		for i := uint64(1); len(rows) > 0; i++ {
			n := min(1+r.Intn(20), len(rows))
			out := apply(t, e, &engine.Input{Index: i, Time: int64(i) * second, Batches: []engine.StreamBatch{{Stream: "bus", Rows: busBatch(rows[:n])}}, End: n == len(rows)})
			for _, c := range out.Changes {
				for _, id := range c.IDs {
					emitted[id] = emitted[id] || c.Table == "a"
				}
			}
			if rows = rows[n:]; i%17 == 0 {
				e = throughSnapshot(t, e, opt)
			}
		}
		delete(emitted, engine.RowID{})
		n := 0
		for _, of := range emitted {
			if of {
				n++
			}
		}
		late := strings.Count(strings.Join(lateOf(t, e, "c"), "\n"), ",late,")
		if c := strings.Count(allRows(t, e, "SELECT * FROM c"), "; ") + 1; c != n-late || allRows(t, e, "SELECT bus, n FROM c GROUP BY bus, n HAVING count(*) > 1") != "" {
			t.Errorf("seed %d: c has %d rows, %d came late, want %d, each once", seed, c, late, n)
		}
		b, err := e.Query("SELECT (SELECT sum(n) FROM total), (SELECT sum(n) FROM b)")
		if err != nil || b.Cols[0].I64[0] != int64(n) || b.Cols[1].I64[0] != int64(n) || e.Counters().Revised == 0 {
			t.Errorf("seed %d: %v %v, want %d twice; %d revisions did not count", seed, b.Row(0), err, n, e.Counters().Revised)
		}
	}
}

// TestARevisionAfterTheEndIsListed: a table that emits a window once counts each row as it is then.
func TestARevisionAfterTheEndIsListed(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE a OPTIONS (allowed_lateness '1 hour') AS `+perBus,
		`CREATE STREAMING TABLE b AS SELECT window.start AS start, sum(s) AS s FROM STREAM a WATERMARK start DELAY OF INTERVAL 0 SECONDS GROUP BY window(start, '20 seconds')`)
	for i, r := range []busRow{{t: 5, passengers: i64(10)}, {t: 16, passengers: i64(1)}, {t: 6, passengers: i64(3)}, {t: 45, passengers: i64(2)}, {t: 65, passengers: i64(2)}, {t: 7, passengers: i64(100)}} {
		apply(t, e, busInput(uint64(i+1), int64(i)*20*second, busRow{t: 1_700_000_000*second + r.t*second, bus: "x", passengers: r.passengers}))
		e = throughSnapshot(t, e, engine.DefaultOptions())
	}
	late := lateOf(t, e, "b")
	if got := allRows(t, e, "SELECT s FROM b"); !strings.Contains(got, "14") || len(late) != 1 || !strings.HasPrefix(late[0], "a,b,revised,") || !strings.Contains(late[0], `"s":113`) {
		t.Errorf("%s, late %q", got, late)
	}
}

// TestAnEditedQueryGoesOn: rows that came before the edit count as they were, and those after it are revised.
func TestAnEditedQueryGoesOn(t *testing.T) {
	const from = " FROM STREAM a"
	for _, c := range []struct{ was, is, want string }{
		{"SELECT s, lag(s) OVER (PARTITION BY bus ORDER BY start) AS p" + from, "SELECT start, s, lag(s) OVER (PARTITION BY bus ORDER BY start) AS p" + from, "10,NULL;2,6;6,10"},
		{"SELECT max(p) AS p FROM (SELECT lag(s) OVER (PARTITION BY bus ORDER BY start) AS p" + from + ")", "SELECT max(p) AS p, count(*) AS n FROM (SELECT lag(s) OVER (PARTITION BY bus ORDER BY start) AS p" + from + ")", "10,2"},
	} {
		e := newEngine(t, engine.DefaultOptions(), `CREATE STREAMING TABLE a OPTIONS (allowed_lateness '1 hour') AS `+perBus, "CREATE STREAMING TABLE b AS "+c.was)
		at := func(i uint64, s, p int64) {
			apply(t, e, busInput(i, int64(i)*20*second, busRow{t: 1_700_000_000*second + s*second, bus: "x", passengers: new(p)}))
			e = throughSnapshot(t, e, engine.DefaultOptions())
		}
		at(1, 5, 10)
		at(2, 25, 1)
		if s, err := steps(e, "CREATE STREAMING TABLE b AS "+c.is); err != nil || s[0].Effect != ddl.KeepsState && s[0].Effect != ddl.AddsColumn {
			t.Fatal(s, err)
		}
		if err := e.Execute("CREATE STREAMING TABLE b AS " + c.is); err != nil {
			t.Fatal(err)
		}
		for i, p := range []int64{45, 6, 65, 27} {
			at(uint64(i+3), p, int64(i+2))
		}
		if got := shownRows(t, e, "b"); got != c.want || len(lateOf(t, e, "b")) != 1 {
			t.Errorf("%s: %s, want %s, late %q", c.is, got, c.want, lateOf(t, e, "b"))
		}
	}
}

// shownRows are the rows of a table without their start, sorted.
func shownRows(t *testing.T, e *engine.Engine, table string) string {
	t.Helper()
	b, err := e.Query("SELECT * FROM " + table)
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for i := range b.Len {
		var row []string
		for j, x := range strings.Split(rowText(b, i), ",") {
			if b.Schema.Fields[j].Name != "start" {
				row = append(row, x)
			}
		}
		out = append(out, strings.Join(row, ","))
	}
	slices.Sort(out)
	return strings.Join(out, ";")
}
