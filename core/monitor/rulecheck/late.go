package rulecheck

import (
	"slices"
	"strings"
	"time"

	"signalbox/engine"
	"signalbox/internal/inputwatch"
)

// This file decides whether late rows mean that a table is missing data.
//
// A gateway that repeats a state with its old timestamp, or a charger that stamps each reading with the start of its
// session, produces late rows forever although nothing is missing. Late rows therefore count as evidence only after a
// device has sent several distinct timestamps without repeating them.
//
// A delayed feed also loses its first seconds, until the windows have adapted to wait for it. Rows that are at most
// feedDelay old therefore count only if they span three minutes. Rows from an agent that the alert StreamHeldBack
// reports count only if they are over an hour old. For younger rows, the verdict waits for diagnosisTime, by which such
// a lag would have been diagnosed.

const (
	distinctTimes = 3    // this many unrepeated timestamps in a row are evidence
	recentTimes   = 8    // the number of timestamps that are remembered for each device
	hour          = 3600 // seconds
	feedDelay     = 120  // seconds
	diagnosisTime = 60   // seconds; twice the default idle_timeout
)

// lateDevice tracks the late rows of one device in one table.
type lateDevice struct {
	times []lateTime // the most recent distinct timestamps
	seen  int64      // when the last late row arrived
	first int64      // the timestamp, in seconds, with which the current run of late rows began
}

type lateTime struct {
	time     int64  // µs
	entry    uint64 // the log entry that first had this timestamp
	repeated bool   // it came again in another entry; within one entry, the channels of a message share a timestamp
}

// add records the timestamp of a late row. It reports whether the timestamp is new, and none of the last distinctTimes
// timestamps has been repeated.
func (d *lateDevice) add(t int64, entry uint64) bool {
	if i := slices.IndexFunc(d.times, func(x lateTime) bool { return x.time == t }); i >= 0 {
		d.times[i].repeated = d.times[i].entry != entry
		return false
	}
	// Append the timestamp, and drop the oldest one beyond recentTimes.
	d.times = append(d.times[max(0, len(d.times)+1-recentTimes):], lateTime{time: t, entry: entry})
	newest := d.times[max(0, len(d.times)-distinctTimes):]
	return len(newest) == distinctTimes && !slices.ContainsFunc(newest, func(x lateTime) bool { return x.repeated })
}

// missedRows relates the evidence of lost rows in a table to the table's count of missed rows. The count alone is not
// enough, because it includes harmless repeats and rows from long ago.
type missedRows struct {
	Evidence int64  // the time of the latest evidence; 0 if none is waiting to be judged
	Harmless uint64 // the count before that evidence
	Lost     int64  // the time of the latest evidence with which the count rose above Harmless; 0 if it has not

	// Undiagnosed holds, by agent, the time of evidence that counts only if the agent turns out not to be lagging.
	Undiagnosed map[string]int64 `json:",omitempty"`
}

func (m *missedRows) awaitDiagnosis(agent string, now int64) {
	if m.Undiagnosed == nil {
		m.Undiagnosed = map[string]int64{}
	}
	if m.Undiagnosed[agent] == 0 {
		m.Undiagnosed[agent] = now
	}
}

// diagnose resolves the evidence that has waited for diagnosisTime. It counts unless its agent is lagging.
func (m *missedRows) diagnose(lagging map[string]bool, now int64) {
	for agent, since := range m.Undiagnosed {
		if now-since < diagnosisTime {
			continue
		}
		delete(m.Undiagnosed, agent)
		if !lagging[agent] {
			m.Evidence = now
		}
	}
}

func (c *Checker) missedOf(table string) *missedRows {
	if c.state.Missed[table] == nil {
		c.state.Missed[table] = &missedRows{}
	}
	return c.state.Missed[table]
}

// noteLate looks for evidence of lost data in the late rows of a log entry.
func (c *Checker) noteLate(rows []engine.Refused, entry uint64) {
	for i := range rows {
		x := &rows[i]
		m := c.missedOf(x.Query)
		if x.LeftOut || m.Evidence == c.now {
			continue
		}

		var key []string
		if r := c.needs.catalog.Find(x.Stream); r != nil {
			key = r.Entity
		}
		id := [2]string{x.Query, deviceOf(x, key)}
		d := c.late[id]
		if d == nil || c.now-d.seen > day {
			if len(c.late) >= inputwatch.MaxDevices {
				clear(c.late)
			}
			d = &lateDevice{}
			c.late[[2]string{id[0], strings.Clone(id[1])}] = d
		}

		// at is the row's event time in seconds. An hour without late rows ends a run of them.
		at := x.Time / 1e6
		if c.now-d.seen > hour {
			d.first = at
		}
		d.seen = c.now

		isBacklog := c.now-at > feedDelay || max(at-d.first, d.first-at) >= inputwatch.Lasting
		switch {
		case !d.add(x.Time, entry):
		case c.now-at > hour:
			m.Evidence = c.now
		case isBacklog && !c.lagging[x.Origin.Agent]:
			m.awaitDiagnosis(x.Origin.Agent, c.now)
			c.markUnsaved()
		}
	}
}

// SetLagging sets the agents that hold a stream back or lag on it.
func (c *Checker) SetLagging(agents map[string]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lagging = agents
}

// MissedAt returns when a table last missed rows that were not repeats, or the zero time. rows is the number of missed
// rows that no repair will add, and repairing reports whether other rows are waiting for a repair. It must be called
// regularly for every table.
func (c *Checker) MissedAt(table string, rows uint64, repairing bool) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.missedOf(table)
	m.diagnose(c.lagging, c.now)

	noEvidence := m.Evidence == 0 && m.Lost == 0 && len(m.Undiagnosed) == 0
	switch {
	case rows <= m.Harmless, noEvidence:
		m.Harmless = rows
		m.Lost = 0
	case m.Evidence != 0:
		m.Lost = m.Evidence
	}

	// While a repair is pending, the count may still rise, so the evidence is kept.
	if !repairing && c.now-m.Evidence > minute {
		m.Evidence = 0
	}

	if m.Lost == 0 {
		return time.Time{}
	}
	return time.Unix(m.Lost, 0)
}
