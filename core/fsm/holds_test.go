package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
)

func countsBy(name, options, keys string) string {
	return fmt.Sprintf(`CREATE STREAMING TABLE %s %s AS SELECT sum(n) AS n
		FROM STREAM door WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY %s;`, name, options, keys)
}

func (w *network) expectProvisional(table string, want ...string) {
	w.t.Helper()
	var got []string
	for _, row := range w.rows[table] {
		if !row.final {
			got = append(got, row.text)
		}
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("%s: %v are not final, want %v", table, got, want)
	}
}

func (w *network) parkHolding(l *link) {
	signOff := &wire.Report{Stop: wire.Parked}
	signOff.AddHint(wire.OpenWindows)
	l.down = true
	w.entry(fsm.ReportItem(l.name, [16]byte{}, signOff))
}

func TestOnlyTheWindowsThatAParkedAgentHoldsAreNotFinal(t *testing.T) {
	const minute = "window(time, '1 minute')"
	w := newNetwork(t, engine.Level, 3, countsBy("fleet", "", minute)+countsBy("buses", "", minute+", bus")+
		countsBy("calendar", "", "date_trunc('MINUTE', time)")+
		countsBy("strict", "OPTIONS (allowed_lateness '0 seconds')", minute))
	parks, other, tunnel := w.links[0], w.links[1], w.links[2]
	parks.sqlHold = 12 * second
	parks.moreHolds = []wire.Hold{{Stream: "door" + wire.HoldOpen}}
	w.pass(70 - int(w.clock/second%60))
	w.read(other, 1)
	w.read(parks, 10)
	held := sample{"door", parks.name, w.clock, 100}
	w.parkHolding(parks)
	w.pass(52)
	w.expect("strict", `{"n":11}`)
	w.expectProvisional("calendar", `{"n":11}`)

	tunnel.down = true // so the next window becomes final only after it is emitted
	w.read(other, 2)
	w.pass(70)
	w.reconnect(tunnel)
	w.pass(20)
	w.expect("fleet", `{"n":11}`, `{"n":2}`)
	w.expectProvisional("fleet", `{"n":11}`)
	w.expectProvisional("buses", `{"n":10}`)

	parks.backlog = []sample{held}
	w.reconnect(parks)
	w.pass(20)
	w.expect("fleet", `{"n":111}`, `{"n":2}`)
	w.expectProvisional("fleet")
	w.expectProvisional("buses")
}

func TestAnEarlierLongSessionDoesNotExcuseAStuckAgent(t *testing.T) {
	w := newNetwork(t, engine.Level, 2, countsBy("fleet", "", "window(time, '10 seconds')"))
	stuck := w.links[0]
	stuck.sqlHold = 86400 * second
	stuck.moreHolds = []wire.Hold{{Stream: "door" + wire.HoldBound, Micros: 5 * second}}
	w.read(w.links[1], 1)
	for range 80 {
		stuck.slow += second
		w.pass(1)
	}
	w.expect("fleet", `{"n":1}`)
}

func TestSamplesOfAParkedAgentJoinTheirSession(t *testing.T) {
	const session = "session_window(time, '20 seconds')"
	for _, held := range []int64{0, 100} {
		w := newNetwork(t, engine.Level, 2, countsBy("trips", "", session+", bus")+
			countsBy("shared", "", session+", n > 0")+
			"CREATE STREAMING TABLE copied AS SELECT * FROM STREAM door;"+
			strings.Replace(countsBy("chained", "", session+", bus"), "door", "copied", 1))
		tables := []string{"trips", "shared"}
		parks, other := w.links[0], w.links[1]
		parks.sqlHold = 12 * second
		parks.moreHolds = []wire.Hold{{Stream: "door" + wire.HoldOpen}}
		w.read(parks, 10)
		last := sample{"door", parks.name, w.clock, held}
		w.parkHolding(parks)
		w.pass(23)
		for _, table := range tables {
			w.expectProvisional(table, `{"n":10}`)
		}
		w.read(other, 2)
		w.pass(60)
		for _, table := range tables {
			w.expect(table, `{"n":10}`, `{"n":2}`)
			w.expectProvisional(table, `{"n":10}`)
		}
		if held > 0 {
			parks.backlog = []sample{last}
		}
		w.reconnect(parks)
		w.pass(20)
		w.expect("chained", w.table("trips")...)
		for _, table := range tables {
			w.expect(table, fmt.Sprintf(`{"n":%d}`, 10+held), `{"n":2}`)
			w.expectProvisional(table)
		}
	}
}

func TestOnlyHeldRowsAreRepairedByDefaultAtLevel9(t *testing.T) {
	const (
		shifts = `CREATE STREAMING TABLE shifts AS SELECT session_window.end AS time, bus, sum(n) AS n
			FROM STREAM door WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY session_window(time, '5 seconds'), bus;`
		minute = "window(time, '1 minute')"
		strict = "OPTIONS (allowed_lateness '0 seconds')"
	)
	overShifts := func(options string) string {
		return shifts + strings.Replace(countsBy("bills", options, minute), "door", "shifts", 1)
	}
	for name, c := range map[string]struct {
		level    int
		sql      string
		senders  []int // 0 runs SQL
		age      int64
		repaired []string
	}{
		"a long session":            {9, shifts, []int{0}, 90, []string{"shifts"}},
		"a bill that may be closed": {9, overShifts("OPTIONS (allowed_lateness '1 day')"), []int{0}, 90, nil},
		"a closed bill":             {9, countsBy("bills", strict, minute), []int{0}, 90, nil},
		"a closed bill above":       {9, overShifts(strict), []int{0}, 90, nil},
		"another agent":             {9, shifts, []int{1}, 90, nil},
		"beside a reported row":     {9, shifts, []int{1, 0}, 90, nil},
		"older than it has held":    {9, shifts, []int{0}, 7200, nil},
		"level 7":                   {7, shifts, []int{0}, 90, nil},
	} {
		w := newNetwork(t, c.level, 2, c.sql)
		w.links[0].sqlHold = 150 * second
		w.links[0].moreHolds = []wire.Hold{{Stream: "door" + wire.HoldBound, Micros: 5 * second}}
		for _, l := range w.links {
			w.read(l, 1)
		}
		w.pass(120)
		for _, i := range c.senders {
			l := w.links[i]
			l.live = append(l.live, sample{"door", l.name, w.clock - c.age*second, 60})
			w.pass(2)
		}
		w.entry(sqlItem("CREATE STREAM unrelated (time TIMESTAMP, n INT)"))
		var repaired []string
		for _, b := range w.m.Backlogs() {
			repaired = append(repaired, b.Table)
		}
		missed := slices.ContainsFunc(w.m.Tables(), func(x engine.TableInfo) bool { return x.Missed.Rows > 0 })
		if !slices.Equal(repaired, c.repaired) || !missed {
			t.Errorf("%s: repairs of %v, want %v; missed rows are reported: %v", name, repaired, c.repaired, missed)
		}
	}
}
