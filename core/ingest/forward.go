package ingest

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/coder/websocket"

	"signalbox/core/fsm"
	"signalbox/internal/panics"
	"signalbox/raftstore"
)

// ForwardPath is where a node accepts items from other nodes. It is served only on the peer channel of the port.
const ForwardPath = "/forward"

// Bounds of a forwarding connection.
const (
	maxForwardBytes = 8 << 20
	dialTimeout     = 3 * time.Second
	answerTimeout   = 30 * time.Second // after this long, the leader counts as unreachable, whatever Raft says
)

// request and answer are the messages between a follower and the leader. They are encoded with encoding/gob.
type request struct {
	ID    uint64
	Items []fsm.Item
}

type answer struct {
	ID      uint64
	Results []fsm.Result
	Outcome int // an index into outcomes
	Reason  string
}

// outcomes lists the ways in which a request can end, from best to worst.
var outcomes = [...]error{nil, ErrNoLeader, ErrOverloaded, ErrIndeterminate}

// add records the outcome of one item. The request gets the worst outcome of its items, so if that of any item is
// unknown, all are sent again.
func (a *answer) add(err error) {
	n := 3 // ErrIndeterminate
	switch {
	case err == nil:
		return
	case errors.Is(err, raftstore.ErrNotLeader), errors.Is(err, ErrNoLeader):
		n = 1
	case errors.Is(err, ErrOverloaded):
		n = 2
	}
	if n > a.Outcome {
		a.Outcome, a.Reason = n, err.Error()
	}
}

func (a *answer) err() error {
	if a.Outcome == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", outcomes[min(a.Outcome, len(outcomes)-1)], a.Reason)
}

// Forwarder sends items to the leader over one ordered connection.
type Forwarder struct {
	client *http.Client
	mu     sync.Mutex
	link   *link
}

// NewForwarder returns a forwarder; client is for the channel between nodes.
func NewForwarder(client *http.Client) *Forwarder { return &Forwarder{client: client} }

// link is one connection to one leader. Only one goroutine sends.
type link struct {
	addr string
	conn *websocket.Conn
	out  *gob.Encoder
	in   *gob.Decoder

	mu      sync.Mutex
	next    uint64             // the ID of the last request
	pending map[uint64]pending // by request ID
	dead    bool
}

// pending is a request that waits for its answer.
type pending struct {
	done  func([]fsm.Result, error)
	alarm *time.Timer
}

// Send implements Remote.
func (f *Forwarder) Send(addr string, items []fsm.Item, done func([]fsm.Result, error)) {
	l, err := f.connect(addr)
	if err != nil {
		done(nil, fmt.Errorf("%w: %v", ErrNoLeader, err))
		return
	}
	l.send(items, done)
}

// Follow implements Remote. It fails the unanswered requests to any node other than addr. A frozen or unreachable
// leader neither answers nor closes the connection, and the agents of its followers must not wait for it.
func (f *Forwarder) Follow(addr string) {
	f.mu.Lock()
	l := f.link
	f.mu.Unlock()
	if l != nil && l.addr != addr {
		l.fail(errors.New("it does not lead any more"))
	}
}

// connect returns the link to addr. If there is no working one, it replaces the current link.
func (f *Forwarder) connect(addr string) (*link, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.link != nil && f.link.addr == addr && !f.link.isDead() {
		return f.link, nil
	}
	if f.link != nil {
		f.link.fail(errors.New("the leader changed"))
	}

	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()
	conn, _, err := websocket.Dial(ctx, "http://"+addr+ForwardPath, &websocket.DialOptions{HTTPClient: f.client})
	if err != nil {
		return nil, err
	}

	l := &link{addr: addr, conn: conn, pending: map[uint64]pending{}}
	l.out, l.in = coders(context.Background(), conn)
	go l.read()
	f.link = l
	return l, nil
}

func coders(ctx context.Context, conn *websocket.Conn) (*gob.Encoder, *gob.Decoder) {
	c := websocket.NetConn(ctx, conn, websocket.MessageBinary)
	conn.SetReadLimit(maxForwardBytes)
	return gob.NewEncoder(c), gob.NewDecoder(c)
}

// Close ends the connection.
func (f *Forwarder) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.link != nil {
		f.link.fail(errClosed)
	}
}

func (l *link) isDead() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dead
}

func (l *link) send(items []fsm.Item, done func([]fsm.Result, error)) {
	l.mu.Lock()
	if l.dead {
		l.mu.Unlock()
		done(nil, fmt.Errorf("%w: connection to %s is gone", ErrNoLeader, l.addr))
		return
	}

	l.next++
	r := request{l.next, items}
	l.pending[r.ID] = pending{done, time.AfterFunc(answerTimeout, func() {
		l.fail(fmt.Errorf("no answer within %s", answerTimeout))
	})}
	l.mu.Unlock()

	if err := l.out.Encode(&r); err != nil {
		l.fail(err)
	}
}

// fail closes the link, and answers all pending requests with ErrIndeterminate, because they may have been committed.
func (l *link) fail(err error) {
	l.mu.Lock()
	l.dead = true
	given := l.pending
	l.pending = map[uint64]pending{}
	l.mu.Unlock()

	_ = l.conn.CloseNow()
	for _, p := range given {
		p.alarm.Stop()
		p.done(nil, fmt.Errorf("%w: forwarded to %s: %v", ErrIndeterminate, l.addr, err))
	}
}

func (l *link) read() {
	for {
		var a answer
		if err := l.in.Decode(&a); err != nil {
			l.fail(err)
			return
		}

		l.mu.Lock()
		p, waits := l.pending[a.ID]
		delete(l.pending, a.ID)
		l.mu.Unlock()
		if waits {
			p.alarm.Stop()
			p.done(a.Results, a.err())
		}
	}
}

// ForwardHandler accepts items from other nodes, and proposes them if this node is the leader.
func (p *Proposer) ForwardHandler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, err := websocket.Accept(w, r, nil)
		if err != nil {
			return
		}
		defer conn.CloseNow()

		out, in := coders(p.ctx, conn)
		var mu sync.Mutex
		reply := func(a *answer) {
			defer panics.From(r.Context()).Recover("a forwarded request", nil) // the other node times out and retries
			mu.Lock()
			defer mu.Unlock()
			if out.Encode(a) != nil {
				_ = conn.CloseNow() // the other node sends again
			}
		}

		for {
			var r request
			if in.Decode(&r) != nil {
				return
			}
			p.takeForwarded(&r, reply)
		}
	})
}

// takeForwarded queues the items of a request, and calls reply once all of them have a result.
func (p *Proposer) takeForwarded(r *request, reply func(*answer)) {
	a := &answer{ID: r.ID, Results: make([]fsm.Result, len(r.Items))}
	if !p.opts.Log.Ready() || len(r.Items) == 0 {
		a.add(raftstore.ErrNotLeader)
		reply(a)
		return
	}

	var mu sync.Mutex
	left := len(r.Items)

	// Lock once for all items, so that the group which the other node has gathered stays in one entry.
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, it := range r.Items {
		done := func(res fsm.Result, err error) {
			mu.Lock()
			defer mu.Unlock()
			a.Results[i] = res
			a.add(err)
			left--
			if left == 0 {
				go reply(a) // done must not block
			}
		}
		if err := p.enqueue(queuedItem{item: it, done: done, forwarded: true}); err != nil {
			done(fsm.Result{}, err)
		}
	}
}
