package fsm

import (
	"slices"

	"signalbox/core/internal/fleet"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/ddl"
)

// resent adapts a batch that an agent first sent in an earlier epoch, as it does after a restore. The body is
// immutable, so its lane and frontiers describe the moment when it was sealed. Now it is backlog, newer readings may
// have overtaken it, and it certifies nothing while older batches are missing.
func (s *state) resent(a *agent, first wire.Name, body *wire.Batch) {
	if first.Epoch == 0 || !engine.FeatureRestoreAsOutage.At(s.level) {
		return
	}
	body.Lane = wire.Backlog
	inOrder := slices.ContainsFunc(a.had.Spans, func(x wire.Span) bool {
		return x.Epoch == first.Epoch && x.From == 1 && x.To >= first.Seq
	})
	for i := range body.Frontiers {
		f := &body.Frontiers[i]
		if !inOrder {
			f.LowWater = 1
		}
		for _, known := range a.fronts {
			if s.streams[known.stream].name == f.Stream {
				f.MaxTime = max(f.MaxTime, known.max)
			}
		}
	}
}

// noteRestore records what agents ran according to the data from which this cluster has just been made.
func (s *state) noteRestore() {
	if !engine.FeatureRestoreAsOutage.At(s.level) {
		return
	}
	s.outbox.NoteRestore(s.timeBefore, s.time)
	var running []fleet.Running
	for _, a := range s.order {
		if a.report == nil || !a.report.Managed {
			continue
		}
		r := fleet.Running{Agent: a.name}
		for part, rollout := range a.report.Rollouts {
			r.Versions[part] = rollout.Effective
		}
		running = append(running, r)
	}
	s.restore = s.restore.Begin(running)
}

// confirm ends the protection of the versions that a change which was just committed speaks about.
func (s *state) confirm(c *ddl.Change) {
	if s.restore.Active() {
		s.restore = s.restore.Applied(c).Changed(s.desired, fleet.Capture(s.engine))
	}
}

// Confirms reports whether a change matters to agents after a restore, even if it changes no declaration.
func (m *Machine) Confirms(c *ddl.Change) bool { return m.Desired().Restore.Awaits(c) }

// keptAfterRestore is the error of a rollout that waits for an operator.
const keptAfterRestore = "kept, because it is newer than the backup from which the core was restored: " +
	"apply your current files"
