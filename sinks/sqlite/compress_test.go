package sqlite

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

const second = 1_000_000

var (
	epoch      = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
	smallSizes = chunkSizes{chunk: 5, perDevice: 3, minPartition: 12, maxPartition: 30}
)

// store is a sink on virtual time.
type store struct {
	*Sink
	t     *testing.T
	now   int64
	index uint64
}

func newStore(t *testing.T, sizes chunkSizes) *store {
	s := &store{t: t, now: epoch}
	s.openAt(filepath.Join(t.TempDir(), "r.db"), sizes)
	return s
}

func (s *store) openAt(path string, sizes chunkSizes) {
	s.Sink = openTest(s.t, Options{Path: path, Now: func() time.Time { return time.UnixMicro(s.now) }})
	s.sizes = sizes
	s.exec("PRAGMA synchronous = off")
}

func (s *store) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *store) exec(statement string) {
	s.t.Helper()
	_, err := s.db.Exec(statement)
	s.must(err)
}

func (s *store) one(query string) (value string) {
	s.t.Helper()
	s.must(s.db.QueryRow(query).Scan(&value))
	return value
}

func (s *store) write(batches ...sinks.Batch) {
	s.t.Helper()
	s.index++
	for i := range batches {
		batches[i].Index = s.index
		batches[i].Time = s.now
	}
	s.must(s.Write(s.t.Context(), batches, s.index))
}

func (s *store) settle() {
	s.t.Helper()
	for s.Maintain(s.t.Context()) {
	}
	if notices := condition.Messages(s.Conditions()); notices != nil {
		s.t.Fatal(notices)
	}
}

// settleAndKill continues with the files as a kill at a random moment of the maintenance leaves them.
func (s *store) settleAndKill(rng *rand.Rand) {
	s.exec("PRAGMA wal_checkpoint(TRUNCATE); PRAGMA wal_autocheckpoint = 0")
	s.settle()
	path := filepath.Join(s.t.TempDir(), "r.db")
	for _, suffix := range []string{"", "-wal"} {
		data, err := os.ReadFile(s.opt.Path + suffix)
		s.must(err)
		if suffix == "-wal" {
			data = data[:rng.IntN(len(data)+1)]
		}
		s.must(os.WriteFile(path+suffix, data, 0o600))
	}
	s.must(s.Close())
	s.openAt(path, s.sizes)
}

func askAll(def sinks.Table) engine.Past {
	return engine.Past{Table: def.Name, Schema: def.Schema, Edits: def.Edits, Time: def.Time,
		From: math.MinInt64, To: math.MaxInt64}
}

// read returns the rows as text, in the order in which they come.
func (s *store) read(p engine.Past) (lines []string) {
	s.t.Helper()
	p.Use = func(part *column.Batch, ids []engine.RowID) bool {
		for i := range part.Len {
			lines = append(lines, fmt.Sprintf("%s %x", rowText(part, i), ids[i]))
		}
		return true
	}
	s.must(p.Read(s.History))
	return lines
}

func rowText(rows *column.Batch, i int) string {
	var cells []string
	for c, f := range rows.Schema.Fields {
		if d := row.Cell(rows, c, i); d.Null {
			cells = append(cells, "NULL")
		} else {
			cells = append(cells, text.Of(f.Type, d))
		}
	}
	return strings.Join(cells, " ")
}

func field(name string, kind column.Kind) column.Field {
	return column.Field{Name: name, Type: column.Of(kind)}
}

func readings(fields ...column.Field) sinks.Table {
	fields = append([]column.Field{field("time", column.Timestamp), field("dev", column.String)}, fields...)
	return sinks.Table{Name: "t", Schema: &column.Schema{Name: "t", Fields: fields}, Time: "time",
		Key: []string{"time", "dev"}, Device: []string{"dev"}, Compressible: true}
}

// addRow adds the row with an id number to a batch.
func addRow(b *sinks.Batch, id uint64, deleted bool, values ...column.Datum) {
	if b.Rows == nil {
		b.Rows = column.NewBatch(b.Table.Schema, 0)
	}
	var hashed [16]byte
	binary.BigEndian.PutUint64(hashed[:], id/2*0x9e3779b97f4a7c15)
	binary.BigEndian.PutUint64(hashed[8:], id*0xc2b2ae3d27d4eb4f)
	b.Rows.AppendRow(values...)
	b.IDs = append(b.IDs, hashed)
	b.Revisions = append(b.Revisions, 1)
	b.Deleted = append(b.Deleted, deleted)
}

var valueTypes = []column.Type{column.Of(column.Int), column.Of(column.BigInt), column.Of(column.Double),
	column.Of(column.String), column.Of(column.Boolean), column.Of(column.Timestamp), column.Of(column.Binary),
	column.Of(column.Date), column.DecimalType(6, 1), column.ArrayOf(column.Of(column.BigInt))}

func randomValue(rng *rand.Rand, t column.Type) column.Datum {
	texts := []string{"1", "0", "-0.0", "17", "2.55", "NaN", "-Infinity", "", "9223372036854775807", "[1,null]",
		"2026-01-31", "2026-01-31 08:15:00.000001", "+12026-01-31 08:15:00", "-0044-03-15 12:00:00"}
	c := column.New(column.Of(column.String), 1)
	c.AppendString(texts[rng.IntN(len(texts))])
	return ddl.ColumnEdit{From: field("", column.String), To: column.Field{Type: t}}.Convert(c).Datum(0)
}

// twins get the same changes. Only one of them compresses, is maintained and is killed.
type twins struct {
	plain, packed *store
	rng           *rand.Rand
	def           sinks.Table
	after         time.Duration
}

func (w *twins) randomTime() int64 {
	return w.plain.now - w.rng.Int64N(1+w.rng.Int64N(60))*10*second
}

func (w *twins) write() {
	b := sinks.Batch{Table: w.def}
	for range 1 + w.rng.IntN(60) {
		at, n := w.randomTime(), w.rng.IntN(8)
		values := []column.Datum{column.I64(at + int64(n/6)), column.Str(fmt.Sprint("d", n/2))}
		deleted := w.rng.IntN(6) == 0
		switch odd := w.rng.IntN(30); {
		case odd == 0:
			values[1] = column.NullDatum
		case odd == 1: // the same row, with another device
			values[1] = column.Str("other")
		case odd < 5 && (deleted || w.def.Key != nil):
			values[0] = column.NullDatum
		}
		for _, f := range w.def.Schema.Fields[2:] {
			values = append(values, randomValue(w.rng, f.Type))
		}
		addRow(&b, uint64(at)+uint64(n), deleted, values...)
	}
	w.send(b)
}

func (w *twins) send(b sinks.Batch) {
	w.plain.write(b)
	b.Table.CompressAfter = w.after
	w.packed.write(b)
}

func (w *twins) edit() {
	fields := slices.Clone(w.def.Schema.Fields)
	edit := ddl.Edit{Version: w.def.Edits.Version() + 1}
	name := fmt.Sprint("c", edit.Version)
	switch w.rng.IntN(4) {
	case 0:
		fields[w.rng.IntN(len(fields))].Name = name
	case 1:
		fields[2].Name, fields[3].Name = fields[3].Name, fields[2].Name
	case 2:
		fields[2+w.rng.IntN(len(fields)-2)].Type = valueTypes[w.rng.IntN(len(valueTypes))]
	default:
		fields = append(fields, column.Field{Name: name, Type: valueTypes[w.rng.IntN(len(valueTypes))]})
	}
	for i, was := range w.def.Schema.Fields {
		edit.Columns = append(edit.Columns, ddl.ColumnEdit{From: was, To: fields[i]})
	}
	w.def.Schema = &column.Schema{Name: "t", Fields: fields}
	w.def.Edits = append(slices.Clip(w.def.Edits), edit)
	w.def.Time = fields[0].Name
	w.def.Device = []string{fields[1].Name}
	if w.def.Key != nil {
		w.def.Key = []string{fields[0].Name, fields[1].Name}
	}
}

// forget deletes a device as the core does: it reads the rows, and sends them back as deletions.
func (w *twins) forget() {
	device := fmt.Sprint("d", w.rng.IntN(4))
	b := sinks.Batch{Table: w.def, Rows: column.NewBatch(w.def.Schema, 0)}
	p := askAll(w.def)
	p.Equal = map[string][]string{w.def.Device[0]: {device}}
	p.Use = func(part *column.Batch, ids []engine.RowID) bool {
		for i, id := range ids {
			addRow(&b, 0, true, part.Row(i)...)
			b.IDs[len(b.IDs)-1] = id
		}
		return true
	}
	w.packed.must(p.Read(w.packed.History))
	w.send(b)
	w.packed.must(w.packed.Erase([]sinks.Tombstone{{Index: w.packed.index, Tables: []engine.Selector{{Name: "t"}}}}))
	name := fmt.Sprintf("x'02%x'", device) // with its length, as a dictionary has it
	if n := w.packed.one("SELECT count(*) FROM _signalbox_chunks WHERE instr(data, " + name + ")"); n != "0" {
		w.packed.t.Fatalf("%s blobs still name %s", n, device)
	}
}

func (w *twins) randomAsk() engine.Past {
	p := askAll(w.def)
	p.Backwards = w.rng.IntN(2) == 0
	if w.rng.IntN(2) == 0 {
		p.From = w.randomTime()
		p.To = p.From + w.rng.Int64N(20)*10*second
	}
	if w.rng.IntN(3) == 0 {
		p.Equal = map[string][]string{w.def.Device[0]: {"d1", "other"}}
	}
	if w.rng.IntN(3) == 0 {
		p.Before = 1 + w.rng.Uint64N(w.plain.index+1)
	}
	if w.rng.IntN(3) == 0 {
		p.Columns = []string{w.def.Schema.Fields[2].Name}
	}
	return p
}

func (w *twins) step() {
	switch op := w.rng.IntN(20); {
	case op < 9:
		w.plain.now += w.rng.Int64N(5) * 10 * second
		w.packed.now = w.plain.now
		w.write()
	case op < 13:
		w.packed.settle()
	case op < 15:
		w.packed.settleAndKill(w.rng)
		w.plain.prunedAt = 0 // as after its own restart
	case op < 17:
		w.edit()
	case op < 18:
		w.forget()
	case op < 19:
		w.def.Retention = time.Duration(w.rng.IntN(3)) * 5 * time.Minute
	default:
		w.after = time.Duration(w.rng.IntN(3)) * 20 * time.Second
	}
}

func TestCompressionNeverChangesTheRows(t *testing.T) {
	for seed := range uint64(6) {
		w := &twins{plain: newStore(t, smallSizes), packed: newStore(t, smallSizes), after: 20 * time.Second}
		w.rng = rand.New(rand.NewPCG(seed, 1))
		w.def = readings(field("a", column.Double), field("b", column.Timestamp), field("c", column.String))
		if seed%3 == 0 { // stored by id, as a table with OVER is
			w.def.Key = nil
		}
		compressed := 0
		for step := range 60 {
			w.step()
			for _, p := range []engine.Past{askAll(w.def), w.randomAsk()} {
				if got, want := w.packed.read(p), w.plain.read(p); !slices.Equal(got, want) {
					t.Fatalf("seed %d, step %d, %+v:\n%s", seed, step, p, firstDifference(got, want))
				}
			}
			if w.packed.one("SELECT count(*) FROM _signalbox_partitions") != "0" {
				compressed++
			}
		}
		if compressed == 0 {
			t.Errorf("seed %d: no step had compressed rows", seed)
		}
		w.after = 0
		w.write()
		w.packed.settle()
		const counts = "SELECT count(*) || ' rows, blobs: ' || (SELECT count(*) FROM _signalbox_chunks) FROM t"
		if got, want := w.packed.one(counts), w.plain.one(counts); got != want {
			t.Errorf("seed %d: without the option there are %s, want %s", seed, got, want)
		}
	}
}

func firstDifference(got, want []string) string {
	i := 0
	for i < min(len(got), len(want)) && got[i] == want[i] {
		i++
	}
	return fmt.Sprintf("%d rows, want %d; from row %d:\n got %q\nwant %q",
		len(got), len(want), i, got[i:min(i+2, len(got))], want[i:min(i+2, len(want))])
}

// compressedFleet stores 60 rows for each device, 10 seconds apart, in partitions of 20.
func compressedFleet(t *testing.T, devices int) (*store, sinks.Table) {
	s := newStore(t, chunkSizes{chunk: 100, perDevice: 20, minPartition: 1, maxPartition: 1 << 20})
	def := readings(field("a", column.BigInt), field("b", column.BigInt))
	def.CompressAfter = time.Hour
	b := sinks.Batch{Table: def}
	for i := range int64(60 * devices) {
		device := column.Str(fmt.Sprintf("d%04d", i/60))
		addRow(&b, uint64(i), false, column.I64(epoch+i%60*10*second), device, column.I64(i), column.I64(1))
	}
	s.now += 2 * time.Hour.Microseconds()
	s.write(b)
	s.settle()
	s.work.blobsRead.Store(0)
	s.work.chunksWritten.Store(0)
	return s, def
}

func TestABackfillIsCompressedWithoutPlainRows(t *testing.T) {
	s := newStore(t, smallSizes)
	def := readings(field("a", column.BigInt), field("b", column.BigInt))
	def.CompressAfter = time.Hour
	write := func(from, to, value int64) {
		b := sinks.Batch{Table: def}
		for i := from; i < to; i++ {
			addRow(&b, uint64(i), false, column.I64(epoch+i*second), column.Str("d"), column.I64(i), column.I64(value))
		}
		s.write(b)
	}
	write(70, 71, 0) // while it is recent
	s.now += 2 * time.Hour.Microseconds()
	write(0, 50, 1)
	plain := "SELECT count(*) FROM " + quote(def.Name)
	if n := s.one(plain); n != "1" {
		t.Errorf("%s plain rows, want only the one that was recent", n)
	}
	write(50, 100, 1) // includes a new version of the plain row
	s.settle()
	if n, rows := s.one(plain), len(s.read(askAll(def))); n != "0" || rows != 100 {
		t.Errorf("%d rows, of which %s are plain; want 100, all compressed", rows, n)
	}
}

func TestWorkOnOneDeviceDoesNotGrowWithTheFleet(t *testing.T) {
	for _, devices := range []int{20, 200} {
		s, def := compressedFleet(t, devices)
		p := askAll(def)
		p.Equal = map[string][]string{"dev": {"d0007"}}
		p.Columns = []string{"a"}
		p.From = epoch + 200*second
		const blobs = 2 * 6 // two partitions: directory, dev, time, a, and the halves of the id
		if rows, read := len(s.read(p)), s.work.blobsRead.Load(); rows != 40 || read != blobs {
			t.Errorf("%d devices: %d rows from %d blobs, want 40 from %d", devices, rows, read, blobs)
		}
		b := sinks.Batch{Table: def}
		addRow(&b, 7*60, false, column.I64(epoch), column.Str("d0007"), column.I64(-1), column.I64(-1))
		s.write(b)
		def.Retention = 2*time.Hour - 250*time.Second
		s.must(s.Prepare(t.Context(), []sinks.Table{def}))
		s.write(sinks.Batch{Table: def})
		partitions := s.one("SELECT count(*) FROM _signalbox_partitions")
		rows, written := len(s.read(askAll(def))), s.work.chunksWritten.Load()
		if rows != 35*devices || partitions != "2" || written != 1 {
			t.Errorf("%d devices: a revision and retention wrote %d chunks, and left %d rows in %s partitions",
				devices, written, rows, partitions)
		}
	}
}

const damageLastBlob = "UPDATE _signalbox_chunks SET data = x'0102030405' " +
	"WHERE id = (SELECT max(id) FROM _signalbox_chunks)"

func TestADamagedChunkCostsOnlyItsRows(t *testing.T) {
	for _, finder := range []string{"query", "copy"} {
		s, def := compressedFleet(t, 50)
		all := s.read(askAll(def))
		s.exec(damageLastBlob)
		p := askAll(def)
		p.Use = func(*column.Batch, []engine.RowID) bool { return true }
		if finder == "copy" {
			_, err := s.CopyTo(t.Context(), filepath.Join(t.TempDir(), "copy"), nil)
			s.must(err)
		} else if err := s.History(p); !isDamage(err) {
			t.Errorf("query: %v", err)
		}
		s.state = nil // as after a restart
		lost := len(all) - len(s.read(askAll(def)))
		if lost == 0 || lost >= 2*s.sizes.chunk {
			t.Errorf("%s: %d of %d rows are lost", finder, lost, len(all))
		}
		notices := condition.Messages(s.Conditions())
		if len(notices) != 1 || !strings.Contains(notices[0], fmt.Sprint(lost, " rows of t from")) {
			t.Errorf("%s: %q", finder, notices)
		}
	}
}

func TestAReplicaWithADamagedChunkBeginsAnew(t *testing.T) {
	s, _ := compressedFleet(t, 5)
	s.SetReplicated(func() bool { return true })
	s.exec(damageLastBlob)
	if _, err := s.CopyTo(t.Context(), filepath.Join(t.TempDir(), "copy"), nil); !errors.Is(err, sinks.ErrRenewed) {
		t.Errorf("copy: %v", err)
	}
}

func TestCompressedRowsSurviveOtherPrograms(t *testing.T) {
	s, def := compressedFleet(t, 5)
	want := s.read(askAll(def))
	s.exec("ALTER TABLE t DROP COLUMN a")
	s.state = nil
	if got := s.read(askAll(def)); !slices.Equal(got, want) {
		t.Errorf("after DROP COLUMN: %s", firstDifference(got, want))
	}
	s.exec("DROP TABLE t")
	s.state = nil
	s.settle()
	if n := s.one("SELECT count(*) FROM _signalbox_chunks"); n != "0" {
		t.Errorf("%s blobs are left after DROP TABLE", n)
	}
}

func TestALargeTableShrinksTheFileWhenCompressed(t *testing.T) {
	s := newStore(t, defaultSizes)
	s.largeRows = 9000
	def := readings(field("note", column.String))
	b := sinks.Batch{Table: def}
	for i := range int64(10_000) {
		addRow(&b, uint64(i), false, column.I64(epoch+i), column.Str("d"), column.Str(strings.Repeat("x", 600)))
	}
	s.now += 2 * time.Hour.Microseconds()
	s.write(b)
	s.settle()
	const overTwoMB = "SELECT page_count * page_size > 2e6 FROM pragma_page_count, pragma_page_size"
	if !s.IsLarge("T") || s.one(overTwoMB) != "1" {
		t.Fatal("the table does not count as large")
	}
	def.CompressAfter = time.Hour
	s.must(s.Prepare(t.Context(), []sinks.Table{def}))
	s.settle()
	if s.one(overTwoMB) != "0" {
		t.Errorf("the file keeps %s pages", s.one("PRAGMA page_count"))
	}
}

func TestRowsAreCountedOnlyWhenATableMayBeLarge(t *testing.T) {
	s := newStore(t, defaultSizes)
	s.largeRows = 2000
	counts := 0
	for written := int64(0); written < 2400; {
		b := sinks.Batch{Table: readings()}
		for range 100 {
			addRow(&b, uint64(written), false, column.I64(epoch+written), column.Str(strings.Repeat("x", 600)))
			written++
		}
		s.write(b)

		s.large.Clear()
		s.settle()
		if _, counted := s.large.Load("t"); counted {
			counts++
		}
		if s.IsLarge("t") {
			if written <= 2000 || counts > 3 {
				t.Errorf("the table is large with %d rows, after %d counts", written, counts)
			}
			return
		}
	}
	t.Error("the table never counts as large")
}

func TestTimeSorterIsAStableSort(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var sorter timeSorter
	for range 200 {
		times := make([]int64, rng.IntN(300))
		unit, spread := 1+rng.Int64N(second), int64(1)<<rng.IntN(35)
		for i := range times {
			times[i] = (rng.Int64N(spread) - 5) * unit
		}
		rows := &column.Batch{Cols: []*column.Column{{Type: column.Of(column.BigInt), I64: times}}, Len: len(times)}
		if !slices.Equal(sorter.sort(times), sortedBy(rows, []int{0})) {
			t.Fatalf("wrong order of %v", times)
		}
	}
}

func TestSortingByDeviceEqualsAPlainSort(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	schema := &column.Schema{Fields: []column.Field{{Type: column.Of(column.String)}, {Type: column.Of(column.BigInt)}}}
	for round := range 200 {
		rows := column.NewBatch(schema, 0)
		for range rng.IntN(60) {
			device := column.Datum{S: strings.Repeat("a", rng.IntN(5)), Null: rng.IntN(5) == 0}
			rows.AppendRow(device, column.I64(rng.Int64N(9)))
		}
		got, want := sortedBy(rows, []int{0, 1}), sortRows(batch.Ordinals(rows.Len), rows, []int{0, 1})
		if !slices.Equal(got, want) {
			t.Fatalf("round %d: got %v, want %v", round, got, want)
		}
	}
}
