package stream

// Switch reports whether a feature of the engine is enabled; nil = it is not.
type Switch func() bool

func (s Switch) on() bool { return s != nil && s() }

// Switches are the features of package engine with these names.
type Switches struct{ DeviceFinality, ChainedWatermarks, IncrementalUpdates, JoinIndexes, DelayedAgents Switch }

// extendedSuffix marks a state that has the fields which the Switches need.
const extendedSuffix = "+finality"

func (s *Switches) extendState() bool {
	return s.DeviceFinality.on() || s.ChainedWatermarks.on() || s.IncrementalUpdates.on()
}

// Work counts steps that must not grow with the age of a table or the size of the fleet. It is not replicated.
type Work struct {
	PanesVisited   int64
	GroupsPacked   int64
	RowsRecomputed int64 // of a view
	PairsCompared  int64 // by joins with static tables
}

// Work returns the counts since the pipeline was compiled.
func (p *Pipeline) Work() Work { return p.work }
