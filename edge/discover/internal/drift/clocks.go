package drift

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/recording"
)

// An update or a fault may change what a message means while each of its values still fits.

// clockState is what the clock of one device has said.
type clockState struct {
	time    int64
	numbers string // of the last reading
	stands  int    // readings with that time and other numbers
	since   int64  // the receipt of the first one
}

// A clock stands after so many readings with one time, if they have taken longer than a clock without seconds stands.
const (
	standingAfter = 5
	standingFor   = int64(2 * time.Minute)
)

// note keeps the first example of a change, so that its notice is printed once.
func (w *Watch) note(about, format string, args ...any) {
	if w.Found.Changes[about] == "" {
		w.Found.Changes[about] = fmt.Sprintf(format, args...)
	}
}

// keyless notes a reading with measurements that lacks each key which its message should have.
func (w *Watch) keyless(stream, topic string, missing []string) {
	w.note("key of "+stream, "readings of %s come without %s, as on %s, and share one row. If the member has another "+
		"name now, write both in %s: from: \"first($.old, $.new)\"",
		stream, strings.Join(missing, " and "), prose.Clean(topic, 80), model.EdgeFile)
}

// clock takes the time of a reading. A gateway that repeats the last one repeats its numbers, too.
func (w *Watch) clock(stream, device string, at, received int64, numbers []float64) {
	who, now := "clock of "+stream+" "+device, fmt.Sprint(numbers)
	h := watched(w, w.habits, who, clockState{})
	switch {
	case h == nil:
	case at != h.time:
		if h.time != 0 { // the first reading does not show that it runs
			delete(w.Found.Changes, who)
		}
		*h = clockState{time: at, numbers: now, since: received}
	case now != h.numbers:
		if h.numbers, h.stands = now, h.stands+1; h.stands >= standingAfter && received-h.since > standingFor {
			w.note(who, "the clock of %s stands still while its values change, so they seem old. Set it, or write "+
				"time: {from: received} in %s", prose.Clean(device, 100), model.EdgeFile)
		}
	}
}

// clockJump is how the times of one device go on.
type clockJump struct {
	last, before int64 // the times of its last two messages
	from         int64 // the time from which its clock fell back; 0 if it did not
	age, since   int64 // of the first one of the readings that are equally old, and its receipt
	readings     int
}

// A clock has fallen back if it is far behind what it said, and then runs for some readings and some time: stored
// ones come faster.
const (
	farBack   = int64(time.Minute)
	runsFor   = int64(5 * time.Second)
	ageWavers = int64(2 * time.Second) // and a tenth of the time since
)

const aboutFall = "fall of "

// times takes the newest time that a message has of each device.
func (w *Watch) times(m *recording.Message, stream string, newest map[string]int64) {
	if m.Retained || stream == decode.RejectedStream { // nobody knows when the broker got a retained one
		return
	}
	for device, at := range newest {
		if own, mapped := w.ownTimes[stream]; own || !mapped && w.ownTimes[""] { // line protocol names its streams itself
			at = m.At.UnixNano()
		}
		w.fellBack(stream, device, at, m.At.UnixNano())
	}
}

// fellBack notes such a clock. Until the agent has its proof, no table of latest values takes its readings.
func (w *Watch) fellBack(stream, device string, at, received int64) {
	about, age := aboutFall+stream+".time of "+device, received-at
	f := watched(w, w.falls, about, clockJump{})
	if f == nil || at == f.last {
		return
	}
	switch {
	case f.last == 0 && w.Found.Changes[about] != "": // after a new start the agent begins its proof anew
		f.from = math.MaxInt64
	case f.from == 0 && at < min(f.last, f.before)-farBack: // what was stored in a pause lies between these two
		f.from = f.last
	}
	f.last, f.before = at, f.last
	if time.Duration(age-f.age).Abs() > time.Duration(ageWavers+(received-f.since)/10) || f.readings == 0 {
		f.age, f.since, f.readings = age, received, 0
	}
	switch f.readings++; {
	// the agent puts these right
	case at > f.from, time.Duration(age).Abs() < time.Duration(farBack), received-f.since >= decode.ClockProof:
		f.from, f.readings = 0, 0
		delete(w.Found.Changes, about)
	case f.readings >= CalmReadings && received-f.since >= runsFor:
		w.note(about, "the clock of %s fell back, so its readings seem old, and its newest values stand still. After "+
			"five minutes the agent puts their times right. Set its time zone, or let it ask a time server",
			prose.Clean(device, 100))
	}
}

// Changes says what else is not as it was, each with what to do.
func (w *Watch) Changes() []string {
	return slices.Concat(slices.Sorted(maps.Values(w.given.found)),
		slices.Compact(slices.Sorted(maps.Values(w.Found.Changes)))) // a clock may be that of several streams
}

func anyNumber(numbers []float64) bool {
	return slices.ContainsFunc(numbers, func(f float64) bool { return !math.IsNaN(f) })
}
