package recompute

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"

	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/sinks"
)

// These are the numbers of rows of a table that wait before some are written.
const (
	rewriteRows = 4096
	// settleRows applies while queries read the table, or only changed rows are written. Rows do not leave the replay
	// in time order, and a row that arrives after its time was swept would be deleted and then written again.
	settleRows = 1 << 18
)

// tableWriter replaces the stored rows of one table, oldest first.
//
// The replay calls add and drain, and close writes the rest. Before new rows are written, a sweep reads the old rows up
// to their time, and deletes the stale ones, which the replay has not produced again. The deletions must come first: a
// sink that identifies rows by key columns would otherwise lose a new row that has the key of a stale one.
type tableWriter struct {
	job.Table
	task   *task
	stored sinks.Table
	groups engine.Groups
	// compares is set while the rows that results.db already has are left out.
	compares bool
	// clocks are the columns that only say when a row was computed. A replay gives them other values, which is no change.
	clocks []int
	// selectsRevisions is set if the writer selects the rows for the table's endpoint; see revisions.go.
	selectsRevisions bool
	// knownEvents has the rows that onlyChanged has last found with the same payload; see events.go.
	knownEvents map[engine.RowID]bool
	// former has the rows that were in memory before the commit, which may have deleted some of them.
	former engine.Changes

	// stale is the query for the old rows that have not been swept yet. Each sweep advances its From.
	stale engine.Past
	// swept is set once no old rows are left to sweep.
	swept bool
	// sweepsLast is set if there is no time column to sweep by. The stale rows are then those that are left when all
	// new rows are stored.
	sweepsLast bool

	// time is the ordinal of the column that orders stored rows, or -1.
	time   int
	oldest int64 // see Stored.ExpiredBefore

	// pending holds the new rows that are not written yet.
	pending engine.Changes
	// deletions holds the stale rows, which wait to be sent with the new rows of their time.
	deletions engine.Changes
	// held has the job's held rows in a ChangedOnly pass. In any other pass, the state machine emits them, and they are
	// here only if selectsRevisions is set.
	held engine.Changes
	// heldIDs has the IDs of the held rows, in any pass.
	heldIDs map[engine.RowID]bool
	// expired holds the rows in memory that results.db no longer has, and that the replay has not produced yet.
	expired engine.Changes
}

func (t *task) newTableWriter(j *job.Job, x job.Table, catalog *engine.Plan) (*tableWriter, error) {
	table, ok := FindTable(t.State.Tables(), x.Table)
	if !ok {
		return nil, ddl.ErrOutdated
	}

	w := &tableWriter{Table: x, task: t, stored: table, compares: j.ChangedOnly, oldest: t.ExpiredBefore(x.Table),
		groups: engine.Groups{Column: x.GroupColumn, Values: j.Groups.Values}}

	w.clocks = clockColumns(catalog.Next.Find(x.Table).Query)
	w.selectsRevisions = t.selectsRevisions(catalog, &x)

	// An overlay deletes no rows, and neither does an action that only adds rows.
	w.swept = x.Overlay || (x.AddBefore != 0 && x.AddBefore == x.To)
	w.stale = askFor(table, x.Stale(), w.groups)
	w.stale.Before = j.Index
	w.time = table.Schema.Ordinal(w.stale.Time)

	held, err := j.Held(x.Table)
	w.heldIDs = idSet(held.IDs)
	if x.Retimed == nil {
		w.stale.Except = w.heldIDs
	}
	if j.ChangedOnly || w.selectsRevisions {
		w.held = held
	}

	if j.RowsOnly && w.time >= 0 && w.stale.From < w.oldest {
		live := catalog.Results(x.Table)
		w.expired = live.Filter(func(i int) bool { return live.Rows.Cols[w.time].I64[i] < w.oldest })
	}
	return w, err
}

func idSet(ids []engine.RowID) map[engine.RowID]bool {
	set := make(map[engine.RowID]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}

// replacedLater reports for each ID whether it occurs again later in the list.
func replacedLater(ids []engine.RowID) []bool {
	replaced := make([]bool, len(ids))
	seen := make(map[engine.RowID]struct{}, len(ids))
	for i, id := range slices.Backward(ids) {
		before := len(seen)
		seen[id] = struct{}{}
		replaced[i] = len(seen) == before
	}
	return replaced
}

// rowFinder finds rows by ID. It builds its index at the first lookup, because a range without stored rows needs none.
type rowFinder struct {
	ids   []engine.RowID
	index map[engine.RowID]int
}

func (f *rowFinder) find(id engine.RowID) (row int, found bool) {
	if f.index == nil {
		f.index = make(map[engine.RowID]int, len(f.ids))
		for i, x := range f.ids {
			f.index[x] = i
		}
	}
	row, found = f.index[id]
	return row, found
}

func (f *rowFinder) has(id engine.RowID) bool {
	_, found := f.find(id)
	return found
}

// add queues rows of the replay. It leaves out those that the job holds, because the held versions are newer.
func (w *tableWriter) add(rows engine.Changes) {
	covered := w.Covers(rows.Rows)
	spared := w.Spared.Selects(rows.Rows, w.Column)
	w.pending.Append(rows.Filter(func(i int) bool { return covered(i) && !spared(i) && !w.heldIDs[rows.IDs[i]] }))
}

// drain writes some of the pending rows if many are waiting. While queries read the table, it writes only the older
// half, if the rows have a time.
func (w *tableWriter) drain(ctx context.Context) error {
	switch n := len(w.pending.IDs); {
	case n < rewriteRows, w.isQueried() && n < settleRows:
		return nil
	case w.isQueried() && w.time >= 0:
		return w.write(ctx, slices.Sorted(slices.Values(w.pending.Rows.Cols[w.time].I64[:n]))[n/2])
	}

	w.compares = false // without a time column, each comparison would read the whole table
	w.sweepsLast = w.isQueried() && w.Retimed == nil
	return w.write(ctx, math.MaxInt64)
}

// isQueried reports whether queries read the table while it is rewritten.
func (w *tableWriter) isQueried() bool { return w.task.Cause != job.Backfill }

// close writes all remaining rows, and deletes the remaining stale ones.
func (w *tableWriter) close(ctx context.Context) error {
	if len(w.held.IDs) > 0 {
		w.pending.Append(w.held.Filter(w.Covers(w.held.Rows)))
	}
	if err := w.write(ctx, math.MaxInt64); err != nil {
		return err
	}

	if w.sweepsLast {
		w.sweepsLast = false
		if err := w.task.AllStored(ctx); err != nil {
			return err
		}
	}

	err := w.sweep(ctx, math.MaxInt64, &rowFinder{})
	if err == nil && len(w.expired.IDs) > 0 {
		err = w.delete(ctx, asDeletions(w.expired), &rowFinder{})
	}
	if err != nil {
		return err
	}
	return w.sendDeletions(ctx)
}

// write sends the last version of each pending row up to the time upTo, after sweeping the old rows up to their time.
func (w *tableWriter) write(ctx context.Context, upTo int64) (err error) {
	all := w.pending
	if len(all.IDs) == 0 {
		return nil
	}

	// A new row may have the ID of a stale row with another time, so all stale rows are deleted first.
	if w.Retimed != nil {
		if err := cmp.Or(w.sweep(ctx, math.MaxInt64, &rowFinder{}), w.sendDeletions(ctx)); err != nil {
			return err
		}
	}

	replaced := replacedLater(all.IDs)
	due := func(i int) bool { return w.time < 0 || all.Rows.Cols[w.time].I64[i] <= upTo }
	rows := all.Filter(func(i int) bool { return !replaced[i] && due(i) })
	w.pending = engine.Changes{}
	w.pending.Append(all.Filter(func(i int) bool { return !due(i) }))

	produced := &rowFinder{ids: rows.IDs}
	if len(w.expired.IDs) > 0 {
		w.expired = w.expired.Filter(func(i int) bool { return !produced.has(w.expired.IDs[i]) })
	}
	sweepTo := w.storedAround(rows).To
	if w.selectsRevisions && w.time >= 0 && upTo == math.MaxInt64 {
		sweepTo = upTo // a new row can replace a stale one that begins later
	}
	if err := w.sweep(ctx, sweepTo, produced); err != nil {
		return err
	}

	switch {
	case w.AddBefore != 0:
		rows, err = w.onlyNew(ctx, rows)
	case w.compares:
		rows, err = w.onlyChanged(ctx, rows, produced)
	}
	if err != nil {
		return err
	}
	if w.selectsRevisions {
		return w.sendRevisionsApart(ctx, rows)
	}
	return w.sendWithDeletions(ctx, rows)
}

// send passes deletions, and the rows that go with them, to the sinks.
func (w *tableWriter) send(ctx context.Context, rows engine.Changes) error {
	if w.selectsRevisions {
		return w.task.sendAs(ctx, job.OpRevisions, rows)
	}
	if w.repairsEvents() {
		return w.sendEvents(ctx, rows)
	}
	return w.task.send(ctx, rows)
}

// sendWithDeletions sends new rows in the same log entries as the deletions of the stale rows of their time. A query
// then sees either the old or the new rows, for example when sessions merge. Deletions that share a key with a new row
// are sent first.
func (w *tableWriter) sendWithDeletions(ctx context.Context, rows engine.Changes) error {
	if len(w.deletions.IDs) == 0 {
		return w.send(ctx, rows)
	}

	keys := map[string]bool{}
	gone := w.deletions
	for i := range rows.IDs {
		keys[w.identity(rows.Rows, i)] = true
	}
	clashes := func(i int) bool { return keys[w.identity(gone.Rows, i)] }
	w.deletions = gone.Filter(clashes)
	if err := w.sendDeletions(ctx); err != nil {
		return err
	}

	both := gone.Filter(func(i int) bool { return !clashes(i) })
	both.Append(rows)
	order := batch.AppendOrdinals(nil, both.Rows.Len)
	if w.time >= 0 {
		times := both.Rows.Cols[w.time].I64
		slices.SortStableFunc(order, func(a, b int32) int { return cmp.Compare(times[a], times[b]) })
	}
	return w.send(ctx, both.Pick(order))
}

func (w *tableWriter) sendDeletions(ctx context.Context) error {
	gone := w.deletions
	w.deletions = engine.Changes{}
	if len(gone.IDs) == 0 {
		return nil
	}
	return w.send(ctx, gone)
}

// storedAround returns a query for the stored rows in the time range of some new rows.
func (w *tableWriter) storedAround(rows engine.Changes) engine.Past {
	ask := w.stale
	ask.Except = nil
	if w.time >= 0 {
		times := rows.Rows.Cols[w.time].I64[:rows.Rows.Len]
		ask.From = slices.Min(times)
		ask.To = slices.Max(times)
	}
	return ask
}

// sweep deletes the old rows up to the time upTo, except those that are about to be replaced.
func (w *tableWriter) sweep(ctx context.Context, upTo int64, replaced *rowFinder) error {
	if w.swept || w.sweepsLast || upTo < w.stale.From {
		return nil
	}

	ask := w.stale
	ask.To = min(ask.To, upTo)
	w.stale.From = upTo + 1
	w.swept = upTo == math.MaxInt64
	return w.task.scanStored(ctx, ask, func(old engine.Changes) error { return w.delete(ctx, old, replaced) })
}

// delete queues the deletion of those old rows that the action replaces and that are not in except. It sends the queue
// at once, unless queries read the table and the queue is short.
func (w *tableWriter) delete(ctx context.Context, old engine.Changes, except *rowFinder) error {
	covered := w.Stale().Covers(old.Rows)
	protected := w.Protects(old.Rows)
	selected := w.groups.Selects(old.Rows)
	spared := w.Spared.Selects(old.Rows, w.Column)
	replaced := func(i int) bool { return covered(i) && selected(i) && !protected(i) && !spared(i) }
	w.deletions.Append(old.Filter(func(i int) bool { return replaced(i) && !except.has(old.IDs[i]) }))

	if w.isQueried() && len(w.deletions.IDs) < settleRows {
		return nil
	}
	return w.sendDeletions(ctx)
}

// onlyChanged filters out the rows that results.db already has with the same values, and the deletions of rows that it
// does not have. It keeps deletions beyond the retention of results.db, because other sinks may still have those rows.
func (w *tableWriter) onlyChanged(ctx context.Context, rows engine.Changes, byID *rowFinder) (engine.Changes, error) {
	if err := w.task.AllStored(ctx); err != nil { // an earlier version of a row may not be stored yet
		return rows, err
	}

	// A deletion counts as unchanged unless its row is found.
	// same[i] is set if row i would not change results.db.
	same := make([]bool, len(rows.IDs))
	copy(same, rows.Deleted)
	ask := w.storedAround(rows)
	ask.Before = 0
	w.knownEvents = map[engine.RowID]bool{}
	var was, is []byte
	err := w.task.scanStored(ctx, ask, func(old engine.Changes) error {
		for k, id := range old.IDs {
			if i, found := byID.find(id); found {
				was, is = w.appendValues(was[:0], old.Rows, k), w.appendValues(is[:0], rows.Rows, i)
				same[i] = !rows.IsDeleted(i) && bytes.Equal(was, is)
				if !same[i] && !rows.IsDeleted(i) && w.hasSamePayload(old.Rows, k, rows.Rows, i) {
					w.knownEvents[id] = true
				}
			}
		}
		return nil
	})

	return rows.Filter(func(i int) bool { return !same[i] || (rows.IsDeleted(i) && w.isExpired(rows, i)) }), err
}

// appendValues encodes the columns of a row that decide whether it has changed.
func (w *tableWriter) appendValues(dst []byte, rows *column.Batch, row int) []byte {
	for i, c := range rows.Cols {
		if !slices.Contains(w.clocks, i) {
			dst = codec.AppendCell(dst, c, row)
		}
	}
	return dst
}

// clockColumns returns the ordinals of the columns of a query that are just now().
func clockColumns(q *plan.Query) (ordinals []int) {
	if p, ok := q.Root.(*plan.Project); ok {
		for i, e := range p.Exprs {
			if expr.IsNow(e) {
				ordinals = append(ordinals, i)
			}
		}
	}
	return ordinals
}

// isExpired reports whether a row is beyond the retention of results.db.
func (w *tableWriter) isExpired(rows engine.Changes, row int) bool {
	return w.time >= 0 && w.oldest != 0 && rows.Rows.Cols[w.time].I64[row] < w.oldest
}

// onlyNew filters out the rows before AddBefore that would replace a stored row, and counts them in the report. That
// includes rows beyond the retention of results.db, which other sinks may still have.
func (w *tableWriter) onlyNew(ctx context.Context, rows engine.Changes) (engine.Changes, error) {
	protected := w.Protects(rows.Rows)
	exists := map[string]bool{}
	for i := range rows.IDs {
		exists[w.identity(rows.Rows, i)] = false
	}
	err := w.task.scanStored(ctx, w.storedAround(rows), func(old engine.Changes) error {
		for i := range old.IDs {
			id := w.identity(old.Rows, i)
			if _, wanted := exists[id]; wanted {
				exists[id] = true
			}
		}
		return nil
	})

	outcome := w.task.report.Of(w.stored.Name)
	return rows.Filter(func(i int) bool {
		switch {
		case !protected(i):
			return true
		case rows.IsDeleted(i):
		case exists[w.identity(rows.Rows, i)]:
			outcome.Existing++
		case w.Existed && w.isExpired(rows, i):
			outcome.Expired++
		default:
			return true
		}
		return false
	}), err
}

// identity returns a string that identifies a row. It consists of the row's time and its key, or its string columns if
// the table has no key. Row IDs cannot serve, because an imported reading has another ID than it had when an agent sent
// it.
func (w *tableWriter) identity(rows *column.Batch, row int) string {
	var id []byte
	for i, f := range rows.Schema.Fields {
		tag := len(w.stored.Key) == 0 && f.Type.Kind == column.String
		if tag || f.Name == w.Column || slices.Contains(w.stored.Key, f.Name) {
			id = codec.AppendCell(id, rows.Cols[i], row)
		}
	}
	return string(id)
}
