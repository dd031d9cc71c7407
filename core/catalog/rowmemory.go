package catalog

import (
	"context"

	"signalbox/core/memory"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
	"signalbox/internal/lists"
	"signalbox/internal/wording"
)

// withinLimit returns the memory check to run while a file is read. It compares only with the node's limit and not with
// the free memory, because the file may have the rows that are stored already, and those are never refused. For a nil
// claim it returns nil.
func withinLimit(claim *memory.Claim) func(read *column.Batch, rows int) error {
	if claim == nil {
		return nil
	}
	return func(read *column.Batch, rows int) error {
		const isJoined = false
		return claim.CheckLimit(keyed.FileCost(keyed.Size(read, rows), isJoined))
	}
}

// claimMemory reserves the memory for committing the new rows of static tables, and fails if the node does not have it.
// All files of a change share one claim.
func claimMemory(ctx context.Context, p *engine.Plan, changed []Rows) error {
	if len(changed) == 0 {
		return nil
	}

	var need, allocated int64
	for _, f := range changed {
		size := keyed.Size(f.batch, f.batch.Len)
		allocated += size
		if p.Next.Find(f.Table).Definition.ChangesByRows() {
			need += keyed.LoadCost(size)
		} else {
			need += keyed.FileCost(size, p.HasLargeJoins())
		}
	}

	if err := changed[0].claim.Need(ctx, need, allocated); err != nil {
		tables := lists.Map(changed, func(f Rows) string { return f.Table })
		return errcode.Errorf(errcode.Of(err), "table %s: %w", wording.Few(tables, maxNamedTables), err)
	}
	return nil
}

// releaseMemory ends the claim before a replay. A replay can take hours or wait for a first poll, and the claim would
// block the polls of large tables meanwhile. See memory.Claim.Release for isStored.
func releaseMemory(changed []Rows, isStored bool) {
	if len(changed) > 0 {
		changed[0].claim.Release(isStored)
	}
}
