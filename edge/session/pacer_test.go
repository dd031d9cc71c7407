package session

import (
	"testing"
	"time"

	"signalbox/edge/wire"
)

func TestPacerFitsTheBacklogToTheLink(t *testing.T) {
	var p Pacer
	var now time.Duration
	var seq uint64
	// round sends a live batch and then all the backlog that is allowed, and returns how long that occupies the link.
	round := func(bytesPerSecond int, latency time.Duration) time.Duration {
		batches, bytes := p.Limit()
		each := time.Duration(bytes) * time.Second / time.Duration(bytesPerSecond)
		for i := range batches + 1 {
			p.Sent(Item{Seq: seq + uint64(i), Lane: wire.Lane(min(i, 1))}, int64(now))
		}
		for now += latency; len(p.flights) > 0; now, seq = now+each, seq+1 {
			p.Acked(seq, int64(now))
		}
		return time.Duration(batches) * each
	}
	for range 10 {
		round(10_000_000, 2*time.Second)
	}
	if batches, bytes := p.Limit(); batches != wire.MaxInFlight || bytes != BacklogBytes(false) {
		t.Errorf("a fast link with long latency gets %d batches of %d bytes", batches, bytes)
	}
	round(1000, 2*time.Second) // it drops to 8 kbit/s
	for range 10 {
		if busy := round(1000, 2*time.Second); busy > 2*time.Second || busy < time.Second/2 {
			t.Fatalf("a live batch waits %v behind the backlog", busy)
		}
	}
}
