package edge

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"time"

	"signalbox/edge/spool"
	"signalbox/edge/timeline"
	"signalbox/edge/wire"
	"signalbox/internal/statefile"
)

const clockFile = "clock.json"

// clockState is what the agent knows about time across restarts.
type clockState struct {
	Boots     []timeline.Boot
	Told      int64  // the latest time that an authenticated core has told, ns
	Estimated uint64 // readings that were sent with an estimated time
}

// clock connects the model in package timeline to the gateway's clocks and to the disk.
//
// The gateway is the machine that the agent runs on, and its clock may be wrong. Each boot, which is one start of the
// agent, therefore learns the time from the core. Until then its timestamps are provisional.
type clock struct {
	model    *timeline.Clock
	wall     func() time.Time // the gateway's clock
	began    time.Time        // the start of this boot, from which monotonic offsets count
	suspends suspendMeter

	// helloSentAt is when the last Hello was sent.
	helloSentAt time.Time
	// steppedAt is when a step of the gateway's clock was detected. It is zero once the core has sent its time again.
	steppedAt time.Time
	// offset is the core's clock minus the gateway's, as of the last connection.
	offset time.Duration

	// These two are stored, see clockState.
	lastCoreTime int64
	estimated    uint64
	// unsaved passes the newest state to writeStates. Its capacity is 1.
	unsaved chan clockState
}

func newClock(wall func() time.Time) clock {
	if wall == nil {
		wall = time.Now
	}
	c := clock{wall: wall, suspends: suspendMeter{system: suspended}, unsaved: make(chan clockState, 1)}
	c.start(nil)
	return c
}

func (c *clock) start(earlier []timeline.Boot) {
	c.began = time.Now()
	c.suspends.start(c.began, c.wall().UnixNano())
	c.model = timeline.Start(earlier, rand.Uint32(), c.wall().UnixNano())
}

// open begins a boot that follows the boots stored in a data directory. The clock works even after an error.
func (c *clock) open(dir string, sp *spool.Spool, r *reducer) error {
	path := filepath.Join(dir, clockFile)
	saved, readErr := statefile.Read[clockState](path)

	// The newest record shows for how long the last boot ran, which a power cut may have kept it from saving.
	last, spoolErr := sp.Newest()
	if b, err := wire.DecodeBatch(last.Payload); err == nil { // an unreadable record is reported when it is sealed
		if note, _ := timeline.NoteOf(b); note != nil {
			saved.Boots = timeline.Extend(saved.Boots, note.Basis, last.Received)
		}
	}

	c.lastCoreTime = saved.Told
	c.estimated = saved.Estimated
	c.start(r.extendBoots(saved.Boots))
	return errors.Join(readErr, spoolErr, statefile.Write(path, c.state()))
}

func (c *clock) state() clockState {
	return clockState{Boots: c.model.Boots(), Told: c.lastCoreTime, Estimated: c.estimated}
}

// save hands the state to writeStates, because the loop must not wait for the disk. It replaces an unwritten state.
func (c *clock) save() {
	select {
	case <-c.unsaved:
	default:
	}
	c.unsaved <- c.state()
}

// writeStates writes each state until unsaved is closed.
func (c *clock) writeStates(dir string, log *slog.Logger) {
	for state := range c.unsaved {
		if err := statefile.Write(filepath.Join(dir, clockFile), state); err != nil {
			log.Warn("the core's time is not stored; after a restart, unsent readings may get estimated times",
				"error", err)
		}
	}
}

// uptime returns the running time in ns, which is never 0. Package session takes it as the current time.
func (c *clock) uptime() int64 { return int64(time.Since(c.began)) + 1 }

// elapsed returns the time from the start of the boot to at, in ns. It includes time spent suspended.
func (c *clock) elapsed(at time.Time) int64 {
	return int64(at.Sub(c.began) + c.suspends.suspendedBefore(at))
}

// stamp converts at to the agent's time, in Unix ns. The result is provisional until the core has sent its time.
func (c *clock) stamp(at time.Time) int64 { return c.model.Time(c.elapsed(at)) }

func (c *clock) now() time.Time { return time.Unix(0, c.stamp(time.Now())) }

// wasSet reports whether the gateway's clock has jumped since the last call. If the core runs on the same machine, its
// time has changed too.
func (c *clock) wasSet() bool {
	now := time.Now()
	wall := c.wall().UnixNano()
	stepped := c.model.Stepped(c.elapsed(now), wall)
	c.suspends.observe(now, wall)

	if stepped {
		c.steppedAt = now
		defer c.save()
	}
	c.model.Observe(c.elapsed(now), wall)
	return stepped
}

// answer pairs the time in a Welcome with the interval in which the core must have read it.
func (c *clock) answer(said int64) timeline.Answer {
	return timeline.Answer{Time: said, Asked: c.elapsed(c.helloSentAt), Answered: c.elapsed(time.Now())}
}

// askAgain reports whether the handshake was too slow to correct a wrong clock by the time in its Welcome.
func (c *clock) askAgain(said int64) bool { return c.model.AskAgain(c.answer(said)) }

// learn adopts the core's time from a Welcome.
func (c *clock) learn(said int64) {
	c.model.Learn(c.answer(said))
	c.steppedAt = time.Time{}
	c.offset = c.now().Sub(c.wall())
	c.save()
}
