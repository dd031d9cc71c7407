package sinks

// Lane is the rows of one table for one URL of an Endpoint. A lane keeps its order, and does not wait for other lanes.
type Lane struct {
	Table string
	URL   string // a digest of the values of the URL's placeholders; see Endpoint.LaneOf
}

// WaitingLane is a lane whose rows a Write has not all delivered or refused.
type WaitingLane struct {
	Lane
	From uint64 // the log index of the first such row
	// Err says why the rows wait. It wraps ErrPartial if the Write has only run out of time for the lane, and is nil if
	// it had no time to try the lane at all.
	Err error
	// SetAside is set if the endpoint has refused each of these rows, and has accepted none since. The cause may then be
	// a wrong setup, which only a later row can rule out. The caller passes later rows in batches that are marked Early.
	SetAside bool
}

// Waiting is wrapped by the TableError of an Endpoint that has delivered or refused all rows except those of some lanes.
// The caller repeats the Write without these rows, which sends nothing again, and retries them separately.
//
// A Write of Early batches never succeeds, because its rows are written again in their order. Its list may be empty.
type Waiting []WaitingLane

func (w Waiting) Error() string {
	for _, lane := range w {
		if lane.Err != nil {
			return lane.Err.Error()
		}
	}
	return "rows wait for their turn"
}
