package fsm_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
)

var episodeSeeds = flag.Uint64("episode-seeds", 2, "seeds of the tests of alert episodes")

// A negative n stands for a message without a count.
const latestTables = `
CREATE STREAMING TABLE latest OPTIONS (state_ttl '1 hour') AS
SELECT bus, max(time) AS time, max_by(n, time) AS n, count(*) AS readings FROM STREAM door WHERE n >= 0 GROUP BY bus;
CREATE STREAMING TABLE sparse AS
SELECT bus, max(time) AS time, last(n) FILTER (WHERE n >= 0) AS n FROM STREAM door GROUP BY bus;
CREATE STREAMING TABLE newest AS
SELECT * FROM STREAM door QUALIFY row_number() OVER (PARTITION BY bus ORDER BY time DESC) = 1;
CREATE STREAMING TABLE numbered AS SELECT * FROM
(SELECT *, row_number() OVER (PARTITION BY bus ORDER BY time DESC) AS place FROM STREAM door) WHERE place < 2 AND n > 40;
CREATE STREAMING TABLE crowded AS SELECT bus, time, n FROM STREAM latest WHERE n > 40;`

func episodeNetwork(t *testing.T, from, keys string) *network {
	w := newNetwork(t, engine.Level, 2, latestTables)
	w.entry(rulesItem("groups: [{name: g, rules: [{alert: Full, from: " + from + ", by: [bus], value: n, " +
		"expr: 'nullif(n, -1) >= 60', annotations: {summary: '{{ $value }} on board'}, " + keys + "}]}]"))
	return w
}

// episode has times in seconds from the start.
type episode struct{ start, end, lowest, highest int64 }

func (w *network) seconds() int64 { return (w.clock - clockStart) / second }

func (w *network) episodes() []episode { return episodesOf(w.transitions) }

func episodesOf(transitions []alert.Transition) (list []episode) {
	for _, t := range transitions {
		x := t.Incident
		list = slices.DeleteFunc(list, func(e episode) bool { return clockStart+e.start*second == x.Replaces })
		if x.Over {
			list = append(list, episode{(x.Start - clockStart) / second, (t.At - clockStart) / second, int64(x.Min), int64(x.Max)})
		}
	}
	slices.SortFunc(list, func(a, b episode) int { return int(a.start - b.start) })
	return list
}

// incidents is the reference: runs of counts from 60 on, in one reading a second.
func incidents(counts []int64) (list []episode) {
	full := false
	for at, n := range counts {
		switch last := len(list) - 1; {
		case n < 0:
			continue
		case n >= 60 && !full:
			list = append(list, episode{int64(at), 0, n, n})
		case n >= 60:
			list[last].lowest, list[last].highest = min(n, list[last].lowest), max(n, list[last].highest)
		case full:
			list[last].end = int64(at)
		}
		full = n >= 60
	}
	return list
}

func TestTunnelsChangeNoEpisode(t *testing.T) {
	for seed := range *episodeSeeds {
		for _, from := range []string{"door", "latest", "sparse", "crowded", "newest", "numbered"} {
			w, r := episodeNetwork(t, from, ""), rand.New(rand.NewPCG(seed, 0))
			l, full := w.links[0], false
			var counts []int64
			drive := func(seconds int) {
				for s := range seconds {
					full = full != (r.IntN(15) == 0)
					n := r.Int64N(60)
					if full {
						n += 60
					}
					if s > 0 && from == "sparse" && r.IntN(2) == 0 {
						n = -1
					}
					counts = append(counts, n)
					w.read(l, n)
				}
			}
			for range 4 {
				drive(10)
				l.down = true
				drive(12 + r.IntN(90))
				l.down, l.capacity = false, []int{7, 30, 1000}[r.IntN(3)]
				drive(20)
			}
			w.read(l, 0)
			if got, want := w.episodes(), incidents(append(counts, 0)); !slices.Equal(got, want) {
				t.Errorf("seed %d, from %s:\n got %v\nwant %v", seed, from, got, want)
			}
		}
	}
}

// A second tunnel interrupts the backlog, and the live readings that were in flight are resent before the rest of it.
func TestInterruptedBacklogChangesNoEpisode(t *testing.T) {
	for seed := range *episodeSeeds {
		w, r := episodeNetwork(t, "door", ""), rand.New(rand.NewPCG(seed, 0))
		l, full := w.links[0], false
		var counts []int64
		drive := func(seconds int) {
			for range seconds {
				full = full != (r.IntN(12) == 0)
				counts = append(counts, map[bool]int64{true: 70, false: 10}[full])
				w.read(l, counts[len(counts)-1])
			}
		}
		drive(5)
		for range 4 {
			l.down = true
			sent := len(l.backlog)
			drive(70)
			l.live = slices.Clone(l.backlog[sent : sent+5])
			l.backlog = slices.Delete(l.backlog, sent, sent+5)
			l.down, l.capacity = false, 5
			drive(2 + r.IntN(20))
		}
		drive(60)
		w.read(l, 0)
		if got, want := w.episodes(), incidents(append(counts, 0)); !slices.Equal(got, want) {
			t.Errorf("seed %d:\n got %v\nwant %v", seed, got, want)
		}
	}
}

func TestBacklogOlderThanStateTTLKeepsItsTimes(t *testing.T) {
	w := newNetwork(t, engine.Level, 2, strings.Replace(latestTables, "1 hour", "20 seconds", 1))
	w.entry(fullRule("latest"))
	l := w.links[0]
	for _, n := range []int64{70, 10, 80, 10} {
		w.read(l, n)
		l.down = true
	}
	w.pass(90)
	l.down = false
	if w.read(l, 10); fmt.Sprint(w.episodes()) != "[{0 1 70 70} {2 3 80 80}]" {
		t.Error(w.episodes())
	}
}

func TestEpisodesOfADeviceThatReportsChanges(t *testing.T) {
	for _, c := range []struct {
		keys         string
		before       int64
		tunnel, live []int64 // 10 s apart, from 10 and from 200
		want         string  // a last reading at 300 clears
	}{
		{"", 70, []int64{80, 10}, nil, "[{0 20 70 80}]"},
		{"", 70, []int64{10, 80}, nil, "[{0 10 70 70} {20 300 80 80}]"},
		{"", 70, []int64{10, 80, 10}, nil, "[{0 10 70 70} {20 30 80 80}]"},
		{"", 70, []int64{90}, nil, "[{0 300 70 90}]"},
		{"", 10, []int64{90}, []int64{10}, "[{10 200 90 90}]"},
		{"", 70, []int64{90, 90, 90}, []int64{80}, "[{0 300 70 90}]"},
		{"", 10, []int64{90, 90, 90}, []int64{80, 10}, "[{10 201 80 90}]"},
		{"for: 25s", 70, []int64{70, 10}, nil, "[]"},
		{"for: 25s", 70, []int64{70, 10}, []int64{10}, "[]"},
		{"for: 25s", 70, []int64{70, 80, 10}, []int64{10}, "[{0 30 70 80}]"},
		{"for: 25s", 70, []int64{80}, nil, "[{0 300 70 80}]"},
		{"for: 25s", 70, []int64{10, 10, 10}, []int64{70, 10}, "[]"},
		{"for: 25s", 70, []int64{10, 10, 10}, []int64{70}, "[{200 300 70 70}]"},
		{"for: 25s", 70, []int64{80, 80, 80}, []int64{70}, "[{0 300 70 80}]"},
		{"for: 25s", 70, nil, nil, "[{0 300 70 70}]"},
		{"for: 191s", 10, []int64{80, 80, 80, 80, 80}, []int64{80, 80, 10}, "[{10 202 80 80}]"},
		{"for: 150s", 10, []int64{80}, []int64{70}, "[{10 300 70 80}]"},
		{"keep_firing_for: 15s", 10, []int64{99}, nil, "[{10 25 99 99}]"},
		{"keep_firing_for: 15s", 70, []int64{-1, -1, 99}, []int64{10}, "[{0 15 70 70} {30 45 99 99}]"},
	} {
		for _, from := range []string{"door", "latest"} {
			w := episodeNetwork(t, from, "offline: wait, "+c.keys)
			l := w.links[0]
			w.read(l, c.before)
			l.down = true
			for _, n := range c.tunnel {
				w.pass(9)
				w.read(l, n)
			}
			w.pass(200 - int(w.seconds()))
			l.down, l.capacity = false, 1
			for _, n := range c.live {
				w.read(l, n)
			}
			w.pass(300 - int(w.seconds()))
			w.read(l, 0)
			if got := fmt.Sprint(w.episodes()); got != c.want {
				t.Errorf("from %s, %v: %s", from, c, got)
			}
		}
	}
}

func TestAlertTextDescribesTheIncident(t *testing.T) {
	w := episodeNetwork(t, "door", "resolve: n < 50, keep_firing_for: 3s")
	for _, n := range []int64{70, 90, 80, 55, 0} {
		w.read(w.links[0], n)
	}
	if a := w.engine.ActiveAlerts()[0]; a.Value != "80" || a.Annotations[0].Value != "80 on board" {
		t.Errorf("while it keeps firing: %+v", a)
	}
	w.pass(5)
	if a := w.transitions[1]; a.Value != "0" || a.Annotations[0].Value != "80 on board" {
		t.Errorf("resolved: %+v", a)
	}
	if got := fmt.Sprint(w.episodes()); got != "[{0 7 70 90}]" {
		t.Error(got)
	}
}

func TestForDoesNotCountTimeSwitchedOff(t *testing.T) {
	for _, how := range []string{"parked", "power cut", "power cut without a network"} {
		for _, from := range []string{"door", "latest"} {
			w := episodeNetwork(t, from, "for: 20s, offline: wait")
			l := w.links[0]
			w.read(l, 0)
			l.down = how == "power cut without a network"
			for range 6 {
				w.read(l, 70)
			}
			if l.down = true; how == "parked" {
				w.entry(fsm.ParkItem(l.name))
			}
			w.pass(200)
			w.relaunch(l, 2)
			l.down = false
			w.pass(3)
			for range 11 {
				w.read(l, 70)
			}
			early := w.fired
			if w.pass(4); early != 0 || w.fired != 1 {
				t.Errorf("%s, from %s: fired %d times after 19 s switched on, and %d after 23 s", how, from, early, w.fired)
			}
		}
	}
}

func TestOnlyEpisodesFoundLateAreMarkedLate(t *testing.T) {
	w := episodeNetwork(t, "door", "notify_late: true")
	l := w.links[0]
	for _, n := range []int64{70, 10, 80, 10, 90} {
		w.read(l, n)
		l.down = true
	}
	w.pass(90)
	l.down = false
	w.read(l, 90)
	late := slices.DeleteFunc(w.transitions, func(t alert.Transition) bool { return !t.Incident.Late })
	if len(late) != 2 || late[0].Value != "80" || late[1].At != clockStart+3*second {
		t.Errorf("%+v", late)
	}
}

func TestBacklogOfAShortGapSplitsAnEpisode(t *testing.T) {
	w := episodeNetwork(t, "door", "")
	l := w.links[0]
	l.slow, l.capacity = 15*second, 0
	w.pass(15)
	for _, n := range []int64{70, 10, 80, 10} {
		l.down = w.seconds() == 16
		w.read(l, n)
	}
	l.capacity = 1
	if w.pass(3); fmt.Sprint(w.episodes()) != "[{0 1 70 70} {2 3 80 80}]" {
		t.Error(w.episodes())
	}
}

func TestPendingAlertThatTheBacklogConfirmsNotifies(t *testing.T) {
	w := episodeNetwork(t, "door", "for: 15s, offline: wait, notify_late: false")
	l := w.links[0]
	for _, n := range []int64{70, 10, 80, 10} {
		w.read(l, n)
		l.down = true
		w.pass(29)
	}
	l.down = false
	w.read(l, 10)
	late := slices.DeleteFunc(w.transitions, func(t alert.Transition) bool { return !t.Incident.Late })
	if len(late) != 2 || late[0].Value != "70" || late[1].At != clockStart+30*second {
		t.Errorf("%+v", late)
	}
}

// An idle agent certifies by its own clock. A device with a slow clock then adds readings from before that frontier.
func TestBacklogOlderThanTheFrontierChangesNoEpisode(t *testing.T) {
	const readings = 7 // one before the outage, three in it, and three that overtake those
	for _, from := range []string{"door", "latest"} {
		w := episodeNetwork(t, from, "")
		l := w.links[0]
		var counts []int64
		read := func(n int64) {
			l.newest = clockStart + int64(len(counts))*second
			l.live = append(l.live, sample{"door", l.name, l.newest, n})
			counts = append(counts, n)
			w.pass(1)
		}
		l.newest = clockStart
		w.pass(20)
		for pattern := range 1 << readings {
			w.transitions, l.capacity = nil, 0
			before := len(incidents(counts))
			for i := range readings {
				l.down = i >= 1 && i <= 3
				read(int64(10 + 60*(pattern>>i&1)))
			}
			l.capacity = 1
			w.pass(4)
			counts = append(counts, -1, -1, -1, -1)
			read(0)
			if got, want := w.episodes(), incidents(counts)[before:]; !slices.Equal(got, want) {
				t.Errorf("from %s, pattern %07b:\n got %v\nwant %v", from, pattern, got, want)
			}
		}
	}
}

func TestBacklogContinuesAnEpisodeThatWasKeptFiring(t *testing.T) {
	w := episodeNetwork(t, "door", "for: 2s, resolve: n < 50, keep_firing_for: 7s")
	l := w.links[0]
	for at, n := range []int64{70, 70, 70, 10, 10, 10, 80, 10} {
		l.down = at > 3
		w.read(l, n)
	}
	w.pass(90)
	l.down = false
	if w.read(l, 10); fmt.Sprint(w.episodes()) != "[{0 14 70 80}]" {
		t.Error(w.episodes())
	}
}

func TestSlowBacklogOfAFlappingDeviceLosesNoEpisode(t *testing.T) {
	w := episodeNetwork(t, "door", "")
	l := w.links[0]
	l.capacity = 0
	var counts []int64
	for at := range 400 { // more live readings than may wait
		l.down = at >= 3 && at < 40
		counts = append(counts, []int64{10, 70, 10}[at%3])
		w.read(l, counts[at])
	}
	l.capacity = 5
	w.pass(10)
	if got, want := w.episodes(), incidents(counts); !slices.Equal(got, want) {
		t.Errorf("\n got %v\nwant %v", got, want)
	}
}

func TestBacklogThatStartsWithoutAValueFiresNothing(t *testing.T) {
	w := episodeNetwork(t, "door", "for: 20s")
	l := w.links[0]
	for _, n := range []int64{70, -1, 10, 10} {
		w.read(l, n)
		l.down = true
	}
	w.pass(40)
	l.down, l.capacity = false, 1
	w.pass(1)
	w.read(l, 10)
	if w.pass(5); w.fired != 0 {
		t.Error(w.alerts)
	}
}

func TestParkingDuringABacklogChangesNoEpisode(t *testing.T) {
	w := episodeNetwork(t, "door", "")
	l := w.links[0]
	l.capacity = 0
	for at, n := range []int64{70, 10, 80, 90, 10} {
		l.down = at == 1 || at == 2
		w.read(l, n)
		w.pass(19)
	}
	l.down = true
	w.entry(fsm.ParkItem(l.name))
	w.pass(40)
	l.down, l.capacity = false, 1
	if w.pass(5); fmt.Sprint(w.episodes()) != "[{0 20 70 70} {40 80 80 90}]" {
		t.Error(w.episodes())
	}
}

// The rows of a table do not say which lane they came in, if the entry has both.
func TestTableRowOfATunnelsLastMinuteIsAnEpisode(t *testing.T) {
	w := newNetwork(t, engine.Level, 2, "CREATE STREAMING TABLE counts AS SELECT time, bus, n FROM STREAM door;")
	w.entry(fullRule("counts"))
	l := w.links[0]
	for _, n := range []int64{10, 80, 10} {
		w.read(l, n)
		l.down = true
	}
	w.pass(40)
	l.down = false
	if w.read(l, 10); fmt.Sprint(w.episodes()) != "[{1 2 80 80}]" {
		t.Error(w.episodes())
	}
}

func TestBacklogExtendsAnEpisodeOfATableWithoutLanes(t *testing.T) {
	for _, arrives := range []int{3, 4} { // while the live alert fires, and after it has resolved
		w := newNetwork(t, engine.Level, 2, "CREATE STREAMING TABLE counts AS SELECT time, bus, n FROM STREAM door;")
		w.entry(fullRule("counts"))
		l := w.links[0]
		l.capacity = 0
		for i, n := range []int64{10, 80, 90, 10} {
			l.down = i == 1
			w.read(l, n)
			if i+1 == arrives {
				l.capacity = 1
			}
			w.pass(69)
		}
		if got := fmt.Sprint(w.episodes()); got != "[{70 210 80 90}]" {
			t.Errorf("backlog after %d readings: %s", arrives, got)
		}
	}
}

// tunnelWithBatchInFlight sends the first count, and loses the link while the second is in flight. That one arrives
// after two minutes, with a frontier that the core already knows. The other counts stay in the backlog.
func (w *network) tunnelWithBatchInFlight(l *link, counts []int64) {
	known := w.frontiers(l)
	w.read(l, counts[0])

	inFlight, err := wire.DecodeBatch(w.body(l, wire.Live, []sample{{"door", l.name, w.clock, counts[1]}}))
	w.must(err)
	inFlight.Frontiers = known
	body, err := wire.AppendBatch(nil, inFlight)
	w.must(err)

	l.down = true
	w.pass(1)
	for _, n := range counts[2:] {
		w.read(l, n)
	}
	w.pass(120)

	l.seq++
	w.entry(batch(w.t, l.name, 1, l.seq, body))
}

func TestBatchInFlightDuringATunnelChangesNoEpisode(t *testing.T) {
	for _, from := range []string{"door", "latest"} {
		for _, counts := range [][]int64{{70, 10, 20, 10}, {10, 70, 80, 10}, {70, 10, 80, 10}, {70, 80, 90, 10}} {
			w := episodeNetwork(t, from, "")
			w.tunnelWithBatchInFlight(w.links[0], counts)
			w.links[0].down = false
			w.pass(20)

			if got, want := w.episodes(), incidents(counts); !slices.Equal(got, want) {
				t.Errorf("from %s, counts %v:\n got %v\nwant %v", from, counts, got, want)
			}
		}
	}
}

func TestBatchInFlightAlertsAlthoughTheLinkFailsAgain(t *testing.T) {
	for _, from := range []string{"door", "latest"} {
		for _, keys := range []string{"", "offline: wait", "keep_firing_for: 200s"} {
			w := episodeNetwork(t, from, keys)
			w.tunnelWithBatchInFlight(w.links[0], []int64{10, 70})
			w.pass(12)

			if !slices.Equal(w.alerts, []string{"Full firing"}) {
				t.Errorf("from %s, with %q: %v", from, keys, w.alerts)
			}
		}
	}
}
