package fsm

import (
	"fmt"
	"math"
	"slices"

	"signalbox/core/fsm/agents"
	"signalbox/core/fsm/job"
	"signalbox/core/fsm/outbox"
	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// Jobs lists the backfills, refreshes, forgets and imports in progress, oldest first.
func (m *Machine) Jobs() []job.Job {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.jobs.List()
}

// Backlog describes the late rows of a table that wait for a repair.
type Backlog struct {
	engine.Backlog
	Delivering bool // one of its agents is still sending old readings
}

// Backlogs lists the backlogs of all tables.
func (m *Machine) Backlogs() []Backlog {
	m.mu.Lock()
	defer m.mu.Unlock()
	delivers := func(name string) bool {
		a, known := m.st.tracker.Agent(m.st.now(), name)
		return known && a.State == agents.Backlog
	}
	return lists.Map(m.st.engine.Backlogs(), func(b engine.Backlog) Backlog {
		return Backlog{b, slices.ContainsFunc(b.Agents, delivers)}
	})
}

// Canceled reports whether a user has recently canceled a job.
func (m *Machine) Canceled(id uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.jobs.Canceled(id)
}

// Delivered reports whether the sinks that the leader writes have the output up to an entry.
func (m *Machine) Delivered(index uint64) bool {
	ob := m.Outbox()
	index = min(index, ob.Stats().Newest)
	return !slices.ContainsFunc(ob.Cursors(), func(c outbox.Cursor) bool {
		return c.OfLeader() && c.UpTo < index
	})
}

// noteJobs adds a note to a query's view for each table that is being recomputed.
func (s *state) noteJobs(v *engine.View) {
	for _, j := range s.jobs.List() {
		if j.Request.Cause == job.Backfill || j.Tentative() {
			continue
		}
		for _, table := range j.Request.Tables {
			v.Note(table, fmt.Sprintf("%s is being recomputed (%s, job %d); some rows may still have their old values",
				table, j.Request.Cause, j.ID))
		}
	}
}

// StepItem encodes a step of a job.
func StepItem(s *job.Step) Item { return record(ItemJob, s) }

func (s *state) entry() job.Entry { return job.Entry{Index: s.index, Time: s.time, Engine: s.engine} }

func (m *Machine) jobStep(d []byte) error {
	var step job.Step
	if err := wire.ReadRecord(d, "job item", &step); err != nil {
		return err
	}
	m.replacing = m.st.causedBy(step.ID, job.Import, job.Refresh)
	m.backfilling = m.st.causedBy(step.ID, job.Import, job.Backfill)
	m.noteCauseForEndpoints(step.ID)
	m.repairing = m.repairing && step.Op != job.OpKnownEvents // the endpoint lacks nothing, so there is no gap
	m.st.markCorrectedStep(&step)
	if m.st.causedBy(step.ID, job.Backfill) {
		m.backfillID = step.ID
		m.renumbered = m.st.jobs.Renumbered(step.ID)
	}
	return m.st.jobs.Apply(m.st.entry(), &step)
}

// causedBy reports whether the job with this ID is running and has one of the causes.
func (s *state) causedBy(id uint64, causes ...job.Cause) bool {
	return slices.ContainsFunc(s.jobs.List(), func(j job.Job) bool {
		return j.ID == id && slices.Contains(causes, j.Request.Cause)
	})
}

// keepForJobs adds the entry's input to the tails of the jobs (see backfill.go), and drops the uploads of jobs that
// have ended.
func (m *Machine) keepForJobs() {
	s := m.st
	logged := 0
	for i := range m.items {
		if !m.items[i].Control() {
			logged += len(m.items[i].Data)
		}
	}
	s.jobs.Record(&m.input, m.framesTo(len(m.input.Batches)), logged)
	s.uploads = slices.DeleteFunc(s.uploads, func(u upload) bool { return s.jobs.Orphaned(u.Table) })
}

// raiseJobs converts the state of jobs and imports for a new feature level. It must run before s.level changes.
func (s *state) raiseJobs(level int) {
	if feature.At(level).Has(feature.RecomputeJobs) && !s.features().Has(feature.RecomputeJobs) {
		s.imported = s.allImported()
		s.jobs.Unmark()
	}
}

// jobFields reads or writes the state of jobs in a snapshot, from feature.Jobs on.
func (s *meta) jobFields(f *wire.Fields) {
	s.jobs.Fields(f, s.level)
	if s.features().Has(feature.RecomputeJobs) {
		wire.List(f, (*[]job.Imported)(&s.imported), math.MaxInt, "imports", func(x *job.Imported) { x.Fields(f) })
		wire.List(f, &s.deleted, math.MaxInt, "tombstones", func(x *history.Forgotten) {
			deviceFields(f, x)
			rangeFields(f, x)
			wire.Uint(f, &x.UpTo)
			if s.features().Has(feature.CompletedReadings) {
				replacedFields(f, x)
			}
		})
	}
}
