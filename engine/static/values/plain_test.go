package values

import (
	"math/rand/v2"
	"testing"

	"signalbox/engine/column"
)

func TestAPlainNumberGivesTheSameEvidenceAsAnyOther(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		text := make([]byte, rng.IntN(9))
		for i := range text {
			text[i] = "00112399..-"[rng.IntN(11)]
		}

		got := new(File).Column(column.Double)
		want := new(File).Column(column.Double)
		got.Look(string(text))
		want.lookAtNumber(string(text))
		if *got.file != *want.file || got.marks != want.marks || got.begun != want.begun || got.unit != want.unit {
			t.Fatalf("%q: got %+v, want %+v", text, got, want)
		}
	}
}
