package mqtt

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/zeebo/xxh3"

	"signalbox/edge/source"
	"signalbox/internal/lists"
)

// A receipt records that the message with a certain packet ID is about to be stored at a certain place on disk.
// Receipts prevent a duplicate when the process is killed after storing a message and before acknowledging it, so that
// the broker redelivers it. At the next start, a redelivery is dropped only if its place turns out to be durable.
//
// The receipts are in a file beside the spool. They are not synced, so they survive a crash of the process, but after a
// power cut some messages may be counted twice.
const (
	// receiptsKept is the capacity of the file. It is more than a broker has in flight, and less than the number of
	// packet IDs.
	receiptsKept = 8192
	// receiptBytes is the size of a receipt: number (8), hash (8), place (16), packet ID (2), kind (2) and checksum
	// (4).
	receiptBytes = 40

	// These are the kinds of receipt.
	receiptGiven = 1 // the message with this packet ID is at this place
	receiptVoid  = 2 // the earlier receipt for this packet ID no longer applies
	receiptReset = 3 // the broker has started a new session; the packet ID is 0, which no message has

	// neverStored is the hash of a void receipt whose message did not reach the disk.
	neverStored = 1

	// minInOrderFraction is the fraction of packet IDs that must be increasing for the receipts to be trusted. A broker that
	// uses the lowest free ID falls short of it.
	minInOrderFraction = 0.9
	maxPacketID        = 1<<16 - 1
)

// receipts is the file of receipts, a ring buffer in which receipt n occupies slot n % receiptsKept.
type receipts struct {
	file *os.File
	next uint64 // number of the next receipt, starting at 1

	// firstConn is the connection that started the broker's current session, or 0 if an earlier process started it.
	firstConn uint64
}

// receiptRecord is a decoded receipt.
type receiptRecord struct {
	number, hash uint64
	at           source.Place
	id, kind     uint16
}

// decodeReceipts returns the receipts that have a valid checksum, oldest first.
func decodeReceipts(data []byte) []receiptRecord {
	var all []receiptRecord
	for b := data; len(b) >= receiptBytes; b = b[receiptBytes:] {
		if binary.LittleEndian.Uint32(b[receiptBytes-4:]) != uint32(xxh3.Hash(b[:receiptBytes-4])) {
			continue
		}

		x := receiptRecord{
			number: binary.LittleEndian.Uint64(b),
			hash:   binary.LittleEndian.Uint64(b[8:]),
			id:     binary.LittleEndian.Uint16(b[32:]),
			kind:   binary.LittleEndian.Uint16(b[34:]),
		}
		// A place takes two numbers: a spool record and 0, or the epoch and the sequence number of a batch.
		if first, second := binary.LittleEndian.Uint64(b[16:]), binary.LittleEndian.Uint64(b[24:]); second == 0 {
			x.at.Number = first
		} else {
			x.at.Epoch = first
			x.at.Seq = second
		}
		all = append(all, x)
	}

	lists.Sort(all, func(a, b receiptRecord) int { return cmp.Compare(a.number, b.number) })
	return all
}

// openReceipts opens the file, and returns the messages that it shows to be durable, by packet ID. It returns no
// messages if the broker does not seem to assign increasing packet IDs. A broker that uses the lowest free ID gives the
// same ID to equal messages again and again, so a new message could be mistaken for a redelivery.
func openReceipts(path string, durable func(source.Place) bool) (*receipts, map[uint16]*entry, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, nil, err
	}

	text := make([]byte, receiptsKept*receiptBytes)
	n, _ := f.ReadAt(text, 0) // A new file is shorter, and each receipt has its own checksum.
	all := decodeReceipts(text[:n])

	r := &receipts{file: f, next: 1}
	known := map[uint16]*entry{}

	// These variables measure how often a packet ID is higher than the previous one.
	var last uint16 // 0 before the first receipt of a session
	steps := 0
	inOrder := 0

	// gone holds the packet IDs whose message did not reach the disk, and whose receipt is not void yet.
	gone := map[uint16]bool{}
	// owed holds those that an earlier process has voided. Their redelivery repeats an old ID, even with a broker that
	// counts up.
	owed := map[uint16]bool{}

	for _, x := range all {
		r.next = x.number + 1
		// The counts are kept, because a new session does not change how the broker assigns IDs.
		if x.kind == receiptReset {
			clear(known)
			clear(owed)
			last = 0
			continue
		}

		delete(gone, x.id)
		repeated := owed[x.id]
		owed[x.id] = x.kind == receiptVoid && x.hash == neverStored
		if x.kind != receiptGiven {
			delete(known, x.id)
			continue
		}

		delete(known, x.id)
		if durable(x.at) {
			known[x.id] = &entry{id: x.id, hash: x.hash, ackSent: true, receipt: x.number}
		} else {
			gone[x.id] = true
		}

		// step is the distance from the previous ID, allowing for the wrap from maxPacketID to 1. It may exceed 1,
		// because some messages get no receipt, such as retained ones that were already known.
		step := (int(x.id) - int(last) + maxPacketID) % maxPacketID
		if rises := step > 0 && step < maxPacketID/2; last != 0 && (rises || repeated) {
			inOrder++
		}
		if last != 0 {
			steps++
		}
		last = x.id
	}

	if float64(inOrder) < minInOrderFraction*float64(steps) {
		known = nil
	}
	return r, known, r.void(gone)
}

// void cancels the receipts of messages that never reached the disk. It syncs the file, because other messages are
// about to be stored at the same places, and the old receipts must not look valid after a power cut.
func (r *receipts) void(ids map[uint16]bool) error {
	if len(ids) == 0 {
		return nil
	}
	var b []byte
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		b, _ = r.add(b, id, receiptVoid, neverStored, source.Place{})
	}
	return errors.Join(r.write(b), r.file.Sync())
}

// add appends one receipt to b and returns its number.
func (r *receipts) add(b []byte, id, kind uint16, hash uint64, place source.Place) ([]byte, uint64) {
	at := len(b)
	first := place.Number
	second := uint64(0)
	if place.Seq != 0 { // Sequence numbers start at 1.
		first = place.Epoch
		second = place.Seq
	}

	b = binary.LittleEndian.AppendUint64(b, r.next)
	b = binary.LittleEndian.AppendUint64(b, hash)
	b = binary.LittleEndian.AppendUint64(b, first)
	b = binary.LittleEndian.AppendUint64(b, second)
	b = binary.LittleEndian.AppendUint16(b, id)
	b = binary.LittleEndian.AppendUint16(b, kind)
	b = binary.LittleEndian.AppendUint32(b, uint32(xxh3.Hash(b[at:])))

	r.next++
	return b, r.next - 1
}

// write stores the receipts that add has just appended to b. It takes two writes if the ring wraps around.
func (r *receipts) write(b []byte) error {
	first := r.next - uint64(len(b)/receiptBytes)
	var errs []error
	for len(b) > 0 {
		at := first % receiptsKept
		piece := b[:min(len(b), int(receiptsKept-at)*receiptBytes)]
		_, err := r.file.WriteAt(piece, int64(at*receiptBytes))
		errs = append(errs, err)
		b = b[len(piece):]
		first += uint64(len(piece) / receiptBytes)
	}
	return errors.Join(errs...)
}

// current reports whether the receipt with this number is still in the ring.
func (r *receipts) current(number uint64) bool { return number != 0 && number+receiptsKept >= r.next }

// Remember loads the state that earlier processes have left at path, and keeps it up to date from then on. Call it
// before Run, and before anything new is stored on disk.
//
// The file at path holds the receipts. A redelivered message is dropped if it has a receipt and durable confirms its
// place. Two files beside it describe the broker's session and the last message of each topic. The latter is needed
// because a broker delivers its retained messages again to every process.
func (s *Source) Remember(path string, durable func(source.Place) bool) error {
	r, known, err := openReceipts(path, durable)
	if err != nil {
		return fmt.Errorf("mqtt: receipts: %w", err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.receipts = r // The file stays open until the process ends.

	if err := s.session.read(path + ".session"); err != nil {
		return fmt.Errorf("mqtt: session: %w", err)
	}
	s.keepID()
	s.stats.SessionLostAt = s.session.lostAt()

	if s.topicsFile, err = os.OpenFile(path+".topics", os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
		return fmt.Errorf("mqtt: topics: %w", err)
	}
	b, err := io.ReadAll(s.topicsFile)
	if err != nil {
		return fmt.Errorf("mqtt: topics: %w", err)
	}
	for ; len(b) >= 16; b = b[16:] {
		s.topics[binary.LittleEndian.Uint64(b)] = binary.LittleEndian.Uint64(b[8:])
	}

	for id, e := range known {
		e.doneAt = s.now()
		s.entries[id] = e
	}
	return nil
}

// saveTopics rewrites the file with the last message of each topic, for the next process. It omits unacknowledged
// messages, which that process must treat as new.
func (s *Source) saveTopics() {
	s.mu.Lock()
	defer s.mu.Unlock()

	open := map[uint64]bool{}
	for _, e := range s.entries {
		open[e.hash] = e.doneAt.IsZero()
	}

	var b []byte
	for topic, hash := range s.topics {
		if !open[hash] {
			b = appendTopic(b, topic, hash)
		}
	}

	if s.topicsFile != nil && s.topicsFile.Truncate(0) == nil {
		_, _ = s.topicsFile.Write(b) // After a failure, retained messages are counted again.
	}
}

// addTopics appends records to the topics file, in case this process is killed before saveTopics runs. Only messages
// that arrived as retained are written this early. For other topics, the last message may be counted again after a
// kill.
func (s *Source) addTopics(b []byte) {
	if s.topicsFile != nil && len(b) > 0 {
		_, _ = s.topicsFile.Write(b)
	}
}

// appendTopic appends a 16-byte record of the topics file: the hash of a topic and the hash of its last message.
func appendTopic(b []byte, topic, hash uint64) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, topic), hash)
}

// Receipt records the place at which messages are about to be stored. It does not acknowledge them.
func (s *Source) Receipt(msgs []source.Message, at source.Place) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.receipts == nil {
		return
	}

	s.scratch = s.scratch[:0]
	give := func(e *entry) {
		// The messages of a lost session are never redelivered, so they need no receipt.
		if e.conn >= s.receipts.firstConn {
			s.scratch, e.receipt = s.receipts.add(s.scratch, e.id, receiptGiven, e.hash, at)
		}
	}

	for i := range msgs {
		if e, _ := msgs[i].Mark.(*entry); e != nil {
			give(e)
			for _, c := range e.copies {
				give(c)
			}
		}
	}
	s.writeReceipts(s.scratch)
}

// voidReceipt cancels the receipt of a message whose packet ID has become free. The caller holds mu.
func (s *Source) voidReceipt(e *entry) {
	if s.receipts != nil && s.receipts.current(e.receipt) {
		b, _ := s.receipts.add(nil, e.id, receiptVoid, 0, source.Place{})
		s.writeReceipts(b)
	}
}

// resetReceipts records that a connection has started a new session. The caller holds mu.
func (s *Source) resetReceipts(conn uint64) {
	if s.receipts != nil {
		s.receipts.firstConn = conn
		b, _ := s.receipts.add(nil, 0, receiptReset, 0, source.Place{})
		s.writeReceipts(b)
	}
}

// writeReceipts writes receipts, and only reports a failure in Stats. Without its receipt, a message may be counted
// twice after a crash.
func (s *Source) writeReceipts(b []byte) {
	if len(b) == 0 {
		return
	}
	if err := s.receipts.write(b); err != nil {
		s.stats.LastError = "receipts: " + err.Error()
	}
}
