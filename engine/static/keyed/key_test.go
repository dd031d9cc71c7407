package keyed

import (
	"math/rand/v2"
	"slices"
	"testing"

	"signalbox/engine/column"
)

// randomRows returns rows whose strings share prefixes of any length.
func randomRows(rng *rand.Rand, n int) *column.Batch {
	b := column.NewBatch(&column.Schema{Time: -1, Fields: []column.Field{{Name: "s", Type: column.Of(column.String)},
		{Name: "i", Type: column.Of(column.BigInt)}, {Name: "f", Type: column.Of(column.Double)}}}, n)
	shared := "unit-0000000"[:rng.IntN(13)]
	for range n {
		s := shared
		for range rng.IntN(12) {
			s += []string{"\x00", "a", "é"}[rng.IntN(3)]
		}
		b.AppendRow(column.Str(s), column.I64(int64(rng.Uint64())>>rng.IntN(64)), column.F64(rng.NormFloat64()))
	}
	return b
}

func TestOrderEqualsSortingByComparisons(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for round := range 300 {
		b := randomRows(rng, rng.IntN(1<<rng.IntN(8)))
		k := key(rng.Perm(3)[:1+rng.IntN(3)])

		want := make([]int32, b.Len)
		for i := range want {
			want[i] = int32(i)
		}
		compare := func(i, j int32) int { return k.compare(b, int(i), b, int(j)) }
		slices.SortFunc(want, compare)
		want = slices.CompactFunc(want, func(i, j int32) bool { return compare(i, j) == 0 })

		got, err := k.order(b)
		if duplicates := len(want) < b.Len; (err != nil) != duplicates || (err == nil && !slices.Equal(got, want)) {
			t.Fatalf("round %d: got %v and %v, want %v", round, got, err, want)
		}
	}
}

func TestALargeFirstChangeGivesTheSameRowsInAnyOrder(t *testing.T) {
	rows := randomRows(rand.New(rand.NewPCG(1, 1)), 2*minGarbage)
	names := []string{"s", "f"}
	want, err := New(rows, names)
	if err != nil {
		t.Fatal(err)
	}

	for _, added := range []*column.Batch{rows, want.slots} {
		got, err := New(column.NewBatch(rows.Schema, 0), names)
		if err != nil {
			t.Fatal(err)
		}
		got.Apply(&Change{Rows: added})

		var compare rowComparer
		for i := range rows.Len {
			if got.find(want.slots, i) != i || !compare.same(got.slots, i, want.slots, i) {
				t.Fatalf("slot %d differs", i)
			}
		}
	}
}
