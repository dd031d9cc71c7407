package wire

import (
	"math/rand/v2"
	"testing"
)

// A set of names is compared with a plain map. While there is room for all runs it is exact; beyond that it claims too much
// about the oldest only.
func TestHadAgreesWithAPlainSet(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		var h Had
		plain, runs := map[Name]bool{}, 1+r.IntN(90)
		for range runs {
			s := Span{Epoch: 1 + uint64(r.IntN(4)), From: 1 + uint64(r.IntN(200))}
			s.To = s.From + uint64(r.IntN(4))
			h.Add(s)
			for seq := s.From; seq <= s.To; seq++ {
				plain[Name{s.Epoch, seq}] = true
			}
		}
		if len(h.Spans) > maxSpans {
			t.Fatalf("seed %d: %d spans", seed, len(h.Spans))
		}
		for epoch := range uint64(6) {
			for seq := range uint64(210) {
				n := Name{epoch, seq}
				if has := h.Has(n); has != plain[n] && (plain[n] || runs <= maxSpans) {
					t.Fatalf("seed %d: %+v: %t, want %t", seed, n, has, plain[n])
				}
			}
		}
	}
}
