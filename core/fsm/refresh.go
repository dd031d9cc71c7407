package fsm

import (
	"signalbox/core/fsm/job"
	"signalbox/edge/wire"
	"signalbox/engine/ddl"
)

// Refresh commits a pass that recomputes a range of rows of running tables (feature level 3).
type Refresh struct {
	Base     uint64   // the version of the declarations that the pass was planned on
	Tables   []string // all requested tables, including those that the job leaves out
	From, To int64    // see engine.Plan.Refresh
	Job      job.Job
	// Graft is the uploaded state for the windows of the range, from feature.RecomputeJobs on. Without parts there is
	// none.
	Graft Upload
}

// Fields implements wire.Record.
func (r *Refresh) Fields(f *wire.Fields) {
	wire.Uint(f, &r.Base)
	f.Strings(&r.Tables)
	f.Int(&r.From, &r.To)
	r.Job.Fields(f)
	if f.More(r.Graft.Parts > 0) {
		r.Graft.Fields(f)
	}
}

// RefreshItem encodes r. Its verdict is Outdated if the declarations have changed or, at feature level 3, while another
// job runs.
func RefreshItem(r Refresh) Item { return record(ItemRefresh, &r) }

func (m *Machine) refresh(d []byte) error {
	var r Refresh
	if err := wire.ReadRecord(d, "refresh item", &r); err != nil {
		return err
	}

	s, j := m.st, r.Job.Proposed()
	if s.entry().Current(r.Base) != nil || (j.Legacy() && len(s.jobs.List()) > 0) {
		return ddl.ErrOutdated
	}

	err := s.jobs.Admit(j, &ddl.Plan{})
	branch := &caughtUp{}
	if err == nil && r.Graft.Parts > 0 {
		branch, err = m.catchUp(&Learn{State: r.Graft}, j, nil)
	}
	if err != nil {
		return err
	}

	for _, table := range r.Tables {
		s.engine.Refreshed(table, r.From, r.To)
	}
	if len(j.Tables) > 0 {
		m.noteCauseForEndpoints(j.ID)
		s.markCorrectedCommit(j)
		s.jobs.CommitRows(s.entry(), *j, branch.Engine)
	}
	return nil
}
