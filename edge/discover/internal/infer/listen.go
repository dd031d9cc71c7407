package infer

import (
	"sync"

	"signalbox/edge/discover/internal/catalog"
	"signalbox/edge/recording"
)

// Bounds of what a Listener keeps. What is beyond is counted.
const (
	keepOfTopic  = 200
	keepMessages = 50_000
	keepBytes    = 64 << 20
)

// Listener keeps enough of the messages of a broker to find out what they are. Safe for concurrent use.
type Listener struct {
	mu       sync.Mutex
	messages []recording.Message
	topics   map[string]bool
	senders  map[[2]string]int // messages by topic and record key
	heard    int
	bytes    int
}

// Add takes a message. Of a busy broker it keeps the first ones of each topic and record key.
func (l *Listener) Add(m recording.Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.topics == nil {
		l.topics, l.senders = map[string]bool{}, map[[2]string]int{}
	}
	sender := [2]string{m.Topic, m.Key}
	n := l.senders[sender]
	l.heard++
	if n >= keepOfTopic || len(l.messages) >= keepMessages && n >= 3 || len(l.messages) >= 2*keepMessages ||
		l.bytes > keepBytes {
		return
	}
	l.topics[m.Topic], l.senders[sender] = true, n+1
	l.messages = append(l.messages, m)
	l.bytes += len(m.Topic) + len(m.Payload)
}

// Messages returns what was kept.
func (l *Listener) Messages() []recording.Message {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.messages[:len(l.messages):len(l.messages)]
}

// Heard returns how many messages and topics there were.
func (l *Listener) Heard() (messages, topics int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.heard, len(l.topics)
}

// maxGlance bounds how many messages a progress looks at.
const maxGlance = 2000

// Streams says how many streams there seem to be so far.
func (l *Listener) Streams() int {
	messages := l.Messages()
	names := map[string]bool{}
	f := NewPlan(Options{})
	_ = f.draft(NewPass(Options{}), catalog.ResolveSparkplug(messages[:min(len(messages), maxGlance)])) // only overrides can fail
	for _, t := range f.Drafts {
		names[t.Stream] = true
	}
	return len(names)
}
