package core

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/common/expfmt"

	"signalbox/core/api"
	"signalbox/core/auth"
	"signalbox/core/cluster/members"
	"signalbox/core/cluster/rescue"
	"signalbox/core/ingest"
	"signalbox/core/monitor/metrics"
	"signalbox/core/pgwire"
	"signalbox/engine/ddl"
)

// HTTP timeouts; the agent link and events are long-lived and have their own.
const (
	headerTimeout = 10 * time.Second
	idleTimeout   = 2 * time.Minute
	maxHeader     = 64 << 10
)

// serve starts answering the public API, the internal API for other nodes, PostgreSQL clients, and agents on their own
// port.
func (n *Node) serve(p *parts) {
	status := func() metrics.Status {
		// The registry calls this function in its own goroutine, and fails the scrape on a panic.
		defer func() {
			if v := recover(); v != nil {
				panic(n.panics.Record("metrics", v))
			}
		}()
		return n.metrics(p)
	}
	reg := prometheus.NewRegistry()
	reg.MustRegister(metrics.Collector(status), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))

	s := &api.Server{
		Access: p.access, Authority: p.authority, PageURL: n.PageURL(), Leader: func() http.Handler { return leaderProxy(p) },
		State: p.machine, Queries: p.queries, Hosts: n.hosts(), Catalog: p.catalog,
		Events: p.events, Agents: p.agents, Receivers: p.notifier,
		Metrics:   promhttp.HandlerFor(reg, promhttp.HandlerOpts{}),
		Status:    func() api.Status { return n.status(p) },
		Tables:    p.machine.Tables,
		Poll:      p.pollNow,
		Log:       n.opts.LogOutput,
		SSO:       p.sso,
		Documents: p.machine.Documents,
		Hung:      p.crashes.Hung,
		Ready:     func() error { return n.ready(p) },
		Current:   func() error { return p.members.Current() },
		Members:   func(ctx context.Context, c api.MemberChange) error { return n.changeMembers(ctx, p, c) },
		Backup:    func(ctx context.Context, begin func(string) io.Writer) error { return n.writeBackup(ctx, p, begin) },
	}
	s.Debug = api.DebugSources{Settings: n.opts.Settings, Conditions: n.Conditions,
		Metrics: func(w io.Writer) error { return writeMetrics(w, reg) }}
	if n.cfg.ExternalURL != "" {
		s.ExternalURL = n.cfg.externalURL()
	}
	// Tables can change without events when the declarations change, or when a snapshot is installed. Lives is called
	// only for its first result, the version of the declarations.
	s.Generation = func() any {
		declarations, _, _ := p.machine.Lives(0)
		return [2]any{declarations, p.machine.Outbox()} // installing a snapshot replaces the outbox
	}
	if n.opts.Page != nil {
		s.Page = n.opts.Page(func() []ddl.Document { return p.machine.Documents(ddl.KindPage) })
	}

	// Only the other nodes can reach these handlers.
	inner := http.NewServeMux()
	inner.Handle(ingest.ForwardPath, p.proposer.ForwardHandler())
	rescue.Serve(inner, p.log)
	p.peers.Handle(inner, p.members.Info)
	inner.Handle("/v1/", withForwardedCaller(s.LeaderHandler())) // requests that a follower forwards
	n.serveCopies(p, inner)

	p.postgres = pgwire.New(pgwire.Options{Ask: p.queries.Ask, Describe: p.machine.Describe, Tables: p.machine.Tables,
		Enter: p.access.Enter, Current: func() error { return p.members.Current() },
		TLS: n.tls.Server, Plain: n.cfg.HTTP == plainHTTP, Version: n.opts.Version,
		Timeout: n.cfg.QueryTimeout, Panics: &n.panics, Access: p.machine.Access})
	go p.postgres.Serve(p.mux.Postgres())
	if p.postgresPort != nil {
		go p.postgres.Serve(p.postgresPort)
	}

	p.publicGate.open(s.Handler())
	p.agentGate.open(s.AgentHandler())
	n.startServer(p, inner, p.mux.Peer())
}

func writeMetrics(w io.Writer, from prometheus.Gatherer) error {
	families, err := from.Gather()
	for i := 0; err == nil && i < len(families); i++ {
		_, err = expfmt.MetricFamilyToText(w, families[i])
	}
	return err
}

func (n *Node) startServer(p *parts, h http.Handler, on net.Listener) {
	server := &http.Server{Handler: n.panics.Handler(h), ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout,
		MaxHeaderBytes: maxHeader, ConnContext: withTLS}
	p.servers = append(p.servers, server)
	go func() { _ = server.Serve(on) }()
}

// withTLS adds the TLS state of a connection, if it has one, to the context of its requests.
func withTLS(ctx context.Context, c net.Conn) context.Context {
	if s, ok := c.(interface {
		ConnectionState() (tls.ConnectionState, bool)
	}); ok {
		if st, ok := s.ConnectionState(); ok {
			return context.WithValue(ctx, tlsState{}, st)
		}
	}
	return ctx
}

func (n *Node) handshakePanicked(v any) { _ = n.panics.Record("a handshake", v) }

// hosts returns the Host names that this node accepts. Unless the node is open, it returns nil, which accepts any
// name.
func (n *Node) hosts() *api.Hosts {
	if !n.IsOpen() {
		return nil
	}

	h := &api.Hosts{Names: n.cfg.AllowedHosts}
	h.Names = append(h.Names, members.Host(n.cfg.Listen))
	for _, p := range n.peers {
		h.Names = append(h.Names, members.Host(p.Addr))
	}
	return h
}

// leaderProxy returns a proxy to the leader, for the requests that only the leader can answer. It returns nil if this
// node leads or no leader is known.
func leaderProxy(p *parts) http.Handler {
	_, addr := p.store.Leader()
	if addr == "" || p.store.IsLeader() {
		return nil
	}

	return &httputil.ReverseProxy{Transport: p.peers.Client.Transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: addr})
		by := api.Caller(r.In)
		r.Out.Header = http.Header{"Content-Type": {"application/json"}, callerHeader: {url.QueryEscape(by.Name), string(by.Role)}}
	}}
}

// callerHeader carries the name and the role of the original caller in a request that a node forwards.
const callerHeader = "Signalbox-Caller"

// withForwardedCaller runs a forwarded request as the caller in its callerHeader. It trusts the header, so only other
// nodes may reach it.
func withForwardedCaller(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if by := r.Header[callerHeader]; len(by) == 2 {
			name, _ := url.QueryUnescape(by[0]) // the other node has escaped it
			r = r.WithContext(auth.With(r.Context(), auth.Caller{Name: name, Role: auth.Role(by[1])}))
		}
		next.ServeHTTP(w, r)
	})
}
