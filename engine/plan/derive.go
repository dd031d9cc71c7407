package plan

import (
	"slices"
	"strings"

	"signalbox/engine/expr"
	"signalbox/engine/plan/property"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// rule derives the properties of an operator's rows from those of its inputs. Every node has one, see Node.
type rule interface {
	derive(d *derivation, in []property.Rows) property.Rows
	shape(d *derivation, in []property.Shape) property.Shape
}

// derivation is one bottom-up pass over a plan. Each rule adds to result what the executor needs to know about its
// node. engine/plan/property/DESIGN.md explains the terms. In short:
//
//   - An origin is an operator that makes row IDs, and an expansion is one that can turn one row into several.
//   - A flaw is a known defect of the rules of an older feature level, such as two rows sharing an ID.
//   - A bound is a lower limit for a time column in all rows that are still to come. A loose bound may be violated.
//   - A mark is the watermark of one operator.
type derivation struct {
	property.Context
	result  *property.Plan
	query   *Query
	options Options

	values   property.Value // the last Value that newValue returned
	origins  int            // number of operators that have given rows new IDs
	branches int            // number of union branches that have given rows new IDs
	delay    int64          // the longest DELAY of the query, µs

	// observed maps each WATERMARK clause that only new rows advance to the table that it is declared on, or to "" if
	// it is declared on a stream.
	observed map[*property.Bound]string
	// flawsBelow holds the row ID flaws in the input of each TimeAssign.
	flawsBelow map[*TimeAssign]property.Flaws
	// joins lists the joins of the query in the order of CountedJoins.
	joins []*Join
}

// Derive works out the properties of a continuous query. It is for the engine's use.
func Derive(q *Query, options Options, c property.Context) *property.Plan {
	d := &derivation{Context: c, query: q, options: options}
	d.observed = map[*property.Bound]string{}
	d.flawsBelow = map[*TimeAssign]property.Flaws{}
	d.result = &property.Plan{
		Marks:      map[any]*property.Bound{},
		Watermarks: map[any]*property.Bound{},
		Steps:      map[any]int{},
		Branches:   map[any][]int{},
	}

	for n := range All(q.Root) {
		if w, ok := n.(*Watermark); ok {
			d.delay = max(d.delay, w.Delay)
		}
	}

	d.listJoins()
	d.finish(d.rowsOf(q.Root))
	return d.result
}

// Identity returns the key of a node in the maps that Derive returns. A join has the same key as the copy that
// FilterInput makes of it.
func Identity(n Node) any {
	if j, ok := n.(*Join); ok {
		return j.Out
	}
	return n
}

// rowsOf derives the properties of a node's output, after those of its inputs.
func (d *derivation) rowsOf(n Node) property.Rows {
	own := n.parts(&parts{})
	in := lists.Map(Inputs(n), d.rowsOf)

	rows := own.derive(d, in)
	rows.Shape = own.shape(d, lists.Map(in, func(input property.Rows) property.Shape { return input.Shape }))
	return rows
}

// input returns the properties that a scan inherits from its table.
func (d *derivation) input(n *Scan) property.Table { return d.Inputs[strings.ToLower(n.Table)] }

func (d *derivation) has(f feature.Feature) bool { return feature.At(d.Level).Has(f) }

// finish summarizes the rows of the query for its readers.
func (d *derivation) finish(rows property.Rows) {
	// Nothing is retracted in an append-only table, so that flaw does not matter there.
	flaws := rows.IDs.Flaws
	if ChangelogOf(d.query, d.options.AllowedLateness) == AppendOnly {
		flaws &^= property.RetractedByLookups
	}
	d.result.Flaws |= flaws

	table := &d.result.Table
	table.Shape = rows.Shape
	table.IDs = property.IDs{Origins: rows.IDs.Origins, Expansions: rows.IDs.Expansions}
	table.IDs.Inherited = rows.IDs.Inherited || flaws != 0

	for i, c := range rows.Columns {
		isWindow := IsWindow(d.query.Root.Schema().Fields[i].Type)
		low := d.lowOf(c, isWindow)
		summary := property.TableColumn{Optional: c.Optional}
		if low != nil {
			summary.Bounded = true
			summary.Reached = low.Reached() && !isWindow
			summary.Loose = low.Loose()
			summary.Lag = low.Lag()
		}
		d.result.Lows = append(d.result.Lows, low)
		table.Columns = append(table.Columns, summary)
	}
}

// lowOf returns the bound of a column that its readers can rely on, or nil.
func (d *derivation) lowOf(c property.Column, isWindow bool) *property.Bound {
	low := c.Bound
	if isWindow {
		// Readers close the windows that end by their watermark, so they need a time before the next end.
		low = c.Bound.Add(property.Computed, -1)
		if c.Start != nil && !c.Start.Has(property.OpenSessions) {
			low = c.Start
		}
	}

	// The watermark of the query is the minimum of its WATERMARK clauses, so an observed one affects all operators.
	observed := low.Find((*property.Bound).Observed) != nil || (len(d.observed) > 0 && low.Has(property.Mark))
	if !low.Usable() || observed || d.query.Mode != Append {
		return nil
	}
	return low
}

// newRows describes the output of an operator that gives its rows new IDs. Nothing is known about their columns.
func (d *derivation) newRows(n Node) property.Rows {
	d.origins++
	return property.Rows{
		IDs:     property.NewIDs(property.Origin{Table: d.Table, Number: d.origins}),
		Columns: make([]property.Column, len(n.Schema().Fields)),
	}
}

// withAppendedColumns returns the properties of an input, extended by the columns that n appends. The columns are a
// copy, so the caller may change them.
func withAppendedColumns(in property.Rows, n Node) property.Rows {
	columns := make([]property.Column, len(n.Schema().Fields))
	copy(columns, in.Columns)
	in.Columns = columns
	return in
}

// expand records that n is an expansion: an operator that can turn one row into several, which need distinct IDs.
func (d *derivation) expand(n Node, rows *property.Rows) {
	ids := &rows.IDs
	switch {
	// With DistinctRowIDs, the number of earlier expansions goes into the IDs. Older levels can only record the flaw.
	case d.has(feature.DistinctRowIDs):
		d.result.Steps[Identity(n)] = ids.Expansions
	case ids.Expansions > 0:
		ids.Flaws |= property.SharedByExpansions
	case ids.LookedUp:
		ids.Flaws |= property.RetractedByLookups
	}

	ids.Expansions++
	ids.Expanded = true
}

func (n *Scan) derive(d *derivation, _ []property.Rows) property.Rows {
	rows := d.newRows(n)
	table := d.input(n)
	if !n.Stream {
		return rows
	}

	if table.Columns == nil { // it scans a stream, not a streaming table
		if t := n.Out.Time; t >= 0 {
			rows.Columns[t].Bound = property.NewSource(n, t, property.TableColumn{Bounded: true})
		}
		return rows
	}

	rows.IDs = table.IDs
	for i, c := range table.Columns {
		rows.Columns[i] = property.Column{Bound: property.NewSource(n, i, c), Optional: c.Optional}
	}
	return rows
}

func (n *Watermark) derive(d *derivation, in []property.Rows) property.Rows {
	rows := withAppendedColumns(in[0], n)
	if n.Expr != nil {
		rows.Columns[n.Time] = columnOf(n.Expr, in[0].Columns)
	}

	time := rows.Columns[n.Time].Bound
	declared := time.Declare(n.Delay)
	d.result.Watermarks[n] = declared
	if declared.Observed() {
		d.observed[declared] = d.firstTable(n)
	} else {
		rewriteBounds(rows.Columns, func(b *property.Bound) *property.Bound { return b.Replace(time, declared) })
	}

	rows.Columns[n.Time].Bound = declared
	rows.Watermark = declared.Add(property.Mark, 0)
	return rows
}

// firstTable returns the name of the first streaming table that a plan reads as a stream, or "" if there is none.
func (d *derivation) firstTable(n Node) string {
	for s := range Scans(n) {
		if s.Stream && d.input(s).Columns != nil {
			return s.Table
		}
	}
	return ""
}

func (n *Project) derive(_ *derivation, in []property.Rows) property.Rows {
	rows := in[0]
	rows.Columns = lists.Map(n.Exprs, func(e expr.Expr) property.Column { return columnOf(e, in[0].Columns) })
	return rows
}

func (n *Explode) derive(d *derivation, in []property.Rows) property.Rows {
	rows := withAppendedColumns(in[0], n)
	d.expand(n, &rows)

	// The parts of the interval between two readings only arrive with the later reading. Their time therefore has a
	// loose bound, and their table needs allowed_lateness to accept them.
	if t := n.Input.Schema().Time; n.Late && t >= 0 {
		part := in[0].Columns[t]
		part.Bound = part.Bound.Loosened()
		rows.Columns[len(in[0].Columns)] = part
	}
	return rows
}

func (n *TimeAssign) derive(d *derivation, in []property.Rows) property.Rows {
	rows := withAppendedColumns(in[0], n)
	d.flawsBelow[n] = rows.IDs.Flaws
	if n.Kind == TimeWindow && n.Size > n.Slide {
		d.expand(n, &rows)
	}

	time := columnOf(n.Time, in[0].Columns).Bound
	if !time.Usable() {
		time = property.Unknown()
	}

	window := property.Column{Bound: time, Start: time} // the session of a single row
	if n.Kind == TimeWindow {
		window.Bound = time.Map(property.WindowEnd, func(t int64) int64 { return n.firstWindow(t) + n.Size })
		window.Start = window.Bound.Add(property.Computed, -n.Size)
	}
	rows.Columns[len(in[0].Columns)] = window
	return rows
}

func (n *Dedup) derive(d *derivation, in []property.Rows) property.Rows {
	rows := in[0]

	// time is the ordinal of the column by which keys expire or rows are late, or -1.
	time := n.EventKey
	if time < 0 && !n.TakesLate {
		time = n.Schema().Time
	}
	if time >= 0 && waits(n.Input, rows) {
		d.mark(n, rows, awaitedTime{
			operator: "DEDUP",
			column:   n.Schema().Fields[time].Name,
			time:     rows.Columns[time].Bound,
			instants: true,
		})
	}
	return rows
}

func (n *Union) derive(d *derivation, in []property.Rows) property.Rows {
	// Branches that read the same origin would repeat each other's row IDs. Each later one therefore gets a number that
	// makes it a new origin, and the others keep 0. Origin numbers are negative here, to differ from those of newRows.
	rows := property.Rows{Columns: make([]property.Column, len(n.Out.Fields))}
	numbers := make([]int, len(in))
	for i, branch := range in {
		ids := branch.IDs
		switch {
		case !ids.Overlaps(rows.IDs):
		case d.has(feature.DistinctRowIDs):
			d.branches++
			numbers[i] = d.branches
			ids.Origins = []property.Origin{{Table: d.Table, Number: -d.branches}}
		default:
			ids.Flaws |= property.SharedByBranches
		}
		rows.IDs = rows.IDs.Merge(ids)
	}
	d.result.Branches[n] = numbers

	for i := range rows.Columns {
		rows.Columns[i] = eitherOf(lists.Map(in, func(branch property.Rows) property.Column { return branch.Columns[i] }))
	}
	rows.Watermark = leastWatermark(in)
	return rows
}

// leastWatermark returns the watermark of an operator with several inputs. It ignores inputs without a watermark.
func leastWatermark(in []property.Rows) *property.Bound {
	marks := lists.Map(in, func(rows property.Rows) *property.Bound { return rows.Watermark })
	return property.LeastOf(slices.DeleteFunc(marks, func(b *property.Bound) bool { return b == nil })...)
}

// These operators emit or drop each row without holding it back, so the properties do not change.

func (n *Filter) derive(_ *derivation, in []property.Rows) property.Rows { return in[0] }
func (n *Limit) derive(_ *derivation, in []property.Rows) property.Rows  { return in[0] }
func (n *Sort) derive(_ *derivation, in []property.Rows) property.Rows   { return in[0] }

// These operators are computed as a whole, so their columns have no time bounds.

func (n *Recompute) derive(d *derivation, _ []property.Rows) property.Rows { return d.newRows(n) }
func (n *Single) derive(d *derivation, _ []property.Rows) property.Rows    { return d.newRows(n) }
func (n *FillGaps) derive(d *derivation, _ []property.Rows) property.Rows  { return d.newRows(n) }
func (n *SetOp) derive(d *derivation, _ []property.Rows) property.Rows     { return d.newRows(n) }
func (n *Recursive) derive(d *derivation, _ []property.Rows) property.Rows { return d.newRows(n) }
func (n *StepRows) derive(d *derivation, _ []property.Rows) property.Rows  { return d.newRows(n) }
func (n *Values) derive(d *derivation, _ []property.Rows) property.Rows    { return d.newRows(n) }
