package matrix

import (
	"bytes"
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/core"
	"signalbox/core/catalog"
	"signalbox/core/deliver"
	"signalbox/core/deliver/purge"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/raftstore"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

const (
	// resultRows is low, so that the larger tables have their older rows only in results.db.
	resultRows = 100
	patience   = 5 * time.Minute
)

// node is a core without Raft and the network, on a simulated clock.
type node struct {
	t        *testing.T
	dir      string
	cluster  string
	clock    atomic.Int64
	database *database
	observer *observer   // nil = none
	follower *follower   // likewise
	service  *webService // likewise

	mu  sync.Mutex // orders the entries
	log [][]byte

	machine  *fsm.Machine
	history  *history.Store
	results  *sqlite.Sink
	delivery *deliver.Delivery
	catalog  *catalog.Catalog
	stop     func()
}

// snapshot is the state after some entries. The zero snapshot is the empty state.
type snapshot struct {
	entries int
	state   []byte
}

func (n *node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// start opens the files, replays the log after a snapshot, and becomes the leader.
func (n *node) start(from snapshot) {
	now := func() time.Time { return time.UnixMicro(n.clock.Load()) }
	n.history = must(history.Open(history.Options{Dir: filepath.Join(n.dir, "history"), Keep: 365 * 24 * time.Hour}))
	n.results = must(sqlite.Open(sqlite.Options{Path: filepath.Join(n.dir, "results.db"), Retention: -1, Now: now}))
	n.machine = n.newMachine(from, n.history)
	for i := from.entries; i < len(n.log); i++ {
		n.applyEntry(i)
	}
	all := []sinks.Sink{n.results, n.database}
	ready := fsm.LeaderReady{Term: 1, Node: "core", Cluster: n.cluster, Sinks: []string{"sqlite@core", "database"}}
	if n.observer != nil {
		all = append(all, n.observer)
		ready.Sinks = append(ready.Sinks, n.observer.Name())
	}
	if n.service != nil {
		for _, sink := range n.service.attach(n) {
			all = append(all, sink)
			ready.Sinks = append(ready.Sinks, sink.Name())
		}
	}
	beside := func(context.Context) {}
	if n.follower != nil {
		var sink sinks.Sink
		sink, beside = n.follower.attach(n)
		all = append(all, sink)
		ready.Sinks = append(ready.Sinks, sink.Name())
	}
	n.append(fsm.LeaderReadyItem(ready), fsm.RaiseItem(engine.Level))
	n.catalog = &catalog.Catalog{Node: "core", State: n.machine, Submit: n, Sinks: all, History: n.history.View,
		Level: n.machine.Level, Stored: n.awaitSinks}
	n.delivery = deliver.New(deliver.Options{Node: "core", Sinks: all, Source: n.machine, Leadership: n, Submit: n,
		Rand: rand.New(rand.NewPCG(1, 1)), Alerts: n.machine.Alerts, Lives: n.lives, Shown: n.machine.Shown})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { n.delivery.Run(ctx) })
	running.Go(func() { beside(ctx) })
	n.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		n.check(n.results.Close())
		n.check(n.history.Close())
	})
	n.t.Cleanup(n.stop)
}

func (n *node) newMachine(from snapshot, h *history.Store) *fsm.Machine {
	options := core.EngineOptions()
	options.ResultRows = resultRows
	options.WholeTables = true
	options.Past = n.results.History
	m := must(fsm.New(fsm.Options{Engine: options, Outbox: outbox.Options{MaxBytes: 1 << 30}, History: h}))
	if from.entries > 0 {
		n.check(m.Restore(bytes.NewReader(from.state)))
	}
	return m
}

func (*node) Ready() bool              { return true }
func (*node) Changed() <-chan struct{} { return nil }

func (n *node) lives(known uint64) (version, index uint64, began map[string]string) {
	if version, index, began = n.machine.Lives(known); len(began) > 0 {
		purge.OnlyCurrent(began, n.machine.Tables())
	}
	return version, index, began
}

func (n *node) Submit(_ context.Context, item fsm.Item) (fsm.Result, error) {
	return n.append(item)[0], nil
}

func (n *node) append(items ...fsm.Item) []fsm.Result { return n.appendAt(0, items) }

// appendAt advances the clock with an entry, so that no other one sees the agents silent since the last shift.
func (n *node) appendAt(clock int64, items []fsm.Item) []fsm.Result {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clock.Store(max(clock, n.clock.Load()))
	n.log = append(n.log, fsm.EncodeEntry(nil, fsm.Header{Clock: n.clock.Load(), Level: engine.Level}, items))
	if n.service != nil {
		n.service.noteEntry(uint64(len(n.log)), clock != 0)
	}
	return n.applyEntry(len(n.log) - 1)
}

func (n *node) applyEntry(i int) []fsm.Result {
	answer := n.machine.Apply(raftstore.Entry{Index: uint64(i + 1), Term: 1, Data: n.log[i]})
	results, ok := answer.([]fsm.Result)
	if !ok {
		panic(answer)
	}
	return slices.Clone(results)
}

func (n *node) snapshot() snapshot {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := must(n.machine.Snapshot())
	defer s.Release()
	var state bytes.Buffer
	n.check(s.Write(&state))
	return snapshot{len(n.log), state.Bytes()}
}

func (n *node) await(what string, done func() bool) {
	for began := time.Now(); !done(); time.Sleep(time.Millisecond) {
		if time.Since(began) > patience {
			n.t.Fatalf("waiting for %s: %+v", what, n.delivery.Status())
		}
	}
}

func (n *node) awaitSinks(_ context.Context, index uint64) error {
	index = min(index, n.machine.Outbox().Stats().Newest)
	for _, sink := range n.catalog.Sinks {
		n.delivery.Flush(sink.Name(), index)
	}
	n.await("the sinks", func() bool {
		return !slices.ContainsFunc(n.delivery.Status(), func(s deliver.Status) bool { return s.UpTo < index })
	})
	return nil
}

// settle waits until all output is delivered, resent and compressed.
func (n *node) settle() {
	index, _ := n.machine.Chain()
	n.check(n.awaitSinks(n.t.Context(), index))
	n.await("resending", func() bool {
		isResending := func(g outbox.Gap) bool { return len(g.Spans) > 0 }
		return !slices.ContainsFunc(n.machine.Outbox().Gaps(), isResending)
	})
	for n.results.Maintain(n.t.Context()) {
	}
}

// copyFiles backs up a stopped node.
func (n *node) copyFiles() (dir string) {
	dir = n.t.TempDir()
	n.check(os.CopyFS(dir, os.DirFS(n.dir)))
	return dir
}
