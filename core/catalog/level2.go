package catalog

import (
	"context"
	"slices"

	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/errcode"
)

// While a cluster is still at feature level 2 it has neither jobs nor tombstones. Its log entries replace a table as a
// whole and carry all rows in one upload. That is safe only for new tables, and where history is complete.

// jobLevel is the feature level from which a job completes a backfill or a forget.
const jobLevel = 3

// possibleAt refuses a backfill that would destroy older results at a feature level.
func (b *backfill) possibleAt(level int) error {
	destroys := func(t fsm.JobTable) bool { return t.Existed && t.Since != 0 }
	if level >= jobLevel || level == 2 && !slices.ContainsFunc(b.tables, destroys) {
		return nil
	}
	return errcode.Errorf(errcode.Invalid, "recomputing %s needs feature level %d, and the cluster is at %d: "+
		"finish the upgrade of all nodes (see signalbox status)", ddl.Few(tableNames(b.tables), 5), jobLevel, level)
}

// withoutJob uploads the rows that a job would send, and takes the job out of a change.
func (c *Catalog) withoutJob(ctx context.Context, b *backfill, change *fsm.Change) (err error) {
	if change.Job = (fsm.Job{}); len(b.rows.All()) > 0 {
		change.Learn.Rows, err = c.upload(ctx, "$rows", slices.All(b.rows.All()))
	}
	return err
}

// forgetWithoutJob removes the readings, and recomputes every table that reads them.
func (c *Catalog) forgetWithoutJob(ctx context.Context, out *Forgotten, detail string) error {
	all := Forgotten{Recomputed: []string{}}
	b, err := c.planRecompute(out.Tables, &all)
	if err != nil {
		return err
	}
	if len(all.Kept) > 0 {
		return errcode.Errorf(errcode.Conflict, "%s is older than history, so forget needs feature level %d: "+
			"finish the upgrade of all nodes (see signalbox status)", all.Kept[0].Table, jobLevel)
	}
	b.rows = &fsm.Pieces{}
	for _, table := range c.State.(jobState).Footprint(engine.Selector{Name: out.Stream, Key: out.Key}).Tables {
		err := c.scanDevice(ctx, table, 0, func(rows engine.Changes) error {
			b.rows.Full = fsm.AppendPieces(b.rows.Full, &rows)
			return nil
		})
		if err != nil {
			return err
		}
	}
	done, err := c.Do(ctx, "forget", out.Stream, detail, fsm.ForgetItem(out.Stream, out.Key))
	if out.Index, out.Recomputed = done.Index, all.Recomputed; err != nil || len(b.tables) == 0 {
		return err
	}
	defer c.replayed.Store(nil)
	b.view = c.History()
	return c.recompute(ctx, b, 0)
}
