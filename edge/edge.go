// Package edge is the agent on a device or gateway. It reads messages from brokers and other sources, decodes them into
// columns, makes them durable, and delivers each batch to the core exactly once.
//
// A message is acknowledged to the broker only after its readings are fsynced. The spool forgets only what the core has
// acknowledged. At any time, received = shipped + dropped + in flight. The package knows neither which queries the core
// runs nor how the core stores anything.
//
// Start reading at env in loop.go, which describes the parts of the agent.
package edge

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/source"
	"signalbox/edge/source/mqtt"
	"signalbox/edge/spool"
	"signalbox/edge/wire"
)

// eventQueue is how many events may wait for the loop. Beyond that, post blocks.
const eventQueue = 256

// stopTimeout bounds single steps of Run after its context has ended.
const stopTimeout = 5 * time.Second

// Options are what the embedding program provides, as opposed to the user's Config.
type Options struct {
	// Logger defaults to slog.Default.
	Logger *slog.Logger
	// Version is the program's version, which the core shows.
	Version string
	// Sources are the kinds of sources that this program supports besides MQTT.
	Sources source.Kinds
	// Hold, unless it is nil, delays the connection to the core until it is closed. Readings wait in the spool.
	Hold <-chan struct{}
	// Connect opens a connection to a core node in this process. If it is nil, the agent uses the network.
	Connect func(context.Context) (net.Conn, error)
	// PublishersWait says that the broker acknowledges a message only after the agent has. Messages then never wait to
	// share an fsync.
	PublishersWait bool
	// Clock is the wall clock of the gateway. It defaults to time.Now.
	Clock func() time.Time
}

// Agent is the edge agent. It wires its parts, runs their loop and reports on them.
type Agent struct {
	env
	intake      intake
	progress    progress
	batcher     batcher
	sender      sender
	uplink      *uplink
	managed     *managed // nil unless Config.Managed is set
	credentials credentials

	http           net.Listener    // nil if Config.HTTP is empty
	hold           <-chan struct{} // see Options
	publishersWait bool            // see Options

	maintenance *time.Ticker     // fires once per heartbeat interval
	ruleTick    <-chan time.Time // nil if the agent is not managed
	reduceTick  <-chan time.Time // nil if it has no reducer

	health     health
	conditions conditions
	recovered  uint64 // readings that the spool held at the start
}

// New opens the spool and everything else that can fail, so that the user sees such errors at once.
func New(cfg Config, opt Options) (*Agent, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("edge: configuration: %w", err)
	}
	if err := resolveIdentity(&cfg); err != nil {
		return nil, err
	}

	a := newAgent(cfg, opt)
	if err := a.open(opt); err != nil {
		a.closeAll()
		return nil, fmt.Errorf("edge: %w", err)
	}
	return a, nil
}

// newAgent wires the parts. It opens nothing.
func newAgent(cfg Config, opt Options) *Agent {
	a := &Agent{hold: opt.Hold, publishersWait: opt.PublishersWait}
	a.env = env{cfg: cfg, log: cmp.Or(opt.Logger, slog.Default()), clock: newClock(opt.Clock), openDir: spool.Dir,
		events: make(chan func(), eventQueue), stopped: make(chan struct{})}
	a.conditions.unsaved = make(chan json.RawMessage, 1)

	a.progress = progress{env: &a.env, parts: map[partID]*partFront{},
		sources: func() []source.Progress { return source.ProgressOf(a.intake.source) }}

	a.intake = intake{env: &a.env, batcher: &a.batcher, progress: &a.progress, inputs: &a.conditions.stored.Inputs,
		paused:  func() bool { return a.managed.switching() || a.awaitsCoreTime() },
		durable: a.evaluate, sampled: a.evaluateSamples, subscribed: a.report}

	a.batcher = batcher{env: &a.env, sender: &a.sender, progress: &a.progress, currentGroup: a.intake.currentGroup}
	a.sender = sender{env: &a.env, on: senderEvents{
		time:  a.learnTime,
		ready: a.report,
		chunk: func(c *wire.Chunk) { a.managed.takeChunk(c) },
		level: func(level int) { a.managed.takeLevel(level) },
		gap:   func() { a.batcher.backlog = true },
		hurry: a.heartbeat,
		beat:  a.beat,

		removed: a.conditions.retire,
		merges:  func(m *wire.Merges) { a.reducer.takeMerges(m) },
	}}
	return a
}

// resolveIdentity fills in the defaults of the agent's identity: its certificates, its name and its MQTT client ID.
func resolveIdentity(cfg *Config) error {
	cfg.findCertificates()
	if cfg.Agent == "" {
		host, err := os.Hostname()
		if err != nil || host == "" {
			return errors.New("edge: agent is not set and the host has no name: set agent")
		}
		cfg.Agent = host
	}

	if cfg.MQTT.ClientID == "" {
		cfg.MQTT.ClientID = mqtt.AgentID(cfg.Agent)
	}
	return nil
}

// open opens the spool, the sources, the credentials and the HTTP listener. It starts no connection to the core.
func (a *Agent) open(opt Options) error {
	fs, err := a.openDir(filepath.Join(a.cfg.DataDir, "spool"))
	if err != nil {
		return err
	}
	if a.spool, err = spool.Open(fs, a.cfg.Spool, randomID()); err != nil {
		return err
	}

	a.openConditions()

	parksOnStop := a.cfg.ParkOnStop // before the central configuration overlays it
	if a.cfg.Managed {
		if err := a.openManaged(); err != nil {
			return err
		}
	}

	program, err := reducesql.Compile(a.cfg.Reduce)
	if err == nil {
		err = a.useProgram(program) // before the sources, whose positions it may have
	}
	if err != nil {
		return err
	}

	if err := a.intake.open(opt.Sources); err != nil {
		return err
	}
	if err := a.credentials.open(a.cfg, a.clock.wall); err != nil {
		return fmt.Errorf("tls: %w", err)
	}

	a.uplink = &uplink{open: opt.Connect, addrs: a.cfg.Core, maxBackoff: a.cfg.MaxBackoff, rand: newRand()}
	a.uplink.parksOnStop = parksOnStop
	if a.cfg.TLS.CA != "" {
		a.uplink.tls = a.credentials.tls
	}
	a.uplink.certExpiry = a.credentials.expiry
	a.uplink.hurry = make(chan struct{})
	if err := a.uplink.traffic.open(a.cfg.DataDir); err != nil {
		a.log.Warn("this month's byte counts restart at 0", "error", err)
	}
	a.uplink.next = a.uplink.rand.IntN(len(a.cfg.Core)) // agents spread over the nodes

	if a.cfg.HTTP != "" {
		if a.http, err = net.Listen("tcp", a.cfg.HTTP); err != nil {
			return fmt.Errorf("http: %w: another agent on this host? set http", err)
		}
	}
	return a.initLoop(opt)
}

// applySettings updates everything that is derived from the settings that the core may change.
func (a *Agent) applySettings() {
	interval := min(a.cfg.Heartbeat, maxHeartbeat)
	a.maintenance.Reset(interval)
	a.sender.cadence.set(interval, a.cfg.Linger)
	a.uplink.linger.Store(int64(a.cfg.Linger))
	a.uplink.keepsClocks.Store(a.cfg.keepsClocks())
	if a.reducer != nil {
		a.reducer.pace.Store(int64(min(a.cfg.Linger/2, maxReducePace)))
	}
	if !a.publishersWait {
		a.intake.gatherer.period = min(a.cfg.Linger/2, maxGather)
	}
}

func (a *Agent) closeAll() {
	if a.http != nil {
		a.http.Close()
	}
	if a.spool != nil {
		a.spool.Close()
	}
	close(a.stopped)
	a.reducer.close()
}

func randomID() (id [16]byte) {
	crand.Read(id[:]) // never fails
	return id
}

func newRand() *rand.Rand {
	id := randomID()
	return rand.New(rand.NewPCG(binary.LittleEndian.Uint64(id[:]), binary.LittleEndian.Uint64(id[8:])))
}

// Run works until ctx ends (then it returns nil) or the disk fails. An Agent runs once.
func (a *Agent) Run(ctx context.Context) error {
	a.log.Info("edge agent starts", "agent", a.cfg.Agent, "core", a.cfg.Core,
		"sources", a.intake.sourceNames(), "waiting", a.spool.Stats().Recovered)
	a.checkConditions()

	// Three contexts end at different times: working ends the loop, reading the sources, and linking the connection to
	// the core. The last two outlive ctx, because the agent still needs them while it stops.
	var wg sync.WaitGroup
	reading, stopReading := context.WithCancel(context.Background())
	linking, stopLinking := context.WithCancel(context.Background())
	var sourceErr error
	working, stopWorking := context.WithCancelCause(ctx)
	defer stopWorking(nil)

	wg.Go(func() {
		if sourceErr = a.intake.source.Run(reading); sourceErr != nil {
			stopWorking(sourceErr)
		}
	})
	wg.Go(func() { a.connect(linking) })
	wg.Go(func() { a.credentials.renew(linking, a.log) })
	wg.Go(func() { a.saveState(linking) })
	wg.Go(func() { a.clock.writeStates(a.cfg.DataDir, a.log) })
	wg.Go(a.intake.writeNodes)
	wg.Go(a.writeConditions)
	stopManaged := a.managed.start()
	serve := a.serveHTTP(&wg)

	failure := a.runLoop(working, nil)
	if failure == nil && ctx.Err() == nil {
		failure = context.Cause(working)
	}

	// Stop in this order: acknowledge what was taken while the sources are connected, then deliver it while the link is
	// up.
	a.drain(stopTimeout)
	sources := a.intake.source.Status() // while they are connected
	stopReading()

	a.flush()
	a.signOff(sources, failure)
	stopLinking()
	serve()

	a.checkConditions()
	close(a.conditions.unsaved)
	close(a.stopped)
	close(a.clock.unsaved)
	close(a.intake.unsavedNodes)
	stopManaged()
	wg.Wait()
	defer a.reducer.close()
	return errors.Join(a.failed, sourceErr, a.spool.Close())
}

// connect runs the uplink, and posts its events to the loop.
func (a *Agent) connect(ctx context.Context) {
	if a.hold != nil {
		select {
		case <-a.hold:
		case <-ctx.Done():
		}
	}

	a.uplink.onUp = func(l *link) { a.post(func() { a.linkUp(l) }) }
	a.uplink.onMessage = func(l *link, m wire.Message) {
		if offer, ok := m.(*wire.CABundle); ok {
			a.followCAs(l, offer)
			return
		}
		a.post(func() { a.sender.linkMessage(l, m) })
	}
	a.uplink.onDown = func(l *link, err error) { a.post(func() { a.sender.linkDown(l, err) }) }
	a.uplink.run(ctx)
}

func (a *Agent) linkUp(l *link) {
	a.progress.sourceLimit() // by now most sources are connected, which starts their replay
	a.sender.linkUp(l)
}

// learnTime adopts the core's time. The first Welcome also ends the provisional times.
func (a *Agent) learnTime(w *wire.Welcome) {
	first := !a.clock.model.Learnt()
	if a.uplink.tls != nil {
		a.clock.lastCoreTime = max(a.clock.lastCoreTime, w.Clock)
		a.credentials.lastCoreTime.Store(a.clock.lastCoreTime)
	}

	a.clock.learn(w.Clock)
	a.reportTrust()
	a.credentials.reached(coreContact{node: a.sender.link.addr, now: a.clock.now(), first: true})

	if first {
		devices := a.intake.onTimeLearnt(w.Clocks)
		a.batcher.onTimeLearnt(devices)
		a.reducer.onTimeLearnt(devices)
		a.progress.onTimeLearnt()
	}
}

// initLoop prepares the timers and the state that the loop starts with.
func (a *Agent) initLoop(opt Options) error {
	if err := a.sender.open(opt.Version); err != nil {
		return err
	}

	a.maintenance = time.NewTicker(maxHeartbeat)
	a.applySettings()
	if a.managed != nil {
		a.managed.broker = a.intake.broker
		a.ruleTick = time.Tick(ruleTick)
	}

	if err := a.clock.open(a.cfg.DataDir, a.spool, a.reducer); err != nil {
		a.log.Warn("readings of starts without a network may keep the times of the gateway's clock", "error", err)
	}
	a.credentials.lastCoreTime.Store(a.clock.lastCoreTime)

	a.progress.sourceLimit() // no source is connected yet: each may begin with a backlog
	a.health.progress, a.health.applied = time.Now(), a.spool.State().Applied
	a.recovered = a.spool.Stats().Recovered
	return a.batcher.open()
}

func stoppedTimer() *time.Timer {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return t
}
