package core

import "signalbox/core/ingest"

// now is the time for queries and status, given that of the last entry, in µs. An idle cluster writes few entries, so
// the clock bridges the time between them; but no more, or a node that is cut off would look current.
func (p *parts) now(tick int64) int64 {
	if p.clocks == nil || tick == 0 {
		return tick
	}
	return max(tick, min(p.clocks.Now().UnixMicro(), tick+ingest.MaxTickInterval.Microseconds()))
}
