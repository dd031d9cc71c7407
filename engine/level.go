package engine

import (
	"fmt"

	"signalbox/internal/feature"
)

// Feature levels. What the engine emits and stores changes only when the level rises; see docs/formats.md.
const (
	FirstLevel = feature.FirstLevel  // the level of the first release
	Level      = feature.NewestLevel // the newest level that this program knows
)

func (e *Engine) features() feature.At { return feature.At(e.level) }

// Level is the feature level at which the engine works.
func (e *Engine) Level() int { return e.level }

// Raise switches the engine to a higher feature level between two entries, and migrates its state for the features that
// begin there.
func (e *Engine) Raise(level int) {
	e.mu.Lock()
	defer e.mu.Unlock()

	was := e.level
	e.level = level
	begins := func(f feature.Feature) bool { return e.features().Has(f) && !feature.At(was).Has(f) }

	if begins(feature.DeviceWatermarks) {
		// This cannot fail, because the same queries load their own state.
		if err := e.adoptLevel3(); err != nil {
			panic(fmt.Sprintf("engine: feature level 3: %v", err))
		}
	}
	if begins(feature.DeviceWatermarks) && begins(feature.NewestRow) {
		e.alerts.Set().AdoptLastReadings()
	}
	if begins(feature.RevisedReaders) {
		e.adoptRevisedReaders(feature.At(was).Has(feature.DeviceWatermarks))
	}
	if begins(feature.ColumnBounds) {
		e.adoptColumnBounds()
	}
	if begins(feature.JoinedResults) {
		// An error is harmless: a key without a result gets one with the next change of its table.
		_ = e.alerts.RecordResults()
	}
	if begins(feature.AlertReplays) {
		e.alerts.Queue(e.alerts.Set().BeginReplays())
	}
	if begins(feature.DefaultRepairs) {
		e.reportedUpTo = e.lastIndex
	}
	if e.features().Has(feature.TableUpgrades) && level > was && len(e.cat.list) > 0 {
		// This cannot fail, because a declaration that has no new plan keeps the one that runs.
		if err := e.adoptCurrentPlans(); err != nil {
			panic(fmt.Sprintf("engine: feature level %d: %v", level, err))
		}
	}
}

// SetMaxKeys changes Options.MaxKeys between two entries. A query that has more keys keeps them.
func (e *Engine) SetMaxKeys(keys int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.opt.MaxKeys = keys
}

// Known returns an error if this program cannot read data that was written at a feature level.
func Known(level int) error {
	if level < FirstLevel || level > Level {
		return fmt.Errorf("it was written at feature level %d, and this program knows levels up to %d: "+
			"install the release that wrote it, or a later one. Nothing was changed", level, Level)
	}
	return nil
}
