package metrics

import (
	"signalbox/core/deliver"
	"signalbox/core/outbox"
)

// gapsBySink leaves out the gaps that an operator has asked to fill, and those of new sinks.
func (n *Status) gapsBySink() map[string]float64 {
	gaps := map[string]float64{}
	for _, k := range n.Sinks {
		gaps[k.Name] = 0
	}
	for _, k := range n.UnwrittenSinks {
		gaps[k.Name]++
	}
	for _, g := range n.SinkGaps {
		if g.Cause == deliver.CauseOverflow {
			gaps[outbox.SinkName(g.Sink)]++
		}
	}
	return gaps
}
