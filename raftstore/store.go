package raftstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"signalbox/internal/logging"
)

// Stores is where a node keeps its log, its vote and its snapshots.
type Stores struct {
	Log       raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Close     func() error
}

// Snapshots says when the log is compacted. Zero fields are the defaults of hashicorp/raft.
type Snapshots struct {
	Interval time.Duration // how often to check whether a snapshot is due
	Entries  uint64        // a snapshot is due after this many entries
	Trailing uint64        // entries kept for followers that are a little behind
	// Bytes is the approximate bound on the size of the log. To keep it, snapshots come sooner and fewer entries are
	// kept. 0 means defaultLogBytes.
	Bytes uint64
	// Replay allows a snapshot before Entries, once the entries since the last one have taken this long to apply and
	// it adds little to the disk writes; 0 = never.
	Replay time.Duration
	// Postpone allows a large snapshot after Entries, as long as that does not lengthen the worst recovery.
	Postpone bool
}

// Options configures a node of a group.
type Options struct {
	NodeID    string
	Stores    Stores
	Stream    raft.StreamLayer // from Mux.Raft; used if Transport is nil
	Transport raft.Transport   // a custom transport, for tests and the simulation
	Heartbeat time.Duration    // a follower without news of a leader starts an election after 1 to 2 times this
	Snapshots Snapshots
	LogOutput io.Writer

	// OnLeader is called when this node has become the leader and has applied all earlier entries. It commits what the
	// owner needs to begin a term. Once it returns nil, the node is Ready. ctx ends with the leadership.
	OnLeader func(ctx context.Context, term uint64) error
	// OnFault is called once when this node must stop (a corrupt entry, a log that cannot be written).
	OnFault func(error)

	// Log gets a line every few seconds during a long replay at startup. Raft itself logs to LogOutput.
	Log *slog.Logger
}

// Timeouts that are not configurable.
const (
	commitTimeout   = 100 * time.Millisecond // an idle leader sends followers the commit index this often
	transferTimeout = 2 * time.Second        // a closing leader waits this long for its successor
	snapshotTimeout = 10 * time.Second       // then Stop waits this long for its snapshot
	shutdownTimeout = 10 * time.Second       // then this long for the library to stop; a crash is safe at any time
)

// Store is one replicated group, as seen from one node, on hashicorp/raft.
type Store struct {
	opts     Options
	raft     *raft.Raft
	fsm      *machine
	trailing uint64 // Snapshots.Trailing, or its default
	votes    *votes
	disk     *failStopLog
	trans    raft.Transport

	notify   chan bool // Raft sends true when this node gains leadership, and false when it loses it
	changed  notifier  // see Changed
	observer *raft.Observer
	observed chan raft.Observation // changes of the group's leader

	stop chan struct{}
	wg   sync.WaitGroup
	// cancelTerm cancels the OnLeader call of the current term. Only watch uses it.
	cancelTerm context.CancelFunc

	mu     sync.Mutex // guards ready and closed, and raft while Open runs
	ready  bool
	closed bool
}

// enqueueTimeout bounds the wait for the leader's queue; longer means overload.
const enqueueTimeout = 2 * time.Second

// Open starts this node of the group.
func Open(opts Options, sm StateMachine) (*Store, error) {
	opts.LogOutput = cmp.Or(opts.LogOutput, io.Discard)
	s := &Store{opts: opts, notify: make(chan bool, 16), stop: make(chan struct{}),
		observed: make(chan raft.Observation, 16), cancelTerm: func() {}}
	s.fsm = &machine{sm: sm, onFault: opts.OnFault}
	s.fsm.growth.limit = cmp.Or(opts.Snapshots.Bytes, defaultLogBytes)
	s.fsm.growth.full = make(chan struct{}, 1)
	s.fsm.trail = s.setTrailing
	s.votes = &votes{StableStore: opts.Stores.Stable}

	logger := hclog.New(&hclog.LoggerOptions{Name: "raft", Level: hclog.Warn, Output: opts.LogOutput})
	conf := s.config(logger)
	// Keep the snapshot policy with its defaults filled in. Raft itself only acts at maxEntries; see snapshotEarly.
	s.trailing = conf.TrailingLogs
	s.opts.Snapshots.Interval = conf.SnapshotInterval
	s.opts.Snapshots.Entries = conf.SnapshotThreshold
	conf.SnapshotThreshold = s.opts.Snapshots.maxEntries()

	s.fsm.replay.log = logging.OrDiscard(opts.Log)
	s.fsm.replay.last, _ = opts.Stores.Log.LastIndex() // start reports an unreadable log

	s.trans = opts.Transport
	if s.trans == nil {
		s.trans = newTransport(raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: opts.Stream, MaxPool: 3, MaxRPCsInFlight: 2, Timeout: 10 * time.Second, Logger: logger,
		}))
	}

	r, err := s.start(conf)
	if err != nil {
		if c, ok := s.trans.(raft.WithClose); ok {
			_ = c.Close() // the error of start is the one to report
		}
		return nil, fmt.Errorf("raftstore: start node %s: %w", opts.NodeID, err)
	}
	if t, ok := s.trans.(*transport); ok {
		t.node.Store(r)
	}
	s.mu.Lock()
	s.raft = r
	s.mu.Unlock()

	s.observer = raft.NewObserver(s.observed, false, func(o *raft.Observation) bool {
		_, leader := o.Data.(raft.LeaderObservation)
		return leader
	})
	r.RegisterObserver(s.observer)
	s.wg.Go(s.watch)
	s.wg.Go(s.snapshotEarly)
	return s, nil
}

// start creates the Raft node from what is on disk, and classifies its failure. hashicorp/raft panics if the log does
// not begin where the newest readable snapshot ends.
func (s *Store) start(conf *raft.Config) (r *raft.Raft, err error) {
	defer func() {
		if p := recover(); s.fsm.restoreErr != nil && (p != nil || err != nil) {
			err = fmt.Errorf(
				"the newest snapshot is whole, and this program can't use it: %w. Start the version of the program that wrote it",
				s.fsm.restoreErr)
		} else if p != nil {
			err = fmt.Errorf("%w: the log does not continue the newest snapshot that can be read: %v", ErrDamaged, p)
		} else if err != nil {
			err = fmt.Errorf("%w: %w", ErrDamaged, err)
		}
	}()

	s.disk = &failStopLog{wrappedLog: wrappedLog{s.opts.Stores.Log}, onFault: s.fsm.fail}
	snaps := &followerSnapshots{SnapshotStore: s.opts.Stores.Snapshots, log: s.disk, take: s.Snapshot}
	return raft.NewRaft(conf, s.fsm, newLogCache(s.disk), s.votes, snaps, s.trans)
}

func (s *Store) config(logger hclog.Logger) *raft.Config {
	c := raft.DefaultConfig()
	h := s.opts.Heartbeat
	snaps := s.opts.Snapshots

	c.LocalID = raft.ServerID(s.opts.NodeID)
	c.HeartbeatTimeout = h
	c.ElectionTimeout = h
	c.LeaderLeaseTimeout = h
	c.CommitTimeout = commitTimeout

	c.SnapshotInterval = cmp.Or(snaps.Interval, c.SnapshotInterval)
	c.SnapshotThreshold = cmp.Or(snaps.Entries, c.SnapshotThreshold)
	c.TrailingLogs = cmp.Or(snaps.Trailing, c.TrailingLogs)

	c.MaxAppendEntries = 64
	c.NoLegacyTelemetry = true
	c.ShutdownOnRemove = false // a removed node keeps running to report that, and may be added again
	c.NotifyCh = s.notify
	c.Logger = logger
	return c
}

// watch reacts to changes of leadership, and takes a snapshot when the log is full, until the store stops.
func (s *Store) watch() {
	defer func() { s.cancelTerm() }()
	for {
		select {
		case <-s.stop:
			return
		case <-s.observed:
			s.changed.notify()
		case <-s.fsm.growth.full:
			// The error can be ignored. A disk fault stops the node elsewhere, and the next entry asks for a snapshot
			// again.
			s.wg.Go(func() { _ = s.Snapshot() })
		case lead := <-s.notify:
			s.cancelTerm() // the old term's hook can no longer declare this node ready
			s.setReady(context.Background(), false)
			if lead {
				var ctx context.Context
				ctx, s.cancelTerm = context.WithCancel(context.Background())
				s.wg.Go(func() { s.beginTerm(ctx) })
			}
		}
	}
}

const leadRetry = 50 * time.Millisecond // between attempts to begin a term

// beginTerm makes a new leader ready. It waits until all earlier entries are applied and calls OnLeader, and retries
// until that succeeds or the term ends.
func (s *Store) beginTerm(ctx context.Context) {
	for ctx.Err() == nil {
		err := s.Barrier(ctx)
		if err == nil && s.opts.OnLeader != nil {
			err = s.opts.OnLeader(ctx, s.raft.CurrentTerm())
		}
		if err == nil {
			s.setReady(ctx, true)
			return
		}

		select {
		case <-ctx.Done():
		case <-s.stop:
			return
		case <-time.After(leadRetry):
		}
	}
}

// setReady sets the ready flag, unless ctx has ended, which means that the caller's term is over.
func (s *Store) setReady(ctx context.Context, ready bool) {
	s.mu.Lock()
	if ctx.Err() == nil {
		s.ready = ready
	}
	s.mu.Unlock()
	s.changed.notify()
}

// Begin appends a proposal to the log, and returns a function that waits for its result. Proposals are applied in the
// order of the calls. Begin copies data, and blocks while the leader's queue is full.
func (s *Store) Begin(data []byte) (wait func(context.Context) (any, error), err error) {
	if len(data) > MaxEntryBytes {
		return nil, fmt.Errorf("raftstore: proposal of %d bytes, the bound is %d", len(data), MaxEntryBytes)
	}

	f := s.raft.Apply(sealEntry(data), enqueueTimeout)
	return func(ctx context.Context) (any, error) {
		if err := await(ctx, f); err != nil {
			return nil, err
		}
		if err, bad := f.Response().(error); bad && errors.Is(err, errFaulted) {
			return nil, fmt.Errorf("%w: %v", ErrIndeterminate, err)
		}
		return f.Response(), nil
	}, nil
}

// outcome maps an error of hashicorp/raft to one that says what may have happened to the entry.
func outcome(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return fmt.Errorf("%w: %v", ErrNotLeader, err)
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: %v", ErrOverloaded, err)
	}
	// After ErrLeadershipLost, ErrRaftShutdown, a deadline or a failed disk write, the entry may or may not be
	// replicated.
	return fmt.Errorf("%w: %w", ErrIndeterminate, err)
}

// await waits until f is done or ctx ends, and returns the error as outcome maps it.
func await(ctx context.Context, f raft.Future) error {
	if ctx.Done() == nil {
		return outcome(f.Error())
	}

	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return outcome(err)
	case <-ctx.Done():
		return outcome(ctx.Err())
	}
}

// Leader returns the id and address of the leader, "" when none is known.
func (s *Store) Leader() (id, addr string) {
	a, i := s.raft.LeaderWithID()
	_, addr = splitAddress(a)
	return string(i), addr
}

// IsLeader reports whether this node is the leader; see also Ready.
func (s *Store) IsLeader() bool { return s.raft.State() == raft.Leader }

// Ready reports whether this node is the leader, has applied everything that earlier leaders committed, and has
// completed OnLeader.
func (s *Store) Ready() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ready && s.IsLeader()
}

// Changed returns a channel that is closed at the next change of leader or readiness.
func (s *Store) Changed() <-chan struct{} { return s.changed.wait() }

// Applied returns a channel that is closed after the next entry was applied here.
func (s *Store) Applied() <-chan struct{} { return s.fsm.waiters.wait() }

// Barrier waits until everything committed before the call is applied here; leader only.
func (s *Store) Barrier(ctx context.Context) error {
	return await(ctx, s.raft.Barrier(enqueueTimeout))
}

// Snapshot takes a snapshot now and truncates the log as configured. It is not an error when there is nothing new.
func (s *Store) Snapshot() error {
	s.mu.Lock()
	r := s.raft
	s.mu.Unlock()

	if r == nil {
		return errors.New("raftstore: snapshot: this node is starting")
	}
	if err := r.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return fmt.Errorf("raftstore: snapshot: %w", err)
	}
	return nil
}

// Close hands leadership over if there is another member, stops the node and closes its stores.
func (s *Store) Close() error { return s.close(func() {}) }

// Stop is like Close, but takes a snapshot after the last entry that this node applies. The next start then has no log
// to replay, which matters most if it runs another release. A snapshot that fails or takes too long is only logged.
func (s *Store) Stop() error {
	return s.close(func() {
		ctx, cancel := context.WithTimeout(context.Background(), snapshotTimeout)
		defer cancel()
		if err := await(ctx, s.raft.Snapshot()); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
			logging.OrDiscard(s.opts.Log).Warn("no snapshot at the stop, so the next start replays the log", "error", err)
		}
	})
}

// close stops the node. It calls disconnected once no further entry can arrive, while Raft still runs.
func (s *Store) close(disconnected func()) error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	s.mu.Unlock()

	if s.IsLeader() && len(s.Members()) > 1 {
		within(transferTimeout, s.raft.LeadershipTransfer())
	}
	s.setReady(context.Background(), false)

	// Close the transport first. While a disk hangs, Raft does not stop, and its heartbeats would keep the other nodes
	// from electing a new leader.
	var err error
	if c, ok := s.trans.(io.Closer); ok {
		err = c.Close()
	}
	disconnected()

	stopped := within(shutdownTimeout, s.raft.Shutdown())
	close(s.stop)
	s.wg.Wait()
	s.raft.DeregisterObserver(s.observer)
	if !stopped {
		return errors.Join(err, fmt.Errorf("raftstore: node %s did not stop within %s", s.opts.NodeID, shutdownTimeout))
	}

	s.votes.close()
	return errors.Join(err, s.opts.Stores.Close())
}

// within waits for f for at most d, and reports whether it finished in time.
func within(d time.Duration, f raft.Future) bool {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return !errors.Is(await(ctx, f), context.DeadlineExceeded)
}

// WriteTime is how long this node's disk takes for a write to the log.
func (s *Store) WriteTime() time.Duration { return s.disk.writeTime() }

// Status is the state of a node as it is shown to operators.
type Status struct {
	Role                string
	Term, CommitIndex   uint64
	Entries, EntryBytes uint64 // applied since start
	Fault               string
}

// Status describes this node.
func (s *Store) Status() Status {
	st := Status{Role: s.raft.State().String(), Term: s.raft.CurrentTerm(), CommitIndex: s.raft.CommitIndex(),
		Entries: s.fsm.entries.Load(), EntryBytes: s.fsm.bytes.Load()}
	if e := s.fsm.fault.Load(); e != nil {
		st.Fault = (*e).Error()
	}
	return st
}
