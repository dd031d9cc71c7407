package deliver_test

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/deploy/dev/bubble"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/internal/mqttclient"
	"signalbox/sinks"
)

var topicNames = []string{sinks.Alerts, "a", "b"}

// topics is a cluster with one sink that, like a broker, shows every repetition.
type topics struct {
	*sink
	t        *testing.T
	w        *world
	d        *deliver.Delivery
	stop     func()
	level    int
	declared []string
	failing  map[string]bool
	got      map[string][]uint64
	suspect  uint64 // the entry whose row of b fails unless a later one is written with it; 0 = none
}

func newTopics(t *testing.T, level int, o outbox.Options) *topics {
	ob, err := outbox.New(o)
	if err != nil {
		t.Fatal(err)
	}
	ob.Define([]sinks.Table{{Name: "a", Schema: &schema}, {Name: "b", Schema: &schema}})
	s := &topics{sink: newSink("s", sinks.Leader), t: t, w: &world{ob: ob, ready: true}, stop: func() {}, level: level,
		declared: []string{"a", "b"}, failing: map[string]bool{}, got: map[string][]uint64{}}
	s.failOver()
	t.Cleanup(func() { s.stop() })
	return s
}

// failOver starts a delivery that knows only what was replicated.
func (s *topics) failOver() {
	s.stop()
	s.w.ob.Register([]string{"s"})
	d := deliver.New(deliver.Options{Sinks: []sinks.Sink{s}, Source: s, Leadership: s.w, Submit: s, Rand: rand.New(rand.NewPCG(1, 2))})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); d.Run(ctx) }()
	s.d, s.stop = d, func() { cancel(); <-done }
}

func (s *topics) Outbox() *outbox.Outbox { return s.w.ob }
func (s *topics) Level() int             { return s.level }

func (s *topics) Tables() (out []engine.TableInfo) {
	s.set(func() {
		for _, name := range s.declared {
			out = append(out, engine.TableInfo{Name: name})
		}
	})
	return out
}

func (s *topics) Submit(_ context.Context, it fsm.Item) (fsm.Result, error) {
	var ack fsm.SinkAck
	if err := wire.ReadRecord(it.Data, "ack", &ack); err != nil {
		s.t.Error(err)
	}
	if s.level < 3 && bytes.Contains(it.Data, []byte(outbox.TableCursor("s", "a"))) {
		s.t.Error("a table cursor below level 3")
	}
	for _, c := range ack.Cursors {
		s.w.ob.Ack(c.Name, c.UpTo)
	}
	return fsm.Result{}, nil
}

func (s *topics) Prepare(_ context.Context, tables []sinks.Table) (err error) {
	s.set(func() {
		for _, t := range tables {
			if s.failing[t.Name] {
				err = sinks.InTable(t.Name, errors.New("forbidden"))
			}
		}
	})
	return err
}

func (s *topics) Write(_ context.Context, batches []sinks.Batch, _ uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down {
		return errors.New("unreachable")
	}
	if i := slices.IndexFunc(batches, func(b sinks.Batch) bool { return s.failing[b.Table.Name] }); i >= 0 {
		return sinks.InTable(batches[i].Table.Name, errors.New("forbidden"))
	}
	ofB := slices.DeleteFunc(slices.Clone(batches), func(b sinks.Batch) bool { return b.Table.Name != "b" })
	if len(ofB) == 1 && ofB[0].Index == s.suspect {
		return sinks.InTable("b", mqttclient.ErrEachTime)
	}
	for _, b := range batches {
		s.got[b.Table.Name] = append(s.got[b.Table.Name], b.Index)
	}
	return nil
}

// emit appends an entry a second, each with a row of both tables and an alert.
func (s *topics) emit(entries int) {
	for range entries {
		s.w.index++
		var changes []engine.Changes
		for _, table := range topicNames[1:] {
			rows := column.NewBatch(&schema, 1)
			rows.AppendRow(column.I64(1))
			changes = append(changes, engine.Changes{Table: table, Rows: rows, IDs: []engine.RowID{{1}}, Revisions: []uint32{1}})
		}
		s.w.ob.Append(s.w.index, int64(s.w.index), changes, []alert.Transition{{ID: "x"}})
		time.Sleep(time.Second)
		synctest.Wait()
	}
}

func (s *topics) hasAllOnce(tables ...string) {
	s.t.Helper()
	var want []uint64
	for i := range s.w.index {
		want = append(want, i+1)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, table := range tables {
		if !slices.Equal(s.got[table], want) {
			s.t.Fatalf("%q got the entries %v, want 1 to %d", table, s.got[table], s.w.index)
		}
	}
}

// recovered waits, and checks that nothing is held or kept any more.
func (s *topics) recovered() deliver.Status {
	s.t.Helper()
	time.Sleep(2 * time.Minute)
	st, ob := s.d.Status()[0], s.w.ob
	if st.LastError != "" || st.HeldTables > 0 || ob.Stats().Bytes > 0 || len(ob.Ahead("s")) > 0 {
		s.t.Fatalf("status %+v, outbox %+v, ahead %v", st, ob.Stats(), ob.Ahead("s"))
	}
	return st
}

func TestAFailingTableDelaysOnlyItself(t *testing.T) {
	for _, level := range []int{2, 3} {
		bubble.Test(t, func(t *testing.T) {
			s := newTopics(t, level, outbox.Options{SegmentBytes: 1})
			s.emit(5)
			s.set(func() { s.failing["b"] = true })
			s.emit(100)
			s.hasAllOnce("a", sinks.Alerts)
			st := s.d.Status()[0]
			if st.LastError != "table b held back (forbidden)" || st.Lag != 100 || st.Behind != 100*time.Second || st.Retries > 30 {
				t.Errorf("status %+v", st)
			}
			if a, b := s.d.TableUpTo("s", "a"), s.d.TableUpTo("s", "b"); a != 105 || b != 5 {
				t.Errorf("a is stored up to %d and b up to %d", a, b)
			}
			s.set(func() { clear(s.failing) })
			s.recovered()
			s.hasAllOnce(topicNames...)
		})
	}
}

func TestTablesFailAndLeadersChangeAtRandom(t *testing.T) {
	for seed := range uint64(30) {
		bubble.Test(t, func(t *testing.T) {
			t.Log("seed", seed)
			s, r := newTopics(t, 3, outbox.Options{SegmentBytes: 100}), rand.New(rand.NewPCG(seed, 1))
			for range 40 {
				s.set(func() { s.failing[topicNames[r.IntN(3)]], s.down = r.IntN(2) == 0, r.IntN(6) == 0 })
				if s.emit(r.IntN(6)); r.IntN(4) == 0 {
					s.failOver()
				}
			}
			s.set(func() { clear(s.failing); s.down = false })
			s.recovered()
			s.hasAllOnce(topicNames...)
		})
	}
}

func TestDroppingAFailingTableDiscardsItsRows(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newTopics(t, 3, outbox.Options{})
		s.set(func() { s.failing["b"] = true })
		s.emit(10)
		s.set(func() { s.declared = []string{"a"} })
		if st := s.recovered(); st.Refused != 10 {
			t.Errorf("%d rows are counted as refused", st.Refused)
		}
	})
}

func TestAFullOutboxCostsOnlyTheFailingTable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newTopics(t, 3, outbox.Options{SegmentBytes: 1, MaxBytes: 2000})
		s.set(func() { s.failing["b"], s.failing[sinks.Alerts] = true, true })
		s.emit(100)
		s.set(func() { clear(s.failing) })
		if st := s.recovered(); st.Skipped == 0 || !strings.Contains(st.Missing, "table b lacks") {
			t.Errorf("status %+v", st)
		}
		s.hasAllOnce("a", sinks.Alerts)
	})
}

func TestASuspectMessageIsRetriedWithTheNextOfItsTableHoweverFarThatIs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newTopics(t, 3, outbox.Options{})
		emit := func(table string, count int) {
			changes := engine.Changes{Table: table, Rows: column.NewBatch(&schema, count)}
			for n := range count {
				changes.Rows.AppendRow(column.I64(rand.Int64()))
				changes.IDs = append(changes.IDs, engine.RowID{byte(n), byte(n >> 8)})
				changes.Revisions = append(changes.Revisions, 1)
			}
			s.w.index++
			s.w.ob.Append(s.w.index, int64(s.w.index), []engine.Changes{changes}, nil)
			time.Sleep(deliver.RetryMax)
			synctest.Wait()
		}

		s.set(func() { s.suspect = 1 })
		emit("b", 1)
		for s.w.ob.Stats().Bytes < 4*deliver.ReadBytes {
			emit("a", 20_000)
		}
		if status := s.d.Status()[0]; status.HeldTables != 1 {
			t.Fatalf("status %+v", status)
		}

		emit("b", 1)
		s.recovered()
		if want := []uint64{1, s.w.index}; !slices.Equal(s.got["b"], want) {
			t.Errorf("b got the entries %v, want %v", s.got["b"], want)
		}
	})
}
