package fsm_test

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/zeebo/xxh3"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine/alert"
)

var (
	pinAlerts = flag.Bool("pin-alerts", false, "write "+alertPinFile+"; only with the code of the last release")
	pinSeeds  = flag.Uint64("pin-seeds", 2, "seeds per feature level of TestReleasedLevelsKeepTheirAlerts, up to 50")
)

const (
	lastPinnedLevel = 9

	alertPinFile  = "testdata/alert-hashes.txt"
	mergeSnapshot = "testdata/alert-merge.snapshot"
)

const pinnedTables = `
CREATE STREAMING TABLE latest OPTIONS (mode 'update', state_ttl '90 seconds') AS
SELECT bus, max(time) AS time, max_by(n, time) FILTER (WHERE n >= 0) AS n FROM STREAM door GROUP BY bus;
CREATE STREAMING TABLE plain AS SELECT time, bus, n FROM STREAM door;
CREATE STREAMING TABLE crowded AS SELECT time, bus, n FROM STREAM door WHERE n > 40;
CREATE STREAMING TABLE windows AS SELECT window.start AS time, bus, max(n) AS n
FROM STREAM door WATERMARK time DELAY OF INTERVAL 2 SECONDS GROUP BY window(time, '10 seconds'), bus;`

// pinnedRules are episodeRules, and rules of the other kinds.
func pinnedRules(threshold int) fsm.Item {
	rules := ""
	for i, keys := range slices.Concat(episodeRules, []string{
		"from: door, absent_for: 40s, annotations: {summary: '{{ $labels.n }}'}",
		"from: door, limit: 2, labels: {severity: '{{ if gt $value 74.0 }}page{{ else }}info{{ end }}'}",
		"from: plain, for: 12s",
		"from: crowded",
		"from: windows",
		"from: windows, for: 25s, absent_for: 70s",
	}) {
		rules += fmt.Sprintf("{alert: R%d, by: [bus], value: n, expr: 'nullif(n, -1) >= %d', %s}, ", i, threshold, keys)
	}
	return rulesItem("groups: [{name: g, rules: [" + rules + "]}]")
}

// pinnedFleet is six buses with tunnels, and an operator who interferes.
type pinnedFleet struct {
	*network
	*rand.Rand
	buses []*randomBus
}

func newPinnedFleet(t *testing.T, level int, seed uint64) *pinnedFleet {
	f := &pinnedFleet{network: newNetwork(t, level, 6, pinnedTables), Rand: rand.New(rand.NewPCG(seed, 99))}
	f.entry(pinnedRules(60))
	for i, l := range f.links {
		f.buses = append(f.buses, &randomBus{Rand: rand.New(rand.NewPCG(seed, uint64(i))), faulty: l, perfect: &link{},
			interval: []int{1, 5, 17}[i%3], switches: 20})
	}
	return f
}

func (f *pinnedFleet) step(at int) {
	for _, b := range f.buses {
		b.step(f.network, at)
	}
	if l := f.links[4]; len(l.live) > 0 && at > 150 && at < 250 { // its clock is stuck
		l.live[0].at = clockStart + 150*second
	}
	if l := f.links[3]; len(l.live) > 0 && f.IntN(8) == 0 { // a reading is overtaken
		l.live[0].at -= f.Int64N(90) * second
	}
	if f.IntN(25) == 0 {
		f.interfere(f.links[f.IntN(len(f.links))])
	}
	f.pass(1)
}

// interfere applies an item that may be refused, at this level or in this state.
func (f *pinnedFleet) interfere(l *link) {
	match := []string{"bus=" + l.name}
	items := []fsm.Item{
		fsm.ParkItem(l.name),
		fsm.AlertActionItem(alert.Action{Do: alert.DoClose, By: "dispatcher", Match: match}),
		fsm.AlertActionItem(alert.Action{Do: alert.DoAck, By: "dispatcher", Match: match}),
		fsm.AlertActionItem(alert.Action{Do: alert.DoSilence, By: "dispatcher", Match: match, For: 20 * second}),
		fsm.RetireDeviceItem("door", map[string]string{"bus": l.name}, "sold"),
		fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: l.name, Install: [16]byte{1},
			Session: [16]byte{byte(f.index)}, Epoch: 1, Applied: l.seq, NextSeq: l.seq + 1}),
		pinnedRules(50 + 5*f.IntN(5)),
	}
	f.index++
	data := fsm.EncodeEntry(nil, fsm.Header{Clock: f.clock}, items[f.IntN(len(items)):][:1])
	apply(f.t, f.m, f.index, data)
	apply(f.t, f.twin, f.index, data)
}

func (f *pinnedFleet) engineState() []byte {
	s, err := f.engine.Snapshot()
	f.must(err)
	defer s.Release()
	var b bytes.Buffer
	f.must(s.Write(&b))
	return b.Bytes()
}

// finish drives from a second to the end, and returns the hashes of the transitions and of the engine's snapshots.
func (f *pinnedFleet) finish(from int) string {
	f.transitions = nil
	var states xxh3.Hasher
	for at := from; at < 400; at++ {
		if f.step(at); at%20 == 0 {
			_, _ = states.Write(f.engineState()) // it never fails
		}
	}
	return fmt.Sprintf("%d %016x %016x", len(f.transitions), xxh3.Hash(alert.AppendTransitions(nil, f.transitions)),
		states.Sum64())
}

// Logs of a released level must replay to the same alerts and the same snapshots for ever.
func TestReleasedLevelsKeepTheirAlerts(t *testing.T) {
	t.Parallel()
	checkPins(t, alertPinFile, *pinAlerts, *pinSeeds, func(t *testing.T, level int, seed uint64) string {
		return newPinnedFleet(t, level, seed).finish(0)
	})
}

func TestSnapshotOfRelease040InTheMiddleOfAMerge(t *testing.T) {
	stopInBacklog := func() (f *pinnedFleet, at int) {
		f = newPinnedFleet(t, 4, 1)
		l := f.links[0]
		for overtaking := 0; overtaking < 3; at++ {
			if f.step(at); !l.down && len(l.backlog) > 10 {
				overtaking++
			}
		}
		return f, at
	}
	undisturbed, at := stopInBacklog()
	stored, err := os.ReadFile(mergeSnapshot)
	undisturbed.must(err)
	restored, _ := stopInBacklog()
	restored.must(restored.m.Restore(bytes.NewReader(stored)))
	if got, want := restored.finish(at), undisturbed.finish(at); got != want {
		t.Errorf("after the restore: %s, want %s", got, want)
	}
}
