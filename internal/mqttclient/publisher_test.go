package mqttclient

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/eclipse/paho.mqtt.golang/packets"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/internal/condition"
)

func publisherTo(t *testing.T, url string) *Publisher {
	p := NewPublisher(func() (*Options, error) {
		return &Options{Brokers: []string{url}, ConnectTimeout: time.Minute, WriteTimeout: time.Minute}, nil
	}, 20, 20)
	t.Cleanup(p.Close)
	return p
}

// restartWith gives the broker a file, "acl" or "more.conf".
func restartWith(t *testing.T, b *devservices.Broker, file, text string) {
	b.Stop()
	if err := os.WriteFile(filepath.Join(b.Dir, file), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	b.Start()
}

// messages reads TOPIC=SIZE.
func messages(text string) (list []Message) {
	for word := range strings.FieldsSeq(text) {
		m, size := Message{Owner: "fans"}, 0
		_, _ = fmt.Sscanf(strings.Replace(word, "=", " ", 1), "%s %d", &m.Topic, &size) // the tests are well formed
		m.Payload = make([]byte, size)
		list = append(list, m)
	}
	return list
}

func refusedIn(list []Message) string {
	var words []string
	for _, m := range list {
		if m.Refused != nil {
			words = append(words, fmt.Sprint(m.Topic, "=", len(m.Payload)))
		}
	}
	return strings.Join(words, " ")
}

func TestAnOversizedMessageBlocksNoOther(t *testing.T) {
	suite.Part(t, "mqtt")
	broker := devservices.Mosquitto(t)
	restartWith(t, broker, "more.conf", "max_packet_size 1000\n")
	device, err := publisherTo(t, broker.URL).Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	heard := make(chan string, 100)
	device.Subscribe("#", 1, func(_ paho.Client, m paho.Message) { heard <- fmt.Sprint(m.Topic(), "=", len(m.Payload())) }).Wait()
	for _, c := range []struct{ sent, refused, heard string }{
		{"a=1 b=2000 a=2 b=3 b=3000 c=500", "b=2000 b=3000", "a=1 a=2 b=3 c=500"},
		{"b=2000 c=2000 d=900 a=1", "b=2000 c=2000", "a=1 d=900"}, // before the broker has accepted anything
		{"b=2000 b=3", "b=2000", "b=3"},
		{"a=1 b=2000 c=2000 d=500", "b=2000 c=2000", "a=1 d=500"}, // one control serves both
		{"a=1 b=2000 b=2100 b=3", "b=2000 b=2100", "a=1 b=3"},
		{"b=2000 b=1900 b=1800 b=300 b=200", "b=2000 b=1900 b=1800", "b=300 b=200"},
		{"b=2000 c=1900 c=2100 c=300", "b=2000 c=1900 c=2100", "c=300"},
	} {
		p, list := publisherTo(t, broker.URL), messages(c.sent+" end=0")
		if err := errors.Join(p.Publish(t.Context(), list[:len(list)-1], Pace{}),
			p.Publish(t.Context(), list[len(list)-1:], Pace{})); err != nil {
			t.Fatalf("%s: %v", c.sent, err)
		}
		var got []string
		for word := <-heard; word != "end=0"; word = <-heard {
			got = append(got, word)
		}
		if refusedIn(list) != c.refused || strings.Join(got, " ") != c.heard {
			t.Errorf("%s: refused %q, heard %q", c.sent, refusedIn(list), got)
		}
		again, losses := messages("b=2000"), p.Losses()
		if err := p.Publish(t.Context(), again, Pace{}); err != nil || again[0].Refused == nil || p.Losses() != losses {
			t.Errorf("%s: the refused message was tried again: %v", c.sent, err)
		}
	}
}

// cutting forwards to a broker, and closes the connection of whoever sends certain packets.
func cutting(t *testing.T, target string, cuts func(packets.ControlPacket) bool) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	forward := func(client net.Conn) {
		defer client.Close()
		broker, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		defer broker.Close()
		go func() { _, _ = io.Copy(client, broker) }() // it ends with the connection
		for {
			if p, err := packets.ReadPacket(client); err != nil || cuts(p) || p.Write(broker) != nil {
				return
			}
		}
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go forward(client)
		}
	}()
	return "tcp://" + l.Addr().String()
}

func TestOtherDisconnectionsRefuseNothing(t *testing.T) {
	suite.Part(t, "mqtt")
	broker := devservices.Mosquitto(t)
	forbidden := func(p packets.ControlPacket) bool {
		publish, ok := p.(*packets.PublishPacket)
		return ok && strings.HasPrefix(publish.TopicName, "no/")
	}
	flapping := func(p packets.ControlPacket) bool {
		_, isRoundTrip := p.(*packets.UnsubscribePacket)
		return isRoundTrip || forbidden(p)
	}
	for _, c := range []struct {
		what, sent string
		cuts       func(packets.ControlPacket) bool
	}{
		{"all topics are forbidden", "no/a=500 no/b=400 no/a=1", forbidden},
		{"they are no longer allowed", "a=1 no/a=500 no/b=1", forbidden},
		{"no other message is waiting", "a=1 no/a=500", forbidden},
		{"one topic is forbidden", "a=500 no/a=400 b=1", forbidden},
		{"a small message", "a=1 no/a=100 b=1", forbidden},
		{"no connection lasts", "a=1 no/a=500 b=1", flapping},
	} {
		list := messages(c.sent)
		err := publisherTo(t, cutting(t, broker.Addr, c.cuts)).Publish(t.Context(), list, Pace{})
		if !errors.Is(err, errLost) || refusedIn(list) != "" {
			t.Errorf("%s: refused %q, error %v", c.what, refusedIn(list), err)
		}
	}
}

// A broker that denies everything for a while looks like one with a size limit, wherever the denial ends.
func TestADenialThatEndsRefusesNothing(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker := devservices.Mosquitto(t)
	for _, sent := range []string{"b=500", "b=500 c=1", "b=500 b=1", "b=500 b=600 b=400 b=1"} {
		for denied := range int64(strikes + 6) {
			var publishes, lastOnB atomic.Int64
			p := publisherTo(t, cutting(t, broker.Addr, func(p packets.ControlPacket) bool {
				publish, ok := p.(*packets.PublishPacket)
				if !ok || publish.TopicName == "a" {
					return false
				}
				isDenied := publishes.Add(1) <= denied
				if !isDenied && publish.TopicName == "b" {
					lastOnB.Store(int64(len(publish.Payload)))
				}
				return isDenied
			}))

			list := messages("a=1 " + sent)
			err := p.Publish(t.Context(), list, Pace{})
			for retries := 0; err != nil && retries < strikes+6; retries++ {
				err = p.Publish(t.Context(), list, Pace{})
			}
			if err != nil || refusedIn(list) != "" {
				t.Fatalf("%s with %d denied: refused %q, error %v", sent, denied, refusedIn(list), err)
			}

			if last := fmt.Sprint("b=", lastOnB.Load()); !strings.HasSuffix(strings.TrimSuffix(sent, " c=1"), last) {
				t.Errorf("%s with %d denied: the topic ends with %s", sent, denied, last)
			}
		}
	}
}

func TestAnOversizedMessageIsRefusedOnceAnotherIsWaiting(t *testing.T) {
	suite.Part(t, "mqtt")
	broker := devservices.Mosquitto(t)
	restartWith(t, broker, "more.conf", "max_packet_size 1000\n")
	p, list := publisherTo(t, broker.URL), messages("a=1 b=2000 c=500")
	if err := p.Publish(t.Context(), list[:2], Pace{}); !errors.Is(err, ErrEachTime) {
		t.Fatalf("alone: refused %q, error %v", refusedIn(list), err)
	}
	if err := p.Publish(t.Context(), list, Pace{}); err != nil || refusedIn(list) != "b=2000" {
		t.Fatalf("with another: refused %q, error %v", refusedIn(list), err)
	}
}

// sampled publishes one message as a sample, and returns the codes of the conditions afterwards.
func sampled(t *testing.T, p *Publisher) string {
	t.Helper()
	p.echo.owner("fans").sampled = time.Time{}
	list := []Message{{Topic: "cmnd/a", Payload: []byte("ON"), Owner: "fans", Confirm: true}}
	if err := p.Publish(t.Context(), list, Pace{}); err != nil {
		t.Fatal(err)
	}
	p.AwaitSample(t.Context())
	var codes []string
	for _, c := range p.Conditions() {
		if codes = append(codes, string(c.Code)); !strings.Contains(c.Message, "cmnd/a") {
			t.Errorf("%q does not name the topic", c.Message)
		}
	}
	return strings.Join(codes, " ")
}

func TestADeniedPublishIsReportedUntilItIsAllowed(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker := devservices.Mosquitto(t)
	restartWith(t, broker, "more.conf", "max_queued_messages 1000\n") // with 0, mosquitto also disconnects
	p := publisherTo(t, broker.URL)
	right := ""
	for _, step := range []struct{ right, want string }{
		{"write", "publish_unconfirmed"},
		{"write", "publish_unconfirmed"}, // a login that may only write never notifies
		{"readwrite", ""},
		{"read", "publish_unconfirmed"},
		{"read", "publish_denied publish_unconfirmed"},
		{"readwrite", "publish_denied"},
	} {
		if step.right != right {
			right = step.right
			p.Close()
			restartWith(t, broker, "acl", "topic "+right+" cmnd/#\n")
		}
		if got := sampled(t, p); got != step.want {
			t.Errorf("with the right to %s: %q, want %q", step.right, got, step.want)
		}
	}
	p.echo.owners["fans"].loss.at = time.Now().Add(-condition.AlertFor)
	if got := sampled(t, p); got != "" {
		t.Errorf("an hour later: %s", got)
	}
}

func TestABrokerThatDisconnectsOnASubscriptionGetsItsMessages(t *testing.T) {
	suite.Part(t, "mqtt")
	p := publisherTo(t, cutting(t, devservices.Mosquitto(t).Addr, func(p packets.ControlPacket) bool {
		_, subscribes := p.(*packets.SubscribePacket)
		return subscribes
	}))
	if got := sampled(t, p); got != "publish_unconfirmed" {
		t.Error(got)
	}
	p.Close()
	losses := p.Losses()
	if sampled(t, p); p.Losses() != losses {
		t.Error("it has subscribed again")
	}
}

func TestALostConnectionCountsOnce(t *testing.T) {
	suite.Part(t, "mqtt")
	p := publisherTo(t, cutting(t, devservices.Mosquitto(t).Addr, func(p packets.ControlPacket) bool {
		_, isRoundTrip := p.(*packets.UnsubscribePacket)
		return isRoundTrip
	}))
	c, err := p.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	if c.roundTrip(t.Context()) == nil {
		t.Fatal("the connection was not cut")
	}
	<-c.lost
	noticed := p.Losses()
	p.Close()
	if noticed != 1 || p.Losses() != 1 {
		t.Errorf("%d losses before Close and %d after it, want 1", noticed, p.Losses())
	}
}

func TestSkipRetainedLeavesRetainedMessagesAlone(t *testing.T) {
	suite.Part(t, "mqtt")
	p := publisherTo(t, devservices.Mosquitto(t).URL)
	retained := func(topic, payload string) Message {
		return Message{Topic: topic, Payload: []byte(payload), Retain: true}
	}
	ours := []Message{retained("a", "ours"), retained("b", "ours")}
	if err := errors.Join(p.Publish(t.Context(), []Message{retained("a", "theirs")}, Pace{}),
		p.SkipRetained(t.Context(), ours), p.Publish(t.Context(), ours, Pace{})); err != nil {
		t.Fatal(err)
	}
	heard := make(chan string, 2)
	p.conn.Subscribe("#", 1, func(_ paho.Client, m paho.Message) { heard <- m.Topic() + "=" + string(m.Payload()) })
	if got := slices.Sorted(slices.Values([]string{<-heard, <-heard})); fmt.Sprint(got) != "[a=theirs b=ours]" {
		t.Error(got)
	}
}

func TestADenialThatEndsTheConnectionIsReported(t *testing.T) {
	suite.Part(t, "mqtt")
	broker := devservices.Mosquitto(t)
	restartWith(t, broker, "acl", "topic read cmnd/#\n")
	p := publisherTo(t, broker.URL)
	list := []Message{{Topic: "cmnd/a", Payload: []byte("ON"), Owner: "fans", Confirm: true}}
	err := p.Publish(t.Context(), list, Pace{})
	if p.AwaitSample(t.Context()); err == nil && len(p.Conditions()) == 0 {
		t.Error("it counts as delivered")
	}
}

func TestAnAcknowledgementCountsAfterTheConnectionHasEnded(t *testing.T) {
	suite.Part(t, "mqtt")
	p, list := publisherTo(t, devservices.Mosquitto(t).URL), messages("a=1 b=1")
	c, err := p.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	acknowledged := c.launch(&list[0])
	acknowledged.token.Wait()
	p.Close()
	if err := p.awaitAck(t.Context(), acknowledged); err != nil {
		t.Errorf("the message would be repeated: %v", err)
	}
	if p.awaitAck(t.Context(), c.launch(&list[1])) == nil {
		t.Error("a message without a connection counts as sent")
	}
}

func TestTablesThatPublishTogetherAreAllSampled(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker := devservices.Mosquitto(t)
	restartWith(t, broker, "acl", "topic write #\n")
	p := publisherTo(t, broker.URL)
	for _, table := range []string{"fans", "pumps"} {
		list := []Message{{Topic: table, Payload: []byte("ON"), Owner: table, Confirm: true}}
		if err := p.Publish(t.Context(), list, Pace{}); err != nil {
			t.Fatal(err)
		}
	}
	p.AwaitSample(t.Context())
	if got := p.Conditions(); len(got) != 2 {
		t.Errorf("got %v", got)
	}
}
