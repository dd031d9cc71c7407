package raftstore

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// Beyond the bound the connection goes that has been silent for longest, and those that end make room.
func TestOpenConnectionsAreBounded(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := NewMux(l, MuxOptions{})
	m.maxOpen = 3
	defer m.Close()
	dial := func() (server, client net.Conn) {
		t.Helper()
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		if _, err := client.Write([]byte("GET")); err != nil {
			t.Fatal(err)
		}
		if server, err = m.HTTP().Accept(); err != nil {
			t.Fatal(err)
		}
		if b, err := io.ReadAll(io.LimitReader(server, 3)); string(b) != "GET" || err != nil {
			t.Fatalf("read %q, %v", b, err)
		}
		return server, client
	}
	agent, sends := dial()
	_, silent := dial()
	dial()
	if _, err := sends.Write([]byte("a reading")); err != nil {
		t.Fatal(err)
	}
	if _, err := agent.Read(make([]byte, 9)); err != nil {
		t.Fatal(err)
	}
	fourth, _ := dial()
	_ = silent.SetReadDeadline(time.Now().Add(time.Minute))
	if n, err := silent.Read(make([]byte, 1)); n != 0 || err == nil || errors.Is(err, os.ErrDeadlineExceeded) || m.Refused() != 1 {
		t.Errorf("the silent one: read %d bytes, %v, %d refused", n, err, m.Refused())
	}
	_ = fourth.Close()
	_ = fourth.Close() // twice is once
	dial()
	if m.Refused() != 1 {
		t.Errorf("no room after one ended: %d refused", m.Refused())
	}
	if _, err := agent.Write([]byte("ok")); err != nil {
		t.Errorf("who sends was closed: %v", err)
	}
}

// Connections that say nothing must not keep out those that do: the oldest of them goes.
func TestSilentConnectionsKeepNobodyOut(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := NewMux(l, MuxOptions{})
	defer m.Close()
	var silent []net.Conn
	for range MaxHandshakes + 10 {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		silent = append(silent, c)
	}
	for _, c := range silent[:10] {
		_ = c.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the oldest are not closed: %v", err)
		}
	}
	c, err := m.DialPeer(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := io.WriteString(c, "hello"); err != nil {
		t.Fatal(err)
	}
	s, err := m.Peer().Accept()
	if err != nil {
		t.Fatal(err)
	}
	if b, err := io.ReadAll(io.LimitReader(s, 5)); string(b) != "hello" || err != nil {
		t.Errorf("read %q, %v", b, err)
	}
	if n := m.Refused(); n < 10 {
		t.Errorf("%d refused are counted", n)
	}
}

// distantListener makes its connections appear to come from another machine.
type distantListener struct{ net.Listener }

func (l distantListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return distantConn{c}, err
}

type distantConn struct{ net.Conn }

func (distantConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 1} }

// With the setting http: plain, a port without TLS is open to the network.
func TestWithoutTLSOnlyThisMachineMayActAsANode(t *testing.T) {
	for _, distant := range []bool{false, true} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		if distant {
			l = distantListener{l}
		}
		m := NewMux(l, MuxOptions{PlainHTTP: true})
		defer m.Close()

		for _, ch := range []Channel{ChannelPeer, ChannelRaft} {
			c, err := m.dial(t.Context(), l.Addr().String(), ch, "")
			if err == nil {
				defer c.Close()
			}
			if refused := err != nil; refused != distant {
				t.Errorf("channel %c, from another machine %v: %v", ch, distant, err)
			}
		}
	}
}

// A node that restarts in place closes its port while the process lives on, so the kernel does not end the connections.
func TestClosingEndsTheConnectionsThatNobodyHasAccepted(t *testing.T) {
	for name, closer := range map[string]func(*Mux) io.Closer{
		"the port":     func(m *Mux) io.Closer { return m },
		"one listener": func(m *Mux) io.Closer { return m.HTTP() },
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			m := NewMux(l, MuxOptions{})
			defer m.Close()

			var clients []net.Conn
			route := func() {
				client, server := net.Pipe()
				clients = append(clients, client)
				m.handOver(m.http, server)
			}
			route()
			if err := closer(m).Close(); err != nil {
				t.Fatal(err)
			}
			for range acceptBacklog { // these were still in their handshake
				route()
			}

			for i, c := range clients {
				_ = c.SetReadDeadline(time.Now()) // a closed pipe reports its end first
				if _, err := c.Read(make([]byte, 1)); err != io.EOF {
					t.Fatalf("connection %d is still open: %v", i, err)
				}
			}
		})
	}
}
