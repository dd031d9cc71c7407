package raftstore

import (
	"cmp"
	"container/list"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Channel is what a connection between nodes carries on the one port.
type Channel byte

// The channels. Ordinary HTTP has no channel: a connection that starts with neither a handshake nor the PostgreSQL
// protocol is HTTP.
const (
	ChannelRaft Channel = 'R' // hashicorp/raft RPCs
	ChannelPeer Channel = 'P' // HTTP between nodes (forwarded proposals), never reachable from outside
)

// Limits of the port. They are lower in a process with few file descriptors; see connectionLimits.
const (
	handshakeTimeout = 5 * time.Second    // the first byte, TLS handshake and Hello must arrive within this time
	MaxHandshakes    = 512                // connections that are not routed yet; a further one closes the oldest
	MaxConnections   = 60_000             // client connections, agents included; a further one closes the idlest
	acceptBacklog    = 64                 // connections that are routed but not yet accepted
	peerProtocol     = "signalbox-peer/1" // the ALPN protocol of node-to-node connections
	httpProtocol     = "http/1.1"
	tlsRecord        = 0x16 // the first byte of a TLS connection
)

// Mux shares one listener between Raft, node-to-node HTTP, client HTTP and the PostgreSQL protocol. It routes each
// connection by its first bytes; see route.
type Mux struct {
	listener net.Listener
	opts     MuxOptions
	server   *tls.Config // nil without TLS
	client   func() *tls.Config

	// Each kind of connection has its own listener.
	http     *queue
	peer     *queue
	postgres *queue
	raft     *queue

	mu            sync.Mutex
	self          Hello     // guarded by mu
	handshakes    list.List // each net.Conn that is not routed yet, the oldest first; guarded by mu
	refused       atomic.Uint64
	open          map[*prefixConn]struct{} // HTTP and PostgreSQL connections of clients; guarded by mu
	maxOpen       int
	maxHandshakes int

	stall time.Duration // see stallTimeout
	done  chan struct{}
	once  sync.Once
}

// MuxOptions configures a Mux, including how this node identifies itself to others.
type MuxOptions struct {
	Self Hello
	TLS  TLS

	// Log gets a warning about each node that is refused.
	Log *slog.Logger
	// Panicked receives a panic during a handshake, which then only closes that connection. If it is nil, panics are
	// not recovered.
	Panicked func(any)
	// TLSFailed receives the error of each failed TLS handshake. It may be nil.
	TLSFailed func(error)

	// PlainHTTP also accepts HTTP without TLS on a port that has TLS. Other nodes must still use TLS.
	PlainHTTP bool
	// Ports is how many ports share the file descriptors of this process. 0 means that this is the only one.
	Ports int
	// OnlyHTTP disables the channels between nodes and the PostgreSQL protocol.
	OnlyHTTP bool
	// Locate returns the address at which a node has recently answered, which may be newer than the one in the log. If
	// it is nil or returns "", the address in the log is used.
	Locate func(id string) string
}

// TLS holds both directions of a node's transport security. The zero value is plain transport.
type TLS struct {
	Server *tls.Config        // must verify client certificates when given
	Client func() *tls.Config // returns the configuration for the next outgoing connection
	// Nodes returns the hosts of the members. A certificate that is valid for none of them opens no channel between
	// nodes. Otherwise any client of the same CA could write the log. If Nodes is nil, hosts are not checked.
	Nodes func() []string
}

// NewMux starts to route connections of l.
func NewMux(l net.Listener, opts MuxOptions) *Mux {
	m := &Mux{listener: l, open: map[*prefixConn]struct{}{}, opts: opts, self: opts.Self,
		stall: stallTimeout, done: make(chan struct{})}
	m.maxHandshakes, m.maxOpen = connectionLimits(descriptors() / uint64(max(1, opts.Ports)))

	if sec := opts.TLS; sec.Server != nil {
		m.server = sec.Server.Clone()
		m.server.NextProtos = []string{peerProtocol, httpProtocol}
		if opts.OnlyHTTP {
			m.server.NextProtos = []string{httpProtocol}
		}
		if renewed := sec.Server.GetConfigForClient; renewed != nil {
			m.server.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) {
				c, err := renewed(h)
				if c != nil {
					c = c.Clone()
					c.NextProtos = m.server.NextProtos
				}
				return c, err
			}
		}
	}
	m.client = opts.TLS.Client

	m.http, m.peer, m.postgres, m.raft = m.newQueue(), m.newQueue(), m.newQueue(), m.newQueue()
	go m.accept()
	return m
}

// Self returns how this node identifies itself to others.
func (m *Mux) Self() Hello {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.self
}

// SetCluster is called when a node without a cluster has found one.
func (m *Mux) SetCluster(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.self.Cluster = id
}

// HTTP is the listener of everything that is not node-to-node traffic.
func (m *Mux) HTTP() net.Listener { return m.http }

// Peer is the listener of node-to-node HTTP.
func (m *Mux) Peer() net.Listener { return m.peer }

// Postgres is the listener of PostgreSQL clients. They connect without TLS, and request it within their protocol.
func (m *Mux) Postgres() net.Listener { return m.postgres }

// Refused counts connections closed because they were too many, too slow or had no right to a channel.
func (m *Mux) Refused() uint64 { return m.refused.Load() }

// Raft returns the stream layer for Raft. Closing it closes the connections that it has dialled, but leaves the port
// open.
func (m *Mux) Raft() raft.StreamLayer {
	return &streamLayer{queue: m.raft, dialled: map[net.Conn]struct{}{}}
}

// DialPeer opens a node-to-node HTTP connection, for http.Transport.DialContext.
func (m *Mux) DialPeer(ctx context.Context, addr string) (net.Conn, error) {
	return m.dial(ctx, addr, ChannelPeer, "")
}

// Close closes the port and everything waiting on it.
func (m *Mux) Close() error {
	var err error
	m.once.Do(func() {
		close(m.done)
		err = m.listener.Close()
		for _, q := range []*queue{m.http, m.peer, m.postgres, m.raft} {
			_ = q.Close()
		}
	})
	return err
}

func (m *Mux) accept() {
	for {
		c, err := m.listener.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				_ = m.Close()
				return
			}
			select { // out of descriptors, for example: give others time to close theirs
			case <-m.done:
				return
			case <-time.After(10 * time.Millisecond):
			}
			continue
		}

		begun := m.beginHandshake(c)
		go func() {
			defer m.recoverHandshake(c)
			m.route(c, sync.OnceFunc(func() { m.endHandshake(begun) }))
		}()
	}
}

func (m *Mux) recoverHandshake(c net.Conn) {
	if m.opts.Panicked == nil {
		return
	}
	if p := recover(); p != nil {
		m.opts.Panicked(p)
		m.drop(c)
	}
}

// beginHandshake registers a connection that is not routed yet. If there are too many, it closes the oldest. A real
// client needs only a moment, and silent connections must not keep other nodes out.
func (m *Mux) beginHandshake(c net.Conn) *list.Element {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.handshakes.Len() >= m.maxHandshakes {
		_ = m.handshakes.Remove(m.handshakes.Front()).(net.Conn).Close() // its route call then fails, and counts it as refused
	}
	return m.handshakes.PushBack(c)
}

// endHandshake unregisters a connection that is routed or has failed. It does nothing if beginHandshake has already
// evicted the connection.
func (m *Mux) endHandshake(e *list.Element) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.handshakes.Remove(e)
}

// admit registers a client connection. If there are too many, it closes the one that has been idle longest. An agent
// sends something every few seconds, so readings get through however many other clients are connected.
func (m *Mux) admit(c *prefixConn) {
	c.active.Store(time.Now().UnixNano())
	m.mu.Lock()
	var silent *prefixConn
	if len(m.open) >= m.maxOpen {
		for o := range m.open {
			if silent == nil || o.active.Load() < silent.active.Load() {
				silent = o
			}
		}
		delete(m.open, silent)
	}
	m.open[c] = struct{}{}
	m.mu.Unlock()

	if silent != nil {
		m.drop(silent.Conn)
	}
}

// drop closes a connection and counts it as refused.
func (m *Mux) drop(c net.Conn) {
	m.refused.Add(1)
	_ = c.Close()
}

// route identifies a connection by its first bytes, and passes it to the listener of its kind:
//
//	0x00 0x00       the PostgreSQL protocol
//	0x16            TLS; the first decrypted byte then selects one of the cases below
//	0x00 "SBX"      a handshake of another node
//	anything else   HTTP
//
// It calls known as soon as the kind is clear, before the connection waits to be accepted.
func (m *Mux) route(c net.Conn, known func()) {
	defer known()
	_ = c.SetDeadline(time.Now().Add(handshakeTimeout))
	peerAllowed := isFromThisMachine(c) // with TLS, the certificate decides instead

	var first [1]byte
	if _, err := io.ReadFull(c, first[:]); err != nil {
		m.drop(c)
		return
	}

	// Both PostgreSQL and a node's handshake begin with a zero byte.
	if first[0] == 0 && !m.opts.OnlyHTTP {
		second := [1]byte{}
		if _, err := io.ReadFull(c, second[:]); err != nil {
			m.drop(c)
			return
		}
		if second[0] == 0 { // PostgreSQL begins with the 4-byte length of a message that is below 64 KiB
			known()
			m.handOver(m.postgres, c, 0, 0)
			return
		}
		c = &prefixConn{Conn: c, mux: m, prefix: second[:]}
	}

	if m.server != nil && first[0] == tlsRecord {
		t := tls.Server(&prefixConn{Conn: c, mux: m, prefix: []byte{first[0]}}, m.server)
		err := t.Handshake()
		if err == nil {
			_, err = io.ReadFull(t, first[:])
		} else if m.opts.TLSFailed != nil {
			m.opts.TLSFailed(err)
		}
		if err != nil {
			m.drop(c)
			return
		}
		peerAllowed = m.isNode(t.ConnectionState())
		c = t
	} else if m.server != nil && (!m.opts.PlainHTTP || first[0] == handshakeMagic[0]) {
		_, _ = io.WriteString(c, "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n"+
			"This port speaks TLS: write https:// before the address. An agent needs signalbox-edge enroll instead.\n")
		m.drop(c)
		return
	}

	if first[0] != handshakeMagic[0] {
		known()
		m.handOver(m.http, c, first[0])
		return
	}

	if m.opts.OnlyHTTP {
		m.drop(c)
		return
	}
	ch, from, err := readHello(c)
	known()
	if err != nil || !m.welcome(c, ch, from, peerAllowed) {
		m.drop(c)
		return
	}

	_ = c.SetDeadline(time.Time{})
	if ch == ChannelRaft {
		m.raft.push(&steadyConn{Conn: c, stall: m.stall})
		return
	}
	// net/http immediately closes a *tls.Conn whose ALPN protocol it does not know, so hide the type.
	m.peer.push(struct{ net.Conn }{c})
}

// isFromThisMachine reports whether a connection comes from loopback, or from the address at which it arrived.
func isFromThisMachine(c net.Conn) bool {
	from, _ := c.RemoteAddr().(*net.TCPAddr)
	to, _ := c.LocalAddr().(*net.TCPAddr)
	return from != nil && (from.IP.IsLoopback() || (to != nil && from.IP.Equal(to.IP)))
}

// handOver passes a client connection to a listener. read is the bytes that route has consumed, which the listener gets
// again.
func (m *Mux) handOver(q *queue, c net.Conn, read ...byte) {
	_ = c.SetDeadline(time.Time{})
	p := &prefixConn{Conn: c, mux: m, prefix: read}
	m.admit(p)
	q.push(p)
}

// AgentOf reports whether the peer of a connection has shown an agent's certificate, which has a URI …/agent/NAME, and
// returns that name. The name is "" if the certificate is not an agent's, or has no single name. An agent's certificate
// is never accepted as a node's.
func AgentOf(s tls.ConnectionState) (name string, isAgent bool) {
	if len(s.VerifiedChains) == 0 {
		return "", false
	}
	for _, u := range s.PeerCertificates[0].URIs {
		if _, after, ok := strings.Cut(u.Path, "/agent/"); ok {
			if isAgent {
				return "", true // two names are ambiguous
			}
			name = after
			isAgent = true
		}
	}
	return name, isAgent
}

// mayServe reports whether a certificate and its intermediate CAs all allow server authentication. No certificate from
// a CA for agents does.
func mayServe(chain []*x509.Certificate) bool {
	// The last certificate of a chain is the root CA. It is left out, unless it is the only one.
	return !slices.ContainsFunc(chain[:max(1, len(chain)-1)], func(c *x509.Certificate) bool {
		unrestricted := len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0
		return !unrestricted && !slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth) &&
			!slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
	})
}

// isNode reports whether a TLS connection may carry node-to-node traffic. The peer needs a verified server certificate
// for the host of a member, and it must not be an agent's.
func (m *Mux) isNode(s tls.ConnectionState) bool {
	if _, agent := AgentOf(s); agent || s.NegotiatedProtocol != peerProtocol || !slices.ContainsFunc(s.VerifiedChains, mayServe) {
		return false
	}
	nodes := m.opts.TLS.Nodes
	return nodes == nil || slices.ContainsFunc(nodes(), func(host string) bool {
		return s.PeerCertificates[0].VerifyHostname(host) == nil
	})
}

// dial opens a channel to the node at addr. to is the ID that the node must have, or "" for any.
func (m *Mux) dial(ctx context.Context, addr string, ch Channel, to string) (net.Conn, error) {
	d := net.Dialer{Timeout: handshakeTimeout}
	c, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("raftstore: peer %s: %w", addr, err)
	}
	_ = c.SetDeadline(time.Now().Add(handshakeTimeout))

	if m.client != nil {
		conf := m.client().Clone()
		conf.NextProtos = []string{peerProtocol}
		if conf.ServerName == "" {
			conf.ServerName, _, _ = net.SplitHostPort(addr)
		}
		t := tls.Client(c, conf)
		if err := t.HandshakeContext(ctx); err != nil {
			_ = c.Close()
			return nil, fmt.Errorf("raftstore: TLS with peer %s: %w", addr, err)
		}
		c = t
	}

	hello := m.Self()
	hello.To = to
	if err := sendHello(c, ch, hello); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("raftstore: peer %s: %w", addr, err)
	}
	_ = c.SetDeadline(time.Time{})
	return c, nil
}

// streamLayer gives hashicorp/raft its connections. A Raft address includes the ID of the wanted node; see address.
type streamLayer struct {
	*queue
	mu      sync.Mutex
	dialled map[net.Conn]struct{} // nil = closed
}

// Close also closes the dialled connections. Otherwise hashicorp/raft would keep sending heartbeats over them.
func (s *streamLayer) Close() error {
	s.mu.Lock()
	all := s.dialled
	s.dialled = nil
	s.mu.Unlock()
	for c := range all {
		_ = c.Close()
	}
	return s.queue.Close()
}

// dialledConn removes itself from its streamLayer when it is closed.
type dialledConn struct {
	net.Conn
	by *streamLayer
}

func (c *dialledConn) Close() error {
	c.by.mu.Lock()
	delete(c.by.dialled, c)
	c.by.mu.Unlock()
	return c.Conn.Close()
}

func (s *streamLayer) Addr() net.Addr {
	self := s.mux.Self()
	return advertised(address(self.ID, self.Addr))
}

func (s *streamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	id, addr := splitAddress(to)
	if s.mux.opts.Locate != nil {
		addr = cmp.Or(s.mux.opts.Locate(id), addr)
	}

	conn, err := s.mux.dial(ctx, addr, ChannelRaft, id)
	if err != nil {
		return nil, err
	}

	c := &dialledConn{conn, s}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dialled == nil {
		_ = conn.Close()
		return nil, net.ErrClosed
	}
	s.dialled[c] = struct{}{}
	return c, nil
}

// queue is a net.Listener fed by the mux.
type queue struct {
	mux   *Mux
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func (m *Mux) newQueue() *queue {
	return &queue{mux: m, conns: make(chan net.Conn, acceptBacklog), done: make(chan struct{})}
}

// push queues a connection for Accept, or closes it if the queue is closed.
func (q *queue) push(c net.Conn) {
	select {
	case q.conns <- c:
	case <-q.done:
		q.mux.drop(c)
	}

	// Close may have emptied the backlog before c got there.
	select {
	case <-q.done:
		q.dropBacklog()
	default:
	}
}

// dropBacklog closes the connections that nobody has accepted. Their clients would otherwise wait for an answer forever.
func (q *queue) dropBacklog() {
	for {
		select {
		case c := <-q.conns:
			q.mux.drop(c)
		default:
			return
		}
	}
}

func (q *queue) Accept() (net.Conn, error) {
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.done:
		return nil, net.ErrClosed
	}
}

func (q *queue) Close() error {
	q.once.Do(func() { close(q.done) })
	q.dropBacklog()
	return nil
}

func (q *queue) Addr() net.Addr { return advertised(q.mux.Self().Addr) }

// advertised is the net.Addr under which other nodes reach this one.
type advertised string

func (advertised) Network() string  { return "tcp" }
func (a advertised) String() string { return string(a) }

// prefixConn replays the bytes that were read to route a connection, and records when the connection was last active.
type prefixConn struct {
	net.Conn
	mux    *Mux
	prefix []byte
	active atomic.Int64 // the time of the last read or write, in Unix ns
}

// Close makes room for another connection.
func (c *prefixConn) Close() error {
	c.mux.mu.Lock()
	delete(c.mux.open, c)
	c.mux.mu.Unlock()
	return c.Conn.Close()
}

func (c *prefixConn) Read(p []byte) (int, error) {
	if len(c.prefix) > 0 {
		n := copy(p, c.prefix)
		c.prefix = c.prefix[n:]
		return n, nil
	}
	n, err := c.Conn.Read(p)
	c.active.Store(time.Now().UnixNano())
	return n, err
}

func (c *prefixConn) Write(p []byte) (int, error) {
	c.active.Store(time.Now().UnixNano())
	return c.Conn.Write(p)
}

// ConnectionState lets HTTP handlers see the client certificate; ok is false on plain transport.
func (c *prefixConn) ConnectionState() (s tls.ConnectionState, ok bool) {
	if t, isTLS := c.Conn.(*tls.Conn); isTLS {
		return t.ConnectionState(), true
	}
	return s, false
}
