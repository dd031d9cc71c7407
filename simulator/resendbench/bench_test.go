//go:build unix

package resendbench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"signalbox/cmd/config"
	"signalbox/core/deliver"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	devservices "signalbox/deploy/dev"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/cassandra"
	"signalbox/sinks/sqlite"
)

var cassandraPort = flag.Int("cassandra", 0, "port of a running server on 127.0.0.1; 0 = start a small one")

// BenchmarkResendToCassandra syncs a table like bus_history, of 2,000 buses, to a real server.
func BenchmarkResendToCassandra(b *testing.B) {
	const buses, windows = 2000, 100
	host := "127.0.0.1"
	if *cassandraPort == 0 {
		host = devservices.Cassandra(b).Host
	}
	results, table := storedWindows(b, buses, windows)
	options := config.Fill(cassandra.Options{Hosts: []string{host}, Port: *cassandraPort, AutoSchema: true})
	options.Keyspace, options.Replication = "bench", "{'class': 'SimpleStrategy', 'replication_factor': 1}"
	db, err := cassandra.Open(options)
	if err != nil {
		b.Fatal(err)
	}
	ob, _ := outbox.New(outbox.Options{})
	ob.TrackGaps(1)
	ob.Register([]string{db.Name()})
	ob.SetPolicy(outbox.Policy{MaxBytes: outbox.DefaultMaxBytes}, nil)
	ob.Define([]sinks.Table{table})
	ob.Append(windows, time.Now().UnixMicro(), nil, nil)
	s := leader{ob}
	d := deliver.New(deliver.Options{Sinks: []sinks.Sink{results, db}, Source: s, Leadership: s, Submit: s,
		Rand: rand.New(rand.NewPCG(1, 2)), Cluster: func() (string, string) { return "c1", "" }})
	done := make(chan struct{})
	go func() { defer close(done); d.Run(b.Context()) }()
	b.Cleanup(func() { <-done; db.Close() })
	before := cpuTime()
	for b.Loop() {
		all := outbox.Span{Table: table.Name, From: math.MinInt64, To: math.MaxInt64}
		for ob.Sync(db.Name(), []outbox.Span{all}, time.Now().UnixMicro()); len(ob.Gaps()) > 0; {
			time.Sleep(20 * time.Millisecond)
		}
	}
	rows := float64(b.N * buses * windows)
	if sent := d.Status()[1].Rows; float64(sent) < rows {
		b.Fatalf("%d of %.0f rows were resent", sent, rows)
	}
	b.ReportMetric(float64((cpuTime()-before).Microseconds())/rows, "CPU-µs/row")
	b.ReportMetric(rows/b.Elapsed().Seconds(), "rows/s")
}

// leader applies the progress of resending without a log.
type leader struct{ ob *outbox.Outbox }

func (l leader) Outbox() *outbox.Outbox   { return l.ob }
func (leader) Level() int                 { return engine.FirstLevel }
func (leader) Tables() []engine.TableInfo { return nil }
func (leader) Ready() bool                { return true }
func (leader) Changed() <-chan struct{}   { return nil }

func (l leader) Submit(_ context.Context, it fsm.Item) (_ fsm.Result, err error) {
	if it.Kind == fsm.ItemGap {
		var step fsm.GapStep
		err = errors.Join(wire.ReadRecord(it.Data, "gap", &step), step.Apply(l.ob, 0))
	}
	return fsm.Result{}, err
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// storedWindows returns a results.db in which each log entry has closed one window of all buses.
func storedWindows(b *testing.B, buses, windows int) (*sqlite.Sink, sinks.Table) {
	fields := []column.Field{{Name: "start", Type: column.Of(column.Timestamp)},
		{Name: "bus_id", Type: column.Of(column.String)}, {Name: "passengers", Type: column.Of(column.BigInt)}}
	for _, name := range []string{"speed", "lat", "lon"} {
		fields = append(fields, column.Field{Name: name, Type: column.Of(column.Double)})
	}
	table := sinks.Table{Name: "bus_history", Schema: &column.Schema{Fields: fields}, Key: []string{"start", "bus_id"},
		Entity: []string{"bus_id"}, Time: "start", EventTime: ddl.EventTime{Column: "start"},
		FixedTime: true}
	results, err := sqlite.Open(sqlite.Options{Path: filepath.Join(b.TempDir(), "results.db"), Retention: -1})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { results.Close() })
	now, random := time.Now(), rand.New(rand.NewPCG(1, 2))
	for w := range windows {
		batch := sinks.Batch{Index: uint64(w + 1), Time: now.UnixMicro(), Table: table,
			Rows: column.NewBatch(table.Schema, buses)}
		for bus := range buses {
			x := column.F64(random.Float64())
			start := column.I64((now.Unix() - 86400 + int64(10*w)) * 1e6)
			batch.Rows.AppendRow(start, column.Str(fmt.Sprint("b", bus)), column.I64(random.Int64N(80)), x, x, x)
			batch.IDs = append(batch.IDs, [16]byte{byte(bus), byte(bus >> 8), byte(w)})
			batch.Revisions = append(batch.Revisions, 1)
		}
		if err := results.Write(b.Context(), []sinks.Batch{batch}, batch.Index); err != nil {
			b.Fatal(err)
		}
	}
	for results.Maintain(b.Context()) {
	}
	return results, table
}
