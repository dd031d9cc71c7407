package catalog

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/core/fsm"
	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/codec"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// countImported updates the readers of a stream for readings from an event time up to another (exclusive). Tables are
// backfilled where that loses nothing, so that their open windows and totals count the readings too. Rows that this
// does not reach are refreshed first.
func (c *Catalog) countImported(ctx context.Context, stream string, from, to int64) ([]RefreshedTable, error) {
	if err := c.finishJobs(ctx); err != nil {
		return nil, err
	}
	p, err := c.State.Plan(ddl.Change{})
	if err != nil {
		return nil, err
	}
	names := p.Next.Readers(stream)
	states, err := c.planRecompute(names, &Forgotten{})
	if err != nil {
		return nil, err
	}
	states.tables = slices.DeleteFunc(states.tables, func(t fsm.JobTable) bool { return to <= t.Since })
	backfilled, rows := fsm.Job{Tables: states.tables}, fsm.Job{Owner: c.Node, From: from}
	var out []RefreshedTable
	for _, name := range names {
		report, whole := RefreshedTable{Table: name}, backfilled.Table(name)
		if whole == nil || whole.Since != 0 {
			report.Skipped = c.planImportedRows(&rows, p, states.view, name, names, [2]int64{from, to})
		}
		report.Recomputed = whole != nil || rows.Table(name) != nil
		out = append(out, report)
	}
	if len(rows.Tables) > 0 {
		if err := c.writeImportedRows(ctx, fsm.Refresh{Base: p.Version, Job: rows}, out); err != nil {
			return nil, err
		}
	}
	if len(states.tables) == 0 {
		return out, nil
	}
	defer c.replayed.Store(nil)
	if states.plan, err = c.State.Plan(ddl.Change{Base: p.Version, Anew: tableNames(states.tables)}); err == nil {
		err = c.recompute(ctx, states, 0)
	}
	if err != nil {
		return nil, err
	}
	for i := range out {
		if x := states.rejected[out[i].Table]; x.readings > 0 {
			rejected := fmt.Sprintf("%d readings that the table rejects, such as: %s", x.readings, x.example)
			out[i].Skipped = strings.TrimPrefix(out[i].Skipped+"; "+rejected, "; ")
		}
	}
	return out, c.finishJobs(ctx)
}

// planImportedRows adds a table to a job that changes only rows, or returns why it cannot.
func (c *Catalog) planImportedRows(job *fsm.Job, p *engine.Plan, view *history.View, name string, together []string,
	span [2]int64) (skipped string) {
	began := p.Next.Find(name).Since
	if began != 0 {
		began++
	}
	covered := p.Refresh(name, together, horizon(view, began), span[0], span[1])
	switch {
	case covered.Column == "" && covered.Skipped != "":
		return covered.Skipped
	case covered.Column == "":
		return "it reads a table that history cannot recompute"
	case c.database() == nil:
		return "rows outside history's coverage need results.db: enable the sqlite sink"
	}
	all := p.Refresh(name, together, func(string, string) (int64, bool) { return 0, false }, span[0], span[1])
	t := fsm.JobTable{Backfill: all.Backfill, Existed: true, Evicted: true}
	if covered.From > all.From {
		t.AddBefore = covered.From
	}
	job.Tables, job.From = append(job.Tables, t), min(job.From, all.ReplayFrom)
	return ""
}

// writeImportedRows runs a job, and adds the rows that it left out to the reports.
func (c *Catalog) writeImportedRows(ctx context.Context, r fsm.Refresh, reports []RefreshedTable) error {
	begun, err := c.submit(ctx, fsm.RefreshItem(r))
	if err == nil {
		err = c.finishJobs(ctx)
	}
	left := c.leftOut.Load()
	for i := range reports {
		switch x, t := &reports[i], r.Job.Table(reports[i].Table); {
		case t == nil || t.AddBefore == 0:
		case left == nil || left.job != begun.Index: // another node took over
			x.Skipped = "rows outside history's coverage that exist already or are beyond retention"
		case left.rows[x.Table] != leftOutRows{}:
			x.Skipped = fmt.Sprintf("outside history's coverage, %d rows exist already and %d are beyond retention",
				left.rows[x.Table].existing, left.rows[x.Table].expired)
		}
	}
	return err
}

// leftOut counts the rows that a job did not add, by table.
type leftOut struct {
	job  uint64
	rows map[string]leftOutRows
}

type leftOutRows struct{ existing, expired int }

// onlyNew removes the rows before AddBefore that would replace a stored one. That includes those beyond the retention
// of results.db, which other sinks may still have.
func (w *rewriter) onlyNew(ctx context.Context, t *tableRewrite, rows engine.Changes) (engine.Changes, error) {
	protected, exists := t.Protects(rows.Rows), map[string]bool{}
	ask := engine.Past{Table: t.Table, Schema: t.stale.Schema, Time: t.stale.Time, Before: w.job.Index}
	for i := range rows.IDs {
		if protected(i) && !rows.IsDeleted(i) {
			exists[t.identity(rows.Rows, i)] = false
		}
	}
	oldest := int64(math.MinInt64)
	if t.time >= 0 {
		ask.From, ask.To = slices.Min(rows.Rows.Cols[t.time].I64), slices.Max(rows.Rows.Cols[t.time].I64)
	}
	if keep := retentionIn(w.database(), t.stored); keep != 0 {
		oldest = w.state.Clock() - keep.Microseconds()
	}
	err := w.scanStored(ctx, ask, func(old engine.Changes) error {
		for i := range old.IDs {
			id := t.identity(old.Rows, i)
			if _, wanted := exists[id]; wanted {
				exists[id] = true
			}
		}
		return nil
	})
	return rows.Filter(func(i int) bool {
		switch {
		case !protected(i):
			return true
		case rows.IsDeleted(i):
		case exists[t.identity(rows.Rows, i)]:
			t.leftOut.existing++
		case t.time >= 0 && rows.Rows.Cols[t.time].I64[i] < oldest:
			t.leftOut.expired++
		default:
			return true
		}
		return false
	}), err
}

// identity is the key of a row, or else its time and strings. Row ids do not serve: that of an imported reading differs
// from the one that it had when an agent sent it.
func (t *tableRewrite) identity(rows *column.Batch, row int) string {
	var id []byte
	for i, f := range rows.Schema.Fields {
		tag := len(t.stored.Key) == 0 && f.Type.Kind == column.String
		if tag || f.Name == t.Column || slices.Contains(t.stored.Key, f.Name) {
			id = codec.AppendCell(id, rows.Cols[i], row)
		}
	}
	return string(id)
}
