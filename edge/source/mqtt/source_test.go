package mqtt

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	mochi "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/hooks/auth"

	"signalbox/cmd/config"
	builtin "signalbox/edge/broker"
	"signalbox/edge/source"
)

// patience is how long a test waits for what has to come, on a machine that is busy with other tests.
const patience = 2 * time.Minute

// broker starts a broker on loopback; cut breaks all its connections but one client's, and says how many it had not noticed yet.
// Nobody gets a new one before meanwhile is done.
func broker(t *testing.T) (addr string, cut func(keep string, meanwhile ...func()) int) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := mochi.New(&mochi.Options{Logger: slog.New(slog.DiscardHandler)})
	if err := s.AddHook(new(auth.AllowHook), nil); err != nil {
		t.Fatal(err)
	}
	gate := &gated{Listener: ln}
	if err := s.AddListener(builtin.Listener(gate)); err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return "tcp://" + ln.Addr().String(), func(keep string, meanwhile ...func()) (open int) {
		gate.shut.Lock()
		defer gate.shut.Unlock()
		for id, c := range s.Clients.GetAll() {
			if id != keep && c.Net.Conn != nil && !c.Closed() {
				c.Net.Conn.Close()
				open++
			}
		}
		for _, do := range meanwhile {
			do()
		}
		return open
	}
}

// gated is a listener whose new connections wait while it is shut.
type gated struct {
	net.Listener
	shut sync.Mutex
}

func (g *gated) Accept() (net.Conn, error) {
	c, err := g.Listener.Accept()
	g.shut.Lock()
	defer g.shut.Unlock()
	return c, err
}

func publisher(t *testing.T, addr string) func(topic, payload string) {
	c := paho.NewClient(paho.NewClientOptions().AddBroker(addr).SetClientID("publisher"))
	if tok := c.Connect(); !tok.WaitTimeout(patience) || tok.Error() != nil {
		t.Fatal(tok.Error())
	}
	t.Cleanup(func() { c.Disconnect(50) })
	return func(topic, payload string) {
		deliver(t, c, topic, false, payload)
	}
}

// deliver publishes, and waits until the broker is through with the message. It answers first and delivers then, so a second request follows:
// a session that gets a new connection between the two would lose the message.
func deliver(t *testing.T, c paho.Client, topic string, retained bool, payload string) {
	if tok := c.Publish(topic, 1, retained, payload); !tok.WaitTimeout(patience) || tok.Error() != nil {
		t.Fatalf("publish: %v", tok.Error())
	}
	if !c.Unsubscribe("none").WaitTimeout(patience) {
		t.Fatal("the broker does not answer")
	}
}

func start(t *testing.T, addr string, filters ...string) (*Source, func()) {
	cfg := config.Defaults[Config]()
	cfg.Brokers, cfg.ClientID, cfg.MaxBackoff = []string{addr}, "agent", time.Second
	s, err := New(cfg, filters, time.Now, rand.New(rand.NewPCG(1, 2)))
	if err != nil {
		t.Fatal(err)
	}
	return s, run(t, s)
}

// run runs a source until stop.
func run(t *testing.T, s *Source) (stop func()) {
	stop = launch(t, s)
	until(t, "connected", func() bool { return s.Stats().Connected })
	return stop
}

// launch is run without waiting for the subscription.
func launch(t *testing.T, s *Source) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := s.Run(ctx); err != nil {
			t.Errorf("run: %v", err)
		}
	})
	stop = sync.OnceFunc(func() { cancel(); wg.Wait() })
	t.Cleanup(stop)
	return stop
}

func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !ok(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s: never came", what)
		}
	}
}

// take waits for n messages.
func take(t *testing.T, s *Source, n int) []source.Message {
	t.Helper()
	var out []source.Message
	until(t, fmt.Sprint(n, " messages"), func() bool {
		out = s.Take(out, n-len(out), 1<<20)
		return len(out) == n
	})
	return out
}

func texts(ms []source.Message) string {
	var s []string
	for _, m := range ms {
		s = append(s, m.Topic+"="+string(m.Payload))
	}
	return strings.Join(s, " ")
}

func TestRedeliveredMessagesAreDroppedAndAcknowledgedAnew(t *testing.T) {
	addr, cut := broker(t)
	s, stop := start(t, addr, "a/#", "b")
	publish := publisher(t, addr)
	for i := range 5 {
		publish("a/x", fmt.Sprint(i))
	}
	publish("b", "six")
	publish("c", "not ours")
	got := take(t, s, 6)
	if texts(got) != "a/x=0 a/x=1 a/x=2 a/x=3 a/x=4 b=six" {
		t.Fatal(texts(got))
	}
	s.Ack(got[:2])
	until(t, "acknowledged", func() bool { return s.Stats().Acked == 2 })
	cut("publisher")
	until(t, "connected again", func() bool { return s.Stats().Connects == 2 && s.Stats().Connected })
	until(t, "sent again", func() bool { return s.Stats().Redelivered >= 4 })
	s.Ack(got[2:]) // taken before the connection broke
	publish("a/x", "after")
	if after := take(t, s, 1); string(after[0].Payload) != "after" {
		t.Fatalf("%s", texts(after))
	} else {
		s.Ack(after)
	}
	stop()
	// A new process of the same client id gets nothing: the broker has every acknowledgement.
	again, _ := start(t, addr, "a/#", "b")
	publish("a/x", "last")
	if last := take(t, again, 1); string(last[0].Payload) != "last" {
		t.Fatalf("the broker still held %s", texts(last))
	}
}

func TestWhatWasNotAcknowledgedComesAgain(t *testing.T) {
	addr, cut := broker(t)
	s, stop := start(t, addr, "a")
	publish := publisher(t, addr)
	publish("a", "1")
	publish("a", "2")
	take(t, s, 2)
	stop()
	until(t, "the broker noticed", func() bool { return cut("publisher") == 0 })
	publish("a", "3") // while nobody is there: the session is persistent
	again, _ := start(t, addr, "a")
	got := map[string]bool{}
	for _, m := range take(t, again, 3) {
		got[string(m.Payload)] = true
	}
	if len(got) != 3 {
		t.Errorf("%v", got)
	}
}

func TestBadConfiguration(t *testing.T) {
	c := config.Defaults[Config]()
	c.Cert = "x"
	if c.Validate() == nil {
		t.Error("certificate without key")
	}
	c = config.Defaults[Config]()
	c.CA = t.TempDir() + "/none.pem"
	s, err := New(c, []string{"a"}, time.Now, rand.New(rand.NewPCG(1, 2)))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Run(context.Background()); err == nil || !strings.Contains(err.Error(), "none.pem") {
		t.Errorf("%v", err)
	}
}

// A retained message is delivered to every new subscriber: to the next process, too, for which it is not new.
func TestRetainedMessagesAreKnownToTheNextProcess(t *testing.T) {
	addr, _ := broker(t)
	c := paho.NewClient(paho.NewClientOptions().AddBroker(addr).SetClientID("keeper"))
	if tok := c.Connect(); !tok.WaitTimeout(patience) || tok.Error() != nil {
		t.Fatal(tok.Error())
	}
	defer c.Disconnect(50)
	keep := func(text string) { deliver(t, c, "a", true, text) }
	keep("old")
	path := t.TempDir() + "/receipts"
	for i, want := range []string{"old", "new", ""} {
		cfg := config.Defaults[Config]()
		cfg.Brokers, cfg.ClientID = []string{addr}, fmt.Sprint("agent", i)
		s, err := New(cfg, []string{"a"}, time.Now, rand.New(rand.NewPCG(1, 2)))
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Remember(path, new(receiptDisk).store()); err != nil {
			t.Fatal(err)
		}
		stop := run(t, s)
		if want == "" {
			until(t, "known", func() bool { return s.Stats().Retained > 0 })
		} else if got := take(t, s, 1); string(got[0].Payload) != want || !got[0].Retained {
			t.Errorf("process %d: %s, retained %v", i, texts(got), got[0].Retained)
		} else {
			s.Ack(got)
		}
		stop()
		keep("new")
	}
}

// While a listener's connection is lost the broker keeps messages for it, if it asks for that.
func TestAListenerMissesNothing(t *testing.T) {
	addr, cut := broker(t)
	publish := publisher(t, addr)
	heard := listen(t, addr)
	until(t, "the first message", func() bool { publish("a", "first"); return heard("first") })
	cut("publisher", func() { publish("a", "while it is away") }) // this broker may lose what comes while a session changes its connection
	until(t, "what came while it was away", func() bool { return heard("while it is away") })
}

// listen listens as signalbox record does, until the test ends.
func listen(t *testing.T, addr string) (heard func(text string) bool) {
	var mu sync.Mutex
	texts := map[string]bool{}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		cfg := Config{Brokers: []string{addr}, ClientID: "recorder", KeepAlive: 10 * time.Second, WriteTimeout: 10 * time.Second, MaxBackoff: time.Second}
		ended <- Listen(ctx, cfg, Listening{Filters: []string{"a"}, Keep: true, Lost: func(error) {}, Hear: func(m Heard) { mu.Lock(); defer mu.Unlock(); texts[string(m.Payload)] = true }})
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return func(text string) bool { mu.Lock(); defer mu.Unlock(); return texts[text] }
}
