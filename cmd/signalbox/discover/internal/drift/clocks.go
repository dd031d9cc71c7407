package drift

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// note keeps the first example of a change, so that its notice is printed once.
func (w *Watch) note(about, format string, args ...any) {
	if w.Found.Changes[about] == "" {
		w.Found.Changes[about] = fmt.Sprintf(format, args...)
	}
}

// noteMissingKey reports a reading that has measurements but no device key.
func (w *Watch) noteMissingKey(stream, topic string, missing []string) {
	w.note("key of "+stream, "readings of stream `%s` arrive without their device ID (column %s), for example on "+
		"topic `%s`, so they are all treated as one device. If the field was renamed, let the column in %s read the "+
		"old and the new name, with from: \"first($.OLD, $.NEW)\"",
		stream, prose.Names(missing), prose.Clean(topic, 80), model.EdgeFile)
}

// clockJump tracks one device's timestamps, to detect a backward jump.
type clockJump struct {
	last, before int64 // the times of its last two messages
	from         int64 // the time from which its clock fell back; 0 if it did not
	age, since   int64 // age and receipt of the first in a run of readings of equal age
	readings     int
}

// A clock has jumped back if it is far behind its earlier timestamps and then keeps running at normal speed.
// Buffered readings arrive faster.
const (
	minClockJump = int64(time.Minute)
	runsFor      = int64(5 * time.Second)
	ageJitter    = int64(2 * time.Second) // and a tenth of the time since
)

const aboutClockJump = "fall of "

// checkClockJumps checks the newest timestamp of each device in a message.
func (w *Watch) checkClockJumps(m *recording.Message, stream string, newest map[string]int64) {
	if m.Retained || stream == decode.RejectedStream { // the age of a retained message is unknown
		return
	}
	for device, at := range newest {
		if own, mapped := w.ownTimes[stream]; own || (!mapped && w.ownTimes[""]) { // line protocol names its streams itself
			at = m.At.UnixNano()
		}
		w.checkClockJump(stream, device, at, m.At.UnixNano())
	}
}

// checkClockJump reports a backward jump. Latest-value tables ignore such readings until the agent corrects them.
func (w *Watch) checkClockJump(stream, device string, at, received int64) {
	about := aboutClockJump + stream + ".time of " + device
	age := received - at
	f := track(w, w.clockJumps, about, clockJump{})
	if f == nil || at == f.last {
		return
	}

	switch {
	case f.last == 0 && w.Found.Changes[about] != "": // after a restart the agent must confirm the jump again
		f.from = math.MaxInt64
	case f.from == 0 && at < min(f.last, f.before)-minClockJump: // readings buffered in an outage lie between the two
		f.from = f.last
	}
	f.last, f.before = at, f.last

	if time.Duration(age-f.age).Abs() > time.Duration(ageJitter+(received-f.since)/10) || f.readings == 0 {
		f.age = age
		f.since = received
		f.readings = 0
	}

	switch f.readings++; {
	// the clock has recovered, or the agent corrects it
	case at > f.from, time.Duration(age).Abs() < time.Duration(minClockJump), received-f.since >= decode.ClockProof:
		f.from = 0
		f.readings = 0
		delete(w.Found.Changes, about)
	case f.readings >= CalmReadings && received-f.since >= runsFor:
		w.note(about, "the clock of device `%s` jumped backwards, so the dashboard still shows its values from "+
			"before the jump. After five minutes, Signalbox starts to correct the timestamps. To fix the cause, "+
			"check the device's time zone and NTP settings",
			prose.Clean(device, 100))
	}
}

// Changes returns the notices not covered by Scales and Shared, each with a remedy.
func (w *Watch) Changes() []string {
	return slices.Concat(slices.Sorted(maps.Values(w.given.found)),
		slices.Compact(slices.Sorted(maps.Values(w.Found.Changes)))) // a clock may be that of several streams
}

func anyNumber(numbers []float64) bool {
	return slices.ContainsFunc(numbers, func(f float64) bool { return !math.IsNaN(f) })
}
