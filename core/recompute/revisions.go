package recompute

import (
	"bytes"
	"context"
	"slices"
	"sort"

	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/internal/feature"
)

// An endpoint that takes JSON may act on every new row, so an import or a refresh must not send it the past. It gets
// only the revisions: changed values of the rows that the table already had, retractions, and the rows that replace
// retracted ones. This file selects those, and the writer sends them in steps of their own (job.OpRevisions).

// selectsRevisions reports whether the job has to select the revisions among the rows of a table. Rows that are retimed
// have no revisions, because all of them are deleted and written again.
func (t *task) selectsRevisions(catalog *engine.Plan, x *job.Table) bool {
	if !feature.At(t.Level()).Has(feature.EndpointCorrections) || (t.Cause != job.Import && t.Cause != job.Refresh) {
		return false
	}
	table := catalog.Next.Find(x.Table)
	return table != nil && table.Destinations.SendsJSON() && x.Retimed == nil
}

// formerRows returns the rows in memory of the tables whose revisions are selected, if the commit of the pass replaces
// them. The writer would not find the rows that the commit deletes in results.db.
func (t *task) formerRows(catalog *engine.Plan, p *job.Pass) map[string]engine.Changes {
	former := map[string]engine.Changes{}
	for i := range p.Tables {
		if x := &p.Tables[i]; !p.RowsOnly && t.selectsRevisions(catalog, x) {
			former[x.Table] = catalog.Results(x.Table)
		}
	}
	return former
}

// sendRevisionsApart sends the revisions among some rows together with the waiting deletions, and then the other rows.
func (w *tableWriter) sendRevisionsApart(ctx context.Context, rows engine.Changes) error {
	if len(rows.IDs) == 0 {
		return w.sendDeletions(ctx)
	}
	isRevision, err := w.findRevisions(ctx, rows)
	if err != nil {
		return err
	}
	if err := w.sendWithDeletions(ctx, rows.Filter(func(i int) bool { return isRevision[i] })); err != nil {
		return err
	}

	// The state machine emits the held rows of a refresh afterwards.
	isFlushed := func(i int) bool { return w.task.Cause == job.Refresh && w.heldIDs[rows.IDs[i]] }
	return w.task.send(ctx, rows.Filter(func(i int) bool { return !isRevision[i] && !isFlushed(i) }))
}

// findRevisions reports for each row whether it is a revision.
func (w *tableWriter) findRevisions(ctx context.Context, rows engine.Changes) ([]bool, error) {
	if err := w.task.AllStored(ctx); err != nil {
		return nil, err
	}

	isRevision := make([]bool, len(rows.IDs))
	existed := make([]bool, len(rows.IDs))
	byID := &rowFinder{ids: rows.IDs}
	var was, is []byte
	compare := func(old engine.Changes) error {
		for k, id := range old.IDs {
			if i, found := byID.find(id); found {
				was, is = w.appendValues(was[:0], old.Rows, k), w.appendValues(is[:0], rows.Rows, i)
				existed[i] = true
				isRevision[i] = rows.IsDeleted(i) || !bytes.Equal(was, is)
			}
		}
		return nil
	}

	_ = compare(w.former) // never fails
	ask := w.storedAround(rows)
	ask.Before = 0
	if err := w.task.scanStored(ctx, ask, compare); err != nil {
		return nil, err
	}

	for _, i := range w.replacements(rows, w.retracted(byID)) {
		isRevision[i] = isRevision[i] || !existed[i]
	}
	return isRevision, nil
}

// retracted returns the waiting deletions, and the former rows that are neither held nor produced again.
func (w *tableWriter) retracted(produced *rowFinder) (gone engine.Changes) {
	if len(w.deletions.IDs) > 0 {
		gone.Append(w.deletions)
	}
	if len(w.former.IDs) > 0 {
		isStale := w.Stale().Covers(w.former.Rows)
		gone.Append(asDeletions(w.former).Filter(func(i int) bool {
			id := w.former.IDs[i]
			return isStale(i) && !w.heldIDs[id] && !produced.has(id)
		}))
	}
	return gone
}

// replacements returns the ordinals of the rows that take the place of retracted ones. For each retracted row, those
// are the last rows of its entity that are no later than itself, such as a session that now begins earlier.
func (w *tableWriter) replacements(rows, retracted engine.Changes) (found []int) {
	if w.time < 0 || len(retracted.IDs) == 0 {
		return nil
	}

	times := rows.Rows.Cols[w.time].I64
	byEntity := map[string][]int{}
	for i := range rows.IDs {
		if !rows.IsDeleted(i) {
			entity := w.entity(rows.Rows, i)
			byEntity[entity] = append(byEntity[entity], i)
		}
	}
	for _, list := range byEntity { // unordered: each by itself
		sort.Slice(list, func(a, b int) bool { return times[list[a]] < times[list[b]] })
	}

	for k := range retracted.IDs {
		list := byEntity[w.entity(retracted.Rows, k)]
		at := retracted.Rows.Cols[w.time].I64[k]
		end := sort.Search(len(list), func(i int) bool { return times[list[i]] > at })
		for i := end - 1; i >= 0 && times[list[i]] == times[list[end-1]]; i-- {
			found = append(found, list[i])
		}
	}
	return found
}

// entity returns a string that identifies what a row is about, regardless of its time.
func (w *tableWriter) entity(rows *column.Batch, row int) string {
	var id []byte
	for i, f := range rows.Schema.Fields {
		if i != w.time && (slices.Contains(w.stored.Entity, f.Name) || slices.Contains(w.stored.Device, f.Name)) {
			id = codec.AppendCell(id, rows.Cols[i], row)
		}
	}
	return string(id)
}
