package fsm

import (
	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
)

// A table over the current rows of other tables needs no job: the engine recomputes it in the entry of an edit or a
// forget. An endpoint sink must not treat the recomputed rows as live ones, so this file marks them in the outbox. It
// cannot mark all output of such an entry. The entry has no readings, but time passes in it, so windows close and
// revisions become due. Those rows are live, and marking them would lose them.

// markEdited marks the tables that the engine recomputes in the entry that commits a plan.
func (s *state) markEdited(p *engine.Plan) {
	for _, step := range p.Steps {
		r := p.Next.Find(step.Name)
		if step.Effect == ddl.Unchanged || step.Kind != ddl.KindStreaming || r == nil {
			continue
		}

		if p.Next.EditRecomputesForEndpoint(r) {
			s.outbox.MarkRecomputed(r.Name, false)
		}

		// The plan lists the readers of an edited table as unchanged. Only those that send commands are marked, because
		// a withheld command is reported as unsent.
		for _, reader := range s.engine.RecomputedReaders(r.Name) {
			if p.Next.Find(reader).Destinations.IsEndpointCommand() {
				s.outbox.MarkRecomputed(reader, false)
			}
		}
	}
}

// markRefilled marks the command tables whose rows change because an edit has replaced aggregates, so that those rows
// are not sent as live commands. A table in append mode emits only the windows that close in that entry, and those are
// live.
func (s *state) markRefilled(p *engine.Plan, refilled []string) {
	for _, edited := range refilled {
		if p.Next.Find(edited).Changelog != plan.Upsert {
			continue
		}

		for _, name := range append(p.Next.Readers(edited), edited) {
			r := p.Next.Find(name)
			isCommand := r.Destinations.IsCommand() || r.Destinations.IsEndpointCommand()
			if isCommand && r.Changelog == plan.Upsert {
				s.outbox.MarkRefilled(r.Name)
			}
		}
	}
}

// noteCauseForEndpoints records whether a job is a forget or a repair. It is called in each entry in which the job has
// output. That includes the entry that commits its pass, which can delete rows.
func (m *Machine) noteCauseForEndpoints(id uint64) {
	m.forgetting = m.st.causedBy(id, job.Forget)
	m.repairing = m.st.causedBy(id, job.Repair)
}

// enableCorrections must follow each change of the feature level, and a restore.
func (s *state) enableCorrections() {
	if s.features().Has(feature.EndpointCorrections) {
		s.outbox.EnableCorrections()
	}
}

// markCorrectedStep marks the rows of a step for the endpoints that take JSON. They get all that a repair or a forget
// changes. The owner of an import or a refresh selects their rows, and the owner of a repair selects its events.
func (s *state) markCorrectedStep(step *job.Step) {
	if step.Op != job.OpRevisions && !s.causedBy(step.ID, job.Repair, job.Forget) {
		return
	}
	for _, j := range s.jobs.List() {
		if j.ID != step.ID {
			continue
		}

		s.outbox.MarkCorrected(j.Names()...)
		if step.Op == job.OpRevisions && s.causedBy(j.ID, job.Repair) {
			s.outbox.MarkEvents(j.Names()...)
		}
	}
}

// markCorrectedCommit marks the deletions with which a pass is committed for the endpoints that take JSON. It leaves
// out those whose rows an endpoint would not get back, or would get twice.
func (s *state) markCorrectedCommit(j *job.Job) {
	if s.causedBy(j.ID, job.Backfill) || (!j.RowsOnly && j.DeletesRemainingRows()) {
		return
	}
	for _, t := range j.Tables {
		if t.Retimed == nil || s.causedBy(j.ID, job.Repair, job.Forget) {
			s.outbox.MarkCorrected(t.Table)
		}
	}

	// An event cannot be retracted, so its deletion leaves no gap to fill.
	if j.ChangedOnly && s.causedBy(j.ID, job.Repair) {
		s.outbox.MarkEvents(j.Names()...)
	}
}

// markForgotten marks the tables that the purge of a device from a stream may recompute. It must be called before the
// purge.
func (s *state) markForgotten(stream string) {
	for _, table := range s.engine.RecomputedReaders(stream) {
		s.outbox.MarkRecomputed(table, true)
	}
}
