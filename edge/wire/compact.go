package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
)

// A compact message is LZ77-coded against the earlier compact messages of its connection. Schemas, strings and the
// high bytes of timestamps therefore cross the link once. General-purpose compressors need far more memory per
// connection, and their framing alone is a good part of such a message. After kindCompact come sequences of:
//
//	token      1 byte: bit 7 = a distance follows, bits 4-6 = number of literals, bits 0-3 = length of the match
//	           a field with all bits set is continued by a uvarint, first that of the literals
//	literals
//	distance   uvarint, back from the end of the output; without it, that of the previous match
//
// They expand to a message. Its kind may be kindShortBatch.
const (
	// maxCompactBytes is the largest body or message that is compacted. In a larger one, the schema's size does not
	// matter.
	maxCompactBytes = 2 << 10

	compactWindow = 4 << 10              // how far back a match may reach
	maxExpanded   = maxCompactBytes + 64 // leaves room for the header of a batch message
	newDistance   = 0x80                 // bit 7 of a token
	moreLiterals  = 7                    // the token's number of literals, with all bits set
	moreMatch     = 15                   // the token's match length, with all bits set
	hashedBytes   = 4                    // how many bytes select a slot of Compactor.table
	tableBits     = 10
)

// shortBatch is a plain BatchMessage without what the receiver can compute: the size and most of the hash.
type shortBatch struct{ *BatchMessage }

const shortHashBytes = 4

func (shortBatch) kind() byte { return kindShortBatch }

// Fields implements Record.
func (m shortBatch) Fields(f *Fields) {
	Uint(f, &m.Epoch, &m.First.Epoch, &m.First.Seq, &m.Seq)
	f.Rest(&m.Payload) // followed by the start of the hash
}

// window is the state that both ends of a connection keep.
type window struct {
	history  []byte
	distance int // of the last match
}

// slide drops the history that no match can reach, and returns how many bytes it has dropped. To save copying, it waits
// until that is a quarter of the window.
func (w *window) slide() int {
	n := max(0, len(w.history)-compactWindow)
	if n < compactWindow/4 {
		return 0
	}
	w.history = w.history[:copy(w.history, w.history[n:])]
	return n
}

// Compactor encodes the messages of one connection, all of which must arrive in order. The zero value is ready.
// A nil Compactor writes plain messages, for a core without Features.Compact.
type Compactor struct {
	window
	// dropped counts the bytes that have left the history. It wraps around.
	dropped uint16
	// table maps a hash to the position where such bytes were last seen. Positions include dropped, so that they stay
	// valid when the history slides.
	table [1 << tableBits]uint16
}

// Pack is like Coder.Pack, but leaves a small body uncompressed, because Append compresses it better.
func (c *Compactor) Pack(coder *Coder, epoch, seq uint64, hash Hash, body []byte) *BatchMessage {
	if c == nil || len(body) > maxCompactBytes {
		return coder.Pack(epoch, seq, hash, body)
	}
	return &BatchMessage{Epoch: epoch, Seq: seq, Hash: hash, Size: uint32(len(body)), Payload: body}
}

// Append appends the encoding of m to dst.
func (c *Compactor) Append(dst []byte, m Message) []byte {
	if c == nil {
		return AppendMessage(dst, m)
	}

	switch m := m.(type) {
	case *BatchMessage:
		if m.Coding == Plain && len(m.Payload) <= maxCompactBytes {
			return c.compress(dst, append(AppendMessage(nil, shortBatch{m}), m.Hash[:shortHashBytes]...))
		}
	case *Heartbeat, *Report:
		if raw := AppendMessage(nil, m); len(raw) <= maxCompactBytes {
			return c.compress(dst, raw)
		}
	}
	return AppendMessage(dst, m)
}

// compress appends raw to dst as a compact message, and adds it to the history.
func (c *Compactor) compress(dst, raw []byte) []byte {
	c.dropped += uint16(c.slide())
	done := len(c.history)
	c.history = append(c.history, raw...)
	dst = append(dst, kindCompact)

	// The history before done is already encoded. Positions inside a match are only indexed.
	for at := done; at < len(c.history); at++ {
		candidate := c.index(at)
		if at < done {
			continue
		}

		// Prefer the previous distance, which need not be written again.
		distance := c.distance
		length := c.matchLength(at, c.distance)
		if n := c.matchLength(at, candidate); n >= hashedBytes && n > length+2 { // a new distance costs two bytes
			distance = candidate
			length = n
		}
		if length >= 2 {
			dst = c.sequence(dst, c.history[done:at], distance, length)
			done = at + length
		}
	}

	if done < len(c.history) {
		dst = c.sequence(dst, c.history[done:], c.distance, 0)
	}
	return dst
}

// index enters a position into the table, and returns the distance to the previous one with the same hash.
func (c *Compactor) index(at int) int {
	if at+hashedBytes > len(c.history) {
		return 0
	}

	const knuth = 2654435761
	slot := &c.table[binary.LittleEndian.Uint32(c.history[at:])*knuth>>(32-tableBits)]
	previous := *slot
	// The subtraction wraps around like the positions. An unused or outdated slot gives a useless distance, which is
	// harmless because matchLength compares the bytes.
	*slot = uint16(at) + c.dropped
	return int(*slot - previous)
}

func (c *Compactor) matchLength(at, distance int) (n int) {
	if distance == 0 || distance > min(at, compactWindow) {
		return 0
	}
	for at+n < len(c.history) && c.history[at+n] == c.history[at+n-distance] {
		n++
	}
	return n
}

// sequence appends one token with its literals and its match.
func (c *Compactor) sequence(dst, literals []byte, distance, length int) []byte {
	token := len(dst)
	dst = append(dst, byte(min(len(literals), moreLiterals)<<4|min(length, moreMatch)))
	if len(literals) >= moreLiterals {
		dst = binary.AppendUvarint(dst, uint64(len(literals)-moreLiterals))
	}
	if length >= moreMatch {
		dst = binary.AppendUvarint(dst, uint64(length-moreMatch))
	}

	dst = append(dst, literals...)
	if distance != c.distance {
		dst[token] |= newDistance
		dst = binary.AppendUvarint(dst, uint64(distance))
		c.distance = distance
	}
	return dst
}

// Expander decodes the messages of one connection, compact or plain. The zero value is ready.
type Expander struct{ window }

// Decode reads the next message. A payload is valid until the next call. After an error the connection is unusable.
func (e *Expander) Decode(src []byte) (Message, error) {
	if len(src) == 0 || src[0] != kindCompact {
		return DecodeMessage(src)
	}

	raw, err := e.expand(src[1:])
	if err != nil {
		return nil, err
	}
	if len(raw) <= shortHashBytes || raw[0] != kindShortBatch {
		return DecodeMessage(raw)
	}

	m := &BatchMessage{}
	end := len(raw) - shortHashBytes
	if err := ReadRecord(raw[1:end], "compact batch", shortBatch{m}); err != nil {
		return nil, err
	}

	m.Size, m.Hash = uint32(len(m.Payload)), HashBody(m.Payload)
	if !bytes.HasPrefix(m.Hash[:], raw[end:]) {
		return nil, fmt.Errorf("%w batch %d: hash of the body differs from the announced one", errCorrupt, m.Seq)
	}
	return m, nil
}

// expand decodes the sequences of a compact message. The result aliases the history.
func (e *Expander) expand(src []byte) ([]byte, error) {
	e.slide()
	start := len(e.history)
	r := reader{b: src, what: "compact message"}
	// The cap exceeds every valid value, and prevents overflow.
	number := func() int { return int(min(r.uvarint(), compactWindow+1)) }

	for r.err == nil && r.left() > 0 {
		token := r.byte()
		literals := int(token >> 4 & moreLiterals)
		length := int(token & moreMatch)
		if literals == moreLiterals {
			literals += number()
		}
		if length == moreMatch {
			length += number()
		}

		e.history = append(e.history, r.take(literals)...)
		if token&newDistance != 0 {
			e.distance = number()
		}

		switch reach := min(len(e.history), compactWindow); {
		case len(e.history)-start+length > maxExpanded:
			r.fail("expands to more than %d bytes", maxExpanded)
		case length > 0 && (e.distance == 0 || e.distance > reach):
			r.fail("distance %d is outside the %d known bytes", e.distance, reach)
		default:
			for range length { // byte by byte: a match may overlap its own output
				e.history = append(e.history, e.history[len(e.history)-e.distance])
			}
		}
	}
	return e.history[start:], r.err
}
