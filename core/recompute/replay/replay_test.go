package replay

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/deploy/dev/sample"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

const (
	second = 1_000_000
	start  = 1_700_000_040 * second
	from   = " FROM STREAM bus WATERMARK time DELAY OF INTERVAL 2 SECONDS "
	script = `CREATE STREAM bus (time TIMESTAMP, bus STRING, n BIGINT, lat DOUBLE) OPTIONS (key 'bus');
CREATE TABLE seats (bus STRING, seats BIGINT);
CREATE STREAMING TABLE strict AS
SELECT window.start, bus, sum(n), last(n)` + from + `GROUP BY window(time, '10 seconds'), bus;
CREATE STREAMING TABLE rare AS SELECT window.start, count(*)` + from + `WHERE n < 2 GROUP BY window(time, '1 second');
CREATE STREAMING TABLE lenient OPTIONS (allowed_lateness '40 seconds') AS
  SELECT window.start, first(n), avg(lat)` + from + `GROUP BY window(time, '20 seconds', '5 seconds');
CREATE STREAMING TABLE patient OPTIONS (mode 'update', allowed_lateness '1 day') AS
  SELECT date_trunc('minute', time), bus, max(n)` + from + `GROUP BY 1, 2;
CREATE STREAMING TABLE full AS SELECT time, n, seats FROM STREAM bus JOIN seats USING (bus) WHERE n > seats;
CREATE STREAMING TABLE steps AS SELECT time, n - lag(n) OVER (PARTITION BY bus ORDER BY time)` + from
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fleet is a random history, and the engine that got it live.
type fleet struct {
	*rand.Rand
	live    *engine.Engine
	store   *history.Store
	shapes  []*column.Schema
	imports job.Imports
}

func newFleet(t *testing.T, seed uint64) *fleet {
	store, err := history.Open(history.Options{Dir: t.TempDir()})
	must(t, err)
	t.Cleanup(func() { must(t, store.Close()) })
	store.Begin()
	f := &fleet{Rand: rand.New(rand.NewPCG(seed, 0)), live: engine.New(engine.DefaultOptions()), store: store}
	must(t, f.live.Execute(script))
	fields := f.live.Schema("bus").Fields
	wrong := append(slices.Clone(fields[:3]), column.Field{Name: "lat", Type: column.Of(column.String)})
	for _, list := range [][]column.Field{fields, fields[:3], wrong} {
		f.shapes = append(f.shapes, &column.Schema{Name: "bus", Fields: list})
	}
	for i := range uint64(400) {
		f.entry(t, i+1)
		if f.IntN(40) == 0 {
			store.Sync()()
		}
		if i == 200 && seed%2 == 0 {
			_, err := store.Compact(t.Context(), history.Compaction{Values: 3000, Keys: func(string) []string { return nil }})
			must(t, err)
		}
	}
	must(t, store.Forget(history.Forgotten{Stream: "bus", Key: map[string]string{"bus": "b1"}, UpTo: 300}))
	return f
}

func (f *fleet) entry(t *testing.T, index uint64) {
	now := start + int64(index)*second
	in := &engine.Input{Index: index, Time: now, Clock: now}
	if index%90 == 1 {
		seats := column.NewBatch(f.live.Schema("seats"), 0)
		seats.AppendRow(column.Str("b2"), column.I64(f.Int64N(50)))
		f.store.Table(index, "seats", seats)
	}
	if index > 5 && f.IntN(3) > 0 {
		in.Certified = []engine.Certified{{Stream: "bus", LowWater: now - 3*second, AgentsComplete: 5, AgentsExpected: 5}}
	}
	var frames [][]byte
	for _, bus := range f.Perm(5)[:f.IntN(6)] {
		b := engine.StreamBatch{Stream: "bus", Origin: engine.Origin{Agent: fmt.Sprint("b", bus), Epoch: 1, Seq: index},
			Received: now * 1000}
		rows, age, shape := 1+f.IntN(2), int64(2*second), f.shapes[f.IntN(2)]
		switch f.IntN(150) {
		case 0, 1, 2, 3:
			age, b.Replayed = 90*second, true
		case 4:
			rows = 300
		case 5:
			age = -60 * second
		case 6:
			shape = f.shapes[2]
		case 7:
			rows, age = 60, 900*second
			b.Origin = engine.Origin{Epoch: engine.ImportEpoch, Seq: 10*index + uint64(bus)}
			f.imports = f.imports.Begin(job.Imported{Stream: "bus", Entries: history.Gap{After: index - 1, UpTo: index}})
		}
		b.Rows = column.NewBatch(shape, 0)
		for range rows {
			b.Rows.AppendRow([]column.Datum{column.I64(now - int64(f.Float64()*float64(age))), column.Str(fmt.Sprint("b", bus)),
				column.I64(f.Int64N(60)), {F: f.Float64(), S: "north"}}[:len(shape.Fields)]...)
		}
		frame, err := wire.EncodeFrame(nil, b.Rows)
		must(t, err)
		in.Batches, frames = append(in.Batches, b), append(frames, frame)
	}
	f.store.Add(in, frames)
	_, err := f.live.Apply(in)
	must(t, err)
}

type outcome struct {
	rows   map[engine.RowID]string
	late   []string
	inputs int
}

func (f *fleet) replay(t *testing.T, o Options) outcome {
	p, err := f.live.Plan(ddl.Change{})
	must(t, err)
	out := outcome{rows: map[engine.RowID]string{}}
	o.See = func(_ *engine.Input, emitted *engine.Output) error {
		out.inputs++
		for _, c := range emitted.Changes {
			for i, id := range c.IDs {
				out.rows[id] = fmt.Sprint(c.Rows.Row(i), c.IsDeleted(i))
			}
		}
		for _, x := range emitted.Late {
			out.late = append(out.late, fmt.Sprint(x.Origin, x.Row))
		}
		return nil
	}
	r, err := New(p, o)
	must(t, err)
	must(t, r.feed(t.Context(), f.store.View(), 0))
	must(t, r.Apply(t.Context(), r.Engine.Revise()))
	return out
}

func TestColumnarReplayEqualsEntryByEntry(t *testing.T) {
	late := 0
	for seed := range sample.Count(t, uint64(4)) {
		f := newFleet(t, seed)
		part := engine.Period{From: start + f.Int64N(200)*second, To: start + (250+f.Int64N(100))*second}
		for _, table := range f.live.Readers("bus") {
			for _, c := range []struct{ read, sorted engine.Period }{
				{sorted: engine.Never()}, {}, {sorted: part}, {part, engine.Never()}, {read: part},
			} {
				o := Options{Imports: f.imports, Sorted: c.sorted, SortRows: int(seed%2) * 20,
					Branch: engine.BranchOptions{Names: []string{table}, From: c.read.From, To: c.read.To}}
				got := f.replay(t, o)
				o.Reference, o.SortRows = true, 0
				want := f.replay(t, o)
				if len(want.rows) == 0 || !maps.Equal(got.rows, want.rows) || !slices.Equal(got.late, want.late) {
					t.Errorf("seed %d, %s, %+v: the %d rows and %d late readings differ from the reference's %d and %d",
						seed, table, c, len(got.rows), len(got.late), len(want.rows), len(want.late))
				}
				if c.sorted == (engine.Period{}) && len(got.late) > 0 {
					t.Errorf("seed %d, %s: late in event-time order: %v", seed, table, got.late[0])
				}
				if (table == "patient" || table == "full") && got.inputs > want.inputs/3 {
					t.Errorf("seed %d, %s: %d inputs for %d entries", seed, table, got.inputs, want.inputs)
				}
				late += len(want.late)
			}
		}
	}
	if late == 0 {
		t.Error("no reading was late")
	}
}

// A refresh must not hold rows for an agent whose backlog it has put in order.
func TestSortedReplayIgnoresWhoWasBehind(t *testing.T) {
	store, err := history.Open(history.Options{Dir: t.TempDir()})
	must(t, err)
	defer store.Close()
	store.Begin()
	opt := engine.DefaultOptions()
	opt.DefaultLateness = 3600 * second
	f := &fleet{live: engine.New(opt), store: store}
	must(t, f.live.Execute(script+`; CREATE STREAMING TABLE driven OPTIONS (allowed_lateness '2 seconds') AS
		SELECT window.start, count(*) FROM STREAM steps WATERMARK time DELAY OF INTERVAL 1 SECOND
GROUP BY window(time, '2 seconds')`))
	waiting := column.NewBatch(f.live.Schema("bus"), 0)
	for i := range int64(60) {
		now := start + i*second
		in := &engine.Input{Index: uint64(i + 1), Time: now,
			Certified: []engine.Certified{{Stream: "bus", LowWater: now, AgentsComplete: 1, AgentsExpected: 2}}}
		waiting.AppendRow(column.I64(now), column.Str("b1"), column.I64(i), column.F64(0))
		if i > 5 && i < 40 {
			in.Certified[0].Behind = []engine.Behind{{Agent: "b1", Reason: "offline", Low: start + 5*second}}
		} else {
			in.Batches = []engine.StreamBatch{{Stream: "bus", Rows: waiting, Origin: engine.Origin{Agent: "b1", Seq: in.Index}}}
			waiting = column.NewBatch(waiting.Schema, 0)
		}
		store.Add(in, [][]byte{nil})
		_, err := f.live.Apply(in)
		must(t, err)
	}
	branch := engine.BranchOptions{Names: []string{"driven"}}
	backfill, refresh := f.replay(t, Options{Branch: branch, Sorted: engine.Never()}), f.replay(t, Options{Branch: branch})
	if len(backfill.late) == 0 || len(refresh.late) > 0 {
		t.Errorf("%d rows are late in a backfill, and %d in a refresh", len(backfill.late), len(refresh.late))
	}
}
