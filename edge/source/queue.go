package source

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// These are the default limits of a Queue. When it is full, its source waits or refuses messages.
const (
	MaxQueueBytes    = 16 << 20
	maxQueueMessages = 1 << 16
)

// Queue holds messages between the goroutine that reads them and the agent. A source embeds it.
type Queue struct {
	Name string
	// Hasty shortens the pause between attempts to connect. It is for sources that lose messages while disconnected.
	Hasty bool
	// Bytes and Messages are the limits. A source may replace the defaults before it starts.
	Bytes, Messages int

	// mu guards the fields below.
	mu    sync.Mutex
	list  []Message
	bytes int           // total size of list
	ready chan struct{} // signals that messages are queued; has capacity 1
	room  chan struct{} // closed when the queue is half empty again; nil if nobody waits

	taken   int           // messages that the agent has taken, and neither acknowledged nor returned
	settled chan struct{} // closed when taken reaches 0; nil if nobody waits

	status   Status
	notReady string // why the source is down; empty while it is up
	parts    map[string]*part
	failures map[string]error // by topic or part
}

// NewQueue returns an empty queue for the named source.
func NewQueue(name string) *Queue {
	return &Queue{
		Name:     name,
		Bytes:    MaxQueueBytes,
		Messages: maxQueueMessages,
		ready:    make(chan struct{}, 1),
		status:   Status{Name: name},
		notReady: errConnecting.Error(),
		parts:    map[string]*part{},
		failures: map[string]error{},
	}
}

// Offer queues all messages, or none when there is no room.
func (q *Queue) Offer(msgs ...Message) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.full() {
		return false
	}
	q.add(msgs)
	return true
}

// Full reports whether Offer would take nothing now.
func (q *Queue) Full() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.full()
}

func (q *Queue) full() bool { return q.bytes > q.Bytes || len(q.list) >= q.Messages }

// Add queues messages even if the queue is full. A source that waits for Room first exceeds the limits by at most one
// read.
func (q *Queue) Add(msgs ...Message) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.add(msgs)
}

func (q *Queue) add(msgs []Message) {
	now := time.Now()
	for i := range msgs {
		if msgs[i].At.IsZero() {
			msgs[i].At = now
		}
		q.bytes += size(&msgs[i])
		q.adjustPart(&msgs[i], 1, 1)
	}
	q.list = append(q.list, msgs...)
	q.status.Received += uint64(len(msgs))
	q.notify()
}

// Put queues messages as soon as there is room.
func (q *Queue) Put(ctx context.Context, msgs ...Message) error {
	for !q.Offer(msgs...) {
		select {
		case <-q.Room():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Room returns a channel that is closed as soon as the queue is at most half full.
func (q *Queue) Room() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.room == nil {
		q.room = make(chan struct{})
	}
	room := q.room
	q.notify()
	return room
}

func size(m *Message) int { return len(m.Topic) + len(m.Payload) + len(m.Key) }

// signal sends on a channel of capacity 1, unless a signal is already pending.
func signal(ready chan struct{}) {
	select {
	case ready <- struct{}{}:
	default:
	}
}

// notify wakes those who wait for messages or for room. It is called after each change, with mu held.
func (q *Queue) notify() {
	if len(q.list) > 0 {
		signal(q.ready)
	} else {
		q.list = nil // Release the array, which may be large.
	}
	if q.room != nil && q.bytes <= q.Bytes/2 && len(q.list) <= q.Messages/2 {
		close(q.room)
		q.room = nil
	}
}

// Ready implements Source.
func (q *Queue) Ready() <-chan struct{} { return q.ready }

// Take implements Source.
func (q *Queue) Take(buf []Message, limit, bytesLeft int) []Message {
	q.mu.Lock()
	defer q.mu.Unlock()

	n := 0
	for ; n < min(limit, len(q.list)); n++ {
		bytesLeft -= len(q.list[n].Payload)
		if bytesLeft < 0 && n > 0 {
			break
		}
		q.bytes -= size(&q.list[n])
		q.adjustPart(&q.list[n], -1, 0)
	}

	q.taken += n
	buf = append(buf, q.list[:n]...)
	clear(q.list[:n])
	q.list = q.list[n:]
	q.notify()
	return buf
}

// Return implements Source.
func (q *Queue) Return(msgs []Message) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range msgs {
		q.bytes += size(&msgs[i])
		q.adjustPart(&msgs[i], 1, 0)
	}
	q.list = append(slices.Clone(msgs), q.list...)
	q.release(len(msgs))
	q.notify()
}

// Drop removes the queued messages for which gone is true. It is for messages that the server will deliver again, for
// example because their connection is closed.
func (q *Queue) Drop(gone func(*Message) bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.list = slices.DeleteFunc(q.list, func(m Message) bool {
		if !gone(&m) {
			return false
		}
		q.bytes -= size(&m)
		q.adjustPart(&m, -1, -1)
		q.status.Received--
		return true
	})
	q.notify()
}

// Positions implements Source for a source that has no positions.
func (q *Queue) Positions([]Message) []Position { return nil }

// Ack implements Source for a source that sends no acknowledgements. A source with its own Ack must call this one too.
func (q *Queue) Ack(msgs []Message) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range msgs {
		q.adjustPart(&msgs[i], 0, -1)
	}
	q.release(len(msgs))
}

// release records that the agent has acknowledged or returned n messages. The caller holds mu.
func (q *Queue) release(n int) {
	q.taken -= n
	if q.taken == 0 && q.settled != nil {
		close(q.settled)
		q.settled = nil
	}
}

// Settled waits until the agent has acknowledged or returned every message that it has taken.
func (q *Queue) Settled(ctx context.Context) error {
	q.mu.Lock()
	if q.taken == 0 {
		q.mu.Unlock()
		return nil
	}

	if q.settled == nil {
		q.settled = make(chan struct{})
	}
	settled := q.settled
	q.mu.Unlock()

	select {
	case <-settled:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Up records that the source is connected.
func (q *Queue) Up() { q.setConnection("") }

// Down records that the source is disconnected, and why.
func (q *Queue) Down(why error) { q.setConnection(why.Error()) }

func (q *Queue) setConnection(whyDown string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.status.Connected = whyDown == ""
	q.notReady = whyDown
}

// Repeated counts messages that were dropped as duplicates.
func (q *Queue) Repeated(n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.status.Repeated += uint64(n)
}

// Refused counts a request or connection that was turned down, which its sender can see.
func (q *Queue) Refused(reason string) { q.count(&q.status.Refused, reason, 1) }

// Lost counts messages that nobody will send again.
func (q *Queue) Lost(reason string, n int) { q.count(&q.status.Lost, reason, n) }

// Gap counts an event that may have lost messages, when the server cannot say how many.
func (q *Queue) Gap(reason string) { q.count(&q.status.Gaps, reason, 1) }

// Failing records why a topic or part cannot be read, or with nil that it can. It returns the previously recorded
// error.
func (q *Queue) Failing(name string, why error) (before error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	before = q.failures[name]
	q.failures[name] = why
	if why == nil {
		delete(q.failures, name)
	}
	return before
}

func (q *Queue) count(in *map[string]uint64, reason string, n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if *in == nil {
		*in = map[string]uint64{}
	}
	(*in)[reason] += uint64(n)
}

// Status implements Source.
func (q *Queue) Status() Status {
	q.mu.Lock()
	defer q.mu.Unlock()

	s := q.status
	s.Waiting = len(q.list)
	s.Refused = maps.Clone(s.Refused)
	s.Lost = maps.Clone(s.Lost)
	s.Gaps = maps.Clone(s.Gaps)

	if q.notReady != "" {
		s.NotReady = []string{q.Name + ": " + q.notReady}
		return s
	}
	for _, name := range slices.Sorted(maps.Keys(q.failures)) {
		s.NotReady = append(s.NotReady, q.Name+": "+name+": "+q.failures[name].Error())
	}
	return s
}
