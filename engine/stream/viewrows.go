package stream

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
)

// rowWise lets a view compute only the keys that have changed. That is possible if the view:
//
//   - only filters and projects the rows of one keyed table, and joins them with static tables;
//   - keeps the key of that table;
//   - uses now() only in a condition such as time > now() - INTERVAL ….
//
// Any other change of its input, and any row that ages out, makes the view compute everything.
type rowWise struct {
	source *plan.Scan // the keyed table
	// node is the view's plan, with rows in place of source.
	node plan.Node
	rows *plan.StepRows
	keys []int // the column of source for each key of the view

	// The view's condition on now(), if cutoff is not nil, is that the column time of source is later than cutoff.
	time   int
	cutoff expr.Expr

	unique  bool    // no two rows of source have the same key
	evicted bool    // some rows of source are no longer in memory
	pending rowList // the changes of source in this entry
}

// baseline describes the input from which a view's current rows were computed. A partial update is possible only while
// it is valid, and the input differs from it by the pending rows alone.
type baseline struct {
	valid bool
	// These are the versions of the catalog, of the static tables, and of the source.
	catalog, tables, source uint64
	// cutoff is the value of rowWise.cutoff. No row has a time in [cutoff, oldest), so none ages out before the cutoff
	// reaches oldest.
	cutoff, oldest int64
	// copies is the most result rows that one key has had.
	copies int
}

func (b *baseline) saveOrLoad(f *fields) {
	f.Pass(&b.valid, &b.catalog, &b.tables, &b.source, &b.cutoff, &b.oldest, &b.copies)
}

// newRowWise returns nil for a view that must be computed as a whole.
func newRowWise(view *plan.Recompute) *rowWise {
	w := &rowWise{}
	if !w.follow(view.Input) {
		return nil
	}

	for _, k := range view.Keys {
		f := view.Schema().Fields[k]
		w.keys = append(w.keys, w.sourceColumn(view.Input, expr.NewColumn(k, f.Name, f.Type)))
	}
	kept := slices.Compact(slices.Sorted(slices.Values(w.keys)))
	if len(kept) == 0 || !slices.Equal(kept, slices.Sorted(slices.Values(w.source.Key))) {
		return nil
	}

	w.rows = &plan.StepRows{Out: w.source.Out}
	w.pending = newRowList(w.source.Out)
	w.node = w.withRows(view.Input)
	return w
}

// withRows returns a copy of the plan with w.rows in place of the source.
func (w *rowWise) withRows(n plan.Node) plan.Node {
	if n == plan.Node(w.source) {
		return w.rows
	}
	if !plan.IsStreaming(n) { // see leavesOf
		return n
	}
	return plan.Rebuilt(n, w.withRows, func(e expr.Expr) expr.Expr { return e })
}

// follow finds the source and the cutoff, and reports whether each row of n depends on one row of the source.
func (w *rowWise) follow(n plan.Node) bool {
	switch x := n.(type) {
	case *plan.Scan:
		w.source = x
		return x.Live
	case *plan.Project:
		return !plan.AsksTime(x) && w.follow(x.Input)
	case *plan.Filter:
		unsupported := func(e expr.Expr) bool { return expr.AsksTime(e) && !w.takeCutoff(x.Input, e) }
		return w.follow(x.Input) && !slices.ContainsFunc(plan.SplitAnd(x.Cond), unsupported)
	case *plan.Join:
		rows := x.Left
		table := x.Right
		perRow := x.Kind != plan.Right && x.Kind != plan.Full
		if plan.IsStreaming(table) {
			rows, table = table, rows
			perRow = (x.Kind == plan.Inner || x.Kind == plan.Right) && x.Nearest.Rank == nil
		}

		static := !plan.IsStreaming(table) && !plan.Any(table, plan.AsksTime)
		return perRow && static && !plan.AsksTime(x) && w.follow(rows)
	}
	return false
}

// takeCutoff stores a condition of the form time > cutoff, and reports whether it has that form. A view may have only
// one.
func (w *rowWise) takeCutoff(input plan.Node, condition expr.Expr) bool {
	op, args := expr.OperatorOf(condition)
	if op == "<" || op == "<=" {
		op = ">"
		args = []expr.Expr{args[1], args[0]}
	}
	if (op != ">" && op != ">=") || w.cutoff != nil {
		return false
	}

	w.time = w.sourceColumn(input, args[0])
	w.cutoff = args[1]
	timestamps := args[0].Type().Kind == column.Timestamp && w.cutoff.Type().Kind == column.Timestamp
	return timestamps && w.time >= 0 && len(expr.Columns(nil, w.cutoff)) == 0
}

// sourceColumn returns the column of the source that an expression over n copies, or -1.
func (w *rowWise) sourceColumn(n plan.Node, e expr.Expr) int {
	from, made, _ := plan.Origin(n, e)
	if from != plan.Node(w.source) {
		return -1
	}
	return plainColumn(made)
}

// hasUniqueKeys reports whether a table's rows are the groups of an aggregate, and these columns include all its keys.
func hasUniqueKeys(table plan.Node, columns []int) bool {
	groups := keyedBelow(table)
	if groups == nil {
		return false
	}

	found := make([]bool, len(groups.Keys))
	for _, c := range columns {
		f := table.Schema().Fields[c]
		from, made, _ := plan.Origin(table, expr.NewColumn(c, f.Name, f.Type))
		if from == nil || plainColumn(made) < 0 || plainColumn(made) >= len(found) {
			return false
		}
		found[plainColumn(made)] = true
	}
	return !slices.Contains(found, false)
}

// incremental reports whether the view may be updated key by key.
func (o *recomputeOp) incremental() bool {
	return o.rowWise != nil && o.rowWise.unique && o.p.features().Has(feature.IncrementalUpdates)
}

// current returns the baseline for the input as it is now. It reads no rows, so it leaves oldest at never.
func (o *recomputeOp) current() baseline {
	w := o.rowWise
	version := o.p.opt.StaticVersion
	now := baseline{valid: !w.evicted, catalog: o.p.catalog, tables: version(w.node), source: version(w.source),
		oldest: never, copies: 1}
	if w.cutoff != nil {
		d, err := expr.EvalDatum(w.cutoff)
		now.cutoff = d.I
		now.valid = now.valid && err == nil && !d.Null
	}
	return now
}

// noteTimes lowers o.base.oldest to the earliest time in rows that has not aged out.
func (o *recomputeOp) noteTimes(rows *column.Batch) {
	if o.rowWise.cutoff == nil {
		return
	}
	times := rows.Cols[o.rowWise.time]
	for i, t := range times.I64[:rows.Len] {
		if !times.IsNull(i) && t >= o.base.cutoff {
			o.base.oldest = min(o.base.oldest, t)
		}
	}
}

// rebase sets the baseline after the whole view has been computed.
func (o *recomputeOp) rebase() {
	o.base = o.current()
	if !o.base.valid {
		return
	}

	rows, _, err := o.p.opt.Rows(o.rowWise.source.Table)
	o.base.valid = err == nil
	if err == nil {
		o.noteTimes(rows)
	}
}

// update computes only the keys that this entry has changed. It returns false if that is not enough.
func (o *recomputeOp) update() bool {
	w := o.rowWise
	was := o.base
	now := o.current()
	changed := w.pending
	if changed.rows.Len > 0 {
		w.pending = newRowList(w.source.Out)
		was.source++ // the pending rows explain one new version of the source
	}

	sameInput := now.catalog == was.catalog && now.tables == was.tables && now.source == was.source
	nothingAged := was.cutoff <= now.cutoff && now.cutoff < was.oldest
	o.base.valid = was.valid && now.valid && sameInput && nothingAged
	if !o.base.valid {
		o.changed = o.changed || was.valid
		return false
	}

	o.base.source = now.source
	o.base.cutoff = now.cutoff
	if changed.rows.Len > 0 {
		o.updateKeys(&changed)
	}
	o.changed = !o.base.valid
	return o.base.valid
}

// updateKeys computes and emits the view's rows for the changed rows of the source.
func (o *recomputeOp) updateKeys(changed *rowList) {
	w := o.rowWise
	seen := make(map[RowID]bool, changed.rows.Len)
	live := make([]int32, 0, changed.rows.Len)
	scope := slices.Grow([]RowID(nil), changed.rows.Len*o.base.copies)
	// Walk backwards, because only the last change of a key counts.
	for r := changed.rows.Len - 1; r >= 0; r-- {
		id := o.keyID(changed.rows, w.keys, r)
		if seen[id] {
			continue
		}
		seen[id] = true
		for n := range o.base.copies {
			scope = append(scope, o.copyID(id, n+1))
		}
		if !changed.del[r] {
			live = append(live, int32(r))
		}
	}

	slices.Reverse(live)
	w.rows.Rows = changed.rows.Pick(live)
	o.noteTimes(w.rows.Rows)

	reported := o.lastError
	rows := o.compute(w.node, nil)
	w.rows.Rows = nil
	o.lastError = cmp.Or(o.lastError, reported) // the row that failed may still be there

	o.base.valid = rows != nil
	if rows != nil {
		o.emit(rows, scope)
	}
}

// noteSource records whether the table that a view reads has evicted rows. o may be nil.
func (o *recomputeOp) noteSource(s *Source) {
	if o != nil && o.rowWise != nil && strings.EqualFold(s.Name, o.rowWise.source.Table) {
		o.rowWise.evicted = s.Evicted
	}
}
