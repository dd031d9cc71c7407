package notify_test

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/alert"
)

// inspecting forwards to a broker. It shows each PUBLISH to admit first, and disconnects unless that returns true.
func inspecting(t *testing.T, broker *devservices.Broker, admit func(*packets.PublishPacket) bool) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })

	forward := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", broker.Addr)
		if err != nil {
			return
		}
		defer server.Close()
		go func() { _, _ = io.Copy(client, server) }() // it ends with the connection
		for {
			p, err := packets.ReadPacket(client)
			publish, isPublish := p.(*packets.PublishPacket)
			if err != nil || (isPublish && !admit(publish)) || p.Write(server) != nil {
				return
			}
		}
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go forward(client)
		}
	}()
	return l.Addr().String()
}

func receiverAt(address string) string {
	return fmt.Sprintf(`[{name: horn, url: "mqtt://%s", topic: "alerts/{site}/{freezer}", payload: "{{ .Status }}"}]`, address)
}

func TestAnAlertOutlastsADenialAndRepeatsNoOther(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker, long := devservices.Mosquitto(t), strings.Repeat("x", 200)
	var denied atomic.Int64
	w := newWorld(t, receiverAt(inspecting(t, broker, func(p *packets.PublishPacket) bool {
		return !strings.HasSuffix(p.TopicName, long) || denied.Add(1) > 4 // more than one attempt of the receiver
	})))
	expect := subscribe(t, broker.URL)
	w.leads(func() {
		w.turns(alert.Firing, "a", long)
		expect("a firing", long+" firing")
		w.turns(alert.Resolved, long)
		expect(long + " resolved")
	})
}

func TestManyOversizedAlertsBlockNoOther(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker, long := devservices.Mosquitto(t), strings.Repeat("x", 200)
	w := newWorld(t, receiverAt(inspecting(t, broker, func(p *packets.PublishPacket) bool {
		return len(p.TopicName) < len(long)
	})))
	expect := subscribe(t, broker.URL)
	var oversized []string
	for n := range 150 { // more than one attempt has
		oversized = append(oversized, fmt.Sprintf("%s%03d", long, n))
	}
	w.leads(func() {
		w.turns(alert.Firing, append(oversized, "a")...)
		expect("a firing")
	})
}

func TestASlowBrokerGetsEachAlertOnce(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker := devservices.Mosquitto(t)
	var published atomic.Int64
	w := newWorld(t, receiverAt(inspecting(t, broker, func(*packets.PublishPacket) bool {
		if published.Add(1) == 1 {
			time.Sleep(12 * time.Second) // longer than a write or a connection may take
		}
		return true
	})))
	expect := subscribe(t, broker.URL)
	w.leads(func() {
		w.turns(alert.Firing, "a")
		w.turns(alert.Resolved, "a")
		expect("a firing", "a resolved")
	})
	if n := published.Load(); n != 2 {
		t.Errorf("the broker got %d messages", n)
	}
}
