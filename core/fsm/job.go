package fsm

import (
	"math"
	"slices"
	"strings"

	"signalbox/core/outbox"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/errcode"
)

// Job is the work that remains after a backfill or a forget has taken effect in memory: rewriting the rows in the
// sinks, which may be far too many for one log entry. One node sends them through the log, piece by piece. The job is
// replicated, so that another node can repeat it if that one fails. A cluster has one job at a time (feature level 3).
type Job struct {
	Index uint64 // of the entry that began it
	Owner string // the node that works on it
	Beat  uint64 // the last entry from the owner

	// A job without Tables completes the tombstone with the same Index.
	Tables   []JobTable
	Mark     uint64   // the entry up to which history was replayed
	From     int64    // see engine.BranchOptions
	Fixed    []string // static tables that got their rows with the change, and count with these throughout
	Ordered  uint64   // up to this entry the readings are replayed in event-time order
	RowsOnly bool     // see Refresh: the job corrects the rows in memory too
	Flushing bool     // only the held rows are left

	held    [][]byte       // pieces with the recomputed rows that were in memory; the newest rows go out last
	revised []engine.RowID // rows that live readings have changed since: the job must not overwrite them
	isNewer map[engine.RowID]bool
}

// JobTable is a table that is being backfilled.
type JobTable struct {
	engine.Backfill
	Evicted bool // it had more rows than fit in memory: a second replay has to produce them
	Existed bool // its rows replace others
}

// Fields implements wire.Record.
func (j *Job) Fields(f *wire.Fields) {
	wire.Uint(f, &j.Index, &j.Beat, &j.Mark, &j.Ordered)
	f.Bool(&j.RowsOnly)
	f.String(&j.Owner)
	f.Int(&j.From)
	f.Strings(&j.Fixed)
	f.Bool(&j.Flushing)
	wire.List(f, &j.Tables, math.MaxInt, "tables", func(t *JobTable) {
		f.String(&t.Table, &t.Column)
		f.Int(&t.Since, &t.From, &t.To, &t.AddBefore)
		f.Bool(&t.Overlay)
		f.Bool(&t.Evicted)
		f.Bool(&t.Existed)
	})
	wire.List(f, &j.held, math.MaxInt, "pieces", f.Bytes)
	wire.List(f, &j.revised, math.MaxInt, "rows", func(id *engine.RowID) { f.Fixed(id[:]) })
}

// Table finds a table of the job; nil = it has none of that name.
func (j *Job) Table(name string) *JobTable {
	if i := slices.IndexFunc(j.Tables, func(t JobTable) bool { return strings.EqualFold(t.Table, name) }); i >= 0 {
		return &j.Tables[i]
	}
	return nil
}

// Blocks reports whether a change has to wait for the job. Dropping a table never does.
func (j *Job) Blocks(steps []ddl.Step) bool {
	return slices.ContainsFunc(steps, func(s ddl.Step) bool {
		edits := s.Effect != ddl.Unchanged && s.Effect != ddl.IsDropped
		return edits && s.Kind == ddl.KindStreaming && j.Table(s.Name) != nil
	})
}

// Held returns the ids of the rows of a table that the state machine will emit itself.
func (j *Job) Held(table string) (map[engine.RowID]bool, error) {
	ids := map[engine.RowID]bool{}
	for _, piece := range j.held {
		c, err := readPiece(piece)
		if err != nil {
			return nil, err
		}
		for i := 0; c.Table == table && i < len(c.IDs); i++ {
			ids[c.IDs[i]] = true
		}
	}
	return ids, nil
}

// Job returns the job in progress; its Index is 0 if there is none.
func (m *Machine) Job() Job {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.job
}

// Delivered reports whether the sinks that the leader writes have the output up to an entry.
func (m *Machine) Delivered(index uint64) bool {
	ob := m.Outbox()
	index = min(index, ob.Stats().Newest)
	return !slices.ContainsFunc(ob.Cursors(), func(c outbox.Cursor) bool {
		external := !strings.Contains(c.Name, "@") && !strings.HasPrefix(c.Name, outbox.ReceiverCursor(""))
		return external && c.UpTo < index
	})
}

// jobStep is the content of an ItemJob.
type jobStep struct {
	index, beat uint64
	owner       string
	flush       bool
	piece       []byte
}

// Fields implements wire.Record.
func (s *jobStep) Fields(f *wire.Fields) {
	wire.Uint(f, &s.index, &s.beat)
	f.String(&s.owner)
	f.Bool(&s.flush)
	f.Rest(&s.piece)
}

// ClaimItem says that a node works on the job. Another node than the owner gets it only if Beat is still current.
func (j *Job) ClaimItem(node string) Item {
	return record(ItemJob, &jobStep{index: j.Index, beat: j.Beat, owner: node})
}

// FlushItem emits the next held piece, and ends the job after the last.
func (j *Job) FlushItem() Item {
	return record(ItemJob, &jobStep{index: j.Index, owner: j.Owner, flush: true})
}

// RowItems send rows to the sinks, about MaxChunkBytes with each item.
func (j *Job) RowItems(c engine.Changes) (items []Item) {
	pieces := AppendPieces(nil, &c)
	if half := c.Rows.Len / 2; half > 0 && slices.ContainsFunc(pieces, func(p []byte) bool { return len(p) > MaxChunkBytes }) {
		first, second := c.Filter(func(i int) bool { return i < half }), c.Filter(func(i int) bool { return i >= half })
		return append(j.RowItems(first), j.RowItems(second)...)
	}
	for _, piece := range pieces {
		items = append(items, record(ItemJob, &jobStep{index: j.Index, owner: j.Owner, piece: piece}))
	}
	return items
}

var errNotOwner = errcode.Errorf(errcode.Conflict, "the backfill or forget has ended, or another node continues it")

func (m *Machine) jobStep(d []byte) error {
	var step jobStep
	if err := wire.ReadRecord(d, "job item", &step); err != nil {
		return err
	}
	j := &m.st.job
	if j.Index == 0 || step.index != j.Index || step.owner != j.Owner && step.beat != j.Beat {
		return errNotOwner
	}
	j.Owner, j.Beat, j.Flushing = step.owner, m.st.index, j.Flushing || step.flush
	if step.flush && len(j.held) > 0 {
		step.piece, j.held = j.held[0], j.held[1:]
	}
	err := m.emitPiece(step.piece)
	if step.flush && len(j.held) == 0 {
		*j = Job{}
	}
	return err
}

// emitPiece passes rows of the job on to the sinks, except those that live readings have superseded.
func (m *Machine) emitPiece(piece []byte) error {
	if len(piece) == 0 {
		return nil
	}
	c, err := readPiece(piece)
	if err != nil {
		return err
	}
	s, table := m.st, m.st.job.Table(c.Table)
	if len(s.job.Tables) == 0 {
		table = &JobTable{} // deletions for a tombstone
	}
	if schema := s.engine.Schema(c.Table); table == nil || schema == nil {
		return nil // dropped meanwhile
	} else if !sameFields(schema, c.Rows.Schema) && !s.job.Flushing {
		return ddl.ErrOutdated
	}
	covered, protected, newer := table.Covers(c.Rows), table.Protects(c.Rows), s.job.newer()
	c = c.Filter(func(i int) bool {
		if protected(i) && s.engine.InMemory(c.Table, c.IDs[i]) {
			return false
		}
		if c.Deleted[i] && !s.job.RowsOnly {
			return covered(i) && !s.engine.InMemory(c.Table, c.IDs[i])
		}
		return covered(i) && !newer[c.IDs[i]]
	})
	for i := 0; table.Existed && i < len(c.Revisions); i++ {
		c.Revisions[i] = max(c.Revisions[i], 2) // sinks may skip the NULLs of a first revision
	}
	if s.job.RowsOnly {
		s.engine.Rewrite(c)
	}
	m.rewritten = append(m.rewritten, c)
	return nil
}

func (j *Job) newer() map[engine.RowID]bool {
	if j.isNewer == nil {
		j.isNewer = map[engine.RowID]bool{}
		for _, id := range j.revised {
			j.isNewer[id] = true
		}
	}
	return j.isNewer
}

// observe notes the rows of the job's tables that an entry has revised or deleted.
func (j *Job) observe(changes []engine.Changes) {
	for i := range changes {
		c := &changes[i]
		if j.Table(c.Table) == nil {
			continue
		}
		for row, id := range c.IDs {
			if (c.Revisions[row] > 1 || c.IsDeleted(row)) && !j.newer()[id] {
				j.isNewer[id], j.revised = true, append(j.revised, id)
			}
		}
	}
}

// admit checks a change against the job in progress. Only the backfill that completes a forget may replace it.
func (j *Job) admit(c *Change, steps []ddl.Step) error {
	backfills := len(c.Job.Tables) > 0
	switch {
	case c.Job.Index != 0 && (c.Job.Index != j.Index || c.Job.Owner != j.Owner):
		return errNotOwner
	case backfills && c.Job.Index != j.Index, j.Blocks(steps):
		return ddl.ErrOutdated
	}
	return nil
}

// beginJob splices the recomputed tables of a committed change, and leaves the rows for the sinks to a job.
func (m *Machine) beginJob(p *engine.Plan, branch *engine.Engine, j Job) {
	j.Index, j.Beat, j.held = m.st.index, m.st.index, m.evicted.All()
	m.evicted = Pieces{}
	for i := range j.Tables {
		recomputed, deleted := p.Splice(branch, &j.Tables[i].Backfill)
		j.held, m.rewritten = AppendPieces(j.held, &recomputed), append(m.rewritten, deleted)
	}
	m.st.job = j
}

// pruneJob takes dropped tables out of the job.
func (s *state) pruneJob() {
	if len(s.job.Tables) == 0 {
		return
	}
	dropped := func(t JobTable) bool { return s.engine.Schema(t.Table) == nil }
	if s.job.Tables = slices.DeleteFunc(slices.Clone(s.job.Tables), dropped); len(s.job.Tables) == 0 {
		s.job = Job{}
	}
}
