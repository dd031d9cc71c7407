// Package topics decides which rows of a table become messages on the topics that its options declare.
//
// A message can be a command to a device, which leads to three rules:
//
//   - A command never follows a newer one on its topic. A command that would is *stale*, and is dropped.
//   - The rows of jobs, such as backfills and imports, are not published, except to correct a retained message.
//   - A topic whose newest command was not published is reported as *unsent*, until `sinks sync` or a newer command
//     settles it.
//
// The package does not know how a message is delivered. That is the job of a Transport.
package topics

import (
	"context"
	"math"
	"slices"
	"time"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/internal/condition"
	"signalbox/sinks"
	"signalbox/sinks/commands"
	"signalbox/sinks/row"
)

// Options are the options of a table that concern one sink.
type Options struct {
	Template  string // the template of the table's topics; empty if it has none
	Payload   string // the column that is the message; empty for the whole row as JSON
	Retain    bool
	IsCommand bool          // a payload must never follow a newer one
	MaxAge    time.Duration // older rows are dropped; 0 means no limit

	// ReportsFirst reports the command of a job as unsent even if its topic is not known to have had a command before.
	ReportsFirst bool
}

// Template gives each row its topic.
type Template struct {
	Columns []string                                    // the columns of the placeholders
	Topic   func(b *sinks.Batch, i int) (string, error) // an error refuses the row
}

// Transport is the part of a sink that knows its protocol.
type Transport interface {
	// Options returns a table's options for this sink. The Template is empty if the table has no topics in it.
	Options(*sinks.Table) Options
	// Parse parses an Options.Template.
	Parse(template string) (Template, error)
	// CanCoincide reports whether two templates can give the same topic.
	CanCoincide(a, b string) bool
	// Connection returns a number that changes whenever the receiver may have lost its retained messages.
	Connection() uint64
	// IsSettled reports whether an earlier attempt of the current write has delivered the message, or had it refused.
	IsSettled(*Message) bool
	// WasLeftWaiting reports whether an earlier leader has gone on without a table's rows for one topic, and they have
	// not all been written since.
	WasLeftWaiting(table, topic string) bool
	// Deliver sends the messages that are not settled, in order.
	Deliver(context.Context, []Message) error
}

// Terms are the words that conditions use for one kind of sink.
type Terms struct {
	Sink                     string // the name of the sink
	Protocol                 string // where rows are published to, such as "MQTT"
	Topic                    string // the word for a topic, such as "URL"
	MaxAgeOption, LateOption string // the names of table options
}

// Message is the payload of a row on its topic.
type Message struct {
	Table, Topic string
	ID           [16]byte // the row's ID
	Payload      []byte   // nil clears a retained topic
	Retain       bool
	Expires      int64 // when the message becomes too old, in µs; 0 means never

	// Change identifies the change of the row, to tell equal payloads in one write apart, as in ON, OFF, ON.
	Change string
	// Batch and Row locate the row. If IsWritten is false, the row was looked up in memory or in the store, or the
	// message clears its topic. Only Batch.Table may be used then.
	Batch *sinks.Batch
	Row   int

	// Refused is set by a Transport whose receiver has said that it will never accept the message.
	Refused bool
}

// IsWritten reports whether the message is the payload of a row that was passed to the current write.
func (m *Message) IsWritten() bool { return m.Payload != nil && m.Batch.Revisions != nil }

// Tracker tracks the newest row of each topic of one sink. Any goroutine may call Dropped and Conditions. The sink must
// serialize all other calls, and may set the exported fields only between calls.
type Tracker struct {
	Node commands.Node
	// Rows returns the rows that a table has in memory; see sinks.NewestKeeper. It may be nil.
	Rows func(table string) engine.Changes

	transport Transport
	terms     Terms

	declared map[string]*tableTopics  // by table name
	orders   map[orderKey]*topicOrder // several tables may share one

	history history
	dropped droppedRows
}

// NewTracker returns a Tracker whose Node is NoNode.
func NewTracker(transport Transport, terms Terms) *Tracker {
	return &Tracker{Node: NoNode{}, transport: transport, terms: terms,
		declared: map[string]*tableTopics{}, orders: map[orderKey]*topicOrder{}}
}

// BeginTerm forgets the state of all topics, because another leader may have published to them.
func (s *Tracker) BeginTerm() {
	clear(s.declared)
	clear(s.orders)
}

// Conditions reports the rows that were dropped, and a search for newer rows that has failed.
func (s *Tracker) Conditions() []condition.Condition {
	return slices.Concat(s.history.conditions(s.terms), s.dropped.conditions(s.terms))
}

// TimeIn returns the value of a time column in row i, or the start if the column is a window. If the value is NULL or
// the column is missing, it returns math.MinInt64 and false.
func TimeIn(b *sinks.Batch, column string, i int) (time int64, known bool) {
	d := row.Cell(b.Rows, b.Rows.Schema.Ordinal(column), i)
	if len(d.L) > 0 { // a window
		d = d.L[0]
	}
	if d.Null {
		return math.MinInt64, false
	}
	return d.I, true
}

// NoNode stands in for a node in programs that use the sink by itself.
type NoNode struct{}

func (NoNode) Now() time.Time                                                  { return time.Now() }
func (NoNode) Tables() []engine.TableInfo                                      { return nil }
func (NoNode) Unsent() map[string]commands.Unsent                              { return nil }
func (NoNode) RecordUnsent(context.Context, []commands.Unsent, []string) error { return nil }
func (NoNode) EndsLostEpisode(*alert.Transition) bool                          { return false }
