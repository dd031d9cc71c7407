package semantics

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/zone"
)

// This file follows a column down a plan to the time or the device key that it comes from. For a time, it rebuilds the
// column as one expression of that source, across subqueries and tables, so that period.go can evaluate it. For
// example, if a table has date_trunc('hour', time) AS h and a query selects to_date(h), the expression is
// to_date(date_trunc('hour', time)).

const utc = "UTC"

// maxNodes bounds the size of an expression that is followed through subqueries, each of which may double it.
const maxNodes = 200

// value is what is known of a column or an expression.
//
// expr always has the value's type. If source is set, expr is a function of source alone, with shifts between time
// zones left out, so that all its days have 24 hours. Otherwise expr is a placeholder that must not be evaluated.
type value struct {
	expr expr.Expr
	// source is the time that the value is a function of, or nil. It is a TIMESTAMP column with ordinal 0. Two values
	// derive from the same time only if their sources are the same pointer.
	source expr.Expr

	// clock is the time zone whose clock a time shows. It is utc for an instant, and "" if it is unknown.
	clock string
	// calendar is the time zone in which the value's periods begin, or "" if it is unknown.
	calendar string

	key   string  // see Facts.DeviceKey
	extra bool    // see Facts.ExtraKey
	edges []value // the start and the end of a window; nil for any other value

	reading       reading // the reading that the value comes from, if it is the newest of a group
	isReadingTime bool    // the value is the time of that reading
}

// unknown returns a value of which only the type is known. A time becomes a source of its own.
func unknown(t column.Type, clock string) value {
	if !isTime(t.Kind) {
		return value{expr: expr.NewColumn(1, "other", t)}
	}
	v := value{source: expr.NewColumn(0, "time", column.Of(column.Timestamp)), clock: clock}
	v.expr, _ = expr.Cast(v.source, t, false)
	if t.Kind != column.Date {
		v.calendar = clock
	}
	return v
}

// stored returns a value whose computation is not known, such as a column of a stream. A TIMESTAMP counts as an
// instant. The clock of any other time is unknown.
func stored(t column.Type) value {
	if t.Kind == column.Timestamp {
		return unknown(t, utc)
	}
	return unknown(t, "")
}

// madeOf returns a value that is not a function of one time. It shows the clock of the first time among its inputs.
func madeOf(t column.Type, inputs ...value) value {
	for _, in := range inputs {
		if in.source != nil {
			return unknown(t, in.clock)
		}
	}
	return stored(t)
}

// output identifies a column of a plan node.
type output struct {
	node    plan.Node
	ordinal int
}

// tracer follows columns down a plan, each only once.
type tracer struct {
	tables Catalog
	known  map[output]value
}

func newTracer(tables Catalog) *tracer { return &tracer{tables, map[output]value{}} }

// column describes column i of a node's output. The result always has the column's type.
func (t *tracer) column(n plan.Node, i int) value {
	v, ok := t.known[output{n, i}]
	if ok {
		return v
	}

	want := n.Schema().Fields[i].Type
	t.known[output{n, i}] = stored(want) // ends the recursion if the plan leads back to this column
	v = t.trace(n, i)
	if v.expr == nil || !v.expr.Type().Equal(want) {
		v = stored(want)
	}
	t.known[output{n, i}] = v
	return v
}

// input describes column i of a node's inputs, whose columns are numbered consecutively.
func (t *tracer) input(n plan.Node, i int) value {
	for _, in := range plan.Inputs(n) {
		if i < len(in.Schema().Fields) {
			return t.column(in, i)
		}
		i -= len(in.Schema().Fields)
	}
	return value{}
}

// trace derives column i of a node from the node's inputs. It returns the zero value if nothing is known.
func (t *tracer) trace(n plan.Node, i int) value {
	fields := n.Schema().Fields
	switch n := n.(type) {
	case *plan.Scan:
		return t.scanned(t.table(n), fields[i])
	case *plan.Project:
		return t.derive(n, n.Exprs[i])
	case *plan.Union:
		return t.unionColumn(n, i)
	case *plan.Aggregate:
		if i < len(n.Keys) {
			return t.derive(n, n.Keys[i])
		}
		if call := i - len(n.Keys); call < len(n.Calls) {
			v := t.aggregated(n, fields[i].Type, n.Calls[call].Args)
			v.reading, v.isReadingTime = readingOf(n, &n.Calls[call])
			return v
		}
		return value{}
	case *plan.Analytic:
		if call := i - len(n.Input.Schema().Fields); call >= 0 {
			return t.aggregated(n, fields[i].Type, n.Calls[call].Args)
		}
	case *plan.Explode:
		if i == len(n.Input.Schema().Fields) { // the time of an interval between readings
			return t.aggregated(n, fields[i].Type, expr.CallArgs(n.Array, "spans"))
		}
	case *plan.TimeAssign:
		if i == len(fields)-1 {
			return window(n, fields[i].Type, t.derive(n, n.Time))
		}
	case *plan.Watermark:
		if n.Expr != nil && i == n.Time {
			return t.derive(n, n.Expr)
		}
	}
	return t.input(n, i)
}

// scanned describes a column of a stream or table. For a streaming table, it follows the column into the table's plan.
func (t *tracer) scanned(table Table, f column.Field) value {
	v := stored(f.Type)
	if table.Plan != nil {
		same := func(own column.Field) bool { return own.Name == f.Name && own.Type.Equal(f.Type) }
		if i := slices.IndexFunc(table.Plan.Schema().Fields, same); i >= 0 {
			v = t.column(table.Plan, i)
		}
	}

	if v.source == nil && slices.Contains(table.Entity, f.Name) {
		extra := !v.isStreamKey() && t.hasStreamKey(table)
		v = stored(f.Type)
		v.key = f.Name
		v.extra = extra
	}
	return v
}

func (v value) isStreamKey() bool { return v.key != "" && !v.extra }

// hasStreamKey reports whether the key of a streaming table includes a key column of what it reads.
func (t *tracer) hasStreamKey(table Table) bool {
	if table.Plan == nil {
		return false
	}
	for i, f := range table.Plan.Schema().Fields {
		if slices.Contains(table.Entity, f.Name) && t.column(table.Plan, i).isStreamKey() {
			return true
		}
	}
	return false
}

// aggregated describes a function of several rows, such as max(time).
func (t *tracer) aggregated(n plan.Node, result column.Type, args []expr.Expr) value {
	if len(args) == 0 || !isTime(result.Kind) {
		return stored(result)
	}
	return madeOf(result, t.derive(n, args[0]))
}

// unionColumn describes a column of a UNION. It keeps only what all branches agree on.
func (t *tracer) unionColumn(n *plan.Union, i int) value {
	first := t.column(n.Branches[0], i)
	result := n.Out.Fields[i].Type
	sameKey := true
	sameClock := true
	samePeriod := true
	for _, b := range n.Branches[1:] {
		other := t.column(b, i)
		sameKey = sameKey && other.key != ""
		sameClock = sameClock && other.clock == first.clock
		samePeriod = samePeriod && other.calendar == first.calendar && other.period() == first.period()
	}

	sameDevice := first.source == nil && sameKey
	sameTime := first.source != nil && sameClock && samePeriod
	switch {
	case sameDevice, sameTime:
		return first
	case sameClock:
		return madeOf(result, first)
	}
	return value{}
}

// window describes a window column by its start and its end. Sliding windows overlap, so each counts as a bucket that
// is one slide long.
func window(n *plan.TimeAssign, t column.Type, at value) value {
	v := stored(t)
	start := madeOf(n.Time.Type(), at)
	end := madeOf(n.Time.Type(), at)
	if n.Kind == plan.TimeWindow && at.source != nil {
		slide := expr.NewLiteral(column.Of(column.IntervalDT), column.I64(n.Slide))
		origin := expr.NewLiteral(at.expr.Type(), column.I64(n.Start))
		if bucket, err := expr.Call("time_bucket", slide, at.expr, origin); err == nil {
			start, end = at, at
			start.expr = bucket
			end.expr = expr.MustCall("+", bucket, slide)
		}
	}
	v.edges = []value{start, end}
	return v
}

// derive describes an expression over the inputs of a node.
func (t *tracer) derive(n plan.Node, e expr.Expr) value {
	if expr.Nodes(e, maxNodes) > maxNodes {
		return stored(e.Type())
	}

	// Rewrite the expression from its leaves up, replacing each part with the expr of its value. values describes the
	// rewritten parts that are not constant.
	values := map[expr.Expr]value{}
	result := expr.Rewrite(e, func(x expr.Expr) expr.Expr {
		var v value
		if i, plain := expr.ColumnOrdinal(x); plain {
			v = t.input(n, i)
		} else if _, constant := expr.Constant(x); constant {
			return x
		} else if v = computed(x, values); v.expr == nil {
			return expr.Fold(x)
		}
		if v.expr == nil || !v.expr.Type().Equal(x.Type()) {
			v = stored(x.Type())
		}
		values[v.expr] = v
		return v.expr
	})

	if v, ok := values[result]; ok {
		return v
	}
	return stored(e.Type())
}

// computed describes a function of parts that are already described. It returns the zero value if all are constant.
func computed(x expr.Expr, values map[expr.Expr]value) value {
	var inputs []value
	// isPure says that x has only scalar arguments, each of which is a constant or a function of the same time.
	isPure := true
	for _, arg := range x.Children() {
		v, described := values[arg]
		_, constant := expr.Constant(arg)
		if described {
			inputs = append(inputs, v)
		}
		kind := arg.Type().Kind
		isNested := kind == column.Array || kind == column.Map || kind == column.Struct
		isOfSameTime := v.source != nil && v.source == inputs[0].source
		isPure = isPure && !isNested && (constant || isOfSameTime)
	}

	if len(inputs) == 0 {
		if isPure && len(x.Children()) > 0 {
			return value{}
		}
		return stored(x.Type())
	}

	if edge, isField := expr.FieldOrdinal(x); isField && inputs[0].edges != nil {
		return inputs[0].edges[edge]
	}
	if at, clock := zoneShift(x); at != nil && values[at].source != nil {
		return values[at].onClock(clock)
	}

	if isPure && expr.Nodes(x, maxNodes) <= maxNodes {
		return value{expr: x, source: inputs[0].source, clock: inputs[0].clock, calendar: inputs[0].calendar}
	}

	v := madeOf(x.Type(), inputs...)
	v.inheritReading(x, inputs)

	// The result of a cast, a coalesce or a CASE is a device key if all its possible results are. A result of a time
	// type has a source, and is never marked as a key.
	if passed := expr.PassedOn(x); passed != nil && v.source == nil {
		isOther := func(e expr.Expr) bool { return values[e].key == "" }
		if !slices.ContainsFunc(passed, isOther) {
			v.key = values[passed[0]].key
			v.extra = values[passed[0]].extra
		}
	}
	return v
}

// zoneShift recognizes a function that converts a time to another zone, and returns its argument and the target zone.
// at is nil for any other expression.
func zoneShift(x expr.Expr) (at expr.Expr, clock string) {
	nameOf := func(e expr.Expr) string {
		name, _ := expr.Constant(e)
		if _, known := zone.Find(name.S); !known {
			return ""
		}
		return name.S
	}

	if args := expr.CallArgs(x, "from_utc_timestamp"); args != nil {
		return args[0], nameOf(args[1])
	}
	if args := expr.CallArgs(x, "to_utc_timestamp"); args != nil {
		return args[0], utc
	}
	if args := expr.CallArgs(x, "convert_timezone"); len(args) >= 2 {
		return args[len(args)-1], nameOf(args[len(args)-2])
	}
	return nil, ""
}

// onClock returns the value as converted to the clock of another zone. If it already labels days, they stay the days of
// the original zone.
func (v value) onClock(clock string) value {
	if clock != utc && !v.period().hasDays() {
		v.calendar = clock
	}
	v.clock = clock
	v.expr = expr.Lenient(v.expr) // a new pointer, because derive looks values up by their expr
	return v
}
