package clustersim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// The model imports nothing of Signalbox. It is the specification of what the pipeline's tables contain.

// retention is that of the stream. History is dropped by files, so the schedule avoids the grey zone: a reading is either
// clearly within retention or clearly beyond it.
const retention = 12 * time.Hour

var devices = []string{"A", "B", "C", "D", "E", "F"}

type reading struct {
	at     time.Time
	device string
	kwh    int
}

// table sums the readings that pass a filter: per reading, per window or over all time, and per device or across them.
type table struct {
	name      string
	window    time.Duration // or allTime or perReading
	perDevice bool
	least     int // smaller readings are filtered out
	sums      map[group]int
}

const (
	allTime    time.Duration = 0
	perReading               = time.Millisecond // no two readings have the same time
)

// group identifies a row. A field that the table does not group by is zero.
type group struct {
	start, end time.Time
	device     string
}

func (t *table) groupOf(r reading) (g group) {
	if t.window != allTime {
		g.start = r.at.Truncate(t.window)
	}
	if t.window > perReading {
		g.end = g.start.Add(t.window)
	}
	if t.perDevice {
		g.device = r.device
	}
	return g
}

func (t *table) add(r reading) {
	if r.kwh >= t.least {
		t.sums[t.groupOf(r)] += r.kwh
	}
}

type model struct {
	hour     time.Time // the current hour: windows that end by then are closed
	since    time.Time // the hour in which history was last empty
	horizon  time.Time // the newest event time dropped from history; zero = history is complete
	sent     int
	imported int
	ancient  []time.Time   // hours that have only imported readings, which history still has
	keep     time.Duration // history.keep; if it is not retention, the stream declares that
	history  []reading
	tables   []*table
	latest   map[string]reading   // by device, without retired ones
	retired  map[string]time.Time // by device: the newest reading of the stream when it was retired
	known    map[string]bool      // devices that have sent since they were last forgotten

	journeys  []*journey
	boardings boardings
}

func newModel() *model {
	start := time.Now().UTC().Truncate(24 * time.Hour).Add(24 * time.Hour)
	m := &model{hour: start, since: start, latest: map[string]reading{}, known: map[string]bool{}}
	m.retired = map[string]time.Time{}
	m.boardings = boardings{}
	m.declare(&table{name: "totals", window: allTime, perDevice: true})
	m.declare(&table{name: "site_total", window: allTime})
	m.declare(&table{name: "hourly", window: time.Hour, perDevice: true})
	m.declare(&table{name: "site_hourly", window: time.Hour})
	m.declare(&table{name: "large", window: perReading, perDevice: true, least: 30})
	return m
}

func (m *model) declare(t *table) {
	t.sums = map[group]int{}
	m.tables = append(m.tables, t)
	m.backfill(t)
}

// record adds a reading, with an event time of its own early in an hour.
func (m *model) record(hour time.Time, device string, kwh int) reading {
	m.sent++
	r := reading{hour.Add(time.Duration(m.sent) * time.Millisecond), device, kwh}
	m.history, m.known[device] = append(m.history, r), true
	for _, t := range m.tables {
		t.add(r)
	}
	if r.at.After(m.latest[device].at) {
		m.latest[device] = r
	}
	return r
}

// expire drops all history. Results stay.
func (m *model) expire() {
	for _, r := range m.history {
		if r.at.After(m.horizon) {
			m.horizon = r.at
		}
	}
	m.history, m.since = nil, m.hour
	m.ancient = nil
}

// backfill replaces the rows that history covers. An all-time total is recomputed from whatever history has.
func (m *model) backfill(t *table) {
	covered := func(g group) bool {
		return t.window == allTime || g.start.After(m.horizon) || slices.Contains(m.ancient, g.start.Truncate(time.Hour))
	}
	maps.DeleteFunc(t.sums, func(g group, _ int) bool { return covered(g) })
	for _, r := range m.history {
		if covered(t.groupOf(r)) {
			t.add(r)
		}
	}
}

// loses reports whether a backfill of t discards state that history cannot restore.
func (m *model) loses(t *table) bool { return t.window == allTime && !m.horizon.IsZero() }

func (m *model) forget(device string) {
	delete(m.retired, device) // a retirement has the key too
	m.history = slices.DeleteFunc(m.history, func(r reading) bool { return r.device == device })
	delete(m.latest, device)
	delete(m.known, device)
	for _, t := range m.tables {
		if t.perDevice {
			maps.DeleteFunc(t.sums, func(g group, _ int) bool { return g.device == device })
		} else if !m.loses(t) {
			m.backfill(t)
		}
	}
}

// expectation is a query, valid in Signalbox and in SQLite, and its rows in any order.
type expectation struct {
	query string
	rows  []string
}

func formatRow(at time.Time, device string, kwh int) string {
	when := ""
	if !at.IsZero() {
		when = at.Format("2006-01-02T15:04:05.000000Z")
	}
	return strings.Join(strings.Fields(fmt.Sprintln(when, device, kwh)), " ")
}

func expectReadings(from string, readings []reading) expectation {
	x := expectation{query: "SELECT time, device, kwh FROM " + from}
	for _, r := range readings {
		x.rows = append(x.rows, formatRow(r.at, r.device, r.kwh))
	}
	return x
}

func (m *model) expectStream() expectation { return expectReadings("meter", m.history) }

// expectRecent is what results.db has of the table recent, once retention has passed.
func (m *model) expectRecent() []expectation {
	expired := func(r reading) bool { return m.hour.Sub(r.at) > retention }
	return []expectation{expectReadings("recent", slices.DeleteFunc(slices.Clone(m.history), expired))}
}

func (m *model) expectTable(t *table) expectation {
	x := expectation{query: "SELECT " + t.columns() + " FROM " + t.name}
	for g, sum := range t.sums {
		if !g.end.After(m.hour) {
			x.rows = append(x.rows, formatRow(g.start, g.device, sum))
		}
	}
	return x
}

// lastEnd is the end of a table's newest closed window, or zero if it has none.
func (m *model) lastEnd(t *table) (last time.Time) {
	for g := range t.sums {
		if g.end.After(last) && !g.end.After(m.hour) {
			last = g.end
		}
	}
	return last
}

func (m *model) expectTables() []expectation {
	all := append(m.expectFleet(), m.boardings.expect()...)
	for _, t := range m.tables {
		all = append(all, m.expectTable(t))
	}
	totals := m.tables[0].sums
	ranked := slices.SortedFunc(maps.Keys(totals), func(a, b group) int {
		return cmp.Or(totals[b]-totals[a], strings.Compare(a.device, b.device))
	})
	top := expectation{query: "SELECT device, kwh FROM top3"}
	for _, g := range ranked[:min(3, len(ranked))] {
		top.rows = append(top.rows, formatRow(g.start, g.device, totals[g]))
	}
	return append(all, top, expectReadings("latest", slices.Collect(maps.Values(m.latest))))
}
