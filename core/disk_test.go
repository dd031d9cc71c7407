package core

import (
	"testing"
	"time"
)

func TestGrowthOfResults(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		age        time.Duration
		retentions []time.Duration
		want       int64
	}{
		"too young":        {time.Hour, nil, 0},
		"age unknown":      {0, nil, 0},
		"never expire":     {3 * day, nil, 900},
		"kept for years":   {3 * day, []time.Duration{900 * day}, 900},
		"beside a rollup":  {3 * day, []time.Duration{900 * day, 6 * day}, 100},
		"already expiring": {9 * day, []time.Duration{6 * day}, 0},
	} {
		if got := extrapolate(100, c.age, 30*day, c.retentions); got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}
