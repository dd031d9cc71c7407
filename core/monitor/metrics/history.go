package metrics

import "signalbox/core/api"

func (m metrics) history(c *api.HistoryCoverage) {
	if c == nil {
		return
	}
	m.gauge("history_bytes", "Size of the history files.", float64(c.Bytes))
	m.gauge("history_holes", "Log ranges missing from history that wait for repair.", float64(len(c.Holes)))
	m.gauge("history_unwritten_readings", "Readings that wait in memory because history cannot be written.",
		float64(c.UnwrittenReadings))
	m.counter("history_corruptions_total", "History blocks or files found damaged.", c.Corruptions)
	m.counter("history_repaired_blocks_total", "History blocks copied from other nodes.", c.RepairedBlocks)
	m.counter("history_scrubbed_bytes_total", "Bytes of history checked in the background.", c.ScrubbedBytes)
	m.counter("history_lost_entries_total", "Log entries lost from history to damage or a full disk.", c.LostEntries)
	m.counter("history_lost_readings_total", "Readings in lost entries, where their number is known.",
		uint64(c.LostReadings))
}
