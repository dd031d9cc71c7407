package replay

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/column"
)

const wideScript = `CREATE STREAM bus (time TIMESTAMP, bus STRING, n BIGINT, note STRING) OPTIONS (key 'bus');
CREATE STREAMING TABLE totals AS SELECT window.start, sum(n)` + from + `GROUP BY window(time, '1 minute')`

// newWideFleet returns a compacted history of several blocks, most of whose bytes are notes that no table reads.
func newWideFleet(t *testing.T, imported bool) *fleet {
	store, err := history.Open(history.Options{Dir: t.TempDir()})
	must(t, err)
	t.Cleanup(func() { must(t, store.Close()) })
	store.Begin()
	f := &fleet{Rand: rand.New(rand.NewPCG(1, 0)), live: engine.New(engine.DefaultOptions()), store: store}
	must(t, f.live.Execute(wideScript))

	const entries = 400
	origin, age := engine.Origin{Agent: "depot", Epoch: 1}, int64(0)
	if imported {
		origin, age = engine.Origin{Epoch: engine.ImportEpoch}, 3600*second
		f.imports = f.imports.Begin(job.Imported{Stream: "bus", Entries: history.Gap{UpTo: entries}})
	}

	for index := range int64(entries) {
		now := start + index*second
		rows := column.NewBatch(f.live.Schema("bus"), 0)
		for bus := range 50 {
			rows.AppendRow(column.I64(now-age), column.Str(fmt.Sprint("b", bus)), column.I64(f.Int64()),
				column.Str(fmt.Sprintf("%0200d", f.Int64())))
		}

		origin.Seq++
		store.Add(&engine.Input{Index: origin.Seq, Time: now, Clock: now,
			Batches:   []engine.StreamBatch{{Stream: "bus", Rows: rows, Origin: origin}},
			Certified: []engine.Certified{{Stream: "bus", LowWater: now - second}}}, [][]byte{nil})
		if index%50 == 49 {
			store.Sync()()
			_, err := store.Compact(t.Context(), history.Compaction{Values: 10_000, Keys: func(string) []string { return nil }})
			must(t, err)
		}
	}
	return f
}

func (f *fleet) bytesRead(do func()) uint64 {
	before := f.store.BytesRead()
	do()
	return f.store.BytesRead() - before
}

func TestReplayReadsTheNeededColumnsOnce(t *testing.T) {
	for _, imported := range []bool{false, true} {
		f := newWideFleet(t, imported)
		once := f.bytesRead(func() {
			ask := history.Ask{Columns: []string{"n"}}
			must(t, f.store.View().Rows(ask, func(*engine.StreamBatch) error { return nil }))
		})
		if stored := uint64(f.store.Health().Bytes); once > stored/10 {
			t.Fatalf("imported %v: one column takes %d of %d bytes", imported, once, stored)
		}

		for name, sorted := range map[string]engine.Period{"backfill": engine.Never(), "refresh": {}} {
			o := Options{Imports: f.imports, Sorted: sorted, Branch: engine.BranchOptions{Names: []string{"totals"}}}
			rows := 0
			read := f.bytesRead(func() { rows = len(f.replay(t, o).rows) })

			// The margin is for the watermarks, which are read apart from sorted readings.
			if rows < 6 || read > once+once/4 {
				t.Errorf("imported %v: a %s of %d rows reads %d bytes, and one scan %d", imported, name, rows, read, once)
			}
		}
	}
}
