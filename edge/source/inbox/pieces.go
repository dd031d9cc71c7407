package inbox

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"
	"sync"

	"signalbox/edge/source"
	"signalbox/internal/lists"
)

// maxKnown is the number of stored pieces that are remembered, in case a client has missed the response. It covers a
// few minutes of a hundred Telegraf instances.
const maxKnown = 2048

// piece is the Mark of a message. A request is cut into one or more messages, which are called its pieces.
type piece struct {
	hash    uint64         // the hash of its last line (see line); 0 if the piece is not deduplicated
	stored  chan struct{}  // closed when the piece is on disk
	outcome source.Outcome // set before stored is closed
}

func newPiece(hash uint64) *piece { return &piece{hash: hash, stored: make(chan struct{})} }

// pieceIndex recognizes resent lines. It holds the pieces that are on their way to the disk, and the last maxKnown
// stored ones.
//
// A client that has missed a response sends the same lines again, perhaps followed by newer ones. A piece is therefore
// identified by the hash of its request from the start to the end of the piece. For example, if a request with the
// lines A and B is followed by one with A, B and C, the hash at B is known, and only C is queued.
//
// Each stored piece is also a position: its Part is the hash, and its At is a sequence number in base 36.
type pieceIndex struct {
	mu      sync.Mutex
	pending map[uint64]*piece
	stored  map[uint64]bool
	order   []uint64 // the keys of stored, oldest first
	number  uint64   // sequence number of the next stored piece
}

// restore initializes the index from the positions that an earlier process has stored.
func (w *pieceIndex) restore(positions map[string]string) {
	w.pending = map[uint64]*piece{}
	w.stored = map[uint64]bool{}

	type one struct{ number, hash uint64 }
	var all []one
	for part, at := range positions {
		if n, err := strconv.ParseUint(at, 36, 64); err == nil && len(part) == 8 {
			all = append(all, one{n, binary.BigEndian.Uint64([]byte(part))})
		}
	}

	lists.Sort(all, func(a, b one) int { return cmp.Compare(a.number, b.number) })
	for _, x := range all {
		w.stored[x.hash] = true
		w.order = append(w.order, x.hash)
		w.number = x.number + 1
	}
}

// knownPrefix returns the length in bytes of the longest prefix of a request that was received before. If that prefix
// ends with a piece that is not stored yet, it returns the piece too. The caller holds mu.
func (w *pieceIndex) knownPrefix(ls []line) (last *piece, end int) {
	for _, l := range ls {
		if p := w.pending[l.hash]; p != nil {
			last = p
			end = l.end
		} else if w.stored[l.hash] {
			last = nil
			end = l.end
		}
	}
	return last, end
}

// expect registers queued pieces as pending, and returns the last one. The caller holds mu.
func (w *pieceIndex) expect(msgs []source.Message) (last *piece) {
	for i := range msgs {
		last = msgs[i].Mark.(*piece)
		if last.hash != 0 {
			w.pending[last.hash] = last
		}
	}
	return last
}

// Positions implements source.Source. It adds a position for each new piece, and deletes those of the oldest pieces
// beyond maxKnown.
func (s *Source) Positions(msgs []source.Message) (out []source.Position) {
	w := &s.pieces
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, m := range msgs {
		if p := m.Mark.(*piece); p.hash != 0 {
			out = append(out, s.position(p.hash, strconv.FormatUint(w.number+uint64(len(out)), 36)))
		}
	}

	for _, old := range w.order[:w.surplus(len(out))] {
		out = append(out, s.position(old, ""))
	}
	return out
}

func (s *Source) position(hash uint64, at string) source.Position {
	return source.Position{Source: s.Name, Part: string(binary.BigEndian.AppendUint64(nil, hash)), At: at}
}

// surplus returns how many of the oldest stored pieces must be forgotten when the given number of new ones is added.
func (w *pieceIndex) surplus(more int) int {
	return min(len(w.order), max(0, len(w.order)+more-maxKnown))
}

// Decoded implements source.Responder.
func (s *Source) Decoded(m *source.Message, o source.Outcome) { m.Mark.(*piece).outcome = o }

// Ack implements source.Source.
func (s *Source) Ack(msgs []source.Message) {
	s.Queue.Ack(msgs)

	w := &s.pieces
	w.mu.Lock()
	defer w.mu.Unlock()

	before := len(w.order)
	for _, m := range msgs {
		p := m.Mark.(*piece)
		if p.hash != 0 {
			delete(w.pending, p.hash)
			w.stored[p.hash] = true
			w.order = append(w.order, p.hash)
			w.number++
		}
		close(p.stored)
	}

	// Forget the pieces whose positions were deleted by Positions.
	n := min(before, max(0, len(w.order)-maxKnown))
	for _, old := range w.order[:n] {
		delete(w.stored, old)
	}
	w.order = slices.Clone(w.order[n:])
}
