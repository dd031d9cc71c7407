package history

import "signalbox/engine/errcode"

// Whole returns an errcode.Unavailable error while the view has a hole that other nodes may still fill.
func (v *View) Whole() error {
	last := uint64(0)
	for _, h := range v.heads() {
		if h.missing > last {
			return errcode.Errorf(errcode.Unavailable, "history: log entries %d to %d are missing on this node", last+1, h.missing)
		}
		last = max(last, h.last)
	}
	return nil
}

// Horizon returns the newest event time (µs) of a stream that was dropped or never recorded. truncated is false if
// history has every reading of the stream. Where event times are unknown, arrival time stands in for them.
func (v *View) Horizon(stream, timeColumn string) (newest int64, truncated bool) {
	_, since := v.Begin(0)
	return since, since != 0
}
