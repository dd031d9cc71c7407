package load

import (
	"math"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/raftstore"
)

// machine spends 100 ms on an entry, and more on its one table.
type machine struct {
	raftstore.StateMachine
	meter *Meter
	table time.Duration
}

func (m *machine) Apply(raftstore.Entry) any {
	time.Sleep(100 * time.Millisecond)
	m.meter.Begin()
	time.Sleep(m.table)
	m.meter.Ran(ddl.KindStreaming, "q", 10, 2)
	return nil
}

func TestRatesFollowTheLastSecondsAndTotalsDoNot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := &machine{meter: NewMeter()}
		declared := []engine.QueryInfo{{Kind: ddl.KindStreaming, Name: "q"}}
		for i, c := range []struct {
			table       time.Duration
			busy, share float64
		}{{900 * time.Millisecond, 1, 0.9}, {100 * time.Millisecond, 0.2, 0.5}} {
			m.table = c.table
			for range 60 {
				time.Sleep(900*time.Millisecond - c.table)
				m.meter.Timed(m).Apply(raftstore.Entry{})
			}
			got := m.meter.Report(declared)
			q := got.Queries[0]
			off := math.Abs(got.Busy-c.busy) + math.Abs(q.Share-c.share) +
				math.Abs(q.RowsInPerSecond-10) + math.Abs(q.RowsOutPerSecond-2)
			if off > 1e-9 || q.RowsIn != uint64(600*(i+1)) {
				t.Errorf("minute %d: %+v", i, got)
			}
		}
		m.meter.Report(nil)
		if q := m.meter.Report(declared).Queries[0]; q.RowsIn != 0 || q.RowsInPerSecond != 0 {
			t.Errorf("dropped and declared again: %+v", q)
		}
	})
}
