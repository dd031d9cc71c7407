package plan

import (
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/expr"
	"signalbox/engine/plan/property"
	"signalbox/internal/lists"
)

// This file has the rules of Derive for the operators that group rows: aggregates and OVER. Such an operator holds rows
// back until a time is complete. Each rule therefore finds the time that the operator waits for (awaitedTime), turns it
// into the operator's mark, and replaces the bounds of the output columns (holdBack). derivetime.go defines these
// terms.

func (n *Aggregate) derive(d *derivation, in []property.Rows) property.Rows {
	input := in[0]
	rows := property.Rows{IDs: property.NewIDs(n.origin(d.Table)), Watermark: input.Watermark}
	rows.Columns = make([]property.Column, len(n.Out.Fields))

	// A Revised aggregate finds the earlier version of a row by its ID, so it depends on the IDs of its input. It tells
	// the branches of a union apart by itself.
	if n.Revised {
		d.result.Flaws |= n.inputFlaws(d, input) &^ property.SharedByBranches
	}
	if n.EventKey < 0 || !waits(n.Input, input) {
		return rows
	}

	// The keys, and the aggregates that return the value of one row, start with the bounds of their input.
	for i, key := range n.Keys {
		rows.Columns[i] = columnOf(key, input.Columns)
	}
	for i, call := range n.Calls {
		copiesValue := agg.PicksRow(call.Func.Name()) && call.Args[0].Type().Equal(n.Out.Fields[len(n.Keys)+i].Type)
		if copiesValue && !n.picksEndOfSlidingWindow(call.Func.Name()) {
			rows.Columns[len(n.Keys)+i] = columnOf(call.Args[0], input.Columns)
		}
	}

	needed := awaitedTime{operator: "GROUP BY", column: n.timeName(), revises: d.options.AllowedLateness > 0}
	switch key := rows.Columns[n.EventKey]; {
	case n.Kind == SessionWindow && n.Window >= 0:
		n.deriveSessions(d, input, rows.Columns, needed)
	case n.Computed:
		n.derivePeriods(d, input, rows.Columns, needed)
	case key.Bound != nil && key.Bound.Kind == property.WindowEnd:
		n.deriveWindows(d, input, rows.Columns, needed)
	default:
		n.deriveInstants(d, input, rows.Columns, needed)
	}
	return rows
}

// picksEndOfSlidingWindow reports whether the function usually returns a time near the end of a sliding window. The
// only bound of such a time is the window's start, which would delay readers by the length of the window, so the column
// gets no bound.
func (n *Aggregate) picksEndOfSlidingWindow(function string) bool {
	assign, ok := n.Input.(*TimeAssign)
	slides := ok && assign.Kind == TimeWindow && assign.Size > assign.Slide
	return slides && slices.Contains([]string{"max", "last", "last_value"}, function)
}

// origin describes where the row IDs of the aggregate come from: they are computed from the keys of each group.
func (n *Aggregate) origin(table string) property.Origin {
	o := property.Origin{Table: table, Keys: len(n.Keys)}
	if assign, ok := n.Input.(*TimeAssign); ok && assign.Kind == TimeWindow && n.Window >= 0 {
		o.Span = assign.Size
	} else if slices.ContainsFunc(n.Keys, func(key expr.Expr) bool { return IsWindow(key.Type()) }) {
		o.Span = property.AnySpan
	}
	return o
}

// inputFlaws returns the ID flaws of the rows that the aggregate stores. A TimeAssign directly below adds none, because
// the aggregate assigns the windows itself, without repeating rows.
func (n *Aggregate) inputFlaws(d *derivation, input property.Rows) property.Flaws {
	if assign, ok := n.Input.(*TimeAssign); ok {
		return d.flawsBelow[assign]
	}
	return input.IDs.Flaws
}

// timeName returns the name of the time column that closes the groups, for warnings.
func (n *Aggregate) timeName() string {
	time := n.Keys[n.EventKey]
	if assign, ok := n.Input.(*TimeAssign); ok && n.Window == n.EventKey {
		time = assign.Time
	}
	return firstColumn(time, n.Input)
}

// firstColumn returns the name of the first input column that e reads, or the text of e if it reads none.
func firstColumn(e expr.Expr, input Node) string {
	if read := expr.Columns(nil, e); len(read) > 0 {
		return input.Schema().Fields[read[0]].Name
	}
	return e.String()
}

// deriveWindows bounds the groups of time windows. The times in a group are not before the start of its window.
func (n *Aggregate) deriveWindows(d *derivation, input property.Rows, columns []property.Column, needed awaitedTime) {
	key := columns[n.EventKey]
	needed.time = key.Bound.Inputs[0] // The key's bound is a WindowEnd, whose input is the bound of the rows' time.
	mark := d.mark(n, input, needed)

	key.Bound = key.Bound.Replace(needed.time, mark)
	key.Start = key.Start.Replace(needed.time, mark)
	holdBack(columns, needed.time, key.Start.Add(property.Held, 0))
	columns[n.EventKey] = key
}

// derivePeriods bounds the groups of calendar periods. The executor turns the mark into a value of the key.
func (n *Aggregate) derivePeriods(d *derivation, input property.Rows, columns []property.Column, needed awaitedTime) {
	needed.time = underlyingTime(n.Keys[n.EventKey], input.Columns)
	mark := d.mark(n, input, needed)

	ends := n.Ends()
	holdBack(columns, needed.time, mark.Map(property.Held, periodStart(ends)))
	columns[n.EventKey].Bound = mark.Map(property.Computed, ends)
}

// deriveInstants bounds the groups of a timestamp, or of a window that another table has made.
func (n *Aggregate) deriveInstants(d *derivation, input property.Rows, columns []property.Column, needed awaitedTime) {
	needed.time = columns[n.EventKey].Bound
	needed.instants = true
	open := d.mark(n, input, needed).Add(property.Held, 1) // The group at the mark is complete, so open ones start 1 µs later.

	holdBack(columns, needed.time, open)
	columns[n.EventKey].Bound = open
}

// deriveSessions bounds sessions. A session that ends exactly at the time of a reading still includes that reading.
func (n *Aggregate) deriveSessions(d *derivation, input property.Rows, columns []property.Column, needed awaitedTime) {
	needed.time = columns[n.EventKey].Start
	needed.instants = true
	needed.revises = false // for sessions, allowed_lateness only extends the wait for agents
	mark := d.mark(n, input, needed)

	start := mark.OpenSessions(n)
	end := mark.Add(property.Held, 1)
	holdBack(columns, needed.time, start)
	columns[n.EventKey] = property.Column{Bound: end, Start: start}

	// The last reading of a session lies one gap before its end.
	assign, ok := n.Input.(*TimeAssign)
	if !ok {
		return
	}

	gap, fixed := expr.Constant(assign.Gap)
	for i, call := range n.Calls {
		if fixed && call.Func.Name() == "max" && call.Filter == nil && call.Args[0].String() == assign.Time.String() {
			columns[len(n.Keys)+i].Bound = end.Add(property.Held, -gap.I)
		}
	}
}

func (n *Analytic) derive(d *derivation, in []property.Rows) property.Rows {
	if n.Top > 0 {
		return d.newRows(n)
	}

	rows := withAppendedColumns(in[0], n)
	when := n.When()
	if !waits(n.Input, rows) || when == OverWindow || when == OverNever {
		return rows
	}

	if when == OverPeriod {
		n.derivePeriods(d, rows)
		return rows
	}
	if when == OverEntry && !n.LooksAhead() { // no row waits
		return rows
	}

	order := n.Order[0].Expr
	time := columnOf(order, rows.Columns).Bound
	if when == OverEntry { // it is ordered by the windows of an aggregate
		time = time.Underlying()
	}
	needed := awaitedTime{operator: "OVER", column: firstColumn(order, n.Input), time: time, ordersByKey: len(n.Partition) > 0}
	held := d.mark(n, rows, needed)
	if n.LooksAhead() || (time != nil && time.Loose()) {
		held = held.Loosened()
	}

	// Other time columns of the source, such as a window's end next to its start, are held back for about as long.
	others := lists.Map(rows.Columns, func(c property.Column) *property.Bound { return d.delayed(c.Bound, n.LooksAhead()) })
	holdBack(rows.Columns, time, held)
	for i, b := range others {
		if rows.Columns[i].Bound == nil {
			rows.Columns[i].Bound = b
		}
	}

	if i, plain := expr.ColumnOrdinal(order); plain && when == OverWatermark {
		rows.Columns[i].Bound = held
	}
	return rows
}

// delayed subtracts the DELAY of the query from a bound that comes from a source. It returns nil if b is nil or
// contains a WATERMARK clause.
func (d *derivation) delayed(b *property.Bound, loose bool) *property.Bound {
	if b == nil || b.Has(property.Declared) {
		return nil
	}
	b = b.Rewrite(func(x *property.Bound) (*property.Bound, bool) {
		return x.Add(property.Held, -d.delay), x.Kind == property.Source
	})
	if loose {
		return b.Loosened()
	}
	return b
}

// derivePeriods bounds rows that wait until their window or calendar period is over.
func (n *Analytic) derivePeriods(d *derivation, rows property.Rows) {
	key, period := n.Period()
	time := underlyingTime(key, rows.Columns)
	mark := d.mark(n, rows, awaitedTime{operator: "OVER", column: firstColumn(key, n.Input), time: time})

	start := periodStart(period)
	if _, isEdge := windowEdge(key); isEdge {
		assign, _, _ := windowOf(n.Input, expr.Columns(nil, key)[0])
		start = assign.firstWindow
	}
	holdBack(rows.Columns, time, mark.Map(property.Held, start))
}
