package fsm_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/internal/condition"
)

func (w *network) signOff(l *link, how wire.Stop) {
	l.down = true
	w.entry(fsm.ReportItem(l.name, [16]byte{}, &wire.Report{Stop: how, Unsent: uint64(len(l.backlog))}))
}

func (w *network) reconnect(l *link) {
	l.down = false
	w.entry(fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: l.name, Install: [16]byte{1}, Epoch: 1, NextSeq: l.seq + 1}))
}

func TestOnlyAParkedAgentWithoutBacklogReleasesWindows(t *testing.T) {
	for _, c := range []struct {
		how     wire.Stop
		backlog []sample
		final   bool
		status  string
	}{
		{wire.Parked, nil, true, "parked: signed off with everything delivered"},
		{wire.Parked, make([]sample, 3), false, "parked: signed off with 3 readings"},
		{wire.Stopped, nil, false, "offline: stopped without parking"},
		{wire.Running, nil, false, "offline: did not sign off"},
	} {
		for _, agents := range []int{1, 2, 70} {
			w := newNetwork(t, 3, agents, declare("q", outageQueries["windows"]))
			l := w.links[0]
			w.read(l, 7)
			l.backlog = c.backlog
			w.signOff(l, c.how)
			w.pass(70)
			rows, a := slices.Collect(maps.Values(w.rows["q"])), w.twin.Status().Agents[0]
			if len(rows) != 1 || rows[0].final != c.final || !strings.HasPrefix(a.State+": "+a.Diagnosis.Reason, c.status) {
				t.Errorf("%q among %d: %v, %+v", c.status, agents, rows, a)
			}
			before := maps.Clone(w.rows["q"])
			w.reconnect(l)
			if w.pass(15); c.final && !maps.Equal(before, w.rows["q"]) {
				t.Errorf("its return emits a final window again: %v", w.rows["q"])
			}
		}
	}
}

func TestLateSignOffDoesNotParkTheNextProcess(t *testing.T) {
	w := newNetwork(t, 3, 1, "")
	late := fsm.ReportItem("b0", [16]byte{9}, &wire.Report{Stop: wire.Parked})
	apply(t, w.m, w.index+1, fsm.EncodeEntry(nil, fsm.Header{Clock: w.clock}, []fsm.Item{late}))
	if a := w.m.Status().Agents[0]; a.StateName() != "live" {
		t.Errorf("%+v", a)
	}
}

// A bus may start in a garage without a network, while the core still takes it for parked.
func TestBacklogAfterParkingChangesNoRow(t *testing.T) {
	tables := ""
	for name, query := range outageQueries {
		tables += declare(name, query)
	}
	run := func(parks bool) *network {
		w, data := newNetwork(t, 3, 2, tables), rand.New(rand.NewPCG(1, 1))
		for s := range 260 {
			switch l := w.links[0]; {
			case parks && s == 50:
				w.signOff(l, wire.Parked)
			case parks && s == 200:
				l.capacity = 20
				w.reconnect(l)
			}
			for i, l := range w.links {
				if off := i == 0 && s >= 50 && s < 120; !off && data.IntN(2) == 0 {
					for _, stream := range []string{"door", "gps", "keyless"} {
						l.live = append(l.live, sample{stream, l.name, w.clock - int64(i), data.Int64N(10)})
					}
				}
			}
			w.pass(1)
		}
		w.pass(70)
		return w
	}
	// Sessions across devices were final, and are not merged with those of the backlog.
	if wrong := differing(run(false), run(true)); !slices.Equal(wrong, []string{"shared"}) {
		t.Errorf("%v differ", wrong)
	}
}

func TestParkingPausesAbsenceAlerts(t *testing.T) {
	tables := declare("latest", "AS SELECT bus, max(time) AS time FROM STREAM door GROUP BY bus") +
		declare("windows", "AS SELECT bus, window.end AS time FROM STREAM door ~ GROUP BY window(time, '5 seconds'), bus")
	for _, from := range []string{"door", "latest", "windows"} {
		for agents := 1; agents <= 2; agents++ {
			w := newNetwork(t, 3, agents, tables)
			w.entry(rulesItem("groups: [{name: g, rules: [{alert: Silent, from: " + from + ", by: [bus], absent_for: 100s}]}]"))
			l := w.links[0]
			w.read(l, 1) // and then the sensor breaks
			for day, want := range []string{"[]", "[Silent no-data]"} {
				w.signOff(l, wire.Parked)
				w.pass(400)
				w.reconnect(l)
				if w.pass(70); fmt.Sprint(w.alerts) != want {
					t.Errorf("from %s with %d agents, day %d: %v", from, agents, day, w.alerts)
				}
			}
		}
	}
}

func TestAFiringAlertKeepsItsStateWhileParked(t *testing.T) {
	w := newNetwork(t, 3, 2, "")
	w.entry(fullRule("door"))
	l := w.links[0]
	w.read(l, 70)
	w.signOff(l, wire.Parked)
	w.pass(4000)
	w.reconnect(l)
	w.pass(20)
	if w.read(l, 0); fmt.Sprint(w.alerts) != "[Full firing Full resolved]" {
		t.Error(w.alerts)
	}
}

func TestDiagnosisOfALiveAgent(t *testing.T) {
	w := newNetwork(t, 3, 1, "")
	w.entry(rulesItem("groups: [{name: g, rules: [{alert: Full, from: door, by: [bus], expr: n > 1, on_board: true}]}]"))
	report := &wire.Report{Managed: true, Started: w.clock * 1000, Month: w.clock * 1000, BytesSent: 7}
	w.entry(fsm.ReportItem("b0", [16]byte{}, report))
	restored := func() fsm.Diagnosis { return w.twin.Status().Agents[0].Diagnosis }
	w.pass(610)
	if d := restored(); !strings.HasPrefix(d.Reason, "no message for 10 minutes") || d.Rules.Desired == "none" {
		t.Errorf("with a renamed topic: %+v", d)
	}
	w.read(w.links[0], 1)
	if d := restored(); d.Reason != "" || d.BytesSent != 7 || d != w.m.Status().Agents[0].Diagnosis {
		t.Errorf("after a reading: %+v", d)
	}
	w.clock += 32 * 86400 * second
	if w.pass(1); restored().BytesSent != 0 {
		t.Errorf("in the next month: %+v", restored())
	}
}

func TestALostSessionIsAReason(t *testing.T) {
	w := newNetwork(t, 4, 1, "")
	report := &wire.Report{SilentTopics: "a", Started: w.clock * 1000}
	report.AddHint(wire.LostSession)
	w.entry(fsm.ReportItem("b0", [16]byte{}, report))
	w.expectAgent("live: no message yet on a; " + wire.LostSession + ".")
}

func TestAHintIsANoticeAndNoProblem(t *testing.T) {
	for _, problem := range []string{"", "the spool is full"} {
		w := newNetwork(t, 4, 1, "")
		report := &wire.Report{Problem: problem, Started: w.clock * 1000}
		report.AddHint("set it; or do not")
		w.entry(fsm.ReportItem("b0", [16]byte{}, report))
		w.expectAgent("live: " + problem + ".")
		if s := w.twin.Status(); fmt.Sprint(notices(&s, condition.AgentHint)) != "[agent b0: set it; or do not]" {
			t.Errorf("%q", notices(&s, condition.AgentHint))
		}
	}
}
