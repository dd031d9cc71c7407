package fsm_test

import (
	"fmt"
	"testing"

	"signalbox/core/fsm"
	"signalbox/engine/alert"
)

// drive lets the first bus send one count a second, with its link up or down.
func (w *network) drive(down bool, counts ...int64) {
	w.links[0].down = down
	for _, n := range counts {
		w.read(w.links[0], n)
	}
}

func (w *network) expectEpisodes(want string) {
	w.t.Helper()
	if got := fmt.Sprint(w.episodes()); got != want {
		w.t.Errorf("episodes %s, want %s", got, want)
	}
}

func editFull(keys string) fsm.Item {
	return rulesItem("groups: [{name: g, rules: [{alert: Full, from: door, by: [bus], value: n, " + keys + "}]}]")
}

func TestBacklogCorrectsAnEpisodeThatWasStopped(t *testing.T) {
	for name, stop := range map[string]fsm.Item{
		"close":         fsm.AlertActionItem(alert.Action{Do: alert.DoClose, By: "dispatcher", Match: []string{"bus=b0"}}),
		"retire agent":  fsm.RetireItem("b0"),
		"retire device": fsm.RetireDeviceItem("door", map[string]string{"bus": "b0"}, "sold"),
	} {
		t.Run(name, func(t *testing.T) {
			w := episodeNetwork(t, "door", "")
			w.drive(false, 70)
			w.drive(true, 75, 10, 80, 10)
			w.pass(30)
			w.entry(stop)
			w.drive(false, 10, 10)
			w.expectEpisodes("[{0 2 70 75} {3 4 80 80}]")
		})
	}
}

func TestInterruptedMergeLosesNoEpisode(t *testing.T) {
	for name, stop := range map[string]fsm.Item{
		"replace rule":  rulesItem("groups: [{name: g, rules: [{alert: Full, from: gps, by: [n], expr: n > 0}]}]"),
		"retire device": fsm.RetireDeviceItem("door", map[string]string{"bus": "b0"}, "sold"),
	} {
		t.Run(name, func(t *testing.T) {
			w := episodeNetwork(t, "door", "")
			w.links[0].capacity = 1
			w.drive(false, 70)
			w.drive(true, 10, 10, 10, 10, 10, 10)
			w.pass(30)
			w.drive(false, 80, 80, 10)
			w.entry(stop)
			w.pass(5)
			w.expectEpisodes("[{0 1 70 70} {37 39 80 80}]")
		})
	}
}

func TestRuleEditDuringAnOutage(t *testing.T) {
	for _, c := range []struct {
		keys   string
		before int64
		want   string
	}{
		{"for: 12s", 70, "[]"},
		{"keep_firing_for: 12s", 70, "[{0 12 70 70}]"},
		{"", 55, "[{16 22 55 55}]"},
	} {
		w := episodeNetwork(t, "door", c.keys)
		w.drive(false, c.before)
		w.drive(true, 10)
		w.pass(15)
		w.entry(editFull("expr: n >= 50, " + c.keys))
		w.pass(5)
		w.drive(false, 10)
		w.pass(15)
		w.expectEpisodes(c.want)
	}
}

func TestEpisodesAroundAClockThatIsSetBack(t *testing.T) {
	w := episodeNetwork(t, "door", "")
	w.clock += 1000 * second
	w.links[0].capacity = 1
	w.drive(false, 10)
	w.drive(true, 70, 70, 70)
	w.pass(30)
	w.drive(false, 10, 10)
	w.links[0].backlog = nil
	w.clock = clockStart
	w.pass(100)
	w.drive(false, 10)
	w.drive(true, 80, 10)
	w.pass(30)
	w.drive(false, 10, 10, 10)
	w.expectEpisodes("[{101 102 80 80} {1001 1034 70 70}]")
}
