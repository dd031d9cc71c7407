package deliver

import (
	"slices"

	"signalbox/engine/alert"
	"signalbox/sinks"
)

// overtake implements sinks.Overtake. The alerts are then ahead of the cursor, as they are while a table is held.
func (w *worker) overtake(after uint64, write func([]alert.Transition) error) error {
	if w.held[sinks.Alerts] != nil {
		return nil
	}
	waiting, upTo, err := w.outbox.Alerts(max(after, w.upTo(), w.ahead[sinks.Alerts]), ReadBytes)
	if err != nil || len(waiting) == 0 {
		return err
	}
	if err := write(waiting); err != nil {
		return err
	}
	if w.ahead == nil {
		w.ahead = map[string]uint64{}
	}
	w.ahead[sinks.Alerts] = upTo
	w.set(func(s *Status) { s.Rows += uint64(len(waiting)) })
	w.ackAhead([]sinks.Batch{{Index: upTo, Alerts: waiting}}, w.upTo())
	w.d.hurryAcks()
	return nil
}

// withoutOvertaken keeps the later parts of a halved write from showing an old state after a newer one.
func (w *worker) withoutOvertaken(batches []sinks.Batch) []sinks.Batch {
	if _, ok := w.sink.(sinks.Yielder); !ok {
		return batches
	}
	overtaken := func(b sinks.Batch) bool { return len(b.Alerts) > 0 && !b.Resent && w.stored(b) }
	return slices.DeleteFunc(slices.Clone(batches), overtaken)
}
