package job

import (
	"slices"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

const (
	// MaxJobs is how many jobs run at once. Each may keep a tail.
	MaxJobs = 4
	// maxCanceled is how many canceled jobs are remembered, so that their owners do not start them again.
	maxCanceled = 16
)

// ErrNotOwner is the error for a step from a node whose job has ended or has another owner.
var ErrNotOwner = errcode.Errorf(errcode.Conflict, "the backfill or forget has ended, or another node continues it")

// Set holds the jobs of a cluster.
type Set struct {
	jobs []*Job
	// canceled lists the IDs of the most recently canceled jobs.
	canceled []uint64
	// marked is the tail of feature levels 2 and 3. See legacy.go.
	marked *Tail
	// out holds the rows that jobs add to the output of the current entry, until Output returns them.
	out []engine.Changes
	// repaired holds those of them that a repair has found to be new or changed.
	repaired []engine.Changes
}

// Entry is the log entry that is being applied.
type Entry struct {
	Index  uint64
	Time   int64
	Engine *engine.Engine
}

// List returns copies of the jobs, oldest first.
func (s *Set) List() (out []Job) {
	for _, j := range s.jobs {
		listed := *j
		listed.compared = slices.Clone(j.compared)
		out = append(out, listed)
	}
	return out
}

// Canceled reports whether a user has recently canceled a job.
func (s *Set) Canceled(id uint64) bool { return slices.Contains(s.canceled, id) }

func (s *Set) find(id uint64) *Job {
	if i := slices.IndexFunc(s.jobs, func(j *Job) bool { return j.ID == id }); i >= 0 {
		return s.jobs[i]
	}
	return nil
}

// Begin adds a job, and ends the jobs that it displaces. It returns ddl.ErrOutdated if the job has to wait.
func (s *Set) Begin(e Entry, j Job) error {
	if len(s.jobs) >= MaxJobs || slices.ContainsFunc(s.jobs, func(old *Job) bool { return old.Delays(&j) }) {
		return ddl.ErrOutdated
	}

	for _, old := range slices.Clone(s.jobs) {
		if old.conflicts(&j) {
			s.end(old)
		}
	}

	j.ID = e.Index
	j.Beat = e.Index
	if !j.Legacy() {
		j.Began = e.Time
	}
	j.enter(Computing)

	// A forget takes effect at once. Its first pass has no tables, and deletes stored rows by key.
	if j.Request.Cause == Forget {
		j.Changed = true
		j.commit(e, Pass{Sorted: engine.Never()})
		s.marked = nil // that tail may have readings of the device
	}

	// Release earlier claims on backlogs. A repair or refresh then claims the backlogs in its range.
	e.Engine.Claim(j.Reads, engine.Never())
	if j.Request.Cause == Repair || j.Request.Cause == Refresh {
		e.Engine.Claim(j.Writes, j.Request.Range)
	}

	s.jobs = append(s.jobs, &j)
	return nil
}

// end removes a job, and with it its tail and its held rows. Every job ends here.
func (s *Set) end(j *Job) { s.jobs = slices.DeleteFunc(s.jobs, func(x *Job) bool { return x == j }) }

// enter changes the phase, and releases what the new phase does not need.
func (j *Job) enter(phase Phase) {
	j.Phase = phase
	j.tail = nil
	if phase < Writing {
		j.Pass = Pass{}
		j.held = nil
		j.revised = nil
		j.isRevised = nil
	}
}

// commit makes p the job's current pass, and enters the phase Writing.
func (j *Job) commit(e Entry, p Pass) {
	j.enter(Writing)
	j.Pass = p
	j.Index = e.Index
	j.Beat = e.Index

	for _, t := range p.Tables {
		if t.Retimed != nil {
			e.Engine.Retimed(t.Table, t.Retimed.From)
			j.Changed = true
		}
	}
}

// Admit checks whether the jobs allow the change p. c carries the pass that comes with the change, and is a zero Job if
// there is none.
func (s *Set) Admit(c *Job, p *ddl.Plan) error {
	own := s.find(c.ID)
	switch {
	case c.ID != 0 && (own == nil || own.Owner != c.Owner): // the job has ended, or was taken over
		return ErrNotOwner
	case c.Legacy() && len(c.Tables) > 0 && own == nil && len(s.jobs) > 0: // a legacy job excludes all others
		return ddl.ErrOutdated
	case !c.Legacy() && (own == nil || own.Phase >= Writing): // the job has ended, or has a committed pass already
		return ErrNotOwner
	case !c.Legacy() && c.Mark != 0 && (own.Phase != CatchingUp || own.Mark != c.Mark):
		return ddl.ErrOutdated // the tail of that mark was dropped
	}

	for _, j := range s.jobs {
		if (j != own || j.Legacy()) && j.Blocks(p) {
			return ddl.ErrOutdated
		}
	}
	return nil
}

// CommitState commits a pass that replaces state. It splices the recomputed tables of the committed change p, and holds
// their rows for the job to send to the sinks. older has the rows that left memory while the branch caught up, and
// atMark is the result of ComparedRows from before that.
func (s *Set) CommitState(e Entry, c Job, p *engine.Plan, branch *engine.Engine, older [][]byte,
	atMark map[string]engine.Changes) {
	j := s.committing(e, &c)
	j.commit(e, c.Pass)
	j.Changed = true

	j.held = older
	for i := range j.Tables {
		recomputed, deleted := p.Splice(branch, &j.Tables[i].Backfill)
		j.held = AppendPieces(j.held, &recomputed)
		j.observeNew(&j.Tables[i], atMark[j.Tables[i].Table])
		// A ChangedOnly pass with evicted rows omits these deletions, because some of the rows have only left memory.
		if !j.ChangedOnly || !j.Tables[i].Evicted {
			s.out = append(s.out, j.markUnchanged(deleted))
		}
	}

	if j.Request.Cause != Backfill || feature.At(e.Engine.Level()).Has(feature.RetiredInBackfills) {
		e.Engine.KeepRetired(j.Names())
	}
}

// NoteRenumbered records the result of ddl.Plan.Renumbered for a backfill that has just been committed.
func (s *Set) NoteRenumbered(id uint64, tables []string) {
	if j := s.find(id); j != nil {
		j.renumbered = tables
	}
}

// Renumbered returns what NoteRenumbered has recorded for a job.
func (s *Set) Renumbered(id uint64) []string {
	if j := s.find(id); j != nil {
		return j.renumbered
	}
	return nil
}

// CommitRows commits a RowsOnly pass. branch has the windows to graft, and is nil if there are none.
func (s *Set) CommitRows(e Entry, c Job, branch *engine.Engine) {
	c.RowsOnly = true
	c.Mark = e.Index
	if c.Legacy() {
		c.Ordered = e.Index
	}

	j := s.committing(e, &c)
	j.commit(e, c.Pass)

	for _, t := range j.Tables {
		if branch != nil && !t.Graft.Empty() {
			e.Engine.Graft(branch, t.Table, t.Graft, j.Groups)
			if t.Spared != nil {
				e.Engine.GraftPartitions(branch, j.Read.Start(), t.Table, j.Groups, t.Spared)
			}
			j.Changed = true
		}
		if t.Retimed != nil {
			s.deleteFromMemory(e, &t)
		}
	}
}

// deleteFromMemory deletes the stale rows that are in memory. The owner may not find them, because results.db may have
// set them aside with its former time column.
func (s *Set) deleteFromMemory(e Entry, t *Table) {
	rows := e.Engine.Results(t.Table)
	stale := t.Stale().Covers(rows.Rows)
	spared := t.Spared.Selects(rows.Rows, t.Column)
	rows = rows.Filter(func(i int) bool { return stale(i) && !spared(i) })
	rows.Deleted = slices.Repeat([]bool{true}, rows.Rows.Len)
	e.Engine.Rewrite(rows)
	s.out = append(s.out, rows)
}

// Declared tells the jobs about a committed change. own is the ID of the job that made the change, or 0.
func (s *Set) Declared(p *engine.Plan, own uint64) {
	dropped := func(name string) bool { return p.Next.Find(name) == nil }
	redeclared := func(name string) bool { return p.Was.Find(name) != p.Next.Find(name) }

	for _, j := range slices.Clone(s.jobs) {
		switch outdated := slices.ContainsFunc(j.Reads, redeclared); {
		case j.ID == own:
		case (j.Tentative() || j.Yields()) && outdated:
			s.end(j)
		case j.Phase == CatchingUp && (outdated || slices.ContainsFunc(j.Reads, p.Brings)):
			// A tail records only row changes of static tables, so the job must catch up again.
			j.enter(Computing)
		case len(j.Tables) > 0:
			j.Tables = slices.DeleteFunc(slices.Clone(j.Tables), func(t Table) bool { return dropped(t.Table) })
			if len(j.Tables) == 0 {
				s.endPass(j)
			}
		}
	}
}

// endPass returns a job to Computing for its next pass. A legacy job has only one pass, and ends.
func (s *Set) endPass(j *Job) {
	j.enter(Computing)
	j.Changed = true
	j.compared = nil
	if j.Legacy() {
		s.end(j)
	}
}

// Output tells the jobs which rows live readings have changed in an entry. It returns the rows that the jobs emit
// before those.
func (s *Set) Output(live []engine.Changes) []engine.Changes {
	for _, j := range s.jobs {
		j.observe(live)
		j.observeOld(live)
		j.recordInput(live)
	}
	out := s.out
	s.out = nil
	s.repaired = nil
	return out
}

// Repaired returns the rows that repairs have changed in the current entry. It must be called before Output.
func (s *Set) Repaired() []engine.Changes { return s.repaired }
