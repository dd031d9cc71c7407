package core

import (
	"encoding/json"
	"io"
	"net/http"
	"time"

	"signalbox/core/api"
	"signalbox/engine/errcode"
)

const (
	startupWait = 5 * time.Second // a request waits this long for a node that loads its data
	loadingData = "this node is loading its data: try again in a moment, or ask another node"
)

// startupGate answers probes while a node loads its data, and passes every request on once it is open.
type startupGate struct {
	opened chan struct{}
	next   http.Handler // set before opened is closed
}

func newStartupGate() *startupGate { return &startupGate{opened: make(chan struct{})} }

func (g *startupGate) open(next http.Handler) {
	g.next = next
	close(g.opened)
}

func (g *startupGate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	select {
	case <-g.opened:
		g.next.ServeHTTP(w, r)
		return
	default:
	}
	switch r.URL.Path {
	case "/healthz":
		_, _ = io.WriteString(w, "ok\n")
	case "/readyz":
		w.Header().Set("Retry-After", "1")
		http.Error(w, loadingData, http.StatusServiceUnavailable)
	default:
		g.await(w, r)
	}
}

func (g *startupGate) await(w http.ResponseWriter, r *http.Request) {
	select {
	case <-g.opened:
		g.next.ServeHTTP(w, r)
	case <-time.After(startupWait):
		w.Header().Set("Retry-After", "1")
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(api.Failure{Error: loadingData, Code: errcode.Unavailable})
	}
}
