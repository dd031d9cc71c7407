package deliver_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"signalbox/core/deliver"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/sinks"
)

var updateCalls = flag.Bool("update", false, "rewrite testdata/calls, after an intended change to the order of calls")

// The capabilities that delivery uses in each role.
type (
	storeCalls interface {
		sinks.Sink
		sinks.Historian
		sinks.RowStore
		sinks.Renewer
		sinks.Mirror
		sinks.Maintainer
		sinks.Auditor
		sinks.TableCursors
		sinks.ClusterNamer
		sinks.Copier
	}
	databaseCalls interface {
		sinks.Sink
		sinks.Resendable
		sinks.Reorderable
		sinks.Stamper
	}
	brokerCalls interface {
		sinks.Sink
		sinks.Reminder
		sinks.Yielder
		sinks.ClusterNamer
	}
	// resendableCalls is a database that was written before stamps and early rows existed.
	resendableCalls interface {
		sinks.Sink
		sinks.Resendable
	}
)

// noJitter gives each worker the same pauses, whichever draws first.
type noJitter struct{}

func (noJitter) Uint64() uint64 { return 1<<64 - 1 }

// callSite is a leader with a recorder for each role, and for some other subsets of the capabilities.
type callSite struct {
	*site
	recorders   []*recorder // the store is the first
	transcripts map[string]string
	applied     atomic.Uint64
}

func (s *callSite) Submit(ctx context.Context, it fsm.Item) (fsm.Result, error) {
	time.Sleep(1237 * time.Microsecond)
	return s.site.Submit(ctx, it)
}

func (s *callSite) add(name string, scope sinks.Scope) *recorder {
	n := time.Duration(len(s.recorders) + 1)
	r := &recorder{name: name, scope: scope, latency: time.Millisecond + n*n*n*1009}
	s.recorders = append(s.recorders, r)
	return r
}

func newCallSite(t *testing.T) *callSite {
	ob, err := outbox.New(outbox.Options{MaxBytes: 32 << 10})
	if err != nil {
		t.Fatal(err)
	}
	leader := &world{ob: ob, changed: make(chan struct{}), ready: true}
	s := &callSite{site: &site{world: leader}, transcripts: map[string]string{}}
	all := []sinks.Sink{
		struct{ storeCalls }{s.add("sqlite", sinks.EveryNode)},
		struct{ databaseCalls }{s.add("database", sinks.Leader)},
		struct{ brokerCalls }{s.add("broker", sinks.Leader)},
		struct{ resendableCalls }{s.add("resendable", sinks.Leader)},
		struct{ sinks.Sink }{s.add("plain", sinks.EveryNode)},
		s.add("mixed", sinks.Leader),
	}
	var cursors []string
	policy := outbox.Policy{MaxBytes: ob.MaxBytes()}
	for _, sink := range all {
		cursors = append(cursors, deliver.CursorName(sink, "n0"))
		policy.Sinks = append(policy.Sinks, outbox.Selection{Sink: sink.Name(), All: true})
	}
	ob.TrackGaps(1)
	ob.Register(cursors)
	ob.SetPolicy(policy, nil)
	ob.Define([]sinks.Table{{Name: "t", Schema: &schema}, {Name: "u", Schema: &schema}})
	s.delivery = deliver.New(deliver.Options{
		Node: "n0", Sinks: all, Source: s, Leadership: s, Submit: s, Rand: rand.New(noJitter{}),
		Lives: s.lives, Applied: s.applied.Load, FetchCopy: s.fetchCopy,
		Current: func() bool { return true },
		Cluster: func() (string, string) { return "c1", "" },
		Alerts:  func(int) (_, _ []alert.Active, _ uint64) { return []alert.Active{{ID: "a"}}, nil, 0 },
	})
	done := make(chan struct{})
	go func() { defer close(done); s.delivery.Run(t.Context()) }()
	t.Cleanup(func() { <-done })
	return s
}

func (s *callSite) fetchCopy(_ context.Context, sink string) (string, error) {
	if sink != "sqlite" {
		return "", errors.New("no node has a copy")
	}
	return fmt.Sprint(s.applied.Load()), nil
}

// entries appends entries with an alert and rows of both tables. Five of them fill the outbox.
func (s *callSite) entries(n int, every time.Duration) {
	for range n {
		index := s.applied.Add(1)
		c := engine.Changes{Rows: column.NewBatch(&schema, 0)}
		for i := range 170 {
			c.Rows.AppendRow(column.I64(0))
			c.IDs = append(c.IDs, engine.RowID{byte(index), byte(i)})
			c.Revisions = append(c.Revisions, 1)
		}
		changes := []engine.Changes{c, c}
		changes[0].Table, changes[1].Table = "t", "u"
		s.ob.Append(index, time.Now().UnixMicro(), changes, []alert.Transition{{ID: "a", Seq: index}})
		time.Sleep(every)
	}
}

// settle waits until delivery is idle, and adds the calls and the status to the transcripts.
func (s *callSite) settle(title string) {
	time.Sleep(8*time.Second + 7*time.Nanosecond)
	for i, k := range s.delivery.Status() {
		s.transcripts[k.Name] += fmt.Sprintf("# %s\n%s  = cursor %d, %d rows, %d retries, %d skips\n",
			title, s.recorders[i].takeCalls(), k.UpTo, k.Rows, k.Retries, k.Skipped)
	}
}

// fail has a fault in some sinks while n entries arrive.
func (s *callSite) fail(some []*recorder, fault func(r *recorder, on bool), n int) {
	for _, r := range some {
		r.set(func() { fault(r, true) })
	}
	s.entries(n, 331*time.Millisecond)
	for _, r := range some {
		r.set(func() { fault(r, false) })
	}
}

func (s *callSite) play() {
	down := func(r *recorder, on bool) { r.down = on }
	locked := func(r *recorder, on bool) { r.locked = on }
	store, others := s.recorders[:1], s.recorders[1:]
	s.settle("start")
	s.entries(2, 500*time.Microsecond)
	s.settle("an entry arrives during a write")
	s.fail(s.recorders, down, 2)
	s.settle("outage")
	s.fail(s.recorders, locked, 1)
	s.settle("a table fails")
	s.fail(others, down, 7)
	time.Sleep(790 * time.Millisecond) // the next entries arrive while the sinks catch up
	s.entries(2, 3*time.Millisecond)
	s.settle("the outbox overflows for all but the store")
	s.fail(others, locked, 7)
	s.settle("the outbox overflows for a failing table")
	backups := make([]sinks.Stamp, len(others))
	for i, r := range others {
		r.set(func() { backups[i] = r.stamp })
	}
	s.entries(1, 3*time.Second)
	for i, r := range others {
		r.set(func() { r.stamp = backups[i] })
	}
	s.settle("the database is restored")
	s.lead(false)
	time.Sleep(time.Second)
	s.entries(1, time.Second)
	s.lead(true)
	s.settle("a new term")
	s.fail(store, down, 7)
	s.settle("the outbox overflows for the store")
	end := s.applied.Swap(0)
	time.Sleep(1050 * time.Millisecond)
	s.applied.Store(end)
	s.settle("the sink is ahead of a restored log")
}

// Sinks rely on the order of calls, including sinks outside this repository.
func TestTheOrderOfCalls(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newCallSite(t)
		s.play()
		for name, got := range s.transcripts {
			path := filepath.Join("testdata", "calls", name+".txt")
			if *updateCalls {
				if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(path)
			if diff := cmp.Diff(string(want), got); err != nil || diff != "" {
				t.Errorf("%s (-recorded +now): %v\n%s", path, err, diff)
			}
		}
	})
}
