package routine

import (
	"testing"
	"time"
)

func TestBackoffDoublesToItsLimit(t *testing.T) {
	b := Backoff{First: 2, Max: 10}
	for range 2 {
		for i, want := range []time.Duration{2, 4, 8, 10, 10} {
			if next, after := b.Next(), b.After(i+1); next != want || after != want {
				t.Errorf("failure %d: Next is %d and After %d, want %d", i+1, next, after, want)
			}
		}
		b.Reset()
	}
	if got := b.After(1 << 30); got != b.Max {
		t.Errorf("after a long outage: %d", got)
	}
}

func TestJitterRange(t *testing.T) {
	least := Jitter(100, func(int64) int64 { return 0 })
	most := Jitter(100, func(n int64) int64 { return n - 1 })
	if least != 50 || most != 149 {
		t.Errorf("from %d to %d", least, most)
	}
}
