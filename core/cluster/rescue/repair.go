package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"signalbox/core/cluster/members"
	"signalbox/internal/logging"
	"signalbox/internal/routine"
	"signalbox/raftstore"
	"signalbox/raftstore/walstore"
)

// This file carries out the plans of decide.go. Node.Repair salvages the intact parts of the Raft log, and then repeats
// step until there is an action that lets the node restart: rebuild, beginAnew or forceCluster. Meanwhile the node
// keeps its port open for the other nodes.

// Folders in data_dir.
const (
	LogDir     = "raft"
	OutboxDir  = "outbox"
	HistoryDir = "history"
)

const (
	asideName = "damaged-" // the prefix of the folders that damaged data is moved to
	maxAside  = 2          // how many of those folders are kept

	repairEvery = 500 * time.Millisecond
	// If a node fails again within repairAgain of a log repair, the problem is not in the log. The node then rejoins as
	// an empty one, if it can.
	repairAgain = time.Minute
	// listenFor is how long a node waits for others that could start the new cluster, as all may be restarted at once.
	listenFor = 5 * time.Second
	// After fetchAttempts failed attempts to fetch an entry, a node rejoins as an empty one if the others have a leader,
	// which has every committed entry. Without a leader, it keeps trying.
	fetchAttempts = 20

	entryTimeout  = 30 * time.Second // for fetching a part of the log
	snapTimeout   = 10 * time.Minute
	headerTimeout = 10 * time.Second

	// These paths are served on the peer channel.
	logPath      = "/log"
	snapshotPath = "/snapshot"
)

// These errors, like raftstore.ErrDamaged and raftstore.ErrCorrupt, mean that a node cannot use its data.
var (
	// ErrDiverged means that the node's state differs from that of the other nodes.
	ErrDiverged = errors.New("core: the node begins anew")
	// ErrRaised means that the cluster to which this node's data belongs has ended. The operator raises `generation`
	// after putting back a copy of a data folder, or when the majority is permanently lost. The data of one node then
	// starts a new cluster.
	ErrRaised = errors.New("core: `generation` was raised")
)

// Node is the node to repair.
type Node struct {
	ID         string // node_id
	DataDir    string
	Listen     string
	Addr       string               // the address under which the other nodes know this one
	Generation uint32               // the generation in the configuration
	Begin      []members.Peer       // the configured `peers`
	Mux        raftstore.MuxOptions // the options of the port; a repair fills in the node's identity
	Log        walstore.Options
	Clock      func() time.Time
	LogOutput  io.Writer

	// Machine opens the state machine for a new cluster. The returned function end closes it.
	Machine func() (m raftstore.StateMachine, end func() error, err error)
	// Renew sets aside the results that this node stores locally.
	Renew func(why string) error
	// Guard, if not nil, wraps the handlers that are served during a repair.
	Guard func(http.Handler) http.Handler

	repaired time.Time // when the log was last rebuilt
}

// repair is one attempt to make the data usable. The node keeps its port open, so that the other nodes can learn what
// it is waiting for, and can fetch from it what they lack.
type repair struct {
	*Node
	cause   error
	begun   time.Time
	salvage *walstore.Salvage // the intact parts of the log
	peers   *members.Peers
	mux     *raftstore.Mux

	fetchErr      error // why the last attempt to fetch has failed, or nil
	fetchFailures int   // how many attempts have failed

	mu    sync.Mutex
	state State
	waits string // what the node is waiting for; guarded by mu
}

func (n *Node) logDir() string { return filepath.Join(n.DataDir, LogDir) }

// Repair prepares a node for a restart if cause means that the node cannot use its data. Any other cause is returned as
// the error.
func (n *Node) Repair(ctx context.Context, cause error) error {
	if !isRepairable(cause) {
		if errors.Is(cause, fs.ErrPermission) {
			cause = fmt.Errorf("%w; give what is in data_dir to the user who runs this program: chown -R %d %s",
				cause, os.Getuid(), n.DataDir)
		}
		return cause
	}

	id, err := members.ReadIdentity(n.logDir(), n.ID)
	if err != nil && !errors.Is(err, raftstore.ErrDamaged) {
		return errors.Join(cause, err)
	}
	r := &repair{Node: n, cause: cause, begun: time.Now(), state: State{
		NodeID: n.ID, DataDir: n.DataDir, Generation: n.Generation, ID: id, Diverged: errors.Is(cause, ErrDiverged),
	}}
	r.state.Alone = len(r.others()) == 0

	// Open the port first, because health probes must pass while a long log is examined.
	leave, err := r.open()
	if err != nil {
		return errors.Join(cause, err)
	}
	defer leave()
	if r.salvage, err = walstore.Examine(n.logDir()); err != nil {
		return errors.Join(cause, err)
	}
	defer r.salvage.Close()

	inner := http.NewServeMux()
	Serve(inner, r.salvage)
	r.peers.Handle(inner, r.info)
	defer r.serve(inner, r.mux.Peer()).Close()

	for more := ctx.Err() == nil; more; more = routine.Pause(ctx, repairEvery) {
		r.peers.AskAll(ctx, id.Members)
		prepare, waits := r.step(ctx)
		if prepare != nil {
			return prepare()
		}
		if r.state.Alone {
			return fmt.Errorf("%w\n%s", cause, waits)
		}

		r.mu.Lock()
		if waits != r.waits {
			logging.To(n.LogOutput).With("node", n.ID).Error(waits, "cause", errors.Join(cause, r.fetchErr))
		}
		r.waits = waits
		r.mu.Unlock()
	}
	return nil
}

// isRepairable reports whether err means that the node cannot use its data.
func isRepairable(err error) bool {
	repairable := []error{raftstore.ErrDamaged, raftstore.ErrCorrupt, ErrRaised, ErrDiverged}
	return slices.ContainsFunc(repairable, func(target error) bool { return errors.Is(err, target) })
}

// step returns the action that prepares the restart. If there is none yet, it returns what the node is waiting for.
func (r *repair) step(ctx context.Context) (prepare func() error, waits string) {
	s := &r.state
	s.Others = r.peers.All()
	s.Promised = r.salvage.Promised()
	s.Usable = r.salvage.Usable()
	s.Lacks = ""
	s.Repaired = time.Since(r.repaired) <= repairAgain
	s.Listened = time.Since(r.begun) >= listenFor

	do, waits := s.Plan()
	if do == Complete {
		s.Lacks, r.fetchErr = r.fetchMissing(ctx)
		if s.Lacks == "" {
			return r.rebuild, ""
		}
		if r.fetchErr != nil {
			r.fetchFailures++
		}
		s.Retries = r.fetchErr != nil && r.fetchFailures < fetchAttempts
		do, waits = s.Plan()
	}

	switch do {
	case BeginAnew:
		return r.beginAnew, ""
	case ForceCluster:
		return r.forceCluster, ""
	}
	return nil, waits
}

// others returns the members other than this node. If no members are known, because the cluster has not started or the
// identity file is lost, it returns the configured `peers`.
func (r *repair) others() (out []raftstore.Member) {
	if known := r.state.ID.Members; len(known) > 0 {
		return slices.DeleteFunc(slices.Clone(known), func(m raftstore.Member) bool { return m.ID == r.state.ID.ID })
	}

	for _, p := range r.Begin {
		if p.Name != r.ID {
			out = append(out, raftstore.Member{ID: p.Name, Addr: p.Addr, Voter: true})
		}
	}
	return out
}

// fetchMissing fetches the missing log entries from the other nodes. It returns a message about what the node still
// lacks, or "" if the log is complete. failed is the error of a fetch that is worth repeating. If no node can supply an
// entry, Search.verdict decides from their answers whether the log may end before it.
func (r *repair) fetchMissing(ctx context.Context) (lacks string, failed error) {
	for i := r.salvage.Missing(); i != 0; i = r.salvage.Missing() {
		found, isFetched, failed := r.search(ctx, i)
		if isFetched {
			continue
		}

		ends, lacks := found.verdict(&r.state, i)
		if !ends {
			return lacks, failed
		}
		r.salvage.Cut(i)
	}
	return "", nil
}

// search asks the other members for entry i, and then for a snapshot that covers it. Only a member's own, complete
// answers can show that it lacks the entry.
func (r *repair) search(ctx context.Context, i uint64) (found Search, isFetched bool, failed error) {
	noteFailure := func(peer members.Info, err error) {
		failed = errors.Join(failed, fmt.Errorf("%s: %w", peer.Name, err))
		if !slices.Contains(found.Failed, peer.Name) {
			found.Failed = append(found.Failed, peer.Name)
		}
	}

	found.Voters = 1
	var reached []members.Info
	for _, m := range r.others() {
		if m.Voter {
			found.Voters++
		}
		peer, up := r.find(m)
		if !up {
			if !r.hasNewDisk(m) {
				found.Silent = append(found.Silent, members.Name(m.ID))
			}
			continue
		}

		reached = append(reached, peer)
		if never, err := r.fetchEntries(ctx, peer.Addr, i); err != nil {
			noteFailure(peer, err)
		} else if never && m.Voter {
			found.Never++
		}
	}
	if r.salvage.Get(i) != nil {
		return found, true, nil
	}

	for _, peer := range reached {
		if has, err := r.fetchSnapshot(ctx, peer.Addr, i); err != nil {
			noteFailure(peer, err)
		} else if has {
			return found, true, nil
		}
	}
	return found, false, failed
}

// hasNewDisk reports whether a node answers under the name of the member m. If m itself does not answer, that node has
// a new disk, and m's data is gone.
func (r *repair) hasNewDisk(m raftstore.Member) bool {
	return slices.ContainsFunc(r.peers.All(), func(a members.Info) bool { return a.Name == members.Name(m.ID) && a.ID != m.ID })
}

// find returns the answer of the member m, and whether there is one.
func (r *repair) find(m raftstore.Member) (members.Info, bool) {
	all := r.peers.All()
	if i := slices.IndexFunc(all, func(a members.Info) bool { return a.ID == m.ID || a.Name == m.ID }); i >= 0 {
		return all[i], true
	}
	return members.Info{}, false
}

// fetchEntries fetches entry i and its successors from another node. never says that this node is known never to have
// had the entry.
func (r *repair) fetchEntries(ctx context.Context, addr string, i uint64) (never bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, entryTimeout)
	defer cancel()
	body, err := r.peers.Get(ctx, addr, fmt.Sprintf("%s?from=%d", logPath, i))
	if err != nil {
		return false, err
	}
	defer body.Close()
	return r.salvage.Take(body, i)
}

// fetchSnapshot fetches a snapshot that covers entry i from another node. It returns false without an error if that
// node says that it has none.
func (r *repair) fetchSnapshot(ctx context.Context, addr string, i uint64) (has bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, snapTimeout)
	defer cancel()
	body, err := r.peers.Get(ctx, addr, fmt.Sprintf("%s?from=%d", snapshotPath, i))
	if refusal, ok := errors.AsType[*members.StatusError](err); ok && refusal.Status == http.StatusNotFound {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer body.Close()
	err = r.salvage.TakeSnapshot(body)
	return err == nil, err
}

// beginAnew moves the node's data aside, so that it restarts as an empty node.
func (r *repair) beginAnew() error {
	names := []string{LogDir, OutboxDir}
	// After a divergence, the history and the results that were derived from the log cannot be trusted either.
	if r.state.Diverged {
		names = append([]string{HistoryDir}, names...)
		if err := r.Renew("the database had results that differed from those of the other nodes"); err != nil {
			return errors.Join(r.cause, err)
		}
	}

	aside, err := setAside(r.DataDir, time.Now(), names...)
	if err != nil {
		return errors.Join(r.cause, err)
	}

	logging.To(r.LogOutput).With("node", r.ID).Warn(fmt.Sprintf(
		"the data of %s is in %s now, and the node gets everything from the others. "+
			"Remove that folder when signalbox cluster status shows the node ready", r.ID, aside), "cause", r.cause)
	return nil
}

// rebuild writes a new log from the salvaged and fetched entries, and moves the damaged log aside.
func (r *repair) rebuild() error {
	aside, err := setAside(r.DataDir, time.Now())
	if err == nil {
		err = r.salvage.Rebuild(aside, walstore.Options{SegmentBytes: r.Log.SegmentBytes})
	}
	if err != nil {
		return errors.Join(r.cause, err)
	}

	r.repaired = time.Now()
	logging.To(r.LogOutput).With("node", r.ID).Warn(fmt.Sprintf(
		"the log of %s is repaired. The damaged one is in %s: "+
			"remove that folder when signalbox cluster status shows the node ready", r.ID, aside), "cause", r.cause)
	return nil
}

// forceCluster starts a new cluster from this node's data. The other configured nodes then copy that data.
func (r *repair) forceCluster() error {
	next := members.NewIdentity(r.ID, r.Generation)
	next.Cluster = next.Number()
	next.Was = r.state.ID.Cluster
	next.Members = []raftstore.Member{{ID: next.ID, Addr: r.Addr, Voter: true}}
	for _, p := range r.Begin {
		if p.Name != r.ID {
			next.Members = append(next.Members, members.Lost(p))
		}
	}

	err := r.recover(next)
	if errors.Is(err, raftstore.ErrDamaged) { // give up everything after the damage
		r.salvage.Cut(r.salvage.Usable() + 1)
		if err = r.rebuild(); err == nil {
			err = r.recover(next)
		}
	}
	if err != nil {
		return err
	}

	logging.To(r.LogOutput).With("node", r.ID).Warn(fmt.Sprintf(
		"generation %d begins with the data of %s. The other nodes get everything from it", r.Generation, r.ID))
	return next.Save(r.logDir())
}

// recover runs Raft's recovery on the local log, which replaces the cluster's members with those of id.
func (r *repair) recover(id members.Identity) error {
	machine, end, err := r.Machine()
	if err != nil {
		return err
	}

	stores, err := walstore.Open(r.logDir(), r.Log)
	if err == nil {
		err = errors.Join(raftstore.Recover(id.ID, stores, machine, id.Members), stores.Close())
	}
	return errors.Join(err, end())
}

// open opens the port for the other nodes. HTTP clients are told what this node is waiting for. leave closes the port.
func (r *repair) open() (leave func(), err error) {
	l, err := net.Listen("tcp", r.Listen)
	if err != nil {
		return nil, err
	}

	r.peers = members.NewPeers(r.Addr, r.Begin, members.NewClocks(r.Clock, func() int64 { return 0 }))
	opts := r.Mux
	opts.TLS.Nodes = r.peers.Hosts
	opts.Self = raftstore.Hello{Cluster: r.state.ID.Cluster, Name: r.ID, ID: r.state.ID.ID, Addr: r.Addr}
	if r.state.ID.Raised(r.Generation) {
		opts.Self.Cluster = "" // the node is leaving its old cluster
	}

	r.mux = raftstore.NewMux(l, opts)
	r.peers.Connect(r.mux)
	outer := r.serve(http.HandlerFunc(r.answerClient), r.mux.HTTP())
	return func() {
		r.peers.Client.CloseIdleConnections()
		_ = outer.Close()
		_ = r.mux.Close()
	}, nil
}

func (r *repair) serve(h http.Handler, on net.Listener) *http.Server {
	if r.Guard != nil {
		h = r.Guard(h)
	}
	s := &http.Server{Handler: h, ReadHeaderTimeout: headerTimeout}
	go func() { _ = s.Serve(on) }()
	return s
}

func (r *repair) answerClient(w http.ResponseWriter, req *http.Request) {
	if req.URL.Path == "/healthz" { // a restart would not help
		_, _ = io.WriteString(w, "ok\n")
		return
	}
	w.Header().Set("Retry-After", "5")
	http.Error(w, r.problem(), http.StatusServiceUnavailable)
}

func (r *repair) problem() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return "its data can't be used as it is: " + cmp.Or(r.waits, "it looks for what is whole")
}

// info returns the status that this node reports to the other nodes during the repair.
func (r *repair) info() members.Info {
	id := r.state.ID
	i := members.Info{
		Hello:      r.mux.Self(),
		Peers:      r.peers.Founders(),
		Index:      r.salvage.Usable(),
		Clock:      r.Clock().UnixMicro(),
		Repairs:    true,
		Problem:    r.problem(),
		Forces:     id.Raised(r.Generation),
		Generation: id.Generation,
	}
	for _, m := range id.Members {
		i.Members = append(i.Members, m.ID)
	}
	return i
}

// Serve registers the handlers from which a damaged node fetches the entries that it lacks, or a snapshot if no node
// has those entries any more.
func Serve(on *http.ServeMux, log walstore.Source) {
	on.HandleFunc("GET "+logPath, func(w http.ResponseWriter, r *http.Request) {
		from, err := strconv.ParseUint(r.URL.Query().Get("from"), 10, 64)
		if err != nil {
			http.Error(w, "from is the index of an entry", http.StatusBadRequest)
			return
		}
		_ = walstore.Send(w, log, from) // the other node asks again
	})

	on.HandleFunc("GET "+snapshotPath, func(w http.ResponseWriter, r *http.Request) {
		from, err := strconv.ParseUint(r.URL.Query().Get("from"), 10, 64)
		if err == nil {
			err = walstore.SendSnapshot(w, log.Snapshots(), from)
		}
		if errors.Is(err, walstore.ErrNoSnapshot) {
			http.Error(w, err.Error(), http.StatusNotFound)
		}
	})
}

// setAside creates a folder in dir for damaged data, and moves the named files or folders there. It keeps only the
// newest maxAside such folders. The databases of sinks stay in place, because they record their own progress.
func setAside(dir string, now time.Time, names ...string) (aside string, err error) {
	aside = filepath.Join(dir, asideName+now.UTC().Format("20060102T150405.000Z"))
	if err := os.Mkdir(aside, 0o700); err != nil {
		return "", fmt.Errorf("core: data_dir: %w", err)
	}

	for _, name := range names {
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(aside, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return "", fmt.Errorf("core: data_dir: %w", err)
		}
	}

	// Glob sorts by name, which here is the order of creation.
	old, err := filepath.Glob(filepath.Join(dir, asideName+"*"))
	for _, path := range old[:max(0, len(old)-maxAside)] {
		err = errors.Join(err, os.RemoveAll(path))
	}
	return aside, err
}
