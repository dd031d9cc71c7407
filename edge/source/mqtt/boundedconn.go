package mqtt

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"sync"

	paho "github.com/eclipse/paho.mqtt.golang"

	"signalbox/internal/mqttclient"
)

// boundedConn is a broker connection that truncates oversized messages before the client library sees them. The library
// would allocate whatever size the broker announces, up to 256 MiB, and would do so again after each crash that this
// causes. Of an oversized payload, boundedConn passes on limit+1 bytes and discards the rest, so that the message is
// rejected for its size and acknowledged.
//
// It also watches PUBACK and ping packets, to tell the source which acknowledgements the broker has read. See Write.
type boundedConn struct {
	net.Conn
	in    *bufio.Reader
	limit int // maximum payload size in bytes

	// Read works through the current packet in three steps: it returns head, passes on the next pass bytes of in, and
	// then discards drop bytes.
	head []byte
	pass int
	drop int

	// source is told which acknowledgements the broker has read. If it is nil, they are not tracked.
	source *Source

	mu         sync.Mutex // guards the fields below
	acks       []uint16   // packet IDs acknowledged since the last ping
	acksByPing [][]uint16 // for each unanswered ping, the packet IDs that it will confirm
}

// MQTT packet types, as found in the high four bits of a packet's first byte.
const (
	publishPacket  = 3
	pubackPacket   = 4
	pingreqPacket  = 12
	pingrespPacket = 13
)

func newBoundedConn(c net.Conn, limit int) *boundedConn {
	return &boundedConn{Conn: c, in: bufio.NewReaderSize(c, 4<<10), limit: limit}
}

// Read implements net.Conn.
func (b *boundedConn) Read(p []byte) (int, error) {
	for {
		switch {
		case len(b.head) > 0:
			n := copy(p, b.head)
			b.head = b.head[n:]
			return n, nil
		case b.pass > 0:
			n, err := b.in.Read(p[:min(len(p), b.pass)])
			b.pass -= n
			return n, err
		case b.drop > 0:
			n, err := b.in.Discard(min(b.drop, 1<<20))
			b.drop -= n
			if err != nil {
				return 0, err
			}
		default:
			if err := b.readHeader(); err != nil {
				return 0, err
			}
		}
	}
}

// Write implements net.Conn. It relies on the library writing one packet per call.
//
// Write sends a ping after each PUBACK. The response proves that the broker has read the acknowledgement, so a later
// message with the same packet ID is a new one, even if its content is equal. A broker that assigns increasing packet
// IDs gets no extra pings, because it does not reuse an ID soon.
func (b *boundedConn) Write(p []byte) (int, error) {
	if b.source == nil || len(p) == 0 {
		return b.Conn.Write(p)
	}

	out := p
	ping := len(p) == 2 && p[0]>>4 == pingreqPacket

	b.mu.Lock()
	if p[0]>>4 == pubackPacket && len(p) == 4 {
		b.acks = append(b.acks, binary.BigEndian.Uint16(p[2:]))
		if b.source.mayReuseIDs.Load() {
			out = append(slices.Clone(p), pingreqPacket<<4, 0)
			ping = true
		}
	}
	if ping {
		b.acksByPing = append(b.acksByPing, b.acks)
		b.acks = nil
	}
	b.mu.Unlock()

	n, err := b.Conn.Write(out)
	return min(n, len(p)), err
}

// onPingResponse tells the source that the broker has read the acknowledgements that preceded the oldest unanswered
// ping.
func (b *boundedConn) onPingResponse() {
	if b.source == nil {
		return
	}

	b.mu.Lock()
	var read []uint16
	if len(b.acksByPing) > 0 {
		read = b.acksByPing[0]
		b.acksByPing = b.acksByPing[1:]
	}
	b.mu.Unlock()

	b.source.forgetConfirmed(read)
}

// readHeader reads the header of the next packet, and sets head, pass and drop for it.
func (b *boundedConn) readHeader() error {
	first, err := b.in.ReadByte()
	if err != nil {
		return err
	}
	size, err := binary.ReadUvarint(lengthReader{b.in, new(int)})
	if err != nil {
		return err
	}

	if first>>4 == pingrespPacket {
		b.onPingResponse()
	}

	if first>>4 != publishPacket || size <= uint64(b.limit) {
		b.head = appendHead(nil, first, size)
		b.pass = int(size)
		return nil
	}

	// The size of the payload is what remains after the topic's length, the topic and the packet ID.
	var two [2]byte
	if _, err := io.ReadFull(b.in, two[:]); err != nil {
		return err
	}
	before := int(binary.BigEndian.Uint16(two[:]))
	if first&6 != 0 { // Only QoS 1 and 2 have a packet ID.
		before += 2
	}

	payload := int(size) - 2 - before
	if payload < 0 {
		return fmt.Errorf("mqtt: a message of %d bytes with a topic of %d", size, before)
	}

	keep := min(payload, b.limit+1)
	b.head = append(appendHead(nil, first, uint64(2+before+keep)), two[:]...)
	b.pass = before + keep
	b.drop = payload - keep
	return nil
}

// appendHead appends an MQTT fixed header: the first byte and the remaining length.
func appendHead(dst []byte, first byte, size uint64) []byte {
	return binary.AppendUvarint(append(dst, first), size)
}

// lengthReader reads the remaining length of a packet, which MQTT limits to four bytes. n counts the bytes read.
type lengthReader struct {
	in *bufio.Reader
	n  *int
}

func (o lengthReader) ReadByte() (byte, error) {
	*o.n++
	if *o.n > 4 {
		return 0, fmt.Errorf("mqtt: the length of a packet takes more than 4 bytes")
	}
	return o.in.ReadByte()
}

// opener returns a function that connects with mqttclient.Open, and returns a boundedConn. It returns nil if there is no
// payload limit.
func (s *Source) opener() paho.OpenConnectionFunc {
	if s.MaxPayload <= 0 {
		return nil
	}
	return func(u *url.URL, o paho.ClientOptions) (net.Conn, error) {
		c, err := mqttclient.Open(u, o)
		if err != nil {
			return nil, err
		}

		b := newBoundedConn(c, s.MaxPayload)
		b.source = s
		return b, nil
	}
}
