package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/engine"
)

const expiringLatest = "OPTIONS (state_ttl '3 minutes') AS " +
	"SELECT bus, max(time) AS time, max_by(n, time) AS n FROM STREAM door ~ GROUP BY bus"

func TestAlertsOfAStuckClockOutliveTheTTL(t *testing.T) {
	for _, gateway := range []bool{false, true} {
		w := newNetwork(t, engine.Level, 2, declare("latest", expiringLatest)+
			declare("once", "AS SELECT time, bus, n FROM STREAM door ~ DEDUP BY (bus, time)"))
		const rule = ", by: [bus], expr: n >= 60, resolve: n < 50, keep_firing_for: 2s}"
		w.entry(rulesItem("groups: [{name: g, rules: [{alert: Direct, from: door" + rule +
			", {alert: Latest, from: latest" + rule + ", {alert: Once, from: once" + rule + "]}]"))
		l, frozen := w.links[0], w.clock
		send := func(n int64, times int) {
			for i := range int64(times) {
				if !gateway { // whose other devices advance its frontier
					l.slow = w.clock - frozen
				}
				l.live = append(l.live, sample{"door", "x", frozen, n + i%2})
				w.pass(1)
				w.clock += 19 * second
			}
		}
		for range 2 { // each takes over two hours
			w.alerts = nil
			send(1, 200)
			send(70, 200)
			send(1, 3)
			if fmt.Sprint(w.alerts) != "[Direct firing Latest firing Direct resolved Latest resolved]" {
				t.Errorf("gateway %v: %v", gateway, w.alerts)
			}
		}
		status := w.twin.Status()
		notices := fmt.Sprint(status.ClockNotices())
		if !strings.Contains(notices, `"bus=x"`) || !strings.HasSuffix(notices, "may miss it: g/Once]") {
			t.Errorf("gateway %v: %s", gateway, notices)
		}
		w.pass(310)
		if stuck := w.twin.Status().StuckClocks; len(stuck) > 0 || len(w.rows["latest"]) > 0 {
			t.Errorf("after its last reading: %v, %v", stuck, w.rows["latest"])
		}
	}
}

func TestARepeatedReadingStillExpires(t *testing.T) {
	w := newNetwork(t, engine.Level, 2, declare("latest", expiringLatest))
	w.readFrozen(w.links[0], 1, 200)
	if stuck := w.twin.Status().StuckClocks; len(stuck) > 0 || len(w.rows["latest"]) > 0 {
		t.Errorf("%v, %v", stuck, w.rows["latest"])
	}
}
