package mqttclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/suite"
)

// hosted is a broker for one client, with the limits that AWS IoT documents. The zero value has none.
type hosted struct {
	perSecond      int  // further messages of a connection are discarded without an answer
	connectsSlowly bool // it closes a connection that comes within a second of the last one
	maxTopic       int  // it disconnects on a longer topic

	mu            sync.Mutex
	startsLate    bool // a subscription misses the first message
	stallsAfter   int  // so many messages, it acknowledges no more on that connection; 0 = never
	refuses       bool // subscriptions get the code 0x80
	connected     time.Time
	delivered     []string // topics
	discarded     int
	subscriptions int
}

func (h *hosted) set(change func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
}

func (h *hosted) publisher(t *testing.T, maxRate int) *Publisher {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go h.serve(conn)
		}
	}()

	p := NewPublisher(func() (*Options, error) {
		return &Options{Brokers: []string{"tcp://" + l.Addr().String()}, ConnectTimeout: time.Minute,
			WriteTimeout: time.Minute, AckTimeout: 2 * time.Second, MaxRate: maxRate}, nil
	}, 20, 1000)
	t.Cleanup(p.Close)
	return p
}

// hostedSession is the state of one connection.
type hostedSession struct {
	isStalled bool
	taken     []time.Time
	started   map[string]bool // by subscribed topic
}

func (h *hosted) serve(conn net.Conn) {
	defer conn.Close()
	session := &hostedSession{started: map[string]bool{}}
	for {
		packet, err := packets.ReadPacket(conn)
		if err != nil {
			return
		}
		answers, isOpen := h.answer(session, packet)
		if !isOpen {
			return
		}
		for _, answer := range answers {
			_ = answer.Write(conn) // the next read fails too
		}
	}
}

func (h *hosted) answer(session *hostedSession, packet packets.ControlPacket) (_ []packets.ControlPacket, isOpen bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch p := packet.(type) {
	case *packets.ConnectPacket:
		if h.connectsSlowly && time.Since(h.connected) < time.Second {
			return nil, false
		}
		h.connected = time.Now()
		return []packets.ControlPacket{packets.NewControlPacket(packets.Connack)}, true

	case *packets.SubscribePacket:
		h.subscriptions++
		ack := packets.NewControlPacket(packets.Suback).(*packets.SubackPacket)
		ack.MessageID = p.MessageID
		ack.ReturnCodes = []byte{subscriptionFailed}
		if !h.refuses {
			ack.ReturnCodes = []byte{0}
			session.started[p.Topics[0]] = !h.startsLate
		}
		return []packets.ControlPacket{ack}, true

	case *packets.UnsubscribePacket:
		delete(session.started, p.Topics[0])
		ack := packets.NewControlPacket(packets.Unsuback).(*packets.UnsubackPacket)
		ack.MessageID = p.MessageID
		return []packets.ControlPacket{ack}, true

	case *packets.PublishPacket:
		if h.maxTopic > 0 && len(p.TopicName) > h.maxTopic {
			return nil, false
		}
		return h.publish(session, p), true
	}
	return nil, true
}

func (h *hosted) publish(session *hostedSession, p *packets.PublishPacket) []packets.ControlPacket {
	session.taken = slices.DeleteFunc(session.taken, func(at time.Time) bool { return time.Since(at) >= time.Second })
	if h.stallsAfter > 0 && len(h.delivered) == h.stallsAfter {
		h.stallsAfter = 0
		session.isStalled = true
	}
	if session.isStalled || (h.perSecond > 0 && len(session.taken) >= h.perSecond) {
		h.discarded++
		return nil
	}
	session.taken = append(session.taken, time.Now())
	h.delivered = append(h.delivered, p.TopicName)

	ack := packets.NewControlPacket(packets.Puback).(*packets.PubackPacket)
	ack.MessageID = p.MessageID
	answers := []packets.ControlPacket{ack}
	if hasStarted, isSubscribed := session.started[p.TopicName]; hasStarted {
		answers = append(answers, p.Copy())
	} else if isSubscribed {
		session.started[p.TopicName] = true
	}
	return answers
}

func burst(n int) (list []Message) {
	for i := range n {
		list = append(list, Message{Topic: fmt.Sprint("cmnd/", i), Payload: []byte("ON"), Owner: "fans"})
	}
	return list
}

func reported(p *Publisher) string {
	var lines []string
	for _, c := range append(p.Conditions(), p.RateAdvice("max_rate")...) {
		lines = append(lines, fmt.Sprint(c.Code, ": ", c.Message))
	}
	return strings.Join(lines, "\n")
}

func TestABacklogDrainsUnderARateLimit(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker := &hosted{perSecond: 100, connectsSlowly: true}
	p, list := broker.publisher(t, 0), burst(550)

	// Without pacing, each attempt would deliver 100 messages.
	for attempt := 1; ; attempt++ {
		err := p.Publish(t.Context(), list, Pace{Adaptive: true})
		if err == nil {
			break
		}
		if !errors.Is(err, ErrPartial) || !errors.Is(err, ErrNoAck) || attempt == 5 {
			t.Fatalf("attempt %d, with %d pending: %v", attempt, countPending(list), err)
		}
	}

	broker.set(func() {
		if got := slices.Compact(slices.Sorted(slices.Values(broker.delivered))); len(got) != len(list) {
			t.Errorf("%d of %d messages arrived", len(got), len(list))
		}
	})
	if !strings.Contains(reported(p), "set max_rate to") {
		t.Errorf("no advice: %q", reported(p))
	}
}

// A receiver is patient, and publishes its alerts in lists. The first message that the broker ignores may begin one.
func TestAPatientPublisherLearnsALimitQuickly(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	p := (&hosted{perSecond: 20}).publisher(t, 0)
	options, _ := p.options()
	options.WriteTimeout = 2 * time.Second
	options.AckTimeout = time.Hour
	p.options = func() (*Options, error) { return options, nil }

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	stalls := 0
	for list := range slices.Chunk(burst(100), 20) {
		for err := p.Publish(ctx, list, Pace{}); err != nil; err = p.Publish(ctx, list, Pace{}) {
			stalls++
			if !errors.Is(err, ErrNoAck) || stalls > 3 {
				t.Fatalf("stall %d, with the limit %d: %v", stalls, p.rate.limit(), err)
			}
		}
	}
}

func TestMaxRateAvoidsTheLimit(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker := &hosted{perSecond: 100}
	err := broker.publisher(t, 40).Publish(t.Context(), burst(130), Pace{Adaptive: true})
	broker.set(func() {
		if err != nil || broker.discarded > 0 || len(broker.delivered) != 130 {
			t.Errorf("%d delivered, %d discarded, error %v", len(broker.delivered), broker.discarded, err)
		}
	})
}

func TestOneStallIsNoRateLimit(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	p, list := (&hosted{stallsAfter: 15}).publisher(t, 0), burst(30)
	if err := p.Publish(t.Context(), list, Pace{}); !errors.Is(err, ErrNoAck) {
		t.Fatal(err)
	}

	err := p.Publish(t.Context(), list, Pace{})
	if err != nil || p.rate.limit() != 0 || reported(p) != "" {
		t.Errorf("error %v, limit %d, and it reports %q", err, p.rate.limit(), reported(p))
	}
}

func TestAnOutageIsNoRateLimit(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker := devservices.Mosquitto(t)
	p := NewPublisher(func() (*Options, error) {
		return &Options{Brokers: []string{broker.URL}, ConnectTimeout: time.Minute, WriteTimeout: 2 * time.Second}, nil
	}, 20, 20)
	defer p.Close()

	p.rate.stalledAt = time.Now() // so that the next stall could show a limit
	err := p.Publish(t.Context(), burst(200), Pace{Admit: func(i int) bool {
		if i == 100 {
			broker.Pause()
		}
		return true
	}})
	if !errors.Is(err, ErrNoAck) || p.rate.limit() != 0 {
		t.Errorf("error %v, limit %d", err, p.rate.limit())
	}
}

func TestALearnedRateEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := rate{configured: 500}
		sends := func(want int) {
			t.Helper()
			began := time.Now()
			for range 10 * want {
				time.Sleep(r.reserve())
			}
			if took := time.Since(began).Round(time.Second); took != 10*time.Second {
				t.Errorf("%d messages took %s", 10*want, took)
			}
		}

		stall := func(taken int) { r.stalled(taken, func() bool { return true }) }

		stall(minBrokerRate - 1)
		stall(300)
		sends(500)
		time.Sleep(repeatedWithin)
		stall(100)
		sends(500)
		stall(15) // the broker has taken more before
		sends(80)
		stall(100)
		sends(64)

		time.Sleep(cappedFor)
		sends(500)
		stall(100) // the limit is known
		sends(80)

		r.forget() // the broker ignores one particular message
		stall(100)
		sends(500)
	})
}

func TestALongTopicBlocksNoOtherUnderAConnectionLimit(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker := &hosted{connectsSlowly: true, maxTopic: 256}
	p, list := broker.publisher(t, 0), messages("hall=2 "+strings.Repeat("x", 300)+"=2 kitchen=2")
	if err := p.Publish(t.Context(), list[:2], Pace{}); !errors.Is(err, ErrEachTime) {
		t.Fatalf("alone: %v", err)
	}

	// The strikes are kept, so that a retry costs one disconnection, besides the Close after its failure.
	losses := p.Losses()
	if err := p.Publish(t.Context(), list[:2], Pace{}); !errors.Is(err, ErrEachTime) || p.Losses()-losses > 2 {
		t.Fatalf("again: %d losses, error %v", p.Losses()-losses, err)
	}

	if err := p.Publish(t.Context(), list, Pace{}); err != nil || list[1].Refused == nil || !list[2].Done {
		t.Fatalf("with another: refused %q, error %v", refusedIn(list), err)
	}
}

// confirm publishes one message with a payload of some size, and waits for the judgement.
func confirm(t *testing.T, p *Publisher, size int, isDue bool) {
	t.Helper()
	if isDue {
		p.echo.owner("fans").sampled = time.Time{}
	}
	list := []Message{{Topic: "cmnd/a", Payload: make([]byte, size), Owner: "fans", Confirm: true}}
	if err := p.Publish(t.Context(), list, Pace{}); err != nil {
		t.Fatal(err)
	}
	p.AwaitSample(t.Context())
}

func TestALateSubscriptionIsNoLoss(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker := &hosted{}
	p := broker.publisher(t, 0)
	confirm(t, p, 2, true)

	broker.set(func() { broker.startsLate = true })
	confirm(t, p, 2, true)
	p.Close() // so that two new subscriptions miss in a row
	confirm(t, p, 2, true)
	confirm(t, p, 2, false)
	if got := reported(p); got != "" || len(p.echo.subscriptions) > 0 {
		t.Errorf("%d subscriptions are left, and it reports %q", len(p.echo.subscriptions), got)
	}
}

func TestARefusedSubscriptionJudgesNothing(t *testing.T) {
	suite.Part(t, "mqtt")
	broker := &hosted{}
	p := broker.publisher(t, 0)
	confirm(t, p, 2, true)

	broker.set(func() { broker.refuses = true })
	for range 3 {
		confirm(t, p, 2, true)
	}
	for range 10 {
		confirm(t, p, 500, false)
	}
	broker.set(func() {
		if got := reported(p); got != "" || broker.subscriptions != 4 {
			t.Errorf("%d subscriptions, and it reports %q", broker.subscriptions, got)
		}
	})
}

func TestAMessageBeyondMessageSizeLimitIsReported(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker := devservices.Mosquitto(t)
	restartWith(t, broker, "more.conf", "message_size_limit 200\nmax_queued_messages 1000\n")
	p := publisherTo(t, broker.URL)
	for _, step := range []struct {
		size         int
		doubt, loses bool
	}{{10, false, false}, {200, false, false}, {500, true, false}, {10, true, false}, {500, true, true}} {
		confirm(t, p, step.size, false)
		got := reported(p)
		namesCause := strings.Contains(got, "500 bytes") && strings.Contains(got, "message_size_limit")
		if namesCause != step.doubt || strings.Contains(got, "publish_denied") != step.loses {
			t.Fatalf("after %d bytes: %q", step.size, got)
		}
	}

	restartWith(t, broker, "more.conf", "")
	p.Close()
	confirm(t, p, 500, false)
	if got := reported(p); strings.Contains(got, "publish_unconfirmed") {
		t.Errorf("without the limit: %q", got)
	}
}

func TestALargeMessageAmongOthersIsReadBack(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker := devservices.Mosquitto(t)
	restartWith(t, broker, "more.conf", "message_size_limit 1500\nmax_queued_messages 1000\n") // with 0, it also disconnects
	p, list := publisherTo(t, broker.URL), messages("a=10 b=1200 c=2000 d=10")
	list[0].Confirm = true
	for i := range list {
		list[i].ConfirmLarge = true
	}

	if err := p.Publish(t.Context(), list, Pace{}); err != nil {
		t.Fatal(err)
	}
	p.AwaitSample(t.Context())
	if got := reported(p); !strings.Contains(got, "of fans on c,") {
		t.Errorf("it reports %q", got)
	}
}

func TestABrokerWithoutRetainedMessagesIsNamed(t *testing.T) {
	suite.Part(t, "mqtt")
	broker := devservices.Mosquitto(t)
	restartWith(t, broker, "more.conf", "retain_available false\n")
	for _, sent := range []string{"state=500", "state=2"} {
		list := messages(sent)
		list[0].Retain = true
		err := publisherTo(t, broker.URL).Publish(t.Context(), list, Pace{})
		if err == nil || !strings.Contains(err.Error(), "retain_available") {
			t.Errorf("%s: %v", sent, err)
		}
	}
}
