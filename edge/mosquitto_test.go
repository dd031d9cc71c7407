package edge

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/decode"
	"signalbox/edge/source/mqtt"
)

// mosquitto starts the real broker with its default limits (20 messages in flight). kill ends it without a word.
func mosquitto(t *testing.T, port int, settings ...string) (addr string, kill func()) {
	bin, err := exec.LookPath("mosquitto")
	if err != nil {
		if bin = "/usr/sbin/mosquitto"; func() bool { _, err := os.Stat(bin); return err != nil }() {
			if os.Getenv("CI") == "true" {
				t.Fatal("mosquitto is not installed")
			}
			t.Skip("NOT TESTED: mosquitto is not installed")
		}
	}
	conf := filepath.Join(t.TempDir(), "m.conf")
	if err := os.WriteFile(conf, []byte(fmt.Sprintf("listener %d 127.0.0.1\nallow_anonymous true\n%s\n", port, strings.Join(settings, "\n"))), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(bin, "-c", conf)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	kill = sync.OnceFunc(func() { cmd.Process.Kill(); cmd.Wait() })
	t.Cleanup(kill)
	addr = fmt.Sprintf("127.0.0.1:%d", port)
	until(t, "mosquitto listens", func() bool {
		c, err := net.DialTimeout("tcp", addr, time.Second)
		if err != nil {
			return false
		}
		c.Close()
		return true
	})
	return "tcp://" + addr, kill
}

// A broker that is killed forgets session and subscription; the agent subscribes anew and continues.
func TestRealMosquitto(t *testing.T) {
	suite.Part(t, "mqtt")
	port := devservices.FreePort(t)
	addr, kill := mosquitto(t, port)
	core := newFakeCore(t)
	cfg := testConfig(t, addr, core.addr())
	a, _ := start(t, cfg)
	for round := range 2 {
		var wg sync.WaitGroup
		for p := range 4 {
			publish := publisherNamed(t, addr, fmt.Sprintf("p%d-%d", round, p))
			wg.Go(func() {
				for i := range 250 {
					publish("lp/bus", fmt.Sprintf("bus,bus_id=B%d round=%di,v=%di %d", p, round, i, 1000+i))
				}
			})
		}
		wg.Wait()
		core.wait("a round of 1000", func() bool { return len(core.rows) == 1000*(round+1) })
		until(t, "acknowledged", func() bool { return a.Status().InFlight == 0 })
		if round == 0 {
			kill()
			until(t, "the loss noticed", func() bool { return !a.Status().Broker })
			mosquitto(t, port)
			until(t, "subscribed again", func() bool { return a.Status().Broker })
		}
	}
}

// A listener whose messages the broker kept leaves nothing there when it has ended.
func TestAListenerIsForgotten(t *testing.T) {
	suite.Part(t, "mqtt")
	addr, _ := mosquitto(t, devservices.FreePort(t))
	publish := publisherNamed(t, addr, "publisher")
	var heard sync.Map
	for _, ready := range []string{"first", "second"} {
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() {
			cfg := mqtt.Config{Brokers: []string{addr}, ClientID: "recorder", KeepAlive: 10 * time.Second, WriteTimeout: 10 * time.Second, MaxBackoff: time.Second}
			ended <- mqtt.Listen(ctx, cfg, mqtt.Listening{Filters: []string{"a"}, Keep: true, Lost: func(error) {}, Hear: func(m mqtt.Heard) { heard.Store(string(m.Payload), true) }})
		}()
		until(t, ready, func() bool { publish("a", ready); _, ok := heard.Load(ready); return ok })
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		publish("a", "between the two")
	}
	if _, ok := heard.Load("between the two"); ok {
		t.Error("the broker kept a message for a listener that had ended")
	}
}

// Topics that fit two mappings: a broker sends one copy, or one for each of them. Every message counts once, equal ones too.
func TestOverlappingTopicsCountOnce(t *testing.T) {
	suite.Part(t, "mqtt")
	for _, copies := range []bool{true, false} {
		addr, _ := mosquitto(t, devservices.FreePort(t), fmt.Sprint("allow_duplicate_messages ", copies))
		core := newFakeCore(t)
		cfg := testConfig(t, addr, core.addr())
		cfg.Mappings = []decode.Mapping{{Topic: "hall1/+/temp"}, {Topic: "+/press/+"}, {Topic: "lp/#"}}
		a, stop := start(t, cfg)
		publish := publisher(t, addr)
		for i := range 20 {
			publish("hall1/press/temp", fmt.Sprintf("bus v=%di %d", i, 1000+i))
		}
		for range 20 {
			publish("hall1/press/temp", "bus v=7i 2000")
		}
		publish("lp/end", "end v=0i 3000")
		core.wait("the last reading", func() bool {
			return slices.ContainsFunc(core.rows, func(r string) bool { return strings.HasPrefix(r, "end") })
		})
		core.set(func() {
			if len(core.rows) != 41 {
				t.Errorf("copies %t: %d readings of 41: %s", copies, len(core.rows), core.rows)
			}
		})
		until(t, "acknowledged", func() bool { return a.Status().InFlight == 0 })
		stop()
	}
}

// A node of Sparkplug B whose birth the agent has not heard is asked for one over the broker.
func TestNodesAreAskedForBirths(t *testing.T) {
	suite.Part(t, "mqtt")
	addr, _ := mosquitto(t, devservices.FreePort(t))
	publish := publisherNamed(t, addr, "node")
	ctx, stop := context.WithCancel(t.Context())
	ended, listens := make(chan error, 1), make(chan struct{}, 1)
	var asked atomic.Int32
	var quiet atomic.Bool
	go func() {
		cfg := mqtt.Config{Brokers: []string{addr}, ClientID: "commands", KeepAlive: 10 * time.Second, WriteTimeout: 10 * time.Second, MaxBackoff: time.Second}
		ended <- mqtt.Listen(ctx, cfg, mqtt.Listening{Filters: []string{"spBv1.0/g/NCMD/+", "ready"}, Lost: func(error) {}, Hear: func(m mqtt.Heard) {
			if m.Topic == "ready" {
				select {
				case listens <- struct{}{}:
				default:
				}
				return
			}
			asked.Add(1)
			quiet.CompareAndSwap(false, m.Topic == "spBv1.0/g/NCMD/quiet")
		}})
	}()
	until(t, "the node listens", func() bool { publish("ready", ""); return len(listens) > 0 })
	core := newFakeCore(t)
	cfg := testConfig(t, addr, core.addr())
	cfg.Mappings = []decode.Mapping{{Topic: "spBv1.0/g/+/n/{oven}", Format: "sparkplug", Stream: "oven", Columns: []decode.Column{{Name: "celsius", From: "$.T", Type: "DOUBLE"}}}}
	a, stopAgent := start(t, cfg)
	until(t, "a value that needs a birth", func() bool {
		if asked.Swap(0) > 0 { // metric 3 is T, a float, and now 52.5
			publish("spBv1.0/g/NBIRTH/n", "\x08\x01")
			publish("spBv1.0/g/DBIRTH/n/oven", "\x12\x0c\x0a\x01T\x10\x03\x20\x09\x65\x00\x00\x52\x42")
		}
		publish("spBv1.0/g/DDATA/n/oven", "\x12\x07\x10\x03\x65\x00\x00\x76\x42")
		return a.Status().Received > 1
	})
	if s := a.Status(); len(s.Rejected) > 0 {
		t.Errorf("%+v", s)
	}
	stopAgent()
	before := asked.Load()
	_, stopAgent = start(t, cfg)
	until(t, "a node that says nothing is asked by the next process", func() bool { return asked.Load() > before })
	stopAgent()
	cfg.DataDir, cfg.Mappings[0].Nodes = t.TempDir(), []string{"g/quiet"}
	start(t, cfg)
	until(t, "a node of the mapping is asked by a new agent", quiet.Load)
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
