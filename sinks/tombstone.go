package sinks

import (
	"slices"

	"signalbox/engine"
	"signalbox/engine/alert"
)

// Tombstone records that the data of a device, up to a log entry, is deleted.
type Tombstone struct {
	Index  uint64
	Device engine.Selector   // selects the device in its stream
	Tables []engine.Selector // select its rows, which reach every sink as ordinary deletions
	Rules  []engine.Selector // select its alerts
	Time   int64             // time of the log entry, µs; 0 before feature.TombstoneTimes
}

// Covers reports whether the tombstone deletes a transition that the log entry index has caused.
func (t *Tombstone) Covers(a *alert.Transition, index uint64) bool {
	return index <= t.Index && SelectsAlert(t.Rules, a.Group, a.Rule, a.Labels)
}

// SelectsAlert reports whether one of the selectors matches an alert.
func SelectsAlert(selectors []engine.Selector, group, rule string, labels []alert.Label) bool {
	id := group + "/" + rule
	return slices.ContainsFunc(selectors, func(s engine.Selector) bool {
		if s.Name != id {
			return false
		}
		for name, value := range s.Key {
			if !slices.Contains(labels, alert.Label{Name: name, Value: value}) {
				return false
			}
		}
		return true
	})
}

// Eraser is a sink on every node that can delete what ordinary deletions do not reach, such as the record of alerts.
type Eraser interface {
	// Erase is called repeatedly with all tombstones, oldest first, once the sink has stored all output up to them.
	Erase([]Tombstone) error
}

// LeftoverLister is a sink that keeps tables which no longer run.
type LeftoverLister interface {
	// Leftovers returns the sorted names of the tables that no longer run but still have rows. It omits the tables from
	// which Erase deletes the rows that erased selects.
	Leftovers(running []Table, erased []engine.Selector) ([]string, error)
}
