package fsm

import (
	"signalbox/core/fsm/fleet"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

// noteRestore is called when the cluster has just been restored from a backup. It tells the outbox, and records which
// versions of their configuration and rules the managed agents ran according to the backup.
func (s *state) noteRestore() {
	if !s.features().Has(feature.RestoreAsOutage) {
		return
	}
	s.outbox.NoteRestore(s.timeBefore, s.time)

	var running []fleet.Running
	for a := range s.tracker.View(s.now()).Agents() {
		if a.Report == nil || !a.Report.Managed {
			continue
		}
		r := fleet.Running{Agent: a.Name}
		for part, rollout := range a.Report.Rollouts {
			r.Versions[part] = rollout.Effective
		}
		running = append(running, r)
	}
	s.restore = s.restore.Begin(running)
}

// confirmRollouts is called for a change that was just committed. After a restore, agents keep versions that are newer
// than the backup. This ends that protection for the versions that the change covers.
func (s *state) confirmRollouts(c *ddl.Change) {
	if s.restore.Active() {
		s.restore = s.restore.Applied(c).Changed(s.desired, fleet.Capture(s.engine))
	}
}

// Confirms reports whether a change matters to agents after a restore, even if it changes no declaration.
func (m *Machine) Confirms(c *ddl.Change) bool { return m.Desired().Restore.Awaits(c) }

// keptAfterRestore is the error of a rollout that waits for an operator.
const keptAfterRestore = "kept, because it is newer than the backup from which the core was restored: " +
	"apply your current files"
