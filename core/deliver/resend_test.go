package deliver_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

// lastWins is a database that takes whatever comes last, and keeps no trace of a deleted row. So it shows
// any outdated row that is resent.
type lastWins struct {
	*sink
	stored   map[string]string
	keeps    time.Duration
	onResent func()
	alerts   []sinks.Batch // the transitions that were resent
}

func (*lastWins) TakesResent() bool                     { return true }
func (d *lastWins) Retention(sinks.Table) time.Duration { return d.keeps }

func (d *lastWins) Write(_ context.Context, batches []sinks.Batch, _ uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.down {
		return errors.New("not there")
	}
	for _, b := range batches {
		store(d.stored, b)
		if b.Resent && len(b.Alerts) > 0 {
			d.alerts = append(d.alerts, b)
		}
	}
	if len(batches) > 0 && batches[0].Resent && d.onResent != nil {
		d.onResent()
	}
	return nil
}

func store(rows map[string]string, b sinks.Batch) {
	for i, id := range b.IDs {
		key := fmt.Sprintf("%s %x", b.Table.Name, id)
		rows[key] = fmt.Sprint(b.Index, b.Revisions[i], b.Rows.Cols[0].I64[i], b.Rows.Cols[1].I64[i])
		if b.Deleted[i] {
			delete(rows, key)
		}
	}
}

// site is a leader with results.db, a database, and a model of what that should have.
type site struct {
	*world
	t        *testing.T
	delivery *deliver.Delivery
	database *lastWins
	path     string
	tables   []sinks.Table
	oldest   int64 // event time
	model    map[string]string
	expires  bool          // the deletions of the table untimed come from state_ttl
	reset    atomic.Uint64 // the entry at which the table untimed is reset; 0 = never

	// These are guarded by database.mu.
	tombstones []sinks.Tombstone
	firing     []alert.Active
	userTable  string // the running table that names a destination in the database
}

func (s *site) Tables() (running []engine.TableInfo) {
	s.database.set(func() {
		for _, name := range []string{"windows", "untimed"} {
			t := engine.TableInfo{Name: name, Kind: ddl.KindStreaming}
			if name == s.userTable {
				t.Destinations.Endpoint.Name = "db" // the only option that can name a sink called db
			}
			running = append(running, t)
		}
	})
	return running
}

func (s *site) Submit(_ context.Context, it fsm.Item) (fsm.Result, error) {
	if it.Kind == fsm.ItemGap {
		var step fsm.GapStep
		return fsm.Result{}, errors.Join(wire.ReadRecord(it.Data, "gap", &step),
			step.Apply(s.ob, time.Now().UnixMicro()))
	}
	var ack fsm.SinkAck
	err := wire.ReadRecord(it.Data, "ack", &ack)
	for _, c := range ack.Cursors {
		s.ob.Ack(c.Name, c.UpTo)
	}
	for _, r := range ack.Reports {
		s.ob.Report(r)
	}
	return fsm.Result{}, err
}

func (s *site) lives(known uint64) (version, index uint64, began map[string]string) {
	index = s.reset.Load()
	if version = 1 + index; version != known {
		began = map[string]string{"untimed": fmt.Sprint(index)}
	}
	return version, index, began
}

func (s *site) forgotten() (all []sinks.Tombstone) {
	s.database.set(func() { all = s.tombstones })
	return all
}

func (s *site) alerts(int) (active, over []alert.Active, index uint64) {
	s.database.set(func() { active = s.firing })
	return active, nil, 0
}

func newSite(t *testing.T, age, retention time.Duration) *site {
	return newSiteWith(t, age, retention, func(s *site) sinks.Sink { return s.database })
}

func newSiteWith(t *testing.T, age, retention time.Duration, database func(*site) sinks.Sink) *site {
	ob, err := outbox.New(outbox.Options{MaxBytes: 256 << 10})
	if err != nil {
		t.Fatal(err)
	}
	s := &site{world: &world{ob: ob, changed: make(chan struct{}), ready: true}, t: t, model: map[string]string{},
		path: filepath.Join(t.TempDir(), "results.db"), oldest: time.Now().Add(-age).UnixMicro(),
		database: &lastWins{sink: newSink("db", sinks.Leader), stored: map[string]string{}}}
	fields := []column.Field{{Name: "time", Type: column.Of(column.Timestamp)}, schema.Fields[0]}
	s.tables = []sinks.Table{
		{Name: "windows", Schema: &column.Schema{Fields: fields}, Key: []string{"time"}, Time: "time",
			EventTime: ddl.EventTime{Column: "time"}, FixedTime: true},
		{Name: "untimed", Schema: &column.Schema{Fields: fields, Time: -1}},
	}
	results, err := sqlite.Open(sqlite.Options{Path: s.path, Retention: retention})
	if err != nil {
		t.Fatal(err)
	}
	ob.TrackGaps(1)
	target := database(s)
	ob.Register([]string{target.Name(), "sqlite@n0"})
	ob.Define(s.tables)
	s.delivery = deliver.New(deliver.Options{Node: "n0", Sinks: []sinks.Sink{results, target}, Source: s,
		Cluster:    func() (string, string) { return "c1", "" },
		Leadership: s, Submit: s, Rand: rand.New(rand.NewPCG(1, 2)), Lives: s.lives, Forgotten: s.forgotten, Alerts: s.alerts,
		Shown: func(string) (map[engine.RowID]bool, bool) { return nil, true }})
	done := make(chan struct{})
	go func() { defer close(done); s.delivery.Run(t.Context()) }()
	t.Cleanup(func() { <-done; results.Close() })
	return s
}

// emit changes some rows of both tables in one entry. Three rows share each event time.
func (s *site) emit(from, n int, deleted bool) {
	s.index++
	var changes []engine.Changes
	for _, table := range s.tables {
		c := engine.Changes{Table: table.Name, Rows: column.NewBatch(table.Schema, n)}
		b := sinks.Batch{Index: s.index, Table: table, Rows: c.Rows}
		for k := from; k < from+n; k++ {
			id := engine.RowID{byte(k), byte(k >> 8)}
			c.Rows.AppendRow(column.I64(s.oldest+int64(k/3)*10_000_000), column.I64(int64(s.index)*7))
			c.IDs = append(c.IDs, id)
			c.Revisions = append(c.Revisions, uint32(s.index))
			c.Deleted = append(c.Deleted, deleted)
			b.IDs = append(b.IDs, id)
		}
		b.Revisions, b.Deleted = c.Revisions, c.Deleted
		if s.expires && table.Name == "untimed" {
			c.Expired = c.Deleted
		}
		store(s.model, b)
		changes = append(changes, c)
	}
	s.ob.Append(s.index, time.Now().UnixMicro(), changes, nil)
}

func (s *site) await(what string, done func() bool) {
	s.t.Helper()
	for began := time.Now(); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			s.t.Fatalf("waited in vain for %s: %+v", what, s.delivery.Status())
		}
	}
}

// outage emits rows while the database is down, no faster than results.db takes them.
func (s *site) outage(rows int) {
	s.database.set(func() { s.database.down = true })
	for from := 0; from < rows; from += 1000 {
		s.emit(from, 1000, false)
		s.delivery.Flush("sqlite", s.index)
		s.await("results.db", func() bool { return s.delivery.Status()[0].UpTo >= s.index })
	}
}

func (s *site) recover() {
	s.database.set(func() { s.database.down = false })
	s.await("resending", func() bool {
		gaps := s.delivery.Gaps()
		return s.delivery.Status()[1].Lag == 0 && (len(gaps) == 0 || len(gaps[0].Resending) == 0)
	})
}

func TestAGapIsFilledWhileRowsChangeAndLeadersFail(t *testing.T) {
	t.Run("without a policy", func(t *testing.T) { fillGap(t, newSite(t, 5*24*time.Hour, -1)) })
	t.Run("live rows first", func(t *testing.T) {
		s, _ := newStampedSite(t, 5*24*time.Hour, -1)
		fillGap(t, s)
	})
}

// Here, results.db has not applied the tombstone yet.
func TestForgottenAlertsAreNotResent(t *testing.T) {
	s := newSite(t, time.Hour, -1)
	fire := func(id, bus string) {
		s.index++
		s.ob.Append(s.index, time.Now().UnixMicro(), nil, []alert.Transition{{ID: id, Seq: 1, Group: "g", Rule: "r",
			To: alert.Firing, At: s.oldest + int64(s.index), Labels: []alert.Label{{Name: "bus", Value: bus}}}})
	}
	fire("forgotten", "7")
	fire("other", "8")
	device := engine.Selector{Name: "g/r", Key: map[string]string{"bus": "7"}}
	tombstone := sinks.Tombstone{Index: s.index, Time: time.Now().UnixMicro(), Rules: []engine.Selector{device}}
	s.database.set(func() { s.tombstones = []sinks.Tombstone{tombstone} })
	fire("later", "7") // from a backlog: its event time precedes the tombstone

	if !s.ob.Sync("db", []outbox.Span{{Table: sinks.Alerts, From: math.MinInt64, To: math.MaxInt64}}, time.Now().UnixMicro()) {
		t.Fatal("the sync was refused")
	}
	s.recover()
	s.database.set(func() {
		var got []string
		for _, b := range s.database.alerts {
			got = append(got, fmt.Sprint(b.Alerts[0].ID, " after the tombstone: ", b.Time > tombstone.Time))
		}
		if want := []string{"other after the tombstone: false", "later after the tombstone: true"}; !slices.Equal(got, want) {
			t.Errorf("resent %q, want %q", got, want)
		}
	})
}

// An episode that is found in a backlog advances the Seq of an alert, and does not change its state.
func TestTheStateOfAnAlertIsResentAfterALateEpisode(t *testing.T) {
	s := newSite(t, time.Hour, -1)
	began, earlier := s.oldest+1000, s.oldest
	s.index++
	s.ob.Append(s.index, time.Now().UnixMicro(), nil, []alert.Transition{
		{ID: "a", Seq: 1, Episode: began, At: began, From: alert.Inactive, To: alert.Pending},
		{ID: "a", Seq: 2, Episode: began, At: began, From: alert.Pending, To: alert.Firing},
		{ID: "a", Seq: 3, Episode: began, At: began, From: alert.Firing, To: alert.Firing},
		{ID: "a", Seq: 4, Episode: earlier, At: earlier, From: alert.Inactive, To: alert.Firing, Historical: true},
		{ID: "a", Seq: 5, Episode: earlier, At: earlier + 1, From: alert.Firing, To: alert.Resolved, Historical: true},
	})
	s.database.set(func() {
		s.firing = []alert.Active{{ID: "a", Seq: 5, Episode: began, Since: began, State: alert.Firing}}
	})

	if !s.ob.Sync("db", []outbox.Span{{Table: sinks.Alerts, From: math.MinInt64, To: math.MaxInt64}}, time.Now().UnixMicro()) {
		t.Fatal("the sync was refused")
	}
	s.recover()
	s.database.set(func() {
		var states []uint64
		for _, b := range s.database.alerts {
			if !b.HistoryOnly {
				states = append(states, b.Alerts[0].Seq)
			}
		}
		if !slices.Equal(states, []uint64{3}) {
			t.Errorf("resent the transitions %v as the state, want only 3", states)
		}
	})
}

// A forget may have no output. Its purge must still wait, or the write in flight would bring deleted data back.
func TestAnEntryIsNotDeliveredWhileAnEarlierResendIsInFlight(t *testing.T) {
	s := newSite(t, time.Hour, -1)
	s.index++
	s.ob.Append(s.index, time.Now().UnixMicro(), nil, []alert.Transition{{ID: "a", Seq: 1, To: alert.Firing, At: s.oldest}})

	writing, mayEnd := make(chan struct{}), make(chan struct{})
	s.database.set(func() { s.database.onResent = func() { close(writing); <-mayEnd } })
	if !s.ob.Sync("db", []outbox.Span{{Table: sinks.Alerts, From: math.MinInt64, To: math.MaxInt64}}, time.Now().UnixMicro()) {
		t.Fatal("the sync was refused")
	}

	<-writing
	s.index++
	s.ob.Append(s.index, time.Now().UnixMicro(), nil, nil)
	if s.delivery.Delivered("db", s.index) {
		t.Error("the entry counts as delivered during the write")
	}
	close(mayEnd)
	s.await("the entry", func() bool { return s.delivery.Delivered("db", s.index) })
}

func fillGap(t *testing.T, s *site) {
	const rows = 24_000 // several pages
	s.emit(rows, 100, false)
	s.await("the first rows", func() bool { return s.delivery.Status()[1].Rows == 200 })
	const older = "windows that only the database still has"
	s.model[older] = ""
	s.database.set(func() { s.database.stored[older] = "" })
	s.outage(0)
	s.emit(rows, 10, true)
	s.emit(rows+10, 10, false)
	s.outage(rows)
	if gaps := s.delivery.Gaps(); len(gaps) != 1 || len(gaps[0].Resending) != 2 || s.delivery.Status()[1].Gap == "" {
		t.Fatalf("the gaps are %+v", gaps)
	}
	random, writes := rand.New(rand.NewPCG(3, 4)), 0
	s.database.set(func() {
		s.database.onResent = func() {
			for range 5 {
				s.emit(random.IntN(rows), 20, random.IntN(2) == 0)
			}
			if writes++; writes == 3 {
				s.lead(false)
				time.AfterFunc(100*time.Millisecond, func() { s.lead(true) })
			}
		}
	})
	s.recover()
	s.database.set(func() {
		if !maps.Equal(s.database.stored, s.model) || writes < 3 {
			t.Errorf("after %d writes, its %d rows differ from the model's %d",
				writes, len(s.database.stored), len(s.model))
		}
	})
	if status := s.delivery.Status()[1]; status.Missing != "" {
		t.Errorf("it still says: %s", status.Missing)
	}
}

func TestRowsBeyondTheRetentionOfResultsAreReported(t *testing.T) {
	s := newSite(t, 5*24*time.Hour, 24*time.Hour)
	s.outage(12_000)
	s.recover()
	if gaps := s.delivery.Gaps(); len(gaps) != 1 || fmt.Sprint(gaps[0].Lost) != "[windows]" {
		t.Errorf("the gaps are %+v", gaps)
	}
}

func TestKeysThatExpireDuringAGapAreReported(t *testing.T) {
	s := newSiteWith(t, time.Hour, -1, func(s *site) sinks.Sink {
		s.database.sink = newSink("cassandra", sinks.Leader)
		for i := range s.tables {
			s.tables[i].Destinations.CassandraTable = "app." + s.tables[i].Name
		}
		return s.database
	})
	s.expires = true
	s.outage(12_000)
	s.emit(0, 1, true)
	s.recover()
	if gaps := s.delivery.Gaps(); len(gaps) != 1 || fmt.Sprint(gaps[0].Lost) != "[untimed]" {
		t.Errorf("the gaps are %+v", gaps)
	}
}

func TestASyncBringsBackNoExpiredRow(t *testing.T) {
	s := newSite(t, 1000*time.Second+24*time.Hour, -1)
	s.database.keeps = 24 * time.Hour
	s.outage(1000) // 3 rows every 10 seconds, so 300 have expired
	s.recover()
	s.database.set(func() { clear(s.database.stored) })
	span := outbox.Span{Table: "windows", From: s.oldest, To: s.oldest + 2000_000_000 - 1}
	s.ob.Sync("db", []outbox.Span{span}, time.Now().UnixMicro())
	s.recover()
	s.database.set(func() {
		if n := len(s.database.stored); n == 0 || n > 300 {
			t.Errorf("%d of the first 600 rows were resent, want at most the 300 that have not expired", n)
		}
	})
}

func TestRowsFromBeforeAResetAreNotResent(t *testing.T) {
	s := newSite(t, time.Hour, -1)
	s.outage(12_000)
	if len(s.delivery.Gaps()) == 0 {
		t.Fatal("the outbox has not overflowed")
	}
	s.reset.Store(s.index + 1) // results.db follows it only at that entry
	s.database.set(func() { s.database.down = false })
	s.await("the live rows", func() bool { return s.delivery.Status()[1].Lag == 0 })
	time.Sleep(time.Second) // a page that is read too early would be written by now
	s.index++
	s.ob.Append(s.index, time.Now().UnixMicro(), nil, nil)
	s.recover()
	s.database.set(func() {
		first := fmt.Sprintf(" %x", engine.RowID{})
		if s.database.stored["windows"+first] == "" || s.database.stored["untimed"+first] != "" {
			t.Errorf("the first rows are %q and %q: only that of windows should be resent",
				s.database.stored["windows"+first], s.database.stored["untimed"+first])
		}
	})
}
