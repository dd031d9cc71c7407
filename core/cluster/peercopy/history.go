package peercopy

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"signalbox/core/cluster/members"
	"signalbox/core/history"
)

const (
	// HistoryPath is the path of history requests on the peer channel. ?after=INDEX&upto=INDEX asks for the blocks of
	// those log entries. Adding &explain=1 asks why the node has none. A node at feature level 2 ignores explain, and
	// so repeats its empty answer.
	HistoryPath = "/history"

	repairRetryMin = 100 * time.Millisecond
	repairRetryMax = 2 * time.Second
	peerSilence    = 10 * time.Second // a peer that sends nothing for this long is skipped
	maxExplanation = 1 << 30          // bytes; an explanation includes static tables
)

// ServeHistory answers HistoryPath. store is nil on a node that keeps no history.
func ServeHistory(store *history.Store, w http.ResponseWriter, r *http.Request) {
	var g history.Gap
	q := r.URL.Query()
	if _, err := fmt.Sscan(q.Get("after")+" "+q.Get("upto"), &g.After, &g.UpTo); err != nil || store == nil {
		http.Error(w, "no history", http.StatusNotFound)
		return
	}

	if !q.Has("explain") {
		if err := store.View().Send(w, g); err != nil {
			panic(http.ErrAbortHandler) // a partial response must not look complete
		}
		return
	}

	text, err := store.Explain(g)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_, _ = w.Write(text) // if this fails, the peer asks again
}

// HistoryRepair copies the history that this node lacks from its peers. A range of log entries without history is
// called a hole.
type HistoryRepair struct {
	Cluster
	History *history.Store
	Log     *slog.Logger
	// RecoverTables gives History the static tables of the replicated state. Each round begins with it.
	RecoverTables func()

	logged          map[string]bool               // the peers whose failure has been logged
	unreachable     []history.Gap                 // the holes of this round that only a member that is down could fill
	lastUnreachable atomic.Pointer[[]history.Gap] // unreachable, as of the last complete round
}

// Missing counts the log entries without history. unreachable counts those that only a member that is down may have,
// and pending counts the others.
func (r *HistoryRepair) Missing() (unreachable, pending uint64) {
	last := r.lastUnreachable.Load()
	for _, g := range r.History.Gaps() {
		if last != nil && slices.Contains(*last, g) {
			unreachable += g.UpTo - g.After
		} else {
			pending += g.UpTo - g.After
		}
	}
	return unreachable, pending
}

// Run fills holes from other nodes, the newest first, until ctx ends. It gives up the holes that nobody can fill: see
// history.Store.Settle.
func (r *HistoryRepair) Run(ctx context.Context) {
	r.logged = map[string]bool{}
	for wait := repairRetryMin; ctx.Err() == nil; {
		r.RecoverTables()
		gaps := r.History.Gaps()
		progress := false
		for _, g := range slices.Backward(gaps) {
			progress = r.repair(ctx, g) || progress
		}
		r.lastUnreachable.Store(new(r.unreachable))
		r.unreachable = nil

		var retry <-chan time.Time
		switch {
		case progress:
			continue
		case len(gaps) > 0:
			retry = time.After(wait)
			wait = min(wait*3/2, repairRetryMax)
		default:
			wait = repairRetryMin
			clear(r.logged)
		}

		select {
		case <-ctx.Done():
		case <-r.History.HoleFound():
		case <-retry:
		}
	}
}

// repair asks each peer for the blocks of a hole. If none has any, it tries to settle the hole with their explanations.
// It reports whether the hole got smaller.
func (r *HistoryRepair) repair(ctx context.Context, g history.Gap) bool {
	leader, _ := r.Store.Leader()
	others := r.Others()
	// The list of members can be trusted once there is a leader, and this node is in the list itself.
	membersKnown := leader != "" && len(others) < len(r.Store.Members())

	var explanations [][]byte
	down := 0
	for _, m := range others {
		url := fmt.Sprintf("http://%s%s?after=%d&upto=%d", m.Addr, HistoryPath, g.After, g.UpTo)
		blocks := 0
		text := []byte(nil)
		err := r.get(ctx, url, func(body io.Reader) (err error) {
			blocks, err = r.History.Fill(body)
			return err
		})
		if blocks > 0 {
			return true
		}

		if err == nil {
			err = r.get(ctx, url+"&explain=1", func(body io.Reader) (err error) {
				text, err = io.ReadAll(io.LimitReader(body, maxExplanation))
				return err
			})
		}

		if _, up := r.Peers.Find(m.ID); err != nil && !up {
			down++
		}
		if err == nil {
			explanations = append(explanations, text)
		} else if membersKnown && !r.logged[m.ID] && ctx.Err() == nil {
			r.logged[m.ID] = true
			r.Log.With("node", members.Name(m.ID)).Warn(
				fmt.Sprintf("history: cannot copy %s from %s yet: %v", g, m.Addr, err))
		}
	}

	// The hole is unreachable if some members are down, at least one has answered, and all that are up have none of it.
	if down > 0 && len(explanations) > 0 && down+len(explanations) == len(others) {
		r.unreachable = append(r.unreachable, g)
	}
	return membersKnown && r.History.Settle(g, explanations, len(others)-len(explanations))
}

// get passes the body of a peer's response to read. If the peer keeps no history, get returns nil without calling read.
func (r *HistoryRepair) get(ctx context.Context, url string, read func(io.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(peerSilence, cancel)
	defer silence.Stop()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	res, err := r.Peers.Client.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()

	switch res.StatusCode {
	case http.StatusOK:
		return read(watchedReader{res.Body, silence, peerSilence})
	case http.StatusNotFound:
		return nil
	}
	return fmt.Errorf("it answers %s", res.Status)
}
