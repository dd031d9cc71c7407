package api

// HistoryCoverage says which parts of the log a node's history holds.
type HistoryCoverage struct {
	Ranges            []LogRange `json:"ranges"`
	Holes             []LogRange `json:"holes"` // wait for repair
	Bytes             int64      `json:"bytes"`
	UnwrittenReadings int        `json:"unwritten_readings"` // wait in memory for a failing disk

	// Losses to damage or a full disk survive restarts. Readings count only where their number is known.
	LostEntries  uint64 `json:"lost_entries"`
	LostReadings int    `json:"lost_readings"`

	// These count since the node started.
	Corruptions    uint64 `json:"corruptions"`
	RepairedBlocks uint64 `json:"repaired_blocks"`
	ScrubbedBytes  uint64 `json:"scrubbed_bytes"`
}

// LogRange is a run of log entries, with both ends.
type LogRange struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}
