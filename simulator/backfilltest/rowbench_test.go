package backfilltest

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/static/keyed"
	"signalbox/raftstore"
)

const (
	benchRows   = 100_000
	ordersTable = `CREATE TABLE orders (id STRING, bus STRING, least BIGINT) OPTIONS (key 'id', editable 'true');`
	ordersJoins = `
CREATE STREAMING TABLE by_key AS SELECT time, least FROM STREAM bus b JOIN orders o ON b.route = o.id;
CREATE STREAMING TABLE by_range AS SELECT time, id FROM STREAM bus b JOIN orders o
  ON b.bus = o.bus AND b.passengers BETWEEN o.least AND o.least + 5;`
)

// orderBook is one node with a table of benchRows rows.
type orderBook struct {
	*fsm.Machine
	b       *testing.B
	dir     string
	history *history.Store
	catalog *catalog.Catalog
	state   *keyed.State
	rng     *rand.Rand

	mu           sync.Mutex
	entries, seq uint64
}

func (o *orderBook) must(err error) {
	if err != nil {
		o.b.Fatal(err)
	}
}

func newOrderBook(b *testing.B, sql string) (o *orderBook) {
	var err error
	o = &orderBook{b: b, dir: b.TempDir(), rng: rand.New(rand.NewPCG(1, 1))}
	o.history, err = history.Open(history.Options{Dir: o.dir})
	o.must(err)
	b.Cleanup(func() { o.history.Close() })
	o.Machine, err = fsm.New(fsm.Options{Engine: engine.DefaultOptions(), Outbox: outbox.Options{MaxBytes: 1 << 30},
		History: o.history})
	o.must(err)
	o.catalog = &catalog.Catalog{Node: "n0", State: o.Machine, History: o.history.View, Level: o.Level,
		Submit: submitFunc(func(it fsm.Item) (fsm.Result, error) { return o.add(it), nil })}
	o.add(fsm.LeaderReadyItem(fsm.LeaderReady{Term: 1, Node: "n0"}), fsm.RaiseItem(engine.Level))
	o.add(sqlChange(base + ordersTable + sql))
	o.add(fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: "depot"}))
	o.state, err = o.KeyedTable("orders")
	o.must(err)
	var edits []keyed.Edit
	for i := range benchRows {
		edits = append(edits, o.edit(i))
	}
	c, err := o.state.Edit("ann", edits)
	o.must(err)
	_, err = o.catalog.ChangeRows(b.Context(), c)
	o.must(err)
	o.add(o.reading())
	return o
}

func (o *orderBook) clock() int64 { return siteStart + int64(o.entries)*10_000 }

func (o *orderBook) add(items ...fsm.Item) fsm.Result {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.entries++
	entry := fsm.EncodeEntry(nil, fsm.Header{Clock: o.clock(), Level: engine.Level}, items)
	r := o.Apply(raftstore.Entry{Index: o.entries, Term: 1, Data: entry}).([]fsm.Result)[0]
	if r.Verdict != fsm.Applied {
		o.b.Fatal(r.Reason)
	}
	return r
}

func (o *orderBook) edit(i int) keyed.Edit {
	return keyed.Edit{Row: []column.Datum{column.Str(fmt.Sprint("order-", i)), column.Str(fmt.Sprint("b", i%2000)),
		column.I64(o.rng.Int64N(1000))}}
}

func (o *orderBook) change() fsm.Item {
	c, err := o.state.Edit("ann", []keyed.Edit{o.edit(o.rng.IntN(benchRows))})
	o.must(err)
	return fsm.RowsItem(c.Encode(), fsm.Upload{})
}

func (o *orderBook) reading() fsm.Item {
	rows, i := column.NewBatch(busSchema, 1), o.rng.IntN(benchRows)
	order := o.edit(i).Row
	rows.AppendRow(column.I64(o.clock()*1000), order[1], order[0], order[2])
	frame, err := wire.EncodeFrame(nil, rows)
	o.must(err)
	body, err := wire.AppendBatch(nil, &wire.Batch{Received: o.clock() * 1000, Frames: [][]byte{frame}})
	o.must(err)
	o.seq++
	return fsm.BatchItem(wire.BatchID{Agent: "depot", Epoch: 1, Seq: o.seq}, wire.HashBody(body), body)
}

func (o *orderBook) historyBytes() (n int64) {
	o.history.Sync()()
	files, _ := filepath.Glob(filepath.Join(o.dir, "*.history"))
	for _, file := range files {
		info, err := os.Stat(file)
		o.must(err)
		n += info.Size()
	}
	return n
}

// BenchmarkRowChange times the change of one row together with the next reading, which updates the joins' indexes.
// With readers, a query and a snapshot of the table are taken every 1,000 changes and run beside them.
func BenchmarkRowChange(b *testing.B) {
	for _, name := range []string{"alone", "readers"} {
		b.Run(name, func(b *testing.B) {
			o := newOrderBook(b, ordersJoins)
			before := o.historyBytes()
			var took []time.Duration
			var readers sync.WaitGroup
			for b.Loop() {
				if name == "readers" && len(took)%1000 == 0 {
					readers.Wait()
					snapshot, err := o.Snapshot()
					o.must(err)
					readers.Go(func() {
						defer snapshot.Release()
						_, _, err := o.Query(b.Context(), "SELECT sum(least) FROM orders", engine.QueryLimits{})
						if err := errors.Join(err, snapshot.Write(io.Discard)); err != nil {
							b.Error(err)
						}
					})
				}
				change, reading, began := o.change(), o.reading(), time.Now()
				o.add(change)
				o.add(reading)
				took = append(took, time.Since(began))
			}
			readers.Wait()
			slices.Sort(took)
			for unit, quantile := range map[string]float64{"µs-median": 0.5, "µs-p99.9": 0.999, "µs-max": 1} {
				b.ReportMetric(float64(took[int(quantile*float64(len(took)-1))].Microseconds()), unit)
			}
			b.ReportMetric(float64(o.historyBytes()-before)/float64(len(took)), "history-B/op")
		})
	}
}

// BenchmarkBackfillAcrossRowChanges backfills benchRows readings, each of which follows a change.
func BenchmarkBackfillAcrossRowChanges(b *testing.B) {
	o := newOrderBook(b, "")
	for range benchRows {
		o.add(o.change())
		o.add(o.reading())
	}
	o.history.Sync()()
	for i := 0; b.Loop(); i++ {
		sql := fmt.Sprintf("CREATE STREAMING TABLE t%d AS SELECT sum(least) AS n "+
			"FROM STREAM bus b JOIN orders o ON b.route = o.id", i)
		_, err := o.catalog.Apply(b.Context(), catalog.Request{Files: []catalog.File{catalog.Text("q.sql", sql)}})
		o.must(err)
	}
}
