package plan

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/lists"
)

// Operator is the canonical description of a node, divided into named parts. Explain prints it, and Meaning uses it to
// decide whether state can be kept.
type Operator struct {
	Name  string // Aggregate, Window, Left join, …
	Parts []Part
	// computed holds the texts of the output columns that the node appends to those of its inputs. For a Project or an
	// Aggregate it holds all output columns.
	computed []string
}

// Part is one setting of an operator, such as its keys or its window size.
type Part struct {
	Name   string   // for messages: "window size", "keys", "aggregates"
	Lead   string   // the words before the values in the text of a plan
	Values []string // a part without values is omitted
	Free   bool     // changing the part keeps the state, as with the delay of a watermark
}

// String returns the operator as one line of text.
func (o Operator) String() string {
	s := o.Name
	for _, p := range o.Parts {
		if len(p.Values) > 0 {
			s += " " + strings.TrimPrefix(p.Lead+" ", " ") + strings.Join(p.Values, ", ")
		}
	}
	return s
}

// Text returns the canonical text of a node, in which columns are identified by their ordinals.
func Text(n Node) string { return n.describe(nil).String() }

// op makes an operator; parts without a value are left out.
func op(name string, parts ...Part) Operator {
	o := Operator{Name: name}
	for _, p := range parts {
		if len(p.Values) > 0 {
			o.Parts = append(o.Parts, p)
		}
	}
	return o
}

func part(name, lead string, values ...string) Part {
	return Part{Name: name, Lead: lead, Values: values}
}

// free marks a part as one that may change without invalidating state.
func free(p Part) Part { p.Free = true; return p }

// flag returns a part that consists only of its name. The part is empty unless set is true.
func flag(name string, set bool) Part {
	if !set {
		return Part{}
	}
	return part(name, "", name)
}

// duration returns a part for a duration in µs. The part is empty if the duration is 0.
func duration(name, lead string, us int64) Part {
	if us == 0 {
		return Part{}
	}
	return part(name, lead, DurationText(us))
}

// texts formats the expressions that are not nil. cols holds the name to print for each column. If cols is nil, columns
// are printed with their ordinals.
func texts(cols []string, es ...expr.Expr) []string {
	var out []string
	for _, e := range es {
		if e == nil {
			continue
		}
		if cols == nil {
			out = append(out, e.String())
			continue
		}

		out = append(out, expr.Rewrite(e, func(x expr.Expr) expr.Expr {
			if i, ok := expr.ColumnOrdinal(x); ok && i >= 0 {
				return expr.NewColumn(-1, cols[i], x.Type())
			}
			return x
		}).String())
	}
	return out
}

func namesAt(cols []string, ordinals []int) []string {
	return lists.Map(ordinals, func(i int) string { return cols[i] })
}

// countsNewest marks an operator that counts the newest version of each revised row, rather than the first.
var countsNewest = part("way it counts", "counting", "each row with its newest values")

func (n *Scan) describe([]string) Operator {
	kind := "Table"
	if n.Stream {
		kind = "Stream"
	}
	cols := lists.Map(n.Columns, func(c int) string { return n.Out.Fields[c].Name })

	parts := []Part{part("source", "", n.Table), free(part("columns read", "", "("+strings.Join(cols, ", ")+")"))}
	if n.Anew {
		parts = append(parts, countsNewest)
	}
	return op(kind, parts...)
}

func (n *Watermark) describe(cols []string) Operator {
	delay := free(part("delay of the watermark", "-", DurationText(n.Delay)))
	if n.Expr == nil {
		return op("Watermark", part("event time", "", cols[n.Time]), delay)
	}
	time := texts(cols, n.Expr)
	o := op("Watermark",
		free(part("name of the event time", "", n.Out.Fields[n.Time].Name)),
		part("event time", "=", time...),
		delay)
	o.computed = time
	return o
}

func (n *Dedup) describe(cols []string) Operator {
	return op("Dedup", part("keys", "by", namesAt(cols, n.Keys)...), flag("within watermark", n.Within),
		flag("lenient", n.Lenient))
}

func (n *Filter) describe(cols []string) Operator {
	return op("Filter", part("condition", "", texts(cols, n.Cond)...))
}

func (n *Project) describe(cols []string) Operator {
	o := Operator{Name: "Project", computed: texts(cols, n.Exprs...)}
	var named []string
	for i, e := range o.computed {
		if f := n.Out.Fields[i].Name; f != e && f != "" {
			e = f + " = " + e
		}
		named = append(named, e)
	}
	o.Parts = []Part{part("columns", "", named...)}
	return o
}

func (n *Explode) describe(cols []string) Operator {
	o := op("Explode",
		part("array", "", texts(cols, n.Array)...),
		flag("outer", n.Outer),
		flag("with position", n.Position),
		flag("inline", n.Inline))
	for range len(n.Out.Fields) - len(cols) {
		o.computed = append(o.computed, "explode()")
	}
	return o
}

func (n *TimeAssign) describe(cols []string) Operator {
	time := part("time of the window", "", texts(cols, n.Time)...)
	o := op("Session", time, part("gap of the session", "gap", texts(cols, n.Gap)...))
	if n.Kind == TimeWindow {
		slide := n.Slide
		if slide == n.Size {
			slide = 0
		}
		o = op("Window", time,
			duration("window", "of", n.Size),
			duration("slide of the window", "every", slide),
			duration("start of the window", "from", n.Start))
	}
	o.computed = []string{"window()"}
	return o
}

func (n *Aggregate) describe(cols []string) Operator {
	keys := texts(cols, n.Keys...)
	calls := lists.Map(n.Calls, func(c AggCall) string { return c.Text(cols) })
	parts := []Part{part("keys", "by", keys...), part("aggregates", "of", calls...)}
	if n.Revised {
		parts = append(parts, countsNewest)
	}
	o := op("Aggregate", parts...)
	o.computed = append(keys, calls...)
	return o
}

// Text returns the canonical text of an aggregate. cols holds the names of the input columns, and may be nil.
func (c *AggCall) Text(cols []string) string {
	args := texts(cols, c.Args...)
	within := len(args) - len(c.OrderBy) // the sort keys of WITHIN GROUP are the last arguments
	s := strings.Join(args[:within], ", ")

	if s == "" && within == 0 && c.Func.Name() == "count" {
		s = "*"
	}
	if c.Distinct {
		s = "DISTINCT " + s
	}
	s = c.Func.Name() + "(" + s + ")"

	if c.IgnoreNulls {
		s += " IGNORE NULLS"
	}
	if len(c.OrderBy) > 0 {
		s += " WITHIN GROUP (ORDER BY " + strings.Join(sortKeyTexts(cols, c.OrderBy), ", ") + ")"
	}
	if c.Filter != nil {
		s += " FILTER (WHERE " + texts(cols, c.Filter)[0] + ")"
	}
	return s
}

func sortKeyTexts(cols []string, keys []SortKey) []string {
	var out []string
	for _, k := range keys {
		direction := " ASC"
		if k.Desc {
			direction = " DESC"
		}
		nulls := " NULLS LAST"
		if k.NullsFirst {
			nulls = " NULLS FIRST"
		}
		out = append(out, texts(cols, k.Expr)[0]+direction+nulls)
	}
	return out
}

// Over returns the text of PARTITION BY and ORDER BY.
func (n *Analytic) Over() string {
	return ExprTexts(n.Partition) + " ORDER BY " + strings.Join(sortKeyTexts(nil, n.Order), ", ")
}

var joinNames = map[JoinKind]string{Inner: "Inner", Left: "Left", Right: "Right", Full: "Full", Semi: "Semi", Anti: "Anti",
	Cross: "Cross", LeftSingle: "Left single", Mark: "Mark"}

func (n *Join) describe(cols []string) Operator {
	lw := len(n.Left.Schema().Fields)
	left := texts(cols[:lw], n.LeftKeys...)
	right := texts(cols[lw:], n.RightKeys...)
	for i := range left {
		left[i] += map[bool]string{false: " = ", true: " <=> "}[n.NullSafe[i]] + right[i]
	}

	var params []string
	for _, p := range n.Params {
		params = append(params, p.Var.String())
	}

	o := op(joinNames[n.Kind]+" join",
		part("keys", "", left...),
		part("condition", "if", texts(cols, n.Cond)...),
		part("values of the row", "for each", params...),
		flag("as IN", n.NullAware),
		flag("lenient", n.Lenient))
	if by := n.Nearest; by.Rank != nil {
		direction := map[bool]string{false: " by smallest ", true: " by largest "}[by.Largest]
		o.Parts = append(o.Parts, part("best matches", "keeping", fmt.Sprint(by.Count, direction, texts(cols, by.Rank)[0])))
	}
	if IsStreaming(n.Left) && IsStreaming(n.Right) { // the state holds only the columns that are read
		o.Parts = append(o.Parts, storedColumnsPart(n.Read, cols))
	}
	if n.Kind == Mark {
		o.computed = []string{"match()"}
	}
	return o
}

// storedColumnsPart returns the part that lists the columns which a streaming operator stores in its state.
func storedColumnsPart(read []bool, cols []string) Part {
	var names []string
	for i, read := range read {
		if read {
			names = append(names, cols[i])
		}
	}
	slices.Sort(names) // the order of a stream's columns must not affect the ID
	return part("columns kept", "keeping", names...)
}

func (n *Sort) describe(cols []string) Operator {
	return op("Sort", part("order", "by", sortKeyTexts(cols, n.Keys)...))
}

func (n *Limit) describe([]string) Operator {
	o := op("Limit", part("rows", "", fmt.Sprint(n.N)))
	if n.Offset > 0 {
		o.Parts = append(o.Parts, part("offset", "offset", fmt.Sprint(n.Offset)))
	}
	return o
}

func (n *Recompute) describe([]string) Operator {
	return op("Computed anew with every change")
}

func (n *Single) describe([]string) Operator { return op("Single row") }
func (n *Union) describe([]string) Operator  { return op("Union all") }

func (n *FillGaps) describe(cols []string) Operator {
	return op("Fill gaps", part("bucket", "in", namesAt(cols, []int{n.Bucket})...), part("keys", "by", namesAt(cols, n.Series)...))
}

func (n *SetOp) describe([]string) Operator {
	return op(map[bool]string{false: "Intersect", true: "Except"}[n.Except], flag("all", n.All))
}

func (n *Analytic) describe(cols []string) Operator {
	var calls []string
	for _, c := range n.Calls {
		s := c.Name + "(" + strings.Join(texts(cols, c.Args...), ", ") + ")"
		if c.IgnoreNulls {
			s += " IGNORE NULLS"
		}
		calls = append(calls, s+c.Frame.text())
	}

	o := op("Analytic",
		part("functions", "", calls...),
		part("partition", "partition by", texts(cols, n.Partition...)...),
		part("order", "order by", sortKeyTexts(cols, n.Order)...))
	if IsStreaming(n) {
		o.Parts = append(o.Parts, storedColumnsPart(n.Read, cols))
	}
	if n.Top > 0 {
		o.Parts = append(o.Parts, part("number of top rows", "top", fmt.Sprint(n.Top)))
	}
	o.computed = calls
	return o
}

// text is empty for both the running frame and the whole partition. Stored fingerprints depend on that, so
// Meaning.SameFrames tells the two apart instead.
func (f Frame) text() string {
	if f.StartUnbounded && (f.EndUnbounded || (!f.Rows && f.End.I == 0 && f.End.F == 0)) {
		return "" // the default
	}

	bound := func(unbounded bool, d column.Datum) string {
		switch {
		case unbounded:
			return "unbounded"
		case d.F != 0:
			return fmt.Sprint(d.F)
		}
		return fmt.Sprint(d.I)
	}

	return fmt.Sprintf(" %s %s to %s",
		map[bool]string{false: "range", true: "rows"}[f.Rows], bound(f.StartUnbounded, f.Start), bound(f.EndUnbounded, f.End))
}

func (n *Values) describe([]string) Operator {
	return op("Values", part("rows", "", fmt.Sprint(len(n.Rows), " rows")))
}

func (n *Recursive) describe([]string) Operator {
	return op("Recursive", part("steps", "at most", fmt.Sprint(n.MaxLevel, " steps")), flag("distinct", n.Distinct))
}

func (n *StepRows) describe([]string) Operator { return op("Rows of the step before") }

// DurationText formats a duration in µs, as a number of the largest unit that divides it evenly.
func DurationText(us int64) string {
	n := us
	unit := "microsecond"
	for _, u := range []struct {
		us   int64
		name string
	}{{86_400_000_000, "day"}, {3_600_000_000, "hour"}, {60_000_000, "minute"}, {1_000_000, "second"}} {
		if us%u.us == 0 && (us != 0 || u.name == "second") {
			n = us / u.us
			unit = u.name
			break
		}
	}

	if n != 1 {
		unit += "s"
	}
	return fmt.Sprintf("%d %s", n, unit)
}

// ExprTexts returns the canonical texts of the expressions, separated by commas.
func ExprTexts(es []expr.Expr) string { return strings.Join(texts(nil, es...), ", ") }
