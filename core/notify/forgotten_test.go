package notify_test

import (
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/engine/alert"
)

// The receiver is down while two devices are forgotten. It knows of one of their alerts, which it must see end.
func TestAReceiverHearsOnlyTheEndOfAForgottenAlert(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, boss)
		w.value = "140"
		w.leads(func() {
			w.turns(alert.Firing, "told")
			time.Sleep(time.Minute)
			w.expect("TooWarm: told")

			w.set(func() { w.code = 503 })
			w.turns(alert.Firing, "other")
			time.Sleep(10 * time.Minute)
			w.turns(alert.Firing, "untold")
			w.why = "it was forgotten"
			w.turns(alert.Resolved, "told", "untold")
			w.turns(alert.Inactive, "told", "untold")
			w.set(func() { w.code = 0 })
			time.Sleep(time.Hour)

			heard := map[string]string{}
			for _, m := range w.take() {
				for _, a := range m.Alerts {
					heard[a.Labels["freezer"]] += a.Status + " " + a.Value
				}
			}
			if len(heard) != 2 || heard["told"] != "resolved " || heard["other"] != "firing 140" {
				t.Errorf("the receiver heard %q", heard)
			}
		})
	})
}
