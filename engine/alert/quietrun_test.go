package alert

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"signalbox/internal/feature"
)

// Rows that come one at a time are never skipped, which makes them the reference.
func TestSkippingQuietRunsChangesNothing(t *testing.T) {
	for seed := range uint64(40) {
		r, rule := rand.New(rand.NewPCG(seed, 0)), testRule()
		rule.For, rule.KeepFiringFor = r.Int64N(3)*second, r.Int64N(3)*second
		if seed%2 == 0 {
			rule.Resolve, rule.AbsentFor, rule.Annotations = "passengers < 10", 4*second, nil
		}
		whole, single := newSet(t, rule), newSet(t, rule)
		whole.Attach(&scene{frontier: never}, feature.At(feature.NewestRow.Level()))
		single.Attach(&scene{frontier: never}, feature.At(feature.NewestRow.Level()))
		for now := scriptStart; now < scriptStart+600*second; now += 12 * second {
			var rows []row
			for _, key := range []string{"a", "b"} {
				for at := now - 12*second; at < now; at += (r.Int64N(5) + r.Int64N(2)*r.Int64N(9) - 1) * second / 2 {
					cond := []tri{yes, no, no, no, no, no, no}[r.IntN(7)]
					rows = append(rows, row{key, at, cond, []tri{no, yes, yes, yes}[r.IntN(4)], "1"})
				}
			}
			observe := func(s *Set, rows ...row) []Transition {
				return s.Observe(0, rowsOf(rows...), Observation{Tick: now, MaxAge: 60 * second,
					Fingerprint: func(i int) uint32 { return uint32(rows[i].cond) }})
			}
			var want []Transition
			for _, x := range rows {
				want = append(want, observe(single, x)...)
			}
			got := observe(whole, rows...)
			if brief(got) != brief(want) || !bytes.Equal(whole.Encode(nil), single.Encode(nil)) {
				t.Fatalf("seed %d at %d: %s, want %s", seed, (now-scriptStart)/second, brief(got), brief(want))
			}
		}
	}
}
