package sqlite

import (
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"signalbox/sinks"
)

// shop is a node with a clock that can be wrong. It writes a row in every watch, which has six hours.
type shop struct {
	t     *testing.T
	path  string
	sink  *Sink
	watch int64 // that it is
	log   int64 // time of the log in µs, which never goes back
	index uint64
}

var shopOpens = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

const (
	watch = 6 * time.Hour
	day   = 4
	keeps = 10 * day
)

func newShop(t *testing.T) *shop {
	s := &shop{t: t, path: filepath.Join(t.TempDir(), "r.db")}
	s.start()
	return s
}

func (s *shop) start() {
	s.sink = openTest(s.t, Options{Path: s.path, Retention: keeps * watch, Now: func() time.Time { return time.UnixMicro(s.log) }})
}

// run writes for some watches; the clock is ahead by so many.
func (s *shop) run(watches, ahead int64) {
	s.t.Helper()
	for range watches {
		s.watch++
		now := shopOpens.Add(time.Duration(s.watch+ahead) * watch)
		s.sink.opt.Now = func() time.Time { return now }
		s.log = max(s.log+1, now.UnixMicro())
		s.index++
		b := counterBatch(counterTable(), s.index, 1)
		b.Time, b.IDs[0] = s.log, [16]byte{15: byte(s.index), 14: byte(s.index >> 8)}
		b.Rows.Cols[0].I64[0], b.Rows.Cols[1].I64[0] = now.UnixMicro(), s.watch
		if ahead != 0 {
			b.Rows.Cols[1].I64[0] = 0
		}
		if err := s.sink.Write(s.t.Context(), []sinks.Batch{b}, s.index); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *shop) restart() {
	s.t.Helper()
	if err := s.sink.Close(); err != nil {
		s.t.Fatal(err)
	}
	s.start()
}

// oldest is the age in watches of the oldest row that has its right time.
func (s *shop) oldest() int64 {
	return s.watch - count(s.t, s.sink, `SELECT min(n) FROM counts WHERE n > 0`)
}

// TestAWrongClockDeletesNothing: with all kinds of wrong dates, again and again, at most a day leaves before its time, and what is written
// afterwards stays.
func TestAWrongClockDeletesNothing(t *testing.T) {
	const year = 365 * day
	for what, ahead := range map[string]int64{"next year": year, "three days ahead": 3 * day, "twelve hours ahead": 2, "in 2099": 73 * year, "two years behind": -2 * year, "in 1970": -56 * year} {
		t.Run(what, func(t *testing.T) {
			s := newShop(t)
			s.run(15*day, 0)
			if got := s.oldest(); got != keeps {
				t.Fatalf("the oldest row is %d watches old, want %d", got, keeps)
			}
			for start := range int64(12) { // each night the clock forgets, and is set right a little later
				s.restart()
				s.run(1, ahead+start)
				s.restart()
				s.run(2, 0)
				if got := s.oldest(); got < keeps-day || got > keeps+day {
					t.Fatalf("start %d: the oldest row is %d watches old, want %d", start, got, keeps)
				}
			}
			s.run(keeps+day, 0)
			if got := s.oldest(); got != keeps {
				t.Errorf("with the right clock the oldest row is %d watches old, want %d", got, keeps)
			}
		})
	}
}

// TestTheFirstClockIsWrong: the right one is believed when it has been there for longer.
func TestTheFirstClockIsWrong(t *testing.T) {
	s := newShop(t)
	s.run(5, 365*day)
	s.run(3*keeps, 0)
	if got := s.oldest(); got != keeps {
		t.Errorf("the oldest row is %d watches old, want %d", got, keeps)
	}
}

// TestADatabaseOfAnOlderProgram does not say when it was written, but its rows do.
func TestADatabaseOfAnOlderProgram(t *testing.T) {
	s := newShop(t)
	s.run(keeps, 0)
	execute(t, s.sink, `DROP TABLE _signalbox_runs`)
	s.restart()
	s.run(3, 365*day)
	if got := s.oldest(); got < keeps-day {
		t.Errorf("the oldest row is %d watches old, want %d", got, keeps)
	}
}

// TestPausesOfANode: nothing that is as young as the retention leaves, and a node that is off for long, again and again, does not keep more than it wrote in the
// time of the retention.
func TestPausesOfANode(t *testing.T) {
	s, rng := newShop(t), rand.New(rand.NewPCG(3, 3))
	for range 60 {
		s.run(1+rng.Int64N(2*day), 0)
		if young := count(t, s.sink, `SELECT count(*) FROM counts`); young > 2*keeps {
			t.Fatalf("%d rows are kept, want at most %d", young, 2*keeps)
		}
		s.watch += rng.Int64N(20 * day)
		s.restart()
	}
}

// A table's own retention holds after a restart, although only another table is written then.
func TestRetentionPerTable(t *testing.T) {
	s := newShop(t)
	for name, retention := range map[string]time.Duration{"short": 2 * watch, "long": 2 * keeps * watch} {
		table := counterTable()
		table.Name, table.Retention = name, retention
		s.index++
		b := counterBatch(table, s.index, 1)
		b.Time, b.Rows.Cols[0].I64[0] = 0, shopOpens.UnixMicro()
		if err := s.sink.Write(t.Context(), []sinks.Batch{b}, s.index); err != nil {
			t.Fatal(err)
		}
	}
	s.restart()
	for _, want := range []struct{ watches, short, long int64 }{{1, 1, 1}, {3, 0, 1}, {keeps, 0, 1}, {keeps, 0, 0}} {
		s.run(want.watches, 0)
		got := want
		err := s.sink.db.QueryRow("SELECT (SELECT count(*) FROM short), (SELECT count(*) FROM long)").Scan(&got.short, &got.long)
		if err != nil || got != want {
			t.Errorf("%+v, want %+v: %v", got, want, err)
		}
	}
}
