package engine_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
)

const tripsSQL = `CREATE STREAM door (time TIMESTAMP, bus STRING, n BIGINT);
CREATE STREAMING TABLE trips AS SELECT session_window.start AS start, bus, sum(n) AS n
  FROM STREAM door WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY session_window(time, '8 seconds'), bus;
CREATE STREAMING TABLE busy AS SELECT * FROM STREAM trips WHERE n > 1;
CREATE STREAMING TABLE totals AS SELECT bus, count(*) AS trips, sum(n) AS n, min(n) AS least FROM STREAM trips GROUP BY bus;
CREATE STREAMING TABLE busy_total AS SELECT count(*) AS trips, sum(n) AS n FROM STREAM busy;
CREATE STREAMING TABLE minutes OPTIONS (mode 'update') AS SELECT window.start AS start, count(*) AS trips, sum(n) AS n
  FROM STREAM trips WATERMARK start DELAY OF INTERVAL 1 HOUR GROUP BY window(start, '1 minute');
CREATE STREAMING TABLE running AS SELECT start, sum(n) OVER (PARTITION BY bus ORDER BY start) AS n FROM STREAM trips`

// tripFleet drives one bus through trips and tunnels, beside another that is always connected.
type tripFleet struct {
	*engine.Engine
	t     *testing.T
	index uint64
	now   int64
}

func newTripFleet(t *testing.T, level int) *tripFleet {
	opt := engine.DefaultOptions()
	opt.Level = level
	opt.DefaultLateness = 24 * 3600 * second
	f := &tripFleet{Engine: engine.New(opt), t: t, now: 1_700_000_040 * second}
	if err := f.Execute(tripsSQL); err != nil {
		t.Fatal(err)
	}
	return f
}

// step applies an entry in which the bus has sent everything before low, and n passengers board at that time.
func (f *tripFleet) step(low, n int64) {
	f.index++
	certified := engine.Certified{Stream: "door", LowWater: f.now, AgentsComplete: 2, AgentsExpected: 2}
	if low < f.now {
		certified.AgentsComplete = 1
		certified.Behind = []engine.Behind{{Agent: "b1", Reason: "offline", Low: low}}
	}
	in := &engine.Input{Index: f.index, Time: f.now, Certified: []engine.Certified{certified}}
	if feature.At(f.Level()).Has(feature.DeviceWatermarks) {
		in.Frontiers = []engine.Frontier{{Stream: "door", Agent: "b1", Low: low}}
	}
	if n > 0 {
		rows := column.NewBatch(f.Schema("door"), 1)
		rows.AppendRow(column.I64(low), column.Str("b1"), column.I64(n))
		in.Batches = []engine.StreamBatch{{Stream: "door", Rows: rows, Origin: engine.Origin{Agent: "b1", Seq: f.index}}}
	}
	apply(f.t, f.Engine, in)
}

// trip boards 40 and 2 passengers. If inTunnel is given, it runs while the second reading is held up.
func (f *tripFleet) trip(inTunnel func()) {
	start := f.now
	f.step(start, 40)
	f.now += second
	if inTunnel != nil {
		for range 3 {
			f.now += 20 * second
			f.step(start, 0)
		}
		inTunnel()
	}
	f.step(start+second, 2)
	for f.now < start+300*second {
		f.now += 20 * second
		f.step(f.now, 0)
	}
}

func (f *tripFleet) restart() {
	opt := engine.DefaultOptions()
	opt.DefaultLateness = 24 * 3600 * second
	var err error
	if f.Engine, err = engine.Restore(bytes.NewReader(goldenBytes(f.t, f.Engine)), opt); err != nil {
		f.t.Fatal(err)
	}
}

func (f *tripFleet) table(name string) *engine.TableInfo {
	all := f.Tables()
	return &all[slices.IndexFunc(all, func(t engine.TableInfo) bool { return t.Name == name })]
}

func TestUpgradedReadersCountAReplacedSessionOnce(t *testing.T) {
	for _, levels := range [][]int{{1}, {2}, {2, 3}, {3}} {
		t.Run(fmt.Sprint(levels), func(t *testing.T) {
			f := newTripFleet(t, levels[0])
			f.Raise(slices.Max(levels))
			f.trip(nil)
			f.Raise(engine.Level)
			f.trip(func() {})
			f.trip(f.restart)
			for _, check := range []string{
				"count(*) = 3 AND sum(n) = 126 FROM trips",
				"trips = 3 AND n = 126 AND least = 42 FROM totals",
				"trips = 3 AND n = 126 FROM busy_total",
				"sum(trips) = 3 AND sum(n) = 126 FROM minutes",
				"count(*) = 3 AND max(n) = 126 FROM running",
			} {
				if b, err := f.Query("SELECT " + check); err != nil || b.Len != 1 || b.Cols[0].I64[0] != 1 {
					t.Errorf("does not hold: %s (%v)", check, err)
				}
			}
			if n := f.table("totals").IgnoredRevisions(); n != 0 {
				t.Errorf("%d revisions were ignored", n)
			}
			if p, err := f.Plan(ddl.Change{SQL: []ddl.File{{Text: tripsSQL}}}); err != nil || !p.Empty() {
				t.Errorf("the same file changes something: %+v, %v", p, err)
			}
			trips := f.table("trips")
			if trips.Changelog != plan.UpsertUntilFinal || trips.WasAppendOnly != (levels[0] < 3) {
				t.Errorf("changelog %v, layout of an append-only table: %v", trips.Changelog, trips.WasAppendOnly)
			}
		})
	}
}

func TestATotalThatCountedASessionTwiceIsReported(t *testing.T) {
	for _, upgradeInTunnel := range []bool{false, true} {
		f := newTripFleet(t, 2)
		f.Raise(3)
		f.trip(func() {
			if upgradeInTunnel {
				f.Raise(engine.Level)
			}
		})
		f.Raise(engine.Level)
		f.restart()
		if n := f.table("totals").IgnoredRevisions(); n != 1 {
			t.Errorf("upgrade in the tunnel: %v: %d ignored revisions, want 1", upgradeInTunnel, n)
		}
	}
}

func TestAnUpgradedTableKeepsItsLayoutThroughAnEdit(t *testing.T) {
	for name, change := range map[string]ddl.Change{
		"edit":    {SQL: []ddl.File{{Text: strings.Replace(tripsSQL, "trips AS", "trips OPTIONS (retention '1 year') AS", 1)}}},
		"refresh": {Anew: []string{"trips"}},
	} {
		f := newTripFleet(t, 2)
		f.Raise(engine.Level)
		p, err := f.Plan(change)
		if err != nil {
			t.Fatal(err)
		}
		if !f.table("trips").WasAppendOnly || !p.Next.Find("trips").WasAppendOnly {
			t.Errorf("the %s changes the layout of trips in the sinks", name)
		}
	}
}

// A query over revised rows keeps a saved state of its operators, which may be from before the last rise.
func TestAJoinOfRevisedRowsSurvivesEveryRise(t *testing.T) {
	const marked = "STREAM trips WATERMARK start DELAY OF INTERVAL 1 SECOND"
	f := newTripFleet(t, 1)
	if err := f.Execute("CREATE STREAMING TABLE pairs AS SELECT x.start, x.n + y.n AS n FROM " + marked + " AS x JOIN " +
		marked + " AS y ON x.bus = y.bus AND x.start = y.start"); err != nil {
		t.Fatal(err)
	}

	for level := feature.RevisedReaders.Level(); level <= engine.Level; level++ {
		f.Raise(level)
		f.trip(func() {})
	}
	if b, err := f.Query("SELECT count(*) > 0 AND min(n) = 84 FROM pairs"); err != nil || b.Cols[0].I64[0] != 1 {
		t.Errorf("pairs lacks a revision (%v)", err)
	}
}
