package mqtt

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/cmd/config"
	"signalbox/edge/source"
)

// remembering starts a source that has a folder.
func remembering(t *testing.T, addr, folder, id string, filters ...string) (*Source, func()) {
	t.Helper()
	cfg := config.Defaults[Config]()
	cfg.Brokers, cfg.ClientID, cfg.MaxBackoff = []string{addr}, id, time.Second
	s, err := New(cfg, filters, time.Now, rand.New(rand.NewPCG(1, 2)))
	if err == nil {
		err = s.Remember(filepath.Join(folder, "receipts"), new(receiptDisk).store())
	}
	if err != nil {
		t.Fatal(err)
	}
	return s, run(t, s)
}

// Topics that the configuration lost are not delivered any more.
func TestSubscriptionsFollowTheConfiguration(t *testing.T) {
	addr, _ := broker(t)
	publish := publisher(t, addr)
	folder := t.TempDir()
	for _, c := range []struct{ filters, want string }{{"hall/+/temp door", "hall/1/temp door"}, {"hall/#", "hall/1/temp"}, {"door yard/#", "door yard"}} {
		s, stop := remembering(t, addr, folder, "a", strings.Fields(c.filters)...)
		for _, topic := range []string{"hall/1/temp", "door", "yard"} {
			publish(topic, "x")
		}
		want := strings.Fields(c.want)
		var got []string
		for _, m := range take(t, s, len(want)) {
			got = append(got, m.Topic)
			s.Ack([]source.Message{m})
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s: %s, want %s", c.filters, got, want)
		}
		stop()
	}
}

// An agent with a new name goes on with the session that the broker has for it.
func TestANewNameKeepsTheSession(t *testing.T) {
	addr, _ := broker(t)
	publish := publisher(t, addr)
	folder := t.TempDir()
	_, stop := remembering(t, addr, folder, AgentID("box"), "a")
	stop()
	publish("a", "in between")
	s, stop := remembering(t, addr, folder, AgentID("kitchen"), "a")
	if got := take(t, s, 1); string(got[0].Payload) != "in between" {
		t.Error(texts(got))
	}
	stop()
	s, _ = remembering(t, addr, folder, "my own", "a")
	if id := s.Stats().ClientID; id != "my own" {
		t.Errorf("mqtt.client_id counts, but the id is %s", id)
	}
}

// A copy of the folder, with a name of its own, gives the session back to the original.
func TestACopyTakesItsOwnSession(t *testing.T) {
	addr, _ := broker(t)
	folder := t.TempDir()
	original, _ := remembering(t, addr, folder, AgentID("box"), "a")
	copied, _ := remembering(t, addr, folder, AgentID("kitchen"), "a")
	until(t, "both work", func() bool {
		return original.Stats().Connected && copied.Stats().Connected && copied.Stats().ClientID == AgentID("kitchen")
	})
}

// A broker that takes few topics in a request, and refuses some, delivers the others. The agent says which are missing.
func TestManyTopicsAndARefusal(t *testing.T) {
	b := newScript(t)
	b.refuses = "secret"
	var filters []string
	for i := range 19 {
		filters = append(filters, fmt.Sprint("t/", i))
	}
	s, _ := start(t, "tcp://"+b.ln.Addr().String(), append(filters, "secret/#")...)
	b.mu.Lock()
	defer b.mu.Unlock()
	if got := s.Stats().Refused; !slices.Equal(got, []string{"secret/#"}) || !slices.Equal(b.topics, []int{8, 8, 4}) {
		t.Errorf("refused %v, requests %v", got, b.topics)
	}
}

// A broker gives the lowest free packet id, so that equal messages, of a door without a clock, have the same. The second one is lost on
// its way and sent again. A broker that counts up is not asked after each message.
func TestAPacketIDIsUsedAgain(t *testing.T) {
	b := newScript(t)
	b.have = true
	cfg := config.Defaults[Config]()
	cfg.Brokers, cfg.ClientID, cfg.MaxBackoff = []string{"tcp://" + b.ln.Addr().String()}, "a", time.Second
	s, err := New(cfg, []string{"a"}, time.Now, rand.New(rand.NewPCG(1, 2)))
	if err != nil {
		t.Fatal(err)
	}
	s.MaxPayload = 1000
	run(t, s)
	for i := range 3 {
		b.send(1, "opened", flags{qos: 1, dup: i > 0})
		got := take(t, s, 1)
		s.Ack(got)
		until(t, "the packet id is free", func() bool { s.mu.Lock(); defer s.mu.Unlock(); return len(s.entries) == 0 })
		b.again(s)
	}
	pings := 0
	for id := range uint16(50) {
		b.send(id+2, "closed", flags{qos: 1})
		s.Ack(take(t, s, 1))
		b.acked(id + 2)
		if id == 10 {
			b.mu.Lock()
			pings = b.pings
			b.mu.Unlock()
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pings > pings+1 {
		t.Errorf("%d pings, then %d", pings, b.pings)
	}
}

func TestStoppingWhileSubscribingSendsAllAcknowledgements(t *testing.T) {
	const backlog = 500
	b := newScript(t)
	b.have, b.behind = true, true
	cfg := config.Defaults[Config]()
	cfg.Brokers, cfg.ClientID = []string{"tcp://" + b.ln.Addr().String()}, "a"
	s, err := newSource(cfg, "a")
	if err != nil {
		t.Fatal(err)
	}
	stop := launch(t, s)
	until(t, "SUBSCRIBE", func() bool { b.mu.Lock(); defer b.mu.Unlock(); return b.n > 0 })
	for id := range uint16(backlog) {
		b.send(id+1, fmt.Sprint(id), flags{qos: 1})
	}
	s.Ack(take(t, s, backlog))
	stop()

	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.acks) != backlog {
		t.Errorf("the broker has %d of %d acknowledgements", len(b.acks), backlog)
	}
}

func TestStoppingGivesUpOnAFrozenBroker(t *testing.T) {
	b := newScript(t)
	cfg := config.Defaults[Config]()
	cfg.Brokers, cfg.ClientID = []string{"tcp://" + b.ln.Addr().String()}, "a"
	cfg.KeepAlive = 2 * patience // a missed ping must not end the wait
	s, err := newSource(cfg, "a")
	if err != nil {
		t.Fatal(err)
	}
	stop := run(t, s)
	b.mu.Lock() // freezes the broker
	defer b.mu.Unlock()
	var stopped atomic.Bool
	go func() { stop(); stopped.Store(true) }()
	until(t, "the end of Run", stopped.Load)
}
