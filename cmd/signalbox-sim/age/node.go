//go:build linux

package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"signalbox/cmd/config"
	"signalbox/core"
	"signalbox/core/fsm"
	"signalbox/core/ingest"
	"signalbox/core/memory"
	"signalbox/deploy/dev/freeport"
	"signalbox/engine"
	"signalbox/raftstore"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

const (
	maxUnapplied   = 256             // entries in flight; having many lets them share fsyncs
	maxOutboxBytes = 32 << 20        // with a larger outbox, the fleet waits for results.db
	commitEvery    = 5 * time.Second // the commit interval of results.db under steady load
	poll           = 50 * time.Millisecond
)

// monday is the simulated time at which every run starts.
var monday = time.Date(2026, time.March, 2, 7, 0, 0, 0, time.UTC)

// node is a core node whose log entries and clock come from the benchmark.
//
// Data passes through three steps. propose collects items, commit appends them to the log as one entry, and store waits
// until the entries are applied and then commits results.db.
type node struct {
	dir, addr   string
	keep, group time.Duration // the retention, and the simulated time between log entries
	clock       atomic.Int64  // simulated time, Unix ns
	meter       meter
	stop        func() error

	simulation *core.Simulation
	stored     time.Time // when results.db was last committed
	log        *raftstore.Store
	machine    *fsm.Machine

	items     []fsm.Item                           // the items of the next log entry
	committed time.Time                            // when the last entry was appended
	unapplied []func(context.Context) (any, error) // each function waits for one appended entry to be applied
	results   []fsm.Result                         // the results of the last entry that was waited for
	err       error                                // the first failure; nothing is appended to the log after it
}

func newNode(dir string, keep, group time.Duration) *node {
	n := &node{dir: dir, keep: keep, group: group, stop: func() error { return nil }}
	n.clock.Store(monday.UnixNano())
	return n
}

func (n *node) now() time.Time { return time.Unix(0, n.clock.Load()).UTC() }

func (n *node) resultsPath() string { return filepath.Join(n.dir, "results.db") }

// start runs the node and waits until it is ready at the current feature level. A restart keeps the address and the
// data.
func (n *node) start() error {
	free, err := freeport.Addresses(1)
	if err := errors.Join(err, os.MkdirAll(n.dir, 0o700)); err != nil {
		return err
	}
	n.addr = cmp.Or(n.addr, free[0])

	logFile, err := os.OpenFile(n.dir+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	n.stop = logFile.Close

	results, err := sqlite.Open(sqlite.Options{Path: n.resultsPath(), Retention: n.keep, Now: n.now})
	if err != nil {
		return err
	}

	cfg := config.Defaults[core.Config]()
	cfg.DataDir = n.dir
	cfg.Listen = n.addr
	cfg.History.Keep = n.keep
	cfg.SnapshotEvery = 24 * time.Hour // the benchmark takes the snapshots itself
	cfg.QueryTimeout = time.Hour
	running, err := core.New(cfg, core.Options{Clock: n.now, LogOutput: logFile, Sinks: []sinks.Sink{results}})
	if err != nil {
		return errors.Join(err, results.Close())
	}
	n.simulation = running.Simulate(n.meter.apply)
	n.simulation.Pooled = true

	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go memory.Pace(ctx)
	go func() {
		ended <- errors.Join(running.Run(ctx), logFile.Close())
		close(ended)
		cancel()
	}()
	n.stop = func() error {
		cancel()
		return <-ended
	}

	for ; n.get("/readyz") != nil; time.Sleep(poll) {
		if ctx.Err() != nil {
			return <-ended
		}
	}

	n.log, n.machine = n.simulation.Attach()
	for n.machine.Level() < engine.Level && ctx.Err() == nil {
		time.Sleep(poll)
	}
	return ctx.Err()
}

func (n *node) get(path string) error {
	answer, err := http.Get("http://" + n.addr + path)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", answer.Status, bytes.TrimSpace(body))
	}
	return err
}

// setClock advances the simulated time. It ends the current entry when group commit would, and commits results.db when
// that is due.
func (n *node) setClock(to time.Time) {
	n.clock.Store(to.UnixNano())
	if len(n.items) > 0 && to.Sub(n.committed) >= n.group {
		n.commit()
	}
	if n.committed.Sub(n.stored) >= commitEvery {
		n.store(keepPacing)
	}
}

// These are the values for the parameter again of store.
const (
	keepPacing = true  // the benchmark will also request the next commit of results.db
	stopPacing = false // the node returns to its own commit interval
)

// store waits for all appended entries and commits results.db. The benchmark paces these commits by simulated time,
// because by the wall clock a small fleet would merge minutes of revisions into each.
func (n *node) store(again bool) {
	n.stored = n.committed
	n.awaitApplied(len(n.unapplied))
	n.err = cmp.Or(n.err, n.simulation.Commit(again))
	for n.machine.Outbox().Stats().Bytes > maxOutboxBytes {
		time.Sleep(poll)
	}
}

func (n *node) propose(item fsm.Item) {
	n.items = append(n.items, item)
	if len(n.items) == ingest.EntryItems {
		n.commit()
	}
}

// commit appends the proposed items to the log as one entry. It waits only if too many entries are unapplied.
func (n *node) commit() {
	n.committed = n.now()
	entry := fsm.EncodeEntry(nil, fsm.Header{Level: n.machine.Level(), Clock: n.committed.UnixMicro()}, n.items)
	n.items = n.items[:0]
	if n.err != nil {
		return
	}

	wait, err := n.log.Begin(entry)
	n.unapplied = append(n.unapplied, wait)
	n.err = err
	if len(n.unapplied) >= maxUnapplied {
		n.awaitApplied(maxUnapplied / 2)
	}
}

// awaitApplied waits for the given number of the oldest unapplied entries. A refused item is an error in n.err.
func (n *node) awaitApplied(entries int) {
	for _, wait := range n.unapplied[:entries] {
		if n.err != nil {
			break
		}

		var answer any
		answer, n.err = wait(context.Background())
		n.results, _ = answer.([]fsm.Result)
		for _, r := range n.results {
			if r.Verdict != fsm.Applied {
				n.err = fmt.Errorf("the node refused an item: %+v", r)
			}
		}
	}
	n.unapplied = n.unapplied[entries:]
}

// sync applies and stores everything that was proposed.
func (n *node) sync() error {
	n.commit()
	n.store(stopPacing)
	return n.err
}

// settle waits until delivery, compaction and jobs are done, which it infers from an almost idle CPU and an almost
// empty outbox.
func (n *node) settle() {
	const interval, idleCPU, idleBytes = 1500 * time.Millisecond, 0.06, 1 << 20
	for busy := true; busy; {
		before := nodeCPU()
		time.Sleep(interval)
		busy = nodeCPU()-before > idleCPU || n.machine.Outbox().Stats().Bytes > idleBytes
	}
}
