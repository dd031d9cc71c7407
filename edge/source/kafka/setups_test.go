package kafka

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	devservices "signalbox/deploy/dev"
	"signalbox/edge/source"
	"signalbox/internal/routine"
)

// reader is a running source and what it has delivered.
type reader struct {
	source.Source
	t   *testing.T
	got []source.Message
}

func read(t *testing.T, cfg source.Config) *reader { return readAs(t, cfg.Topics[0], cfg) }

func readAs(t *testing.T, agent string, cfg source.Config) *reader {
	src, err := Open(cfg, env(agent, nil))
	must(t, err)
	ended := make(chan error)
	go func() { ended <- src.Run(t.Context()) }()
	t.Cleanup(func() { must(t, <-ended) })
	return &reader{Source: src, t: t}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (r *reader) until(ok func() bool) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Minute)
	defer cancel()
	for !ok() {
		if !routine.Pause(ctx, 5*time.Millisecond) {
			r.t.Fatalf("%d messages, status %+v, progress %+v", len(r.got), r.Status(), source.ProgressOf(r.Source))
		}
		msgs := r.Take(nil, 100, 1<<20)
		r.Ack(msgs)
		r.got = append(r.got, msgs...)
	}
}

func (r *reader) caughtUp() bool {
	return !slices.ContainsFunc(source.ProgressOf(r.Source), func(p source.Progress) bool { return p.State != source.CaughtUp })
}

func transactions(t *testing.T, broker string, c *kgo.Client) {
	topic(t, c, "tx")
	p, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.TransactionalID("tx"))
	must(t, err)
	defer p.Close()
	for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
		r := &kgo.Record{Topic: "tx", Key: []byte("F01"), Value: fmt.Append(nil, commit),
			Headers: []kgo.RecordHeader{{Key: "site", Value: []byte("Oulu")}}}
		must(t, errors.Join(p.BeginTransaction(), p.ProduceSync(t.Context(), r).FirstErr(), p.EndTransaction(t.Context(), commit)))
	}
	r := read(t, source.Config{URL: "kafka://" + broker, Topics: []string{"tx"}})
	r.until(r.caughtUp)
	if len(r.got) != 1 || string(r.got[0].Payload) != "true" || r.got[0].Key != "F01" || r.got[0].Headers["site"] != "Oulu" {
		t.Errorf("got %+v", r.got)
	}
	r.until(func() bool { // three records and three markers
		offsets, _ := kadm.NewClient(c).FetchOffsets(t.Context(), "signalbox-tx")
		return offsets["tx"][0].At+offsets["tx"][1].At+offsets["tx"][2].At == 6
	})
}

func scramUser(t *testing.T, broker string, c *kgo.Client, mechanism kadm.ScramMechanism) {
	name := mechanism.String()
	_, err := kadm.NewClient(c).AlterUserSCRAMs(t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: name, Mechanism: mechanism, Iterations: 4096, Password: "secret"}})
	must(t, err)
	topic(t, c, name)
	must(t, send(t.Context(), c, name, "hello"))
	r := read(t, source.Config{URL: "kafka://" + broker, Topics: []string{name}, Username: name, Password: "secret"})
	r.until(func() bool { return len(r.got) == 1 })
}

func morePartitions(t *testing.T, broker string, c *kgo.Client) {
	topic(t, c, "growing")
	r := read(t, source.Config{URL: "kafka://" + broker, Topics: []string{"growing"}, Start: "newest"})
	r.until(r.caughtUp)
	_, err := kadm.NewClient(c).CreatePartitions(t.Context(), 1, "growing")
	must(t, err)
	r.until(func() bool {
		c.ForceMetadataRefresh()
		return c.ProduceSync(t.Context(), &kgo.Record{Topic: "growing", Partition: 3, Value: []byte("new")}).FirstErr() == nil
	})
	r.until(func() bool { return len(r.got) == 1 })
}

func registryOutage(t *testing.T, broker string, c *kgo.Client) {
	var up atomic.Bool
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !up.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, `{"schema": "\"int\""}`)
	}))
	t.Cleanup(registry.Close)
	topic(t, c, "avro")
	topic(t, c, "plain")
	const prefix = "\x00\x00\x00\x00\x01"
	must(t, send(t.Context(), c, "avro", prefix+"\x02", prefix))
	r := read(t, source.Config{URL: "kafka://" + broker, Topics: []string{"avro", "plain"}, Registry: registry.URL})
	r.until(func() bool { return strings.Contains(fmt.Sprint(r.Status().NotReady), "registry is unavailable") })
	must(t, errors.Join(send(t.Context(), c, "avro", prefix+"\x04"), send(t.Context(), c, "plain", "flows")))
	r.until(func() bool { return len(r.got) == 1 })
	up.Store(true)
	r.until(func() bool { return len(r.got) == 4 && r.caughtUp() })
	if string(r.got[1].Payload) != "1" || r.got[2].Invalid == nil || string(r.got[3].Payload) != "2" {
		t.Errorf("got %+v", r.got)
	}
}

func TestAPartitionThatWaitsForItsTurnIsNotEmpty(t *testing.T) {
	s := &session{Source: &Source{Queue: source.NewQueue("test")}, parts: map[string]*partition{}}
	s.partition("t", 0).next = 5
	for _, want := range []source.State{source.Behind, source.CaughtUp} {
		for range 2 * stalledProbes {
			s.saturated = want == source.Behind
			s.noteEnds(kadm.ListedOffsets{"t": {0: {Offset: 9}}}, nil, time.Now())
		}
		if got := s.Progress(); got[0].State != want {
			t.Errorf("progress %+v, want state %d", got, want)
		}
	}
}

// twoProjects read different topics under the same name, which by default is that of their machine.
func twoProjects(t *testing.T, broker string, c *kgo.Client) {
	var projects []*reader
	for _, name := range []string{"first-project", "second-project"} {
		topic(t, c, name)
		r := readAs(t, "host", source.Config{URL: "kafka://" + broker, Topics: []string{name}})
		r.until(func() bool { return r.Status().Connected })
		projects = append(projects, r)
	}

	first := projects[0]
	first.until(func() bool {
		reason := fmt.Sprint(first.Status().NotReady)
		return strings.Contains(reason, `named "host" in the consumer group "signalbox-host"`) &&
			strings.Contains(reason, "its own agent, or each source its own group")
	})
}

func oneReason(t *testing.T, broker *devservices.KafkaBroker, c *kgo.Client) {
	topic(t, c, "outage")
	r := read(t, source.Config{URL: "kafka://" + broker.Addr, Topics: []string{"outage"}})
	r.until(func() bool { return r.Status().Connected })

	broker.Kill()
	r.until(func() bool {
		return !r.Status().Connected && !strings.Contains(fmt.Sprint(r.Status().NotReady), errRejoining.Error())
	})
	reasons, began := map[string]bool{}, time.Now()
	r.until(func() bool {
		reasons[fmt.Sprint(r.Status().NotReady)] = true
		return time.Since(began) > 8*time.Second // several probes and heartbeats
	})
	if len(reasons) != 1 {
		t.Errorf("the reasons are %v", reasons)
	}

	broker.Start()
	r.until(func() bool { return r.Status().Connected })
}
