package history

import (
	"testing"
	"time"

	"signalbox/engine"
)

func (n *node) expire() {
	for found := true; found; {
		var err error
		found, err = n.Expire(n.t.Context())
		must(n.t, err)
	}
}

func TestRetentionPerStream(t *testing.T) {
	const day = 24 * time.Hour
	for _, columnar := range []bool{false, true} {
		l, n, all := newLog(3), newNode(t, Options{Keep: 2 * day}), newNode(t, Options{})
		n.Retain(map[string]time.Duration{"door": 20 * day})
		l.feed(t, 5*24, n, all)
		for found := columnar; found; {
			var err error
			found, err = n.Compact(t.Context(), Compaction{Keys: func(string) []string { return nil }})
			must(t, err)
		}
		n.expire()
		n.restart(l.index, nil)
		horizon, truncated := n.View().Horizon("bus", "time")
		if age := time.Duration(l.now-horizon) * time.Microsecond; !truncated || age < 2*day || age > 3*day {
			t.Fatalf("the horizon of bus is %s old; truncated: %v", age, truncated)
		}
		want := positions(t, all.View(), func(b *engine.StreamBatch, row int) bool {
			return b.Stream == "bus" && b.Rows.Cols[b.Rows.Schema.Time].I64[row] <= horizon+time.Minute.Microseconds()
		})
		repaired := newNode(t, Options{})
		repaired.Restored(l.index)
		repaired.repair(n)
		for what, x := range map[string]*node{"restarted": n, "repaired": repaired, "restored": n.restored(l.index, 1<<30)} {
			same(t, what, positions(t, x.View(), nil), want)
			at, _ := x.View().Horizon("bus", "time")
			if _, cut := x.View().Horizon("door", "time"); at != horizon || cut {
				t.Errorf("%s: the horizon of bus is %d, want %d; door is truncated: %v", what, at, horizon, cut)
			}
		}
	}
}

func TestAWrongDateExpiresNoStream(t *testing.T) {
	l, n := newLog(4), newNode(t, Options{})
	n.Retain(map[string]time.Duration{"bus": 96 * time.Hour, "door": 50 * defaultKeep})
	l.feed(t, 48, n)
	l.now += 12 * defaultKeep.Microseconds()
	l.feed(t, 2, n)
	n.expire()
	if _, truncated := n.View().Horizon("bus", "time"); truncated {
		t.Error("readings have expired")
	}
}
