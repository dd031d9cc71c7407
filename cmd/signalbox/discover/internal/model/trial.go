package model

import (
	"fmt"
	"time"

	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/edge/decode"
	"signalbox/engine/column"
	"signalbox/internal/wording"
)

// Loss is a value that no mapping reads.
type Loss struct {
	Topic, Key, Value string // the topic, field and value of the first occurrence
	Count             int
	Reason            decode.Reason // why the message was rejected, if it was
}

// WholeMessage is the Loss.Key of a rejected message.
const WholeMessage = "the whole message"

// NotInSchema is the Loss.Value of protobuf fields that the schema lacks.
const NotInSchema = "(not in the .proto file)"

func (l Loss) String() string {
	topic := prose.Clean(l.Topic, 60)
	if l.Key == WholeMessage {
		return fmt.Sprintf("the mapping rejects %s, for example on topic `%s`, because %s",
			wording.Count(l.Count, "message"), topic, ExplainFault(l.Reason, prose.Clean(l.Value, 200)))
	}
	if l.Value == NotInSchema {
		return fmt.Sprintf("a field on topic `%s` that your .proto file does not define (update that file first)",
			topic)
	}
	return fmt.Sprintf("field `%s` on topic `%[3]s` (e.g. `%[2]s`, seen %[4]s)",
		prose.Clean(l.Key, 40), prose.Clean(l.Value, 40), topic, wording.Count(l.Count, "time"))
}

// Trial is the output of the agent's decoder for the messages.
type Trial struct {
	Batches  []*column.Batch // in the order of the messages, for each stream and chunk
	At       []time.Time     // the time of receipt of each batch
	Losses   []Loss
	Faults   []decode.Fault
	Divided  []float64 // the divisors in the mappings
	Switches string    // the paths of the columns in which 1 is true
	Paths    string    // the paths of times and columns whose values the readings may not contain verbatim
}

// Unread describes messages that get no mapping.
type Unread struct {
	Topic, Why string
	Messages   int
	Wanted     bool // they may hold readings
}
