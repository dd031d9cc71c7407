// Package demo runs all of Signalbox on one machine with nothing installed: an embedded broker, three core nodes as
// separate processes with real Raft and real disks, agents, and simulated buses. It cleans up after itself, and reports
// at the end whether every reading was counted exactly once. It is not meant for production.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/cmd/config"
	"signalbox/cmd/signalbox/city"
	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/deploy/dev/freeport"
	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/internal/routine"
	"signalbox/simulator/fleet"
	"signalbox/simulator/load"
	"signalbox/simulator/load/local"
)

// Options configure Run.
type Options struct {
	Duration time.Duration // 0 runs until the context ends
	Headless bool          // for scripts: do not print the commands to try
	Listen   string        // address of the web UI

	Agents int // depot agents; tunnelBus has one more
	Buses  int
	Days   int // days of simulated history to import first
	Seed   uint64

	Dir      string // folder for data and logs; "" uses a temporary folder that is removed
	Kill     bool   // kill -9 the leader half-way through Duration
	Pipeline []catalog.File

	Version string
	Program string // the name of this program, for suggested commands
	Out     io.Writer
}

// coreNodes is how many core processes run: the smallest cluster that survives the loss of a node.
const coreNodes = 3

const (
	reportEvery = 500 * time.Millisecond // reporting interval of a live bus
	crowdsFor   = 15 * time.Minute       // how long there are extra crowds, so that alerts fire at any time of day
)

// world is everything that the demo started.
type world struct {
	opt    Options
	city   *city.City
	dir    string
	broker string // URL

	cores  []*child
	addrs  []string // addresses of the cores
	core   *admin.Client
	agents []*edge.Agent // the last one is that of tunnelBus
	link   local.Link    // the uplink of tunnelBus, which tunnels cut
	page   string        // URL of the web UI
	begun  time.Time

	agentsRun    sync.WaitGroup
	cancelAgents context.CancelFunc // nil before startAgents

	mu   sync.Mutex
	sent tally
}

// tally counts what the simulator has published.
type tally struct {
	readings int64            // live readings of all streams
	perBus   map[string]int64 // reports of each bus, including the imported history
}

// Run runs a demo until its duration is over or the context ends, and
// reconciles what was published with what the cluster applied.
func Run(ctx context.Context, opt Options) (err error) {
	if opt.Days < 0 || opt.Days > maxDays {
		return fmt.Errorf("--days must be between 0 and %d, not %d", maxDays, opt.Days)
	}
	if opt.Buses < 1 || opt.Agents < 1 {
		return fmt.Errorf("--buses and --agents must be at least 1, not %d and %d", opt.Buses, opt.Agents)
	}

	again := make(chan os.Signal, 1)
	// Catch interrupts during the start, so that a second Ctrl-C does not leave the temporary folder behind.
	signal.Notify(again, os.Interrupt)

	w := &world{opt: opt, dir: opt.Dir, begun: time.Now(), sent: tally{perBus: map[string]int64{}}}
	w.city = city.New(opt.Seed, city.Daytime(w.begun))
	if w.dir == "" {
		if w.dir, err = os.MkdirTemp("", "signalbox-demo-"); err != nil {
			return fmt.Errorf("no temporary folder: %w; choose a folder with --data", err)
		}
		defer os.RemoveAll(w.dir)
	}
	if err := writable(w.dir); err != nil { // otherwise the child processes would fail again and again
		return fmt.Errorf("%w; choose a folder that this user may write with --data", err)
	}

	broker, err := local.StartBroker(ctx, w.dir, true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, broker.Stop()) }()
	w.broker = broker.URL

	// The cores and agents outlive ctx, because reconcile needs them after a Ctrl-C.
	stopped, stop := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	defer w.stopAgents() // runs before the cores stop, so that the agents can sign off
	if err := w.startAll(ctx, stopped, &wg); err != nil {
		if ctx.Err() != nil { // the error only follows from the interruption
			return errors.New("stopped before everything was up")
		}
		return err
	}

	signal.Stop(again)
	w.announce()
	if err := w.drive(ctx); err != nil {
		return err
	}
	return w.reconcile(context.WithoutCancel(ctx))
}

// writable creates dir if needed, and checks that files can be created in it.
func writable(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, "try-")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// startAll starts the cores, the agents and the web UI. ctx can interrupt the start, and what has been started runs
// until stopped ends.
func (w *world) startAll(ctx, stopped context.Context, wg *sync.WaitGroup) error {
	if err := w.startCores(stopped, wg); err != nil {
		return err
	}
	if err := w.load(ctx); err != nil {
		return err
	}
	if err := w.importPast(ctx); err != nil {
		return err
	}
	if err := w.startAgents(stopped); err != nil {
		return err
	}
	if err := w.awaitSubscriptions(ctx); err != nil {
		return err
	}
	return w.startPage(stopped, wg)
}

func (w *world) say(format string, args ...any) { fmt.Fprintf(w.opt.Out, format+"\n", args...) }

func (w *world) startCores(ctx context.Context, wg *sync.WaitGroup) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if w.addrs, err = freeport.Addresses(coreNodes); err != nil {
		return err
	}

	for i, flags := range local.CoreFlags(w.dir, w.addrs, w.broker) {
		name := local.CoreName(i)
		args := append([]string{"core"}, flags...)
		c := &child{name: name, start: func() (*local.Process, error) { return local.Start(w.dir, name, self, args...) }}
		w.cores = append(w.cores, c)
		wg.Go(func() {
			if err := c.run(ctx, w.say); err != nil {
				w.say("  %v", err)
			}
		})
	}
	w.core = admin.New("http://" + strings.Join(w.addrs, ",http://"))
	return nil
}

// load waits for a leader and gives the cluster its pipeline, rules and static tables.
func (w *world) load(ctx context.Context) error {
	files := slices.Clone(w.opt.Pipeline)
	tables := w.city.Tables()
	tables["vehicles"] = city.Vehicles(w.opt.Buses)
	tables["timetable"] = w.city.Timetable(w.opt.Buses)
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		files = append(files, catalog.Text(name+".csv", tables[name]))
	}

	return load.Eventually(ctx, 45*time.Second, "the cluster to elect a leader and take the pipeline", func(ctx context.Context) error {
		_, err := w.core.Apply(ctx, catalog.Request{Files: files})
		return err
	})
}

func (w *world) startAgents(ctx context.Context) error {
	ctx, w.cancelAgents = context.WithCancel(ctx)
	w.link.Nodes = w.addrs

	for i := range w.opt.Agents + 1 {
		cfg := config.Defaults[edge.Config]()
		opt := edge.Options{Version: w.opt.Version}
		cfg.Agent = fmt.Sprintf("depot%d", i+1)
		if i == w.opt.Agents {
			cfg.Agent = tunnelBus
			cfg.MaxBackoff = time.Second
			opt.Connect = w.link.Connect
			cfg.Managed = true
		}

		cfg.Core = w.addrs
		cfg.DataDir = filepath.Join(w.dir, cfg.Agent)
		cfg.Linger = 0
		cfg.HTTP = ""
		cfg.Heartbeat = time.Second
		cfg.IdleAfter = time.Second
		cfg.MQTT.Brokers = []string{w.broker}
		cfg.Mappings = append(cfg.Mappings, decode.Mapping{Topic: fmt.Sprintf("fleet/%s/+", cfg.Agent)})

		log, err := os.Create(filepath.Join(w.dir, cfg.Agent+".log"))
		if err != nil {
			return err
		}
		opt.Logger = slog.New(slog.NewTextHandler(log, nil))
		a, err := edge.New(cfg, opt)
		if err != nil {
			log.Close()
			return err
		}

		w.agents = append(w.agents, a)
		w.agentsRun.Go(func() {
			defer log.Close()
			if err := a.Run(ctx); err != nil && ctx.Err() == nil {
				w.say("  agent %s: %v", cfg.Agent, err)
			}
		})
	}
	return nil
}

func (w *world) stopAgents() {
	if w.cancelAgents != nil {
		w.cancelAgents()
	}
	w.agentsRun.Wait()
}

// awaitSubscriptions waits until all agents have subscribed, because the broker queues nothing for a client that never
// has.
func (w *world) awaitSubscriptions(ctx context.Context) error {
	return load.Eventually(ctx, time.Minute, "the agents to subscribe", func(context.Context) error {
		for _, a := range w.agents {
			if s := a.Status(); !s.Broker {
				return errors.New(strings.Join(s.NotReady, "; "))
			}
		}
		return nil
	})
}

func (w *world) startPage(ctx context.Context, wg *sync.WaitGroup) error {
	l, err := net.Listen("tcp", w.opt.Listen)
	if err != nil {
		return fmt.Errorf("live page: %w; choose another address with --listen", err)
	}
	w.page = "http://" + l.Addr().String()

	s := &http.Server{Handler: newProxy(w.addrs), ReadHeaderTimeout: 5 * time.Second}
	context.AfterFunc(ctx, func() { s.Close() })
	wg.Go(func() {
		if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			w.say("  live page: %v", err)
		}
	})
	return nil
}

// announce prints what is running and, unless the demo is headless, some commands to try.
func (w *world) announce() {
	w.say("\nSignalbox demo: %d core nodes, %d agents, %d buses, running after %s\n",
		coreNodes, len(w.agents), w.opt.Buses, time.Since(w.begun).Round(100*time.Millisecond))

	w.say("  live page   %s", w.page)
	for _, c := range w.cores {
		pid, _ := c.pid()
		w.say("  %s       pid %d", c.name, pid)
	}
	if day := city.Daytime(w.begun); day.Location() != w.begun.Location() {
		w.say("  city time   %s, so that the buses are on the road", day.Format("15:04 UTC-07:00"))
	}
	w.say("  data, logs  %s\n", w.dir)

	if w.opt.Headless {
		return
	}
	pid, _ := w.cores[0].pid()
	w.say(`Try, in another terminal:
  %[4]s status --core %[1]s
  %[4]s agents show b0001 --core %[1]s
  %[4]s query  --core %[1]s "SELECT * FROM fleet_now"
  %[4]s query  --core %[1]s "SELECT bus_id, passengers, capacity FROM bus_now ORDER BY passengers / nullif(capacity, 0) DESC LIMIT 5"
  %[4]s query  --core %[1]s "SELECT * FROM alerts"
  %[4]s query  --core %[1]s "SELECT time, trip, on_board FROM trip_load WHERE bus_id = 'b0001' AND door = '1'"
  %[4]s query  --core %[1]s "SELECT * FROM braking WHERE accel < -4"
  kill -9 %[2]d        # a core node: the page stays up, the node restarts after %[3]s, nothing is lost
ctrl-C stops everything and says whether each reading was counted exactly once.
`, w.page, pid, restartAfter, w.opt.Program)
}

// drive publishes the readings of the buses until the duration is over or ctx ends.
func (w *world) drive(ctx context.Context) error {
	var tunnels sync.WaitGroup
	defer tunnels.Wait()
	run, stop := context.WithCancel(ctx)
	defer stop()
	if w.opt.Duration > 0 {
		var cancel context.CancelFunc
		run, cancel = context.WithTimeout(run, w.opt.Duration)
		defer cancel()
	}

	p, err := load.Connect(ctx, load.PublisherConfig{
		Broker: w.broker, ClientID: "demo-buses", Topic: "%s",
		Connections: w.opt.Agents, InFlight: 64, Timeout: 30 * time.Second,
	})
	if err != nil {
		return err
	}

	buses := w.city.Buses(city.Config{Buses: w.opt.Buses, Start: time.Now(), Interval: reportEvery, Stagger: true,
		NoFix: 0.05, CrowdsFor: crowdsFor})
	tunnels.Go(func() { w.driveThroughTunnels(ctx, run) })
	if w.opt.Kill {
		go w.killLeader(run)
	}

	s := fleet.NewSenderOf(buses.Next, w.opt.Buses, reportEvery,
		fleet.Faults{Seed: w.opt.Seed, Disorder: 0.01, MaxDelay: 1500 * time.Millisecond})
	err = errors.Join(w.publish(run, p, s), p.Close(context.WithoutCancel(ctx)))
	if _, failed := p.Counts(); failed > 0 {
		w.say("  the buses lost their connection to the broker: %d messages may not have reached it", failed)
	}
	return err
}

// publish sends each reading to the topic of its bus's agent, and counts it in w.sent.
func (w *world) publish(ctx context.Context, p *load.Publisher, s *fleet.Sender) error {
	topic := func(r fleet.Reading) string {
		if r.BusID == tunnelBus {
			return "fleet/" + tunnelBus + "/telemetry"
		}
		return fmt.Sprintf("fleet/depot%d/%s", r.Bus%w.opt.Agents+1, r.BusID)
	}
	return load.Run(ctx, p, s, load.RunConfig{Speed: 1, Topic: topic, Sent: func(d fleet.Delivery) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.sent.readings += int64(d.Reading.Lines())
		w.sent.perBus[d.Reading.BusID]++
	}})
}

// killLeader kills the leader's process half-way through a timed run.
func (w *world) killLeader(ctx context.Context) {
	if !routine.Pause(ctx, w.opt.Duration/2) {
		return
	}

	s, err := w.core.Status(ctx)
	if err != nil {
		w.say("  no node to kill: %v", err)
		return
	}

	for _, c := range w.cores {
		if slices.ContainsFunc(s.Nodes, func(n api.NodeStatus) bool { return n.Leader && n.ID == c.name }) {
			w.say("  kill -9 the leader, %s", c.name)
			if err := c.kill(); err != nil {
				w.say("  %v", err)
			}
		}
	}
}
