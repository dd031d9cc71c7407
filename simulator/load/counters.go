package load

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"signalbox/core/client/admin"
	"signalbox/simulator/fleet"
)

// tally counts the readings that were published.
type tally struct {
	mu        sync.Mutex
	readings  int64
	copies    int64 // how many of the readings were deliberate duplicates
	malformed int64
	perBus    map[string]int64 // the well-formed readings, including duplicates, by bus
}

func newTally() *tally { return &tally{perBus: map[string]int64{}} }

func (t *tally) add(d fleet.Delivery) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.readings++
	if d.Malformed {
		t.malformed++
		return
	}
	t.perBus[d.Reading.BusID]++
	if d.Duplicate {
		t.copies++
	}
}

// state is a snapshot of the counters of the system under test. A report is the difference between two snapshots.
type state struct {
	applied, rejected, resent uint64
	late                      uint64
	perBus, once              map[string]int64 // the readings by bus, with and without duplicates

	cpu     map[string]float64 // seconds, by process
	rss     map[string]float64 // bytes, by process
	uplink  float64            // bytes sent by all agents
	demoted float64            // readings that the agents sent as history, because they waited too long for the core
	leader  string
}

func (l *load) state(ctx context.Context) (s state, err error) {
	st, err := l.core.Status(ctx)
	if err != nil {
		return s, err
	}
	s.applied = st.Readings.Applied
	s.rejected = st.Readings.Rejected
	s.resent = st.Readings.Duplicate
	s.late = st.Readings.Late
	for _, n := range st.Nodes {
		if n.Leader {
			s.leader = n.ID
		}
	}

	if s.perBus, err = Counts(ctx, l.core, "bus_count"); err != nil {
		return s, fmt.Errorf("%w\nthe cluster must have the load's pipeline: run once without --no-apply", err)
	}
	if l.opt.Duplicates {
		if s.once, err = Counts(ctx, l.core, "bus_once"); err != nil {
			return s, err
		}
	}

	s.cpu = map[string]float64{}
	s.rss = map[string]float64{}
	for i, a := range l.opt.Core {
		m, err := scrape(ctx, admin.New(a))
		if err != nil {
			return s, err
		}
		s.process(fmt.Sprintf("core%d", i+1), m)
	}
	for i, a := range l.opt.Agents {
		m, err := scrape(ctx, admin.New("http://"+a))
		if err != nil {
			return s, err
		}
		s.process(fmt.Sprintf("agent%d", i+1), m)
		s.uplink += m["signalbox_edge_uplink_bytes_total"]
		s.demoted += m["signalbox_edge_readings_demoted_total"]
	}
	return s, nil
}

// process records the CPU time and memory of a process from its metrics.
func (s *state) process(name string, m map[string]float64) {
	s.cpu[name] = m["process_cpu_seconds_total"]
	s.rss[name] = m["process_resident_memory_bytes"]
}

// Counts returns the number of readings by bus, from a table with the columns bus_id and readings.
func Counts(ctx context.Context, core *admin.Client, table string) (map[string]int64, error) {
	rows, err := core.Query(ctx, "SELECT bus_id, readings FROM "+table)
	if err != nil {
		return nil, err
	}

	out := map[string]int64{}
	for _, r := range rows.Rows {
		var bus string
		if err := json.Unmarshal(r[0], &bus); err != nil {
			return nil, err
		}
		if out[bus], err = strconv.ParseInt(string(r[1]), 10, 64); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// scrape reads the Prometheus metrics of a process. It is meant for metrics without labels.
func scrape(ctx context.Context, process *admin.Client) (map[string]float64, error) {
	body, err := process.Open(ctx, "/metrics")
	if err != nil {
		return nil, err
	}
	defer body.Close()

	out := map[string]float64{}
	in := bufio.NewScanner(body)
	for in.Scan() {
		name, value, ok := strings.Cut(in.Text(), " ")
		if !ok || strings.HasPrefix(name, "#") {
			continue
		}
		if out[name], err = strconv.ParseFloat(value, 64); err != nil {
			return nil, fmt.Errorf("metrics: %s: %w", name, err)
		}
	}
	return out, in.Err()
}

// settle waits until every published reading has been applied or rejected and every expected event has arrived, or
// until there has been no progress for Options.Settle. What is still missing then appears in the report, and is not an
// error here.
func (l *load) settle(ctx context.Context) error {
	last := ""
	moved := time.Now()
	for time.Since(moved) < l.opt.Settle {
		st, err := l.core.Status(ctx)
		if err != nil {
			return err
		}

		done := st.Readings.Applied + st.Readings.Rejected - l.before.applied - l.before.rejected
		alerts, results := l.alerts.result().Missing, l.results.result().Missing
		if done >= uint64(l.sent.readings) && alerts == 0 && results == 0 {
			return nil
		}

		if now := fmt.Sprint(done, alerts, results); now != last {
			last = now
			moved = time.Now()
		}
		if err := SleepUntil(ctx, time.Now().Add(50*time.Millisecond)); err != nil {
			return err
		}
	}
	return nil
}
