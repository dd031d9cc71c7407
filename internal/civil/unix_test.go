package civil

import (
	"math"
	"testing"
)

func TestUnixUnit(t *testing.T) {
	for _, seconds := range []int64{100_000_000, OldestUnix, NewestUnix, math.MaxInt64 / 1_000_000_000} {
		for _, want := range []int64{1, 1e3, 1e6, 1e9} {
			if got := UnixUnit(seconds * want); got != want {
				t.Errorf("%d has %d per second, want %d", seconds*want, got, want)
			}
		}
	}
}
