package infer

import (
	"sync"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/edge/decode/marker"
	"signalbox/edge/recording"
)

// These are the limits of a Listener. Messages beyond them are only counted.
const (
	maxPerSender    = 200
	minPerSender    = 3 // kept even beyond softMaxMessages
	softMaxMessages = 50_000
	maxMessages     = 2 * softMaxMessages
	maxBytes        = 64 << 20
)

// Listener keeps a bounded sample of a broker's messages. It is safe for concurrent use.
type Listener struct {
	mu       sync.Mutex
	messages []recording.Message
	topics   map[string]bool
	senders  map[[2]string]int // messages by topic and record key
	heard    int
	bytes    int
}

// Add records a message. On a busy broker, only the first ones of each topic and record key are kept.
func (l *Listener) Add(m recording.Message) {
	if marker.Is(m.Topic, m.Payload) {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.topics == nil {
		l.topics = map[string]bool{}
		l.senders = map[[2]string]int{}
	}

	sender := [2]string{m.Topic, m.Key}
	n := l.senders[sender]
	l.heard++
	senderFull := n >= maxPerSender || (len(l.messages) >= softMaxMessages && n >= minPerSender)
	if senderFull || len(l.messages) >= maxMessages || l.bytes > maxBytes {
		return
	}

	l.topics[m.Topic] = true
	l.senders[sender] = n + 1
	l.messages = append(l.messages, m)
	l.bytes += len(m.Topic) + len(m.Payload)
}

// Messages returns the messages that were kept.
func (l *Listener) Messages() []recording.Message {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.messages[:len(l.messages):len(l.messages)]
}

// Heard returns the number of messages received, and the number of topics among those that were kept.
func (l *Listener) Heard() (messages, topics int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.heard, len(l.topics)
}

// maxProgressMessages limits the messages analyzed for a progress report.
const maxProgressMessages = 2000

// Streams estimates the number of streams so far.
func (l *Listener) Streams() int {
	messages := l.Messages()
	names := map[string]bool{}
	plan := NewPlan(Options{})
	messages = messages[:min(len(messages), maxProgressMessages)]
	_ = plan.draft(NewPass(Options{}), catalog.ResolveSparkplug(messages)) // only overrides can fail
	for _, t := range plan.Drafts {
		names[t.Stream] = true
	}
	return len(names)
}
