// Package core is a node of the cluster: it wires the replicated state machine
// to its log, the agents, the sinks and the API, all on one port, and brings
// them up and down in order.
//
// Run returns only after everything that it started has stopped. A graceful stop transfers the leadership, and a node
// whose state is in doubt stops instead of answering. The package knows no concrete sinks: the caller passes them in.
package core

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"signalbox/core/api"
	"signalbox/core/auth/sso"
	"signalbox/core/backup"
	"signalbox/core/backup/archive"
	"signalbox/core/catalog"
	"signalbox/core/client"
	"signalbox/core/cluster/crashes"
	"signalbox/core/cluster/members"
	"signalbox/core/cluster/nodecert"
	"signalbox/core/cluster/peercopy"
	"signalbox/core/cluster/rescue"
	"signalbox/core/deliver"
	"signalbox/core/deliver/leftover"
	"signalbox/core/deliver/purge"
	"signalbox/core/deliver/sharing"
	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/history"
	"signalbox/core/ingest"
	"signalbox/core/memory"
	"signalbox/core/monitor/conditions"
	"signalbox/core/monitor/health"
	"signalbox/core/monitor/load"
	"signalbox/core/monitor/space"
	"signalbox/core/notify"
	"signalbox/core/pgwire"
	"signalbox/core/reference/poll"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
	"signalbox/internal/logging"
	"signalbox/internal/panics"
	"signalbox/internal/routine"
	"signalbox/raftstore"
	"signalbox/raftstore/walstore"
	"signalbox/sinks"
)

// Options holds what the embedding program supplies, as opposed to the user's Config.
type Options struct {
	// Sinks are closed when Run returns.
	Sinks []sinks.Sink
	// Page returns the handler of the web UI. If it is nil, the node serves none.
	Page func(templates func() []ddl.Document) http.Handler

	Version   string
	Settings  string           // the configuration as text, without secrets, for backups
	LogOutput io.Writer        // nil discards the log
	Clock     func() time.Time // nil means time.Now

	// Conditions returns the conditions of the embedding program. It may be nil.
	Conditions func() []condition.Condition

	// LogSegmentBytes is the size of a segment of the Raft log, or 0 for the default. Truncated entries stay readable
	// until their segment is full.
	LogSegmentBytes int
	// ResultRows and LargeFleet override the fields of engine.Options and fsm.Options unless they are 0. They must be
	// equal on all nodes.
	ResultRows, LargeFleet int
	// CopyStall is how long a copy of the results between nodes may make no progress. The default is a minute.
	CopyStall time.Duration
}

// Node is one member of the cluster.
type Node struct {
	cfg   Config
	opts  Options
	log   *slog.Logger
	sinks sinkset.Set
	peers []members.Peer
	tls   raftstore.TLS
	cert  nodecert.Cert

	started chan struct{} // closed when the node first serves requests
	once    sync.Once     // closes started

	disk   space.Watch
	memory memory.Watch
	panics panics.Recorder

	// These are hooks for tests. stores wraps the Raft storage and execute replaces Engine.Apply, unless they are nil.
	// bind opens the main port.
	stores  func(raftstore.Stores) raftstore.Stores
	execute func(*engine.Engine, *engine.Input) (*engine.Output, error)
	bind    func(network, address string) (net.Listener, error)

	// rescue takes over between two runs if the data on disk is unusable.
	rescue *rescue.Node

	simulation *Simulation // nil outside benchmarks

	mu sync.Mutex // guards p
	p  *parts     // nil until the first run has opened them
}

// New checks the configuration; Run does the rest.
func New(cfg Config, opts Options) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	peers, err := cfg.peers()
	if err != nil {
		return nil, err
	}
	sec, err := cfg.transport()
	if err != nil {
		return nil, err
	}

	log := cfg.logging().New(opts.LogOutput)
	opts.LogOutput = logging.Writer(log)
	if opts.Clock == nil {
		opts.Clock = time.Now
	}

	n := &Node{cfg: cfg, opts: opts, peers: peers, tls: sec,
		cert: nodecert.Cert{File: cfg.TLSCert, KeyFile: cfg.TLSKey, Server: sec.Server}, started: make(chan struct{})}
	n.log = log
	n.bind = net.Listen
	n.sinks = sinkset.Resolve(opts.Sinks...)
	n.panics.Log = opts.LogOutput

	n.rescue = &rescue.Node{
		ID:         cfg.NodeID,
		DataDir:    cfg.DataDir,
		Listen:     cfg.Listen,
		Addr:       n.advertised(),
		Generation: cfg.Generation,
		Begin:      peers,
		Mux:        raftstore.MuxOptions{TLS: sec, PlainHTTP: cfg.HTTP == plainHTTP, Panicked: n.handshakePanicked},
		Guard:      n.panics.Handler,
		Log:        n.logOptions(),
		Clock:      opts.Clock,
		LogOutput:  opts.LogOutput,
		Machine:    n.bareMachine,
		Renew:      n.renewSinks,
	}
	return n, nil
}

// renewSinks makes the sinks that support it set their data aside and start empty.
func (n *Node) renewSinks(why string) (err error) {
	for _, s := range n.sinks.All {
		if s.Renewer != nil {
			err = errors.Join(err, s.Renewer.Renew(why))
		}
	}
	return err
}

func (n *Node) logOptions() walstore.Options {
	return walstore.Options{LogOutput: n.opts.LogOutput, SegmentBytes: n.opts.LogSegmentBytes}
}

func (n *Node) logDir() string { return filepath.Join(n.cfg.DataDir, rescue.LogDir) }

// Restore writes a backup to an empty data directory. The next node that starts there bootstraps a cluster from it.
func Restore(from io.Reader, dir string) (backup.About, error) {
	return rescue.Restore(from, dir, EngineOptions())
}

// DefaultLateness is the allowed_lateness of a table that supports the option but does not set it. It lets a depot that
// was offline for a day still correct its windows. It is not configurable, because all nodes must agree on it.
const DefaultLateness = 24 * time.Hour

// EngineOptions returns the engine options of every node, before its configuration is applied.
func EngineOptions() engine.Options {
	o := engine.DefaultOptions()
	o.DefaultLateness = DefaultLateness.Microseconds()
	return o
}

func (c *Config) engineOptions() engine.Options {
	o := EngineOptions()
	o.MaxKeys = c.MaxKeys
	return o
}

// Started returns a channel that is closed when the node first serves requests.
func (n *Node) Started() <-chan struct{} { return n.started }

// Apply changes what the cluster runs, as signalbox apply does. Its error is errcode.Unavailable until the node has
// caught up.
func (n *Node) Apply(ctx context.Context, r catalog.Request) (_ catalog.Answer, err error) {
	defer n.panics.Recover("apply", &err)
	p := n.running()
	if p == nil {
		return catalog.Answer{}, errStarting
	}
	if err := p.members.Current(); err != nil {
		return catalog.Answer{}, err
	}
	return p.catalog.Apply(n.panics.With(ctx), r)
}

// errRestart ends a run, and tells Run to start another from the data on disk.
var errRestart = errors.New("core: starts again")

// Run serves until ctx ends. After a panic of the state machine, the node restarts in place from its snapshot. After
// damage to its data, it recovers from the other nodes. Any other fault makes Run return an error, and the node must
// not be started again before the cause is understood.
func (n *Node) Run(ctx context.Context) error {
	defer func() {
		for _, s := range n.sinks.All {
			_ = s.Close()
		}
	}()

	for {
		err := n.run(ctx)
		// A request to restart is logged, and the loop continues. Any other error goes to Repair, which returns nil if
		// the node can run again.
		if !errors.Is(err, errRestart) || ctx.Err() != nil {
			if err == nil || ctx.Err() != nil {
				return err
			}
			if err := n.rescue.Repair(ctx, err); err != nil || ctx.Err() != nil {
				return err
			}
			continue
		}
		n.log.Warn(err.Error())
	}
}

// parts holds the components of one run of the node. A restart in place closes them all and opens new ones.
type parts struct {
	// The ports.
	mux          *raftstore.Mux
	agentMux     *raftstore.Mux // nil unless agent_listen is set
	postgresPort net.Listener   // nil unless postgres_listen is set
	inProcess    *pipeListener
	servers      []*http.Server // the first is the public one
	publicGate   *startupGate
	agentGate    *startupGate

	// The replicated state and its log.
	machine *fsm.Machine
	history *history.Store // nil if history is disabled
	crashes *crashes.Notes
	meter   *load.Meter
	store   *raftstore.Store
	log     walstore.Source

	// The cluster.
	peers        *members.Peers
	members      *members.Membership
	clocks       *members.Clocks
	absentVoters absences
	// registered is the last LeaderReady item that this node has committed in its current term, or nil.
	registered atomic.Pointer[fsm.LeaderReady]
	// divergedAt is the entry at which this node noticed that its state differs from the leader's, or 0 if it does not.
	divergedAt   uint64
	divergedFrom string // that leader
	// previousCluster is the ID of the cluster whose data this cluster started from, as after a restore, or "".
	previousCluster string

	// The input.
	proposer *ingest.Proposer
	forward  *ingest.Forwarder
	agents   *ingest.AgentServer
	// attached publishes agents to TLS handshakes, which can begin before attach has set that field.
	attached atomic.Pointer[ingest.AgentServer]
	catalog  *catalog.Catalog
	poller   poll.Poller

	// The output.
	delivery  *deliver.Delivery
	notifier  *notify.Notifier
	purgers   []*purge.Worker
	leftovers []*leftover.Watcher
	watchers  map[string]*sharing.Watcher // by sink

	// The API.
	queries    *api.Queries
	postgres   *pgwire.Server
	events     *api.Events
	conditions *conditions.Collector

	// Authentication.
	access    *api.Access
	keyFile   client.KeyFile // the content of admin.key as it was last written
	authority *api.Authority // nil without TLS
	sso       *sso.Client    // nil without single sign-on
	// certificateProblem holds a string: the error of the last certificate renewal, or "".
	certificateProblem atomic.Value

	// Backups, and copies from the other nodes.
	restored      *rescue.Waiting // a restored backup that waits to become a cluster, or nil
	backups       *backup.Schedule
	backingUp     sync.Mutex  // allows one backup at a time, because each needs disk space
	incomplete    atomic.Bool // see incompleteFile
	fetcher       *peercopy.Fetcher
	historyRepair *peercopy.HistoryRepair

	// Signals. Each channel buffers one value.
	fault  chan error    // the reason to end this run
	raised chan struct{} // the feature level has risen
}

// run opens the node's parts, serves until ctx ends or a fault occurs, and closes them.
func (n *Node) run(ctx context.Context) error {
	p, err := n.open()
	if err != nil {
		return err
	}
	n.mu.Lock()
	n.p = p
	n.mu.Unlock()

	runCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	spawn := func(f func(context.Context)) { wg.Go(func() { f(runCtx) }) }

	// Start the output side.
	spawn(p.delivery.Run)
	spawn(p.notifier.Run)
	for _, w := range p.watchers {
		spawn(func(ctx context.Context) { routine.WhileLeading(ctx, p.store, w.Run) })
	}
	for _, w := range p.leftovers {
		spawn(func(ctx context.Context) { routine.WhileLeading(ctx, p.store, w.Run) })
	}
	for _, w := range p.purgers {
		spawn(w.Run)
	}

	// Start the catalog's jobs and the polling of sources.
	spawn(func(ctx context.Context) {
		p.catalog.Run(ctx, func() bool { return p.members.Current() == nil })
	})
	spawn(func(ctx context.Context) {
		routine.WhileLeading(ctx, p.store, func(ctx context.Context) { p.catalog.RunRepairs(ctx) })
	})
	spawn(func(ctx context.Context) { routine.WhileLeading(ctx, p.store, p.catalog.RunUpgrades) })
	spawn(func(ctx context.Context) {
		routine.WhileLeading(ctx, p.store, func(ctx context.Context) { n.pollSources(ctx, p) })
	})

	// Start monitoring and housekeeping.
	spawn(func(ctx context.Context) {
		p.conditions.Watch(ctx, func() { n.collectConditions(p, new(p.machine.Status())) })
	})
	spawn(func(ctx context.Context) { n.reportHealth(ctx, p) })
	spawn(func(ctx context.Context) { n.keepCertificates(ctx, p) })
	spawn(func(ctx context.Context) { n.recordFirstLogin(ctx, p) })
	spawn(func(ctx context.Context) { p.proposer.Tick(ctx, n.cfg.TickEvery) })
	spawn(func(ctx context.Context) { p.agents.WatchIdle(ctx, n.cfg.IdleTimeout, p.machine.Batches) })
	spawn(func(ctx context.Context) { n.watchNodes(ctx, p) })
	spawn(func(ctx context.Context) { n.snapshotAfterRaises(ctx, p) })

	if p.history != nil {
		spawn(func(ctx context.Context) { n.keepHistory(ctx, p) })
	}
	if n.cfg.Backup.To != "" {
		spawn(p.backups.Run)
	}

	n.serve(p)
	own := inProcessServer(n.panics.Handler(p.agents))
	go func() { _ = own.Serve(p.inProcess) }()
	defer own.Close()
	n.once.Do(func() { close(n.started) })

	select {
	case <-ctx.Done():
		err = nil
	case err = <-p.fault:
	}
	n.stop(p, cancel, &wg, err)

	if err != nil && errors.Is(err, raftstore.ErrStopped) {
		return fmt.Errorf("%w from its snapshot, because the state is undefined: %w", errRestart, err)
	}
	return err
}

const stopTimeout = 5 * time.Second

// stop shuts the node down from the outside in. It disconnects agents and clients first, and transfers the leadership
// while the port is still open. Then it closes the ports and the files. fault is why the run ends, or nil if it was
// asked to.
func (n *Node) stop(p *parts, cancel context.CancelFunc, wg *sync.WaitGroup, fault error) {
	p.agents.Close()
	p.events.Close()
	p.postgres.Close()
	n.flushStored(p, "")

	cancel()
	wg.Wait()
	closeStore := p.store.Stop
	if fault != nil || p.machine.Diverged() != "" || n.simulation.crashes() {
		closeStore = p.store.Close // the state may be wrong, so it must not replace the log
	}
	if err := closeStore(); err != nil {
		n.log.Error("cannot close the Raft log", "error", err)
	}

	p.proposer.Close()
	p.forward.Close()
	p.peers.Client.CloseIdleConnections()
	ctx, done := context.WithTimeout(context.Background(), stopTimeout)
	defer done()
	_ = p.servers[0].Shutdown(ctx)
	_ = p.closePorts()
	p.closeFiles()
}

// closeFiles closes the outbox, the history and the crash notes, as far as they are open. The last also ends the
// watchdog, which keeps all parts in memory.
func (p *parts) closeFiles() {
	if p.machine != nil {
		_ = p.machine.Outbox().Close()
	}
	if p.history != nil {
		_ = p.history.Close()
	}
	if p.crashes != nil {
		_ = p.crashes.Close()
	}
}

// endRun ends this run of the node. If it is called more than once, the first reason wins.
func (p *parts) endRun(why error) {
	select {
	case p.fault <- why:
	default:
	}
}

func (p *parts) closePorts() (err error) {
	for _, s := range p.servers {
		_ = s.Close()
	}
	if p.mux != nil {
		err = p.mux.Close()
	}
	if p.postgresPort != nil {
		err = errors.Join(err, p.postgresPort.Close())
	}
	if p.agentMux != nil {
		err = errors.Join(err, p.agentMux.Close())
	}
	return err
}

// advertised returns the address at which the other nodes reach this node.
func (n *Node) advertised() string {
	for _, p := range n.peers {
		if p.Name == n.cfg.NodeID {
			return p.Addr
		}
	}
	return n.cfg.Listen
}

// secretsDir is the directory in data_dir where operators put the secrets that receivers refer to.
const secretsDir = "secrets"

// maxQueuedQueries is how many queries may queue while query_concurrent others are running.
const maxQueuedQueries = 64

// open opens the ports, loads the data on disk, joins Raft, and wires the parts of one run.
func (n *Node) open() (_ *parts, err error) {
	restored, err := rescue.Restored(n.cfg.DataDir) // must precede any write to data_dir
	if err != nil {
		return nil, err
	}
	id, err := members.OpenIdentity(n.logDir(), n.cfg.NodeID, n.cfg.Generation)
	if err == nil && id.Raised(n.cfg.Generation) {
		err = fmt.Errorf("%w to %d, and the data of this node is of generation %d", rescue.ErrRaised, n.cfg.Generation, id.Generation)
	}
	if err != nil {
		return nil, err
	}

	p := &parts{restored: restored, fault: make(chan error, 1), events: &api.Events{}, inProcess: newPipeListener()}
	p.raised = make(chan struct{}, 1)
	if err := restored.DropUnusedHistory(id); err != nil {
		return nil, err
	}
	if err := n.markIncomplete(p, id); err != nil {
		return nil, err
	}

	p.clocks = members.NewClocks(n.opts.Clock, func() int64 { return p.machine.Clock() })
	p.peers = members.NewPeers(n.advertised(), n.peers, p.clocks)
	if p.access, err = n.access(p); err == nil {
		p.authority, err = n.authority(p)
	}
	if err != nil {
		return nil, fmt.Errorf("core: %w", err)
	}

	// Listen before loading the data, which can take minutes, so that health probes are answered.
	if err := n.listen(p, id); err != nil {
		return nil, err
	}
	defer func() {
		if err == nil {
			return
		}
		close(p.publicGate.failed)
		close(p.agentGate.failed)
		_ = p.closePorts()
		p.closeFiles()
	}()

	if err := n.loadSinks(); err != nil {
		return nil, err
	}
	if p.history, err = n.history(); err != nil {
		return nil, err
	}
	if p.machine, err = n.machine(p); err != nil {
		return nil, err
	}
	p.access.Passes = p.machine.Passes

	p.queries = api.NewQueries(p.machine, api.QueryLimits{
		Concurrent: n.cfg.QueryConcurrent,
		Waiting:    maxQueuedQueries,
		Timeout:    n.cfg.QueryTimeout,
		Rows:       n.cfg.QueryRows,
		Bytes:      n.cfg.QueryBytes,
		Pool:       &memory.Pool{Max: 2 * n.cfg.QueryBytes, Watch: &n.memory},
		Admit:      func() error { return n.memory.Admit(memory.Query) },
	})

	stores, err := walstore.Open(n.logDir(), n.logOptions())
	if err != nil {
		return nil, err
	}
	p.log = walstore.LogOf(stores)
	if n.stores != nil {
		stores = n.stores(stores)
	}
	peercopy.DropStaged(n.cfg.DataDir) // safe now: the lock on the log excludes other processes
	if restored != nil && id.Cluster != "" {
		if err := n.useRestored(p, id, stores); err != nil {
			return nil, errors.Join(err, stores.Close())
		}
		p.restored = nil
	}

	// The node may become the leader before the proposer and the membership exist, so OnLeader waits for wired.
	wired := make(chan struct{})
	p.store, err = raftstore.Open(raftstore.Options{
		NodeID: id.ID, Stores: stores, Stream: p.mux.Raft(), LogOutput: n.opts.LogOutput,
		Heartbeat: n.cfg.Heartbeat,
		Snapshots: n.cfg.snapshots(),
		Log:       n.log,
		OnLeader: func(ctx context.Context, term uint64) error {
			select {
			case <-wired:
			case <-ctx.Done():
				return ctx.Err()
			}
			// Learn the other nodes' clocks first. This node's clock may be wrong, and the first entry of a term may
			// make the cluster's time jump.
			if p.clocks.Known() < len(p.store.Members())/2 {
				p.peers.AskAll(ctx, p.store.Members())
			}
			p.registered.Store(nil)
			return p.members.Begin(ctx, term) // must precede the first declaration of a new cluster
		},
		OnFault: p.endRun,
	}, p.meter.Timed(p.machine))
	if err != nil {
		return nil, errors.Join(err, stores.Close())
	}

	p.forward = ingest.NewForwarder(p.peers.Client)
	p.proposer = ingest.NewProposer(ingest.Options{Log: p.store, Remote: p.forward,
		Clock: n.simulation.entryClock(p.clocks.Now), Check: p.machine.Check, Level: p.machine.Level})
	p.backups = n.schedule(p)
	n.prepareCopies(p)
	p.members = n.membership(p, id)
	close(wired)
	n.attach(p, id.Was)
	return p, nil
}

// attach creates the components that ingest readings and deliver results and alerts. was is the ID of the cluster whose
// data this cluster started from, or "".
func (n *Node) attach(p *parts, was string) {
	p.previousCluster = was
	p.agents = &ingest.AgentServer{Proposer: p.proposer, Log: p.store, Clock: p.clocks.Now,
		Leader:  func() string { return n.leaderForAgents(p) },
		Machine: p.machine, Expiry: expiryOf, CAs: n.cert.Bundle(n.cfg.TLSCA),
		Admit: func(l wire.Lane) error {
			if l == wire.Backlog {
				return n.memory.Admit(memory.Backlog)
			}
			return n.memory.Admit(memory.Live)
		}}

	p.catalog = &catalog.Catalog{State: p.machine, Submit: p.proposer, Sinks: n.sinks.List(),
		Level: p.machine.Level, Node: n.cfg.NodeID, Log: n.log}
	p.catalog.BuiltInRules = health.Rules
	p.catalog.DeclareBuiltIn = func(ctx context.Context) error { return health.Declare(ctx, p.machine, p.catalog) }
	p.catalog.Agents = p.machine.AgentNames
	n.attachPoller(p)
	p.catalog.HasCondition = func(stream string, key map[string]string) bool { return n.hasCondition(p, stream, key) }
	p.sso = sso.New(n.cfg.OIDC)
	p.catalog.Identify = p.sso.Split
	p.catalog.Stored = func(ctx context.Context, index uint64) error { return n.awaitStored(p, index, ctx.Err) }
	if p.history != nil {
		p.catalog.History = p.history.View
	}
	if n.cfg.Archive.To != "" {
		p.catalog.Archive = archive.Settings(n.cfg.Archive)
	}

	p.watchers = n.watchers(p)
	p.purgers = n.purgers(p)
	p.leftovers = n.leftoverWatchers(p)
	for _, s := range n.sinks.All {
		s.SetReplicated(func() bool { return len(p.store.Members()) > 1 })
		s.SetFeatures(func() feature.Set { return feature.At(p.machine.Level()) })
		s.SetRows(p.machine.Results)
		if store := n.sinks.Store.Queries; store != nil {
			s.SetHistory(store.Historian)
		}
		if s.Commands != nil {
			s.Commands.SetNode(fsm.CommandNode{Machine: p.machine, Time: p.clocks.Now, Submit: p.proposer.Submit})
		}
		s.SetDefinitions(func(table string) []sinks.Table { return p.machine.Outbox().Definitions(table) })
	}

	p.delivery = deliver.New(deliver.Options{
		Node: n.cfg.NodeID, Sinks: n.sinks.List(), Source: p.machine, Leadership: p.store, Submit: p.proposer,
		Rand:   rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		Alerts: p.machine.Alerts,
		Lives:  p.currentValueTables,
		Shown:  p.machine.Shown,
		Paced:  n.simulation.pacesCommits,
		FetchCopy: func(ctx context.Context, sink string) (string, error) {
			return p.fetcher.Fetch(ctx, n.sinks.Find(sink))
		},
		Forgotten: p.machine.Tombstones,

		Cluster: p.lineage,
		Applied: func() uint64 { at, _ := p.machine.Chain(); return at },
		Current: func() bool { return p.members.Current() == nil },
		Log:     n.log,

		MayReplace: func(ctx context.Context, s sinks.Sink) bool { return p.mayReplace(ctx, n.sinks.Find(s.Name())) },
	})

	p.notifier = notify.New(notify.Options{State: p.machine, Leadership: p.store,
		Secrets: filepath.Join(n.cfg.DataDir, secretsDir), ExternalURL: n.cfg.externalURL(),
		DeviceKey: p.deviceKey, Forgotten: p.machine.Tombstones, EndsLostEpisode: p.machine.EndsLostEpisode,
		Ack: func(ctx context.Context, cursor string, upTo uint64) error {
			_, err := p.proposer.Submit(ctx, fsm.SinkAckItem(fsm.SinkAck{Cursors: []fsm.SinkCursor{{Name: cursor, UpTo: upTo}}}))
			return err
		},
		Log: n.log})

	p.attached.Store(p.agents)
}

// deviceKey returns the key of a stream, or the columns of a streaming table that copy such a key.
func (p *parts) deviceKey(table string) []string {
	for _, t := range p.machine.Tables() {
		switch {
		case !strings.EqualFold(t.Name, table):
		case t.Kind == ddl.KindStream:
			return t.Entity
		default:
			return t.Device
		}
	}
	return nil
}

// listen opens the ports. Only probes are answered there until serve is called.
func (n *Node) listen(p *parts, id members.Identity) error {
	l, err := n.bind("tcp", n.cfg.Listen)
	if err != nil {
		if errors.Is(err, syscall.EADDRINUSE) {
			err = fmt.Errorf("%w: another program has this port; stop it, or choose another port: --listen 127.0.0.1:7401", err)
		}
		return fmt.Errorf("core: %w", err)
	}

	ports := 1
	failed := func(err error) { n.handshakeFailed(p, err) }
	if n.cfg.AgentListen != "" {
		ports = 2
		la, err := net.Listen("tcp", n.cfg.AgentListen)
		if err != nil {
			return errors.Join(fmt.Errorf("core: agent_listen: %w", err), l.Close())
		}
		p.agentMux = raftstore.NewMux(la, raftstore.MuxOptions{TLS: n.tls, OnlyHTTP: true, Ports: ports,
			Panicked: n.handshakePanicked, TLSFailed: failed})
	}
	if n.cfg.Postgres != "" {
		if p.postgresPort, err = net.Listen("tcp", n.cfg.Postgres); err != nil {
			return errors.Join(fmt.Errorf("core: postgres_listen: %w", err), l.Close(), p.closePorts())
		}
	}

	sec := n.tls
	sec.Nodes = p.peers.Hosts
	p.mux = raftstore.NewMux(l, raftstore.MuxOptions{
		Self: raftstore.Hello{Cluster: id.Cluster, Name: n.cfg.NodeID, ID: id.ID, Addr: n.advertised()}, TLS: sec,
		Log: n.log, Panicked: n.handshakePanicked, PlainHTTP: n.cfg.HTTP == plainHTTP, Ports: ports,
		TLSFailed: failed,
		Locate:    func(id string) string { a, _ := p.peers.Find(id); return a.Addr }})
	p.peers.Connect(p.mux)

	p.publicGate = newStartupGate()
	p.agentGate = newStartupGate()
	n.startServer(p, p.publicGate, p.mux.HTTP())
	if p.agentMux != nil {
		n.startServer(p, p.agentGate, p.agentMux.HTTP())
	}
	return nil
}
