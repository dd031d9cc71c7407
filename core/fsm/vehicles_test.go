package fsm_test

import (
	"strings"
	"testing"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
)

func (w *network) relaunch(l *link, session byte) {
	w.entry(fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: l.name, Install: [16]byte{1},
		Session: [16]byte{session}, Epoch: 1, Applied: l.seq, NextSeq: l.seq + 1}))
}

func TestPendingAlertWaitsOnlyForVehicles(t *testing.T) {
	parksOnStop := func(w *network) { w.entry(fsm.FactsItem("b0", fsm.AgentFacts{ParksOnStop: true})) }
	parkedWhen := func(stream string) func(*network) {
		return func(w *network) {
			w.entry(sqlItem("CREATE STREAM " + stream + " (time TIMESTAMP, bus STRING, n BIGINT) " +
				"OPTIONS (key 'bus', parked_when 'n = 0')"))
			w.links[0].live = []sample{{"gps", "b0", w.clock, 1}}
		}
	}
	signedOff := func(how wire.Stop) func(*network) {
		return func(w *network) {
			w.entry(fsm.ReportItem("b0", [16]byte{}, &wire.Report{Stop: how}))
			w.relaunch(w.links[0], 1)
		}
	}
	for name, c := range map[string]struct {
		declare func(*network)
		keys    string
		waits   bool
	}{
		"a shop":                        {func(*network) {}, "", false},
		"offline: wait":                 {func(*network) {}, ", offline: wait", true},
		"park_on_stop":                  {parksOnStop, "", true},
		"offline: fire":                 {parksOnStop, ", offline: fire", false},
		"parked_when":                   {parkedWhen("door"), "", true},
		"parked_when of another stream": {parkedWhen("gps"), "", true},
		"an older agent has parked":     {signedOff(wire.Parked), "", true},
		"an older agent has stopped":    {signedOff(wire.Stopped), "", false},
	} {
		w := newNetwork(t, engine.Level, 2, "")
		w.entry(editFull("expr: n >= 60, for: 20s" + c.keys))
		c.declare(w)
		w.drive(false, 70)
		w.links[0].down = true
		w.pass(78)
		early := w.fired
		if w.pass(5); early != 0 || (w.fired == 0) != c.waits {
			t.Errorf("%s: fired %d times before and %d after a minute past for", name, early, w.fired)
		}
	}
}

// The core and its agent lose power together, as with signalbox up.
func TestAlertAfterAPowerCutIsUnconfirmed(t *testing.T) {
	w := newNetwork(t, engine.Level, 1, "")
	w.entry(editFull("expr: n >= 60, for: 10m"))
	w.drive(false, 70)
	w.clock += 1200 * second
	w.relaunch(w.links[0], 1)
	w.drive(false, 10)
	w.expectAlerts("afterwards", "Full pending", "Full firing", "Full resolved")
	if reason := w.transitions[1].Reason; !strings.HasPrefix(reason, "unconfirmed") {
		t.Errorf("its reason is %q", reason)
	}
}
