package history

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"signalbox/deploy/dev/suite"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
)

var seeds = flag.Uint64("seeds", 4, "how many seeds the property test of queries runs")

// fleet sends readings to a store, and keeps them for a reference that neither merges nor skips anything.
type fleet struct {
	*node
	rng     *rand.Rand
	index   uint64
	now     int64
	odd     int // one batch in so many has a wrong type, time or sender
	decode  wire.Readings
	batches []engine.StreamBatch
}

const fleetStart = 1_700_000_000_000_000

func (f *fleet) rows(n, depot int) *column.Batch {
	field := func(name string, k column.Kind) column.Field { return column.Field{Name: name, Type: column.Of(k)} }
	s := &column.Schema{Name: "bus", Fields: []column.Field{field("time", column.TimestampNS), field("id", column.String),
		field("depot", column.String), field("n", column.BigInt), field("v", column.Double), field("seen", column.Timestamp),
		{Name: "price", Type: column.DecimalType(9, 2)}, {Name: "tags", Type: column.ArrayOf(column.Of(column.BigInt))}}}
	odd := f.rng.IntN(4 * f.odd)
	if odd == 0 {
		s.Fields[3].Type = column.Of(column.Double)
	}
	b := column.NewBatch(s, n)
	for range n {
		id, at := depot*8+f.rng.IntN(8), (f.now/1e6-f.rng.Int64N(20))*1e6
		count := int64(id*5 + f.rng.IntN(9))
		row := []column.Datum{column.I64(at * 1000), column.Str(fmt.Sprint("b", id)), column.Str(fmt.Sprint("d", depot)),
			{I: count, F: float64(count) / 2}, column.F64(float64(id) + f.rng.Float64()), column.I64(at - 50e6),
			{Dec: column.Decimal128{Lo: uint64(count)}}, {L: []column.Datum{column.I64(count)}}}
		switch k := f.rng.IntN(200); {
		case odd == 1 && k < 20:
			row[0].I += 3600e9
		case k > 0 && k < len(row), odd == 2 && k == 0:
			row[k] = column.NullDatum
		case k == 10 && id == 3:
			row[4].F = []float64{math.NaN(), math.Inf(-1), math.Copysign(0, -1)}[f.rng.IntN(3)]
		}
		b.AppendRow(row...)
	}
	if k := 2 + f.rng.IntN(12); k < len(s.Fields) { // a missing field
		s.Fields, b.Cols = slices.Delete(s.Fields, k, k+1), slices.Delete(b.Cols, k, k+1)
	}
	return b
}

func (f *fleet) send(entries int) {
	for range entries {
		f.index, f.now = f.index+1, f.now+1e6
		in := &engine.Input{Index: f.index, Time: f.now}
		var frames [][]byte
		for range f.rng.IntN(4) {
			depot := f.rng.IntN(4)
			frame, err := wire.EncodeFrame(nil, f.rows([]int{1, 1, 9, 60, 280}[f.rng.IntN(5)], depot))
			must(f.t, err)
			rows, err := f.decode.Frame(frame, &wire.FrameBuffer{}, nil)
			must(f.t, err)
			origin := engine.Origin{Agent: fmt.Sprint("d", depot+f.rng.IntN(10)/9), Epoch: 1, Seq: f.index}
			in.Batches = append(in.Batches, engine.StreamBatch{Stream: "bus", Rows: rows, Origin: origin, Received: f.now*1000 - 2e9})
			frames = append(frames, frame)
		}
		f.batches = append(f.batches, in.Batches...)
		if f.Add(in, frames); f.rng.IntN(10) == 0 {
			f.Sync()
		}
	}
}

func (f *fleet) forget(id string) {
	must(f.t, f.Forget(Forgotten{Stream: "bus", Key: map[string]string{"id": id}, UpTo: f.index}))
	var left []engine.StreamBatch
	for _, b := range f.batches {
		rows, from := b.Rows, 0
		for i := range rows.Len + 1 {
			if i == rows.Len || rows.Cols[1].Datum(i).S == id {
				b.Rows = rows.Slice(from, i)
				left, from = append(left, b), i+1
			}
		}
	}
	f.batches = left
}

func (f *fleet) reference(r engine.Recorded, use func(*engine.StreamBatch) bool) error {
	all := slices.Clone(f.batches)
	if r.Order.Backwards {
		slices.Reverse(all)
	}
	for i := 0; i < len(all) && use(&all[i]); {
		i++
	}
	return nil
}

func (f *fleet) pick(list ...string) string { return list[f.rng.IntN(len(list))] }

func (f *fleet) condition() string {
	op, id := f.pick("=", "<", "<=", ">", ">="), f.rng.IntN(34)
	at := (fleetStart + f.rng.Int64N(f.now-fleetStart)) / 1e6
	return f.pick(fmt.Sprintf("id %s 'b%d'", op, id), fmt.Sprintf("id IN ('b%d', 'b7', NULL)", id),
		fmt.Sprintf("n %s %d", op, id*5), fmt.Sprintf("%d.5 %s v", id, op), fmt.Sprintf("(n = %d OR n > 150)", id),
		fmt.Sprintf("$t %s timestamp_seconds(%d)", op, at), "v "+op+" double('NaN')", "v "+op+" 0", "n IS NULL",
		"depot = 'd2'", "price "+op+" CAST(0.5 AS DECIMAL(9,2))", "later = 1")
}

func (f *fleet) query() string {
	from := " FROM bus " + f.pick("", "WHERE "+f.condition(), "WHERE "+f.condition()+" AND "+f.condition())
	order := f.pick("$t", "$t", "v", "n", "id", "later") + f.pick("", " DESC") + f.pick("", " NULLS FIRST", " NULLS LAST")
	key := f.pick("id", "id", "depot", "length(id)")
	return "SELECT " + f.pick("*"+from, "count(*)"+from, "later"+from+" LIMIT 5", "DISTINCT "+key+from,
		"$t, id, v"+from+" ORDER BY "+order+" LIMIT 30", "n"+from+" ORDER BY "+order+", id LIMIT 3",
		"$t, id, n"+from+" ORDER BY "+order+f.pick("", ", $t", ", later, v DESC")+" LIMIT 2",
		key+", max($t), max_by(v, $t), count(DISTINCT id)"+from+" GROUP BY 1", "max_by(id, $t)"+from,
		key+", sum(v), first(n), last(v), min($t)"+from+" GROUP BY 1",
		"window.start, avg(n)"+from+" GROUP BY window($t, '20 seconds')")
}

func engineOver(t *testing.T, stream string, readings engine.Readings) *engine.Engine {
	e := engine.New(engine.Options{Readings: func() engine.Readings { return readings }})
	must(t, e.Execute(stream))
	return e
}

// compare asks random queries under random declarations.
func (f *fleet) compare(stage string) {
	for range 40 {
		time := f.pick("time", "time", "time", "renamed", "seen")
		stream := fmt.Sprintf("CREATE STREAM bus (%s TIMESTAMP, ID STRING, depot STRING, n %s, v DOUBLE, price DECIMAL(9,2), "+
			"tags ARRAY<BIGINT>, later BIGINT) %s", time, f.pick("BIGINT", "BIGINT", "BIGINT", "DOUBLE", "TINYINT"),
			f.pick("", "", "OPTIONS (agents '{depot}')", "OPTIONS (agents 'd1, d2')"))
		q := strings.ReplaceAll(f.query(), "$t", time)
		want, err := engineOver(f.t, stream, f.reference).Query(q)
		must(f.t, err)
		got, err := engineOver(f.t, stream, f.View().Readings).Query(q)
		must(f.t, err)
		same(f.t, stage+": "+stream+"; "+q, rowsOf(got), rowsOf(want))
	}
}

func newFleet(t *testing.T, seed uint64) *fleet {
	odd := []int{1 << 20, 40}[seed%2]
	return &fleet{node: newNode(t, Options{}), rng: rand.New(rand.NewPCG(seed, 3)), now: fleetStart, odd: odd}
}

func TestCompactionAndPushdownChangeNoAnswer(t *testing.T) {
	suite.Slow(t)
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			f := newFleet(t, seed)
			keys := [][]string{{"ID"}, {"depot", "id"}, nil}[seed%3]
			f.send(80)
			f.compare("row blocks")
			replay := entries(t, f.View(), Ask{})
			f.compact(25_000, keys...)
			same(t, "replay", entries(t, f.View(), Ask{}), replay)
			f.send(10)
			f.compare("compacted")
			f.forget("b7")
			f.send(30)
			f.compare("forgotten")
			replay = positions(t, f.View(), nil)
			f.compact(25_000, keys...)
			must(t, f.Sweep(t.Context()))
			f.restart(f.index, nil)
			f.forgotten = nil // they are gone from the disk
			f.compare("swept")
			same(t, "replay", positions(t, f.View(), nil), replay)
		})
	}
}

func TestQueriesSkipPages(t *testing.T) {
	f := newFleet(t, 0)
	f.send(400)
	f.compact(100_000, "id")
	for _, q := range []string{
		"SELECT avg(v) FROM bus WHERE id IN ('b20', 'b21')", "SELECT time FROM bus WHERE n > 160", "SELECT count(*) FROM bus",
		"SELECT id, max_by(v, time) FROM bus GROUP BY id", "SELECT id FROM bus ORDER BY time DESC LIMIT 5",
		"SELECT id FROM bus ORDER BY n DESC, time LIMIT 2",
	} {
		var stats engine.ScanStats
		_, err := engineOver(t, "CREATE STREAM bus (time TIMESTAMP, id STRING, n BIGINT, v DOUBLE)",
			func(r engine.Recorded, use func(*engine.StreamBatch) bool) error {
				r.Stats = &stats
				return f.View().Readings(r, use)
			}).Query(q)
		if all := f.View().Spans()[0].Readings / pageRows; err != nil || stats.Pages == 0 || stats.PagesRead > all/3 {
			t.Errorf("%s: %+v of %d pages, %v", q, stats, all, err)
		}
	}
}

func TestTopRowsSkipPagesOfTheFirstBlock(t *testing.T) {
	f := newFleet(t, 0)
	f.send(400)
	f.compact(DefaultBlockValues, "id")
	const stream = "CREATE STREAM bus (time TIMESTAMP, id STRING, n BIGINT, v DOUBLE)"
	const query = "SELECT * FROM bus ORDER BY n DESC, time LIMIT 2"
	check := func(stage string) (stats engine.ScanStats) {
		want, err := engineOver(t, stream, f.reference).Query(query)
		must(t, err)
		got, err := engineOver(t, stream, func(r engine.Recorded, use func(*engine.StreamBatch) bool) error {
			r.Stats = &stats
			return f.View().Readings(r, use)
		}).Query(query)
		must(t, err)
		same(t, stage, rowsOf(got), rowsOf(want))
		return stats
	}
	if stats := check("compacted"); stats.Blocks != 1 || stats.PagesRead > stats.Pages/5 {
		t.Errorf("%+v", stats)
	}

	// The statistics still have the values of these devices.
	f.forget("b31")
	f.forget("b30")
	check("forgotten")
}

func TestARisingValueIsFoundInTheLastBlock(t *testing.T) {
	f := newFleet(t, 0)
	f.send(400)
	f.compact(25_000, "id")
	var stats engine.ScanStats
	_, err := engineOver(t, "CREATE STREAM bus (time TIMESTAMP, id STRING, seen TIMESTAMP)",
		func(r engine.Recorded, use func(*engine.StreamBatch) bool) error {
			r.Stats = &stats
			return f.View().Readings(r, use)
		}).Query("SELECT id FROM bus ORDER BY seen DESC LIMIT 2")
	if err != nil || stats.Blocks < 10 || stats.BlocksRead > 2 {
		t.Errorf("%+v, %v", stats, err)
	}
}

func TestTopTextsKeepNoDictionaryOfAnotherBlock(t *testing.T) {
	const entries, rows, length = 80, 200, 1000
	f := newFleet(t, 0)
	schema := &column.Schema{Name: "bus", Fields: []column.Field{
		{Name: "time", Type: column.Of(column.TimestampNS)}, {Name: "text", Type: column.Of(column.String)}}}
	for range entries {
		b := column.NewBatch(schema, rows)
		for range rows {
			b.AppendRow(column.I64(f.now*1000), column.Str(fmt.Sprintf("%-*x", length, f.rng.Uint64())))
		}
		frame, err := wire.EncodeFrame(nil, b)
		must(t, err)
		b, err = f.decode.Frame(frame, &wire.FrameBuffer{}, nil)
		must(t, err)

		f.index++
		sent := engine.StreamBatch{Stream: "bus", Rows: b, Received: f.now * 1000}
		f.Add(&engine.Input{Index: f.index, Time: f.now, Batches: []engine.StreamBatch{sent}}, [][]byte{frame})
		f.Sync()
	}
	f.compact(25_000)

	liveBytes := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	before := liveBytes()
	held := 0
	var stats engine.ScanStats
	_, err := engineOver(t, "CREATE STREAM bus (time TIMESTAMP, text STRING)",
		func(r engine.Recorded, use func(*engine.StreamBatch) bool) error {
			r.Stats = &stats
			r.Merged = func(*column.Batch, *column.Column) bool {
				held = liveBytes() - before
				return false
			}
			return f.View().Readings(r, use)
		}).Query("SELECT text FROM bus ORDER BY text LIMIT 100")
	if all := entries * rows * length; err != nil || stats.PagesRead == 0 || held > all/2 {
		t.Errorf("%d bytes were held for %d bytes of text: %+v, %v", held, all, stats, err)
	}
}

func TestBlocksWithTheSameDevicesShareADictionary(t *testing.T) {
	f := newFleet(t, 0)
	f.send(400)
	f.compact(100_000, "id")
	dicts := map[*column.Dict]bool{}
	var stats engine.ScanStats
	_, err := engineOver(t, "CREATE STREAM bus (time TIMESTAMP, id STRING)",
		func(r engine.Recorded, use func(*engine.StreamBatch) bool) error {
			r.Stats = &stats
			r.Merged = func(rows *column.Batch, _ *column.Column) bool {
				dicts[rows.Cols[rows.Schema.Ordinal("id")].Dict] = true
				return true
			}
			return f.View().Readings(r, use)
		}).Query("SELECT id FROM bus")
	if err != nil || len(dicts) == 0 || len(dicts) > stats.BlocksRead/2 {
		t.Errorf("%d dictionaries for %d blocks, %v", len(dicts), stats.BlocksRead, err)
	}
}

func TestQueriesReportWhatTheyReadAndWhereHistoryBegins(t *testing.T) {
	f := newFleet(t, 0)
	f.send(100)
	f.compact(20_000, "id")
	e := engineOver(t, "CREATE STREAM bus (time TIMESTAMP, id STRING)", f.restored(f.index, 1).View().Readings)
	for where, want := range map[string]int{"id = 'nobody'": 1, "time > TIMESTAMP '2030-01-01'": 0} {
		p, err := e.Prepare("explain analyze SELECT * FROM bus WHERE " + where)
		must(t, err)
		v, err := e.View(p)
		must(t, err)
		var notices []string
		plan, err := v.Run(engine.QueryLimits{Notice: func(s string) { notices = append(notices, s) }})
		must(t, err)
		if got := fmt.Sprint(rowsOf(plan)); !strings.Contains(got, "blocks read 0, skipped 1") || len(notices) != want {
			t.Errorf("%s: %q, notices %q", where, got, notices)
		}
	}
}
