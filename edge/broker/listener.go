package broker

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mochi-mqtt/server/v2/listeners"

	"signalbox/edge/internal/panics"
)

// listener ends its connections itself. The library would wait for ever: for a client that connects while it stops, and for its own list
// of clients, which it locks twice.
type listener struct {
	*listeners.Net
	port   net.Listener
	served sync.WaitGroup
	mu     sync.Mutex
	open   map[*connection]bool // nil = it has ended
}

// Listener gives a port to a server of the library, in a way that lets it end.
func Listener(port net.Listener) listeners.Listener {
	return &listener{Net: listeners.NewNet("mqtt", port), port: port, open: map[*connection]bool{}}
}

const acceptPause = 50 * time.Millisecond

func (l *listener) Serve(establish listeners.EstablishFn) {
	for {
		c, err := l.port.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // such as too many open files: that passes
			time.Sleep(acceptPause)
		default:
			l.serve(&connection{Conn: c, of: l}, establish)
		}
	}
}

func (l *listener) serve(c *connection, establish listeners.EstablishFn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil {
		c.Conn.Close()
		return
	}
	l.open[c] = true
	l.served.Go(func() {
		defer c.Close()
		defer panics.Recover(nil, "an MQTT client", nil)
		_ = establish(l.ID(), c) // the error says why the client has gone
	})
}

func (l *listener) Close(listeners.CloseFn) {
	l.mu.Lock()
	open := l.open
	l.open = nil
	l.mu.Unlock()
	l.port.Close()
	for c := range open { // unordered: each is closed
		c.Conn.Close()
	}
	l.served.Wait()
}

type connection struct {
	net.Conn
	of   *listener
	held atomic.Pointer[sync.Mutex]
}

// hold takes a lock until release. The library does not say when it gives a client up, but it closes the connection: that releases it, too.
func (c *connection) hold(m *sync.Mutex) {
	m.Lock()
	c.held.Store(m)
}

func (c *connection) release() {
	if m := c.held.Swap(nil); m != nil {
		m.Unlock()
	}
}

func (c *connection) Close() error {
	c.release()
	c.of.mu.Lock()
	delete(c.of.open, c)
	c.of.mu.Unlock()
	return c.Conn.Close()
}
