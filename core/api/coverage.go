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

	Forecast *HistoryForecast `json:"forecast,omitempty"`
}

// HistoryForecast is how history will use its quota at the average rate so far.
type HistoryForecast struct {
	Quota         int64   `json:"quota_bytes"` // allows for the expected growth of the results
	Daily         int64   `json:"bytes_a_day"` // 0 = too early to tell, and so are the fields below
	Needed        int64   `json:"needed_bytes"`
	RetentionDays float64 `json:"retention_days"`
	FitDays       float64 `json:"fit_days"`
}

// LogRange is a run of log entries, with both ends.
type LogRange struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}
