package agents

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"signalbox/engine"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// scan is the reference for the index: a pass over all agents.
func (r *registry) scan(c Clock, index int) (m minimum, missing []engine.Behind) {
	m = minimum{awaitedLow: math.MaxInt64, holder: nobody}
	for _, a := range r.agents {
		i := r.findFrontier(a, r.streams[index].name)
		if i < 0 {
			continue
		}
		f := &a.frontiers[i]
		x := r.classify(c, a, f)
		switch x.wait {
		case excused:
			until, holds := r.holding(a, f)
			if !holds {
				continue
			}
			x.reason = stream.ReasonHolding(until)
		case expected:
			m.expected++
			m.absent = m.absent || x.reason != stream.ReasonBacklog
		case awaited:
			m.expected++
			m.awaited++
			if f.low < m.awaitedLow {
				m.awaitedLow = f.low
				m.holder = a.ordinal
			}
		}
		if f.low.micros() < r.streams[index].low {
			missing = append(missing, engine.Behind{Agent: a.name, Reason: x.reason, Low: f.low.micros()})
		}
	}
	slices.SortFunc(missing, func(a, b engine.Behind) int {
		return cmp.Or(cmp.Compare(a.Low, b.Low), cmp.Compare(a.Agent, b.Agent))
	})
	return m, missing
}

func (s *scenario) checkIndex() {
	s.t.Helper()
	s.tracker.reindex(s.clock)
	for i, w := range s.tracker.streams {
		g := &s.tracker.index.rankings[i]
		want, wantMissing := s.tracker.scan(s.clock, i)
		missing, hash := g.missingAt(w.low, new(int))
		if g.minimum() != want || !slices.Equal(missing, wantMissing) || hash != hashMissing(wantMissing) {
			s.t.Fatalf("%s at %d:\n got %+v %v\nwant %+v %v", w.name, s.clock.Now, g.minimum(), missing, want, wantMissing)
		}
	}
}

func newFleet(t *testing.T, size int, options ...string) *scenario {
	s := newScenario(t, options)
	s.tracker.limits.MaxAgents = size
	s.clock.Now = start
	for i := range size {
		s.event(words{"join", fmt.Sprint(i)})
	}
	return s
}

// after runs an entry some µs after the last one.
func (s *scenario) after(elapsed int64, events func()) {
	s.remarks = nil
	s.clock.Now += elapsed
	s.tracker.BeginEntry()
	events()
	s.tracker.EndEntry(s.clock)
	s.tracker.Certify(s.clock)
}

func (s *scenario) randomEvent(r *rand.Rand, agent int) {
	name := fmt.Sprint(agent)
	habits := []string{"lag=0", "lag=2", "lag=70", "lag=200", "low=5", "backlog", "doors", "holds",
		fmt.Sprint("nosource=", secondOf(s.clock.Now)-20)}
	switch r.IntN(12) {
	case 0:
		rare := []string{"hello", "hello", "hello", "signoff", "park", "revoke", "retire", "forbid", "reading"}
		s.event(words{rare[r.IntN(len(rare))], name, "parked", fmt.Sprint("unsent=", r.IntN(2))})
	case 1:
		s.event(words{"batch", name, habits[r.IntN(len(habits))]})
	default:
		s.event(words{"beat", name, habits[agent%len(habits)], fmt.Sprint("keep=", agent%2)})
	}
}

func TestTheIndexEqualsAScan(t *testing.T) {
	const size = 18
	for seed := range 3 * engine.Level {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		s := newFleet(t, size, fmt.Sprint("level=", 1+seed%engine.Level), fmt.Sprint("large=", seed%2*size))
		for entry := range 2000 {
			s.after(r.Int64N(10)*second/10, func() {
				if r.IntN(500) == 0 {
					step := (r.Int64N(120) - 90) * second
					s.clock.Now += step
					s.tracker.ClockSet(s.clock, step)
				}
				if entry == 1500 {
					s.clock.Now -= 40 * second // without an event
				}
				if entry == 1000 {
					s.tracker.Raise(feature.At(engine.Level))
				}
				for range r.IntN(3) {
					s.randomEvent(r, r.IntN(size))
				}
			})
			if r.IntN(300) == 0 {
				restore(t, s.tracker)
			}
			if r.IntN(2) == 0 { // otherwise changes accumulate
				s.checkIndex()
			}
		}
	}
}

// In each entry one bus signs off or returns, which asks for a certificate. A tenth of the fleet is offline.
func TestTenTimesTheFleetCostsTheSamePerReading(t *testing.T) {
	const perEntry, seconds = 20, 40
	cost := func(size int) float64 {
		s := newFleet(t, size)
		entries := size / perEntry
		for i := range seconds * entries {
			s.after(second/int64(entries), func() {
				first := i % entries * perEntry
				if i/entries%2 == 0 {
					s.event(words{"signoff", fmt.Sprint(first)})
				} else {
					s.hello(fmt.Sprint(first), nil)
				}
				for bus := first; bus < first+perEntry*9/10; bus++ {
					s.heartbeat(fmt.Sprint(bus), nil)
				}
			})
		}
		s.checkIndex()
		if missing := len(s.tracker.index.rankings[0].missing); missing < size/10 {
			t.Fatalf("only %d of %d are missing", missing, size)
		}
		return float64(s.tracker.index.visits) / float64(size*seconds)
	}
	if small, large := cost(200), cost(2000); large > 1.3*small {
		t.Errorf("%.2f visits per reading, against %.2f in a tenth of the fleet", large, small)
	}
}
