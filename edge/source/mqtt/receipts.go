package mqtt

import (
	"cmp"
	"encoding/binary"
	"slices"

	"signalbox/edge/source"
	"signalbox/edge/spool"
	"signalbox/internal/lists"
)

// A receipt identifies a message by its packet ID and its hash. The agent stores it in the same record as the message's
// readings, so a crash or a power cut keeps both or neither. If the broker has not got the acknowledgement by then, it
// redelivers the message, and the next process drops it.
//
// A receipt is stored as one little-endian word: the packet ID in the high 16 bits, and the fingerprint in the others.
// Each run of receipts ends with a trailer, whose packet ID is 0. Its other bits have the number of the last receipt,
// and a tag of the broker's session in the low byte. The numbers order the receipts of the spool and of the journal of
// samples. A log that has lost its beginning stays readable.
const (
	valueBits = 48
	valueMask = 1<<valueBits - 1

	// receiptsKept is how many receipts count. It is more than a broker has in flight, and less than the number of packet
	// IDs.
	receiptsKept = 8192

	// minInOrderFraction is the fraction of packet IDs that must be increasing for the receipts to be trusted. A broker that
	// uses the lowest free ID falls short of it.
	minInOrderFraction = 0.9
	maxPacketID        = 1<<16 - 1
)

// fingerprint returns 16 bits of the hash of a message's topic, followed by 32 bits of the hash of the whole message.
func fingerprint(topic, hash uint64) uint64 { return uint64(uint16(topic))<<32 | uint64(uint32(hash)) }

// ReceiptStore is where the agent keeps receipts.
type ReceiptStore struct {
	// Logs has the receipts that earlier processes have stored. Each is the end of a concatenation of runs.
	Logs [][]byte
	// Add stores a run that belongs to no readings. It must not block. The channel gets the result.
	Add func(run []byte) <-chan error
	// End is needed only to convert the file of an earlier release.
	End StoredEnd
}

// receipt is a decoded receipt. With the hash 0, it cancels the earlier receipt for its packet ID. With the packet ID 0,
// it only marks the start of a session.
type receipt struct {
	number  uint64
	session uint8
	id      uint16
	hash    uint64 // the fingerprint
}

// receipts numbers the receipts of a process.
type receipts struct {
	add     func(run []byte) <-chan error
	last    uint64 // the number of the last receipt, or 0
	session uint8  // the tag of the broker's current session

	// firstConn is the connection that started the broker's current session, or 0 if an earlier process started it.
	firstConn uint64

	// lastStored has the fingerprint of the last message that earlier processes have stored, by the topic's 16 bits.
	// A topic is removed when this process takes a message of it.
	lastStored map[uint16]uint64
}

// isLastStored reports whether a message is the last one of its topic that an earlier process has stored. r may be nil.
func (r *receipts) isLastStored(topic, hash uint64) bool {
	return r != nil && r.lastStored[uint16(topic)] == fingerprint(topic, hash)
}

// give appends a receipt to a run.
func (r *receipts) give(run []byte, id uint16, hash uint64) []byte {
	r.last++
	return binary.LittleEndian.AppendUint64(run, uint64(id)<<valueBits|hash&valueMask)
}

// finish appends the trailer to a run.
func (r *receipts) finish(run []byte) []byte {
	return binary.LittleEndian.AppendUint64(run, r.last<<8|uint64(r.session))
}

// newSession returns the run that ends the validity of all earlier receipts.
func (r *receipts) newSession() []byte {
	r.last++
	r.session++
	return r.finish(nil)
}

// decodeReceipts returns the last receiptsKept receipts of some logs, oldest first.
func decodeReceipts(logs [][]byte) (all []receipt) {
	for _, log := range logs {
		var run []receipt
		for b := range slices.Chunk(log, spool.ReceiptBytes) {
			word := binary.LittleEndian.Uint64(b)
			if id := uint16(word >> valueBits); id != 0 {
				run = append(run, receipt{id: id, hash: word & valueMask})
				continue
			}

			if len(run) == 0 {
				run = append(run, receipt{})
			}
			for i := range run {
				run[i].number = word>>8 - uint64(len(run)-1-i)
				run[i].session = uint8(word)
			}
			all = append(all, run...)
			run = run[:0]
		}
	}
	if len(all) == 0 {
		return nil
	}

	lists.Sort(all, func(a, b receipt) int { return cmp.Compare(a.number, b.number) })
	last := all[len(all)-1].number
	return slices.DeleteFunc(all, func(x receipt) bool { return x.number+receiptsKept <= last })
}

// openReceipts continues the stored receipts, and returns the messages that they show to be durable, by packet ID. path
// names the file of an earlier release.
func openReceipts(path string, store ReceiptStore) (*receipts, map[uint16]*entry, error) {
	all := decodeReceipts(store.Logs)
	r := &receipts{add: store.Add, lastStored: map[uint16]uint64{}}
	if len(all) > 0 {
		r.last = all[len(all)-1].number
		r.session = all[len(all)-1].session
	}

	converted, err := r.convertFile(path, store.End)
	if converted != nil {
		all = decodeReceipts([][]byte{converted})
	}
	for _, x := range all {
		if x.hash != 0 {
			r.lastStored[uint16(x.hash>>32)] = x.hash
		}
	}
	return r, durableMessages(all), err
}

// durableMessages returns the messages of the current session whose redelivery can be told from a new message.
func durableMessages(all []receipt) map[uint16]*entry {
	if !countsUp(all) {
		return nil
	}

	latest := map[uint16]receipt{}
	idUses := map[uint16]int{}
	hashUses := map[uint64]int{}
	for i, x := range all {
		if i > 0 && x.session != all[i-1].session {
			clear(latest)
			clear(idUses)
		}
		latest[x.id] = x
		idUses[x.id]++
		hashUses[x.hash]++
	}

	known := map[uint16]*entry{}
	for id, x := range latest {
		// If both the ID and the content recur, a new message may have both. A broker that uses the lowest free ID
		// cycles through its in-flight window under load, and so seems to count up.
		ambiguous := idUses[id] > 1 && hashUses[x.hash] > 1
		if x.hash != 0 && !ambiguous {
			known[id] = &entry{id: id, hash: x.hash, ackSent: true, receipt: x.number}
		}
	}
	return known
}

// countsUp reports whether the broker seems to assign increasing packet IDs. A broker that uses the lowest free ID gives
// the same ID to equal messages again and again, so a new message could be mistaken for a redelivery.
func countsUp(all []receipt) bool {
	var last receipt
	steps := 0
	inOrder := 0
	for _, x := range all {
		if x.hash == 0 {
			continue
		}

		// step is the distance from the previous ID, allowing for the wrap from maxPacketID to 1. It may exceed 1,
		// because some messages get no receipt, such as retained ones that were already known.
		step := (int(x.id) - int(last.id) + maxPacketID) % maxPacketID
		if last.id != 0 && last.session == x.session {
			steps++
			if step > 0 && step < maxPacketID/2 {
				inOrder++
			}
		}
		last = x
	}
	return float64(inOrder) >= minInOrderFraction*float64(steps)
}

// Receipts returns the receipts of messages, to be stored with their readings. It does not acknowledge them.
func (s *Source) Receipts(msgs []source.Message) (run []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.receipts == nil {
		return nil
	}

	give := func(e *entry) {
		// The messages of a lost session are never redelivered, so they need no receipt.
		if e.conn >= s.receipts.firstConn {
			run = s.receipts.give(run, e.id, fingerprint(e.topic, e.hash))
			e.receipt = s.receipts.last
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

	if run == nil {
		return nil
	}
	return s.receipts.finish(run)
}

// voidReceipt cancels the receipt of a message whose packet ID has become free. The caller holds mu.
func (s *Source) voidReceipt(e *entry) {
	r := s.receipts
	r.add(r.finish(r.give(nil, e.id, 0))) // if the disk fails, the agent stops
}

// resetReceipts records that a connection has started a new session. The caller holds mu.
func (s *Source) resetReceipts(conn uint64) {
	if s.receipts == nil {
		return
	}
	s.receipts.firstConn = conn
	if s.receipts.last > 0 {
		s.receipts.add(s.receipts.newSession()) // if the disk fails, the agent stops
	}
}
