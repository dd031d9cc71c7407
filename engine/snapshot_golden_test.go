package engine_test

import (
	"bytes"
	"fmt"
	"math/rand"
	"os"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
)

// The first release has written the golden snapshot, and answers.txt is what it answers after it: both stay as they are, and what
// the engine does at the first feature level, too.
const (
	goldenSnapshot = "testdata/snapshots/engine.snap"
	goldenAnswers  = "testdata/snapshots/answers.txt" // to the rest of goldenScript's input
)

// goldenScript has every stateful operator.
const goldenScript = `CREATE STREAM bus (time TIMESTAMP, bus STRING, route STRING, passengers BIGINT, capacity BIGINT, speed DOUBLE);
CREATE STREAM door (t TIMESTAMP, k STRING, v BIGINT);
CREATE TABLE routes (route STRING, line STRING, seats BIGINT);
CREATE STREAMING TABLE tumbling AS SELECT window.start AS start, route, sum(passengers) AS s, avg(passengers) AS a, max(passengers) AS m, count(*) AS n FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY window(time, '1 minute'), route;
CREATE STREAMING TABLE sliding AS SELECT window.start AS start, bus, avg(speed) AS a, min(speed) AS m, max(route) AS r FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY window(time, '50 seconds', '10 seconds'), bus;
CREATE STREAMING TABLE slow OPTIONS (allowed_lateness '10 minutes') AS SELECT window.start AS start, bus, route, sum(passengers) AS s, count(passengers) AS n, max(capacity) AS m FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY window(time, '1 minute'), bus, route;
CREATE STREAMING TABLE changes OPTIONS (mode 'update') AS SELECT window.start AS start, route, count(*) AS n, max_by(bus, passengers) AS b FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY window(time, '20 seconds', '10 seconds'), route;
CREATE STREAMING TABLE sessions AS SELECT session_window.start AS s, bus, count(*) AS n, sum(CAST(passengers AS DECIMAL(10,2))) AS p FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY session_window(time, '4 seconds'), bus;
CREATE STREAMING TABLE fleet OPTIONS (mode 'update', state_ttl '30 seconds') AS SELECT sum(p) AS passengers, max(p) AS most, avg(v) AS v FROM (SELECT bus, max_by(passengers, time) AS p, min(speed) AS v FROM STREAM bus GROUP BY bus);
CREATE STREAMING TABLE lines OPTIONS (mode 'update', state_ttl '30 seconds') AS SELECT route, sum(p) AS p, count(*) AS n FROM (SELECT bus, max(route) AS route, max(passengers) AS p FROM STREAM bus GROUP BY bus) GROUP BY route;
CREATE STREAMING TABLE everything OPTIONS (mode 'complete') AS SELECT route, count(*) AS n, stddev(speed) AS dev, percentile(speed, 0.5) AS med, collect_set(capacity) AS caps, approx_count_distinct(bus) AS approx FROM STREAM bus GROUP BY route;
CREATE STREAMING TABLE firsts AS SELECT time, bus FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS DEDUP BY (bus) WITHIN WATERMARK;
CREATE STREAMING TABLE stops AS SELECT a.bus AS bus, a.passengers AS p, b.v AS v FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS AS a LEFT JOIN STREAM door WATERMARK t DELAY OF INTERVAL 10 SECONDS AS b ON a.bus = b.k AND b.t >= a.time AND b.t <= a.time + INTERVAL 5 SECONDS;
CREATE STREAMING TABLE named AS SELECT b.time AS t, b.bus AS bus, r.line AS line, b.passengers * 100 / r.seats AS pct FROM STREAM bus b LEFT JOIN routes r ON b.route = r.route WHERE b.passengers > 30;
`

var goldenRule = alert.Rule{Group: "capacity", Name: "BusFull", From: "bus", Expr: "passengers >= 45", Value: "passengers", By: []string{"bus"}, For: 2 * second}

const goldenCut, goldenEntries = 31, 44

// goldenInput is entry i, from 1.
func goldenInput(i int) *engine.Input {
	r := rand.New(rand.NewSource(int64(i)))
	base := 1_700_000_000*second + int64(i)*5*second
	if i > goldenEntries {
		return &engine.Input{Index: uint64(i), Time: base, End: true}
	}
	var rows []busRow
	for range 8 {
		x := busRow{t: base - r.Int63n(8*second), bus: fmt.Sprintf("bus-%d", r.Intn(11)), passengers: new(r.Int63n(50)), capacity: new(50 + r.Int63n(3)), speed: float64(r.Intn(90)) / 2}
		if r.Intn(9) > 0 {
			x.route = fmt.Sprintf("r%d", r.Intn(4))
		}
		if r.Intn(15) == 0 {
			x.t -= r.Int63n(200) * second
		}
		if r.Intn(12) == 0 {
			x.passengers = nil
		}
		rows = append(rows, x)
	}
	var doors []sideRow
	for range 3 {
		doors = append(doors, sideRow{t: base - r.Int63n(8*second), k: fmt.Sprintf("bus-%d", r.Intn(11)), v: r.Int63n(9)})
	}
	in := busInput(uint64(i), base, rows...)
	in.Batches = append(in.Batches, sideBatch("door", doors), engine.StreamBatch{Stream: "nobody", Rows: busBatch(rows[:1])})
	in.Batches[0].Origin = engine.Origin{Agent: "agent", Epoch: 1, Seq: uint64(i)}
	return in
}

func goldenEngine(t testing.TB) *engine.Engine {
	opt := engine.DefaultOptions()
	opt.Level = engine.FirstLevel
	e := engine.New(opt)
	if err := e.Execute(goldenScript); err != nil {
		t.Fatal(err)
	}
	if err := e.SetRules([]alert.Rule{goldenRule}); err != nil {
		t.Fatal(err)
	}
	s := &column.Schema{Name: "routes", Time: -1, Fields: []column.Field{{Name: "route", Type: column.Of(column.String)}, {Name: "line", Type: column.Of(column.String)}, {Name: "seats", Type: column.Of(column.BigInt)}}}
	b := column.NewBatch(s, 3)
	for i := range 3 {
		b.AppendRow(column.Str(fmt.Sprintf("r%d", i)), column.Str(fmt.Sprintf("Line %d", i)), column.I64(int64(40+i)))
	}
	if err := e.LoadTable("routes", 1, b); err != nil {
		t.Fatal(err)
	}
	return e
}

// goldenRun applies entries from..goldenEntries+1 and returns everything that came out, the final tables included.
func goldenRun(t testing.TB, e *engine.Engine, from int) string {
	var s strings.Builder
	for i := from; i <= goldenEntries+1; i++ {
		out, err := e.Apply(goldenInput(i))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&s, "entry %d\n%s\n%s\n", i, strings.Join(lines(out), "\n"), transitions(out))
	}
	for _, table := range []string{"tumbling", "sliding", "slow", "changes", "sessions", "fleet", "lines", "everything", "firsts", "stops", "named", "`bus$late`", "`$rejected`", "alerts"} {
		b, err := e.Query("SELECT * FROM " + table)
		if err != nil {
			t.Fatal(err)
		}
		for i := range b.Len {
			fmt.Fprintf(&s, "%s %v\n", table, b.Row(i))
		}
	}
	return s.String()
}

func goldenBytes(t testing.TB, e *engine.Engine) []byte {
	s, err := e.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := s.Write(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func goldenAt(t testing.TB, entries int) *engine.Engine {
	e := goldenEngine(t)
	for i := 1; i < entries; i++ {
		if _, err := e.Apply(goldenInput(i)); err != nil {
			t.Fatal(err)
		}
	}
	return e
}

// TestGoldenSnapshot restores the golden snapshot and continues: every answer is that of an engine
// that was never interrupted, and the recorded one.
func TestGoldenSnapshot(t *testing.T) {
	whole := goldenAt(t, goldenCut)
	want := goldenRun(t, whole, goldenCut)
	if recorded := string(goldenFile(t, goldenAnswers)); want != recorded {
		t.Errorf("the answers differ from the recorded ones:\n%s", firstDifference(want, recorded))
	}
	e, err := engine.Restore(bytes.NewReader(goldenFile(t, goldenSnapshot)), engine.DefaultOptions())
	if err != nil {
		t.Fatal(err)
	}
	if got := goldenRun(t, e, goldenCut); got != want {
		t.Errorf("the restored engine continues differently:\n%s", firstDifference(got, want))
	}
}

func goldenFile(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func firstDifference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range min(len(g), len(w)) {
		if g[i] != w[i] {
			return fmt.Sprintf("line %d\n got %s\nwant %s", i+1, g[i], w[i])
		}
	}
	return fmt.Sprintf("%d lines, want %d", len(g), len(w))
}
