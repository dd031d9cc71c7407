package onboard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
	"signalbox/sinks"
)

const pipeline = `
CREATE STREAM door (time TIMESTAMP, bus STRING, n BIGINT) OPTIONS (key 'bus');
CREATE STREAMING TABLE load AS SELECT time, bus, sum(n) OVER (PARTITION BY bus ORDER BY time) AS n
  FROM STREAM door WATERMARK time DELAY OF INTERVAL 2 SECONDS;
CREATE STREAMING TABLE busy AS SELECT window.end AS time, bus, sum(n) AS n
  FROM STREAM door WATERMARK time DELAY OF INTERVAL 2 SECONDS GROUP BY window(time, '5 seconds'), bus;
CREATE STREAMING TABLE total AS SELECT bus, max(time) AS time, sum(n) AS n FROM STREAM door GROUP BY bus;
CREATE STREAMING TABLE daily AS SELECT bus, date(time) AS day, max(time) AS time, sum(n) AS n FROM STREAM door GROUP BY 1, 2;
CREATE STREAMING TABLE untimed AS SELECT bus, sum(n) AS n FROM STREAM door GROUP BY bus;
CREATE STREAMING TABLE above AS SELECT d.time, bus, d.n + t.n AS n FROM STREAM door d JOIN total t USING (bus);
CREATE STREAMING TABLE again AS SELECT bus, max(time) AS time, sum(n) AS n FROM STREAM total GROUP BY bus;`

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// bus runs rules on virtual time, beside an engine with the core's options that gets the same readings.
type bus struct {
	*Runner
	t               *testing.T
	dir             string
	stop            func()
	retained        []alert.Active
	brokerDown      bool
	published, want []alert.Transition
	core            *engine.Engine
	index           uint64
}

func (b *bus) Write(_ context.Context, batches []sinks.Batch, _ uint64) error {
	if b.brokerDown {
		return errors.New("no broker")
	}
	b.published = append(b.published, batches[0].Alerts...)
	return nil
}

func (b *bus) Remind(_ context.Context, states []alert.Active) error {
	b.retained = states
	return nil
}

func (*bus) Close() error { return nil }

func onBus(t *testing.T, test func(*bus)) {
	bubble.Test(t, func(t *testing.T) {
		b := &bus{t: t, dir: t.TempDir(), stop: func() {}, core: engine.New(engine.DefaultOptions())}
		b.restart()
		defer func() { b.stop() }()
		test(b)
	})
}

func (b *bus) Connection() uint64 { return 0 }

func (b *bus) restart() {
	b.stop()
	b.Runner = Open(Options{Agent: "b1", Dir: b.dir, Publisher: b, Log: slog.New(slog.DiscardHandler)})
	ctx, cancel := context.WithCancel(b.t.Context())
	go b.Run(ctx)
	b.stop = func() { cancel(); synctest.Wait() }
	synctest.Wait()
}

func (b *bus) declare(rules ...string) {
	text := "groups:\n- name: g\n  rules:\n"
	for i, r := range rules {
		text += fmt.Sprintf("  - {alert: R%d, by: [bus], on_board: true, %s}\n", i, r)
	}
	must(0, must(b.core.Plan(ddl.Change{SQL: []ddl.File{{Text: pipeline}}, Rules: []ddl.File{{Text: text}}, Prune: true})).Commit())
	b.Follow(b.core.Level())
	must(0, b.Install(b.t.Context(), text, must(b.core.OnBoard().Encode())))
	synctest.Wait()
}

// read lets a second pass and takes its readings.
func (b *bus) read(values ...int64) {
	time.Sleep(time.Second)
	now := time.Now()
	rows := column.NewBatch(&column.Schema{Name: "door", Fields: []column.Field{{Name: "time", Type: column.Of(column.Timestamp)},
		{Name: "bus", Type: column.Of(column.String)}, {Name: "n", Type: column.Of(column.BigInt)}}}, 0)
	for _, n := range values {
		rows.AppendRow(column.I64(now.UnixMicro()), column.Str("b1"), column.I64(n))
	}
	in := Input{Clock: now.UnixNano(), Others: now.UnixNano(), Readings: rows.Len}
	if rows.Len > 0 {
		in.Batch = must(wire.AppendBatch(nil, &wire.Batch{Received: in.Clock, Frames: [][]byte{must(wire.EncodeFrame(nil, rows))}}))
	}
	b.Feed(in)
	synctest.Wait()
	b.index++
	b.want = append(b.want, must(b.core.Apply(&engine.Input{Index: b.index, Time: now.UnixMicro(), Clock: now.UnixMicro(),
		Batches:   []engine.StreamBatch{{Stream: "door", Rows: rows}},
		Certified: []engine.Certified{{Stream: "door", LowWater: now.UnixMicro()}}})).Alerts...)
}

func (b *bus) expect(transitions, problem string) {
	b.t.Helper()
	var got []string
	for _, x := range b.published {
		got = append(got, x.Rule+" "+string(x.To))
	}
	if s := b.Status(); strings.Join(got, ", ") != transitions || !strings.Contains(s.Problem, problem) {
		b.t.Errorf("%v, problem %q; want %s, %q", got, s.Problem, transitions, problem)
	}
}

func TestRestartsAndBrokerOutagesChangeNoTransition(t *testing.T) {
	onBus(t, func(b *bus) {
		b.declare("from: door, expr: n > 0, for: 2s", "from: door, absent_for: 2s", "from: load, expr: n % 3 = 0",
			"from: busy, expr: n > 3", "from: above, expr: n % 4 = 0", "from: again, expr: n % 5 = 0")
		random := rand.New(rand.NewPCG(1, 1))
		for range 300 {
			b.read([]int64{random.Int64N(9) - 3}[:random.IntN(2)]...)
			if random.IntN(15) == 0 {
				b.stop()
				torn := append(must(os.ReadFile(b.journal.path)), framed([]byte("a record"))[:random.IntN(15)]...)
				must(0, os.WriteFile(b.journal.path, torn, 0o600))
				b.brokerDown = random.IntN(2) == 0
				b.restart()
			}
		}
		b.stop()
		b.brokerDown = false
		b.restart()
		if b.read(); len(b.want) < 200 || !reflect.DeepEqual(b.published, b.want) {
			t.Errorf("%d transitions differ from the core's %d: %s", len(b.published), len(b.want), b.Status().Problem)
		}
	})
}

const full = "from: total, expr: n >= 60"

func TestEditsKeepStateAndRemovalResolves(t *testing.T) {
	onBus(t, func(b *bus) {
		b.declare("from: total, expr: n >= 100")
		b.read(40)
		b.declare(full, "from: again, expr: n >= 60")
		if b.Install(b.t.Context(), "bad", []byte{1, 2, 3}) == nil {
			t.Error("garbage is installed")
		}
		b.read(30)
		b.declare()
		b.expect("R0 firing, R1 firing, R0 resolved, R1 resolved", "")
	})
}

func TestACostlyRuleIsSuspendedAlone(t *testing.T) {
	onBus(t, func(b *bus) {
		b.declare(full, `from: door, expr: "size(sequence(1, n * 100000)) < 0"`)
		b.core = engine.New(engine.Options{})
		b.read(slices.Repeat([]int64{1}, 1000)...)
		b.restart()
		b.read(-1000)
		b.expect("R0 firing, R0 resolved", "g/R1 is suspended")
	})
}

func TestAPanicLosesOnlyItsInput(t *testing.T) {
	onBus(t, func(b *bus) {
		b.declare(full)
		b.read(40)
		b.queue <- func() { b.state.buffers[0] = nil } // a planted bug
		b.read(5)
		b.read(20)
		b.expect("R0 firing", "internal error")
	})
}

func TestAPanicInATableSuspendsItAlone(t *testing.T) {
	original := limits
	t.Cleanup(func() { limits = original })
	limits.ResultRows = 1
	limits.Evicted = func(table string, _ *column.Batch, _ []engine.RowID, _ []uint32) {
		if table == "above" {
			panic("a planted bug")
		}
	}
	onBus(t, func(b *bus) {
		b.declare(full, "from: above, expr: n < 0")
		b.read(40)
		b.read(5, 5, 10) // these count exactly once, although their first evaluation panics
		b.expect("R0 firing", "above is suspended")
		b.restart()
		b.read(-1)
		b.expect("R0 firing, R0 resolved", "above is suspended")
	})
}

func TestRulesOutliveACorruptJournal(t *testing.T) {
	onBus(t, func(b *bus) {
		b.declare(full)
		b.stop()
		must(0, os.WriteFile(b.journal.path, make([]byte, 100), 0o600))
		b.restart()
		b.read(60)
		b.expect("R0 firing", "state was lost")
	})
}

func TestFeedNeverWaits(t *testing.T) {
	onBus(t, func(b *bus) {
		stuck := make(chan struct{})
		defer close(stuck)
		b.queue <- func() { <-stuck }
		synctest.Wait()
		for range maxQueued + 7 {
			b.Feed(Input{Readings: 1})
		}
		if b.expect("", "cannot keep up"); b.Status().Skipped != 7 {
			t.Errorf("%+v", b.Status())
		}
	})
}

func TestANightRaisesNoAbsenceAlert(t *testing.T) {
	onBus(t, func(b *bus) {
		b.declare("from: door, absent_for: 3s")
		b.read(1)
		b.stop()
		time.Sleep(8 * time.Hour)
		b.restart()
		for range 5 {
			b.expect("", "")
			b.read()
		}
		b.expect("R0 no-data", "")
	})
}

func TestAWrongClockDoesNotBlindTheTables(t *testing.T) {
	onBus(t, func(b *bus) {
		b.declare("from: load, expr: n >= 60")
		future := time.Now().AddDate(10, 0, 0).UnixNano()
		b.Feed(Input{Clock: future, Others: future})
		b.restart()
		for range 5 {
			b.read(60)
		}
		b.expect("R0 firing", "")
	})
}

func TestStateOutlivesABootWithoutTheTime(t *testing.T) {
	onBus(t, func(b *bus) {
		b.declare(full)
		b.read(40)
		b.restart()
		b.Feed(Input{Clock: int64(time.Minute)})
		b.read(20)
		b.expect("R0 firing", "")
	})
}

func TestABrokerThatReturnsGetsTheNewestTransitionsAndStates(t *testing.T) {
	onBus(t, func(b *bus) {
		b.declare("from: door, expr: n > 0")
		b.stop()
		b.brokerDown = true
		b.restart()
		b.read(slices.Repeat([]int64{0, 1}, 503)...)
		dropped := b.Status().Dropped
		b.stop()
		b.brokerDown, b.retained = false, nil
		b.restart()
		b.read()
		b.read()
		if b.stop(); dropped != 5 || !reflect.DeepEqual(b.published, b.want[5:]) || len(b.retained) != 1 {
			t.Errorf("%d published, %d dropped, %d retained", len(b.published), dropped, len(b.retained))
		}
	})
}

func TestStoredStateFollowsTheLevelOfTheCluster(t *testing.T) {
	onBus(t, func(b *bus) {
		b.core = engine.New(engine.Options{Level: 3})
		b.declare(full)
		for _, c := range []struct{ told, want int }{{3, 3}, {4, 4}, {3, 4}, {engine.Level + 1, engine.Level}} {
			b.Follow(c.told)
			b.read(15)
			b.restart()
			if got := b.state.engine.Level(); got != c.want {
				t.Errorf("%+v: restored at level %d", c, got)
			}
		}
		b.expect("R0 firing", "")
	})
}

func TestADailyTotalGoesOnWhenTheLevelRises(t *testing.T) {
	onBus(t, func(b *bus) {
		b.core = engine.New(engine.Options{Level: feature.ImpliedWatermarks.Level() - 1})
		b.declare("from: daily, expr: n >= 60")
		b.read(40)

		b.Follow(engine.Level)
		b.read(10)
		b.restart()
		b.read(10)
		b.read(-30)
		b.expect("R0 firing, R0 resolved", "")
	})
}

// A rule on a table without a time needs a higher level than that at which a new agent begins.
func TestANewAgentTakesTheRulesOfItsCluster(t *testing.T) {
	onBus(t, func(b *bus) {
		b.declare("from: untimed, expr: n >= 60")
		b.read(60)
		b.expect("R0 firing", "")
	})
}
