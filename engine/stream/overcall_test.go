package stream

import (
	"fmt"
	"math/rand"
	"slices"
	"testing"

	"signalbox/engine/analyze"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// framesQuery has aggregates whose rounding depends on the order of their additions. v is unique, and orders ties.
const framesQuery = `SELECT v, sum(sin(v)) OVER w, stddev(v / 7e0) OVER w, min(CAST(hash(v) AS STRING)) OVER w, sum(v) OVER w
	FROM STREAM m WATERMARK time DELAY OF INTERVAL 1 SECOND WINDOW w AS (PARTITION BY dev ORDER BY %s)`

var longFrames = []string{
	"time, v ROWS 50 PRECEDING",
	"time, v ROWS BETWEEN 120 PRECEDING AND 7 PRECEDING",
	"time RANGE INTERVAL 90 SECONDS PRECEDING",
	"time, v ROWS BETWEEN 20 PRECEDING AND 30 FOLLOWING",
	"time RANGE BETWEEN INTERVAL 1 MINUTE PRECEDING AND INTERVAL 1 MINUTE FOLLOWING",
}

// burstyReadings returns readings of two devices in order of time. Some runs of one time are longer than a frame.
func burstyReadings(rng *rand.Rand) *column.Batch {
	rows := column.NewBatch(readingSchema("m"), 0)
	for at := int64(1_767_225_600 * second); rows.Len < 1500; at += 1 + rng.Int63n(2*second) {
		run := 1
		if rng.Intn(200) == 0 {
			run = 300
		}
		for range run {
			rows.AppendRow(column.I64(at), column.Str(fmt.Sprint(rng.Intn(2))), column.I64(int64(rows.Len)))
		}
	}
	return rows
}

func sortedRows(batches ...*column.Batch) (rows []string) {
	for _, b := range batches {
		for r := range b.Len {
			rows = append(rows, fmt.Sprint(b.Row(r)))
		}
	}
	slices.Sort(rows)
	return rows
}

// streamed runs a query over entries of random sizes, and restores it from its saved state before some of them.
func streamed(t *testing.T, query string, level int, in *column.Batch, rng *rand.Rand) (rows []string) {
	compile := func() *Pipeline {
		p := compileQuery(t, query, plan.Append)
		p.opt.Current = &level
		return p
	}

	p := compile()
	for from, index := 0, uint64(1); !p.ended; index++ {
		part := column.NewBatch(in.Schema, 0)
		for to := min(in.Len, from+1+rng.Intn(60)); from < to; from++ {
			part.AppendRow(in.Row(from)...)
		}
		source := Source{Name: "m", Batches: []Batch{{Rows: part}}}
		res, err := p.Apply(&Entry{Index: index, Time: in.Cols[0].I64[from-1], Sources: []Source{source}, End: part.Len == 0})
		if err != nil {
			t.Fatal(err)
		}
		rows = append(rows, sortedRows(res.Rows)...)

		if !p.ended && rng.Intn(3) == 0 {
			state := codec.NewReader(savedState(t, p), "state")
			p = compile()
			p.Load(state)
			if err := state.End(); err != nil {
				t.Fatal(err)
			}
		}
	}
	slices.Sort(rows)
	return rows
}

func TestLongFramesEqualTheBatchExecutorToTheBit(t *testing.T) {
	for seed, frame := range longFrames {
		rng := rand.New(rand.NewSource(int64(seed)))
		in := burstyReadings(rng)
		query := fmt.Sprintf(framesQuery, frame)
		parsed, err := sql.ParseSelect(query)
		if err != nil {
			t.Fatal(err)
		}
		q, err := analyze.Query(parsed, testRelations, analyze.Options{Mode: plan.Append, Live: true})
		if err != nil {
			t.Fatal(err)
		}

		byLevel := map[int][]string{}
		for level, opt := range map[int]batch.Options{9: {}, 10: {MergeFrames: batch.MergeAllFrames}} {
			want, err := batch.Run(q, func(*plan.Scan) ([]*column.Batch, error) { return []*column.Batch{in}, nil }, opt)
			if err != nil {
				t.Fatal(err)
			}
			byLevel[level] = sortedRows(want)
		}
		if slices.Equal(byLevel[9], byLevel[10]) {
			t.Fatalf("%s: the rounding does not tell the levels apart", frame)
		}

		for _, level := range []int{9, 10} {
			if got := streamed(t, query, level, in, rng); !slices.Equal(got, byLevel[level]) {
				t.Errorf("%s, level %d: the %d rows differ from the batch executor's %d", frame, level, len(got), in.Len)
			}
		}
	}
}

// The new device takes the forgotten one's place in the state, and its readings are older.
func TestFramesOfANewDeviceIgnoreAForgottenOne(t *testing.T) {
	for _, input := range []string{"m", "m WATERMARK time DELAY OF INTERVAL 1 SECOND"} {
		p := compileQuery(t, `SELECT v, sum(v) OVER (PARTITION BY dev ORDER BY time RANGE INTERVAL 1 SECOND PRECEDING)
			FROM STREAM `+input, plan.Append)
		for at := range int64(20) {
			emitted(t, p, entryAt(p, 100+at, "gone"))
		}
		p.Purge(deviceNamed("gone"))
		emitted(t, p, deletionOf(p, 120, "gone"))

		var sums []int64
		for at := range int64(4) {
			backlog := entryAt(p, 121+at, "new")
			rows := backlog.Sources[0].Batches[0].Rows
			rows.Cols[0].I64[0] -= 60 * second
			backlog.End = at == 3

			res, err := p.Apply(backlog)
			if err != nil {
				t.Fatal(err)
			}
			for r := range res.Rows.Len {
				sums = append(sums, res.Rows.Row(r)[1].I)
			}
		}
		if want := []int64{121, 243, 245, 247}; !slices.Equal(sums, want) {
			t.Errorf("%s: the sums are %v, want %v", input, sums, want)
		}
	}
}
