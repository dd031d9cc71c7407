package sqlite

// This file tests tables whose time is coarse, missing or added later.

import (
	"fmt"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
	"signalbox/sinks"
)

const daySeconds = 24 * 3600

// perReading is an append-only table whose first column is called day.
func perReading(kind column.Kind) sinks.Table {
	fields := []column.Field{field("day", kind), field("dev", column.String)}
	return sinks.Table{Name: "t", Schema: &column.Schema{Name: "t", Fields: fields, Time: -1},
		Device: []string{"dev"}, AppendOnly: true}
}

func TestABackfillReplacesTheRowsOfATableThatGainedItsTime(t *testing.T) {
	for _, level := range []int{plainLevel, feature.NewestLevel} {
		s := newStore(t, smallSizes)
		s.level = level
		was := perReading(column.String)
		b := sinks.Batch{Table: was}
		addRow(&b, 1, false, column.Str("01.03.2026"), column.Str("d"))
		s.write(b)

		def := perReading(column.Date)
		def.EventTime = ddl.EventTime{Column: "day", Period: 24 * time.Hour}
		def.Edits = ddl.Edits{{Version: 1, Columns: []ddl.ColumnEdit{{From: was.Schema.Fields[0], To: def.Schema.Fields[0]}}}}
		s.must(s.Prepare(t.Context(), []sinks.Table{def}))
		s.now += maxDeltaAge.Microseconds()
		s.settle()

		again := sinks.Batch{Table: def, OfJob: true}
		addRow(&again, 1, false, column.I64(epoch/second/daySeconds), column.Str("d"))
		s.write(again)
		if rows := s.read(askAll(def)); len(rows) != 1 {
			t.Errorf("level %d: %q", level, rows)
		}
	}
}

func TestPlainCopyHasAllRowsOfATableThatStaysPlain(t *testing.T) {
	for _, period := range []time.Duration{time.Minute, time.Hour} {
		s := newStore(t, smallSizes)
		s.opt.PlainCopy = true
		def := perReading(column.Timestamp)
		def.EventTime = ddl.EventTime{Column: "day", Period: period}
		def.FixedTime = true
		def.CompressAfter = time.Hour
		s.must(s.Prepare(t.Context(), []sinks.Table{def}))

		b := sinks.Batch{Table: def}
		for i := range int64(10) {
			addRow(&b, uint64(i), false, column.I64(epoch+i*3600*second), column.Str("d"))
		}
		s.now += 10 * 3600 * second
		s.write(b)
		s.settle()
		if s.shown() != "10" {
			t.Errorf("period %v: other programs see %s of 10 rows", period, s.shown())
		}
	}
}

// oneDay stores 20,000 rows of one day.
func oneDay(s *store, def sinks.Table) {
	s.must(s.Prepare(s.t.Context(), []sinks.Table{def}))
	for commit := range uint64(20) {
		b := sinks.Batch{Table: def}
		for i := range uint64(1000) {
			addRow(&b, commit*1000+i, false, column.I64(epoch/second/daySeconds), column.Str(fmt.Sprint("d", i%20)))
		}
		s.write(b)
		s.settle()
	}
}

func TestATableThatStaysPlainIsReadInParts(t *testing.T) {
	s := newStore(t, defaultSizes)
	def := perReading(column.Date)
	def.EventTime = ddl.EventTime{Column: "day", Period: 24 * time.Hour}
	oneDay(s, def)

	p := askAll(def)
	var page, largest int
	p.Use = func(part *column.Batch, _ []engine.RowID) bool { largest = max(largest, part.Len); return true }
	s.must(s.History(p))

	p.Use = func(part *column.Batch, _ []engine.RowID) bool { page += part.Len; return true }
	_, err := s.StoredPage(p, 0, "", 100)
	s.must(err)
	if largest > 2*partRows || page > 2*partRows {
		t.Errorf("a query gets %d rows at once, and a page of 100 has %d", largest, page)
	}
}

func TestAnUpdatingTableWithOnlyADayIsNotRewritten(t *testing.T) {
	sizes := defaultSizes
	sizes.chunk = 100
	sizes.minPartition = 1000
	sizes.maxPartition = 1000
	s := newStore(t, sizes)
	def := perReading(column.Date)
	def.AppendOnly = false
	def.EventTime = ddl.EventTime{Column: "day", Period: 24 * time.Hour}
	oneDay(s, def)

	if written := s.work.rowsWritten.Load(); written > 3*20_000 {
		t.Errorf("%d rows were written for 20,000", written)
	}
}

func TestAppendingRowsWithoutATimeDoesNotReadTheTable(t *testing.T) {
	s := newStore(t, smallSizes)
	def := perReading(column.String)
	var read []int64
	for commit := range uint64(60) {
		b := sinks.Batch{Table: def}
		for i := range uint64(30) {
			addRow(&b, commit*30+i, false, column.Str("01.03.2026"), column.Str("d"))
		}
		s.work.blobsRead.Store(0)
		s.write(b)
		s.settle()
		read = append(read, s.work.blobsRead.Load())
	}
	if read[59] > 2*read[9]+20 {
		t.Errorf("commit 10 reads %d blobs, and commit 60 reads %d", read[9], read[59])
	}
}

func TestAJobGivesRowsTheirTimeAfterAMigration(t *testing.T) {
	for _, way := range []string{"no migration", "restart", "gained by the migration"} {
		s := newStore(t, smallSizes)
		if way != "no migration" {
			s.level = plainLevel
		}
		was := perReading(column.Timestamp)
		b := sinks.Batch{Table: was}
		addRow(&b, 1, false, column.NullDatum, column.Str("d"))
		s.write(b)

		def := perReading(column.Timestamp)
		def.EventTime = ddl.EventTime{Column: "day"}
		def.AwaitsRetention = way == "gained by the migration"
		s.must(s.Prepare(t.Context(), []sinks.Table{def}))
		s.settle()

		if way == "restart" {
			path := s.opt.Path
			s.must(s.Close())
			s.openAt(path, smallSizes)
		}
		s.level = feature.NewestLevel
		s.must(s.Prepare(t.Context(), []sinks.Table{def}))
		s.now += maxDeltaAge.Microseconds()
		s.settle()

		again := sinks.Batch{Table: def, OfJob: true}
		addRow(&again, 1, false, column.I64(epoch), column.Str("d"))
		s.write(again)
		if rows := s.read(askAll(def)); len(rows) != 1 {
			t.Errorf("%s: %q", way, rows)
		}
	}
}
