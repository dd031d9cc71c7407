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

func TestPlainCopyHasAllRowsOfATableWithACoarseTime(t *testing.T) {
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

// crowdedSizes make a day of dayRows rows as large as 20 partitions.
var crowdedSizes = chunkSizes{chunk: 100, perDevice: 10, minPartition: 200, maxPartition: 1000, maxBytes: 1 << 20,
	fanIn: 16, step: 250}

const dayRows = 20_000

// daily is a table with a row per reading, whose only time is the day.
func daily(dayType column.Type) sinks.Table {
	def := perReading(column.Timestamp)
	def.Schema.Fields[0].Type = dayType
	def.EventTime = ddl.EventTime{Column: "day", Period: 24 * time.Hour}
	def.FixedTime = dayType.Kind == column.Timestamp
	return def
}

// writeDay stores dayRows rows of one day.
func (s *store) writeDay(def sinks.Table) {
	const commitRows = 250
	s.must(s.Prepare(s.t.Context(), []sinks.Table{def}))
	for first := uint64(0); first < dayRows; first += commitRows {
		b := sinks.Batch{Table: def}
		for id := first; id < first+commitRows; id++ {
			day := column.I64(epoch)
			switch def.Schema.Fields[0].Type.Kind {
			case column.Date:
				day = column.I64(epoch / second / daySeconds)
			case column.Struct: // windows with one start and two ends
				day = column.Datum{L: []column.Datum{day, column.I64(epoch + int64(1+id%2)*daySeconds*second)}}
			}
			addRow(&b, id, false, day, column.Str(fmt.Sprint("d", id%20)))
		}
		s.write(b)
		s.settle()
	}
}

// checkSizes checks that queries and pages return a number of rows, and that no part or partition has many of them.
func (s *store) checkSizes(def sinks.Table, rows int) {
	s.t.Helper()
	limit := 3 * s.sizes.maxPartition
	for _, p := range s.state.tables["t"].partitions {
		if p.rows > limit {
			s.t.Errorf("a partition has %d rows", p.rows)
		}
	}

	readers := map[string]func(engine.Past) error{
		"a query": s.History,
		"a query for the newest rows": func(p engine.Past) error {
			p.Time = "day"
			p.Backwards = true
			return s.History(p)
		},
		"a resend": func(p engine.Past) (err error) {
			for end := (sinks.PageEnd{Position: "of another store"}); end.Position != "" && err == nil; {
				end, err = s.StoredPage(p, 0, end.Position, 100)
			}
			return err
		},
	}
	for name, read := range readers {
		var total, largest int
		distinct := map[engine.RowID]bool{}
		p := askAll(def)
		p.Use = func(part *column.Batch, ids []engine.RowID) bool {
			total += part.Len
			largest = max(largest, part.Len)
			for _, id := range ids {
				distinct[id] = true
			}
			return true
		}
		s.must(read(p))
		if total != rows || len(distinct) != rows || largest > limit+partRows {
			s.t.Errorf("%s gets %d rows with %d IDs, and %d at once; want %d rows", name, total, len(distinct), largest, rows)
		}
	}
}

func TestATableThatIsEditedToACoarseTimeIsStoredAndReadInParts(t *testing.T) {
	timestamp := column.Of(column.Timestamp)
	fine := perReading(column.Timestamp)
	fine.Time = "day"
	keyed := daily(timestamp)
	keyed.Key = []string{"day", "dev"}
	updating := daily(column.Of(column.Date))
	updating.AppendOnly = false

	for name, c := range map[string]struct{ was, is sinks.Table }{
		"no edit":            {daily(timestamp), daily(timestamp)},
		"a rounded time":     {fine, daily(timestamp)},
		"a lost key":         {keyed, daily(timestamp)},
		"a gained time":      {perReading(column.Date), daily(column.Of(column.Date))},
		"revisable rows":     {daily(column.Of(column.Date)), updating},
		"a clock that stops": {fine, fine},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t, crowdedSizes)
			s.must(s.Prepare(t.Context(), []sinks.Table{c.was}))
			s.writeDay(c.is)

			if len(s.state.tables) != 1 || !s.state.tables["t"].columnar {
				t.Fatal("the table was set aside, or is plain")
			}
			if written := s.work.rowsWritten.Load(); written > 3*dayRows {
				t.Errorf("%d rows were written for %d", written, dayRows)
			}
			s.checkSizes(c.is, dayRows)
		})
	}
}

func TestAPlainDayIsReadAndMigratedInParts(t *testing.T) {
	for _, dayType := range []column.Type{column.Of(column.Timestamp), column.Of(column.Date), windowType} {
		t.Run(dayType.Kind.String(), func(t *testing.T) {
			s := newStore(t, crowdedSizes)
			s.level = plainLevel
			def := daily(dayType)
			s.writeDay(def)

			// Compression cannot divide the day below feature level 10.
			def.CompressAfter = time.Hour
			s.must(s.Prepare(t.Context(), []sinks.Table{def}))
			s.now += 2 * daySeconds * second
			s.settle()
			s.checkSizes(def, dayRows)

			s.level = feature.NewestLevel
			def.CompressAfter = 0
			s.must(s.Prepare(t.Context(), []sinks.Table{def}))
			for range 10 {
				s.Maintain(t.Context())
			}
			if s.state.tables["t"].movedTo.by == "" {
				t.Error("the migration is not within the day")
			}
			s.checkSizes(def, dayRows)

			s.settle()
			s.checkSizes(def, dayRows)

			s.opt.PlainCopy = true
			s.settle()
			if s.shown() != fmt.Sprint(dayRows) {
				t.Errorf("a new copy has %s rows", s.shown())
			}
		})
	}
}

func TestThePagesOfADayReadItAFewTimes(t *testing.T) {
	s := newStore(t, crowdedSizes)
	def := daily(column.Of(column.Timestamp))
	s.writeDay(def)

	p := askAll(def)
	p.Use = func(*column.Batch, []engine.RowID) bool { return true }
	s.work.blobsRead.Store(0)
	s.must(s.StoredRows(p, 0))
	once := s.work.blobsRead.Swap(0)

	for end := (sinks.PageEnd{Position: "of another store"}); end.Position != ""; {
		var err error
		end, err = s.StoredPage(p, 0, end.Position, 100)
		s.must(err)
	}
	if read := s.work.blobsRead.Load(); read > 5*once {
		t.Errorf("the pages read %d blobs, and one scan reads %d", read, once)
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
