package sqlite

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

const second = 1_000_000

var (
	epoch      = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
	smallSizes = chunkSizes{chunk: 5, perDevice: 3, minPartition: 12, maxPartition: 30, maxBytes: 1 << 14, fanIn: 3,
		step: 16}
)

// plainLevel is the last feature level without columnar results.
const plainLevel = 9

// store is a sink on virtual time.
type store struct {
	*Sink
	t     *testing.T
	now   int64
	index uint64
	level int  // the feature level
	plain bool // Options.PlainCopy
}

func newStore(t *testing.T, sizes chunkSizes) *store {
	s := &store{t: t, now: epoch, level: feature.NewestLevel}
	s.openAt(filepath.Join(t.TempDir(), "r.db"), sizes)
	return s
}

func (s *store) openAt(path string, sizes chunkSizes) {
	s.Sink = openWith(s.t, Options{Path: path, PlainCopy: s.plain, Now: func() time.Time { return time.UnixMicro(s.now) }})
	s.SetFeatures(func() feature.Set { return feature.At(s.level) })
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
		Key: []string{"time", "dev"}, Device: []string{"dev"}, FixedTime: true}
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

func firstDifference(got, want []string) string {
	i := 0
	for i < min(len(got), len(want)) && got[i] == want[i] {
		i++
	}
	return fmt.Sprintf("%d rows, want %d; from row %d:\n got %q\nwant %q",
		len(got), len(want), i, got[i:min(i+2, len(got))], want[i:min(i+2, len(want))])
}
