package mqtt

import (
	"io"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/internal/condition"
	"signalbox/sinks"
)

func TestOnlyAGrowingBacklogSkipsRows(t *testing.T) {
	for _, c := range []struct {
		what          string
		rows          int
		every, outage time.Duration
		backfill      bool
		skipped       uint64
	}{
		{"a burst", 5000, 0, 0, false, 0},
		{"an outage", 50_000, 11 * time.Millisecond, time.Hour, false, 0},
		{"too many", 7000, 0, 0, false, 1000},
		{"an import", 7000, 0, 0, true, 4000},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := unconnectedSink(t)
			o := &s.overload
			b := sinks.Batch{Time: time.Now().UnixMicro(), Backfill: c.backfill}
			for range c.outage / time.Second {
				o.begin()
				o.admit(&b)
				o.end(io.EOF, false)
				time.Sleep(time.Second)
			}
			for range c.rows {
				o.begin()
				if o.admit(&b) {
					time.Sleep(10 * time.Millisecond) // the link carries 100 rows a second
				}
				o.end(nil, false)
				b.Time += c.every.Microseconds()
			}
			stated := condition.Counts(s.Conditions())[condition.SinkRowsSkipped] == 1
			if got := o.skipped.Load(); got != c.skipped || stated != (got > 0) {
				t.Errorf("%s: %d skipped, want %d: %q", c.what, got, c.skipped, condition.Messages(s.Conditions()))
			}
			time.Sleep(2 * reportSkippedFor)
			if condition.Messages(s.Conditions()) != nil {
				t.Errorf("%s: the notice stays", c.what)
			}
		})
	}
}
