package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/internal/condition"
)

// doorDelay is how many seconds the watermark of the stream door trails the clock.
func (w *network) doorDelay() int64 { return (w.clock - w.door().LowWater) / second }

func (w *network) door() fsm.StreamStatus {
	for _, s := range w.twin.Status().Streams {
		if s.Stream == "door" {
			return s
		}
	}
	return fsm.StreamStatus{}
}

// expectAgent compares the start of "state: reason." of the first agent.
func (w *network) expectAgent(want string) {
	w.t.Helper()
	a := w.twin.Status().Agents[0]
	if got := a.StateName() + ": " + a.Diagnosis.Reason + "."; !strings.HasPrefix(got, want) {
		w.t.Fatalf("after %d s the agent is %q, want %q", (w.clock-clockStart)/second, got, want)
	}
}

func (w *network) readFrozen(l *link, n int64, seconds int) {
	for range seconds {
		w.read(l, n)
		l.slow += second
	}
}

func (w *network) redeclareDoor(options string) {
	w.entry(sqlItem("CREATE STREAM door (time TIMESTAMP, bus STRING, n BIGINT) OPTIONS (key 'bus'" + options + ")"))
}

func TestWaitingIsBounded(t *testing.T) {
	const lags, holds = "live: lags on stream door since ", "live: holds back stream door since "
	for name, c := range map[string]struct {
		level   int
		each    func(w *network, l *link, second int)
		longest int64 // delay in seconds
		status  string
	}{
		"frozen":     {engine.Level, func(*network, *link, int) {}, 61, lags},
		"released":   {3, func(*network, *link, int) {}, 200, "live: ."},
		"half speed": {engine.Level, func(_ *network, l *link, s int) { l.slow = int64(s) * second / 2 }, 46, "live: ."},
		"flapping":   {engine.Level, func(w *network, l *link, _ int) { w.reconnect(l) }, 62, "live"},
		"lingering":  {engine.Level, func(_ *network, l *link, _ int) { l.linger = 100 * second }, 161, lags},
		"long batch": {engine.Level, func(_ *network, l *link, _ int) { l.linger = 300 * second }, 200, holds},
		"Kafka":      {engine.Level, func(_ *network, l *link, _ int) { l.sourceBehind = true }, 200, holds},
	} {
		t.Run(name, func(t *testing.T) {
			for _, agents := range []int{2, 70} {
				w := newNetwork(t, c.level, agents,
					declare("q", outageQueries["windows"])+declare("total", "AS SELECT sum(n) AS n FROM STREAM q"))
				l, longest := w.links[0], int64(0)
				for s := range 200 {
					c.each(w, l, s)
					w.readFrozen(l, 1, 1)
					longest = max(longest, w.doorDelay())
				}
				if longest != c.longest {
					t.Errorf("%d agents waited %d s, want %d", agents, longest, c.longest)
				}
				w.expectAgent(c.status)
				l.slow = 0
				w.pass(40)
				w.expectAgent("live: .")
				w.expect("total", `{"n":200}`)
			}
		})
	}
}

func TestAFrozenClockStaysLeftOutWhenTheFleetGoesOffline(t *testing.T) {
	w := newNetwork(t, engine.Level, 2, "")
	w.readFrozen(w.links[0], 1, 70)
	w.links[1].down = true
	w.readFrozen(w.links[0], 1, 200)
	status := w.twin.Status()
	if w.doorDelay() > 32 || !strings.HasPrefix(fmt.Sprint(notices(&status, condition.AgentBehind)), "[agent b0 lags on stream door") {
		t.Errorf("%d s behind; %q", w.doorDelay(), notices(&status, condition.AgentBehind))
	}
}

func TestAFrozenClockDoesNotSilenceAlerts(t *testing.T) {
	latest := declare("latest", "AS SELECT bus, max(time) AS time, max_by(n, time) AS n FROM STREAM door GROUP BY bus")
	for _, from := range []string{"door", "latest"} {
		for _, hours := range []int64{0, 7, 100} {
			w := newNetwork(t, engine.Level, 2, latest)
			w.entry(fullRule(from))
			l := w.links[0]
			l.slow = hours * 3600 * second
			w.readFrozen(l, 1, 100)
			w.readFrozen(l, 70, 1)
			w.readFrozen(l, 1, 1)
			if fmt.Sprint(w.alerts) != "[Full firing Full resolved]" {
				t.Errorf("from %s, frozen %d hours ago: %v", from, hours, w.alerts)
			}
		}
	}
}

func TestDuplicatesOfAnOldReadingAreNoStuckClock(t *testing.T) {
	w := newNetwork(t, engine.Level, 1, "")
	w.entry(fullRule("door"))
	w.pass(2)
	old := sample{"door", "b0", w.clock - 3600*second, 70}
	for _, pause := range []int{1, 400, 1} {
		w.links[0].live = []sample{old}
		w.pass(pause)
	}
	if len(w.alerts) > 0 {
		t.Error(w.alerts)
	}
}

func TestOnlyPermittedAgentsCertify(t *testing.T) {
	for option, want := range map[string]int{"b1": 1, "b1*": 1, "{bus}": 1, "b*": 2, "{bus}, b0": 2} {
		w := newNetwork(t, engine.Level, 2, "")
		w.redeclareDoor(", agents '" + option + "'")
		w.links[0].live = []sample{{"door", "other", w.clock, 1}}
		w.read(w.links[1], 1)
		if got := w.door().Expected; got != want {
			t.Errorf("agents '%s': %d are expected, want %d", option, got, want)
		}
	}
	for option, want := range map[string]int{"b1": 1, "{bus}1": 1, "x{bus}": 0, "b{bus}": 2, "{bus}0*": 1} {
		w := newNetwork(t, engine.Level, 2, "")
		w.pass(2)
		w.redeclareDoor(", agents '" + option + "'")
		w.pass(2)
		if got := w.door().Expected; got != want {
			t.Errorf("after the edit to '%s': %d are expected, want %d", option, got, want)
		}
	}
}

func TestRejectedReadingsAreAReason(t *testing.T) {
	w := newNetwork(t, engine.Level, 1, "")
	w.redeclareDoor(", agents '{bus}'")
	w.links[0].live = []sample{{"door", "front", w.clock, 1}}
	w.pass(100)
	w.expectAgent("live: the core rejects readings (see $rejected): the agent b0 may not send")
	w.read(w.links[0], 1)
	w.expectAgent("live: .")
}

// notices returns the messages of the conditions with a code.
func notices(s *fsm.Status, code condition.Code) []string {
	list := slices.DeleteFunc(s.Conditions(), func(c condition.Condition) bool { return c.Code != code })
	return condition.Messages(condition.Fold(list, condition.MaxAlerts, time.Time{}))
}
