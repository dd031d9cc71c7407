package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/alert"
)

var episodeRules = []string{
	"from: door",
	"from: door, for: 12s",
	"from: door, for: 45s",
	"from: door, resolve: n BETWEEN 0 AND 49",
	"from: door, resolve: n BETWEEN 0 AND 49, keep_firing_for: 7s",
	"from: door, keep_firing_for: 23s",
	"from: door, for: 12s, resolve: n BETWEEN 0 AND 49, keep_firing_for: 7s",
	"from: latest, for: 12s",
}

// randomBus sends the same readings over a link with tunnels and over a perfect one.
type randomBus struct {
	*rand.Rand
	faulty, perfect *link
	interval        int // s
	base            int64
	switches        int     // the second at which the link fails or returns
	interruptions   []int64 // the seconds at which it failed during a backlog
}

func (b *randomBus) step(w *network, at int) {
	if l := b.faulty; at == b.switches {
		l.down, l.capacity = !l.down, []int{1, 4, 1000}[b.IntN(3)]
		b.switches += 15 + b.IntN(100)
		if l.down && len(l.backlog) > 0 {
			b.interruptions = append(b.interruptions, int64(at))
		}
	}
	if at%b.interval != 0 {
		return
	}
	if b.IntN(2+15/b.interval) == 0 {
		b.base = []int64{10, 10, 50, 70, 70}[b.IntN(5)]
	}
	n := b.base + b.Int64N(10)
	if b.IntN(10) == 0 {
		n = -1
	}
	b.send(w, n)
}

func (b *randomBus) send(w *network, n int64) {
	for _, l := range []*link{b.faulty, b.perfect} {
		l.live = append(l.live, sample{"door", l.name, w.clock, n})
	}
}

// interrupts reports the documented case in which a pending alert can fire although the backlog shows a break.
func (b *randomBus) interrupts(e episode) bool {
	return slices.ContainsFunc(b.interruptions, func(at int64) bool { return e.start < at && at < e.end })
}

func driveRandomFleet(t *testing.T, seed uint64) (*network, []*randomBus) {
	buses := make([]*randomBus, 12)
	w, rules := newNetwork(t, engine.Level, 2*len(buses), latestTables), ""
	for i, keys := range episodeRules {
		rules += fmt.Sprintf("{alert: R%d, by: [bus], value: n, expr: 'nullif(n, -1) >= 60', offline: wait, %s}, ", i, keys)
	}
	w.entry(rulesItem("groups: [{name: g, rules: [" + rules + "]}]"))
	for i := range buses {
		buses[i] = &randomBus{Rand: rand.New(rand.NewPCG(seed, uint64(i))), faulty: w.links[2*i], perfect: w.links[2*i+1],
			interval: []int{1, 5, 17}[i%3], switches: 20}
	}
	for at := range 500 {
		for _, b := range buses {
			b.step(w, at)
		}
		w.pass(1)
	}
	w.pass(15)
	for _, b := range buses {
		b.faulty.down, b.faulty.capacity = false, 1000
		b.send(w, 0)
	}
	w.pass(30)
	return w, buses
}

func TestFleetHasTheEpisodesOfAPerfectNetwork(t *testing.T) {
	t.Parallel()
	seeds := []uint64{129} // its backlog starts without a value, after keep_firing_for has run out
	for seed := range *episodeSeeds {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		w, buses := driveRandomFleet(t, seed)
		byAlert := map[string][]alert.Transition{}
		for _, x := range w.transitions {
			name := x.Rule + x.Labels[0].Value
			byAlert[name] = append(byAlert[name], x)
		}
		for i, keys := range episodeRules {
			for _, b := range buses {
				got := episodesOf(byAlert[fmt.Sprint("R", i, b.faulty.name)])
				want := episodesOf(byAlert[fmt.Sprint("R", i, b.perfect.name)])
				if strings.Contains(keys, " for: ") {
					got = slices.DeleteFunc(got, func(e episode) bool { return b.interrupts(e) && !slices.Contains(want, e) })
				}
				if !slices.Equal(got, want) {
					t.Errorf("seed %d, %s every %d s, R%d (%s)\n got %v\nwant %v",
						seed, b.faulty.name, b.interval, i, keys, got, want)
				}
			}
		}
	}
}
