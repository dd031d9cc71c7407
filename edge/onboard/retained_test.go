package onboard

import (
	"testing"
	"time"

	"signalbox/engine/alert"
)

func TestEndedAlertsAreRepublishedAfterARestart(t *testing.T) {
	onBus(t, func(b *bus) {
		const resolves, pendingAgain = "from: door, expr: n > 5", "from: door, expr: n > 0, for: 2s"
		b.declare(resolves, pendingAgain, "from: door, expr: n >= 0")
		for _, n := range []int64{9, 9, 9, 0, 1, 0} {
			b.read(n)
		}
		b.declare(resolves, pendingAgain)
		for range 2 {
			b.stop()
			b.retained = nil
			b.restart()
			if b.read(); len(b.retained) != 3 {
				t.Fatalf("%+v", b.retained)
			}
			for _, a := range b.retained {
				if a.State != alert.Resolved {
					t.Errorf("%+v", a)
				}
			}
		}
	})
}

func TestForPausesWhileThePowerIsOff(t *testing.T) {
	for _, off := range []time.Duration{10 * time.Second, 8 * time.Hour} {
		onBus(t, func(b *bus) {
			b.declare("from: door, expr: n > 0, for: 5s")
			b.read(1)
			b.read(1)
			b.stop()
			time.Sleep(off)
			b.restart()
			b.read()
			b.read(1)
			b.expect("R0 pending", "")
			for range 3 {
				b.read(1)
			}
			b.expect("R0 pending, R0 firing", "")
		})
	}
}
