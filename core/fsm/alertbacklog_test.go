package fsm_test

import (
	"fmt"
	"testing"

	"signalbox/engine"
)

// overtakenBacklog leaves a bus with an incident of 90 s in its backlog, and sends 1,200 live readings ahead of that.
// They alternate between two values. It returns by how many bytes they have enlarged the snapshot.
func overtakenBacklog(t *testing.T, live [2]int64) (w *network, growth int) {
	w = sourceNetwork(t, engine.Level, "", "from: door, value: n, expr: 'nullif(n, -1) >= 60', resolve: n BETWEEN 0 AND 49, for: 1m")
	l := w.links[0]
	for _, n := range []int64{10, 70, 70, 70, 10, 10, 10} {
		w.read(l, n)
		l.down = true
		w.pass(29)
	}

	before := len(snapshot(t, w.m))
	l.down, l.capacity = false, 0
	for range 120 {
		for i := range int64(10) {
			l.live = append(l.live, sample{"door", l.name, w.clock - (9-i)*second/10, live[i%2]})
		}
		w.pass(1)
	}
	return w, len(snapshot(t, w.m)) - before
}

func TestAJournalStaysShortWhileItWaits(t *testing.T) {
	// Without dropping any, the readings take over 20,000 bytes.
	if _, growth := overtakenBacklog(t, [2]int64{10, -1}); growth > 8000 {
		t.Errorf("the snapshot has grown by %d bytes", growth)
	}
}

func TestASlowBacklogKeepsItsIncidents(t *testing.T) {
	for _, live := range [][2]int64{{10, -1}, {10, 55}} { // The second pair overflows the journal.
		w, _ := overtakenBacklog(t, live)
		for l := w.links[0]; len(l.backlog) > 0; {
			l.capacity = 1
			w.read(l, 10)
			l.capacity = 0
			w.pass(15)
		}

		if got := fmt.Sprint(w.episodes()); got != "[{30 120 70 70}]" {
			t.Errorf("behind %v: %s", live, got)
		}
	}
}

func TestASlowBacklogIsNotTakenForASlowClock(t *testing.T) {
	w := sourceNetwork(t, engine.Level, generatedTables, "from: peaks, value: n, expr: n >= 60")
	l := w.links[0]
	l.capacity = 1 // Each window of the backlog arrives at the same age.
	for at := range 380 {
		n := int64(10)
		if at >= 120 && at < 150 {
			n = 70
		}
		l.down = at >= 10 && at < 170
		w.read(l, n)
	}

	w.expectAlerts("the incident was over when the bus returned")
	w.expectEpisodes("[{120 150 70 70}]")
}
