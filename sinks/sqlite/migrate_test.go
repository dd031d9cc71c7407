package sqlite

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"signalbox/engine/column"
	"signalbox/internal/feature"
	"signalbox/sinks"
)

// plainNotes returns a store below feature level 10 whose table t has 6 MB of plain rows.
func plainNotes(t *testing.T, compressAfter time.Duration) (*store, sinks.Table) {
	sizes := defaultSizes
	sizes.step = 1000
	sizes.minPartition = 1000
	s := newStore(t, sizes)
	s.level = plainLevel

	def := readings(field("note", column.String))
	def.CompressAfter = compressAfter
	b := sinks.Batch{Table: def}
	for i := range int64(10_000) {
		addRow(&b, uint64(i), false, column.I64(epoch+i*second), column.Str("d"), column.Str(strings.Repeat("x", 600)))
	}
	s.now += 10_000 * second
	s.write(b)
	s.must(s.Prepare(t.Context(), []sinks.Table{def}))
	return s, def
}

func (s *store) pages() int {
	n, err := strconv.Atoi(s.one("PRAGMA page_count"))
	s.must(err)
	return n
}

// shown returns how many rows of t another program sees, or its error.
func (s *store) shown() (rows string) {
	if err := s.db.QueryRow("SELECT count(*) FROM t").Scan(&rows); err != nil {
		return err.Error()
	}
	return rows
}

func TestMigrationNeedsLittleDiskAndShowsNoPart(t *testing.T) {
	for compressAfter, want := range map[time.Duration]string{0: "no such table", -1: "10000"} {
		s, def := plainNotes(t, compressAfter)
		s.settle()
		before := s.pages()
		if s.shown() != "10000" || s.one("SELECT count(*) FROM _signalbox_chunks") != "0" {
			t.Fatalf("below level 10, other programs see %s rows, or there are chunks", s.shown())
		}

		s.level = feature.NewestLevel
		steps := 0
		for effort := 1; effort > 0; steps++ {
			var err error
			effort, err = s.maintainTable(t.Context(), s.state.tables["t"])
			s.must(err)
			if rows := s.count(askAll(def)); rows != 10_000 || !strings.Contains(s.shown(), want) || s.pages() > before+before/10 {
				t.Fatalf("step %d: %d rows in %d pages, from %d; other programs see %s", steps, rows, s.pages(), before, s.shown())
			}
		}

		s.settle()
		if shrunk := s.pages() < before/4; steps < 6 || shrunk != (compressAfter == 0) {
			t.Errorf("compress_after %v: %d steps leave %d of %d pages", compressAfter, steps, s.pages(), before)
		}
	}
}

func TestCompressAfterShowsTheSameRowsAtBothLevels(t *testing.T) {
	s, def := plainNotes(t, time.Hour)
	for _, level := range []int{plainLevel, feature.NewestLevel} {
		s.level = level
		s.settle()
		if shown, _ := strconv.Atoi(s.shown()); shown < 3599 || shown > 3600+1800 || s.count(askAll(def)) != 10_000 {
			t.Errorf("level %d: other programs see %s rows of %d", level, s.shown(), s.count(askAll(def)))
		}
	}

	s.now += 1800 * second
	s.settle()
	if s.shown() != "1800" {
		t.Errorf("half an hour later, other programs see %s rows", s.shown())
	}
}

func TestMigrationWaitsForTheDefinitionsAndForTheCursor(t *testing.T) {
	s, def := plainNotes(t, 0)
	early := sinks.Batch{Table: def, Index: s.index + 1}
	addRow(&early, 1e6, false, column.I64(s.now), column.Str("d"), column.Str("beyond the cursor"))
	s.must(s.Write(t.Context(), []sinks.Batch{early}, s.index))

	s.must(s.Close())
	s.level = feature.NewestLevel
	s.openAt(s.opt.Path, s.sizes)
	for _, next := range []func(){
		func() {},
		func() { s.must(s.Prepare(t.Context(), []sinks.Table{def})) },
	} {
		next()
		s.settle()
		if s.shown() != "10001" {
			t.Fatalf("the migration has begun: %s", s.shown())
		}
	}

	s.write(early)
	s.settle()
	if got := fmt.Sprint(s.count(askAll(def)), " ", s.shown()); !strings.HasPrefix(got, "10001 ") || !strings.Contains(got, "no such") {
		t.Errorf("after the migration: %s", got)
	}
}

func TestAStepOfTheMigrationWritesFewPages(t *testing.T) {
	for _, key := range [][]string{{"time", "dev"}, nil} {
		sizes := defaultSizes
		sizes.step = 500
		s := newStore(t, sizes)
		s.level = plainLevel
		def := readings()
		def.Key = key
		b := sinks.Batch{Table: def}
		for i := range int64(50_000) {
			addRow(&b, uint64(i), false, column.I64(epoch+i), column.Str("d"))
		}
		s.write(b)
		s.must(s.Prepare(t.Context(), []sinks.Table{def}))

		s.level = feature.NewestLevel
		for range 2 { // the beginning, and the first page
			s.exec("PRAGMA wal_checkpoint(TRUNCATE); PRAGMA wal_autocheckpoint = 0")
			_, err := s.maintainTable(t.Context(), s.state.tables["t"])
			s.must(err)
		}
		wal, err := os.Stat(s.opt.Path + "-wal")
		s.must(err)
		if wal.Size() > 500_000 {
			t.Errorf("key %v: moving about 500 rows writes %d bytes", key, wal.Size())
		}
	}
}
