package mqtt

import (
	"context"
	"slices"
	"time"

	"signalbox/engine/alert"
	"signalbox/sinks"
)

// yieldEvery is how often a write of rows looks for waiting alerts and commands.
const yieldEvery = 100 * time.Millisecond

// SetOvertake implements sinks.Yielder.
func (s *Sink) SetOvertake(overtake sinks.Overtake) { s.Anew(func() { s.overtake = overtake }) }

// SetOvertakeCommands implements sinks.CommandYielder.
func (s *Sink) SetOvertakeCommands(overtake sinks.OvertakeCommands) {
	s.Anew(func() { s.overtakeCommands = overtake })
}

func hasCommands(group []sinks.Batch) bool {
	return slices.ContainsFunc(group, func(b sinks.Batch) bool { return b.Table.Destinations.IsCommand() })
}

// commandsFirst moves the groups with commands ahead of other rows, but not of those of their own tables.
func commandsFirst(groups [][]sinks.Batch) [][]sinks.Batch {
	var urgent, others [][]sinks.Batch
	isBehind := map[string]bool{} // by table
	for _, group := range groups {
		waits := slices.ContainsFunc(group, func(b sinks.Batch) bool { return isBehind[b.Table.Name] })
		if group[0].Table.Name == sinks.Alerts || (hasCommands(group) && !waits) {
			urgent = append(urgent, group)
			continue
		}

		others = append(others, group)
		for i := range group {
			isBehind[group[i].Table.Name] = true
		}
	}
	return append(urgent, others...)
}

// yield publishes the alerts and the commands that wait behind the current write.
func (s *Sink) yield(ctx context.Context) error {
	if s.overtake == nil || time.Since(s.yielded) < yieldEvery {
		return nil
	}

	defer func() { s.yielded = time.Now() }()
	if err := s.yieldToAlerts(ctx); err != nil || !s.yieldsToCommands || s.overtakeCommands == nil {
		return err
	}

	// Commands yield only to alerts.
	s.yieldsToCommands = false
	defer func() { s.yieldsToCommands = true }()
	return s.overtakeCommands(func(batches []sinks.Batch) error { return s.writeCommands(ctx, batches) })
}

// writeCommands publishes batches in the middle of a Write, which reports their refusals with its own.
func (s *Sink) writeCommands(ctx context.Context, batches []sinks.Batch) error {
	for _, group := range s.topics.ByDestination(batches) {
		if err := s.writeGroup(ctx, group); err != nil {
			return s.attributeToTable(ctx, group[0].Table.Name, err)
		}
	}

	for _, own := range sinks.ByTable(batches) {
		s.forgetAcked(own[0].Table.Name)
	}
	return nil
}

func (s *Sink) yieldToAlerts(ctx context.Context) error {
	return s.overtake(s.alertIndex, func(waiting []alert.Transition) error {
		list, err := s.messages([]sinks.Batch{{Alerts: waiting}})
		if err != nil {
			return err
		}
		err = s.deliver(ctx, list)
		// After a failure, a Write may publish an older state. These messages must then be sent again to replace it.
		for i := range list {
			delete(s.acked, list[i].key())
		}
		return err
	})
}
