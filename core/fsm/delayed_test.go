package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
)

const (
	fromDoor    = " FROM STREAM door WATERMARK time DELAY OF INTERVAL 1 SECOND "
	doorWindows = "AS SELECT window.start AS time, bus, sum(n) AS n" + fromDoor +
		"GROUP BY window(time, '5 seconds'), bus"
)

// delayedTables cannot take late readings, or not very late ones, except for revised.
var delayedTables = map[string]string{
	"revised": doorWindows,
	"once":    "OPTIONS (allowed_lateness '0 seconds') " + doorWindows,
	"short":   "OPTIONS (allowed_lateness '10 seconds') " + doorWindows,
	"ordered": "AS SELECT time, bus, sum(n) OVER (ORDER BY time, bus) AS n" + fromDoor,
	"shared":  "AS SELECT time, bus, count(*) OVER (PARTITION BY n ORDER BY time, bus) AS n" + fromDoor,
	"sessions": "OPTIONS (allowed_lateness '0 seconds') AS SELECT bus, sum(n) AS n" + fromDoor +
		"GROUP BY session_window(time, '3 seconds'), bus",
}

func newDelayedNetwork(t *testing.T, level int) *network {
	const once = "OPTIONS (allowed_lateness '0 seconds') "
	totals := func(from, size string) string {
		return "AS SELECT window.start AS time, sum(n) AS n FROM STREAM " + from +
			" WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY window(time, '" + size + "')"
	}
	tables := declare("chained", once+totals("revised", "10 seconds")) +
		declare("middle", totals("revised", "10 seconds")) + declare("third", once+totals("middle", "20 seconds"))
	for name, query := range delayedTables {
		tables += declare(name, query)
	}
	return newNetwork(t, level, 2, tables)
}

// feed sends a reading a second from both agents. That of the first arrives delay(s) seconds after its time.
func (w *network) feed(seconds int64, delay func(s int64) int64) {
	feed, start, next := w.links[0], w.clock, int64(0)
	for s := int64(0); next < seconds || s < seconds+20; s++ {
		for ; next < seconds && next <= s-delay(s); next++ {
			feed.live = append(feed.live, sample{"door", feed.name, start + next*second, 1})
		}
		feed.slow = delay(s) * second
		if s < seconds {
			w.links[1].live = append(w.links[1].live, sample{"door", "b1", w.clock, 1})
		}
		w.pass(1)
	}
	feed.slow = 0
	w.pass(30)
}

func TestTablesThatCannotBeRevisedWaitForADelayedAgent(t *testing.T) {
	const seconds = 200
	punctual := newDelayedNetwork(t, engine.Level)
	punctual.feed(seconds, func(int64) int64 { return 0 })
	for name, c := range map[string]struct {
		level       int
		keepsClocks bool
		delay       func(s int64) int64
		complete    bool
	}{
		"steady":           {engine.Level, false, func(int64) int64 { return 45 }, true},
		"varying":          {engine.Level, false, func(s int64) int64 { return 15 + min(s%100, 40) }, true},
		"by the minute":    {engine.Level, false, func(s int64) int64 { return 40 + s%60 }, true},
		"long, kept":       {engine.Level, true, func(int64) int64 { return 150 }, true},
		"long, not kept":   {engine.Level, false, func(int64) int64 { return 150 }, false},
		"steady, in 0.4.0": {4, false, func(int64) int64 { return 45 }, false},
	} {
		w := newDelayedNetwork(t, c.level)
		w.links[0].keepsClocks = c.keepsClocks
		w.feed(seconds, c.delay)
		for table := range punctual.rows {
			got, want := w.table(table), punctual.table(table)
			if equal := slices.Equal(got, want); equal != (c.complete || table == "revised" || table == "middle") {
				t.Errorf("%s: %s has %d rows of %d; equal: %v", name, table, len(got), len(want), equal)
			}
		}
	}
	if len(punctual.rows) != len(delayedTables)+3 {
		t.Errorf("only %d tables have rows", len(punctual.rows))
	}
}

// tableDelay is how many seconds the watermark of a table trails the clock.
func (w *network) tableDelay(name string) int64 {
	tables := w.twin.Tables()
	i := slices.IndexFunc(tables, func(t engine.TableInfo) bool { return t.Name == name })
	return (w.clock - tables[i].Watermark) / second
}

func TestOnlyTablesThatMustWaitForADelayedAgentDo(t *testing.T) {
	w := newDelayedNetwork(t, engine.Level)
	l := w.links[0]
	l.keepsClocks = true
	l.slow = 100 * second
	w.pass(150)
	for table, want := range map[string]int64{"revised": 2, "short": 92, "once": 102} {
		if got := w.tableDelay(table); got != want {
			t.Errorf("%s trails by %d s, want %d", table, got, want)
		}
	}
	if missing := w.door().Missing; !strings.Contains(missing, "b0 (delayed)") {
		t.Errorf("missing: %s", missing)
	}
	w.readFrozen(l, 1, 95)
	if got := w.tableDelay("once"); got != 2 {
		t.Errorf("a table waits %d s for a frontier that stands still", got)
	}
}

func TestDefaultLatenessDoesNotWaitForAClockThatIsDaysBehind(t *testing.T) {
	w := newDelayedNetwork(t, engine.Level)
	w.links[0].keepsClocks = true
	w.links[0].slow = 3 * 24 * 3600 * second
	w.pass(150)
	if got := w.tableDelay("revised"); got != 2 {
		t.Errorf("a table that can be revised trails by %d s", got)
	}
}

func TestAFeedWhoseDelayVariesAroundTheIdleTimeoutIsNoProblem(t *testing.T) {
	w := newNetwork(t, engine.Level, 2, "")
	feed := w.links[0]
	for range 3 {
		feed.slow = 15 * second
		for range 50 {
			w.readFrozen(feed, 1, 1)
			feed.slow = min(feed.slow, 40*second)
			w.expectAgent("live: .")
		}
	}
}

// StreamHeldBack fires on the reason.
func TestAHealthyLateFeedIsNoProblem(t *testing.T) {
	for name, trouble := range map[string]func(*network, *link){
		"it stands still": func(w *network, l *link) { w.readFrozen(l, 1, 95) },
		"it falls far behind": func(w *network, l *link) {
			for range 100 {
				w.readFrozen(l, 1, 1)
				w.pass(1)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newNetwork(t, engine.Level, 2, "")
			feed := w.links[0]
			w.pass(40)
			w.readFrozen(feed, 1, 40)
			for range 60 {
				w.pass(1)
				w.expectAgent("live: .")
			}
			trouble(w, feed)
			w.pass(1)
			w.expectAgent("live: lags on stream door")
		})
	}
}
