package wire

import (
	"fmt"

	"signalbox/engine/column/text"
)

// Protocol is the version of the link protocol. Raise it with any change to a field of a message, batch or frame.
// TestMessagesRoundTrip fails until you do.
//
// Agents cannot all be updated on one day. A core must therefore keep reading every protocol from firstProtocol on, and
// an agent that is turned away with GoodbyeProtocol must fall back to the previous one. For that to work, Goodbye and
// the first two fields of Hello never change.
const (
	firstProtocol = 2 // of the first release
	Protocol      = 2
)

// Misfit returns an explanation and advice for users if an agent's protocol is not supported by this core, and
// otherwise "".
func Misfit(agent string, protocol uint32) string {
	agent = text.Visible(agent)
	switch {
	case protocol < firstProtocol:
		return fmt.Sprintf(
			"the program of agent %s is too old for this core: update signalbox-edge there. Its readings wait until then", agent)
	case protocol > Protocol:
		return fmt.Sprintf(
			"this core is too old for the program of agent %s: update signalbox-core on every node. Its readings wait until then", agent)
	}
	return ""
}

// Path is where the core accepts the agent link (WebSocket, binary messages).
const Path = "/v1/agent"

// Bounds of the agent link.
const (
	MaxInFlight     = 4                          // batches sent and not yet acknowledged
	MaxMessageBytes = MaxBatchBytes + (64 << 10) // one WebSocket message
	MaxHashes       = 64                         // applied or sealed hashes in Hello and Welcome; the core keeps as many per agent
	MaxTextBytes    = 1 << 10                    // a text for users, such as a reason
)

// MaxResentInFlight replaces MaxInFlight while an agent resends to a restored core that gives this much credit. Those
// batches are immutable and mostly tiny, so they cannot be merged as a backlog is.
const MaxResentInFlight = MaxHashes

// Message is one message of the agent link: *Hello, *Welcome, *BatchMessage, *Ack, *Expect, *Conflict, *Heartbeat,
// *SlowDown, *Redirect, *Goodbye, *Idle, *Report, *Fetch, *Chunk, *Estimates, *Level, *Trusted, *CABundle, *Reduction,
// *Conditions or *Merges.
type Message interface {
	Record
	kind() byte
}

// The first byte of a message. Append, never renumber.
const (
	kindHello byte = iota + 1
	kindWelcome
	kindBatch
	kindAck
	kindExpect
	kindConflict
	kindHeartbeat
	kindSlowDown
	kindRedirect
	kindGoodbye
	kindCompact // from here on only with Features.Compact
	kindShortBatch
	kindIdle
	kindReport // from here on only with Features.Fleet
	kindFetch
	kindChunk
	kindEstimates  // only after AcceptEstimates
	kindLevel      // only after AskLevel
	kindTrusted    // only after AcceptTrusted
	kindCABundle   // only after Trusted
	kindReduction  // only after AcceptReduction
	kindConditions // only after AcceptConditions
	kindMerges     // only after AskMerges
)

// SeqHash names a batch by sequence and content.
type SeqHash struct {
	Seq  uint64
	Hash Hash
}

// Hello is the agent's first message on a connection. An agent gets a new epoch if it sends epoch 0, as a new spool
// does, or a new Install, as it does after a conflict.
type Hello struct {
	Protocol   uint32
	Agent      string
	Install    [16]byte // random, made once per spool directory
	Session    [16]byte // random, made once per process; two live sessions of one agent reveal a cloned device
	Generation uint64   // the latest generation that has welcomed this agent, or 0

	Epoch   uint64
	Applied uint64    // the highest acknowledged sequence number of Epoch
	NextSeq uint64    // the first sequence number that the agent has not sealed yet
	Sealed  []SeqHash // the sealed, unacknowledged batches, oldest first

	Version string // of the agent's program, for display
	Other   []byte // the undecoded bytes after Agent, if Protocol is not this program's
}

// Welcome answers Hello. When Epoch differs from the Hello's, the agent numbers
// its batches from Applied+1 in the new epoch, after dropping every sealed batch whose hash is in Hashes.
type Welcome struct {
	Generation uint64 // when the cluster was created or last restored, in Unix seconds
	Epoch      uint64
	Applied    uint64 // the highest applied sequence number of Epoch

	PrevEpoch uint64    // the epoch that Hashes belong to; it equals Epoch if nothing has changed
	Prev      uint64    // the highest applied sequence number of PrevEpoch
	Hashes    []SeqHash // the last applied batches of PrevEpoch, oldest first

	// These let the agent work out what a restored core lacks.
	Readings uint64 // how many readings of this agent the cluster has
	Had      Had    // the batches that it has; any other acknowledged batch must be resent
	Seen     int64  // when it last heard from this agent in ns, or 0 if it never has
	Missing  uint64 // acknowledged readings that a restore has lost, and that the agent could not resend

	Credit uint32 // how many batches may be in flight from now on, at most MaxInFlight
	Leader string // the host:port to prefer next time, or "" for this node
	Clock  int64  // the core's time in ns, from which the agent estimates its own offset
	Clocks Clocks // the wrong device clocks that the agent has last reported
}

// BatchMessage carries one sealed batch. The agent's name is the connection's.
type BatchMessage struct {
	Epoch, Seq uint64
	First      Name   // the batch's original name if it was renumbered, and otherwise zero
	Hash       Hash   // of the canonical body
	Coding     Coding // transport coding of Payload
	Size       uint32 // bytes of the body
	Payload    []byte // aliases the message after DecodeMessage; Body undoes the coding
}

// Ack acknowledges every batch up to Applied. Those are committed and applied, and are not sent again unless the core
// is restored from a backup.
type Ack struct {
	Epoch, Applied uint64
	Credit         uint32
	Duplicates     uint64 // batches of this connection that were known already
}

// Expect answers a batch that is ahead of its turn, with the next sequence number that the core accepts. The agent
// resends everything from there on.
type Expect struct {
	Epoch, Seq uint64
	Credit     uint32
}

// Conflict says that the core has different content under Seq, or that Seq is too old for the core to know its hash.
// The batch is not acknowledged, and the agent asks for a new epoch.
type Conflict struct {
	Epoch, Seq uint64
	Reason     string
}

// Queue is how much an agent has not sent yet.
type Queue struct {
	Readings, Bytes uint64
	Oldest          int64 // the time of the oldest reading in ns, or 0 if the queue is empty
}

// NoSource returns the backlog that an agent reports if it has been unable to reach its broker or another source since
// a time, in ns. It has no readings, because the missing ones are not in the spool. An older core takes it for an empty
// backlog.
func NoSource(since int64) Queue { return Queue{Oldest: since} }

// NoSourceSince is the time that NoSource was given, or 0 for another backlog.
func (q Queue) NoSourceSince() int64 {
	if q.Readings > 0 {
		return 0
	}
	return q.Oldest
}

// Heartbeat certifies frontiers even when no batches are sent, and reports the agent's state.
type Heartbeat struct {
	Epoch     uint64
	Sent      uint64 // the highest sequence number sent; the frontiers hold once that batch is applied
	Frontiers []Frontier
	Others    int64 // the low-water mark in ns of every stream that Frontiers does not name, or 0 if it is unknown

	Live     Queue
	Backlog  Queue
	Received uint64 // readings since the agent's process started
	Rejected uint64
	Dropped  uint64
	Spool    uint8 // the percentage of the spool's quota that is used
	Clocks   Clocks

	// Agents leave the remaining fields zero. The core fills them in for the Raft log.

	// Linger (ns) is copied from the handshake, from feature level 4.
	Linger int64
	// KeepsClocks is copied from the handshake, from feature level 5. See SayKeepsClocks.
	KeepsClocks bool
	// Reduction is the last one of the connection, or nil, from feature level 6.
	Reduction *Reduction
}

// MarkSourceBehind notes that a Kafka, Kinesis or RabbitMQ source has unread messages. It uses Live.Bytes, which no
// released agent sets and older cores ignore.
func (m *Heartbeat) MarkSourceBehind() { m.Live.Bytes = 1 }

// SourceBehind reports whether MarkSourceBehind was called.
func (m *Heartbeat) SourceBehind() bool { return m.Live.Bytes != 0 }

// SlowDown asks the agent to send no batch for RetryAfter. Nothing is lost: what was not acknowledged is sent again.
type SlowDown struct {
	RetryAfter int64  // ns
	Seq        uint64 // the first sequence number that was not accepted, or 0 if all sent batches are being processed
	Reason     string
}

// Redirect names the leader; the agent reconnects there and remembers it.
type Redirect struct{ Leader string }

// GoodbyeCode says why a side closes.
type GoodbyeCode uint8

// The codes. Append, never renumber.
const (
	GoodbyeShutdown GoodbyeCode = iota // the process stops; an agent reconnects to another node
	GoodbyeProtocol                    // an unsupported version, or an invalid message
	GoodbyeFenced                      // another session of this agent took over, or the epoch is old
	GoodbyeRefused                     // identity not allowed
	GoodbyeNoLeader                    // no majority now: retry later
)

// Goodbye is the last message of a side before it closes.
type Goodbye struct {
	Code   GoodbyeCode
	Reason string
}

// messages maps each kind to a function that makes an empty message of it.
var messages = map[byte]func() Message{
	kindHello:      empty[Hello],
	kindWelcome:    empty[Welcome],
	kindBatch:      empty[BatchMessage],
	kindAck:        empty[Ack],
	kindExpect:     empty[Expect],
	kindConflict:   empty[Conflict],
	kindHeartbeat:  empty[Heartbeat],
	kindSlowDown:   empty[SlowDown],
	kindRedirect:   empty[Redirect],
	kindGoodbye:    empty[Goodbye],
	kindIdle:       empty[Idle],
	kindReport:     empty[Report],
	kindFetch:      empty[Fetch],
	kindChunk:      empty[Chunk],
	kindEstimates:  empty[Estimates],
	kindLevel:      empty[Level],
	kindTrusted:    empty[Trusted],
	kindCABundle:   empty[CABundle],
	kindReduction:  empty[Reduction],
	kindConditions: empty[Conditions],
	kindMerges:     empty[Merges],
}

func empty[T any, P interface {
	*T
	Message
}]() Message {
	return P(new(T))
}

func (*Hello) kind() byte        { return kindHello }
func (*Welcome) kind() byte      { return kindWelcome }
func (*BatchMessage) kind() byte { return kindBatch }
func (*Ack) kind() byte          { return kindAck }
func (*Expect) kind() byte       { return kindExpect }
func (*Conflict) kind() byte     { return kindConflict }
func (*Heartbeat) kind() byte    { return kindHeartbeat }
func (*SlowDown) kind() byte     { return kindSlowDown }
func (*Redirect) kind() byte     { return kindRedirect }
func (*Goodbye) kind() byte      { return kindGoodbye }

// AppendMessage appends the encoding of m to dst.
func AppendMessage(dst []byte, m Message) []byte { return AppendRecord(append(dst, m.kind()), m) }

// DecodeMessage reads one message. A BatchMessage's payload aliases src.
func DecodeMessage(src []byte) (Message, error) {
	if len(src) == 0 || len(src) > MaxMessageBytes {
		return nil, fmt.Errorf("%w: message of %d bytes, 1 to %d are allowed", errCorrupt, len(src), MaxMessageBytes)
	}

	fresh := messages[src[0]]
	if fresh == nil {
		return nil, fmt.Errorf("%w message: unknown kind %d", errCorrupt, src[0])
	}
	m := fresh()
	if err := ReadRecord(src[1:], "message", m); err != nil {
		return nil, err
	}
	return m, nil
}

func (f *Fields) hashes(hs *[]SeqHash) {
	List(f, hs, MaxHashes, "hashes", func(h *SeqHash) {
		Uint(f, &h.Seq)
		f.Fixed(h.Hash[:])
	})
}

// Fields implements Record.
func (m *Hello) Fields(f *Fields) {
	Uint(f, &m.Protocol)
	f.Text(&m.Agent, MaxNameBytes, "agent")
	if m.Protocol != Protocol {
		f.Rest(&m.Other)
		return
	}

	f.Fixed(m.Install[:])
	f.Fixed(m.Session[:])
	Uint(f, &m.Generation, &m.Epoch, &m.Applied, &m.NextSeq)
	f.hashes(&m.Sealed)
	f.Text(&m.Version, MaxTextBytes, "version")
}

// Fields implements Record.
func (m *Welcome) Fields(f *Fields) {
	Uint(f, &m.Generation, &m.Epoch, &m.Applied, &m.PrevEpoch, &m.Prev)
	f.hashes(&m.Hashes)
	Uint(f, &m.Readings, &m.Missing)
	m.Had.Fields(f)
	f.Int(&m.Seen)
	Uint(f, &m.Credit)
	f.Text(&m.Leader, MaxTextBytes, "leader")
	f.Int(&m.Clock)
	m.Clocks.Fields(f)
}

// Fields implements Record.
func (m *BatchMessage) Fields(f *Fields) {
	Uint(f, &m.Epoch, &m.Seq)
	Uint(f, &m.First.Epoch)
	if m.First.Epoch != 0 {
		Uint(f, &m.First.Seq)
	}

	Uint(f, &m.Coding)
	if m.Coding > Zstd {
		f.Fail("unknown transport coding %d", m.Coding)
	}
	Uint(f, &m.Size)
	if m.Size > MaxBatchBytes {
		f.Fail("batch of %d bytes, at most %d are allowed", m.Size, MaxBatchBytes)
	}
	f.Fixed(m.Hash[:])
	f.Rest(&m.Payload)
}

// Fields implements Record.
func (m *Ack) Fields(f *Fields) {
	Uint(f, &m.Epoch, &m.Applied, &m.Duplicates)
	Uint(f, &m.Credit)
}

// Fields implements Record.
func (m *Expect) Fields(f *Fields) {
	Uint(f, &m.Epoch, &m.Seq)
	Uint(f, &m.Credit)
}

// Fields implements Record.
func (m *Conflict) Fields(f *Fields) {
	Uint(f, &m.Epoch, &m.Seq)
	f.Text(&m.Reason, MaxTextBytes, "reason")
}

// Fields implements Record.
func (m *Heartbeat) Fields(f *Fields) {
	Uint(f, &m.Epoch, &m.Sent)
	f.frontiers(&m.Frontiers)
	f.Int(&m.Others)

	for _, q := range []*Queue{&m.Live, &m.Backlog} {
		Uint(f, &q.Readings, &q.Bytes)
		f.Int(&q.Oldest)
	}
	Uint(f, &m.Received, &m.Rejected, &m.Dropped)
	Uint(f, &m.Spool)
	m.Clocks.Fields(f)

	// The trailing fields are optional. Each is written if it, or any later one, is set.
	if f.More(m.Linger != 0 || m.KeepsClocks || m.Reduction != nil) {
		f.Int(&m.Linger)
	}
	if f.More(m.KeepsClocks || m.Reduction != nil) {
		f.Bool(&m.KeepsClocks)
	}
	if f.More(m.Reduction != nil) {
		if m.Reduction == nil {
			m.Reduction = &Reduction{}
		}
		m.Reduction.Fields(f)
	}
}

// Fields implements Record.
func (m *SlowDown) Fields(f *Fields) {
	f.Int(&m.RetryAfter)
	Uint(f, &m.Seq)
	f.Text(&m.Reason, MaxTextBytes, "reason")
}

// Fields implements Record.
func (m *Redirect) Fields(f *Fields) { f.Text(&m.Leader, MaxTextBytes, "leader") }

// Fields implements Record.
func (m *Goodbye) Fields(f *Fields) {
	Uint(f, &m.Code)
	f.Text(&m.Reason, MaxTextBytes, "reason")
}
