// Package mqtt subscribes to a broker with QoS 1 and a persistent session, and passes the messages to the agent through
// a queue. It neither interprets messages nor decides when they are durable.
//
// It guarantees that:
//   - A message is acknowledged only after Ack has been called for it.
//   - A message that the broker redelivers because its acknowledgement was lost is not queued twice by this process.
//     Nor does the next process queue it, if its receipt was stored with its readings.
//   - The message handler never blocks.
package mqtt

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/zeebo/xxh3"

	"signalbox/edge/decode/marker"
	"signalbox/edge/source"
)

const (
	// These bound the queue. A broker has at most 65,535 QoS 1 messages in flight, so it is their size that needs a limit.
	// When the queue is full, the connection is closed until the queue is half empty.
	maxQueueBytes    = 32 << 20
	maxQueueMessages = 1 << 17

	// maxTopics is the number of topics whose last message is remembered, in order to recognize a retained message that
	// the broker sends again.
	maxTopics = 1 << 17

	subscribeTimeout = 10 * time.Second
	// goodbyeTimeout is how long a stopping source waits for the broker to confirm that it has read every acknowledgement.
	// The confirmation arrives after the messages that the broker is already sending.
	goodbyeTimeout = 5 * time.Second
	firstBackoff   = 250 * time.Millisecond

	// minRisingIDs is how many times in a row a broker must pass over a free packet ID before it is assumed to count up.
	minRisingIDs = 3
	// minFights is the number of consecutive short-lived connections that suggests a second client with the same ID.
	minFights = 3
)

// entry tracks a QoS 1 message, so that it can be acknowledged and its redelivery recognized. The entry is forgotten
// when its packet ID is used for another message, or when a redelivery is no longer expected.
type entry struct {
	id    uint16 // packet ID
	hash  uint64 // hash of the topic and the payload; only the low 32 bits if it comes from a receipt
	topic uint64 // hash of the topic

	conn    uint64    // the connection that last delivered the message
	ack     func()    // sends the PUBACK on that connection; nil once doneAt is set
	ackSent bool      // a PUBACK was handed to a connection, so the broker may have it
	doneAt  time.Time // when Ack was called; zero until then

	receipt uint64 // number of the message's receipt, or 0 if it has none

	// copies are the duplicates of this message that overlapping filters have caused. They get their receipts and
	// acknowledgements together with it.
	copies []*entry
}

// Stats holds the state of the connection, and counters since New.
type Stats struct {
	Connected bool
	ClientID  string
	Connects  uint64

	Received    uint64 // messages queued, not counting redeliveries
	Redelivered uint64 // messages dropped because they were received before; they are acknowledged again
	Copies      uint64 // messages dropped as the duplicates that overlapping filters cause
	Retained    uint64 // retained messages dropped because a new subscription repeated them
	// Forgotten is set once there are more than maxTopics topics. Retained messages on the further topics are counted
	// again with every subscription.
	Forgotten  bool
	Overflow   uint64 // QoS 0 messages dropped because the queue was full
	AtMostOnce bool   // a message that is not retained has arrived with QoS 0
	Acked      uint64
	Queued     int

	// Fights is the number of consecutive connections that were lost soon after they were made. See Fought.
	Fights int
	// Period is how long each of the most recent of these connections lasted, if all lasted about equally long, as with
	// the timeout of a proxy. Otherwise it is zero.
	Period time.Duration

	Refused   []string // filters to which the broker denies the subscription
	LastError string
	Cause     Cause // why the last connection failed or was lost; zero while connected

	// SessionLostAt is when the agent last connected and found that the broker had lost its session, or zero if never.
	SessionLostAt time.Time
}

// Cause is why there is no connection.
type Cause struct {
	Said   string // the error as the network or the broker reported it
	Denied bool   // see Denied
	Fought bool   // see Stats.Fought
}

// Source is a subscription. Its methods are safe for concurrent use.
type Source struct {
	*source.Queue

	// Watch, if set before Run, is called with nil for each new connection, and with the error of each one that fails
	// or is lost.
	Watch func(err error)
	// MaxPayload, if set before Run, limits the size of payloads. A larger one is truncated to MaxPayload+1 bytes, so
	// that the receiver can tell that it is too large. 0 means no limit.
	MaxPayload int
	// Known, if set before Run, is called with the topic of each retained message that is dropped because it was
	// delivered before. It must not block or call the Source.
	Known func(topic string)

	cfg Config
	// ownID is the client ID for the agent's current name, while cfg.ClientID is that of a former name. See keepID.
	ownID string
	now   func() time.Time
	rand  *rand.Rand

	// subscribing serializes changes of the subscription, and guards the three fields below. Lock it before mu.
	subscribing sync.Mutex
	subscribed  paho.Client // nil if there is no connection
	session     sessionRecord
	filters     []string // written with both locks held, so either suffices to read it

	// mu guards the fields below.
	mu sync.Mutex

	entries map[uint16]*entry // by packet ID
	// acked is a ring of the last ackedKept entries for which Ack was called. Once it is full, oldestAcked is the index
	// of the next one to be replaced.
	acked       []*entry
	oldestAcked int
	receipts    *receipts // nil unless Remember was called

	// Brokers either count their packet IDs up, or reuse an ID as soon as it is free. With the latter kind, a new
	// message can look exactly like a redelivery. observePacketID maintains these fields to tell the two kinds apart.
	mayReuseIDs atomic.Bool // the broker is not known to count up; read without mu
	sawReuse    bool        // the broker has reused an ID, and has not counted up since
	freeID      uint16      // a packet ID that is certainly free, or 0
	risingIDs   int         // how many times in a row the broker has chosen an ID above freeID

	copies   copyDetector
	handover handover
	scratch  []byte // reused to encode topic records

	// owed lists, by hash, the messages of earlier connections for which no PUBACK was sent. The broker has to
	// redeliver them.
	owed map[uint64][]*entry
	// topics maps the hash of a topic to the hash of its last message.
	topics     map[uint64]uint64
	topicsFile *os.File // nil unless Remember was called

	conn   uint64      // number of the current connection or attempt, starting at 1
	client paho.Client // nil if there is no connection
	full   bool        // the queue has overflowed, so the next connection must wait for room

	acks   []func()      // writes that wait for the acker goroutine
	acking bool          // the acker is working through a list that it has taken from acks
	toAck  chan struct{} // wakes the acker; has capacity 1
	idle   sync.Cond     // signalled when the acker has finished a list

	stats Stats

	connected time.Time       // when the latest connection was established
	lifetimes []time.Duration // durations of the most recent connections that count in Stats.Fights
}

// New returns a subscription to topic filters.
func New(cfg Config, filters []string, now func() time.Time, r *rand.Rand) (*Source, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if len(filters) == 0 {
		return nil, errors.New("mqtt: no topics to subscribe to")
	}

	s := &Source{
		Queue:   source.NewQueue("mqtt"),
		cfg:     cfg,
		filters: filters,
		now:     now,
		rand:    r,
		entries: map[uint16]*entry{},
		topics:  map[uint64]uint64{},
		toAck:   make(chan struct{}, 1),
	}
	s.Bytes = maxQueueBytes
	s.Messages = maxQueueMessages
	s.idle.L = &s.mu
	s.mayReuseIDs.Store(true)
	s.copies.possible = overlap(filters)
	return s, nil
}

// acker sends the queued acknowledgements until stop is closed. It has its own goroutine because paho writes them one
// by one and may block for write_timeout, which neither Ack nor the message handler may do.
func (s *Source) acker(stop <-chan struct{}) {
	for {
		select {
		case <-s.toAck:
		case <-stop:
			return
		}

		s.mu.Lock()
		acks := s.acks
		s.acks = nil
		s.acking = true
		s.mu.Unlock()

		for _, ack := range acks {
			ack()
		}

		s.mu.Lock()
		s.acking = false
		s.idle.Broadcast()
		s.mu.Unlock()
	}
}

// flush waits until the acker has sent all acknowledgements. It needs no timeout, because paho gives up after
// write_timeout.
func (s *Source) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.acks) > 0 || s.acking {
		s.idle.Wait()
	}
}

// receive queues a message, unless it is a duplicate. It returns false if the queue has no room for a QoS 1 message.
// The caller must then close the connection, so that the broker redelivers it.
func (s *Source) receive(conn uint64, m paho.Message) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if conn != s.conn {
		return true // This is a late message of a closed connection. The broker will redeliver it.
	}

	topic := xxh3.HashString(m.Topic())
	hash := xxh3.Hash(m.Payload()) ^ topic

	// Each subscription brings the retained messages again. One that has been seen is not a second reading.
	if m.Retained() && (s.topics[topic] == hash || s.receipts.isLastStored(topic, hash)) {
		s.noteLastMessage(topic, hash)
		s.stats.Retained++
		if s.Known != nil && !marker.Is(m.Topic(), m.Payload()) {
			s.Known(m.Topic())
		}
		s.acknowledge(m.Ack)
		return true
	}

	msg := source.Message{Topic: m.Topic(), Payload: m.Payload(), At: s.now(), Retained: m.Retained()}
	if m.Qos() > 0 {
		if e := s.findRedelivered(m, hash); e != nil {
			s.stats.Redelivered++
			e.conn = conn
			// If the first delivery is still on its way to the disk, Ack must use this connection. Otherwise the
			// message is already stored.
			if e.doneAt.IsZero() {
				e.ack = m.Ack
			} else {
				// The previous process may have been killed before it could record this retained message.
				if _, ok := s.topics[topic]; m.Retained() && !ok {
					s.noteLastMessage(topic, hash)
					s.addTopics(appendTopic(nil, topic, hash))
				}
				e.ackSent = true
				s.acknowledge(m.Ack) // The first acknowledgement was lost.
			}
			return true
		}

		if s.Full() {
			s.full = true
			return false
		}

		s.observePacketID(m.MessageID())
		e := &entry{id: m.MessageID(), hash: hash, topic: topic, conn: conn, ack: m.Ack}
		msg.Mark = e
		s.entries[m.MessageID()] = e

		if s.copies.possible {
			if of := s.copies.original(m, hash, msg.At); of != nil {
				s.addCopy(of, e)
				return true
			}
			s.copies.expect(e, m.Topic(), s.filters, msg.At)
		}
	} else if s.Full() {
		s.stats.Overflow++
		return true
	}

	if e, _ := msg.Mark.(*entry); s.isHandoverCopy(m.Topic(), hash, e, msg.At) {
		return true
	}

	s.stats.AtMostOnce = s.stats.AtMostOnce || (m.Qos() == 0 && !m.Retained())
	s.stats.Received++
	s.noteLastMessage(topic, hash)
	s.Add(msg)
	return true
}

// addCopy makes e a copy of another message. It is acknowledged with its original, or at once if that is already done.
func (s *Source) addCopy(of, e *entry) {
	s.stats.Copies++
	if of.doneAt.IsZero() {
		of.copies = append(of.copies, e)
		return
	}
	s.markDone(e)
}

// forgetConfirmed forgets the messages whose acknowledgement the broker has read. Their packet IDs are free.
func (s *Source) forgetConfirmed(ids []uint16) {
	s.mu.Lock()

	defer s.mu.Unlock()
	for _, id := range ids {
		if e := s.entries[id]; e != nil && e.ackSent && !e.doneAt.IsZero() {
			delete(s.entries, id)
			s.freeID = id
			// The next process judges by consecutive receipts whether the broker counts up (see countsUp). If the
			// very first receipt stayed the only one, that process would trust it without evidence, so void it.
			if e.receipt == 1 {
				s.voidReceipt(e)
			}
		}
	}
}

// observePacketID learns from the ID of a new message how the broker assigns IDs. A broker that takes the lowest free
// ID never chooses one above freeID.
func (s *Source) observePacketID(id uint16) {
	if s.freeID == 0 {
		return
	}

	s.risingIDs++
	if id <= s.freeID {
		s.risingIDs = 0
		s.sawReuse = true
	} else if s.risingIDs >= minRisingIDs {
		s.sawReuse = false
	}
	s.freeID = 0
	s.mayReuseIDs.Store(s.risingIDs < minRisingIDs)
}

// noteLastMessage remembers the hash of a topic's last message, for up to maxTopics topics.
func (s *Source) noteLastMessage(topic, hash uint64) {
	if s.receipts != nil {
		delete(s.receipts.lastStored, uint16(topic))
	}
	if _, ok := s.topics[topic]; ok || len(s.topics) < maxTopics {
		s.topics[topic] = hash
	} else {
		s.stats.Forgotten = true
	}
}

// findRedelivered returns the entry of which m is a redelivery, or nil. That is normally the entry with the same packet
// ID. Some brokers assign new IDs after a restart, so an equal message that was never acknowledged also matches. In
// that case each entry matches only once, so two equal messages need two redeliveries.
func (s *Source) findRedelivered(m paho.Message, hash uint64) *entry {
	if !m.Duplicate() {
		return nil
	}

	if e := s.entries[m.MessageID()]; e != nil && uint32(e.hash) == uint32(hash) {
		return e
	}

	for list := s.owed[hash]; len(list) > 0; list = s.owed[hash] {
		e := list[0]
		s.owed[hash] = list[1:]
		if e.conn == s.conn || e.ackSent { // It has been redelivered under its own ID.
			continue
		}

		if s.entries[e.id] == e {
			delete(s.entries, e.id)
		}
		e.id = m.MessageID()
		s.entries[e.id] = e
		return e
	}
	return nil
}

// acknowledge hands an acknowledgement to the acker. The caller holds mu.
func (s *Source) acknowledge(ack func()) {
	s.acks = append(s.acks, ack)
	signal(s.toAck)
}

func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// forgetBefore forgets the messages of the connections before conn. It is called when the broker has started a new
// session, in which packet IDs start over.
func (s *Source) forgetBefore(conn uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for id, e := range s.entries {
		if e.conn < conn {
			delete(s.entries, id)
		}
	}

	s.owed = nil
	s.freeID = 0
	s.resetReceipts(conn)
}

// waitDrained waits until the queue is half empty, if it was full.
func (s *Source) waitDrained(ctx context.Context) error {
	s.mu.Lock()
	full := s.full
	s.mu.Unlock()
	if !full {
		return nil
	}

	select {
	case <-s.Room():
	case <-ctx.Done():
		return ctx.Err()
	}

	s.mu.Lock()
	s.full = false
	s.mu.Unlock()
	return nil
}

// ackedKept is how many acknowledged messages are remembered, in case the acknowledgement was lost: more than a
// broker has in flight, and more than have a receipt.
const ackedKept = receiptsKept + 1024

// keepAcked remembers an acknowledged message, and forgets the oldest one if there are more than ackedKept.
func (s *Source) keepAcked(e *entry) {
	if len(s.acked) < ackedKept {
		s.acked = append(s.acked, e)
		return
	}

	old := s.acked[s.oldestAcked]
	if s.entries[old.id] == old && old != e {
		delete(s.entries, old.id)
	}
	s.acked[s.oldestAcked] = e
	s.oldestAcked = (s.oldestAcked + 1) % ackedKept
}

// Ack acknowledges messages on the connection that last delivered them. It does not wait for the network. A message of
// a closed connection is acknowledged when the broker redelivers it.
func (s *Source) Ack(msgs []source.Message) {
	s.Queue.Ack(msgs)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.prolongHandover(len(msgs))

	s.scratch = s.scratch[:0]
	for i := range msgs {
		e, _ := msgs[i].Mark.(*entry)
		if e == nil {
			continue
		}
		if msgs[i].Retained {
			s.scratch = appendTopic(s.scratch, xxh3.HashString(msgs[i].Topic), e.hash)
		}

		s.stats.Acked++
		s.markDone(e)
		for _, c := range e.copies {
			s.markDone(c)
		}
		e.copies = nil
		msgs[i].Mark = nil
	}

	s.addTopics(s.scratch)
	if len(s.acks) > 0 {
		signal(s.toAck)
	}
}

// markDone marks a message as done, and queues its acknowledgement if it came on the current connection. The caller
// holds mu.
func (s *Source) markDone(e *entry) {
	e.doneAt = s.now()
	if e.conn == s.conn && e.ack != nil {
		s.acks = append(s.acks, e.ack)
		e.ackSent = true
		signal(s.toAck)
	}
	// The closure references the whole message, and the entry is kept for a while.
	e.ack = nil
	s.keepAcked(e)
}

// Fought reports whether another client with the same ID seems to be taking over the connections.
func (st *Stats) Fought() bool { return st.Fights >= minFights && st.Period == 0 }

// Stats returns the current state and counters.
func (s *Source) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()

	st := s.stats
	if st.Connected && s.now().Sub(s.connected) > 2*s.cfg.MaxBackoff {
		st.Fights = 0
		st.Period = 0
	}
	st.Queued = s.Queue.Status().Waiting
	st.ClientID = s.cfg.ClientID
	return st
}
