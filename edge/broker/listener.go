package broker

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mochi-mqtt/server/v2/listeners"

	"signalbox/internal/panics"
)

// listener closes its connections itself. The library's shutdown can hang in two ways: it waits for a client that
// connects while it stops, and it locks its own list of clients twice.
type listener struct {
	*listeners.Net
	port   net.Listener
	served sync.WaitGroup

	mu   sync.Mutex
	open map[*connection]bool // nil after Close
}

// Listener wraps a port for a mochi server, so that closing the server does not hang.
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
		case err != nil: // The error is temporary, such as too many open files.
			time.Sleep(acceptPause)
		default:
			l.serve(&connection{Conn: c, owner: l}, establish)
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
		defer panics.Process(nil).Recover("an MQTT client", nil)
		_ = establish(l.ID(), c) // The error only says why the client has disconnected.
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

// connection is a client's connection. It can hold a lock from one hook call to a later one.
type connection struct {
	net.Conn
	owner *listener
	held  atomic.Pointer[sync.Mutex] // the lock that hold has taken, or nil
}

// hold locks m until release is called. The library calls no hook when it gives up on a client, but it does close the
// connection, so Close releases the lock too.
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
	c.owner.mu.Lock()
	delete(c.owner.open, c)
	c.owner.mu.Unlock()
	return c.Conn.Close()
}
