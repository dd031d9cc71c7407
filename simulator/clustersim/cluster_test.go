package clustersim

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"signalbox/cmd/config"
	"signalbox/core"
	"signalbox/core/client/admin"
	"signalbox/deploy/dev/freeport"
	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/edge/source"
	"signalbox/edge/source/inbox"
	"signalbox/simulator/load/local"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

// process is what nodes and agents have in common.
type process struct {
	name, dir, addr string
	log             *os.File
	cancel          context.CancelFunc // nil = stopped
	done            chan struct{}
}

func (s *sim) newProcess(name string) *process {
	addrs, err := freeport.Addresses(1)
	s.must(err)
	p := &process{name: name, dir: filepath.Join(s.dir, name), addr: addrs[0]}
	p.log, err = os.Create(p.dir + ".log")
	s.must(err)
	s.t.Cleanup(func() {
		s.stop(p)
		s.must(p.log.Close())
	})
	return p
}

func (s *sim) launch(p *process, run func(context.Context) error) {
	fmt.Fprintln(p.log, "--- started in step", s.trace[len(s.trace)-1])
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel, p.done = cancel, make(chan struct{})
	go func() {
		defer close(p.done)
		if err := run(ctx); err != nil {
			s.t.Errorf("%s stopped: %v", p.name, err)
		}
	}()
}

// stop shuts processes down gracefully, all at once.
func (s *sim) stop(all ...*process) {
	for _, p := range all {
		if p.cancel != nil {
			p.cancel()
		}
	}
	for _, p := range all {
		if p.cancel == nil {
			continue
		}
		p.cancel = nil
		select {
		case <-p.done:
		case <-time.After(*patience):
			s.t.Fatalf("%s does not stop", p.name)
		}
	}
}

type node struct {
	*process
	client *admin.Client
}

func (n *node) resultsPath() string { return filepath.Join(n.dir, "results.db") }

func (s *sim) startCluster() {
	s.clock.set(s.model.hour)
	for i := range 3 {
		p := s.newProcess(fmt.Sprint("core", i+1))
		s.nodes = append(s.nodes, &node{p, admin.New(p.addr)})
	}
	s.startNodes(s.nodes...)
	s.awaitHealthy()
}

func (s *sim) stopCluster() { s.stop(s.nodes[0].process, s.nodes[1].process, s.nodes[2].process) }

// The log is short, so that restarts read snapshots, and a node that was away briefly needs one from the leader.
const snapshotEntries, trailingEntries = 24, 8

func (s *sim) startNodes(nodes ...*node) {
	for _, n := range nodes {
		cfg := config.Defaults[core.Config]()
		cfg.NodeID, cfg.Listen, cfg.DataDir = n.name, n.addr, n.dir
		for _, peer := range s.nodes {
			cfg.Peers = append(cfg.Peers, peer.name+"="+peer.addr)
		}
		cfg.Heartbeat, cfg.TickEvery = 250*time.Millisecond, 100*time.Millisecond
		cfg.SnapshotEvery, cfg.SnapshotEntries, cfg.TrailingEntries = 200*time.Millisecond, snapshotEntries, trailingEntries
		cfg.OutboxBytes = outboxBytes
		cfg.History.Keep = s.model.keep
		s.must(os.MkdirAll(n.dir, 0o700))
		results, err := sqlite.Open(sqlite.Options{Path: n.resultsPath(), Retention: -1, Now: s.clock.now})
		s.must(err)
		running, err := core.New(cfg, core.Options{
			Sinks: []sinks.Sink{results, &s.external}, Clock: s.clock.now, LogOutput: n.log, LogSegmentBytes: 4 << 10,
			ResultRows: s.resultRows, LargeFleet: s.largeFleet,
		})
		s.must(err)
		s.launch(n.process, running.Run)
	}
}

type agent struct {
	*process
	idleAfter time.Duration // 0 = very short
	running   *edge.Agent
	link      *local.Link      // of a bus
	clock     func() time.Time // of its gateway; nil = this machine's
}

func (s *sim) startAgents() {
	for i := range 2 {
		s.agents = append(s.agents, &agent{process: s.newProcess(fmt.Sprint("agent", i+1))})
		s.startAgent(s.agents[i])
	}
}

func (s *sim) startAgent(a *agent) {
	s.bootAgent(a)
	s.awaitAgent(a)
}

func (s *sim) bootAgent(a *agent) {
	cfg := config.Defaults[edge.Config]()
	cfg.Agent, cfg.DataDir, cfg.HTTP, cfg.Core, cfg.MQTT.Brokers = a.name, a.dir, "", nil, nil
	for _, n := range s.nodes {
		cfg.Core = append(cfg.Core, n.addr)
	}
	const brisk = 200 * time.Millisecond
	cfg.Linger, cfg.Heartbeat, cfg.IdleAfter, cfg.MaxBackoff = 0, brisk, brisk, brisk
	cfg.IdleAfter = max(cfg.IdleAfter, a.idleAfter)
	cfg.Sources = []source.Config{config.Fill(source.Config{Listen: "http://" + a.addr})}
	cfg.Mappings = []decode.Mapping{config.Fill(decode.Mapping{Topic: "#", Time: decode.Time{Clock: "keep"}})}
	opt := edge.Options{Logger: slog.New(slog.NewTextHandler(a.log, nil)), Sources: source.Kinds{"listen http": inbox.Open}}
	if a.link != nil { // a short outage gives a backlog of many batches
		opt.Connect, cfg.LiveWindow, cfg.BatchReadings = a.link.Connect, 2*brisk, 1
		cfg.Managed, cfg.ParkOnStop = true, a.clock == nil // parking in a depot would wait for a network
		opt.Clock = a.clock
	}
	var err error
	a.running, err = edge.New(cfg, opt)
	s.must(err)
	s.launch(a.process, a.running.Run)
}

// awaitAgent waits until an agent is connected, has the cluster's time and has delivered everything.
func (s *sim) awaitAgent(a *agent) {
	s.await(a.name, func() error {
		st := a.running.Status()
		if st.Connected && st.Broker && s.synced(st) && st.InFlight+st.Again == 0 {
			return nil
		}
		return fmt.Errorf("its status is %+v", st)
	})
}

func (s *sim) synced(st edge.Status) bool {
	return math.Abs(st.ClockOffset-s.clock.ahead().Seconds()) < 15
}

// write returns when a reading is in the agent's spool.
func (s *sim) write(a *agent, r reading) {
	s.writeLine(a, fmt.Sprintf("meter,device=%s kwh=%di %d\n", r.device, r.kwh, r.at.UnixNano()))
}

func (s *sim) writeLine(a *agent, line string) {
	req, err := http.NewRequest(http.MethodPost, "http://"+a.addr+"/write?db=site", strings.NewReader(line))
	s.must(err)
	req.Close = true // the agent may be restarted before the next one
	res, err := http.DefaultClient.Do(req)
	s.must(err)
	defer res.Body.Close()
	if body, _ := io.ReadAll(res.Body); res.StatusCode != http.StatusNoContent {
		s.t.Fatalf("%s refused a reading: %s %s", a.name, res.Status, body)
	}
}
