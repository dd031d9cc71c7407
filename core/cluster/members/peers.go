package members

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/core/api"
	"signalbox/core/fsm"
	"signalbox/internal/condition"
	"signalbox/raftstore"
)

const (
	// Every node polls the others every askEvery, or every askSoon while it is waiting for something.
	askEvery = time.Second
	askSoon  = 100 * time.Millisecond
	// askWithin is the timeout of a poll. A later answer would be too stale to be useful.
	askWithin = 500 * time.Millisecond
	// silentAfter is how long after its last answer a node counts as unreachable.
	silentAfter = 2 * time.Second

	// A guest is an address that has polled this node. It is polled back for guestFor, even if it is in no
	// configuration.
	guestFor  = 10 * time.Second
	maxGuests = 16

	infoPath   = "/node" // on the peer channel
	errorBytes = 512     // how much of a peer's error response is shown
)

// Info is a node's description of itself, which it sends as JSON to the nodes that poll it.
type Info struct {
	raftstore.Hello
	Peers   []string // the node's `peers` setting, sorted
	Members []string // the IDs of the members of its cluster, as it knows them
	Role    string
	Leads   bool   // it is the leader, and has applied everything that earlier leaders committed
	Index   uint64 // the last entry that it has applied
	KeepsUp bool   // it keeps up with the leader, so it may become a voter
	Problem string // why it is not ready, or ""
	Repairs bool   // it is recovering, and cannot use its data yet
	Forces  bool   `json:"Revives"` // it is recovering, and is configured to force a new cluster from its data

	// Generation is the generation of its data.
	Generation uint32
	Clock      int64 // the time on its own clock, µs
	Version    string
	Level      int  // the highest feature level that it accepts; 0 for the first release
	Held       bool // its configuration pins Level

	Limits   fsm.Limits   `json:",omitzero"` // its configured limits; zero for 0.7.0 and earlier
	Mismatch fsm.Mismatch `json:",omitzero"` // zero unless its state differs from the leader's

	Write int64 // how long its disk takes for a write to the log, µs

	Disk     *api.DiskStatus
	Data     *api.NodeData     // nil for 0.3.0 and earlier
	Restored string            // describes a restored backup that waits there to become a cluster
	Backup   *api.BackupStatus // set only by the leader
	Agents   string            // the address at which agents reach it
	Sinks    []string          // the sinks that it writes when it leads; nil for 0.4.0 and earlier
	Ends     int64             // when its certificate expires, µs; 0 if it has none

	Polls map[string]int64 `json:",omitempty"` // by table: when its last successful poll of the source began, µs

	Conditions []condition.Condition // the conditions that only it can detect; nil for 0.6.0 and earlier

	// These are for nodes of 0.6.0 and earlier.
	SinkNotices        []string `json:",omitempty"` // set only by the leader
	CertificateProblem string   `json:",omitempty"`

	at time.Time // when this answer was received
}

// Peer is an initial member of a cluster, from the `peers` setting.
type Peer struct{ Name, Addr string }

// Peers polls the other nodes, and caches their recent answers.
type Peers struct {
	Client  *http.Client // sends requests over the peer channel
	Clocks  *Clocks
	mux     *raftstore.Mux
	own     string // the address of this node
	initial []Peer // the initial members

	mu      sync.Mutex
	answers map[string]Info      // by the address that was polled
	errs    map[string]string    // by address: the error of the last poll, if that failed
	guests  map[string]time.Time // by address: when it last polled this node
	members []raftstore.Member   // as of the last round
}

// NewPeers takes this node's address and the initial members. Connect must be called before any request.
func NewPeers(own string, begin []Peer, clocks *Clocks) *Peers {
	return &Peers{Clocks: clocks, own: own, initial: begin,
		answers: map[string]Info{}, errs: map[string]string{}, guests: map[string]time.Time{}}
}

// Connect makes Client dial the other nodes through mux.
func (b *Peers) Connect(mux *raftstore.Mux) {
	b.mux = mux
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return mux.DialPeer(ctx, addr) }
	b.Client = &http.Client{Transport: &http.Transport{DialContext: dial}}
}

// Get sends a GET request to another node. The caller must close the returned body.
func (b *Peers) Get(ctx context.Context, addr, path string) (io.ReadCloser, error) {
	url := "http://" + addr + path
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}

	res, err := b.Client.Do(req)
	if err != nil {
		return nil, err
	}
	if res.StatusCode != http.StatusOK {
		defer res.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(res.Body, errorBytes)) // the status says enough
		return nil, &StatusError{res.StatusCode, fmt.Sprintf("%s: %s: %s", url, res.Status, strings.TrimSpace(string(text)))}
	}
	return res.Body, nil
}

// StatusError is the error of Get if the node has answered with a status other than 200.
type StatusError struct {
	Status  int
	message string
}

func (e *StatusError) Error() string { return e.message }

// Handle registers the handler that answers polls. It records each caller's address as a guest, so that this node polls
// it too.
func (b *Peers) Handle(on *http.ServeMux, info func() Info) {
	on.HandleFunc("GET "+infoPath, func(w http.ResponseWriter, r *http.Request) {
		addr := r.URL.Query().Get("from")
		b.mu.Lock()
		if _, known := b.guests[addr]; addr != "" && (known || len(b.guests) < maxGuests) {
			b.guests[addr] = time.Now()
		}
		b.mu.Unlock()

		_ = json.NewEncoder(w).Encode(info()) // an error means that the caller has gone
	})
}

// Founders returns the initial members as sorted NAME=ADDRESS strings.
func (b *Peers) Founders() (out []string) {
	for _, p := range b.initial {
		out = append(out, p.Name+"="+p.Addr)
	}
	slices.Sort(out)
	return out
}

// Hosts returns the hosts whose certificates may open a peer channel: those of the current and the initial members.
func (b *Peers) Hosts() (out []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.members {
		out = append(out, Host(m.Addr))
	}
	for _, p := range b.initial {
		out = append(out, Host(p.Addr))
	}
	return out
}

// Host returns the host part of an address, or the whole address if it has no port.
func Host(addr string) string {
	h, _, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	return h
}

// Why returns the error of the last poll of an address, or "" if that succeeded.
func (b *Peers) Why(addr string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.errs[addr]
}

// All returns the latest answers of the reachable nodes, sorted by ID.
func (b *Peers) All() (out []Info) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for addr, a := range b.answers {
		switch {
		case time.Since(a.at) > silentAfter:
			delete(b.answers, addr)
		case a.Addr == addr: // skip an answer that came through an alias of the node's address
			out = append(out, a)
		}
	}
	slices.SortFunc(out, func(a, b Info) int { return strings.Compare(a.ID+a.Addr, b.ID+b.Addr) })
	return out
}

// Find returns the latest answer of the node with an ID, and whether that node is reachable.
func (b *Peers) Find(id string) (Info, bool) { return find(b.All(), id) }

func find(all []Info, id string) (Info, bool) {
	if i := slices.IndexFunc(all, func(a Info) bool { return a.ID == id }); i >= 0 {
		return all[i], true
	}
	return Info{}, false
}

// AskAll polls all known addresses in parallel, and caches the answers.
func (b *Peers) AskAll(ctx context.Context, members []raftstore.Member) {
	var wg sync.WaitGroup
	for _, addr := range b.addresses(members) {
		wg.Go(func() {
			begun := time.Now()
			info, err := b.Ask(ctx, addr)
			b.note(addr, info, err)
			// Assume that the peer read its clock halfway through the round trip.
			if err == nil && info.Cluster == b.mux.Self().Cluster {
				b.Clocks.set(info.Name, time.UnixMicro(info.Clock), begun.Add(time.Since(begun)/2))
			}
		})
	}
	wg.Wait()
}

// addresses returns the addresses of the members, the initial members and the guests, without this node's. It also
// stores members, and expires guests.
func (b *Peers) addresses(members []raftstore.Member) (out []string) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.members = members
	for _, m := range members {
		out = append(out, m.Addr)
	}
	for _, p := range b.initial {
		out = append(out, p.Addr)
	}

	for addr, at := range b.guests {
		if time.Since(at) > guestFor {
			delete(b.guests, addr)
			delete(b.errs, addr)
			continue
		}
		out = append(out, addr)
	}

	slices.Sort(out)
	return slices.DeleteFunc(slices.Compact(out), func(addr string) bool { return addr == b.own })
}

// note caches the result of a poll. An error leaves the previous answer in place until silentAfter has passed.
func (b *Peers) note(addr string, info Info, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		b.answers[addr] = info
		delete(b.errs, addr)
		return
	}

	// Keep only the root cause, such as an expired certificate or a refused connection.
	for inner := errors.Unwrap(err); inner != nil; inner = errors.Unwrap(err) {
		err = inner
	}
	b.errs[addr] = err.Error()
}

// Ask polls one node. It does not cache the answer.
func (b *Peers) Ask(ctx context.Context, addr string) (info Info, err error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	body, err := b.Get(ctx, addr, infoPath+"?from="+url.QueryEscape(b.own))
	if err != nil {
		return info, err
	}
	defer body.Close()
	err = json.NewDecoder(body).Decode(&info)
	info.at = time.Now()
	return info, err
}
