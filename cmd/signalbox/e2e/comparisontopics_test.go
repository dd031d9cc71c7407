package e2e

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"

	devservices "signalbox/deploy/dev"
)

// greenhouseSite has devices that follow command and alert topics. Their broker restarts, and denies everything for a
// while.
func greenhouseSite(s *site) {
	s.gatesOutputs = true
	s.upgradeStep = strings.NewReplacer("temperatures OPTIONS (", "temperatures OPTIONS (controls 'temperature', ",
		"heating OPTIONS (", "heating OPTIONS (controls 'mode', ")
	s.startCore("", "", "gateway")
	s.each(func(d *deployment) {
		d.write("site/signs.yaml", strings.ReplaceAll(d.read("site/signs.yaml"), "BROKER", d.gate.addr))
	})
	s.run("declaring the signs", "apply", "site/signs.yaml")

	readings := 0
	measure := func(bay string, age time.Duration, celsius int) {
		s.send("gateway", "air/"+bay, fields{"ts": time.Now().Add(-age), "celsius": celsius})
		readings++
		s.await("SELECT count(*) = %d FROM air", readings)
	}
	devices := func(when string) []observation {
		return []observation{received("vents "+when, "vent/"), received("signs "+when, "sign/"),
			shown("displays "+when, "display/"), retainedPayloads("retained displays "+when, "display/#")}
	}

	// The late reading must not open the vent again.
	measure("b1", 0, 30)
	measure("b1", 0, 22)
	measure("b1", 10*time.Minute, 31)
	measure("b2", 0, 40)
	s.send("gateway", "soil/b1", fields{"ts": time.Now(), "moisture": 10})
	s.awaitReceived("sign/b2", "firing")
	s.awaitReceived("valve/b1", "WATER")
	s.awaitSinks()

	// The valve has watered, and clears its command.
	s.each(func(d *deployment) { await(d.t, d.consumer.client.Publish("valve/b1", 1, true, "")) })
	s.compare(devices("at first")...)

	s.upgrade()
	measure("b1", 5*time.Minute, 32)
	measure("b2", 0, 20)
	measure("b1", 0, 41)
	s.awaitReceived("sign/b1", "firing")
	s.compare(devices("after the upgrade")...)
	greenhouseHeating(s)

	s.each((*deployment).restartEmptyBroker)
	s.awaitRetained("gauge/b1")
	s.awaitRetained("display/b1")
	s.compare(append(devices("after a restart of the broker"), received("valves", "valve/"),
		retainedPayloads("retained gauges", "gauge/#"))...)
	s.run("leaving the valve as it is", "sinks", "dismiss", "mqtt")

	// The name of this bay makes its messages longer than all before.
	s.each(func(d *deployment) { d.gate.denies.Store(true) })
	measure("b10", 0, 42)
	s.sleep(10 * time.Second)
	s.each(func(d *deployment) { d.gate.denies.Store(false) })
	s.awaitReceived("vent/b10", "OPEN")
	measure("b10", 0, 21)
	s.awaitReceived("vent/b10", "CLOSE")
	s.awaitRetained("display/b10")
	s.compare(devices("after a denial")...)
}

// greenhouseHeating has a thermostat that gets commands from a table that waits, and from one that does not.
func greenhouseHeating(s *site) {
	outside := func(int) { s.send("gateway", "office/porch", fields{"ts": time.Now(), "celsius": 5}) }
	s.during(time.Second, outside, func() {
		for n, celsius := range []int{17, 21} {
			now := time.Now()
			s.send("gateway", "office/desk", fields{"ts": now, "celsius": celsius})
			s.send("gateway", "office/desk", fields{"ts": now.Add(time.Millisecond), "celsius": celsius + 1})
			s.await("SELECT count(*) = %d FROM heating WHERE id = 'desk'", n+1)
		}
	})
	s.awaitSinks()
	s.compare(received("thermostat", "thermostat/desk"))
}

// received observes the sequence of payloads on each topic with a prefix. A repeat is a difference.
func received(name, prefix string) observation {
	return observation{name, func(_ context.Context, d *deployment) (any, error) {
		return d.consumer.sequences(prefix, slices.Clone), nil
	}}
}

// shown is received for retained states, which are published again after each reconnection. Such repeats count once.
func shown(name, prefix string) observation {
	withoutRepeats := func(payloads []string) []string { return slices.Compact(slices.Clone(payloads)) }
	return observation{name, func(_ context.Context, d *deployment) (any, error) {
		return d.consumer.sequences(prefix, withoutRepeats), nil
	}}
}

// sequences returns a line for each topic. It is a list, because a further topic is a difference.
func (s *subscriber) sequences(prefix string, reduce func([]string) []string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	lines := []string{}
	for _, topic := range slices.Sorted(maps.Keys(s.payloads)) {
		if strings.HasPrefix(topic, prefix) {
			lines = append(lines, topic+" "+strings.Join(reduce(s.payloads[topic]), " "))
		}
	}
	return lines
}

// retainedPayloads observes what a device gets that connects now.
func retainedPayloads(name, filter string) observation {
	return observation{name, func(ctx context.Context, d *deployment) (any, error) {
		messages, err := d.retained(ctx, filter)
		lines := []string{}
		for _, topic := range slices.Sorted(maps.Keys(messages)) {
			lines = append(lines, topic+" "+string(messages[topic]))
		}
		return lines, err
	}}
}

// awaitReceived waits for a message that every build must publish.
func (s *site) awaitReceived(topic, payload string) {
	s.t.Helper()
	s.each(func(d *deployment) {
		eventually(d.t, payload+" on "+topic+" from the "+d.label+" build", func(context.Context) error {
			d.consumer.mu.Lock()
			defer d.consumer.mu.Unlock()
			if !slices.Contains(d.consumer.payloads[topic], payload) {
				return errors.New("it has not arrived")
			}
			return nil
		})
	})
}

// awaitRetained waits for a message that every build must retain.
func (s *site) awaitRetained(topic string) {
	s.t.Helper()
	s.each(func(d *deployment) {
		eventually(d.t, "a retained message on "+topic+" from the "+d.label+" build", func(ctx context.Context) error {
			messages, err := d.retained(ctx, topic)
			if err == nil && len(messages) == 0 {
				return errors.New("there is none")
			}
			return err
		})
	})
}

// restartEmptyBroker restarts the broker of the outputs without its retained messages. The devices reconnect before
// the node does, so that they miss nothing.
func (d *deployment) restartEmptyBroker() {
	d.gate.closed.Store(true)
	d.outputs.Stop()
	if err := os.RemoveAll(filepath.Join(d.outputs.Dir, "data")); err != nil {
		d.t.Fatal(err)
	}
	d.outputs.Start()
	d.consumer.follow(d.t, d.outputs)
	d.gate.closed.Store(false)
}

// brokerGate is a proxy between a node and the broker of its outputs.
type brokerGate struct {
	addr   string
	closed atomic.Bool // it takes no new connections
	denies atomic.Bool // it disconnects on every message, as a broker of MQTT 3.1.1 may with a wrong policy
}

func newBrokerGate(t *testing.T, broker *devservices.Broker) *brokerGate {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })

	g := &brokerGate{addr: l.Addr().String()}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go g.forward(client, broker.Addr)
		}
	}()
	return g
}

func (g *brokerGate) forward(client net.Conn, target string) {
	defer client.Close()
	broker, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer broker.Close()
	if g.closed.Load() {
		return
	}

	go func() {
		_, _ = io.Copy(client, broker) // it ends with either connection
		client.Close()
	}()
	for {
		packet, err := packets.ReadPacket(client)
		_, isPublish := packet.(*packets.PublishPacket)
		if err != nil || (isPublish && g.denies.Load()) || packet.Write(broker) != nil {
			return
		}
	}
}
