package column_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"signalbox/engine/column"
)

func TestDictNumbersValuesAsAMapDoes(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	d, model := column.DictOf([]string{"", "given"}), map[string]uint32{"": 0, "given": 1}
	for range 50_000 {
		s := fmt.Sprint(rng.IntN(20_000))
		want, known := model[s]
		if got, found := d.Find(s); found != known || got != want {
			t.Fatalf("Find(%q) = %d, %t, want %d, %t", s, got, found, want, known)
		}
		if !known {
			model[s] = uint32(len(model))
		}
		if got := d.CodeBytes([]byte(s)); got != model[s] {
			t.Fatalf("%q has the code %d, want %d", s, got, model[s])
		}
	}
}

func TestAStoredColumnKeepsOnlyItsPresentStrings(t *testing.T) {
	const rows = 500
	rng := rand.New(rand.NewPCG(3, 4))
	text := column.Of(column.String)
	stored, model := column.New(text, 0), map[int]column.Datum{}
	for step := range 30_000 {
		if stored.Len() < rows && step%50 == 0 {
			model[stored.Len()] = column.NullDatum
			stored.AppendNull()
		}
		src := column.New(text, 1)
		src.Append([]column.Datum{column.NullDatum, column.Str("same"), column.Str(fmt.Sprint(step))}[rng.IntN(3)])
		at := rng.IntN(stored.Len())
		stored.SetFrom(at, src, 0)
		stored.LimitDict()
		model[at] = src.Datum(0)
	}
	if n := stored.Dict.Len(); n > rows+1 {
		t.Errorf("%d strings are kept for %d rows", n, rows)
	}
	all := (&column.Batch{Cols: []*column.Column{stored}, Len: rows}).Slice(0, rows).Cols[0]
	stored.Set(0, column.Str("later"))
	codes := map[string]uint32{}
	for i := range rows {
		got, want := all.Datum(i), model[i]
		if got.Null != want.Null || got.S != want.S {
			t.Fatalf("row %d is %v, want %v", i, got, want)
		}
		if code, seen := codes[got.S]; seen && !got.Null && code != all.Codes[i] {
			t.Fatalf("the copy has %q under two codes", got.S)
		}
		codes[got.S] = all.Codes[i]
	}
}
