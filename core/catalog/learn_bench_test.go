package catalog

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// BenchmarkPast is how quickly a window per route is computed from history: 2,000 buses that send once a second, through gateways of 1,000
// readings a batch, or alone.
func BenchmarkPast(b *testing.B) {
	for _, size := range []int{1000, 1} {
		b.Run(fmt.Sprint(size, "_a_batch"), func(b *testing.B) {
			const buses, seconds = 2000, 300
			s, err := history.Open(history.Options{Dir: b.TempDir()})
			if err != nil {
				b.Fatal(err)
			}
			defer s.Close()
			fillHistory(b, s, buses, seconds, size)
			s.Sync()()
			e := engine.New(engine.DefaultOptions())
			if err := e.Execute(base + `CREATE STREAMING TABLE per_route AS SELECT window.start AS start, route, sum(passengers) AS p, count(*) AS n
				FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, '1 minute'), route;`); err != nil {
				b.Fatal(err)
			}
			p, err := e.Plan(ddl.Change{})
			if err != nil {
				b.Fatal(err)
			}
			for b.Loop() {
				run, err := (&Catalog{}).previewReplay(p, engine.BranchOptions{Next: true, Names: []string{"per_route"}})
				if err != nil {
					b.Fatal(err)
				}
				run.See = func(*engine.Input, *engine.Output) error { return nil }
				if err := run.Feed(b.Context(), s.View(), 0); err != nil {
					b.Fatal(err)
				}
				if n := run.Engine.Counters().Applied; n != buses*seconds {
					b.Fatalf("%d readings", n)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/(buses*seconds), "ns/reading")
		})
	}
}

func fillHistory(b *testing.B, s *history.Store, buses, seconds, size int) {
	rng := rand.New(rand.NewPCG(1, 1))
	var d wire.Readings
	in, frames := &engine.Input{Time: time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC).UnixMicro()}, [][]byte(nil)
	for sec := range seconds {
		for from := 0; from < buses; from += size {
			rows := column.NewBatch(busSchema, size)
			for i := from; i < from+size; i++ {
				rows.AppendRow(column.I64(in.Time*1000), column.Str(fmt.Sprint("b", i)), column.Str(fmt.Sprint("r", i%100)), column.I64(rng.Int64N(80)))
			}
			frame, err := wire.EncodeFrame(nil, rows)
			if err != nil {
				b.Fatal(err)
			}
			decoded, err := d.Frame(frame, &wire.FrameBuffer{}, nil)
			if err != nil {
				b.Fatal(err)
			}
			in.Batches = append(in.Batches, engine.StreamBatch{Stream: "bus", Rows: decoded, Origin: engine.Origin{Agent: fmt.Sprint("a", from), Epoch: 1, Seq: uint64(sec + 1)}})
			frames = append(frames, frame)
			if len(in.Batches) == max(1, 100/size) {
				in.Index++
				in.Time += 1_000_000 * int64(max(size, 100)) / int64(buses)
				s.Add(in, frames)
				in.Batches, frames = in.Batches[:0], frames[:0]
			}
		}
	}
}

const base = `CREATE STREAM bus (time TIMESTAMP, bus STRING, route STRING, passengers BIGINT);`

var busSchema = &column.Schema{Name: "bus", Time: 0, Fields: []column.Field{
	{Name: "time", Type: column.Of(column.TimestampNS)}, {Name: "bus", Type: column.Of(column.String)},
	{Name: "route", Type: column.Of(column.String)}, {Name: "passengers", Type: column.Of(column.BigInt)},
}}
