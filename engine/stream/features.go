package stream

import "signalbox/internal/feature"

// features returns the features that are enabled now. Those at the time of the query's declaration are
// feature.At(p.opt.Level).
func (p *Pipeline) features() feature.Set { return feature.Live(p.opt.Current) }

// corrects reports whether the query has a correction of totals or retractions. Before feature.TableUpgrades, only the
// tables that were declared with the correction have it. A rule has no level, and no state for such corrections.
func (p *Pipeline) corrects(f feature.Feature) bool {
	isTable := p.opt.Level != 0
	return feature.At(p.opt.Level).Has(f) || (isTable && p.features().Has(feature.TableUpgrades))
}

// extendedSuffix marks a state that has the fields which the features in extendsState need.
const extendedSuffix = "+finality"

func (p *Pipeline) extendsState() bool {
	set := p.features()
	return set.Has(feature.DeviceFinality) || set.Has(feature.ChainedWatermarks) || set.Has(feature.IncrementalUpdates)
}

// Work counts steps that must not grow with the age of a table or the size of the fleet. It is not replicated.
type Work struct {
	PanesVisited   int64
	GroupsPacked   int64
	RowsRecomputed int64 // by a view
	PairsCompared  int64 // by joins with static tables
}

// Work returns the counts since the pipeline was compiled.
func (p *Pipeline) Work() Work { return p.work }
