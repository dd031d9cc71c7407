package peercopy

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/core/api"
	"signalbox/core/cluster/blockcopy"
	"signalbox/core/cluster/diskroom"
	"signalbox/core/cluster/members"
	"signalbox/core/deliver"
	"signalbox/core/deliver/sinkset"
	"signalbox/core/output"
	"signalbox/internal/routine"
	"signalbox/raftstore"
)

const (
	// Results keep arriving during a copy, and the outbox holds only a limited amount of them. Further passes therefore
	// fetch what has changed meanwhile, until that is below settledBytes or stops shrinking.
	settledBytes  = 64 << 20
	maxCopyPasses = 10

	// maxRefusalBytes bounds how much of a peer's error response is quoted.
	maxRefusalBytes = 512
)

var (
	errNoCopy     = errors.New("it has no copy to give")
	errCopyFailed = errors.New("it cannot give a copy now")
)

// Fetcher gets a sink's database from another node.
type Fetcher struct {
	Cluster
	DataDir string
	Stall   time.Duration // how long a copy may make no progress
	Log     *slog.Logger

	KnowsMembers func() bool
	Incomplete   func() bool              // the node started empty, and has not received all data from its peers yet
	Installed    func(sink string) uint64 // the last log entry that the sink has on this node (its cursor)
	Trimmed      func() uint64            // the last log entry whose results the outbox has dropped

	progress     atomic.Pointer[api.CopyProgress] // nil while no copy is under way
	nobodyHasOne atomic.Bool

	mu       sync.Mutex // held during a fetch
	lastFrom string     // the member that gave the last complete copy
	lastUpTo uint64     // the cursor of that copy
}

// Progress returns the progress of the copy that is under way, or nil.
func (f *Fetcher) Progress() *api.CopyProgress { return f.progress.Load() }

// NobodyHasOne reports whether, in the last attempt, every member answered that it has no database.
func (f *Fetcher) NobodyHasOne() bool { return f.nobodyHasOne.Load() }

// partialPath is where the copy of a sink arrives. The file survives restarts, so that the copy can resume.
func (f *Fetcher) partialPath(s *sinkset.Sink) string {
	if s.Snapshotter != nil {
		return s.Snapshotter.Path() + ".partial"
	}
	return filepath.Join(f.DataDir, "copy-"+s.Name()+".partial")
}

// DropPartial removes an unfinished copy that is no longer needed.
func (f *Fetcher) DropPartial(s *sinkset.Sink, needsCopy func(sink string) bool) {
	if !f.mu.TryLock() {
		return
	}
	defer f.mu.Unlock()
	if !needsCopy(s.Name()) {
		f.progress.Store(nil)
		_ = os.Remove(f.partialPath(s)) // normally there is none
	}
}

// Fetch copies a sink's database from the first node that can provide one, and returns the path of the copy. The error
// wraps deliver.ErrCopyPending if the caller should wait for another attempt.
func (f *Fetcher) Fetch(ctx context.Context, s *sinkset.Sink) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	name := s.Name()
	path := f.partialPath(s)
	var failures []string
	retry := false    // a failure so far is worth another attempt
	mayExist := false // some peer has not denied having a database
	knowsMembers := f.KnowsMembers()
	defer func() { f.nobodyHasOne.Store(knowsMembers && !mayExist) }()

	for _, peer := range f.copySources(name) {
		d := download{Fetcher: f, peer: peer, sink: name, path: path}
		err := d.run(ctx)
		mayExist = mayExist || !errors.Is(err, errNoCopy)
		// Do not settle for an outdated copy if a peer that failed earlier may have a newer one.
		if err == nil && retry && d.outdated() {
			err = errors.New("its results are outdated")
		}
		if err == nil {
			f.lastFrom = peer.ID
			f.lastUpTo = d.upTo
			f.progress.Store(&api.CopyProgress{From: members.Name(peer.ID), Done: d.size, Total: d.size})
			f.Log.Info(fmt.Sprintf("results (%s): copied %s from %s", name, output.Bytes(d.size), members.Name(peer.ID)),
				"sink", name, "node", members.Name(peer.ID))
			return path, nil
		}

		f.progress.Store(nil)
		if errors.Is(err, diskroom.ErrNoRoom) {
			return "", fmt.Errorf("%w; %w", err, deliver.ErrCopyPending)
		}
		interrupted := diskroom.FileSize(path) > 0 && !errors.Is(err, errNoCopy) && !errors.Is(err, errCopyFailed)
		retry = retry || interrupted || (mayExist && f.Incomplete())
		failures = append(failures, fmt.Sprintf("%s: %v", members.Name(peer.ID), err))
	}

	if retry {
		return "", fmt.Errorf("%s; %w", strings.Join(failures, "; "), deliver.ErrCopyPending)
	}
	return "", errors.New(cmp.Or(strings.Join(failures, "; "), "no other node is known"))
}

// copySources returns the other members in the order in which to ask them. The leader comes first. A node whose last
// copy could not be installed comes late, because its file may be damaged. Nodes that need a copy themselves come last.
func (f *Fetcher) copySources(sink string) []raftstore.Member {
	leader, _ := f.Store.Leader()
	// The last copy was not installed if the sink's cursor is still behind that of the copy.
	rejected := f.Installed(sink) < f.lastUpTo

	rank := func(m raftstore.Member) int {
		switch a, _ := f.Peers.Find(m.ID); {
		case a.Data != nil && a.Data.NeedsResults:
			return 2
		case rejected && m.ID == f.lastFrom:
			return 1
		case m.ID == leader:
			return -1
		}
		return 0
	}

	from := f.Others()
	slices.SortStableFunc(from, func(a, b raftstore.Member) int { return rank(a) - rank(b) })
	return from
}

// download is one attempt to copy a sink's database from one peer.
type download struct {
	*Fetcher
	peer       raftstore.Member
	sink, path string

	// These fields describe the latest pass.
	pass          int
	size, changed int64 // the bytes of the whole file, and of the blocks that differed

	// upTo is the cursor of the copy. It is 0 if the peer runs a release that states no cursor and sends only whole
	// files.
	upTo uint64
}

// run makes passes until few changes are left and the outbox still has what follows the copy, or up to maxCopyPasses.
func (d *download) run(ctx context.Context) error {
	before := int64(math.MaxInt64)
	for d.pass = 1; d.pass <= maxCopyPasses; d.pass++ {
		if err := d.fetch(ctx); err != nil || d.upTo == 0 {
			return err
		}
		settled := d.changed < settledBytes || d.changed > before/2
		if settled && !d.outdated() {
			break
		}
		before = d.changed
	}
	return nil
}

// outdated reports whether the outbox has already dropped results that follow the copy.
func (d *download) outdated() bool { return d.upTo > 0 && d.upTo < d.Trimmed() }

// fetch makes one pass. It has no deadline, and fails when no byte moves for d.Stall.
func (d *download) fetch(ctx context.Context) error {
	digests, err := blockcopy.Digests(ctx, d.path)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(d.Stall, func() { cancel(fmt.Errorf("the copy stalled for %s", d.Stall)) })
	defer stalled.Stop()

	res, err := d.request(ctx, http.MethodPost, io.TeeReader(bytes.NewReader(digests), keepAlive{stalled, d.Stall}))
	if err == nil && res.StatusCode == http.StatusMethodNotAllowed {
		_ = res.Body.Close()
		res, err = d.requestWhole(ctx, stalled)
	}

	if err == nil {
		defer res.Body.Close()
		err = d.receive(res, watchedReader{res.Body, stalled, d.Stall}, cancel)
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

func (d *download) request(ctx context.Context, method string, body io.Reader) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+d.peer.Addr+SinkPath+d.sink, body)
	if err != nil {
		return nil, err
	}
	return d.Peers.Client.Do(req)
}

// requestWhole asks a node of 0.3.0 or earlier for the whole file. Such a node sends nothing until it has staged the
// file, so the stall timer is reset for as long as the node answers health checks.
func (d *download) requestWhole(ctx context.Context, stalled *time.Timer) (*http.Response, error) {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		for routine.Pause(waiting, d.Stall/10) {
			if _, up := d.Peers.Find(d.peer.ID); up {
				stalled.Reset(d.Stall)
			}
		}
	}()
	return d.request(ctx, http.MethodGet, nil)
}

// receive writes a peer's response to the partial file. It calls abort if the disk runs out of room meanwhile.
func (d *download) receive(res *http.Response, body io.Reader, abort func(error)) (err error) {
	if res.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(body, maxRefusalBytes)) // after a read error, a part of the text is enough
		kind := errCopyFailed
		if res.StatusCode == http.StatusNotFound || bytes.Contains(text, []byte(emptyDatabase)) {
			kind = errNoCopy
		}
		return fmt.Errorf("%w: %s", kind, bytes.TrimSpace(text))
	}

	whole := res.Request.Method == http.MethodGet
	if whole {
		d.size = res.ContentLength
		d.upTo = 0
	} else if _, err := fmt.Sscan(res.Header.Get(snapshotHeader), &d.size, &d.upTo); err != nil {
		return fmt.Errorf("header %s: %w", snapshotHeader, err)
	}

	if err := diskroom.Check(d.path, d.size); err != nil {
		return err
	}
	d.nobodyHasOne.Store(false)

	target := blockcopy.Target{Path: d.path, Size: d.size, Progress: func(done int64) {
		d.progress.Store(&api.CopyProgress{From: members.Name(d.peer.ID), Pass: d.pass, Done: done, Total: d.size})
		if err := diskroom.Check(d.path, d.size); err != nil { // history may be filling the disk at the same time
			abort(err)
		}
	}}
	target.Progress(0)

	if whole {
		return target.Overwrite(body)
	}
	d.changed, err = target.Patch(body)
	return err
}

// keepAlive restarts a timer on every write.
type keepAlive struct {
	timer *time.Timer
	after time.Duration
}

func (k keepAlive) Write(p []byte) (int, error) {
	k.timer.Reset(k.after)
	return len(p), nil
}
