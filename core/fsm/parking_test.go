package fsm_test

import (
	"fmt"
	"testing"

	"signalbox/core/fsm"
	"signalbox/engine"
)

func (w *network) provisional(table string) (n int) {
	for _, row := range w.rows[table] {
		if !row.final {
			n++
		}
	}
	return n
}

func TestParkingWithoutASignOff(t *testing.T) {
	const sums = "AS SELECT sum(n) AS n FROM STREAM door ~ GROUP BY window(time, '20 seconds')"
	for name, c := range map[string]struct {
		last   int64
		then   func(*network)
		status string
	}{
		"operator":  {5, func(w *network) { w.entry(fsm.ParkItem("b0")) }, "parked: parked by an operator"},
		"condition": {0, func(*network) {}, "parked: silent after a reading that met parked_when"},
		"NULL":      {9, func(*network) {}, "parked"},
		"driving":   {5, func(*network) {}, "offline"},
		"edited":    {0, func(w *network) { w.redeclareDoor("") }, "offline"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newNetwork(t, engine.Level, 2, declare("q", sums))
			w.redeclareDoor(", parked_when 'nullif(n, 9) = 0'")
			w.entry(rulesItem("groups: [{name: g, rules: [{alert: Silent, from: door, by: [bus], absent_for: 60s}]}]"))
			l := w.links[0]
			w.read(l, 0)
			w.read(l, c.last)
			w.expectAgent("live")
			l.down = true
			c.then(w)
			w.read(l, 100)
			w.pass(150)
			w.expectAgent(c.status)
			if parked := c.status != "offline"; parked != (w.provisional("q") == 0) || parked != (len(w.alerts) == 0) {
				t.Errorf("rows %v, alerts %v", w.rows["q"], w.alerts)
			}
			l.down = false // its link has survived: there is no Hello
			w.pass(12)
			w.expectAgent("live: .")
			w.expect("q", fmt.Sprintf(`{"n":%d}`, 100+c.last))
			l.down = true
			w.pass(40)
			w.expectAgent("offline")
		})
	}
}

func TestABacklogIsNotTheLastReading(t *testing.T) {
	w := newNetwork(t, engine.Level, 1, "")
	w.redeclareDoor(", parked_when 'n = 0'")
	l := w.links[0]
	l.down = true
	w.read(l, 0)
	w.reconnect(l)
	w.read(l, 5)
	l.down = true
	w.pass(40)
	w.expectAgent("offline")
}
