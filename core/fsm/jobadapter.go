package fsm

import (
	"slices"
	"strings"

	"signalbox/core/fsm/job"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
)

// This file keeps the Go API of release 0.3.0. The jobs themselves are in core/fsm/job.

// Job is a committed pass of a backfill, refresh, forget or import: its rows are being written to the sinks.
type Job struct {
	Index uint64 // the index of the entry that began the job
	Owner string // the node that works on the job
	Beat  uint64 // the index of the last entry from the owner

	// A job without Tables completes the tombstone with the same Index.
	Tables   []JobTable
	Mark     uint64   // the entry up to which history was replayed
	From     int64    // see engine.BranchOptions
	Fixed    []string // static tables that got their rows with the change; the whole replay uses those rows
	Ordered  uint64   // up to this entry the readings are replayed in event-time order
	RowsOnly bool     // see Refresh: the job corrects the rows in memory too
	Flushing bool     // only the held rows are left

	whole job.Job // the job that JobOf has wrapped
}

// JobTable is a table that is being backfilled.
type JobTable struct {
	engine.Backfill
	Evicted bool // it had more rows than fit in memory: a second replay has to produce them
	Existed bool // its rows replace others
}

// JobOf wraps a job for Change and Refresh.
func JobOf(j job.Job) Job {
	tables := lists.Map(j.Tables, func(t job.Table) JobTable { return JobTable{t.Backfill, t.Evicted, t.Existed} })
	return Job{Index: j.Index, Owner: j.Owner, Beat: j.Beat, Tables: tables, Mark: j.Mark, From: j.Read.From,
		Fixed: j.Fixed, Ordered: j.Ordered, RowsOnly: j.RowsOnly, Flushing: j.Phase == job.Flushing, whole: j}
}

// unwrap converts j to a job.Job. For a job of feature level 3, the pass is built from the exported fields.
func (j *Job) unwrap() *job.Job {
	x := j.whole
	x.Owner = j.Owner
	x.Beat = j.Beat
	if !x.Legacy() {
		return &x
	}

	x.Pass = job.Pass{Index: j.Index, Mark: j.Mark, Read: engine.Period{From: j.From}, Fixed: j.Fixed,
		Ordered: j.Ordered, RowsOnly: j.RowsOnly}
	for _, t := range j.Tables {
		x.Tables = append(x.Tables, job.Table{Backfill: t.Backfill, Evicted: t.Evicted, Existed: t.Existed})
	}
	if j.Flushing {
		x.Phase = job.Flushing
	}
	x.FromLevel3()
	return &x
}

// Job returns the oldest job that writes rows; its Index is 0 if there is none.
func (m *Machine) Job() Job {
	for _, j := range m.Jobs() {
		if j.Phase >= job.Writing {
			return JobOf(j)
		}
	}
	return Job{}
}

// Fields implements wire.Record.
func (j *Job) Fields(f *wire.Fields) {
	x := j.unwrap()
	x.Fields(f)
	*j = JobOf(*x)
}

// Table returns the job's table with this name, or nil.
func (j *Job) Table(name string) *JobTable {
	if i := slices.IndexFunc(j.Tables, func(t JobTable) bool { return strings.EqualFold(t.Table, name) }); i >= 0 {
		return &j.Tables[i]
	}
	return nil
}

// Blocks reports whether a change edits a table of the job, and so has to wait for it.
func (j *Job) Blocks(steps []ddl.Step) bool {
	return (&Job{Tables: j.Tables}).unwrap().Blocks(&ddl.Plan{Steps: steps})
}

// Held returns the ids of the rows of a table that the state machine will emit itself.
func (j *Job) Held(table string) (map[engine.RowID]bool, error) {
	rows, err := j.whole.Held(table)
	ids := map[engine.RowID]bool{}
	for _, id := range rows.IDs {
		ids[id] = true
	}
	return ids, err
}

// ClaimItem says that a node works on the job. A node other than the owner takes the job over only if Beat is still
// current.
func (j *Job) ClaimItem(node string) Item { return StepItem(j.unwrap().Claim(node)) }

// FlushItem emits the next held piece, and ends the pass after the last.
func (j *Job) FlushItem() Item { return StepItem(j.unwrap().Step(job.OpFlush)) }

// RowItems returns items that send rows to the sinks, about MaxChunkBytes in each.
func (j *Job) RowItems(c engine.Changes) []Item {
	return lists.Map(job.Split(c, MaxChunkBytes), func(piece []byte) Item {
		step := j.unwrap().Step(job.OpRows)
		step.Piece = piece
		return StepItem(step)
	})
}

// AppendPieces cuts rows into pieces that are passed on one after the other.
func AppendPieces(to [][]byte, c *engine.Changes) [][]byte { return job.AppendPieces(to, c) }

// Pieces collects result rows that leave the memory of an engine, as Options.Evicted gives them.
type Pieces struct {
	Full [][]byte
	rest job.Pieces
}

// Add takes rows.
func (p *Pieces) Add(table string, rows *column.Batch, ids []engine.RowID, revisions []uint32) {
	p.rest.Full = p.Full
	p.rest.Add(engine.Changes{Table: table, Rows: rows, IDs: ids, Revisions: revisions})
	p.Full = p.rest.Full
}

// All returns all pieces, the oldest rows first.
func (p *Pieces) All() [][]byte {
	p.rest.Full = p.Full
	p.Full = p.rest.All()
	return p.Full
}
