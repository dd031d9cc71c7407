package zeromq

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/bounded"
)

// scriptedConn is a connection whose other end sends a fixed text, and ignores what it receives.
type scriptedConn struct {
	net.Conn
	script io.Reader
}

func (c scriptedConn) Read(p []byte) (int, error)  { return c.script.Read(p) }
func (c scriptedConn) Write(p []byte) (int, error) { return len(p), nil }
func (c scriptedConn) SetDeadline(time.Time) error { return nil }

// FuzzPeer holds that whatever a peer sends gives messages of one or two parts, and then an error.
func FuzzPeer(f *testing.F) {
	handshake := "\xff\x00\x00\x00\x00\x00\x00\x00\x00\x7f\x03\x00NULL" + strings.Repeat("\x00", 48) +
		"\x04\x19\x05READY\x0bSocket-Type\x00\x00\x00\x03PUB"
	f.Add([]byte(handshake + "\x01\x03bus\x01\x00\x00\x0221"))
	f.Add([]byte(handshake + "\x04\x09\x04PING\x00\x01ab\x02\x00\x00\x00\x00\x00\x00\x00\x01x"))
	f.Add([]byte(handshake + "\x02\x00\x00\x00\x00\x00\xff\xff\xffshort"))
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))

	f.Fuzz(func(t *testing.T, sent []byte) {
		bounded.Check(t, len(sent))
		p, err := greet(scriptedConn{script: bytes.NewReader(sent)}, "SUB", []string{"bus"})
		for err == nil {
			var parts [][]byte
			parts, err = p.message()
			if err == nil && len(parts) != 1 && len(parts) != 2 {
				t.Fatalf("a message has %d parts", len(parts))
			}
		}
	})
}
