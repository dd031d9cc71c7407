package clustersim

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/sinks"
)

var (
	seeds    = flag.String("seeds", "1", "a seed, or a range such as 1-100")
	steps    = flag.Int("steps", 40, "operations per seed")
	only     = flag.String("only", "", "a regular expression for the names of the operations to choose from")
	jobs     = flag.Int("jobs", 3, "seeds that run at the same time")
	budget   = flag.Duration("budget", 0, "start no seed that is unlikely to finish within this time; 0 = no limit")
	patience = flag.Duration("patience", 90*time.Second, "how long to wait for one condition")
)

func TestSimulation(t *testing.T) {
	first, last, err := seedRange(*seeds)
	if err != nil {
		t.Fatalf("-seeds %s: want a number, or a range such as 1-100: %v", *seeds, err)
	}
	var next atomic.Uint64
	var workers sync.WaitGroup
	began := time.Now()
	for range max(*jobs, 1) {
		workers.Go(func() {
			for seed := first + next.Add(1) - 1; seed <= last; seed = first + next.Add(1) - 1 {
				start := time.Now()
				t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { simulate(t, seed) })
				if *budget > 0 && time.Since(began)+time.Since(start) > *budget {
					return
				}
			}
		})
	}
	workers.Wait()
}

func seedRange(text string) (first, last uint64, err error) {
	from, to, isRange := strings.Cut(text, "-")
	if first, err = strconv.ParseUint(from, 10, 63); err != nil || !isRange {
		return first, first, err
	}
	if last, err = strconv.ParseUint(to, 10, 63); err == nil && last < first {
		err = fmt.Errorf("%d is less than %d", last, first)
	}
	return first, last, err
}

// sim is the run of one seed.
type sim struct {
	t      *testing.T
	rand   *rand.Rand
	dir    string // data folders and logs
	clock  clock
	nodes  []*node
	agents []*agent
	buses  []bus
	model  *model
	trace  []string
	chains map[logPosition]string // output hashes that nodes have reported

	external external

	resultRows, largeFleet int // small, so that a few devices exceed them; 0 = the default
}

func simulate(t *testing.T, seed uint64) {
	dir, err := os.MkdirTemp("", fmt.Sprintf("signalbox-sim-%d-", seed))
	if err != nil {
		t.Fatal(err)
	}
	s := &sim{t: t, rand: rand.New(rand.NewPCG(seed, 0)), dir: dir, model: newModel(), chains: map[logPosition]string{}}
	s.external.tables = map[string]map[engine.RowID]externalRow{}
	s.external.stamps = map[string]sinks.Stamp{}
	s.external.latency = []time.Duration{2, 10, 40}[seed%3] * time.Millisecond
	s.model.keep = []time.Duration{retention, 10 * retention}[seed%2]
	t.Cleanup(func() {
		if !t.Failed() {
			s.must(os.RemoveAll(dir))
			return
		}
		t.Logf("repeat with: make sim SEED=%d\ndata and logs are in %s\n%s", seed, dir, strings.Join(s.trace, "\n"))
	})
	s.begin(0, "start")
	s.resultRows, s.largeFleet = pick(s, []int{8, 16, 64}), pick(s, []int{1, 3, 0})
	s.note("ResultRows %d, largeFleet %d", s.resultRows, s.largeFleet)
	s.startCluster()
	s.apply(s.nodes[0])
	s.startAgents()
	s.send(s.model.hour, devices)
	s.verify()
	for step := 1; step <= *steps; step++ {
		op := s.nextOperation()
		s.begin(step, op.name)
		op.run(s)
		s.verify()
	}
	if seed%4 == 0 && *only == "" { // it is slow, so it comes once in every fourth seed
		s.begin(*steps+1, "long absence")
		trip((*sim).longAbsence)(s)
		s.verify()
	}
	s.verifyLogs()
}

func (s *sim) begin(step int, name string) {
	s.trace = append(s.trace, fmt.Sprintf("%s %2d %s:", time.Now().Format("15:04:05.0"), step, name))
}

// note adds a detail to the current step of the trace.
func (s *sim) note(format string, args ...any) {
	s.trace[len(s.trace)-1] += " " + fmt.Sprintf(format, args...) + ";"
}

func (s *sim) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// await retries until try succeeds, and fails the seed with its last error when patience runs out.
func (s *sim) await(what string, try func() error) {
	s.t.Helper()
	deadline := time.Now().Add(*patience)
	for pause := 10 * time.Millisecond; ; pause = min(pause*3/2, 200*time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			s.note("timed out waiting for %s", what) // CI may show only the end of the trace
			s.t.Fatalf("timed out waiting for %s: %v", what, err)
		}
		time.Sleep(pause)
	}
}

func pick[T any](s *sim, from []T) T { return from[s.rand.IntN(len(from))] }

// clock runs at real speed and can be stepped. All nodes share it; agents get the time from the nodes.
type clock struct{ offset atomic.Int64 }

func (c *clock) ahead() time.Duration { return time.Duration(c.offset.Load()) }
func (c *clock) now() time.Time       { return time.Now().Round(0).Add(c.ahead()) }

// set steps to shortly after the start of an hour, so that the readings of its first second are in the past.
func (c *clock) set(hour time.Time) { c.offset.Store(int64(time.Until(hour.Add(20 * time.Second)))) }
