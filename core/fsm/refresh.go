package fsm

import (
	"signalbox/edge/wire"
	"signalbox/engine/ddl"
)

// Refresh begins a job that recomputes rows of running tables and leaves their state alone (feature level 3).
type Refresh struct {
	Base     uint64   // version of the declarations that it was planned on
	Tables   []string // all that were asked for, also those that the job leaves out
	From, To int64    // see engine.Plan.Refresh
	Job      Job
}

// Fields implements wire.Record.
func (r *Refresh) Fields(f *wire.Fields) {
	wire.Uint(f, &r.Base)
	f.Strings(&r.Tables)
	f.Int(&r.From, &r.To)
	r.Job.Fields(f)
}

// RefreshItem encodes r. Its verdict is Outdated while another job runs.
func RefreshItem(r Refresh) Item { return record(ItemRefresh, &r) }

func (s *state) refresh(d []byte) error {
	var r Refresh
	if err := wire.ReadRecord(d, "refresh item", &r); err != nil {
		return err
	}
	if version, _ := s.engine.Lives(r.Base); version != r.Base || s.job.Index != 0 {
		return ddl.ErrOutdated
	}
	for _, table := range r.Tables {
		s.engine.Refreshed(table, r.From, r.To)
	}
	if j := r.Job; len(j.Tables) > 0 {
		j.Index, j.Beat, j.Mark, j.Ordered, j.RowsOnly = s.index, s.index, s.index, s.index, true
		s.job = j
	}
	return nil
}
