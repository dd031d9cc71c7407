package fsm_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"signalbox/core/fsm"
	"signalbox/engine"
)

const shortLateness = "OPTIONS (allowed_lateness '10 seconds') "

// shortTables have less lateness than a logger lags, or read such a table.
func shortTables() (tables string) {
	totals := func(from string) string {
		return "AS SELECT window.start AS time, sum(n) AS n FROM STREAM " + from + " ~ GROUP BY window(time, '20 seconds')"
	}
	queries := map[string]string{
		"short":    shortLateness + doorWindows,
		"sliding":  shortLateness + strings.Replace(doorWindows, "'5 seconds'", "'15 seconds', '5 seconds'", 1),
		"updating": "OPTIONS (mode 'update', allowed_lateness '10 seconds') " + doorWindows,
		"minutes": shortLateness + "AS SELECT date_trunc('minute', time) AS time, sum(n) AS n FROM STREAM door ~ " +
			"GROUP BY date_trunc('minute', time)",
		"then_short":   shortLateness + totals("short"),
		"then_default": totals("short"),
		"then_once":    "OPTIONS (allowed_lateness '0 seconds') " + totals("short"),
		"then_total":   "AS SELECT sum(n) AS n FROM STREAM windows",
	}
	for _, name := range []string{"windows", "sessions", "counted", "running"} {
		queries[name] = shortLateness + outageQueries[name]
	}
	for _, name := range slices.Sorted(maps.Keys(queries)) {
		tables += declare(name, queries[name])
	}
	return tables
}

func TestShortLatenessTakesAllReadingsOfAnAgentThatIsFarBehind(t *testing.T) {
	const seconds = 200
	punctual := newNetwork(t, engine.Level, 2, shortTables())
	punctual.feed(seconds, func(int64) int64 { return 0 })
	for name, c := range map[string]struct {
		level int // for the first 200 s
		delay func(s int64) int64
	}{
		"steady":             {engine.Level, func(int64) int64 { return 150 }},
		"around two minutes": {engine.Level, func(s int64) int64 { return 90 + s%60 }},
		"catching up":        {engine.Level, func(s int64) int64 { return min(150, max(0, 950-4*s)) }},
		"across an upgrade":  {5, func(int64) int64 { return 150 }},
	} {
		w := newNetwork(t, c.level, 2, shortTables())
		w.links[0].keepsClocks = true
		w.feed(seconds, func(s int64) int64 {
			if s == 200 {
				w.entry(fsm.RaiseItem(engine.Level))
			}
			return c.delay(s)
		})
		for table := range punctual.rows {
			if got, want := w.table(table), punctual.table(table); !slices.Equal(got, want) {
				t.Errorf("%s: %s has\n%v, want\n%v", name, table, got, want)
			}
		}
		if w.late != 0 {
			t.Errorf("%s: %d late rows", name, w.late)
		}
	}
	if want := strings.Count(shortTables(), "CREATE"); len(punctual.rows) != want {
		t.Errorf("%d of %d tables have rows", len(punctual.rows), want)
	}
}

// withLogger makes the first agent one with clock: keep that has been some seconds behind for a while.
func (w *network) withLogger(behind int64) *link {
	logger := w.links[0]
	logger.keepsClocks = true
	logger.slow = behind * second
	w.pass(40)
	return logger
}

func TestAnAgentThatIsFarBehindDelaysNoOtherAlert(t *testing.T) {
	for _, c := range []struct {
		level         int
		unread, fires bool
	}{{engine.Level, false, true}, {engine.Level, true, false}, {5, false, false}} {
		for _, table := range []string{"short", "sliding", "windows", "then_short", "then_default"} {
			w := newNetwork(t, c.level, 2, shortTables())
			w.entry(rulesItem("groups: [{name: g, rules: [{alert: High, from: " + table + ", expr: n > 50}]}]"))
			w.links[0].sourceBehind = c.unread
			w.withLogger(3600)
			w.read(w.links[1], 70)
			w.pass(30)
			if slices.Contains(w.alerts, "High firing") != c.fires {
				t.Errorf("%+v, %s: %v", c, table, w.alerts)
			}
		}
	}
}

func TestExtendedLatenessHasLimits(t *testing.T) {
	const hour = 3600
	outage := func(w *network) { // its windows close, and must not reopen
		w.links[0].down = true
		w.pass(40)
	}
	for name, c := range map[string]struct {
		behind int64
		before func(*network)
		late   int
	}{
		"within a day":    {23 * hour, func(*network) {}, 0},
		"beyond a day":    {25 * hour, func(*network) {}, 1},
		"after an outage": {hour, outage, 1},
	} {
		w := newNetwork(t, engine.Level, 2, declare("short", shortLateness+doorWindows)+
			declare("total", "AS SELECT count(*) AS n FROM STREAM short"))
		logger := w.withLogger(c.behind)
		w.read(w.links[1], 1)
		c.before(w)
		logger.down = false
		w.pass(10)
		w.read(logger, 1)
		w.pass(20)
		if w.late != c.late || w.tableDelay("short") != 2 {
			t.Errorf("%s: %d late rows, %d s behind", name, w.late, w.tableDelay("short"))
		}
		w.expect("total", fmt.Sprintf(`{"n":%d}`, 2-c.late))
	}
}
