package stream

import (
	"math/rand"
	"testing"
)

// TestAgesFindTheOld compares the buckets with looking at every group.
func TestAgesFindTheOld(t *testing.T) {
	r := rand.New(rand.NewSource(2))
	a := newAges(7 * 64)
	a.grow(40, 1)
	last := map[int32]int64{}
	for now := range int64(3000) {
		g := int32(r.Intn(40))
		at := now - r.Int63n(30)
		a.saw(g, at)
		if old, ok := last[g]; !ok || at > old {
			last[g] = at
		}
		gone := a.expire(now - 50)
		want := 0
		for k, t := range last {
			if t <= now-50 {
				delete(last, k)
				want++
			}
		}
		for _, g := range gone {
			a.forget(g)
		}
		if len(gone) != want {
			t.Fatalf("at %d: %d groups expired, want %d", now, len(gone), want)
		}
	}
}
