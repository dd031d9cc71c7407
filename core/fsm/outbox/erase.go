package outbox

import (
	"math"
	"slices"

	"signalbox/engine/alert"
	"signalbox/sinks"
)

// EraseAlerts removes the transitions that a tombstone covers. It keeps those that end or erase an alert, in redacted
// form, because a reader may have been told that the alert fires.
//
// An error means that a spilled segment could not be read. The outbox then differs from those of other nodes.
func (o *Outbox) EraseAlerts(t *sinks.Tombstone) error {
	o.mu.Lock()
	defer o.mu.Unlock()

	for i := 0; i < len(o.alerts.segs); i++ {
		old := o.alerts.segs[i]
		whole := []chunk{old.chunk(0, old.size)}
		batches, err := whole[0].decode(nil, 0, math.MaxUint64, nil)
		release(whole)
		if err != nil {
			return err
		}

		var kept log // gets at most one segment
		changed := false
		for _, b := range batches {
			list, covered := withoutCovered(b, t)
			changed = changed || covered
			if len(list) > 0 {
				kept.append(b.Index, appendAlerts(nil, b.Time, list), math.MaxInt32)
			}
		}
		if !changed {
			continue
		}

		// Readers may still use the old segment, so replace it instead of changing its bytes.
		o.alerts.remove(i)
		o.alerts.segs = slices.Insert(o.alerts.segs, i, kept.segs...)
		o.alerts.bytes += kept.bytes
		if len(kept.segs) == 0 {
			i--
		}
		o.spill()
	}
	return nil
}

// withoutCovered returns what EraseAlerts keeps of a batch, and whether the tombstone covers any of its transitions.
func withoutCovered(b sinks.Batch, t *sinks.Tombstone) (kept []alert.Transition, covered bool) {
	for _, a := range b.Alerts {
		if !t.Covers(&a, b.Index) {
			kept = append(kept, a)
			continue
		}

		covered = true
		if ends := a.From.On() && !a.To.On() && !a.Historical; ends || a.Erases() {
			kept = append(kept, a.Redacted())
		}
	}
	return kept, covered
}
