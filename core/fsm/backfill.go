package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

// A streaming table that is new, or that cannot continue with its state, is backfilled in three steps:
//
//  1. A mark is put in the log. From then on, every node records its engine's input. That record is the tail.
//  2. One node runs the table in a separate engine (a branch) over its history up to the mark, and uploads the state.
//  3. The change restores the branch, runs it over the tail, and gives its state to the table. Every node does this
//     in the same way, within one entry.
//
// A pass (job.Pass) is one such replay of history within a job. Result rows that do not fit in the branch's memory
// travel as pieces (job.Pieces), which are encoded chunks of rows.

// Learn is the backfilled state of the streaming tables of a change.
type Learn struct {
	Tables []string
	Mark   []byte // the MarkItem up to which State goes; from feature.RecomputeJobs on, the job has the mark
	State  Upload // a snapshot of the branch
	Anew   bool   // the tables are declared as before, and their previous state is discarded
	Rows   Upload // older result rows, as AppendPieces writes them; without parts there are none
}

// MarkItem starts recording the engine's input. The next MarkItem ends the recording, and a change that names this mark
// is then refused.
func MarkItem(mark []byte) Item { return Item{Kind: ItemMark, Data: mark} }

// Fields implements wire.Record.
func (l *Learn) Fields(f *wire.Fields) {
	f.Strings(&l.Tables)
	f.Bytes(&l.Mark)
	f.Bool(&l.Anew)
	l.State.Fields(f)
	l.Rows.Fields(f)
}

// caughtUp is an uploaded branch that has run over the tail.
type caughtUp struct {
	*engine.Engine
	pass  *job.Pass
	older job.Pieces // rows that have left its memory, and deletions of rows that may have left it before

	atMark map[string]engine.Changes // see job.Set.ComparedRows
}

// holdDeletions takes the result of running the branch, and adds the deleted rows of the pass's tables to b.older. It
// returns err.
func (b *caughtUp) holdDeletions(out *engine.Output, err error) error {
	for i := 0; err == nil && i < len(out.Changes); i++ {
		if c := out.Changes[i]; b.pass.Table(c.Table) != nil && slices.Contains(c.Deleted, true) {
			c = c.Filter(c.IsDeleted)
			b.older.Full = job.AppendPieces(b.older.All(), &c)
		}
	}
	return err
}

// catchUp restores an uploaded branch and runs it over the tail. It skips the tail's row changes of the polled tables,
// because they are for the old columns.
func (m *Machine) catchUp(l *Learn, j *job.Job, polled []string) (*caughtUp, error) {
	s := m.st
	b := &caughtUp{pass: &j.Pass}

	stored, err := s.jobs.InputTail(j)
	if err != nil {
		return nil, err
	}
	tail, err := s.jobs.TakeTail(j, l.Mark)
	if err != nil {
		return nil, err
	}

	parts, err := s.takeUpload(l.State)
	if err == nil && l.Rows.Parts > 0 {
		b.older.Full, err = s.takeUpload(l.Rows)
	}
	if err != nil {
		return nil, err
	}

	// The branch runs without this node's system tables and history. The result rows that it evicts are collected for
	// the sinks.
	opt := m.opts.Engine
	opt.System = nil
	opt.MaxKeys = m.limitsOf(s).MaxKeys
	opt.Past = nil
	opt.Readings = nil
	opt.Evicted = func(table string, rows *column.Batch, ids []engine.RowID, revisions []uint32) {
		b.older.AddEvicted(engine.Changes{Table: table, Rows: rows, IDs: ids, Revisions: revisions})
	}
	if b.Engine, err = engine.Restore(bytes.NewReader(bytes.Join(parts, nil)), opt); err != nil {
		return nil, err
	}
	b.ShareJoins(s.engine)
	b.atMark = s.jobs.ComparedRows(j.ID, b.Engine)

	// A job that computes its tables from stored result rows catches up with those rows instead of the readings.
	if j.FromStored {
		if stored.Rows != nil {
			_, err = b.Apply(&engine.Input{Index: s.index, Time: s.time, Clock: s.tick, Stored: &stored})
		}
		return b, onNewestReadings(err)
	}

	rowsUpTo, err := followRows(b.Engine, tail, slices.Concat(j.Fixed, polled))
	if err != nil {
		return nil, err
	}
	err = tail.Entries(history.Ask{Streams: b.Streams()}, func(in *engine.Input) error {
		if err := rowsUpTo(in.Index); err != nil {
			return err
		}
		return b.holdDeletions(b.Apply(in))
	})
	return b, onNewestReadings(err)
}

func onNewestReadings(err error) error {
	if err != nil {
		return fmt.Errorf("the new tables on the newest readings: %w", err)
	}
	return nil
}

// takeRefilled removes from a pass the tables that keep their state and take only their new aggregates from the branch.
// It returns their names. They emit their changed rows themselves, so the job has nothing to write for them.
func (s *state) takeRefilled(j *job.Job, l *Learn) (refilled []string) {
	if !s.features().Has(feature.RecomputedAggregates) {
		return nil
	}
	j.Tables = slices.DeleteFunc(slices.Clone(j.Tables), func(t job.Table) bool {
		keepsState := !slices.Contains(l.Tables, t.Table)
		if keepsState {
			refilled = append(refilled, t.Table)
		}
		return keepsState
	})
	return refilled
}

// installBackfill gives the tables of a plan their recomputed state. At feature level 2, j is empty.
func (m *Machine) installBackfill(p *engine.Plan, l *Learn, j *job.Job, refilled []string) (*caughtUp, error) {
	// A repair that has replayed no readings relies on seeds, but an input may have evicted rows since it was planned.
	if j.Request.Cause == job.Repair && j.Read.Empty() && !p.SeedsSuffice(l.Tables) {
		return nil, ddl.ErrOutdated
	}

	b, err := m.catchUp(l, j, p.Polled)
	if err == nil && len(j.Tables)+len(refilled) > 0 {
		err = onNewestReadings(cmp.Or(b.holdDeletions(p.Seed(b.Engine, l.Tables)), b.Exhausted()))
	}
	if err == nil {
		err = cmp.Or(p.Learn(b.Engine, l.Tables), p.Refill(b.Engine, refilled))
	}

	if err == nil && len(l.Tables) == 0 { // a pass without tables would mistake these rows for those of a forget
		b.older = job.Pieces{}
	}
	if err == nil && !j.Legacy() && j.Request.Cause != job.Backfill {
		p.Resume()
	}
	return b, err
}
