package cassandra

import (
	"encoding/binary"
	"io"
	"net"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/gocql/gocql"

	devservices "signalbox/deploy/dev"
	"signalbox/engine/column"
	"signalbox/sinks"
)

// overloadingProxy forwards CQL, but answers "overloaded" to the executions of prepared statements that refuse picks.
func overloadingProxy(t *testing.T, host string, refuse func() bool) (port int) {
	const execute, overloaded = 0x0a, "\x00\x00\x10\x01\x00\x04busy"
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	relay := func(from, to net.Conn) {
		defer to.Close()
		for {
			frame := make([]byte, 9)
			if _, err := io.ReadFull(from, frame); err != nil {
				return
			}
			frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame[5:]))...)
			if _, err := io.ReadFull(from, frame[9:]); err != nil {
				return
			}
			if frame[4] == execute && refuse() {
				from.Write(append([]byte{0x84, 0, frame[2], frame[3], 0, 0, 0, 0, byte(len(overloaded))},
					overloaded...))
			} else {
				to.Write(frame)
			}
		}
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			target := net.JoinHostPort(host, strconv.Itoa(devservices.CassandraPort))
			if server, err := net.Dial("tcp", target); err == nil {
				go relay(client, server)
				go relay(server, client)
			}
		}
	}()
	return l.Addr().(*net.TCPAddr).Port
}

// overloaded refuses every third statement, and then all but the first 50 of a write.
func overloaded(t *testing.T, o Options, reader *gocql.Session) {
	var sent, every, allowed atomic.Int64
	every.Store(1 << 60)
	allowed.Store(1 << 60)
	o.Port = overloadingProxy(t, o.Hosts[0], func() bool {
		n := sent.Add(1)
		return n%every.Load() == 0 || n > allowed.Load()
	})
	s, table := openTest(t, o), busTable("route_load")
	write := func(index uint64) error {
		var batches []sinks.Batch
		for id := range byte(200) {
			batches = append(batches, busBatch(table, index, uint32(index), id, column.I64(int64(index))))
		}
		sent.Store(0)
		return s.Write(t.Context(), batches, index)
	}
	if err := write(1); err != nil {
		t.Fatal(err)
	}
	every.Store(3)
	if err := write(2); err != nil || sent.Load() < 290 || sent.Load() > 320 {
		t.Errorf("200 rows took %d statements, want about 300: %v", sent.Load(), err)
	}
	every.Store(1 << 60)
	allowed.Store(50)
	if err := write(3); err == nil {
		t.Error("a write succeeded although most statements were refused")
	}
	allowed.Store(1 << 60)
	if err := write(3); err != nil || sent.Load() > 180 {
		t.Errorf("the remaining 150 rows took %d statements: %v", sent.Load(), err)
	}
	rows, err := readRows(reader, o.Keyspace, table)
	if err != nil || len(rows) != 200 {
		t.Fatalf("%d rows: %v", len(rows), err)
	}
	for id, r := range rows {
		if r.Revision != 3 {
			t.Errorf("row %x has revision %d, want 3", id, r.Revision)
		}
	}
}
