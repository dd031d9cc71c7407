package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/core/deliver"
	"signalbox/core/fsm"
	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

// Backpressure of a job, in log entries of at most fsm.MaxChunkBytes. Without it a large backfill would push live
// results out of the outbox.
const (
	aheadOfDatabase = 16  // this node's results.db
	aheadOfSinks    = 256 // the sinks that the leader writes
	rewriteRows     = 4096
)

// rewriter sends the rows of a job through the log.
type rewriter struct {
	*Catalog
	state jobState
	job   *fsm.Job
	sent  []uint64 // the log indexes of the last items
}

func (w *rewriter) send(ctx context.Context, items ...fsm.Item) error {
	for _, item := range items {
		r, err := w.submit(ctx, item)
		if err != nil {
			return err
		}
		if w.sent = append(w.sent, r.Index); len(w.sent) > aheadOfDatabase {
			if err := w.stored(ctx, w.sent[len(w.sent)-aheadOfDatabase]); err != nil {
				return err
			}
		}
		for len(w.sent) > aheadOfSinks && w.state.Job().Index == w.job.Index {
			if w.state.Delivered(w.sent[0]) {
				w.sent = w.sent[1:]
			} else if !deliver.Pause(ctx, pollJob) {
				return context.Cause(ctx)
			}
		}
	}
	return nil
}

// database returns the sink that keeps this node's result rows, or nil.
func (c *Catalog) database() sinks.Historian {
	for _, s := range c.Sinks {
		if h, ok := s.(sinks.Historian); ok {
			return h
		}
	}
	return nil
}

// findTable describes a streaming table, if there is one of that name.
func findTable(relations []engine.TableInfo, name string) (t sinks.Table, ok bool) {
	tables := sinks.Tables(relations)
	if i := slices.IndexFunc(tables, func(t sinks.Table) bool { return strings.EqualFold(t.Name, name) }); i >= 0 {
		return tables[i], true
	}
	return t, false
}

// scanStored reads rows of this node's database, as deletions. A node without a database has none.
func (c *Catalog) scanStored(ctx context.Context, p engine.Past, use func(engine.Changes) error) (err error) {
	p.Interrupt = ctx.Err
	p.Use = func(rows *column.Batch, ids []engine.RowID) bool {
		revisions, deleted := slices.Repeat([]uint32{math.MaxUint32}, rows.Len), slices.Repeat([]bool{true}, rows.Len)
		err = use(engine.Changes{Table: p.Table, Rows: rows, IDs: ids, Revisions: revisions, Deleted: deleted})
		return err == nil
	}
	if db := c.database(); db != nil {
		failed := p.Read(db.History)
		return cmp.Or(err, failed)
	}
	return nil
}

// tableRewrite replaces the stored rows of one table, oldest first. Stale rows are deleted just before the new rows of
// their time are written: a sink that goes by key columns would otherwise lose a new row with the key of a stale one.
type tableRewrite struct {
	engine.Backfill
	stale   engine.Past // the old rows that have not been looked at
	swept   bool        // there are no more
	time    int         // ordinal of the column that orders stored rows, or -1
	pending engine.Changes
	stored  sinks.Table
	leftOut leftOutRows
}

func (w *rewriter) newTableRewrite(b engine.Backfill) (*tableRewrite, error) {
	table, ok := findTable(w.State.Tables(), b.Table)
	if !ok {
		return nil, ddl.ErrOutdated
	}
	held, err := w.job.Held(b.Table)
	t := &tableRewrite{Backfill: b, swept: b.Overlay, time: -1, stored: table}
	t.stale = engine.Past{Table: b.Table, Schema: table.Schema, From: math.MinInt64, Before: w.job.Index, Except: held}
	i, fixed := table.Schema.Ordinal(table.Time), table.AppendOnly || slices.Contains(table.Key, table.Time)
	if i >= 0 && fixed && table.Schema.Fields[i].Type.Kind == column.Timestamp {
		if t.time, t.stale.Time = i, table.Time; b.Column == table.Time {
			t.stale.From = b.From
		}
	}
	return t, err
}

// backfill rewrites the stored rows of the job's tables, except those that the state machine holds.
func (w *rewriter) backfill(ctx context.Context) error {
	defer w.replayed.Store(nil)
	var tables []*tableRewrite
	for _, t := range w.job.Tables {
		x, err := w.newTableRewrite(t.Backfill)
		if err != nil {
			return err
		}
		tables = append(tables, x)
	}
	if slices.ContainsFunc(w.job.Tables, func(t fsm.JobTable) bool { return t.Evicted }) {
		if err := w.replayEvicted(ctx, tables); err != nil {
			return err
		}
	}
	left := &leftOut{w.job.Index, map[string]leftOutRows{}}
	for _, t := range tables {
		if err := w.flush(ctx, t); err != nil {
			return err
		}
		if err := w.sweep(ctx, t, math.MaxInt64, nil); err != nil {
			return err
		}
		left.rows[t.Table] = t.leftOut
	}
	w.leftOut.Store(left)
	return nil
}

// replayEvicted repeats the replay of the first phase, and sends the rows as they leave memory.
func (w *rewriter) replayEvicted(ctx context.Context, tables []*tableRewrite) error {
	defer w.learning.Store(nil)
	p, err := w.State.Plan(ddl.Change{})
	if err != nil {
		return err
	}
	views, err := w.viewsFor(p, tables)
	if err != nil {
		return err
	}
	add := func(c engine.Changes) {
		tables[slices.IndexFunc(tables, func(t *tableRewrite) bool { return t.Table == c.Table })].pending.Append(c)
	}
	run, err := w.newReplay(p, w.job, phaseWriting, add)
	if err != nil {
		return err
	}
	run.see = func(_ *engine.Input, out *engine.Output) error {
		if err := run.engine.Exhausted(); err != nil {
			return fmt.Errorf("%w; %w", err, errTooCostly)
		}
		for _, c := range out.Changes { // a row may be deleted after it has left memory
			if t := w.job.Table(c.Table); t != nil && t.Evicted && slices.Contains(c.Deleted, true) {
				add(c.Filter(c.IsDeleted))
			}
		}
		for _, t := range tables {
			if len(t.pending.IDs) >= rewriteRows {
				if err := w.flush(ctx, t); err != nil {
					return err
				}
			}
		}
		return nil
	}
	for _, view := range views {
		if err := run.feed(ctx, view, w.job.Mark); err != nil {
			return err
		}
	}
	for i := 0; w.job.RowsOnly && i < len(tables); i++ {
		add(run.engine.Results(tables[i].Table))
	}
	return nil
}

// viewsFor returns the history to replay. A job that is resumed may find less of it, and then replaces fewer rows.
func (w *rewriter) viewsFor(p *engine.Plan, tables []*tableRewrite) ([]*history.View, error) {
	if r := w.replayed.Load(); r != nil && r.mark == w.job.Mark {
		return r.views, nil
	}
	if w.History == nil {
		return nil, errors.New("this node has no history (history.keep)")
	}
	view := w.History()
	for _, t := range tables {
		if p.Next.Find(t.Table) == nil {
			return nil, ddl.ErrOutdated
		}
		now := p.Backfill(t.Table, tableNames(w.job.Tables), horizon(view, w.job.From))
		switch {
		case now.Since <= t.Since || !w.job.Table(t.Table).Evicted:
		case now.Column == t.Column && t.AddBefore != 0:
			t.AddBefore = max(t.AddBefore, now.From)
		case now.Column == t.Column:
			t.From, t.swept = max(t.From, now.From), now.Overlay
		case !w.job.RowsOnly:
			t.Backfill, t.swept = now, now.Overlay
		}
	}
	return []*history.View{view}, nil
}

func (w *rewriter) flush(ctx context.Context, t *tableRewrite) error {
	if len(t.pending.IDs) == 0 {
		return nil
	}
	rows, upTo := t.pending.Filter(t.Covers(t.pending.Rows)), int64(math.MaxInt64)
	if t.pending = (engine.Changes{}); rows.Rows.Len == 0 {
		return nil
	}
	if t.time >= 0 {
		upTo = slices.Max(rows.Rows.Cols[t.time].I64)
	}
	if err := w.sweep(ctx, t, upTo, rows.IDs); err != nil {
		return err
	}
	if t.AddBefore != 0 {
		var err error
		if rows, err = w.onlyNew(ctx, t, rows); err != nil {
			return err
		}
	}
	return w.send(ctx, w.job.RowItems(rows)...)
}

// sweep deletes the old rows up to a time, except those that are about to be replaced.
func (w *rewriter) sweep(ctx context.Context, t *tableRewrite, upTo int64, replaced []engine.RowID) error {
	if t.swept || upTo < t.stale.From {
		return nil
	}
	stays := make(map[engine.RowID]bool, len(replaced))
	for _, id := range replaced {
		stays[id] = true
	}
	if t.stale.To = upTo; t.To != 0 && t.Column == t.stale.Time {
		t.stale.To = min(upTo, t.To)
	}
	err := w.scanStored(ctx, t.stale, func(old engine.Changes) error {
		covered, protected := t.Covers(old.Rows), t.Protects(old.Rows)
		stale := old.Filter(func(i int) bool { return covered(i) && !protected(i) && !stays[old.IDs[i]] })
		return w.send(ctx, w.job.RowItems(stale)...)
	})
	t.stale.From, t.swept = upTo+1, upTo == math.MaxInt64
	return err
}
