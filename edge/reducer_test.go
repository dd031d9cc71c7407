package edge

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/edge/reduce"
	"signalbox/edge/wire"
)

func TestReduceThroughRestartsAndRemoval(t *testing.T) {
	t.Parallel()
	addr, _ := broker(t)
	core, publish := newFakeCore(t), publisher(t, addr)
	cfg := testConfig(t, addr, "127.0.0.1:1") // nobody tells the time
	cfg.IdleAfter, cfg.Mappings[0].Time.Clock = time.Hour, "keep"
	_, stop := start(t, cfg)
	stop()
	if _, err := os.Stat(reduceDir(cfg.DataDir)); err == nil {
		t.Error("an agent without reduce has a journal")
	}
	cfg.Reduce.SQL = `CREATE STREAM can (time TIMESTAMP, v BIGINT);
		CREATE STREAMING TABLE total AS SELECT window.start AS time, sum(v) AS v
		FROM STREAM can WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 minute')`
	at := time.Now().Add(-time.Hour).UnixNano()
	for range 2 {
		a, stop := start(t, cfg)
		publish("lp/a", fmt.Sprintf("can v=1i %d", at))
		publish("lp/a", fmt.Sprintf("can v=10i %d\ndoor v=1i %[1]d", at))
		until(t, "two samples", func() bool { return a.Status().Reduce.Samples == 2 })
		stop()
		cfg.Core = []string{core.addr()}
		at++
	}
	core.set(func() {
		for _, hb := range core.beats {
			if slices.ContainsFunc(hb.Frontiers, func(f wire.Frontier) bool { return f.Stream == "can" }) {
				t.Fatalf("the core is told of a stream that it does not get: %v", hb.Frontiers)
			}
		}
	})
	cfg.Reduce, cfg.IdleAfter = wire.Reduce{}, time.Millisecond
	start(t, cfg)
	publish("lp/a", "can v=100i")
	var got []string
	core.wait("the open window", func() bool {
		got = nil
		for _, row := range core.rows {
			fields := strings.Fields(row)
			got = append(got, fields[0]+" "+fields[2])
		}
		return len(got) >= 4
	})
	if slices.Sort(got); fmt.Sprint(got) != "[can v=100 door v=1 door v=1 total v=22]" {
		t.Error(got)
	}
}

func TestWatermarksStandStillAfterAPauseOfTheBroker(t *testing.T) {
	clock, contact := newClock(nil), brokerContact{}
	var held []time.Duration
	for _, second := range []time.Duration{0, 1, 2, 3, 20, 21, 22} {
		contact.heard(clock.began.Add(second * time.Second))
		if contact.limit(&clock) == noProgress {
			held = append(held, second)
		}
	}
	if !slices.Equal(held, []time.Duration{0, 1, 20, 21}) {
		t.Errorf("held at %d", held)
	}
}

func TestDeliveredReadingsMakeRoomForSamplesOnAFullDisk(t *testing.T) {
	t.Parallel()
	addr, _ := broker(t)
	core, publish := newFakeCore(t), publisher(t, addr)
	cfg := testConfig(t, addr, core.addr())
	cfg.Spool.SegmentBytes = 4096
	cfg.Reduce.SQL = "CREATE STREAM can (time TIMESTAMP); CREATE STREAMING TABLE t AS SELECT * FROM STREAM can"
	a, _ := start(t, cfg)
	kept := func() []string {
		names, _ := filepath.Glob(filepath.Join(cfg.DataDir, "spool", "*.kept"))
		return names
	}
	until(t, "two kept segments", func() bool {
		publish("lp/a", fmt.Sprintf(`door text="%s"`, strings.Repeat("x", 3000)))
		return len(kept()) > 1
	})
	oldest, tries := kept()[0], 0
	a.reducer.retryWhileDiskFull(func() error {
		if tries++; slices.Contains(kept(), oldest) && tries < 10 {
			return syscall.ENOSPC
		}
		return nil
	})
	if slices.Contains(kept(), oldest) {
		t.Error("samples wait for the room of delivered readings")
	}
}

func TestOnlyLastingMissesAreAProblem(t *testing.T) {
	var run missRun
	var shown []int
	for minute := range 20 {
		now := time.Unix(int64(minute)*60, 0)
		if minute == 0 || 5 <= minute && minute <= 9 {
			run.note(now)
		}
		if run.problem(now) != "" {
			shown = append(shown, minute)
		}
	}
	if !slices.Equal(shown, []int{8, 9, 10, 11}) {
		t.Errorf("shown in the minutes %d", shown)
	}
}

func TestLongWindowsNeedACoreThatKnowsHolds(t *testing.T) {
	holds := []wire.Hold{{Stream: "short", Micros: 12e6}, {Stream: "long", Micros: 62e6}}
	r := reducer{view: reduce.View{Holds: holds, Frontiers: []wire.Frontier{{Stream: "short"}, {Stream: "long"}}}}
	older, current := r.coreProblem(&link{}), r.coreProblem(&link{reductions: true})
	if !strings.Contains(older, "windows of long") || current != "" {
		t.Errorf("%q and %q", older, current)
	}
	if held := r.coreProblem(&link{reductions: true, level: 5}); held != older {
		t.Errorf("during an upgrade: %q", held)
	}
}

func TestOneLostSampleNotifiesWithItsTableAndDevice(t *testing.T) {
	at, r := time.Unix(1_800_000_000, 0), reducer{}
	r.view.Late = 2
	r.view.Losses = []reduce.Loss{{Table: "long_ago", Samples: 1},
		{Table: "sums", Devices: []string{"press"}, Samples: 1, First: at.UnixMicro(), Last: at.UnixMicro()}}
	const want = "reduce has lost samples; 1 came too late for table sums since 2027-01-15T08:00:00Z, " +
		"most recently from press"
	if c := r.conditions()[0]; c.Message != want || !c.Notifies(at) || c.Notifies(at.Add(2*time.Hour)) {
		t.Errorf("%+v", c)
	}
}
