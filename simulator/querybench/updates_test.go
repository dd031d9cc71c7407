package querybench

import (
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

var updatedRows = flag.Int("updated-rows", 10_000_000, "the size of the table in BenchmarkUpdates")

// accounts is a table of current values. It has no time, so any row of it may be revised at any moment.
type accounts struct {
	*sqlite.Sink
	table sinks.Table
	index uint64
}

// commitRows is how many changes one commit has.
const commitRows = 20_000

// commit writes the rows whose numbers next returns, and does the background work.
func (a *accounts) commit(b *testing.B, next func() int) {
	a.index++
	changes := sinks.Batch{Index: a.index, Table: a.table, Rows: column.NewBatch(a.table.Schema, commitRows)}
	for range commitRows {
		n := next()
		var id engine.RowID
		hash := rand.NewPCG(uint64(n), 1)
		binary.BigEndian.PutUint64(id[:], hash.Uint64())
		binary.BigEndian.PutUint64(id[8:], hash.Uint64())

		changes.Rows.AppendRow(column.Str(fmt.Sprint("card-", n)), column.I64(int64(a.index)), column.F64(float64(n%1000)/10))
		changes.IDs = append(changes.IDs, id)
		changes.Revisions = append(changes.Revisions, uint32(a.index))
	}

	must(b, a.Write(b.Context(), []sinks.Batch{changes}, a.index))
	for a.Maintain(b.Context()) {
	}
}

// BenchmarkUpdates measures the hardest case for the store: a large table whose rows are revised at random.
func BenchmarkUpdates(b *testing.B) {
	db, err := sqlite.Open(sqlite.Options{Path: filepath.Join(b.TempDir(), "results.db")})
	must(b, err)
	defer db.Close()

	schema := &column.Schema{Time: -1, Fields: []column.Field{{Name: "card", Type: column.Of(column.String)},
		{Name: "trips", Type: column.Of(column.BigInt)}, {Name: "balance", Type: column.Of(column.Double)}}}
	a := &accounts{Sink: db, table: sinks.Table{Name: "accounts", Schema: schema, Key: []string{"card"}, Entity: []string{"card"}}}

	// measure runs once, whatever b.N is, because it changes the table.
	measure := func(name string, rows int, next func() int) {
		b.Run(name, func(b *testing.B) {
			for range rows / commitRows {
				a.commit(b, next)
			}
			file, err := os.Stat(db.Path())
			must(b, err)
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(rows), "ns/op")
			b.ReportMetric(float64(file.Size())/1e6, "MB")
		})
	}
	inserted := 0
	measure("insert", *updatedRows, func() int { inserted++; return inserted })
	rng := rand.New(rand.NewPCG(1, 1))
	measure("update", *updatedRows/5, func() int { return 1 + rng.IntN(inserted) })

	for name, ask := range map[string]engine.Past{
		"count": {Columns: []string{}},
		"sum":   {Columns: []string{"balance"}},
		"key":   {Equal: map[string][]string{"card": {"card-815"}}},
	} {
		b.Run(name, func(b *testing.B) {
			ask.Table, ask.Schema, ask.Lean = a.table.Name, schema, true
			ask.Use = func(*column.Batch, []engine.RowID) bool { return true }
			for b.Loop() {
				must(b, db.History(ask))
			}
		})
	}
}
