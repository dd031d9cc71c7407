package engine

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"signalbox/deploy/dev/sample"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
)

const (
	ageSecond = 1_000_000
	ageStart  = 1_800_000_000 * ageSecond

	ageFrom    = " FROM STREAM bus WATERMARK time DELAY OF INTERVAL 0 SECONDS "
	ageByBus   = "AS SELECT window.start AS s, id, sum(n) AS n" + ageFrom + "GROUP BY window(time, '10 seconds'), id"
	ageByValue = "AS SELECT window.start AS s, n, count(*) AS c" + ageFrom + "GROUP BY window(time, '10 seconds'), n"
	ageLatest  = "OPTIONS (state_ttl '90 seconds') AS SELECT id, max(time) AS time, max_by(n, time) AS n" +
		ageFrom + "GROUP BY id"
	agePositions = "AS SELECT id AS vehicle, time, label FROM STREAM t0 LEFT JOIN kinds ON n % 4 = kind " +
		"WHERE time > now() - INTERVAL 1 MINUTE"
)

// ageRig feeds an engine with the readings of buses that each have an agent. Its tables are t0, t1 and so on.
type ageRig struct {
	t        *testing.T
	e        *Engine
	in       Input
	buses    int
	behind   []Behind
	rows     map[string]ageRow // as a sink has them
	repeated int               // rows that were emitted unchanged
}

type ageRow struct {
	text        string
	revision    uint32
	provisional bool
}

func newAgeRig(t *testing.T, level, buses int, tables ...string) *ageRig {
	opt := DefaultOptions()
	opt.Level, opt.DefaultLateness = level, stream.DefaultHorizon
	r := &ageRig{t: t, e: New(opt), in: Input{Time: ageStart}, buses: buses, rows: map[string]ageRow{}}
	script := "CREATE STREAM bus (time TIMESTAMP, id STRING, n BIGINT) OPTIONS (key 'id');" +
		"CREATE TABLE kinds (kind BIGINT, label BIGINT);"
	for i, query := range tables {
		script += fmt.Sprintf("CREATE STREAMING TABLE t%d %s;", i, query)
	}
	r.must(r.e.Execute(script))
	return r
}

func (r *ageRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *ageRig) read(bus int, at, n int64) {
	name, rows := fmt.Sprint("b", bus), column.NewBatch(r.e.Schema("bus"), 1)
	rows.AppendRow(column.I64(at), column.Str(name), column.I64(n))
	origin := Origin{Agent: name, Epoch: 1, Seq: r.in.Index<<16 + uint64(len(r.in.Batches))}
	r.in.Batches = append(r.in.Batches, StreamBatch{Stream: "bus", Rows: rows, Origin: origin})
}

// pass applies an entry some µs later.
func (r *ageRig) pass(micros int64) {
	r.in.Index++
	r.in.Time += micros
	r.in.Certified = []Certified{{Stream: "bus", LowWater: r.in.Time, Behind: r.behind,
		AgentsComplete: r.buses - len(r.behind), AgentsExpected: r.buses}}
	out, err := r.e.Apply(&r.in)
	r.must(err)
	r.in.Batches = nil
	for _, c := range out.Changes {
		for i, id := range c.IDs {
			key := c.Table + string(id[:])
			row := ageRow{text: text.RowJSON(c.Rows.Schema, c.Rows.Row(i)), revision: c.Revisions[i],
				provisional: c.Complete != nil && c.Complete[i] < c.Expected[i]}
			if row.revision <= r.rows[key].revision {
				r.t.Fatalf("%s: %v follows %v", c.Table, row, r.rows[key])
			}
			r.rows[key] = row
			if c.IsDeleted(i) {
				delete(r.rows, key)
			}
			if c.Unchanged != nil && c.Unchanged[i] {
				r.repeated++
			}
		}
	}
}

// drive fills windows with a reading of each bus. The first ones are those in behind, and send nothing.
func (r *ageRig) drive(windows int) {
	for range windows {
		for bus := len(r.behind); bus < r.buses; bus++ {
			r.read(bus, r.in.Time, int64(bus))
		}
		r.pass(10 * ageSecond)
	}
}

func (r *ageRig) leave() {
	r.behind = append(r.behind, Behind{Agent: fmt.Sprint("b", len(r.behind)), Reason: "offline", Low: r.in.Time})
}

func (r *ageRig) provisional() (n int) {
	for row := range maps.Values(r.rows) {
		if row.provisional {
			n++
		}
	}
	return n
}

// work is what a table does during f.
func (r *ageRig) work(table string, f func()) stream.Work {
	a := r.e.cat.find(table).pipe.Work()
	f()
	b := r.e.cat.find(table).pipe.Work()
	return stream.Work{PanesVisited: b.PanesVisited - a.PanesVisited, GroupsPacked: b.GroupsPacked - a.GroupsPacked,
		RowsRecomputed: b.RowsRecomputed - a.RowsRecomputed}
}

func (r *ageRig) restart() {
	s, err := r.e.Snapshot()
	r.must(err)
	defer s.Release()
	var b bytes.Buffer
	r.must(s.Write(&b))
	r.e, err = Restore(&b, r.e.opt)
	r.must(err)
}

var ageWindows = []string{ageByBus, "OPTIONS (mode 'update') " + ageByBus,
	strings.Replace(ageByBus, "'10 seconds'", "'30 seconds', '10 seconds'", 1)}

func TestAnEntryCostsTheSameAtTenTimesTheAge(t *testing.T) {
	for _, query := range append(ageWindows, ageByValue) {
		cost := func(age int) stream.Work {
			r := newAgeRig(t, Level, 20, query)
			r.leave()
			r.drive(age)
			r.read(1, ageStart+50*ageSecond, 1)
			return r.work("t0", func() { r.drive(3) })
		}
		if young, old := cost(20), cost(200); young != old || young.PanesVisited == 0 {
			t.Errorf("%s: %+v, then %+v", query, young, old)
		}
	}
}

func TestABacklogCostsTheSameInTenTimesTheFleet(t *testing.T) {
	for _, query := range ageWindows {
		cost := func(buses int) (stream.Work, uint64) {
			r := newAgeRig(t, Level, buses, query)
			r.leave() // for good
			r.leave()
			r.drive(20)
			r.pass(60 * ageSecond)
			if n := r.provisional(); n > 0 {
				t.Errorf("%s: %d rows wait for other buses", query, n)
			}
			for i := range int64(20) {
				r.read(1, ageStart+i*10*ageSecond, 1)
			}
			r.behind = r.behind[:1]
			before := r.e.counters.ResultsOut
			work := r.work("t0", func() { r.pass(ageSecond); r.pass(20 * ageSecond) })
			return work, r.e.counters.ResultsOut - before
		}
		small, smallRows := cost(20)
		large, largeRows := cost(200)
		if small != large || smallRows != largeRows || smallRows < 20 {
			t.Errorf("%s: %+v for %d rows, then %+v for %d", query, small, smallRows, large, largeRows)
		}
	}
}

func TestAMassReturnPacksAWindowAboutOnce(t *testing.T) {
	r := newAgeRig(t, Level, 800, ageByBus)
	r.drive(1)
	work := r.work("t0", func() {
		for bus := range 100 {
			r.read(bus, ageStart, 1)
			r.pass(1000)
		}
		r.pass(10 * ageSecond)
	})
	if work.GroupsPacked > 900 {
		t.Errorf("%+v", work)
	}
}

func TestARowWaitsForEveryAgentOfItsDevice(t *testing.T) {
	r := newAgeRig(t, Level, 3, ageByBus)
	r.read(2, ageStart, 1)
	r.in.Batches[0].Origin.Agent = "b1"
	r.leave()
	r.leave()
	r.drive(5)
	r.restart()
	waiting := r.provisional()
	r.behind = r.behind[:1]
	r.drive(2)
	if waiting != 5 || r.provisional() != 0 || r.repeated != 5 {
		t.Errorf("%d rows waited, %d still do, %d were repeated", waiting, r.provisional(), r.repeated)
	}
}

func TestFinalRowsAcrossDevicesArePaced(t *testing.T) {
	r := newAgeRig(t, Level, 201, ageByValue)
	r.leave()
	r.drive(100)
	r.behind = nil
	for second := 1; second <= 4; second++ {
		for range 10 {
			r.pass(ageSecond / 10)
		}
		if r.repeated > 5000*(second+1) {
			t.Fatalf("%d rows after %d s", r.repeated, second)
		}
	}
	if r.repeated != 20_000 || r.provisional() > 0 {
		t.Errorf("%d rows were repeated, %d are not final", r.repeated, r.provisional())
	}
}

func TestAReadingUpdatesOneRowOfAViewAndOneKeyOfARule(t *testing.T) {
	const rule = "groups: [{name: g, rules: [{alert: A, from: t0 JOIN kinds ON n = kind, expr: n > label, by: [id]}]}]"
	for _, buses := range []int{20, 200} {
		r := newAgeRig(t, Level, buses, ageLatest, agePositions)
		r.must(r.e.commit(ddl.Change{Rules: []ddl.File{{Text: rule}}}))
		r.drive(2)
		r.read(3, r.in.Time, 1)
		work := r.work("t1", func() { r.pass(ageSecond); r.pass(ageSecond) })
		if last := r.e.alerts.Set().Progress(0).Last; work.RowsRecomputed != 1 || last > ageStart+10*ageSecond {
			t.Errorf("%d buses: %+v, all keys were evaluated at %d", buses, work, last)
		}
	}
}

// agreesWithLevel3 runs random steps on level 3, which repacks and recomputes everything, on the newest level, and
// on a replica of that which is restarted.
func agreesWithLevel3(t *testing.T, seeds uint64, step func(*ageRig, *rand.Rand), tables ...string) {
	for seed := range seeds {
		slow := newAgeRig(t, 3, 70, tables...)
		fast, replica := newAgeRig(t, 3, 70, tables...), newAgeRig(t, 3, 70, tables...)
		for i := range uint64(60) {
			for _, r := range []*ageRig{slow, fast, replica} {
				if i == 5*seed && r != slow {
					r.e.Raise(Level)
				}
				step(r, rand.New(rand.NewPCG(seed, i)))
			}
			if i%7 == 0 {
				replica.restart()
			}
			for key, want := range slow.rows {
				if fast.rows[key].text != want.text {
					t.Fatalf("seed %d, step %d: %s has %v, want %v", seed, i, key[:2], fast.rows[key], want)
				}
			}
			sameBytes := fast.e.Counters().ClosedBytes == replica.e.Counters().ClosedBytes
			if len(fast.rows) != len(slow.rows) || !maps.Equal(fast.rows, replica.rows) || !sameBytes {
				t.Fatalf("seed %d, step %d: %d, %d and %d rows; same bytes: %v",
					seed, i, len(slow.rows), len(fast.rows), len(replica.rows), sameBytes)
			}
		}
	}
}

func TestPatchedWindowsAgreeWithRepackedOnes(t *testing.T) {
	t.Parallel()
	lists := strings.Replace(ageByBus, "sum(n) AS n",
		"collect_list(n) AS l, count(DISTINCT n) AS d, max(string(n)) FILTER (WHERE n > 4) AS m", 1)
	uneven := strings.Replace(lists, "'10 seconds'", "'25 seconds', '10 seconds'", 1)
	rollup := "AS SELECT window.start AS s, id, max(n) AS n FROM STREAM t0 WATERMARK s DELAY OF INTERVAL 0 SECONDS " +
		"GROUP BY window(s, '20 seconds'), id"
	agreesWithLevel3(t, sample.Count(t, uint64(3)), func(r *ageRig, random *rand.Rand) {
		for range random.IntN(8) {
			bus, n := random.IntN(140), random.Int64N(10)
			if random.IntN(12) == 0 {
				bus, n = 0, 1<<62 // the second one overflows
			}
			r.read(bus, max(ageStart, r.in.Time-random.Int64N(120*ageSecond)), n)
		}
		r.pass(ageSecond)
		r.drive(random.IntN(3) / 2)
	}, append(ageWindows, "OPTIONS (mode 'update') "+ageWindows[2], lists, uneven, rollup)...)
}

func TestUpdatedViewsAgreeWithRecomputedOnes(t *testing.T) {
	agreesWithLevel3(t, 3, func(r *ageRig, random *rand.Rand) {
		if random.IntN(10) == 0 {
			kinds := column.NewBatch(r.e.Schema("kinds"), 0)
			for label := range int64(5) {
				kinds.AppendRow(column.I64(random.Int64N(4)), column.I64(label))
			}
			r.must(r.e.LoadTable("kinds", r.in.Index, kinds))
		}
		for range random.IntN(4) {
			r.read(random.IntN(15), r.in.Time-random.Int64N(30)*ageSecond, random.Int64N(10))
		}
		r.pass((1 + random.Int64N(9)) * ageSecond)
	}, ageLatest, agePositions,
		"AS SELECT id, 10 DIV n AS fails, label FROM kinds JOIN STREAM t0 ON n % 4 = kind WHERE n < 8",
		"AS SELECT id, n FROM STREAM t0 WHERE n NOT IN (SELECT kind FROM kinds) AND now() - INTERVAL 1 MINUTE <= time",
		"AS SELECT id FROM STREAM t0 WHERE time < now() - INTERVAL 20 SECONDS",
		"AS SELECT n, label FROM STREAM t0 JOIN kinds ON n = kind")
}

func TestWindowsThatCannotCloseGetAWarning(t *testing.T) {
	for time, warned := range map[string]bool{"session_window.start": false, "min(time)": false, "max_by(time, n)": false,
		"max(time - n * INTERVAL 1 SECOND)": true} {
		r := newAgeRig(t, Level, 1,
			"AS SELECT id, "+time+" AS at"+ageFrom+"GROUP BY session_window(time, '5 seconds'), id",
			"AS SELECT count(*) AS n FROM STREAM t0 WATERMARK at DELAY OF INTERVAL 1 SECOND GROUP BY window(at, '1 minute')")
		r.drive(1)
		r.pass(120 * ageSecond)
		if t1 := r.e.cat.find("t1"); t1.LacksBound != warned || (t1.results.Len() == 0) != warned {
			t.Errorf("%s: %d rows, notes %q", time, t1.results.Len(), t1.BoundNotes())
		}
	}
}

func TestAViewIsRecomputedOncePerCutoffAndSilentBus(t *testing.T) {
	const buses, silent, steps = 2000, 3, 60
	r := newAgeRig(t, Level, buses, strings.Replace(ageLatest, "90 seconds", "15 minutes", 1),
		strings.Replace(agePositions, "1 MINUTE", "5 MINUTES", 1))
	r.drive(1)
	whole := 0
	for step := range steps {
		if step < silent {
			r.leave()
		}
		if r.work("t1", func() { r.pass(10 * ageSecond) }).RowsRecomputed > 0 {
			whole++
		}
		for bus := len(r.behind); bus < buses; bus++ {
			r.read(bus, r.in.Time-ageSecond, 1)
		}
		r.pass(0)
	}
	if whole < silent || whole > silent+2 {
		t.Errorf("recomputed %d times in ten minutes", whole)
	}
}
