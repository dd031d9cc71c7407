package expr_test

import (
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

func TestDateFormatOfABatchEqualsThatOfEachRow(t *testing.T) {
	rng, stamp := rand.New(rand.NewPCG(1, 2)), column.Of(column.Timestamp)
	b := column.NewBatch(&column.Schema{Time: -1, Fields: []column.Field{{Name: "time", Type: stamp}}}, 0)
	for _, at := range []int64{math.MinInt64, -2 * day, 97 * day, math.MaxInt64 - day} {
		for range 300 {
			b.AppendRow(column.Datum{I: at, Null: rng.IntN(10) == 0})
			at += (rng.Int64N(4) - 1) * []int64{1, second / 2, 30 * second, 3 * hour}[rng.IntN(4)]
		}
	}
	costly, failsFromDay100 := strings.Repeat("yyyy ", 20), "DD"
	for _, pattern := range append(strings.Split("GyMLdDQqEFahKkHmsSzOXxZ", ""), "'s' d H", costly, failsFromDay100) {
		e := call(t, "date_format", expr.NewColumn(0, "time", stamp), str(pattern))
		together, cost := expr.NewContext(), int64(0)
		out := e.Eval(together, b, nil)
		for i := range int32(b.Len) {
			alone := expr.NewContext()
			got, want := out.Datum(int(i)), e.Eval(alone, b, []int32{i}).Datum(int(i))
			if !reflect.DeepEqual(got, want) || together.Failed(i) != alone.Failed(i) {
				t.Fatalf("%s, row %d: got %v, want %v", pattern, i, got, want)
			}
			cost += alone.Cost()
		}
		if together.Cost() != cost {
			t.Errorf("%s costs %d, and %d row by row", pattern, together.Cost(), cost)
		}
	}
}
