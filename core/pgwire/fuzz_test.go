package pgwire_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"signalbox/core/pgwire"
	"signalbox/deploy/dev/bounded"
	"signalbox/internal/panics"
)

// pipes is a listener whose connections are in memory.
type pipes struct {
	net.Listener
	accepted chan net.Conn
}

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p.accepted; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

// FuzzConnection holds that no bytes from a client make the server panic, or keep a session after the client has left.
func FuzzConnection(f *testing.F) {
	startup := &pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: map[string]string{"user": "ann"}}
	for _, messages := range [][]pgproto3.FrontendMessage{
		{&pgproto3.SSLRequest{}, startup, &pgproto3.Query{String: "SET TIME ZONE 'UTC'; SELECT 1; COPY (SELECT 2) TO STDOUT"}},
		{startup, &pgproto3.Query{String: "BEGIN; DECLARE c CURSOR FOR SELECT day FROM trips; FETCH 2 FROM c; CLOSE c"}},
		{startup, &pgproto3.Parse{Name: "s", Query: "SELECT $1, $2, $3", ParameterOIDs: []uint32{1700, 1007, 1184}},
			&pgproto3.Describe{ObjectType: 'S', Name: "s"},
			&pgproto3.Bind{PreparedStatement: "s", ParameterFormatCodes: []int16{1, 1, 0}, ResultFormatCodes: []int16{1},
				Parameters: [][]byte{{0, 1, 0, 0, 0, 0, 0, 0, 0, 7}, {0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 23, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, 5},
					[]byte("2026-01-01")}},
			&pgproto3.Execute{MaxRows: 1}, &pgproto3.Close{ObjectType: 'P'}, &pgproto3.Sync{}},
		{&pgproto3.CancelRequest{ProcessID: 1, SecretKey: []byte("abcd")}},
	} {
		var sent []byte
		for _, m := range messages {
			sent, _ = m.Encode(sent)
		}
		f.Add(sent)
	}

	var log bytes.Buffer
	recorder := &panics.Recorder{Log: &log}
	n := start(f, true, nil, func(_ *node, o *pgwire.Options) { o.Panics = recorder })
	l := pipes{accepted: make(chan net.Conn)}
	defer close(l.accepted)
	go n.server.Serve(l)

	f.Fuzz(func(t *testing.T, sent []byte) {
		bounded.Check(t, len(sent))
		client, server := net.Pipe()
		closed := make(chan struct{})
		l.accepted <- &closingConn{server, closed}

		// The server ends the session at Terminate. If a wrong length hides that message, the client leaves.
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		context.AfterFunc(ctx, func() { client.Close() })
		go client.Write(append(bytes.Clone(sent), 'X', 0, 0, 0, 4))
		_, _ = io.Copy(io.Discard, client)

		<-closed
		if recorder.Count() > 0 {
			t.Fatal(log.String())
		}
	})
}

// closingConn closes a channel when the server has finished with the connection.
type closingConn struct {
	net.Conn
	closed chan struct{}
}

func (c *closingConn) Close() error {
	select {
	case <-c.closed:
	default:
		close(c.closed)
	}
	return c.Conn.Close()
}
