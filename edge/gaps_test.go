package edge

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/edge/spool"
	"signalbox/edge/wire"
)

func TestDroppedReadingsAreReportedWithoutAnotherBacklog(t *testing.T) {
	t.Parallel()
	addr, _ := broker(t)
	core, publish := newFakeCore(t), publisher(t, addr)
	away := make(chan struct{})
	core.set(func() {
		core.greet = func(*wire.Hello) wire.Message { <-away; return nil }
	})
	cfg := testConfig(t, addr, core.addr())
	cfg.Spool.QuotaBytes, cfg.Spool.Policy = 1<<20, spool.DropNew
	cfg.LiveWindow = time.Millisecond
	a, _ := start(t, cfg)
	const readings = 60
	func() {
		defer close(away)
		for i := range readings {
			publish("lp/bus", fmt.Sprintf(`bus text="%d%s"`, i, strings.Repeat("x", 30000)))
		}
		until(t, "all readings", func() bool { return a.Status().Received == readings })
	}()
	core.wait("each reading as a row or in a gap", func() bool {
		lost := 0
		for _, b := range core.batches {
			for _, gap := range b.Gaps {
				lost += int(gap.Readings)
			}
		}
		return lost > 0 && len(core.rows)+lost == readings
	})
}
