package session

import (
	"slices"
	"time"

	"signalbox/edge/wire"
)

// Durations are in ns.
const (
	// deliveryLength is how long arriving readings count as one delivery, such as the result of a poll.
	deliveryLength = 5 * int64(time.Second)
	deliveriesKept = 16

	// minDelay is the delay below which a stream counts as live. The wait for a silence covers that much.
	minDelay = int64(time.Second)
	// delayMargin allows for a delivery that takes longer than the earlier ones.
	delayMargin = 5 * int64(time.Second)
	// maxTrail keeps a quiet stream so far within wire.MaxLate that the core suspects no wrong clock.
	maxTrail = wire.MaxLate - 30*int64(time.Second)
)

// delays learns how old the readings of a stream usually are when they arrive. While the stream is quiet, such readings
// may still come, so its frontier trails the clock by that much.
//
// For example, a feed that is polled every 15 s delivers readings of up to 15 s ago. After two polls, its frontier stays
// at the last reading until the next poll. A single upload of buffered readings changes nothing.
type delays struct {
	recent  [deliveriesKept]int64 // a ring with the largest delay of each delivery
	current int                   // the index of the current delivery
	began   int64                 // when it began

	// known is the stream's newest event time before the current delivery. Readings up to it say nothing about the
	// delay: they repeat an old state or are out of order, and the frontier has passed them anyway.
	known int64
}

// note takes the event times of readings that have arrived. newest is the newest event time before them.
func (d *delays) note(times []int64, newest, received int64) {
	if received-d.began >= deliveryLength || received < d.began {
		d.current = (d.current + 1) % deliveriesKept
		d.recent[d.current] = 0
		d.began = received
		d.known = newest
	}

	largest := d.recent[d.current]
	for _, t := range times {
		if delay := received - t; t > d.known && delay >= minDelay && delay <= wire.MaxLate {
			largest = max(largest, delay)
		}
	}
	d.recent[d.current] = largest
}

// usual returns the largest delay that two recent deliveries have reached, or 0 for a live stream.
func (d *delays) usual() int64 {
	sorted := d.recent
	slices.Sort(sorted[:])
	return min(sorted[deliveriesKept-2], maxTrail)
}
