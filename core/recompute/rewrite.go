package recompute

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
	"signalbox/internal/routine"
)

// This file is the writing phase of a pass, which sends its rows through the log to the sinks. The rows that were in
// memory at the commit are "held" in the replicated job. Those that had left memory are "evicted", and a replay must
// produce them again. tablewriter.go replaces the rows of one table, and pace.go decides which sinks to wait for.

// These constants limit how far a job may get ahead of the sinks, in log entries of at most fsm.MaxChunkBytes. Without
// this backpressure, a large backfill would push live results out of the outbox.
const (
	aheadOfDatabase = 16  // this node's results.db
	aheadOfSinks    = 256 // the other sinks
	// aheadShare limits the lead over the other sinks to a fraction of the outbox too, so that the outbox drops the
	// rows of a job only for dead sinks.
	aheadShare = 0.25
)

// sentRows describes a log entry that carries rows of a job.
type sentRows struct {
	index uint64
	bytes int
}

func totalBytes(sent []sentRows) (bytes int) {
	for _, x := range sent {
		bytes += x.bytes
	}
	return bytes
}

// isTooFarAhead reports whether the job has to wait for the sinks to store the first of the sent rows.
func (t *task) isTooFarAhead() bool {
	return len(t.sent) > aheadOfSinks || float64(totalBytes(t.sent)) > aheadShare*float64(t.State.Outbox().MaxBytes())
}

// send passes rows through the log to the sinks.
func (t *task) send(ctx context.Context, rows engine.Changes) error {
	return t.sendAs(ctx, job.OpRows, rows)
}

// sendAs is like send, with steps of the given kind.
func (t *task) sendAs(ctx context.Context, op job.Op, rows engine.Changes) error {
	t.pacer.unstored = t.pacer.unstored || t.beyondRetention(rows)
	limit := min(fsm.MaxChunkBytes, int(aheadShare*float64(t.State.Outbox().MaxBytes())/2))
	for _, piece := range job.Split(rows, limit) {
		step := t.step(op)
		step.Piece = piece
		if err := t.submitPaced(ctx, step); err != nil {
			return err
		}
	}
	return nil
}

// beyondRetention reports whether results.db may drop some of the rows immediately, so that they could not be resent.
func (t *task) beyondRetention(rows engine.Changes) bool {
	onlyDeletions := !slices.Contains(rows.Deleted, false) && rows.Deleted != nil
	if onlyDeletions || len(rows.IDs) == 0 {
		return false
	}
	table, _ := FindTable(t.State.Tables(), rows.Table)
	oldest := t.Oldest(rows.Table)
	at := rows.Rows.Schema.Ordinal(table.Time)
	if oldest == 0 || table.Time == "" || at < 0 {
		return oldest != 0
	}

	for i := range rows.IDs {
		if !rows.IsDeleted(i) && timeOf(rows.Rows, table.Time, i) < oldest {
			return true
		}
	}
	return false
}

// submitPaced submits a step that may emit rows, and then waits until the job is no longer too far ahead of results.db
// and the other sinks.
func (t *task) submitPaced(ctx context.Context, step *job.Step) error {
	bytes := len(step.Piece)
	if j, _ := t.job(); step.Op == job.OpFlush {
		bytes = j.NextHeldBytes()
	}
	r, err := t.Submit(ctx, fsm.StepItem(step))
	if err != nil {
		return err
	}
	t.sent = append(t.sent, sentRows{r.Index, bytes})

	if len(t.sent) > aheadOfDatabase {
		if err := t.awaitStored(ctx, t.sent[len(t.sent)-aheadOfDatabase].index); err != nil {
			return err
		}
	}

	submit := func(step fsm.GapStep) error {
		_, err := t.Submit(ctx, fsm.GapItem(step))
		return err
	}
	for waited := time.Duration(0); t.isTooFarAhead() && t.writing(); {
		j, _ := t.job()
		t.pacer.sinks, t.pacer.tables = t.Sinks, append(j.Names(), j.Writes...)
		t.pacer.compares = j.Compares()
		if j.Legacy() { // such a job does not record which tables it writes
			t.pacer.tables = lists.Map(t.State.Tables(), func(x engine.TableInfo) string { return x.Name })
		}

		if err := t.pacer.outrun(t.State.Outbox(), t.sent[0], waited, submit); err != nil {
			return err
		}

		began := time.Now()
		t.pacer.probeStalled(ctx, t.State.Outbox(), began)
		if !t.pacer.waits(t.State.Outbox(), t.sent[0].index, began) {
			t.sent = t.sent[1:]
		} else if !routine.Pause(ctx, pollInterval) {
			return context.Cause(ctx)
		}
		waited = time.Since(began)
	}
	return nil
}

// writing reports whether this node still owns the job, and the job is in the phase Writing or Flushing.
func (t *task) writing() bool {
	j, lost := t.job()
	return lost == nil && j.Phase >= job.Writing
}

// flush makes the state machine emit the held rows piece by piece, which ends the pass.
func (t *task) flush(ctx context.Context) error {
	for t.writing() {
		if err := t.submitPaced(ctx, t.step(job.OpFlush)); err != nil {
			return err
		}
	}
	return nil
}

// write sends the rows of the committed pass to the sinks, and ends the pass. c is nil if this task did not compute the
// pass.
func (t *task) write(ctx context.Context, c *computed) (err error) {
	if j, _ := t.job(); j.Phase == job.Writing {
		err = t.rewrite(ctx, &j, c)
		if err == nil && j.ChangedOnly {
			return t.submitPaced(ctx, t.step(job.OpEndPass))
		}
	}

	// No retry gets past errTooCostly, so the pass ends in spite of it.
	if err != nil && !errors.Is(err, errTooCostly) {
		return err
	}
	return cmp.Or(t.flush(ctx), err)
}

// rewrite replaces the stored rows of the pass's tables. It replays history for the rows that the job does not hold.
func (t *task) rewrite(ctx context.Context, j *job.Job, c *computed) error {
	catalog, err := t.State.Plan(ddl.Change{})
	if err != nil {
		return err
	}
	j.Tables = slices.Clone(j.Tables)
	if slices.ContainsFunc(j.Names(), func(name string) bool { return catalog.Next.Find(name) == nil }) {
		return ddl.ErrOutdated
	}

	replays := slices.ContainsFunc(j.Tables, func(x job.Table) bool { return x.Evicted })
	if replays && t.History == nil {
		return errors.New("this node has no history (history.keep)")
	}

	// This node may have other stored rows than the previous owner. The job plans the table again afterwards.
	if j.FromStored && c == nil {
		return nil
	}
	if replays && c == nil {
		c = &computed{views: []*history.View{t.History()}}
		limitToCoverage(&j.Pass, catalog, c.views[0])
	}

	writers := map[string]*tableWriter{}
	for _, x := range j.Tables {
		if writers[x.Table], err = t.newTableWriter(j, x, catalog); err != nil {
			return err
		}
		if c != nil {
			writers[x.Table].former = c.former[x.Table]
		}
	}

	err = t.AllStored(ctx)
	if err == nil && replays {
		err = t.replayRows(ctx, &j.Pass, catalog, c, writers)
	}
	for i := 0; err == nil && i < len(j.Tables); i++ {
		err = writers[j.Tables[i].Table].close(ctx)
	}
	return err
}

// limitToCoverage limits a resumed pass to the rows that the history of this node currently covers.
func limitToCoverage(p *job.Pass, catalog *engine.Plan, view *history.View) {
	stored := map[string]int64{}
	for i := range p.Sources {
		stored[p.Sources[i].Table] = p.Sources[i].Oldest
		now := catalog.Backfill(p.Sources[i].Table, catalog.Next.Names(), viewHorizon(view, 0))
		if now.Since > p.Sources[i].Since {
			p.Sources = slices.Clone(p.Sources)
			p.Sources[i].Backfill = now
		}
	}

	for i := range p.Tables {
		t := &p.Tables[i]
		lacksRuns := t.Spared != nil && !hasAll(view, catalog, t.Table, p.Read.From)
		if lacksRuns { // write no rows; the job plans the table again afterwards
			t.From = math.MaxInt64
			continue
		}
		if t.Spared != nil {
			continue
		}

		switch now := catalog.BackfillOver(t.Table, p.Names(), viewHorizon(view, p.Read.From), stored); {
		case now.Since <= t.Since || !t.Evicted:
		case now.Column == t.Column && t.AddBefore != 0:
			t.AddBefore = max(t.AddBefore, now.From)
		case now.Column == t.Column:
			t.From = max(t.From, now.From)
			t.Overlay = now.Overlay
		case !p.RowsOnly:
			t.Backfill = now
		}
	}
}

// hasAll reports whether history has every reading for a table from the event time from on.
func hasAll(view *history.View, catalog *engine.Plan, table string, from int64) bool {
	return !slices.ContainsFunc(catalog.Streams([]string{table}), func(stream string) bool {
		newest, truncated := view.Horizon(stream, timeColumn(catalog.Next.Find(stream).Schema))
		return truncated && newest >= from
	})
}

// replayRows replays history, and gives the rows to their writers as they leave memory. Finally it gives them the rows
// that are still in memory.
func (t *task) replayRows(ctx context.Context, p *job.Pass, catalog *engine.Plan, c *computed,
	writers map[string]*tableWriter) (err error) {
	c.evicted = func(rows engine.Changes) { writers[rows.Table].add(rows) }
	run := c.run
	if !c.whole {
		if run, err = t.newReplay(catalog, p, c.evicted); err != nil {
			return err
		}
	}

	if p.RowsOnly && c.run != nil && !c.whole {
		for i := range p.Tables {
			t.report.Of(p.Tables[i].Table).Rejected = Refusals{} // the second replay counts them again
		}
	}
	c.run = nil

	run.See = func(_ *engine.Input, out *engine.Output) error {
		err := t.checkOutput(run, p, out, p.RowsOnly)
		for _, rows := range out.Changes { // a row may be deleted after it has left memory
			if w := writers[rows.Table]; w != nil && w.Evicted && slices.Contains(rows.Deleted, true) {
				w.add(rows.Filter(rows.IsDeleted))
			}
		}
		for i := 0; err == nil && i < len(p.Tables); i++ {
			err = writers[p.Tables[i].Table].drain(ctx)
		}
		return err
	}

	for _, s := range p.Sources {
		if err := t.feedSource(ctx, catalog, run, p, s); err != nil {
			return err
		}
	}
	for _, view := range append(c.views, t.History()) {
		if err := run.Feed(ctx, view, p.Mark); err != nil {
			return err
		}
	}

	// The live tables have emitted these rows. An agent that is behind now must not hold them back in the replay, or
	// they would be deleted.
	if replacesOnlyClosedRows(p) {
		err = run.Apply(ctx, run.Engine.StopWaiting())
	}

	// Flush the delayed revisions. Each table in a chain may delay those of its input, so this takes a round per table.
	for range catalog.Inputs(p.Names()) {
		if p.RowsOnly || run.Engine.Needs().Columnar {
			err = cmp.Or(err, run.Apply(ctx, run.Engine.Revise()))
		}
	}

	t.noteUnjoined(run, p)
	for _, x := range p.Tables {
		if x.Evicted {
			c.evicted(run.Engine.Results(x.Table))
		}
	}
	return err
}

// replacesOnlyClosedRows reports whether a pass replaces a range of rows that the live state no longer has.
func replacesOnlyClosedRows(p *job.Pass) bool {
	grafts := slices.ContainsFunc(p.Tables, func(x job.Table) bool { return !x.Graft.Empty() })
	return p.RowsOnly && p.Read.To != 0 && !grafts
}
