package main

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"

	"signalbox/cmd/config"
	"signalbox/core"
	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/deploy/dev/freeport"
	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/simulator/load"
	"signalbox/simulator/load/local"
)

// site is one core node and one agent that outlives the core's data.
type site struct {
	t       *testing.T
	cfg     core.Config
	core    *admin.Client
	edge    edge.Config
	agent   *edge.Agent
	publish func(n int)

	stop, stopAgent func() // core and agent
	ahead           time.Duration
}

func (s *site) startAgent() {
	s.t.Helper()
	var err error
	if s.agent, err = edge.New(s.edge, edge.Options{Logger: slog.New(slog.NewTextHandler(s.t.Output(), nil))}); err != nil {
		s.t.Fatal(err)
	}
	s.stopAgent = run(s.t, s.agent.Run)
	s.until("the agent listens", func() bool { return s.agent.Status().Broker })
}

// run starts f and returns what ends it.
func run(t *testing.T, f func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	return func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func newSite(t *testing.T) *site {
	s := &site{t: t, cfg: config.Defaults[core.Config]()}
	addrs, err := freeport.Addresses(1)
	if err != nil {
		t.Fatal(err)
	}
	s.cfg.Listen, s.cfg.DataDir, s.core = addrs[0], filepath.Join(t.TempDir(), "data"), admin.New("http://"+addrs[0])
	broker, err := local.StartBroker(t.Context(), t.TempDir(), true)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = broker.Stop() })
	cfg := config.Defaults[edge.Config]()
	cfg.Agent, cfg.Core, cfg.DataDir, cfg.HTTP, cfg.MQTT.Brokers = "depot", addrs, t.TempDir(), "", []string{broker.URL}
	cfg.Linger, cfg.MaxBackoff, cfg.Mappings = 0, 200*time.Millisecond, []decode.Mapping{{Topic: "bus"}}
	s.edge = cfg
	s.startAgent()
	t.Cleanup(func() { s.stopAgent() })
	c := mqtt.NewClient(mqtt.NewClientOptions().AddBroker(broker.URL).SetClientID("buses"))
	if c.Connect().Wait(); !c.IsConnected() {
		t.Fatal("no broker")
	}
	t.Cleanup(func() { c.Disconnect(50) })
	sent := 0
	s.publish = func(n int) {
		begun := s.agent.Status().Received
		for range n {
			sent++
			if tok := c.Publish("bus", 1, false, fmt.Sprintf("bus v=%di", sent)); tok.Wait() && tok.Error() != nil {
				t.Fatal(tok.Error())
			}
		}
		s.until("the agent has them", func() bool { return s.agent.Status().Received == begun+uint64(n) })
	}
	return s
}

func (s *site) until(what string, ok func() bool) {
	s.t.Helper()
	err := load.Eventually(s.t.Context(), 2*time.Minute, what, func(context.Context) error {
		if !ok() {
			return fmt.Errorf("%+v", s.agent.Status())
		}
		return nil
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) start() {
	s.t.Helper()
	s.ahead += 2 * time.Second // agents tell clusters apart by the second in which they began
	ahead := s.ahead
	n, err := core.New(s.cfg, core.Options{LogOutput: s.t.Output(), Clock: func() time.Time { return time.Now().Add(ahead) }})
	if err != nil {
		s.t.Fatal(err)
	}
	s.stop = run(s.t, n.Run)
	file := catalog.Text("bus.sql", "CREATE STREAM bus (time TIMESTAMP, v BIGINT); CREATE STREAMING TABLE seen AS SELECT v, count(*) AS n FROM STREAM bus GROUP BY v;")
	s.until("the core takes the pipeline", func() bool {
		_, err := s.core.Apply(s.t.Context(), catalog.Request{Files: []catalog.File{file}})
		return err == nil
	})
}

// check waits until nothing is on its way, and compares what the core has: readings, of which none counted twice, and the gaps.
func (s *site) check(what string, readings, missing int) {
	s.t.Helper()
	s.until(what, func() bool { a := s.agent.Status(); return a.Connected && a.InFlight == 0 && a.Again == 0 })
	got := ""
	for _, sql := range []string{"SELECT max(n) FROM seen", "SELECT received, duplicate FROM `agents$status`", "SELECT coalesce(sum(readings), 0) FROM `agents$gaps` WHERE reason = 'restored'"} {
		rows, err := s.core.Query(s.t.Context(), sql)
		if err != nil {
			s.t.Fatal(err)
		}
		got += fmt.Sprintf("%s", rows.Rows)
	}
	want := fmt.Sprintf("[[1]][[%d 0]][[%d]]", readings, missing)
	if a := s.agent.Status(); got != want || a.Missing != uint64(missing) {
		s.t.Errorf("%s: %s, want %s; the agent says %d are missing", what, got, want, a.Missing)
	}
}

// backup saves the core and makes a data folder of it.
func (s *site) backup() (dir string) {
	s.t.Helper()
	_, saved, err := s.core.Backup(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	defer saved.Close()
	dir = s.t.TempDir()
	if _, err := core.Restore(saved, dir); err != nil {
		s.t.Fatal(err)
	}
	return dir
}

// All data of the core is lost three times: there is an old backup, then one that the first restore knows nothing of, then none.
// The agent, which is restarted in between, continues by itself. What waited counts once, and so does what it had sent after the
// backup, because it still has it.
func TestAnAgentFollowsARestoredCore(t *testing.T) {
	s := newSite(t)
	s.start()
	s.publish(30)
	s.check("before the backup", 30, 0)
	early := s.backup()
	s.publish(20)
	s.check("after the backup", 50, 0)
	late := s.backup()
	s.publish(5)
	s.check("after the second backup", 55, 0)
	s.stop()
	s.publish(10)

	s.cfg.DataDir = early
	s.start()
	s.check("restored", 65, 0)
	s.publish(5)
	s.check("it continues", 70, 0)
	s.stopAgent()
	s.startAgent()
	s.publish(2)
	s.check("it is restarted", 72, 0)
	s.stop()
	s.publish(7)

	s.cfg.DataDir = late
	s.start()
	s.publish(3)
	s.check("restored from another backup of the first cluster", 82, 0)
	s.stop()

	s.cfg.DataDir = t.TempDir()
	s.start()
	s.publish(3)
	s.check("a new core", 85, 0)
	s.stop()
}
