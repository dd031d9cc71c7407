// Package fleetbench measures the cost of a cluster of real processes for a fleet in which every bus has its own agent
// link and sends one reading per batch. It runs the pipeline and rules of deploy/bus, and reports figures only if every
// reading is accounted for. The agents are simulated, without a broker or a spool.
package fleetbench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/client"
	"signalbox/core/client/admin"
	example "signalbox/deploy/bus"
	"signalbox/internal/certs"
	"signalbox/simulator/fleet"
	"signalbox/simulator/load"
	"signalbox/simulator/load/local"
)

// Config configures a run.
type Config struct {
	Agents   int           `yaml:"agents" default:"2000" help:"number of buses, each with its own agent link"`
	Offline  float64       `yaml:"offline" default:"0" help:"share of agents that disconnect after their first reading and deliver their backlog at the end"`
	Interval time.Duration `yaml:"interval" default:"1s" help:"reporting interval of each bus"`
	Linger   time.Duration `yaml:"linger" default:"1s" help:"the setting that agents announce; 0 turns group commit off"`
	Warmup   time.Duration `yaml:"warmup" default:"10s" help:"time before the measurement; an agent counts as offline after 30s"`
	Duration time.Duration `yaml:"duration" default:"40s" help:"length of the measurement"`
	Nodes    int           `yaml:"nodes" default:"1" help:"number of core nodes"`
	Rules    int           `yaml:"rules" default:"0" help:"additional alert rules by bus"`
	Secure   bool          `yaml:"secure" default:"false" help:"true enables TLS, with a certificate for each agent"`
	Seed     uint64        `yaml:"seed" default:"1" help:"seed of the fleet"`
	Core     string        `yaml:"core" default:"bin/signalbox-core" help:"program to measure"`
	Dir      string        `yaml:"dir" help:"empty directory for data and logs, on a real disk; empty = temporary"`
}

const (
	busesPerRoute = 20
	parallelDials = 32
	startTimeout  = time.Minute
	settleTimeout = 5 * time.Minute // time allowed for delivering the backlogs
	busQueue      = 64              // readings queued per bus; a bus that falls further behind blocks the generator
)

func (c *Config) validate() error {
	switch {
	case c.Agents < 1 || c.Nodes < 1:
		return errors.New("agents and nodes must be at least 1")
	case !(c.Offline >= 0 && c.Offline < 1):
		return fmt.Errorf("offline is %v: it must be a share from 0 to below 1, such as 0.25", c.Offline)
	case c.Interval < time.Millisecond || c.Duration < 2*c.Interval:
		return errors.New("interval must be at least 1ms, and duration at least twice interval")
	case c.Linger < 0 || c.Warmup < 0 || c.Rules < 0:
		return errors.New("linger, warmup and rules must not be negative")
	}
	return nil
}

type run struct {
	Config
	cores *local.Cores
	buses []*bus

	sent, wireBytes, reconnects atomic.Int64
}

// Run starts a cluster in cfg.Dir, drives the fleet and stops the cluster.
func Run(ctx context.Context, cfg Config) (_ *Report, err error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}

	r := &run{Config: cfg}
	if cfg.Secure {
		if err := local.Secure(cfg.Dir, cfg.Nodes, agentName(0)); err != nil {
			return nil, err
		}
	}

	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	// The nodes and the fleet share one machine. A long Raft heartbeat keeps a leader that is starved of CPU from being
	// voted out.
	if r.cores, err = local.StartCores(starting, cfg.Core, cfg.Dir, cfg.Nodes, "", "--heartbeat", "2s"); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.cores.Stop()) }()

	if err := r.declare(starting); err != nil {
		return nil, err
	}
	if err := r.connect(ctx); err != nil {
		return nil, err
	}

	report, err := r.drive(ctx)
	if err != nil {
		return nil, err
	}
	return report, load.Eventually(ctx, time.Minute, "every node to count every reading once", r.reconcile)
}

// declare applies the bus example, the probe rule and any additional rules.
func (r *run) declare(ctx context.Context) error {
	if r.Secure {
		if err := r.cores.Enter(ctx); err != nil {
			return err
		}
	}

	rules := "groups:\n- name: bench\n  rules:\n"
	rule := func(name, expr string) {
		rules += fmt.Sprintf("  - {alert: %s, from: bus, expr: %q, by: [bus_id]}\n", name, expr)
	}
	rule(probeRule, probeExpr)
	for i := range r.Rules {
		rule(fmt.Sprint("Over", i), fmt.Sprint("passengers > capacity + ", i))
	}

	files := []catalog.File{
		catalog.Text("pipeline.sql", example.Pipeline), catalog.Text("rules.yaml", example.Rules),
		catalog.Text("vehicle_types.csv", example.VehicleTypes), catalog.Text("bench.yaml", rules),
	}
	_, err := admin.New(strings.Join(r.cores.Addrs, ",")).Apply(ctx, catalog.Request{Files: files})
	return err
}

func agentName(i int) string { return fmt.Sprintf("b%04d", i+1) }

// connect creates the buses and connects them, spread over the nodes.
func (r *run) connect(ctx context.Context) error {
	for i := range r.Agents {
		// This spreads the offline buses evenly over the fleet.
		offline := int(float64(i+1)*r.Offline) > int(float64(i)*r.Offline)
		r.buses = append(r.buses, &bus{run: r, number: i, offline: offline, in: make(chan fleet.Reading, busQueue)})
	}
	return r.eachBus(ctx, parallelDials, (*bus).dial)
}

// eachBus calls f for all buses, with at most parallel calls at a time, and returns the first error.
func (r *run) eachBus(ctx context.Context, parallel int, f func(*bus, context.Context) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	var wg sync.WaitGroup
	for first := range parallel {
		wg.Go(func() {
			for i := first; i < len(r.buses) && ctx.Err() == nil; i += parallel {
				if err := f(r.buses[i], ctx); err != nil {
					fail(fmt.Errorf("bus %s: %w", agentName(i), err))
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// credentials returns an agent's TLS configuration, with a certificate from the CA that local.Secure has created. It
// returns nil if the run does not use TLS.
func (r *run) credentials(agent string) (*tls.Config, error) {
	if !r.Secure {
		return nil, nil
	}

	file := filepath.Join(r.Dir, certs.CAFile)
	ca, err := certs.ReadAuthority(file, filepath.Join(r.Dir, "ca.key"))
	if err != nil {
		return nil, err
	}

	pem, err := ca.Agent(agent, time.Now())
	if err != nil {
		return nil, err
	}
	own, err := tls.X509KeyPair(pem, pem)
	if err != nil {
		return nil, err
	}

	roots, err := certs.Pool(file)
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}}, err
}

// drive runs the fleet in real time, and returns when everything is acknowledged.
func (r *run) drive(ctx context.Context) (*Report, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Warmup+r.Duration+settleTimeout)
	defer cancel()

	running := make(chan error, 1)
	go func() {
		running <- r.eachBus(ctx, len(r.buses), (*bus).drive)
	}()
	report, err := r.measure(ctx)
	if err != nil {
		return nil, err
	}

	for _, b := range r.buses {
		close(b.in)
	}
	if err := <-running; err != nil {
		return nil, err
	}

	err = r.eachBus(ctx, parallelDials, (*bus).finish)
	report.Reconnects = r.reconnects.Load()
	for _, b := range r.buses {
		report.Total += b.made
		report.Backlog += len(b.backlog)
	}
	return report, err
}

// measure generates readings for the warm-up and the measurement, and samples the counters at both ends of the latter.
func (r *run) measure(ctx context.Context) (*Report, error) {
	start := time.Now().Truncate(time.Millisecond)
	from := start.Add(r.Warmup)
	latency, err := watchAlerts(ctx, r.cores.Addrs[0], from)
	if err != nil {
		return nil, err
	}

	buses := fleet.New(fleet.Config{Seed: r.Seed, Buses: r.Agents, Routes: max(1, r.Agents/busesPerRoute),
		Start: start, Interval: r.Interval, Pace: 1, Crowding: 0.01})
	var generating sync.WaitGroup
	generating.Go(func() { r.generate(ctx, buses, from.Add(r.Duration)) })

	report := &Report{Config: r.Config}
	if report.before, err = r.sampleAt(ctx, from); err != nil {
		return nil, err
	}
	report.after, err = r.sampleAt(ctx, from.Add(r.Duration))
	generating.Wait()
	report.Alerts = latency.Summary()
	return report, err
}

// generate hands each reading to its bus when it is due.
func (r *run) generate(ctx context.Context, buses *fleet.Fleet, end time.Time) {
	for x := buses.Next(); x.Time < end.UnixNano(); x = buses.Next() {
		time.Sleep(time.Until(time.Unix(0, x.Time)))
		select {
		case r.buses[x.Bus].in <- x:
		case <-ctx.Done():
			return
		}
	}
}

// reconcile checks that the table bus_count on each node has counted every reading of every bus exactly once.
func (r *run) reconcile(ctx context.Context) error {
	for _, addr := range r.cores.Addrs {
		rows, err := admin.New(addr).Query(ctx, "SELECT bus_id, readings, last_seq FROM bus_count")
		if err != nil {
			return err
		}
		if err := compare(r.buses, rows); err != nil {
			return fmt.Errorf("node %s: %w", addr, err)
		}
	}
	return nil
}

func compare(buses []*bus, rows *client.Rows) error {
	counted := map[string][2]string{}
	for _, row := range rows.Rows {
		counted[strings.Trim(string(row[0]), `"`)] = [2]string{string(row[1]), string(row[2])}
	}

	for _, b := range buses {
		name := agentName(b.number)
		made := fmt.Sprint(b.made)
		if got := counted[name]; got != [2]string{made, made} {
			return fmt.Errorf("bus %s made %s readings, but its count and last sequence are %q", name, made, got)
		}
	}
	return nil
}
