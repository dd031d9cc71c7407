package mqttclient

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
)

const (
	// topicsPerSubscribe is the most topics that AWS IoT accepts in one SUBSCRIBE packet.
	topicsPerSubscribe = 8
	// subscriptionFailed is the return code in a SUBACK packet for a refused subscription.
	subscriptionFailed = 0x80
)

// errUnreadable says that the login may not subscribe to a topic.
var errUnreadable = errors.New("the broker refuses the subscription")

// Retained returns which of a few topics have a retained message. It subscribes to them, and gives the broker up to
// wait to send the messages.
func (c *Conn) Retained(ctx context.Context, wait time.Duration, topics ...string) (map[string]bool, error) {
	var mu sync.Mutex
	found := map[string]bool{}
	all := make(chan struct{})
	receive := func(_ paho.Client, m paho.Message) {
		mu.Lock()
		defer mu.Unlock()
		if !found[m.Topic()] && m.Retained() {
			found[m.Topic()] = true
			if len(found) == len(topics) {
				close(all)
			}
		}
	}

	var tokens []*paho.SubscribeToken
	for part := range slices.Chunk(topics, topicsPerSubscribe) {
		filters := map[string]byte{}
		for _, topic := range part {
			filters[topic] = qosAtLeastOnce
		}
		tokens = append(tokens, c.SubscribeMultiple(filters, receive).(*paho.SubscribeToken))
		defer c.Unsubscribe(part...)
	}

	for _, token := range tokens {
		if err := c.Await(ctx, token); err != nil {
			return nil, err
		}
		if slices.Contains(slices.Collect(maps.Values(token.Result())), subscriptionFailed) {
			return nil, errUnreadable
		}
	}

	// The round trip lets the messages that are already on their way arrive.
	c.pause(ctx, wait, all)
	err := c.roundTrip(ctx)

	mu.Lock()
	defer mu.Unlock()
	return maps.Clone(found), err
}

// retainedWait is how long a broker may take to send a retained message after it has acknowledged the subscription.
const retainedWait = 200 * time.Millisecond

// SkipRetained marks each message of a short list as Done if its topic has a retained message. If the login may not
// read the topics, it marks none.
func (p *Publisher) SkipRetained(ctx context.Context, list []Message) error {
	p.AwaitSample(ctx) // a sample may be subscribed to one of the topics
	c, err := p.Connect(ctx)
	if err != nil {
		return err
	}

	// Leave out the topics that are so long or deep that the broker might disconnect on them.
	var topics []string
	for i := range list {
		if !p.oversize.isSuspect(&Message{Topic: list[i].Topic}) {
			topics = append(topics, list[i].Topic)
		}
	}
	p.echo.release(topics)

	if len(topics) > 0 && !time.Now().Before(p.echo.paused) {
		found, _ := c.Retained(ctx, retainedWait, topics...) // after an error, the topics that were not found are published
		for i := range list {
			list[i].Done = found[list[i].Topic]
		}
	}
	return ctx.Err()
}

// Witness detects that a broker has lost its retained messages, by watching one retained message that nobody else
// writes. That any other topic is empty is no evidence, because a device may clear a command that it has executed. A
// Witness is safe for concurrent use.
type Witness struct {
	mu      sync.Mutex
	topic   string // the topic on which the message was found, or "" if none is being watched
	checked *Conn  // the connection on which the message was last looked for
	lost    bool   // a loss was detected, and TakeLoss has not reported it yet
}

// Watch starts watching the retained message on a topic, if it can be read back. It does nothing if that topic is
// already watched.
func (w *Witness) Watch(ctx context.Context, c *Conn, topic string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.topic == topic {
		return nil
	}

	found, err := c.Retained(ctx, retainedWait, topic)
	if found[topic] {
		w.topic = topic
		w.checked = c
	}
	return err
}

// Check looks for the watched message once per connection. Call it before each write of that message, because a write
// would hide a loss.
func (w *Witness) Check(ctx context.Context, c *Conn) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.topic == "" || w.checked == c {
		return nil
	}

	found, err := c.Retained(ctx, time.Second, w.topic)
	if err != nil && !errors.Is(err, errUnreadable) {
		return err
	}

	w.checked = c
	if !found[w.topic] {
		w.lost = w.lost || err == nil
		w.topic = ""
	}
	return nil
}

// IsWatching reports whether the message was there when it was last looked for.
func (w *Witness) IsWatching() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.topic != ""
}

// TakeLoss reports whether a loss was detected since the last call.
func (w *Witness) TakeLoss() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	lost := w.lost
	w.lost = false
	return lost
}
