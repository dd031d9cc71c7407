package edge

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/wire"
)

// offer gives an agent a whole configuration, and returns the outcome.
func offer(t *testing.T, a *Agent, version, text string) (r wire.Rollout) {
	var body bytes.Buffer
	w := zlib.NewWriter(&body)
	fmt.Fprint(w, text)
	w.Close()
	a.post(func() {
		a.managed.takeChunk(&wire.Chunk{Version: version, Size: body.Len(), Data: body.Bytes()})
	})
	until(t, "the outcome of "+version, func() bool {
		r = a.Status().Config
		return r.Effective == r.Desired || r.Error != ""
	})
	return r
}

func TestSwitchingOverlappingTopicsCountsOnce(t *testing.T) {
	suite.Part(t, "mqtt")
	for _, copies := range []bool{true, false} {
		addr, _ := mosquitto(t, devservices.FreePort(t), fmt.Sprint("allow_duplicate_messages ", copies), "max_queued_messages 0")
		core := newFakeCore(t)
		cfg := testConfig(t, addr, core.addr())
		cfg.Managed = true
		a, stop := start(t, cfg)
		var over atomic.Bool
		publish, sent := publisher(t, addr), make(chan int, 1)
		go func() {
			n := 0
			for ; !over.Load(); n++ {
				publish("lp/bus", fmt.Sprintf("bus v=%di %d", n, 1000+n))
			}
			sent <- n
		}()
		for i := range 30 {
			topic := []string{"lp/+", "+/bus", "lp/#"}[i%3]
			if r := offer(t, a, fmt.Sprint(i), "mappings: [{topic: '"+topic+"'}]"); r.Error != "" {
				t.Error(r.Error)
			}
		}
		over.Store(true)
		n := <-sent
		publish("lp/bus", "last v=1i 1000")
		core.wait("the last reading", func() bool { return strings.Contains(strings.Join(core.rows, ""), "last") })
		if stop(); a.Status().Shipped != uint64(n+1) || a.intake.broker.Stats().Connects != 1 {
			t.Errorf("copies %v: %d of %d readings: %+v", copies, a.Status().Shipped, n+1, a.intake.broker.Stats())
		}
		t.Logf("%d readings, %d copies", n, a.intake.broker.Stats().Copies)
	}
}

func TestAVersionThatIsNotTakenChangesNothing(t *testing.T) {
	suite.Part(t, "mqtt")
	for _, managed := range []bool{true, false} {
		addr, _ := mosquitto(t, devservices.FreePort(t))
		core := newFakeCore(t)
		cfg := testConfig(t, addr, core.addr())
		cfg.Managed = managed
		if err := os.Mkdir(filepath.Join(cfg.DataDir, "central.json"), 0o700); err != nil { // so it cannot be stored
			t.Fatal(err)
		}
		a, _ := start(t, cfg)
		if r := offer(t, a, "v", "mappings: [{topic: other}]"); r.Effective != "" || (r.Error != "") != managed {
			t.Errorf("managed %v: %+v", managed, r)
		}
		publish := publisher(t, addr)
		publish("other", "other v=1i 1000")
		publish("lp/bus", "bus v=1i 1000")
		core.wait("only the mapped reading", func() bool { return len(core.rows) == 1 && strings.Contains(core.rows[0], "bus") })
	}
}

func TestStoppingSendsWhatLingers(t *testing.T) {
	suite.Part(t, "mqtt")
	addr, _ := mosquitto(t, devservices.FreePort(t))
	cfg := testConfig(t, addr, newFakeCore(t).addr())
	cfg.Linger, cfg.ParkOnStop = time.Hour, true
	a, stop := start(t, cfg)
	publisher(t, addr)("lp/bus", "bus v=1i 1000")
	until(t, "the reading lingers", func() bool { return a.Status().InFlight == 1 })
	if stop(); a.Status().Shipped != 1 {
		t.Errorf("%+v", a.Status())
	}
}

func TestTrafficIsCountedByMonthAcrossRestarts(t *testing.T) {
	dir, day := t.TempDir(), time.Date(2026, 12, 30, 23, 0, 0, 0, time.UTC)
	for i, want := range []uint64{100, 200, 100} {
		var counter traffic
		if err := counter.open(dir); err != nil {
			t.Fatal(err)
		}
		counter.forMonth(day.AddDate(0, 0, i))
		if got, err := counter.add(100, 0).Sent, counter.save(); got != want || err != nil {
			t.Errorf("day %d: %d bytes, %v", i, got, err)
		}
	}
}

func TestDroppingTheConfigReturnsToTheLocalFile(t *testing.T) {
	suite.Part(t, "mqtt")
	addr, _ := mosquitto(t, devservices.FreePort(t))
	core := newFakeCore(t)
	cfg := testConfig(t, addr, core.addr())
	cfg.Managed = true
	a, _ := start(t, cfg)
	publish := publisher(t, addr)
	offer(t, a, "v", "mappings: [{topic: central}]")
	publish("central", "bus v=1i 1000")
	core.wait("the central topic", func() bool { return len(core.rows) == 1 })
	if r := offer(t, a, "", ""); r != (wire.Rollout{}) {
		t.Fatalf("%+v", r)
	}
	publish("lp/bus", "bus v=2i 2000")
	core.wait("the local topic", func() bool { return len(core.rows) == 2 })
}
