package metrics

import (
	"signalbox/core/fsm/outbox"
)

// gapsBySink counts the gaps that raise SinkGap.
func (n *Status) gapsBySink() map[string]float64 {
	gaps := map[string]float64{}
	for _, k := range n.Sinks {
		gaps[k.Name] = 0
	}
	for _, k := range n.UnwrittenSinks {
		gaps[k.Name]++
	}
	for _, g := range n.SinkGaps {
		if g.IsFault() {
			gaps[outbox.SinkName(g.Sink)]++
		}
	}
	return gaps
}
