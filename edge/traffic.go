package edge

import (
	"context"
	"net"
	"path/filepath"
	"sync"
	"time"

	"signalbox/internal/statefile"
)

// monthlyUse is the TCP payload of the uplink in one month, including TLS and failed handshakes.
type monthlyUse struct {
	Month          int64 // the start of the month in UTC, ns; 0 until the core has sent its time
	Sent, Received uint64
}

// traffic counts the monthlyUse, and keeps it across restarts.
type traffic struct {
	mu         sync.Mutex
	use, saved monthlyUse
	path       string
}

func (t *traffic) open(dir string) (err error) {
	t.path = filepath.Join(dir, "traffic.json")
	t.use, err = statefile.Read[monthlyUse](t.path)
	t.saved = t.use
	return err
}

func (t *traffic) add(sent, received int) monthlyUse {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.use.Sent += uint64(sent)
	t.use.Received += uint64(received)
	return t.use
}

// forMonth returns the counts of the month of now, and resets them if the month has changed. The time must be the
// core's, because a device may boot in 1970.
func (t *traffic) forMonth(now time.Time) monthlyUse {
	year, month, _ := now.UTC().Date()
	start := time.Date(year, month, 1, 0, 0, 0, 0, time.UTC).UnixNano()

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.use.Month != start && t.use.Month != 0 {
		t.use = monthlyUse{}
	}
	t.use.Month = start
	return t.use
}

// save writes the counts if anything was sent since the last save. It must not be called concurrently.
func (t *traffic) save() error {
	use := t.add(0, 0)
	if use.Sent == t.saved.Sent {
		return nil
	}
	t.saved = use
	return statefile.Write(t.path, use)
}

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// metered wraps a dialer, and counts the bytes on its TCP connections. Connections within the process do not count.
func (t *traffic) metered(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil || conn.LocalAddr().Network() != "tcp" {
			return conn, err
		}
		return meteredConn{conn, t}, nil
	}
}

type meteredConn struct {
	net.Conn
	traffic *traffic
}

// Read implements net.Conn.
func (c meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.traffic.add(0, n)
	return n, err
}

// Write implements net.Conn.
func (c meteredConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.traffic.add(n, 0)
	return n, err
}
