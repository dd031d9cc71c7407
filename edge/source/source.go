// Package source defines the interface between the agent and the systems that messages come from. Each system has an
// adapter, in a subpackage or in edge/source/mqtt. Only cmd imports the subpackages.
//
// A source releases a message only after Ack, and resumes after its stored positions. Positions are written in the same
// spool record as the readings, so with a system that has positions, a crash causes neither loss nor duplicates. Other
// systems guarantee less; see the package comment of each adapter. A source does not interpret or store messages.
package source

import (
	"context"
	"log/slog"
	"time"

	"signalbox/edge/spool"
)

// Message is what a source delivers.
type Message struct {
	Topic   string // the topic that mappings match
	Payload []byte
	At      time.Time // when the agent received it
	// Sent is when the upstream system got the message, in ns, or 0 if that is unknown. It becomes the time of a
	// reading that has no timestamp.
	Sent     int64
	Retained bool // an MQTT broker had kept it for new subscribers
	Mark     any  // private to the source, which reads it again in Positions and Ack

	Key            string            // the key of a Kafka or Kinesis record
	Headers        map[string]string // the headers of a Kafka or RabbitMQ record; the last of equal names wins
	SentByProducer bool              // Sent comes from the producer's clock, not from the server's
	Part           string            // the partition, shard or queue, if the source is a Reporter
	Origin         int               // index of its source in the list given to Several
	Invalid        error             // why the payload can never be read; the agent rejects the message
}

// Position says how far a source has been read.
type Position = spool.Position

// Source delivers messages to the agent. The agent works on at most one group of messages at a time. A group is what
// Take has returned, less what was put back with Return, and it ends with Ack. Queue implements every method but Run.
type Source interface {
	// Run receives messages until ctx ends, and retries by itself. It returns only permanent errors.
	Run(ctx context.Context) error

	// Ready signals that messages are queued.
	Ready() <-chan struct{}

	// Take moves queued messages to buf: at most limit, and at most size bytes unless one alone is larger.
	Take(buf []Message, limit, size int) []Message

	// Return puts back the last messages of the group.
	Return(msgs []Message)

	// Positions returns the positions after the messages, at most one per part. They are stored in the same record as
	// the readings.
	Positions(msgs []Message) []Position

	// Ack reports that messages are durable. It does not wait for the network.
	Ack(msgs []Message)

	Status() Status
}

// Responder is a Source whose senders wait for an answer.
type Responder interface {
	// Decoded reports the result of decoding a message. It is called before the message's Ack.
	Decoded(m *Message, o Outcome)
}

// Outcome counts the rows that were decoded from a message.
type Outcome struct {
	Readings, Rejected int
	Reason, Detail     string // why the first rejected row was rejected
}

// Status is the state of a source. Its counters start at zero with each process.
type Status struct {
	Name      string
	Connected bool
	Received  uint64
	Waiting   int    // messages received and not yet decoded
	Repeated  uint64 // messages dropped as duplicates

	// Refused counts, by reason, the requests and lines that were turned down. Their sender knows about it.
	Refused map[string]uint64 `json:",omitempty"`
	// Lost counts, by reason, the messages that nobody will send again.
	Lost map[string]uint64 `json:",omitempty"`

	NotReady []string `json:",omitempty"` // why some or all messages do not arrive
	NoBroker string   `json:"-"`          // the entry of NotReady that reports an unreachable MQTT broker
	Warnings []string `json:",omitempty"`

	// Gaps counts, by reason, how often an unknown number of messages may have been lost.
	Gaps map[string]uint64 `json:",omitempty"`

	// The agent fills in these two fields.
	Lag        uint64 `json:",omitempty"` // messages not yet read, in all parts
	LagSeconds uint64 `json:",omitempty"` // lag of the part that is furthest behind
}

// Env is what a source gets from the agent, in addition to its configuration.
type Env struct {
	Agent string // the agent's name
	// Positions holds the stored position of each part. A part without one starts where Config.Start says.
	Positions map[string]string
	Log       *slog.Logger

	// Look is set by commands that only observe, such as signalbox discover. The source then starts with recent
	// messages, takes none away from other consumers, and leaves nothing behind on the server.
	Look bool

	// Store writes positions to disk and waits for the fsync. It is nil if there is no disk, so call Save instead.
	Store func(positions map[string]string) error

	// Mapping returns the format and max_bytes declared for a topic. It is nil if there are no mappings, so call
	// Declared instead.
	Mapping func(topic string) (format string, maxBytes int)
}

// Save atomically stores positions that belong to no message, such as the identity of a stream or the point where
// reading began. An empty value deletes a position. No message of these parts may be waiting for its Ack.
func (e *Env) Save(positions map[string]string) error {
	if e.Store == nil {
		return nil
	}
	return e.Store(positions)
}

// Declared returns the format and max_bytes of a topic's mapping, or "" and 0 if it has none.
func (e *Env) Declared(topic string) (format string, maxBytes int) {
	if e.Mapping == nil {
		return "", 0
	}
	return e.Mapping(topic)
}

// Open creates a source that is ready to run.
type Open func(Config, Env) (Source, error)

// Kinds lists the sources that a program includes. The key is the URL scheme, with the prefix "listen " for a listening
// source.
type Kinds map[string]Open

// WriteTopic is the first topic level of lines that arrive through the InfluxDB write API. The second level is the
// database.
const WriteTopic = "influx"
