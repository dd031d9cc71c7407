package agents

import (
	"testing"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/feature"
)

// The reasons are spelled out, because history stores them.
func TestClassify(t *testing.T) {
	const now, timeoutAgo = start, start - 30*second
	here, signedOff := presence{seen: now}, presence{stop: wire.Parked}
	unsent := uplink{backlog: wire.Queue{Readings: 1}}
	noSource := uplink{backlog: wire.Queue{Oldest: timeoutAgo * 1000}}
	stuck := lag{overdueSince: timeoutAgo, advancedAt: now - 90*second}
	advancing := lag{overdueSince: timeoutAgo, advancedAt: now}
	skewed := lag{overdueSince: timeoutAgo, advancedAt: now, skewed: true}
	for name, c := range map[string]struct {
		presence
		uplink
		lag
		want class
	}{
		"live":                   {here, uplink{}, lag{}, class{awaited, "behind"}},
		"almost offline":         {presence{seen: timeoutAgo + 1}, uplink{}, lag{}, class{awaited, "behind"}},
		"offline":                {presence{seen: timeoutAgo}, unsent, stuck, class{expected, "offline"}},
		"backlog":                {here, unsent, stuck, class{expected, "backlog"}},
		"revoked":                {presence{revoked: now}, unsent, lag{}, class{expected, "revoked"}},
		"signed off":             {signedOff, uplink{}, stuck, class{excused, "parked"}},
		"signed off, unsent":     {signedOff, unsent, lag{}, class{expected, "parked"}},
		"parked_when, unsent":    {presence{parkedBy: ParkedByCondition}, unsent, lag{}, class{expected, "parked"}},
		"by an operator, unsent": {presence{parkedBy: ParkedByOperator}, unsent, lag{}, class{excused, "parked"}},
		"no source":              {here, noSource, stuck, class{expected, "no source"}},
		"almost lagging":         {here, uplink{}, lag{overdueSince: timeoutAgo + 1}, class{awaited, "behind"}},
		"stuck":                  {here, uplink{keepsClocks: true}, stuck, class{expected, "lagging"}},
		"stuck within linger":    {here, uplink{linger: second}, stuck, class{expected, "delayed"}},
		"unread messages":        {here, uplink{sourceBehind: true}, skewed, class{awaited, "behind"}},
		"advancing":              {here, uplink{}, advancing, class{expected, "delayed"}},
		"skewed":                 {here, uplink{}, skewed, class{expected, "lagging"}},
		"skewed, clock: keep":    {here, uplink{keepsClocks: true}, skewed, class{expected, "far behind"}},
	} {
		r := registry{limits: Limits{IdleTimeout: 30 * second}, features: feature.At(engine.Level)}
		got := r.classify(Clock{Now: now}, &agent{presence: c.presence, uplink: c.uplink}, &frontier{lag: c.lag})
		if got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
