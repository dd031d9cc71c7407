// Package pgwire serves PostgreSQL clients: psql, drivers, and the tools that are built on them. It speaks version 3.0
// of the wire protocol, and accepts PostgreSQL's SQL.
//
// Queries have the same rows, limits and permissions as on /v1/query. Values have the types and text forms that
// PostgreSQL gives for the same data. No statement changes any data. The queries themselves are run by core/api and the
// engine.
//
// server.go accepts connections, and session.go handles the messages of one. statement.go runs queries, and command.go
// other statements. parameter.go reads parameters such as $1, portal.go sends rows, and value.go encodes values.
// catalog.go provides pg_catalog and information_schema. Package internal/dialect implements PostgreSQL's functions,
// operators and casts.
package pgwire

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"signalbox/core/api"
	"signalbox/core/auth"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/panics"
)

// The limits of the server.
const (
	maxSessions    = 2000             // concurrent clients; a tool's connection pool has 5 to 20
	beginTimeout   = 10 * time.Second // for the TLS handshake, the startup message and the password
	answerTimeout  = 2 * time.Minute  // for a client to read what was sent
	maxMessage     = 1 << 20          // bytes in one message from a client
	maxStatements  = 1000             // prepared statements in a session
	maxOpenPortals = 100              // portals in a session, and likewise cursors
)

// Options connects a Server to the rest of the node.
type Options struct {
	// Ask runs a query.
	Ask func(ctx context.Context, d engine.Dialect, text string) (*api.Answer, error)
	// Describe returns the columns of a query without running it.
	Describe func(d engine.Dialect, text string) (*column.Schema, error)
	Tables   func() []engine.TableInfo

	// Enter authenticates a client. The token is empty if the client has presented none.
	Enter func(from net.Addr, token string) (auth.Caller, error)
	// Current returns an error while this node cannot answer queries.
	Current func() error
	// TLS is nil if the node has no certificate.
	TLS *tls.Config
	// Plain allows connections without TLS although there is a certificate.
	Plain bool

	Version string
	// Timeout bounds Describe, unless it is 0. Ask has its own timeout.
	Timeout time.Duration
	// Panics may be nil.
	Panics *panics.Recorder
	// Access resolves the scope of a token. If it is nil, a client with a scope sees no table in the catalog.
	Access func(engine.Restriction) (*engine.Access, error)
}

// Counts has the server's statistics about connections.
type Counts struct {
	Sessions int64  // sessions that are open now
	Refused  uint64 // connections refused, as for a wrong password, missing TLS or too many sessions
}

// Server serves clients on any number of listeners.
type Server struct {
	opts     Options
	sessions atomic.Int64
	refused  atomic.Uint64

	mu     sync.Mutex
	open   map[uint32]*session // by the process ID that a CancelRequest names
	conns  map[net.Conn]struct{}
	closed bool
	wait   sync.WaitGroup
}

// New returns a server.
func New(o Options) *Server {
	if o.TLS != nil {
		o.TLS = o.TLS.Clone()
		o.TLS.NextProtos = []string{"postgresql"}
	}
	return &Server{opts: o, open: map[uint32]*session{}, conns: map[net.Conn]struct{}{}}
}

// Counts returns the counters.
func (s *Server) Counts() Counts {
	return Counts{Sessions: s.sessions.Load(), Refused: s.refused.Load()}
}

// Serve accepts connections until the listener is closed.
func (s *Server) Serve(l net.Listener) {
	for {
		c, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // out of descriptors, for example
			time.Sleep(10 * time.Millisecond)
			continue
		}

		if !s.add(c) {
			_ = c.Close()
			return
		}
		go func() {
			defer s.remove(c)
			defer s.opts.Panics.Recover("a PostgreSQL connection", nil)
			s.serve(c)
		}()
	}
}

// add tracks a new connection. It returns false if the server has been closed.
func (s *Server) add(c net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.conns[c] = struct{}{}
	s.wait.Add(1)
	return true
}

func (s *Server) remove(c net.Conn) {
	_ = c.Close()
	s.mu.Lock()
	delete(s.conns, c)
	s.mu.Unlock()
	s.wait.Done()
}

// Close ends all sessions and waits for them.
func (s *Server) Close() {
	s.mu.Lock()
	s.closed = true
	for c := range s.conns {
		_ = c.Close()
	}
	s.mu.Unlock()
	s.wait.Wait()
}

// serve handles the start of a connection. It negotiates TLS, and then either cancels a query or runs a session.
func (s *Server) serve(c net.Conn) {
	_ = c.SetDeadline(time.Now().Add(beginTimeout))
	secure := false
	for {
		b := pgproto3.NewBackend(c, c)
		b.SetMaxBodyLen(maxMessage)
		first, err := b.ReceiveStartupMessage()
		if err != nil {
			return
		}

		switch m := first.(type) {
		case *pgproto3.SSLRequest:
			if s.opts.TLS == nil || secure {
				_, err = c.Write([]byte{'N'})
				break
			}
			if _, err = c.Write([]byte{'S'}); err == nil {
				t := tls.Server(c, s.opts.TLS)
				err = t.Handshake()
				c = t
				secure = true
			}
		case *pgproto3.GSSEncRequest:
			_, err = c.Write([]byte{'N'})
		case *pgproto3.CancelRequest:
			s.cancel(m)
			return
		case *pgproto3.StartupMessage:
			s.begin(c, b, m, secure)
			return
		}

		if err != nil {
			return
		}
	}
}

// begin authenticates a client, and runs its session until the connection ends.
func (s *Server) begin(c net.Conn, b *pgproto3.Backend, m *pgproto3.StartupMessage, secure bool) {
	refuse := func(err error) {
		s.refused.Add(1)
		b.Send(errorResponse(err, "", "FATAL"))
		_ = b.Flush()
	}

	if n := s.sessions.Add(1); n > maxSessions {
		s.sessions.Add(-1)
		refuse(refusal(stateTooManyConnections, "there are %d clients, which is the most for one node; ask another node", maxSessions))
		return
	}
	defer s.sessions.Add(-1)

	if s.opts.TLS != nil && !secure && !s.opts.Plain {
		refuse(refusal(stateUnauthorized, "this node speaks TLS only: connect with sslmode=require"))
		return
	}

	x := &session{
		server:     s,
		conn:       c,
		out:        b,
		settings:   newSettings(),
		statements: map[string]*statement{},
		portals:    map[string]*portal{},
		cursors:    map[string]*portal{},
		status:     idle,
	}
	if err := x.authenticate(m); err != nil {
		refuse(err)
		return
	}

	_ = c.SetDeadline(time.Time{})
	ctx, end := context.WithCancelCause(s.opts.Panics.With(context.Background()))
	defer end(nil)
	x.ctx = ctx
	x.end = end

	s.register(x)
	defer s.forget(x)
	x.run(newInbox(c, func() { end(errGone) }))
}

var errGone = errors.New("the client has gone")

// register gives a session the random process ID and secret key with which its client can cancel queries.
func (s *Server) register(x *session) {
	var b [8]byte
	s.mu.Lock()
	defer s.mu.Unlock()
	for x.id == 0 || s.open[x.id] != nil {
		_, _ = rand.Read(b[:]) // never fails
		x.id = binary.BigEndian.Uint32(b[:]) >> 1
		x.secret = [4]byte(b[4:])
	}
	s.open[x.id] = x
}

func (s *Server) forget(x *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, x.id)
}

func (s *Server) cancel(m *pgproto3.CancelRequest) {
	s.mu.Lock()
	x := s.open[m.ProcessID]
	s.mu.Unlock()
	if x != nil && subtle.ConstantTimeCompare(m.SecretKey, x.secret[:]) == 1 {
		x.cancel()
	}
}
