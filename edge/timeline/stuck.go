package timeline

import (
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/edge/wire"
)

// This file detects a stuck clock: a device that keeps sending new values under one timestamp. The result is only
// reported, and corrects no times.
//
// A series is the readings of one device that have the same stream, tags and field names. Its readings in the first
// burstFor of a timestamp are a burst, which may just be the parts of one measurement. Only later readings count as
// repeats. provesStuck has the conditions.

const (
	freshFor     = 2 * int64(time.Second) // a timestamp this close to its receive time is not watched
	burstFor     = 5 * int64(time.Second) // parts and duplicates of a reading arrive within this time
	stuckProof   = MaxJitter              // a stuck timestamp must have been repeated for this long
	stuckRepeats = 10                     // it must also recur in this many seconds, as fewer may be corrections
	runningProof = 3                      // this many unrepeated timestamps in a row show that a clock runs
	maxBurst     = 256                    // bounds the distinct values that are remembered of a timestamp's first burst

	minute = int64(time.Minute)
	hour   = int64(time.Hour)

	// stuckSuffix marks the name of a device in wire.Clocks whose clock is stuck. The offset of such an entry is only
	// reported, and never used to correct times.
	stuckSuffix = " (stuck)"
)

// Sample is a reading, reduced to what shows whether it repeats a timestamp.
type Sample struct {
	Device              string
	Series              uint64 // hash of the device, the stream, the tags and the names of the fields
	Values              uint64 // hash of the fields
	Timestamp, Received int64
}

// standstill is a run of readings of one series with one timestamp.
type standstill struct {
	timestamp, since int64    // since is the receive time of the first reading
	burst            []uint64 // hashes of the values that came within burstFor of the first reading
	repeats          int      // the number of seconds after that burst in which a reading came
	repeatedAt       int64    // the receive time of the last reading that repeats has counted
	changed          bool     // a reading after the burst had values that were not in it

	// doubt is positive if the series also repeated its previous timestamps. They then come from no clock, but are
	// something like a "last seen" time or the start of a trip. Each timestamp that is not repeated lowers it.
	doubt int

	// These are the hash of the values, and the receive time, of the last reading that was not a duplicate.
	values uint64
	heard  int64
}

// stuckAt is a device and the timestamp that it has been proven to repeat.
type stuckAt struct {
	device    string
	timestamp int64
}

// stuckClock says when a stuck timestamp last arrived, and the longest pause between its readings.
type stuckClock struct{ heard, longestPause int64 }

// Watches reports whether a timestamp must be passed to SeeStuck. A fresh timestamp can only show that a clock runs
// again, so it is watched only for reportFor after any repeat.
func (d *Devices) Watches(timestamp, received int64) bool {
	return abs(received-timestamp) > freshFor || received < d.watchAllUntil
}

// SeeStuck records a reading, and reports whether its clock looks stuck: the device keeps sending new values with one
// timestamp. Some devices do that on purpose, so the answer is only for a report. Receive times may be provisional.
func (d *Devices) SeeStuck(s Sample) bool {
	if d.standstills == nil {
		d.standstills = map[uint64]*standstill{}
		d.stuck = map[stuckAt]stuckClock{}
	}

	x := d.standstills[s.Series]
	if x == nil {
		forgetSilent(d.standstills, func(x *standstill) int64 { return x.heard })
		x = &standstill{}
		d.standstills[s.Series] = x
	}
	if x.timestamp != s.Timestamp || s.Received < x.since {
		x.restart(s)
	}

	if s.Received-x.since >= burstFor && s.Received-x.repeatedAt >= int64(time.Second) {
		x.repeats++
		x.repeatedAt = s.Received
		d.watchAllUntil = s.Received + reportFor
	}
	if duplicate := len(x.burst) > 0 && x.values == s.Values && abs(s.Received-x.heard) < burstFor; !duplicate {
		x.see(s)
	}

	_, known := d.stuck[stuckAt{s.Device, s.Timestamp}]
	return known || x.provesStuck()
}

// ReportStuck makes Clocks list the device of a reading for which SeeStuck has just returned true.
func (d *Devices) ReportStuck(s Sample) {
	key := stuckAt{s.Device, s.Timestamp}
	clock, known := d.stuck[key]
	if !known {
		forgetSilent(d.stuck, func(c stuckClock) int64 { return c.heard })
		clock.heard = d.standstills[s.Series].since
	}
	d.stuck[key] = stuckClock{s.Received, max(clock.longestPause, s.Received-clock.heard)}
	d.now = max(d.now, s.Received)
}

// restart begins a new run with s, and updates doubt by how the previous run went.
func (x *standstill) restart(s Sample) {
	doubt := max(0, x.doubt-1)
	if s.Received < x.since { // the agent's clock was set
		doubt = x.doubt
	} else if x.repeats > 0 {
		doubt = runningProof
	}
	*x = standstill{timestamp: s.Timestamp, since: s.Received, burst: x.burst[:0], doubt: doubt}
}

// see records the values of a reading that is not a duplicate.
func (x *standstill) see(s Sample) {
	novel := len(x.burst) < maxBurst && !slices.Contains(x.burst, s.Values) // a full burst may have had any values
	switch {
	case s.Received-x.since >= burstFor:
		x.changed = x.changed || novel
	case novel:
		x.burst = append(x.burst, s.Values)
	}
	x.values = s.Values
	x.heard = s.Received
}

// provesStuck reports whether the run shows a stuck clock. It waits longer for a round timestamp, which may come from a
// coarse clock or name a period whose total is still growing. A multiple of 15 minutes can begin a day or a month in
// some time zone, and so never proves anything.
func (x *standstill) provesStuck() bool {
	proof := stuckProof
	switch {
	case x.doubt > 0, x.timestamp%zoneStep == 0:
		return false
	case x.timestamp%(5*minute) == 0:
		proof += 20 * minute // the longest period that divides an hour and can begin here
	case x.timestamp%minute == 0:
		proof += 2 * minute
	}
	return x.changed && x.repeats >= stuckRepeats && x.heard-x.since >= proof
}

// stuckClocks lists the devices that still send a stuck timestamp. Their lag is rounded, so it seldom changes.
func (d *Devices) stuckClocks() (out wire.Clocks) {
	newest := map[string]stuckAt{}
	for key, c := range d.stuck {
		if d.now-c.heard < min(3*c.longestPause, hour) && key.timestamp > newest[key.device].timestamp {
			newest[key.device] = key
		}
	}

	for name, key := range newest {
		behind := max(minute, floorTo(d.stuck[key].heard-key.timestamp, minute))
		if behind > hour {
			behind = floorTo(behind, hour)
		}
		name = strings.ToValidUTF8(name[:min(len(name), wire.MaxNameBytes-len(stuckSuffix))], "")
		out = append(out, wire.Clock{Device: name + stuckSuffix, Ahead: -behind})
	}
	return out
}

// forgetSilent makes room in a map of maxDevices entries by deleting the half that has been silent longest.
func forgetSilent[K comparable, V any](m map[K]V, heard func(V) int64) {
	if len(m) < maxDevices {
		return
	}
	var times []int64
	for _, x := range m {
		times = append(times, heard(x))
	}
	slices.Sort(times)
	maps.DeleteFunc(m, func(_ K, x V) bool { return heard(x) <= times[len(times)/2] })
}
