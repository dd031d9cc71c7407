package cqlclient

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"sync"
)

// Opcodes of the native protocol, version 4.
const (
	opError, opStartup, opReady, opAuthenticate    = 0, 1, 2, 3
	opOptions, opSupported                         = 5, 6
	opQuery, opResult, opPrepare, opExec           = 7, 8, 9, 10
	opRegister, opEvent, opBatch                   = 11, 12, 13
	opAuthChallenge, opAuthResponse, opAuthSuccess = 14, 15, 16
)

// replies lists, for each request, the replies other than an error that the protocol allows.
var replies = map[byte][]byte{
	opStartup:      {opReady, opAuthenticate},
	opOptions:      {opSupported},
	opAuthResponse: {opAuthChallenge, opAuthSuccess},
	opRegister:     {opReady},
	opQuery:        {opResult},
	opPrepare:      {opResult},
	opExec:         {opResult},
	opBatch:        {opResult},
}

const (
	headerBytes   = 9 // version, flags, stream (2 bytes), opcode, length of the body (4 bytes)
	eventStream   = -1
	maxEventBytes = 16 << 10 // an event has a few names
)

// checkedConn fails a connection at a frame that does not fit its request, or at a truncated event. The driver panics
// on those in its own goroutines, where no caller can recover.
//
// It relies on the driver writing one whole frame at a time, and reading from one goroutine at a time.
type checkedConn struct {
	net.Conn
	in   *bufio.Reader
	left int64 // the unread bytes of a frame that has passed the check

	mu    sync.Mutex
	asked map[int16]byte // the opcode of each request that awaits its reply, by stream
}

func checkReplies(c net.Conn) *checkedConn {
	return &checkedConn{Conn: c, in: bufio.NewReaderSize(c, headerBytes+maxEventBytes), asked: map[int16]byte{}}
}

func streamOf(header []byte) int16 { return int16(binary.BigEndian.Uint16(header[2:])) }

func (c *checkedConn) Write(frame []byte) (int, error) {
	if len(frame) >= headerBytes {
		c.mu.Lock()
		c.asked[streamOf(frame)] = frame[4]
		c.mu.Unlock()
	}
	return c.Conn.Write(frame)
}

func (c *checkedConn) Read(p []byte) (int, error) {
	if c.left == 0 {
		header, err := c.in.Peek(headerBytes)
		if err != nil {
			return 0, err
		}
		size := headerBytes + int64(binary.BigEndian.Uint32(header[5:]))
		if err := c.check(streamOf(header), header[4], size); err != nil {
			return 0, err
		}
		c.left = size
	}

	n, err := c.in.Read(p[:min(int64(len(p)), c.left)])
	c.left -= int64(n)
	return n, err
}

// check judges the next frame, which has size bytes with its header.
func (c *checkedConn) check(stream int16, opcode byte, size int64) error {
	c.mu.Lock()
	request, isAsked := c.asked[stream]
	delete(c.asked, stream)
	c.mu.Unlock()

	switch {
	case opcode == opError, isAsked && slices.Contains(replies[request], opcode):
		return nil
	case stream == eventStream && opcode == opEvent && size <= headerBytes+maxEventBytes:
		frame, err := c.in.Peek(int(size))
		if err != nil || isWholeEvent(frame) {
			return err
		}
	}
	return fmt.Errorf("%s breaks the CQL protocol with a frame of opcode %d on stream %d; check that it is a Cassandra node",
		c.RemoteAddr(), opcode, stream)
}

// isWholeEvent reports false for an event about a node whose address is cut short. The driver checks the other lengths.
func isWholeEvent(frame []byte) bool {
	const prefixFlags = 0x0e // tracing, a custom payload or warnings precede the body, which no event has
	body := frame[headerBytes:]
	nextString := func() string {
		if len(body) < 2 {
			return ""
		}
		end := min(len(body), 2+int(binary.BigEndian.Uint16(body)))
		s := string(body[2:end])
		body = body[end:]
		return s
	}

	if frame[1]&prefixFlags != 0 {
		return false
	}
	if nextString() == "SCHEMA_CHANGE" {
		return true
	}
	nextString() // what has happened to the node
	return len(body) > 0 && len(body) > int(body[0])
}
