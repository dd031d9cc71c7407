// Package source is the contract between the agent and the places messages
// come from. Each technology is an adapter in a package below, or edge/mqtt;
// only cmd names them.
//
// A source promises that it gives a message up only after Ack, and that it
// begins behind its positions: those are stored in the record that has the
// readings, so after a crash nothing is missing and nothing comes twice. It
// refuses to know what messages mean and how they are stored.
package source

import (
	"context"
	"log/slog"
	"time"

	"signalbox/edge/spool"
)

// Message is what a source delivers.
type Message struct {
	Topic    string // what mappings know it by
	Payload  []byte
	At       time.Time // of receipt
	Sent     int64     // ns, when the system before got it: the time of a reading that names none; 0 = it does not say
	Retained bool      // an MQTT broker had kept it for new subscribers
	Mark     any       // what its source has to know again

	Key            string            // of a Kafka or Kinesis record
	Headers        map[string]string // of a Kafka or RabbitMQ record; the last one of a name counts
	SentByProducer bool              // Sent comes from the producer's clock, not from the server's
	Part           string            // the partition, shard or queue, if the source is a Reporter
	Origin         int               // which of Several sources it comes from
	Invalid        error             // why the payload can never be read; the agent rejects the message
}

// Position says how far a source has been read.
type Position = spool.Position

// Place is where on the disk messages are: a record of the spool, or, without a number, a batch.
type Place struct{ Number, Epoch, Seq uint64 }

// Source is where messages come from. The agent has at most one group of messages in its hands: what Take returned, less what went
// back by Return, until Ack. Queue implements all but Run and Status.
type Source interface {
	// Run brings messages until ctx ends, and tries again by itself. It returns an error only for what can never work.
	Run(ctx context.Context) error
	// Ready delivers when messages are queued.
	Ready() <-chan struct{}
	// Take moves queued messages to buf: at most limit, and at most size bytes unless one alone is larger.
	Take(buf []Message, limit, size int) []Message
	// Return puts back the last messages of the group.
	Return(msgs []Message)
	// Positions are those behind the messages, at most one of each part. They go into one record with the readings.
	Positions(msgs []Message) []Position
	// Receipt says where messages will be, before they can be there. It is for a source whose system knows no positions.
	Receipt(msgs []Message, at Place)
	// Ack says that messages are on the disk. It does not wait for the network.
	Ack(msgs []Message)
	Status() Status
}

// Responder is a Source whose senders wait for an answer.
type Responder interface {
	// Decoded says what has become of a message, before its Ack.
	Decoded(m *Message, o Outcome)
}

// Outcome counts the rows that a message has become.
type Outcome struct {
	Readings, Rejected int
	Reason, Detail     string // of the first rejected row
}

// Status is how a source is doing. Counts are messages since the process started.
type Status struct {
	Name       string
	Connected  bool
	Received   uint64
	Waiting    int               // received and not yet decoded
	Repeated   uint64            // came again although they are here, and were dropped
	Refused    map[string]uint64 `json:",omitempty"` // requests and lines that were not taken, by reason: their sender knows
	Lost       map[string]uint64 `json:",omitempty"` // by reason: nobody will send them again
	NotReady   []string          `json:",omitempty"` // why messages do not come, or not all of them
	NoBroker   string            `json:"-"`          // the one of NotReady that says that the MQTT broker is away
	Warnings   []string          `json:",omitempty"`
	Gaps       map[string]uint64 `json:",omitempty"` // by reason: how often an unknown number of messages may have been lost
	Lag        uint64            `json:",omitempty"` // messages not yet read, in all parts; the agent fills it in
	LagSeconds uint64            `json:",omitempty"` // of the part that is furthest behind; the same
}

// Env is what a source gets beside its configuration.
type Env struct {
	Agent     string            // its name
	Positions map[string]string // by part, where the source begins; what has none begins where Config.Start says
	Log       *slog.Logger
	// Look says that somebody only looks, as signalbox discover does: the source begins with the newest messages, takes none away
	// from others and leaves nothing behind.
	Look bool
	// Store writes positions to disk and waits for the fsync; nil = there is no disk. Call Save.
	Store func(positions map[string]string) error
	// Mapping returns the format and max_bytes declared for a topic; nil = there are no mappings. Call Declared.
	Mapping func(topic string) (format string, maxBytes int)
}

// Save stores positions that belong to no message, all or none: the identity of a stream, and where reading began. An
// empty value deletes a position. No message of these parts may be waiting for its Ack.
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

// Open makes a source ready to run.
type Open func(Config, Env) (Source, error)

// Kinds are the sources that a program has, by the scheme of their address.
type Kinds map[string]Open

// WriteTopic is the first level of the topics of lines that come by the write API of InfluxDB; the second one is the database.
const WriteTopic = "influx"
