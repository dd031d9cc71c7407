package catalog

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/errcode"
	"signalbox/engine/lists"
	"signalbox/engine/plan"
	"signalbox/sinks"
)

// A backfill has two phases. First this node replays history and uploads the resulting state, and one log entry puts
// the tables in force. Then a job (see fsm.Job and rewrite.go) brings the sinks in line.

var errTooCostly = errcode.Errorf(errcode.Invalid, "simplify the query, or choose a later start with --from")

// backfill is the first phase.
type backfill struct {
	plan    *engine.Plan
	view    *history.View
	from    int64 // µs; 0 = all of history
	tables  []fsm.JobTable
	ordered bool        // replay in event-time order
	rows    *fsm.Pieces // for the sinks; only below jobLevel

	rejected refusals // set by compute
}

func tableNames(tables []fsm.JobTable) []string {
	return lists.Map(tables, func(t fsm.JobTable) string { return t.Table })
}

// horizon is that of a view of which only the readings from a time on count; 0 = all.
func horizon(view *history.View, from int64) engine.Horizon {
	spans := view.Spans()
	return func(stream, timeColumn string) (int64, bool) {
		newest, truncated := view.Horizon(stream, timeColumn)
		excludes := slices.ContainsFunc(spans, func(s history.Span) bool {
			return strings.EqualFold(s.Stream, stream) && (s.Min < from || !strings.EqualFold(s.Time, timeColumn))
		})
		if from != 0 && excludes && (!truncated || newest < from) {
			return from - 1, true
		}
		return newest, truncated
	}
}

// planChange plans a change together with its backfill, which is nil if there is none.
func (c *Catalog) planChange(change ddl.Change, fromText string) (*engine.Plan, *backfill, error) {
	from, err := When(fromText, time.Now())
	if err != nil {
		return nil, nil, err
	}
	p, err := c.State.Plan(change)
	if err != nil || c.History == nil || strings.EqualFold(fromText, "now") {
		return p, nil, err
	}
	asked, level := fromText != "", c.Level()
	var edited []string
	if level >= jobLevel {
		edited = editedTables(p, asked)
	}
	if level == engine.FirstLevel && !asked {
		return p, nil, nil
	}
	b, err := c.planBackfill(change, p, append(p.Begins(), edited...), from.UnixMicro())
	if err == nil && b != nil && !asked && b.harms(append(p.Readers(edited), edited...)) {
		b, err = c.planBackfill(change, p, p.Begins(), 0)
		defer func() { warnNotRecomputed(p, edited) }()
	}
	if err != nil || b == nil {
		return p, nil, err
	}
	if p = b.plan; level < jobLevel {
		b.rows = &fsm.Pieces{}
	}
	return p, b, b.possibleAt(level)
}

// editedTables lists the tables that could continue, but whose existing rows the new query would give differently.
// Those with state are recomputed only if the user asked for it.
func editedTables(p *engine.Plan, asked bool) (names []string) {
	for _, m := range p.Continues {
		same := plan.MeaningOf(m.Was.Query.Root).Same(plan.MeaningOf(m.Is.Query.Root))
		if !same && (m.Stateless || asked) {
			names = append(names, m.Is.Name)
		}
	}
	return names
}

func warnNotRecomputed(p *engine.Plan, tables []string) {
	for _, name := range tables {
		if p.Step(ddl.KindStreaming, name).Effect != ddl.Recomputed {
			p.Warn(ddl.KindStreaming, name, "existing rows stay as they are, because history is too short to recompute "+
				"this table and its readers; --from recomputes them anyway")
		}
	}
}

// harms reports whether one of the tables would lose state or keep stale rows.
func (b *backfill) harms(names []string) bool {
	return slices.ContainsFunc(b.tables, func(t fsm.JobTable) bool {
		return slices.Contains(names, t.Table) && (t.Loss != "" || t.Overlay)
	})
}

// planBackfill plans a change again, with some tables and their readers recomputed. It returns nil without readings.
func (c *Catalog) planBackfill(change ddl.Change, first *engine.Plan, names []string, from int64) (*backfill, error) {
	if len(names) == 0 {
		return nil, nil
	}
	b := &backfill{view: c.History(), from: from}
	if err := b.view.Whole(); err != nil {
		return nil, err
	}
	change.Base, change.Anew = first.Version, append(first.Readers(names), names...)
	var err error
	if b.plan, err = c.State.Plan(change); err != nil {
		return nil, err
	}
	if readingsOf(b.view, b.plan.Streams(change.Anew)) == 0 {
		return nil, nil
	}
	limit := horizon(b.view, from)
	for _, name := range change.Anew {
		t := fsm.JobTable{Backfill: b.plan.Backfill(name, change.Anew, limit), Existed: b.plan.Was.Find(name) != nil}
		if t.Loss == "" && t.Since != 0 && c.setsAside(b.plan, name) {
			t.Loss = "the older rows, which results.db moves to another table"
		}
		step := b.plan.Step(ddl.KindStreaming, name)
		if step.Learns(coverageText(&t)); step.Effect == ddl.Recomputed && t.Loss != "" {
			step.Lose(t.Loss)
		}
		if t.Overlay && t.Existed {
			b.plan.Warn(ddl.KindStreaming, name, "no column has the time of its rows, so none is deleted: "+
				"rows that the new query does not give stay")
		}
		b.tables = append(b.tables, t)
	}
	return b, nil
}

// setsAside reports whether the database that queries read cannot keep the old rows of a table with its new ones.
func (c *Catalog) setsAside(p *engine.Plan, name string) bool {
	before, after := p.Tables()
	from, existed := findTable(before, name)
	to, _ := findTable(after, name)
	if f, ok := c.database().(sinks.Follower); ok && existed {
		_, together := f.Change(from, to)
		return !together
	}
	return false
}

func coverageText(t *fsm.JobTable) string {
	if t.Since == 0 {
		return "computed from all readings so far"
	}
	text := "computed from the readings since " + time.UnixMicro(t.Since+1).UTC().Format(time.DateTime) + " UTC"
	if t.Existed && t.Loss == "" && (t.Column != "" || t.Overlay) {
		text += "; older rows stay"
	}
	return text
}

// newReplay prepares the replay of a job. evicted gets the rows that leave the memory of the branch.
func (c *Catalog) newReplay(p *engine.Plan, job *fsm.Job, phase string, evicted func(engine.Changes)) (*replay, error) {
	r := &replay{catalog: c, tables: tableNames(job.Tables), phase: phase, from: job.From, fixed: job.Fixed}
	var err error
	if r.ordered = job.Ordered; r.ordered != 0 {
		if r.streams, err = p.NewBranch(engine.BranchOptions{Next: true, Names: p.Streams(r.tables), From: job.From}); err != nil {
			return nil, err
		}
	}
	r.engine, err = p.NewBranch(engine.BranchOptions{
		Next: true, Names: r.tables, From: job.From,
		Since: func(table string) int64 {
			if t := job.Table(table); t != nil {
				return t.Since
			}
			return 0
		},
		Evicted: func(table string, rows *column.Batch, ids []engine.RowID, revisions []uint32) {
			if job.Table(table) != nil {
				evicted(engine.Changes{Table: table, Rows: rows, IDs: ids, Revisions: revisions})
			}
		},
	})
	return r, err
}

// compute replays history, uploads the state, and adds both the state and the job to a change.
func (c *Catalog) compute(ctx context.Context, b *backfill, change *fsm.Change) error {
	defer c.learning.Store(nil)
	job := &change.Job
	job.Owner, job.Tables, job.From, job.Fixed = c.Node, b.tables, b.from, fixedTables(b.plan)
	if names := tableNames(b.tables); b.ordered || b.plan.Refreshed(names) || c.hasImports(b.plan.Streams(names)) {
		job.Ordered, _ = b.view.End()
	}
	run, err := c.newReplay(b.plan, job, phaseComputing, func(rows engine.Changes) {
		if job.Table(rows.Table).Evicted = true; b.rows != nil {
			b.rows.Add(rows.Table, rows.Rows, rows.IDs, rows.Revisions)
		}
	})
	if err != nil {
		return err
	}
	late, rejected := refusals{}, refusals{}
	run.see = func(_ *engine.Input, out *engine.Output) error {
		late.add(job, out.Late)
		rejected.add(job, out.Rejected)
		if err := run.engine.Exhausted(); err != nil {
			return fmt.Errorf("%w; %w", err, errTooCostly)
		}
		return nil
	}
	change.Learn = fsm.Learn{Tables: run.tables, Mark: []byte(rand.Text()), Anew: true}
	if job.Mark, err = c.catchUpWith(ctx, run, b.view, change.Learn.Mark); err != nil {
		return err
	}
	late.warn(b.plan, "arrived too late for it (signalbox refresh includes them)")
	b.rejected = rejected
	rejected.warn(b.plan, "were rejected by it")
	state, err := run.engine.Snapshot()
	if err != nil {
		return err
	}
	var encoded bytes.Buffer
	if err := state.Write(&encoded); err != nil {
		return err
	}
	chunks := slices.Collect(slices.Chunk(encoded.Bytes(), fsm.MaxChunkBytes))
	if change.Learn.State, err = c.upload(ctx, "$state", slices.All(chunks)); err != nil {
		return fmt.Errorf("the state of the backfilled tables: %w", err)
	}
	if b.rows != nil {
		return c.withoutJob(ctx, b, change)
	}
	return nil
}

// refusals counts the readings that backfilled tables did not take, by table.
type refusals map[string]refusal

type refusal struct {
	readings int
	example  string
}

func (r refusals) add(job *fsm.Job, list []engine.Refused) {
	for i := range list {
		x := &list[i]
		if t := job.Table(x.Query); t != nil && (x.Time == 0 || x.Time > t.Since) {
			r[t.Table] = refusal{r[t.Table].readings + 1, cmp.Or(r[t.Table].example, x.Detail, x.Row)}
		}
	}
}

func (r refusals) warn(p *engine.Plan, why string) {
	for table, x := range r { // unordered: one step each
		p.Warn(ddl.KindStreaming, table, fmt.Sprintf("%d readings in history %s, such as: %s", x.readings, why, x.example))
	}
}

// replayed are the views that a backfill has read. Its second phase reads them again, whatever retention has dropped.
type replayed struct {
	mark  uint64
	views []*history.View
}

// catchUpWith replays until little is left, sets a mark in the log, and replays up to it. It returns the mark's index.
func (c *Catalog) catchUpWith(ctx context.Context, run *replay, view *history.View, mark []byte) (uint64, error) {
	const maxRounds = 8 // a query that is slower than the readings arrive would never catch up
	var views []*history.View
	for behind := true; behind && len(views) < maxRounds; view = c.History() {
		began := time.Now()
		if err := run.feed(ctx, view, 0); err != nil {
			return 0, err
		}
		views, behind = append(views, view), time.Since(began) > time.Second
	}
	marked, err := c.submit(ctx, fsm.MarkItem(mark))
	if err != nil {
		return 0, err
	}
	view = c.History()
	c.replayed.Store(&replayed{marked.Index, append(views, view)})
	return marked.Index, run.feed(ctx, view, marked.Index)
}
