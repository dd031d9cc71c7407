package batch_test

import (
	"fmt"
	"math"
	"math/rand"
	"slices"
	"testing"

	"signalbox/engine/batch"
	"signalbox/engine/column"
)

// irregular returns readings of two devices with ties and gaps in time, NULLs, and a few values that are not finite.
func irregular(n int) tables {
	number, text := column.Of(column.BigInt), column.Of(column.String)
	b := column.NewBatch(&column.Schema{Name: "t", Time: -1, Fields: []column.Field{
		{Name: "device", Type: number}, {Name: "at", Type: number}, {Name: "v", Type: number},
		{Name: "d", Type: column.Of(column.Double)}, {Name: "s", Type: text},
	}}, n)

	rng := rand.New(rand.NewSource(1))
	sometimes := func(every int, rare, usual column.Datum) column.Datum {
		if rng.Intn(every) == 0 {
			return rare
		}
		return usual
	}
	at := int64(0)
	for range n {
		at += sometimes(150, column.I64(500), column.I64(rng.Int63n(2))).I
		notFinite := column.F64([]float64{math.NaN(), math.Inf(1)}[rng.Intn(2)])
		b.AppendRow(column.I64(rng.Int63n(2)),
			sometimes(10, column.NullDatum, column.I64(at)),
			sometimes(5, column.NullDatum, column.I64(rng.Int63n(200)-50)),
			sometimes(400, notFinite, sometimes(5, column.NullDatum, column.F64(rng.NormFloat64()))),
			sometimes(5, column.NullDatum, column.Str(fmt.Sprint("s", rng.Intn(300)))))
	}
	return tables{"t": b}
}

func TestMovingFramesEqualAddingTheirRows(t *testing.T) {
	db := irregular(1000)
	calls := []string{
		"count(v)", "count_if(v > 0)", "sum(v)", "try_sum(v)", "sum(d)", "avg(v)", "avg(d)", "sum(CAST(v AS DECIMAL(9,2)))",
		"avg(CAST(v AS DECIMAL(9,2)))", "min(v)", "max(d)", "min(s)", "max_by(s, v)", "min_by(v, s)", "first(s)", "last(s)",
		"first(v, true)", "last(s, true)", "bool_and(v > -49)", "bit_xor(v)", "stddev(d)", "var_pop(v)", "kurtosis(v)",
		"corr(d, v)", "regr_slope(length(s), v)", "approx_count_distinct(v)",
	}
	frames := []string{
		"ORDER BY at ROWS 70 PRECEDING", "ORDER BY at ROWS BETWEEN 90 PRECEDING AND 40 PRECEDING",
		"ORDER BY at ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING", "ORDER BY at RANGE 40 PRECEDING",
		"ORDER BY at DESC RANGE BETWEEN 30 PRECEDING AND 30 FOLLOWING",
	}

	for _, call := range calls {
		for _, frame := range frames {
			query := fmt.Sprintf("SELECT %s OVER (PARTITION BY device %s) FROM t", call, frame)
			want, err := db.run(query, batch.Options{Strict: true})
			if err != nil {
				t.Fatalf("%s: %v", query, err)
			}
			got, err := db.run(query, batch.Options{Strict: true, MergeFrames: batch.MergeAllFrames})
			if err != nil {
				t.Fatalf("%s, merged: %v", query, err)
			}

			for i := range want.Len {
				g, w := got.Cols[0].Datum(i), want.Cols[0].Datum(i)
				same := g.Null == w.Null && (w.Null || column.Compare(want.Cols[0].Type, g, w) == 0)
				if rounded := !g.Null && !w.Null && g.F != w.F && math.Abs(g.F-w.F) < 1e-9; !same && !rounded {
					t.Fatalf("%s: row %d is %+v, want %+v", query, i, g, w)
				}
			}
		}
	}
}

func TestOnlyTheSumOfAWholeFrameHasToFit(t *testing.T) {
	const query = "SELECT sum(x) OVER (ORDER BY id ROWS 39 PRECEDING) FROM (SELECT id, %s AS x FROM t)"
	opt := batch.Options{Strict: true, MergeFrames: batch.MergeAllFrames}

	if _, err := large(200).run(fmt.Sprintf(query, "if(id % 2 = 0, 1, -1) * 9000000000000000000"), opt); err != nil {
		t.Errorf("values that cancel out: %v", err)
	}
	if _, err := large(200).run(fmt.Sprintf(query, "if(id < 100, 0, 9000000000000000000)"), opt); err == nil {
		t.Error("a sum that overflows gave no error")
	}
}

func TestFirstAndLastEqualTheEndsOfTheCollectedFrame(t *testing.T) {
	db := irregular(200)
	ends := map[string]string{
		"first(s) OVER w":       "try_element_at(collect_list(struct(s)) OVER w, 1).s",
		"last(v) OVER w":        "try_element_at(collect_list(struct(v)) OVER w, -1).v",
		"first(v, true) OVER w": "try_element_at(collect_list(v) OVER w, 1)",
		"last(s, true) OVER w":  "try_element_at(collect_list(s) OVER w, -1)",
	}
	frames := []string{"", "ROWS 1 PRECEDING", "ROWS BETWEEN 2 FOLLOWING AND 3 FOLLOWING", "RANGE BETWEEN 3 PRECEDING AND 2 PRECEDING"}

	for call, reference := range ends {
		for _, frame := range frames {
			query := fmt.Sprintf("SELECT %s <=> %s FROM t WINDOW w AS (PARTITION BY device ORDER BY at %s)", call, reference, frame)
			same, err := db.run(query, batch.Options{Strict: true})
			if err != nil {
				t.Fatalf("%s: %v", query, err)
			}
			if row := slices.Index(same.Cols[0].I64, 0); row >= 0 {
				t.Errorf("%s: row %d differs", query, row)
			}
		}
	}
}
