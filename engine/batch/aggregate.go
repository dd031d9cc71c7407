package batch

import (
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

// aggregate groups the input rows and folds them into accumulators part by part, in input order. folder creates the
// accumulator of a function. With session windows, the whole input must arrive as one part.
func (x *run) aggregate(n *plan.Aggregate, in Parts, folder func(agg.Func) agg.Folder) *column.Batch {
	g := groups{GroupTable: agg.NewGroupTable(lists.Map(n.Keys, expr.Expr.Type)), guard: x.guard}
	accs := make([]agg.Folder, len(n.Calls))
	for i := range n.Calls {
		accs[i] = folder(n.Calls[i].Func)
	}

	// keys has one row for each group seen so far, in the order of the group numbers.
	keys := &column.Batch{}
	x.each(in, Order{}, func(part *column.Batch) bool {
		cols, part := x.eval(part, n.Keys)
		if n.Kind == plan.SessionWindow && n.Window >= 0 {
			cols[n.Window] = x.mergeSessions(cols, n.Window, part.Len)
		}

		// each releases the memory that is counted during a part. New groups and the growth of the accumulators outlive
		// the part, so they are added to x.kept below.
		before := x.guard.bytes
		groups, first := g.assign(cols, part.Len)
		if len(first) > 0 {
			x.extend(keys, &column.Batch{Cols: gatherKeys(g.GroupTable, cols, first), Len: len(first)})
			x.checkRowLimit(keys.Len)
		}

		for i := range accs {
			accs[i].Grow(max(1, keys.Len))
			x.pieces(part, func(piece *column.Batch, from int) int {
				return x.foldPiece(&n.Calls[i], accs[i], piece, groups[from:from+piece.Len])
			})
		}

		x.kept += max(0, x.guard.bytes-before)
		return true
	})

	count := keys.Len
	if len(n.Keys) == 0 {
		count = 1 // an aggregate without GROUP BY gives a row for no rows
	}
	if keys.Cols == nil {
		keys = column.NewBatch(&column.Schema{Fields: n.Out.Fields[:len(n.Keys)]}, 0)
	}

	for i, c := range keys.Cols {
		if c == nil {
			keys.Cols[i] = g.Strings(i)
		}
	}

	out := &column.Batch{Schema: n.Out, Cols: keys.Cols, Len: count}
	for i := range n.Calls {
		accs[i].Grow(count)
		out.Cols = append(out.Cols, x.finalValues(accs[i], n.Calls[i].Func, count))
	}
	return out
}

// singlePart presents a batch that is in memory as a table with a single part.
func singlePart(b *column.Batch) Parts {
	return func(_ Order, use func(*column.Batch) bool) error {
		use(b)
		return nil
	}
}

// gatherKeys copies the listed rows of the key columns. It leaves those columns nil whose strings the table has anyway.
func gatherKeys(table *agg.GroupTable, cols []*column.Column, rows []int32) []*column.Column {
	out := make([]*column.Column, len(cols))
	for i, c := range cols {
		if !table.HasStrings(i) {
			out[i] = gather(c, rows)
		}
	}
	return out
}

// foldPiece evaluates the FILTER and the arguments of an aggregate call, and adds the rows to acc. groups has the group
// of each row. It normally returns 0. If the evaluation takes too much memory, it adds nothing and returns how many
// rows to retry at once.
func (x *run) foldPiece(call *plan.AggCall, acc agg.Folder, in *column.Batch, groups []int32) int {
	ctx := x.context()
	var sel []int32 // nil selects all rows
	if call.Filter != nil {
		sel = Truths(call.Filter.Eval(ctx, in, nil), nil, in.Len, nil)
	}
	args := make([]*column.Column, len(call.Args))
	for i, a := range call.Args {
		args[i] = a.Eval(ctx, in, sel)
	}
	if ctx.Crowded() {
		return ctx.Part(nil, in.Len)
	}

	x.guard.holdBriefly(ctx.Cost())
	if len(ctx.Errors) > 0 {
		if left := x.refuse(ctx, in); sel == nil {
			sel = left
		} else {
			sel = slices.DeleteFunc(sel, ctx.Failed)
		}
	}

	// The accumulator can fail for rows too. It gets a context of its own, because the failures in ctx are already
	// reported.
	add := new(expr.Context)
	if in.Len > 0 && (sel == nil || len(sel) > 0) {
		before := int64(acc.Bytes())
		held := x.guard.bytes
		// Check the memory limit before the accumulator copies the values. Its measured growth then replaces this
		// estimate.
		if collects(acc) {
			x.guard.holdValues(args, in.Len, sel)
		}
		acc.Add(add, selectedGroups(groups, sel), args, sel)
		x.guard.bytes = held
		x.guard.hold(growthFactor(acc) * (int64(acc.Bytes()) - before))
	}
	if len(add.Errors) > 0 {
		x.refuse(add, in)
	}
	return 0
}

// collects reports whether the state of f grows with the rows that it receives.
func collects(f agg.Folder) bool {
	acc, ok := f.(agg.Accumulator)
	return ok && agg.Collects(acc)
}

// growthFactor returns how many bytes an accumulator needs for each byte of its state. A growing list is copied, so it
// briefly exists twice.
func growthFactor(acc agg.Folder) int64 {
	if collects(acc) {
		return 2
	}
	return 1
}

// selectedGroups returns the group of each row in sel, because Accumulator.Add pairs the two lists by position. A nil
// sel selects all rows.
func selectedGroups(groups, sel []int32) []int32 {
	if sel == nil {
		return groups
	}
	out := make([]int32, len(sel))
	for i, r := range sel {
		out[i] = groups[r]
	}
	return out
}

// finalValues returns a column with the final value of each of the first count groups.
func (x *run) finalValues(acc agg.Folder, f agg.Func, count int) *column.Column {
	out := column.New(f.Result(), count)
	for i := range count {
		x.guard.poll()
		check(acc.Value(int32(i), out))
	}
	return out
}

// mergeSessions replaces the window of each row by its merged session: windows
// of one key that overlap or touch become one.
func (x *run) mergeSessions(cols []*column.Column, window, n int) *column.Column {
	// Number the rows by all keys but the window.
	others := make([]*column.Column, 0, len(cols)-1)
	others = append(append(others, cols[:window]...), cols[window+1:]...)
	g := x.grouper()
	byKey := make([]int32, n)
	for i := range n {
		byKey[i] = g.id(others, i)
	}

	win := cols[window]
	rows := Ordinals(n)
	x.sortRowsBy(rows, func(a, b int32) int {
		if byKey[a] != byKey[b] {
			return int(byKey[a]) - int(byKey[b])
		}
		return column.Compare(win.Type, win.Any[a], win.Any[b])
	})

	out := column.New(win.Type, n)
	out.Resize(n)
	// Each run rows[from:to] of windows that overlap or touch is one session. A window is a STRUCT<start, end>.
	for from := 0; from < n; {
		key := byKey[rows[from]]
		start := win.Any[rows[from]].L[0].I
		end := win.Any[rows[from]].L[1].I
		to := from + 1
		for to < n && byKey[rows[to]] == key && win.Any[rows[to]].L[0].I <= end {
			end = max(end, win.Any[rows[to]].L[1].I)
			to++
		}
		merged := span(start, end)
		for _, r := range rows[from:to] {
			out.Any[r] = merged
		}
		from = to
	}
	return out
}
