package joinside_test

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static"
	"signalbox/internal/feature"
)

const schema = `
CREATE STREAM arrival (time TIMESTAMP, trip STRING, stop STRING);
CREATE TABLE stop_times (trip STRING, at STRING, stop STRING, n INT);
CREATE STREAMING TABLE trip_now OPTIONS (mode 'update') AS
SELECT trip, max_by(stop, time) AS stop FROM STREAM arrival GROUP BY trip;
CREATE STREAMING TABLE result AS `

const planned = `(SELECT trip, stop, split(nullif(at, ''), ':') AS hms,
	3600 * int(hms[0]) + 60 * int(hms[1]) + int(hms[2]) AS x FROM stop_times)`

// joinWith is the query that appends x of a static side to each arrival.
func joinWith(side string) string {
	return "SELECT trip, x FROM STREAM arrival JOIN " + side + " p USING (trip, stop)"
}

// timetable has trips of 40 stops, a second apart. Five trips begin in each minute from the first one on.
func timetable(trips, first int) string {
	var text strings.Builder
	text.WriteString("trip,at,stop,n\n")
	for trip := range trips {
		minute := first + trip/5
		for stop := range 40 {
			fmt.Fprintf(&text, "t%d,%d:%02d:%02d,s%[4]d,%[4]d\n", trip, minute/60%24, minute%60, stop)
		}
	}
	return text.String()
}

type node struct {
	testing.TB
	e     *engine.Engine
	index uint64
}

func newNode(t testing.TB) *node { return &node{TB: t, e: engine.New(engine.DefaultOptions())} }

func (n *node) check(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

func (n *node) plan(query, csv string) *engine.Plan {
	n.Helper()
	p, err := n.e.Plan(ddl.Change{SQL: []ddl.File{{Text: schema + query}}, Tables: []string{"stop_times"}})
	n.check(err)
	table, err := static.Read(static.Text(csv), p.Schema("stop_times"), static.Options{})
	n.check(err)
	_, err = p.SetRows("stop_times", n.index, table.Batch)
	n.check(err)
	return p
}

// arrive returns the x of the new results of a trip and why rows were rejected, with the bytes that it took.
func (n *node) arrive(trip, stop string) (got []string, allocated uint64) {
	n.Helper()
	n.index++
	now := int64(n.index) * 60e6
	rows := column.NewBatch(n.e.Schema("arrival"), 1)
	rows.AppendRow(column.I64(now), column.Str(trip), column.Str(stop))
	in := &engine.Input{Index: n.index, Time: now, Batches: []engine.StreamBatch{{Stream: "arrival", Rows: rows}}}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	out, err := n.e.Apply(in)
	runtime.ReadMemStats(&after)
	n.check(err)
	for _, c := range out.Changes {
		for i := range c.Rows.Len {
			if row := c.Rows.Row(i); c.Table == "result" && !c.IsDeleted(i) && row[0].S == trip {
				got = append(got, fmt.Sprint(row[1].I))
			}
		}
	}
	for _, r := range out.Rejected {
		got = append(got, r.Detail)
	}
	return got, after.TotalAlloc - before.TotalAlloc
}

func (n *node) expect(trip, stop string, x int) (allocated uint64) {
	n.Helper()
	got, allocated := n.arrive(trip, stop)
	if !slices.Equal(got, []string{fmt.Sprint(x)}) {
		n.Errorf("%s at %s gives %q, want %d", trip, stop, got, x)
	}
	return allocated
}

func (n *node) restart() {
	var saved bytes.Buffer
	snapshot, err := n.e.Snapshot()
	n.check(err)
	defer snapshot.Release()
	n.check(snapshot.Write(&saved))
	n.e, err = engine.Restore(&saved, engine.DefaultOptions())
	n.check(err)
}

func TestNoReadingBuildsAPreparedSide(t *testing.T) {
	const trips, sideBytes = 500, 500 * 40 * 32 // at least
	for name, query := range map[string]string{
		"stream":         joinWith(planned),
		"stream right":   "SELECT trip, x FROM " + planned + " p JOIN STREAM arrival USING (trip, stop)",
		"updating table": "SELECT trip, x FROM STREAM trip_now LEFT JOIN " + planned + " p USING (trip, stop)",
		"top rows": "SELECT trip, x FROM STREAM trip_now JOIN " + planned +
			" p USING (trip, stop) ORDER BY x LIMIT 9",
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			expect := func(when, trip string, x int) {
				if allocated := n.expect(trip, "s7", x); allocated > sideBytes {
					t.Errorf("%s, an arrival takes %d bytes", when, allocated)
				}
			}
			first := n.plan(query, timetable(trips, 0))
			first.PrepareJoins()
			n.check(first.Commit())
			expect("at first", "t5", 67)

			announced := n.plan(query, timetable(trips, 60))
			announced.PrepareJoins()
			expect("before the commit", "t6", 67)
			n.check(n.plan(query, timetable(trips, 60)).Commit())
			runtime.KeepAlive(announced)
			runtime.GC()
			expect("after a new version", "t7", 3667)

			n.restart()
			n.e.PrepareJoins()
			expect("after a restart", "t8", 3667)
		})
	}
}

func TestAnEditedSideIsBuiltAgain(t *testing.T) {
	const frame = "sum(n) OVER (PARTITION BY trip ORDER BY n RANGE BETWEEN UNBOUNDED PRECEDING AND "
	n := newNode(t)
	var plans []*engine.Plan // so that all their sides stay in the pool
	for _, c := range []struct {
		side string
		x    int
	}{
		{"n + 1 AS x FROM stop_times", 4},
		{"n + 2 AS x FROM stop_times", 5},
		{"n * k AS x FROM stop_times, (VALUES (2)) v(k)", 6},
		{"n * k AS x FROM stop_times, (VALUES (3)) v(k)", 9},
		{frame + "CURRENT ROW) AS x FROM stop_times", 6},
		{frame + "UNBOUNDED FOLLOWING) AS x FROM stop_times", 780},
	} {
		p := n.plan(joinWith("(SELECT trip, stop, "+c.side+")"), timetable(50, 0))
		p.PrepareJoins()
		plans = append(plans, p)
		n.check(p.Commit())
		n.expect("t1", "s3", c.x)
		n.check(n.e.Execute("DROP STREAMING TABLE result"))
	}
	runtime.KeepAlive(plans)
}

func TestTheFirstBadRowIsReported(t *testing.T) {
	n := newNode(t)
	n.check(n.plan(joinWith(planned), timetable(500, 0)+"t,1:00:early,s,1\nt,late:00:00,s,2\n").Commit())
	n.e.PrepareJoins()
	if got, _ := n.arrive("t1", "s1"); len(got) != 1 || !strings.Contains(got[0], "early") {
		t.Errorf("got %q", got)
	}
}

func TestCostlyKeysMatchToTheLastRow(t *testing.T) {
	const query = "SELECT a.trip, n FROM STREAM arrival a JOIN stop_times p " +
		"ON a.trip = p.trip AND a.stop = if(repeat(p.stop, 30000 + n) <> '', p.stop, NULL)"
	opt := engine.DefaultOptions()
	opt.Level = feature.CostlyJoinKeys.Level() - 1
	n := &node{TB: t, e: engine.New(opt)}
	n.check(n.plan(query, timetable(50, 0)).Commit())
	if got, _ := n.arrive("t49", "s39"); len(got) > 0 {
		t.Errorf("the released level gives %q", got)
	}
	n.e.Raise(engine.Level)
	n.expect("t49", "s39", 39)
}

func TestACorrelatedSubqueryIsNotBuiltForAWarning(t *testing.T) {
	n := newNode(t)
	p := n.plan(`SELECT trip, count(*) AS seen FROM STREAM arrival GROUP BY trip;
		CREATE STREAMING TABLE passed AS
		SELECT trip, (SELECT max(at) FROM stop_times WHERE n < seen) AS x FROM STREAM result`, timetable(5, 0))
	p.WarnOfCostlyJoins() // it must not panic
	n.check(p.Commit())
}

// BenchmarkTimetable loads a million stop times, and joins the first arrival with them.
func BenchmarkTimetable(b *testing.B) {
	csv := timetable(25_000, 0)
	for b.Loop() {
		n := newNode(b)
		p := n.plan(joinWith(planned), csv)
		p.PrepareJoins()
		p.WarnOfCostlyJoins()
		n.check(p.Commit())
		n.expect("t5", "s7", 67)
	}
}
