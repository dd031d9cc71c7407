package session

import "signalbox/edge/wire"

// Bounds of a Pacer. Bytes are those of spool records, which are up to ten times those on the wire.
const (
	firstWindowBytes = 4 << 10
	leastWindowBytes = 1 << 10
	fullBatchBytes   = 8 * backlogBytes
	targetQueueDelay = int64(1e9) // ns
)

// Pacer limits the backlog in flight on one connection to what the link carries in about a second. A connection
// delivers in order, so a live batch waits for all that was sent before it. The zero value is ready.
type Pacer struct {
	window  int
	fastest int64 // ns, the shortest round trip: latency that smaller batches would not remove
	flights []flight
}

type flight struct {
	Item
	sent int64
}

// Limit returns how many backlog batches may be in flight, and how large each may be.
func (p *Pacer) Limit() (batches, bytes int) {
	if p.window == 0 {
		p.window = firstWindowBytes
	}
	return max(1, p.window/fullBatchBytes), min(p.window, fullBatchBytes)
}

// Sent notes a batch. One that is sent again replaces itself and all later ones.
func (p *Pacer) Sent(it Item, now int64) {
	for len(p.flights) > 0 && p.flights[len(p.flights)-1].Seq >= it.Seq {
		p.flights = p.flights[:len(p.flights)-1]
	}
	p.flights = append(p.flights, flight{it, now})
}

// Acked adapts the limit to how long the acknowledged batches took.
func (p *Pacer) Acked(applied uint64, now int64) {
	for ; len(p.flights) > 0 && p.flights[0].Seq <= applied; p.flights = p.flights[1:] {
		took := now - p.flights[0].sent
		if p.fastest == 0 || took < p.fastest {
			p.fastest = took
		}
		if p.flights[0].Lane != wire.Backlog {
			continue
		}
		switch queued := took - p.fastest; {
		case queued < targetQueueDelay/2:
			p.window = min(2*p.window, wire.MaxInFlight*fullBatchBytes)
		case queued > targetQueueDelay:
			p.window = max(leastWindowBytes, int(int64(p.window)*targetQueueDelay/queued))
		}
	}
}
