package edge

import "time"

// maxMarks bounds how many settings of the device's clock are remembered: older ones count as the oldest known.
const maxMarks = 32

// clock says what time it was for the core when something was received. A device's own clock may be a year off, or
// be set while readings wait: durations are taken from a clock that nobody sets, and the time from the core once it is known.
type clock struct {
	began  time.Time
	synced time.Time // when the core said its time, zero = not yet
	core   int64     // ns, what it said
	asked  time.Time // when the last Hello was sent
	again  bool      // the last Welcome was too slow, see askAgain
	marks  []mark

	looked time.Time // when the device's own clock was looked at,
	wall   time.Time // and what it showed
	set    time.Time // when it was found set, zero = the core has said its time since
}

// clockSet is a step of the device's own clock that nobody takes for drift.
const clockSet = 3 * time.Second

// wasSet reports that somebody has set the device's own clock since the last look. Where the core runs on the same machine
// its time has changed, too.
func (c *clock) wasSet(wall time.Time) bool {
	wall = wall.Round(0)
	first, step := c.looked.IsZero(), wall.Sub(c.wall)-time.Since(c.looked)
	c.looked, c.wall = time.Now(), wall
	if first || step.Abs() < clockSet {
		return false
	}
	c.set = c.looked
	return true
}

// mark says what the records from a number on were timestamped with: base is the stamp less the time since the start.
type mark struct {
	number uint64
	base   int64
}

func newClock() clock { return clock{began: time.Now()} }

// since is the time since the start in ns, never 0: what the session counts by.
func (c *clock) since() int64 { return int64(time.Since(c.began)) + 1 }

// elapsed is how long after the start a moment was, in ns.
func (c *clock) elapsed(at time.Time) int64 { return int64(at.Sub(c.began)) }

func (c *clock) sync(core int64) { c.core, c.synced, c.set = core, time.Now(), time.Time{} }

// estimate is the core's time now, given what its Welcome says. It read its clock at some point of the round trip, so
// any time in a range of that length may be right, and a clock that shows one of them is left alone.
func (c *clock) estimate(said int64) (core int64, doubt time.Duration) {
	now := time.Now()
	roundTrip := int64(now.Sub(c.asked))
	for _, own := range []int64{c.stamp(now), now.UnixNano()} {
		if said <= own && own <= said+roundTrip {
			return own, 0
		}
	}
	return said + roundTrip/2, time.Duration(roundTrip / 2)
}

// askAgain reports whether a Welcome was too slow to correct a wrong clock by. The next one counts in any case.
func (c *clock) askAgain(said int64) bool {
	_, doubt := c.estimate(said)
	c.again = !c.again && said != 0 && doubt > time.Second
	return c.again
}

// stamp is the time of a moment, in ns.
func (c *clock) stamp(at time.Time) int64 {
	if c.synced.IsZero() {
		return at.UnixNano()
	}
	return c.core + int64(at.Sub(c.synced))
}

func (c *clock) base(at time.Time) int64 { return c.stamp(at) - int64(at.Sub(c.began)) }

// wrote remembers how the record of a number was timestamped.
func (c *clock) wrote(number uint64, at time.Time) {
	base := c.base(at)
	if n := len(c.marks); n > 0 && (base-c.marks[n-1].base > -int64(time.Second) && base-c.marks[n-1].base < int64(time.Second)) {
		return
	}
	if len(c.marks) == maxMarks {
		c.marks = append(c.marks[:1], c.marks[2:]...)
	}
	c.marks = append(c.marks, mark{number, base})
}

// corrected is what a record of this process would be timestamped with, knowing what is known now; one of an earlier process stays as it is.
func (c *clock) corrected(number uint64, stamp int64) int64 {
	for i := len(c.marks) - 1; i >= 0; i-- {
		if c.marks[i].number <= number {
			return stamp - c.marks[i].base + c.base(time.Now())
		}
	}
	return stamp
}
