// Package edge is the agent on a device or gateway: it reads messages of brokers and other sources, decodes into
// columns, makes them durable, and gets them to the core, each batch once.
//
// It promises that a message is acknowledged to the broker only after what it
// became is fsynced, that the spool forgets only what the core acknowledged,
// and that received = shipped + dropped + in flight at any time. It refuses to
// know what queries the core runs and how the core stores anything.
package edge

import (
	"context"
	crand "crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/edge/certs"
	"signalbox/edge/decode"
	"signalbox/edge/mqtt"
	"signalbox/edge/session"
	"signalbox/edge/source"
	"signalbox/edge/spool"
	"signalbox/edge/wire"
)

// eventQueue is how many events may wait for the loop; who posts more waits.
const eventQueue = 256

// stopTimeout bounds what Run does after its context ended.
const stopTimeout = 5 * time.Second

// Options are what is not configuration.
type Options struct {
	Logger  *slog.Logger    // nil = slog.Default
	Version string          // of the program, shown by the core
	Sources source.Kinds    // that this program has beside MQTT
	Hold    <-chan struct{} // nothing is sent before it is closed: readings wait in the spool; nil = no waiting
	// Connect opens a connection to a core node in this process; nil = the network.
	Connect func(context.Context) (net.Conn, error)
	// PublishersWait says that the broker acknowledges a message only after the agent has, so none waits to share an fsync.
	PublishersWait bool
}

// Agent is the edge agent.
type Agent struct {
	cfg     Config
	log     *slog.Logger
	spool   *spool.Spool
	source  source.Source   // all sources
	sources []source.Source // each
	decoder *decode.Decoder // see useDecoder
	up      *uplink
	http    net.Listener
	events  chan func()
	stopped chan struct{}
	hold    <-chan struct{}
	loop    loop

	broker   *mqtt.Source    // nil = none
	nodes    int             // how often those of Sparkplug B had changed when they were noted
	heard    chan []string   // 1 deep: the newest list of them, for noteNodes
	identity *certs.Identity // nil = none
	managed  *managed        // nil = it has not opted in

	sharedDecoder  atomic.Pointer[decode.Decoder]
	publishersWait bool // see Options
}

// New opens the spool and everything else that can fail for a reason that the user should see at once.
func New(cfg Config, opt Options) (*Agent, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("edge: configuration: %w", err)
	}
	if err := nameAgent(&cfg); err != nil {
		return nil, err
	}
	a := &Agent{cfg: cfg, log: opt.Logger, events: make(chan func(), eventQueue), stopped: make(chan struct{}), heard: make(chan []string, 1), hold: opt.Hold}
	if a.log == nil {
		a.log = slog.Default()
	}
	if err := a.open(opt); err != nil {
		a.closeAll()
		return nil, fmt.Errorf("edge: %w", err)
	}
	return a, nil
}

func nameAgent(cfg *Config) error {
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

func (a *Agent) open(opt Options) error {
	fs, err := spool.Dir(filepath.Join(a.cfg.DataDir, "spool"))
	if err != nil {
		return err
	}
	if a.spool, err = spool.Open(fs, a.cfg.Spool, random()); err != nil {
		return err
	}
	if a.cfg.Managed {
		if err := a.openManaged(); err != nil {
			return err
		}
	}
	decoder, err := decode.New(a.cfg.mappings())
	if err != nil {
		return err
	}
	a.useDecoder(decoder)
	if h := a.decoder.Host(); h != nil {
		if text, err := os.ReadFile(a.nodesFile()); err == nil {
			h.Know(strings.Split(string(text), "\n"))
			a.nodes = h.Changes()
		}
	}
	if err = a.openSources(opt.Sources); err != nil {
		return err
	}
	var conf func() *tls.Config // nil = plain
	if a.cfg.TLS.CA != "" {
		if conf, a.identity, err = a.cfg.TLS.EachTime(); err != nil {
			return fmt.Errorf("tls: %w", err)
		}
		conf = a.cfg.behindNAT(conf)
	}
	a.up = &uplink{open: opt.Connect, addrs: a.cfg.Core, tls: conf, max: a.cfg.MaxBackoff, rand: newRand()}
	a.up.certificate, a.up.hurry = a.certificateEnd, make(chan struct{})
	if err := a.up.traffic.open(a.cfg.DataDir); err != nil {
		a.log.Warn("this month's byte counts restart at 0", "error", err)
	}
	a.up.next = a.up.rand.IntN(len(a.cfg.Core)) // agents spread over the nodes
	if a.cfg.HTTP != "" {
		if a.http, err = net.Listen("tcp", a.cfg.HTTP); err != nil {
			return fmt.Errorf("http: %w: another agent on this host? set http", err)
		}
	}
	return a.initLoop(opt)
}

// useDecoder sets the loop's decoder, and shares it with the sources for the methods that any goroutine may call.
func (a *Agent) useDecoder(d *decode.Decoder) {
	a.decoder = d
	a.sharedDecoder.Store(d)
	if a.managed != nil {
		a.managed.samples.Regroup(d)
	}
}

// tune updates what is derived from the batching settings.
func (a *Agent) tune() {
	a.loop.beat.Reset(min(a.cfg.Heartbeat, mostHeartbeat))
	a.up.linger.Store(int64(a.cfg.Linger))
	if !a.publishersWait {
		a.loop.gatherer.period = min(a.cfg.Linger/2, maxGather)
	}
}

func (a *Agent) closeAll() {
	if a.http != nil {
		a.http.Close()
	}
	if a.spool != nil {
		a.spool.Close()
	}
}

func random() (id [16]byte) {
	crand.Read(id[:]) // never fails
	return id
}

func newRand() *rand.Rand {
	id := random()
	return rand.New(rand.NewPCG(binary.LittleEndian.Uint64(id[:]), binary.LittleEndian.Uint64(id[8:])))
}

// Run works until ctx ends (then it returns nil) or the disk fails. An Agent runs once.
func (a *Agent) Run(ctx context.Context) error {
	a.log.Info("edge agent starts", "agent", a.cfg.Agent, "core", a.cfg.Core, "sources", a.sourceNames(), "waiting", a.spool.Stats().Recovered)
	var wg sync.WaitGroup
	reading, stopReading := context.WithCancel(context.Background())
	linking, stopLinking := context.WithCancel(context.Background())
	var sourceErr error
	working, stopWorking := context.WithCancelCause(ctx)
	defer stopWorking(nil)
	wg.Go(func() {
		if sourceErr = a.source.Run(reading); sourceErr != nil {
			stopWorking(sourceErr)
		}
	})
	wg.Go(func() { a.connect(linking) })
	wg.Go(func() { a.renew(linking) })
	wg.Go(func() { a.saveState(linking) })
	wg.Go(a.noteNodes)
	stopManaged := a.managed.start()
	serve := a.serveHTTP(&wg)

	failure := a.work(working, nil)
	if failure == nil && ctx.Err() == nil {
		failure = context.Cause(working)
	}
	a.drain(stopTimeout)
	sources := a.source.Status() // while they are connected
	stopReading()
	a.flush()
	a.signOff(sources, failure)
	stopLinking()
	serve()
	close(a.stopped)
	close(a.heard)
	stopManaged()
	wg.Wait()
	return errors.Join(a.loop.failed, sourceErr, a.spool.Close())
}

// connect runs the uplink; what it hears is posted to the loop.
func (a *Agent) connect(ctx context.Context) {
	if a.hold != nil {
		select {
		case <-a.hold:
		case <-ctx.Done():
		}
	}
	a.up.up = func(l *link) { a.post(func() { a.linkUp(l) }) }
	a.up.message = func(l *link, m wire.Message) { a.post(func() { a.linkMessage(l, m) }) }
	a.up.down = func(l *link, err error) { a.post(func() { a.linkDown(l, err) }) }
	a.up.run(ctx)
}

func (a *Agent) initLoop(opt Options) error {
	coder, err := wire.NewCoder()
	if err != nil {
		return err
	}
	l := &a.loop
	if w := a.spool.Waiting(); len(w) > wire.MaxInFlight { // none is sealed while so many wait: the core has the older ones
		last := w[len(w)-wire.MaxInFlight-1]
		l.shipped = uint64(a.spool.Acked(last.Epoch, last.Seq))
	}
	st := a.spool.State()
	l.coder, l.bodies = coder, map[uint64]*spool.Sealed{}
	l.hold, l.linger, l.resume, l.silence = stoppedTimer(), stoppedTimer(), stoppedTimer(), time.NewTimer(silentAfter)
	l.gathered, l.beat, a.publishersWait = stoppedTimer(), time.NewTicker(mostHeartbeat), opt.PublishersWait
	a.tune()
	if a.managed != nil {
		l.ruleTick = time.Tick(ruleTick)
	}
	l.session = session.New(session.Config{Agent: a.cfg.Agent, Install: st.Install, Session: random(), Version: opt.Version, Generation: st.Generation},
		st.Epoch, st.NextSeq, st.Applied, a.waiting())
	l.clock, l.parts = newClock(), map[partID]*partFront{}
	a.sourceLimit() // no source is connected yet: each may begin with a backlog
	l.health.progress, l.health.applied = time.Now(), st.Applied
	l.recovered = a.spool.Stats().Recovered
	l.unsealed = a.spool.Stats().UnsealedReadings
	l.backlog = l.unsealed > 0
	return a.recall()
}

// recall puts the newest readings back into the live lane: a restart in the middle of a stall makes no history of it.
func (a *Agent) recall() error {
	now := time.Now()
	recent, err := a.spool.Recent(now.Add(-a.cfg.LiveWindow).UnixNano(), now.UnixNano(), a.cfg.LiveBytes/2)
	for i := range recent {
		d := &recent[i]
		a.loop.tail.add(part{number: d.Number, at: now.Add(time.Duration(d.Received - now.UnixNano())), received: d.Received,
			oldest: d.MinTime, rows: d.Readings, payload: d.Payload})
	}
	a.loop.due = len(recent) > 0
	return err
}

func stoppedTimer() *time.Timer {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return t
}

// waiting rebuilds what the session has to know of the spool's sealed batches.
func (a *Agent) waiting() []session.Item {
	clear(a.loop.bodies)
	var items []session.Item
	for _, b := range a.spool.Waiting() {
		a.loop.bodies[b.Seq] = b
		items = append(items, session.Item{Seq: b.Seq, Hash: b.Hash, Lane: b.Lane})
	}
	return items
}
